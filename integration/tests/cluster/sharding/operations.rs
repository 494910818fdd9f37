//! Routine operations on a cluster with TLS, a password, network policies and an AOF on PVCs, under a writer.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context as _, Result, ensure};
use integration::{cluster::Outside, scene::patiently};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{
    data::{SMALL, redis_py},
    sharded::{Sharded, manifest, small},
};
use crate::{
    bed::{Bed, SETTLE},
    support::diagnosis::{diagnosed, step},
};

/// A change of `grace` replaces the data pods.
fn spec(grace: u8) -> Value {
    let mut spec = small(2);
    let template = &mut spec["template"];
    template["auth"] = json!({});
    template["tls"] = json!({});
    template["networking"] = json!({ "networkPolicy": { "enabled": true } });
    template["pipeline"]["storage"] = json!({ "size": "64Mi" });
    template["pipeline"]["config"] = json!({ "appendonly": "yes" });
    template["pipeline"]["terminationGracePeriodSeconds"] = json!(grace);
    spec
}

/// Admits the writer, which runs on a node.
fn writer_policy() -> String {
    let policy = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": { "name": "writer" },
        "spec": {
            "podSelector": { "matchLabels": { "kubernetes.lol/component": "pipeline" } },
            "ingress": [{ "from": [{ "ipBlock": { "cidr": Outside::SUBNET } }], "ports": [{ "port": 6380 }] }],
        },
    });
    policy.to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secured_cluster_is_updated_paused_hibernated_recreated_and_deleted() -> Result<()> {
    let programs = redis_py().await?;
    // The testbed enforces the network policies of one namespace at a time.
    let bed = Bed::alone().await?;
    let demo = Sharded::begin(&bed, "sharded-operations", &spec(30)).await?;
    demo.scene.apply(&writer_policy()).await?;
    let operate = async || {
        step("create", demo.fill(SMALL)).await?;
        step("protection", is_protected(&demo)).await?;
        let writers = &mut step("start the writer", demo.start_writers(&programs)).await?;
        demo.planned(writers, "pause and update", update(&demo))
            .await?;
        demo.planned(writers, "hibernate and wake", async {
            demo.plugin("hibernate demo").await?;
            demo.reports(&["Ready=False Hibernated"]).await?;
            ensure!(demo.all_pods().await?.is_empty(), "data pods are left");
            demo.plugin("wake demo").await.map(drop)
        })
        .await?;
        // The writer keeps the first password and CA.
        demo.planned(writers, "recreate", async {
            let file = tempfile::NamedTempFile::new()?;
            serde_json::to_writer(&file, &manifest("demo", &spec(40)))?;
            let replace = format!("replace --force -f {}", file.path().display());
            demo.kubectl(&replace).await.map(drop)
        })
        .await?;
        step("keep the password", keeps_password(&demo)).await?;
        step("rights", demo.check_rights()).await?;
        step("delete", delete(&demo)).await
    };
    diagnosed(&bed, &demo.scene, bed.enforcing(&demo.scene, operate)).await?;
    demo.scene.close().await
}

/// An admitted client needs TLS and the password, and cannot reach the bus. TLS cannot be turned off.
async fn is_protected(demo: &Sharded<'_>) -> Result<()> {
    demo.scene.client_pod().await?;
    let master = demo.master(1).await?.ip;
    let ping = async |options: &str| {
        let line = format!("timeout 1 redis-cli -h {master} {options} PING 2>&1 || echo exit $?");
        demo.scene
            .exec("client", "client", &["sh", "-c", &line])
            .await
    };
    patiently("only the TLS port answers", SETTLE, async || {
        let reply = ping("-p 6380 --tls --insecure").await?;
        ensure!(reply.contains("NOAUTH"), "without a password: {reply}");
        let reply = ping("-p 6379").await?;
        ensure!(
            reply.contains("exit") && !reply.contains("NOAUTH"),
            "without TLS: {reply}"
        );
        // A timeout: an open bus port would close the connection at once.
        let reply = ping("-p 16379").await?;
        ensure!(reply == "exit 124", "the bus: {reply}");
        Ok(())
    })
    .await?;
    let refusal = format!(
        "{:?}",
        demo.patch(&json!({ "template": { "tls": null } })).await
    );
    ensure!(refusal.contains("cannot be added or removed"), "{refusal}");
    Ok(())
}

/// The generated password survives the deletion of its Secret, and a spec that names that Secret.
async fn keeps_password(demo: &Sharded<'_>) -> Result<()> {
    let read = async || {
        demo.kubectl("get secret pipeline-demo-auth --output=jsonpath={.data.password}")
            .await
    };
    let before = read().await?;
    demo.kubectl("delete secret pipeline-demo-auth").await?;
    ensure!(
        patiently("the Secret returns", SETTLE, &read).await? == before,
        "the password changed"
    );
    demo.patch(&json!({ "template": { "auth": { "secret": { "name": "pipeline-demo-auth" } } } }))
        .await?;
    demo.settled().await?;
    ensure!(read().await? == before, "the password changed");
    Ok(())
}

async fn uids(demo: &Sharded<'_>) -> Result<BTreeSet<String>> {
    Ok(demo
        .all_pods()
        .await?
        .into_iter()
        .map(|pod| pod.uid)
        .collect())
}

/// A change waits while the cluster is paused, and then replaces the pods of one shard at a time. Repeating it does nothing.
async fn update(demo: &Sharded<'_>) -> Result<()> {
    let old = uids(demo).await?;
    let refusal = format!("{:?}", demo.plugin("pause demo-s1").await);
    ensure!(refusal.contains("kubectl pipeline pause demo"), "{refusal}");
    demo.plugin("pause demo").await?;
    demo.apply(&spec(40)).await?;
    for shard in [0, 1] {
        demo.shard_reports(shard, &["Updated=False Paused"]).await?;
    }
    ensure!(uids(demo).await? == old, "a paused cluster replaced a pod");
    demo.plugin("resume demo").await?;
    loop {
        let pods = demo.all_pods().await?;
        let ready = pods.iter().filter(|pod| pod.ready).count();
        ensure!(ready >= 3, "several pods are down at once: {pods:?}");
        if ready == 4 && pods.iter().all(|pod| !old.contains(&pod.uid)) {
            break;
        }
        sleep(Duration::from_millis(250)).await;
    }
    demo.settled().await?;
    let new = uids(demo).await?;
    demo.apply(&spec(40)).await?;
    demo.bed.quiet(&demo.scene).await?;
    ensure!(uids(demo).await? == new, "the same manifest replaced a pod");
    Ok(())
}

/// Deletion removes everything but the PVCs, and the Secrets that their data needs.
async fn delete(demo: &Sharded<'_>) -> Result<()> {
    demo.kubectl("delete shardedpipeline demo").await?;
    let selector = "--selector=kubernetes.lol/sharded-pipeline=demo --output=name";
    patiently("the objects are deleted", SETTLE, async || {
        let kinds = "pipeline,pods,services,statefulsets,deployments,networkpolicies";
        let left = demo.kubectl(&format!("get {kinds} {selector}")).await?;
        ensure!(left.is_empty(), "{left}");
        Ok(())
    })
    .await?;
    let volumes = demo.kubectl("get pvc --output=name").await?;
    ensure!(volumes.lines().count() == 4, "{volumes}");
    let secrets = demo
        .kubectl("get secret pipeline-demo-auth pipeline-demo-ca")
        .await;
    secrets
        .map(drop)
        .context("the password and the CA are kept")
}
