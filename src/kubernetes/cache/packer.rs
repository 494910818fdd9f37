//! Compresses the JSON of cached objects against earlier objects of their kind.
//!
//! The objects of different groups come from the same templates. With a similar object as its dictionary, little more than an
//! object's names and IDs remains.

use std::{io, sync::Arc};

use lz4_flex::block::{compress_prepend_size_with_dict, decompress_size_prepended_with_dict};

/// Each object is tried against all dictionaries, so this bounds the time to store one.
const DICTIONARIES_MAX: usize = 16;

/// An object that no dictionary shrinks by this factor becomes a dictionary itself.
const RATIO: usize = 4;

/// A compressed text.
pub(super) struct Packed {
    dictionary: Arc<[u8]>,
    bytes: Box<[u8]>,
}

impl Packed {
    /// Copies the bytes, because a buffer that was shrunk in place would fragment the heap.
    fn new(json: &[u8], dictionary: &Arc<[u8]>) -> Self {
        let bytes = compress_prepend_size_with_dict(json, dictionary);
        Self {
            dictionary: Arc::clone(dictionary),
            bytes: Box::from(&bytes[..]),
        }
    }

    pub(super) fn unpack(&self) -> io::Result<Vec<u8>> {
        decompress_size_prepended_with_dict(&self.bytes, &self.dictionary).map_err(io::Error::other)
    }
}

/// The dictionaries of one kind.
#[derive(Default)]
pub(super) struct Packer(Vec<Arc<[u8]>>);

impl Packer {
    pub(super) fn pack(&mut self, json: &[u8]) -> Packed {
        let tried = self.0.iter().map(|it| Packed::new(json, it));
        let is_full = self.0.len() >= DICTIONARIES_MAX;
        let best = tried.min_by_key(|it| it.bytes.len());
        let best = best.filter(|it| is_full || it.bytes.len() <= json.len() / RATIO);
        best.unwrap_or_else(|| {
            let dictionary = Arc::<[u8]>::from(json);
            let packed = Packed::new(json, &dictionary);
            self.0.push(dictionary);
            packed
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noise(length: usize) -> Vec<u8> {
        (0..length).map(|_| rand::random()).collect()
    }

    #[test]
    fn similar_objects_share_a_dictionary() {
        let (mut packer, templates) = (Packer::default(), [noise(2000), noise(2000)]);
        for template in templates.iter().cycle().take(10) {
            let json = [noise(20), template.clone()].concat();
            let stored = packer.pack(&json);
            assert!(stored.bytes.len() < 500);
            assert_eq!(stored.unpack().unwrap(), json);
        }
        assert_eq!(packer.0.len(), 2);
    }

    #[test]
    fn unrelated_objects_of_any_size_are_read_back() {
        let mut packer = Packer::default();
        for length in [0, 2, 100_000].into_iter().chain(100..140) {
            let json = noise(length);
            assert_eq!(packer.pack(&json).unpack().unwrap(), json);
        }
        assert_eq!(packer.0.len(), DICTIONARIES_MAX);
    }
}
