//! A Pipeline's features on shards, through redis-py's cluster client, in a namespace that denies ingress by default.

use std::{fs, time::Duration};

use anyhow::{Context as _, Result, ensure};
use integration::{
    cluster::Outside,
    scene::patiently,
    verify::clients::{self, Program},
};
use kube::ResourceExt as _;
use pipeline_model::{
    api::{AGENT_PORT, DUKE_PORT},
    render::network_policy::OPERATOR,
};
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::time::Instant;

use super::{
    data::{SMALL, confirming_redis_py},
    sharded::{Sharded, small},
};
use crate::{
    bed::{Bed, SETTLE},
    support::{
        diagnosis::{diagnosed, step},
        group::CLIENTS,
    },
};

const SEED: &str = "pipeline-demo";
/// The timeout of a check, which is repeated while Services catch up.
const CHECK: Duration = Duration::from_mins(1);
/// The passwords. Each is stored under its own value as the key.
const OLD: &str = "old-password";
const NEW: &str = "new-password";
const READER: &str = "reader-password";

fn spec() -> Value {
    let mut spec = small(2);
    spec["spreadMasters"] = json!(false);
    let template = &mut spec["template"];
    template["durability"] = json!("Acked");
    template["auth"] = json!({
        "secret": { "name": "app", "keys": [OLD] },
        "users": [{
            "name": "reader", "passwordSecret": { "name": "app", "keys": [READER] },
            "commands": { "allow": ["@read"] }, "keys": { "readOnly": ["check:*"] },
        }],
    });
    let pods = &mut template["pipeline"];
    pods["exporter"] = json!({ "enabled": true });
    pods["resources"] = json!({ "limits": { "memory": "128Mi" } });
    pods["memory"] = json!({ "maxMemoryPercent": 50 });
    pods["storage"] = json!({ "size": "256Mi", "keepAfterDeletion": false });
    pods["config"] = json!({ "maxmemory-policy": "allkeys-lru" });
    spec
}

/// The passwords, and the policies that the guide asks for. The admitted clients run on a node.
fn prerequisites() -> [Value; 3] {
    let policy = |name: &str, spec: Value| {
        json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
            "metadata": { "name": name }, "spec": spec,
        })
    };
    let (label, value) = OPERATOR;
    let operator =
        json!({ "namespaceSelector": {}, "podSelector": { "matchLabels": { label: value } } });
    let ports = [6379, 6380, 9121, AGENT_PORT, DUKE_PORT].map(|port| json!({ "port": port }));
    [
        json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "app" },
            "stringData": { OLD: OLD, NEW: NEW, READER: READER },
        }),
        policy(
            "default",
            json!({
                "podSelector": {},
                "ingress": [{ "from": [operator, { "ipBlock": { "cidr": Outside::SUBNET } }], "ports": ports }],
            }),
        ),
        policy(
            "dukes",
            json!({
                "podSelector": { "matchLabels": { "kubernetes.lol/component": "duke" } },
                "ingress": [{ "from": [{ "podSelector": {} }], "ports": [{ "port": DUKE_PORT }] }],
            }),
        ),
    ]
}

/// Runs the checks of `redis_py_cluster_checks.py`.
struct Client<'a> {
    demo: &'a Sharded<'a>,
    program: Program,
}

