//! A position in a replication stream.

use std::{error::Error, fmt, str::FromStr};

use serde::{Deserialize, Serialize};

/// A replication ID and an offset, written `HISTORY:OFFSET`.
#[derive(Clone, Debug, Deserialize, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(into = "String", try_from = "String")]
pub struct Position {
    /// The replication ID: 40 hexadecimal digits, as in `master_replid`.
    pub history: String,
    /// The number of stream bytes before this position, as in `master_repl_offset`.
    pub offset: u64,
}

/// The text is not `HISTORY:OFFSET`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct InvalidPosition;

impl fmt::Display for InvalidPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("expected a replication ID of 40 hexadecimal digits, a colon and an offset")
    }
}

impl Error for InvalidPosition {}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.history, self.offset)
    }
}

impl FromStr for Position {
    type Err = InvalidPosition;

    fn from_str(text: &str) -> Result<Self, InvalidPosition> {
        let (history, offset) = text.split_once(':').ok_or(InvalidPosition)?;
        if history.len() != 40 || !history.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(InvalidPosition);
        }
        // Servers count offsets in signed integers.
        let offset: i64 = offset.parse().map_err(|_| InvalidPosition)?;
        Ok(Self {
            history: history.to_ascii_lowercase(),
            offset: offset.try_into().map_err(|_| InvalidPosition)?,
        })
    }
}

impl TryFrom<String> for Position {
    type Error = InvalidPosition;

    fn try_from(text: String) -> Result<Self, InvalidPosition> {
        text.parse()
    }
}

impl From<Position> for String {
    fn from(position: Position) -> Self {
        position.to_string()
    }
}
