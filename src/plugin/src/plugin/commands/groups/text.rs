//! What `status` prints for many groups: their table, the reasons of those that are not ready, and the sums by namespace. Pure.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::{cost::Amount, rows::Row};
use crate::{
    api::share,
    plugin::output::{chart::chart, table::age},
};

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
/// Users copy names from the table, so no cell is shortened.
const WIDTH: usize = usize::MAX;
const UNKNOWN: &str = "-";

/// `None` without rows.
pub(super) fn of(rows: &[Row], now: Timestamp) -> Option<String> {
    let headings = [
        "NAMESPACE",
        "NAME",
        "HEALTH",
        ">FULL",
        ">MEMORY",
        ">STORAGE",
        "WOULD DO",
        "BACKUP",
        "MISSING",
    ];
    let groups = chart(headings, rows.iter().map(|row| cells(row, now)), WIDTH)?;
    let reasons: String = rows.iter().filter_map(reason).collect();
    let reasons = (!reasons.is_empty()).then_some(reasons);
    let sections = [Some(groups), reasons, namespaces(rows)];
    Some(
        sections
            .into_iter()
            .flatten()
            .collect::<Vec<_>>()
            .join("\n"),
    )
}

pub(super) fn cells(row: &Row, now: Timestamp) -> [String; 9] {
    let missing = row.missing_protections.as_deref().map(|it| match it {
        [] => "none".to_owned(),
        names => names.join(", "),
    });
    let (memory, storage) = (row.cost.memory, row.cost.storage);
    let advised = [memory.advised, storage.advised].into_iter().flatten();
    let advised: Vec<String> = advised.map(share::quantity).collect();
    [
        Some(row.namespace.clone()),
        Some(row.name.clone()),
        Some(row.phase.clone()),
        row.memory_used_percent.map(|it| format!("{it:.0}%")),
        used_of_reserved(memory),
        used_of_reserved(storage),
        (!advised.is_empty()).then(|| advised.join(", ")),
        row.last_backup.as_ref().map(|it| age(it.0, now)),
        missing,
    ]
    .map(|cell| cell.unwrap_or_else(|| UNKNOWN.to_owned()))
}

fn used_of_reserved(amount: Amount) -> Option<String> {
    let used = amount.used.map_or_else(|| UNKNOWN.to_owned(), size);
    Some(format!("{used}/{}", size(amount.reserved?)))
}

/// One line. A reason can quote a manifest, which must not send control sequences to the terminal.
fn reason(row: &Row) -> Option<String> {
    let why = row.reason.as_ref().filter(|_| row.phase != "Ready")?;
    let why = why.replace(char::is_control, " ");
    Some(format!(
        "{}/{} is {}: {why}\n",
        row.namespace, row.name, row.phase
    ))
}

fn namespaces(rows: &[Row]) -> Option<String> {
    let mut grouped = BTreeMap::<&str, Vec<&Row>>::new();
    for row in rows {
        grouped.entry(&row.namespace).or_default().push(row);
    }
    let all = (grouped.len() > 1).then(|| ("(all)", rows.iter().collect::<Vec<_>>()));
    let lines = grouped.into_iter().chain(all).map(|(name, own)| {
        [
            name.to_owned(),
            own.len().to_string(),
            sum(&own, |it| it.cost.memory.used),
            sum(&own, |it| it.cost.memory.reserved),
            sum(&own, |it| it.cost.storage.used),
            sum(&own, |it| it.cost.storage.reserved),
        ]
    });
    let headings = [
        "NAMESPACE",
        ">GROUPS",
        ">MEMORY USED",
        ">RESERVED",
        ">STORAGE USED",
        ">RESERVED",
    ];
    chart(headings, lines, WIDTH)
}

/// A sum that lacks some groups ends with `+`.
fn sum(rows: &[&Row], figure: fn(&Row) -> Option<u64>) -> String {
    let known: Vec<u64> = rows.iter().copied().filter_map(figure).collect();
    let mark = if known.len() < rows.len() { "+" } else { "" };
    let total = known.into_iter().reduce(u64::saturating_add);
    total.map_or_else(|| UNKNOWN.to_owned(), |it| format!("{}{mark}", size(it)))
}

/// A quantity of few digits, rounded up.
fn size(bytes: u64) -> String {
    match bytes {
        0 => "0".to_owned(),
        _ if bytes < 10_000 * MIB => share::quantity(bytes),
        _ => format!("{}Gi", bytes.div_ceil(GIB)),
    }
}
