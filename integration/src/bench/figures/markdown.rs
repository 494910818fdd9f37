//! Markdown tables: built here, or read from what another benchmark program prints. Pure.

use std::fmt;

use anyhow::{Context as _, Result};

use crate::bench::{cell, percentile};

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Table {
    pub(super) head: Vec<String>,
    pub(super) rows: Vec<Vec<String>>,
}

impl Table {
    pub(super) fn new(head: &[&str]) -> Self {
        let head = head.iter().map(|&title| title.to_owned()).collect();
        Self {
            head,
            rows: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, label: &str, cells: impl IntoIterator<Item = String>) {
        self.rows
            .push([label.to_owned()].into_iter().chain(cells).collect());
    }

    /// The table in `output` whose first column has this title. Other lines may stand between its rows.
    pub(super) fn find(output: &str, title: &str) -> Result<Self> {
        let cells = |line: &&str| {
            line.split_terminator('|')
                .skip(1)
                .map(|it| it.trim().to_owned())
                .collect::<Vec<_>>()
        };
        let lines: Vec<&str> = output.lines().filter(|it| it.starts_with('|')).collect();
        let rules = lines
            .iter()
            .enumerate()
            .filter(|(_, it)| it.starts_with("|-"));
        let heads: Vec<usize> = rules
            .filter_map(|(index, _)| index.checked_sub(1))
            .collect();
        let start = heads
            .iter()
            .find(|index| cells(&lines[**index]).first().is_some_and(|it| it == title));
        let start =
            *start.with_context(|| format!("no table begins with {title:?} in:\n{output}"))?;
        let end = heads
            .into_iter()
            .find(|index| *index > start)
            .unwrap_or(lines.len());
        Ok(Self {
            head: cells(&lines[start]),
            rows: lines[start + 2..end].iter().map(cells).collect(),
        })
    }

    /// Keeps the named columns, in this order and with new titles.
    pub(super) fn select(&self, columns: &[(&str, &str)]) -> Result<Self> {
        let index = |(name, _): &(&str, &str)| {
            let found = self.head.iter().position(|it| it == name);
            found.with_context(|| format!("{:?} has no column {name:?}", self.head))
        };
        let indices: Vec<usize> = columns.iter().map(index).collect::<Result<_>>()?;
        let row = |row: &Vec<String>| {
            indices
                .iter()
                .map(|it| row.get(*it).cloned().unwrap_or_default())
                .collect()
        };
        Ok(Self {
            head: columns.iter().map(|&(_, title)| title.to_owned()).collect(),
            rows: self.rows.iter().map(row).collect(),
        })
    }

    /// Replaces whole cells.
    pub(super) fn reword(mut self, terms: &[(&str, &str)]) -> Self {
        for cell in self.rows.iter_mut().flatten() {
            if let Some((_, term)) = terms.iter().find(|(printed, _)| printed == cell) {
                (*term).clone_into(cell);
            }
        }
        self
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_numeric = |column: usize| {
            let mut cells = self.rows.iter().filter_map(|row| row.get(column));
            column > 0 && cells.any(|cell| cell.starts_with(|it: char| it.is_ascii_digit()))
        };
        let rule =
            (0..self.head.len()).map(|column| if is_numeric(column) { "--:|" } else { "---|" });
        writeln!(
            f,
            "| {} |\n|{}",
            self.head.join(" | "),
            rule.collect::<String>()
        )?;
        self.rows
            .iter()
            .try_for_each(|row| writeln!(f, "| {} |", row.join(" | ")))
    }
}

/// The median and, if there are several samples, the maximum in parentheses.
pub(super) fn spread(samples: &[u64]) -> String {
    if samples.len() < 2 {
        return cell(samples, 50);
    }
    format!("{} ({})", cell(samples, 50), cell(samples, 100))
}

pub(super) fn median(samples: &[u64]) -> u64 {
    percentile(samples, 50).unwrap_or_default()
}

/// A quotient with two decimals.
pub(super) fn ratio(value: u64, baseline: u64) -> String {
    let hundredths = (value * 100 + baseline / 2).checked_div(baseline);
    hundredths.map_or_else(
        || "–".to_owned(),
        |it| format!("{}.{:02}", it / 100, it % 100),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "test one ...\n| a | b |\n|---|---|\n| stock | 1 |\nprogress\n| x | 2 |\n\n| c |\n|--:|\n| 3 |\n";

    #[test]
    fn a_printed_table_is_found_narrowed_and_reworded() -> Result<()> {
        let table = Table::find(OUTPUT, "a")?.select(&[("a", "System"), ("b", "Gap")])?;
        let expected = "| System | Gap |\n|---|--:|\n| Sentinel | 1 |\n| x | 2 |\n";
        assert_eq!(table.reword(&[("stock", "Sentinel")]).to_string(), expected);
        assert_eq!(Table::find(OUTPUT, "c")?.rows, [["3"]]);
        Ok(())
    }

    #[test]
    fn a_missing_table_or_column_is_an_error() -> Result<()> {
        assert!(Table::find(OUTPUT, "x").is_err());
        assert!(Table::find(OUTPUT, "a")?.select(&[("c", "C")]).is_err());
        Ok(())
    }

    #[test]
    fn figures_are_summarised() {
        assert_eq!(
            [spread(&[]), spread(&[7]), spread(&[9, 1, 5])],
            ["–", "7", "5 (9)"]
        );
        assert_eq!(
            [ratio(2, 3), ratio(21, 20), ratio(1, 0)],
            ["0.67", "1.05", "–"]
        );
    }
}
