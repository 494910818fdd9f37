//! Mutual authentication with other Dukes and with agents, by challenge and response.
//!
//! Both sides exchange names and nonces with `DUKE CHALLENGE`, and then prove with `DUKE PROVE` that they know the
//! password. The password itself is never sent, so a process that has taken over a member's IP address does not receive
//! it. This module implements both the connecting and the accepting side. The crate `duke-proof` defines the format.

use duke_proof::{Exchange, Nonce, Party, Side, User};
use duke_resp::Frame;
use rand::RngExt as _;

use crate::{
    id::{ClientId, LinkId},
    link::{SendOrder, client_name, refusal},
    managed::{
        Managed,
        link::{Owner, purpose::Purpose},
    },
    mutation::Mutant,
    words::Words,
};

impl Managed {
    // --- outgoing connections ---

    /// Sends `DUKE CHALLENGE` on a new link to another Duke. Nothing else is sent until it replies.
    pub(super) fn challenge(&mut self, peer: &str, id: LinkId) {
        let ours = self.party();
        let words = ours.challenge(User::Duke);
        if let Some(peer) = self.peers.get_mut(peer) {
            peer.link.begin_handshake(self.now, id);
            let words = words.each_ref().map(String::as_str);
            let purpose = Purpose::Challenge(ours.nonce);
            self.links
                .introduce(&mut self.outbox, &mut peer.link, purpose, &words);
        }
    }

    /// Handles the reply to `DUKE CHALLENGE`: checks the peer's ID and sends this Duke's proof. Requests may follow it
    /// immediately.
    pub(in crate::managed) fn challenged(
        &mut self,
        name: &str,
        id: LinkId,
        ours: Nonce,
        reply: &Frame,
    ) {
        let theirs = match Party::answered(reply) {
            Some(theirs) if theirs.name == name => Ok(theirs.nonce),
            Some(other) => Err(format!("ERR the Duke at this address is {}", other.name)),
            None => Err(refusal(reply, &[&ours.to_string()])),
        };
        let theirs = match theirs {
            Ok(theirs) => theirs,
            Err(refusal) => return self.turned_away(&Owner::Peer(name.to_owned()), id, refusal),
        };
        let (now, nonces) = (self.now, [ours, theirs]);
        // Send a proof for every valid password, because the peer may or may not have loaded a changed one.
        let words = self
            .exchange(name, nonces)
            .prove(&self.passwords.peer.accepted(now));
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let Some(peer) = self.peers.get_mut(name) else {
            return;
        };
        peer.link.begin_login(now, id);
        let (links, outbox) = (&mut self.links, &mut self.outbox);
        links.introduce(outbox, &mut peer.link, Purpose::Proof(nonces), &words);
        let name = client_name(&self.durable.id, "cmd");
        links.say(outbox, id, SendOrder::Behind, &["CLIENT", "SETNAME", &name]);
        peer.connected(now);
    }

    /// Handles the reply to `DUKE PROVE`, which is the peer's own proof if it accepted this Duke's.
    pub(in crate::managed) fn proved(
        &mut self,
        name: &str,
        id: LinkId,
        nonces: [Nonce; 2],
        reply: &Frame,
    ) {
        let owner = Owner::Peer(name.to_owned());
        let exchange = self.exchange(name, nonces);
        let knows = exchange.is_proven_by(reply, &self.passwords.peer.accepted(self.now));
        if knows || self.broken.is(Mutant::IgnoreRefusals) {
            return self.let_in(&owner);
        }
        self.turned_away(&owner, id, refusal(reply, &[]));
    }

    /// The parameters of an exchange that this Duke initiated.
    fn exchange(&self, id: &str, [ours, theirs]: [Nonce; 2]) -> Exchange {
        let party = |name: &str, nonce| Party {
            name: name.to_owned(),
            nonce,
        };
        Exchange {
            group: self.settings.group.clone(),
            user: User::Duke,
            initiator: party(&self.durable.id, ours),
            responder: party(id, theirs),
        }
    }

    /// This Duke's ID with a fresh nonce.
    fn party(&mut self) -> Party {
        Party {
            name: self.durable.id.clone(),
            nonce: Nonce(self.nonces.random()),
        }
    }

    // --- incoming connections ---

    /// `DUKE CHALLENGE user name nonce`: starts an exchange, and returns this Duke's ID and nonce.
    pub(in crate::managed) fn take_challenge(
        &mut self,
        client: ClientId,
        words: Words<'_>,
    ) -> Frame {
        let (user, name, nonce) = (words.text(2), words.text(3), words.text(4));
        let Some((user, initiator)) = Party::challenged(user, name, nonce) else {
            return Frame::error(
                "ERR write DUKE CHALLENGE <duke or agent> <name> <32 hexadecimal digits>",
            );
        };
        let responder = self.party();
        let answer = responder.answer();
        let group = self.settings.group.clone();
        self.session(client).challenge(Exchange {
            group,
            user,
            initiator,
            responder,
        });
        answer
    }

    /// `DUKE PROVE proof …`: verifies the client's proof, and returns this Duke's own. Each challenge allows one
    /// attempt.
    pub(in crate::managed) fn take_proof(&mut self, client: ClientId, words: Words<'_>) -> Frame {
        let Some(exchange) = self.session(client).take_challenge() else {
            return Frame::error("ERR there is nothing to prove: send DUKE CHALLENGE first");
        };
        let password = match exchange.user {
            User::Agent => &self.passwords.agent,
            User::Duke => &self.passwords.peer,
        };
        let known = password.accepted(self.now);
        let proven = |index: usize| exchange.proven(Side::Initiator, &known, words.text(index));
        let Some(known) = (2..words.len()).find_map(proven) else {
            return self.refuse_login(client, "WRONGPASS the proof matches no configured password");
        };
        let answer = Frame::bulk(exchange.proof(Side::Responder, known));
        self.session(client).accept_proof(exchange);
        answer
    }
}
