//! Reads the creation time, replication ID and offset from the header of an RDB file.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;
use std::time::SystemTime;

/// The RDB file. The operator does not let users rename it or the other data files.
pub(crate) const SNAPSHOT: &str = "dump.rdb";
/// The encoded keys of the header fields for time, replication ID and offset, and the number of bytes that are searched for them.
pub(crate) const TIME: &[u8] = b"\x05ctime\xc2";
const STREAM: &[u8] = b"\x07repl-id\x28";
const STREAM_LENGTH: usize = 40;
const OFFSET: &[u8] = b"\x0brepl-offset";
const HEAD: u64 = 1024;

/// A position in a replication stream.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Position {
    pub(super) stream: String,
    /// The replication offset, in bytes.
    pub(crate) offset: u64,
}

/// A file's modification time, if it exists.
pub(super) fn modified(file: &Path) -> Option<SystemTime> {
    fs::metadata(file).and_then(|file| file.modified()).ok()
}

/// When the server began to write a snapshot, in Unix seconds. Later writes are not in it.
pub(crate) fn begun(snapshot: &Path) -> Option<u64> {
    let head = head(snapshot)?;
    Some(u32::from_le_bytes(*after(&head, TIME)?.first_chunk()?).into())
}

/// The replication position of a snapshot, if it records one.
pub(crate) fn position(snapshot: &Path) -> Option<Position> {
    let head = head(snapshot)?;
    let stream = str::from_utf8(after(&head, STREAM)?.get(..STREAM_LENGTH)?).ok()?;
    Some(Position {
        stream: stream.to_owned(),
        offset: number(after(&head, OFFSET)?)?,
    })
}

/// Decodes an RDB integer: one, two or four bytes, or a string of digits.
fn number(bytes: &[u8]) -> Option<u64> {
    match bytes.split_first()? {
        (0xc0, rest) => rest.first().copied().map(u64::from),
        (0xc1, rest) => Some(u16::from_le_bytes(*rest.first_chunk()?).into()),
        (0xc2, rest) => Some(u32::from_le_bytes(*rest.first_chunk()?).into()),
        (digits, rest) => {
            let digits = rest.get(..usize::from(*digits))?;
            str::from_utf8(digits).ok()?.parse().ok()
        }
    }
}

fn head(file: &Path) -> Option<Vec<u8>> {
    let mut head = Vec::new();
    File::open(file)
        .ok()?
        .take(HEAD)
        .read_to_end(&mut head)
        .ok()?;
    Some(head)
}

/// The bytes after the first occurrence of `mark`.
fn after<'a>(head: &'a [u8], mark: &[u8]) -> Option<&'a [u8]> {
    let at = head.windows(mark.len()).position(|bytes| bytes == mark)?;
    head.get(at.checked_add(mark.len())?..)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_is_read_in_each_of_its_forms() {
        assert_eq!(number(b"\xc0\x6b\xfa"), Some(107));
        assert_eq!(number(b"\xc1\xee\x05\xfa"), Some(1_518));
        assert_eq!(number(b"\xc2\x28\x98\x2f\x00\xfa"), Some(3_119_144));
        assert_eq!(number(b"\x0b30000000000\xfa"), Some(30_000_000_000));
        assert_eq!(number(b"\xc2\x28"), None);
    }
}
