//! Persists Duke's election state in one file, which is always written as a whole.
//!
//! This module decides when a state is durable, and does not interpret it. Writes run outside the event loop, so a slow disk delays
//! only what depends on them. A crash at any moment leaves the old or the new state, both in a sentinel.conf that users also edit
//! (`rewrite`) and in the private file of managed mode (`mirror`). The exception is a state in managed mode that the Duke could
//! recover from its peers. It counts as durable once it is in the page cache, and the file is discarded if the machine stops before
//! it is synced (`boot`).
//!
//! A Duke that forgot a vote could vote twice, so a private file with no intact copy of the state is a fatal error and is not
//! treated as an empty state. A sentinel.conf has no checksum that would show such damage.

mod boot;
mod instance;
mod mirror;
mod rewrite;
mod sealed;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use duke_core::sentinel_conf;
use thiserror::Error;
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, timeout};
use tracing::{error, info, warn};

pub(crate) use self::boot::BootMarker;
pub(crate) use self::instance::Instance;
pub(crate) use self::rewrite::{Rewriter, recover};
use self::sealed::SealedFile;

/// The initial and the maximum delay after a failed write.
const RETRY_PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));
/// How long the writer must be idle before it frees replaced files.
const LULL: Duration = Duration::from_millis(200);
/// A write that takes this long is logged, because votes, and therefore failovers, wait for it.
const SLOW: Duration = Duration::from_millis(500);

/// Why the state file cannot be used.
#[derive(Debug, Error)]
pub enum StoreError {
    /// The file was truncated, or modified by another program.
    #[error(
        "the state file {} is damaged ({reason}); starting without it could repeat a vote. Restore the file, or \
         move it away to start as a new Duke that recovers its state from the others",
        path.display()
    )]
    Damaged {
        /// The state file.
        path: PathBuf,
        /// The kind of damage.
        reason: &'static str,
    },
    /// The state file's directory does not exist.
    #[error(
        "the folder {} of the state file does not exist; create it, or name another file with \
         `duke state`",
        path.display()
    )]
    NoFolder {
        /// The folder.
        path: PathBuf,
    },
    /// The file exists, but cannot be read or synced.
    #[error("cannot read or sync the state file {}", path.display())]
    Unreadable {
        /// The state file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
}

/// Reads the last durable state at `path`. Returns `None` if the file does not exist.
///
/// # Errors
///
/// The directory does not exist, or the file has no intact copy of a state or cannot be read or synced.
pub fn load(path: &Path) -> Result<Option<String>, StoreError> {
    let folder = folder(path);
    if !folder.is_dir() {
        return Err(StoreError::NoFolder {
            path: folder.to_owned(),
        });
    }
    match read_flushed(path) {
        Ok(bytes) => mirror::read(&bytes)
            .map(Some)
            .map_err(|reason| StoreError::Damaged {
                path: path.to_owned(),
                reason,
            }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(StoreError::Unreadable {
            path: path.to_owned(),
            source,
        }),
    }
}

/// Reads a file and syncs it. The previous process may have been killed between its write and its sync, and a vote that is read
/// here is repeated to peers without another write.
fn read_flushed(path: &Path) -> io::Result<Vec<u8>> {
    let bytes = fs::read(path)?;
    File::open(path)?.sync_all()?;
    File::open(folder(path))?.sync_all()?;
    Ok(bytes)
}

/// The outcome of writing a state.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Written {
    /// Everything up to this sequence is durable.
    Durable(u64),
    /// This sequence could not be written, and will be retried.
    Failed(u64),
}

/// The format of the state file.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Form {
    /// Plain text, in a file that users also edit.
    Plain,
    /// Two copies, each with a checksum that detects damage.
    Sealed,
}

/// The only writer of the state file.
///
/// A newer state replaces an older one whose write has not begun. Acknowledging a sequence therefore covers all earlier ones.
#[derive(Debug)]
pub(crate) struct Store {
    wanted: watch::Sender<Option<Save>>,
    instance: Instance,
}

#[derive(Clone, Debug)]
struct Save {
    sequence: u64,
    text: String,
    needs_sync: bool,
}

