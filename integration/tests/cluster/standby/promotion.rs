//! One Pipeline follows another, takes over from it, and hands back.

use anyhow::{Context as _, Result, ensure};
use integration::{
    client::run::Writer,
    cluster::Outside,
    scene::{patiently, volumes},
};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use pipeline_model::api::{FollowStage, PipelineStatus};
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group, figure,
        group::{CLIENTS, start_writer},
    },
};

pub(crate) const PASSWORD: &str = "of-clients";
pub(crate) const SECRETS: &str = "
{ apiVersion: v1, kind: Secret, metadata: { name: clients }, stringData: { password: of-clients } }
---
{ apiVersion: v1, kind: Secret, metadata: { name: dr }, stringData: { username: dr, password: of-standbys } }
";
/// The node of the distant site.
const DISTANT: &str = "node-3";

/// A namespace with the passwords, and no Pipeline yet.
pub(crate) async fn site<'a>(bed: &'a Bed, namespace: &str) -> Result<Group<'a>> {
    let group = Group::of(bed, bed.scene(namespace).await?);
    group.scene.apply(SECRETS).await?;
    Ok(group)
}

pub(crate) fn spec(replicas: u8, dukes: u8) -> Value {
    let user = json!({ "name": "dr", "passwordSecret": { "name": "dr" }, "replication": true });
    json!({
        "auth": { "secret": { "name": "clients" }, "users": [user] },
        "pipeline": { "replicas": replicas },
        "duke": { "replicas": dukes },
    })
}

fn exposed_spec(node: &str) -> Value {
    let mut spec = spec(2, 3);
    // The test's writers cannot use TLS; the links do.
    spec["tls"] = json!({ "plaintext": "Allowed" });
    spec["networking"]["external"] = json!({
        "type": "NodePort", "host": Outside::node_address(), "expose": ["Master", "Replicas"],
        "sourceRanges": ["0.0.0.0/0"], "allowPlaintext": true,
    });
    for part in ["pipeline", "duke"] {
        spec[part]["podTemplate"]["spec"]["nodeSelector"] =
            json!({ "kubernetes.io/hostname": node });
    }
    spec
}

pub(crate) fn internal_source(source: &Group<'_>) -> Value {
    json!({ "source": { "address": source.host("pipeline", 6379), "secretName": "dr" } })
}

/// Gives `standby` the source's CA, and returns its `spec.standby`.
async fn external_source(source: &Group<'_>, standby: &Group<'_>) -> Result<Value> {
    let secrets = Api::<Secret>::namespaced(source.scene.client.clone(), &source.scene.namespace);
    let data = secrets
        .get("pipeline-demo-ca")
        .await?
        .data
        .unwrap_or_default();
    let ca = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "source-ca" },
        "data": { "ca.crt": data.get("ca.crt") },
    });
    standby.scene.apply(&ca.to_string()).await?;
    let endpoints = status(source).await?.external;
    let address = |target: &str| {
        let endpoint = endpoints.iter().find(|it| it.target == target)?;
        Some(format!("{}:{}", endpoint.host, endpoint.tls_port?))
    };
    Ok(json!({ "source": {
        "address": address("Master").context("the master is not exposed")?,
        "replicaAddress": address("Replicas").context("the replicas are not exposed")?,
        "secretName": "dr",
        "tls": { "secretName": "source-ca" },
    } }))
}

async fn status(group: &Group<'_>) -> Result<PipelineStatus> {
    let mut pipeline = group.scene.pipelines().get("demo").await?;
    Ok(serde_json::from_value(pipeline.data["status"].take())?)
}

pub(super) async fn ask(group: &Group<'_>, pod: &str, words: &[&str]) -> Result<String> {
    let words = [&["--no-auth-warning", "-a", PASSWORD], words].concat();
    group.scene.redis(pod, &words).await
}

pub(super) async fn master(group: &Group<'_>) -> Result<String> {
    Ok(group.scene.ready("demo", 2 * SETTLE).await?.master)
}

