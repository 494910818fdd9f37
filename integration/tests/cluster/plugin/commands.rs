//! `kubectl pipeline`, as a person types it.

use std::{collections::BTreeSet, path::Path, process::Stdio};

use anyhow::{Context as _, Result, ensure};
use integration::{image, scene::patiently};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::Command,
    time::timeout,
};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, terminal::Terminal},
};

/// What somebody has who comes from spotahome's operator.
const FAILOVER: &str = "{ apiVersion: databases.spotahome.com/v1, kind: RedisFailover, metadata: { name: shop }, \
    spec: { redis: { replicas: 2 }, sentinel: { replicas: 3 } } }";

/// The uids of all pods.
async fn uids(group: &Group<'_>) -> Result<BTreeSet<String>> {
    let all = group.data().await?.into_iter().chain(group.dukes().await?);
    Ok(all.map(|pod| pod.uid).collect())
}

/// What a verb prints, without what differs from run to run: numbers, the names of Dukes, and so the order and width of lines
/// of a table.
fn shape(said: &str) -> String {
    let word = |word: &str| match word {
        _ if word.starts_with("duke-demo-") => "duke-demo-N".to_owned(),
        _ if word.starts_with(char::is_numeric) => "N".to_owned(),
        _ => word.replace(char::is_numeric, "N"),
    };
    let line = |line: &str| {
        line.split_whitespace()
            .map(word)
            .collect::<Vec<_>>()
            .join(" ")
    };
    let mut lines: Vec<String> = said.lines().map(line).collect();
    for pods in lines
        .chunk_by_mut(|one, next| one.starts_with("pipeline-") && next.starts_with("pipeline-"))
    {
        pods.sort();
    }
    lines.join("\n")
}

/// The names of the fields in YAML, each once.
fn keys(yaml: &str) -> String {
    let keys = yaml.lines().filter_map(|line| line.split_once(':'));
    let keys = keys.map(|(key, _)| key.trim_start_matches([' ', '-']));
    let keys: BTreeSet<&str> = keys
        .filter(|key| key.chars().all(char::is_alphabetic))
        .collect();
    Vec::from_iter(keys).join(" ")
}

/// What a program that failed said last.
fn last_line(said: &str) -> String {
    said.trim_end()
        .lines()
        .last()
        .unwrap_or_default()
        .to_owned()
}

/// Of each line the first word, which names a pod's log or a file; each kind of name once.
fn names(said: &str) -> String {
    let name = |line: &str| {
        let word = line.split_whitespace().next().unwrap_or_default();
        let parts = word.split('/').map(|part| match part {
            _ if part.starts_with("pipelineoperator-") => "pipelineoperator-N".to_owned(),
            _ => shape(part),
        });
        parts.collect::<Vec<_>>().join("/")
    };
    Vec::from_iter(said.lines().map(name).collect::<BTreeSet<_>>()).join("\n")
}

