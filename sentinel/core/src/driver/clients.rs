//! The driver's state for client connections: their slots, buffers and memory use.
//!
//! This module also decides whether a master lookup is answered from the [`Directory`] cache or by the engine. The
//! cache is used only if the engine trusts the client and none of its requests is outstanding. Replies therefore keep
//! their order, and are the same as the engine's. Apart from that lookup, only the commands that authenticate are
//! recognised here.

use std::{
    collections::{BTreeMap, VecDeque},
    net::SocketAddr,
};

use duke_resp::{Bytes, BytesMut, Frame, Protocol, encode, footprint};

use super::{
    admission::{Admission, Admitted},
    boundary::Event,
    directory::{Directory, question},
    intake::Intake,
    send_buffer::{End, Overflow, SendBuffer, Wake, Work},
};
use crate::{
    id::ClientId,
    input::{ClientInput, Input},
    session::holdings::Holdings,
    time::Time,
    words::{Words, introduces},
};

/// When this many clients wait to be written to, lookups bypass the cache. They then go through the driver's task,
/// which serves timers and outgoing connections first.
const READY_MAX: usize = 1024;
/// Redis's error for a connection beyond the client limit.
pub(super) const FULL: &str = "ERR max number of clients reached";

/// The result of processing a client's bytes.
#[derive(Clone, Debug, PartialEq)]
pub enum Received {
    /// Requests were answered from the cache. The buffer may hold more.
    Answered,
    /// The caller must queue this event for the driver. The buffer may hold more.
    Event(Event),
    /// More bytes are needed.
    Nothing,
}

/// The queue in which a client's events wait. Each queue is handled in order.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Lane {
    /// The queue for ordinary clients.
    #[default]
    Public,
    /// The priority queue, for authenticated Dukes, agents and the operator in managed mode.
    Members,
}

/// All clients.
#[derive(Debug)]
pub(super) struct Clients {
    /// Boxed, because ascending keys leave the nodes of a B-tree half empty.
    known: BTreeMap<ClientId, Box<Client>>,
    /// The last client ID assigned.
    last: u64,
    admission: Admission,
    /// Memory in incomplete requests.
    unfinished: Holdings,
    /// Memory in complete requests that wait to be queued, and in the bytes after them. It is counted separately, so
    /// that idle clients cannot use up its budget.
    waiting: Holdings,
    /// Memory in replies that sockets have not accepted.
    unread: Holdings,
    directory: Directory,
    /// How often the engine has revoked all trust.
    distrusted: u64,
    /// The clients with cached replies that have not been reported to the engine.
    served: Vec<ClientId>,
    /// The clients that wait to be written to, in order.
    ready: VecDeque<ClientId>,
    buffer_bytes_max: usize,
}

/// One client.
#[derive(Debug)]
struct Client {
    address: SocketAddr,
    /// It has an ordinary slot, not a reserved one.
    free: bool,
    presence: Presence,
    lane: Lane,
    intake: Intake,
    protocol: Protocol,
    buffer: SendBuffer,
    /// The number of requests that were decoded for the engine.
    left: u64,
    /// How many of them have been passed to the engine.
    asked: u64,
    /// The values of `asked` and [`Clients::distrusted`] when the engine last trusted this client.
    trusted: Option<(u64, u64)>,
    /// The number of cached replies not yet reported to the engine, and the time of the last one.
    served: Option<(u64, Time)>,
}

/// What the engine knows of a client.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Presence {
    /// Nothing yet.
    Admitted,
    /// The client has joined.
    Joined,
    /// The client has left, or that input is queued.
    Left,
}

impl Clients {
    pub(super) fn new(clients_max: usize, reserved: usize, buffer_bytes_max: usize) -> Self {
        Self {
            known: BTreeMap::new(),
            last: 0,
            admission: Admission::new(clients_max, reserved),
            unfinished: Holdings::default(),
            waiting: Holdings::default(),
            unread: Holdings::default(),
            directory: Directory::default(),
            distrusted: 0,
            served: Vec::new(),
            ready: VecDeque::new(),
            buffer_bytes_max,
        }
    }

