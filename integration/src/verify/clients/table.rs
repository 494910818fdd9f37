//! The table of all libraries that were tried, and its place in the documentation.

use std::{collections::BTreeMap, fs};

use anyhow::{Context, Result};

use super::{Event, library::Library, record::Record};
use crate::place;

/// What stands before and behind the table in a page.
const FRAME: (&str, &str) = ("--write`: -->\n", "<!-- until here. -->\n");

/// How each library came through each kind of event.
pub(super) type Records = BTreeMap<(&'static str, Event), Record>;

/// The table in Markdown; with the settings that a group with TLS needs, if `is_protected`.
pub(super) fn markdown(
    libraries: &[Library],
    records: &Records,
    is_protected: bool,
) -> Result<String> {
    let kinds = Event::ALL;
    let heads = kinds.map(|event| {
        let mut of_kind = records.iter().filter(|((_, kind), _)| *kind == event);
        let count = of_kind.next().map_or(0, |(_, record)| record.count());
        event.head(count)
    });
    let last = if is_protected { "for TLS" } else { "settings" };
    let mut lines = vec![
        format!("| library | {} | {last} |", heads.join(" | ")),
        format!("|---|---|{}", "---|".repeat(kinds.len())),
    ];
    for library in libraries {
        let cell = |event| {
            let record = records.get(&(library.name, event));
            record.map(Record::cell).unwrap_or_default()
        };
        let cells = kinds.map(cell).join(" | ");
        let version = library.language.version(library.pin)?;
        let title = library.title;
        let settings = if is_protected {
            library.encryption
        } else {
            library.settings
        };
        lines.push(format!("| {title} {version} | {cells} | {settings} |"));
    }
    Ok(lines.join("\n") + "\n")
}

/// The table for the guides, without figures: each library's settings, and whether it leaves a frozen master.
pub(super) fn for_guide(
    libraries: &[Library],
    records: &Records,
    is_protected: bool,
) -> Result<String> {
    let head = if is_protected {
        "| Library | Settings for TLS |\n|---|---|"
    } else {
        "| Library | Settings | Leaves a frozen master |\n|---|---|---|"
    };
    let mut lines = vec![head.to_owned()];
    for library in libraries {
        let name = format!(
            "{} {}",
            library.title,
            library.language.version(library.pin)?
        );
        let leaves = records
            .get(&(library.name, Event::Freeze))
            .is_some_and(Record::beats_the_thaw);
        lines.push(if is_protected {
            format!("| {name} | {} |", library.encryption)
        } else {
            format!(
                "| {name} | {} | {} |",
                library.settings,
                if leaves { "Yes" } else { "No" }
            )
        });
    }
    lines.dedup();
    Ok(lines.join("\n") + "\n")
}

/// Puts the table into its page in place of the one before.
pub(super) fn write(table: &str, is_protected: bool) -> Result<()> {
    let page = if is_protected { "tls.md" } else { "clients.md" };
    let path = place::workspace().join("docs").join(page);
    let text = fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?;
    let new = replaced(&text, table).with_context(|| format!("{page} has no place for a table"))?;
    fs::write(&path, new).with_context(|| format!("writing {}", path.display()))
}

/// The text with another table in the frame.
fn replaced(text: &str, table: &str) -> Option<String> {
    let (begin, end) = FRAME;
    let (head, rest) = text.split_once(begin)?;
    let (_, tail) = rest.split_once(end)?;
    Some(format!("{head}{begin}\n{table}\n{end}{tail}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_table_takes_the_place_of_the_old_one() {
        let (begin, end) = FRAME;
        let page = |table| format!("before\n{begin}\n{table}\n{end}behind\n");
        assert_eq!(replaced(&page("old\n"), "new\n"), Some(page("new\n")));
        assert_eq!(replaced("no frame", "new\n"), None);
    }

    #[test]
    fn each_page_has_a_place_for_its_table() {
        for page in ["clients.md", "tls.md"] {
            let path = place::workspace().join("docs").join(page);
            let text = fs::read_to_string(path).unwrap();
            assert!(replaced(&text, "").is_some(), "{page}");
        }
    }
}
