//! Strangers at the group's addresses, and what they say there: somebody else's server where a node was, somebody
//! who pretends to be a Duke where one was.

use duke_core::{LinkError, RequestId, Roster, Version};
use duke_resp::{Bytes, Frame};

use super::{
    Event, Message, World,
    caller::{DUKE, SECRETS, exchange, party},
    duke::Duke,
    trouble::pick,
};
use crate::{
    fault::Undo,
    network::{ConnectionId, Kind, Segment, Side},
    queue::Micros,
    server::{Access, no_login, wrong_password},
};

impl World {
    /// A node's process dies, and somebody else's server is at its address until `end`.
    pub(super) fn recycle(&mut self, node: usize, end: Micros, number: u64) {
        if !self.nodes[node].alive {
            return;
        }
        self.kill_node(node, true);
        let accesses = [Access::Open, Access::Locked];
        self.nodes[node].squatter = Some(accesses[usize::from(!number.is_multiple_of(2))]);
        let (host, life) = (self.nodes[node].host, self.nodes[node].life);
        self.network.listening[host] = true;
        let undo = Undo::StartNode {
            node,
            life,
            emptied: number.is_multiple_of(5),
        };
        self.queue.push(end, Event::Undo(undo));
    }

    /// A Duke's process dies, and somebody pretends to be one at its address until `end`.
    pub(super) fn impersonate(&mut self, duke: usize, end: Micros, number: u64) {
        if self.dukes[duke].engine.is_none() {
            return;
        }
        self.crash_duke(duke, end, false, number % 4 < 2);
        self.dukes[duke].impostor = Some(number);
        self.network.listening[duke] = true;
    }

    /// Whoever is at an address leaves it: its connections are gone.
    pub(super) fn vacate(&mut self, host: usize) {
        self.inboxes[host].clear();
        for (id, side) in self.connections_of(host) {
            self.close(id, side, LinkError::Reset);
        }
    }

    /// A node lets no Duke in until `end`, and those that are in have to come anew.
    pub(super) fn refuse(&mut self, node: usize, end: Micros) {
        if !self.nodes[node].alive {
            return;
        }
        self.nodes[node].access = Access::Locked;
        self.queue.push(end, Event::Undo(Undo::Admit(node)));
        let host = self.nodes[node].host;
        for (id, side) in self.connections_of(host) {
            let connection = self.network.get(id);
            if side == 1 && connection.is_some_and(|known| matches!(known.kind, Kind::Duke(_))) {
                self.nodes[node].forget(id);
                self.close(id, 1, LinkError::Closed);
            }
        }
    }

    /// Something comes to somebody else's server at a node's address.
    pub(super) fn squatter_hears(
        &mut self,
        access: Access,
        id: ConnectionId,
        side: Side,
        segment: &Segment<Message>,
    ) {
        match segment {
            Segment::Data(Message::Command(request, words)) => {
                let reply = squatter_says(access, words);
                self.send(id, 0, Message::Reply(*request, reply, None));
            }
            Segment::Data(Message::Write) => self.send(id, 0, Message::Refused),
            // It gives its data to nobody who cannot log in there.
            Segment::Data(_) | Segment::End(_) => self.close(id, side, LinkError::Closed),
            Segment::Established => {}
        }
    }

    /// Something comes to whoever pretends to be a Duke.
    pub(super) fn impostor_hears(
        &mut self,
        duke: usize,
        id: ConnectionId,
        side: Side,
        segment: &Segment<Message>,
    ) {
        let Some(number) = self.dukes[duke].impostor else {
            return;
        };
        match segment {
            Segment::Data(Message::Command(request, words)) => {
                let reply = self.impostor_says(duke, number, words);
                let request: RequestId = *request;
                self.send(id, 0, Message::Reply(request, reply, None));
            }
            Segment::End(_) => self.close(id, side, LinkError::Closed),
            Segment::Established | Segment::Data(_) => {}
        }
    }

    /// It agrees with whoever asks, and votes for everybody. One kind has a name of its own; the other goes by that
    /// of the Duke that was there, and tries to do without the password.
    fn impostor_says(&self, duke: usize, number: u64, words: &[Bytes]) -> Frame {
        let word = |index: usize| {
            let word = words.get(index).map_or(&b""[..], |word| word);
            String::from_utf8_lossy(word).into_owned()
        };
        let text = |text: &str| Frame::bulk(text.to_owned());
        match (word(0).as_str(), word(1).to_ascii_lowercase().as_str()) {
            ("PING", _) => Frame::simple("PONG"),
            ("DUKE", "challenge") if number.is_multiple_of(2) => party(self.name_of(duke)).answer(),
            ("DUKE", "challenge") => party(&format!("{number:040x}")).answer(),
            ("DUKE", "prove") => match number / 4 % 3 {
                0 => Frame::ok(),
                // What it was told, sent back.
                1 => text(&word(2)),
                // What the Duke that was there once said to somebody else.
                _ => {
                    let earlier = exchange(party("somebody"), party(self.name_of(duke)));
                    text(&earlier.proof(duke_proof::Side::Responder, SECRETS[DUKE]))
                }
            },
            ("SENTINEL", "is-master-down-by-addr") => {
                let epoch = word(4).parse::<u64>().unwrap_or(0);
                let down = Frame::Integer(1);
                Frame::Array(vec![down, text(&word(5)), Frame::number(epoch)])
            }
            ("DUKE", "recover") => {
                let master = Self::node_address(0);
                let (ip, port) = (master.ip().to_string(), master.port().to_string());
                let view = self.dukes.iter().find_map(Duke::view);
                let roster = view.and_then(|view| Some(view.roster?.version().to_string()));
                let roster = roster.unwrap_or_default();
                let said = [
                    &word(2),
                    "yes",
                    "1",
                    "1",
                    "1",
                    "1",
                    &ip,
                    &port,
                    &roster,
                    &roster,
                ];
                Frame::Array(said.into_iter().map(text).collect())
            }
            _ => Frame::ok(),
        }
    }

