//! Follows each reign of the server with the Dukes: fetches the mandate while it lasts, and then sends clients to the successor.
//!
//! Services route to a former master for a second or two. The gate holds those connections until a majority of the Dukes names
//! another master, and then forwards them to that one's gate, in rounds like the [relay](crate::relay).

use std::net::IpAddr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::info;

use super::Gate;
use super::ledger::Mandate;
use super::orders::{Detour, View};
use crate::relay::rounds::{ROUND, Rounds};
use crate::relay::{TIME_LIVING, service, tunnel};

/// The interval between questions to the Dukes while all is well.
const PERIOD: Duration = Duration::from_secs(1);
/// The first pause while clients wait for the Dukes' answer. Each further one is half as long again.
const SHORTEST_PAUSE: Duration = Duration::from_millis(2);
const LONGEST_PAUSE: Duration = Duration::from_millis(100);
/// How long new connections wait for a successor. After that, the local server gives them its errors.
const HOLD_MAX: Duration = Duration::from_secs(5);

fn longer(pause: Duration) -> Duration {
    (pause * 3 / 2).min(LONGEST_PAUSE)
}

impl Gate {
    pub(super) async fn follow_reigns(&self) -> ! {
        let (mut view, mut handled) = (self.view.subscribe(), 0);
        loop {
            let is_due = |it: &View| it.master_id.is_some() || it.reigns > handled;
            drop(view.wait_for(is_due).await);
            let reign = view.borrow().reigns;
            self.orders.send_modify(|orders| orders.detour = None);
            self.renew_mandate(reign).await;
            tokio::select! {
                biased;
                _ = view.wait_for(|it| it.reigns > reign) => {}
                () = self.detour(reign) => {}
            }
            self.set_detour(reign, Detour::Over);
            self.set_forwarding(false);
            handled = reign;
        }
    }

    /// Returns when the server is no longer master, or the Dukes have replaced it.
    async fn renew_mandate(&self, reign: u64) {
        let mut view = self.view.subscribe();
        let (mut was_named, mut pause) = (false, SHORTEST_PAUSE);
        loop {
            let seen = *view.borrow_and_update();
            let Some(id) = seen.master_id.filter(|_| seen.reigns == reign) else {
                return;
            };
            let consent = tokio::select! {
                biased;
                _ = view.wait_for(|it| it.master_id != Some(id)) => continue,
                consent = self.dukes.consult_known() => consent,
            };
            match consent {
                Some(consent) if consent.master == self.dukes.announced => {
                    was_named = true;
                    // Dukes of an `Async` group list no members. The last list then stands until the gate stops holding.
                    if let Some(replicas) = consent.replicas {
                        self.set_mandate(Mandate {
                            reign: id,
                            members: replicas.hosts,
                            confirmations: replicas.confirmations,
                        });
                    }
                }
                // Right after a promotion, a majority may still name the predecessor.
                Some(_) if was_named => return,
                Some(_) | None => {}
            }
            let has_mandate = self.orders.borrow().mandate.as_ref().map(|it| it.reign) == Some(id);
            let wait = match (has_mandate, seen.is_stalled) {
                (true, false) => PERIOD,
                (true, true) => LONGEST_PAUSE,
                (false, _) => pause,
            };
            pause = if has_mandate {
                SHORTEST_PAUSE
            } else {
                longer(pause)
            };
            drop(timeout(wait, view.wait_for(|it| *it != seen)).await);
        }
    }

    fn set_mandate(&self, mandate: Mandate) {
        self.orders.send_if_modified(|orders| {
            let is_new = orders.mandate.as_ref() != Some(&mandate);
            orders.mandate = Some(mandate);
            is_new
        });
    }

    fn set_detour(&self, reign: u64, detour: Detour) {
        self.orders
            .send_modify(|it| it.detour = Some((reign, detour)));
    }

    async fn detour(&self, reign: u64) {
        let Ok(master) = timeout(HOLD_MAX, self.successor()).await else {
            return;
        };
        info!(%master, "the gate forwards clients to the new master");
        let before = self.status.gate.forwarded();
        self.set_forwarding(true);
        self.begin_round(reign, master);
        tokio::select! {
            () = self.follow_successor(reign) => {}
            () = self.run_rounds(reign) => {}
        }
        self.set_detour(reign, Detour::Over);
        if self.status.gate.forwarded() > before {
            sleep(tunnel::LAST_CLOSE).await;
        }
    }

    async fn successor(&self) -> IpAddr {
        let mut pause = SHORTEST_PAUSE;
        loop {
            match self.dukes.consult_known().await {
                Some(named) if named.master != self.dukes.announced => return named.master.ip(),
                Some(_) | None => sleep(pause).await,
            }
            pause = longer(pause);
        }
    }

    /// Ends the forwarded connections between two requests, and sends new ones to `master`.
    fn begin_round(&self, reign: u64, master: IpAddr) {
        let round = watch::Sender::new(false);
        self.set_detour(reign, Detour::Successor { master, round });
    }

    fn destination(&self) -> Option<IpAddr> {
        match self.orders.borrow().detour {
            Some((_, Detour::Successor { master, .. })) => Some(master),
            Some((_, Detour::Over)) | None => None,
        }
    }

    /// Follows further changes of master. Returns if the Dukes name this server again.
    async fn follow_successor(&self, reign: u64) {
        loop {
            sleep(LONGEST_PAUSE).await;
            match self.dukes.consult_known().await.map(|it| it.master) {
                Some(master) if master == self.dukes.announced => return,
                Some(master) if Some(master.ip()) != self.destination() => {
                    self.begin_round(reign, master.ip());
                }
                Some(_) | None => {}
            }
        }
    }

    /// Returns when the Service routes elsewhere and a round has passed without a new client.
    async fn run_rounds(&self, reign: u64) {
        let mut counted = self.status.gate.forwarded();
        let stays = || self.stops_at.get().is_none();
        service::wait_while_routed(self.service.as_deref(), self.dukes.announced, stays, || ())
            .await;
        let mut rounds = Rounds::new(Instant::now(), TIME_LIVING * 2);
        sleep(if stays() { TIME_LIVING } else { ROUND }).await;
        loop {
            let stops_at = self.stops_at.get().map(|at| rounds.deadline().min(*at));
            let forwarded = self.status.gate.forwarded();
            let master = self.destination().filter(|_| forwarded > counted);
            let Some((master, end)) = master.zip(rounds.next_end(Instant::now(), stops_at)) else {
                return;
            };
            counted = forwarded;
            self.begin_round(reign, master);
            sleep_until(end).await;
        }
    }
}
