//! The tables in `docs/conditions.md` that list the conditions and the reasons.

use pipeline_operator::api::{ConditionType, Reason, condition::Kinds, reason::Section};

use crate::{check, read};

const PAGE: &str = "docs/conditions.md";

/// Replaces the rows of the first table after a heading.
fn with_rows(page: &str, heading: &str, rows: &[String]) -> String {
    let after = |start: usize, text: &str| {
        let found = page[start..].find(text);
        start + found.unwrap_or_else(|| panic!("{PAGE} lacks the table of {heading}")) + text.len()
    };
    let (before, rest) = page.split_at(after(after(0, &format!("# {heading}\n")), "|---|\n"));
    let old = rest
        .split_inclusive('\n')
        .take_while(|it| it.starts_with('|'));
    let rest = &rest[old.map(str::len).sum::<usize>()..];
    format!("{before}{}\n{rest}", rows.join("\n"))
}

fn of_condition(kind: ConditionType) -> String {
    let row = kind.row();
    let kinds = match row.kinds {
        Kinds::Pipeline(_) => "Pipeline",
        Kinds::Both(_) => "Both",
        Kinds::Sharded => "ShardedPipeline",
    };
    format!("| `{}` | {kinds} | {} |", row.name, row.meaning)
}

/// A reason's heading and row.
fn of_reason(reason: Reason) -> (&'static str, String) {
    let row = reason.row();
    let (heading, remedy) = match row.section {
        Section::Action(remedy) => ("Reasons that need action", Some(remedy)),
        Section::Backup(remedy) => ("Backup and restore reasons", Some(remedy)),
        Section::Maintenance => ("Maintenance reasons", None),
        Section::Caution(remedy) => ("Warnings", Some(remedy)),
        Section::Transient => ("Transient reasons", None),
        Section::Info => ("Informational reasons", None),
        Section::Sharded => ("ShardedPipelines", None),
        Section::ShardedEvent => ("Events of a ShardedPipeline", None),
    };
    let remedy = remedy.map(|it| format!(" {it} |")).unwrap_or_default();
    (
        heading,
        format!("| `{}` | {} |{remedy}", row.name, row.meaning),
    )
}

#[test]
fn the_conditions_and_reasons_are_current() {
    let conditions: Vec<_> = ConditionType::ALL
        .iter()
        .copied()
        .map(of_condition)
        .collect();
    let mut page = with_rows(&read(PAGE), "Conditions", &conditions);
    let reasons: Vec<_> = Reason::ALL.iter().copied().map(of_reason).collect();
    for (heading, _) in &reasons {
        let rows = reasons.iter().filter(|(it, _)| it == heading);
        let rows: Vec<_> = rows.map(|(_, row)| row.clone()).collect();
        page = with_rows(&page, heading, &rows);
    }
    check(PAGE, &page);
}
