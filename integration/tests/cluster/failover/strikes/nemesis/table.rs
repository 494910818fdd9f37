//! What rounds came to, added up.

use std::{collections::BTreeMap, fmt::Write as _};

use anyhow::Result;
use pipeline_model::api::Durability;

/// What rounds came to.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Row {
    pub(super) rounds: u64,
    /// Those that did not miss.
    pub(super) faults: u64,
    pub(super) missed: u64,
    /// Rounds that ended with another master than they began with.
    pub(super) moves: u64,
    pub(super) acknowledged: u64,
    pub(super) lost: u64,
    pub(super) confirmed: u64,
    /// The longest time in which a client could not write: by the Dukes, and by the Service.
    pub(super) gaps_ms: [u64; 2],
    /// The longest time from the end of the faults until the group was whole.
    pub(super) rest_ms: u64,
}

impl Row {
    fn add(&mut self, other: &Self) {
        *self = Self {
            rounds: self.rounds.saturating_add(other.rounds),
            faults: self.faults.saturating_add(other.faults),
            missed: self.missed.saturating_add(other.missed),
            moves: self.moves.saturating_add(other.moves),
            acknowledged: self.acknowledged.saturating_add(other.acknowledged),
            lost: self.lost.saturating_add(other.lost),
            confirmed: self.confirmed.saturating_add(other.confirmed),
            gaps_ms: [0, 1].map(|by| self.gaps_ms[by].max(other.gaps_ms[by])),
            rest_ms: self.rest_ms.max(other.rest_ms),
        };
    }
}

/// Rounds that kept their promises, by class and kind of trouble.
#[derive(Debug, Default)]
pub(super) struct Table(BTreeMap<String, Row>);

impl Table {
    pub(super) fn add(&mut self, class: Durability, is_planned: bool, row: &Row) {
        let trouble = if is_planned { "planned" } else { "anything" };
        let name = format!("`{class:?}` | {trouble}");
        self.0.entry(name).or_default().add(row);
    }

    /// How many faults hit, and how many missed.
    pub(super) fn hits_and_misses(&self) -> (u64, u64) {
        let mut all = Row::default();
        self.0.values().for_each(|row| all.add(row));
        (all.faults, all.missed)
    }

    /// In Markdown.
    pub(super) fn text(&self) -> Result<String> {
        let mut text = String::from(
            "| durability | trouble | rounds | faults | with another master | acknowledged writes | lost | confirmed writes \
             | longest without a write by the Dukes, ms | by the Service | at rest after, ms |\n\
             |---|---|---|---|---|---|---|---|---|---|---|\n",
        );
        for (name, row) in &self.0 {
            let [by_dukes, by_service] = row.gaps_ms;
            let cells = [
                row.rounds,
                row.faults,
                row.moves,
                row.acknowledged,
                row.lost,
                row.confirmed,
                by_dukes,
                by_service,
                row.rest_ms,
            ];
            let cells = cells.map(|cell| cell.to_string());
            writeln!(text, "| {name} | {} |", cells.join(" | "))?;
        }
        Ok(text)
    }
}
