//! Who connects to a Duke: other Dukes, clients that ask for the master, people with orders, and strangers who take
//! what there is to take.
//!
//! Decides what each of them sends at once and what it reads. All of it goes through the driver as bytes.

use std::net::SocketAddr;

use duke_core::{
    ClientId, LinkError,
    driver::{Driver, Event as Happening, Received, Wake, Work},
};
use duke_proof::{Exchange, Nonce, Party, User};
use duke_resp::{Bytes, BytesMut, Frame, ReplyDecoder, ReplyLimit, encode_command};

use super::{Message, World};
use crate::{
    network::{ConnectionId, Segment},
    server::PASSWORD,
};

/// Passwords of the group.
pub(super) const SECRETS: [&str; 4] = [PASSWORD, "admin", "peer", "agent"];
/// The one among them that Dukes have to know.
pub(super) const DUKE: usize = 2;
/// The one by which the agents beside the data servers are known.
pub(super) const AGENT: usize = 3;
/// Strangers that connect to a Duke which they crowd: more than it has places.
const CROWD: usize = 40;
/// Room for the commands that Dukes send each other all the time.
const COMMAND_BYTES: usize = 256;

/// Everybody who is connected to a Duke and matters.
#[derive(Debug, Default)]
pub(super) struct Callers {
    /// Other Dukes.
    peers: Vec<(ClientId, ConnectionId)>,
    /// Clients that ask for the master again and again, by their numbers.
    askers: Vec<(usize, ClientId)>,
    /// Through whom everything a Duke publishes is heard.
    listener: Option<ClientId>,
    /// Who subscribed to the same and never reads.
    deaf: Option<ClientId>,
    /// Who only takes places.
    strangers: Vec<ClientId>,
    /// Whose answers are wanted now, and what they are.
    pub(super) asking: Option<ClientId>,
    pub(super) answers: Vec<Frame>,
}

impl World {
    /// A Duke takes clients from now on; strangers are there first.
    pub(super) fn open_doors(&mut self, duke: usize) {
        let listener = self.arrive(duke, Self::duke_address(100));
        self.dukes[duke].callers.listener = listener;
        let deaf = self.arrive(duke, Self::duke_address(102));
        self.dukes[duke].callers.deaf = deaf;
        for client in [listener, deaf].into_iter().flatten() {
            self.hear(duke, client, &[&["PSUBSCRIBE", "*"]]);
        }
        let life = u64::from(self.dukes[duke].life);
        // Who has but one Duke would have nobody to ask.
        let dukes = self.options.dukes - self.options.spares;
        let troubled = !self.peace && !self.options.faults.is_empty() && dukes > 1;
        if troubled && (self.options.seed + life + duke as u64).is_multiple_of(3) {
            for _ in 0..CROWD {
                let stranger = self.arrive(duke, Self::duke_address(103));
                self.dukes[duke].callers.strangers.extend(stranger);
            }
        }
    }

    /// Strangers let everybody else in again.
    pub(super) fn disperse(&mut self) {
        for duke in 0..self.options.dukes {
            for client in std::mem::take(&mut self.dukes[duke].callers.strangers) {
                self.give(duke, Happening::Left { client });
            }
        }
    }

    /// Somebody connects to a Duke; it may have no place.
    fn arrive(&mut self, duke: usize, address: SocketAddr) -> Option<ClientId> {
        let client = self.dukes[duke].engine.as_mut()?.admit(address)?;
        self.give(
            duke,
            Happening::Joined {
                client,
                secured: false,
                users: Vec::new(),
            },
        );
        Some(client)
    }

    /// Somebody sends a Duke these requests at once.
    pub(super) fn hear(&mut self, duke: usize, client: ClientId, requests: &[&[&str]]) {
        let mut bytes = BytesMut::new();
        for request in requests {
            encode_command(request, &mut bytes);
        }
        self.receive_bytes(duke, client, bytes);
    }

    fn receive_bytes(&mut self, duke: usize, client: ClientId, mut bytes: BytesMut) {
        let now = self.time(duke);
        while let Some(driver) = &mut self.dukes[duke].engine {
            match driver.receive(now, client, &mut bytes) {
                Received::Answered => {}
                Received::Event(event) => {
                    self.dukes[duke].waiting.push_back(event);
                    self.take_requests(duke);
                }
                Received::Nothing => break,
            }
        }
        self.transmit(duke);
    }

    /// Requests have their turns as long as the driver takes any.
    pub(super) fn take_requests(&mut self, duke: usize) {
        while self.dukes[duke]
            .engine
            .as_ref()
            .is_some_and(Driver::takes_requests)
            && let Some(event) = self.dukes[duke].waiting.pop_front()
        {
            self.note_greetings(duke, &event);
            self.give(duke, event);
        }
    }

