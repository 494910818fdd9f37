//! Sets up logging so that it cannot block the event loop.
//!
//! Standard output gets plain lines on a terminal, and JSON otherwise. A `logfile` gets plain lines, and is reopened after
//! rotation. A separate thread writes the log, so a stalled reader or disk delays nothing else. Its queue is bounded, and excess
//! lines are dropped and counted.

use std::fs::{self, File};
use std::io::{self, IsTerminal as _, Write, stdout};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use duke_core::LogLevel;
use tracing_subscriber::filter::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{Layer, Registry, fmt, reload};

/// The maximum number of queued lines.
const LINES_MAX: usize = 8192;
/// How long lines are batched. The log collector then wakes once after a failover, instead of at each of its steps.
const GATHERING: Duration = Duration::from_millis(20);
/// How long the process waits for the last lines when it exits.
const END_PATIENCE: Duration = Duration::from_secs(1);

static LEVEL: OnceLock<reload::Handle<EnvFilter, Registry>> = OnceLock::new();
static QUEUE: OnceLock<Queue> = OnceLock::new();

fn filter(level: Option<LogLevel>) -> EnvFilter {
    let word = match level {
        Some(LogLevel::Debug) => "debug",
        None | Some(LogLevel::Verbose | LogLevel::Notice) => "info",
        Some(LogLevel::Warning) => "warn",
        Some(LogLevel::Nothing) => "off",
    };
    // The environment variable overrides the configured level.
    EnvFilter::try_from_env("DUKE_LOG").unwrap_or_else(|_| EnvFilter::new(word))
}

/// Starts logging to `file`, or to standard output if there is none.
pub(crate) fn start(file: Option<LogFile>, level: Option<LogLevel>) {
    let (filter, handle) = reload::Layer::new(filter(level));
    let (is_file, for_people) = (file.is_some(), stdout().is_terminal());
    let queue = match file {
        Some(file) => Queue::start(file, Duration::ZERO),
        None if is_collected() => Queue::start(stdout(), GATHERING),
        None => Queue::start(stdout(), Duration::ZERO),
    };
    // If the thread cannot be started, Duke runs without a log.
    let Ok(queue) = queue else {
        return;
    };
    let lines: Box<dyn Layer<_> + Send + Sync> = if is_file {
        fmt::layer()
            .with_ansi(false)
            .with_writer(queue.clone())
            .boxed()
    } else if for_people {
        fmt::layer().with_writer(queue.clone()).boxed()
    } else {
        fmt::layer()
            .with_writer(queue.clone())
            .json()
            .flatten_event(true)
            .boxed()
    };
    let begun = tracing_subscriber::registry()
        .with(filter)
        .with(lines)
        .try_init();
    // Only tests start twice in one process; the first logger stays.
    if begun.is_ok() {
        drop(LEVEL.set(handle));
        drop(QUEUE.set(queue));
        let report = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            finish();
            report(panic);
        }));
    }
}

/// Whether standard output is a pipe or socket, as in a container or under systemd.
fn is_collected() -> bool {
    let kind = fs::metadata("/dev/stdout").map(|found| found.file_type());
    kind.is_ok_and(|kind| kind.is_fifo() || kind.is_socket())
}

/// Changes the log level.
pub(crate) fn set(level: LogLevel) {
    if let Some(handle) = LEVEL.get() {
        drop(handle.reload(filter(Some(level))));
    }
}

/// Waits up to a second until all lines logged so far are written. Call it before exiting, or queued lines are lost.
pub fn finish() {
    if let Some(queue) = QUEUE.get() {
        queue.finish(END_PATIENCE);
    }
}

/// A log file that is reopened when its path refers to another file.
#[derive(Debug)]
pub(crate) struct LogFile {
    path: PathBuf,
    file: File,
    /// The device and inode of the open file.
    identity: (u64, u64),
}

impl LogFile {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let file = File::options().create(true).append(true).open(path)?;
        let found = file.metadata()?;
        Ok(Self {
            path: path.to_owned(),
            file,
            identity: (found.dev(), found.ino()),
        })
    }

    /// Whether the path now refers to another file, or to none.
    fn was_moved(&self) -> bool {
        let found = fs::metadata(&self.path);
        found.map_or(true, |found| (found.dev(), found.ino()) != self.identity)
    }
}

