//! Tracks each server's progress in a restore, and the back-off before a failed attempt is retried.

use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use pipeline_mover_api::{
    Cause, Failure, Position,
    restore::{Coverage, Status},
};
use tracing::{info, warn};

use super::plan::Plan;
use crate::listener::Replica;

const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// How many early disconnects do not count as a failure. A server may restart once or twice for unrelated reasons.
const ABORTS_TOLERATED: u32 = 2;

#[derive(Default)]
pub(super) struct Progress {
    /// The offset of a server that has all the data.
    pub(super) end: Option<u64>,
    /// The archive's replication ID, if the servers adopt it once they have all the data.
    pub(super) adopted: Option<String>,
    servers: HashMap<SocketAddr, Server>,
    /// The servers that have had all the data at some time.
    finished: HashSet<IpAddr>,
    aborts: HashMap<IpAddr, u32>,
    failure: Option<(Failure, Instant)>,
    pause: Duration,
}

#[derive(Default)]
struct Server {
    sent_bytes: u64,
    is_done: bool,
}

impl Progress {
    /// Records a failure, and returns how long to wait before the next attempt.
    pub(super) fn fail(&mut self, failure: Failure) -> Duration {
        warn!("{failure}");
        self.failure = Some((failure, Instant::now()));
        self.pause = (self.pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
        self.pause
    }

    pub(super) fn recover(&mut self) {
        (self.failure, self.pause) = (None, Duration::ZERO);
    }

    pub(super) fn is_paused(&self) -> bool {
        self.failure
            .as_ref()
            .is_some_and(|(_, since)| since.elapsed() < self.pause)
    }

    pub(super) fn sent(&mut self, peer: SocketAddr, bytes: u64) {
        self.servers.entry(peer).or_default().sent_bytes += bytes;
    }

    pub(super) fn acknowledged(&mut self, peer: SocketAddr, offset: u64) {
        let server = self.servers.entry(peer).or_default();
        if !server.is_done && self.end.is_some_and(|end| offset >= end) {
            info!(%peer, "the server has all the data");
            server.is_done = true;
            self.finished.insert(peer.ip());
            self.aborts.remove(&peer.ip());
            self.recover();
        }
    }

    pub(super) fn is_done(&self, peer: SocketAddr) -> bool {
        self.servers.get(&peer).is_some_and(|server| server.is_done)
    }

    /// Whether a server that connects has all the data. `own` is this process's replication ID.
    pub(super) fn is_complete(&self, replica: &Replica, own: &str) -> bool {
        // Servers of the former group have the archive's replication ID too.
        let has_adopted = self.adopted.as_ref() == Some(&replica.history)
            && self.finished.contains(&replica.peer.ip());
        (replica.history == own || has_adopted)
            && self
                .end
                .is_some_and(|end| replica.offset > end.cast_signed())
    }

    /// Forgets a connection, and returns whether its server had all the data.
    pub(super) fn remove(&mut self, peer: SocketAddr) -> bool {
        self.servers
            .remove(&peer)
            .is_some_and(|server| server.is_done)
    }

    /// Counts an early disconnect, and reports a failure if they repeat. The protocol gives no reason for one.
    pub(super) fn aborted(&mut self, peer: SocketAddr, plan: &Plan) {
        let aborts = self.aborts.entry(peer.ip()).or_default();
        *aborts += 1;
        if *aborts > ABORTS_TOLERATED {
            let message = format!(
                "The server at {} repeatedly failed to load {}",
                peer.ip().to_canonical(),
                plan.describe()
            );
            self.fail(Failure::new(Cause::LoadFailed, message));
        }
    }

    pub(super) fn status(&self, plan: Option<&Plan>, history: &str, coverage: Coverage) -> Status {
        Status {
            coverage,
            serving: plan.is_some(),
            failure: self.failure.as_ref().map(|(failure, _)| failure.clone()),
            backup: plan.and_then(Plan::backup).cloned(),
            time: plan.and_then(|plan| plan.time),
            total_bytes: plan.map_or(0, Plan::total_bytes),
            sent_bytes: self
                .servers
                .values()
                .map(|server| server.sent_bytes)
                .min()
                .unwrap_or(0),
            end: self.end.map(|offset| Position {
                history: self.adopted.as_deref().unwrap_or(history).to_owned(),
                offset,
            }),
            servers_done: self
                .servers
                .values()
                .map(|server| u32::from(server.is_done))
                .sum(),
        }
    }
}
