//! The worker's state: feeds the ledger, and turns its answers into releases, stalls and the end of sessions.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tracing::{info, warn};

use super::Worker;
use super::budget::Budget;
use super::session::{Session, Signal};
use crate::gate::ledger::{Ledger, Mandate, Ticket};
use crate::gate::orders::{Detour, View};
use crate::gate::sample::Sample;
use crate::status::gate::{GateStatus, Mode};

/// How long a reply may wait before the gate stops passing requests. Each further request could pop a job that no client receives.
const STALL: Duration = Duration::from_millis(100);
/// A stall is logged once it has lasted this long.
const LOGGED_STALL: Duration = Duration::from_secs(1);
/// How long the replicas get to confirm the last replies of a server that is dead or replaced.
const LAST_CONFIRMATION: Duration = Duration::from_millis(50);
/// The same for a demoted server, whose connections the Dukes have closed.
const DEMOTION: Duration = Duration::from_secs(1);
/// How often an idle gate samples its server.
const IDLE_PERIOD: Duration = Duration::from_secs(1);
/// The server's connections that the gate leaves to replicas, Dukes, the agent and the operator.
const RESERVED_CLIENTS: usize = 32;
/// The most that one read takes.
const SCRATCH_BYTES: usize = 64 << 10;

/// Why a session is about to end.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum End {
    Demoted,
    /// The server is dead, or has not noticed that it was replaced.
    Lost,
}

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) worker: Worker,
    pub(super) budget: Budget,
    /// All connections read into this buffer, so an idle one has none.
    pub(super) scratch: RefCell<Box<[u8]>>,
    /// Asks for a sample of the local server.
    pub(super) sample_wanted: Notify,
    /// Makes the members' tasks check whether they should send a request.
    pub(super) peers_wanted: Notify,
    /// Counts the barriers that probably follow a write, for which the members are asked along with the server.
    pub(super) early_barriers: Cell<u64>,
    /// The ticket of the latest sample.
    pub(super) sampled: watch::Sender<Ticket>,
    ledger: RefCell<Option<Ledger>>,
    session: RefCell<Rc<Session>>,
    end: Cell<Option<(End, Instant)>>,
    mandate: RefCell<Option<Mandate>>,
    holds: Cell<bool>,
    next: Cell<Ticket>,
    /// When the first reply with the `next` ticket was read.
    unasked_since: Cell<Option<Instant>>,
    /// The same for tickets whose request has no answer yet.
    unanswered_since: Cell<Option<Instant>>,
    /// When the request that is in flight was sent, or else the last one.
    asked: Cell<Instant>,
    was_written: Cell<bool>,
    is_stall_logged: Cell<bool>,
    connections_by_files: usize,
}

impl Shared {
    pub(super) fn new(worker: Worker, connections_by_files: usize) -> Self {
        Self {
            worker,
            budget: Budget::default(),
            scratch: RefCell::new(vec![0; SCRATCH_BYTES].into()),
            sample_wanted: Notify::new(),
            peers_wanted: Notify::new(),
            early_barriers: Cell::new(0),
            sampled: watch::Sender::new(0),
            ledger: RefCell::default(),
            session: RefCell::default(),
            end: Cell::new(None),
            mandate: RefCell::default(),
            holds: Cell::new(true),
            next: Cell::new(1),
            unasked_since: Cell::new(None),
            unanswered_since: Cell::new(None),
            asked: Cell::new(Instant::now()),
            was_written: Cell::new(false),
            is_stall_logged: Cell::new(false),
            connections_by_files,
        }
    }

    pub(super) fn status(&self) -> &GateStatus {
        &self.worker.status.gate
    }

    pub(super) fn connections_max(&self) -> usize {
        let orders = self.worker.orders.borrow();
        let by_server = orders
            .max_clients
            .map(|it| it - RESERVED_CLIENTS.min(it / 2));
        let by_memory = orders.config.map(|it| it.connections);
        let limits = by_server.into_iter().chain(by_memory);
        limits.fold(self.connections_by_files, usize::min)
    }

