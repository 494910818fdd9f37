//! Prepares the rollback of one shard: fills a scratch server with the stored keys of the slots that the shard has now.
//!
//! A resharding may have moved slots since the state that is being restored, so the keys can come from several shards' folders.

use std::cmp::Reverse;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use pipeline_mover_api::restore::{Status, Target};
use pipeline_mover_api::session::{Event, LiveShard, Rollback};
use pipeline_mover_api::shard::folder as folder_name;

use super::copy::{Copier, Scan, batches, measure};
use super::shard::root;
use crate::key_slot::SlotSet;
use crate::restore::{choose, stored_slots};
use crate::scratch::Scratch;
use crate::session::Session;
use crate::shards::choice::{self, State};
use crate::shards::{self, Part};

/// The stored state of one shard.
struct Source {
    index: u16,
    slots: SlotSet,
    target: Target,
}

/// Starts a scratch server with exactly the shard's keys. Its functions, and the returned status, come from the stored
/// shard that has the most of its slots.
pub(super) async fn load(
    rollback: &Rollback,
    shard: &LiveShard,
    folder: &Path,
    session: &mut Session,
) -> Result<(Scratch, Status)> {
    let own = SlotSet::parse(&shard.slots)?;
    let mut sources = if shard.is_alone {
        vec![own_source(rollback, shard, &own).await?]
    } else {
        Box::pin(all_sources(rollback, shard, session)).await?
    };
    sources.retain(|it| it.slots.overlap(&own) > 0);
    sources.sort_by_key(|it| Reverse(it.slots.overlap(&own)));
    let (main, others) = sources.split_first().context("the shard has no slots")?;
    let (scratch, status) = restore(rollback, shard, main, folder, session).await?;
    if others.is_empty() && own.includes(&main.slots) {
        return Ok((scratch, status));
    }
    remove_foreign(&scratch, &own, session).await?;
    for source in others {
        let (other, _) = restore(rollback, shard, source, folder, session).await?;
        add_own(&other, &scratch, &own, session).await?;
    }
    Ok((scratch, status))
}

async fn own_source(rollback: &Rollback, shard: &LiveShard, own: &SlotSet) -> Result<Source> {
    let slots = SlotSet::parse(&stored_slots(&rollback.store, &rollback.target).await?)?;
    ensure!(
        slots.includes(own),
        "other shards had some of this shard's slots at the target; name the ShardedPipeline to roll back all shards"
    );
    Ok(Source {
        index: shard.index,
        slots,
        target: rollback.target.clone(),
    })
}

async fn all_sources(
    rollback: &Rollback,
    shard: &LiveShard,
    session: &mut Session,
) -> Result<Vec<Source>> {
    session.await_other_shards().await?;
    let (root, target) = (root(&rollback.store, shard), &rollback.target);
    let is_backup = matches!(target, Target::Backup(_) | Target::LatestBackup);
    let parts = shards::read(&root, !is_backup).await?;
    let set = if let Target::Backup(ids) = target
        && ids.contains(',')
    {
        choice::with_backups(&parts, &ids.split(',').collect::<Vec<_>>())?
    } else {
        choose(&root, &parts, target, None).await?
    };
    let chosen = Event::Chosen(exact(target, &parts, &set));
    session.send(&chosen).await;
    let sources = (0..).zip(set).map(|(index, state)| {
        Ok(Source {
            index,
            slots: SlotSet::parse(state.slots)?,
            target: state.target,
        })
    });
    sources.collect()
}

/// A target that selects `set` regardless of what is stored later.
fn exact(target: &Target, parts: &[Part], set: &[State<'_>]) -> Target {
    let found = match target {
        Target::Backup(_) | Target::LatestBackup => {
            let ids = set.iter().map(|state| {
                let Target::Backup(id) = &state.target else {
                    return None;
                };
                Some(id.as_str())
            });
            let ids: Option<Vec<_>> = ids.collect();
            ids.map(|it| Target::Backup(it.join(",")))
        }
        Target::BeforeLastFlush => {
            let last = choice::flushes(parts).pop();
            last.map(|it| Target::Before(it.position))
        }
        Target::LatestTime => set.iter().map(|it| it.time).min().map(Target::Time),
        Target::Time(_) | Target::Before(_) | Target::Rdb(_) => None,
    };
    found.unwrap_or_else(|| target.clone())
}

async fn restore(
    rollback: &Rollback,
    shard: &LiveShard,
    source: &Source,
    folder: &Path,
    session: &mut Session,
) -> Result<(Scratch, Status)> {
    let folder = folder.join(folder_name(source.index));
    fs::create_dir(&folder)?;
    let store = shards::folder(&root(&rollback.store, shard), source.index);
    let mut scratch = Scratch::start(&folder, &rollback.server).await?;
    let restored = scratch.restore(&store, source.target.clone(), true, session);
    let status = Box::pin(restored).await?;
    Ok((scratch, status))
}

/// Makes the server writable, and deletes the keys of the slots that other shards have now.
async fn remove_foreign(scratch: &Scratch, own: &SlotSet, session: &mut Session) -> Result<()> {
    let (mut server, mut scan) = (scratch.connect().await?, Scan::new());
    server.call(&["REPLICAOF", "NO", "ONE"]).await?;
    while let Some(keys) = scan.next(&mut server).await? {
        for key in keys.iter().filter(|key| !own.has_key(key)) {
            server.queue(&[b"DEL".as_slice(), key]);
        }
        server.replies().await?;
        let text = "dropping the keys that have moved to other shards";
        session.progress(text.to_owned()).await;
    }
    Ok(())
}

async fn add_own(from: &Scratch, to: &Scratch, own: &SlotSet, session: &mut Session) -> Result<()> {
    let mut copier = Copier::new(from.connect().await?, to.connect().await?).await?;
    let mut scan = Scan::new();
    while let Some(mut keys) = scan.next(&mut copier.scratch).await? {
        keys.retain(|key| own.has_key(key));
        let items = measure(&mut copier.scratch, 0, keys).await?;
        for batch in batches(&items) {
            copier.overwrite(batch).await?;
        }
        let text = "collecting the keys that were in other shards";
        session.progress(text.to_owned()).await;
    }
    // The rollback would delete a key that the scratch server lacks.
    ensure!(
        copier.too_large.is_empty(),
        "these keys exceed proto-max-bulk-len: {}. Raise it and client-query-buffer-limit",
        copier.too_large.join(", ")
    );
    Ok(())
}
