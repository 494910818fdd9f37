//! The commands of docs/undo.md, and a restore from a manifest, on a group with every protection.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::drill::secured;
use crate::{
    backup::restore::CLAIM,
    bed::{Bed, SETTLE},
    support::Group,
};

const FILL: &str = "for i = 1, 1000 do redis.call('SET', 'user:' .. i, i, 'EX', 86400) end";
const DEPLOY: &str =
    "for i = 1, 100 do redis.call('DEL', 'user:' .. i) end redis.call('SET', 'user:new', 'bad')";

async fn plugin(group: &Group<'_>, line: &str) -> Result<String> {
    let words: Vec<&str> = line.split(' ').collect();
    let output = tokio::time::timeout(2 * SETTLE, Box::pin(group.plugin(&words))).await;
    let output = output.with_context(|| format!("{line} hangs"))??;
    integration::progress::say(&format!("$ kubectl pipeline {line}\n{output}"));
    Ok(output)
}

async fn cli(group: &Group<'_>, words: &[&str]) -> Result<String> {
    let words = [&["cli", "demo", "--"], words].concat();
    Ok(group.plugin(&words).await?.trim().replace('\n', " "))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_deploy_is_found_undone_and_rolled_back() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::of(&bed, bed.scene("plugin-undo").await?);
    group.scene.apply(CLAIM).await?;
    let mut spec = secured();
    spec["backup"] = json!({ "store": { "claimName": "backups" }, "continuous": {} });
    group.change(&spec).await?;
    group.scene.ready("demo", 2 * SETTLE).await?;
    group
        .says(&["BackedUp=True", "Archiving=True"], SETTLE)
        .await?;
    bed.enforcing(&group.scene, async || Box::pin(repair(&group)).await)
        .await?;
    Box::pin(restore_from_file(&group, &spec)).await?;
    group.end().await
}

async fn repair(group: &Group<'_>) -> Result<()> {
    cli(group, &["EVAL", FILL, "0"]).await?;
    // The archive resolves times to 10 ms.
    tokio::time::sleep(Duration::from_millis(100)).await;
    cli(group, &["EVAL", DEPLOY, "0"]).await?;
    cli(group, &["MSET", "user:1", "good", "order:1", "good"]).await?;

    plugin(group, "writes demo --match user:* --since 2h --summary").await?;
    let found = plugin(
        group,
        "writes demo --match user:* --command DEL --limit 1 -o json",
    )
    .await?;
    let found: Value = serde_json::from_str(&found)?;
    let first = &found["writes"][0];
    ensure!(
        first["keys"] == json!(["user:1"]) && found["truncated"] == true,
        "{found}"
    );
    let time = first["time"].as_str().context("no time")?;

    let undo = format!("undo demo --from {time} --to {time} --match user:*");
    let plan = plugin(group, &format!("{undo} --dry-run")).await?;
    ensure!(
        plan.contains("restores 99 keys and deletes 1") && plan.contains("keeps 1 "),
        "{plan}"
    );
    ensure!(cli(group, &["DBSIZE"]).await? == "903");
    let output = plugin(group, &format!("{undo} --yes")).await?;
    let values = cli(group, &["MGET", "user:1", "user:2", "order:1"]).await?;
    ensure!(
        values == "good 2 good" && cli(group, &["DBSIZE"]).await? == "1001",
        "{values}"
    );
    ensure!(cli(group, &["TTL", "user:2"]).await?.parse::<i64>()? > 0);

    // The backup that the undo took holds what it replaced.
    let id = output
        .lines()
        .find_map(|line| line.strip_prefix("Backup ")?.split(' ').next());
    let id = id.context("the undo took no backup")?;
    plugin(
        group,
        &format!("restore demo --in-place --backup {id} --yes"),
    )
    .await?;
    let values = cli(group, &["MGET", "user:new", "order:1"]).await?;
    ensure!(
        values == "bad good" && cli(group, &["DBSIZE"]).await? == "903",
        "{values}"
    );
    group.says(&["Ready=True", "Archiving=True"], SETTLE).await
}

/// Right after the deletion, and first with a target that does not exist.
async fn restore_from_file(group: &Group<'_>, spec: &Value) -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    let metadata = json!({ "name": "demo", "labels": { "team": "shop" } });
    fs::write(
        &file,
        json!({ "kind": "Pipeline", "metadata": metadata, "spec": spec }).to_string(),
    )?;
    let file = file.path().display();
    let words = [
        "-n",
        &group.scene.namespace,
        "delete",
        "pipeline",
        "demo",
        "--wait=false",
    ];
    group.bed.kubectl(&words).await?;

    let wrong = format!("restore --file {file} --backup 20200101-000000-0000");
    for (line, expected) in [
        (wrong.clone(), "nothing was restored"),
        (format!("{wrong} --yes"), "BackupNotFound"),
    ] {
        let refusal = plugin(group, &line)
            .await
            .err()
            .context("a missing backup was restored")?;
        ensure!(format!("{refusal:#}").contains(expected), "{refusal:#}");
    }
    ensure!(
        plugin(group, &format!("backups --file {file}"))
            .await?
            .contains("RECOVERABLE")
    );
    plugin(group, &format!("restore --file {file} --backup latest")).await?;
    ensure!(cli(group, &["DBSIZE"]).await? == "1001");
    let labels = group.scene.pipelines().get("demo").await?.metadata.labels;
    ensure!(json!(labels)["team"] == "shop");
    Ok(())
}
