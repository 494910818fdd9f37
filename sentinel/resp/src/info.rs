//! Reads replies to `INFO` and `CLUSTER INFO`, which consist of `# Section` headings and `name:value` lines.
//!
//! Servers differ between versions, so any name is accepted and other lines are skipped. [`Info`] indexes a reply once, for
//! callers that read many fields. [`field`] and [`fields`] scan the text and allocate nothing.

use std::collections::BTreeMap;
use std::iter::successors;
use std::ops::Range;

/// The number of hash buckets. A full reply has about 200 fields.
const BUCKETS: usize = 256;
/// The index that ends a bucket's chain. No field has it.
const END: usize = usize::MAX;

/// A reply to `INFO`, with a hash index of its fields. If a name is repeated, lookups return its last value.
///
/// The operator reads dozens of fields from thousands of servers in each poll. Building the index therefore copies no field, and
/// a lookup compares only the names in one bucket. Building takes linear time even if all names collide.
#[derive(Clone, Debug, Default)]
pub struct Info {
    text: String,
    fields: Vec<Field>,
    /// For each bucket, the index of its last field.
    buckets: Vec<usize>,
    modules: Vec<String>,
    keys: u64,
}

/// Where a name and its value are in the text.
#[derive(Clone, Debug)]
struct Field {
    name: Range<usize>,
    value: Range<usize>,
    /// The index of the previous field in the same bucket.
    previous: usize,
}

impl Info {
    /// Copies and indexes the text of a reply.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        Self::of(text.to_owned())
    }

    /// Indexes the text of a reply without copying it.
    #[must_use]
    pub fn of(text: String) -> Self {
        let (mut fields, mut buckets) = (Vec::with_capacity(BUCKETS), vec![END; BUCKETS]);
        let (mut modules, mut keys, mut start) = (Vec::new(), 0_u64, 0_usize);
        for line in text.split_inclusive('\n') {
            if let Some((name, value)) = split(line)
                && let Some(last) = buckets.get_mut(bucket(name))
            {
                let colon = start.saturating_add(name.len());
                let after = colon.saturating_add(1);
                let previous = std::mem::replace(last, fields.len());
                fields.push(Field {
                    name: start..colon,
                    value: after..after.saturating_add(value.len()),
                    previous,
                });
                if name == "module" {
                    modules.extend(attribute(value, ',', "name").map(str::to_owned));
                } else if is_of_kind(name, "db") {
                    let count = attribute(value, ',', "keys").and_then(|it| it.parse().ok());
                    keys = keys.saturating_add(count.unwrap_or(0));
                }
            }
            start = start.saturating_add(line.len());
        }
        modules.sort();
        Self {
            text,
            fields,
            buckets,
            modules,
            keys,
        }
    }

    /// The value of a field, if the server sent it.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        let last = self.fields.get(*self.buckets.get(bucket(name))?);
        let mut chain = successors(last, |it| self.fields.get(it.previous));
        let found = chain.find(|it| self.slice(&it.name) == name)?;
        Some(self.slice(&found.value))
    }

    /// The value of a field, or an empty string if it is absent.
    #[must_use]
    pub fn text(&self, name: &str) -> &str {
        self.get(name).unwrap_or_default()
    }

    /// The value of a numeric field, or 0 if it is absent or not an unsigned integer.
    #[must_use]
    pub fn number(&self, name: &str) -> u64 {
        self.text(name).parse().unwrap_or(0)
    }

    /// Whether a field has the value `1`.
    #[must_use]
    pub fn flag(&self, name: &str) -> bool {
        self.text(name) == "1"
    }

    /// All names and values, in the order of the reply.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.fields.iter();
        all.map(|it| (self.slice(&it.name), self.slice(&it.value)))
    }

    /// The attributes of each numbered or repeated line of one kind, such as `db0:keys=1,expires=0` for `db`.
    pub fn records<'a>(
        &'a self,
        kind: &'a str,
    ) -> impl Iterator<Item = BTreeMap<&'a str, &'a str>> {
        let lines = self.fields().filter(move |it| is_of_kind(it.0, kind));
        lines.map(|(_, value)| attributes(value, ',').collect())
    }

    /// The sorted names of the loaded modules.
    #[must_use]
    pub fn modules(&self) -> &[String] {
        &self.modules
    }

    /// The number of keys in all databases.
    #[must_use]
    pub const fn keys(&self) -> u64 {
        self.keys
    }

    /// Whether the server is a master.
    #[must_use]
    pub fn is_master(&self) -> bool {
        self.text("role") == "master"
    }

    /// Whether the server is a replica whose link to its master is up.
    #[must_use]
    pub fn is_synced_replica(&self) -> bool {
        self.text("master_link_status") == "up"
    }

    /// Whether a child process is writing a snapshot or rewriting the AOF.
    #[must_use]
    pub fn has_fork(&self) -> bool {
        self.flag("rdb_bgsave_in_progress") || self.flag("aof_rewrite_in_progress")
    }

    /// The bytes that count against `maxmemory`.
    #[must_use]
    pub fn counted_memory(&self) -> u64 {
        let uncounted = self.number("mem_not_counted_for_evict");
        self.number("used_memory").saturating_sub(uncounted)
    }

    fn slice(&self, range: &Range<usize>) -> &str {
        self.text.get(range.clone()).unwrap_or_default()
    }
}

