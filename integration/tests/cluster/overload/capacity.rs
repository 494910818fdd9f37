//! A group that is filled to its `maxmemory` survives every fork under heavy overwrites, and keeps the room that its data had.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use integration::{
    process,
    scene::patiently,
    servers::{REDIS_8_8, VALKEY_8_1},
};
use rustix::process::Signal;
use serde_json::json;
use tokio::time::sleep;

use self::full::{Case, Full};
use crate::{
    backup::restore::{CLAIM, plugin},
    bed::{Bed, SETTLE},
    support::{Blow, Group, diagnosis::diagnosed},
};

mod backlog;
mod full;
mod job_queue;
mod lag;
mod workloads;

const DELAYED: &str = "duke_agent_writes_delayed_seconds_total";
const FENCED: &str = "duke_agent_writes_waiting";

#[tokio::test(flavor = "multi_thread")]
async fn a_full_default_group_survives_every_fork() -> Result<()> {
    live(Case::new("full-default", 256)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_full_of_small_values_survives_every_fork() -> Result<()> {
    let mut case = Case::new("full-small-values", 512);
    case.sizes = "100";
    live(case).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_cache_of_mixed_sizes_survives_every_fork() -> Result<()> {
    let mut case = Case::new("full-churn", 256);
    case.sizes = "40,300,1000,2500,12000";
    case.spec["pipeline"]["config"] =
        json!({ "maxmemory-policy": "allkeys-lru", "appendonly": "yes" });
    live(case).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_valkey_group_survives_every_fork() -> Result<()> {
    let mut case = Case::new("full-valkey-8", 256);
    case.spec["pipeline"]["image"] = json!(VALKEY_8_1.image);
    live(case).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_group_of_one_pod_survives_every_fork() -> Result<()> {
    let mut case = Case::new("full-alone", 256);
    case.spec["pipeline"]["replicas"] = json!(1);
    case.spec["duke"] = json!({ "replicas": 0 });
    live(case).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_shard_survives_every_fork() -> Result<()> {
    let mut case = Case::new("full-shard", 256);
    case.is_sharded = true;
    case.spec["pipeline"]["image"] = json!(REDIS_8_8.image);
    case.spec["pipeline"]["replicas"] = json!(2);
    case.spec["duke"] = json!({ "replicas": 1 });
    live(case).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_synchronous_group_survives_every_fork() -> Result<()> {
    let mut case = Case::new("full-confirmed", 256);
    case.spec["durability"] = json!("Synchronous");
    live(case).await
}

/// Takes a full group through everything that forks. The load leaves no processor for other tests.
async fn live(mut case: Case) -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::of(&bed, bed.scene(case.namespace).await?);
    group.scene.apply(CLAIM).await?;
    case.spec["backup"] = json!({ "store": { "claimName": "backups" } });
    diagnosed(&bed, &group.scene, async {
        let full = Box::pin(Full::create(&group, case)).await?;
        if full.case.pods() > 1 {
            full.planned("full sync", replace_replica(&full)).await?;
        }
        full.planned("AOF rewrite", rewrite_aof(&full)).await?;
        full.planned("backup", async {
            let output = plugin(&group, "backup demo").await?;
            ensure!(output.contains("is verified"), "{output}");
            Ok(())
        })
        .await?;
        full.planned("rolling update", update(&full)).await?;
        let lost = full.loaded("killed master", kill_master(&full)).await?;
        ensure!(
            lost == 0 || !full.case.is_synchronous(),
            "{lost} writes are lost"
        );
        full.has_every_key().await
    })
    .await?;
    group.end().await
}

/// With its PVC, the replica could resume from the backlog. A cache has none.
async fn replace_replica(full: &Full<'_>) -> Result<()> {
    let (group, master) = (full.group, full.whole().await?.name);
    let earlier = group.info(&master, "sync_full").await?;
    let replica = full.replica(&master).await?;
    let (namespace, claim) = (&group.scene.namespace, format!("pvc/data-{replica}"));
    let words = [
        "-n",
        namespace,
        "delete",
        &claim,
        "--wait=false",
        "--ignore-not-found",
    ];
    group.bed.kubectl(&words).await?;
    group.recreate(&replica).await?;
    group.info_reaches(&master, "sync_full", earlier + 1).await
}

/// Only a rewrite that completes gives the AOF a new base file.
async fn rewrite_aof(full: &Full<'_>) -> Result<()> {
    let (Group { bed, scene, .. }, master) = (full.group, full.whole().await?.name);
    let container = bed.container(scene, &master).await?;
    let base = async || {
        let words = ["sh", "-c", "grep 'type b' /data/appendonlydir/*.manifest"];
        process::run(&mut container.command(&words)).await
    };
    let earlier = base().await?;
    patiently("the AOF is rewritten", SETTLE, async || {
        if base().await? != earlier {
            return Ok(());
        }
        // The server refuses this while a rewrite runs.
        let reply = scene.redis(&master, &["BGREWRITEAOF"]).await;
        anyhow::bail!("{earlier} remains: {reply:?}")
    })
    .await
}

async fn update(full: &Full<'_>) -> Result<()> {
    let (earlier, mut spec) = (full.pods().await?, full.case.spec.clone());
    spec["pipeline"]["podTemplate"] =
        json!({ "metadata": { "annotations": { "updated": "yes" } } });
    full.apply(&spec).await?;
    patiently("every pod is replaced", 2 * SETTLE, async || {
        for old in &earlier {
            let pod = full.group.scene.pod(&old.name).await?;
            ensure!(pod.uid != old.uid, "{pod:?}");
        }
        Ok(())
    })
    .await
}

async fn kill_master(full: &Full<'_>) -> Result<()> {
    let (Group { bed, scene, .. }, master) = (full.group, full.whole().await?.name);
    let server = bed.server(scene, &master).await?;
    server.signal(Signal::KILL)?;
    patiently("the server is restarted", SETTLE, async || {
        ensure!(bed.server(scene, &master).await? != server, "it still runs");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switchover_during_delayed_writes_loses_no_write() -> Result<()> {
    while_delayed("delayed-switchover", async |full, master| {
        Blow::Order.strike(full.group, master).await?;
        full.group.has_another_master(master).await
    })
    .await
}

/// The fence outlasts the fork, because the end of the delays must not lift it.
#[tokio::test(flavor = "multi_thread")]
async fn a_fence_during_delayed_writes_holds_and_loses_no_write() -> Result<()> {
    while_delayed("delayed-fence", async |full, master| {
        let Group { bed, scene, .. } = full.group;
        let (replica, mut dukes) = (full.replica(master).await?, Vec::new());
        for duke in full.group.dukes().await? {
            dukes.push(bed.server(scene, &duke.name).await?);
        }
        dukes.iter().try_for_each(|it| it.signal(Signal::STOP))?;
        let outcome = Box::pin(async {
            bed.as_operator(scene, &replica, &["REPLICAOF", "127.0.0.1", "1"])
                .await?;
            stays_fenced(full, master).await
        })
        .await;
        dukes.iter().try_for_each(|it| it.signal(Signal::CONT))?;
        outcome
    })
    .await
}

async fn stays_fenced(full: &Full<'_>, master: &str) -> Result<()> {
    let group = full.group;
    let writes = async || {
        let info = group.scene.redis(master, &["INFO", "commandstats"]).await?;
        let calls = info
            .lines()
            .find_map(|it| it.strip_prefix("cmdstat_set:")?.split(',').next());
        calls
            .map(str::to_owned)
            .context("the master has run no SET")
    };
    patiently("the master is fenced", SETTLE, async || {
        ensure!(full.metric(master, FENCED).await? > 0.0, "it is not");
        Ok(())
    })
    .await?;
    let earlier = writes().await?;
    let is_forked = async || anyhow::Ok(group.info(master, "rdb_bgsave_in_progress").await? == 1);
    ensure!(is_forked().await?, "the fork ended before the fence began");
    patiently("the fork ends", SETTLE, async || {
        ensure!(!is_forked().await?, "it runs");
        Ok(())
    })
    .await?;
    // Longer than any delay.
    sleep(Duration::from_secs(2)).await;
    let now = writes().await?;
    ensure!(
        now == earlier,
        "the fenced master went from {earlier} to {now}"
    );
    Ok(())
}

/// Runs `event` with the master's name, as soon as its agent delays writes for a slow snapshot.
async fn while_delayed(
    namespace: &'static str,
    event: impl AsyncFnOnce(&Full<'_>, &str) -> Result<()>,
) -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::of(&bed, bed.scene(namespace).await?);
    let mut case = Case::new(namespace, 256);
    // No other fork may run.
    case.spec["pipeline"]["storage"] = json!({ "emptyDir": {} });
    case.spec["pipeline"]["customConfig"] = json!(["save \"\""]);
    diagnosed(&bed, &group.scene, async {
        let full = Box::pin(Full::create(&group, case)).await?;
        let master = full.whole().await?.name;
        full.planned("the event", async {
            let earlier = full.metric(&master, DELAYED).await?;
            group.set(&master, ("rdb-key-save-delay", "50")).await?;
            group.scene.redis(&master, &["BGSAVE"]).await?;
            // The fork keeps its own copy of the setting.
            group.set(&master, ("rdb-key-save-delay", "0")).await?;
            patiently("writes are delayed", SETTLE, async || {
                ensure!(
                    full.metric(&master, DELAYED).await? > earlier,
                    "they are not"
                );
                Ok(())
            })
            .await?;
            let forks = group.info(&master, "rdb_bgsave_in_progress").await?;
            ensure!(forks == 1, "the fork ended too early");
            event(&full, &master).await
        })
        .await?;
        full.has_every_key().await
    })
    .await?;
    group.end().await
}
