//! The first steps with a sharded Pipeline, what admission refuses, and an operator without the CRD.

use anyhow::{Context as _, Result, ensure};
use integration::{cluster::operator, place, scene::patiently};
use kube::ResourceExt as _;
use pipeline_model::api::CLUSTER_BUS_PORT;
use serde_json::{Value, json};

use super::{
    data::{SMALL, redis_py},
    sharded::{Sharded, manifest, small},
};
use crate::{
    bed::{Bed, SETTLE},
    support::{
        diagnosis::{diagnosed, step},
        group::CLIENTS,
    },
};

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_survives_a_killed_master_and_gains_a_shard() -> Result<()> {
    ensure!(
        place::on_path("micromamba", "micromamba").is_ok(),
        "sharding needs Valkey 9: put micromamba on PATH, so that the testbed can install it"
    );
    let programs = redis_py().await?;
    let bed = Bed::get().await?;
    let mut spec = small(2);
    spec["template"]["internalTls"] = true.into();
    let demo = Sharded::begin(&bed, "sharded", &spec).await?;
    diagnosed(&bed, &demo.scene, async {
        step("create", demo.fill(SMALL)).await?;
        step("connect to the bus", bus_needs_a_certificate(&demo)).await?;
        let mut writers = step("start the writer", demo.start_writers(&programs)).await?;
        demo.crash(&mut writers, "kill a master", demo.kill_master(1))
            .await?;
        step("load a function", load_function(&demo)).await?;
        demo.planned(&mut writers, "add a shard", demo.scale(3))
            .await?;
        step("call it for a moved key", call_function(&demo)).await?;
        step(
            "inspect",
            patiently("the views agree", SETTLE, async || inspect(&demo).await),
        )
        .await
    })
    .await?;
    demo.end().await
}

/// The cluster bus ends a handshake in which the client shows no certificate of the cluster's CA.
async fn bus_needs_a_certificate(demo: &Sharded<'_>) -> Result<()> {
    let (ip, port) = (demo.master(0).await?.ip, CLUSTER_BUS_PORT);
    let line = format!("openssl s_client -tls1_2 -connect {ip}:{port} 2>&1 < /dev/null; true");
    let cluster = demo.bed.cluster();
    let reply = cluster.run_in_node(CLIENTS, &["sh", "-c", &line]).await?;
    ensure!(reply.contains("alert handshake failure"), "{reply}");
    Ok(())
}

/// Loads a library on the masters of two shards. It retries while the operator moves a master to another node.
async fn load_function(demo: &Sharded<'_>) -> Result<()> {
    let library = "#!lua name=app\nredis.register_function('has', function(keys) return redis.call('EXISTS', keys[1]) end)";
    for shard in 0..2 {
        patiently("the master loads the library", SETTLE, async || {
            let (master, load) = (
                demo.master(shard).await?,
                ["FUNCTION", "LOAD", "REPLACE", library],
            );
            let reply = demo.ask(&master, &load).await?;
            ensure!(reply == "app", "{reply}");
            Ok(())
        })
        .await?;
    }
    Ok(())
}

async fn call_function(demo: &Sharded<'_>) -> Result<()> {
    let key = demo.key_in(2).await?;
    let call = ["-c", "FCALL", "has", "1", &key];
    let reply = demo.ask(&demo.master(2).await?, &call).await?;
    ensure!(reply.lines().last() == Some("1"), "{reply}");
    Ok(())
}

