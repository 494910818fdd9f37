//! All outgoing connections of a Duke: numbers them and what is said on them, knows whose each is, makes and closes
//! them.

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

/// The connections there are, each with its owner `O`.
#[derive(Debug)]
pub(crate) struct Links<O> {
    numbers: u64,
    known: BTreeMap<LinkId, Known<O>>,
}

#[derive(Debug)]
struct Known<O> {
    owner: O,
    /// Our own address on it.
    local: Option<IpAddr>,
}

impl<O> Links<O> {
    pub(crate) fn new() -> Self {
        Self {
            numbers: 0,
            known: BTreeMap::new(),
        }
    }

    /// A number that was never given before.
    pub(crate) fn number(&mut self) -> u64 {
        self.numbers = self.numbers.saturating_add(1);
        self.numbers
    }

    /// Whose connection this is, as long as it is of use.
    pub(crate) fn owner(&self, id: LinkId) -> Option<&O> {
        self.known.get(&id).map(|known| &known.owner)
    }

    /// Our own address on this connection.
    pub(crate) fn local(&self, id: LinkId) -> Option<IpAddr> {
        self.known.get(&id)?.local
    }

    pub(crate) fn set_local(&mut self, id: LinkId, local: IpAddr) {
        if let Some(known) = self.known.get_mut(&id) {
            known.local = Some(local);
        }
    }

    /// Makes a connection if that is due; says whether it was. Whose host has no address yet waits for one. Nearly
    /// always there is nothing to do, so that `owner` is named only then.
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

    /// Finds out whether a host takes a connection at this address.
    pub(crate) fn knock(&mut self, outbox: &mut Outbox, owner: O, address: SocketAddr) {
        let (link, local) = (LinkId(self.number()), None);
        self.known.insert(link, Known { owner, local });
        outbox.overtake(Output::Knock { link, address });
    }

    /// Sends PING, by the name it has there, if that is due; the next one is due then.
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

    /// Asks something, if anything may be asked there yet.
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

    /// Says something without which nothing that is said on this connection counts.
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

    /// Says something whose answer nobody waits for.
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

    /// Closes a connection whose owner needs it no more, or knows that it ends.
    pub(crate) fn close(&mut self, outbox: &mut Outbox, id: LinkId) {
        if self.known.remove(&id).is_some() {
            outbox.overtake(Output::Disconnect { link: id });
        }
    }

    /// A connection ended; says whose it was.
    pub(crate) fn ended(&mut self, id: LinkId) -> Option<O> {
        self.known.remove(&id).map(|known| known.owner)
    }

    /// Closes a connection, if there is one, to make it anew at once.
    pub(crate) fn renew<P>(&mut self, outbox: &mut Outbox, now: Time, link: &mut Link<P>) {
        if let Some(id) = link.id() {
            self.close(outbox, id);
            link.ended(now);
        }
    }
}