    /// The oracle learns of other Dukes' hellos when they are heard: until then they wait with all requests.
    fn note_greetings(&mut self, duke: usize, event: &Happening) {
        let Happening::Requested { client, requests } = event else {
            return;
        };
        let mut peers = self.dukes[duke].callers.peers.iter();
        if !peers.any(|(peer, _)| peer == client) {
            return;
        }
        for words in requests {
            if let [verb, _, hello] = words.as_slice()
                && &verb[..] == b"PUBLISH"
            {
                self.oracle.greeted(duke, self.now, hello);
            }
        }
    }

    /// Everybody's socket takes what the driver has for it.
    pub(super) fn transmit(&mut self, duke: usize) {
        let deaf = self.dukes[duke].callers.deaf;
        let mut said = BytesMut::new();
        while let Some(driver) = &mut self.dukes[duke].engine {
            let turn = driver.transmit(|client, bytes| {
                if Some(client) == deaf {
                    return 0;
                }
                said.extend_from_slice(bytes);
                bytes.len()
            });
            let Some((client, wake)) = turn else { break };
            let mut work = Work::Idle;
            if wake == Wake::Abort || (wake == Wake::Task && Some(client) != deaf) {
                work = driver.work(client);
                while let Work::Write(rest) = &work {
                    said.extend_from_slice(rest);
                    work = driver.work(client);
                }
            }
            self.answered(duke, client, &mut said);
            if work == Work::Close {
                self.hang_up(duke, client);
            }
        }
    }

    /// The driver closes a connection.
    fn hang_up(&mut self, duke: usize, client: ClientId) {
        let callers = &mut self.dukes[duke].callers;
        callers.askers.retain(|(_, known)| *known != client);
        callers.asking.take_if(|asking| *asking == client);
        let peer = callers.peers.iter().position(|(peer, _)| *peer == client);
        let peer = peer.map(|index| callers.peers.swap_remove(index).1);
        if let Some(driver) = &mut self.dukes[duke].engine {
            driver.release(client);
        }
        if let Some(id) = peer {
            self.close(id, 1, LinkError::Closed);
        }
    }

    /// A client reads what it was told.
    fn answered(&mut self, duke: usize, client: ClientId, said: &mut BytesMut) {
        let callers = &self.dukes[duke].callers;
        let peer = callers.peers.iter().find(|(peer, _)| *peer == client);
        let peer = peer.map(|(_, id)| *id);
        let listens = callers.listener == Some(client) && self.is_logging();
        let asks = callers.asking == Some(client);
        if peer.is_none() && !listens && !asks {
            return said.clear();
        }
        let mut decoder = ReplyDecoder::new(ReplyLimit::default());
        while let Some(reply) = decoder.decode(said).expect("a Duke speaks RESP") {
            if let Some(id) = peer {
                self.answer_peer(duke, id, reply);
            } else if listens {
                self.published(duke, &reply);
            } else {
                self.dukes[duke].callers.answers.push(reply);
            }
        }
    }

    // --- other Dukes ---

    /// Another Duke says something on a connection it opened.
    pub(super) fn peer_says(&mut self, duke: usize, id: ConnectionId, segment: Segment<Message>) {
        let peers = &self.dukes[duke].callers.peers;
        let client = peers.iter().find(|(_, known)| *known == id);
        let client = client.map(|(client, _)| *client);
        match segment {
            Segment::Data(Message::Command(request, words)) => {
                let vote = asks_for_vote(&words);
                let Some(connection) = self.network.get_mut(id) else {
                    return;
                };
                let from = connection.ends[0];
                connection.questions.push_back((request, vote));
                let Some(client) = client.or_else(|| self.peer_arrives(duke, id, from)) else {
                    return self.close(id, 1, LinkError::Closed);
                };
                let mut bytes = BytesMut::with_capacity(COMMAND_BYTES);
                encode_command(&words, &mut bytes);
                self.receive_bytes(duke, client, bytes);
            }
            Segment::End(error) => {
                self.close(id, 1, error);
                if let Some(client) = client {
                    self.give(duke, Happening::Left { client });
                }
            }
            Segment::Established | Segment::Data(_) => {}
        }
    }

    fn peer_arrives(&mut self, duke: usize, id: ConnectionId, from: usize) -> Option<ClientId> {
        let client = self.arrive(duke, Self::duke_address(from))?;
        self.dukes[duke].callers.peers.push((client, id));
        Some(client)
    }

    fn answer_peer(&mut self, duke: usize, id: ConnectionId, reply: Frame) {
        let question = self
            .network
            .get_mut(id)
            .and_then(|connection| connection.questions.pop_front());
        let Some((request, epoch)) = question else {
            return;
        };
        if let Some(epoch) = epoch {
            let kept = self.dukes[duke].disk.kept();
            self.oracle.voted(duke, epoch, &reply, kept);
        }
        self.send(id, 0, Message::Reply(request, reply, None));
    }