impl Write for LogFile {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        // Keep writing to the rotated file until a new one can be opened.
        if self.was_moved()
            && let Ok(anew) = Self::open(&self.path)
        {
            *self = anew;
        }
        self.file.write(line)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

enum Piece {
    Line(Vec<u8>),
    /// A flush request. The sender is dropped once all earlier lines are written.
    Mark(SyncSender<()>),
}

/// The queue of lines for the log thread.
#[derive(Clone, Debug)]
struct Queue {
    lines: SyncSender<Piece>,
    dropped: Arc<AtomicU64>,
}

impl Queue {
    fn start(into: impl Write + Send + 'static, gathering: Duration) -> io::Result<Self> {
        let (lines, waiting) = sync_channel(LINES_MAX);
        let dropped = Arc::new(AtomicU64::new(0));
        let lost = Arc::clone(&dropped);
        std::thread::Builder::new()
            .name("log".to_owned())
            .spawn(move || write(into, gathering, &waiting, &lost))?;
        Ok(Self { lines, dropped })
    }

    fn finish(&self, patience: Duration) {
        let (mark, reached) = sync_channel(0);
        // A full queue means that the writer is stuck, so waiting would not help.
        if self.lines.try_send(Piece::Mark(mark)).is_ok() {
            let _in_time = reached.recv_timeout(patience);
        }
    }
}

impl Write for Queue {
    /// Queues one line. The formatter always writes whole lines.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if self.lines.try_send(Piece::Line(line.to_vec())).is_err() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Queue {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        self.clone()
    }
}

/// Writes queued lines until all senders are dropped. Write errors are ignored, because they cannot be reported anywhere.
fn write(mut into: impl Write, gathering: Duration, waiting: &Receiver<Piece>, lost: &AtomicU64) {
    while let Ok(first) = waiting.recv() {
        if matches!(first, Piece::Line(_)) {
            std::thread::sleep(gathering);
        }
        let (mut text, mut marks) = (Vec::new(), Vec::new());
        for piece in [first]
            .into_iter()
            .chain(waiting.try_iter().take(LINES_MAX))
        {
            match piece {
                Piece::Line(line) => text.extend(line),
                Piece::Mark(mark) => marks.push(mark),
            }
        }
        let lines = lost.swap(0, Ordering::Relaxed);
        if lines > 0 {
            text.extend(format!("{lines} lines were not logged: the log is slow\n").bytes());
        }
        drop(into.write_all(&text).and_then(|()| into.flush()));
        drop(marks);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::Sender;

    use super::*;

    /// A disk that writes a line each time it is told to.
    struct Slow {
        allowed: Receiver<()>,
        written: Sender<String>,
    }

    impl Write for Slow {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            self.allowed.recv().map_err(io::Error::other)?;
            let text = String::from_utf8_lossy(line).into_owned();
            self.written.send(text).map_err(io::Error::other)?;
            Ok(line.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_log_that_hangs_holds_up_nobody_and_says_what_it_lost() {
        let (allow, allowed) = sync_channel(LINES_MAX * 2);
        let (sender, written) = std::sync::mpsc::channel();
        let mut queue = Queue::start(
            Slow {
                allowed,
                written: sender,
            },
            GATHERING,
        )
        .unwrap();
        // As many as are being written, as many that wait, and more.
        let all = 2 * LINES_MAX + 100;
        for line in 0..all {
            queue.write_all(format!("{line}").as_bytes()).unwrap();
        }
        for _ in 0..LINES_MAX * 2 {
            allow.send(()).unwrap();
        }
        drop(queue);
        let text: Vec<String> = written.into_iter().collect();
        assert!(text.concat().starts_with("0123"));
        assert!(text.concat().contains("lines were not logged"));
    }

    #[test]
    fn a_log_that_was_moved_away_goes_on_under_its_name() {
        let path = std::env::temp_dir().join(format!("duke-log-{}", std::process::id()));
        let moved = path.with_extension("1");
        let mut log = LogFile::open(&path).unwrap();
        log.write_all(b"before\n").unwrap();
        fs::rename(&path, &moved).unwrap();
        log.write_all(b"after\n").unwrap();
        assert_eq!(fs::read(&moved).unwrap(), b"before\n");
        assert_eq!(fs::read(&path).unwrap(), b"after\n");
        fs::remove_file(&moved).unwrap();
        fs::remove_file(&path).unwrap();
    }

    #[test]
    fn the_end_waits_for_the_last_line() {
        let (allow, allowed) = sync_channel(8);
        let (sender, written) = std::sync::mpsc::channel();
        let mut queue = Queue::start(
            Slow {
                allowed,
                written: sender,
            },
            GATHERING,
        )
        .unwrap();
        queue.write_all(b"last").unwrap();
        allow.send(()).unwrap();
        queue.finish(Duration::from_mins(1));
        assert_eq!(written.try_recv().as_deref(), Ok("last"));
    }
}
