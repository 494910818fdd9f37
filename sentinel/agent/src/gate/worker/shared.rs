//! What the worker's tasks share: runs the [state machine](super::state) on the clock, and carries out its effects.
//!
//! Each borrow of the state ends before an effect is applied. No method awaits, so other tasks see only complete transitions.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::rc::Rc;

use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tracing::{info, warn};

use super::Worker;
use super::budget::Budget;
use super::session::{Session, Signal};
use super::state::{Effects, LongStall, State};
use crate::gate::ledger::Ticket;
use crate::gate::orders::{Redirect, View};
use crate::gate::sample::Sample;
use crate::status::gate::GateStatus;

/// The server's connections that the gate leaves to replicas, Dukes, the agent and the operator.
const RESERVED_CLIENTS: usize = 32;
/// The most that one read takes.
const SCRATCH_BYTES: usize = 64 << 10;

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
    /// The ticket of the latest sample.
    pub(super) sampled: watch::Sender<Ticket>,
    state: RefCell<State>,
    session: RefCell<Rc<Session>>,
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
            sampled: watch::Sender::new(0),
            state: RefCell::new(State::new(Instant::now())),
            session: RefCell::default(),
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
        self.state.borrow().members()
    }

    pub(super) fn early_barriers(&self) -> u64 {
        self.state.borrow().early_barriers()
    }

    /// The session for a new connection, unless it is ending.
    pub(super) fn session(&self) -> Option<Rc<Session>> {
        let is_open = self.state.borrow().is_open();
        is_open.then(|| Rc::clone(&self.session.borrow()))
    }

    /// The ticket for reply bytes that were just read. 0 is always released.
    pub(super) fn ticket(&self) -> Ticket {
        let (ticket, needs_sample) = self.state.borrow_mut().ticket(Instant::now);
        if needs_sample {
            self.sample_wanted.notify_one();
        }
        ticket
    }

    /// Asks for a sample that is newer than this call. Returns its ticket.
    pub(super) fn request_sample(&self) -> Ticket {
        self.sample_wanted.notify_one();
        self.state.borrow().next_ticket()
    }

    /// To be called right before `INFO` goes to the local server.
    pub(super) fn begin_barrier(&self) -> Ticket {
        let (ticket, is_early) = self.state.borrow_mut().begin_barrier(Instant::now());
        if is_early {
            self.peers_wanted.notify_waiters();
        }
        ticket
    }

    /// Takes the local server's answer.
    pub(super) fn observe(&self, ticket: Ticket, sample: Sample, same_link: bool) {
        let effects = self
            .state
            .borrow_mut()
            .observe(ticket, sample, same_link, Instant::now());
        self.show_role(sample.is_master.then_some(sample));
        self.sampled.send_replace(ticket);
        self.apply(effects);
        if effects.is_waiting {
            self.peers_wanted.notify_waiters();
        }
    }

    /// Takes a member's answer. Returns whether it differs from the one before.
    pub(super) fn hear(&self, host: IpAddr, sample: Sample) -> bool {
        let (effects, is_new) = self.state.borrow_mut().hear(host, sample, Instant::now());
        self.apply(effects);
        is_new
    }

    pub(super) fn awaits(&self, host: IpAddr) -> bool {
        self.state.borrow().awaits(host)
    }

    pub(super) fn is_spare(&self, host: IpAddr) -> bool {
        self.state.borrow().is_spare(host)
    }

    /// The server is dead or exiting.
    pub(super) fn lose_server(&self) {
        self.show_role(None);
        let effects = self.state.borrow_mut().lose_server(Instant::now());
        self.apply(effects);
    }

    fn show_role(&self, master: Option<Sample>) {
        let master_id = master.map(|it| it.id);
        self.worker.view.send_if_modified(|view| {
            view.terms += u64::from(view.master_id.is_none() && master_id.is_some());
            std::mem::replace(&mut view.master_id, master_id) != master_id
        });
    }

    pub(super) fn apply_orders(&self) {
        let orders = self.worker.orders.borrow();
        let Some(config) = orders.config else {
            return;
        };
        self.budget.set_limit(config.buffer_bytes);
        let authorisation = orders.authorisation.clone();
        let view = *self.worker.view.borrow();
        let is_replaced = view.master_id.is_some()
            && matches!(orders.redirect, Some((term, Redirect::Successor { .. })) if term == view.terms);
        drop(orders);
        let now = Instant::now();
        let effects = self
            .state
            .borrow_mut()
            .configure(&config, authorisation, is_replaced, now);
        self.apply(effects);
        self.publish_progress(now);
    }

    /// Ends all connections between two requests.
    pub(super) fn close(&self) {
        self.session.borrow().signal(Signal::Drain);
    }

    fn apply(&self, effects: Effects) {
        let session = if effects.signal == Signal::Abort {
            self.session.take()
        } else {
            Rc::clone(&self.session.borrow())
        };
        if let Some(ticket) = effects.released {
            session.release(ticket);
        }
        if let Some(time) = effects.held_for {
            self.status().hold_seconds.observe(time.as_secs_f64());
        }
        if session.signal(effects.signal) {
            // Otherwise the status would report a stall until the next tick, while requests pass again.
            self.publish_progress(Instant::now());
        }
    }

    pub(super) fn tick(&self) {
        let (status, now) = (self.status(), Instant::now());
        status.beat();
        status
            .held_bytes
            .set(i64::try_from(self.budget.used()).unwrap_or(i64::MAX));
        let (effects, needs_sample) = self.state.borrow_mut().tick(now);
        self.apply(effects);
        if needs_sample {
            self.sample_wanted.notify_one();
        }
        self.peers_wanted.notify_waiters();
        self.publish_progress(now);
    }

    fn publish_progress(&self, now: Instant) {
        let master_id = self.worker.view.borrow().master_id;
        let progress = self.state.borrow_mut().progress(master_id, now);
        let (is_stalled, confirmations) = (progress.is_stalled, progress.confirmations);
        let update =
            |view: &mut View| std::mem::replace(&mut view.is_stalled, is_stalled) != is_stalled;
        self.worker.view.send_if_modified(update);
        self.status()
            .set_progress(confirmations, progress.overdue.map(Instant::into_std));
        match progress.long_stall {
            Some(LongStall::Began) => warn!(
                confirmations,
                "the gate holds all replies: too few replicas confirm writes"
            ),
            Some(LongStall::Ended) => info!("the gate no longer waits for replicas"),
            None => {}
        }
    }
}