    /// Admits a connection if a slot is available. Also returns the client to evict for it, if any.
    pub(super) fn admit(&mut self, address: SocketAddr) -> Option<(ClientId, Option<ClientId>)> {
        let id = ClientId(self.last.saturating_add(1));
        let (free, evicted) = match self.admission.admit(id, address.ip()) {
            Admitted::Freely => (true, None),
            Admitted::ToLogIn(evicted) => (false, evicted),
            Admitted::No => return None,
        };
        self.last = id.0;
        let client = Client {
            address,
            free,
            presence: Presence::Admitted,
            lane: Lane::Public,
            intake: Intake::new(),
            protocol: Protocol::Resp2,
            buffer: SendBuffer::default(),
            left: 0,
            asked: 0,
            trusted: None,
            served: None,
        };
        self.known.insert(id, Box::new(client));
        Some((id, evicted))
    }

    /// Marks an admitted client as joined, and returns the input for the engine.
    pub(super) fn join(
        &mut self,
        id: ClientId,
        secured: bool,
        users: Vec<String>,
    ) -> Option<Input> {
        let address = self.mark_joined(id)?;
        let joined = match (secured, users.is_empty()) {
            (false, _) => ClientInput::Joined(address),
            (true, true) => ClientInput::JoinedSecurely(address),
            (true, false) => ClientInput::JoinedAs(address, users),
        };
        Some(Input::Client(id, joined))
    }

    /// Like [`Self::join`], for a client of the external port.
    pub(super) fn join_externally(&mut self, id: ClientId, secured: bool) -> Option<Input> {
        let address = self.mark_joined(id)?;
        let joined = ClientInput::JoinedExternally { address, secured };
        Some(Input::Client(id, joined))
    }

    /// Returns the client's address, unless it has joined or left before.
    fn mark_joined(&mut self, id: ClientId) -> Option<SocketAddr> {
        let client = self.known.get_mut(&id)?;
        if client.presence != Presence::Admitted || !client.buffer.is_open() {
            return None;
        }
        client.presence = Presence::Joined;
        Some(client.address)
    }

    /// Starts to close a client's connection. Returns the input for the engine, at most once.
    pub(super) fn close(&mut self, id: ClientId, end: End) -> Option<Input> {
        let client = self.known.get_mut(&id)?;
        if client.buffer.finish(end) {
            self.ready.push_back(id);
        }
        client.intake = Intake::new();
        self.unfinished.note(id, 0);
        self.waiting.note(id, 0);
        self.unread.note(id, client.buffer.stuck_bytes());
        client.leave(id)
    }

    /// Removes a client whose connection is closed, and frees its slot.
    pub(super) fn remove(&mut self, id: ClientId) -> Option<Input> {
        let mut client = self.known.remove(&id)?;
        self.admission.leave(id, client.free);
        self.unfinished.note(id, 0);
        self.waiting.note(id, 0);
        self.unread.note(id, 0);
        client.leave(id)
    }

    /// Closes all connections after their pending output.
    pub(super) fn close_all(&mut self) {
        for (id, client) in &mut self.known {
            if client.buffer.finish(End::Flushed) {
                self.ready.push_back(*id);
            }
        }
    }

    /// Counts a request, and returns whether to pass it to the engine. Fails if the client must authenticate first.
    pub(super) fn may_ask(&mut self, id: ClientId, words: &[Bytes]) -> Result<bool, Refused> {
        let Some(client) = self.known.get_mut(&id) else {
            return Ok(false);
        };
        if client.presence != Presence::Joined {
            return Ok(false);
        }
        client.asked = client.asked.saturating_add(1);
        if !client.free && !logs_in(Words(words)) && self.admission.must_log_in(id) {
            return Err(Refused);
        }
        Ok(true)
    }

