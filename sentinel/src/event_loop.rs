//! The task that runs the driver: it waits for events, passes them to the driver and carries out the resulting actions.
//!
//! The loop only schedules, and guarantees that:
//!
//! - All actions are carried out before the next event is handled.
//! - `tick` runs at the deadline, or as soon after it as pending link events and a bounded share of client events are handled.
//! - A state is acknowledged only once it is durable.
//!
//! It never logs a whole event or action, because some contain passwords.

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

use crate::connection::lanes::{Arrivals, Lanes, lanes};
use crate::connection::link::Link;
use crate::connection::shared::Shared;
use crate::connection::tls::Connector;
use crate::errand::Errands;
use crate::ready::Ready;
use crate::store::{Store, Written};

/// The capacity of the queue of link events. It allows several for each of ten thousand links, so that a [round](EventLoop::round)
/// sees everything that has arrived.
const LINK_EVENTS_MAX: usize = 64 * 1024;
/// The connection timeout. A single lost SYN already costs a second.
const CONNECT_PATIENCE: Duration = Duration::from_millis(1500);
/// How long clients are served in one round.
const CLIENTS_SHARE: Duration = Duration::from_millis(5);
/// After a round that gave work to this many links, their tasks run before the next round.
const BURST: usize = 32;
/// How many times they run at most, because a server could send without end.
const PASSES_MAX: usize = 4;

/// The receiving ends of the loop's event channels.
#[derive(Debug)]
pub(crate) struct Sources {
    clients: Arrivals,
    links: mpsc::Receiver<Event>,
    /// The outcomes of state writes.
    durable: mpsc::UnboundedReceiver<Written>,
    /// The results of errands: DNS lookups, file access and scripts.
    errands: mpsc::UnboundedReceiver<ErrandInput>,
}

/// The other ends of the [`Sources`].
#[derive(Debug)]
pub(crate) struct Senders {
    pub(crate) clients: Lanes,
    pub(crate) links: mpsc::Sender<Event>,
    pub(crate) durable: mpsc::UnboundedSender<Written>,
    pub(crate) errands: mpsc::UnboundedSender<ErrandInput>,
}

/// The channels of one loop.
pub(crate) fn channels() -> (Senders, Sources) {
    let clients = lanes();
    let links = mpsc::channel(LINK_EVENTS_MAX);
    let (durable, errands) = (mpsc::unbounded_channel(), mpsc::unbounded_channel());
    let senders = Senders {
        clients: clients.0,
        links: links.0,
        durable: durable.0,
        errands: errands.0,
    };
    let sources = Sources {
        clients: clients.1,
        links: links.1,
        durable: durable.1,
        errands: errands.1,
    };
    (senders, sources)
}

impl Sources {
    /// The next queued result of one of the driver's actions, without waiting.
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

/// The driver and the resources on which its actions are carried out.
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
    /// The links that have unsent commands.
    asked: Vec<LinkId>,
    /// How many links were started or sent commands in this round.
    burst: usize,
    events: mpsc::Sender<Event>,
    /// `None` if this Duke cannot open TLS connections.
    connector: Option<Connector>,
    /// Whether new connections use TLS.
    encrypts: bool,
}

/// Why the loop ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Ended {
    /// A simulated crash was requested. The process exits with this status.
    Crashed(u8),
    /// The engine was asked to shut down.
    Shutdown,
    /// A source of events closed, which happens only when the runtime is torn down.
    Torn,
}

impl Drop for EventLoop {
    /// Disconnects all clients, so that they try another Duke at once.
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
        let mut had_crowd = false;
        loop {
            if mem::take(&mut self.links.burst) >= BURST || had_crowd {
                catch_up(&sources.links).await;
            }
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
                Some(event) = sources.clients.next(), if self.takes_requests() => Some(event),
                else => return Ended::Torn,
            };
            had_crowd = match self.round(first, &mut sources) {
                Continue(had_crowd) => had_crowd,
                Break(ended) => return ended,
            };
        }
    }

    /// Passes pending events to the driver, and only then runs its timers. `first` is the event that ended the wait, unless the
    /// timer did. Returns whether clients used their whole share of the round.
    ///
    /// In the other order, an overloaded Duke would mistake its own backlog for unresponsive peers, and add to it by retrying. All
    /// results of the driver's actions are drained, which terminates because no other task runs meanwhile. Client events get only a
    /// fixed share of time.
    fn round(&mut self, first: Option<Event>, sources: &mut Sources) -> ControlFlow<Ended, bool> {
        for event in first
            .into_iter()
            .chain(iter::from_fn(|| sources.next_outcome()))
        {
            self.handle(event)?;
        }
        let had_crowd = self.serve(&mut sources.clients)?;
        let now = self.shared.now();
        self.shared.with(|driver| {
            if driver.deadline().is_some_and(|due| due <= now) {
                driver.tick(now);
            }
        });
        self.drain()?;
        Continue(had_crowd)
    }

    /// Handles queued client events. Returns whether their share of the round ran out.
    fn serve(&mut self, clients: &mut Arrivals) -> ControlFlow<Ended, bool> {
        let until = Instant::now() + CLIENTS_SHARE;
        while self.takes_requests()
            && let Some(event) = clients.try_next()
        {
            self.handle(event)?;
            if Instant::now() >= until {
                return Continue(true);
            }
        }
        Continue(false)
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

    /// Carries out all pending actions of the driver. Breaks if one of them ends the loop.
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
            Action::Save { sequence, text } => {
                let needs_sync = self.shared.with(|driver| driver.engine().needs_sync());
                self.store.write(sequence, text, needs_sync);
            }
            Action::Control(Control::Shutdown) => {
                info!("received SHUTDOWN");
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
    /// Creates an empty set of links that report to `events`. With a `connector` they use TLS from the start if `encrypts` is set,
    /// and otherwise once the driver requests it.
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

    /// Sends the queued commands of all links.
    fn push(&mut self) {
        self.burst += self.asked.len();
        for link in self.asked.drain(..) {
            if let Some(link) = self.open.get(&link) {
                link.push();
            }
        }
    }
}

/// Lets the links' tasks read pending replies into `events`. Left alone, the runtime would resume the loop after a few dozen tasks,
/// when thousands more requests may be due, and would preempt a busy loop only after about a hundred rounds.
async fn catch_up(events: &mpsc::Receiver<Event>) {
    for _ in 0..PASSES_MAX {
        let before = events.len();
        // Yielding polls the sockets. The new task then queues behind all tasks that became ready.
        yield_now().await;
        drop(tokio::spawn(async {}).await);
        if events.len() < before + BURST {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn catching_up_hears_every_link_and_ends_although_they_never_do() {
        let (senders, mut sources) = channels();
        for link in (0..500).map(LinkId) {
            let events = senders.links.clone();
            tokio::spawn(async move {
                while events
                    .send(Event::LinkUp { link, local: None })
                    .await
                    .is_ok()
                {
                    yield_now().await;
                }
            });
        }
        catch_up(&sources.links).await;
        let last = Event::LinkUp {
            link: LinkId(499),
            local: None,
        };
        assert!(iter::from_fn(|| sources.next_outcome()).any(|event| event == last));
    }
}
