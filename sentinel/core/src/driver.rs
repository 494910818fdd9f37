//! The driver of an [`Engine`], without any I/O: everything between it and sockets, disk and clock that is a
//! decision.
//!
//! Decides who gets a place and who may be answered without the engine, how requests are batched, when a client
//! that does not read is dropped, how much may wait for the disk and which state is written next, what belongs to
//! which request, and that time never runs backwards. Whoever has sockets and a clock carries out its
//! [`Action`]s; the simulator has none, and runs the same driver.
//!
//! # How to run it
//!
//! 1. Say what happened with [`Driver::handle`], and call [`Driver::tick`] at [`Driver::deadline`], behind what has come by then:
//!    an answer that is still unread counts as silence.
//! 2. Then, until [`Driver::step`] says that the engine has heard everything: carry out what [`Driver::poll`]
//!    gives, in order, until it gives nothing.
//! 3. Bytes of clients go through [`Driver::receive`], whenever they come; what that leaves to the engine is an
//!    event to be handled in its turn, and not before [`Driver::takes_requests`].
//! 4. What clients are sent is written by [`Driver::transmit`] and, where a socket does not take it at once, by
//!    whoever serves the connection, as [`Driver::work`] says.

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

/// Subscribers that hear of an event at once.
const SOON: usize = 64;

/// How much others may take from a Duke.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Clients served at a time, whoever they are.
    pub clients_max: usize,
    /// Further ones that have to log in first, as another Duke, an agent or the operator.
    pub reserved: usize,
    /// Bytes that may pile up for one client before it is dropped. Stock allows subscribers 8 MiB for a
    /// minute; our events are a hundred bytes each, and a client ten thousand events behind is lost.
    pub buffer_bytes_max: usize,
    /// Outputs that may wait for a state to become durable. Beyond it clients wait in their sockets, so a
    /// disk that hangs cannot make answers pile up without bound; after a second those who are owed one are cut off.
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

/// An engine and everything around it that decides.
#[derive(Debug)]
pub struct Driver {
    engine: Engine,
    limits: Limits,
    now: Time,
    /// When the engine was last told that time passed.
    ticked: Option<Time>,
    /// What the engine is still to hear, one after the other.
    inputs: VecDeque<Input>,
    /// What is to be done before anything else the engine wants.
    actions: VecDeque<Action>,
    /// An event of which not all subscribers have heard.
    publication: Option<Publication>,
    clients: Clients,
    links: Links,
    jam: Jam,
    /// The state being written.
    saving: Option<u64>,
    /// The newest one behind it.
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

    /// Breaks a rule from now on.
    #[cfg(feature = "mutation")]
    pub fn mutate(&mut self, mutant: DriverMutant) {
        self.broken.set(mutant);
    }

    /// Takes one thing that happened.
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
                // One that failed may have been tried again while the newer one was on its way.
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

    /// Lets time pass.
    pub fn tick(&mut self, now: Time) {
        self.pass(now);
        self.ticked = Some(self.now);
        self.engine.tick(self.now);
        self.clear_jam();
    }

    /// When [`Driver::tick`] is due; never twice within a millisecond, the engine's unit.
    #[must_use]
    pub fn deadline(&self) -> Option<Time> {
        let deadline = earliest([self.engine.deadline(), self.jam.deadline()])?;
        let next = |ticked: Time| ticked.after(Duration::from_millis(1));
        Some(
            self.ticked
                .map_or(deadline, |ticked| deadline.max(next(ticked))),
        )
    }

    /// Time goes on. Between two events others may have looked at the clock, and whoever was answered without the
    /// engine was answered at some time, too.
    fn pass(&mut self, now: Time) {
        self.now = self.now.max(now);
    }

    /// Whether requests are taken now. Else they are to wait in their sockets.
    #[must_use]
    pub fn takes_requests(&self) -> bool {
        self.engine.held() < self.limits.held_max
    }

