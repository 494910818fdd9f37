//! What the first bytes of a server's snapshot tell of it.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

/// The file with all data that a server saved last. The operator lets nobody name this and the others otherwise.
pub(crate) const SNAPSHOT: &str = "dump.rdb";
/// What comes before a snapshot's time and its stream, and how far from the beginning they stand at most.
pub(crate) const TIME: &[u8] = b"\x05ctime\xc2";
const STREAM: &[u8] = b"\x07repl-id\x28";
const STREAM_LENGTH: usize = 40;
const HEAD: u64 = 1024;

/// When a server began to write a snapshot: what was written later is not in it.
pub(crate) fn begun(snapshot: &Path) -> Option<u64> {
    let time = after(&head(snapshot)?, TIME, 4)?;
    Some(u32::from_le_bytes(time.try_into().ok()?).into())
}

/// The stream of writes that a snapshot belongs to, if it names one.
pub(crate) fn stream(snapshot: &Path) -> Option<String> {
    String::from_utf8(after(&head(snapshot)?, STREAM, STREAM_LENGTH)?).ok()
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

/// So many bytes behind a mark.
fn after(head: &[u8], mark: &[u8], length: usize) -> Option<Vec<u8>> {
    let at = head.windows(mark.len()).position(|bytes| bytes == mark)?;
    let behind = head.get(at.checked_add(mark.len())?..)?;
    behind.get(..length).map(<[u8]>::to_vec)
}
