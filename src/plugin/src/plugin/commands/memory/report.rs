//! What `memory` prints: the sums of all shards, as JSON or as one screen. Pure.

use std::{cmp::Reverse, collections::BTreeMap};

use jiff::Timestamp;
use pipeline_mover_api::{
    patterns::{ANY, Patterns, Weight},
    usage::{Contents, Surveyed, TYPES, Tally},
};
use serde::Serialize;

use crate::plugin::output::{
    chart::{bar, chart, escaped, grouped, imbalance, percent, uneven},
    table::size,
};

/// A shard's name, unless the Pipeline has no shards, and its result.
type Part = (Option<String>, Surveyed);

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    name: String,
    #[serde(flatten)]
    source: Source,
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<Source>,
    /// Empty if all keys are in database 0.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    databases: Vec<Database>,
    patterns: Vec<Pattern>,
    largest_keys: Vec<LargeKey>,
    #[serde(skip_serializing_if = "Option::is_none")]
    memory: Option<Memory>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    shards: Vec<Shard>,
}

#[derive(Serialize)]
struct Source {
    /// Empty for a new snapshot.
    backups: Vec<String>,
    /// The time of the oldest shard's data.
    time: Timestamp,
    keys: u64,
    bytes: u64,
}

#[derive(Serialize)]
struct Database {
    #[serde(rename = "database")]
    number: u64,
    keys: u64,
    bytes: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Pattern {
    #[serde(rename = "pattern")]
    name: String,
    /// Absent if its keys are in several.
    #[serde(skip_serializing_if = "Option::is_none")]
    database: Option<u64>,
    keys: u64,
    bytes: u64,
    bytes_without_ttl: u64,
    bytes_by_type: BTreeMap<&'static str, u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    added_keys: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    added_bytes: Option<i64>,
    #[serde(skip)]
    change: Change,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct LargeKey {
    key: String,
    database: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    shard: Option<String>,
    #[serde(rename = "type")]
    kind: &'static str,
    bytes: u64,
    has_ttl: bool,
}

/// The bytes that the masters report.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Memory {
    used: u64,
    max: u64,
    key_tables: u64,
    client_buffers: u64,
    replication_and_aof_buffers: u64,
    scripts: u64,
    fragmentation: u64,
}

#[derive(Serialize)]
struct Shard {
    name: String,
    keys: u64,
    bytes: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    imbalance: Option<f64>,
}

/// A pattern now, and in the backup of `--since`.
#[derive(Clone, Copy, Default)]
struct Change {
    now: Tally,
    before: Tally,
}

impl Change {
    fn growth(&self) -> i64 {
        self.now.weight().cast_signed() - self.before.weight().cast_signed()
    }
}

impl Weight for Change {
    fn add(&mut self, other: &Self) {
        self.now.add(&other.now);
        self.before.add(&other.before);
    }

    fn weight(&self) -> u64 {
        self.growth().unsigned_abs()
    }
}

impl Source {
    fn of(all: &[&Contents]) -> Self {
        let tallies = all.iter().flat_map(|it| &it.patterns).map(|it| it.1);
        Self {
            backups: all.iter().filter_map(|it| it.backup.clone()).collect(),
            time: all.iter().map(|it| it.time).min().unwrap_or_default(),
            keys: tallies.clone().map(|it| it.keys).sum(),
            bytes: tallies.map(|it| it.weight()).sum(),
        }
    }

    fn label(&self) -> String {
        match self.backups.as_slice() {
            [] => format!("at {:.0}", self.time),
            [id] => format!("in backup {id}"),
            _ => format!("in the backups of {:.0}", self.time),
        }
    }
}

impl Pattern {
    fn of(name: String, change: Change, is_compared: bool) -> Self {
        let Change { now, before } = change;
        let by_type = TYPES.into_iter().zip(now.bytes);
        Self {
            name,
            database: if now.keys > 0 {
                now.database
            } else {
                before.database
            },
            keys: now.keys,
            bytes: now.weight(),
            bytes_without_ttl: now.persistent_bytes,
            bytes_by_type: by_type.filter(|(_, bytes)| *bytes > 0).collect(),
            added_keys: is_compared.then(|| now.keys.cast_signed() - before.keys.cast_signed()),
            added_bytes: is_compared.then(|| change.growth()),
            change,
        }
    }