    /// Tells the log what a Duke published.
    fn published(&mut self, duke: usize, reply: &Frame) {
        let items = reply.as_array().unwrap_or_default();
        let word = |index: usize| {
            let text = items.get(index).and_then(Frame::as_text)?;
            Some(String::from_utf8_lossy(text).into_owned())
        };
        if let (Some("pmessage"), Some(name), Some(payload)) =
            (word(0).as_deref(), word(2), word(3))
        {
            self.tell(format_args!("d{} {name} {payload}", duke + 1));
        }
    }

    // --- clients and people ---

    /// The connection that a client has to a Duke, or a new one.
    pub(super) fn asker(&mut self, duke: usize, asker: usize) -> Option<ClientId> {
        let known = &self.dukes[duke].callers.askers;
        let known = known.iter().find(|(number, _)| *number == asker);
        let client = known.map(|(_, client)| *client);
        client.or_else(|| {
            let client = self.arrive(duke, Self::duke_address(104 + asker % 100))?;
            self.dukes[duke].callers.askers.push((asker, client));
            Some(client)
        })
    }

    /// A client asks for the master; the answer, if that comes at once.
    pub(super) fn ask_for_master(&mut self, duke: usize, asker: usize, turn: u64) -> Option<Frame> {
        let client = self.asker(duke, asker)?;
        let question: &[&str] = &["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"];
        let ping: &[&str] = &["PING"];
        // What the directory answers, and what it must leave to the engine because of what stands before it.
        let requests: &[&[&str]] = match turn % 3 {
            0 => &[question],
            1 => &[question, question],
            _ => &[question, ping, question],
        };
        let answers = self.listen_for(duke, client, requests);
        answers.into_iter().nth(requests.len() - 1)
    }

    /// Asks a Duke as somebody who proved to be `user`, if anybody; its answer, if that comes at once.
    pub(super) fn ask(
        &mut self,
        duke: usize,
        user: Option<usize>,
        words: &[&str],
    ) -> Option<Frame> {
        let client = self.introduce(duke, user, words)?;
        let answers = self.listen_for(duke, client, &[words]);
        self.give(duke, Happening::Left { client });
        answers.into_iter().next()
    }

    /// Somebody connects to a Duke and proves to be `user`, if anybody, to say these words.
    pub(super) fn introduce(
        &mut self,
        duke: usize,
        user: Option<usize>,
        words: &[&str],
    ) -> Option<ClientId> {
        let client = self.arrive(duke, Self::duke_address(101))?;
        match user {
            Some(DUKE) => self.prove(duke, client, User::Duke, words),
            Some(AGENT) => self.prove(duke, client, User::Agent, words),
            Some(user) => {
                self.listen_for(duke, client, &[&["AUTH", "operator", SECRETS[user]]]);
            }
            None => {}
        }
        Some(client)
    }

    /// A client proves that it knows a user's password; a Duke's as the Duke in whose name it is going to say hello.
    fn prove(&mut self, duke: usize, client: ClientId, user: User, words: &[&str]) {
        let speaker = words.last().and_then(|hello| hello.split(',').nth(2));
        let initiator = party(speaker.unwrap_or("somebody"));
        let challenge = initiator.challenge(user);
        let challenge = challenge.each_ref().map(String::as_str);
        let answers = self.listen_for(duke, client, &[&challenge]);
        let Some(responder) = answers.first().and_then(Party::answered) else {
            return;
        };
        let password = match user {
            User::Agent => SECRETS[AGENT],
            User::Duke => SECRETS[DUKE],
        };
        let exchange = Exchange {
            user,
            ..exchange(initiator, responder)
        };
        let proof = exchange.prove(&[password]);
        let proof: Vec<&str> = proof.iter().map(String::as_str).collect();
        self.listen_for(duke, client, &[&proof]);
    }

    /// What a client is answered at once.
    pub(super) fn listen_for(
        &mut self,
        duke: usize,
        client: ClientId,
        requests: &[&[&str]],
    ) -> Vec<Frame> {
        let callers = &mut self.dukes[duke].callers;
        callers.asking = Some(client);
        self.hear(duke, client, requests);
        let callers = &mut self.dukes[duke].callers;
        callers.asking = None;
        std::mem::take(&mut callers.answers)
    }
}

/// The epoch in which a command asks for a vote, if it does.
fn asks_for_vote(words: &[Bytes]) -> Option<u64> {
    let [command, sub, _, _, epoch, candidate, ..] = words else {
        return None;
    };
    let asks = &command[..] == b"SENTINEL"
        && sub.eq_ignore_ascii_case(b"is-master-down-by-addr")
        && &candidate[..] != b"*";
    let epoch = std::str::from_utf8(epoch).ok()?.parse().ok()?;
    asks.then_some(epoch)
}

/// What somebody says of itself who does not care for nonces.
pub(super) fn party(name: &str) -> Party {
    let (name, nonce) = (name.to_owned(), Nonce(7));
    Party { name, nonce }
}

/// An exchange between two Dukes of the group.
pub(super) fn exchange(initiator: Party, responder: Party) -> Exchange {
    Exchange {
        group: "mymaster".to_owned(),
        user: User::Duke,
        initiator,
        responder,
    }
}
