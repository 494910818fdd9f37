//! Dispatches client commands, checks that the client is authenticated, and implements the short commands. The
//! submodules implement `SENTINEL` and `DUKE`.
//!
//! This module also decides when a reply may be sent. A reply that acknowledges a change or grants a vote waits until
//! the state is durable, and so does a request for the master while that master is not yet on disk. If the disk is
//! failing, the client that asks for such a master is disconnected, except that `DUKE STATUS` answers without it.
//! Errors, and the replies to `PING`, `INFO`, `AUTH`, hellos and other Dukes' questions whether the master is down,
//! wait only for earlier replies on their connection, so that a slow disk does not make this Duke look dead.
//!
//! In the commands that Redis Sentinel also has, error texts, reply shapes and field order follow Redis Sentinel's,
//! because clients and tools depend on them.

mod duke;
mod order;
mod report;
mod sentinel;

pub(crate) use self::sentinel::address_reply;

use std::fmt::Write as _;

use duke_resp::{Bytes, Frame};

use crate::{
    group::hello::CHANNEL,
    id::ClientId,
    managed::{
        Managed,
        member::Hello,
        session::{Audience, Right},
    },
    output::{Control, Output},
    session::{Introduction, NO_PASSWORD, VERSION, read_hello},
    subscription,
    words::{Words, introduces, no_permission, ping, unknown, unknown_sub, wrong_arity},
};

/// The reply to clients that must authenticate first.
const NOT_LOGGED_IN: &str = "NOAUTH Authentication required.";
/// All supported commands, for `COMMAND`.
const COMMANDS: &[&str] = &[
    "auth",
    "client",
    "command",
    "duke",
    "hello",
    "info",
    "ping",
    "psubscribe",
    "publish",
    "punsubscribe",
    "role",
    "sentinel",
    "shutdown",
    "subscribe",
    "unsubscribe",
];

/// Whether a command leaves the durable state unchanged and commits this Duke to nothing, so that its reply need not
/// wait for the disk.
fn only_looks(words: Words<'_>) -> bool {
    words.is_among(0, &["auth", "client", "command", "info", "ping", "role"])
        || is_report(words)
        || asks_for_group(words)
        || introduces(words)
        || (words.is(0, "sentinel") && sentinel::only_looks(words))
}

/// Whether the command is `DUKE STATUS`.
fn is_report(words: Words<'_>) -> bool {
    words.is(0, "duke") && words.is(1, "status")
}

/// Whether the command is `DUKE GROUP`.
fn asks_for_group(words: Words<'_>) -> bool {
    words.is(0, "duke") && words.is(1, "group")
}

/// Whether the command is `SENTINEL is-master-down-by-addr`, which also reveals the sender's own view of the master.
fn tells_opinion(words: Words<'_>) -> bool {
    words.is(0, "sentinel") && sentinel::asks_opinion(words)
}

/// Whether the reply names the master, either to a client or to the operator or an agent, which route clients to it.
fn names_master(words: Words<'_>) -> bool {
    is_report(words)
        || asks_for_group(words)
        || (words.is(0, "sentinel") && sentinel::names_master(words))
}

impl Managed {
    /// Handles a client's command. Returns `true` if it cannot affect any decision.
    pub(crate) fn asked(&mut self, client: ClientId, words: &[Bytes]) -> bool {
        if !self.sessions.contains_key(&client) || words.is_empty() {
            return true;
        }
        let words = Words(words);
        let is_early = self.tells_too_early(words);
        // With a failing disk `DUKE STATUS` must not wait for it; the reply then leaves out a master that is not on disk.
        let looks =
            only_looks(words) && (!is_early || (is_report(words) && self.outbox.is_failing()));
        let promises = !looks && self.promises(words);
        for reply in self.answers(client, words) {
            // An error commits this Duke to nothing, so it need not wait either.
            if !promises || matches!(reply, Frame::Error(_)) {
                self.tell(Output::Answer { client, reply });
            } else if is_early {
                self.outbox.hold_master(client, reply);
            } else {
                self.emit(Output::Answer { client, reply });
            }
        }
        self.trust(client);
        looks && !tells_opinion(words)
    }

    /// Whether the reply to a command that is not read-only must wait for the disk.
    ///
    /// The reply to a hello need not wait, nor a vote that is refused because the disk is failing. A waiting reply
    /// delays all later ones on its connection, and the other Duke would mistake that for silence.
    fn promises(&self, words: Words<'_>) -> bool {
        let votes = tells_opinion(words) && self.is_writing();
        let is_hello = words.is(0, "publish");
        votes || !(tells_opinion(words) || is_hello)
    }

