//! Times, their percentiles, and the table they are printed in.

use std::time::Duration;

use anyhow::Result;

use crate::progress;

/// Times of one kind.
#[derive(Debug, Clone)]
pub(super) struct Sample {
    name: String,
    milliseconds: Vec<u64>,
}

/// The table's first two lines.
pub(super) fn head() -> String {
    "\n| what, in ms | n | min | p50 | p95 | max |\n|---|---|---|---|---|---|".to_owned()
}

/// The smallest number that at least `percent` of all do not exceed: by nearest rank.
#[must_use]
pub fn percentile(all: &[u64], percent: usize) -> Option<u64> {
    let mut sorted = all.to_vec();
    sorted.sort_unstable();
    let rank = sorted.len().saturating_mul(percent).div_ceil(100).max(1);
    sorted.get(rank.saturating_sub(1)).copied()
}

/// The same as a table shows it: a dash if there are no numbers.
#[must_use]
pub fn cell(all: &[u64], percent: usize) -> String {
    percentile(all, percent).map_or_else(|| "–".to_owned(), |number| number.to_string())
}

impl Sample {
    pub(super) fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            milliseconds: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, time: Duration) -> Result<()> {
        self.milliseconds.push(u64::try_from(time.as_millis())?);
        Ok(())
    }

    /// Prints the table's line.
    pub(super) fn print(&self) {
        let cells = [0, 50, 95, 100].map(|percent| cell(&self.milliseconds, percent));
        progress::print(&format!(
            "| {} | {} | {} |",
            self.name,
            self.milliseconds.len(),
            cells.join(" | ")
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_by_nearest_rank() {
        assert_eq!(cell(&[], 50), "–");
        let twenty: Vec<u64> = (1..=20).rev().collect();
        let found = [0, 50, 95, 100].map(|percent| percentile(&twenty, percent));
        assert_eq!(found, [Some(1), Some(10), Some(19), Some(20)]);
    }
}
