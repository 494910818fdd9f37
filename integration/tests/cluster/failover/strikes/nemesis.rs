//! Faults that overlap, drawn from a seed, on Pipelines of each class; clients account for every write.
//!
//! After each round the group has to take writes again soon, and to come to rest with nobody's help. Every server has to
//! have what was filled in before.
//!
//! Of what clients wrote meanwhile nothing may be lost if all that happened was planned, nothing that replicas confirmed where
//! the class promises that, and no more than [`BOUND_MS`] where it bounds the loss.
//!
//! `NEMESIS_SEED` is the first seed, and `NEMESIS_RUNS` how many follow.

mod schedule;
mod strike;
mod table;

use std::{env, fs, time::Duration};

use anyhow::{Context, Result, ensure};
use futures::future::join_all;
use integration::{
    client::{probe::Report, run::Writer},
    cluster::diary::PodLogs,
    place, progress,
};
use pipeline_model::api::Durability;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use self::{
    schedule::{Round, Schedule, Strike},
    strike::Target,
    table::{Row, Table},
};
use crate::{
    bed::{Bed, SETTLE},
    support::{Group, nothing_lost},
};

/// How many writes each client tries a second.
const PACE: u64 = 100;
/// How many milliseconds of writes `Bounded` may lose.
const BOUND_MS: u64 = 3_200;
/// The longest that a client may be unable to write: faults last for twelve seconds at most, and pods have to start.
const OUTAGE_MS: u64 = 30_000;
/// How many keys are filled in before each round.
const KEYS: usize = 1_000;
/// From one look for the logs of new pods to the next.
const LOG_PERIOD: Duration = Duration::from_millis(300);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn groups_keep_their_promises_under_faults_that_overlap() -> Result<()> {
    let number = |name, usual| env::var(name).map_or(Ok(usual), |text| text.parse::<u64>());
    let first = number("NEMESIS_SEED", 0).context("NEMESIS_SEED is a number")?;
    let runs = number("NEMESIS_RUNS", 8).context("NEMESIS_RUNS is a number")?;
    ensure!(runs > 0, "NEMESIS_RUNS is at least 1");
    let bed = Bed::alone().await?;
    let mut table = Table::default();
    let mut broken = Vec::new();
    for seed in first..first.saturating_add(runs) {
        let schedule = Schedule::draw(seed);
        if let Err(error) = run(&bed, &schedule, &mut table).await {
            progress::say(&format!("{schedule}: {error:#}"));
            broken.push(seed);
            bed.cluster().ready().await?;
        }
    }
    progress::print(&format!("\n{}", table.text()?));
    ensure!(broken.is_empty(), "NEMESIS_SEED is one of {broken:?}");
    let (hits, missed) = table.hits_and_misses();
    ensure!(hits > missed, "{missed} faults missed, and {hits} hit");
    Ok(())
}

/// Strikes one group. If that breaks a promise, what happened is left in a folder.
async fn run(bed: &Bed, schedule: &Schedule, table: &mut Table) -> Result<()> {
    let namespace = format!("nemesis-{}", schedule.seed);
    let group = Group::begin(bed, &namespace, &spec(schedule)).await?;
    let (mut logs, mut events) = (PodLogs::default(), Vec::new());
    let hold = async {
        loop {
            logs.hold(bed.cluster(), &namespace);
            sleep(LOG_PERIOD).await;
        }
    };
    let rounds = async {
        for (number, round) in (1..).zip(&schedule.rounds) {
            progress::say(&format!("{schedule}, round {number}"));
            let keys = KEYS.saturating_mul(number);
            let row = bear(&group, schedule.durability, round, keys, &mut events).await;
            let row = row.with_context(|| format!("round {number}"))?;
            progress::say(&format!("{row:?}"));
            table.add(schedule.durability, round.is_planned, &row);
        }
        Ok(())
    };
    let outcome: Result<()> = tokio::select! {
        outcome = rounds => outcome,
        never = hold => never,
    };
    if let Err(error) = outcome {
        let saved = save(&namespace, &events, logs).unwrap_or_else(|why| format!("{why:#}"));
        group.scene.close().await?;
        return Err(error.context(saved));
    }
    group.end().await
}

/// Leaves a run's history in a folder, and says in which.
fn save(name: &str, events: &[String], logs: PodLogs) -> Result<String> {
    let folder = place::folder(place::target()?.join("histories").join(name))?;
    fs::write(folder.join("events"), events.join("\n"))?;
    logs.save(&folder)?;
    Ok(format!("its history is in {}", folder.display()))
}

