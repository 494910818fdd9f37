//! The registry of a Duke's outgoing connections.
//!
//! It assigns connection and request IDs, maps each connection to its owner, and queues the outputs that open, use and
//! close connections. IDs are never reused, so a late event cannot be attributed to a newer connection.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use duke_resp::Bytes;

use super::{Link, RECONNECT_SLOW, SendOrder, State};
use crate::{
    id::{LinkId, RequestId},
    outbox::Outbox,
    output::Output,
    time::Time,
};

/// The open connections, each with its owner `O`.
#[derive(Debug)]
pub(crate) struct Links<O> {
    numbers: u64,
    known: BTreeMap<LinkId, Known<O>>,
}

#[derive(Debug)]
struct Known<O> {
    owner: O,
    /// The connection's local address.
    local: Option<IpAddr>,
}

impl<O> Links<O> {
    pub(crate) fn new() -> Self {
        Self {
            numbers: 0,
            known: BTreeMap::new(),
        }
    }

    /// Returns a new unique number.
    pub(crate) fn number(&mut self) -> u64 {
        self.numbers = self.numbers.saturating_add(1);
        self.numbers
    }

    /// The connection's owner, unless it has been closed.
    pub(crate) fn owner(&self, id: LinkId) -> Option<&O> {
        self.known.get(&id).map(|known| &known.owner)
    }

    /// The connection's local address.
    pub(crate) fn local(&self, id: LinkId) -> Option<IpAddr> {
        self.known.get(&id)?.local
    }

    pub(crate) fn set_local(&mut self, id: LinkId, local: IpAddr) {
        if let Some(known) = self.known.get_mut(&id) {
            known.local = Some(local);
        }
    }

    /// Starts a connection attempt if one is due, and returns whether one was due. Without an address, the attempt is
    /// postponed. `owner` is computed lazily, because there is nearly always nothing to do.
    pub(crate) fn connect<P>(
        &mut self,
        outbox: &mut Outbox,
        now: Time,
        link: &mut Link<P>,
        (owner, address): (impl FnOnce() -> O, Option<SocketAddr>),
    ) -> bool {
        if !matches!(link.state, State::Idle(due) if due <= now) {
            return false;
        }
        let Some(address) = address else {
            link.ended(now.after(RECONNECT_SLOW));
            return true;
        };
        let id = LinkId(self.number());
        link.connecting(now, id);
        let (owner, local) = (owner(), None);
        self.known.insert(id, Known { owner, local });
        outbox.overtake(Output::Connect { link: id, address });
        true
    }

    /// Probes whether a host accepts connections at this address.
    pub(crate) fn knock(&mut self, outbox: &mut Outbox, owner: O, address: SocketAddr) {
        let (link, local) = (LinkId(self.number()), None);
        self.known.insert(link, Known { owner, local });
        outbox.overtake(Output::Knock { link, address });
    }

    /// Sends PING if one is due, and schedules the following one for `next`. `name` is the command's name on that
    /// server.
    pub(crate) fn ping<P>(
        &mut self,
        outbox: &mut Outbox,
        now: Time,
        link: &mut Link<P>,
        (purpose, name): (P, &str),
        next: Time,
    ) {
        if link.wants_ping(now) {
            self.ask(outbox, link, (purpose, SendOrder::Ahead), &[name]);
            link.pinged(now, next);
        }
    }

    /// Sends a request if the connection is ready for it, and otherwise drops it.
    pub(crate) fn ask<P>(
        &mut self,
        outbox: &mut Outbox,
        link: &mut Link<P>,
        (purpose, send_order): (P, SendOrder),
        words: &[&str],
    ) {
        if let Some(id) = link.reached() {
            let request = self.say(outbox, id, send_order, words);
            link.sent(request, purpose);
        }
    }

    /// Sends a handshake or login request, ahead of any waiting request.
    pub(crate) fn introduce<P>(
        &mut self,
        outbox: &mut Outbox,
        link: &mut Link<P>,
        purpose: P,
        words: &[&str],
    ) {
        if let Some(id) = link.id() {
            let request = self.say(outbox, id, SendOrder::Ahead, words);
            link.sent(request, purpose);
        }
    }

    /// Sends a request without tracking its reply.
    pub(crate) fn say(
        &mut self,
        outbox: &mut Outbox,
        link: LinkId,
        send_order: SendOrder,
        words: &[&str],
    ) -> RequestId {
        let request = RequestId(self.number());
        let words = words.iter();
        let words = words.map(|word| Bytes::copy_from_slice(word.as_bytes()));
        let output = Output::Request {
            link,
            request,
            words: words.collect(),
        };
        send_order.put(outbox, output);
        request
    }

    /// Closes a connection.
    pub(crate) fn close(&mut self, outbox: &mut Outbox, id: LinkId) {
        if self.known.remove(&id).is_some() {
            outbox.overtake(Output::Disconnect { link: id });
        }
    }

    /// Forgets a connection that has ended, and returns its owner.
    pub(crate) fn ended(&mut self, id: LinkId) -> Option<O> {
        self.known.remove(&id).map(|known| known.owner)
    }

    /// Closes the connection, if there is one, and makes the next attempt due at once.
    pub(crate) fn renew<P>(&mut self, outbox: &mut Outbox, now: Time, link: &mut Link<P>) {
        if let Some(id) = link.id() {
            self.close(outbox, id);
            link.ended(now);
        }
    }
}
