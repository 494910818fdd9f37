//! A Redis Cluster and a Pipeline move into a `ShardedPipeline` while a client writes.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use integration::{process, scene::patiently, verify::clients};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    data::{SMALL, fill_commands, has_filled_keys, redis_py},
    sharded::{Sharded, small},
};
use crate::{
    bed::{Bed, SETTLE},
    standby::promotion::{self, PASSWORD},
    support::{
        diagnosis::{diagnosed, step},
        figure,
        writers::{Route, Writers},
    },
};

const OLD_SERVERS: usize = 6;

/// Runs `redis-cli` in a pod of the old cluster.
async fn old(demo: &Sharded<'_>, pod: usize, line: &str) -> Result<String> {
    demo.kubectl(&format!("exec old-{pod} -- redis-cli {line}"))
        .await
}

async fn create_old_cluster(demo: &Sharded<'_>) -> Result<()> {
    let manifest = include_str!("standby/cluster.yaml");
    demo.scene.apply(manifest).await?;
    demo.kubectl("rollout status statefulset/old --timeout=3m")
        .await?;
    let mut addresses = Vec::new();
    for pod in 0..OLD_SERVERS {
        let ip = demo.scene.pod(&format!("old-{pod}")).await?.ip;
        addresses.push(format!("{ip}:6379"));
    }
    let addresses = addresses.join(" ");
    let create = format!("--cluster create {addresses} --cluster-replicas 1 --cluster-yes");
    old(demo, 0, &create).await?;
    for pod in 0..OLD_SERVERS {
        patiently("the old cluster serves", SETTLE, async || {
            let info = old(demo, pod, "CLUSTER INFO").await?;
            ensure!(info.contains("cluster_state:ok"), "{info}");
            Ok(())
        })
        .await?;
    }
    let mut cli = demo.bed.cluster().kubectl();
    let exec = ["exec", "--stdin", "old-0", "--", "redis-cli", "-c"];
    cli.args(["-n", &demo.scene.namespace]).args(exec);
    process::feed(&mut cli, &fill_commands(SMALL)?).await?;
    Ok(())
}

async fn is_unfenced(demo: &Sharded<'_>) -> Result<()> {
    for pod in 0..OLD_SERVERS {
        let setting = old(demo, pod, "CONFIG GET min-replicas-to-write").await?;
        ensure!(setting.lines().nth(1) == Some("0"), "old-{pod}: {setting}");
    }
    Ok(())
}

/// A manual failover, in which the old cluster loses no write itself.
async fn fail_over(demo: &Sharded<'_>) -> Result<()> {
    // `--cluster create` makes the first three servers masters.
    let replica = OLD_SERVERS - 1;
    old(demo, replica, "CLUSTER FAILOVER").await?;
    let ip = demo.scene.pod(&format!("old-{replica}")).await?.ip;
    patiently("a shard follows the new master", SETTLE, async || {
        let sources = "get pipeline -o jsonpath={.items[*].status.standby.source}";
        let sources = demo.kubectl(sources).await?;
        ensure!(sources.contains(&format!("{ip}:")), "{sources}");
        Ok(())
    })
    .await
}

/// Requests the promotion, and retries while a shard has a warning, as it does shortly after a failover of the source.
async fn prepare(demo: &Sharded<'_>, options: &str) -> Result<()> {
    let line = format!("promote demo --prepare {options}");
    let printed = patiently("the checks pass", SETTLE, async || {
        demo.plugin(line.trim_end()).await
    });
    let printed = printed.await?;
    ensure!(printed.contains("Ready for the cut-over"), "{printed}");
    Ok(())
}

/// The command fails if one server of the source refuses the link's login, and leaves all others as they were.
async fn refuse_fence(demo: &Sharded<'_>) -> Result<()> {
    prepare(demo, "").await?;
    // Connections that are open stay logged in, so every shard still follows.
    old(demo, 1, "CONFIG SET requirepass other").await?;
    let refusal = format!("{:?}", demo.plugin("promote demo").await);
    let reset = format!("-a other --no-auth-warning CONFIG SET requirepass {PASSWORD}");
    old(demo, 1, &reset).await?;
    ensure!(refusal.contains("remains a standby"), "{refusal}");
    is_unfenced(demo).await
}

