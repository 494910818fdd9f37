//! Kills a server that the Dukes have replaced as master but cannot demote. The supervisor restarts it as a replica.
//!
//! The new master must be known to have the server's data. A server that is stalled or running a script is then killed at once: on
//! resuming, it would acknowledge writes that the new master does not have. Any other gets 30 seconds to step down. This module
//! never kills a master that has not been replaced, however long it is busy.

use std::net::IpAddr;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Recovery;
use crate::monitor::Monitor;
use crate::readiness::{Contact, Knowledge};
use crate::status::Kind;
use crate::supervisor::{Process, Supervisor};

/// How long a replaced master that runs no script gets to recover and follow the new one.
const GRACE: Duration = Duration::from_secs(30);
const PERIOD: Duration = Duration::from_secs(1);
const PERIOD_BUSY: Duration = Duration::from_millis(50);

impl Recovery {
    pub(crate) async fn restart_when_stuck(&self, monitor: &Monitor, supervisor: &Supervisor) -> ! {
        loop {
            monitor.wait_until(may_be_stuck).await;
            let (master, state) = tokio::select! {
                biased;
                () = monitor.wait_until(|it| !may_be_stuck(it)) => continue,
                found = self.confirm_stuck(monitor) => found,
            };
            self.kill(supervisor, master, state);
            monitor.wait_until(|it| !may_be_stuck(it)).await;
        }
    }

    /// Kills a stalled `server` as soon as another master has its data, and checks for that once per `period`.
    pub(crate) async fn kill_replaced(
        &self,
        supervisor: &Supervisor,
        server: &Process,
        period: Duration,
    ) {
        while server.is_alive() {
            match self.healthy_master().await {
                Ok(master) if server.is_alive() => {
                    return self.kill(supervisor, master, "was still unresponsive");
                }
                Ok(_) | Err(_) => sleep(period).await,
            }
        }
    }

    fn kill(&self, supervisor: &Supervisor, master: IpAddr, state: &str) {
        supervisor.kill();
        let detail =
            format!("restarted the former master, which {state} after {master} replaced it");
        self.status.record(Kind::StuckRestart, detail);
    }

    async fn confirm_stuck(&self, monitor: &Monitor) -> (IpAddr, &'static str) {
        let mut replaced = None;
        loop {
            sleep(if is_busy(&monitor.knowledge()) {
                PERIOD_BUSY
            } else {
                PERIOD
            })
            .await;
            let Ok(master) = self.healthy_master().await else {
                replaced = None;
                continue;
            };
            let now = Instant::now();
            let known = monitor.look(Duration::ZERO, PERIOD).await;
            if is_busy(&known) && known.heard >= Some(now) {
                return (master, "was still running a script");
            }
            if replaced.get_or_insert(now).elapsed() >= GRACE {
                return (master, "did not step down");
            }
        }
    }
}

fn is_busy(known: &Knowledge) -> bool {
    known.contact == Contact::Open && known.heard > known.told_role
}

/// A server that rejects the agent's password may have changed its role unseen, so it does not count.
fn may_be_stuck(known: &Knowledge) -> bool {
    known.is_master()
        && match known.contact {
            Contact::Open => is_busy(known) || known.astray.is_some(),
            Contact::Lost(_) => true,
            Contact::Absent | Contact::Refused(_) => false,
        }
}
