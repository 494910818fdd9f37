//! The one task that runs the driver: waits for one thing to happen, tells the driver, carries out
//! everything it wants, and waits again.
//!
//! Decides nothing but whose turn it is. Promises that all actions are taken before the next event, that `tick`
//! comes no later than the deadline while the process may run, and that a state is acknowledged only when it is
//! durable. Logs no event or action whole: some hold passwords.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use duke_core::driver::{Action, Driver, Event};
use duke_core::{Control, Errand, ErrandInput, LinkId};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use tracing::info;

use crate::connection::link::Link;
use crate::connection::shared::Shared;
use crate::connection::tls::Connector;
use crate::errand::Errands;
use crate::ready::Ready;
use crate::store::{Store, Written};

/// Events that may wait for the driver from each side before their senders do.
pub(crate) const EVENTS_MAX: usize = 1024;
/// How long a connection attempt may take; a lost first packet alone costs a second.
const CONNECT_PATIENCE: Duration = Duration::from_millis(1500);
/// Events of links in a row after which a client has its turn.
const STREAK_MAX: usize = 64;

/// Everything that is listened to.
#[derive(Debug)]
pub(crate) struct Sources {
    pub(crate) clients: mpsc::Receiver<Event>,
    pub(crate) links: mpsc::Receiver<Event>,
    /// States that were written, or could not be.
    pub(crate) durable: mpsc::UnboundedReceiver<Written>,
    /// What was found out beside the loop: hosts, files, scripts.
    pub(crate) errands: mpsc::UnboundedReceiver<ErrandInput>,
}

/// Everything the driver acts upon.
pub(crate) struct EventLoop {
    /// The driver, and clients' sockets.
    pub(crate) shared: Arc<Shared>,
    pub(crate) store: Store,
    pub(crate) ready: Ready,
    pub(crate) links: Links,
    pub(crate) errands: Errands,
}

/// Outgoing connections.
pub(crate) struct Links {
    open: HashMap<LinkId, Link>,
    /// Those with commands that are still to be sent.
    asked: Vec<LinkId>,
    events: mpsc::Sender<Event>,
    /// None if this Duke cannot make connections with TLS.
    connector: Option<Connector>,
    /// Connections are made with TLS from now on.
    encrypts: bool,
}

/// Why the loop ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Ended {
    /// A failure was to be simulated; the process ends with this status.
    Crashed(u8),
    /// The engine was asked to shut down.
    Shutdown,
    /// A source of events closed, which happens only when the runtime is torn down.
    Torn,
}

impl Drop for EventLoop {
    /// Nobody is answered any more: clients are to learn it at once, and ask another Duke.
    fn drop(&mut self) {
        self.links.push();
        self.shared.with(Driver::shut_down);
        while self.shared.flush() {}
    }
}

impl EventLoop {
    /// Runs until the engine shuts down.
    ///
    /// The clock comes first, then what was asked for (disk, links), and clients last: however many
    /// there are, they cannot delay a failover. But a server that talks without end does not keep them
    /// waiting for ever either.
    pub(crate) async fn run(mut self, mut sources: Sources) -> Ended {
        let mut armed = Instant::now();
        let mut timer = pin!(sleep_until(armed));
        let mut streak = 0_usize;
        loop {
            if let Some(ended) = self.drain() {
                return ended;
            }
            let (deadline, taking) = self
                .shared
                .with(|driver| (driver.deadline(), driver.takes_requests()));
            let deadline = deadline.map(|deadline| self.shared.instant(deadline));
            if let Some(deadline) = deadline
                && deadline != armed
            {
                armed = deadline;
                timer.as_mut().reset(deadline);
            }
            if streak >= STREAK_MAX {
                streak = 0;
                if taking && let Ok(event) = sources.clients.try_recv() {
                    self.handle(event);
                    continue;
                }
            }
            tokio::select! {
                biased;
                () = &mut timer, if deadline.is_some() => {
                    let now = self.shared.now();
                    self.shared.with(|driver| driver.tick(now));
                }
                Some(written) = sources.durable.recv() => self.handle(match written {
                    Written::Durable(sequence) => Event::Saved(sequence),
                    Written::Failed(sequence) => Event::SaveFailed(sequence),
                }),
                Some(event) = sources.links.recv() => {
                    streak += 1;
                    self.handle(event);
                }
                Some(input) = sources.errands.recv() => self.handle(Event::Errand(input)),
                Some(event) = sources.clients.recv(), if taking => {
                    streak = 0;
                    self.handle(event);
                }
                else => return Ended::Torn,
            }
        }
    }

