//! The layer between an [`Engine`] and the sockets, disk and clock. Like the engine, it does no I/O.
//!
//! The driver admits clients, batches their requests, and answers master lookups from a cache. It matches replies to
//! requests on outgoing connections, writes one state at a time, and keeps time from running backwards. It also bounds
//! the memory that slow clients or a hung disk can take up.
//!
//! The caller carries out the driver's [`Action`]s. The simulator runs the same driver, so it tests these decisions
//! too.
//!
//! # How to run it
//!
//! 1. Report events with [`Driver::handle`]. Call [`Driver::tick`] at [`Driver::deadline`], after handling what has
//!    arrived by then, because an unread reply counts as silence.
//! 2. Then carry out all actions from [`Driver::poll`] in order, and call [`Driver::step`]. Repeat until that returns
//!    false.
//! 3. Pass bytes from clients to [`Driver::receive`] as they arrive. Queue any event that it returns, and handle that
//!    only while [`Driver::takes_requests`] is true.
//! 4. Write to clients with [`Driver::transmit`]. If a socket does not accept everything at once, the connection's own
//!    task writes the rest, as [`Driver::work`] directs.

mod admission;
mod boundary;
mod clients;
mod directory;
mod intake;
mod jam;
mod links;
mod publication;
mod send_buffer;
#[cfg(test)]
mod tests;

pub use self::{
    boundary::{Action, Event},
    clients::{Lane, Received},
    send_buffer::{Wake, Work},
};

use std::{collections::VecDeque, net::SocketAddr, time::Duration};

use duke_resp::{Bytes, BytesMut, Frame, Protocol, RequestError, encode};

use self::{
    clients::{Clients, FULL, Refused},
    jam::Jam,
    links::Links,
    publication::Publication,
    send_buffer::{End, Overflow},
};
use crate::{
    engine::Engine,
    id::{ClientId, LinkId, RequestId},
    input::{ClientInput, DiskInput, Input, LinkError, LinkInput},
    mutation::{Broken, DriverMutant},
    output::Output,
    time::{Time, earliest},
};

/// How many subscribers are sent an event before the first flush.
const SOON: usize = 64;

/// Limits on the resources that clients can use.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The maximum number of ordinary clients.
    pub clients_max: usize,
    /// Additional connections, which must first authenticate as another Duke, an agent or the operator.
    pub reserved: usize,
    /// The unsent bytes at which a client is disconnected. Redis Sentinel allows subscribers 8 MiB for a minute. Our
    /// events are about a hundred bytes each, and a client that is ten thousand events behind will not catch up.
    pub buffer_bytes_max: usize,
    /// How many outputs may wait for the state to become durable. At this limit no more requests are read, so a hung
    /// disk cannot make replies pile up. After a second, the clients that wait for a reply are disconnected.
    pub held_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            clients_max: 10_000,
            reserved: 0,
            buffer_bytes_max: 1024 * 1024,
            held_max: 4096,
        }
    }
}

/// An engine with its connection handling and buffering.
#[derive(Debug)]
pub struct Driver {
    engine: Engine,
    limits: Limits,
    now: Time,
    /// The time of the engine's last tick.
    ticked: Option<Time>,
    /// Inputs queued for the engine.
    inputs: VecDeque<Input>,
    /// Actions to return before the engine's next output.
    actions: VecDeque<Action>,
    /// An event that has not been sent to all its subscribers yet.
    publication: Option<Publication>,
    clients: Clients,
    links: Links,
    jam: Jam,
    /// The sequence number of the state that is being written.
    saving: Option<u64>,
    /// The newest state that waits to be written.
    unsaved: Option<(u64, String)>,
    broken: Broken<DriverMutant>,
}

impl Driver {
    /// Drives an engine that was just created.
    #[must_use]
    pub fn new(engine: Engine, limits: Limits) -> Self {
        Self {
            engine,
            limits,
            now: Time::default(),
            ticked: None,
            inputs: VecDeque::new(),
            actions: VecDeque::new(),
            publication: None,
            clients: Clients::new(limits.clients_max, limits.reserved, limits.buffer_bytes_max),
            links: Links::default(),
            jam: Jam::default(),
            saving: None,
            unsaved: None,
            broken: Broken::default(),
        }
    }

