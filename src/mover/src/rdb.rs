//! Validates the header, trailer and checksum of an RDB file as it streams by, without parsing its content.

use crc_fast::{CrcAlgorithm, Digest};
use pipeline_mover_api::RdbFormat;

pub(crate) const HEADER_BYTES: u64 = 9;
/// The end-of-file opcode and the checksum.
pub(crate) const TRAILER_BYTES: usize = 9;
const END_OF_FILE: u8 = 0xff;
const MARKER_BYTES: usize = 40;
const ZEROS: &[u8] = &[0; 4096];

/// The format that a header names, such as `REDIS0011` or `VALKEY080`.
pub(crate) fn format(header: &[u8]) -> Option<&str> {
    let text = str::from_utf8(header).ok()?;
    RdbFormat::of_header(text).map(|_| text)
}

/// Whether a format has a checksum. Formats before version 5 end with the end-of-file opcode.
pub(crate) fn has_checksum(format: &str) -> bool {
    !("REDIS0001".."REDIS0005").contains(&format)
}

/// Finds where the RDB data in a file ends, and verifies its checksum.
///
/// `redis-cli --rdb -` appends the marker of a diskless transfer, and exports to page blobs are padded with zeros.
pub(crate) struct EndFinder {
    digest: Digest,
    /// The number of bytes in the digest.
    digested: u64,
    /// The bytes after those, up to the last one that is not zero.
    tail: Vec<u8>,
    /// The number of zeros after the tail.
    zeros: usize,
}

impl EndFinder {
    pub(crate) fn new() -> Self {
        Self {
            digest: Digest::new(CrcAlgorithm::Crc64Redis),
            digested: 0,
            tail: Vec::new(),
            zeros: 0,
        }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        let length = bytes
            .iter()
            .rposition(|byte| *byte != 0)
            .map_or(0, |last| last + 1);
        if length > 0 {
            while self.zeros > 0 {
                let count = self.zeros.min(ZEROS.len());
                self.push(&ZEROS[..count]);
                self.zeros -= count;
            }
            self.push(&bytes[..length]);
        }
        self.zeros += bytes.len() - length;
    }

    fn push(&mut self, bytes: &[u8]) {
        self.tail.extend_from_slice(bytes);
        let released = self.tail.len().saturating_sub(TRAILER_BYTES + MARKER_BYTES);
        self.digest.update(self.tail.drain(..released).as_slice());
        self.digested += released as u64;
    }

    /// The length of the RDB data, or what is wrong with the file.
    pub(crate) fn finish(mut self, format: &str) -> Result<u64, &'static str> {
        let ends_with_command = self.zeros == 0 && self.tail.ends_with(b"\r\n");
        self.tail.extend(&ZEROS[..self.zeros.min(TRAILER_BYTES)]);
        let checksum_bytes = if has_checksum(format) {
            TRAILER_BYTES - 1
        } else {
            0
        };
        let mut found = None;
        for (index, byte) in self.tail.iter().enumerate() {
            self.digest.update(&[*byte]);
            if *byte == END_OF_FILE
                && let Some((stored, rest)) =
                    self.tail[index + 1..].split_at_checked(checksum_bytes)
                && is_filler(rest)
                && (is_zero(stored) || stored == self.digest.finalize().to_le_bytes())
            {
                // A CRC that begins with the opcode's byte also matches one position later, with a zero after it. Only
                // parsing could distinguish the two, so take the later one: a server ignores an extra byte, but not a
                // missing one.
                found = Some(self.digested + (index + 1 + checksum_bytes) as u64);
            } else if found.is_some() {
                break;
            }
        }
        found.ok_or(if ends_with_command {
            "commands follow the RDB data, so it is an AOF. Load it into a server, run SAVE, and restore that dump.rdb"
        } else {
            "it is truncated, or its checksum is wrong"
        })
    }
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

/// Whether the bytes are an optional transfer marker followed by zeros.
fn is_filler(bytes: &[u8]) -> bool {
    let marked = bytes.split_at_checked(MARKER_BYTES);
    is_zero(bytes)
        || marked
            .is_some_and(|(marker, rest)| marker.iter().all(u8::is_ascii_hexdigit) && is_zero(rest))
}

/// Whether the last bytes of a file are a trailer with a checksum, and nothing else.
pub(crate) fn is_trailer(bytes: &[u8]) -> bool {
    matches!(bytes, [END_OF_FILE, .., last] if bytes.len() == TRAILER_BYTES && *last != 0)
}

