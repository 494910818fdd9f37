//! Feeds one server during a restore: a full sync, the replayed stream, and then keep-alives.
//!
//! A restored group that will write to the same archive must end up at the archive's last position, so its servers are sent the
//! original offsets. Once such a server has all the data, it is disconnected, and gets the archive's replication ID when it
//! reconnects. To the archiver, the promotion then looks like a failover, and no new backup is needed. If commands were rewritten
//! or the data was translated for Valkey, the servers do not get that ID, and the archive has a gap until the next backup.

use std::convert::Infallible;
use std::io;
use std::mem;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pipeline_mover_api::{Cause, Failure, RdbFormat};
use pipeline_mover_translate::Commands;
use tokio::io::{AsyncWriteExt as _, WriteHalf};
use tokio::sync::Notify;
use tokio::time::sleep;
use tracing::info;

use super::Restore;
use super::plan::{Plan, Span};
use super::replay::Replay;
use crate::listener::{Acks, Replica};
use crate::segment::{self, distance};
use crate::store::{Store, damaged};
use crate::tls::Stream;
use crate::{rdb, sequence, translation};

mod translated;

const PING: &[u8] = b"*1\r\n$4\r\nPING\r\n";
/// Ends the data. It makes the final offset positive, and the server acknowledges it at once.
const GETACK: &[u8] = b"*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n";
const PING_PERIOD: Duration = Duration::from_secs(1);
const WAIT_PERIOD: Duration = Duration::from_millis(200);
const WRITE_BYTES: usize = 128 * 1024;

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Data(#[from] Failure),
    #[error(transparent)]
    Connection(#[from] io::Error),
}

pub(super) async fn serve(restore: Arc<Restore>, replica: Replica) {
    let peer = replica.peer;
    let is_complete = restore.progress().is_complete(&replica, &restore.history);
    let (reader, writer) = tokio::io::split(replica.stream);
    let mut acks = Acks::new(reader, replica.buffer);
    let acknowledged = Notify::new();
    let mut feed = Feed {
        restore: &restore,
        peer,
        writer,
        version: replica.version,
        acknowledged: &acknowledged,
        has_begun: false,
    };
    let acknowledge = async {
        loop {
            match acks.next().await {
                Ok(offset) => restore.progress().acknowledged(peer, offset),
                Err(error) => return Error::Connection(error),
            }
            acknowledged.notify_one();
        }
    };
    let error = tokio::select! {
        Err(error) = feed.run(is_complete) => error,
        error = acknowledge => error,
    };
    let mut progress = restore.progress();
    let was_done = progress.remove(peer);
    match (error, restore.plan.get()) {
        (Error::Data(failure), _) => _ = progress.fail(failure),
        (Error::Connection(error), Some(plan)) if feed.has_begun && !was_done => {
            info!(%peer, %error, "the server disconnected before it had all the data");
            progress.aborted(peer, plan);
        }
        (Error::Connection(_), _) => {}
    }
}

struct Feed<'a> {
    restore: &'a Restore,
    peer: SocketAddr,
    writer: WriteHalf<Stream>,
    /// Only Valkey reports its version.
    version: Option<String>,
    acknowledged: &'a Notify,
    has_begun: bool,
}

