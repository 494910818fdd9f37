//! A group of one pod with passwords, TLS, hostnames and backups, under the Sentinel clients of five libraries.

use anyhow::{Result, ensure};
use integration::{scene::patiently, verify::clients};
use serde_json::json;
use tokio::time::Instant;

use super::{FIRST, alone, spec};
use crate::{
    backup::restore::{CLAIM, plugin},
    bed::{Bed, SETTLE},
    support::{
        Group, SOME,
        rotation::{EFFECT, done, order},
        writers::{Route, Settings, Writers},
    },
};

#[tokio::test(flavor = "multi_thread")]
async fn sentinel_clients_follow_an_update_and_the_change_to_a_full_group_and_back() -> Result<()> {
    let mut programs = Vec::new();
    for library in ["lettuce", "jedis", "ioredis", "redis-py", "go-redis"] {
        programs.push((library, clients::program(library).await?));
    }
    let bed = Bed::get().await?;
    let mut spec = spec(true);
    (spec["auth"], spec["tls"]) = (json!({}), json!({}));
    spec["discovery"] = json!({ "announce": "Hostname" });
    spec["networking"] = json!({ "clusterDomain": "cluster.local" });
    let group = Group::begin(&bed, "one-pod-tls", &spec).await?;
    let is_ready = async |pods: usize| {
        patiently("the group has its size", 2 * SETTLE, async || {
            group.scene.ready("demo", SETTLE).await?;
            let found = group.data().await?.len() + group.dukes().await?.len();
            ensure!(found == pods, "{found} pods: {}", group.said().await?);
            Ok(())
        })
        .await
    };
    is_ready(1).await?;
    let key = r#"go-template={{index .data "ca.crt" | base64decode}}"#;
    let words = [
        "-n",
        &group.scene.namespace,
        "get",
        "secret",
        "pipeline-demo-ca",
        "-o",
        key,
    ];
    let (ca, password) = (
        bed.kubectl(&words).await?,
        bed.password(&group.scene, "demo", "client").await?,
    );
    let route = Route {
        address: &group.host("duke", 26379),
        password: Some(&password),
        ca: Some(&ca),
    };
    let mut writers = Writers::verifying(Settings::Default)?;
    for (library, program) in &programs {
        writers.start(&bed, library, program, route).await?;
    }
    let size = |pods: u8, dukes: u8| json!({ "pipeline": { "replicas": pods }, "duke": { "replicas": dukes } });
    let restart = json!({ "pipeline": { "config": { "databases": 4 } } });
    for (event, patch, pods) in [
        ("update", restart, 1),
        ("full group", size(3, 3), 6),
        ("one pod", size(1, 0), 1),
    ] {
        let since = Instant::now();
        group.patch(&patch).await?;
        is_ready(pods).await?;
        writers.resume(since, event).await?;
    }
    drop(writers);
    order(&group).await?;
    done(&group, EFFECT).await?;
    is_ready(1).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_emptied_pod_is_restored_from_its_backup() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("one-pod-backup").await?);
    group.scene.apply(CLAIM).await?;
    let mut spec = spec(false);
    spec["backup"] = json!({ "store": { "claimName": "backups" }, "restoreWhenEmpty": true });
    group.change(&spec).await?;
    let before = alone(&group).await?;
    group.fill(SOME).await?;
    plugin(&group, "backup demo").await?;
    group.scene.delete_pod(FIRST, true).await?;
    patiently("a new pod has the keys", 2 * SETTLE, async || {
        let pod = alone(&group).await?;
        ensure!(pod.uid != before.uid, "the pod is still there");
        ensure!(
            group.count(&pod, SOME).await? == SOME,
            "{}",
            group.said().await?
        );
        Ok(())
    })
    .await?;
    group.has_master(SETTLE).await?;
    group.end().await
}
