//! A Duke's connections to others: what it says on them, and what comes.

use std::net::SocketAddr;

use duke_core::{LinkError, LinkId, RequestId, driver::Event as Happening};
use duke_resp::{Bytes, Frame};

use crate::{
    network::{ConnectionId, Host, Kind, Segment, Side},
    options::Group,
    oracle::Order,
    server::{Witness, nowhere},
    world::{Message, World},
};

/// Where sentinels say hello.
const CHANNEL: Bytes = Bytes::from_static(b"__sentinel__:hello");

impl World {
    pub(super) fn dial(&mut self, duke: usize, link: LinkId, kind: Kind, address: SocketAddr) {
        let Some(to) = self.host_at(address) else {
            let what = format!("d{} called {address}, where nobody ever was", duke + 1);
            self.oracle.fail(what);
            let error = LinkError::Unreachable;
            return self.finish_soon(duke, Happening::LinkDown { link, error });
        };
        let id = self.connect(kind, duke, to);
        self.dukes[duke].links.push((link, id));
    }

    pub(super) fn request(
        &mut self,
        duke: usize,
        link: LinkId,
        request: RequestId,
        words: Vec<Bytes>,
    ) {
        let Some(id) = self.linked(duke, link) else {
            return;
        };
        let Some(to) = self.network.get(id).map(|connection| connection.ends[1]) else {
            return;
        };
        let command = words.first().map_or(&b""[..], |word| word);
        if command == b"INFO" && self.is_open() {
            let as_master = self.holds_for_master(duke, to);
            self.dukes[duke].last_infos.insert((to, as_master), request);
        }
        match command {
            b"INFO" if self.oracle.leads(duke) => {
                let infos = &mut self.dukes[duke].infos;
                // A leader may have put its question again because it does not go by the first one's answer: one of a
                // closed group when an older question had waited for its disk, and left together with that.
                let (now, is_open) = (self.now, self.options.group == Group::Standalone);
                infos.retain(|(_, on, at)| *on != link || !(is_open || *at == now));
                if is_open {
                    self.oracle.disregard(duke, to);
                }
                infos.push((request, link, self.now));
            }
            b"AUTH" => self.dukes[duke].logins.push((request, link)),
            b"DUKE" if words.get(1).is_some_and(|sub| &sub[..] == b"RECOVER") => {
                self.dukes[duke].recoveries.push((request, to));
            }
            b"REPLICAOF" | b"SLAVEOF" => self.order_leaves(duke, link, to, order_in(&words)),
            b"CLUSTER" | b"CONFIG" if self.shard.is_some() => {
                if let Some(order) = self.cluster_order(duke, to, &words) {
                    self.order_leaves(duke, link, to, order);
                }
            }
            _ => {}
        }
        self.send(id, 1, Message::Command(request, words));
    }

    /// Shows the oracle and the log that a Duke gives a server another role.
    fn order_leaves(&mut self, duke: usize, link: LinkId, to: Host, order: Order) {
        if !self.is_open() && !self.dukes[duke].admitted.contains(&link) {
            self.oracle.gave_orders_to_stranger(duke, to);
        }
        let address = self.address_of(to);
        match self.dukes[duke].disk.kept() {
            Some(kept) if self.is_open() => {
                let world = (kept, &self.nodes[..]);
                self.oracle.ordered_standalone(duke, order, address, world);
            }
            kept => {
                let world = (kept, &self.nodes[..]);
                self.oracle.ordered(duke, self.now, order, address, world);
            }
        }
        if self.is_logging() {
            let (from, to) = (self.name(duke), self.name(to));
            self.tell(format_args!("{from} orders {to}: {order:?}"));
        }
    }

