//! Finds out that a server has lost its group, although it says that all is well.
//!
//! A master that was replaced behind a cut is master to itself, and its replicas are in sync with it. A replica whose link is cut
//! without a word takes that for alive until `repl-timeout`, a minute unless set. Neither has the group's writes, so that
//! Services must not lead there, nor evictions count on its copy, whether or not an operator runs.
//!
//! Only evidence counts: Dukes who do not answer, or do not agree, make nobody unready. The server is told nothing.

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

/// From one look to the next while nothing is found.
const PERIOD: Duration = Duration::from_secs(5);
/// The same while something is.
const PERIOD_IN_DOUBT: Duration = Duration::from_millis(250);
/// How long a finding has to last. Dukes put servers right sooner.
const CONFIRMATION: Duration = Duration::from_secs(3);
/// How long it stands without being found again. A lost packet must not make a pod ready, nor absent Dukes keep it unready.
const MEMORY: Duration = Duration::from_secs(30);
/// By how many seconds a master's heartbeat may be late. With the confirmation that outlasts the ten for which Dukes bear with a
/// busy master, whose replicas lack nothing.
const OVERDUE_SECONDS: u64 = 8;

/// What one look finds.
#[derive(Clone, Copy, Debug)]
enum Look {
    Astray(Astray),
    /// Nothing against what the server says of its role.
    Sound,
    /// It is or hears this master, and no majority of the Dukes names any.
    Undecided(IpAddr),
}

/// Holds where one server's writes come from against whom the Dukes name.
#[derive(Debug)]
pub(crate) struct Upstream {
    server: KeptLink,
    dukes: Dukes,
}

impl Upstream {
    /// Of this server, in the group of these Dukes.
    pub(crate) const fn new(server: KeptLink, dukes: Dukes) -> Self {
        Self { server, dukes }
    }

    /// Tells the `monitor` of each finding that lasts, and when there is none any more. One stands until the next has lasted.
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

    /// Looks again and again until something else is found, and returns that. Nothing if no look has told for long.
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

    /// Nothing if the server does not tell.
    async fn look(&self) -> Option<Look> {
        let reply = self.server.order(&["INFO", "replication"]).await.ok()?;
        let info = str::from_utf8(reply.as_text()?).ok()?;
        if field(info, "role")? == "master" {
            return Some(self.ask_dukes(self.dukes.announced.ip()).await);
        }
        // It is -1 without a link, of which the server's role tells.
        let Ok(unheard) = field(info, "master_last_io_seconds_ago")?.parse() else {
            return Some(Look::Sound);
        };
        if self.is_overdue(unheard).await? {
            return Some(Look::Astray(Astray::Unheard));
        }
        let followed = field(info, "master_host")?.parse().ok()?;
        Some(self.ask_dukes(followed).await)
    }

    /// Whether a majority names this master. Ports say nothing: replicas may follow at the one for TLS.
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

    /// Whether a master without a write to pass on would have been heard within so many seconds.
    async fn is_overdue(&self, unheard: u64) -> Option<bool> {
        let beyond = unheard.saturating_sub(OVERDUE_SECONDS);
        Some(beyond > 0 && beyond >= self.heartbeat_seconds().await?)
    }

    /// All servers of a group have the same.
    async fn heartbeat_seconds(&self) -> Option<u64> {
        self.server
            .setting("repl-ping-replica-period")
            .await?
            .parse()
            .ok()
    }
}
