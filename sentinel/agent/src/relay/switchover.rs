//! Takes the master's address ahead of a switchover.
//!
//! The Dukes disconnect all clients when they demote the master, and a replica answers writes with `READONLY` even while it is
//! paused. A client that reconnects at once would get that error before the agent could react. So the agent listens first: it
//! connects new clients to its own server while that is master, and holds them from the demotion until a successor is known, for a
//! few seconds at most. It does not do this in Cluster mode, where the server redirects clients itself.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use tracing::info;

use super::listener::Listener;
use super::{Relay, STALL_PATIENCE, Taken};
use crate::monitor::Monitor;
use crate::readiness::{Contact, Knowledge};

/// How long taking the address may delay a switchover.
const PREPARE_TIMEOUT: Duration = Duration::from_millis(500);
/// How long to wait for the demotion, and then again for a successor.
const WINDOW: Duration = Duration::from_secs(3);
/// How much longer the agent listens for a server that is too busy to take its address back.
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Preparation {
    Idle,
    /// A switchover was announced at this time.
    Requested(Instant),
    Listening,
}

impl Relay {
    /// Announces a switchover away from this server. Returns whether the agent now listens at its address.
    pub(crate) async fn prepare_switchover(&self) -> bool {
        let prepared = timeout(PREPARE_TIMEOUT, async {
            if self.redirects || self.named().await != Some(self.address.announced) {
                return false;
            }
            self.preparation.send_modify(|state| {
                if *state != Preparation::Listening {
                    *state = Preparation::Requested(Instant::now());
                }
            });
            let mut states = self.preparation.subscribe();
            let settled = states.wait_for(|it| !matches!(it, Preparation::Requested(_)));
            settled.await.is_ok_and(|it| *it == Preparation::Listening)
        });
        prepared.await.unwrap_or(false)
    }

    /// Waits until the server is no longer master. After an announced switchover, returns its address, leading to the successor.
    pub(super) async fn wait_for_demotion(&self, monitor: &Arc<Monitor>) -> Option<Taken<'_>> {
        let is_requested =
            |it: &Preparation| matches!(it, Preparation::Requested(at) if at.elapsed() < WINDOW);
        let mut states = self.preparation.subscribe();
        loop {
            tokio::select! {
                biased;
                () = monitor.wait_until(Knowledge::is_deposed) => return None,
                () = async { drop(states.wait_for(is_requested).await) } => {}
            }
            if let Some(taken) = self.listen_ahead(monitor).await {
                return Some(taken);
            }
        }
    }

    async fn listen_ahead(&self, monitor: &Arc<Monitor>) -> Option<Taken<'_>> {
        let held_back = self.supervisor.hold_back().await;
        // This connection is kept for the way back, because the server may be at `maxclients` by then.
        let Some(mut link) = self.address.prepare_return(PREPARE_TIMEOUT).await else {
            self.preparation.send_replace(Preparation::Idle);
            return None;
        };
        let opened = match self.address.vacate(&mut link).await {
            Ok(()) => Listener::open(&self.address, self.address.announced, monitor)
                .await
                .ok(),
            Err(_) => None,
        };
        let Some(mut listener) = opened else {
            self.preparation.send_replace(Preparation::Idle);
            drop(held_back);
            self.address.give_back(Some(link)).await;
            return None;
        };
        self.preparation.send_replace(Preparation::Listening);
        info!("listening at the master's address ahead of a switchover");
        let successor = tokio::select! {
            never = listener.serve(&self.metrics) => never,
            master = self.switchover(monitor) => Some(master),
            // The Dukes recognize a dead master by refused connections.
            () = monitor.wait_until(|it| it.contact == Contact::Absent) => None,
            () = expiry(monitor) => None,
        };
        self.preparation.send_replace(Preparation::Idle);
        if let Some(master) = successor {
            listener.leads_to().send_replace(master);
            return Some(Taken {
                held_back,
                listener,
                claim: None,
            });
        }
        let fresh = tokio::select! {
            never = listener.serve(&self.metrics) => never,
            fresh = self.address.prepare_return(STALL_PATIENCE) => fresh,
        };
        listener.end_last_round();
        let tunnels = listener.close();
        drop(held_back);
        let deposed = monitor.wait_until(Knowledge::is_deposed);
        tokio::join!(
            self.address.give_back(fresh.or(Some(link))),
            tunnels.end(deposed)
        );
        info!("no switchover took place; released the server's address");
        None
    }

    /// Waits for a demotion that is not rolled back, and returns the new master.
    async fn switchover(&self, monitor: &Monitor) -> SocketAddr {
        loop {
            monitor.wait_until(Knowledge::is_deposed).await;
            tokio::select! {
                biased;
                () = monitor.wait_until(Knowledge::is_master) => {}
                master = self.successor() => return master,
            }
        }
    }
}

async fn expiry(monitor: &Monitor) {
    sleep(WINDOW).await;
    let now = Some(Instant::now());
    drop(timeout(BUSY_TIMEOUT, monitor.wait_until(|it| it.told_role >= now)).await);
    if monitor.knowledge().is_deposed() {
        sleep(WINDOW).await;
    }
}
