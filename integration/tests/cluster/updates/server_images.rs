//! Supported server versions, changes between them, and modules.

use std::fs;

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use integration::{
    process,
    scene::volumes,
    servers::{REDIS_7_2, REDIS_8_8, VALKEY_9_1},
};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Command;

use crate::{
    bed::{Bed, SETTLE},
    support::{Blow, Group, SOME, nothing_lost},
};

fn with_image(image: &str) -> Value {
    json!({ "pipeline": { "image": image } })
}

#[tokio::test(flavor = "multi_thread")]
async fn current_servers_fail_over_and_switch_over() -> Result<()> {
    let bed = &Bed::get().await?;
    let tests = [REDIS_7_2, REDIS_8_8, VALKEY_9_1].map(|server| async move {
        let namespace = format!("server-{}", server.name.replace('.', "-"));
        change_masters(bed, &namespace, server.image)
            .await
            .context(server.name)
    });
    try_join_all(tests).await.map(drop)
}

async fn change_masters(bed: &Bed, namespace: &str, image: &str) -> Result<()> {
    let group = Group::begin(bed, namespace, &with_image(image)).await?;
    let first = group.settled().await?.name;
    group.fill(SOME).await?;
    Blow::Kill.move_master(&group, &first).await?;
    let second = group.has_kept(SOME).await?.name;
    let writer = group.writes_by_sentinel(100).await?;
    Blow::Order.move_master(&group, &second).await?;
    nothing_lost("switchover", &writer.stop().await?)?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_keeps_the_data_and_a_downgrade_is_stopped() -> Result<()> {
    let bed = Bed::get().await?;
    let [old, new] = [REDIS_7_2.image, REDIS_8_8.image].map(with_image);
    let group = Group::whole(&bed, "downgrade", &old).await?;
    group.fill(SOME).await?;
    group.change(&new).await?;
    group.has_kept(SOME).await?;
    let before = group.data().await?;

    group.change(&old).await?;
    group
        .says(&["Degraded", "IncompatibleImage"], SETTLE)
        .await?;
    bed.quiet(&group.scene).await?;
    group.change(&new).await?;
    group.has_kept(SOME).await?;
    let after = group.data().await?;
    ensure!(after == before, "pods changed from {before:?} to {after:?}");
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_server_loads_a_module_with_its_arguments() -> Result<()> {
    let folder = TempDir::new()?;
    let module = folder.path().join("example.so");
    let mut compile = Command::new("cc");
    compile.args("-shared -fPIC -Wall -Wextra -Wpedantic -Werror -x c - -o".split(' '));
    process::feed(compile.arg(&module), include_str!("server_module.c")).await?;

    let bed = Bed::get().await?;
    let spec = json!({ "pipeline": { "storage": volumes("64Mi") } });
    let group = Group::whole(&bed, "module-arguments", &spec).await?;
    group.fill(SOME).await?;
    // The volumes stand in for an image that contains the module.
    let path = "/data/example.so";
    for pod in group.data().await? {
        let pid = bed.container(&group.scene, &pod.name).await?.first.pid;
        fs::copy(&module, format!("/proc/{pid}/root{path}"))?;
    }
    let modules = json!({ "load": [{ "path": path, "args": ["42"] }] });
    group
        .patch(&json!({ "pipeline": { "modules": modules } }))
        .await?;
    group.has_kept(SOME).await?;
    for pod in group.data().await? {
        let reply = group.scene.redis(&pod.name, &["EXAMPLE.ARGUMENT"]).await?;
        ensure!(reply == "42", "{} replied {reply}", pod.name);
    }
    group.end().await
}
