//! A group of one pod: planned changes with a borrowed replica, restarts without the operator, and growing into a full group.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use integration::{
    client::run::Writer,
    scene::{PodView, Scene, patiently},
    servers::{REDIS_8_8, stand_in},
};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME, figure, nothing_lost},
};

mod differential;
mod evictions;
mod features;

const FIRST: &str = "pipeline-demo-0";
const BORROWED: &str = "pipeline-demo-1";

fn spec(has_volume: bool) -> Value {
    let mut spec = json!({
        "pipeline": { "replicas": 1, "resources": { "limits": { "memory": "128Mi" } } },
        "duke": { "replicas": 0 },
    });
    if has_volume {
        spec["pipeline"]["storage"] = json!({ "size": "64Mi" });
        spec["pipeline"]["config"] = json!({ "appendonly": "yes" });
    }
    spec
}

/// The names of a namespace's objects, without events and those that Kubernetes derives.
async fn objects(group: &Group<'_>) -> Result<String> {
    let kinds = "pods,pvc,services,configmaps,secrets,pdb,statefulsets,deployments";
    let words = ["-n", &group.scene.namespace, "get", kinds, "-o", "name"];
    group.bed.kubectl(&words).await
}

/// Waits until the group is Ready with its first pod and nothing borrowed.
async fn alone(group: &Group<'_>) -> Result<PodView> {
    patiently("the group is one pod", 2 * SETTLE, async || {
        let pod = group.settled().await?;
        let found = objects(group).await?;
        let is_alone = !found.contains("pod/duke-") && !found.contains("data-pipeline-demo-1");
        ensure!(is_alone, "{found}: {}", group.said().await?);
        Ok(pod)
    })
    .await
}

/// Deletes the first pod, and then the pod `next` as soon as that has become master. Returns once a further pod has taken over.
async fn delete_twice(scene: &Scene, next: &str) -> Result<()> {
    let first = scene.pod(FIRST).await?;
    scene.delete_pod(FIRST, false).await?;
    let second = patiently("another pod is master", 2 * SETTLE, async || {
        let pod = scene.pod(next).await?;
        ensure!(pod.role == "master" && pod.uid != first.uid, "{pod:?}");
        Ok(pod)
    })
    .await?;
    scene.delete_pod(next, false).await?;
    patiently("a third pod is master", 2 * SETTLE, async || {
        let pod = scene.pod(FIRST).await?;
        let is_new = pod.uid != first.uid && pod.uid != second.uid;
        ensure!(pod.role == "master" && is_new, "{pod:?}");
        Ok(())
    })
    .await
}

/// A group under two writers, which use its Service and its Sentinel port.
struct Loaded<'a> {
    group: Group<'a>,
    writers: [Writer; 2],
    objects: String,
}

impl<'a> Loaded<'a> {
    async fn start(bed: &'a Bed, namespace: &str, spec: &Value) -> Result<Self> {
        let group = Group::begin(bed, namespace, spec).await?;
        alone(&group).await?;
        group.fill(SOME).await?;
        let writers = [
            group.writes_by_service(50).await?,
            group.writes_by_sentinel(50).await?,
        ];
        Ok(Self {
            objects: objects(&group).await?,
            group,
            writers,
        })
    }

    /// One group without a volume, and one with a volume that is bound to its node.
    async fn both(bed: &'a Bed, name: &str) -> Result<Vec<Self>> {
        let start = async |has_volume: bool| {
            let namespace = format!("{name}-{}", if has_volume { "pvc" } else { "cache" });
            Self::start(bed, &namespace, &spec(has_volume)).await
        };
        try_join_all([false, true].map(start)).await
    }

    async fn update(&self) -> Result<()> {
        let group = &self.group;
        let before = group.scene.pod(FIRST).await?;
        // The operator refuses an image that cannot read the data of another server release.
        let change = if stand_in()?.is_some() {
            json!({ "podTemplate": { "metadata": { "annotations": { "updated": "yes" } } } })
        } else {
            json!({ "image": REDIS_8_8.image })
        };
        group.patch(&json!({ "pipeline": change })).await?;
        ensure!(alone(group).await?.uid != before.uid, "the pod was kept");
        Ok(())
    }

    async fn end(self) -> Result<()> {
        let group = self.group;
        alone(&group).await?;
        group.has_kept(SOME).await?;
        for (writer, route) in self.writers.into_iter().zip(["Service", "Sentinel"]) {
            let (report, who) = (
                writer.stop().await?,
                format!("{}, {route}", group.scene.namespace),
            );
            figure(&format!("{who}: gap, ms"), report.gap_ms);
            figure(&format!("{who}: writes"), report.acknowledged);
            nothing_lost(&who, &report)?;
        }
        let left = objects(&group).await?;
        ensure!(left == self.objects, "{left} were {}", self.objects);
        group.end().await
    }
}

