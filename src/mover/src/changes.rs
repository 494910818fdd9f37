//! Decodes a replication stream into writes: which command changes which keys in which database.
//!
//! Searches, undos and the plugin's `top` use it. It also recognises the transactions of an earlier undo.

pub(crate) mod archive;
pub(crate) mod command;
mod keys;
pub(crate) mod pattern;

use anyhow::{Context as _, Result};
use pipeline_mover_api::Position;

use self::command::{Command, Parser};
use self::keys::KeyTable;
use crate::connection::Connection;
use crate::key_slot::tag_for;

/// The channel on which an undo publishes its start position in each of its transactions, so that a later undo recognises them.
///
/// It repeats the message before each unit, which is a set of keys between which data had moved.
pub(crate) const UNDO_CHANNEL: &str = "__pipeline_undo__";

/// The key that replaces [`UNDO_CHANNEL`] in a shard, which does not replicate Pub/Sub messages. The undo encodes its start
/// position in the key's name, and sets and unlinks it at once.
pub(crate) fn marker_key(slot: u16, start: &str) -> String {
    format!("{UNDO_CHANNEL}{}{start}", tag_for(slot))
}

/// The start position in a [`marker_key`]. `None` for any other key.
fn marked_start(key: &[u8]) -> Option<&str> {
    let rest = key.strip_prefix(UNDO_CHANNEL.as_bytes())?;
    let (_, start) = str::from_utf8(rest)
        .ok()?
        .strip_prefix('{')?
        .split_once('}')?;
    Some(start)
}

/// A key that a command writes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Written {
    pub(crate) database: Option<u32>,
    /// The index of its name among the command's words.
    pub(crate) word: usize,
}

/// Decodes a stream from a position outside any transaction. Its fields describe the last write that it found.
pub(crate) struct Decoder {
    parser: Parser,
    table: KeyTable,
    pub(crate) in_transaction: bool,
    /// The offset after the consumed bytes.
    pub(crate) offset: u64,
    /// The offset before the write, or before its transaction.
    pub(crate) start: u64,
    next_start: u64,
    /// The selected database. A stream names it only when it changes.
    pub(crate) database: Option<u32>,
    /// The command's name, in lower case.
    pub(crate) name: Vec<u8>,
    pub(crate) keys: Vec<Written>,
    /// The offset that the transaction published to [`UNDO_CHANNEL`], or named in a [`marker_key`].
    pub(crate) undo: Option<u64>,
    /// Where the undo's current unit begins.
    pub(crate) unit: Option<u64>,
}

impl Decoder {
    /// Creates a decoder that asks `server` which arguments of each command are keys.
    pub(crate) fn new(server: Connection) -> Self {
        Self {
            parser: Parser::default(),
            table: KeyTable::new(server),
            in_transaction: false,
            offset: 0,
            start: 0,
            next_start: 0,
            database: None,
            name: Vec::new(),
            keys: Vec::new(),
            undo: None,
            unit: None,
        }
    }

    /// Continues at another place in the stream.
    pub(crate) fn seek(&mut self, offset: u64, database: Option<u32>) {
        (self.offset, self.next_start, self.database) = (offset, offset, database);
    }

    /// Discards an unfinished command or transaction, before input from a new connection.
    pub(crate) fn restart(&mut self) {
        (self.parser, self.in_transaction) = (Parser::default(), false);
    }

    pub(crate) fn command(&self) -> &Command {
        &self.parser.command
    }

    /// Whether the write empties or exchanges whole databases.
    pub(crate) fn is_flush(&self) -> bool {
        matches!(self.name.as_slice(), b"flushall" | b"flushdb" | b"swapdb")
    }

    /// Whether the write takes data out of one key and puts it into another. Blocking forms are replicated as these.
    pub(crate) fn is_move(&self) -> bool {
        let verbs = ["lmove", "move", "rename", "rpoplpush", "smove", "zmove"];
        verbs.iter().any(|it| self.name.starts_with(it.as_bytes()))
    }

    /// Consumes `input` up to the end of the next write. Returns false if the input ends first.
    pub(crate) async fn advance(&mut self, input: &mut &[u8]) -> Result<bool> {
        loop {
            let before = input.len();
            let is_complete = self.parser.advance(input)?;
            self.offset += (before - input.len()) as u64;
            if !is_complete {
                return Ok(false);
            }
            self.start = self.next_start;
            let is_write = self.interpret()?;
            if !self.in_transaction {
                self.next_start = self.offset;
            }
            if is_write {
                let (command, database) = (&self.parser.command, self.database);
                let words = self.table.written(&self.name, command).await?;
                self.keys.clear();
                self.keys
                    .extend(words.iter().map(|&word| Written { database, word }));
                if self.undo.is_some() {
                    self.keys
                        .retain(|it| marked_start(command.word(it.word)).is_none());
                }
                self.add_other_database();
                return Ok(true);
            }
        }
    }

    /// Tracks the stream's state, and returns whether the command changes data.
    fn interpret(&mut self) -> Result<bool> {
        let command = &self.parser.command;
        self.name.clear();
        self.name
            .extend(command.word(0).iter().map(u8::to_ascii_lowercase));
        if !self.in_transaction {
            (self.undo, self.unit) = (None, None);
        }
        let marked = marked_start(command.word(1));
        match self.name.as_slice() {
            b"select" => self.database = Some(command.number(1).context("SELECT has no database")?),
            b"multi" => self.in_transaction = true,
            b"exec" => self.in_transaction = false,
            b"publish" if self.in_transaction && command.word(1) == UNDO_CHANNEL.as_bytes() => {
                self.unit = self.undo.and(Some(self.offset));
                self.undo = command.number::<Position>(2).map(|it| it.offset);
            }
            b"set" if marked.is_some() => {}
            b"unlink" if marked.is_some() => {
                self.unit = self.undo.and(Some(self.offset));
                let start = marked.and_then(|it| it.parse::<Position>().ok());
                self.undo = start.map(|it| it.offset);
                return Ok(command.count() > 2);
            }
            b"ping" | b"replconf" | b"publish" | b"spublish" => {}
            _ => return Ok(true),
        }
        Ok(false)
    }

    /// Adds the destination database of `MOVE` and `COPY`, which their key specifications omit.
    fn add_other_database(&mut self) {
        let command = &self.parser.command;
        match self.name.as_slice() {
            b"move" => self.keys.push(Written {
                database: command.number(2),
                word: 1,
            }),
            b"copy" => {
                if let Some(option) = command.option(3, "DB") {
                    for key in &mut self.keys {
                        key.database = command.number(option + 1);
                    }
                }
            }
            _ => {}
        }
    }
}
