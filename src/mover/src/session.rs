//! The `serve` and `connect` subcommands, through which the plugin runs one request in a pod.

use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::unix::net;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail};
use pipeline_mover_api::session::{CHOOSE, Event, PROCEED, Request};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, BufWriter};
use tokio::net::UnixListener;
use tokio::net::unix::OwnedWriteHalf;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

const SOCKET: &str = "session";
/// How long the pod waits for the plugin.
const CONNECT_MAX: Duration = Duration::from_mins(5);
/// How long a plan waits for its confirmation, while the scratch server holds its memory.
const CONFIRM_MAX: Duration = Duration::from_hours(2);
/// How long `serve` waits after its last event. Its exit kills `connect`, which must first forward that event.
const LINGER: Duration = Duration::from_secs(10);
const PROGRESS_PERIOD: Duration = Duration::from_secs(1);

/// The connection to the plugin.
pub(crate) struct Session {
    writer: BufWriter<OwnedWriteHalf>,
    proceed: CancellationToken,
    choose: CancellationToken,
    closed: CancellationToken,
    last_progress: Instant,
}

impl Session {
    /// Waits for the plugin, and reads its request.
    pub(crate) async fn accept(folder: &Path) -> Result<(Self, Result<Request>)> {
        let path = folder.join(SOCKET);
        let listener = UnixListener::bind(&path)
            .with_context(|| format!("cannot listen at {}", path.display()))?;
        let accept = async {
            let (reader, writer) = listener.accept().await?.0.into_split();
            let mut lines = BufReader::new(reader).lines();
            let request = lines.next_line().await?;
            io::Result::Ok((request.unwrap_or_default(), lines, writer))
        };
        let accepted = timeout(CONNECT_MAX, accept).await;
        let (request, mut lines, writer) = accepted.context("the plugin did not connect")??;
        let (proceed, closed) = (CancellationToken::new(), CancellationToken::new());
        let choose = CancellationToken::new();
        let session = Self {
            writer: BufWriter::new(writer),
            proceed: proceed.clone(),
            choose: choose.clone(),
            closed: closed.clone(),
            last_progress: Instant::now(),
        };
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                if line == PROCEED {
                    proceed.cancel();
                } else if line == CHOOSE {
                    choose.cancel();
                }
            }
            closed.cancel();
        });
        // The parser's message may quote a key pattern.
        let request = serde_json::from_str(&request).map_err(|_| {
            anyhow!(
                "the pod does not understand the request; use the plugin of the operator's version"
            )
        });
        Ok((session, request))
    }

    /// Completes when the plugin disconnects without having sent [`PROCEED`]. Confirmed work continues without the plugin.
    pub(crate) fn abandoned(&self) -> impl Future<Output = ()> + use<> {
        let (proceed, closed) = (self.proceed.clone(), self.closed.clone());
        async move {
            closed.cancelled().await;
            if proceed.is_cancelled() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Whether the plugin has sent [`PROCEED`] or has disconnected.
    pub(crate) fn is_released(&self) -> bool {
        self.proceed.is_cancelled() || self.closed.is_cancelled()
    }

    /// Sends a plan, and waits for [`PROCEED`].
    pub(crate) async fn confirm(&mut self, plan: &Event) -> Result<()> {
        self.send(plan).await;
        let confirmed = timeout(CONFIRM_MAX, self.proceed.cancelled()).await;
        confirmed.context("the plan was not confirmed within two hours; nothing was changed")
    }

    /// Reports that this shard's archive reaches the target, and waits until those of all shards do.
    pub(crate) async fn await_other_shards(&mut self) -> Result<()> {
        self.send(&Event::Archived).await;
        let answered = timeout(CONFIRM_MAX, self.choose.cancelled()).await;
        answered.context("the other shards were not ready within two hours")
    }

    /// Adds an event to those that the next [`Self::send`] delivers. [`Self::abandoned`] reports a lost connection.
    pub(crate) async fn queue(&mut self, event: &Event) {
        let line = format!("{}\n", serde_json::json!(event));
        self.writer.write_all(line.as_bytes()).await.ok();
    }

    pub(crate) async fn send(&mut self, event: &Event) {
        self.queue(event).await;
        self.writer.flush().await.ok();
    }

    /// Reports what the pod is doing, at most once a second.
    pub(crate) async fn progress(&mut self, text: String) {
        if self.last_progress.elapsed() >= PROGRESS_PERIOD {
            self.last_progress = Instant::now();
            self.send(&Event::Progress(text)).await;
        }
    }

    /// Sends the last event.
    pub(crate) async fn finish(mut self, last: &Event) {
        let deliver = async {
            self.send(last).await;
            self.closed.cancelled().await;
        };
        timeout(LINGER, deliver).await.ok();
    }
}

/// Joins standard input and output to the session that `serve` offers in `folder`.
pub(crate) fn connect(folder: &Path) -> Result<()> {
    let begun = Instant::now();
    let mut socket = loop {
        match net::UnixStream::connect(folder.join(SOCKET)) {
            Ok(socket) => break socket,
            Err(error) if begun.elapsed() > LINGER => bail!("the pod offers no session: {error}"),
            Err(_) => thread::sleep(Duration::from_millis(20)),
        }
    };
    let mut requests = socket.try_clone()?;
    thread::spawn(move || {
        for line in io::stdin().lines().map_while(Result::ok) {
            if writeln!(requests, "{line}").is_err() {
                break;
            }
        }
        requests.shutdown(Shutdown::Write)
    });
    let (mut buffer, mut output) = (vec![0; 64 << 10], io::stdout());
    loop {
        let length = socket.read(&mut buffer)?;
        if length == 0 {
            return Ok(());
        }
        output.write_all(&buffer[..length])?;
        output.flush()?;
    }
}
