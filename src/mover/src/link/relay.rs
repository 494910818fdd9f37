//! Copies the replication stream to one server of the standby, and its acknowledgements back.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, bail, ensure};
use bytes::BytesMut;
use duke_resp::encode_command;
use pipeline_mover_api::link::{Cause, Position, Problem, Source};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split};
use tokio::time::{sleep, timeout};
use tracing::{debug, info};

use self::translated::Translation;
use super::state::Stream;
use super::upstream::{Request, Upstream};
use super::{Link, source};
use crate::client::{Client, REPLICATION_TIMEOUT};
use crate::listener::{Acks, Replica};
use crate::tls;

mod translated;

const TICK: Duration = Duration::from_secs(1);
/// For how many ticks a replica of the source may send nothing although its master is ahead.
const STALLED_TICKS_MAX: u32 = 5;
const BUFFER_BYTES: usize = 256 * 1024;

/// Serves a server until either side disconnects. The server then reconnects by itself.
pub(super) async fn serve(link: Arc<Link>, replica: Replica) {
    let Replica {
        peer,
        mut stream,
        buffer,
        history,
        offset,
        capabilities,
        version,
    } = replica;
    let mut request = Request {
        history,
        offset,
        capabilities,
        version,
    };
    if link
        .state()
        .stop
        .is_ahead_of(&request.history, request.reached())
    {
        (request.history, request.offset) = ("?".to_owned(), -1);
    }
    let source = link.state().config().source.clone();
    let relay = Relay {
        link: &link,
        peer,
        source,
    };
    let (upstream, reply) = match keep_alive(&mut stream, Box::pin(relay.begin(&request))).await {
        Ok(Ok(begun)) => begun,
        Ok(Err(reason)) => {
            debug!(%peer, reason, "refused PSYNC");
            // After this error, a server keeps its data and position and retries.
            let refusal =
                b"-NOMASTERLINK the source is not available; see the Pipeline's status\r\n";
            send(&mut stream, refusal).await.ok();
            return;
        }
        Err(error) => return debug!(%peer, %error, "the server disconnected"),
    };
    info!(%peer, source = upstream.address, reply, "replication started");
    let translation = Translation::new(request.version.as_deref(), &upstream.info);
    let halt = link.state().halt.clone();
    let run = Box::pin(relay.run(upstream, translation, &reply, stream, buffer));
    let ended = halt.run_until_cancelled(run).await;
    let Err(error) = ended.unwrap_or_else(|| Err(anyhow!("the link ended all streams")));
    info!(%peer, "replication ended: {error:#}");
    let mut state = link.state();
    state.detect_promotion(peer, Instant::now());
    let Some(stream) = state.close(peer) else {
        return;
    };
    if let Some(refusal) = error.downcast_ref::<pipeline_mover_translate::Error>() {
        let (history, offset) = (stream.history, stream.offset);
        let at = Position { history, offset };
        state
            .stop
            .record(refusal, at, stream.is_syncing, Instant::now());
    } else if stream.is_syncing {
        let problem = Problem {
            cause: Cause::SyncFailed,
            message: "full syncs keep failing; check the standby's logs, memory limit, disk space, modules and databases, and the \
                      source's client-output-buffer-limit for replicas"
                .to_owned(),
        };
        state.fail(peer.ip(), problem, Instant::now());
    }
}

struct Relay<'a> {
    link: &'a Link,
    peer: SocketAddr,
    source: Source,
}

