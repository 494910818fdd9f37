//! Reverts the keys that were written during a period to their earlier state, in the running group, for `kubectl pipeline undo`.
//!
//! A scratch server holds the earlier state, and the replication stream shows which keys were written when. Unless the user
//! passes `--overwrite`, no write after the period is lost, because each batch runs in this order:
//!
//! 1. `WATCH` its keys, and read the master's offset.
//! 2. Follow the stream to that offset, and skip the keys that it wrote. Keys between which data has moved form a unit, and
//!    are skipped together.
//! 3. Write the rest in a transaction, which the master discards if a key was written since step 1.
//!
//! A shard takes these steps once for each hash slot of a batch.

mod copy;
mod damage;
mod expiry;
mod follower;
mod gather;
mod plan;
pub(crate) mod rollback;
pub(crate) mod shard;

use std::collections::HashSet;
use std::path::Path;

use anyhow::{Context as _, Result, bail};
use jiff::Timestamp;
use pipeline_mover_api::Position;
use pipeline_mover_api::restore::Target;
use pipeline_mover_api::session::{Action, Counts, Event, LiveShard, Start, Undo};

use self::copy::{BATCH_KEYS, Copier, Item, Scan, Value, batches, databases, select};
use self::damage::Damage;
use self::follower::{Follower, GAP, Pacer, current_archive, position_of};
use self::plan::{Listing, Work, plan};
use crate::changes::archive::{Archive, end_of, position};
use crate::connection::Connection;
use crate::scratch::Scratch;
use crate::session::Session;
use crate::store::Store;

/// Plans an undo, waits for its confirmation and applies it. `selected` lists the databases to repair, and is empty for all.
pub(crate) async fn run(
    undo: &Undo,
    selected: &[u32],
    shard: Option<&LiveShard>,
    folder: &Path,
    session: &mut Session,
) -> Result<Event> {
    let store = Store::open(&undo.store)?;
    let mut master = Connection::to_master(&undo.live).await?;
    shard::check_at_rest(&undo.live, shard).await?;
    let archive = current_archive(&store, &mut master, session).await?;
    let from = match shard {
        Some(shard) => Box::pin(shard::start(undo, shard, &archive)).await?,
        None => undo.from.clone(),
    };
    let [start, end, present] = locate(&from, undo.to, &archive).await?;

    let mut scratch = Scratch::start(folder, &undo.server).await?;
    let target = Target::Before(start.clone());
    let restored = scratch
        .restore(&undo.store, target, shard.is_some(), session)
        .await;
    restored.context("restoring the state at --from")?;
    let mut earlier = scratch.connect().await?;
    let database = stream_database(&mut earlier).await?;
    let damage = Damage::new(undo, selected, start);
    let mut follower = Follower::new(scratch.connect().await?, database, damage);
    follower.read(&archive, &end, session).await?;
    add_flushed_keys(&mut follower.damage, &mut earlier).await?;
    follower.damage.end_period();
    follower.read(&archive, &present, session).await?;

    // The master may have closed an idle connection during the restore, and again while the user decides.
    let mut copier = Copier::new(earlier, Connection::to_master(&undo.live).await?).await?;
    let (mut work, plan) = plan(undo, &follower.damage, &mut copier, session).await?;
    // The keys of a unit share a slot, and the sort is stable.
    for items in work.iter_mut().filter(|_| shard.is_some()) {
        items.sort_by_cached_key(Item::slot);
    }
    session.confirm(&Event::UndoPlanned(plan)).await?;
    shard::check_at_rest(&undo.live, shard).await?;
    copier.master = Connection::to_master(&undo.live).await?;
    let stream = follower
        .attach(&undo.live, &store, &mut copier.master, session)
        .await?;
    let pacer = Pacer::new(&store, &mut copier.master).await?;
    let repair = Repair {
        undo,
        follower,
        stream,
        copier,
        pacer,
        kept: Listing::new(undo),
    };
    Ok(Event::Applied(
        repair.run(&work, plan.counts, session).await?,
    ))
}