/// What kubectl, the plugin and the Sentinel Service show of three shards.
async fn inspect(demo: &Sharded<'_>) -> Result<()> {
    let table = demo.kubectl("get shardedpipeline").await?;
    let cells: Vec<&str> = table.split_whitespace().collect();
    let expected = ["SHARDS", "SLOTS", "STATUS", "3/3", "16384", "Ready"];
    ensure!(expected.iter().all(|it| cells.contains(it)), "{table}");
    let views = [
        demo.kubectl("get pipeline").await?,
        demo.plugin("status demo").await?,
    ];
    for shard in 0..3 {
        let master = demo.master(shard).await?.name;
        ensure!(views.iter().all(|it| it.contains(&master)), "{views:#?}");
    }
    let key = demo.key_in(2).await?;
    let exists = demo.plugin(&format!("cli demo -- EXISTS {key}")).await?;
    ensure!(exists.trim() == "1", "{exists}");

    let dukes = format!(
        "redis://duke-demo.{}.svc.cluster.local:26379",
        demo.scene.namespace
    );
    let query = [
        "redis-cli",
        "-u",
        &dukes,
        "SENTINEL",
        "GET-MASTER-ADDR-BY-NAME",
        "mymaster",
    ];
    let address = demo.bed.cluster().run_in_node(CLIENTS, &query).await?;
    let first = demo.master(0).await?.ip;
    ensure!(address.lines().next() == Some(&first), "{address}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn admission_refuses_what_a_cluster_cannot_do() -> Result<()> {
    let bed = Bed::get().await?;
    let scene = bed.scene("sharded-admission").await?;
    let validate = async |spec: &Value| scene.validate(&manifest("demo", spec).to_string()).await;
    let template = |template: Value| json!({ "template": template });
    let image = |image: &str| template(json!({ "pipeline": { "image": image } }));
    for spec in [
        json!({}),
        small(32),
        image("redis:8.4"),
        image("example.com/own:7"),
    ] {
        validate(&spec).await.with_context(|| spec.to_string())?;
    }
    let external = |it: Value| template(json!({ "auth": {}, "networking": { "external": it } }));
    let shard = json!({ "parent": "demo", "index": 0, "slots": "", "version": 1 });
    for (spec, expected) in [
        (small(0), "spec.shards"),
        (small(33), "spec.shards"),
        (image("redis:7.2.16"), "atomic slot migration"),
        (
            image("docker.io/valkey/valkey:8.1"),
            "atomic slot migration",
        ),
        (
            template(json!({ "pipeline": { "replicas": 1 } })),
            "needs a replica",
        ),
        (
            template(json!({ "noPassword": true, "networking": { "external": {} } })),
            "requires authentication",
        ),
        (
            external(json!({ "type": "NodePort", "host": "a" })),
            "shards need type LoadBalancer",
        ),
        (external(json!({ "expose": ["Sentinel"] })), "seed address"),
        (
            template(json!({ "durability": "Synchronous" })),
            "Synchronous",
        ),
        (template(json!({ "shard": shard })), "shard"),
    ] {
        let refusal = format!("{:?}", validate(&spec).await);
        ensure!(refusal.contains(expected), "{spec}: {refusal}");
    }
    scene.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_works_without_the_crd_and_notices_its_installation() -> Result<()> {
    let bed = Bed::alone().await?;
    let scene = bed.scene("sharded-no-crd").await?;
    bed.kubectl(&["delete", "crd", "shardedpipeline.kubernetes.lol"])
        .await?;
    let leader = step("serve a Pipeline", async {
        bed.kill_operators().await?;
        let leader = bed.leading_operator().await?.uid();
        let spec = json!({ "pipeline": { "replicas": 1 }, "duke": { "replicas": 1 } });
        scene.pipeline("plain", spec).await?;
        scene.ready("plain", SETTLE).await?;
        Ok(leader)
    })
    .await;
    let file = operator::manifest(place::workspace())?;
    bed.kubectl(&["apply", "--server-side", "--force-conflicts", "-f", &file])
        .await?;
    let leader = leader?;
    let demo = Sharded {
        bed: &bed,
        scene,
        name: "demo",
    };
    let serve = step("serve one shard", async {
        patiently("the kind is served", SETTLE, async || {
            demo.apply(&small(1)).await
        })
        .await?;
        demo.fill(SMALL).await?;
        let now = bed.leading_operator().await?;
        let statuses = now
            .status
            .iter()
            .flat_map(|it| it.container_statuses.iter().flatten());
        let restarts: i32 = statuses.map(|it| it.restart_count).sum();
        ensure!(
            now.uid() == leader && restarts == 0,
            "the operator restarted"
        );
        Ok(())
    });
    diagnosed(&bed, &demo.scene, serve).await?;
    demo.end().await
}
