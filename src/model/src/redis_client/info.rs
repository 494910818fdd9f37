//! Reads the text of `INFO`: sections, `key:value` lines, and the `db0:keys=…` lines.
//!
//! Pure. Unknown keys are kept, unknown lines skipped: servers differ between versions.

use std::{collections::BTreeMap, ops::Range};

/// The lines of one `INFO` reply.
#[derive(Clone, Debug, Default)]
pub struct Info {
    text: String,
    /// Where each key and its value are in the text. Most of them are never read, so none is copied.
    fields: Vec<(Range<usize>, Range<usize>)>,
    modules: Vec<String>,
}

impl PartialEq for Info {
    fn eq(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|it| it.fields().collect::<BTreeMap<_, _>>());
        own == others && self.modules == other.modules
    }
}

impl Eq for Info {}

impl Info {
    /// Reads the reply's text.
    #[must_use]
    pub fn parse(text: &str) -> Self {
        Self::of(text.to_owned())
    }

    pub(super) fn of(text: String) -> Self {
        let (mut fields, mut modules, mut start) = (Vec::new(), Vec::new(), 0);
        for line in text.split_inclusive('\n') {
            if let Some((key, value)) = line.split_once(':').filter(|_| !line.starts_with('#')) {
                let (colon, value) = (start + key.len(), value.trim_end());
                fields.push((start..colon, colon + 1..colon + 1 + value.len()));
                let module = value.strip_prefix("name=").filter(|_| key == "module");
                let name = module.and_then(|it| it.split(',').next());
                modules.extend(name.map(str::to_owned));
            }
            start += line.len();
        }
        modules.sort();
        Self {
            text,
            fields,
            modules,
        }
    }

    fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.fields.iter().cloned();
        all.map(|(key, value)| (&self.text[key], &self.text[value]))
    }

    /// The sorted names of the loaded modules.
    #[must_use]
    pub fn modules(&self) -> &[String] {
        &self.modules
    }

    /// The value of a field, empty if the server did not send it.
    #[must_use]
    pub fn text(&self, key: &str) -> &str {
        let is_key = |at: &Range<usize>| at.len() == key.len() && self.text[at.clone()] == *key;
        let found = self.fields.iter().rfind(|(at, _)| is_key(at));
        found.map_or("", |(_, value)| &self.text[value.clone()])
    }

    /// The value of a numeric field, 0 if it is absent or no number.
    #[must_use]
    pub fn number(&self, key: &str) -> u64 {
        self.text(key).parse().unwrap_or(0)
    }

    /// Whether a field has the value `1`.
    #[must_use]
    pub fn flag(&self, key: &str) -> bool {
        self.text(key) == "1"
    }

    /// The number of keys over all databases.
    #[must_use]
    pub fn keys(&self) -> u64 {
        self.fields()
            .filter(|(name, _)| {
                name.strip_prefix("db")
                    .is_some_and(|n| n.bytes().all(|b| b.is_ascii_digit()))
            })
            .filter_map(|(_, value)| value.split(',').find_map(|part| part.strip_prefix("keys=")))
            .filter_map(|keys| keys.parse::<u64>().ok())
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# Server\r\nredis_version:7.0.15\r\nrun_id:abc\r\n\r\n# Replication\r\n\
        role:slave\r\nmaster_sync_in_progress:1\r\nslave_repl_offset:42\r\n\r\n# Keyspace\r\n\
        db0:keys=3,expires=0,avg_ttl=0\r\ndb11:keys=4,expires=1,avg_ttl=9\r\ndbx:keys=100\r\n";

    #[test]
    fn fields_flags_and_numbers_are_read() {
        let info = Info::parse(TEXT);
        assert_eq!(info.text("redis_version"), "7.0.15");
        assert_eq!(info.number("slave_repl_offset"), 42);
        assert!(info.flag("master_sync_in_progress"));
        assert_eq!(info.text("absent"), "");
        assert_eq!(info.number("role"), 0);
    }

    #[test]
    fn the_last_of_repeated_keys_counts_and_all_modules_are_listed() {
        let info = Info::parse("# a:0\nä:1\nmodule:name=z,ver=1\r\nmodule:name=b\r\nä:x:y \r\nb:");
        assert_eq!(["ä", "b", "# a"].map(|key| info.text(key)), ["x:y", "", ""]);
        assert_eq!(info.modules(), ["b", "z"]);
        assert_eq!(Info::parse("a:1\nb:2"), Info::parse("b:2\r\na:1\r\n"));
        assert_ne!(Info::parse("a:1"), Info::parse("a:2"));
    }

    #[test]
    fn keys_are_summed_over_databases_only() {
        assert_eq!(Info::parse(TEXT).keys(), 7);
        assert_eq!(Info::parse("").keys(), 0);
    }
}