    /// Enables a deliberate fault, for the simulator.
    #[cfg(feature = "mutation")]
    pub fn mutate(&mut self, mutant: DriverMutant) {
        self.broken.set(mutant);
    }

    /// Handles one event.
    pub fn handle(&mut self, now: Time, event: Event) {
        self.pass(now);
        match event {
            Event::Broken { client, error } => self.broken(client, error),
            Event::Errand(input) => self.inputs.push_back(Input::Errand(input)),
            Event::Joined {
                client,
                secured,
                users,
            } => self
                .inputs
                .extend(self.clients.join(client, secured, users)),
            Event::JoinedExternally { client, secured } => {
                let joined = self.clients.join_externally(client, secured);
                self.inputs.extend(joined);
            }
            Event::Left { client } => self.close(client, End::Flushed),
            Event::LinkDown { link, error } => {
                if self.links.close(link) {
                    self.inputs
                        .push_back(Input::Link(link, LinkInput::Down(error)));
                }
            }
            Event::LinkUp { link, local } => {
                if self.links.is_open(link) {
                    let local = local.map(|local| Input::Link(link, LinkInput::Local(local)));
                    self.inputs.extend(local);
                    self.inputs.push_back(Input::Link(link, LinkInput::Up));
                }
            }
            Event::Quiet { client } => self
                .inputs
                .push_back(Input::Client(client, ClientInput::Quiet)),
            Event::Received { link, frame } => match self.links.receive(link, frame) {
                Ok(input) => self.inputs.extend(input),
                Err(error) => self.give_up(link, error),
            },
            Event::Requested { client, requests } => {
                let inputs = requests.into_iter();
                self.inputs
                    .extend(inputs.map(|words| Input::Client(client, ClientInput::Asked(words))));
            }
            Event::Saved(sequence) => {
                // The retry of a failed write may succeed after a newer write has been started.
                self.saving = self.saving.filter(|saving| *saving != sequence);
                self.inputs
                    .push_back(Input::Disk(DiskInput::Persisted(sequence)));
                self.save();
            }
            Event::SaveFailed(sequence) => {
                self.inputs
                    .push_back(Input::Disk(DiskInput::Failed(sequence)));
                if self.unsaved.is_some() {
                    self.saving = None;
                    self.save();
                }
            }
        }
    }

    /// Advances time and runs the timers that are due.
    pub fn tick(&mut self, now: Time) {
        self.pass(now);
        self.ticked = Some(self.now);
        self.engine.tick(self.now);
        self.clear_jam();
    }

    /// When to call [`Driver::tick`]. Never twice within a millisecond, which is the engine's resolution.
    #[must_use]
    pub fn deadline(&self) -> Option<Time> {
        let deadline = earliest([self.engine.deadline(), self.jam.deadline()])?;
        let next = |ticked: Time| ticked.after(Duration::from_millis(1));
        Some(
            self.ticked
                .map_or(deadline, |ticked| deadline.max(next(ticked))),
        )
    }

    /// Advances the clock, but never backwards. Callers read the time at different moments, so `now` may be older than
    /// the last value.
    fn pass(&mut self, now: Time) {
        self.now = self.now.max(now);
    }

    /// Whether client requests are accepted now. If not, the caller must leave them unread.
    #[must_use]
    pub fn takes_requests(&self) -> bool {
        self.engine.held() < self.limits.held_max
    }

