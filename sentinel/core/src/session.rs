//! The client state and commands that managed and standalone mode share: `HELLO`, client names and subscriptions.
//!
//! Replies follow Redis Sentinel, so that existing client libraries work. Each mode does its own authentication and
//! permission checks.

pub(crate) mod holdings;
pub(crate) mod question;
pub(crate) mod report;
pub(crate) mod subscription;

use std::net::SocketAddr;

use duke_resp::{Bytes, Frame, Protocol};

use self::subscription::Subscriptions;
use crate::{
    id::ClientId,
    words::{Words, shortened},
};

/// The Redis Sentinel version that Duke reports. Clients enable features by it.
pub(crate) const VERSION: &str = "7.2.0";
/// Redis's error for a wrong password.
pub(crate) const WRONG_PASSWORD: &str =
    "WRONGPASS invalid username-password pair or user is disabled.";
/// Redis's error for `AUTH password` when no password is configured.
pub(crate) const NO_PASSWORD: &str = "ERR AUTH <password> called without any password configured for the default user. \
                                      Are you sure your configuration is correct?";
/// The maximum length of a client name, in bytes.
const NAME_BYTES_MAX: usize = 256;

/// A client's address, name, protocol version and subscriptions.
#[derive(Debug)]
pub(crate) struct ClientInfo {
    pub(crate) address: SocketAddr,
    pub(crate) name: String,
    /// The client uses RESP3.
    typed: bool,
    pub(crate) subscriptions: Subscriptions,
}

impl ClientInfo {
    pub(crate) fn new(address: SocketAddr) -> Self {
        Self {
            address,
            name: String::new(),
            typed: false,
            subscriptions: Subscriptions::default(),
        }
    }

    /// Whether the client is in RESP2's subscribed mode, where ordinary replies could not be told from messages.
    pub(crate) fn only_listens(&self) -> bool {
        self.subscriptions.count() > 0 && !self.typed
    }

    /// The error for a command that subscribed mode does not allow, if that applies.
    pub(crate) fn refuse_listener(&self, command: &str) -> Option<Frame> {
        let may = subscription::is_command(command) || matches!(command, "ping" | "quit");
        (self.only_listens() && !may).then(|| {
            Frame::error(format!(
                "ERR Can't execute '{command}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are \
                 allowed in this context"
            ))
        })
    }

    /// Sets the protocol version, for `HELLO`.
    pub(crate) fn speak(&mut self, protocol: Protocol) {
        self.typed = protocol == Protocol::Resp3;
    }

    /// The client's RESP version.
    pub(crate) fn dialect(&self) -> i64 {
        if self.typed { 3 } else { 2 }
    }

    /// `CLIENT GETNAME`
    pub(crate) fn tell_name(&self) -> Frame {
        if self.name.is_empty() {
            Frame::Null
        } else {
            Frame::bulk(self.name.clone())
        }
    }

    /// `CLIENT SETNAME name`. Returns an error reply if the name is invalid.
    pub(crate) fn set_name(&mut self, name: &str) -> Option<Frame> {
        if !is_name(name) {
            return Some(Frame::error(
                "ERR Client names cannot contain spaces, newlines or special characters.",
            ));
        }
        name.clone_into(&mut self.name);
        None
    }

    /// The reply to `HELLO`.
    pub(crate) fn greeting(&self, client: ClientId) -> Frame {
        let pair = |key: &'static str, value: Frame| (Frame::bulk(key), value);
        Frame::Map(vec![
            pair("server", Frame::bulk("redis")),
            pair("version", Frame::bulk(VERSION)),
            pair("proto", Frame::Integer(self.dialect())),
            pair("id", Frame::number(client.0)),
            pair("mode", Frame::bulk("sentinel")),
            pair("modules", Frame::Array(Vec::new())),
        ])
    }
}

/// Whether this is a valid client or library name.
pub(crate) fn is_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX && name.bytes().all(|byte| byte.is_ascii_graphic())
}

/// An option of `HELLO`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Introduction<'a> {
    /// A user and its password.
    LogIn(&'a str, &'a Bytes),
    /// The client's new name.
    Name(&'a str),
}

/// Parses `HELLO [version [AUTH user password] [SETNAME name]]`, and returns the requested protocol.
///
/// `obey` applies each option from left to right, and may return an error reply. Parsing stops at that or at a syntax
/// error.
pub(crate) fn read_hello<'a>(
    words: Words<'a>,
    mut obey: impl FnMut(Introduction<'a>) -> Option<Frame>,
) -> Result<Option<Protocol>, Frame> {
    let protocol = match words.0.get(1).map(|_| words.text(1).parse::<i64>()) {
        None => None,
        Some(Ok(2)) => Some(Protocol::Resp2),
        Some(Ok(3)) => Some(Protocol::Resp3),
        Some(Ok(_)) => return Err(Frame::error("NOPROTO unsupported protocol version")),
        Some(Err(_)) => {
            let text = "ERR Protocol version is not an integer or out of range";
            return Err(Frame::error(text));
        }
    };
    let mut at = 2;
    while at < words.len() {
        let first = at.saturating_add(1);
        let (said, length) = match (words.lower(at).as_str(), words.0.get(first..)) {
            ("auth", Some([_, password, ..])) => {
                (Introduction::LogIn(words.text(first), password), 3)
            }
            ("setname", Some([_, ..])) => (Introduction::Name(words.text(first)), 2),
            _ => {
                let word = shortened(words.text(at));
                let text = format!("ERR Syntax error in HELLO option '{word}'");
                return Err(Frame::error(text));
            }
        };
        if let Some(refusal) = obey(said) {
            return Err(refusal);
        }
        at = at.saturating_add(length);
    }
    Ok(protocol)
}
