//! A class of one pod: what its groups get, what it refuses, and what a recreated group keeps.

use anyhow::{Result, ensure};
use futures::FutureExt as _;
use integration::scene::patiently;
use pipeline_model::api::label;
use serde_json::json;

use super::{Team, closed_window, one_pod};
use crate::{
    bed::{Bed, SETTLE},
    support::diagnosis::step,
};

const MEMORY: &str = "192Mi";
const INVALID: &str = r#""phase":"Invalid""#;

#[tokio::test(flavor = "multi_thread")]
async fn a_class_gives_one_pod_and_refuses_what_exceeds_its_limits() -> Result<()> {
    let bed = Bed::get().await?;
    let team = Team::new(&bed, "preview").await?;
    let steps = async {
        step("create two groups", create(&team)).await?;
        step("a new group exceeds a limit", too_large(&team)).await?;
        step("scale within and beyond a limit", scale(&team)).await
    };
    team.run(steps.boxed_local()).await
}

async fn create(team: &Team<'_>) -> Result<()> {
    let limits = json!({ "memory": "256Mi", "replicas": 2 });
    let class = json!({ "defaults": one_pod(MEMORY), "limits": limits });
    team.apply_class(&class).await?;
    team.join("demo").await?;
    team.install("release", &["--set=className=preview"])
        .await?;
    for name in ["demo", "release"] {
        team.has_pods(name, [1, 0]).await?;
        team.has_memory(name, MEMORY).await?;
    }
    team.counts(&[("current", 2), ("waiting", 0)]).await
}

async fn too_large(team: &Team<'_>) -> Result<()> {
    let resources = json!({ "limits": { "memory": "1Gi" } });
    let spec = json!({ "className": team.class, "pipeline": { "resources": resources } });
    team.apply("Pipeline", "large", &spec).await?;
    team.reports("large", &[INVALID, "at most 256Mi"]).await?;
    let workload = "get --ignore-not-found statefulset/pipeline-large -o name";
    let workload = team.kubectl(workload).await?;
    ensure!(workload.trim().is_empty(), "{workload}");
    team.scene.delete_pipeline("large").await
}

async fn scale(team: &Team<'_>) -> Result<()> {
    let stored = team.get("pipeline/demo").await?;
    let has_replicas = stored.pointer("/spec/pipeline/replicas").is_some();
    ensure!(!has_replicas, "{stored}");
    team.kubectl("scale pipeline demo --replicas=2").await?;
    team.has_pods("demo", [2, 3]).await?;
    let pods = team.scene.pods("demo", "pipeline").await?;

    team.kubectl("scale pipeline demo --replicas=3").await?;
    team.reports("demo", &[INVALID, "at most 2 data pods"])
        .await?;
    let master = team.scene.view("demo").await?.master;
    let password = team.binding("demo", "password").await?;
    let write = ["--no-auth-warning", "-a", &password, "SET", "order", "paid"];
    ensure!(team.scene.redis(&master, &write).await? == "OK");
    let now = team.scene.pods("demo", "pipeline").await?;
    ensure!(now == pods, "{now:?} instead of {pods:?}");

    team.kubectl("scale pipeline demo --replicas=2").await?;
    team.has_pods("demo", [2, 3]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recreated_group_keeps_what_it_had_from_its_class() -> Result<()> {
    let bed = Bed::get().await?;
    let team = Team::new(&bed, "recreated").await?;
    let steps = async {
        let password = step("create a group", filled(&team)).await?;
        step("change the class meanwhile", recreate(&team)).await?;
        step("the group is as it was", async {
            team.has_pods("demo", [1, 0]).await?;
            team.has_memory("demo", MEMORY).await?;
            ensure!(team.binding("demo", "password").await? == password);
            ensure!(team.binding("demo", "ssl").await? == "false");
            ensure!(team.ask("demo", "demo", &["GET", "order"]).await? == "paid");
            team.reports("demo", &["for the window"]).await?;
            team.counts(&[("current", 0), ("waiting", 1)]).await
        })
        .await
    };
    team.run(steps.boxed_local()).await
}

/// Creates a group with one key, and returns its password.
async fn filled(team: &Team<'_>) -> Result<String> {
    let class = json!({ "defaults": one_pod(MEMORY) });
    team.apply_class(&class).await?;
    team.join("demo").await?;
    ensure!(team.ask("demo", "demo", &["SET", "order", "paid"]).await? == "OK");
    patiently("the class is recorded with the data", SETTLE, async || {
        let secret = team.get("secret/pipeline-demo-users").await?;
        ensure!(secret["metadata"]["annotations"][label::CLASS].is_string());
        Ok(())
    })
    .await?;
    team.binding("demo", "password").await
}

async fn recreate(team: &Team<'_>) -> Result<()> {
    team.kubectl("delete pipeline demo --cascade=foreground")
        .await?;
    let mut defaults = one_pod("256Mi");
    defaults["noPassword"] = json!(true);
    defaults["tls"] = json!({});
    defaults["maintenance"] = json!({ "window": closed_window() });
    team.apply_class(&json!({ "defaults": defaults })).await?;
    team.join("demo").await
}
