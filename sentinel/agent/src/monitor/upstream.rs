//! Detects a server that has lost its group although it reports a healthy role.
//!
//! A master that was replaced during a partition still reports itself as master, and its replicas report that they are in sync. A
//! replica whose link is silently dropped considers it up until `repl-timeout`, which defaults to a minute. None of them has the
//! group's writes, so Services must not route to them and evictions must not rely on their data, even without a running operator.
//!
//! Only positive evidence counts: Dukes that are unreachable or disagree make no pod unready. This module only affects readiness,
//! and never reconfigures the server.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::time::Duration;

use duke_resp::info::field;
use tokio::time::{Instant, sleep};

use super::Monitor;
use crate::dukes::Dukes;
use crate::link::kept::KeptLink;
use crate::readiness::Astray;

/// The interval between checks while nothing is wrong.
const PERIOD: Duration = Duration::from_secs(5);
/// The interval while there is a finding.
const PERIOD_IN_DOUBT: Duration = Duration::from_millis(250);
/// How long a finding must persist. The Dukes normally correct a server sooner.
const CONFIRMATION: Duration = Duration::from_secs(3);
/// How long a finding stays valid without being confirmed. A lost packet must not make a pod ready, and unreachable Dukes must not
/// keep it unready forever.
const MEMORY: Duration = Duration::from_secs(30);
/// How many seconds a master's heartbeat may be late. Together with the confirmation time, this exceeds the ten seconds for which
/// the Dukes tolerate a busy master, whose replicas lack no writes.
const OVERDUE_SECONDS: u64 = 8;

/// The result of one check.
#[derive(Clone, Copy, Debug)]
enum Look {
    Astray(Astray),
    /// Nothing contradicts the role that the server reports.
    Sound,
    /// The server is or follows this master, and no majority of the Dukes reports any master.
    Undecided(IpAddr),
}

/// Compares the source of a server's writes with the master that the Dukes report.
#[derive(Debug)]
pub(crate) struct Upstream {
    server: KeptLink,
    dukes: Dukes,
}

impl Upstream {
    /// Creates the check for this server and its Dukes.
    pub(crate) const fn new(server: KeptLink, dukes: Dukes) -> Self {
        Self { server, dukes }
    }

    /// Reports each persistent finding to the `monitor`, and clears it when it ends. A finding stays until the next one is
    /// confirmed.
    pub(crate) async fn run(&self, monitor: &Monitor) -> ! {
        loop {
            sleep(PERIOD).await;
            let mut look = self.look().await;
            while let Some(Look::Astray(astray)) = look {
                look = self.follow(astray, monitor).await;
            }
            monitor.find_astray(None);
        }
    }

    /// Repeats the check until its result changes, and returns the new one. Returns `None` if checks stay inconclusive for too
    /// long.
    async fn follow(&self, astray: Astray, monitor: &Monitor) -> Option<Look> {
        let first = Instant::now();
        let mut last = first;
        let is_about =
            |master| matches!(astray, Astray::Replaced { former, .. } if former == master);
        while last.elapsed() < MEMORY {
            sleep(PERIOD_IN_DOUBT).await;
            match self.look().await {
                Some(Look::Astray(found)) if found == astray => last = Instant::now(),
                Some(Look::Undecided(master)) if is_about(master) => continue,
                other @ Some(_) => return other,
                None => continue,
            }
            if last - first >= CONFIRMATION {
                monitor.find_astray(Some(astray));
            }
        }
        None
    }

    /// Returns `None` if the server does not answer.
    async fn look(&self) -> Option<Look> {
        let reply = self.server.order(&["INFO", "replication"]).await.ok()?;
        let info = str::from_utf8(reply.as_text()?).ok()?;
        if field(info, "role")? == "master" {
            return Some(self.ask_dukes(self.dukes.announced.ip()).await);
        }
        // The value is -1 while the link is down, which `ROLE` already shows.
        let Ok(unheard) = field(info, "master_last_io_seconds_ago")?.parse() else {
            return Some(Look::Sound);
        };
        if self.is_overdue(unheard).await? {
            return Some(Look::Astray(Astray::Unheard));
        }
        let followed = field(info, "master_host")?.parse().ok()?;
        Some(self.ask_dukes(followed).await)
    }

    /// Checks whether a majority reports this master. Ports are ignored, because replicas may use the TLS port.
    async fn ask_dukes(&self, master: IpAddr) -> Look {
        match self.dukes.consult_known().await.map(|it| it.master.ip()) {
            Some(named) if named == master => Look::Sound,
            Some(named) => Look::Astray(Astray::Replaced {
                former: master,
                named,
            }),
            None => Look::Undecided(master),
        }
    }

    /// Whether even an idle master should have sent a heartbeat within `unheard` seconds.
    async fn is_overdue(&self, unheard: u64) -> Option<bool> {
        let beyond = unheard.saturating_sub(OVERDUE_SECONDS);
        Some(beyond > 0 && beyond >= self.heartbeat_seconds().await?)
    }

    /// The heartbeat period, which is the same on all servers of a group.
    async fn heartbeat_seconds(&self) -> Option<u64> {
        self.server
            .setting("repl-ping-replica-period")
            .await?
            .parse()
            .ok()
    }
}
