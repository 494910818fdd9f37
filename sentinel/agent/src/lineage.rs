//! From which streams of writes a server has its data, and how it keeps that, noted beside the data.
//!
//! A server forgets this with its process: a log of all writes names no stream, and a snapshot only the last one. Where a
//! group is made anew over the volumes of one that is gone, nothing else tells whose data is the newest. The operator asks
//! for it when it looks for a master.
//!
//! The note names no stream of which the disk's log has nothing. A replica that was given a copy writes its log anew, and until
//! that is done the disk has what was there before. A server that became master in its last moment may have left no more than a
//! snapshot that names a stream of which the note knows nothing: that one is the newest.
//!
//! Pods that stop together hand the master's role on among themselves, and a promotion that comes to nothing leaves a stream
//! beside the one that the group went on with. Offsets show that nothing was written there:
//!
//! ```text
//! master log c=107 b:107 a:93 z      The data ends at offset 107 of c, which is all that it has of b: c added nothing.
//!                                    It has a up to 93. Nothing is known of z but that it is older.
//! ```
//!
//! Offsets behind a `:` are those of the server's memory: a snapshot may be older, and says so itself. The operator is told
//! `intact` and run ids behind the note if the data has all that these processes had.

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

/// The file beside the data.
pub(crate) const NOTE: &str = "lineage";
/// The errors of a full disk.
const FULL: [io::ErrorKind; 2] = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded];
/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// How many streams are remembered: each failover begins one.
const STREAMS_MAX: usize = 100;

/// Where a server's data comes from.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Lineage {
    /// Whether the server was master of the newest stream, and so has all that was ever written there.
    pub(crate) is_master: bool,
    /// Whether it keeps a log of all writes that is whole on its disk.
    pub(crate) keeps_log: bool,
    /// The names of the streams, the newest first.
    streams: Vec<String>,
    /// Up to which offset the data has these streams, at least.
    reached: BTreeMap<String, u64>,
    /// Whether the data ends at that offset of the newest stream: its server was stopped there, in good order.
    has_ended: bool,
}

impl Lineage {
    /// What stands in a folder.
    pub(crate) fn read(folder: &Path) -> Option<Self> {
        Self::parse(&fs::read_to_string(folder.join(NOTE)).ok()?)
    }

    /// Writes it into a folder, as a file that is whole whenever it is there.
    ///
    /// A master's log goes first. With `appendfsync everysec` it may lack, for a second after its promotion, what other disks had
    /// confirmed; and the operator takes it for complete by this note.
    fn write(&self, folder: &Path) -> io::Result<()> {
        if self.is_master && self.keeps_log {
            log::sync(folder)?;
        }
        store(&folder.join(NOTE), &self.text())
    }

    /// Reads `master` or `replica`, `log` or `snapshots`, and the streams.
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

    /// Whether it says more than another note, apart from offsets: those change with every write.
    fn differs_from(&self, other: &Self) -> bool {
        let gist = |it: &Self| (it.is_master, it.keeps_log, it.has_ended);
        gist(self) != gist(other) || self.streams != other.streams
    }

    /// What a folder says of the data in it.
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

    /// The same of data that may go on behind the offset that is noted.
    fn going_on(self) -> Self {
        Self {
            has_ended: false,
            ..self
        }
    }

    /// The same after the server has saved a snapshot at this position, in the newest stream or in one that is not noted.
    fn continued_to(mut self, Position { stream, offset }: Position) -> Self {
        if !self.streams.contains(&stream) {
            // Unless it is where it was seen last, a copy may have replaced what it had.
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

    /// The same after the server has saved this snapshot as the last thing that it did; nothing if that is older than the note.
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

    /// What is to be noted when a server says this in `INFO`; the same if that is nothing new.
    fn after(known: Option<&Self>, info: &str) -> Option<Self> {
        let without_log = |known: &Self| Self {
            keeps_log: false,
            reached: BTreeMap::new(),
            has_ended: false,
            ..known.clone()
        };
        if field(info, "master_sync_in_progress") == Some("1") {
            // Its log is that of what it had before the copy, until it is written anew.
            return known.map(without_log);
        }
        let Some(seen) = Look::read(info) else {
            return known.cloned();
        };
        let (stream, log) = (&seen.now.stream, seen.log);
        let before = seen.before.as_ref().map(|before| &before.stream);
        let mut streams = known.map(|known| known.streams.clone()).unwrap_or_default();
        let mut reached = known.map(|known| known.reached.clone()).unwrap_or_default();
        // It was given nothing but what came after that.
        let goes_on = before.is_some() && before == streams.first();
        // What it got before its promotion may not have reached the log's files yet.
        let was_master = known.is_some_and(|it| it.is_master) && streams.first() == Some(stream);
        let had_log = known.is_some_and(|known| known.keeps_log);
        let keeps_log = match log {
            Log::None => false,
            Log::Whole => true,
            Log::BeingWritten => had_log && (goes_on || streams.first() == Some(stream)),
        };
        match streams.iter().position(|one| one == stream) {
            // It has read data that is older than the newest it ever had.
            Some(at) => drop(streams.drain(..at)),
            // A snapshot of the copy says itself where it is from.
            None if log == Log::BeingWritten && !goes_on => return known.map(without_log),
            None => {
                let before = before.filter(|before| !streams.contains(before));
                streams.splice(0..0, std::iter::once(stream).chain(before).cloned());
                streams.truncate(STREAMS_MAX);
                // A copy has replaced whatever it had.
                reached.retain(|_, _| goes_on);
            }
        }
        // An older stream cannot go further than where the data went on from it.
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

/// Whether the log in a folder may have been written to after the note.
fn is_logged_since(folder: &Path) -> bool {
    let noted = modified(&folder.join(NOTE));
    !log::last_written(folder).is_ok_and(|logged| logged <= noted)
}

/// A server's log of all writes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Log {
    /// It keeps none.
    None,
    /// Its disk has all of it.
    Whole,
    /// It is written anew, or could not be: if it is the first one, the disk has not all of it.
    BeingWritten,
}

/// What a server says of itself.
#[derive(Debug, Eq, PartialEq)]
struct Look {
    is_master: bool,
    now: Position,
    /// Where it left the stream that this one goes on from.
    before: Option<Position>,
    /// Whether its offset moves with every write: that of a master which keeps no backlog does not.
    counts_writes: bool,
    log: Log,
    /// Whether it keeps writes from its log while an `fsync` is under way, as with `appendfsync everysec` for up to two seconds.
    postpones_log: bool,
}

impl Look {
    /// Reads `INFO replication` and `INFO persistence`; nothing while it is neither master nor in sync with one.
    fn read(info: &str) -> Option<Self> {
        let field = |name: &str| field(info, name);
        let is_set = |name: &str| field(name) == Some("1");
        let is_master = field("role")? == "master";
        let follows = field("master_link_status") == Some("up");
        if is_set("loading") || !(is_master || follows) {
            return None;
        }
        let is_name = |name: &&str| name.bytes().any(|byte| byte != b'0');
        // The second offset is that of the first byte which the stream before does not share.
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
