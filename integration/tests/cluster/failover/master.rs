//! A master that dies, in every way it can: its process, its pod, its node.

use anyhow::{Context, Result, bail, ensure};
use integration::scene::{Scene, eventually};
use kube::api::ListParams;
use serde_json::{Value, json};

use crate::bed::{Bed, IMAGES, SETTLE, servers, with_servers};

/// The `get-master-addr-by-name` of Sentinel clients, by one of the two names that answer it.
async fn discovered(scene: &Scene, host: &str) -> Result<String> {
    let answer = scene
        .ask(
            host,
            26379,
            &["SENTINEL", "get-master-addr-by-name", "mymaster"],
        )
        .await?;
    answer
        .lines()
        .next()
        .map(str::to_owned)
        .context("Sentinel's null: no master")
}

/// Waits until clients, labels, Services and status agree on a master other than `former`.
async fn replaced(scene: &Scene, former: &str) -> Result<()> {
    let view = eventually("another master is in the status", SETTLE, async || {
        let view = scene.view("demo").await?;
        ensure!(!view.master.is_empty() && view.master != former, "{view:?}");
        Ok(view)
    })
    .await?;
    eventually("discovery, Service and status agree", SETTLE, async || {
        let address = scene.pod(&view.master).await?.ip;
        ensure!(
            discovered(scene, "duke-demo").await? == address,
            "duke-demo names another"
        );
        ensure!(
            discovered(scene, "pipeline-demo").await? == address,
            "pipeline-demo names another"
        );
        let answer = scene
            .ask("pipeline-demo", 6379, &["SET", "after", "failover"])
            .await?;
        ensure!(answer == "OK", "a write said {answer}");
        Ok(())
    })
    .await
}

async fn begin(bed: &Bed, name: &str, image: &str) -> Result<(Scene, String)> {
    let scene = bed.scene(name).await?;
    scene
        .pipeline("demo", json!({ "pipeline": { "image": image } }))
        .await?;
    scene.client_pod().await?;
    let master = scene.settled("demo", 3, SETTLE).await?;
    scene.write("before", "failover", SETTLE).await?;
    scene.replicated("before", SETTLE).await?;
    Ok((scene, master.name))
}

/// Every write acknowledged and replicated before the fault is still there.
async fn kept(scene: &Scene) -> Result<()> {
    let value = scene.ask("pipeline-demo", 6379, &["GET", "before"]).await?;
    ensure!(value == "failover", "the key from before says {value:?}");
    Ok(())
}

