//! Tracks each term of the server as master: while it lasts, fetches from the Dukes which replicas can confirm a write and how many
//! must. Afterwards it redirects clients to the new master.
//!
//! Services route to a former master for a second or two. The gate holds those connections until a majority of the Dukes names
//! another master, and then forwards them to that one's gate, in rounds like the [relay](crate::relay). If they name none within
//! five seconds, the connections go to the local server.

use std::net::IpAddr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::info;

use super::Gate;
use super::ledger::Authorisation;
use super::orders::{Redirect, View};
use crate::relay::rounds::{ROUND, Rounds};
use crate::relay::{TIME_LIVING, service, tunnel};

/// The interval between queries to the Dukes in normal operation.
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
    pub(super) async fn follow_terms(&self) -> ! {
        let (mut view, mut handled) = (self.view.subscribe(), 0);
        loop {
            let is_due = |it: &View| it.master_id.is_some() || it.terms > handled;
            drop(view.wait_for(is_due).await);
            let term = view.borrow().terms;
            self.orders.send_modify(|orders| orders.redirect = None);
            self.renew_authorisation(term).await;
            tokio::select! {
                biased;
                _ = view.wait_for(|it| it.terms > term) => {}
                () = self.redirect(term) => {}
            }
            self.set_redirect(term, Redirect::Over);
            self.set_forwarding(false);
            handled = term;
        }
    }

    /// Returns when the server is no longer master, or the Dukes have replaced it.
    async fn renew_authorisation(&self, term: u64) {
        let mut view = self.view.subscribe();
        let (mut was_named, mut pause) = (false, SHORTEST_PAUSE);
        loop {
            let seen = *view.borrow_and_update();
            let Some(id) = seen.master_id.filter(|_| seen.terms == term) else {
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
                    // Dukes of an `Async` group list no members. The last list then applies until the gate stops holding replies.
                    if let Some(replicas) = consent.replicas {
                        self.set_authorisation(Authorisation {
                            term: id,
                            members: replicas.hosts,
                            confirmations: replicas.confirmations,
                        });
                    }
                }
                // Right after a promotion, a majority may still name the predecessor.
                Some(_) if was_named => return,
                Some(_) | None => {}
            }
            let is_authorised = self
                .orders
                .borrow()
                .authorisation
                .as_ref()
                .map(|it| it.term)
                == Some(id);
            let wait = match (is_authorised, seen.is_stalled) {
                (true, false) => PERIOD,
                (true, true) => LONGEST_PAUSE,
                (false, _) => pause,
            };
            pause = if is_authorised {
                SHORTEST_PAUSE
            } else {
                longer(pause)
            };
            drop(timeout(wait, view.wait_for(|it| *it != seen)).await);
        }
    }

    fn set_authorisation(&self, authorisation: Authorisation) {
        self.orders.send_if_modified(|orders| {
            let is_new = orders.authorisation.as_ref() != Some(&authorisation);
            orders.authorisation = Some(authorisation);
            is_new
        });
    }

    fn set_redirect(&self, term: u64, redirect: Redirect) {
        self.orders
            .send_modify(|it| it.redirect = Some((term, redirect)));
    }

    async fn redirect(&self, term: u64) {
        let Ok(master) = timeout(HOLD_MAX, self.successor()).await else {
            return;
        };
        info!(%master, "the gate forwards clients to the new master");
        let before = self.status.gate.forwarded();
        self.set_forwarding(true);
        self.begin_round(term, master);
        tokio::select! {
            () = self.follow_successor(term) => {}
            () = self.run_rounds(term) => {}
        }
        self.set_redirect(term, Redirect::Over);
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
    fn begin_round(&self, term: u64, master: IpAddr) {
        let round = watch::Sender::new(false);
        self.set_redirect(term, Redirect::Successor { master, round });
    }

    fn destination(&self) -> Option<IpAddr> {
        match self.orders.borrow().redirect {
            Some((_, Redirect::Successor { master, .. })) => Some(master),
            Some((_, Redirect::Over)) | None => None,
        }
    }

    /// Follows further changes of master. Returns if the Dukes name this server again.
    async fn follow_successor(&self, term: u64) {
        loop {
            sleep(LONGEST_PAUSE).await;
            match self.dukes.consult_known().await.map(|it| it.master) {
                Some(master) if master == self.dukes.announced => return,
                Some(master) if Some(master.ip()) != self.destination() => {
                    self.begin_round(term, master.ip());
                }
                Some(_) | None => {}
            }
        }
    }

    /// Returns when the Service routes elsewhere and a round has passed without a new client.
    async fn run_rounds(&self, term: u64) {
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
            self.begin_round(term, master);
            sleep_until(end).await;
        }
    }
}
