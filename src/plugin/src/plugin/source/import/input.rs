//! Decodes and parses the input within fixed limits. Errors give a position but never quote the
//! text, which may contain passwords.

use anyhow::{Context as _, anyhow, ensure};
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_saphyr::{DuplicateKeyPolicy, Error};

use super::omission::Omissions;

/// The largest input, in bytes.
pub(crate) const BYTES_MAX: u64 = 4 << 20;
pub(super) const DEPTH_MAX: usize = 64;
const DOCUMENTS_MAX: usize = 1_000;
const NODES_MAX: usize = 250_000;

/// Decodes UTF-8, or UTF-16 with a byte order mark as Windows shells write it.
///
/// # Errors
/// When the input is too large or is not text.
pub(crate) fn decode(bytes: &[u8]) -> anyhow::Result<String> {
    ensure!(
        bytes.len() as u64 <= BYTES_MAX,
        "the input exceeds the limit of {} MiB; split it",
        BYTES_MAX >> 20
    );
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks();
        let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
        String::from_utf16(&units).ok().filter(|_| rest.is_empty())
    };
    let text = match bytes {
        [0xff, 0xfe, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] => utf16(u16::from_be_bytes),
        _ => str::from_utf8(bytes).ok().map(str::to_owned),
    };
    text.context("the input is not UTF-8 or UTF-16 text")
}

fn parse<T: DeserializeOwned>(
    text: &str,
    duplicate_keys: DuplicateKeyPolicy,
) -> Result<Vec<T>, Box<Error>> {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    let options = serde_saphyr::options! {
        duplicate_keys: duplicate_keys,
        with_snippet: false,
        legacy_octal_numbers: true,
        budget: serde_saphyr::budget! { max_depth: DEPTH_MAX, max_documents: DOCUMENTS_MAX, max_nodes: NODES_MAX },
    };
    serde_saphyr::from_multiple_with_options(&text, options).map_err(Box::new)
}

/// All documents. As in `kubectl apply`, the last of two equal keys counts.
///
/// # Errors
/// When the text is not YAML, or exceeds a limit.
pub(crate) fn documents<T: DeserializeOwned>(text: &str) -> anyhow::Result<Vec<T>> {
    parse(text, DuplicateKeyPolicy::LastWins).map_err(|error| refusal(&error, text))
}

/// The objects in all documents, with lists flattened.
pub(super) fn objects(text: &str, omitted: &mut Omissions) -> anyhow::Result<Vec<Value>> {
    let mut documents = parse::<Value>(text, DuplicateKeyPolicy::Error);
    if let Err(error) = &documents
        && let Error::DuplicateMappingKey { location, .. } = &**error
    {
        omitted.add(
            format!("line {}", location.line()),
            "duplicate key; for every duplicate the last value is used, as in Helm",
        );
        documents = parse(text, DuplicateKeyPolicy::LastWins);
    }
    let documents = documents.map_err(|error| refusal(&error, text))?;
    Ok(documents.into_iter().flat_map(flattened).collect())
}

fn refusal(error: &Error, text: &str) -> anyhow::Error {
    let at = error.location();
    let at = at.map_or_else(String::new, |at| {
        format!(" at line {}, column {}", at.line(), at.column())
    });
    let hint = paste_damage(text).unwrap_or_default();
    // The parser reports some exceeded limits as syntax or alias errors.
    anyhow!(
        "reading YAML failed{at}{hint}; check the syntax, and render any Helm templates first. The input is limited to \
         {DEPTH_MAX} levels, {DOCUMENTS_MAX} documents and {NODES_MAX} values"
    )
}

/// Points to the first character that an editor or a web page may have added.
fn paste_damage(text: &str) -> Option<String> {
    text.lines().zip(1_usize..).find_map(|(line, number)| {
        let what = if line.starts_with("```") {
            "is a Markdown code fence"
        } else if line.trim_start_matches(' ').starts_with('\t') {
            "is indented with a tab"
        } else if line.contains('\u{a0}') {
            "has a non-breaking space"
        } else {
            return None;
        };
        Some(format!(" (line {number} {what})"))
    })
}

fn flattened(mut document: Value) -> Vec<Value> {
    let is_list = document["kind"]
        .as_str()
        .is_some_and(|kind| kind.ends_with("List"));
    if is_list && let Value::Array(items) = document["items"].take() {
        return items.into_iter().flat_map(flattened).collect();
    }
    Vec::from_iter(Some(document).filter(Value::is_object))
}
