//! Reads the replication stream from one connection, and queues a segment whenever one is due.

use std::time::Duration;

use bytes::Buf as _;
use jiff::Timestamp;
use pipeline_mover_api::{Cause, Failure};
use tokio::io::AsyncReadExt as _;
use tokio::sync::mpsc::{Permit, Sender};
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::Archiver;
use super::cutter::{Cut, Cutter};
use crate::client::Client;
use crate::group::broken;

const READ_BYTES: usize = 256 * 1024;
const ACK_PERIOD: Duration = Duration::from_secs(1);
/// Masters ping every 10 s by default. A needless reconnection loses nothing.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// How long the replica may have to buffer for the archiver while the queue is full.
const STALL_MAX: Duration = Duration::from_secs(2);
/// How often a segment is stored if it has only heartbeats.
const IDLE_PERIOD: Duration = Duration::from_mins(1);

/// Receives until the connection ends or `leave` completes, and then queues all complete writes. Returns the connection
/// only if `leave` completed.
pub(super) async fn run(
    archiver: &Archiver<'_>,
    mut client: Client,
    cutter: Cutter,
    queue: Sender<Cut>,
    leave: impl Future<Output = ()>,
) -> Option<Client> {
    let mut receiver = Receiver {
        archiver,
        cutter,
        queue: &queue,
        last_cut: Instant::now(),
    };
    let (failure, has_left) = tokio::select! {
        result = receiver.read(&mut client) => (result.err(), false),
        () = leave => (None, true),
        () = archiver.end.cancelled() => (None, false),
    };
    let client = has_left.then_some(client);
    archiver.state.lock().disconnected(failure.as_ref());
    if receiver.cutter.has_commands()
        && let Ok(permit) = queue.reserve().await
    {
        receiver.enqueue(permit);
    }
    client
}

struct Receiver<'a> {
    archiver: &'a Archiver<'a>,
    cutter: Cutter,
    queue: &'a Sender<Cut>,
    last_cut: Instant,
}

impl Receiver<'_> {
    async fn read(&mut self, client: &mut Client) -> Result<(), Failure> {
        let mut cuts = interval(Duration::from_millis(
            self.archiver.config.interval_millis.max(1),
        ));
        let mut acks = interval(ACK_PERIOD);
        cuts.set_missed_tick_behavior(MissedTickBehavior::Skip);
        acks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut heard = Instant::now();
        if self.cutter.begins_run() {
            // An empty segment records the run, so that a backup can be requested at once.
            self.cut().await?;
        }
        loop {
            while !client.buffer.is_empty() {
                let length = self.cutter.room().min(client.buffer.len());
                self.cutter
                    .push(&client.buffer[..length], Timestamp::now())
                    .map_err(broken)?;
                client.buffer.advance(length);
                self.archiver.state.lock().received(&self.cutter);
                if self.cutter.room() == 0 {
                    self.cut().await?;
                }
            }
            client.buffer.reserve(READ_BYTES);
            tokio::select! {
                read = client.stream.read_buf(&mut client.buffer) => {
                    if read.map_err(broken)? == 0 {
                        return Err(broken("the server closed the connection"));
                    }
                    heard = Instant::now();
                }
                _ = cuts.tick() => if self.is_due() {
                    self.cut().await?;
                },
                _ = acks.tick() => {
                    if heard.elapsed() > SILENCE_MAX {
                        return Err(broken("the server stopped sending"));
                    }
                    // Offset 0 keeps the connection alive without ever confirming a write.
                    client.send(&["REPLCONF", "ACK", "0"]).await.map_err(broken)?;
                    // A recreated Pipeline considers a store without recent segments abandoned, whatever the configured interval.
                    if self.last_cut.elapsed() >= IDLE_PERIOD && self.is_due() {
                        self.cut().await?;
                    }
                }
            }
        }
    }

    fn is_due(&self) -> bool {
        // While the store is slow, make segments larger instead of queueing more of them.
        let is_queue_empty = self.queue.capacity() == self.queue.max_capacity();
        // A first backup becomes usable only when the stored stream reaches it, even if just by heartbeats.
        is_queue_empty
            && self.cutter.has_commands()
            && (self.cutter.first_write().is_some()
                || self.last_cut.elapsed() >= IDLE_PERIOD
                || !self.archiver.state.lock().is_recoverable())
    }

    async fn cut(&mut self) -> Result<(), Failure> {
        let Ok(Ok(permit)) = timeout(STALL_MAX, self.queue.reserve()).await else {
            return Err(Failure::new(
                Cause::StoreUnavailable,
                "The store does not keep up with the writes",
            ));
        };
        self.enqueue(permit);
        Ok(())
    }

    fn enqueue(&mut self, permit: Permit<'_, Cut>) {
        let cut = self.cutter.cut();
        self.archiver.state.lock().queued(&cut);
        self.last_cut = Instant::now();
        permit.send(cut);
    }
}
