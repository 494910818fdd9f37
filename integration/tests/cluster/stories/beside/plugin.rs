//! `kubectl pipeline`, as a person types it.

use std::{collections::BTreeSet, process::Stdio};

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
    stories::Group,
};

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

#[tokio::test(flavor = "multi_thread")]
async fn what_the_plugin_prints_stays_as_it_is() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "plugin-shapes", &json!({ "hardAntiAffinity": true })).await?;
    let mut shown = Vec::new();
    for typed in [
        "switchover demo",
        "status",
        "status -o yaml",
        "explain",
        "explain -o yaml",
        "history",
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
        let said = group.plugin(&typed.split(' ').collect::<Vec<_>>()).await;
        let said = match said {
            Err(refusal) if typed.starts_with("accept-data-loss") => {
                last_line(&format!("{refusal:#}"))
            }
            said if typed.ends_with("-o yaml") => keys(&said?),
            said => said?,
        };
        // Which events there were is up to the moments at which the operator looked.
        let said = match typed {
            "explain" | "history" => said.split("\n\n").next().unwrap_or_default(),
            _ => &said,
        };
        shown.push(format!("$ kubectl pipeline {typed}\n{}", shape(said)));
    }
    insta::assert_snapshot!(shown.join("\n\n"));
    group.end().await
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

    let said = ask(&["explain"]).await?;
    ensure!(said.contains("ChoseMaster, "), "{said}");
    ensure!(said.contains("It waits for nothing."), "{said}");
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
        refusal.contains("no data pod of this Pipeline"),
        "{refusal}"
    );

    let said = ask(&["history"]).await?;
    let orders = said.lines().filter(|line| line.contains("  Order  "));
    ensure!(orders.count() == 2, "{said}");
    ensure!(said.contains("switchover-to asks for it"), "{said}");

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
    ensure!(said.contains("a restart was ordered at"), "{said}");
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_watches_sees_the_master_move() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "plugin-watch", &json!({})).await?;
    let mut watch = Command::new(image::programs().await?.join("kubectl-pipeline"));
    watch
        .args(["watch", "-n", &group.scene.namespace])
        .env("KUBECONFIG", bed.kubeconfig());
    let mut watch = watch.stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut lines = BufReader::new(watch.stdout.take().context("it is piped")?).lines();
    let mut shows_the_master = async || {
        let leads = format!("{} is master, at", group.settled().await?.name);
        loop {
            let line = timeout(SETTLE, lines.next_line()).await??;
            if line.context("it has ended")?.contains(&leads) {
                return anyhow::Ok(());
            }
        }
    };
    shows_the_master().await?;
    group.plugin(&["switchover", "demo"]).await?;
    shows_the_master().await?;
    group.end().await
}
