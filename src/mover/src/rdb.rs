//! The header and trailer of an RDB file. The mover does not parse what lies between them.

use crc_fast::{CrcAlgorithm, Digest};
use pipeline_mover_api::RdbFormat;

pub(crate) const HEADER_BYTES: u64 = 9;
/// The end-of-file opcode and the checksum.
const TRAILER_BYTES: usize = 9;
const END_OF_FILE: u8 = 0xff;

/// The format that a header names, such as `REDIS0011` or `VALKEY080`.
pub(crate) fn format(header: &[u8]) -> Option<&str> {
    let text = str::from_utf8(header).ok()?;
    RdbFormat::of_header(text).map(|_| text)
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