    pub(in crate::world) fn at_duke(
        &mut self,
        duke: usize,
        id: ConnectionId,
        side: Side,
        segment: Segment<Message>,
    ) {
        if self.dukes[duke].engine.is_none() {
            return self.impostor_hears(duke, id, side, &segment);
        }
        if side == 1 {
            return self.peer_says(duke, id, segment);
        }
        let Some(link) = self.link_of(duke, id) else {
            return;
        };
        match segment {
            Segment::Established => {
                let local = Some(Self::duke_address(duke).ip());
                self.give(duke, Happening::LinkUp { link, local });
            }
            Segment::Data(Message::Push(hello)) => {
                let words = [Bytes::from_static(b"message"), CHANNEL, hello];
                let frame = self.distorted(id, Frame::Array(words.map(Frame::Bulk).to_vec()));
                self.give(duke, Happening::Received { link, frame });
            }
            Segment::End(error) => {
                self.unlink(duke, link);
                self.close(id, 0, error);
                self.give(duke, Happening::LinkDown { link, error });
            }
            Segment::Data(Message::Reply(request, reply, witness)) => {
                let reply = self.distorted(id, reply);
                self.note_login(duke, request, &reply);
                if let Some(witness) = witness.filter(|it| !self.is_overtaken(duke, it, request)) {
                    let infos = &self.dukes[duke].infos;
                    let asked = infos.iter().find(|(asked, _, _)| *asked == request);
                    let asked = asked.map(|(_, _, at)| *at);
                    self.informed(duke, &witness, asked);
                    if self.dukes[duke]
                        .last_infos
                        .values()
                        .any(|last| *last == request)
                    {
                        self.oracle.heeded(duke, &witness);
                    }
                }
                // The connection may be gone by now: what came on it before waited in the socket.
                let known = |(asked, _): &(RequestId, Host)| *asked == request;
                let asked = self.dukes[duke].recoveries.iter().position(known);
                if let Some(asked) = asked {
                    let (_, peer) = self.dukes[duke].recoveries.swap_remove(asked);
                    self.oracle.recollected(duke, peer, &reply);
                }
                self.give(duke, Happening::Received { link, frame: reply });
            }
            Segment::Data(_) => {}
        }
    }

    /// Whether a node was asked before the Duke heard that it is master, or is so no more: the Duke does not go by that answer.
    fn is_overtaken(&self, duke: usize, witness: &Witness, request: RequestId) -> bool {
        let in_other_role = (witness.node, !self.holds_for_master(duke, witness.node));
        let last = self.dukes[duke].last_infos.get(&in_other_role);
        last.is_some_and(|last| request <= *last)
    }

    fn holds_for_master(&self, duke: usize, node: Host) -> bool {
        let view = self.dukes[duke].view();
        view.is_some_and(|view| view.master == Some(self.address_of(node)))
    }

    /// Remembers on which connections a Duke's login was accepted.
    fn note_login(&mut self, duke: usize, request: RequestId, reply: &Frame) {
        let one = &mut self.dukes[duke];
        if let Some(at) = one.logins.iter().position(|(asked, _)| *asked == request) {
            let (_, link) = one.logins.swap_remove(at);
            if *reply == Frame::ok() {
                one.admitted.push(link);
            }
        }
    }

    fn linked(&self, duke: usize, link: LinkId) -> Option<ConnectionId> {
        let links = &self.dukes[duke].links;
        let found = links.iter().find(|(known, _)| *known == link);
        found.map(|(_, id)| *id)
    }

    fn link_of(&self, duke: usize, id: ConnectionId) -> Option<LinkId> {
        let links = &self.dukes[duke].links;
        let found = links.iter().find(|(_, known)| *known == id);
        found.map(|(link, _)| *link)
    }

    pub(super) fn unlink(&mut self, duke: usize, link: LinkId) -> Option<ConnectionId> {
        let id = self.linked(duke, link)?;
        self.dukes[duke].links.retain(|(known, _)| *known != link);
        self.dukes[duke].admitted.retain(|known| *known != link);
        self.dukes[duke].logins.retain(|(_, known)| *known != link);
        if let Some(connection) = self.network.get(id).filter(|it| it.kind != Kind::Knock) {
            let host = connection.ends[1];
            self.oracle.disregard(duke, host);
        }
        Some(id)
    }
}

/// What a REPLICAOF orders.
fn order_in(words: &[Bytes]) -> Order {
    let text = |index: usize| {
        let word = words.get(index)?;
        std::str::from_utf8(word).ok()
    };
    let ip = text(1).and_then(|word| word.parse().ok());
    let port = text(2).and_then(|word| word.parse().ok());
    match ip.zip(port) {
        None => Order::Promote,
        Some((ip, port)) if SocketAddr::new(ip, port) == nowhere() => Order::MakeWay,
        Some((ip, _)) if ip.is_loopback() => Order::SetAside,
        Some((ip, port)) => Order::Follow(SocketAddr::new(ip, port)),
    }
}
