//! Checks whether the data that a new Pipeline found on its volumes is as recent as the newest state in its store.
//!
//! If the store has or may have later writes, the Pipeline must back up to a fork, a separate folder in the store, so that its
//! backups do not replace newer ones.

use std::collections::BTreeSet;

use pipeline_mover_api::{Cause, Failure, backup::PVC_CREATED};

use crate::manifest::Manifests;
use crate::scanner::{Kind, Scanner};
use crate::segment::{self, OBJECT_BYTES_MAX, Run, distance};
use crate::sequence::{self, Sequence};
use crate::store::Store;

/// How many segments are searched for a write. The RDB file of an idle group falls behind the archive by heartbeats alone,
/// at one segment a minute.
const IDLE_SEGMENTS_MAX: usize = 200;

/// The replication IDs of the data.
pub(crate) fn ids(kept: &str) -> impl Iterator<Item = String> {
    let words = kept.split_whitespace();
    let ids = words.map(|word| word.split_once(':').map_or(word, |(id, _)| id));
    ids.filter(|id| *id != PVC_CREATED).map(str::to_owned)
}

/// Drops the IDs in `forked` that have no offset. Data in a fork continues those too, without having all their writes.
pub(crate) fn without_forked(kept: &str, forked: &BTreeSet<String>) -> String {
    let words = kept.split_whitespace().filter(|it| !forked.contains(*it));
    words.collect::<Vec<_>>().join(" ")
}

/// Whether the store has, or may have, writes that the data lacks. `kept` is in the form of
/// [`pipeline_mover_api::backup::Config::kept_data`]. A copied PVC counts as outdated, because its original may be in use.
pub(crate) async fn is_outdated(store: &Store, kept: &str) -> Result<bool, Failure> {
    let created = reach(kept, PVC_CREATED);
    let Some(backup) = Manifests::read(store).await?.backups().pop() else {
        return Ok(created.is_some());
    };
    if created.is_some_and(|it| it.cast_signed() >= backup.time.as_second()) {
        return Ok(true);
    }
    let tail = Sequence::open(store).await?.tail;
    let tail = tail.filter(|it| it.run.to.time >= backup.time || it.run.contains(&backup.position));
    let Some(tail) = tail else {
        return Ok(reach(kept, &backup.position.history) < Some(backup.position.offset));
    };
    match has_later_writes(store, kept, tail.number()).await {
        Err(failure) if failure.cause == Cause::ObjectDamaged => Ok(true),
        result => result,
    }
}

/// The offset up to which the data has a replication ID.
fn reach(kept: &str, history: &str) -> Option<u64> {
    let offset = |word: &str| match word.split_once(':') {
        Some((id, offset)) => offset.parse().ok().filter(|_| id == history),
        None => (word == history).then_some(u64::MAX),
    };
    kept.split_whitespace().filter_map(offset).max()
}

/// The offset up to which the data contains a run's writes.
fn shared(kept: &str, run: &Run) -> Option<u64> {
    let parent = run.parent.as_ref();
    let inherited = parent.and_then(|it| Some(reach(kept, &it.history)?.min(it.offset)));
    reach(kept, &run.history).max(inherited)
}

/// Reads the archive backwards from segment `last`, until it finds a write or the end of the data.
async fn has_later_writes(store: &Store, kept: &str, last: u64) -> Result<bool, Failure> {
    // The start of the later segment that was read in the previous iteration.
    let mut needed = 0;
    for number in (0..=last).rev().take(IDLE_SEGMENTS_MAX) {
        let key = sequence::key(number);
        let Some(object) = store.read(&key, OBJECT_BYTES_MAX).await? else {
            break;
        };
        let (header, data) = segment::decode(&key, &object)?;
        let shared = shared(kept, &header.run);
        let lacking = data.get(distance(header.start, shared.unwrap_or(0))..);
        if header.end < needed || has_writes(lacking.unwrap_or_default()) {
            break;
        }
        if shared >= Some(header.start) {
            return Ok(false);
        }
        // A run without a parent follows a restart or a gap, so it may have begun with other data.
        if number == header.run.first_segment && header.run.parent.is_none() {
            break;
        }
        needed = header.start;
    }
    Ok(true)
}

fn has_writes(mut stream: &[u8]) -> bool {
    let mut scanner = Scanner::default();
    loop {
        match scanner.advance(&mut stream) {
            Ok(Some(Kind::Heartbeat | Kind::Select)) => {}
            Ok(None) => return !scanner.is_at_boundary(),
            Ok(Some(_)) | Err(_) => return true,
        }
    }
}

#[cfg(test)]
mod tests {
    use pipeline_mover_api::Position;

    use super::*;
    use crate::manifest::{self, Manifest};
    use crate::scanner::tests::resp;
    use crate::segment::tests::{header, mark};
    use crate::timeline::tests::backup;

    /// Each of these commands is 14 bytes long.
    const WRITE: &str = "SAVE";
    const PING: &str = "PING";

    /// A store with a backup at `a:14` from second `backup_second`, and one segment a second for each command. A new
    /// replication ID continues the previous one.
    async fn store_with(backup_second: u64, segments: &[(&str, &str)]) -> Store {
        let (store, id) = (Store::in_memory(), |name: &str| name.repeat(40));
        let manifest = Manifest::of(backup(&id("a"), 14, backup_second));
        manifest::create(&store, &manifest).await.unwrap();
        let mut run = header(0, 14).run;
        for (number, (name, command)) in (0..).zip(segments) {
            let mut header = header(number, 14);
            if run.history != id(name) {
                run.parent = Some(Position {
                    history: std::mem::replace(&mut run.history, id(name)),
                    offset: header.start,
                });
                (run.first_segment, run.from) = (number, mark(number, header.start));
            }
            (run.last_segment, run.to) = (number, header.run.to);
            header.run = run.clone();
            let object = segment::encode(&header, &resp(command));
            store.create(&sequence::key(number), object).await.unwrap();
        }
        store
    }

    #[tokio::test]
    async fn data_is_outdated_unless_it_has_every_stored_write() {
        let idle = [("a", WRITE), ("a", WRITE), ("a", PING), ("b", PING)];
        let continued = [("a", WRITE), ("a", WRITE), ("b", WRITE), ("c", PING)];
        for (segments, kept, expected) in [
            (&[][..], "a:14", false),
            (&[], "a:13", true),
            (&[], "c:5 b a", false),
            (&[], "c:900", true),
            (&idle, "a:28", false),
            (&idle, "a:14", true),
            (&idle, "a:14 a:28", false),
            (&idle, "d:99 a", false),
            (&idle, "d:99", true),
            (&continued, "a", true),
            (&continued, "b:28 a", true),
            (&continued, "b:42 a", false),
        ] {
            let words = kept.split(' ').map(|it| it[..1].repeat(39) + it);
            let text = words.collect::<Vec<_>>().join(" ");
            let found = is_outdated(&store_with(1, segments).await, &text).await;
            assert_eq!(found, Ok(expected), "{kept} in {segments:?}");
        }
        assert_eq!(is_outdated(&Store::in_memory(), "a").await, Ok(false));
    }

    #[tokio::test]
    async fn a_backup_after_the_end_of_the_archive_counts() {
        let store = store_with(100, &[]).await;
        let mut old = header(0, 0);
        old.run.history = "b".repeat(40);
        let object = segment::encode(&old, b"");
        store.create(&sequence::key(0), object).await.unwrap();
        assert_eq!(is_outdated(&store, &"b".repeat(40)).await, Ok(true));
        assert_eq!(is_outdated(&store, &"a".repeat(40)).await, Ok(false));
    }
}