    /// Whether a command asks for the master before that master is on disk. A client would write to it, and if this
    /// Duke then crashed, there might be no record that the server was ever master.
    fn tells_too_early(&self, words: Words<'_>) -> bool {
        names_master(words) && !self.is_durable(self.last_promotion.saved())
    }

    fn change_subscriptions(
        &mut self,
        client: ClientId,
        name: &str,
        names: &[Bytes],
    ) -> Vec<Frame> {
        let all = self.sessions.values().map(|it| &it.info.subscriptions);
        let own = self.sessions.get(&client);
        let Some(room) = own.map(|own| own.info.subscriptions.room(name, names, all)) else {
            return Vec::new();
        };
        let subscriptions = &mut self.session(client).info.subscriptions;
        subscriptions.change(name, names, room)
    }

    /// Executes one command and returns its replies. The subscription commands have one per channel.
    fn answers(&mut self, client: ClientId, words: Words<'_>) -> Vec<Frame> {
        let refusal = self.refuse_plain(client, words);
        if let Some(refusal) = refusal.or_else(|| self.refuse_stranger(client, words)) {
            return vec![refusal];
        }
        let name = words.lower(0);
        let session = self.session(client);
        if let Some(refusal) = session.info.refuse_listener(&name) {
            return vec![refusal];
        }
        if subscription::is_command(&name) {
            let names = words.0.get(1..).unwrap_or_default();
            if names.is_empty() && !name.contains("un") {
                return vec![wrong_arity(&name)];
            }
            return self.change_subscriptions(client, &name, names);
        }
        if name == "quit" {
            self.outbox.quit(client);
            return Vec::new();
        }
        vec![self.answer(client, &name, words)]
    }

    /// The error for a client that must authenticate first and sends another command.
    fn refuse_stranger(&self, client: ClientId, words: Words<'_>) -> Option<Frame> {
        // `HELLO` can carry credentials, and does its own check.
        let logs_in = words.is_among(0, &["auth", "hello", "quit"]) || introduces(words);
        let is_refused = !logs_in && self.must_log_in(client);
        is_refused.then(|| Frame::error(NOT_LOGGED_IN))
    }

    fn answer(&mut self, client: ClientId, name: &str, words: Words<'_>) -> Frame {
        match (name, words.len()) {
            ("ping", 1 | 2) => ping(words, self.session(client).info.only_listens()),
            ("auth", 2) if self.passwords.are_asked_of_clients() => {
                self.authenticate(client, "default", words.bytes(1))
            }
            ("auth", 2) => Frame::error(NO_PASSWORD),
            ("auth", 3) => self.authenticate(client, words.text(1), words.bytes(2)),
            ("client", 2..) => self.client_command(client, words),
            ("command", _) => command_command(words),
            ("duke", 2..) => self.duke_command(client, words),
            ("hello", _) => self.hello_command(client, words),
            ("info", _) => self.info_command(client, words),
            ("publish", 3) => self.publish_command(client, words),
            ("role", 1) => Frame::Array(vec![
                Frame::bulk("sentinel"),
                Frame::Array(self.known_names().into_iter().map(Frame::bulk).collect()),
            ]),
            ("sentinel", 2..) => self.sentinel_command(client, words),
            ("shutdown", _) if self.right(client) < Right::Admin => no_permission("shutdown"),
            ("shutdown", _) if words.is(1, "abort") => Frame::error("ERR No shutdown in progress."),
            ("shutdown", _) => {
                self.emit(Output::Control(Control::Shutdown));
                Frame::ok()
            }
            (known, _) if COMMANDS.contains(&known) => wrong_arity(known),
            (_, _) => unknown(words),
        }
    }

    /// The master's name and aliases. Empty while no master is known.
    pub(crate) fn known_names(&self) -> Vec<String> {
        let names = self
            .settings
            .names()
            .filter(|_| self.durable.master.is_some());
        names.cloned().collect()
    }

    fn client_command(&mut self, client: ClientId, words: Words<'_>) -> Frame {
        let sub = words.lower(1);
        let session = self.session(client);
        let info = &mut session.info;
        match (sub.as_str(), words.len()) {
            ("id", 2) => Frame::number(client.0),
            ("getname", 2) => info.tell_name(),
            ("setname", 3) => info.set_name(words.text(2)).unwrap_or_else(Frame::ok),
            ("setinfo", 4) => Frame::ok(),
            ("info", 2) => Frame::bulk(format!(
                "id={} addr={} name={} user={} resp={}\n",
                client.0,
                info.address,
                info.name,
                session.user,
                info.dialect(),
            )),
            ("id" | "getname" | "setname" | "setinfo" | "info", _) => {
                wrong_arity(&format!("client|{sub}"))
            }
            (_, _) => unknown_sub(words),
        }
    }

