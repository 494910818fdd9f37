//! Encodes and incrementally parses RESP commands, as they appear in a replication stream.

use std::fmt;

use crate::error::Error;

/// Longer than any count or length.
const LINE_BYTES_MAX: usize = 24;
const MALFORMED: &str = "the replication stream is not valid RESP";

/// The input is not a sequence of commands.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Malformed;

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(MALFORMED)
    }
}

impl std::error::Error for Malformed {}

impl From<Malformed> for Error {
    fn from(_: Malformed) -> Self {
        Self::Damaged(MALFORMED)
    }
}

/// The command with these words.
#[must_use]
pub fn encode(words: &[&[u8]]) -> Vec<u8> {
    let mut command = format!("*{}\r\n", words.len()).into_bytes();
    for word in words {
        command.extend_from_slice(format!("${}\r\n", word.len()).as_bytes());
        command.extend_from_slice(word);
        command.extend_from_slice(b"\r\n");
    }
    command
}

/// The words of a command that a [`Parser`] has accepted.
#[must_use]
pub fn decode(mut command: &[u8]) -> Option<Vec<&[u8]>> {
    fn header(input: &mut &[u8]) -> Option<usize> {
        let line = input.split_off(..=input.iter().position(|byte| *byte == b'\n')?)?;
        number(line.get(1..)?.trim_ascii_end())
    }
    let count = header(&mut command)?;
    let word = |_| {
        let length = header(&mut command)?;
        command.split_off(..length + 2)?.get(..length)
    };
    (0..count).map(word).collect()
}

pub(crate) fn number<T: std::str::FromStr>(digits: &[u8]) -> Option<T> {
    str::from_utf8(digits).ok()?.parse().ok()
}

/// Receives the words that a [`Parser`] finds, and decides how much of them to keep.
pub trait Words {
    /// A word of `length` bytes begins. Index 0 is the name of a new command.
    fn begin(&mut self, index: usize, length: usize);

    /// The next bytes of the word `index`.
    fn extend(&mut self, index: usize, bytes: &[u8]);
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
enum State {
    #[default]
    Count,
    Length,
    /// The number of bytes that remain of a word.
    Body(usize),
    Terminator,
}

/// Finds the commands and words in a stream that is split anywhere. Memory use is constant, whatever the size of a command.
#[derive(Debug, Default)]
pub struct Parser {
    state: State,
    /// The start of a line that earlier input left unfinished.
    line: Vec<u8>,
    /// The number of words in the command, and how many of them have begun.
    count: usize,
    begun: usize,
}

impl Parser {
    /// Consumes `input` up to the end of a command or an empty line. Returns false if the input ends first.
    ///
    /// # Errors
    /// When the input is not valid RESP. The parser must then be dropped.
    #[inline]
    pub fn advance(
        &mut self,
        input: &mut &[u8],
        words: &mut impl Words,
    ) -> Result<bool, Malformed> {
        while !input.is_empty() {
            // Most words arrive in one piece, and are read faster without the steps below.
            if self.state == State::Length
                && self.line.is_empty()
                && let Some((word, rest)) = whole_word(input)
            {
                *input = rest;
                words.begin(self.begun, word.len());
                words.extend(self.begun, word);
                self.begun += 1;
                if self.begun == self.count {
                    self.state = State::Count;
                    return Ok(true);
                }
                continue;
            }
            if let State::Body(left) = self.state {
                let (body, rest) = input.split_at(left.min(input.len()));
                *input = rest;
                words.extend(self.begun - 1, body);
                self.state = match left - body.len() {
                    0 => State::Terminator,
                    left => State::Body(left),
                };
                continue;
            }
            let room = LINE_BYTES_MAX - self.line.len();
            let Some(end) = input.iter().take(room + 1).position(|it| *it == b'\n') else {
                if input.len() > room {
                    return Err(Malformed);
                }
                self.line.extend_from_slice(std::mem::take(input));
                break;
            };
            let line = &input[..end];
            *input = &input[end + 1..];
            if self.line.is_empty() {
                self.end_line(line, words)?;
            } else {
                let whole = [&self.line, line].concat();
                self.line.clear();
                self.end_line(&whole, words)?;
            }
            if self.state == State::Count {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The number of words in the current or last command. It is zero after an empty line.
    #[must_use]
    pub const fn count(&self) -> usize {
        self.count
    }

    /// Whether the parser is between two commands.
    #[must_use]
    pub fn is_between_commands(&self) -> bool {
        self.state == State::Count && self.line.is_empty()
    }

    #[inline]
    fn end_line(&mut self, line: &[u8], words: &mut impl Words) -> Result<(), Malformed> {
        self.state = match (self.state, line) {
            // Such lines pad translated commands, and a standby passes them on.
            (State::Count, []) => {
                self.count = 0;
                State::Count
            }
            (State::Count, [b'*', digits @ .., b'\r']) => {
                self.count = size(digits).filter(|it| *it > 0).ok_or(Malformed)?;
                self.begun = 0;
                State::Length
            }
            (State::Length, [b'$', digits @ .., b'\r']) => {
                let length = size(digits).ok_or(Malformed)?;
                words.begin(self.begun, length);
                self.begun += 1;
                State::Body(length)
            }
            (State::Terminator, b"\r") if self.begun < self.count => State::Length,
            (State::Terminator, b"\r") => State::Count,
            _ => return Err(Malformed),
        };
        Ok(())
    }
}

/// The word with which `input` begins, and what follows it. `None` if it is incomplete or invalid.
#[inline]
fn whole_word(input: &[u8]) -> Option<(&[u8], &[u8])> {
    let line = input.strip_prefix(b"$")?;
    let end = line
        .iter()
        .take(LINE_BYTES_MAX - 1)
        .position(|it| *it == b'\r')?;
    let (digits, rest) = line.split_at(end);
    let (word, rest) = rest
        .strip_prefix(b"\r\n")?
        .split_at_checked(size(digits)?)?;
    Some((word, rest.strip_prefix(b"\r\n")?))
}

/// A count or a length. Faster than [`number`], which first validates UTF-8.
#[inline]
fn size(digits: &[u8]) -> Option<usize> {
    digits.first()?;
    digits.iter().try_fold(0_usize, |sum, byte| {
        let digit = byte.is_ascii_digit().then(|| usize::from(byte - b'0'))?;
        sum.checked_mul(10)?.checked_add(digit)
    })
}
