//! Turns the samples of lost nodes into tables. Pure.

use std::time::Duration;

use super::FASTER_MS;
use crate::{
    bench::figures::markdown::{Table, median},
    verify::clients::lost_node::{Gap, Outage},
};

/// Stands for the gap of a client that did not return, so that it sorts last.
const DOWN: u64 = u64::MAX;

/// The samples of each column. Clients have default settings unless the name begins with `guide`.
#[derive(Debug)]
pub(super) struct Results {
    pub(super) patience: Duration,
    pub(super) with: Vec<Outage>,
    pub(super) faster: Vec<Outage>,
    pub(super) without: Vec<Outage>,
    pub(super) peer_address: Vec<Outage>,
    pub(super) peer_sentinel: Vec<Outage>,
    pub(super) guide_service: Vec<Outage>,
    pub(super) guide_sentinel: Vec<Outage>,
}

impl Results {
    /// For default settings, and for the guide's.
    pub(super) fn tables(&self) -> [Table; 2] {
        let faster = format!("Reconnector, {FASTER_MS} ms");
        let defaults = [
            ("Reconnector", &self.with[..]),
            (&faster, &self.faster),
            ("No reconnector", &self.without),
            ("Sentinel, one address", &self.peer_address),
            ("Sentinel client", &self.peer_sentinel),
        ];
        let guide = [
            ("No reconnector", &self.guide_service[..]),
            ("Sentinel client", &self.guide_sentinel),
        ];
        [
            self.table("Default settings", &defaults),
            self.table("The guide's settings", &guide),
        ]
    }

    fn table(&self, title: &str, columns: &[(&str, &[Outage])]) -> Table {
        let head: Vec<&str> = columns.iter().map(|(title, _)| *title).collect();
        let mut table = Table::new(&[&[title], &head[..]].concat());
        let mut add = |label: &str, values: &dyn Fn(&[Outage]) -> Vec<u64>| {
            table.add(
                label,
                columns.iter().map(|(_, it)| self.spread(&values(it))),
            );
        };
        add("Promotion", &|outages| {
            outages
                .iter()
                .map(|it| milliseconds(it.promotion))
                .collect()
        });
        for row in self.rows() {
            let label = format!("{}, {}", row.library, row.role);
            add(&label, &|outages| gaps(outages, row));
        }
        table
    }

    fn rows(&self) -> impl Iterator<Item = &Gap> {
        self.with.iter().take(1).flat_map(|it| &it.gaps)
    }

    /// The median and, if there are several samples, the maximum in parentheses.
    fn spread(&self, values: &[u64]) -> String {
        if values.is_empty() {
            return String::new();
        }
        let (middle, most) = (median(values), values.iter().max());
        match most.filter(|_| values.len() > 1 && middle != DOWN) {
            Some(&most) => format!("{middle} ({})", self.text(most)),
            None => self.text(middle),
        }
    }

    fn text(&self, value: u64) -> String {
        if value == DOWN {
            format!("over {} s", self.patience.as_secs())
        } else {
            value.to_string()
        }
    }
}

/// Each sample's gap for the library and role of `row`.
fn gaps(outages: &[Outage], row: &Gap) -> Vec<u64> {
    let all = outages.iter().flat_map(|it| &it.gaps);
    all.filter(|it| (it.library, it.role) == (row.library, row.role))
        .map(|it| it.length.map_or(DOWN, milliseconds))
        .collect()
}

fn milliseconds(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(DOWN)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn series(samples: &[[Option<u64>; 2]]) -> Vec<Outage> {
        let gap = |(role, length): (&'static str, Option<u64>)| Gap {
            library: "ioredis",
            role,
            length: length.map(Duration::from_millis),
        };
        let outage = |lengths: &[Option<u64>; 2]| Outage {
            promotion: Duration::from_millis(900),
            gaps: ["writer", "worker"]
                .into_iter()
                .zip(*lengths)
                .map(gap)
                .collect(),
        };
        samples.iter().map(outage).collect()
    }

    #[test]
    fn a_client_that_stays_down_counts_as_the_longest_gap() {
        let results = Results {
            patience: Duration::from_secs(20),
            with: series(&[[Some(1), Some(7)], [Some(3), None], [Some(2), Some(5)]]),
            faster: series(&[[Some(1), None], [Some(1), None], [Some(1), Some(1)]]),
            without: series(&[[Some(4), None]]),
            peer_address: series(&[[None, None]]),
            peer_sentinel: series(&[[Some(9), Some(8)]]),
            guide_service: series(&[[Some(5), Some(5)]]),
            guide_sentinel: Vec::new(),
        };
        let [defaults, guide] = results.tables();
        let down = "over 20 s";
        assert_eq!(
            defaults.rows,
            [
                ["Promotion", "900 (900)", "900 (900)", "900", "900", "900"],
                ["ioredis, writer", "2 (3)", "1 (1)", "4", down, "9"],
                ["ioredis, worker", "7 (over 20 s)", down, down, down, "8"],
            ]
        );
        assert_eq!(guide.rows[1], ["ioredis, writer", "5", ""]);
    }
}