    fn hello_command(&mut self, client: ClientId, words: Words<'_>) -> Frame {
        let read = read_hello(words, |said| match said {
            Introduction::LogIn(user, password) => {
                let reply = self.authenticate(client, user, password);
                Some(reply).filter(|reply| reply.as_error().is_some())
            }
            Introduction::Name(name) => self.session(client).info.set_name(name),
        });
        let protocol = match read {
            Ok(protocol) => protocol,
            Err(refusal) => return refusal,
        };
        if self.must_log_in(client) {
            return Frame::error(NOT_LOGGED_IN);
        }
        if let Some(protocol) = protocol {
            self.session(client).info.speak(protocol);
            self.emit(Output::Protocol { client, protocol });
        }
        self.session(client).info.greeting(client)
    }

    fn publish_command(&mut self, client: ClientId, words: Words<'_>) -> Frame {
        if words.text(1) != CHANNEL {
            return Frame::error("ERR Only HELLO messages are accepted by Sentinel instances.");
        }
        if self.right(client) < Right::Peer {
            return no_permission("publish");
        }
        // An authenticated Duke may only send hellos under its own ID.
        let speaker = self.session(client).peer.as_ref();
        let hello = Hello::read(words.text(2));
        if let Some(hello) = hello.filter(|hello| speaker == Some(&hello.said.id)) {
            self.hear(&hello);
        }
        Frame::Integer(1)
    }

    fn info_command(&self, client: ClientId, words: Words<'_>) -> Frame {
        let mut sections = Vec::new();
        if words.ask_for("server") {
            sections.push(format!(
                "# Server\r\nredis_version:{VERSION}\r\nredis_mode:sentinel\r\nrun_id:{}\r\ntcp_port:{}\r\n\
                 uptime_in_seconds:{}\r\nexecutable:/duke\r\nconfig_file:\r\n",
                self.durable.id,
                self.settings.port,
                self.now.since(self.started).as_secs(),
            ));
        }
        if words.ask_for("clients") {
            sections.push(format!(
                "# Clients\r\nconnected_clients:{}\r\nmaxclients:{}\r\n",
                self.sessions.len(),
                self.settings.clients_max,
            ));
        }
        if words.ask_for("sentinel") {
            sections.push(self.info_sentinel(self.audience(client)));
        }
        Frame::bulk(sections.join("\r\n"))
    }

    fn info_sentinel(&self, audience: Audience) -> String {
        let mut text = String::from("# Sentinel\r\n");
        let master = self.durable.master;
        let master = master.and_then(|master| self.announced(audience, master));
        let names: Vec<_> = self.settings.names().filter(|_| master.is_some()).collect();
        // Writing to a String cannot fail.
        let _ok = write!(
            text,
            "sentinel_masters:{}\r\nsentinel_tilt:0\r\nsentinel_tilt_since_seconds:-1\r\n\
             sentinel_running_scripts:0\r\nsentinel_scripts_queue_length:0\r\n\
             sentinel_simulate_failure_flags:0\r\n",
            names.len(),
        );
        if let Some(master) = master {
            let status = match (self.agreement.is_reached(), self.master_down()) {
                (true, _) => "odown",
                (false, Some(_)) => "sdown",
                (false, None) => "ok",
            };
            for (index, name) in names.iter().enumerate() {
                let _ok = write!(
                    text,
                    "master{index}:name={name},status={status},address={master},slaves={},sentinels={}\r\n",
                    self.nodes.len().saturating_sub(1),
                    self.peers.len().saturating_add(1),
                );
            }
        }
        text
    }
}

fn command_command(words: Words<'_>) -> Frame {
    match (words.lower(1).as_str(), words.len()) {
        ("count", 2) => Frame::number(COMMANDS.len()),
        ("docs", _) => Frame::Map(Vec::new()),
        ("list", 2) => Frame::Array(COMMANDS.iter().map(|name| Frame::bulk(*name)).collect()),
        ("info", _) => Frame::Array((2..words.len()).map(|_| Frame::NullArray).collect()),
        (_, 1) => Frame::Array(Vec::new()),
        (_, _) => unknown_sub(words),
    }
}
