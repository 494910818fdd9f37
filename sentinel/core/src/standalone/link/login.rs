//! Logs in to servers and other sentinels.
//!
//! If a password is configured, `AUTH` is the first command on a connection, and monitoring starts only once it is
//! accepted. A peer that rejects it counts as unreachable, because its address may have been reused. There are two
//! exceptions: a server whose run ID shows that it is the process that accepted us before, and a sentinel that has no
//! password, if this Duke has no `sentinel-pass` and its own `default` user is `nopass`. Without a configured password,
//! no `AUTH` is sent and monitoring starts at once.

use std::collections::BTreeMap;

use duke_resp::Frame;

use crate::{
    group::hello::CHANNEL,
    id::LinkId,
    info,
    link::{Link, SendOrder, client_name, refusal},
    output::Output,
    session::NO_PASSWORD,
    standalone::{
        Standalone,
        link::{Owner, purpose::Purpose},
        master::Master,
        peer::Peers,
    },
};

/// The connection that belongs to `owner`.
pub(super) fn link_of<'a>(
    masters: &'a mut BTreeMap<String, Box<Master>>,
    peers: &'a mut Peers,
    owner: &Owner,
) -> Option<&'a mut Link<Purpose>> {
    match owner {
        Owner::Command(name, id) => {
            let server = masters.get_mut(name)?.server_of_mut(*id);
            server.map(|server| &mut server.command)
        }
        Owner::PubSub(name, id) => {
            let server = masters.get_mut(name)?.server_of_mut(*id);
            server.map(|server| &mut server.pubsub)
        }
        Owner::Peer(number) => peers.get_mut(*number).map(|peer| &mut peer.link),
    }
}

impl Standalone {
    pub(super) fn link(&mut self, owner: &Owner) -> Option<&mut Link<Purpose>> {
        link_of(&mut self.masters, &mut self.peers, owner)
    }

    /// Starts the login on a new connection.
    pub(crate) fn link_up(&mut self, id: LinkId) {
        let Some(owner) = self.links.owner(id).cloned() else {
            return;
        };
        let now = self.now;
        if let Some(link) = self.link(&owner) {
            link.begin_handshake(now, id);
        }
        let login = self.login(&owner);
        if login.is_empty() {
            return self.let_in(&owner, id);
        }
        let words: Vec<&str> = login.iter().map(String::as_str).collect();
        self.introduce(&owner, Purpose::Login, &words);
        self.wake(&owner);
    }

    /// Sends a request that is part of the login.
    fn introduce(&mut self, owner: &Owner, purpose: Purpose, words: &[&str]) {
        if let Some(link) = link_of(&mut self.masters, &mut self.peers, owner) {
            self.links.introduce(&mut self.outbox, link, purpose, words);
        }
    }

    /// The `AUTH` command for this peer, or no words if no password is configured. As in Sentinel, other sentinels get
    /// `sentinel-pass` if that is set, and otherwise this Duke's own `requirepass`.
    fn login(&self, owner: &Owner) -> Vec<String> {
        let (auth, user, password) = match owner {
            Owner::Command(name, _) | Owner::PubSub(name, _) => {
                let Some(master) = self.masters.get(name) else {
                    return Vec::new();
                };
                let settings = &master.settings;
                (
                    master.renamed("AUTH"),
                    &settings.auth_user,
                    &settings.auth_pass,
                )
            }
            Owner::Peer(_) => {
                let (own, local) = (&self.settings.sentinel, &self.settings.server.requirepass);
                if own.sentinel_pass.is_empty() {
                    ("AUTH", &String::new(), local)
                } else {
                    ("AUTH", &own.sentinel_user, &own.sentinel_pass)
                }
            }
        };
        if password.is_empty() {
            return Vec::new();
        }
        let words = [auth, user, password].into_iter();
        words
            .filter(|word| !word.is_empty())
            .map(str::to_owned)
            .collect()
    }

    /// Handles the reply to `AUTH`.
    pub(super) fn logged_in(&mut self, owner: &Owner, id: LinkId, reply: &Frame) {
        if *reply == Frame::ok() || (matches!(owner, Owner::Peer(_)) && self.is_as_open(reply)) {
            return self.let_in(owner, id);
        }
        let secret = self.login(owner).pop().unwrap_or_default();
        let refusal = refusal(reply, &[&secret]);
        // A server may no longer need a password, and Redis Sentinel then keeps using it. Duke does so only if it is
        // the process that accepted us before, since any other has proved nothing.
        let known = self.process(owner).is_some();
        match owner {
            Owner::Command(name, _) if known => {
                let master = self.masters.get(name);
                let info = master.map_or("INFO", |master| master.renamed("INFO"));
                let info = info.to_owned();
                self.introduce(owner, Purpose::Identity(refusal), &[&info]);
            }
            // The server was already identified on its command connection.
            Owner::PubSub(name, server) if known && self.is_up(name, *server) => {
                self.let_in(owner, id);
            }
            Owner::Command(..) | Owner::PubSub(..) | Owner::Peer(_) => {
                self.turned_away(owner, id, refusal);
            }
        }
    }

