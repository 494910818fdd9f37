//! Translates an RDB file. The output gets its checksum only after that of the input has been verified.

use std::mem;

use crc_fast::{CrcAlgorithm, Digest};

use crate::encoding::{size, write_text};
use crate::entries::Entries;
use crate::error::Error;
use crate::layout::FUNCTION_LIBRARY;
use crate::library;
use crate::listpack::Valkey;

const HEADER: &[u8] = b"VALKEY080";
const CHECKSUM_BYTES: usize = 8;
const MARK_BYTES: usize = 40;
const TRUNCATED: Error = Error::Damaged("the RDB data is truncated");

#[derive(Clone, Copy, Eq, PartialEq)]
enum Stage {
    Header,
    Entries,
    Trailer,
    Done,
}

/// Translates one RDB file. The length of the result is known only at its end.
pub struct Snapshot {
    entries: Entries,
    stage: Stage,
    /// Input that is too short to translate yet.
    held: Vec<u8>,
    /// The number of bytes still to come, if the master announced it.
    left: Option<u64>,
    /// What ends a diskless transfer.
    mark: Vec<u8>,
    adds_library: bool,
    read: Digest,
    written: Digest,
}

impl Snapshot {
    /// A translator for a stored file, which [`Commands::unaligned`](crate::Commands::unaligned) may follow.
    #[must_use]
    pub fn file(valkey: Valkey) -> Self {
        Self {
            entries: Entries::new(valkey),
            stage: Stage::Header,
            held: Vec::new(),
            left: None,
            mark: Vec::new(),
            adds_library: false,
            read: Digest::new(CrcAlgorithm::Crc64Redis),
            written: Digest::new(CrcAlgorithm::Crc64Redis),
        }
    }

    /// A translator for a full sync that the master announced as `$LENGTH` or `$EOF:MARK`. The result has the function
    /// library that [`Commands::aligned`](crate::Commands::aligned) calls.
    ///
    /// # Errors
    /// When `announcement` has neither form.
    pub fn transfer(announcement: &str, valkey: Valkey) -> Result<Self, Error> {
        let left = announcement
            .strip_prefix('$')
            .and_then(|it| it.parse().ok());
        let mark = announcement.strip_prefix("$EOF:").unwrap_or_default();
        if left.is_none() && mark.len() != MARK_BYTES {
            return Err(Error::Damaged("the source announced no RDB transfer"));
        }
        Ok(Self {
            left,
            mark: mark.into(),
            adds_library: true,
            ..Self::file(valkey)
        })
    }

    /// Appends the translation of `input` to `output`. Returns true once the file has ended, and leaves in `input` what
    /// follows it.
    ///
    /// # Errors
    /// When the file is corrupt, or has data without an equivalent.
    pub fn push(&mut self, input: &mut &[u8], output: &mut Vec<u8>) -> Result<bool, Error> {
        let count = self
            .left
            .map_or(input.len(), |left| size(left).min(input.len()));
        self.left = self.left.map(|left| left - count as u64);
        let mut held = mem::take(&mut self.held);
        held.extend_from_slice(&input[..count]);
        let mut rest = held.as_slice();
        self.advance(&mut rest, output)?;
        let unused = rest.len();
        if self.stage == Stage::Done {
            if self.left.is_some_and(|left| left > 0 || unused > 0) {
                let why = "the RDB data is shorter than the source announced";
                return Err(Error::Damaged(why));
            }
            *input = &input[count - unused..];
            return Ok(true);
        }
        if self.left == Some(0) {
            return Err(TRUNCATED);
        }
        held.drain(..held.len() - unused);
        (self.held, *input) = (held, &[]);
        Ok(false)
    }

    /// Checks that the file is complete. Call this when the input has ended.
    ///
    /// # Errors
    /// When the file is truncated.
    pub fn finish(&self) -> Result<(), Error> {
        (self.stage == Stage::Done).then_some(()).ok_or(TRUNCATED)
    }

    fn advance(&mut self, input: &mut &[u8], output: &mut Vec<u8>) -> Result<(), Error> {
        let (before, start) = (*input, output.len());
        if self.stage == Stage::Header
            && let Some(header) = input.split_off(..HEADER.len())
        {
            if !header.starts_with(b"REDIS0") {
                return Err(Error::Damaged("the data is not an RDB file of Redis"));
            }
            output.extend_from_slice(HEADER);
            if self.adds_library {
                output.push(FUNCTION_LIBRARY);
                write_text(output, library::SOURCE);
            }
            self.stage = Stage::Entries;
        }
        if self.stage == Stage::Entries && self.entries.run(input, output)? {
            self.stage = Stage::Trailer;
        }
        self.read.update(&before[..before.len() - input.len()]);
        self.written.update(&output[start..]);
        if self.stage == Stage::Trailer
            && let Some(trailer) = input.split_off(..CHECKSUM_BYTES + self.mark.len())
        {
            let (checksum, mark) = trailer.split_at(CHECKSUM_BYTES);
            // A server with `rdbchecksum no` stores zero.
            if checksum != [0; CHECKSUM_BYTES] && checksum != self.read.finalize().to_le_bytes() {
                return Err(Error::Damaged("the checksum of the RDB data is wrong"));
            }
            if mark != self.mark {
                return Err(Error::Damaged(
                    "the RDB transfer does not end with its mark",
                ));
            }
            output.extend(self.written.finalize().to_le_bytes());
            self.stage = Stage::Done;
        }
        Ok(())
    }
}