impl Store {
    /// Starts the writer, which labels every state with `instance` and reports each outcome to `written`. The task syncs the file and
    /// ends once the store is dropped.
    pub(crate) fn start(
        path: PathBuf,
        form: Form,
        instance: Instance,
        written: mpsc::UnboundedSender<Written>,
    ) -> (Self, JoinHandle<()>) {
        let (wanted, receiver) = watch::channel(None);
        let writer = tokio::spawn(async move {
            if let Target::Sealed(file) = run(path, form, receiver, written).await
                && let Ok(Err(error)) = spawn_blocking(|| file.close()).await
            {
                warn!(%error, "could not sync the state file; it will be ignored after a reboot");
            }
        });
        (Self { wanted, instance }, writer)
    }

    /// Asks for `text` to be stored, and returns at once. A state that `needs_sync` must also survive a power loss.
    pub(crate) fn write(&self, sequence: u64, text: String, needs_sync: bool) {
        self.wanted.send_replace(Some(Save {
            sequence,
            text: self.instance.label(text),
            needs_sync,
        }));
    }
}

/// The file, with what the writer remembers from its last write.
enum Target {
    Plain(Rewriter),
    Sealed(SealedFile),
}

impl Target {
    fn new(path: &Path, form: Form) -> Self {
        match form {
            Form::Plain => Self::Plain(Rewriter::new(path)),
            Form::Sealed => Self::Sealed(SealedFile::new(path)),
        }
    }

    /// Returns when the state is durable.
    fn write(&mut self, save: &Save) -> io::Result<()> {
        match self {
            Self::Plain(rewriter) => rewriter.write(&sentinel_conf::encode(&save.text)),
            Self::Sealed(file) => file.write(&save.text, save.needs_sync),
        }
    }

    /// Frees the disk space of replaced files in the background.
    fn tidy(&mut self) {
        if let Self::Plain(rewriter) = self {
            let replaced = rewriter.take_replaced();
            drop(spawn_blocking(move || drop(replaced)));
        }
    }
}

async fn run(
    path: PathBuf,
    form: Form,
    mut wanted: watch::Receiver<Option<Save>>,
    outcomes: mpsc::UnboundedSender<Written>,
) -> Target {
    let mut pause = None;
    let mut target = Target::new(&path, form);
    // Start the blocking thread now, before a process limit can prevent that.
    drop(spawn_blocking(|| ()).await);
    loop {
        // After a failure a newer state is tried at once, the same one after a pause.
        let changed = match timeout(pause.unwrap_or(LULL), wanted.changed()).await {
            Ok(changed) => changed,
            Err(_) if pause.is_some() => Ok(()),
            Err(_) => {
                target.tidy();
                wanted.changed().await
            }
        };
        if changed.is_err() {
            return target;
        }
        let Some(save) = wanted.borrow_and_update().clone() else {
            continue;
        };
        let (sequence, begun) = (save.sequence, Instant::now());
        let written;
        (written, target) = spawn_blocking(move || (target.write(&save), target))
            .await
            .unwrap_or_else(|panicked| (Err(io::Error::other(panicked)), Target::new(&path, form)));
        if begun.elapsed() >= SLOW {
            let millis = begun.elapsed().as_millis();
            warn!(path = %path.display(), %millis, "the disk is slow; elections wait for it");
        }
        match written {
            Ok(()) => {
                if pause.take().is_some() {
                    info!(path = %path.display(), "wrote the state file again");
                }
                if outcomes.send(Written::Durable(sequence)).is_err() {
                    return target;
                }
            }
            Err(error) => {
                let (first, most) = RETRY_PAUSE;
                pause = Some(pause.map_or(first, |pause| most.min(pause * 2)));
                if outcomes.send(Written::Failed(sequence)).is_err() {
                    return target;
                }
                error!(
                    path = %path.display(),
                    %error,
                    "could not write the state file; nothing that depends on it is answered"
                );
            }
        }
    }
}

fn folder(path: &Path) -> &Path {
    match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    }
}

/// The CRC-32 of gzip. A bitwise loop is fast enough for a state of a few kilobytes.
fn checksum(bytes: &[u8]) -> u32 {
    !bytes.iter().fold(u32::MAX, |sum, byte| {
        (0..8).fold(sum ^ u32::from(*byte), |sum, _| {
            if sum & 1 == 1 {
                sum >> 1 ^ 0xedb8_8320
            } else {
                sum >> 1
            }
        })
    })
}

