//! What a group gets from `spec: {}`, and that it keeps all of that.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use integration::scene::{Scene, patiently};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::Group,
};

const FILL: &str = "for i = 1, 1000 do redis.call('SET', 'key:' .. i, i) end return 1";

/// Runs kubectl in the namespace.
async fn kubectl(group: &Group<'_>, line: &str) -> Result<String> {
    let mut words = vec!["-n", &group.scene.namespace];
    words.extend(line.split(' '));
    group.bed.kubectl(&words).await
}

/// The password in the binding Secret of `demo`, which has to have one.
async fn password(scene: &Scene) -> Result<String> {
    let secrets: Api<Secret> = Api::namespaced(scene.client.clone(), &scene.namespace);
    let secret = secrets.get("pipeline-demo-binding").await?;
    let password = secret.data.unwrap_or_default().remove("password");
    let password = password.filter(|it| !it.0.is_empty());
    Ok(String::from_utf8(
        password.context("there is no password")?.0,
    )?)
}

async fn ask(scene: &Scene, pipeline: &str, password: &str, words: &[&str]) -> Result<String> {
    let master = scene.ready(pipeline, 2 * SETTLE).await?.master;
    let login = ["--pass", password, "--no-auth-warning"];
    scene.redis(&master, &[&login, words].concat()).await
}

/// Creates a default group with 1,000 keys, and returns its password.
async fn filled(group: &Group<'_>) -> Result<String> {
    let scene = &group.scene;
    scene.default_pipeline("demo", json!({})).await?;
    scene.ready("demo", 2 * SETTLE).await?;
    let password = password(scene).await?;
    ensure!(ask(scene, "demo", &password, &["EVAL", FILL, "0"]).await? == "1");
    Ok(password)
}