async fn writer(group: &Group<'_>) -> Result<Writer> {
    let address = group.host("pipeline", 6379);
    let words = [
        "--address",
        &address,
        "--password",
        PASSWORD,
        "--list-writes",
    ];
    let started = start_writer(group.bed, CLIENTS, &words, 100);
    tokio::time::timeout(2 * SETTLE, started).await?
}

/// Writes a key at the source, and waits until the standby is ready and has it on every server.
pub(crate) async fn replicates(source: &Group<'_>, standby: &Group<'_>, key: &str) -> Result<()> {
    ask(source, &master(source).await?, &["SET", key, "1"]).await?;
    patiently("the standby follows", 2 * SETTLE, async || {
        let view = standby.scene.view("demo").await?;
        let is_ready = view.phase == "Ready" && view.observed_generation == view.generation;
        ensure!(
            is_ready && view.master.is_empty(),
            "{}",
            standby.said().await?
        );
        for pod in standby.data().await? {
            let has_key = ask(standby, &pod.name, &["EXISTS", key]).await? == "1";
            ensure!(has_key && pod.role == "replica", "{pod:?}");
        }
        Ok(())
    })
    .await
}

/// Promotes `standby` under a writer, and checks that it has every acknowledged write.
pub(crate) async fn hand_over(source: &Group<'_>, standby: &Group<'_>) -> Result<()> {
    let before = writer(source).await?;
    let prepare = standby.plugin(&["promote", "demo", "--prepare"]);
    tokio::time::timeout(SETTLE, prepare).await??;
    let fence = json!({ "readOnly": true });
    let (after, ()) = tokio::try_join!(writer(standby), source.patch(&fence))?;
    let promoted = master(standby).await?;
    let (before, after) = (before.stop().await?.writes, after.stop().await?.writes);
    for writes in before.chunks(200).chain(after.chunks(200)) {
        let mut words = vec!["EXISTS"];
        words.extend(writes.iter().map(|it| it.key.as_str()));
        let found: usize = ask(standby, &promoted, &words).await?.parse()?;
        ensure!(found == writes.len(), "{found} of {} writes", writes.len());
    }
    let (last, first) = before.last().zip(after.first()).context("no writes")?;
    let pause = first
        .at_us
        .checked_sub(last.at_us)
        .context("both sides accepted writes")?;
    figure("fence to first write, ms", pause / 1000);
    figure("writes before the fence, all kept", before.len());
    standby.patch(&json!({ "standby": null })).await
}

async fn accept_replacement(group: &Group<'_>) -> Result<()> {
    let annotation = "kubernetes.lol/accept-data-loss=replace";
    let words = [
        "-n",
        &group.scene.namespace,
        "annotate",
        "pipeline",
        "demo",
        annotation,
    ];
    group.bed.kubectl(&words).await.map(drop)
}

