//! From which streams of writes a server has its data, and how it keeps that, noted beside the data.
//!
//! A server forgets this with its process: a log of all writes names no stream, and a snapshot only the last one. Where a
//! group is made anew over the volumes of one that is gone, nothing else tells whose data is the newest. The operator asks
//! for it when it looks for a master.
//!
//! The note never says more than the disk has. A replica that was given a copy writes its log anew, and until that is done
//! the disk has what was there before. A server that became master in its last moment may have left no more than a snapshot
//! that names a stream of which the note knows nothing: that one is the newest.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use duke_http::{Page, StatusCode};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tracing::{info, warn};

use self::snapshot::{SNAPSHOT, stream};
use crate::link::field;
use crate::link::kept::KeptLink;
use crate::monitor::Monitor;
use crate::settings::Settings;

pub(crate) mod snapshot;

/// From one look at the server to the next while its role stays as it is.
const PERIOD: Duration = Duration::from_secs(5);
/// The file beside the data.
const NOTE: &str = "lineage";
/// How many streams are remembered: each failover begins one.
const STREAMS_MAX: usize = 100;

/// Where a server's data comes from.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Lineage {
    /// Whether the server was master of the newest stream, and so has all that was ever written there.
    is_master: bool,
    /// Whether it keeps a log of all writes that is whole on its disk.
    pub(crate) keeps_log: bool,
    /// The names of the streams, the newest first.
    streams: Vec<String>,
}

impl Lineage {
    /// What stands in a folder.
    pub(crate) fn read(folder: &Path) -> Option<Self> {
        Self::parse(&fs::read_to_string(folder.join(NOTE)).ok()?)
    }

    /// Reads `master` or `replica`, `log` or `snapshots`, and the streams.
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split_whitespace();
        let is_master = match words.next()? {
            "master" => true,
            "replica" => false,
            _ => return None,
        };
        let keeps_log = words.next()? == "log";
        let streams: Vec<String> = words.map(str::to_owned).collect();
        (!streams.is_empty()).then_some(Self {
            is_master,
            keeps_log,
            streams,
        })
    }

    fn text(&self) -> String {
        let role = if self.is_master { "master" } else { "replica" };
        let kept = if self.keeps_log { "log" } else { "snapshots" };
        format!("{role} {kept} {}", self.streams.join(" "))
    }

    /// What a folder says of the data in it.
    fn find(folder: &Path) -> Option<Self> {
        let noted = Self::read(folder)?;
        let (path, snapshot) = (folder.join(NOTE), folder.join(SNAPSHOT));
        let written = |path: &Path| fs::metadata(path).and_then(|file| file.modified()).ok();
        let is_newer = written(&snapshot) > written(&path);
        match stream(&snapshot).filter(|last| is_newer && !noted.streams.contains(last)) {
            Some(last) => Some(Self {
                is_master: false,
                keeps_log: noted.keeps_log,
                streams: [vec![last], noted.streams].concat(),
            }),
            None => Some(noted),
        }
    }

    /// What is to be noted when a server says this in `INFO`; the same if that is nothing new.
    fn after(known: Option<&Self>, info: &str) -> Option<Self> {
        let without_log = |known: &Self| Self {
            keeps_log: false,
            ..known.clone()
        };
        if field(info, "master_sync_in_progress") == Some("1") {
            // Its log is that of what it had before the copy, until it is written anew.
            return known.map(without_log);
        }
        let Some(seen) = Look::read(info) else {
            return known.cloned();
        };
        let Look {
            is_master,
            stream,
            before,
            log,
        } = seen;
        let mut streams = known.map(|known| known.streams.clone()).unwrap_or_default();
        // It was given nothing but what came after that.
        let goes_on = before.is_some() && before.as_ref() == streams.first();
        let had_log = known.is_some_and(|known| known.keeps_log);
        let keeps_log = match log {
            Log::None => false,
            Log::Whole => true,
            Log::BeingWritten => had_log && (goes_on || streams.first() == Some(&stream)),
        };
        match streams.iter().position(|one| *one == stream) {
            // It has read data that is older than the newest it ever had.
            Some(at) => drop(streams.drain(..at)),
            // A snapshot of the copy says itself where it is from.
            None if log == Log::BeingWritten && !goes_on => return known.map(without_log),
            None => {
                let before = before.filter(|before| !streams.contains(before));
                streams.splice(0..0, std::iter::once(stream).chain(before));
                streams.truncate(STREAMS_MAX);
            }
        }
        Some(Self {
            is_master,
            keeps_log,
            streams,
        })
    }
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
    stream: String,
    /// The stream that this one goes on from.
    before: Option<String>,
    log: Log,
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
        let writes_log = is_set("aof_rewrite_in_progress")
            || is_set("aof_rewrite_scheduled")
            || field("aof_last_bgrewrite_status") == Some("err");
        Some(Self {
            is_master,
            stream: field("master_replid").filter(is_name)?.to_owned(),
            before: field("master_replid2").filter(is_name).map(str::to_owned),
            log: match (is_set("aof_enabled"), writes_log) {
                (false, _) => Log::None,
                (true, false) => Log::Whole,
                (true, true) => Log::BeingWritten,
            },
        })
    }
}

