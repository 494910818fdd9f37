//! One synchronous group with a password, TLS, network policies, the exporter, external access, an archive and a standby.

use std::{convert::Infallible, time::Duration};

use anyhow::{Result, ensure};
use integration::{cluster::Outside, scene::patiently};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::reason;
use crate::{
    backup::restore::{CLAIM, PROTECTED, listed, plugin},
    bed::{Bed, SETTLE},
    clients::external::{Application, binding, exposed},
    standby::promotion::{self, PASSWORD},
    support::{
        Group,
        diagnosis::{diagnosed, step},
        group::CLIENTS,
    },
};

/// In `CLIENT INFO`: the gate connects to its server over loopback.
const THROUGH_GATE: &str = " laddr=127.0.0.1:";

fn spec(standby: &Group<'_>) -> Value {
    let namespace = json!({ "kubernetes.io/metadata.name": standby.scene.namespace });
    let mut spec = promotion::spec(3, 3);
    spec["durability"] = json!("Synchronous");
    spec["tls"] = json!({ "plaintext": "Allowed" });
    spec["pipeline"]["exporter"] = json!({ "enabled": true });
    spec["backup"] = json!({ "store": { "claimName": "backups" }, "continuous": {} });
    spec["networking"] = json!({
        "networkPolicy": { "enabled": true, "clients": [
            { "podSelector": { "matchLabels": { "app": "shop" } } },
            { "namespaceSelector": { "matchLabels": namespace } },
        ] },
        "external": {
            "type": "NodePort", "host": Outside::node_address(),
            "expose": ["Master", "Sentinel"], "sourceRanges": [Outside::SUBNET],
            "allowPlaintext": true,
        },
    });
    spec
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_passes_the_gate_and_other_features_keep_working() -> Result<()> {
    // The testbed enforces the network policies of one namespace at a time.
    let bed = Bed::alone().await?;
    let group = promotion::site(&bed, "synchronous-features").await?;
    let standby = promotion::site(&bed, "synchronous-standby").await?;
    group.scene.apply(CLAIM).await?;
    group.change(&spec(&standby)).await?;
    let mut following = promotion::spec(1, 1);
    following["standby"] = promotion::internal_source(&group);
    let replicas = group
        .host("pipeline", 6379)
        .replacen("-demo.", "-demo-replicas.", 1);
    following["standby"]["source"]["replicaAddress"] = json!(replicas);
    standby.change(&following).await?;
    let steps = diagnosed(&bed, &group.scene, async {
        step("create", async {
            group.scene.client_pod().await?;
            group.scene.ready("demo", SETTLE).await?;
            group.says(&["Synchronous=True InForce"], SETTLE).await
        })
        .await?;
        tokio::select! {
            result = Box::pin(use_features(&group, &standby)) => result,
            Err(error) = never_bypassed(&group) => Err(error),
        }
    });
    diagnosed(&bed, &standby.scene, steps).await?;
    group.end().await?;
    standby.end().await
}

/// Fails if the operator's own components are ever taken for clients that bypass the gate.
async fn never_bypassed(group: &Group<'_>) -> Result<Infallible> {
    loop {
        let is_bypassed = reason(group).await?.is_some_and(|it| it == "Bypassed");
        ensure!(!is_bypassed, "{}", group.said().await?);
        sleep(Duration::from_secs(1)).await;
    }
}

async fn use_features(group: &Group<'_>, standby: &Group<'_>) -> Result<()> {
    step("binding and external access", routes(group)).await?;
    step("exporter", exporter(group)).await?;
    let behind_policies = async || {
        step("network policies", policies(group)).await?;
        step("standby", promotion::replicates(group, standby, "first")).await?;
        step("plugin", use_plugin(group)).await?;
        step("backup and restore", restore(group)).await
    };
    group.bed.enforcing(&group.scene, behind_policies).await?;
    step("promote the standby", async {
        promotion::replicates(group, standby, "last").await?;
        Box::pin(promotion::hand_over(group, standby)).await
    })
    .await
}

async fn routes(group: &Group<'_>) -> Result<()> {
    let outside = Application::new(group, 3).await?;
    let master = group.scene.ready("demo", SETTLE).await?.master;
    let pod = exposed(group, |it| it.pod.as_ref() == Some(&master)).await?;
    let dukes = binding(group, "external.sentinel.nodes").await?;
    let announced = format!("{}\n{}", pod.host, pod.tls_port.unwrap_or_default());
    let query = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster";
    outside
        .expect(&format!("rediss://{dukes}"), query, &announced)
        .await?;
    for uri in [binding(group, "external.uri").await?, outside.uri(&pod)?] {
        outside.expect(&uri, "SET outside 1", "OK").await?;
        let info = outside.ask(&uri, "CLIENT INFO").await?;
        ensure!(info.contains(THROUGH_GATE), "{info}");
    }

    let uri = binding(group, "uri").await?;
    ensure!(uri.ends_with(".svc:6380"), "the binding's port has changed");
    let uri = uri.replace(".svc:", ".svc.cluster.local:");
    let ca = outside.ca().display().to_string();
    let words = ["redis-cli", "--cacert", &ca, "-u", &uri, "CLIENT", "INFO"];
    let info = group.bed.cluster().run_in_node(CLIENTS, &words).await?;
    ensure!(info.contains(THROUGH_GATE), "{info}");
    Ok(())
}

async fn exporter(group: &Group<'_>) -> Result<()> {
    for pod in group.data().await? {
        let metrics = group.bed.fetch_from(&pod.ip, 9121, "/metrics").await?;
        ensure!(metrics.contains("redis_up 1"), "{}: {metrics}", pod.name);
    }
    Ok(())
}

/// An admitted client reaches the gate through both Services, and cannot reach a server's own port.
async fn policies(group: &Group<'_>) -> Result<()> {
    let Group { bed, scene, .. } = group;
    bed.kubectl(&["label", "-n", &scene.namespace, "pod/client", "app=shop"])
        .await?;
    let master = scene.pod(&scene.view("demo").await?.master).await?;
    patiently("only the gate is reachable", SETTLE, async || {
        let line = format!("timeout 1 redis-cli -h {} PING || echo $?", master.ip);
        let reply = scene.exec("client", "client", &["sh", "-c", &line]).await?;
        ensure!(reply == "124", "the server's port replied {reply}");
        for service in ["pipeline-demo", "pipeline-demo-replicas"] {
            let words = ["--no-auth-warning", "-a", PASSWORD, "CLIENT", "INFO"];
            let info = scene.ask(service, 6379, &words).await?;
            ensure!(info.contains(THROUGH_GATE), "{service}: {info}");
        }
        Ok(())
    })
    .await
}

async fn use_plugin(group: &Group<'_>) -> Result<()> {
    let drill: Value = serde_json::from_str(&plugin(group, "drill demo --yes -o json").await?)?;
    ensure!(drill["lost"] == 0, "{drill}");
    let master = group.scene.ready("demo", SETTLE).await?.master;
    let status = plugin(group, "status demo").await?;
    ensure!(status.contains(&master), "{status}");
    let reply = plugin(group, "cli demo -- GET outside").await?;
    ensure!(reply.trim() == "1", "{reply}");
    Ok(())
}

/// Restores one key from a backup and one from the archive into a second synchronous group.
async fn restore(group: &Group<'_>) -> Result<()> {
    group.says(&PROTECTED, SETTLE).await?;
    plugin(group, "backup demo").await?;
    plugin(group, "cli demo -- SET archived 1").await?;
    plugin(group, "cli demo -- FLUSHALL").await?;
    listed(group, "backups demo", |it| it.flushes.len() == 1).await?;
    plugin(group, "restore demo --before-flush").await?;
    let found = plugin(group, "cli demo-restored -- EXISTS outside archived").await?;
    ensure!(found.trim() == "2", "{found} of 2 keys were restored");
    patiently("the restored group is synchronous", SETTLE, async || {
        let conditions = group.scene.view("demo-restored").await?.conditions;
        let holds = conditions
            .get("Synchronous")
            .is_some_and(|it| it.0 == "True");
        ensure!(holds, "{conditions:?}");
        Ok(())
    })
    .await?;
    group.scene.delete_pipeline("demo-restored").await
}