async fn update_and_drain(bed: &Bed, groups: &[Loaded<'_>]) -> Result<()> {
    try_join_all(groups.iter().map(Loaded::update)).await?;
    for node in ["node-1", "node-2", "node-3"] {
        bed.drain(node).await?;
    }
    try_join_all(groups.iter().map(|it| alone(&it.group)))
        .await
        .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_and_drains_of_all_nodes_lose_no_write() -> Result<()> {
    let bed = Bed::alone().await?;
    let groups = Loaded::both(&bed, "one-pod").await?;
    update_and_drain(&bed, &groups).await?;
    try_join_all(groups.into_iter().map(Loaded::end))
        .await
        .map(drop)
}

/// Replaces the leading operator whenever a pod, a role or a stage of the groups has changed, and counts that.
async fn restart_at_each_step(bed: &Bed, restarts: &mut u32) -> Result<()> {
    let columns =
        "custom-columns=A:.metadata.uid,B:.metadata.labels.kubernetes\\.lol/role,C:.data.one-pod";
    let selector = "--selector=kubernetes.lol/pipeline=demo";
    let mut before = String::new();
    loop {
        let state = bed
            .kubectl(&["get", "pods,configmaps", "-A", selector, "-o", columns])
            .await?;
        if state != before {
            let leader = bed.leading_operator().await?.metadata;
            let [namespace, name] = [leader.namespace, leader.name].map(Option::unwrap_or_default);
            bed.kubectl(&[
                "-n",
                &namespace,
                "delete",
                "pod",
                &name,
                "--ignore-not-found",
            ])
            .await?;
            (*restarts, before) = (*restarts + 1, state);
        }
        sleep(Duration::from_millis(200)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_may_restart_at_each_step() -> Result<()> {
    let bed = Bed::alone().await?;
    let (groups, mut restarts) = (Loaded::both(&bed, "one-pod-restarts").await?, 0);
    tokio::select! {
        done = Box::pin(update_and_drain(&bed, &groups)) => done?,
        failed = restart_at_each_step(&bed, &mut restarts) => failed?,
    }
    figure("operator restarts", restarts);
    ensure!(restarts > 10, "only {restarts} restarts");
    bed.operator_leads().await?;
    try_join_all(groups.into_iter().map(Loaded::end))
        .await
        .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn it_serves_its_data_again_without_the_operator() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::begin(&bed, "one-pod-alone", &spec(true)).await?;
    let pod = alone(&group).await?;
    group.fill(SOME).await?;
    bed.quiet(&group.scene).await?;
    let serves = async || {
        group.has_master(SETTLE).await?;
        let pod = group.scene.pod(FIRST).await?;
        ensure!(group.count(&pod, SOME).await? == SOME, "keys are missing");
        patiently("the Service takes writes", SETTLE, async || {
            nothing_lost(
                "a Service client",
                &group.writes_by_service(50).await?.stop().await?,
            )
        })
        .await
    };
    bed.operator_stopped(async || {
        bed.kill_server(&group.scene, FIRST).await?;
        serves().await?;
        bed.kill_container(&group.scene, FIRST).await?;
        serves().await?;
        group.scene.delete_pod(FIRST, false).await?;
        patiently("the pod is recreated", SETTLE, async || {
            ensure!(
                group.scene.pod(FIRST).await?.uid != pod.uid,
                "it is still there"
            );
            Ok(())
        })
        .await?;
        serves().await
    })
    .await?;
    group.has_kept(SOME).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn without_room_the_status_says_so_and_the_update_waits() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("one-pod-full").await?);
    let quota = |pods: u8| {
        format!(
            "{{apiVersion: v1, kind: ResourceQuota, metadata: {{name: pods}}, spec: {{hard: {{pods: '{pods}'}}}}}}"
        )
    };
    group.scene.apply(&quota(1)).await?;
    group.change(&spec(false)).await?;
    let before = alone(&group).await?;
    group.fill(SOME).await?;
    let refused = group.patch(&json!({ "pipeline": { "replicas": 2 } })).await;
    let refused = format!(
        "{:#}",
        refused.err().unwrap_or_else(|| anyhow::anyhow!("accepted"))
    );
    ensure!(refused.contains("set spec.duke.replicas to 3"), "{refused}");
    group
        .patch(&json!({ "pipeline": { "image": REDIS_8_8.image } }))
        .await?;
    group
        .says(&["there is no room", "exceeded quota"], SETTLE)
        .await?;
    figure(
        "status",
        group.scene.view("demo").await?.conditions["Ready"]
            .2
            .clone(),
    );
    ensure!(
        group.scene.pod(FIRST).await?.uid == before.uid,
        "the pod was replaced"
    );
    ensure!(
        !group.may_evict("pipeline").await?,
        "the only copy may be evicted"
    );
    group.scene.apply(&quota(3)).await?;
    ensure!(alone(&group).await?.uid != before.uid, "the pod was kept");
    group.has_kept(SOME).await?;
    group.end().await
}