    /// Records whether the client is an authenticated member, after the engine has handled one of its requests.
    pub(super) fn prove(&mut self, id: ClientId, proven: bool) {
        let Some(client) = self.known.get_mut(&id) else {
            return;
        };
        if !client.free {
            self.admission.prove(id, proven);
        }
        // Change lanes only when none of its requests is queued, or later ones could overtake them.
        if client.asked == client.left {
            client.lane = if proven { Lane::Members } else { Lane::Public };
        }
    }

    pub(super) fn lane(&self, id: ClientId) -> Lane {
        self.known
            .get(&id)
            .map_or(Lane::Public, |client| client.lane)
    }

    // --- requests ---

    /// Answers the buffered requests from the cache, or decodes them into one event. Their memory counts against the
    /// client until the next call.
    pub(super) fn receive(&mut self, now: Time, id: ClientId, buffer: &mut BytesMut) -> Received {
        let capacity = buffer.capacity();
        let is_answered = self.answer_here(now, id, buffer);
        let Some(client) = self.known.get_mut(&id).filter(|it| it.buffer.is_open()) else {
            *buffer = BytesMut::new();
            return Received::Nothing;
        };
        let received = if is_answered {
            Received::Answered
        } else {
            client.decode(id, buffer, self.waiting.is_tight())
        };
        client.intake.keep(buffer, capacity);
        let (unfinished, waiting) = client.held_bytes(&received);
        self.unfinished.note(id, unfinished);
        self.waiting.note(id, waiting);
        received
    }

    /// The client to disconnect if all clients together use too much memory. `active` is the one that was just served.
    pub(super) fn greediest(&self, active: ClientId) -> Option<ClientId> {
        let kinds = [&self.unfinished, &self.waiting, &self.unread];
        kinds.into_iter().find_map(|kind| kind.greediest(active))
    }

    /// Answers the leading requests from the cache, if that is allowed. Returns whether any was answered.
    fn answer_here(&mut self, now: Time, id: ClientId, buffer: &mut BytesMut) -> bool {
        // The first bytes rule out most other requests.
        if question(buffer).is_none() || self.ready.len() >= READY_MAX {
            return false;
        }
        let Some(client) = self.known.get_mut(&id) else {
            return false;
        };
        if client.trusted != Some((client.left, self.distrusted)) || !client.intake.is_between() {
            return false;
        }
        let (directory, protocol) = (&self.directory, client.protocol);
        let mut count = 0;
        let appended = client.buffer.append(self.buffer_bytes_max, |pending| {
            count = directory.answer(protocol, buffer, pending);
        });
        if appended == Ok(true) {
            self.ready.push_back(id);
        }
        if count == 0 {
            return false;
        }
        if client.served.is_none() {
            self.served.push(id);
        }
        let before = client.served.map_or(0, |(before, _)| before);
        client.served = Some((before.saturating_add(count), now));
        true
    }

    /// The next input that reports cached replies to the engine.
    pub(super) fn next_served(&mut self) -> Option<Input> {
        loop {
            let client = self.served.pop()?;
            let known = self.known.get_mut(&client);
            if let Some((count, at)) = known.and_then(|known| known.served.take()) {
                return Some(Input::Client(client, ClientInput::Served { count, at }));
            }
        }
    }

    // --- engine outputs ---

    /// Allows cached replies for a client, until it sends the engine another request.
    pub(super) fn trust(&mut self, id: ClientId) {
        if let Some(client) = self.known.get_mut(&id)
            && (client.free || !self.admission.must_log_in(id))
        {
            client.trusted = Some((client.asked, self.distrusted));
        }
    }

    /// Revokes that permission for all clients.
    pub(super) const fn distrust(&mut self) {
        self.distrusted = self.distrusted.wrapping_add(1);
    }

    /// Updates the cached address of the master `name`.
    pub(super) fn list(&mut self, name: String, reply: Option<&Frame>) {
        self.directory.list(name, reply);
    }

