//! Clients of either kind of group: what each says of itself, and what every Duke answers alike.
//!
//! What somebody may do is its group's own affair.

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

/// The version of Sentinel whose behaviour is matched; clients switch features by it.
pub(crate) const VERSION: &str = "7.2.0";
/// Redis, to whoever gives a wrong password.
pub(crate) const WRONG_PASSWORD: &str =
    "WRONGPASS invalid username-password pair or user is disabled.";
/// Redis, to whoever gives a password alone where none is asked for.
pub(crate) const NO_PASSWORD: &str = "ERR AUTH <password> called without any password configured for the default user. \
                                      Are you sure your configuration is correct?";
/// The longest name a client may give itself, in bytes.
const NAME_BYTES_MAX: usize = 256;

/// What a client says of itself: its name, its protocol, its subscriptions.
#[derive(Debug)]
pub(crate) struct ClientInfo {
    pub(crate) address: SocketAddr,
    pub(crate) name: String,
    /// It speaks RESP3.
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

    /// Whether it may only listen now: in RESP2 replies could not be told from messages.
    pub(crate) fn only_listens(&self) -> bool {
        self.subscriptions.count() > 0 && !self.typed
    }

    /// What it is answered if it may not give this command because it only listens.
    pub(crate) fn refuse_listener(&self, command: &str) -> Option<Frame> {
        let may = subscription::is_command(command) || matches!(command, "ping" | "quit");
        (self.only_listens() && !may).then(|| {
            Frame::error(format!(
                "ERR Can't execute '{command}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are \
                 allowed in this context"
            ))
        })
    }

    /// `HELLO` switches it to this version of the protocol.
    pub(crate) fn speak(&mut self, protocol: Protocol) {
        self.typed = protocol == Protocol::Resp3;
    }

    /// The version of the protocol that it speaks.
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

    /// `CLIENT SETNAME name`: the refusal if that is no name.
    pub(crate) fn set_name(&mut self, name: &str) -> Option<Frame> {
        if !is_name(name) {
            return Some(Frame::error(
                "ERR Client names cannot contain spaces, newlines or special characters.",
            ));
        }
        name.clone_into(&mut self.name);
        None
    }

    /// The answer to `HELLO`.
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

/// Whether a client, or its library, may be called so.
pub(crate) fn is_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX && name.bytes().all(|byte| byte.is_ascii_graphic())
}

/// What `HELLO` may say besides the protocol's version.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Introduction<'a> {
    /// A user and its password.
    LogIn(&'a str, &'a Bytes),
    /// The name that the client wants to have.
    Name(&'a str),
}

/// Reads `HELLO [version [AUTH user password] [SETNAME name]]` from left to right, and gives the protocol that is asked
/// for. `obey` gives the refusal if something cannot be done: that, or what is wrong with a word, is the error.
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