    /// Passes the next queued input to the engine. Returns false if there is none.
    ///
    /// Drain [`Driver::poll`] after each step. Its outputs may disconnect a client whose requests are still queued.
    pub fn step(&mut self) -> bool {
        // The engine must learn of cached replies before any later input from the same clients.
        if !self.inputs.is_empty()
            && let Some(served) = self.clients.next_served()
        {
            self.engine.handle(self.now, served);
            return true;
        }
        while let Some(input) = self.inputs.pop_front() {
            let mut asker = None;
            if let Input::Client(client, ClientInput::Asked(words)) = &input {
                match self.clients.may_ask(*client, words) {
                    Ok(true) => asker = Some(*client),
                    Ok(false) => continue,
                    Err(Refused) => {
                        self.refuse(*client);
                        continue;
                    }
                }
            }
            self.engine.handle(self.now, input);
            if let Some(client) = asker {
                let proven = self.engine.is_privileged(client);
                self.clients.prove(client, proven);
            }
            return true;
        }
        self.jam.note(self.now, !self.takes_requests());
        false
    }

    /// The next action to carry out.
    pub fn poll(&mut self) -> Option<Action> {
        loop {
            if let Some(action) = self.actions.pop_front() {
                return Some(action);
            }
            if let Some(publication) = self.publication.take() {
                self.publish(publication, usize::MAX);
            }
            let output = self.engine.poll()?;
            self.carry_out(output);
        }
    }