    pub(super) fn members(&self) -> BTreeSet<IpAddr> {
        let mandate = self.mandate.borrow();
        mandate.iter().flat_map(|it| &it.members).copied().collect()
    }

    /// The session for a new connection, unless it is ending.
    pub(super) fn session(&self) -> Option<Rc<Session>> {
        let is_open = self.end.get().is_none() && self.ledger.borrow().is_some();
        is_open.then(|| Rc::clone(&self.session.borrow()))
    }

    /// The ticket for reply bytes that were just read. 0 is always released.
    pub(super) fn ticket(&self) -> Ticket {
        if !self.holds.get() {
            return 0;
        }
        if self.unasked_since.get().is_none() {
            self.unasked_since.set(Some(Instant::now()));
            self.sample_wanted.notify_one();
        }
        self.next.get()
    }

    /// Asks for a sample that is newer than this call. Returns its ticket.
    pub(super) fn request_sample(&self) -> Ticket {
        self.sample_wanted.notify_one();
        self.next.get()
    }

    /// To be called right before `INFO` goes to the local server.
    pub(super) fn begin_barrier(&self) -> Ticket {
        let unasked = self.unasked_since.take();
        self.unanswered_since
            .set(self.unanswered_since.get().or(unasked));
        self.asked.set(Instant::now());
        if unasked.is_some() && self.was_written.get() {
            self.early_barriers.set(self.early_barriers.get() + 1);
            self.peers_wanted.notify_waiters();
        }
        self.next.replace(self.next.get() + 1)
    }

    /// Takes the local server's answer.
    pub(super) fn observe(&self, ticket: Ticket, sample: Sample, same_link: bool) {
        let replies = self.unanswered_since.take().map(|since| (ticket, since));
        let mut slot = self.ledger.borrow_mut();
        let is_demoted = match slot.as_mut() {
            Some(ledger) if ledger.is_continued_by(&sample, same_link) => {
                self.was_written
                    .set(sample.is_master && sample.offset > ledger.last().offset);
                ledger.observe(sample, replies);
                ledger.is_demoted()
            }
            Some(_) | None => {
                self.session.take().signal(Signal::Abort);
                *slot = Some(Ledger::new(sample));
                false
            }
        };
        drop(slot);
        if is_demoted {
            self.end_within(End::Demoted, DEMOTION);
        } else {
            self.end.set(None);
        }
        self.show_role(sample.is_master.then_some(sample));
        self.sampled.send_replace(ticket);
        if self.settle() {
            self.peers_wanted.notify_waiters();
        }
    }

    /// Takes a member's answer. Returns whether it differs from the one before.
    pub(super) fn hear(&self, host: IpAddr, sample: Sample) -> bool {
        let is_new = self
            .ledger
            .borrow_mut()
            .as_mut()
            .map(|it| it.hear(host, sample));
        self.settle();
        is_new == Some(true)
    }

    pub(super) fn awaits(&self, host: IpAddr) -> bool {
        self.holds.get()
            && self
                .ledger
                .borrow()
                .as_ref()
                .is_some_and(|it| it.awaits(host))
    }

    /// The server is dead or exiting.
    pub(super) fn lose_server(&self) {
        self.show_role(None);
        if self.ledger.borrow().is_some() {
            self.end_within(End::Lost, LAST_CONFIRMATION);
            self.settle();
        }
    }

    fn end_within(&self, end: End, time: Duration) {
        let deadline = Instant::now() + time;
        let earlier = self.end.get().map_or(deadline, |(_, at)| at.min(deadline));
        self.end.set(Some((end, earlier)));
    }

    fn show_role(&self, master: Option<Sample>) {
        let master_id = master.map(|it| it.id);
        self.worker.view.send_if_modified(|view| {
            view.reigns += u64::from(view.master_id.is_none() && master_id.is_some());
            std::mem::replace(&mut view.master_id, master_id) != master_id
        });
    }

