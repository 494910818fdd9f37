//! A file format that holds the state twice, so that a new state is durable after a single sync.
//!
//! Each half is a whole number of blocks, and contains the state, a write counter and a checksum. A new state overwrites one half
//! and is synced, without changing the directory or the file's length. It is then copied to the other half without a sync. The next
//! state overwrites that copy first, so the only half that is known to be on disk is never at risk. A process's first write, a
//! state that outgrows its half and a failed overwrite replace the whole file atomically instead.
//!
//! Reading selects the newest intact half. A torn write, which was not acknowledged, leaves the previous state. Damage to one half
//! leaves the same state in the other. An older state can return unnoticed only if the synced half is damaged and power fails
//! before the kernel has written the copy.
//!
//! A caller may also skip the sync. A power loss can then lose the state or tear both halves, which `boot` guards against.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use super::{checksum, rewrite::replace};

/// A torn write damages nothing outside the blocks of this size that it touches.
const BLOCK: usize = 4096;
/// The prefixes of the last two lines of a half.
const NUMBER: &str = "# write ";
const SEAL: &str = "# seal ";
/// The length of the last line.
const SEAL_BYTES: usize = SEAL.len() + 9;
/// The space reserved for both lines.
const TRAILER_BYTES: usize = 64;

/// The file's layout after this process's last write.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mirror {
    /// The length of each half, in bytes.
    half: usize,
    /// How many times the file has been overwritten.
    writes: u64,
}

impl Mirror {
    /// Returns when `text` is on disk. The file is replaced if its layout is not `known`, or if overwriting it fails.
    pub(super) fn write(known: Option<Self>, path: &Path, text: &str) -> io::Result<Self> {
        if let Some(next) = known.and_then(|known| known.overwrite(path, text, true)) {
            return Ok(next);
        }
        let half = (text.len() + TRAILER_BYTES).next_multiple_of(BLOCK);
        let new = Self { half, writes: 0 };
        replace(path, new.seal(text).repeat(2).as_bytes())?;
        Ok(new)
    }

    /// Writes `text` in place. `None` if it does not fit or cannot be written. Unless it `syncs`, a power loss can tear both halves.
    pub(super) fn overwrite(self, path: &Path, text: &str, syncs: bool) -> Option<Self> {
        let next = Self {
            writes: self.writes + 1,
            ..self
        };
        let fits = text.len() + TRAILER_BYTES <= self.half;
        (fits && next.write_halves(path, text, syncs).is_ok()).then_some(next)
    }

    fn write_halves(self, path: &Path, text: &str, syncs: bool) -> io::Result<()> {
        let file = OpenOptions::new().write(true).open(path)?;
        let half = u64::try_from(self.half).map_err(io::Error::other)?;
        let (sealed, first) = (self.seal(text), self.writes % 2 * half);
        file.write_all_at(sealed.as_bytes(), first)?;
        if syncs {
            file.sync_data()?;
        }
        file.write_all_at(sealed.as_bytes(), half - first)
    }

    /// Formats one half: the text, the write counter, padding and the checksum.
    fn seal(self, text: &str) -> String {
        let lines = format!("{text}\n{NUMBER}{}", self.writes);
        let padding = " ".repeat(self.half - lines.len() - 1 - SEAL_BYTES);
        let body = format!("{lines}{padding}\n");
        let seal = seal_of(body.as_bytes());
        body + &seal
    }
}

/// The newest intact state in a file, or the kind of damage.
pub(super) fn read(bytes: &[u8]) -> Result<String, &'static str> {
    // The first release wrote one sealed copy without a write number. With a number it is half of a truncated file.
    if let Some(text) = sealed_body(bytes).filter(|_| unseal(bytes).is_none()) {
        return Ok(text.to_owned());
    }
    if bytes.is_empty() || !bytes.len().is_multiple_of(2 * BLOCK) {
        return Err("wrong length or checksum");
    }
    let newest = bytes.chunks(bytes.len() / 2).filter_map(unseal).max();
    let (_, text) = newest.ok_or("its checksums do not match")?;
    Ok(text.to_owned())
}

/// The write counter and the text of a half, if it is intact.
fn unseal(half: &[u8]) -> Option<(u64, &str)> {
    let (text, number) = sealed_body(half)?.trim_end().rsplit_once('\n')?;
    Some((number.strip_prefix(NUMBER)?.parse().ok()?, text))
}

/// Everything before the last line, if that line holds its checksum.
fn sealed_body(bytes: &[u8]) -> Option<&str> {
    let (body, seal) = bytes.split_last_chunk::<SEAL_BYTES>()?;
    let is_whole = seal == seal_of(body).as_bytes();
    str::from_utf8(body).ok().filter(|_| is_whole)
}

fn seal_of(body: &[u8]) -> String {
    format!("{SEAL}{:08x}\n", checksum(body))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt as _;

    use super::*;
    use crate::store::tests::Folder;

    /// The file after each of these states, and which file that is.
    fn files<const N: usize>(name: &str, texts: [&str; N]) -> [(Vec<u8>, u64); N] {
        let (folder, mut known) = (Folder::new(name), None);
        let path = folder.state();
        texts.map(|text| {
            known = Some(Mirror::write(known, &path, text).unwrap());
            let bytes = fs::read(&path).unwrap();
            assert_eq!(read(&bytes).unwrap(), text);
            (bytes, fs::metadata(&path).unwrap().ino())
        })
    }

    #[test]
    fn the_new_state_counts_as_soon_as_one_half_of_it_is_whole() {
        let [(old, _), (new, _)] = files("torn", ["epoch 9\n", "epoch 10\n"]);
        for written in (0..=2 * BLOCK).step_by(64) {
            let expected = if written < BLOCK {
                "epoch 9\n"
            } else {
                "epoch 10\n"
            };
            let mut torn = [&new[..written], &old[written..]].concat();
            assert_eq!(read(&torn).unwrap(), expected, "{written}");
            torn.rotate_left(BLOCK);
            assert_eq!(read(&torn).unwrap(), expected, "{written}");
        }
    }

    #[test]
    fn damage_to_either_half_brings_no_former_state_back() {
        let [_, (whole, _)] = files("rot", ["epoch 9\n", "epoch 10\n"]);
        for at in [7, BLOCK + 7] {
            let mut damaged = whole.clone();
            damaged[at] ^= 1;
            assert_eq!(read(&damaged).unwrap(), "epoch 10\n");
        }
    }

    #[test]
    fn only_a_state_that_outgrows_the_file_takes_a_new_one() {
        let [fits, long] = [BLOCK - TRAILER_BYTES, BLOCK].map(|bytes| "x".repeat(bytes));
        let [a, b, c, d] = files("grown", ["", &fits, &long, ""]).map(|(_, file)| file);
        assert!(a == b && b != c && c == d);
    }

    #[test]
    fn a_file_that_was_removed_is_made_anew() {
        let folder = Folder::new("removed");
        let known = Mirror::write(None, &folder.state(), "a").unwrap();
        fs::remove_file(folder.state()).unwrap();
        Mirror::write(Some(known), &folder.state(), "b").unwrap();
        assert_eq!(read(&fs::read(folder.state()).unwrap()).unwrap(), "b");
    }
}
