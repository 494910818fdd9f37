//! Requests a switchover from a master that cannot write to its disk, if a replica has enough free space.
//!
//! The Dukes keep such a master, because it still serves reads. Replicas receive the same writes and usually have volumes of the same
//! size, so one that has not failed yet may be about to. Only its agent knows how much space it has left.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use duke_resp::info::field;
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, info};

use crate::dukes::Dukes;
use crate::lease::followers;
use crate::link::{LinkError, kept::KeptLink};
use crate::monitor::Monitor;
use crate::peers::Peers;
use crate::readiness::IN_SYNC;
use crate::status::{Disk, Status};

const PERIOD: Duration = Duration::from_secs(2);
/// The interval that the server itself keeps between failing snapshots.
const SNAPSHOT_RETRY: Duration = Duration::from_secs(5);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// A replica must have acknowledged the replication stream this recently.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// A replica needs a tenth of its volume to spare, but no more than this.
const MARGIN_MAX: u64 = 256 << 20;

#[derive(Debug)]
pub(super) struct FullDisk {
    pub(super) server: Arc<KeptLink>,
    pub(super) dukes: Dukes,
    pub(super) peers: Peers,
    pub(super) status: Arc<Status>,
}

impl FullDisk {
    pub(super) async fn run(&self, monitor: &Monitor) -> ! {
        let (mut logged, mut retried) = (String::new(), Instant::now());
        loop {
            monitor.wait_until_full().await;
            if monitor.knowledge().is_master() {
                let outcome = self.switch_over().await;
                if outcome != logged {
                    info!("the master cannot write to its disk; {outcome}");
                    logged = outcome;
                }
            }
            sleep(PERIOD).await;
            if retried.elapsed() >= SNAPSHOT_RETRY {
                retried = Instant::now();
                self.retry_snapshot().await;
            }
        }
    }

    /// After a failed snapshot the server rejects writes until one succeeds, but retries only when a save point is due.
    async fn retry_snapshot(&self) {
        let reply = self.server.order(&["INFO", "persistence"]).await.ok();
        let info = reply
            .as_ref()
            .and_then(|it| str::from_utf8(it.as_text()?).ok());
        if info.and_then(|it| field(it, "rdb_last_bgsave_status")) == Some("err")
            && let Err(error) = self.server.order(&["BGSAVE"]).await
        {
            debug!(%error, "cannot repeat the failed snapshot yet");
        }
    }

    /// Returns what happened, for the log.
    async fn switch_over(&self) -> String {
        let replicas = self.replicas_with_room().await.unwrap_or_default();
        let mut outcome = "no replica in sync has enough free space".to_owned();
        for replica in replicas {
            outcome = match timeout(REQUEST_TIMEOUT, self.request(replica)).await {
                Ok(Ok(())) => return format!("requested a switchover to {replica}"),
                Ok(Err(error)) => format!("cannot switch over to {replica}: {error}"),
                Err(_) => "the Dukes do not answer".to_owned(),
            };
        }
        outcome
    }

    /// Those with the most free space come first.
    async fn replicas_with_room(&self) -> Option<Vec<IpAddr>> {
        let reply = self.server.order(&["INFO"]).await.ok()?;
        let info = reply.as_text()?;
        let memory = field(str::from_utf8(info).ok()?, "used_memory")?;
        let (memory, own) = (memory.parse().ok()?, self.status.disk());
        let mut found = Vec::new();
        for replica in followers::read(info, SILENCE_MAX) {
            let page = self.peers.page_of(replica.ip(), IN_SYNC, "/status").await;
            let disk = page.as_deref().and_then(Disk::from_page);
            if let Some(disk) = disk.filter(|disk| has_room(*disk, own, memory)) {
                found.push((disk.available, replica.ip()));
            }
        }
        found.sort_unstable();
        Some(found.into_iter().rev().map(|(_, host)| host).collect())
    }

    async fn request(&self, replica: IpAddr) -> Result<(), LinkError> {
        // A replica that uses TLS announces that port, but the Dukes identify servers by the other.
        let own = self.dukes.announced;
        let [[from, from_port], [to, to_port]] = [own, SocketAddr::new(replica, own.port())]
            .map(|it| [it.ip().to_string(), it.port().to_string()]);
        let words = ["DUKE", "DISKFULL", &from, &from_port, &to, &to_port];
        self.dukes.enter().await?.order(&words).await.map(drop)
    }
}

/// Whether a replica can be expected to write what the master could not. A snapshot needs more than the `master` has free, and
/// rarely more than its `memory`.
fn has_room(replica: Disk, master: Option<Disk>, memory: u64) -> bool {
    let needed = master.map_or(memory, |it| memory.min(it.available.saturating_mul(2)));
    replica.available >= needed.saturating_add((replica.total / 10).min(MARGIN_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_needs_clearly_more_space_than_the_master_had() {
        let disk = |available: u64, total: u64| Disk {
            available: available << 20,
            total: total << 20,
        };
        for (case, replica, master, memory, expected) in [
            ("the AOF fills both", disk(3, 64), 0, 20, false),
            ("the AOF fills one", disk(50, 64), 0, 20, true),
            ("a large volume", disk(300, 100_000), 0, 20, true),
            ("no snapshot fits", disk(320, 1000), 300, 700, false),
            ("a snapshot fits", disk(750, 1000), 300, 700, true),
            ("the disk is broken", disk(900, 1000), 900, 200, true),
        ] {
            let found = has_room(replica, Some(disk(master, 1000)), memory << 20);
            assert_eq!(found, expected, "{case}");
        }
    }
}