    pub(super) fn apply_orders(&self) {
        let orders = self.worker.orders.borrow();
        let Some(config) = orders.config else {
            return;
        };
        self.budget.set_limit(config.buffer_bytes);
        self.mandate
            .replace(orders.mandate.clone().map(|mandate| Mandate {
                confirmations: match mandate.confirmations {
                    0 => config.confirmations,
                    count => count,
                },
                ..mandate
            }));
        let view = *self.worker.view.borrow();
        let is_replaced = view.master_id.is_some()
            && matches!(orders.detour, Some((reign, Detour::Successor { .. })) if reign == view.reigns);
        drop(orders);
        self.holds.set(config.mode != Mode::Passing);
        if !self.holds.get() {
            self.session
                .borrow()
                .release(self.next.replace(self.next.get() + 1));
        }
        if is_replaced {
            self.abort_session();
        }
        self.settle();
        self.publish_progress();
    }

    /// Ends all connections between two requests.
    pub(super) fn close(&self) {
        self.session.borrow().signal(Signal::Drain);
    }

    fn abort_session(&self) {
        self.session.take().signal(Signal::Abort);
        self.ledger.take();
        self.end.set(None);
    }

    /// Releases what is confirmed, and updates the session's signal. Returns whether replies are still waiting.
    fn settle(&self) -> bool {
        let (now, session) = (Instant::now(), Rc::clone(&self.session.borrow()));
        if let Some(ledger) = self.ledger.borrow_mut().as_mut()
            && let Some((ticket, since)) = ledger.release(self.mandate.borrow().as_ref())
        {
            session.release(ticket);
            self.status()
                .hold_seconds
                .observe((now - since).as_secs_f64());
        }
        let waiting_since = self.waiting_since();
        match self.end.get() {
            Some((end, deadline))
                if now >= deadline || (end, waiting_since) == (End::Lost, None) =>
            {
                self.abort_session();
            }
            Some(_) => session.signal(Signal::Stop),
            None if waiting_since.is_some_and(|since| now - since > STALL) => {
                session.signal(Signal::Stop);
            }
            None => session.signal(Signal::Flow),
        }
        waiting_since.is_some()
    }

    fn waiting_since(&self) -> Option<Instant> {
        let since = self.ledger.borrow().as_ref()?.waiting_since();
        since.filter(|_| self.holds.get())
    }

    pub(super) fn tick(&self) {
        let status = self.status();
        status.beat();
        status
            .held_bytes
            .set(i64::try_from(self.budget.used()).unwrap_or(i64::MAX));
        let is_waiting = self.settle();
        // Without samples, a stalled gate would never see its server's demotion.
        if is_waiting || self.asked.get().elapsed() >= IDLE_PERIOD {
            self.sample_wanted.notify_one();
        }
        self.peers_wanted.notify_waiters();
        self.publish_progress();
    }

    fn publish_progress(&self) {
        let overdue = self.waiting_since().filter(|since| since.elapsed() > STALL);
        let is_answered = *self.sampled.borrow() + 1 >= self.next.get();
        let is_stalled = overdue.is_some() || (!is_answered && self.asked.get().elapsed() > STALL);
        let update =
            |view: &mut View| std::mem::replace(&mut view.is_stalled, is_stalled) != is_stalled;
        self.worker.view.send_if_modified(update);
        let (master_id, mandate) = (self.worker.view.borrow().master_id, self.mandate.borrow());
        let mandate = mandate.as_ref().filter(|it| Some(it.reign) == master_id);
        let confirmations = mandate.map(|it| it.confirmations);
        self.status()
            .set_progress(confirmations, overdue.map(Instant::into_std));
        let is_long = overdue.is_some_and(|since| since.elapsed() > LOGGED_STALL);
        match (self.is_stall_logged.replace(is_long), is_long) {
            (false, true) => warn!(
                confirmations,
                "the gate holds all replies: too few replicas confirm writes"
            ),
            (true, false) => info!("the gate no longer waits for replicas"),
            _ => {}
        }
    }
}
