//! Incoming connections: who is served, what each may send at once and how much may pile up for it.
//!
//! Decides what is answered from the directory and what is left to the engine: a client is answered from there
//! if the engine trusts it and none of its requests is under way, so that the answer stands where the engine's
//! would, and reads the same. Knows no command but the one the directory answers, and those that log in.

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

/// Clients that may wait for a turn at their sockets before questions go the long way: by the driver's task,
/// which looks at the clock and at links first.
const READY_MAX: usize = 1024;
/// What whoever gets no place is told. Redis.
pub(super) const FULL: &str = "ERR max number of clients reached";

/// What came of the bytes a client sent.
#[derive(Clone, Debug, PartialEq)]
pub enum Received {
    /// Questions were answered. There may be more.
    Answered,
    /// This has happened, and is to be handled in its turn. There may be more.
    Event(Event),
    /// Nothing, before more bytes come.
    Nothing,
}

/// Where a client's events wait for their turn. Those of one lane are handled in their order.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum Lane {
    /// With everybody's.
    #[default]
    Public,
    /// Before everybody's: it has proved that it is another Duke, an agent or the operator of a closed group.
    Members,
}

/// All clients.
#[derive(Debug)]
pub(super) struct Clients {
    /// Boxed, because keys that only grow leave the nodes of a tree half empty.
    known: BTreeMap<ClientId, Box<Client>>,
    /// The number given last.
    last: u64,
    admission: Admission,
    /// Requests that are not whole yet.
    unfinished: Holdings,
    /// Whole ones that wait for a place in a lane, with what came behind them. Whoever idles takes nothing from these.
    waiting: Holdings,
    /// Answers that sockets do not take.
    unread: Holdings,
    directory: Directory,
    /// How often trust was taken from everybody.
    distrusted: u64,
    /// Who was answered from the directory since the engine was told.
    served: Vec<ClientId>,
    /// Whose sockets are to have a turn, in order.
    ready: VecDeque<ClientId>,
    buffer_bytes_max: usize,
}

/// One client.
#[derive(Debug)]
struct Client {
    address: SocketAddr,
    /// It did not get one of the reserved places.
    free: bool,
    presence: Presence,
    lane: Lane,
    intake: Intake,
    protocol: Protocol,
    buffer: SendBuffer,
    /// Requests that were left to the engine.
    left: u64,
    /// How many of them the engine was told of.
    asked: u64,
    /// When trust was given last: after so many requests, and after so many withdrawals from everybody.
    trusted: Option<(u64, u64)>,
    /// Questions answered of which the engine was not told, and when the last one was.
    served: Option<(u64, Time)>,
}

/// What the engine knows of a client.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Presence {
    /// Nothing yet.
    Admitted,
    /// It was told that the client joined.
    Joined,
    /// And that it left, or is about to be.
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

    /// Gives somebody a place, if there is one; with whoever has to go for it.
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

    /// What the engine is to hear of a client that may be served.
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

    /// Has a client's connection closed; says what the engine is to hear of it, once.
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

    /// A client's connection is no more; its place is free.
    pub(super) fn remove(&mut self, id: ClientId) -> Option<Input> {
        let mut client = self.known.remove(&id)?;
        self.admission.leave(id, client.free);
        self.unfinished.note(id, 0);
        self.waiting.note(id, 0);
        self.unread.note(id, 0);
        client.leave(id)
    }

    /// Has all connections closed.
    pub(super) fn close_all(&mut self) {
        for (id, client) in &mut self.known {
            if client.buffer.finish(End::Flushed) {
                self.ready.push_back(*id);
            }
        }
    }

    /// Whether the engine may be told of a request now.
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

    /// The engine has taken a client's request, after which that is one of the group or not.
    pub(super) fn prove(&mut self, id: ClientId, proven: bool) {
        let Some(client) = self.known.get_mut(&id) else {
            return;
        };
        if !client.free {
            self.admission.prove(id, proven);
        }
        // Not while requests of it wait in the other lane: its next ones might overtake them.
        if client.asked == client.left {
            client.lane = if proven { Lane::Members } else { Lane::Public };
        }
    }

    pub(super) fn lane(&self, id: ClientId) -> Lane {
        self.known
            .get(&id)
            .map_or(Lane::Public, |client| client.lane)
    }

    // --- what they send ---

    /// Takes what there is of a client's requests: answers it, or makes one event of it. That counts against the client
    /// until this is called again.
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

    /// Who has to go because all clients together hold too much, if anybody, after the `active` one has had its turn.
    pub(super) fn greediest(&self, active: ClientId) -> Option<ClientId> {
        let kinds = [&self.unfinished, &self.waiting, &self.unread];
        kinds.into_iter().find_map(|kind| kind.greediest(active))
    }

    /// Answers the questions in front, if the directory may; false if none was.
    fn answer_here(&mut self, now: Time, id: ClientId, buffer: &mut BytesMut) -> bool {
        // Most of what else comes is seen by its first bytes.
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

    /// The next client that was answered without the engine, as the engine is to hear of it.
    pub(super) fn next_served(&mut self) -> Option<Input> {
        loop {
            let client = self.served.pop()?;
            let known = self.known.get_mut(&client);
            if let Some((count, at)) = known.and_then(|known| known.served.take()) {
                return Some(Input::Client(client, ClientInput::Served { count, at }));
            }
        }
    }

    // --- what the engine says ---

    /// The engine trusts a client of whose requests it has answered all it was told of.
    pub(super) fn trust(&mut self, id: ClientId) {
        if let Some(client) = self.known.get_mut(&id)
            && (client.free || !self.admission.must_log_in(id))
        {
            client.trusted = Some((client.asked, self.distrusted));
        }
    }

    /// The engine trusts nobody any more.
    pub(super) const fn distrust(&mut self) {
        self.distrusted = self.distrusted.wrapping_add(1);
    }

    /// From now on this is where the master of this name is.
    pub(super) fn list(&mut self, name: String, reply: Option<&Frame>) {
        self.directory.list(name, reply);
    }

    /// The dialect in which a client is answered from now on.
    pub(super) fn speak(&mut self, id: ClientId, protocol: Protocol) {
        if let Some(client) = self.known.get_mut(&id) {
            client.protocol = protocol;
        }
    }

    pub(super) fn answer(&mut self, id: ClientId, reply: &Frame) -> Result<(), Overflow> {
        self.append(id, |protocol, buffer| encode(reply, protocol, buffer))
    }

    /// Has something written to a client in its dialect.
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

    // --- what they are sent ---

    pub(super) fn is_any_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Gives the next client's socket its turn: `write` says how much of the bytes it took.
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
    /// Makes one event of its next requests, if any is whole.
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

    /// What counts against it as unfinished, and as waiting. A member never has to go because strangers have taken the memory.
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

    /// It is to leave; says so to the engine if that knows it.
    fn leave(&mut self, client: ClientId) -> Option<Input> {
        let before = std::mem::replace(&mut self.presence, Presence::Left);
        (before == Presence::Joined).then_some(Input::Client(client, ClientInput::Left))
    }
}

/// A client in a reserved place wanted something before it logged in.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Refused;

/// Whether a request may prove who sent it: the operator logs in, Dukes and agents answer a challenge.
fn logs_in(words: Words<'_>) -> bool {
    introduces(words) || words.is_among(0, &["auth", "hello"])
}