/// The positions of the period's start and end, and of the archive's end.
async fn locate(from: &Start, to: Timestamp, archive: &Archive<'_>) -> Result<[Position; 3]> {
    let runs = &archive.timeline.runs;
    let start = match from {
        Start::Position(start) if runs.iter().any(|run| run.contains(start)) => start.clone(),
        Start::Position(start) => bail!(
            "the archive does not contain {start}; take a position from kubectl pipeline writes"
        ),
        Start::Time(time) => {
            let run = runs.iter().rfind(|run| run.from.time < *time);
            let run = run.with_context(|| {
                format!("the archive begins after {time}; see kubectl pipeline backups")
            })?;
            position(run, archive.offset_before(run, *time).await?)
        }
    };
    let present = archive.end().context(GAP)?;
    let legs = archive.legs(&start, &present).context(GAP)?;
    let time = end_of(to);
    let end = match legs.iter().rfind(|leg| leg.run.from.time < time) {
        Some(leg) => {
            let offset = archive.offset_before(leg.run, time).await?;
            position(leg.run, offset.clamp(leg.from, leg.to))
        }
        None => start.clone(),
    };
    Ok([start, end, present])
}

/// The database that the stream had selected where the scratch server's restore ended.
async fn stream_database(scratch: &mut Connection) -> Result<u32> {
    let client = scratch.text(&["CLIENT", "LIST", "TYPE", "master"]).await?;
    let database = client
        .split(' ')
        .find_map(|field| field.strip_prefix("db=")?.parse().ok());
    database.context("the scratch server lost its connection to the restore")
}

async fn add_flushed_keys(damage: &mut Damage<'_>, scratch: &mut Connection) -> Result<()> {
    for database in databases(scratch).await? {
        if damage.first_flush(database).is_some() {
            select(scratch, database).await?;
            let mut scan = Scan::new();
            while let Some(keys) = scan.next(scratch).await? {
                for key in keys {
                    damage.add(database, &key);
                }
            }
        }
    }
    Ok(())
}

/// Whether a unit or a single key can still be repaired as planned.
fn is_repairable(damage: &Damage<'_>, unit: &[Value<'_>]) -> bool {
    let names: HashSet<_> = unit.iter().map(|it| &it.item.name).collect();
    names.iter().all(|name| {
        damage.is_due(name) && damage.partners(name).iter().all(|it| names.contains(it))
    })
}

/// A confirmed undo.
struct Repair<'a> {
    undo: &'a Undo,
    follower: Follower<'a>,
    /// The master's replication stream.
    stream: Connection,
    copier: Copier,
    pacer: Pacer<'a>,
    /// The keys that were written since the plan.
    kept: Listing,
}

impl Repair<'_> {
    async fn run(mut self, work: &Work, planned: Counts, session: &mut Session) -> Result<Counts> {
        let total = planned.restore + planned.delete;
        for items in work {
            for batch in batches(items) {
                for transaction in self.copier.transactions(batch) {
                    self.write(transaction, session).await?;
                }
                self.copier.wait_for_replicas().await?;
                self.pacer.pace(&mut self.copier.master, session).await?;
                let done = self.copier.counts.restore + self.copier.counts.delete;
                session
                    .progress(format!("repaired {done} of {total} keys"))
                    .await;
            }
        }
        Ok(Counts {
            keep: self.kept.counts.keep,
            ..self.copier.finish(session).await?
        })
    }

    async fn write(&mut self, batch: &[Item], session: &mut Session) -> Result<()> {
        let mut values = self.copier.read(batch).await?;
        // The loop is bounded, because each discarded transaction causes at least one key to be skipped.
        for _ in 0..=2 * BATCH_KEYS {
            if values.is_empty() {
                return Ok(());
            }
            if !self.undo.overwrite {
                self.copier.watch(&values);
            }
            let present = position_of(&self.copier.master.info("replication").await?)?;
            self.follower.catch_up(&mut self.stream, &present).await?;
            let damage = &self.follower.damage;
            for unit in std::mem::take(&mut values).chunk_by(|one, two| one.item.joins(two.item)) {
                if is_repairable(damage, unit) {
                    values.extend_from_slice(unit);
                    continue;
                }
                for value in unit {
                    self.kept.add(Action::Keep, &value.item.name, session).await;
                }
            }
            let marker = damage.start.to_string();
            if self.copier.commit(&values, Some(&marker)).await? {
                return Ok(());
            }
        }
        bail!("the master keeps discarding the transaction")
    }
}
