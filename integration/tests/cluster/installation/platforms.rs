//! Stand-ins for what managed and hardened platforms do to a group.

use anyhow::{Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group,
        group::{CLIENTS, start_writer},
        was_served,
    },
};

const POLICIES: &str = include_str!("platforms.yaml");

#[tokio::test(flavor = "multi_thread")]
async fn a_group_fails_over_after_admission_changed_its_uid_containers_and_resources() -> Result<()>
{
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("platform").await?);
    // Before Kubernetes 1.36 this API is in beta.
    let beta = POLICIES.replace("k8s.io/v1\n", "k8s.io/v1beta1\n");
    if group.scene.apply(&beta).await.is_err() {
        group.scene.apply(POLICIES).await?;
    }
    let outcome = under_admission(&bed, &group).await;
    let kinds = "mutatingadmissionpolicybinding,mutatingadmissionpolicy";
    bed.kubectl(&["delete", kinds, "--selector=test=platform"])
        .await?;
    outcome?;
    group.end().await
}

async fn under_admission(bed: &Bed, group: &Group<'_>) -> Result<()> {
    patiently("the policies are active", SETTLE, async || {
        let trial =
            "kubectl create deployment trial -n platform --image=none --dry-run=server -o yaml";
        ensure!(
            bed.shell(trial).await?.contains("52Mi"),
            "nothing is rewritten"
        );
        Ok(())
    })
    .await?;
    let template = json!({ "fixedIds": false });
    let spec = json!({
        "pipeline": { "podTemplate": template },
        "duke": { "podTemplate": template, "masterNames": ["shop"] },
    });
    group.change(&spec).await?;
    let old = group.settled().await?;
    group
        .says(&["admission control rewrote", "duke-demo"], SETTLE)
        .await?;
    let uid = group
        .scene
        .exec(&old.name, "pipeline", &["id", "-u"])
        .await?;
    ensure!(uid == "1000680000", "the server runs as {uid}");
    let first = "jsonpath={.items[*].spec.containers[0].name}";
    let first = bed
        .kubectl(&["get", "pods", "-n", "platform", "-o", first])
        .await?;
    ensure!(first == ["proxy"; 6].join(" "), "{first}");

    group.fill(10).await?;
    let dukes = group.host("duke", 26379);
    let mut writers = Vec::new();
    for name in ["shop", "mymaster"] {
        let target = ["--sentinel", &dukes, "--master", name];
        writers.push((name, start_writer(bed, CLIENTS, &target, 20).await?));
    }
    bed.kill_server(&group.scene, &old.name).await?;
    group.has_another_master(&old.name).await?;
    group.has_kept(10).await?;
    for (name, writer) in writers {
        was_served(name, &writer.stop().await?)?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_noexec_node_runs_the_agent_from_memory() -> Result<()> {
    const NODE: &str = "node-3";
    let bed = Bed::alone().await?;
    let group = Group::of(&bed, bed.scene("noexec").await?);
    let remount = async |options: &str| {
        let words = ["mount", "-o", options, "/var/lib/kubelet"];
        bed.cluster().run_in_node(NODE, &words).await
    };
    remount("remount,bind,noexec").await?;
    let outcome = async {
        let pod = json!({ "nodeSelector": { "kubernetes.io/hostname": NODE } });
        let mut spec = json!({ "pipeline": { "replicas": 1, "podTemplate": { "spec": pod } }, "duke": { "replicas": 1 } });
        group.change(&spec).await?;
        group.says(&["/launch/duke-agent", "permission denied"], SETTLE).await?;
        spec["pipeline"]["podTemplate"]["spec"]["volumes"] = json!([{ "name": "launch", "emptyDir": { "medium": "Memory" } }]);
        group.change(&spec).await?;
        group.settled().await
    }
    .await;
    remount("remount,bind,exec").await?;
    outcome?;
    group.end().await
}