/// Computes a file's CRC-64 as a server does, and compares it with the trailer.
pub(crate) struct Checksum {
    digest: Digest,
    /// The last bytes seen, which are not in the digest yet.
    tail: Vec<u8>,
}

impl Checksum {
    pub(crate) fn new() -> Self {
        Self {
            digest: Digest::new(CrcAlgorithm::Crc64Redis),
            tail: Vec::new(),
        }
    }

    pub(crate) fn update(&mut self, bytes: &[u8]) {
        let (body, tail) = bytes.split_at(bytes.len().saturating_sub(TRAILER_BYTES));
        let released = (self.tail.len() + tail.len()).saturating_sub(TRAILER_BYTES);
        self.digest.update(self.tail.drain(..released).as_slice());
        self.digest.update(body);
        self.tail.extend_from_slice(tail);
    }

    /// The checksum in hexadecimal, or what is wrong with the file.
    pub(crate) fn finish(mut self) -> Result<String, &'static str> {
        let Some(([END_OF_FILE], stored)) = self.tail.split_last_chunk() else {
            return Err("it is truncated");
        };
        self.digest.update(&[END_OF_FILE]);
        let computed = self.digest.finalize();
        // A server with `rdbchecksum no` stores zero.
        if ![0, computed].contains(&u64::from_le_bytes(*stored)) {
            return Err("its checksum is wrong");
        }
        Ok(format!("{computed:016x}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checksum(file: &[u8], chunk: usize) -> Result<String, &'static str> {
        let mut checksum = Checksum::new();
        file.chunks(chunk).for_each(|bytes| checksum.update(bytes));
        checksum.finish()
    }

    fn end(file: &[u8], chunk: usize) -> Result<u64, &'static str> {
        let mut finder = EndFinder::new();
        file.chunks(chunk).for_each(|bytes| finder.update(bytes));
        finder.finish(format(&file[..9]).unwrap())
    }

    #[test]
    fn the_end_is_found_before_markers_and_padding_whatever_the_checksum_looks_like() {
        let marker = b"0123456789".repeat(4);
        let fillers = [
            Vec::new(),
            vec![0; 5000],
            marker.clone(),
            [marker, vec![0; 3]].concat(),
        ];
        // Some of these checksums contain the opcode or end with zeros.
        let summed = (0..1000_u16).map(|value| {
            let data = [b"REDIS0011\0\0\0", &value.to_le_bytes()[..], b"\xff\xff"].concat();
            let crc = crc_fast::checksum(CrcAlgorithm::Crc64Redis, &data);
            [data, crc.to_le_bytes().to_vec()].concat()
        });
        let others = [
            b"REDIS0011\xff\xff\0\0\0\0\0\0\0\0".to_vec(),
            b"REDIS0004\xff\xff".to_vec(),
        ];
        for (index, file) in summed.chain(others).enumerate() {
            for filler in &fillers {
                let found = end(&[&file[..], filler].concat(), 1 + index % 60);
                let is_ambiguous =
                    index < 1000 && file[file.len() - 8] == 0xff && filler.first() == Some(&0);
                assert_eq!(
                    found,
                    Ok(file.len() as u64 + u64::from(is_ambiguous)),
                    "{file:?}"
                );
            }
            let log = [&file[..], b"*1\r\n$4\r\nPING\r\n"].concat();
            assert!(end(&log, 7).unwrap_err().contains("AOF"));
        }
        assert!(end(b"REDIS0011\xff\x01\0\0\0\0\0\0\0\0", 7).is_err());
    }

    #[test]
    fn every_truncation_and_changed_byte_is_found_at_any_chunk_size() {
        let mut file = b"REDIS0011\xfe\x00\x00\x03key\x05value\xff".to_vec();
        let crc = crc_fast::checksum(CrcAlgorithm::Crc64Redis, &file);
        file.extend(crc.to_le_bytes());
        for chunk in 1..=file.len() {
            assert_eq!(checksum(&file, chunk), Ok(format!("{crc:016x}")));
            for index in 0..file.len() {
                assert!(checksum(&file[..index], chunk).is_err());
                let mut changed = file.clone();
                changed[index] ^= 1;
                assert!(checksum(&changed, chunk).is_err());
            }
        }
    }
}