/// Waits until `pipeline` has these keys behind this password, an AOF on a PVC and the default memory limit.
async fn is_intact(group: &Group<'_>, pipeline: &str, expected: &str, keys: &str) -> Result<()> {
    let scene = &group.scene;
    patiently("the group is as it was", 2 * SETTLE, async || {
        let found = ask(scene, pipeline, expected, &["DBSIZE"]).await?;
        ensure!(found == keys, "{found} keys");
        ensure!(
            password(scene).await? == expected,
            "the password has changed"
        );
        let info = ask(scene, pipeline, expected, &["INFO", "persistence"]).await?;
        ensure!(info.contains("aof_enabled:1"), "{info}");
        let view = scene.view(pipeline).await?;
        ensure!(
            view.conditions
                .get("DataLost")
                .is_none_or(|it| it.0 != "True"),
            "{view:?}"
        );
        let anonymous = scene.redis(&view.master, &["DBSIZE"]).await;
        ensure!(format!("{anonymous:?}").contains("NOAUTH"), "{anonymous:?}");
        let pod = kubectl(group, &format!("get pod {} -o json", view.master)).await?;
        let pod: Value = pod.parse()?;
        let limit = &pod["spec"]["containers"][1]["resources"]["limits"]["memory"];
        ensure!(limit == "512Mi", "{limit}");
        ensure!(
            pod["spec"]["volumes"]
                .to_string()
                .contains("persistentVolumeClaim")
        );
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_empty_spec_needs_a_password_and_survives_the_loss_of_all_pods() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("defaults").await?);
    let (scene, password) = (&group.scene, filled(&group).await?);
    let master = scene.view("demo").await?.master;
    let discovery = [
        "redis-cli",
        "-h",
        "duke-demo",
        "-p",
        "26379",
        "SENTINEL",
        "MASTER",
        "mymaster",
    ];
    patiently("discovery needs no login", SETTLE, async || {
        let found = scene.exec(&master, "pipeline", &discovery).await?;
        ensure!(found.contains("mymaster"), "{found}");
        Ok(())
    })
    .await?;

    // The AOF promises the writes that are older than this.
    tokio::time::sleep(Duration::from_secs(2)).await;
    let (data, dukes) = (group.data().await?, group.dukes().await?);
    try_join_all(data.iter().map(|it| bed.freeze_server(scene, &it.name))).await?;
    try_join_all(data.iter().map(|it| bed.kill_container(scene, &it.name))).await?;
    try_join_all(
        data.iter()
            .chain(&dukes)
            .map(|it| scene.delete_pod(&it.name, false)),
    )
    .await?;
    patiently("all data pods are new", 2 * SETTLE, async || {
        let now = group.data().await?;
        ensure!(
            now.iter()
                .all(|pod| data.iter().all(|old| old.uid != pod.uid))
        );
        Ok(())
    })
    .await?;
    is_intact(&group, "demo", &password, "1000").await?;

    // The steps of `kubectl replace --force`, and then a restore of all objects without the status.
    for cascade in ["background", "orphan"] {
        kubectl(&group, &format!("delete pipeline demo --cascade={cascade}")).await?;
        scene.default_pipeline("demo", json!({})).await?;
        is_intact(&group, "demo", &password, "1000")
            .await
            .context(cascade)?;
    }
    let refused = group
        .patch(&json!({ "pipeline": { "storage": { "emptyDir": {} } } }))
        .await;
    ensure!(
        format!("{refused:?}").contains("from PVCs to emptyDir"),
        "{refused:?}"
    );
    let claim = json!({ "metadata": { "name": "disk" }, "spec": { "resources": { "requests": { "storage": "2Gi" } } } });
    let refused = group
        .patch(&json!({ "pipeline": { "storage": { "persistentVolumeClaim": claim } } }))
        .await;
    ensure!(
        format!("{refused:?}").contains("template name data"),
        "{refused:?}"
    );
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_default_group_outlives_the_deletion_of_the_operators_manifest() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::of(&bed, bed.scene("defaults-uninstall").await?);
    let password = filled(&group).await?;
    bed.without_operator(async |_| {
        patiently("the pods are gone", 2 * SETTLE, async || {
            ensure!(group.data().await?.is_empty());
            Ok(())
        })
        .await
    })
    .await?;
    group.scene.default_pipeline("demo", json!({})).await?;
    is_intact(&group, "demo", &password, "1000").await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_get_the_defaults_and_keep_them_when_recreated() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::of(&bed, bed.scene("defaults-shards").await?);
    let template = json!({ "pipeline": { "replicas": 2 }, "duke": { "replicas": 1 } });
    let manifest = json!({
        "apiVersion": "kubernetes.lol/v1", "kind": "ShardedPipeline", "metadata": { "name": "demo" },
        "spec": { "shards": 2, "template": template },
    });
    let create = async || {
        group.scene.apply(&manifest.to_string()).await?;
        kubectl(
            &group,
            "wait --for=condition=Ready --timeout=5m shardedpipeline/demo",
        )
        .await
    };
    create().await?;
    let password = password(&group.scene).await?;
    // The key's slot is 3300, in the first half.
    ensure!(ask(&group.scene, "demo-s0", &password, &["SET", "b", "1"]).await? == "OK");
    kubectl(&group, "delete shardedpipeline demo --cascade=foreground").await?;
    create().await?;
    is_intact(&group, "demo-s0", &password, "1").await?;
    is_intact(&group, "demo-s1", &password, "0").await?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_default_storage_class_both_remedies_work() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::of(&bed, bed.scene("defaults-class").await?);
    let scene = &group.scene;
    let mark =
        "annotate --overwrite storageclass local storageclass.kubernetes.io/is-default-class";
    let one_pod = json!({ "pipeline": { "replicas": 1 }, "duke": { "replicas": 0 } });
    let (class, empty) = (
        json!({ "storageClassName": "local" }),
        json!({ "emptyDir": {} }),
    );
    let groups = [
        ("class", json!({}), &class),
        ("empty", json!({}), &empty),
        ("one-class", one_pod.clone(), &class),
        ("one-empty", one_pod, &empty),
    ];
    kubectl(&group, &format!("{mark}=false")).await?;
    let cured = try_join_all(groups.map(async |(name, mut spec, remedy)| {
        scene.default_pipeline(name, spec.clone()).await?;
        patiently("the status names both remedies", 2 * SETTLE, async || {
            let status = scene.pipelines().get(name).await?.data["status"].take();
            let why = status["phaseReason"].to_string();
            let is_named =
                why.contains("storage.storageClassName") && why.contains("{emptyDir: {}}");
            ensure!(is_named && status["phase"] == "Pending", "{status}");
            Ok(())
        })
        .await?;
        spec["pipeline"]["storage"] = remedy.clone();
        scene.default_pipeline(name, spec).await?;
        scene.ready(name, 2 * SETTLE).await.context(name)
    }))
    .await;
    kubectl(&group, &format!("{mark}=true")).await?;
    cured?;
    patiently("only the bound PVCs remain", SETTLE, async || {
        let claims = kubectl(&group, "get pvc -o jsonpath={.items[*].status.phase}").await?;
        ensure!(claims.trim() == ["Bound"; 4].join(" "), "{claims}");
        Ok(())
    })
    .await?;
    group.end().await
}