/// Keeps the note.
#[derive(Debug)]
pub struct Keeper {
    folder: PathBuf,
    link: KeptLink,
    /// Whether the note was looked for.
    has_looked: AtomicBool,
    known: Mutex<Option<Lineage>>,
    /// Why nothing could be noted last: the same is told once.
    trouble: Mutex<String>,
}

impl Keeper {
    /// For the server of these settings; none if nobody said where its data is.
    #[must_use]
    pub fn new(settings: &Settings) -> Option<Self> {
        Some(Self {
            folder: settings.data.clone()?,
            link: KeptLink::new(settings.server.clone(), settings.users.clone()),
            has_looked: AtomicBool::new(false),
            known: Mutex::default(),
            trouble: Mutex::default(),
        })
    }

    /// Looks at the server whenever its role changes, and now and then.
    pub async fn run(&self, monitor: &Monitor) -> ! {
        let folder = self.folder.clone();
        let found = spawn_blocking(move || Lineage::find(&folder)).await;
        *self.known() = found.ok().flatten();
        self.has_looked.store(true, Ordering::Release);
        loop {
            let role = monitor.knowledge().role();
            self.look_and_note().await;
            let changed = monitor.wait_until(|knowledge| knowledge.role() != role);
            // If it does not change it is looked at all the same.
            drop(timeout(PERIOD, changed).await);
        }
    }

    /// Notes what has changed since the last look.
    pub(crate) async fn look_and_note(&self) {
        if let Some(lineage) = self.look().await {
            self.note(lineage).await;
        }
    }

    /// What the operator is told.
    #[must_use]
    pub fn page(&self) -> Page {
        match &*self.known() {
            Some(lineage) => Page::line(StatusCode::OK, &lineage.text()),
            None if self.has_looked.load(Ordering::Acquire) => Page::missing(),
            None => Page::line(
                StatusCode::SERVICE_UNAVAILABLE,
                "the note has yet to be read",
            ),
        }
    }

    /// What there is to be noted, if that is something new.
    async fn look(&self) -> Option<Lineage> {
        let mut info = String::new();
        for section in ["replication", "persistence"] {
            let reply = self.link.order(&["INFO", section]).await.ok()?;
            info.push_str(&String::from_utf8_lossy(reply.as_text()?));
        }
        let known = self.known().clone();
        let next = Lineage::after(known.as_ref(), &info);
        next.filter(|next| Some(next) != known.as_ref())
    }

    async fn note(&self, lineage: Lineage) {
        let (path, text) = (self.folder.join(NOTE), lineage.text());
        // The disk may hang, and nobody else is to wait for it.
        let written = spawn_blocking(move || write(&path, &text)).await;
        match written.unwrap_or_else(|error| Err(io::Error::other(error))) {
            Ok(()) => {
                info!(lineage = lineage.text(), "noted where the data is from");
                *self.known() = Some(lineage);
                self.is_news(String::new());
            }
            Err(error) if self.is_news(error.to_string()) => {
                let folder = self.folder.display();
                warn!(%error, %folder, "cannot note where the data is from");
            }
            Err(_) => {}
        }
    }

    /// Whether this is another trouble than the last one.
    fn is_news(&self, trouble: String) -> bool {
        let mut known = self.trouble.lock().unwrap_or_else(PoisonError::into_inner);
        let is_other = *known != trouble;
        *known = trouble;
        is_other
    }

    fn known(&self) -> MutexGuard<'_, Option<Lineage>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Writes a file that is whole whenever it is there.
fn write(path: &Path, text: &str) -> io::Result<()> {
    let draft = path.with_extension("draft");
    let mut file = File::create(&draft)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(draft, path)
}

#[cfg(test)]
mod tests {
    use std::env;

