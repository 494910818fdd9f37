//! Matches keys against glob patterns, with the syntax of `SCAN ... MATCH`.

use duke_resp::glob::matches;

/// Whether a key matches one of the patterns. Without any, every key does.
pub(crate) fn is_selected(patterns: &[String], key: &[u8]) -> bool {
    patterns.is_empty() || patterns.iter().any(|it| matches(it.as_bytes(), key))
}