impl Feed<'_> {
    async fn run(&mut self, is_complete: bool) -> Result<Infallible, Error> {
        let restore = self.restore;
        if is_complete {
            let adopted = restore.progress().adopted.clone();
            let history = adopted.as_ref().unwrap_or(&restore.history);
            self.write(format!("+CONTINUE {history}\r\n").as_bytes())
                .await?;
            self.count(restore.plan.get().map_or(0, Plan::total_bytes));
        } else {
            let (plan, _permit) = loop {
                if let Some(plan) = restore.plan.get()
                    && !restore.progress().is_paused()
                    && let Ok(permit) = restore.feeds.try_acquire()
                {
                    break (plan, permit);
                }
                // A server waits for the reply to PSYNC as long as newlines arrive.
                self.write(b"\n").await?;
                sleep(WAIT_PERIOD).await;
            };
            self.send(plan).await?;
        }
        let must_reconnect = !is_complete && restore.progress().adopted.is_some();
        loop {
            sleep(PING_PERIOD).await;
            if must_reconnect && restore.progress().is_done(self.peer) {
                return Err(io::Error::from(io::ErrorKind::ConnectionAborted).into());
            }
            // A shard's servers stay connected while one is promoted. A ping would put the others ahead of it, and so
            // cost them a full sync. A newline keeps the connection alive without advancing the offset.
            let keepalive: &[u8] = if restore.is_shard { b"\n" } else { PING };
            self.write(keepalive).await?;
        }
    }

    async fn send(&mut self, plan: &Plan) -> Result<(), Error> {
        let (format, is_valkey) = (
            RdbFormat::of_header(&plan.dump.format),
            self.version.is_some(),
        );
        let translation = translation::target(self.version.as_deref(), format);
        if translation.is_none() && format.is_some_and(|it| it.is_foreign_to(is_valkey)) {
            let family = if is_valkey {
                "Valkey before 9.0"
            } else {
                "Redis"
            };
            return Err(Failure::new(
                Cause::UnsupportedFormat,
                format!("{family} cannot load {}", plan.describe()),
            )
            .into());
        }
        info!(peer = %self.peer, "sending the data");
        self.has_begun = true;
        // Opened for each attempt, to pick up rotated credentials.
        let store = Store::open(plan.store.as_ref().unwrap_or(&self.restore.config.store))?;
        let continued = plan.backup().filter(|_| plan.continues.is_some());
        let mut end = continued.map_or(0, |backup| backup.position.offset);
        match translation {
            Some(valkey) => {
                Box::pin(self.send_translated_snapshot(&store, plan, end, valkey)).await?;
            }
            None => self.send_snapshot(&store, plan, end).await?,
        }
        let mut commands = translation.map(Commands::unaligned);
        for span in &plan.spans {
            end += self
                .send_span(&store, plan, span, commands.as_mut())
                .await?;
        }
        if let Some(commands) = commands {
            let mut output = Vec::new();
            let finished = commands.finish(&mut output);
            finished.map_err(|error| translated::failure("the archive", error))?;
            self.write(&output).await?;
            end += output.len() as u64;
        }
        {
            let mut progress = self.restore.progress();
            progress.end = Some(end + GETACK.len() as u64);
            // Rewritten commands shift the offsets. The archive then has a gap until the next backup.
            let exact = plan.continues.as_ref().filter(|last| last.offset == end);
            // Valkey's writes cannot continue the archive of Redis.
            let exact = exact.filter(|_| translation.is_none());
            progress.adopted = exact.map(|last| last.history.clone());
        }
        Ok(self.write(GETACK).await?)
    }

    /// Withholds the last chunk until the checksum is verified, so that no server finishes loading a damaged file.
    async fn send_snapshot(
        &mut self,
        store: &Store,
        plan: &Plan,
        offset: u64,
    ) -> Result<(), Error> {
        let (dump, history) = (&plan.dump, &self.restore.history);
        let mut withheld = Bytes::from(format!(
            "+FULLRESYNC {history} {offset}\r\n${}\r\n",
            dump.size
        ));
        let (mut chunks, mut checksum) = (dump.chunks(store), rdb::Checksum::new());
        while let Some(chunk) = chunks.next().await? {
            checksum.update(&chunk);
            self.write(&withheld).await?;
            self.count(chunk.len() as u64);
            withheld = chunk;
        }
        if rdb::has_checksum(&dump.format) {
            verify(plan, checksum)?;
        }
        Ok(self.write(&withheld).await?)
    }

    /// Replays one span of the archive, and returns the number of bytes sent.
    async fn send_span(
        &mut self,
        store: &Store,
        plan: &Plan,
        span: &Span,
        mut commands: Option<&mut Commands>,
    ) -> Result<u64, Error> {
        let mut objects = span.objects(store);
        let mut replay = Replay::new(
            commands.is_some()
                || plan
                    .backup()
                    .is_some_and(|backup| backup.server.starts_with("valkey")),
        );
        let (mut offset, mut sent) = (span.from, 0);
        while let Some((key, object)) = objects.next().await? {
            let (header, data) = segment::decode(&key, &object)?;
            self.count(object.len() as u64);
            drop(object);
            if header.run.history != span.history
                || !(header.start..=header.end).contains(&offset)
                || sequence::key(header.number()) != key
            {
                return Err(damaged(&key, "it does not continue the previous segment").into());
            }
            let end = header.end.min(span.to);
            for piece in data[distance(header.start, offset)..distance(header.start, end)]
                .chunks(WRITE_BYTES)
            {
                let mut output = replay.push(piece).map_err(|error| damaged(&key, error))?;
                if let Some(commands) = &mut commands {
                    let pushed = commands.push(&mem::take(&mut output), &mut output);
                    pushed.map_err(|error| translated::failure(&key, error))?;
                }
                self.write(&output).await?;
                sent += output.len() as u64;
            }
            offset = end;
        }
        if offset != span.to || !replay.is_at_boundary() {
            let message = format!(
                "Offset {} is not the end of an archived command or transaction",
                span.to
            );
            return Err(Failure::new(Cause::TargetNotRecoverable, message).into());
        }
        Ok(sent)
    }

    fn count(&self, bytes: u64) {
        self.restore.progress().sent(self.peer, bytes);
    }

    async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.writer.write_all(bytes).await?;
        self.writer.flush().await
    }
}

fn verify(plan: &Plan, checksum: rdb::Checksum) -> Result<(), Failure> {
    let key = &plan.dump.key;
    let crc64 = checksum.finish().map_err(|why| damaged(key, why))?;
    if plan.manifest.as_ref().is_some_and(|it| it.crc64 != crc64) {
        return Err(damaged(
            key,
            "it is not the file that its manifest describes",
        ));
    }
    Ok(())
}
