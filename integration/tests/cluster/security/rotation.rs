//! The group's own passwords and that of its clients are changed under clients that log in anew for each write, with and
//! without a failover.

use anyhow::{Result, ensure};
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group, figure,
        rotation::{EFFECT, are_refused, done, everybody, nothing_failed, order, passwords},
        was_served,
    },
};

/// Nothing else happens meanwhile: no command fails, and nobody is restarted.
async fn in_peace(group: &Group<'_>) -> Result<()> {
    let client = group.bed.password(&group.scene, "demo", "client").await?;
    let writer = group.logs_in_with(&client).await?;
    let (former, pods) = (passwords(group).await?, everybody(group).await?);
    order(group).await?;
    let took = done(group, EFFECT).await?;
    figure("rotation: full effect, s", took.as_secs());
    are_refused(group, &former).await?;
    group.scene.ready("demo", SETTLE).await?;
    ensure!(everybody(group).await? == pods, "a pod was restarted");
    let now = group.bed.password(&group.scene, "demo", "client").await?;
    ensure!(now != client, "clients have the same password");
    let report = writer.stop().await?;
    figure("rotation: writes", report.acknowledged);
    nothing_failed("a client with its former password", &report)
}

/// The master's process is killed in the middle.
async fn through_a_failover(group: &Group<'_>) -> Result<()> {
    let client = group.bed.password(&group.scene, "demo", "client").await?;
    let former = passwords(group).await?;
    let writer = group.logs_in_with(&client).await?;
    order(group).await?;
    group.says(&["new passwords"], EFFECT).await?;
    let master = group.scene.view("demo").await?.master;
    group.bed.kill_server(&group.scene, &master).await?;
    group.has_another_master(&master).await?;
    let took = done(group, 2 * EFFECT).await?;
    figure("rotation with a failover: full effect, s", took.as_secs());
    are_refused(group, &former).await?;
    let report = writer.stop().await?;
    was_served("rotation with a failover", &report)?;
    group.scene.ready("demo", SETTLE).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn all_passwords_are_changed_and_no_command_fails() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "rotation", &json!({ "auth": {} })).await?;
    group.scene.ready("demo", 2 * SETTLE).await?;
    for _ in 0..Bed::often(1, 15) {
        in_peace(&group).await?;
    }
    for _ in 0..Bed::often(1, 5) {
        through_a_failover(&group).await?;
    }
    group.end().await
}
