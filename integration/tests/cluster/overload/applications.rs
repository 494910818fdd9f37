//! Misbehaving applications, alone and in pairs, cost a group no data and need no person to clean up after them.
//!
//! `OVERLOAD_SEED` selects other pairs and another order. `OVERLOAD_ROUNDS` replaces the schedule with rounds as a failure
//! prints them, such as `slow-readers+write-flood,huge-reply+update`.

use std::{env, time::Instant};

use anyhow::{Result, ensure};
use integration::servers::{REDIS_7_2, VALKEY_9_1};
use serde_json::{Value, json};

use self::schedule::Round;
use crate::{
    bed::{Bed, SETTLE},
    support::{Group, SOME, figure},
};

mod round;
mod schedule;

const REDIS: &str = REDIS_7_2.image;
const VALKEY: &str = VALKEY_9_1.image;

/// Where a group keeps its files.
#[derive(Clone, Copy, Debug)]
enum Storage {
    /// The default, which is deleted with the pod.
    EmptyDir,
    /// PVCs with snapshots.
    Volumes,
    /// PVCs with an AOF.
    VolumesWithAof,
    /// An AOF on a small tmpfs, because the testbed's PVCs have no quota.
    SmallDisk,
}

fn spec(image: &str, storage: Storage) -> Value {
    let (volumes, aof) = (json!({ "size": "1Gi" }), json!({ "appendonly": "yes" }));
    let tmpfs = json!({ "emptyDir": { "medium": "Memory", "sizeLimit": "64Mi" } });
    let (mut pipeline, limit) = match storage {
        Storage::EmptyDir => (json!({}), "128Mi"),
        Storage::Volumes => (json!({ "storage": volumes }), "128Mi"),
        Storage::VolumesWithAof => (json!({ "storage": volumes, "config": aof }), "128Mi"),
        // The tmpfs counts against the limit.
        Storage::SmallDisk => (json!({ "storage": tmpfs, "config": aof }), "192Mi"),
    };
    pipeline["image"] = json!(image);
    pipeline["resources"] = json!({ "limits": { "memory": limit } });
    json!({ "pipeline": pipeline })
}

#[tokio::test(flavor = "multi_thread")]
async fn misbehaving_applications_cost_no_data() -> Result<()> {
    let (bed, seed) = (Bed::get().await?, seed()?);
    let [first, second] = schedule::short(seed);
    let (redis, valkey) = tokio::join!(
        run(
            &bed,
            "overload-redis",
            spec(REDIS, Storage::EmptyDir),
            first
        ),
        run(
            &bed,
            "overload-valkey",
            spec(VALKEY, Storage::VolumesWithAof),
            second
        ),
    );
    both(redis, valkey)
}

#[tokio::test(flavor = "multi_thread")]
async fn misbehaving_applications_cost_no_synchronous_write() -> Result<()> {
    let (bed, seed) = (Bed::get().await?, seed()?);
    let [first, second] = schedule::short(seed);
    let mut specs = [
        spec(REDIS, Storage::EmptyDir),
        spec(VALKEY, Storage::VolumesWithAof),
    ];
    for spec in &mut specs {
        spec["durability"] = json!("Synchronous");
    }
    let [redis, valkey] = specs;
    let (redis, valkey) = tokio::join!(
        run(&bed, "overload-redis-gate", redis, first),
        run(&bed, "overload-valkey-gate", valkey, second),
    );
    both(redis, valkey)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_costs_no_data() -> Result<()> {
    let (spec, rounds) = (
        spec(REDIS, Storage::SmallDisk),
        vec!["steady-writes+full-disk".parse()?],
    );
    run(&Bed::get().await?, "overload-disk", spec, rounds).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_application_on_redis_without_volumes() -> Result<()> {
    let (spec, rounds) = (spec(REDIS, Storage::EmptyDir), schedule::long(seed()?));
    run(&Bed::get().await?, "overload-redis-empty", spec, rounds).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_application_on_redis_with_volumes() -> Result<()> {
    let (spec, rounds) = (spec(REDIS, Storage::Volumes), schedule::long(seed()? + 1));
    run(&Bed::get().await?, "overload-redis-volumes", spec, rounds).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_application_on_valkey_without_volumes() -> Result<()> {
    let (spec, rounds) = (spec(VALKEY, Storage::EmptyDir), schedule::long(seed()? + 2));
    run(&Bed::get().await?, "overload-valkey-empty", spec, rounds).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_application_on_valkey_with_volumes() -> Result<()> {
    let (spec, rounds) = (
        spec(VALKEY, Storage::VolumesWithAof),
        schedule::long(seed()? + 3),
    );
    run(&Bed::get().await?, "overload-valkey-volumes", spec, rounds).await
}

#[tokio::test(flavor = "multi_thread")]
async fn applications_on_a_full_disk() -> Result<()> {
    let (bed, seed) = (Bed::get().await?, seed()?);
    let [redis, valkey] = [REDIS, VALKEY].map(|image| spec(image, Storage::SmallDisk));
    let (redis, valkey) = tokio::join!(
        run(
            &bed,
            "overload-redis-disk",
            redis,
            schedule::full_disk(seed)
        ),
        run(
            &bed,
            "overload-valkey-disk",
            valkey,
            schedule::full_disk(seed + 1)
        ),
    );
    both(redis, valkey)
}

fn seed() -> Result<u64> {
    Ok(env::var("OVERLOAD_SEED").map_or(Ok(1), |seed| seed.parse())?)
}

fn both(first: Result<()>, second: Result<()>) -> Result<()> {
    match (first, second) {
        (Err(first), Err(second)) => Err(second.context(format!("{first:#}"))),
        (first, second) => first.and(second),
    }
}

/// Plays all rounds against one group. After a failed round it continues with a new group, so one run reports every failure.
async fn run(bed: &Bed, name: &str, spec: Value, mut rounds: Vec<Round>) -> Result<()> {
    if let Ok(chosen) = env::var("OVERLOAD_ROUNDS") {
        rounds = chosen.split(',').map(str::parse).collect::<Result<_>>()?;
    }
    let (mut failures, mut healthy) = (Vec::new(), None);
    for (number, round) in (1..).zip(&rounds) {
        let group = match healthy.take() {
            Some(group) => group,
            None => create(bed, &format!("{name}-{number}"), &spec).await?,
        };
        let start = Instant::now();
        let result = Box::pin(round::play(&group, round, number)).await;
        let title = format!("{name}: {round}: {} s", start.elapsed().as_secs());
        match result {
            Ok(summary) => {
                figure(&title, summary);
                healthy = Some(group);
            }
            Err(error) => {
                figure(&title, format!("FAILED: {error:#}"));
                round::print_diagnostics(&group).await;
                group.scene.close().await?;
                failures.push(format!("{round}: {error:#}"));
            }
        }
    }
    if let Some(group) = healthy {
        group.end().await?;
    }
    ensure!(failures.is_empty(), "{name}:\n{}", failures.join("\n"));
    Ok(())
}

async fn create<'a>(bed: &'a Bed, namespace: &str, spec: &Value) -> Result<Group<'a>> {
    let group = Group::whole(bed, namespace, spec).await?;
    if group.is_synchronous().await? {
        group.says(&["Synchronous=True"], SETTLE).await?;
    }
    group.fill(SOME).await?;
    Ok(group)
}