impl Client<'_> {
    async fn check(&self, check: &'static str, service: &str, password: &str) -> Result<()> {
        let namespace = &self.demo.scene.namespace;
        let address = format!("{service}.{namespace}.svc.cluster.local:6379");
        let program = self.program.with_way(check);
        patiently(check, CHECK, async || {
            let (log, since) = (NamedTempFile::new()?, Instant::now());
            let mut env = self.demo.bed.program_on(CLIENTS, "env")?;
            env.env("REDIS_PASSWORD", password);
            let mut running = program.start(env, &address, "check:".to_owned(), log.path())?;
            let (_, has_passed) = running.writes(since, 1, CHECK).await;
            ensure!(has_passed, "{}", fs::read_to_string(log.path())?);
            Ok(())
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_features_of_a_pipeline_work_on_shards() -> Result<()> {
    let programs = confirming_redis_py().await?;
    let program = Box::pin(clients::cluster_program("redis-py-checks")).await?;
    // The testbed enforces the network policies of one namespace at a time.
    let bed = Bed::alone().await?;
    let demo = Sharded {
        bed: &bed,
        scene: bed.scene("sharded-features").await?,
        name: "demo",
    };
    for object in prerequisites() {
        demo.scene.apply(&object.to_string()).await?;
    }
    demo.apply(&spec()).await?;
    let client = Client {
        demo: &demo,
        program,
    };
    let operate = async || {
        step("create", demo.fill(SMALL)).await?;
        step("default deny", admits_no_other_client(&demo)).await?;
        step("scripts", client.check("scripts", SEED, OLD)).await?;
        step("Pub/Sub", client.check("pubsub", SEED, OLD)).await?;
        let replicas = client.check("replicas", "pipeline-demo-replicas", OLD);
        step("read from replicas", replicas).await?;
        step("an ACL user", client.check("reader", SEED, READER)).await?;
        step("exporters", exporters_reach_their_servers(&demo)).await?;
        step("rotate the password", rotate_password(&client)).await?;
        let mut writers = step("start the writer", demo.start_writers(&programs)).await?;
        demo.planned(
            &mut writers,
            "rotate internal passwords",
            rotate_internal(&demo),
        )
        .await?;
        demo.planned(&mut writers, "resize", resize(&demo)).await?;
        drop(writers);
        step("fill the cache", fill_cache(&demo)).await?;
        step("readOnly postpones a scale-in", fence(&client)).await?;
        step("a full cache shrinks", shrink(&client)).await
    };
    diagnosed(&bed, &demo.scene, bed.enforcing(&demo.scene, operate)).await?;
    demo.end().await
}

async fn admits_no_other_client(demo: &Sharded<'_>) -> Result<()> {
    // The testbed does not understand a rule without sources, which would admit all.
    let policy = demo.kubectl("get networkpolicy pipeline-demo-s0 --output=json");
    let policy: Value = serde_json::from_str(&policy.await?)?;
    let rules = policy["spec"]["ingress"].as_array().context("no rules")?;
    ensure!(rules.iter().all(|it| it["from"].is_array()), "{rules:?}");
    demo.scene.client_pod().await?;
    let master = demo.master(0).await?.ip;
    let line = format!("timeout 1 redis-cli -h {master} PING 2>&1 || echo exit $?");
    let ping = ["sh", "-c", &line];
    let reply = demo.scene.exec("client", "client", &ping).await?;
    ensure!(reply == "exit 124", "{reply}");
    Ok(())
}

async fn exporters_reach_their_servers(demo: &Sharded<'_>) -> Result<()> {
    for pod in demo.all_pods().await? {
        patiently(&pod.name, CHECK, async || {
            let text = demo.bed.fetch_from(&pod.ip, 9121, "/metrics").await?;
            ensure!(text.contains("redis_up 1"), "the server is reported down");
            Ok(())
        })
        .await?;
    }
    Ok(())
}

async fn rotate_password(client: &Client<'_>) -> Result<()> {
    let demo = client.demo;
    for keys in [&[NEW, OLD][..], &[NEW]] {
        demo.patch(&json!({ "template": { "auth": { "secret": { "keys": keys } } } }))
            .await?;
        demo.settled().await?;
        for password in keys {
            client.check("write", SEED, password).await?;
        }
    }
    for pod in demo.all_pods().await? {
        let reply = format!("{:?}", demo.ask(&pod, &["AUTH", OLD]).await);
        ensure!(reply.contains("WRONGPASS"), "{}: {reply}", pod.name);
    }
    Ok(())
}

async fn rotate_internal(demo: &Sharded<'_>) -> Result<()> {
    let shards = [0, 1].map(|it| demo.shard(it));
    let password = async |shard: &str| demo.bed.password(&demo.scene, shard, "replica").await;
    let before = [password(&shards[0]).await?, password(&shards[1]).await?];
    demo.plugin("rotate-passwords demo").await?;
    for (shard, old) in shards.iter().zip(before) {
        patiently("the rotation ends", SETTLE, async || {
            let pipeline = demo.scene.pipelines().get(shard).await?;
            let is_open = pipeline
                .annotations()
                .contains_key("kubernetes.lol/rotate-passwords");
            ensure!(
                !is_open && password(shard).await? != old,
                "{shard} is rotating"
            );
            Ok(())
        })
        .await?;
    }
    Ok(())
}

async fn resize(demo: &Sharded<'_>) -> Result<()> {
    let resources = json!({ "limits": { "memory": "160Mi" } });
    demo.patch(&json!({ "template": { "pipeline": { "resources": resources } } }))
        .await?;
    patiently("maxmemory follows the limit", SETTLE, async || {
        for pod in demo.all_pods().await? {
            let reply = demo.ask(&pod, &["INFO", "memory"]).await?;
            ensure!(
                reply.contains("\nmaxmemory:83886080"),
                "{}: {reply}",
                pod.name
            );
        }
        Ok(())
    })
    .await
}

/// Fills each shard through one slot, which is the hardest case for a scale-in.
async fn fill_cache(demo: &Sharded<'_>) -> Result<()> {
    let script = "for i = 1, 100 do redis.call('SET', KEYS[1] .. redis.call('INCR', KEYS[1]), string.rep('x', 10000)) end return 1";
    for (shard, tag) in [(0, "{b}"), (1, "{a}")] {
        let master = demo.master(shard).await?;
        let fill = ["-r", "90", "-i", "0.05", "EVAL", script, "1", tag];
        demo.ask(&master, &fill).await?;
        let stats = demo.ask(&master, &["INFO", "stats"]).await?;
        ensure!(
            !stats.contains("evicted_keys:0"),
            "shard {shard} is not full"
        );
    }
    demo.settled().await
}

async fn fence(client: &Client<'_>) -> Result<()> {
    let demo = client.demo;
    demo.patch(&json!({ "shards": 1, "template": { "readOnly": true } }))
        .await?;
    demo.reports(&["Waiting: the resharding waits for the removal of spec.template.readOnly"])
        .await?;
    client.check("read_only", SEED, NEW).await
}

async fn shrink(client: &Client<'_>) -> Result<()> {
    let demo = client.demo;
    demo.patch(&json!({ "template": { "readOnly": false } }))
        .await?;
    demo.settled().await?;
    let master = demo.master(0).await?;
    // The slots of `{b}` and `{a}`.
    for slot in ["3300", "15495"] {
        let keys = demo
            .ask(&master, &["CLUSTER", "COUNTKEYSINSLOT", slot])
            .await?;
        ensure!(keys.parse::<u32>()? >= 100, "slot {slot} has {keys} keys");
    }
    client.check("write", SEED, NEW).await
}
