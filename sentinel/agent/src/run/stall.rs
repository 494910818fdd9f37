//! Watches a server that has stopped answering: reports it to the Dukes while it computes, and fences it once they replace it.
//!
//! From outside, a slow command such as `KEYS` looks like a frozen process. The agent can distinguish the two by the main thread's
//! state and CPU time.
//!
//! A replaced master that resumes answers every request that waits in its sockets before a Duke can demote it, and those writes are
//! lost. Only killing it prevents that. So the agent suspends a replaced master that has stalled for 400 ms, and kills it as soon
//! as the new master is known to have the data. Without that proof it may hold the last copy, and resumes after two seconds, if
//! possible with a queued command that disconnects its clients.

use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use duke_resp::info::field;
use tokio::time::{Instant, sleep, timeout};
use tracing::{debug, warn};

use crate::beat;
use crate::dukes::Dukes;
use crate::link::{Link, LinkError, orphan};
use crate::monitor::Monitor;
use crate::recovery::Recovery;
use crate::settings::Server;
use crate::supervisor::{Process, Supervisor};

const PING_PERIOD: Duration = Duration::from_millis(250);
/// The interval in a group without Dukes, where a stall only affects readiness, and only after six seconds.
const LONE_PING_PERIOD: Duration = Duration::from_secs(1);
/// How long a reply may take before the server counts as stalled, and the interval between reports after that.
const SAMPLE_PERIOD: Duration = Duration::from_millis(100);
/// The interval between queries to the Dukes during a master's stall.
const MASTER_PERIOD: Duration = Duration::from_millis(10);
/// A shorter stall is not fenced: the server may be in the middle of a role change.
const FENCE_AFTER: Duration = Duration::from_millis(400);
/// How long a replaced master stays suspended without proof that its successor has the data.
const SUSPENSION: Duration = Duration::from_secs(2);
const RETRY: Duration = Duration::from_millis(100);
/// The server's log records each rejected login.
const REFUSED_RETRY: Duration = Duration::from_secs(1);
/// Drops the replies that were not sent yet, and holds new writes until a Duke has demoted the server.
const FENCE: [&[&str]; 2] = [
    &["CLIENT", "PAUSE", "1000", "WRITE"],
    &["CLIENT", "KILL", "TYPE", "normal"],
];

/// One process of the server.
#[derive(Debug)]
struct Identity {
    process: Process,
    run_id: String,
}

#[derive(Debug)]
pub(super) struct Stalls {
    pub(super) server: Server,
    pub(super) monitor: Arc<Monitor>,
    pub(super) supervisor: Arc<Supervisor>,
    pub(super) dukes: Dukes,
    pub(super) recovery: Option<Recovery>,
}

impl Stalls {
    /// Watches in every role, because a server can stall before the agent has seen its promotion.
    pub(super) async fn run(&self) -> ! {
        let mut identity = None;
        loop {
            let started = Instant::now();
            let Err(error) = self.session(&mut identity).await;
            debug!(%error, "lost the connection that detects stalls");
            let pause = if matches!(error, LinkError::Refused(_)) {
                REFUSED_RETRY
            } else {
                RETRY
            };
            sleep(pause.saturating_sub(started.elapsed())).await;
        }
    }

    async fn session(&self, known: &mut Option<Identity>) -> Result<Infallible, LinkError> {
        let stalled_login = async {
            let Some(identity) = known.as_ref() else {
                return pending().await;
            };
            self.wait_for_replacement(identity).await;
            self.fence(identity).await
        };
        let (mut link, identity) = tokio::select! {
            biased;
            connected = self.connect() => connected?,
            never = stalled_login => never,
        };
        let identity = &*known.insert(identity);
        loop {
            tokio::select! {
                error = link.end() => return Err(error),
                () = self.wait_for_next_ping() => {}
            }
            link.send(&[&["PING"]]).await?;
            tokio::select! {
                biased;
                answered = self.replies(&mut link) => {
                    answered?;
                    continue;
                }
                () = self.wait_for_replacement(identity) => {}
            }
            link.send(&FENCE).await?;
            tokio::select! {
                biased;
                answered = self.replies(&mut link) => answered?,
                never = self.fence(identity) => never,
            }
        }
    }

