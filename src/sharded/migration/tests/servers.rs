//! The commands of a resharding against real servers. `cargo testbed shards` runs these with Valkey and with Redis.

use std::{collections::BTreeMap, time::Duration};

use duke_testkit::{Folder, Server, address::free_port, poll::PATIENCE};
use redis::Value;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::{
    api::{Pipeline, Slots, access::ClientAccess, image},
    controller::{
        resolve::{Defaults, resolve},
        shard_access::ShardAccess,
    },
    kubernetes::decode::Decode as _,
    redis_client::{Connection, Credentials},
    render::{self, Known, Passwords, RANDOM_BYTES},
    sharded::{
        eviction, functions,
        migration::{self, Shard, command},
        observation::JobState,
    },
};

const POD: &str = "master";

async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds().await {
        assert!(Instant::now() < deadline, "timed out: {what}");
        sleep(Duration::from_millis(20)).await;
    }
}

/// The only server of a shard, with the users that the operator renders.
struct Master {
    shard: Shard,
    operator: Connection,
    admin: Connection,
    server: Server,
    bus: u16,
}

impl Master {
    async fn start(index: u8, config: &str) -> Self {
        let pipeline = json!({
            "metadata": { "name": format!("shop-s{index}"), "namespace": "tea" },
            "spec": {
                "shard": { "parent": "shop", "index": index, "version": 1 },
                "pipeline": { "image": image::SHARDED },
            },
        });
        let pipeline = Pipeline::decode_value(&pipeline).unwrap();
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let passwords = Passwords::complete(Known::default(), &[index; RANDOM_BYTES]);
        let users =
            render::user::secret(&resolved, &passwords, &ClientAccess::Open, &BTreeMap::new());
        let file = |key: &str| render::tls::text(&users, key).unwrap();
        let (folder, bus) = (Folder::new("migration"), free_port());
        let acl = file(render::user::USERS_ACL) + "user admin on >admin ~* &* +@all\n";
        let config = format!(
            "cluster-enabled yes\ncluster-port {bus}\nenable-debug-command yes\nsave \"\"\n\
             repl-diskless-sync-delay 0\nrepl-ping-replica-period 1\naclfile {}\n{}{config}",
            folder.write("users.acl", acl).display(),
            file(render::user::REPLICATION_CONF),
        );
        let server = Server::local("redis-server", folder, &config);
        until("the server starts", async || server.answers()).await;
        let shard = Shard {
            access: ShardAccess::from_secrets(&pipeline, &users, None).unwrap(),
            addresses: [(POD.to_owned(), server.address())].into(),
            master: Some(POD.to_owned()),
            has_volumes: false,
        };
        let admin = Credentials {
            user: "admin".to_owned(),
            password: "admin".to_owned(),
            ..Credentials::default()
        };
        let open = |login| Connection::open(server.address(), login, PATIENCE);
        let operator = open(&shard.access.credentials).await.unwrap();
        let admin = open(&admin).await.unwrap();
        Self {
            shard,
            operator,
            admin,
            server,
            bus,
        }
    }

    async fn run(&self, words: &[&str]) -> Value {
        self.admin.ask(&command(words)).await.unwrap()
    }

    async fn load(&self, name: &str, result: u8) {
        let code = format!(
            "#!lua name={name}\nredis.register_function('{name}', function() return {result} end)"
        );
        self.run(&["FUNCTION", "LOAD", "REPLACE", &code]).await;
    }

    async fn job(&self) -> Option<JobState> {
        Some(self.shard.try_read(POD).await?.server.job?.state)
    }

    /// Starts a migration, and waits until it is held.
    async fn copy(&self, target: &Self, slots: &Slots) {
        let started = self.shard.start(&self.operator, &target.operator, slots);
        started.await.unwrap();
        until("the copy", async || {
            target.job().await == Some(JobState::Copied)
        })
        .await;
    }