async fn start_writer(demo: &Sharded<'_>, service: &str, is_cluster: bool) -> Result<Writers> {
    let program = if is_cluster {
        Box::pin(clients::cluster_program("redis-py")).await?
    } else {
        let program = Box::pin(clients::program("redis-py")).await?;
        program.with_way("service")
    };
    let namespace = &demo.scene.namespace;
    let route = Route {
        address: &format!("{service}.{namespace}.svc.cluster.local:6379"),
        password: Some(PASSWORD),
        ca: None,
    };
    let mut writers = Writers::new()?;
    writers.start(demo.bed, service, &program, route).await?;
    Ok(writers)
}

fn standby_spec(password: &str, source: &Value) -> Value {
    let mut spec = small(3);
    spec["template"]["auth"] = json!({ "secret": { "name": password } });
    spec["template"]["standby"] = json!({ "source": source });
    spec
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redis_cluster_moves_in_without_losing_a_write() -> Result<()> {
    redis_py().await?;
    let bed = Bed::get().await?;
    let demo = Sharded {
        bed: &bed,
        scene: bed.scene("sharded-standby").await?,
        name: "demo",
    };
    let spec = |secret: &str| {
        let source = json!({ "address": "old:6379", "secretName": secret });
        standby_spec("old-auth", &source)
    };
    diagnosed(&bed, &demo.scene, async {
        step("create the old cluster", create_old_cluster(&demo)).await?;
        let mut writers = step("start the writer", start_writer(&demo, "old", true)).await?;
        step("report a wrong password", async {
            demo.apply(&spec("wrong")).await?;
            demo.reports(&["Following=False SourceUnavailable", "login failed"])
                .await
        })
        .await?;
        step("follow", async {
            demo.apply(&spec("old-auth")).await?;
            demo.reports(&["Following=True", "Ready=True"]).await?;
            let removal = json!({ "template": { "standby": null } });
            let refusal = format!("{:?}", demo.patch(&removal).await);
            ensure!(refusal.contains("before promotion"), "{refusal}");
            Ok(())
        })
        .await?;
        step("fail the source over", fail_over(&demo)).await?;
        step("abandon a cut-over", refuse_fence(&demo)).await?;
        step("prepare", async {
            prepare(&demo, "--service old=Master").await?;
            writers.resume(Instant::now(), "before the cut-over").await
        })
        .await?;
        demo.planned(&mut writers, "cut over", async {
            let printed = demo.plugin("promote demo --service old=Master").await?;
            let pause = printed.rsplit_once("Writes waited for ");
            let pause = pause.and_then(|(_, rest)| rest.split_once(" s."));
            let (seconds, _) = pause.with_context(|| printed.clone())?;
            figure("write pause: fence to three serving shards, s", seconds);
            Ok(())
        })
        .await?;
        step("repeat the command and remove the section", async {
            demo.plugin("promote demo --service old=Master").await?;
            demo.patch(&json!({ "template": { "standby": null } }))
                .await?;
            demo.has_kept().await?;
            let owner = "get service old -o jsonpath={.metadata.ownerReferences[0].kind}";
            ensure!(demo.kubectl(owner).await?.contains("ShardedPipeline"));
            Ok(())
        })
        .await
    })
    .await?;
    demo.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_moves_into_three_shards_without_losing_a_write() -> Result<()> {
    redis_py().await?;
    let bed = Bed::get().await?;
    let demo = Sharded {
        bed: &bed,
        scene: bed.scene("sharded-growth").await?,
        name: "demo",
    };
    let source = json!({
        "address": "pipeline-plain:6379", "replicaAddress": "pipeline-plain-replicas:6379", "secretName": "dr",
    });
    let mut spec = standby_spec("clients", &source);
    spec["template"]["auth"] = promotion::spec(2, 1)["auth"].take();
    let login = ["--no-auth-warning", "-a", PASSWORD];
    diagnosed(&bed, &demo.scene, async {
        let master = step("create a Pipeline", async {
            demo.scene.apply(promotion::SECRETS).await?;
            demo.scene.pipeline("plain", promotion::spec(2, 1)).await?;
            let master = demo.scene.ready("plain", SETTLE).await?.master;
            let container = bed.container(&demo.scene, &master).await?;
            let commands = fill_commands(SMALL)? + "SELECT 3\nSET stray 1\n";
            process::feed(container.command(&["redis-cli"]).args(login), &commands).await?;
            Ok(master)
        })
        .await?;
        let start = start_writer(&demo, "pipeline-plain", false);
        let mut writers = step("start the writer", start).await?;
        step("refuse another database", async {
            demo.apply(&spec).await?;
            demo.reports(&["Following=False", "outside database 0"])
                .await?;
            let flush = [&login[..], &["-n", "3", "FLUSHDB"]].concat();
            demo.scene.redis(&master, &flush).await?;
            demo.reports(&["Following=True", "Ready=True"]).await
        })
        .await?;
        step("cut over", async {
            prepare(&demo, "").await?;
            let since = Instant::now();
            demo.kubectl(r#"patch pipeline plain --type=merge -p {"spec":{"readOnly":true}}"#)
                .await?;
            demo.kubectl("wait shardedpipeline/demo --for=jsonpath={.status.standby.stage}=Promoted --timeout=2m")
                .await?;
            let pause = since.elapsed().as_millis();
            figure("write pause: readOnly to a serving shard, ms", pause);
            Ok(())
        })
        .await?;
        step("reshard, with the same manifest", async {
            demo.apply(&spec).await?;
            demo.settled().await?;
            let stored = demo.keys().await?;
            has_filled_keys(&stored)?;
            writers.collect().await;
            writers.lost_nothing(&stored)?;
            demo.key_in(2).await.map(drop)
        })
        .await
    })
    .await?;
    demo.end().await
}

/// Stops the third master of the old cluster and its replica. The other masters keep serving.
async fn break_third_shard(demo: &Sharded<'_>) -> Result<()> {
    let master = demo.scene.pod("old-2").await?;
    for pod in 0..OLD_SERVERS {
        old(demo, pod, "CONFIG SET cluster-require-full-coverage no").await?;
        if old(demo, pod, "ROLE").await?.lines().nth(1) == Some(&master.ip) {
            demo.bed
                .freeze_server(&demo.scene, &format!("old-{pod}"))
                .await?;
        }
    }
    demo.bed.freeze_server(&demo.scene, &master.name).await?;
    demo.reports(&["Following=False"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forced_promotion_keeps_every_write_of_the_healthy_shards() -> Result<()> {
    let bed = Bed::get().await?;
    let demo = Sharded {
        bed: &bed,
        scene: bed.scene("sharded-force").await?,
        name: "demo",
    };
    let source = json!({ "address": "old:6379", "secretName": "old-auth" });
    diagnosed(&bed, &demo.scene, async {
        create_old_cluster(&demo).await?;
        demo.apply(&standby_spec("old-auth", &source)).await?;
        demo.reports(&["Following=True", "Ready=True"]).await?;
        step("break one shard's source", break_third_shard(&demo)).await?;
        // The first two masters have the slots of these keys.
        let (mut counters, folder) = (Vec::new(), tempfile::TempDir::new()?);
        for (pod, key) in [("old-0", "{b}counter"), ("old-1", "{c}counter")] {
            let words = [
                "redis-cli",
                "--no-auth-warning",
                "-a",
                PASSWORD,
                "-r",
                "20000",
                "-i",
                "0.01",
                "INCR",
                key,
            ];
            let mut cli = bed.container(&demo.scene, pod).await?.command(&words);
            let replies = folder.path().join(pod);
            counters.push((
                key,
                cli.stdout(fs::File::create(&replies)?).spawn()?,
                replies,
            ));
        }
        let printed = demo.plugin("promote demo --force --yes").await?;
        // The command skips the frozen servers once their cluster has marked them as failed. Until then, it names them.
        let outcomes = ["Fenced the source's servers", "could not be fenced: source"];
        ensure!(outcomes.iter().any(|it| printed.contains(it)), "{printed}");
        for (key, mut cli, replies) in counters {
            cli.kill().await?;
            let replies = fs::read_to_string(replies)?;
            let acknowledged = replies
                .lines()
                .filter_map(|it| it.parse::<u32>().ok())
                .max();
            let acknowledged = acknowledged.with_context(|| format!("no write: {replies:.200}"))?;
            ensure!(replies.contains("NOREPLICAS"), "{key} was not fenced");
            patiently("the new cluster has every write", SETTLE, async || {
                let stored = demo
                    .ask(&demo.master(0).await?, &["-c", "GET", key])
                    .await?;
                ensure!(
                    stored.trim() == acknowledged.to_string(),
                    "{stored} of {acknowledged}"
                );
                Ok(())
            })
            .await?;
            figure(
                &format!("{key}: acknowledged writes, all kept"),
                acknowledged,
            );
        }
        demo.kubectl("delete statefulset,pods -l app=old --now")
            .await
            .map(drop)
    })
    .await?;
    demo.end().await
}
