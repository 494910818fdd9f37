//! Returns the keys that a period wrote to their state before it, in the running group, for `kubectl pipeline undo`.
//!
//! A scratch server holds the earlier state, and the replication stream shows which keys were written when. No later write
//! is lost, because each batch runs in this order:
//!
//! 1. `WATCH` its keys, and read the master's offset.
//! 2. Follow the stream to that offset, and drop the keys that it wrote.
//! 3. Write the rest in a transaction, which the master discards if a key was written since step 1.

mod copy;
mod damage;
mod follower;
pub(crate) mod rollback;

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use pipeline_mover_api::Position;
use pipeline_mover_api::restore::Target;
use pipeline_mover_api::session::{Action, Counts, Event, Key, Start, Undo, UndoPlan};

use self::copy::{
    BATCH_KEYS, Copier, Item, Scan, batches, check_room, databases, exist, measure, select,
};
use self::damage::{Damage, State};
use self::follower::{Follower, GAP, Pacer, current_archive, position_of};
use crate::changes::archive::{Archive, end_of, position};
use crate::changes::command::quote;
use crate::connection::Connection;
use crate::scratch::Scratch;
use crate::session::Session;
use crate::store::Store;

/// The keys to write, each with its database. Deletions come first, because they free memory.
type Work = Vec<(u32, Vec<Item>)>;

pub(crate) async fn run(undo: &Undo, folder: &Path, session: &mut Session) -> Result<Event> {
    let store = Store::open(&undo.store)?;
    let mut master = Connection::to_master(&undo.live).await?;
    let archive = current_archive(&store, &mut master, session).await?;
    let [start, end, present] = locate(undo, &archive).await?;

    let mut scratch = Scratch::start(folder, &undo.server).await?;
    let restored = scratch
        .restore(&undo.store, Target::Before(start.clone()), session)
        .await;
    restored.context("restoring the state at --from")?;
    let mut earlier = scratch.connect().await?;
    let database = stream_database(&mut earlier).await?;
    let mut follower = Follower::new(scratch.connect().await?, &start, database, &undo.patterns);
    follower.read(&archive, &end, session).await?;
    add_flushed_keys(&mut follower.damage, &mut earlier).await?;
    follower.damage.end_period();
    follower.read(&archive, &present, session).await?;

    // The master may have closed an idle connection during the restore, and again while the user decides.
    let mut copier = Copier::new(earlier, Connection::to_master(&undo.live).await?).await?;
    let (work, plan) = plan(undo, &follower.damage, &mut copier, session).await?;
    session.confirm(&Event::UndoPlanned(plan)).await?;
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
async fn locate(undo: &Undo, archive: &Archive<'_>) -> Result<[Position; 3]> {
    let runs = &archive.timeline.runs;
    let start = match &undo.from {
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
    let time = end_of(undo.to);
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
        if damage.is_flushed(database) {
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

fn is_due(undo: &Undo, state: Option<State>) -> bool {
    match state {
        Some(State::Damaged(_)) => true,
        Some(State::Rewritten) => undo.overwrite,
        Some(State::Repaired) | None => false,
    }
}

/// Decides what happens to each key, and lists the keys.
async fn plan(
    undo: &Undo,
    damage: &Damage<'_>,
    copier: &mut Copier,
    session: &mut Session,
) -> Result<(Work, UndoPlan)> {
    let (mut work, mut listing, mut repaired) = (Work::new(), Listing::new(undo), 0);
    for (&database, states) in &damage.keys {
        let mut keys: Vec<_> = states.iter().collect();
        keys.sort_unstable_by_key(|(key, _)| *key);
        let mut due = Vec::new();
        for (key, &state) in keys {
            if is_due(undo, Some(state)) {
                due.push(key);
            } else if state == State::Repaired {
                repaired += 1;
            } else {
                listing.add(Action::Keep, database, key, session).await;
            }
        }
        copier.select(database).await?;
        let mut items = Vec::new();
        for keys in due.chunks(BATCH_KEYS) {
            let present = exist(&mut copier.master, keys).await?;
            for (item, is_present) in measure(&mut copier.scratch, keys)
                .await?
                .into_iter()
                .zip(present)
            {
                let action = match item.bytes {
                    Some(_) => Action::Restore,
                    None if is_present => Action::Delete,
                    None => continue,
                };
                listing.add(action, database, &item.key, session).await;
                items.push(item);
            }
        }
        let (restored, deleted): (Vec<_>, Vec<_>) =
            items.into_iter().partition(|it| it.bytes.is_some());
        work.insert(0, (database, deleted));
        work.push((database, restored));
    }
    let added: u64 = work
        .iter()
        .flat_map(|(_, items)| items)
        .filter_map(|it| it.bytes)
        .sum();
    if added > 0 {
        let memory = copier.master.info("memory").await?;
        check_room(
            &memory,
            memory.number("used_memory").unwrap_or(0) + added,
            session,
        )
        .await;
    }
    let plan = UndoPlan {
        counts: listing.counts,
        repaired,
        keyless: damage.keyless,
    };
    Ok((work, plan))
}

/// Counts keys by action, and sends the first of each to the plugin.
struct Listing {
    counts: Counts,
    limit: u64,
}

impl Listing {
    fn new(undo: &Undo) -> Self {
        Self {
            counts: Counts::default(),
            limit: undo.listed.map_or(u64::MAX, |it| it as u64),
        }
    }

    async fn add(&mut self, action: Action, database: u32, key: &[u8], session: &mut Session) {
        let count = match action {
            Action::Restore => &mut self.counts.restore,
            Action::Delete => &mut self.counts.delete,
            Action::Keep => &mut self.counts.keep,
        };
        *count += 1;
        if *count <= self.limit {
            let key = quote(key);
            session
                .queue(&Event::Key(Key {
                    action,
                    database,
                    key,
                }))
                .await;
        }
    }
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
        for (database, items) in work {
            self.copier.select(*database).await?;
            for batch in batches(items) {
                self.write(*database, batch, session).await?;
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

    async fn write(&mut self, database: u32, batch: &[Item], session: &mut Session) -> Result<()> {
        let mut values = self.copier.read(batch).await?;
        // Each discarded transaction leads to at least one key being dropped.
        for _ in 0..=2 * BATCH_KEYS {
            if values.is_empty() {
                return Ok(());
            }
            let master = &mut self.copier.master;
            if !self.undo.overwrite {
                let keys = values.iter().map(|value| value.key);
                master.queue(
                    &[b"WATCH".as_slice()]
                        .into_iter()
                        .chain(keys)
                        .collect::<Vec<_>>(),
                );
            }
            let present = position_of(&master.info("replication").await?)?;
            self.follower.catch_up(&mut self.stream, &present).await?;
            let (undo, damage) = (self.undo, &self.follower.damage);
            let (due, written): (Vec<_>, Vec<_>) = values
                .into_iter()
                .partition(|value| is_due(undo, damage.state(database, value.key)));
            values = due;
            for value in written {
                self.kept
                    .add(Action::Keep, database, value.key, session)
                    .await;
            }
            if self.copier.commit(&values, Some(damage.marker())).await? {
                return Ok(());
            }
        }
        bail!("the master keeps discarding the transaction")
    }
}