/// Replies are equal if they have the same fields and modules, in any order.
impl PartialEq for Info {
    fn eq(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|it| it.fields().collect::<BTreeMap<_, _>>());
        own == others && self.modules == other.modules
    }
}

impl Eq for Info {}

/// The names and values in the text of a reply, in order.
pub fn fields(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().filter_map(split)
}

/// The value of the first field with this name. Each call scans the text, so use [`Info`] to read many fields.
#[must_use]
pub fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    fields(text).find_map(|(key, value)| (key == name).then_some(value))
}

/// The value of `name=value` in a list. The `separator` is a comma in `INFO`, and a space in a line of `CLIENT LIST`.
#[must_use]
pub fn attribute<'a>(list: &'a str, separator: char, name: &str) -> Option<&'a str> {
    attributes(list, separator).find_map(|(key, value)| (key == name).then_some(value))
}

fn attributes(list: &str, separator: char) -> impl Iterator<Item = (&str, &str)> {
    list.split(separator).filter_map(|it| it.split_once('='))
}

fn split(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.split_once(':').filter(|_| !line.starts_with('#'))?;
    Some((name, value.trim_end()))
}

/// Whether only digits follow `kind` in a name: `slave0` is of the kind `slave`, and `slave_priority` is not.
fn is_of_kind(name: &str, kind: &str) -> bool {
    let number = name.strip_prefix(kind);
    number.is_some_and(|it| it.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Hashes only the first and last eight bytes of a name. That separates the servers' names well, in constant time.
fn bucket(name: &str) -> usize {
    let bytes = name.as_bytes();
    let word = match (bytes.first_chunk(), bytes.last_chunk()) {
        (Some(first), Some(last)) => u64::from_le_bytes(*first) ^ u64::from_be_bytes(*last),
        _ => bytes
            .iter()
            .fold(0_u64, |word, byte| word.rotate_left(8) | u64::from(*byte)),
    };
    // Fibonacci hashing: the top byte of the product depends on every bit of the word.
    let [top, ..] = word.wrapping_mul(0x9E37_79B9_7F4A_7C15).to_be_bytes();
    usize::from(top)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const TEXT: &str = "# Server\r\nredis_version:7.0.15\r\nrun_id:abc\r\n\r\n# Replication\r\n\
        role:slave\r\nmaster_sync_in_progress:1\r\nslave_repl_offset:42\r\n\
        slave0:ip=fd00::3,port=6379\r\nslave1:ip=10.0.0.2,port=0\r\n\r\n# Keyspace\r\n\
        db0:keys=3,expires=0\r\ndb11:keys=4,expires=1\r\ndbx:keys=100\r\ndb0_sizes:keys=9\r\n";

    #[test]
    fn fields_flags_and_numbers_are_read() {
        let info = Info::parse(TEXT);
        assert_eq!(info.text("redis_version"), "7.0.15");
        assert_eq!(info.number("slave_repl_offset"), 42);
        assert!(info.flag("master_sync_in_progress"));
        assert_eq!((info.get("absent"), info.text("absent")), (None, ""));
        assert_eq!(info.number("role"), 0);
        assert_eq!(field(TEXT, "run_id"), Some("abc"));
        assert_eq!(Info::default().get("role"), None);
    }

    #[test]
    fn the_last_of_repeated_names_counts_and_all_modules_are_listed() {
        let info = Info::parse("# a:0\nä:1\nmodule:name=z,ver=1\r\nmodule:name=b\r\nä:x:y \r\nb:");
        let values = ["ä", "b", "# a"].map(|name| info.get(name));
        assert_eq!(values, [Some("x:y"), Some(""), None]);
        assert_eq!(info.modules(), ["b", "z"]);
        assert_eq!(info.records("module").count(), 2);
        assert_eq!(Info::parse("a:1\nb:2"), Info::parse("b:2\r\na:1\r\n"));
        assert_ne!(Info::parse("a:1"), Info::parse("a:2"));
    }

    #[test]
    fn only_numbered_lines_are_databases_and_replicas() {
        let info = Info::parse(TEXT);
        assert_eq!((info.keys(), Info::parse("").keys()), (7, 0));
        let hosts: Vec<_> = info.records("slave").map(|it| it["ip"]).collect();
        assert_eq!(hosts, ["fd00::3", "10.0.0.2"]);
    }

    #[test]
    fn role_fork_and_memory_are_derived() {
        let replica = "role:slave\nmaster_link_status:up\naof_rewrite_in_progress:1\nused_memory:9";
        let master = "role:master\nused_memory:9\nmem_not_counted_for_evict:4";
        let facts = [replica, master].map(Info::parse).map(|it| {
            let role = (it.is_master(), it.is_synced_replica());
            (role, it.has_fork(), it.counted_memory())
        });
        assert_eq!(facts, [((false, true), true, 9), ((true, false), false, 5)]);
    }

    #[test]
    fn an_attribute_matches_its_whole_name() {
        let client = "laddr=b:2 addr=a:1 name=";
        let values = ["addr", "name", "id"].map(|name| attribute(client, ' ', name));
        assert_eq!(values, [Some("a:1"), Some(""), None]);
    }

    #[test]
    fn similar_names_spread_over_the_buckets() {
        let mut sizes = [0; BUCKETS];
        for kind in ["db", "slave", "used_memory_", "cmdstat_command_"] {
            for number in 0..64 {
                sizes[bucket(&format!("{kind}{number}"))] += 1;
            }
        }
        assert!(sizes.iter().all(|it| *it <= 6), "{sizes:?}");
    }

    #[test]
    fn names_in_one_bucket_stay_apart() {
        let names = ["the_same_a_the_same", "the_same_b_the_same"];
        assert_eq!(bucket(names[0]), bucket(names[1]));
        let info = Info::parse(&format!("{}:1\n{}:2", names[0], names[1]));
        assert_eq!(names.map(|it| info.number(it)), [1, 2]);
    }

    proptest! {
        #[test]
        fn the_index_agrees_with_a_scan(text in "[abä#:= \r\n]{0,300}") {
            let info = Info::parse(&text);
            prop_assert!(info.fields().eq(fields(&text)));
            for (name, value) in fields(&text).collect::<BTreeMap<_, _>>() {
                prop_assert_eq!(info.get(name), Some(value));
            }
        }
    }
}