impl Relay<'_> {
    /// Starts replication at the source, and returns the reply for the server or the reason to refuse it.
    async fn begin(&self, request: &Request) -> Result<(Upstream, String), String> {
        self.link
            .state()
            .announce(&request.history, request.reached());
        self.link.refresh().await;
        let mut upstream = self.choose(request).await?;
        let (history, snapshot) = upstream.psync(request).await.map_err(|error| {
            let problem = source::server_problem(&upstream.address, &error);
            self.link
                .state()
                .fail(self.peer.ip(), problem, Instant::now());
            error.to_string()
        })?;
        let reply = match snapshot {
            Some(offset) => format!("+FULLRESYNC {history} {offset}"),
            None => format!("+CONTINUE {history}"),
        };
        let stream = Stream {
            history,
            offset: snapshot.unwrap_or_else(|| request.reached()),
            is_syncing: snapshot.is_some(),
            is_from_master: upstream.info.is_master(),
        };
        self.link.state().open(self.peer, stream);
        Ok((upstream, reply))
    }

    async fn choose(&self, request: &Request) -> Result<Upstream, String> {
        let master = self.link.state().admit(self.peer.ip(), Instant::now())?;
        if let Some(addresses) = source::replicas(&self.source, &master).await {
            if let Some(replica) =
                Upstream::replica(&addresses, &self.source, &master, request.reached()).await
            {
                return Ok(replica);
            }
            if !self.link.state().miss_replica(Instant::now()) {
                return Err("no replica of the source is in sync".to_owned());
            }
        }
        Upstream::connect(&master.address, &self.source, &master)
            .await
            .map_err(|error| error.to_string())?
            .ok_or_else(|| "the source's master has changed".to_owned())
    }

    async fn run(
        &self,
        mut upstream: Upstream,
        mut translation: Option<Translation>,
        reply: &str,
        mut server: tls::Stream,
        unread: BytesMut,
    ) -> anyhow::Result<Infallible> {
        send(&mut server, format!("{reply}\r\n").as_bytes()).await?;
        let mut snapshot_bytes = Some(0);
        if self.is_syncing() {
            let mut header = keep_alive(&mut server, upstream.client.line()).await??;
            let length = header
                .strip_prefix('$')
                .with_context(|| format!("expected a snapshot, got {header}"))?;
            snapshot_bytes = length.parse().ok();
            if let Some(translation) = &mut translation {
                header = translation.announce(&header)?;
            }
            send(&mut server, format!("{header}\r\n").as_bytes()).await?;
        }
        let is_master = upstream.info.is_master();
        let Client { stream, buffer } = upstream.client;
        let (from_source, to_source) = split(stream);
        let (from_server, to_server) = split(server);
        let from_source = (&buffer[..]).chain(from_source);
        let copy = async {
            match translation {
                Some(translation) => self.translate(translation, from_source, to_server).await,
                None => self.copy(from_source, to_server, snapshot_bytes).await,
            }
        };
        tokio::select! {
            end = copy => end,
            end = self.acknowledge(Acks::new(from_server, unread), to_source, is_master) => end,
            end = self.supervise(is_master) => end,
        }
    }

    /// Copies the source's bytes to the server. `snapshot_bytes` is `None` in a diskless sync, where the stream starts only
    /// after the first acknowledgement.
    async fn copy(
        &self,
        mut source: impl AsyncRead + Unpin,
        mut server: impl AsyncWrite + Unpin,
        mut snapshot_bytes: Option<u64>,
    ) -> anyhow::Result<Infallible> {
        let mut buffer = vec![0; BUFFER_BYTES];
        loop {
            let length = self.read(&mut source, &mut buffer).await?;
            let mut stream_bytes = length as u64;
            match &mut snapshot_bytes {
                Some(left) => {
                    (stream_bytes, *left) = (
                        stream_bytes.saturating_sub(*left),
                        left.saturating_sub(stream_bytes),
                    );
                }
                None if self.is_syncing() => stream_bytes = 0,
                None => {}
            }
            send(&mut server, &buffer[..length])
                .await
                .context("writing to the server")?;
            self.link.state().relay(self.peer, stream_bytes);
        }
    }

    /// Reads from the source, and fails if the stream has stalled. A replica that has lost its master keeps its own
    /// replicas connected, so only the master's offset distinguishes a stall from an idle source.
    async fn read(
        &self,
        source: &mut (impl AsyncRead + Unpin),
        buffer: &mut [u8],
    ) -> anyhow::Result<usize> {
        let mut stalled_ticks = 0;
        while stalled_ticks < STALLED_TICKS_MAX {
            if let Ok(read) = timeout(TICK, source.read(buffer)).await {
                let length = read.context("reading from the source")?;
                ensure!(length > 0, "the source closed the connection");
                return Ok(length);
            }
            let state = self.link.state();
            if let (Some(master), Some(stream)) = (state.master(), state.stream(self.peer))
                && !stream.is_syncing
                && (master.offset() > stream.offset || master.history() != stream.history)
            {
                stalled_ticks += 1;
            }
        }
        bail!("the stream has stalled")
    }

    /// Forwards the server's acknowledgements to the source.
    ///
    /// A master is always sent offset 0, so that the standby never counts for `WAIT`. A replica gets the true offset,
    /// without which it would delay its shutdown. It disconnects the link when it is promoted.
    async fn acknowledge(
        &self,
        mut acks: Acks<impl AsyncRead + Unpin>,
        mut source: impl AsyncWrite + Unpin,
        is_master: bool,
    ) -> anyhow::Result<Infallible> {
        loop {
            let offset = if self.is_syncing() {
                keep_alive(&mut source, acks.next()).await?
            } else {
                timeout(REPLICATION_TIMEOUT, acks.next())
                    .await
                    .context("the server is silent")?
            };
            let offset = offset.context("reading from the server")?;
            self.link.state().acknowledge(self.peer);
            let offset = if is_master { 0 } else { offset };
            let mut command = BytesMut::new();
            encode_command(&["REPLCONF", "ACK", &offset.to_string()], &mut command);
            send(&mut source, &command)
                .await
                .context("writing to the source")?;
        }
    }

    /// Ends the stream when the server should copy from elsewhere.
    async fn supervise(&self, is_master: bool) -> anyhow::Result<Infallible> {
        loop {
            sleep(TICK * 5).await;
            ensure!(
                self.link.state().config().source == self.source,
                "the source was reconfigured"
            );
            if is_master && !self.is_syncing() && self.usable_replica().await.is_some() {
                bail!("a replica of the source is available");
            }
        }
    }

    async fn usable_replica(&self) -> Option<Upstream> {
        let master = self.link.state().master().cloned()?;
        let addresses = source::replicas(&self.source, &master).await?;
        Upstream::replica(&addresses, &self.source, &master, master.offset()).await
    }

    fn is_syncing(&self) -> bool {
        self.link
            .state()
            .stream(self.peer)
            .is_some_and(|stream| stream.is_syncing)
    }
}

/// Awaits `work`, and meanwhile sends the newlines that keep a replication peer from timing out.
async fn keep_alive<T>(
    peer: &mut (impl AsyncWrite + Unpin),
    work: impl Future<Output = T>,
) -> io::Result<T> {
    let mut work = pin!(work);
    loop {
        match timeout(TICK, &mut work).await {
            Ok(output) => return Ok(output),
            Err(_) => send(peer, b"\n").await?,
        }
    }
}

async fn send(peer: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    peer.write_all(bytes).await?;
    peer.flush().await
}