    /// The type with the most bytes, and `+` if there are others.
    fn kind(&self) -> String {
        let main = self.bytes_by_type.iter().max_by_key(|(_, bytes)| **bytes);
        let more = if self.bytes_by_type.len() > 1 {
            "+"
        } else {
            ""
        };
        main.map_or_else(|| "-".to_owned(), |(kind, _)| format!("{kind}{more}"))
    }
}

impl Memory {
    fn of(parts: &[Part]) -> Option<Self> {
        let sum = |fields: &[&str]| -> u64 {
            let of = |(_, part): &Part| -> u64 {
                fields.iter().filter_map(|it| part.memory.get(*it)).sum()
            };
            parts.iter().map(of).sum()
        };
        let client_buffers = sum(&["mem_clients_normal"]);
        let buffers = sum(&[
            "mem_replication_backlog",
            "mem_clients_slaves",
            "mem_aof_buffer",
        ]);
        let rest = sum(&[
            "used_memory_startup",
            "used_memory_scripts",
            "mem_cluster_links",
        ]);
        let is_complete = parts.iter().all(|(_, part)| !part.memory.is_empty());
        is_complete.then(|| Self {
            used: sum(&["used_memory"]),
            max: sum(&["maxmemory"]),
            key_tables: sum(&["used_memory_overhead"])
                .saturating_sub(client_buffers + buffers + rest),
            client_buffers,
            replication_and_aof_buffers: buffers,
            scripts: sum(&["used_memory_scripts", "used_memory_vm_total"]),
            fragmentation: sum(&["allocator_frag_bytes"]),
        })
    }