    fn handle(&mut self, event: Event) {
        if let Event::LinkDown { link, .. } = &event {
            drop(self.links.open.remove(link));
        }
        let now = self.shared.now();
        self.shared.with(|driver| driver.handle(now, event));
    }

    /// Carries out everything the driver wants; says so if that is the end.
    fn drain(&mut self) -> Option<Ended> {
        loop {
            while let Some(action) = self.shared.with(Driver::poll) {
                let ended = self.carry_out(action);
                if ended.is_some() {
                    return ended;
                }
            }
            if !self.shared.with(Driver::step) {
                self.links.push();
                return None;
            }
        }
    }

    fn carry_out(&mut self, action: Action) -> Option<Ended> {
        match action {
            Action::Connect { link, address } => {
                self.links.start(link, address, self.links.encrypts);
            }
            Action::Knock { link, address } => self.links.start(link, address, false),
            Action::Control(Control::Crash(status)) => return Some(Ended::Crashed(status)),
            Action::Disconnect { link } => drop(self.links.open.remove(&link)),
            Action::Control(Control::Encrypt(encrypts)) => self.links.encrypts = encrypts,
            Action::Errand(errand) => self.send(errand),
            Action::Flush => drop(self.shared.flush()),
            Action::Control(Control::LogLevel(level)) => crate::log::set(level),
            Action::Control(Control::Ready(ready)) => self.ready.set(ready),
            Action::Request { link, words, .. } => self.links.send(link, &words),
            Action::Save { sequence, text } => self.store.save(sequence, text),
            Action::Control(Control::Shutdown) => {
                info!("was told to shut down");
                return Some(Ended::Shutdown);
            }
        }
        None
    }

    fn send(&mut self, errand: Errand) {
        match errand {
            Errand::Check { path } => self.errands.check(path),
            Errand::KillScript { script } => self.errands.kill(script),
            Errand::Measure => self.errands.measure(),
            Errand::Read { path } => self.errands.read(path),
            Errand::Resolve { host } => self.errands.resolve(host),
            Errand::RunScript { script, words } => self.errands.run(script, words),
            Errand::Write { path, text } => self.errands.write(path, text),
        }
    }
}

impl Links {
    /// None yet; what happens on them goes to `events`. They are made with TLS if there is a `connector`, at once
    /// or when the driver says so.
    pub(crate) fn new(
        events: mpsc::Sender<Event>,
        connector: Option<Connector>,
        encrypts: bool,
    ) -> Self {
        Self {
            encrypts,
            open: HashMap::new(),
            asked: Vec::new(),
            events,
            connector,
        }
    }

    fn start(&mut self, link: LinkId, address: SocketAddr, encrypts: bool) {
        let connector = self.connector.clone().filter(|_| encrypts);
        let started = Link::start(
            link,
            address,
            CONNECT_PATIENCE,
            connector,
            self.events.clone(),
        );
        self.open.insert(link, started);
    }

    fn send(&mut self, link: LinkId, words: &[bytes::Bytes]) {
        if let Some(known) = self.open.get(&link) {
            known.send(words);
            if self.asked.last() != Some(&link) {
                self.asked.push(link);
            }
        }
    }

    /// Sends what servers are asked.
    fn push(&mut self) {
        for link in self.asked.drain(..) {
            if let Some(link) = self.open.get(&link) {
                link.push();
            }
        }
    }
}