    /// Sets the RESP version of a client's replies.
    pub(super) fn speak(&mut self, id: ClientId, protocol: Protocol) {
        if let Some(client) = self.known.get_mut(&id) {
            client.protocol = protocol;
        }
    }

    pub(super) fn answer(&mut self, id: ClientId, reply: &Frame) -> Result<(), Overflow> {
        self.append(id, |protocol, buffer| encode(reply, protocol, buffer))
    }

    /// Lets `print` append to a client's output, in that client's RESP version.
    pub(super) fn append(
        &mut self,
        id: ClientId,
        print: impl FnOnce(Protocol, &mut BytesMut),
    ) -> Result<(), Overflow> {
        let Some(client) = self.known.get_mut(&id) else {
            return Ok(());
        };
        let protocol = client.protocol;
        let print = |buffer: &mut BytesMut| print(protocol, buffer);
        if client.buffer.append(self.buffer_bytes_max, print)? {
            self.ready.push_back(id);
        }
        self.unread.note(id, client.buffer.stuck_bytes());
        Ok(())
    }

    // --- writing to sockets ---

    pub(super) fn is_any_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Offers the next client's output to `write`, which returns how many bytes the socket accepted.
    pub(super) fn transmit(
        &mut self,
        write: impl FnOnce(ClientId, &[u8]) -> usize,
    ) -> Option<(ClientId, Wake)> {
        loop {
            let id = self.ready.pop_front()?;
            if let Some(client) = self.known.get_mut(&id) {
                let front = client.buffer.front();
                let taken = if front.is_empty() {
                    0
                } else {
                    write(id, front)
                };
                return Some((id, client.buffer.advance(taken)));
            }
        }
    }

    pub(super) fn work(&mut self, id: ClientId) -> Work {
        let Some(client) = self.known.get_mut(&id) else {
            return Work::Close;
        };
        let work = client.buffer.work();
        self.unread.note(id, client.buffer.stuck_bytes());
        work
    }
}

impl Client {
    /// Decodes the next complete requests, if any, into one event.
    fn decode(&mut self, client: ClientId, buffer: &mut BytesMut, is_tight: bool) -> Received {
        match self.intake.decode(buffer, is_tight) {
            Ok(requests) if requests.is_empty() => Received::Nothing,
            Ok(requests) => {
                let count = u64::try_from(requests.len()).unwrap_or(u64::MAX);
                self.left = self.left.saturating_add(count);
                Received::Event(Event::Requested { client, requests })
            }
            Err(error) => Received::Event(Event::Broken { client, error }),
        }
    }

    /// The client's bytes in incomplete and in waiting requests. Members are exempt, so that other clients' memory use
    /// cannot get them disconnected.
    fn held_bytes(&self, received: &Received) -> (usize, usize) {
        let undecoded = self.intake.held_bytes();
        match received {
            _ if self.lane == Lane::Members => (0, 0),
            Received::Nothing => (undecoded, 0),
            Received::Event(Event::Requested { requests, .. }) => {
                let sizes = requests.iter().map(|words| footprint(words));
                (0, sizes.fold(undecoded, usize::saturating_add))
            }
            Received::Answered | Received::Event(_) => (0, undecoded),
        }
    }

    /// Marks the client as gone. Returns the input for the engine if the client had joined.
    fn leave(&mut self, client: ClientId) -> Option<Input> {
        let before = std::mem::replace(&mut self.presence, Presence::Left);
        (before == Presence::Joined).then_some(Input::Client(client, ClientInput::Left))
    }
}

/// A client in a reserved slot sent a command before authenticating.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Refused;

/// Whether a request is part of authentication. The operator sends a password, while Dukes and agents answer a
/// challenge.
fn logs_in(words: Words<'_>) -> bool {
    introduces(words) || words.is_among(0, &["auth", "hello"])
}