    /// Gives the engine the next thing it is to hear; false if there is none. One thing, then everything the engine
    /// wants: between two requests of a batch others may have been dropped, which comes in its turn.
    pub fn step(&mut self) -> bool {
        // It hears what clients were answered without it before it hears anything else of them.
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

    /// The next thing to do.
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

    /// Does what can be done here, and passes on what takes sockets or files.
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

    /// Has the newest state written if none is being written: a newer one replaces one that waits.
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

    /// Leaves a peer that does not keep to the protocol.
    fn give_up(&mut self, link: LinkId, error: LinkError) {
        tracing::debug!(?link, ?error, "gave up a link");
        self.links.close(link);
        self.act(Action::Disconnect { link });
        self.inputs
            .push_back(Input::Link(link, LinkInput::Down(error)));
    }

    // --- clients ---

    /// Gives somebody who connected a place; none if all are taken, which is to be told with
    /// [`Driver::refusal`].
    pub fn admit(&mut self, address: SocketAddr) -> Option<ClientId> {
        let (client, evicted) = self.clients.admit(address)?;
        if let Some(evicted) = evicted {
            tracing::debug!(client = ?evicted, "dropped a client that did not log in");
            self.close(evicted, End::Cut);
        }
        Some(client)
    }

    /// What somebody is told for whom there is no place.
    #[must_use]
    pub fn refusal() -> BytesMut {
        let mut buffer = BytesMut::new();
        encode(&Frame::error(FULL), Protocol::Resp2, &mut buffer);
        buffer
    }

    /// A client's connection is closed: somebody else may have its place.
    pub fn release(&mut self, client: ClientId) {
        self.inputs.extend(self.clients.remove(client));
    }

    /// Takes a client's requests off the front of `buffer`. Those that need no engine are answered.
    pub fn receive(&mut self, now: Time, client: ClientId, buffer: &mut BytesMut) -> Received {
        let received = self.clients.receive(now, client, buffer);
        if self.shed(client) == Some(client) {
            *buffer = BytesMut::new();
            return Received::Nothing;
        }
        received
    }

    /// Where a client's next event is to wait.
    #[must_use]
    pub fn lane(&self, client: ClientId) -> Lane {
        self.clients.lane(client)
    }

    /// Whether somebody's socket is to have a turn.
    #[must_use]
    pub fn is_any_ready(&self) -> bool {
        self.clients.is_any_ready()
    }

    /// Gives the next client's socket its turn: `write` says how many of the bytes it took. None if nobody waits.
    pub fn transmit(
        &mut self,
        write: impl FnOnce(ClientId, &[u8]) -> usize,
    ) -> Option<(ClientId, Wake)> {
        self.clients.transmit(write)
    }

    /// What whoever serves a client's connection is to do now; what it was given last counts as written.
    pub fn work(&mut self, client: ClientId) -> Work {
        // What it is given now is not held against it: its socket may take that at once.
        self.shed(client);
        self.clients.work(client)
    }

    /// Has every connection closed once what was said on it is written: nobody is answered any more, and all are to
    /// learn it at once and ask another Duke.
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

    /// Somebody in a reserved place wants something before it logged in.
    fn refuse(&mut self, client: ClientId) {
        let answered = self.clients.answer(client, &Frame::error(FULL));
        self.check(client, answered);
        self.close(client, End::Flushed);
    }

    /// Says an event to its subscribers. Of many the first ones need not wait until the others were thought of.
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

    /// Cuts a client off if all together hold too much, and says which.
    fn shed(&mut self, active: ClientId) -> Option<ClientId> {
        let client = self.clients.greediest(active)?;
        tracing::debug!(?client, "dropped a client that uses too much buffer memory");
        self.close(client, End::Cut);
        Some(client)
    }

    /// Has a client's connection closed, of which the engine hears in its turn.
    fn close(&mut self, client: ClientId, end: End) {
        self.inputs.extend(self.clients.close(client, end));
    }

    // --- for whoever looks on ---

    /// The engine, to look at.
    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }
}
