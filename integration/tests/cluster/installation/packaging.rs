//! Installation and removal: examples, chart, refused specs, deletion.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, bail, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use integration::{build::source::Source, place, scene::patiently};
use kube::api::ListParams;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    bed::{Bed, SETTLE, chart::CHART, is_long},
    operator::monitoring,
};

/// How many examples run side by side.
const TOGETHER: usize = 4;

/// Examples that only the long form starts, since other tests start groups with what they show. The short one validates them.
const SHOWN_ELSEWHERE: [&str; 15] = [
    "autopilot.yaml",
    "confirmed.yaml",
    "custom-config.yaml",
    "exporter.yaml",
    "external.yaml",
    "large.yaml",
    "network.yaml",
    "password.yaml",
    "pipeline.yaml",
    "pod-template.yaml",
    "single.yaml",
    "storage.yaml",
    "tls.yaml",
    "users.yaml",
    "valkey.yaml",
];

/// The names of the files in `example/` that hold Pipelines.
fn examples() -> Result<Vec<String>> {
    let mut names = Vec::new();
    for file in fs::read_dir(folder())? {
        let path = file?.path();
        let is_yaml = path.extension().is_some_and(|ending| ending == "yaml");
        let name = path.file_name().context("a file has a name")?;
        if is_yaml && name != "operator.yaml" && name != "reconnector.yaml" {
            names.push(name.to_string_lossy().into_owned());
        }
    }
    names.sort();
    Ok(names)
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../example")
}

/// Applies one example in a namespace of its own; returns how many Pipelines in it became Ready.
async fn try_example(bed: &Bed, name: &str) -> Result<usize> {
    let scene = bed
        .scene(&format!("example-{}", name.trim_end_matches(".yaml")))
        .await?;
    scene
        .apply(&fs::read_to_string(folder().join(name))?)
        .await?;
    let found = scene.pipelines().list(&ListParams::default()).await?;
    for pipeline in &found {
        let name = pipeline.metadata.name.as_deref().unwrap_or_default();
        scene.ready(name, 2 * SETTLE).await?;
    }
    scene.close().await?;
    Ok(found.items.len())
}