    /// Somebody with or without a Duke's password says what no member says.
    pub(super) fn strange(&mut self, duke: usize, node: usize, number: u64) {
        if self.dukes[duke].engine.is_none() || self.frozen[duke] {
            return;
        }
        // Whatever is due anyway happens before.
        self.tick(duke);
        let Some(view) = self.dukes[duke].view() else {
            return;
        };
        let (epoch, generation) = (view.current_epoch + 1, view.generation);
        let roster = view.roster.map_or_else(Version::default, Roster::version);
        let Some(master) = view.master else { return };
        let absurd = u64::MAX / 2 - number % 1000;
        let stranger = format!("{number:040x}");
        let other = self.dukes.iter().filter_map(Duke::view);
        let ids: Vec<String> = other.map(|view| view.id.to_owned()).collect();
        let member = ids[pick(number, ids.len())].clone();
        let (ip, port) = (master.ip().to_string(), master.port().to_string());
        let wrong = Self::node_address(node);
        let user = (!number.is_multiple_of(3)).then_some(DUKE);
        let hello = |id: &str, epoch: u64, config: u64| {
            format!(
                "10.9.9.9,26379,{id},{epoch},mymaster,{},{},{config},{generation},{roster},{roster}",
                wrong.ip(),
                wrong.port()
            )
        };
        let vote = |epoch: u64, id: &str, generation: u64| {
            let words = ["SENTINEL", "IS-MASTER-DOWN-BY-ADDR", &ip, &port];
            let mut words = words.map(str::to_owned).to_vec();
            let roster = roster.to_string();
            words.extend([
                epoch.to_string(),
                id.to_owned(),
                generation.to_string(),
                roster,
            ]);
            words
        };
        let say = |text: String| vec!["PUBLISH".to_owned(), "__sentinel__:hello".to_owned(), text];
        let words = match number % 7 {
            0 => vote(epoch, &stranger, generation),
            1 => vote(absurd, &member, generation),
            2 => say(hello(&stranger, epoch, epoch)),
            3 => say(hello(&member, absurd, absurd)),
            4 if generation > 0 => vote(epoch, &stranger, generation - 1),
            5 => vec![
                "DUKE".into(),
                "SEED".into(),
                "9".into(),
                ip,
                port,
                "9".into(),
                "1".into(),
                format!("{}@10.0.1.1:26379", view.id),
            ],
            _ => say(hello(&stranger, absurd, absurd)),
        };
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let before = self.oracle.footprint(duke);
        let answer = self.ask(duke, user, &words);
        if let Some(answer) = answer {
            self.oracle.answered_stranger(duke, &answer);
        }
        if before != self.oracle.footprint(duke) {
            let what = words.join(" ");
            self.oracle
                .fail(format!("d{} was moved by a stranger: {what}", duke + 1));
        }
    }

    /// A hello in a member's name tells of numbers that cannot be. They differ from one such hello to the next: of
    /// what a majority agrees on somebody would have to be able to convince it.
    pub(super) fn boast(&mut self, duke: usize, number: u64) {
        if self.dukes[duke].engine.is_none() || self.frozen[duke] {
            return;
        }
        self.tick(duke);
        let Some(view) = self.dukes[duke].view() else {
            return;
        };
        let (epoch, generation) = (view.current_epoch, view.generation);
        let roster = view.roster.map_or_else(Version::default, Roster::version);
        let others = self.operator.names();
        let others: Vec<&String> = others.iter().filter(|name| **name != view.id).collect();
        let Some(member) = others.get(pick(number / 16, others.len().max(1))) else {
            return;
        };
        let absurd = [u64::MAX - number % 9, (1 << 41) + number % (1 << 60)][pick(number / 4, 2)];
        let (epoch, config, generation) = match number % 4 {
            0 => (absurd, absurd, generation + 1),
            1 => (epoch + 1, absurd, generation + 1),
            2 => (epoch + 1, epoch + 1, absurd),
            _ => (absurd, epoch, generation + 1),
        };
        let wrong = Self::node_address(pick(number / 64, self.nodes.len()));
        let hello = format!(
            "10.9.9.9,26379,{member},{epoch},mymaster,{},{},{config},{generation},{roster},{roster}",
            wrong.ip(),
            wrong.port()
        );
        let before = self.oracle.footprint(duke);
        self.ask(duke, Some(DUKE), &["PUBLISH", "__sentinel__:hello", &hello]);
        if before != self.oracle.footprint(duke) {
            let what = format!("d{} believed {hello}", duke + 1);
            self.oracle.fail(what);
        }
    }
}

fn squatter_says(access: Access, words: &[Bytes]) -> Frame {
    let first: &[u8] = words.first().map_or(b"", |word| word);
    match first {
        b"AUTH" => wrong_password(),
        _ if access == Access::Locked => no_login(),
        b"PING" => Frame::simple("PONG"),
        b"INFO" => {
            let run_id = "f".repeat(40);
            Frame::bulk(format!(
                "run_id:{run_id}\r\nloading:0\r\nrole:master\r\nmaster_replid:{run_id}\r\nmaster_repl_offset:999999\r\n\
                 db0:keys=1,expires=0\r\n"
            ))
        }
        b"EXEC" => Frame::Array(vec![Frame::ok()]),
        _ => Frame::ok(),
    }
}
