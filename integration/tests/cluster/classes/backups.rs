//! A default class gives each new group TLS and backups of its own.

use std::fs;

use anyhow::{Result, ensure};
use futures::FutureExt as _;
use integration::{s3::S3, scene::patiently};
use serde_json::{Value, json};

use super::{Team, closed_window};
use crate::{
    bed::{Bed, SETTLE},
    support::diagnosis::step,
};

const PREFIX: &str = "fleet";
/// Its slot is 3300, in the first of two shards.
const KEY: &str = "b";

#[tokio::test(flavor = "multi_thread")]
async fn the_default_class_backs_up_a_pipeline_a_release_and_shards() -> Result<()> {
    let bed = Bed::alone().await?;
    let s3 = Box::pin(S3::in_cluster(bed.cluster())).await?;
    let mut team = Team::new(&bed, "production").await?;
    team.is_default = true;
    team.run(each_kind(&team, &s3).boxed_local()).await
}

async fn each_kind(team: &Team<'_>, s3: &S3) -> Result<()> {
    let defaults = json!({
        "pipeline": { "replicas": 3 },
        "tls": {},
        "backup": { "store": s3.store(PREFIX) },
        "maintenance": { "window": closed_window() },
    });
    let class = json!({ "defaults": defaults, "limits": { "require": ["Backup", "TLS"] } });
    team.scene.apply(&S3::secret()).await?;
    team.apply_class(&class).await?;

    team.apply("Pipeline", "plain", &json!({})).await?;
    step("create a Pipeline", team.has_pods("plain", [3, 3])).await?;
    Box::pin(round_trip(team, s3, "pipeline", "plain")).await?;

    team.install("release", &[]).await?;
    step("install the chart", team.has_pods("release", [1, 0])).await?;
    Box::pin(round_trip(team, s3, "pipeline", "release")).await?;

    let shards = json!({ "shards": 2 });
    team.apply("ShardedPipeline", "split", &shards).await?;
    let ready = "wait shardedpipeline/split --for=condition=Ready --timeout=4m";
    step("create shards", team.kubectl(ready)).await?;
    step("the class counts one group", team.counts(&[("current", 1)])).await?;
    Box::pin(round_trip(team, s3, "shardedpipeline", "split")).await
}

/// Writes a key, backs the group up, and finds the key in a restored copy. Then deletes both, to spare the machine.
async fn round_trip(team: &Team<'_>, s3: &S3, kind: &str, name: &str) -> Result<()> {
    let (shard, folder) = if kind == "pipeline" {
        ("", "")
    } else {
        ("-s0", "/s0")
    };
    let namespace = team.scene.namespace.as_str();
    let programs = Box::pin(team.bed.plugin_folder()).await?;
    let plugin = async |verb: &str| {
        let words = ["-n", namespace, verb, name];
        team.bed.plugin(&programs, &words).await
    };
    let (source, copy) = (format!("{name}{shard}"), format!("{name}-restored"));
    step("write with TLS", async {
        ensure!(team.binding(name, "ssl").await? == "true", "no TLS");
        ensure!(team.ask(name, &source, &["SET", KEY, name]).await? == "OK");
        Ok(())
    })
    .await?;
    let first = format!("wait {kind}/{name} --for=condition=BackedUp --timeout=3m");
    step("first backup", team.kubectl(&first)).await?;
    step("back up the key", plugin("backup")).await?;

    let owner = format!("{PREFIX}/{namespace}/{name}{folder}/owner.json");
    let owner: Value = fs::read_to_string(s3.download(&owner).await?)?.parse()?;
    ensure!(owner["namespace"] == namespace, "{owner}");

    step("restore", plugin("restore")).await?;
    let target = format!("{copy}{shard}");
    let restored = patiently("the copy has the key", SETTLE, async || {
        let found = team.ask(&copy, &target, &["GET", KEY]).await?;
        ensure!(found == name, "{found:?}");
        Ok(())
    });
    step("read the copy", restored).await?;
    let delete = format!("delete {kind} {name} {copy}");
    team.kubectl(&delete).await.map(drop)
}