#[tokio::test(flavor = "multi_thread")]
async fn examples_become_ready() -> Result<()> {
    let bed = &Bed::get().await?;
    monitoring::define_kinds(bed).await?;
    let scene = bed.scene("examples").await?;
    for name in SHOWN_ELSEWHERE {
        let example = fs::read_to_string(folder().join(name))?;
        scene.validate(&example).await.context(name)?;
    }
    scene.close().await?;
    let is_started = |name: &String| is_long() || !SHOWN_ELSEWHERE.contains(&name.as_str());
    let tried = examples()?
        .into_iter()
        .filter(is_started)
        .map(|name| async move {
            let count = try_example(bed, &name).await;
            let count = count.with_context(|| format!("example/{name}"))?;
            ensure!(count > 0, "example/{name} holds no Pipeline");
            Ok(())
        });
    let tried = stream::iter(tried).buffer_unordered(TOGETHER);
    tried.try_collect().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_spec_is_refused_with_the_field_and_the_remedy() -> Result<()> {
    let bed = Bed::get().await?;
    let scene = bed.scene("refused").await?;
    let cases: &[(Value, &str)] = &[
        (json!({ "pipeline": { "replicas": -1 } }), "replicas"),
        (json!({ "duke": { "replicas": 0 } }), "replicas"),
        (
            json!({ "pipeline": { "customConfig": ["port 7000"] } }),
            "port",
        ),
        (
            json!({ "pipeline": { "customConfig": ["replicaof 10.0.0.1 6379"] } }),
            "replicaof",
        ),
        (
            json!({ "auth": { "users": [{
                "name": "app", "passwordSecret": { "name": "app" }, "permissions": "+@all +replicaof",
            }] } }),
            "replicaof",
        ),
        (
            json!({ "durability": "Acked", "pipeline": { "replicas": 1 } }),
            "needs a replica",
        ),
        (
            json!({ "tls": { "secretName": "mine", "issuerRef": { "name": "theirs" } } }),
            "mutually exclusive",
        ),
        (
            json!({ "pipeline": { "storage": { "size": "10GB" } } }),
            "such as 10Gi",
        ),
        (
            json!({ "pipeline": { "config": { "cluster-enabled": "yes" } } }),
            "cluster-enabled, create a ShardedPipeline",
        ),
        (
            json!({ "pipeline": { "config": { "bind": "::1", "dir": "/data", "pidfile": "a", "port": 6379 } } }),
            "remove bind, pidfile, which",
        ),
        (
            json!({ "pipeline": { "customConfig": ["bind ::1", "port 6379", "pidfile a"] } }),
            "remove pidfile a",
        ),
        (json!({ "pipelin": {} }), "pipelin"),
    ];
    for (spec, word) in cases {
        match scene.pipeline("demo", spec.clone()).await {
            Ok(()) => bail!("accepted {spec}"),
            Err(error) => {
                let message = format!("{error:#}");
                ensure!(
                    message.contains(word),
                    "{spec} was refused without naming {word}: {message}"
                );
            }
        }
    }
    let name = "a".repeat(60);
    let error = scene
        .pipeline(&name, json!({}))
        .await
        .err()
        .context("a name of 60 was accepted")?;
    ensure!(format!("{error:#}").contains("name"), "{error:#}");
    scene.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn deletion_removes_everything_but_kept_volumes() -> Result<()> {
    let bed = Bed::get().await?;
    let scene = bed.scene("deletion").await?;
    for (name, keep) in [("kept", true), ("dropped", false)] {
        let storage = json!({
            "keepAfterDeletion": keep,
            "persistentVolumeClaim": { "spec": {
                "accessModes": ["ReadWriteOnce"],
                "resources": { "requests": { "storage": "64Mi" } },
            } },
        });
        scene
            .pipeline(name, json!({ "pipeline": { "storage": storage } }))
            .await?;
    }
    for name in ["kept", "dropped"] {
        scene.ready(name, SETTLE).await?;
        scene.delete_pipeline(name).await?;
    }
    patiently("only the kept volumes are left", 2 * SETTLE, async || {
        let mut left = Vec::new();
        for (group, version, kind) in [
            ("", "v1", "ConfigMap"),
            ("", "v1", "Secret"),
            ("", "v1", "Service"),
            ("", "v1", "Pod"),
            ("", "v1", "PersistentVolumeClaim"),
            ("apps", "v1", "StatefulSet"),
            ("apps", "v1", "Deployment"),
            ("policy", "v1", "PodDisruptionBudget"),
            ("discovery.k8s.io", "v1", "EndpointSlice"),
        ] {
            for object in scene
                .kind(group, version, kind)
                .await?
                .list(&ListParams::default())
                .await?
            {
                left.push(format!(
                    "{kind}/{}",
                    object.metadata.name.unwrap_or_default()
                ));
            }
        }
        left.retain(|name| name != "ConfigMap/kube-root-ca.crt");
        left.sort();
        let kept: Vec<String> = (0..3)
            .map(|n| format!("PersistentVolumeClaim/data-pipeline-kept-{n}"))
            // The passwords live as long as the volumes.
            .chain(["Secret/pipeline-kept-users".to_owned()])
            .collect();
        ensure!(left == kept, "{left:?}");
        Ok(())
    })
    .await?;
    scene.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_chart_installs_upgrades_and_goes_away() -> Result<()> {
    let bed = Bed::alone().await?;
    monitoring::define_kinds(&bed).await?;
    let tree = place::workspace();
    let everything = "networkPolicy.create=true,monitoring.podMonitors.enabled=true,monitoring.alerts.enabled=true,\
                      monitoring.dashboards.enabled=true,monitoring.alerts.runbooks=https://wiki.example/redis/";
    bed.helm(tree, &["lint", "--strict", CHART]).await?;
    let rendered = bed
        .helm(tree, &["template", CHART, "--set", everything])
        .await?;
    for kind in ["NetworkPolicy", "PodMonitor", "PrometheusRule"] {
        ensure!(
            rendered.contains(&format!("\nkind: {kind}\n")),
            "{rendered}"
        );
    }
    let link = "runbook_url: https://wiki.example/redis/PipelineHasNoMaster.md\n";
    ensure!(rendered.contains(link), "{rendered}");
    let changes = bed
        .shell(&format!("git log -2 --format=%H -- {CHART}"))
        .await?;
    let (folder, commit) = (TempDir::new()?, changes.lines().last());
    let previous = Source::export(folder.path(), commit.context("the chart is committed")?).await?;
    bed.without_operator(async |bed| {
        let scene = bed.scene("chart").await?;
        bed.install_chart(&scene, &previous.folder, "replicas=1")
            .await?;
        // The image is the present one already.
        bed.upgrade_definition().await?;
        scene.pipeline("demo", json!({})).await?;
        let master = scene.settled("demo", 3, SETTLE).await?;
        bed.upgrade_chart(&scene, &format!("log.format=text,{everything}"))
            .await?;
        let now = scene.settled("demo", 3, SETTLE).await?;
        ensure!(
            now.uid == master.uid,
            "an upgrade of the operator restarted a data pod"
        );
        bed.uninstall_chart(&scene).await?;

        // With the rights in one namespace it does everything, too.
        bed.install_chart(&scene, tree, "replicas=1,namespaced=true")
            .await?;
        let fewer = json!({ "pipeline": { "replicas": 2 } });
        scene.pipeline("demo", fewer).await?;
        scene.settled("demo", 2, SETTLE).await?;
        scene.delete_pipeline("demo").await?;
        bed.uninstall_chart(&scene).await?;
        scene.close().await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_overlay_of_kustomize_installs_an_operator_that_works() -> Result<()> {
    let bed = Bed::alone().await?;
    let made = "kubectl kustomize example/kustomize/overlay | sed s,registry.example.com,docker.io/pipelineoperator,";
    bed.without_operator(async |bed| {
        bed.shell(&format!("{made} | kubectl apply --server-side -f -"))
            .await?;
        let works = async {
            bed.shell("kubectl rollout status -n pipeline-operator deployment/pipelineoperator")
                .await?;
            try_example(bed, "single.yaml").await
        };
        let outcome = works.await;
        bed.shell(&format!("{made} | kubectl delete -f -")).await?;
        outcome.map(drop)
    })
    .await
}