    /// Handles an output here if possible, and turns it into an action if it needs I/O.
    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Answer { client, reply } => {
                let answered = self.clients.answer(client, &reply);
                self.check(client, answered);
            }
            Output::Close { client } => self.close(client, End::Flushed),
            Output::Connect { link, address } => {
                self.links.open(link);
                self.act(Action::Connect { link, address });
            }
            Output::Control(control) => self.act(Action::Control(control)),
            Output::Directory { name, reply } => self.clients.list(name, reply.as_ref()),
            Output::Disconnect { link } => {
                self.links.close(link);
                self.act(Action::Disconnect { link });
            }
            Output::Distrust => self.clients.distrust(),
            Output::Errand(errand) => self.act(Action::Errand(errand)),
            Output::Knock { link, address } => {
                self.links.open(link);
                self.act(Action::Knock { link, address });
            }
            Output::Listen { link } => self.links.listen(link),
            Output::Persist { sequence, text } => {
                self.unsaved = Some((sequence, text));
                self.save();
            }
            Output::Protocol { client, protocol } => self.clients.speak(client, protocol),
            Output::Publish { clients, message } => {
                self.publish(Publication::new(clients, &message), SOON);
            }
            Output::Request {
                link,
                request,
                words,
            } => self.ask(link, request, words),
            Output::Trust { client } => self.clients.trust(client),
        }
    }

    fn act(&mut self, action: Action) {
        self.actions.push_back(action);
    }

    /// Starts to write the newest state, unless a write is in progress.
    fn save(&mut self) {
        if self.saving.is_some() {
            return;
        }
        let Some((sequence, text)) = self.unsaved.take() else {
            return;
        };
        self.saving = Some(sequence);
        let text = self.broken.spoil(text);
        self.act(Action::Save { sequence, text });
        if self.broken.is(DriverMutant::AcknowledgeEarly) {
            self.inputs
                .push_back(Input::Disk(DiskInput::Persisted(sequence)));
        }
    }

    // --- outgoing connections ---

    fn ask(&mut self, link: LinkId, request: RequestId, words: Vec<Bytes>) {
        match self.links.ask(link, request, &words) {
            Ok(true) => self.act(Action::Request {
                link,
                request,
                words,
            }),
            Ok(false) => {}
            Err(error) => self.give_up(link, error),
        }
    }

    /// Disconnects a peer that violates the protocol or leaves too many requests unanswered.
    fn give_up(&mut self, link: LinkId, error: LinkError) {
        tracing::debug!(?link, ?error, "gave up a link");
        self.links.close(link);
        self.act(Action::Disconnect { link });
        self.inputs
            .push_back(Input::Link(link, LinkInput::Down(error)));
    }

    // --- clients ---

    /// Admits a new connection. Returns `None` if there is no room, in which case the caller sends [`Driver::refusal`].
    pub fn admit(&mut self, address: SocketAddr) -> Option<ClientId> {
        let (client, evicted) = self.clients.admit(address)?;
        if let Some(evicted) = evicted {
            tracing::debug!(client = ?evicted, "dropped a client that did not log in");
            self.close(evicted, End::Cut);
        }
        Some(client)
    }

    /// The error to send to a connection that was not admitted.
    #[must_use]
    pub fn refusal() -> BytesMut {
        let mut buffer = BytesMut::new();
        encode(&Frame::error(FULL), Protocol::Resp2, &mut buffer);
        buffer
    }

    /// Frees a client's slot after its connection has been closed.
    pub fn release(&mut self, client: ClientId) {
        self.inputs.extend(self.clients.remove(client));
    }

    /// Consumes requests from the front of `buffer`, and answers those that the cache covers.
    pub fn receive(&mut self, now: Time, client: ClientId, buffer: &mut BytesMut) -> Received {
        let received = self.clients.receive(now, client, buffer);
        if self.shed(client) == Some(client) {
            *buffer = BytesMut::new();
            return Received::Nothing;
        }
        received
    }

    /// The queue for this client's next event.
    #[must_use]
    pub fn lane(&self, client: ClientId) -> Lane {
        self.clients.lane(client)
    }

    /// Whether [`Driver::transmit`] has a client to serve.
    #[must_use]
    pub fn is_any_ready(&self) -> bool {
        self.clients.is_any_ready()
    }

    /// Offers the next client's pending output to `write`, which returns how many bytes the socket accepted. Returns
    /// `None` if no client is waiting.
    pub fn transmit(
        &mut self,
        write: impl FnOnce(ClientId, &[u8]) -> usize,
    ) -> Option<(ClientId, Wake)> {
        self.clients.transmit(write)
    }

    /// The next job for a connection's own task. The bytes from its previous job count as written.
    pub fn work(&mut self, client: ClientId) -> Work {
        // Check the limit first. The socket may accept the next bytes at once, so they must not count yet.
        self.shed(client);
        self.clients.work(client)
    }

    /// Closes every client connection after its pending output, so that clients turn to another Duke at once.
    pub fn shut_down(&mut self) {
        self.clients.close_all();
    }

    fn broken(&mut self, client: ClientId, error: RequestError) {
        if error != RequestError::ForeignProtocol {
            let reply = Frame::error(format!("ERR {error}"));
            let answered = self.clients.answer(client, &reply);
            self.check(client, answered);
        }
        self.close(client, End::Flushed);
    }

    /// Rejects a client in a reserved slot that sent a command before authenticating.
    fn refuse(&mut self, client: ClientId) {
        let answered = self.clients.answer(client, &Frame::error(FULL));
        self.check(client, answered);
        self.close(client, End::Flushed);
    }

    /// Queues an event for up to `most` subscribers. If more remain, a flush follows, so that the first need not wait
    /// for the rest.
    fn publish(&mut self, mut publication: Publication, most: usize) {
        for _ in 0..most {
            let Some(client) = publication.next_client() else {
                break;
            };
            let print = |protocol, buffer: &mut BytesMut| publication.print(protocol, buffer);
            let told = self.clients.append(client, print);
            self.check(client, told);
        }
        if !publication.is_over() {
            self.publication = Some(publication);
            self.act(Action::Flush);
        }
    }

    fn check(&mut self, client: ClientId, told: Result<(), Overflow>) {
        if told.is_err() {
            tracing::debug!(?client, "dropped a client that does not read");
            self.close(client, End::Cut);
        }
        self.shed(client);
    }

    /// Disconnects one client if all clients together use too much memory, and returns it.
    fn shed(&mut self, active: ClientId) -> Option<ClientId> {
        let client = self.clients.greediest(active)?;
        tracing::debug!(?client, "dropped a client that uses too much buffer memory");
        self.close(client, End::Cut);
        Some(client)
    }

    /// Closes a client's connection, and queues the input that informs the engine.
    fn close(&mut self, client: ClientId, end: End) {
        self.inputs.extend(self.clients.close(client, end));
    }

    // --- inspection ---

    /// Read-only access to the engine.
    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }
}