    async fn cut_over(&self, target: &Self, slots: &Slots) {
        let importer = target.shard.try_read(POD).await.unwrap().server;
        assert_eq!(importer.rejected, 0, "the operator would repeat the copy");
        migration::release(&self.operator).await.unwrap();
        until("the cut-over", async || {
            let view = target.shard.try_read(POD).await.unwrap().view;
            (slots - &view.myself().unwrap().slots).is_empty() && self.job().await.is_none()
        })
        .await;
    }
}

/// Three masters. The first has the slots from 8192, the second those below, and the third none.
async fn cluster(config: &str) -> Vec<Master> {
    let mut all = Vec::new();
    for index in 0..3 {
        all.push(Box::pin(Master::start(index, config)).await);
    }
    for (master, range) in all.iter().zip([["8192", "16383"], ["0", "8191"]]) {
        master
            .run(&["CLUSTER", "ADDSLOTSRANGE", range[0], range[1]])
            .await;
    }
    for (master, other) in all.iter().zip(all.iter().cycle().skip(1)) {
        let [port, bus] = [other.server.port, other.bus].map(|it| it.to_string());
        master
            .run(&["CLUSTER", "MEET", "127.0.0.1", &port, &bus])
            .await;
    }
    for master in &all {
        until("the cluster forms", async || {
            let [state, nodes] =
                ["INFO", "NODES"].map(|it| master.server.text(&["CLUSTER", it]).unwrap());
            state.contains("cluster_state:ok")
                && nodes.lines().count() == 3
                && !nodes.contains("handshake")
        })
        .await;
    }
    all
}

#[tokio::test]
#[ignore = "needs Valkey 9 or Redis 8.4: cargo testbed shards"]
async fn functions_follow_the_keys() {
    let all = cluster("").await;
    let (source, target, slots) = (&all[0], &all[2], Slots::range(15_000, 16_383));
    let copy = async |replaces| {
        let copied = functions::copy(&source.operator, &target.operator, replaces);
        copied.await.unwrap();
    };
    // The key `a` is in slot 15495.
    let call = async |name: &str| target.run(&["FCALL", name, "1", "a"]).await;
    source.load("early", 1).await;
    target.load("own", 1).await;
    copy(true).await;
    source.copy(target, &slots).await;
    source.load("early", 2).await;
    source.load("late", 1).await;
    copy(true).await;
    source.cut_over(target, &slots).await;
    for (name, result) in [("early", 2), ("late", 1), ("own", 1)] {
        assert_eq!(call(name).await, Value::Int(result), "{name}");
    }

    target.load("early", 3).await;
    source.load("last", 1).await;
    copy(false).await;
    for (name, result) in [("early", 3), ("last", 1)] {
        assert_eq!(call(name).await, Value::Int(result), "{name}");
    }
    for master in &all {
        assert_eq!(master.server.info("errorstat_NOPERM"), None);
    }
}

#[tokio::test]
#[ignore = "needs Valkey 9 or Redis 8.4: cargo testbed shards"]
async fn a_full_cache_evicts_keys_for_the_slots_that_it_receives() {
    let all = cluster("maxmemory 24mb\nmaxmemory-policy allkeys-lru").await;
    let (source, target, value) = (&all[0], &all[1], "x".repeat(10_000));
    for key in (0..6000).map(|it| format!("key{it}")) {
        let set = command(&["SET", &key, &value]);
        if source.admin.ask::<()>(&set).await.is_err() {
            target.admin.ask::<()>(&set).await.unwrap();
        }
    }
    let evicted = |master: &Master| {
        master
            .server
            .info("evicted_keys")
            .unwrap()
            .parse::<u64>()
            .unwrap()
    };
    let before = evicted(target);
    assert!(before > 0 && evicted(source) > 0, "both are full");
    for last in [16_383, 14_335, 12_287, 10_239] {
        let slots = Slots::range(last - 2047, last);
        let load = source
            .shard
            .loaded_master(&slots)
            .await
            .unwrap()
            .load
            .unwrap();
        assert!(load.is_cache && load.bytes(&slots) > 0);
        source.copy(target, &slots).await;
        source.cut_over(target, &slots).await;
    }
    assert!(evicted(target) > before + 1000);
    target.run(&["SET", "a", &value]).await;
}