/// Turns a fenced source into a standby.
async fn demote(group: &Group<'_>, standby: &Value) -> Result<()> {
    group.patch(&json!({ "standby": standby })).await?;
    group
        .says(&["Following=False ExistingData"], SETTLE)
        .await?;
    accept_replacement(group).await?;
    group.says(&["Following=True"], 2 * SETTLE).await?;
    group.patch(&json!({ "readOnly": null })).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_is_promoted_without_losing_a_write() -> Result<()> {
    let bed = Bed::get().await?;
    let (source, standby) = (site(&bed, "primary").await?, site(&bed, "standby").await?);
    let mut spec = spec(2, 1);
    source.change(&spec).await?;
    spec["standby"] = internal_source(&source);
    let replicas = format!("pipeline-demo-replicas.{}:6379", source.scene.namespace);
    spec["standby"]["source"]["replicaAddress"] = json!(replicas);
    standby.change(&spec).await?;
    replicates(&source, &standby, "first").await?;
    ensure!(standby.dukes().await?.is_empty(), "a standby runs Dukes");
    let refusal = format!("{:?}", standby.patch(&json!({ "standby": null })).await);
    ensure!(refusal.contains("before promotion"), "{refusal}");

    Box::pin(hand_over(&source, &standby)).await?;
    source.end().await?;
    standby.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_is_updated_and_keeps_its_data_when_the_source_returns_empty() -> Result<()> {
    let bed = Bed::get().await?;
    let (source, standby) = (
        site(&bed, "emptied").await?,
        site(&bed, "emptied-standby").await?,
    );
    source.change(&spec(1, 1)).await?;
    let mut following = spec(2, 1);
    following["standby"] = internal_source(&source);
    standby.change(&following).await?;
    replicates(&source, &standby, "old").await?;
    standby
        .patch(&json!({ "tls": { "plaintext": "Allowed" } }))
        .await?;
    replicates(&source, &standby, "encrypted").await?;

    source.delete().await?;
    standby.says(&["SourceUnavailable"], SETTLE).await?;
    for link in standby.scene.pods("demo", "mover").await? {
        standby.scene.delete_pod(&link.name, false).await?;
    }
    source.change(&spec(1, 1)).await?;
    standby.says(&["SourceChanged"], 2 * SETTLE).await?;
    for pod in standby.data().await? {
        ensure!(ask(&standby, &pod.name, &["DBSIZE"]).await? == "2");
    }
    accept_replacement(&standby).await?;
    replicates(&source, &standby, "new").await?;
    ensure!(ask(&standby, "pipeline-demo-0", &["DBSIZE"]).await? == "1");
    source.end().await?;
    standby.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn distant_sites_swap_roles_twice_and_then_one_is_lost() -> Result<()> {
    let bed = Bed::alone().await?;
    let (east, west) = (site(&bed, "east").await?, site(&bed, "west").await?);
    // 50 ms for a round trip.
    bed.cluster().delay_packets(DISTANT, 25).await?;
    let outcome = Box::pin(swap_and_lose(&east, &west)).await;
    bed.heal(DISTANT).await?;
    outcome?;
    east.end().await?;
    west.end().await
}

async fn swap_and_lose(east: &Group<'_>, west: &Group<'_>) -> Result<()> {
    east.change(&exposed_spec("node-2")).await?;
    east.says(&["Exposed=True"], 2 * SETTLE).await?;
    let follow_east = external_source(east, west).await?;
    let mut spec = exposed_spec(DISTANT);
    spec["standby"] = follow_east.clone();
    spec["durability"] = json!("Acked");
    spec["pipeline"]["storage"] = volumes("64Mi");
    west.change(&spec).await?;
    replicates(east, west, "first").await?;
    east.plugin(&["switchover", "demo"]).await?;
    replicates(east, west, "after-switchover").await?;
    Box::pin(hand_over(east, west)).await?;

    demote(east, &external_source(west, east).await?).await?;
    replicates(west, east, "way-back").await?;
    Box::pin(hand_over(west, east)).await?;

    demote(west, &follow_east).await?;
    replicates(east, west, "last").await?;
    let keys = ask(east, &master(east).await?, &["DBSIZE"]).await?;
    east.delete().await?;
    west.says(&["SourceUnavailable"], SETTLE).await?;
    let waiting = status(west).await?.standby.context("no standby status")?;
    ensure!(waiting.stage == FollowStage::Following, "{waiting:?}");
    let contact = waiting
        .last_contact
        .context("no last contact")?
        .0
        .to_string();
    let force = west.plugin(&["promote", "demo", "--force", "--yes"]);
    tokio::time::timeout(SETTLE, force).await??;
    west.says(&["MasterAvailable=True", "DataLost=True", &contact], SETTLE)
        .await?;
    let promoted = west.scene.view("demo").await?.master;
    ensure!(ask(west, &promoted, &["DBSIZE"]).await? == keys);
    Ok(())
}
