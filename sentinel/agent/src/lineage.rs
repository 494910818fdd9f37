//! Records the replication history of a server's data, and how the data is persisted, in a file in the data directory.
//!
//! A *stream* is the sequence of writes under one replication ID. A server loses its history when it exits: an AOF records no
//! replication ID, and an RDB file only the last one. When a group is recreated on retained volumes, only this file shows which
//! volume has the newest data. The operator reads it when it selects a master.
//!
//! For a server with an AOF, the file gains a new stream only when the AOF on disk has its data. After a full sync a replica
//! rewrites its AOF, and until then the disk has the earlier data. A server that was promoted just before it stopped may have left
//! only a snapshot whose stream the file does not list. That stream is then the newest.
//!
//! The file has the role, then `log` (AOF) or `snapshots`, then the streams, newest first. Pods that stop together pass the master
//! role among themselves, and an abandoned promotion leaves a stream that branches off the group's history. Offsets show that such
//! a stream has no writes:
//!
//! ```text
//! master log c=107 b:107 a:93 z      The data ends at offset 107 of c, which is all that it has of b: c added nothing.
//!                                    It has a up to 93. Nothing is known of z but that it is older.
//! ```
//!
//! An offset after `:` describes the server's memory. A snapshot may be older, and records its own offset. `/lineage` appends
//! `intact` and a list of run IDs if the data has every write of those processes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use duke_resp::info::field;

pub(crate) use self::keeper::EarlierSnapshot;
pub use self::keeper::Keeper;
use self::snapshot::{Position, SNAPSHOT, modified, position};

mod comparison;
mod intact;
mod keeper;
pub(crate) mod log;
mod runs;
pub(crate) mod snapshot;

/// The lineage file, in the data directory.
pub(crate) const NOTE: &str = "lineage";
/// The errors of a full disk.
const FULL: [io::ErrorKind; 2] = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded];
/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// How many replication IDs are kept. Each failover adds one.
const STREAMS_MAX: usize = 100;

/// The replication history of a server's data.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Lineage {
    /// Whether the server was the master of the newest stream, and therefore has all of its writes.
    pub(crate) is_master: bool,
    /// Whether the server has a complete AOF on disk.
    pub(crate) keeps_log: bool,
    /// The replication IDs, newest first.
    streams: Vec<String>,
    /// For each stream, an offset that the data has at least reached.
    reached: BTreeMap<String, u64>,
    /// Whether the data ends exactly at that offset of the newest stream, because the server stopped cleanly there.
    has_ended: bool,
}

impl Lineage {
    /// Reads the lineage file in a directory.
    pub(crate) fn read(folder: &Path) -> Option<Self> {
        Self::parse(&fs::read_to_string(folder.join(NOTE)).ok()?)
    }

    /// Writes the lineage file.
    ///
    /// A master's AOF is synced first. With `appendfsync everysec`, it can lack writes that other disks had confirmed for a second
    /// after the promotion, and this file makes the operator treat it as complete.
    fn write(&self, folder: &Path) -> io::Result<()> {
        if self.is_master && self.keeps_log {
            log::sync(folder)?;
        }
        store(&folder.join(NOTE), &self.text())
    }

