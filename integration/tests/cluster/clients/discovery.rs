//! What a new Pipeline consists of, and how its clients find the master.

use anyhow::{Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use crate::bed::{Bed, SETTLE, with_servers};

/// Kind, group, version, name: every object of a Pipeline called `demo`.
const OBJECTS: &[(&str, &str, &str, &str)] = &[
    ("", "v1", "ConfigMap", "pipeline-demo"),
    ("apps", "v1", "StatefulSet", "pipeline-demo"),
    ("", "v1", "Service", "pipeline-demo"),
    ("", "v1", "Service", "pipeline-demo-replicas"),
    ("", "v1", "Service", "pipeline-demo-pods"),
    ("", "v1", "Secret", "pipeline-demo-users"),
    ("", "v1", "Secret", "pipeline-demo-binding"),
    ("policy", "v1", "PodDisruptionBudget", "pipeline-demo"),
    ("", "v1", "ConfigMap", "duke-demo"),
    ("apps", "v1", "Deployment", "duke-demo"),
    ("", "v1", "Service", "duke-demo"),
    ("policy", "v1", "PodDisruptionBudget", "duke-demo"),
];

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_spec_becomes_a_group_that_clients_can_use() -> Result<()> {
    let bed = Bed::get().await?;
    with_servers("default", async |name, image| {
        let scene = bed.scene(&format!("discover-{name}")).await?;
        let spec = if name == "default" {
            json!({})
        } else {
            json!({ "pipeline": { "image": image } })
        };
        scene.pipeline("demo", spec).await?;
        scene.client_pod().await?;
        let master = scene.settled("demo", 3, SETTLE).await?;

        for (group, version, kind, object) in OBJECTS {
            let found = scene.kind(group, version, kind).await?.get(object).await?;
            let owners = found.metadata.owner_references.unwrap_or_default();
            ensure!(
                owners.iter().any(|owner| owner.kind == "Pipeline"),
                "{kind} {object} is unowned"
            );
        }
        let view = scene.view("demo").await?;
        ensure!(
            view.master == master.name && view.replicas == "3/3" && view.dukes == "3/3",
            "{view:?}"
        );

        for host in ["duke-demo", "pipeline-demo"] {
            // Proxies write the rules of a new Service up to a second after its group is Ready.
            let words = ["SENTINEL", "get-master-addr-by-name", "mymaster"];
            let asked = async || scene.ask(host, 26379, &words).await;
            let answer = patiently(&format!("{host} answers"), SETTLE, asked).await?;
            ensure!(
                answer.lines().next() == Some(&master.ip),
                "{host} says {answer:?}"
            );
        }
        scene.write("key", "value", SETTLE).await?;
        ensure!(
            scene.redis(&master.name, &["GET", "key"]).await? == "value",
            "not at the master"
        );
        // One acknowledgement of each replica: they replicate.
        ensure!(
            scene
                .ask("pipeline-demo", 6379, &["SET", "other", "one"])
                .await?
                == "OK"
        );
        for pod in scene.pods("demo", "pipeline").await? {
            patiently("the write is replicated", SETTLE, async || {
                ensure!(
                    scene.redis(&pod.name, &["GET", "other"]).await? == "one",
                    "not at {}",
                    pod.name
                );
                Ok(())
            })
            .await?;
        }
        bed.end(&scene).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_prints_the_agreed_columns() -> Result<()> {
    let bed = Bed::get().await?;
    let scene = bed.scene("columns").await?;
    scene.pipeline("demo", json!({})).await?;
    let master = scene.settled("demo", 3, SETTLE).await?;
    let table = bed
        .kubectl(&["get", "pipeline", "--namespace", "columns"])
        .await?;
    let mut lines = table
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>());
    ensure!(
        lines.next() == Some(vec!["NAME", "MASTER", "REPLICAS", "DUKES", "STATUS", "AGE"]),
        "{table}"
    );
    let row = lines.next().unwrap_or_default();
    ensure!(
        row.get(..5) == Some(&["demo", &master.name, "3/3", "3/3", "Ready"][..]),
        "{table}"
    );
    let short = bed
        .kubectl(&["get", "pl", "--namespace", "columns"])
        .await?;
    ensure!(short.contains("demo"), "{short}");
    let all = bed
        .kubectl(&["get", "all", "--namespace", "columns"])
        .await?;
    ensure!(
        !all.contains("kubernetes.lol"),
        "`kubectl delete all --all` would delete it: {all}"
    );
    bed.end(&scene).await
}

#[tokio::test(flavor = "multi_thread")]
async fn pipelines_do_not_notice_each_other() -> Result<()> {
    let bed = Bed::get().await?;
    let scene = bed.scene("neighbours").await?;
    let elsewhere = bed.scene("neighbours-too").await?;
    scene.pipeline("demo", json!({})).await?;
    scene
        .pipeline("other", json!({ "pipeline": { "replicas": 2 } }))
        .await?;
    elsewhere
        .pipeline("demo", json!({ "pipeline": { "replicas": 2 } }))
        .await?;
    let first = scene.settled("demo", 3, SETTLE).await?;
    let second = scene.settled("other", 2, SETTLE).await?;
    let third = elsewhere.settled("demo", 2, SETTLE).await?;
    for (scene, master, value) in [
        (&scene, &first, "a"),
        (&scene, &second, "b"),
        (&elsewhere, &third, "c"),
    ] {
        ensure!(scene.redis(&master.name, &["SET", "who", value]).await? == "OK");
    }
    scene.replicated("who", SETTLE).await?;
    let epochs = async || -> Result<[i64; 2]> {
        Ok([
            scene.view("other").await?.epoch,
            elsewhere.view("demo").await?.epoch,
        ])
    };
    let before = epochs().await?;
    bed.kill_server(&scene, &first.name).await?;
    patiently("the first group fails over", SETTLE, async || {
        let view = scene.view("demo").await?;
        ensure!(
            !view.master.is_empty() && view.master != first.name,
            "{view:?}"
        );
        Ok(())
    })
    .await?;
    let now = scene.settled("demo", 3, SETTLE).await?;
    for (scene, master, value) in [
        (&scene, &now, "a"),
        (&scene, &second, "b"),
        (&elsewhere, &third, "c"),
    ] {
        let read = scene.redis(&master.name, &["GET", "who"]).await?;
        ensure!(read == value, "{} has {read}, not {value}", master.name);
    }
    // Whatever else their status says may change for a moment on a busy machine.
    let others = [
        scene.settled("other", 2, SETTLE).await?,
        elsewhere.settled("demo", 2, SETTLE).await?,
    ];
    ensure!(others == [second, third], "their masters are {others:?}");
    let after = epochs().await?;
    ensure!(
        before == after,
        "masters changed: {before:?} became {after:?}"
    );
    elsewhere.close().await?;
    bed.end(&scene).await
}
