//! Checks and dispatches client commands in standalone mode, and implements the short ones such as `AUTH` and `HELLO`.
//!
//! Each command is checked for its arity, authentication and ACL permissions. Read-only commands are answered without
//! waiting for the disk, unless the reply would name a master that is not durable yet, or follows a reply that is
//! waiting. `SENTINEL CKQUORUM` also waits if no recent write has shown whether the disk works.
//!
//! Error texts, reply shapes and field order follow Redis Sentinel, because clients, tools and its own test suite
//! depend on them.

mod acl;
mod client;
mod config;
pub(super) mod debug;
mod directory;
mod failover;
mod help;
mod monitor;
mod query;
mod report;
mod sentinel;
mod set;

use std::borrow::Cow;

use duke_resp::{Bytes, Frame};

use super::{
    Standalone,
    acl::log::{Denial, Reason},
    master::Master,
    session::Reply,
};
use crate::{
    acl::catalogue,
    group::hello::CHANNEL,
    id::ClientId,
    mutation::Mutant,
    output::{Control, Output},
    session::{Introduction, NO_PASSWORD, WRONG_PASSWORD, read_hello},
    subscription,
    words::{Words, ping, shortened, unknown},
};

/// Why a command is rejected.
enum Refusal {
    /// It gets this error reply.
    Plain(Frame),
    /// The user lacks a permission, which `ACL LOG` records.
    Denied(Denial),
}

/// The channels that a command names, for the ACL check.
fn channels<'a>(name: &str, words: Words<'a>) -> &'a [Bytes] {
    let named = words.0.get(1..).unwrap_or_default();
    match name {
        "publish" => named.get(..1).unwrap_or_default(),
        "subscribe" | "psubscribe" => named,
        _ => &[],
    }
}

/// Whether a command's reply can skip the wait for the disk, because the command changes no durable state and promises
/// nothing.
fn only_looks(words: Words<'_>) -> bool {
    match words.lower(0).as_str() {
        "auth" | "client" | "command" | "info" | "ping" | "publish" | "role" | "hello" | "acl"
        | "subscribe" | "unsubscribe" | "psubscribe" | "punsubscribe" => true,
        "sentinel" => sentinel::only_looks(words),
        _ => false,
    }
}

