//! Translates a replication stream. The last byte of a command is released only after the command has been checked.
//!
//! A server counts the bytes that it receives as its replication offset. An *aligned* translation therefore pads each
//! command to its original length, so the server has the source's offset after every command. No state is needed to resume
//! the stream or to compare offsets. The padding is empty lines, which a server skips. They precede the command, because
//! the server counts them only with the next command that it applies.

use std::iter;

use crate::error::{Error, NAME_BYTES_MAX, printable};
use crate::listpack::Valkey;
use crate::resp::{self, Parser, Words};
use crate::rules::{self, Rewrite};
use crate::{HELD_BYTES_MAX, library};

const HEAD_WORDS: usize = 32;

/// The beginnings of a command's first words.
#[derive(Default)]
struct Head([Vec<u8>; HEAD_WORDS]);

impl Words for Head {
    fn begin(&mut self, index: usize, _: usize) {
        if let Some(word) = self.0.get_mut(index) {
            word.clear();
        }
    }

    fn extend(&mut self, index: usize, bytes: &[u8]) {
        if let Some(word) = self.0.get_mut(index) {
            let room = NAME_BYTES_MAX + 1 - word.len();
            word.extend_from_slice(&bytes[..room.min(bytes.len())]);
        }
    }
}

/// Translates a replication stream, beginning at the start of a command.
pub struct Commands {
    valkey: Valkey,
    is_aligned: bool,
    has_library: bool,
    parser: Parser,
    head: Head,
    /// The part of the current command that has not been released.
    held: Vec<u8>,
    /// The length of the current command so far.
    length: usize,
}

impl Commands {
    /// A translator that keeps the offsets, and refuses a command whose translation is longer. The server must have loaded
    /// a [`Snapshot::transfer`](crate::Snapshot::transfer).
    #[must_use]
    pub fn aligned(valkey: Valkey) -> Self {
        Self {
            is_aligned: true,
            has_library: true,
            ..Self::unaligned(valkey)
        }
    }

    /// A translator that may change the offsets, and loads the function library when a command needs it.
    #[must_use]
    pub fn unaligned(valkey: Valkey) -> Self {
        Self {
            valkey,
            is_aligned: false,
            has_library: false,
            parser: Parser::default(),
            head: Head::default(),
            held: Vec::new(),
            length: 0,
        }
    }

    /// Appends the translation of `input` to `output`.
    ///
    /// # Errors
    /// When the stream is corrupt, or a command has no equivalent. `output` then has the commands before it.
    pub fn push(&mut self, mut input: &[u8], output: &mut Vec<u8>) -> Result<(), Error> {
        while !input.is_empty() {
            let before = input;
            let has_ended = self.parser.advance(&mut input, &mut self.head)?;
            let consumed = &before[..before.len() - input.len()];
            self.held.extend_from_slice(consumed);
            self.length = self.length.saturating_add(consumed.len());
            if has_ended {
                self.release(output)?;
                self.length = 0;
            } else if self.length > HELD_BYTES_MAX {
                output.append(&mut self.held);
            }
        }
        Ok(())
    }

    /// Ends an unaligned stream, and deletes the function library if it was loaded.
    ///
    /// # Errors
    /// When the stream ends within a command.
    pub fn finish(self, output: &mut Vec<u8>) -> Result<(), Error> {
        if self.length > 0 {
            return Err(Error::Damaged("the replication stream is truncated"));
        }
        if self.has_library && !self.is_aligned {
            output.extend(library::deletion());
        }
        Ok(())
    }

    fn release(&mut self, output: &mut Vec<u8>) -> Result<(), Error> {
        let command = match self.rewrite().map_err(|error| self.explain(error))? {
            Rewrite::Same => {
                output.append(&mut self.held);
                return Ok(());
            }
            Rewrite::Plain(command) => command,
            Rewrite::Call(command) => {
                if !self.has_library {
                    output.extend(library::loading());
                    self.has_library = true;
                }
                command
            }
            Rewrite::FunctionFlush(_) if self.is_aligned => {
                return Err(self.refusal("it would delete the functions that translate commands"));
            }
            Rewrite::FunctionFlush(command) => {
                self.has_library = false;
                command
            }
        };
        if self.is_aligned {
            let padding = self.length.checked_sub(command.len()).ok_or_else(|| {
                self.refusal("its translation is longer, which would shift the replication offset")
            })?;
            output.extend(iter::repeat_n(b'\n', padding));
        }
        output.extend(command);
        self.held.clear();
        Ok(())
    }

    /// The first words of the last command. Long words are truncated.
    fn head(&self) -> &[Vec<u8>] {
        &self.head.0[..self.parser.count().min(HEAD_WORDS)]
    }

    fn rewrite(&self) -> Result<Rewrite, Error> {
        if rules::is_shared(self.head(), self.parser.count()) {
            return Ok(Rewrite::Same);
        }
        if self.length > HELD_BYTES_MAX {
            let why = format!("it is larger than {} MiB", HELD_BYTES_MAX >> 20);
            return Err(Error::Untranslatable(why));
        }
        rules::rewrite(&resp::decode(&self.held).unwrap_or_default(), self.valkey)
    }

    fn explain(&self, error: Error) -> Error {
        match error {
            Error::Untranslatable(why) => self.refusal(&why),
            damage @ Error::Damaged(_) => damage,
        }
    }

    fn refusal(&self, why: &str) -> Error {
        let head = self.head();
        let word = |index: usize| head.get(index).map(|word| printable(word));
        let name = word(0).unwrap_or_default().to_ascii_uppercase();
        let key = match name.as_str() {
            "FUNCTION" | "CLUSTER" => word(1).map(|it| format!(" {}", it.to_ascii_uppercase())),
            "BITOP" | "MSETEX" | "XGROUP" => word(2).map(|it| format!(" on key \"{it}\"")),
            _ => word(1).map(|it| format!(" on key \"{it}\"")),
        };
        let key = key.unwrap_or_default();
        Error::Untranslatable(format!("{name}{key} cannot be translated: {why}"))
    }
}
