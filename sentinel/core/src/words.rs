//! Helpers for handling client commands in both modes: access to a command's arguments, Redis's standard error replies,
//! and `PING`.

use std::fmt::Write as _;

use duke_resp::{Bytes, Frame};

/// A command's name and arguments.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Words<'a>(pub(crate) &'a [Bytes]);

impl<'a> Words<'a> {
    /// The word at `index` as text. Empty if it is missing or not UTF-8.
    pub(crate) fn text(self, index: usize) -> &'a str {
        self.0
            .get(index)
            .and_then(|word| std::str::from_utf8(word).ok())
            .unwrap_or_default()
    }

    /// The raw word at `index`. Empty if it is missing.
    pub(crate) fn bytes(self, index: usize) -> &'a [u8] {
        self.0.get(index).map(Bytes::as_ref).unwrap_or_default()
    }

    /// The same as [`Words::text`] in lower case.
    pub(crate) fn lower(self, index: usize) -> String {
        self.text(index).to_ascii_lowercase()
    }

    /// Whether the word at `index` is `name`, ignoring case.
    pub(crate) fn is(self, index: usize, name: &str) -> bool {
        self.bytes(index).eq_ignore_ascii_case(name.as_bytes())
    }

    /// Whether the word at `index` is one of `names`, ignoring case.
    pub(crate) fn is_among(self, index: usize, names: &[&str]) -> bool {
        names.iter().any(|name| self.is(index, name))
    }

    /// Whether `INFO …` asks for this section.
    pub(crate) fn ask_for(self, section: &str) -> bool {
        let names = [section, "all", "default", "everything"];
        self.len() == 1 || (1..self.len()).any(|index| self.is_among(index, &names))
    }

    pub(crate) fn len(self) -> usize {
        self.0.len()
    }
}

/// `-ERR wrong number of arguments for 'x' command`.
pub(crate) fn wrong_arity(command: &str) -> Frame {
    Frame::error(format!(
        "ERR wrong number of arguments for '{command}' command"
    ))
}

/// `-NOPERM`: the client may not run this command.
pub(crate) fn no_permission(command: &str) -> Frame {
    Frame::error(format!(
        "NOPERM this user has no permissions to run the '{command}' command"
    ))
}

/// Shortens untrusted text to 128 characters, and replaces control characters with spaces.
pub(crate) fn shortened(text: &str) -> String {
    text.chars()
        .take(128)
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect()
}

/// The reply to `PING [message]`, which has a different form in RESP2's subscribed mode.
pub(crate) fn ping(words: Words<'_>, subscribed: bool) -> Frame {
    let message = words.0.get(1).cloned();
    if subscribed {
        return Frame::Array(vec![
            Frame::bulk("pong"),
            Frame::bulk(message.unwrap_or_default()),
        ]);
    }
    message.map_or_else(|| Frame::simple("PONG"), Frame::Bulk)
}

/// Redis Sentinel's error for an unknown command, with the arguments and a trailing space.
pub(crate) fn unknown(words: Words<'_>) -> Frame {
    let mut arguments = String::new();
    for index in 1..words.len() {
        if arguments.len() >= 128 {
            break;
        }
        // Writing to a String cannot fail.
        let _ok = write!(arguments, "'{}' ", shortened(words.text(index)));
    }
    let name = shortened(words.text(0));
    Frame::error(format!(
        "ERR unknown command '{name}', with args beginning with: {arguments}"
    ))
}

/// `-ERR unknown subcommand 'x'. Try SENTINEL HELP.`
pub(crate) fn unknown_sub(words: Words<'_>) -> Frame {
    Frame::error(format!(
        "ERR unknown subcommand '{}'. Try {} HELP.",
        shortened(words.text(1)),
        words.text(0).to_ascii_uppercase()
    ))
}

/// `-ERR wrong number of arguments for 'sentinel|master' command`
pub(crate) fn wrong_sub_arity(words: Words<'_>) -> Frame {
    wrong_arity(&format!("{}|{}", words.lower(0), words.lower(1)))
}

/// A `HELP` reply, with one element per line.
pub(crate) fn lines(text: &'static str) -> Frame {
    Frame::Array(text.lines().map(Frame::simple).collect())
}

/// Whether this is `DUKE CHALLENGE` or `DUKE PROVE`, with which Dukes and agents authenticate.
pub(crate) fn introduces(words: Words<'_>) -> bool {
    words.is(0, "duke") && words.is_among(1, &["challenge", "prove"])
}

/// A boolean in the syntax of Redis's configuration.
pub(crate) fn yes_no(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

/// `-ERR No such master with that name`
pub(crate) fn no_master() -> Frame {
    Frame::error("ERR No such master with that name")
}
