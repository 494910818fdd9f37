//! What deployment tools and people do to a Pipeline and its objects, by routine or by mistake.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use integration::scene::patiently;
use k8s_openapi::{
    ByteString,
    api::{apps::v1::StatefulSet, core::v1::Secret},
};
use kube::Api;
use pipeline_model::api::Pipeline;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME, TOLD, group::CLIENTS},
};

const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
const TIME: &str = "2027-01-01T00:00:00Z";

fn manifest(spec: &Value) -> Value {
    json!({ "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "metadata": integration::scene::without_defaults("demo"), "spec": spec })
}

/// Runs a kubectl command that takes a manifest.
async fn submit(group: &Group<'_>, command: &[&str], manifest: &Value) -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    serde_json::to_writer(&file, manifest)?;
    let path = file.path().to_str().context("the path is not UTF-8")?;
    let words = [command, &["-n", &group.scene.namespace, "-f", path]].concat();
    group.bed.kubectl(&words).await.map(drop)
}

/// The generated password and CA.
async fn credentials(group: &Group<'_>) -> Result<Vec<BTreeMap<String, ByteString>>> {
    let secrets: Api<Secret> = Api::namespaced(group.scene.client.clone(), &group.scene.namespace);
    let mut all = Vec::new();
    for name in ["pipeline-demo-auth", "pipeline-demo-ca"] {
        all.push(
            secrets
                .get(name)
                .await?
                .data
                .context("the Secret is empty")?,
        );
    }
    Ok(all)
}

async fn pod_uids(group: &Group<'_>) -> Result<Vec<String>> {
    let pods = [group.data().await?, group.dukes().await?].concat();
    Ok(pods.into_iter().map(|pod| pod.uid).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recreated_pipeline_keeps_its_data_password_and_ca() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = json!({
        "auth": {},
        "tls": { "plaintext": "Allowed" },
        "pipeline": { "storage": { "size": "64Mi" } },
    });
    let group = Group::begin(&bed, "recreated", &spec).await?;
    let scene = &group.scene;
    let master = scene.ready("demo", 2 * SETTLE).await?.master;
    let before = credentials(&group).await?;
    let password = before[0].get("password").context("there is no password")?;
    let password = String::from_utf8(password.0.clone())?;
    let login = ["--pass", &password, "--no-auth-warning"];
    let write = [&login[..], &["SET", "order", "paid"]].concat();
    ensure!(scene.redis(&master, &write).await? == "OK");

    // The defaults of kubectl and of Argo CD.
    for cascade in ["--cascade=background", "--cascade=foreground"] {
        submit(&group, &["replace", "--force", cascade], &manifest(&spec)).await?;
        let read = [&login[..], &["GET", "order"]].concat();
        let value = patiently("the group serves its data", 2 * SETTLE, async || {
            let master = scene.ready("demo", SETTLE).await?.master;
            scene.redis(&master, &read).await
        });
        let value = value.await.context(cascade)?;
        ensure!(value == "paid", "{cascade}: the key is {value:?}");
        let is_kept = credentials(&group).await? == before;
        ensure!(is_kept, "{cascade}: the password or the CA changed");
    }
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reapplied_pipeline_starts_anew_after_the_old_pods_are_gone() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = json!({ "pipeline": { "resources": { "limits": { "memory": "256Mi" } } } });
    let group = Group::begin(&bed, "reapplied", &spec).await?;
    let scene = &group.scene;
    let master = scene.ready("demo", 2 * SETTLE).await?.master;
    scene.redis(&master, &["SET", "session", "old"]).await?;
    let sets: Api<StatefulSet> = Api::namespaced(scene.client.clone(), &scene.namespace);
    let is_missing = async || {
        let set = sets.get_opt("pipeline-demo").await?;
        ensure!(set.is_none(), "the StatefulSet exists");
        Ok(())
    };
    bed.with_lingering_pod(scene, &master, async || {
        submit(&group, &["delete"], &manifest(&spec)).await?;
        patiently("the StatefulSet is deleted", SETTLE, async || {
            is_missing().await
        })
        .await?;
        submit(&group, &["apply"], &manifest(&spec)).await?;
        patiently("the operator reconciles", SETTLE, async || {
            let status = scene.view("demo").await?;
            ensure!(!status.phase.is_empty(), "there is no status");
            Ok(())
        })
        .await?;
        is_missing().await
    })
    .await?;
    let master = scene.settled("demo", 3, 2 * SETTLE).await?.name;
    let limit = bed.setting(scene, &master, "maxmemory").await?;
    ensure!(limit != "0", "the new group has no maxmemory");
    group.end().await
}

/// Flux and Helm 4 use server-side apply.
#[tokio::test(flavor = "multi_thread")]
async fn removing_the_last_option_of_auth_or_tls_does_not_turn_it_off() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("server-side").await?);
    let pipelines: Api<Pipeline> =
        Api::namespaced(group.scene.client.clone(), &group.scene.namespace);
    let options =
        json!({ "auth": { "secret": { "name": "app" } }, "tls": { "plaintext": "Allowed" } });
    for (spec, is_on) in [
        (options, true),
        (json!({ "auth": {}, "tls": {} }), true),
        (json!({}), false),
    ] {
        let mut applied = manifest(&spec);
        applied["spec"]["paused"] = json!(true);
        submit(&group, &["apply", "--server-side"], &applied).await?;
        let stored = pipelines.get("demo").await?.spec;
        let found = [stored.auth.is_some(), stored.tls.is_some()];
        ensure!(found == [is_on; 2], "{spec} was stored as {stored:?}");
    }
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn removing_the_restart_annotation_restarts_nothing() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("restart-removed").await?);
    let plain = manifest(&json!({ "duke": { "replicas": 1 } }));
    let mut annotated = plain.clone();
    annotated["metadata"]["annotations"] = json!({ RESTARTED_AT: TIME });
    submit(&group, &["create"], &annotated).await?;
    group.settled().await?;
    let before = pod_uids(&group).await?;

    submit(&group, &["replace"], &plain).await?;
    bed.lease_is_renewed(3).await?;
    group.settled().await?;
    ensure!(pod_uids(&group).await? == before, "pods were replaced");
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_pvcs_are_reported_and_a_restart_replaces_them() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = json!({ "pipeline": { "storage": { "size": "64Mi" } } });
    let group = Group::whole(&bed, "pvcs-deleted", &spec).await?;
    group.fill(SOME).await?;

    let namespace = &group.scene.namespace;
    bed.kubectl(&["-n", namespace, "delete", "pvc", "--all", "--wait=false"])
        .await?;
    let advice = ["Degraded", "VolumeDeleted", "kubectl pipeline restart"];
    group.says(&advice, TOLD).await?;
    let annotation = format!("{RESTARTED_AT}={TIME}");
    bed.kubectl(&["-n", namespace, "annotate", "pipeline/demo", &annotation])
        .await?;
    group.has_kept(SOME).await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_replicas_service_falls_back_to_the_master() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = json!({ "pipeline": { "replicas": 2 } });
    let group = Group::whole(&bed, "replicas-fallback", &spec).await?;
    group.fill(SOME).await?;
    let host = format!(
        "pipeline-demo-replicas.{}.svc.cluster.local",
        group.scene.namespace
    );
    let is_served_by = async |role: &str| {
        patiently(&format!("a {role} serves reads"), SETTLE, async || {
            let words = ["timeout", "3", "redis-cli", "-e", "-h", &host, "ROLE"];
            let reply = bed.cluster().run_in_node(CLIENTS, &words).await?;
            ensure!(reply.starts_with(role), "{reply}");
            Ok(())
        })
        .await
    };
    is_served_by("slave").await?;

    let replica = group.replica().await?;
    bed.freeze_server(&group.scene, &replica).await?;
    is_served_by("master").await?;
    bed.kill_server(&group.scene, &replica).await?;
    group.settled().await?;
    is_served_by("slave").await?;
    group.end().await
}
