//! The state shared by all connections of one [ledger](crate::gate::ledger): which replies are released, and whether requests may
//! pass.

use std::cell::{Cell, RefCell};
use std::task::Waker;

use tokio::sync::watch;

use crate::gate::ledger::Ticket;

#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Signal {
    /// Pass requests on.
    #[default]
    Flow,
    /// Hold requests back, because their replies could not be released.
    Stop,
    /// Close between two requests.
    Drain,
    /// Send what is released, and close.
    Abort,
}

#[derive(Debug, Default)]
pub(super) struct Session {
    released: Cell<Ticket>,
    waiters: RefCell<Vec<(Ticket, Waker)>>,
    signal: watch::Sender<Signal>,
}

impl Session {
    pub(super) fn is_released(&self, ticket: Ticket) -> bool {
        ticket <= self.released.get()
    }

    pub(super) fn wake_at(&self, ticket: Ticket, waker: &Waker) {
        self.waiters.borrow_mut().push((ticket, waker.clone()));
    }

    /// Releases all replies up to `ticket`.
    pub(super) fn release(&self, ticket: Ticket) {
        self.released.set(self.released.get().max(ticket));
        let mut waiters = self.waiters.borrow_mut();
        for (_, waker) in waiters.extract_if(.., |(own, _)| *own <= ticket) {
            waker.wake();
        }
    }

    pub(super) fn signals(&self) -> watch::Receiver<Signal> {
        self.signal.subscribe()
    }

    /// Returns whether the signal changed. A session that is ending does not resume.
    pub(super) fn signal(&self, next: Signal) -> bool {
        self.signal.send_if_modified(|signal| {
            let changes = next > *signal || (*signal, next) == (Signal::Stop, Signal::Flow);
            if changes {
                *signal = next;
            }
            changes
        })
    }
}