/// Waits until the status tells of the last change what it came from, what the Dukes had found, and how long it took.
async fn told(scene: &Scene, kind: &str, evidence: Option<&str>) -> Result<()> {
    eventually(
        "the status tells how the change came about",
        SETTLE,
        async || {
            let pipeline = scene.pipelines().get("demo").await?;
            let last = &pipeline.data["status"]["failovers"][0];
            let found = last["evidence"].as_str();
            let is_right = match evidence {
                Some(words) => found.is_some_and(|found| found.contains(words)),
                None => found.is_none(),
            };
            let was_detected = last["timings"]["detection"].is_i64();
            ensure!(last["kind"] == kind && is_right, "{last}");
            ensure!(last["timings"]["promotion"].is_i64(), "{last}");
            ensure!(was_detected == evidence.is_some(), "{last}");
            Ok(())
        },
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_master_process_is_replaced_and_comes_back_as_a_replica() -> Result<()> {
    let bed = Bed::get().await?;
    with_servers("valkey-8", async |name, image| {
        let (scene, master) = begin(&bed, &format!("kill-{name}"), image).await?;
        // The agent reports what it knows: it looks at its server, and for the Dukes, once a second.
        bed.quiet(&scene).await?;
        bed.kill_server(&scene, &master).await?;
        replaced(&scene, &master).await?;
        // By its agent's report or by refused connections, whichever came first.
        told(&scene, "Outage", Some("replication had stopped")).await?;
        let log = bed
            .kubectl(&["-n", &scene.namespace, "logs", &master])
            .await?;
        let mut reports = log
            .lines()
            .filter(|line| line.contains("reported the master's exit"));
        ensure!(reports.any(|line| line.contains("\"dukes\":3")), "{log}");
        let now = scene.settled("demo", 3, SETTLE).await?;
        ensure!(now.name != master, "the killed process became master again");
        kept(&scene).await?;
        bed.end(&scene).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_master_pod_is_replaced_and_comes_back_as_a_replica() -> Result<()> {
    let bed = Bed::get().await?;
    with_servers("redis-8", async |name, image| {
        let (scene, master) = begin(&bed, &format!("delete-{name}"), image).await?;
        scene.delete_pod(&master, false).await?;
        replaced(&scene, &master).await?;
        told(&scene, "Order", None).await?;
        scene.settled("demo", 3, SETTLE).await?;
        kept(&scene).await?;
        bed.end(&scene).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_node_costs_only_the_pods_on_it() -> Result<()> {
    let bed = Bed::alone().await?;
    // One after the other: two nodes away at once would be another story.
    for (name, image) in servers("redis-7") {
        let (scene, master) = begin(&bed, &format!("node-{name}"), image).await?;
        let node = scene.pod(&master).await?.node;
        let client = scene.pod("client").await?.node;
        // The client asks from elsewhere: what it cannot reach is no finding about the group.
        if client == node {
            bed.client_off(&scene, &node).await?;
        }
        bed.cut(&node).await?;
        let outcome = replaced(&scene, &master).await;
        bed.heal(&node).await?;
        outcome?;
        let now = scene.settled("demo", 3, 2 * SETTLE).await?;
        ensure!(now.name != master, "the lost master took the group back");
        kept(&scene).await?;
        bed.end(&scene).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failover_needs_no_operator_and_is_recorded_when_it_returns() -> Result<()> {
    let bed = Bed::alone().await?;
    let (scene, master) = begin(&bed, "absent-operator", IMAGES[0].1).await?;
    bed.scale_operator(0).await?;
    let outcome = async {
        bed.kill_server(&scene, &master).await?;
        eventually("Sentinel clients find another master", SETTLE, async || {
            let found = discovered(&scene, "duke-demo").await?;
            ensure!(found != scene.pod(&master).await?.ip, "still {found}");
            Ok(())
        })
        .await
    }
    .await;
    bed.scale_operator(2).await?;
    outcome?;
    replaced(&scene, &master).await?;
    scene.settled("demo", 3, SETTLE).await?;
    kept(&scene).await?;
    bed.end(&scene).await
}

/// The addresses to which the Service `pipeline-demo` sends clients of the master, one for each slice that does.
async fn behind_the_service(scene: &Scene) -> Result<Vec<String>> {
    let slices = scene.kind("discovery.k8s.io", "v1", "EndpointSlice");
    let of_service = ListParams::default().labels("kubernetes.io/service-name=pipeline-demo");
    let slices = slices.await?.list(&of_service).await?.items;
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let is_for_master = |port: &Value| port["name"] == "redis";
    Ok(slices
        .iter()
        .filter(|slice| list(&slice.data["ports"]).iter().any(is_for_master))
        .flat_map(|slice| list(&slice.data["endpoints"]))
        .filter_map(|endpoint| endpoint["addresses"][0].as_str().map(str::to_owned))
        .collect())
}

/// Its address may soon be somebody else's.
#[tokio::test(flavor = "multi_thread")]
async fn a_dead_masters_pod_leaves_the_service_while_no_operator_runs() -> Result<()> {
    let bed = Bed::alone().await?;
    let (scene, master) = begin(&bed, "absent-operator-service", IMAGES[0].1).await?;
    let leads_to = async |wanted: &[String]| {
        eventually(&format!("it leads to {wanted:?}"), SETTLE, async || {
            let found = behind_the_service(&scene).await?;
            ensure!(found == wanted, "{found:?}");
            Ok(())
        })
        .await
    };
    leads_to(&[scene.pod(&master).await?.ip]).await?;
    bed.scale_operator(0).await?;
    let outcome = async {
        scene.delete_pod(&master, true).await?;
        leads_to(&[]).await
    }
    .await;
    bed.scale_operator(2).await?;
    outcome?;
    scene.settled("demo", 3, SETTLE).await?;
    scene.write("after", "failover", SETTLE).await?;
    kept(&scene).await?;
    bed.end(&scene).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_is_in_labels_slices_and_status_at_once() -> Result<()> {
    let bed = Bed::get().await?;
    let (scene, master) = begin(&bed, "record", IMAGES[0].1).await?;
    let epoch = scene.view("demo").await?.epoch;
    bed.kill_server(&scene, &master).await?;
    replaced(&scene, &master).await?;
    let view = scene.ready("demo", SETTLE).await?;
    ensure!(view.epoch > epoch, "epoch {} after {epoch}", view.epoch);
    let change = format!("{master} -> {} (", view.master);
    // It is published behind the status and the labels.
    let events = eventually("an event tells of the switch", SETTLE, async || {
        let events = scene.events("demo").await?;
        let is_told = events.iter().any(|event| event.starts_with(&change));
        ensure!(is_told, "{events:?}");
        Ok(events)
    })
    .await?;
    let changes = events.iter().filter(|event| event.starts_with(&change));
    ensure!(changes.count() == 1, "{events:?}");
    // The kubelet's verdict on the server that was killed may come after that is in sync again: `Ready` can go once more.
    eventually("kubectl shows the switch", SETTLE, async || {
        is_listed(&bed, &scene, &view.master, &view.epoch.to_string()).await
    })
    .await?;
    bed.end(&scene).await
}

/// Whether `kubectl get pipeline -o wide` shows a group that is ready, with this master since seconds.
async fn is_listed(bed: &Bed, scene: &Scene, master: &str, epoch: &str) -> Result<()> {
    let words = ["get", "pipeline", "-o", "wide", "--no-headers"];
    let wide = bed
        .kubectl(&[&words[..], &["-n", &scene.namespace]].concat())
        .await?;
    let columns: Vec<&str> = wide.split_whitespace().collect();
    let ["demo", leads, _, _, "Ready", _, shown, since, version, ..] = columns[..] else {
        bail!("{wide}");
    };
    ensure!(leads == master && shown == epoch, "{wide}");
    ensure!(since.ends_with('s') && version.contains("7.0"), "{wide}");
    Ok(())
}