#[tokio::test]
#[ignore = "needs Valkey 9 or Redis 8.4: cargo testbed shards"]
async fn a_slot_that_fills_a_cache_moves_after_an_eviction() {
    let all = cluster("maxmemory 24mb\nmaxmemory-policy allkeys-lru\nappendonly yes").await;
    let (source, target, slots) = (&all[0], &all[1], Slots::range(15_495, 15_495));
    let fill = "for i = 1, 100 do redis.call('SET', KEYS[1] .. redis.call('INCR', KEYS[1]), string.rep('x', 10000)) end";
    for _ in 0..30 {
        source.run(&["EVAL", fill, "1", "{a}"]).await;
        target.run(&["EVAL", fill, "1", "{b}"]).await;
    }
    let load = async || {
        let master = source.shard.loaded_master(&slots).await;
        master.unwrap().load.unwrap()
    };
    let excess = load().await.bytes(&slots) - (12 << 20);
    eviction::evict(&source.operator, excess).await.unwrap();
    let after = load().await;
    assert_eq!(after.maxmemory, 24 << 20);
    assert!(
        (8 << 20..14 << 20).contains(&after.bytes(&slots)),
        "{after:?}"
    );
    source.copy(target, &slots).await;
    migration::await_fsync(&target.operator).await.unwrap();
    source.cut_over(target, &slots).await;
    let moved = target.run(&["CLUSTER", "COUNTKEYSINSLOT", "15495"]).await;
    assert!(matches!(moved, Value::Int(500..)), "{moved:?}");
}

#[tokio::test]
#[ignore = "needs Valkey 9 or Redis 8.4: cargo testbed shards"]
async fn a_target_that_rejects_imported_keys_reports_it() {
    let all = cluster("").await;
    let (source, target, slots) = (&all[0], &all[2], Slots::range(15_000, 16_383));
    source.run(&["SET", "a", "1"]).await;
    source.copy(target, &slots).await;
    let read = async || target.shard.try_read(POD).await.unwrap().server;
    assert_eq!(read().await.rejected, 0);
    target
        .run(&["CONFIG", "SET", "min-replicas-to-write", "1"])
        .await;
    source.run(&["SET", "a", "2"]).await;
    // Valkey ends the migration, and Redis only counts the error.
    until("the rejection", async || {
        let server = read().await;
        server.job.is_none() || server.rejected > 0
    })
    .await;
}

#[tokio::test]
#[ignore = "needs Valkey 9 or Redis 8.4: cargo testbed shards"]
async fn a_held_copy_waits_for_a_late_cut_over() {
    let all = cluster("repl-timeout 3").await;
    let (source, target, slots) = (&all[0], &all[2], Slots::range(15_000, 16_383));
    // Valkey has no such directive.
    let shorten = command(&["CONFIG", "SET", migration::HOLD_TIMEOUT[0], "100"]);
    let is_redis = source.admin.ask::<()>(&shorten).await.is_ok();
    assert_eq!(is_redis, source.server.info("valkey_version").is_none());
    source.run(&["SET", "a", "1"]).await;
    source.copy(target, &slots).await;
    for _ in 0..12 {
        sleep(Duration::from_millis(500)).await;
        // Redis sends no keepalives, and repeats a copy whose slots get no write for `repl-timeout`.
        if is_redis {
            source.run(&["INCR", "a"]).await;
        }
    }
    assert!(migration::hold(&source.operator).await.unwrap());
    source.cut_over(target, &slots).await;
    assert!(!migration::hold(&source.operator).await.unwrap());
    assert_eq!(source.server.info("total_forks").as_deref(), Some("1"));
    assert_eq!(target.run(&["EXISTS", "a"]).await, Value::Int(1));
}