/// Types a verb, with files in `folder`; returns what stays the same of its output from run to run.
async fn kept(group: &Group<'_>, folder: &Path, typed: &str) -> Result<String> {
    let line = typed.replace("./", &format!("{}/", folder.display()));
    let words: Vec<&str> = line.split(' ').collect();
    let said = group.plugin(&words);
    Ok(match words.as_slice() {
        ["watch"] => {
            let terminal = Terminal::with(group, &words).await?;
            let screen = terminal.shows("STATE").await?;
            ensure!(terminal.has_green().await?, "{screen}");
            shape(screen.trim_end())
        }
        ["accept-data-loss", ..] => {
            let refusal = said.await.err().context("nothing was lost")?;
            last_line(&format!("{refusal:#}"))
        }
        [.., "-o", "yaml"] => keys(&said.await?),
        // Which events there were is up to the moments at which the operator looked.
        ["explain" | "history"] => shape(said.await?.split("\n\n").next().unwrap_or_default()),
        ["logs", ..] => names(&said.await?),
        ["report", ..] => {
            let said = said.await?;
            let files = said.lines().filter(|line| line.starts_with("  "));
            // These appear only after another test has installed their CRDs.
            let optional = ["certificates", "podmonitors", "prometheusrules"];
            let files = files.filter(|line| !optional.iter().any(|kind| line.contains(kind)));
            let files = names(&files.collect::<Vec<_>>().join("\n"));
            format!("{files}\n{}", last_line(&said))
        }
        ["import", ..] => said.await?.trim_end().to_owned(),
        _ => shape(&said.await?),
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_plugin_prints_stays_as_it_is() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "plugin-shapes", &json!({ "hardAntiAffinity": true })).await?;
    let folder = tempfile::tempdir()?;
    std::fs::write(folder.path().join("failover.yaml"), FAILOVER)?;
    let mut shown = Vec::new();
    for typed in [
        "switchover demo",
        "status",
        "status -o yaml",
        "watch",
        "explain",
        "explain -o yaml",
        "history",
        "logs --tail=1",
        "report --file ./report.tar.gz",
        "import ./failover.yaml",
        "accept-data-loss demo pipeline-demo-0",
        "cli demo -- PING",
        "completion",
        "rotate-passwords demo",
        "restart demo",
    ] {
        if typed == "status" {
            group.settled().await?;
            bed.quiet(&group.scene).await?;
        }
        let said = kept(&group, folder.path(), typed).await?;
        shown.push(format!("$ kubectl pipeline {typed}\n{said}"));
    }
    insta::assert_snapshot!(shown.join("\n\n"));
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manifest_applies_without_conflicts_after_the_plugins_changes() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("plugin-apply").await?);
    let (namespace, folder) = (group.scene.namespace.as_str(), tempfile::tempdir()?);
    let file = folder.path().join("demo.json").display().to_string();
    let apply = async |spec: Value| {
        let manifest = json!({ "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "metadata": { "name": "demo" }, "spec": spec });
        std::fs::write(&file, manifest.to_string())?;
        let output = "-o=jsonpath={.spec.paused}";
        let words = [
            "-n",
            namespace,
            "apply",
            "--server-side",
            "-f",
            &file,
            output,
        ];
        bed.kubectl(&words).await
    };
    let mut spec = json!({ "pipeline": { "replicas": 1 }, "duke": { "replicas": 0 } });
    apply(spec.clone()).await?;
    group.plugin(&["pause", "demo"]).await?;
    ensure!(apply(spec.clone()).await?.trim() == "true");
    spec["paused"] = json!(false);
    ensure!(apply(spec).await?.trim() == "false");
    let refusal = format!("{:?}", group.plugin(&["pause", "demo"]).await);
    ensure!(refusal.contains("is set in the manifest"), "{refusal}");
    group.scene.ready("demo", SETTLE).await?;
    group.end().await
}

/// Checks the group's row in `status -A`. It retries, because an agent that replies late leaves the usage unknown.
async fn is_listed_among_all_groups(group: &Group<'_>) -> Result<()> {
    patiently("the group's row is complete", SETTLE, async || {
        let printed = group.plugin(&["status", "-A", "-o", "json"]).await?;
        let rows: Vec<Value> = serde_json::from_str(&printed)?;
        let row = rows
            .iter()
            .find(|it| it["namespace"] == group.scene.namespace);
        let row = row.context("the group has no row")?;
        ensure!(row["name"] == "demo" && row["phase"] == "Ready", "{row}");
        ensure!(row["memoryUsedPercent"].is_number(), "{row}");
        for figure in ["reservedBytes", "usedBytes", "advisedBytesPerPod"] {
            ensure!(row["memory"][figure].as_u64() > Some(0), "{row}");
        }
        ensure!(row["storage"]["usedBytes"].is_number(), "{row}");
        let missing = row["missingProtections"].to_string();
        ensure!(missing.contains("backups"), "{row}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_person_looks_at_a_group_moves_its_master_and_has_it_restarted() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "plugin", &json!({})).await?;
    let ask = async |words: &[&str]| group.plugin(words).await;

    let master = group.settled().await?;
    let said = ask(&["status"]).await?;
    ensure!(said.starts_with("plugin/demo is Ready\n"), "{said}");
    let leads = format!("{} is master, at {}:6379", master.name, master.ip);
    ensure!(said.contains(&leads), "{said}");
    ensure!(said.matches("in sync\n").count() == 2, "{said}");

    let told: Value = serde_json::from_str(&ask(&["status", "-o", "json"]).await?)?;
    ensure!(told["master"]["pod"] == master.name, "{told}");
    // A server without `maxmemory` has no share to report.
    group.set(&master.name, ("maxmemory", "1gb")).await?;
    is_listed_among_all_groups(&group).await?;

    let said = ask(&["explain"]).await?;
    ensure!(said.contains("ChoseMaster, "), "{said}");
    ensure!(said.contains("No problems or pending steps."), "{said}");
    ask(&["cli", "demo", "--", "SET", "tea", "green"]).await?;
    let said = ask(&["cli", "demo", "--", "GET", "tea"]).await?;
    ensure!(said == "green\n", "{said}");
    let said = ask(&["logs", "demo", "--data", "--tail=1"]).await?;
    ensure!(said.lines().count() == 3, "{said}");

    let refused = async |words: &[&str]| {
        let answer = ask(words).await;
        answer.unwrap_or_else(|error| format!("{error:#}"))
    };
    let refusal = refused(&["accept-data-loss", "demo", &master.name]).await;
    ensure!(refusal.contains("there is nothing to accept"), "{refusal}");
    let unknown = refused(&["status", "coffee"]).await;
    ensure!(unknown.contains("there is no Pipeline coffee"), "{unknown}");

    let moved = ask(&["switchover", "demo"]).await?;
    let next = group.settled().await?;
    ensure!(next.name != master.name, "{moved}");
    ensure!(
        moved == format!("{} is master of pipeline/demo\n", next.name),
        "{moved}"
    );
    ask(&["switchover", "demo", "--to", &master.name]).await?;
    let again = group.settled().await?;
    ensure!(again.name == master.name, "{} is master", again.name);
    let refusal = refused(&["switchover", "demo", "--to", "pipeline-demo-7"]).await;
    ensure!(
        refusal.contains("not a data pod of this Pipeline"),
        "{refusal}"
    );

    let said = ask(&["history"]).await?;
    let orders = said.lines().filter(|line| line.contains("  Order  "));
    ensure!(orders.count() == 2, "{said}");
    ensure!(
        said.contains("requested by kubernetes.lol/switchover-to"),
        "{said}"
    );

    let file = std::env::temp_dir().join(format!("report-{}.tar.gz", std::process::id()));
    let said = ask(&["report", "--file", &file.to_string_lossy()]).await?;
    std::fs::remove_file(&file)?;
    ensure!(said.contains("logs/operator/"), "{said}");
    ensure!(!said.contains("could not be read"), "{said}");

    let before = uids(&group).await?;
    ask(&["restart", "demo"]).await?;
    patiently("every pod is another one", SETTLE, async || {
        let left = uids(&group).await?.intersection(&before).count();
        ensure!(left == 0, "{left} are the same");
        Ok(())
    })
    .await?;
    group.settled().await?;
    let said = ask(&["history"]).await?;
    ensure!(said.contains("rolling restart, requested at"), "{said}");
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_watches_sees_the_master_move() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "plugin-watch", &json!({})).await?;
    let mut watch = Command::new(image::operator().await?.join("kubectl-pipeline"));
    watch
        .args(["watch", "-n", &group.scene.namespace])
        .env("KUBECONFIG", bed.kubeconfig());
    let mut watch = watch.stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut lines = BufReader::new(watch.stdout.take().context("it is piped")?).lines();
    let terminal = Terminal::with(&group, &["watch"]).await?;
    let mut shows_the_master = async || {
        let leads = format!("{} is master, at", group.settled().await?.name);
        let screen = terminal.shows(&leads).await?;
        ensure!(screen.matches(" is master, at").count() == 1, "{screen}");
        loop {
            let line = timeout(SETTLE, lines.next_line()).await??;
            let line = line.context("it has ended")?;
            ensure!(!line.contains('\x1b'), "a pipe is no terminal: {line:?}");
            if line.contains(&leads) {
                return anyhow::Ok(());
            }
        }
    };
    shows_the_master().await?;
    group.plugin(&["switchover", "demo"]).await?;
    shows_the_master().await?;
    group.scene.delete_pipeline("demo").await?;
    terminal
        .shows("This may be out of date: there is no Pipeline demo")
        .await?;
    group.end().await
}