    fn chart(&self, width: usize) -> Option<String> {
        let mut rows = [
            ("Key tables", self.key_tables),
            ("Client buffers", self.client_buffers),
            (
                "Replication and AOF buffers",
                self.replication_and_aof_buffers,
            ),
            ("Scripts and functions", self.scripts),
            ("Fragmentation", self.fragmentation),
        ];
        rows.sort_by_key(|(_, bytes)| Reverse(*bytes));
        let whole = self.used + self.fragmentation;
        let row = |(name, bytes): (&str, u64)| {
            [
                name.to_owned(),
                size(bytes),
                percent(bytes, whole),
                bar(bytes, whole),
            ]
        };
        chart(
            ["NOT DATA", ">SIZE", ">SHARE", ""],
            rows.into_iter().map(row),
            width,
        )
    }
}

/// Scales a shard's estimates down if they add up to more than its master uses. A compared backup gets the same factor.
fn capped((shard, part): &Part) -> Part {
    let (mut part, total) = (part.clone(), Source::of(&[&part.now]).bytes);
    let used = part.memory.get("used_memory").copied();
    if let Some(used) = used.filter(|used| *used < total) {
        let scale = |bytes: &mut u64| {
            let scaled = u128::from(*bytes) * u128::from(used) / u128::from(total);
            *bytes = u64::try_from(scaled).unwrap_or(*bytes);
        };
        for contents in part.before.iter_mut().chain([&mut part.now]) {
            let patterns = contents.patterns.iter_mut().map(|it| &mut it.1);
            for tally in patterns.chain(contents.databases.iter_mut().map(|it| &mut it.1)) {
                tally.bytes.iter_mut().for_each(scale);
                scale(&mut tally.persistent_bytes);
            }
            for key in &mut contents.largest {
                scale(&mut key.bytes);
            }
        }
    }
    (shard.clone(), part)
}

/// The largest first.
fn databases(parts: &[Part]) -> Vec<Database> {
    let mut sums = BTreeMap::<u64, Tally>::new();
    for (number, tally) in parts.iter().flat_map(|(_, it)| &it.now.databases) {
        sums.entry(*number).or_default().add(tally);
    }
    if sums.keys().all(|number| *number == 0) {
        return Vec::new();
    }
    let database = |(number, tally): (u64, Tally)| Database {
        number,
        keys: tally.keys,
        bytes: tally.weight(),
    };
    let mut all: Vec<_> = sums.into_iter().map(database).collect();
    all.sort_by_key(|it| Reverse(it.bytes));
    all
}

/// By growth, which without `--since` is the size.
fn patterns(parts: &[Part], is_compared: bool) -> Vec<Pattern> {
    let (mut all, none) = (Patterns::default(), Tally::default());
    for (_, part) in parts {
        for (pattern, now) in &part.now.patterns {
            all.add_pattern(
                pattern,
                &Change {
                    now: *now,
                    before: none,
                },
            );
        }
        for (pattern, before) in part.before.iter().flat_map(|it| &it.patterns) {
            all.add_pattern(
                pattern,
                &Change {
                    now: none,
                    before: *before,
                },
            );
        }
    }
    let mut all = all.summary();
    all.sort_by_key(|(_, change)| Reverse(change.growth()));
    let pattern = |(name, change)| Pattern::of(escaped(name), change, is_compared);
    all.into_iter().map(pattern).collect()
}

fn signed(bytes: i64) -> String {
    format!(
        "{}{}",
        if bytes < 0 { '-' } else { '+' },
        size(bytes.unsigned_abs())
    )
}

impl Report {
    pub(super) fn of(name: &str, parts: &[Part]) -> Self {
        let parts: &[Part] = &parts.iter().map(capped).collect::<Vec<_>>();
        let source = Source::of(&parts.iter().map(|(_, it)| &it.now).collect::<Vec<_>>());
        let earlier: Vec<_> = parts
            .iter()
            .filter_map(|(_, it)| it.before.as_ref())
            .collect();
        let since = (!earlier.is_empty()).then(|| Source::of(&earlier));
        let (mut largest_keys, mut shards) = (Vec::new(), Vec::new());
        for (shard, part) in parts {
            largest_keys.extend(part.now.largest.iter().map(|it| LargeKey {
                key: escaped(&it.name),
                database: it.database,
                shard: shard.clone(),
                kind: TYPES.get(it.kind).unwrap_or(&"other"),
                bytes: it.bytes,
                has_ttl: it.expires,
            }));
            let Source { keys, bytes, .. } = Source::of(&[&part.now]);
            shards.extend(shard.clone().map(|name| Shard {
                name,
                keys,
                bytes,
                imbalance: imbalance(bytes, source.bytes, parts.len()),
            }));
        }
        largest_keys.sort_by_key(|it| Reverse(it.bytes));
        shards.sort_by_key(|it| Reverse(it.bytes));
        Self {
            name: name.to_owned(),
            databases: databases(parts),
            patterns: patterns(parts, since.is_some()),
            source,
            since,
            largest_keys,
            memory: Memory::of(parts),
            shards,
        }
    }

