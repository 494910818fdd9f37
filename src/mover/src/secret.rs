//! Reads passwords from mounted Secret files.

use std::fs;
use std::path::PathBuf;

/// The contents of those files that exist, in order.
///
/// A password that ends in a newline is followed by its trimmed form, since start scripts often strip it.
pub(crate) fn passwords(files: &[PathBuf]) -> Vec<Vec<u8>> {
    let mut passwords = Vec::new();
    for content in files.iter().filter_map(|file| fs::read(file).ok()) {
        let trimmed = content.strip_suffix(b"\n").map(<[u8]>::to_vec);
        passwords.push(content);
        passwords.extend(trimmed);
    }
    passwords.retain(|password| !password.is_empty());
    passwords
}