fn spec(schedule: &Schedule) -> Value {
    let mut spec = json!({
        "durability": schedule.durability,
        "pipeline": { "image": schedule.image },
    });
    if schedule.has_volumes {
        // A node with two of five data pods can be drained only if their volumes move.
        spec["pipeline"]["storage"] = json!({ "size": "512Mi", "storageClassName": "shared" });
    }
    spec
}

/// One round, with so many `keys` filled in before. What is done and found is added to `events`.
async fn bear(
    group: &Group<'_>,
    class: Durability,
    round: &Round,
    keys: usize,
    events: &mut Vec<String>,
) -> Result<Row> {
    let target = Target::of(group).await?;
    group.fill(keys).await?;
    let writers = timeout(SETTLE, Writers::start(group, class)).await;
    let Writers { plain, confirmed } = writers.context("clients get to write")??;
    events.push(format!("{:?} is master at {}", target.master(), now()));
    let blow = async |strike: &Strike| {
        sleep(strike.at).await;
        let at = now();
        let struck = target.strike(strike.fault, strike.lasts).await;
        let missed = struck
            .as_ref()
            .err()
            .map(|why| format!(", missed: {why:#}"));
        let told = format!("{at} to {}: {strike}{}", now(), missed.unwrap_or_default());
        progress::say(&told);
        (struck.is_ok(), told)
    };
    let (hits, told): (Vec<bool>, Vec<String>) = join_all(round.strikes.iter().map(blow))
        .await
        .into_iter()
        .unzip();
    events.extend(told);
    let healed = Instant::now();
    target.recover().await?;
    group.settled().await?;
    let rest_ms = healed.elapsed().as_millis().try_into()?;
    // The last blow may not have shown yet.
    group.has_master(SETTLE).await?;
    let master = group.settled().await?;
    let mut row = Row {
        rounds: 1,
        faults: hits.iter().map(|hit| u64::from(*hit)).sum(),
        missed: hits.iter().map(|hit| u64::from(!hit)).sum(),
        moves: u64::from(master.uid != target.master().uid),
        rest_ms,
        ..Row::default()
    };
    for pod in group.data().await? {
        let found = group.count(&pod, keys).await?;
        ensure!(found == keys, "{} has {found} of {keys} keys", pod.name);
    }
    for ((by, writer), gap_ms) in ["the Dukes", "the Service"]
        .into_iter()
        .zip(plain)
        .zip(&mut row.gaps_ms)
    {
        let report = writer.stop().await?;
        events.push(format!("by {by}: {report:?}"));
        judge(by, &report, class, round)?;
        *gap_ms = report.gap_ms;
        row.acknowledged = row.acknowledged.saturating_add(report.acknowledged);
        row.lost = row.lost.saturating_add(report.lost);
    }
    if let Some(writer) = confirmed {
        let report = writer.stop().await?;
        events.push(format!("confirmed: {report:?}"));
        nothing_lost("confirmed writes", &report)?;
        row.confirmed = report.acknowledged;
    }
    Ok(row)
}

/// The clients of one round.
struct Writers {
    /// By the Dukes, and by the Service.
    plain: [Writer; 2],
    /// One that has as many replicas confirm its writes as the class asks for, if it asks for any.
    confirmed: Option<Writer>,
}

impl Writers {
    async fn start(group: &Group<'_>, class: Durability) -> Result<Self> {
        let half = group.data().await?.len() / 2;
        Ok(Self {
            plain: [
                group.writes_by_sentinel(PACE).await?,
                group.writes_by_service(PACE).await?,
            ],
            confirmed: match class {
                Durability::Async | Durability::Bounded | Durability::Synchronous => None,
                Durability::Acked => Some(group.writes_confirmed(half, PACE).await?),
                Durability::AckedDurable => Some(group.writes_durably(half, PACE).await?),
            },
        })
    }
}

/// Holds what a client found that waited for no replica against what was promised to it.
fn judge(by: &str, report: &Report, class: Durability, round: &Round) -> Result<()> {
    ensure!(
        report.gap_ms <= OUTAGE_MS,
        "nobody took writes by {by} for {} ms",
        report.gap_ms
    );
    if round.is_planned {
        return nothing_lost(by, report);
    }
    let lost_ms = report.lost.saturating_mul(1_000 / PACE);
    ensure!(
        class != Durability::Bounded || lost_ms <= BOUND_MS,
        "{lost_ms} ms of writes by {by} are lost, the first {:?}",
        report.lost_writes
    );
    Ok(())
}

/// The time as the pods' logs have it.
fn now() -> String {
    jiff::Timestamp::now().strftime("%H:%M:%S%.3f").to_string()
}
