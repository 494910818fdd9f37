//! Decides whether the data for a server must be translated by `pipeline-mover-translate`.
//!
//! It is translated only if the server could not load it otherwise.

use pipeline_mover_api::RdbFormat;
use pipeline_mover_translate::Valkey;

/// The Valkey release to translate for, or `None` if no translation is needed. `version` is the server's
/// `REPLCONF version`, which only Valkey sends.
pub(crate) fn target(version: Option<&str>, written: Option<RdbFormat>) -> Option<Valkey> {
    let version = version?;
    let is_needed = RdbFormat::of_release(true, version)?.reads_translated(written?);
    is_needed.then(|| {
        if version.starts_with("9.0.") {
            Valkey::V9_0
        } else {
            Valkey::V9_1
        }
    })
}

/// A random mark that ends the transfer of a snapshot whose length is not known in advance. A server recognises it only if
/// nothing follows until it has acknowledged the snapshot.
pub(crate) fn end_mark() -> String {
    let (first, second): (u128, u32) = rand::random();
    format!("{first:032x}{second:08x}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valkey_9_gets_a_translation_and_only_of_what_it_cannot_read() {
        for (version, header, expected) in [
            (Some("9.0.3"), "REDIS0012", Some(Valkey::V9_0)),
            (Some("9.1.0"), "REDIS0014", Some(Valkey::V9_1)),
            (Some("10.0.0"), "REDIS0015", Some(Valkey::V9_1)),
            (Some("9.1.0"), "REDIS0011", None),
            (Some("9.1.0"), "VALKEY080", None),
            (Some("8.1.0"), "REDIS0012", None),
            (None, "REDIS0012", None),
        ] {
            let written = RdbFormat::of_header(header);
            assert_eq!(target(version, written), expected, "{version:?} {header}");
        }
    }
}
