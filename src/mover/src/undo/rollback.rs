//! Replaces all data of the running group with a stored state, for `kubectl pipeline restore --in-place`.
//!
//! It overwrites and deletes single keys, and never flushes. A key that exists in both states is therefore never missing,
//! and `--before-flush` selects the same flush when an interrupted rollback is repeated.

use std::path::Path;

use anyhow::{Context as _, Result};
use jiff::Timestamp;
use pipeline_mover_api::restore::Target;
use pipeline_mover_api::session::{Event, LiveShard, Rollback, RollbackPlan};

use super::copy::{Copier, Scan, batches, check_room, databases, exist, measure};
use super::follower::{Pacer, current_archive};
use super::gather;
use super::shard::{check_at_rest, check_unmoved};
use crate::changes::archive::Archive;
use crate::connection::Connection;
use crate::key_slot::SlotSet;
use crate::scratch::Scratch;
use crate::session::Session;
use crate::store::Store;

pub(crate) async fn run(
    rollback: &Rollback,
    shard: Option<&LiveShard>,
    folder: &Path,
    session: &mut Session,
) -> Result<Event> {
    let mut master = Connection::to_master(&rollback.live).await?;
    let keys_now = master.info("keyspace").await?.keys();
    let memory = master.info("memory").await?;
    let store = Store::open(&rollback.store)?;
    check_at_rest(&rollback.live, shard).await?;
    if is_ahead_of_archive(&rollback.target, shard, &store).await? {
        current_archive(&store, &mut master, session).await?;
    }
    drop(master);
    let (scratch, status) = if let Some(shard) = shard {
        Box::pin(gather::load(rollback, shard, folder, session)).await?
    } else {
        let mut scratch = Scratch::start(folder, &rollback.server).await?;
        let status = scratch
            .restore(&rollback.store, rollback.target.clone(), false, session)
            .await?;
        (scratch, status)
    };
    let earlier = scratch.connect().await?.info("default").await?;
    check_room(&memory, earlier.number("used_memory").unwrap_or(0), session).await;
    let plan = RollbackPlan {
        backup: status.backup.map(|backup| backup.id),
        time: status.time,
        keys_then: earlier.keys(),
        keys_now,
    };
    let total = plan.keys_then;
    session.confirm(&Event::RollbackPlanned(plan)).await?;

    check_at_rest(&rollback.live, shard).await?;
    let slots = shard.map(|it| SlotSet::parse(&it.slots)).transpose()?;
    let master = Connection::to_master(&rollback.live).await?;
    let mut copier = Copier::new(scratch.connect().await?, master).await?;
    let mut pacer = Pacer::new(&store, &mut copier.master).await?;
    // Deleting first keeps the master's memory low.
    for database in databases(&mut copier.master).await? {
        copier.select(database).await?;
        delete_newer(&mut copier, slots.as_ref(), session).await?;
    }
    for database in databases(&mut copier.scratch).await? {
        copier.select(database).await?;
        let mut scan = Scan::new();
        while let Some(keys) = scan.next(&mut copier.scratch).await? {
            let items = measure(&mut copier.scratch, database, keys).await?;
            for batch in batches(&items) {
                copier.overwrite(batch).await?;
                pacer.pace(&mut copier.master, session).await?;
            }
            let done = copier.counts.restore;
            session
                .progress(format!("restored {done} of {total} keys"))
                .await;
        }
    }
    let functions = copier.scratch.call(&["FUNCTION", "DUMP"]).await?;
    let functions = functions
        .as_text()
        .context("unexpected reply to FUNCTION DUMP")?;
    let words = [b"FUNCTION".as_slice(), b"RESTORE", functions, b"FLUSH"];
    copier.master.call(&words).await?;
    check_unmoved(&rollback.live, shard).await?;
    Ok(Event::Applied(copier.finish(session).await?))
}

/// Whether the target may lie in what the archiver has yet to store. Otherwise an older flush could count as the last.
async fn is_ahead_of_archive(
    target: &Target,
    shard: Option<&LiveShard>,
    store: &Store,
) -> Result<bool> {
    let time = match target {
        Target::Time(time) => *time,
        // The position may be in another shard's archive.
        Target::Before(_) if shard.is_some_and(|it| !it.is_alone) => Timestamp::MAX,
        Target::BeforeLastFlush | Target::LatestTime => Timestamp::MAX,
        Target::LatestBackup | Target::Backup(_) | Target::Before(_) | Target::Rdb(_) => {
            return Ok(false);
        }
    };
    let archive = Archive::open(store).await?;
    Ok(archive
        .timeline
        .runs
        .last()
        .is_some_and(|run| run.to.time < time))
}

/// Deletes the keys of the selected database that the stored state lacks. A shard spares those outside `slots`, which
/// a resharding has brought in.
async fn delete_newer(
    copier: &mut Copier,
    slots: Option<&SlotSet>,
    session: &mut Session,
) -> Result<()> {
    let mut scan = Scan::new();
    while let Some(mut keys) = scan.next(&mut copier.master).await? {
        keys.retain(|key| slots.is_none_or(|it| it.has_key(key)));
        let present = exist(&mut copier.scratch, &keys).await?;
        let newer = keys
            .into_iter()
            .zip(present)
            .filter(|(_, is_present)| !is_present);
        let newer: Vec<_> = newer.map(|(key, _)| key).collect();
        copier.delete(&newer).await?;
        let done = copier.counts.delete;
        session.progress(format!("deleted {done} newer keys")).await;
    }
    Ok(())
}