    /// Parses `master` or `replica`, then `log` (AOF) or `snapshots`, then the streams.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let is_master = match words.next()? {
            "master" => true,
            "replica" => false,
            _ => return None,
        };
        let keeps_log = words.next()? == "log";
        let has_ended = words.clone().next()?.contains('=');
        let (mut streams, mut reached) = (Vec::new(), BTreeMap::new());
        for word in words {
            let (name, offset) = word.split_once([':', '=']).unwrap_or((word, ""));
            streams.push(name.to_owned());
            reached.extend(offset.parse().map(|offset| (name.to_owned(), offset)));
        }
        Some(Self {
            is_master,
            keeps_log,
            streams,
            reached,
            has_ended,
        })
    }

    fn text(&self) -> String {
        let role = if self.is_master { "master" } else { "replica" };
        let kept = if self.keeps_log { "log" } else { "snapshots" };
        let word = |(at, name): (usize, &String)| match self.reached.get(name) {
            Some(offset) if at == 0 && self.has_ended => format!("{name}={offset}"),
            Some(offset) => format!("{name}:{offset}"),
            None => name.clone(),
        };
        let streams: Vec<String> = self.streams.iter().enumerate().map(word).collect();
        format!("{role} {kept} {}", streams.join(" "))
    }

    /// Whether two lineages differ in more than their offsets, which change with every write.
    fn differs_from(&self, other: &Self) -> bool {
        let gist = |it: &Self| (it.is_master, it.keeps_log, it.has_ended);
        gist(self) != gist(other) || self.streams != other.streams
    }

    /// The lineage of the data in a directory: the file's content, corrected for an AOF or snapshot that is newer.
    fn find(folder: &Path) -> Option<Self> {
        let mut noted = Self::read(folder)?;
        noted.has_ended &= !is_logged_since(folder);
        let snapshot = folder.join(SNAPSHOT);
        let is_newer = modified(&snapshot) > modified(&folder.join(NOTE));
        let unnoted = |last: &Position| is_newer && !noted.streams.contains(&last.stream);
        Some(match position(&snapshot).filter(unnoted) {
            Some(last) => noted.continued_to(last),
            None => noted,
        })
    }

    /// This lineage, for data that may continue beyond the recorded offset.
    fn going_on(self) -> Self {
        Self {
            has_ended: false,
            ..self
        }
    }

    /// This lineage after a snapshot at this position, in the newest stream or in an unrecorded one.
    fn continued_to(mut self, Position { stream, offset }: Position) -> Self {
        if !self.streams.contains(&stream) {
            // Unless the data is at its last known offset, a full sync may have replaced it.
            let seen = self.streams.first().and_then(|last| self.reached.get(last));
            if seen != Some(&offset) {
                self.reached.clear();
            }
            self.streams.insert(0, stream.clone());
            self.is_master = false;
        }
        self.has_ended = false;
        self.reached.insert(stream, offset);
        self
    }

    /// This lineage after the server's final snapshot. Returns `None` if the snapshot is older than the lineage.
    fn ended_at(&self, last: Position) -> Option<Self> {
        let has_passed = |reached: &u64| *reached > last.offset;
        let is_older = match self.streams.iter().position(|name| *name == last.stream) {
            Some(0) => self.reached.get(&last.stream).is_some_and(has_passed),
            Some(_) => true,
            None => false,
        };
        (!is_older).then(|| Self {
            has_ended: true,
            ..self.clone().continued_to(last)
        })
    }

    /// The lineage to record after this reply to `INFO`.
    fn after(known: Option<&Self>, info: &str) -> Option<Self> {
        let without_log = |known: &Self| Self {
            keeps_log: false,
            reached: BTreeMap::new(),
            has_ended: false,
            ..known.clone()
        };
        if field(info, "master_sync_in_progress") == Some("1") {
            // The AOF holds the data from before the full sync until it has been rewritten.
            return known.map(without_log);
        }
        let Some(seen) = Look::read(info) else {
            return known.cloned();
        };
        let (stream, log) = (&seen.now.stream, seen.log);
        let before = seen.before.as_ref().map(|before| &before.stream);
        let mut streams = known.map(|known| known.streams.clone()).unwrap_or_default();
        let mut reached = known.map(|known| known.reached.clone()).unwrap_or_default();
        // Whether the new stream continues the newest recorded one, without a full sync.
        let goes_on = before.is_some() && before == streams.first();
        // Writes received before a promotion may not have reached the AOF yet.
        let was_master = known.is_some_and(|it| it.is_master) && streams.first() == Some(stream);
        let had_log = known.is_some_and(|known| known.keeps_log);
        let keeps_log = match log {
            Log::None => false,
            Log::Whole => true,
            Log::BeingWritten => had_log && (goes_on || streams.first() == Some(stream)),
        };
        match streams.iter().position(|one| one == stream) {
            // The server has loaded data that is older than the newest it once had.
            Some(at) => drop(streams.drain(..at)),
            // The disk lacks the synced data so far. A snapshot of it records its own replication ID.
            None if log == Log::BeingWritten && !goes_on => return known.map(without_log),
            None => {
                let before = before.filter(|before| !streams.contains(before));
                streams.splice(0..0, std::iter::once(stream).chain(before).cloned());
                streams.truncate(STREAMS_MAX);
                // After a full sync, the earlier offsets no longer describe the data.
                reached.retain(|_, _| goes_on);
            }
        }
        // An older stream cannot extend beyond the offset at which the data left it.
        let fork = seen.before.as_ref().unwrap_or(&seen.now).offset;
        reached.retain(|name, offset| streams.contains(name) && *offset <= fork);
        let positions = [seen.now].into_iter().chain(seen.before);
        reached.extend(positions.map(|it| (it.stream, it.offset)));
        reached.retain(|name, _| seen.counts_writes && streams.contains(name));
        Some(Self {
            is_master: seen.is_master && (was_master || !seen.postpones_log),
            keeps_log,
            streams,
            reached,
            has_ended: false,
        })
    }
}