    use super::*;

    fn lineage(text: &str) -> Lineage {
        Lineage::parse(text).unwrap()
    }

    fn info(role: &str, stream: &str, before: &str) -> String {
        format!("role:{role}\r\nmaster_replid:{stream}\r\nmaster_replid2:{before}\r\n")
    }

    fn after(known: &str, info: &str) -> String {
        let known = Lineage::parse(known);
        let next = Lineage::after(known.as_ref(), info);
        next.map_or_else(String::new, |next| next.text())
    }

    #[test]
    fn a_stream_is_noted_when_the_disk_has_what_the_server_has() {
        let writes = "aof_enabled:1\r\naof_rewrite_in_progress:1\r\n";
        let replica = |rest: &str| format!("{}{rest}", info("slave", "b", "0"));
        for (known, info, expected) in [
            ("", info("master", "a", "000"), "master snapshots a"),
            (
                "replica snapshots a",
                info("master", "b", "a"),
                "master snapshots b a",
            ),
            (
                "replica snapshots a",
                info("master", "c", "b"),
                "master snapshots c b a",
            ),
            (
                "master snapshots a",
                replica("master_link_status:up\r\n"),
                "replica snapshots b a",
            ),
            (
                "master snapshots a",
                replica("master_link_status:down\r\n"),
                "master snapshots a",
            ),
            (
                "master log a",
                replica(&format!("master_link_status:up\r\n{writes}")),
                "master snapshots a",
            ),
            (
                "master log b a",
                replica(&format!("master_link_status:up\r\n{writes}")),
                "replica log b a",
            ),
            // It was promoted in the middle of an ordinary rewrite.
            (
                "replica log a",
                format!("{}{writes}", info("master", "b", "a")),
                "master log b a",
            ),
            (
                "replica snapshots a",
                format!("{}{writes}", info("master", "b", "a")),
                "master snapshots b a",
            ),
            (
                "replica log a",
                replica("master_link_status:down\r\nmaster_sync_in_progress:1\r\n"),
                "replica snapshots a",
            ),
            (
                "master snapshots c b a",
                info("master", "b", "a"),
                "master snapshots b a",
            ),
            (
                "master snapshots a",
                "loading:1\r\n".to_owned(),
                "master snapshots a",
            ),
        ] {
            assert_eq!(after(known, &info), expected, "{known}: {info}");
        }
    }

    #[tokio::test]
    async fn a_folder_that_cannot_be_written_is_told_once() {
        let nowhere = PathBuf::from("/nowhere");
        let keeper = Keeper {
            link: KeptLink::new(
                crate::settings::Server::Socket(nowhere.clone()),
                nowhere.clone(),
            ),
            folder: nowhere,
            has_looked: AtomicBool::new(false),
            known: Mutex::default(),
            trouble: Mutex::default(),
        };
        keeper.note(lineage("master log a")).await;
        let told = keeper.trouble.lock().unwrap().clone();
        assert!(!told.is_empty() && !keeper.is_news(told));
        assert_eq!(*keeper.known(), None);
    }

    #[test]
    fn a_snapshot_of_a_stream_that_nobody_noted_is_the_newest() {
        let folder = env::temp_dir().join(format!("duke-agent-lineage-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        assert_eq!(Lineage::find(&folder), None);
        write(&folder.join(NOTE), "master snapshots a").unwrap();
        assert_eq!(Lineage::find(&folder), Some(lineage("master snapshots a")));
        let name = "b".repeat(40);
        let head = [b"REDIS0010\xfa\x07repl-id\x28", name.as_bytes(), b"\xfa"].concat();
        let note = fs::metadata(folder.join(NOTE)).unwrap().modified().unwrap();
        for (seconds, expected) in [
            (1, format!("replica snapshots {name} a")),
            (0, "master snapshots a".to_owned()),
        ] {
            fs::write(folder.join(SNAPSHOT), &head).unwrap();
            let file = File::options()
                .write(true)
                .open(folder.join(SNAPSHOT))
                .unwrap();
            file.set_modified(note + Duration::from_secs(seconds))
                .unwrap();
            assert_eq!(Lineage::find(&folder), Some(lineage(&expected)));
        }
        fs::remove_dir_all(&folder).unwrap();
    }
}