    pub(super) fn text(&self, limit: usize, width: usize) -> String {
        let total = self.source.bytes;
        let shards = self.shards.iter().take(limit).map(|it| {
            let (share, bar) = (percent(it.bytes, total), bar(it.bytes, total));
            [
                it.name.clone(),
                grouped(it.keys),
                size(it.bytes),
                share,
                bar,
                uneven(it.imbalance),
            ]
        });
        let databases = self.databases.iter().take(limit).map(|it| {
            let (share, bar) = (percent(it.bytes, total), bar(it.bytes, total));
            [
                it.number.to_string(),
                grouped(it.keys),
                size(it.bytes),
                share,
                bar,
            ]
        });
        let largest = &self.largest_keys[..self.largest_keys.len().min(limit.div_ceil(3))];
        let has_databases = !self.databases.is_empty() || largest.iter().any(|it| it.database > 0);
        let largest = largest.iter().map(|it| {
            [
                it.key.clone(),
                it.shard.clone().unwrap_or_default(),
                if has_databases {
                    it.database.to_string()
                } else {
                    String::new()
                },
                it.kind.to_owned(),
                size(it.bytes),
                if it.has_ttl { "yes" } else { "no" }.to_owned(),
            ]
        });
        let parts = [
            Some(self.headline()),
            chart(["SHARD", ">KEYS", ">SIZE", ">SHARE", "", ""], shards, width),
            chart(
                ["DATABASE", ">KEYS", ">SIZE", ">SHARE", ""],
                databases,
                width,
            ),
            self.pattern_chart(limit, width),
            chart(
                ["LARGEST KEYS", "SHARD", ">DB", "TYPE", ">SIZE", "TTL"],
                largest,
                width,
            ),
            // A comparison is about the data.
            self.memory
                .as_ref()
                .filter(|_| self.since.is_none())
                .and_then(|it| it.chart(width)),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join("\n")
    }

    fn headline(&self) -> String {
        let describe = |it: &Source| {
            format!(
                "{} keys, {} {}",
                grouped(it.keys),
                size(it.bytes),
                it.label()
            )
        };
        let second = match (&self.since, &self.memory) {
            (Some(since), _) => format!("Compared with {}\n", describe(since)),
            (None, Some(Memory { used, max: 0, .. })) => {
                format!("Used memory: {}, without maxmemory\n", size(*used))
            }
            (None, Some(Memory { used, max, .. })) => {
                let share = percent(*used, *max);
                format!(
                    "Used memory: {}, {share} of maxmemory ({})\n",
                    size(*used),
                    size(*max)
                )
            }
            (None, None) => String::new(),
        };
        format!("{}: {}\n{second}", self.name, describe(&self.source))
    }

    /// The last row sums up what has no row of its own.
    fn pattern_chart(&self, limit: usize, width: usize) -> Option<String> {
        let (mut shown, mut rest) = (Vec::new(), Change::default());
        for pattern in &self.patterns {
            if pattern.name.as_bytes() != ANY && shown.len() + 1 < limit {
                shown.push(pattern);
            } else {
                rest.add(&pattern.change);
            }
        }
        let rest = Pattern::of("(other keys)".to_owned(), rest, self.since.is_some());
        shown.extend(Some(&rest).filter(|it| it.keys + it.change.before.keys > 0));
        let gain = |it: &Pattern| it.change.growth().max(0).unsigned_abs();
        let whole: u64 = shown.iter().copied().map(gain).sum();
        let rows = shown.into_iter().map(|it| {
            [
                it.name.clone(),
                match it.database {
                    _ if self.databases.is_empty() => String::new(),
                    Some(number) => number.to_string(),
                    None => "mixed".to_owned(),
                },
                it.kind(),
                grouped(it.keys),
                size(it.bytes),
                percent(it.bytes_without_ttl, it.bytes),
                it.added_bytes
                    .map_or_else(|| percent(it.bytes, whole), signed),
                bar(gain(it), whole),
            ]
        });
        let last = if self.since.is_some() {
            ">GROWTH"
        } else {
            ">SHARE"
        };
        chart(
            [
                "PATTERN", ">DB", "TYPE", ">KEYS", ">SIZE", ">NO TTL", last, "",
            ],
            rows,
            width,
        )
    }
}

#[cfg(test)]
mod tests {
    use pipeline_mover_api::usage;

    use super::*;

    const MIB: u64 = 1 << 20;

    /// Each row has a pattern, a type, keys and MiB. Only strings expire.
    fn contents(backup: Option<&str>, rows: &[(&[u8], usize, u64, u64)]) -> Contents {
        let mut contents = Contents {
            backup: backup.map(str::to_owned),
            time: "2027-01-01T03:00:00.5Z".parse().unwrap(),
            ..Contents::default()
        };
        for &(name, kind, keys, mebibytes) in rows {
            let (mut tally, bytes) = (Tally::default(), mebibytes * MIB);
            (tally.keys, tally.bytes[kind], tally.persistent_bytes) =
                (keys, bytes, bytes * u64::from(kind > 0));
            contents.patterns.push((name.to_vec(), tally));
            contents
                .largest
                .extend((keys == 1).then(|| usage::LargeKey {
                    name: name.to_vec(),
                    kind,
                    bytes,
                    ..usage::LargeKey::default()
                }));
        }
        contents
    }