impl Standalone {
    /// Translates a renamed command back to its original name. Returns no words if the name was renamed or disabled.
    pub(super) fn meant<'a>(&self, words: &'a [Bytes]) -> Cow<'a, [Bytes]> {
        let renames = &self.settings.server.renames;
        let said = Words(words).lower(0);
        match renames.meant(&said) {
            Some(meant) if meant == said => words.into(),
            Some(meant) => {
                let name = Bytes::copy_from_slice(meant.as_bytes());
                let rest = words.iter().skip(1).cloned();
                std::iter::once(name).chain(rest).collect()
            }
            None => Cow::default(),
        }
    }

    /// Whether a command asks for a master that is not on disk yet. The client would write to it, and if this Duke
    /// forgot it in a crash, a second master might be promoted.
    pub(super) fn tells_too_early(&self, words: Words<'_>) -> bool {
        if words.lower(0) != "sentinel" {
            return false;
        }
        let early = |master: &Master| {
            !self.outbox.is_durable(master.last_promotion.saved())
                && !self.broken.is(Mutant::NameEarly)
        };
        match words.lower(1).as_str() {
            "masters" | "primaries" => self.masters.values().any(|master| early(master)),
            "master" | "primary" | "get-master-addr-by-name" | "get-primary-addr-by-name" => self
                .masters
                .get(words.text(2))
                .is_some_and(|master| early(master)),
            _ => false,
        }
    }

    /// Whether the reply may be sent before the pending state is durable.
    pub(super) fn may_skip_disk(&self, words: Words<'_>) -> bool {
        only_looks(words) && !self.tells_too_early(words)
    }

    /// Runs one command and returns its replies.
    pub(super) fn replies(&mut self, client: ClientId, words: Words<'_>) -> Vec<Reply> {
        let name = words.lower(0);
        // Redis Sentinel does not show the name of an unknown command.
        let shown = if catalogue::has(&name) { &name } else { "NULL" };
        self.sessions.count_commands(client, 1, shown, self.now);
        let Some(session) = self.sessions.get(&client) else {
            return Vec::new();
        };
        let subscribed = session.info.only_listens();
        if let Some(refusal) = self.refusal(client, &name, words) {
            return vec![Reply::Now(self.refuse(client, refusal))];
        }
        if subscription::is_command(&name) {
            let frames = self.sessions.change_subscriptions(client, &name, words);
            return frames.into_iter().map(Reply::Now).collect();
        }
        if name == "quit" {
            self.sessions.leave(client);
            self.outbox.quit(client);
            return Vec::new();
        }
        vec![self.reply(client, &name, words, subscribed)]
    }

    /// Why this client may not run this command now, if there is a reason.
    fn refusal(&self, client: ClientId, name: &str, words: Words<'_>) -> Option<Refusal> {
        if !catalogue::has(name) && name != "quit" {
            return Some(Refusal::Plain(unknown(words)));
        }
        let session = self.sessions.get(&client)?;
        if let Some(fault) = catalogue::fault(words) {
            return Some(Refusal::Plain(fault));
        }
        let opens = matches!(name, "auth" | "hello" | "quit");
        let Some(user) = &session.user else {
            let refused = Refusal::Plain(Frame::error("NOAUTH Authentication required."));
            return (!opens).then_some(refused);
        };
        let denied = |reason, object| {
            Some(Refusal::Denied(Denial {
                reason,
                object,
                user: user.clone(),
            }))
        };
        let sub = words.lower(1);
        let known = self.users.get(user);
        if !opens && !known.is_some_and(|user| user.may(name, &sub)) {
            let object = if catalogue::is_container(name) {
                format!("{name}|{sub}")
            } else {
                name.to_owned()
            };
            return denied(Reason::Command, object);
        }
        let channels = channels(name, words);
        let by_pattern = name == "psubscribe";
        let refused = known.and_then(|user| user.refused_channel(name, channels, by_pattern));
        if let Some(channel) = refused {
            let object = shortened(&String::from_utf8_lossy(channel));
            return denied(Reason::Channel, object);
        }
        session.info.refuse_listener(name).map(Refusal::Plain)
    }

    /// Builds the error reply, and records a permission error in the ACL log.
    fn refuse(&mut self, client: ClientId, refusal: Refusal) -> Frame {
        let denial = match refusal {
            Refusal::Plain(frame) => return frame,
            Refusal::Denied(denial) => denial,
        };
        let text = match denial.reason {
            Reason::Channel => {
                "NOPERM No permissions to access a channel used as an argument".to_owned()
            }
            Reason::Auth | Reason::Certificate => WRONG_PASSWORD.to_owned(),
            Reason::Command => format!(
                "NOPERM User {} has no permissions to run the '{}' command",
                denial.user, denial.object
            ),
        };
        self.note_denial(client, denial);
        Frame::error(text)
    }

    fn note_denial(&mut self, client: ClientId, denial: Denial) {
        let told = self.describe(client).trim_end().to_owned();
        self.denials.note(self.now, denial, told);
    }

    fn reply(&mut self, client: ClientId, name: &str, words: Words<'_>, subscribed: bool) -> Reply {
        let frame = match name {
            "acl" => return self.acl_command(client, words),
            "sentinel" => return self.sentinel_command(client, words),
            "ping" => ping(words, subscribed),
            "auth" if words.len() == 2 => self.log_in_default(client, words.text(1)),
            "auth" => self.log_in_client(client, words.text(1), words.text(2)),
            "client" => return self.client_command(client, words),
            "command" => catalogue::command(words),
            "hello" => self.hello_command(client, words),
            "info" => return self.info_command(words),
            "publish" => self.publish_command(words),
            "role" => {
                let names = self.masters.keys().cloned().map(Frame::bulk).collect();
                Frame::Array(vec![Frame::bulk("sentinel"), Frame::Array(names)])
            }
            "shutdown" => return self.shutdown(words),
            _ => unknown(words),
        };
        Reply::Now(frame)
    }

    fn shutdown(&mut self, words: Words<'_>) -> Reply {
        let known = |word: &str| matches!(word, "nosave" | "save" | "now" | "force" | "abort");
        if (1..words.len()).any(|index| !known(&words.lower(index))) {
            return Reply::Now(Frame::error("ERR syntax error"));
        }
        if (1..words.len()).any(|index| words.is(index, "abort")) {
            return Reply::Now(Frame::error("ERR No shutdown in progress."));
        }
        self.emit(Output::Control(Control::Shutdown));
        Reply::Now(Frame::ok())
    }

    fn log_in_default(&mut self, client: ClientId, password: &str) -> Frame {
        let open = self.users.get("default").is_some_and(|user| user.nopass);
        if open {
            return Frame::error(NO_PASSWORD);
        }
        self.log_in_client(client, "default", password)
    }

    /// `AUTH [user] password`
    fn log_in_client(&mut self, client: ClientId, user: &str, password: &str) -> Frame {
        if !self.users.knows(user, password) {
            let command = self.sessions.get(&client);
            let object = command.map_or_else(String::new, |session| session.last_command.clone());
            let denial = Denial {
                reason: Reason::Auth,
                object,
                user: shortened(user),
            };
            return self.refuse(client, Refusal::Denied(denial));
        }
        if let Some(session) = self.sessions.get_mut(client) {
            session.log_in(user);
        }
        Frame::ok()
    }

    /// Logs a client in, without a password, as the first enabled user that its certificate names. If there is none,
    /// the client keeps its user, and the last name goes into the ACL log. Valkey does the same.
    pub(super) fn log_in_certified(&mut self, client: ClientId, users: &[String]) {
        let enabled = |name: &&String| self.users.get(*name).is_some_and(|user| user.enabled);
        if let Some(name) = users.iter().find(enabled) {
            if let Some(session) = self.sessions.get_mut(client) {
                session.log_in(name);
            }
        } else if let Some(name) = users.last() {
            let denial = Denial {
                reason: Reason::Certificate,
                object: String::new(),
                user: shortened(name),
            };
            self.note_denial(client, denial);
        }
    }

    fn hello_command(&mut self, client: ClientId, words: Words<'_>) -> Frame {
        let read = read_hello(words, |said| match said {
            Introduction::LogIn(user, password) => {
                let password = str::from_utf8(password).unwrap_or_default();
                let reply = self.log_in_client(client, user, password);
                Some(reply).filter(|reply| reply.as_error().is_some())
            }
            Introduction::Name(name) => {
                let session = self.sessions.get_mut(client);
                session.and_then(|session| session.info.set_name(name))
            }
        });
        let protocol = match read {
            Ok(protocol) => protocol,
            Err(refusal) => return refusal,
        };
        let Some(session) = self.sessions.get_mut(client) else {
            return Frame::Null;
        };
        if session.user.is_none() {
            return Frame::error(
                "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO \
                 <proto> AUTH <user> <pass> option can be used to authenticate the client and select the \
                 RESP protocol version at the same time",
            );
        }
        if let Some(protocol) = protocol {
            session.info.speak(protocol);
        }
        let greeting = session.info.greeting(client);
        if let Some(protocol) = protocol {
            // The protocol version is not durable state, so neither this nor later replies wait for the disk.
            self.tell(Output::Protocol { client, protocol });
        }
        greeting
    }

    fn publish_command(&mut self, words: Words<'_>) -> Frame {
        if words.text(1) != CHANNEL {
            return Frame::error("ERR Only HELLO messages are accepted by Sentinel instances.");
        }
        if let Some(text) = words.0.get(2) {
            self.take_hello(text);
        }
        Frame::Integer(1)
    }
}