/// Replaces a file atomically, unless the disk is full.
fn store(path: &Path, text: &str) -> io::Result<()> {
    let draft = path.with_extension("draft");
    let replace = || {
        let mut file = File::create(&draft)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&draft, path)
    };
    match replace() {
        Err(error) if FULL.contains(&error.kind()) => overwrite(path, text).or(Err(error)),
        result => result,
    }
}

/// Rewrites a file within the blocks that it has, which a full disk allows. This is not atomic, but an outdated lineage could make
/// older data pass for the newest.
fn overwrite(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::options().write(true).open(path)?;
    let (metadata, length) = (file.metadata()?, text.len() as u64);
    if length > metadata.blocks() * BLOCK_BYTES {
        return Err(io::ErrorKind::StorageFull.into());
    }
    // The padding keeps the end of a longer text from being read before the file is truncated.
    let width = usize::try_from(metadata.len()).map_err(io::Error::other)?;
    let mut bytes = text.as_bytes().to_vec();
    bytes.resize(width.max(bytes.len()), b' ');
    file.write_all(&bytes)?;
    file.set_len(length)?;
    file.sync_all()
}

/// Whether the AOF may have been written after the lineage file.
fn is_logged_since(folder: &Path) -> bool {
    let noted = modified(&folder.join(NOTE));
    !log::last_written(folder).is_ok_and(|logged| logged <= noted)
}

/// The state of a server's AOF.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Log {
    /// The AOF is off.
    None,
    /// The AOF on disk is complete.
    Whole,
    /// A rewrite is running, scheduled or has failed. If it is the first one, the AOF on disk is incomplete.
    BeingWritten,
}

/// The replication and persistence state from one reply to `INFO`.
#[derive(Debug, Eq, PartialEq)]
struct Look {
    is_master: bool,
    now: Position,
    /// The position at which the server left its previous stream.
    before: Option<Position>,
    /// Whether the offset advances with every write. It does not on a master without a backlog.
    counts_writes: bool,
    log: Log,
    /// Whether the server holds writes back from the AOF during an `fsync`, which `appendfsync everysec` does for up to two
    /// seconds.
    postpones_log: bool,
}

impl Look {
    /// Parses `INFO replication` and `INFO persistence`. Returns `None` while the server is loading, or is neither master nor in
    /// sync.
    fn read(info: &str) -> Option<Self> {
        let field = |name: &str| field(info, name);
        let is_set = |name: &str| field(name) == Some("1");
        let is_master = field("role")? == "master";
        let follows = field("master_link_status") == Some("up");
        if is_set("loading") || !(is_master || follows) {
            return None;
        }
        let is_name = |name: &&str| name.bytes().any(|byte| byte != b'0');
        // `second_repl_offset` is the first byte that the previous stream does not share.
        let position = |name: &str, offset: &str, beyond: u64| {
            Some(Position {
                stream: field(name).filter(is_name)?.to_owned(),
                offset: field(offset)?.parse::<u64>().ok()?.checked_sub(beyond)?,
            })
        };
        let writes_log = is_set("aof_rewrite_in_progress")
            || is_set("aof_rewrite_scheduled")
            || field("aof_last_bgrewrite_status") == Some("err");
        Some(Self {
            is_master,
            now: position("master_replid", "master_repl_offset", 0)?,
            before: position("master_replid2", "second_repl_offset", 1),
            counts_writes: field("repl_backlog_active") != Some("0"),
            log: match (is_set("aof_enabled"), writes_log) {
                (false, _) => Log::None,
                (true, false) => Log::Whole,
                (true, true) => Log::BeingWritten,
            },
            postpones_log: ["aof_pending_bio_fsync", "aof_buffer_length"]
                .iter()
                .all(|name| field(name).is_some_and(|count| count != "0")),
        })
    }
}

#[cfg(test)]
mod tests;