#[cfg(test)]
mod tests {
    use super::mirror::Mirror;
    use super::*;

    pub(super) struct Folder(PathBuf);

    impl Folder {
        pub(super) fn new(name: &str) -> Self {
            let path =
                std::env::temp_dir().join(format!("duke-store-{name}-{}", std::process::id()));
            fs::create_dir_all(&path).unwrap();
            Self(path)
        }

        pub(super) fn state(&self) -> PathBuf {
            self.0.join("duke.state")
        }
    }

    impl Drop for Folder {
        fn drop(&mut self) {
            fs::remove_dir_all(&self.0).unwrap();
        }
    }

    #[test]
    fn the_checksum_is_the_known_one() {
        assert_eq!(checksum(b"123456789"), 0xcbf4_3926);
    }

    #[test]
    fn what_was_written_is_read_back() {
        let folder = Folder::new("written");
        assert_eq!(load(&folder.state()).unwrap(), None);
        let write = |text: &str| Mirror::write(None, &folder.state(), text).unwrap();
        write("sentinel myid a\nsentinel current-epoch 3");
        write("sentinel current-epoch 4\n");
        assert_eq!(
            load(&folder.state()).unwrap().unwrap(),
            "sentinel current-epoch 4\n"
        );
    }

    #[test]
    fn a_file_cut_anywhere_or_changed_is_refused() {
        let folder = Folder::new("cut");
        Mirror::write(None, &folder.state(), "sentinel current-epoch 12\n").unwrap();
        let whole = fs::read_to_string(folder.state()).unwrap();
        for end in 0..whole.len() {
            assert!(mirror::read(&whole.as_bytes()[..end]).is_err(), "{end}");
        }
        fs::write(folder.state(), whole.replace("12", "13")).unwrap();
        let text = load(&folder.state()).unwrap_err().to_string();
        assert!(
            text.contains("checksum") && text.contains("move it away"),
            "{text}"
        );
    }

    #[test]
    fn a_missing_folder_is_named() {
        let text = load(Path::new("/nonexistent/duke.state"))
            .unwrap_err()
            .to_string();
        assert!(text.contains("/nonexistent"), "{text}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_replaced_file_is_closed_once_nothing_is_written() {
        let folder = Folder::new("lull");
        let open = || {
            let all = fs::read_dir("/proc/self/fd").unwrap().flatten();
            let paths = all.filter_map(|entry| fs::read_link(entry.path()).ok());
            paths.filter(|path| path.starts_with(&folder.0)).count()
        };
        fs::write(folder.state(), "a\n").unwrap();
        let (sender, mut durable) = mpsc::unbounded_channel();
        let (store, _writer) =
            Store::start(folder.state(), Form::Plain, Instance::default(), sender);
        store.write(1, "b\n".into(), true);
        assert_eq!(durable.recv().await, Some(Written::Durable(1)));
        assert_eq!(open(), 1);
        tokio::time::sleep(2 * LULL).await;
        assert_eq!(open(), 0);
    }

    #[tokio::test]
    async fn a_failing_disk_is_retried_and_never_acknowledged() {
        let folder = Folder::new("failing");
        let inner = folder.0.join("inner");
        let (sender, mut durable) = mpsc::unbounded_channel();
        let (store, _writer) = Store::start(
            inner.join("duke.state"),
            Form::Sealed,
            Instance::default(),
            sender,
        );
        store.write(1, "a\n".into(), true);
        assert_eq!(durable.recv().await, Some(Written::Failed(1)));
        assert_eq!(
            durable.recv().await,
            Some(Written::Failed(1)),
            "tried again"
        );
        store.write(2, "b\n".into(), true);
        fs::create_dir(&inner).unwrap();
        let end = loop {
            match durable.recv().await.unwrap() {
                Written::Failed(_) => {}
                end @ Written::Durable(_) => break end,
            }
        };
        assert_eq!(end, Written::Durable(2));
        assert_eq!(load(&inner.join("duke.state")).unwrap().unwrap(), "b\n");
    }
}
