//! Dispatches what arrives on outgoing connections: replies by the purpose of their request, and hellos from
//! subscriptions.

use duke_resp::{Bytes, Frame};

use crate::{
    id::{LinkId, RequestId},
    link::{Link, RECONNECT, is_pong, refusal},
    standalone::{
        Standalone,
        hello::repeat::payload,
        link::{Owner, login::link_of, purpose::Purpose},
        master::Master,
    },
};

impl Standalone {
    pub(crate) fn link_heard(&mut self, link: LinkId, message: &Frame) {
        let Some(Owner::PubSub(name, id)) = self.links.owner(link) else {
            return;
        };
        let master = self.masters.get_mut(name);
        if let Some(server) = master.and_then(|master| master.server_of_mut(*id)) {
            server.channel_heard(self.now);
        }
        if let Some(text) = payload(message) {
            self.take_hello(text);
        }
    }

    /// The fast path for a PONG from a peer that was already healthy. Nearly all replies are of this kind, and need no
    /// processing of the master. Returns false for any other reply.
    fn ponged_quietly(&mut self, link: LinkId, reply: &Frame) -> bool {
        let now = self.now;
        let link = match self.links.owner(link) {
            Some(Owner::Command(name, id)) => {
                let master = self.masters.get_mut(name);
                let server = master.and_then(|master| master.server_of_mut(*id));
                let server = server.filter(|server| server.is_calm(now, RECONNECT));
                server.map(|server| &mut server.command)
            }
            Some(Owner::Peer(number)) => {
                let peer = self.peers.get_mut(*number).filter(|peer| peer.is_calm(now));
                peer.map(|peer| &mut peer.link)
            }
            Some(Owner::PubSub(..)) | None => None,
        };
        let link = link.filter(|_| is_pong(reply));
        link.map(|link| link.ponged(now, reply)).is_some()
    }

    pub(crate) fn replied(&mut self, id: LinkId, request: RequestId, reply: &Frame) {
        let owner = self.links.owner(id);
        let link = owner.and_then(|it| link_of(&mut self.masters, &mut self.peers, it));
        let Some(purpose) = link.and_then(|link| link.take(request, Purpose::introduces)) else {
            return;
        };
        let tells_nothing = matches!(purpose, Purpose::Hello | Purpose::Nothing)
            || (purpose == Purpose::Ping && self.ponged_quietly(id, reply));
        let Some(owner) = self.links.owner(id).filter(|_| !tells_nothing).cloned() else {
            return;
        };
        match (&owner, purpose) {
            (_, Purpose::Login) => self.logged_in(&owner, id, reply),
            (_, Purpose::Identity(refusal)) => self.identified(&owner, id, refusal, reply),
            (Owner::Command(name, id), purpose) => {
                self.with(name, |duke, master| {
                    duke.answered(master, *id, &purpose, reply);
                });
            }
            (Owner::Peer(number), Purpose::Ping) => self.peer_ponged(*number, reply),
            (Owner::Peer(number), Purpose::Permission) => self.note_permission(*number, reply),
            (Owner::Peer(number), Purpose::Opinion(name, epoch)) => {
                self.note_permission(*number, reply);
                self.with(&name, |duke, master| {
                    duke.opinion(master, *number, epoch, reply);
                });
            }
            (Owner::PubSub(..) | Owner::Peer(_), _) => {}
        }
    }

    fn peer_ponged(&mut self, number: u64, reply: &Frame) {
        let now = self.now;
        let Some(peer) = self.peers.get_mut(number) else {
            return;
        };

        let was_silent = peer.link.silent_since();
        peer.link.ponged(now, reply);
        check_denial(&mut peer.link, &peer.id, reply);
        self.run_queue.wake_peer(number);
        // After a long silence the sentinel may have been marked down.
        if was_silent.is_some_and(|since| now.since(since) > peer.patience) {
            for name in &peer.masters {
                self.run_queue.wake_master(name);
            }
        }
    }

    fn answered(&mut self, master: &mut Master, id: u64, purpose: &Purpose, reply: &Frame) {
        let now = self.now;
        if matches!(purpose, Purpose::Order | Purpose::Role(_))
            && self.insist(master, id, purpose, reply)
        {
            return;
        }
        match purpose {
            Purpose::Courtesy(what) => Self::courtesy_answered(master, id, *what, reply),
            Purpose::Ping => {
                let Some(server) = master.server_of_mut(id) else {
                    return;
                };

                let kills = server.record_pong(now, reply);
                check_denial(&mut server.command, &server.name, reply);
                if kills {
                    self.ask(master, id, Purpose::Nothing, &["SCRIPT", "KILL"]);
                }
            }
            Purpose::Info => self.info_answered(master, id, reply),
            Purpose::Hold(epoch) => self.hold_answered(master, *epoch, reply),
            Purpose::Role(epoch) => {
                let order = (id, *epoch);
                self.decide(master, |master_change, now, group| {
                    master_change.role_answered(now, group, order, reply);
                });
            }
            Purpose::Hello
            | Purpose::Identity(_)
            | Purpose::Login
            | Purpose::Nothing
            | Purpose::Order
            | Purpose::Opinion(..)
            | Purpose::Permission
            | Purpose::Release => {}
        }
    }
}

/// Records a `NOAUTH` or `NOPERM` reply as a rejection, because our credentials are missing or insufficient. Any other
/// reply clears it.
fn check_denial(link: &mut Link<Purpose>, name: &str, reply: &Frame) {
    let denies = |text: &Bytes| text.starts_with(b"NOAUTH") || text.starts_with(b"NOPERM");
    if reply.as_error().is_some_and(denies) {
        link.refused(&name, refusal(reply, &[]));
    } else {
        link.clear_refusal(&name);
    }
}