    async fn wait_for_next_ping(&self) {
        if self.dukes.are_absent() {
            let present = self.dukes.wait_until_present();
            drop(timeout(beat::until_next(LONE_PING_PERIOD), present).await);
        } else {
            sleep(beat::until_next(PING_PERIOD)).await;
        }
    }

    async fn connect(&self) -> Result<(Link, Identity), LinkError> {
        let connect = async {
            let mut link = Link::enter(&self.server, &self.dukes.users).await?;
            let reply = link.order(&["INFO", "server"]).await?;
            let info = reply.as_text().map(|text| String::from_utf8_lossy(text));
            let identity = info.and_then(|info| self.identify(&info));
            let foreign = || LinkError::Refused("the server is not the agent's child".to_owned());
            Ok((link, identity.ok_or_else(foreign)?))
        };
        self.unless_orphaned(connect).await
    }

    fn identify(&self, info: &str) -> Option<Identity> {
        let pid = field(info, "process_id")?.parse().ok()?;
        Some(Identity {
            process: self.supervisor.process(pid)?,
            run_id: field(info, "run_id")?.to_owned(),
        })
    }

    async fn replies(&self, link: &mut Link) -> Result<(), LinkError> {
        self.unless_orphaned(link.replies()).await.map(drop)
    }

    /// A server that answers on a new connection is not stalled.
    async fn unless_orphaned<T>(
        &self,
        answer: impl Future<Output = Result<T, LinkError>>,
    ) -> Result<T, LinkError> {
        tokio::select! {
            biased;
            answer = answer => answer,
            _ = orphan::replacement(&self.server, &self.dukes.users) => Err(LinkError::Closed),
        }
    }

    /// Race this against a reply. Returns when the server was master during its stall, and the Dukes report another.
    async fn wait_for_replacement(&self, identity: &Identity) {
        let started = Instant::now();
        let replaced = async {
            sleep(SAMPLE_PERIOD).await;
            let mut was_master = self.monitor.knowledge().is_master();
            loop {
                let named = self.dukes.consult_known().await.map(|it| it.master);
                if named == Some(self.dukes.announced) {
                    was_master = true;
                } else if named.is_some()
                    && was_master
                    && started.elapsed() >= FENCE_AFTER
                    && identity.process.is_alive()
                {
                    return;
                }
                let is_urgent = was_master && named.is_some();
                sleep(if is_urgent { MASTER_PERIOD } else { RETRY }).await;
            }
        };
        tokio::select! {
            biased;
            () = Box::pin(replaced) => {}
            never = self.report_computing(identity) => never,
        }
    }

    async fn report_computing(&self, identity: &Identity) -> ! {
        let mut ticks = None;
        loop {
            sleep(SAMPLE_PERIOD).await;
            if identity.process.is_computing(&mut ticks) {
                self.monitor.note_activity();
                let (dukes, run_id) = (self.dukes.clone(), identity.run_id.clone());
                // Spawned, so that an unreachable Duke does not delay the next report to the others.
                tokio::spawn(async move { dukes.report_busy(&run_id).await });
            }
        }
    }

    async fn fence(&self, identity: &Identity) -> ! {
        if let Some(recovery) = &self.recovery {
            let kill = |period| recovery.kill_replaced(&self.supervisor, &identity.process, period);
            let suspension = identity.process.suspend();
            let killed = timeout(SUSPENSION, Box::pin(kill(MASTER_PERIOD))).await;
            drop(suspension);
            if killed.is_err() {
                warn!(
                    "keeping the stalled former master, because the new master may lack its data"
                );
                Box::pin(kill(REFUSED_RETRY)).await;
            }
        }
        pending().await
    }
}