    /// Whether another sentinel reports that it has no password, and this Duke effectively has none either. A
    /// `user default on nopass` line from an earlier rewrite overrides `requirepass`.
    fn is_as_open(&self, reply: &Frame) -> bool {
        let is_open = self.users.get("default").is_some_and(|user| user.nopass);
        is_open
            && self.settings.sentinel.sentinel_pass.is_empty()
            && *reply == Frame::error(NO_PASSWORD)
    }

    /// Handles the `INFO` of a server that rejected our login. It is accepted if its run ID is unchanged.
    pub(super) fn identified(&mut self, owner: &Owner, id: LinkId, refusal: String, reply: &Frame) {
        let said = reply.as_text().map(|text| info::read(text).run_id);
        if said.is_some() && said == self.process(owner) {
            self.let_in(owner, id);
        } else {
            self.turned_away(owner, id, refusal);
        }
    }

    fn is_up(&self, name: &str, id: u64) -> bool {
        let master = self.masters.get(name);
        let server = master.and_then(|master| master.server_of(id));
        server.is_some_and(|server| server.command.up().is_some())
    }

    /// The server's last known run ID.
    fn process(&self, owner: &Owner) -> Option<String> {
        let (Owner::Command(name, id) | Owner::PubSub(name, id)) = owner else {
            return None;
        };
        let server = self.masters.get(name)?.server_of(*id)?;
        Some(server.info.run_id.clone()).filter(|run_id| !run_id.is_empty())
    }

    /// Records the peer's rejection and closes the connection, which is retried later.
    fn turned_away(&mut self, owner: &Owner, id: LinkId, refusal: String) {
        if let Some(link) = self.link(owner) {
            link.refused(owner, refusal);
        }
        self.disconnect(id);
    }

    /// Queues the connection's owner for processing, which also reschedules its timeouts.
    pub(super) fn wake(&mut self, owner: &Owner) {
        match owner {
            Owner::Command(name, _) | Owner::PubSub(name, _) => {
                self.run_queue.wake_master(name);
            }
            Owner::Peer(number) => {
                self.run_queue.wake_peer(*number);
            }
        }
    }

    /// Completes the login, and starts to use the connection.
    fn let_in(&mut self, owner: &Owner, link: LinkId) {
        let now = self.now;
        if let Some(link) = self.link(owner) {
            link.admitted();
        }
        let purpose = match owner {
            Owner::Command(..) | Owner::Peer(_) => "cmd",
            Owner::PubSub(..) => "pubsub",
        };
        let own = client_name(&self.settings.sentinel.id, purpose);
        match owner {
            Owner::Command(name, id) => {
                self.with(name, |duke, master| {
                    let client = master.renamed("CLIENT");
                    duke.say(link, &[client, "SETNAME", &own]);
                    if let Some(server) = master.server_of_mut(*id) {
                        server.hello_at(now);
                        server.invalidate_info(now);
                    }
                });
            }
            Owner::PubSub(name, id) => {
                self.with(name, |duke, master| {
                    let client = master.renamed("CLIENT");
                    duke.say(link, &[client, "SETNAME", &own]);
                    duke.say(link, &[master.renamed("SUBSCRIBE"), CHANNEL]);
                    duke.outbox.free(Output::Listen { link });
                    if let Some(server) = master.server_of_mut(*id) {
                        server.channel_heard(now);
                        server.pubsub.clear_refusal(owner);
                    }
                });
            }
            Owner::Peer(number) => {
                self.say(link, &["CLIENT", "SETNAME", &own]);
                self.hurry_peer(*number);
                self.run_queue.wake_peer(*number);
            }
        }
    }

    /// Sends a setup command whose reply is ignored.
    fn say(&mut self, link: LinkId, words: &[&str]) {
        self.links
            .say(&mut self.outbox, link, SendOrder::Behind, words);
    }

    /// Schedules an immediate hello and opinion request for every master shared with a newly connected sentinel.
    fn hurry_peer(&mut self, number: u64) {
        let now = self.now;
        let peer = self.peers.get(&number);
        let masters = peer.map(|peer| peer.masters.clone());
        for name in masters.into_iter().flatten() {
            self.with(&name, |_, master| {
                for witness in master.sentinels.values_mut() {
                    if witness.peer == number {
                        witness.hello_at(now);
                        witness.opinion.ask_at(now);
                    }
                }
            });
        }
    }
}
