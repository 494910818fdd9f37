//! The one task that runs the driver: waits for something to happen, tells the driver all that has, carries out
//! everything it wants, and waits again.
//!
//! Decides nothing but whose turn it is. Promises that all actions are taken before the next event, that `tick`
//! comes at the deadline or as soon after it as what has come is read, and that a state is acknowledged only when it is
//! durable. Logs no event or action whole: some hold passwords.

use std::collections::HashMap;
use std::iter;
use std::mem;
use std::net::SocketAddr;
use std::ops::ControlFlow::{self, Break, Continue};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use duke_core::driver::{Action, Driver, Event};
use duke_core::{Control, Errand, ErrandInput, LinkId};
use tokio::sync::mpsc;
use tokio::task::yield_now;
use tokio::time::{Instant, sleep_until};
use tracing::info;

use crate::connection::link::Link;
use crate::connection::shared::Shared;
use crate::connection::tls::Connector;
use crate::errand::Errands;
use crate::ready::Ready;
use crate::store::{Store, Written};

/// Events of clients that may wait for the driver before their senders do.
pub(crate) const CLIENT_EVENTS_MAX: usize = 1024;
/// The same of links: several for each of ten thousand, so that a [round](EventLoop::round) has all that has come.
pub(crate) const LINK_EVENTS_MAX: usize = 64 * 1024;
/// How long a connection attempt may take; a lost first packet alone costs a second.
const CONNECT_PATIENCE: Duration = Duration::from_millis(1500);
/// For so many events of links a round takes one more of a client.
const LINK_EVENTS_PER_CLIENT: usize = 64;
/// After a round that gave work to so many links, all of them have their turn before the next.
const BURST: usize = 32;
/// How often they have it then at most: one may have a server that talks without end.
const PASSES_MAX: usize = 4;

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

impl Sources {
    /// Something that came of what the driver wanted, if it is there already.
    fn next_outcome(&mut self) -> Option<Event> {
        let written = self.durable.try_recv().map(event_of);
        written
            .or_else(|_| self.links.try_recv())
            .or_else(|_| self.errands.try_recv().map(Event::Errand))
            .ok()
    }
}

fn event_of(written: Written) -> Event {
    match written {
        Written::Durable(sequence) => Event::Saved(sequence),
        Written::Failed(sequence) => Event::SaveFailed(sequence),
    }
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
    /// How many were started or sent something in this round.
    burst: usize,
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
    pub(crate) async fn run(mut self, mut sources: Sources) -> Ended {
        let mut timer = pin!(sleep_until(Instant::now()));
        if let Break(ended) = self.drain() {
            return ended;
        }
        loop {
            self.links.catch_up(&sources.links).await;
            let deadline = self.shared.with(|driver| driver.deadline());
            if let Some(deadline) = deadline.map(|deadline| self.shared.instant(deadline))
                && deadline != timer.deadline()
            {
                timer.as_mut().reset(deadline);
            }
            let first = tokio::select! {
                biased;
                () = &mut timer, if deadline.is_some() => None,
                Some(written) = sources.durable.recv() => Some(event_of(written)),
                Some(event) = sources.links.recv() => Some(event),
                Some(input) = sources.errands.recv() => Some(Event::Errand(input)),
                Some(event) = sources.clients.recv(), if self.takes_requests() => Some(event),
                else => return Ended::Torn,
            };
            if let Break(ended) = self.round(first, &mut sources) {
                return ended;
            }
        }
    }

    /// Tells the driver what has happened, and only then lets it do what is due. `first` is what ended the wait, unless the
    /// clock did.
    ///
    /// Otherwise a Duke with too much to do would take its own backlog for others' silence, and add to it by asking again. What
    /// was asked for comes whole, and of clients only a share, however many there are.
    fn round(&mut self, first: Option<Event>, sources: &mut Sources) -> ControlFlow<Ended> {
        let is_served = matches!(first, Some(Event::Requested { .. }));
        let share = usize::from(!is_served) + sources.links.len() / LINK_EVENTS_PER_CLIENT;
        for event in first
            .into_iter()
            .chain(iter::from_fn(|| sources.next_outcome()))
        {
            self.handle(event)?;
        }
        for _ in 0..share {
            if self.takes_requests()
                && let Ok(event) = sources.clients.try_recv()
            {
                self.handle(event)?;
            }
        }
        let now = self.shared.now();
        self.shared.with(|driver| {
            if driver.deadline().is_some_and(|due| due <= now) {
                driver.tick(now);
            }
        });
        self.drain()
    }

    fn takes_requests(&self) -> bool {
        self.shared.with(|driver| driver.takes_requests())
    }

    fn handle(&mut self, event: Event) -> ControlFlow<Ended> {
        if let Event::LinkDown { link, .. } = &event {
            drop(self.links.open.remove(link));
        }
        let now = self.shared.now();
        self.shared.with(|driver| driver.handle(now, event));
        self.drain()
    }

    /// Carries out everything the driver wants; says so if that is the end.
    fn drain(&mut self) -> ControlFlow<Ended> {
        loop {
            while let Some(action) = self.shared.with(Driver::poll) {
                self.carry_out(action)?;
            }
            if !self.shared.with(Driver::step) {
                self.links.push();
                return Continue(());
            }
        }
    }

    fn carry_out(&mut self, action: Action) -> ControlFlow<Ended> {
        match action {
            Action::Connect { link, address } => {
                self.links.start(link, address, self.links.encrypts);
            }
            Action::Knock { link, address } => self.links.start(link, address, false),
            Action::Control(Control::Crash(status)) => return Break(Ended::Crashed(status)),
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
                return Break(Ended::Shutdown);
            }
        }
        Continue(())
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
            burst: 0,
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
        self.burst += 1;
    }

    fn send(&mut self, link: LinkId, words: &[bytes::Bytes]) {
        if let Some(known) = self.open.get(&link) {
            known.send(words);
            if self.asked.last() != Some(&link) {
                self.asked.push(link);
            }
        }
    }

    /// After a burst, lets the links' tasks read what has come into `events`. The runtime by itself comes back to the loop after a
    /// few dozen tasks, in which time thousands of further questions can fall due.
    async fn catch_up(&mut self, events: &mpsc::Receiver<Event>) {
        if mem::take(&mut self.burst) < BURST {
            return;
        }
        for _ in 0..PASSES_MAX {
            let before = events.len();
            // Sockets are polled, and then a new task stands behind all that are ready.
            yield_now().await;
            drop(tokio::spawn(async {}).await);
            if events.len() < before + BURST {
                return;
            }
        }
    }

    /// Sends what servers are asked.
    fn push(&mut self) {
        self.burst += self.asked.len();
        for link in self.asked.drain(..) {
            if let Some(link) = self.open.get(&link) {
                link.push();
            }
        }
    }
}