    fn shop() -> Surveyed {
        let hostile = [&b"report:\x1b[2J\xff:"[..], &[b'x'; 90]].concat();
        let memory = [
            ("used_memory", 2100),
            ("maxmemory", 3072),
            ("used_memory_overhead", 400),
            ("mem_clients_normal", 150),
            ("mem_replication_backlog", 64),
            ("allocator_frag_bytes", 30),
        ];
        let rows: [(&[u8], _, _, _); 6] = [
            (b"cache:page:*", 0, 12_000_000, 900),
            (b"cart:*", 4, 800_000, 500),
            (b"cart:*", 1, 10, 1),
            (&hostile, 3, 1, 200),
            (b"rare:*", 0, 10, 1),
            (b"*", 0, 1_000_000, 80),
        ];
        Surveyed {
            now: contents(None, &rows),
            before: None,
            memory: memory.map(|(name, it)| (name.to_owned(), it * MIB)).into(),
        }
    }

    fn screen(parts: &[Part]) -> String {
        let text = Report::of("shop", parts).text(8, 80);
        assert!(
            text.lines().all(|line| line.chars().count() <= 80),
            "{text}"
        );
        text
    }

    #[test]
    fn a_snapshot_fits_80_columns() {
        insta::assert_snapshot!(screen(&[(None, shop())]));
    }

    #[test]
    fn a_comparison_ranks_by_growth() {
        let rows: [(&[u8], _, _, _); 3] = [
            (b"cache:page:*", 0, 11_000_000, 880),
            (b"cart:*", 4, 1000, 2),
            (b"gone:*", 0, 50, 40),
        ];
        let before = Some(contents(Some("20270101-030000-5f3a"), &rows));
        insta::assert_snapshot!(screen(&[(None, Surveyed { before, ..shop() })]));
    }

    #[test]
    fn shards_are_summed_and_an_uneven_one_is_marked() {
        let small = |name: &str| {
            let now = contents(None, &[(b"cart:*", 4, 700_000, 480)]);
            (
                Some(name.to_owned()),
                Surveyed {
                    now,
                    ..Surveyed::default()
                },
            )
        };
        let parts = [
            small("shop-s0"),
            (Some("shop-s1".to_owned()), shop()),
            small("shop-s2"),
        ];
        insta::assert_snapshot!(screen(&parts));
        insta::assert_snapshot!(
            serde_json::to_string_pretty(&Report::of("shop", &parts[..2])).unwrap()
        );
    }

    #[test]
    fn thousands_of_patterns_and_none_fit_one_screen() {
        let mut part = shop();
        let tally = part.now.patterns[3].1;
        part.now
            .patterns
            .extend((0..2000).map(|it| (format!("p{it}").into_bytes(), tally)));
        part.now.largest = vec![part.now.largest[0].clone(); 50];
        assert!(screen(&[(None, part)]).lines().count() <= 24);
        assert_eq!(screen(&[(None, Surveyed::default())]).lines().count(), 1);
    }

    #[test]
    fn databases_are_named_once_a_key_is_outside_the_first() {
        let rows: [(&[u8], _, _, _); 3] = [
            (b"cart:*", 0, 900, 96),
            (b"page:*", 0, 20, 3),
            (b"page:*", 0, 10, 1),
        ];
        for (numbers, expected) in [([0, 0, 0], false), ([13, 0, 13], true)] {
            let mut now = contents(None, &rows);
            for ((_, tally), number) in now.patterns.iter_mut().zip(numbers) {
                tally.database = Some(number);
                now.databases.push((number, *tally));
            }
            let text = screen(&[(
                None,
                Surveyed {
                    now,
                    ..Surveyed::default()
                },
            )]);
            let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
            for part in [
                "DATABASE",
                "13 910 97 MiB 97%",
                "cart:* 13 string",
                "page:* mixed string",
            ] {
                assert_eq!(words.contains(part), expected, "{part}: {text}");
            }
        }
    }

    #[test]
    fn sizes_stay_within_the_used_memory_and_scaling_shows_no_growth() {
        let now = contents(None, &[(b"jobs", 5, 1, 60), (b"cart:*", 4, 10, 20)]);
        let part = Surveyed {
            before: Some(now.clone()),
            now,
            memory: [("used_memory".to_owned(), 8 * MIB)].into(),
        };
        let report = Report::of("shop", &[(None, part)]);
        assert_eq!(report.source.bytes, 8 * MIB);
        assert_eq!(report.largest_keys[0].bytes, 6 * MIB);
        assert!(report.patterns.iter().all(|it| it.added_bytes == Some(0)));
    }
}
