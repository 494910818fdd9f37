//! Interprets the values of Redis directives: compares them by meaning, detects sizes in Kubernetes' units, and lists the defaults.

use std::collections::BTreeMap;

use duke_resp::mark::is_marked;

use super::Directive;

/// Directives whose values are sizes in memory.
pub const SIZES: &[&str] = &[
    "active-defrag-ignore-bytes",
    "auto-aof-rewrite-min-size",
    "client-output-buffer-limit",
    "client-query-buffer-limit",
    "hash-max-listpack-value",
    "hash-max-ziplist-value",
    "hll-sparse-max-bytes",
    "maxmemory",
    "maxmemory-clients",
    "proto-max-bulk-len",
    "repl-backlog-size",
    "set-max-listpack-value",
    "stream-node-max-bytes",
    "zset-max-listpack-value",
    "zset-max-ziplist-value",
];

/// Kubernetes' units of size.
const KUBERNETES_UNITS: [(&str, u64); 4] = [
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("Ti", 1 << 40),
];

/// The servers' units of size, the largest first.
const UNITS: [(&str, u64); 3] = [("gb", 1 << 30), ("mb", 1 << 20), ("kb", 1 << 10)];

/// Directives whose lines add up instead of replacing each other.
pub const CUMULATIVE: [&str; 2] = ["client-output-buffer-limit", "save"];

/// The operator's settings for every server, which a custom directive can override.
///
/// Full syncs are diskless and start at once, and both sides detect a broken replication link within seconds.
pub const OURS: &[(&str, &str)] = &[
    // A master that runs a long script answers BUSY before the Dukes would replace it.
    ("busy-reply-threshold", "2000"),
    // A crashed server would test all its memory, with its sockets open, before it exits.
    ("crash-memcheck-enabled", "no"),
    // A master that drops its backlog changes its replication ID, and can then no longer be compared with disconnected replicas.
    ("repl-backlog-ttl", "0"),
    ("repl-diskless-sync", "yes"),
    ("repl-diskless-sync-delay", "0"),
    ("repl-ping-replica-period", "1"),
    // A replica with a full disk would exit at the next write, and lose its copy.
    ("replica-ignore-disk-write-errors", "yes"),
    ("save", "900 1 300 10"),
    // The agent has already waited for the replicas when it stops a server, so the remaining time is for saving.
    ("shutdown-timeout", "1"),
    ("tcp-keepalive", "60"),
];

/// The save points of a server with an AOF. It never reaches them, but saves at shutdown, which allows a partial resync.
pub const SAVE_AT_SHUTDOWN: &str = "315360000 1";

/// The values to which a running server is reset when a custom directive is removed.
///
/// Only directives with the same default in all supported servers are listed. The operator's own settings take precedence.
const DEFAULTS: &[(&str, &str)] = &[
    ("activedefrag", "no"),
    ("active-expire-effort", "1"),
    ("aof-load-truncated", "yes"),
    ("appendfsync", "everysec"),
    ("appendonly", "no"),
    ("auto-aof-rewrite-min-size", "64mb"),
    ("auto-aof-rewrite-percentage", "100"),
    (
        "client-output-buffer-limit",
        "normal 0 0 0 replica 256mb 64mb 60 pubsub 32mb 8mb 60",
    ),
    ("client-query-buffer-limit", "1gb"),
    ("dynamic-hz", "yes"),
    ("hz", "10"),
    ("latency-monitor-threshold", "0"),
    ("lfu-decay-time", "1"),
    ("lfu-log-factor", "10"),
    ("loglevel", "notice"),
    ("maxclients", "10000"),
    ("maxmemory", "0"),
    ("maxmemory-clients", "0"),
    ("maxmemory-eviction-tenacity", "10"),
    ("maxmemory-policy", "noeviction"),
    ("maxmemory-samples", "5"),
    ("min-replicas-max-lag", "10"),
    ("min-replicas-to-write", "0"),
    ("no-appendfsync-on-rewrite", "no"),
    ("notify-keyspace-events", ""),
    ("proto-max-bulk-len", "512mb"),
    ("rdbcompression", "yes"),
    ("repl-disable-tcp-nodelay", "no"),
    ("repl-timeout", "60"),
    ("replica-ignore-maxmemory", "yes"),
    ("replica-priority", "100"),
    ("replica-serve-stale-data", "yes"),
    ("shutdown-on-sigterm", "default"),
    ("slowlog-log-slower-than", "10000"),
    ("slowlog-max-len", "128"),
    ("stop-writes-on-bgsave-error", "yes"),
    ("timeout", "0"),
    ("tracking-table-max-keys", "1000000"),
];

/// The value to restore when a custom directive is removed. `None` if that depends on the server, so that only a restart restores
/// it.
#[must_use]
pub fn default_value(directive: &str) -> Option<&'static str> {
    OURS.iter()
        .chain(DEFAULTS)
        .find(|(name, _)| *name == directive)
        .map(|(_, value)| *value)
}

/// Whether the agent has set this value temporarily. It marks such a size with one byte above a whole mebibyte.
#[must_use]
pub fn is_from_agent(directive: &str, present: &str) -> bool {
    let names = [
        "auto-aof-rewrite-min-size",
        "maxmemory",
        "maxmemory-clients",
    ];
    names.contains(&directive) && size(present).is_some_and(is_marked)
}

/// The buffer limits that an agent sets while it sheds clients. It restores the previous ones itself.
const SHEDDING_LIMITS: [&str; 3] = ["65536", "0", "26381"];

/// Whether the `present` value from `CONFIG GET` satisfies the `wanted` one.
///
/// Servers normalise values: they report `50mb` in bytes, reorder flags, and list all classes of buffer limits even if only one was
/// set.
#[must_use]
pub fn is_same(directive: &str, wanted: &str, present: &str) -> bool {
    match directive {
        "client-output-buffer-limit" => {
            let (wanted, present) = (classes(wanted), classes(present));
            wanted.iter().all(|(class, limits)| {
                present
                    .get(class)
                    .is_some_and(|it| it == limits || *it == SHEDDING_LIMITS)
            })
        }
        "notify-keyspace-events" => flags(wanted) == flags(present),
        _ => words(wanted) == words(present),
    }
}

/// Words in lower case, sizes as bytes.
fn words(text: &str) -> Vec<String> {
    text.split_whitespace()
        .map(|word| bytes(word).unwrap_or_else(|| word.to_lowercase()))
        .collect()
}

/// Reads a size like the servers do: `k` is a thousand, `kb` is 1024.
fn bytes(word: &str) -> Option<String> {
    Some(size(word)?.to_string())
}

/// The bytes of a size in the servers' notation, such as `1kb` (1024) or `1k` (1000).
#[must_use]
pub fn size(word: &str) -> Option<u64> {
    let end = word
        .find(|c: char| !c.is_ascii_digit())
        .unwrap_or(word.len());
    let (digits, unit) = word.split_at(end);
    let factor: u64 = match unit.to_lowercase().as_str() {
        "" | "b" => 1,
        "k" => 1000,
        "kb" => 1 << 10,
        "m" => 1_000_000,
        "mb" => 1 << 20,
        "g" => 1_000_000_000,
        "gb" => 1 << 30,
        _ => return None,
    };
    digits.parse::<u64>().ok()?.checked_mul(factor)
}

/// A size in Kubernetes' spelling in a directive's value, and how the servers spell it.
#[must_use]
pub fn foreign_size(directive: &Directive) -> Option<(&str, String)> {
    if !SIZES.contains(&directive.name.as_str()) {
        return None;
    }
    directive
        .value
        .split_whitespace()
        .find_map(|word| Some((word, servers_spelling(word)?)))
}

/// How the servers spell a size in Kubernetes' spelling: `1gb` for `1Gi`, `1536mb` for `1.5Gi`.
fn servers_spelling(word: &str) -> Option<String> {
    let end = word.find(|c: char| !c.is_ascii_digit() && c != '.')?;
    let (number, unit) = word.split_at(end);
    let unit = unit.strip_suffix(['b', 'B']).unwrap_or(unit);
    let (_, factor) = KUBERNETES_UNITS
        .iter()
        .find(|(known, _)| known.eq_ignore_ascii_case(unit))?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u64 = format!("{whole}{fraction}").parse().ok()?;
    let scale = 10_u64.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    let size = digits.checked_mul(*factor)?.checked_div(scale)?;
    let (unit, factor) = UNITS
        .iter()
        .find(|(_, factor)| size.checked_rem(*factor) == Some(0))?;
    Some(format!("{}{unit}", size.checked_div(*factor)?))
}

/// Event flags as a set.
fn flags(text: &str) -> Vec<char> {
    let mut flags: Vec<char> = text.chars().collect();
    flags.sort_unstable();
    flags.dedup();
    flags
}

/// The buffer limits of all classes: those in `value`, and the defaults for the others. This resets a class whose line was removed.
#[must_use]
pub fn all_classes(value: &str) -> String {
    let mut all = classes(default_value("client-output-buffer-limit").unwrap_or_default());
    all.extend(classes(value));
    let all = all
        .into_iter()
        .map(|(class, limits)| format!("{class} {}", limits.join(" ")));
    all.collect::<Vec<_>>().join(" ")
}

/// Buffer limits by class; `slave` is the old name of `replica`.
fn classes(text: &str) -> BTreeMap<String, Vec<String>> {
    words(text)
        .chunks(4)
        .filter_map(|chunk| chunk.split_first())
        .map(|(class, limits)| {
            let class = if class == "slave" { "replica" } else { class };
            (class.to_owned(), limits.to_vec())
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_class_of_buffers_that_is_not_named_has_the_usual_limits() {
        let all = all_classes("slave 1mb 1mb 60");
        let expected = "normal 0 0 0 pubsub 33554432 8388608 60 replica 1048576 1048576 60";
        assert_eq!(all, expected);
        let usual = all_classes("");
        assert!(!is_same("client-output-buffer-limit", &usual, &all));
    }

    #[test]
    fn spellings_of_one_value_are_the_same() {
        for (directive, wanted, present) in [
            ("maxmemory", "50mb", "52428800"),
            ("maxmemory", "1g", "1000000000"),
            ("maxmemory-policy", "AllKeys-LRU", "allkeys-lru"),
            ("save", "", ""),
            (
                "client-output-buffer-limit",
                "normal 30mb 0 0",
                "normal 65536 0 26381",
            ),
            ("save", "900 1  300 10", "900 1 300 10"),
            ("notify-keyspace-events", "KEA", "AKE"),
            (
                "client-output-buffer-limit",
                "replica 1mb 1mb 60",
                "normal 0 0 0 slave 1048576 1048576 60 pubsub 33554432 8388608 60",
            ),
            ("maxmemory-clients", "5%", "5%"),
        ] {
            assert!(is_same(directive, wanted, present), "{directive} {wanted}");
        }
    }

    #[test]
    fn a_size_that_no_server_reads_is_told_in_the_servers_spelling() {
        for (line, size) in [
            ("maxmemory 1Gi", Some(("1Gi", "1gb"))),
            ("maxmemory 512Mi", Some(("512Mi", "512mb"))),
            ("maxmemory 1.5Gi", Some(("1.5Gi", "1536mb"))),
            ("maxmemory 2Ti", Some(("2Ti", "2048gb"))),
            ("maxmemory 1GiB", Some(("1GiB", "1gb"))),
            ("repl-backlog-size 64Ki", Some(("64Ki", "64kb"))),
            (
                "client-output-buffer-limit replica 256Mi 64mb 60",
                Some(("256Mi", "256mb")),
            ),
            ("maxmemory 1gb", None),
            ("maxmemory 1g", None),
            ("maxmemory 1073741824", None),
            ("maxmemory-clients 5%", None),
            ("databases 1Gi", None),
        ] {
            let directive = super::super::parse(line).unwrap().unwrap();
            let found = foreign_size(&directive);
            let found = found
                .as_ref()
                .map(|(word, remedy)| (*word, remedy.as_str()));
            assert_eq!(found, size, "{line}");
        }
    }

    #[test]
    fn other_values_are_not_the_same() {
        for (directive, wanted, present) in [
            ("maxmemory", "50mb", "50000000"),
            ("save", "", "900 1"),
            ("client-output-buffer-limit", "pubsub 0 0 0", "normal 0 0 0"),
        ] {
            assert!(!is_same(directive, wanted, present), "{directive} {wanted}");
        }
    }

    #[test]
    fn a_default_is_ours_first() {
        assert_eq!(default_value("tcp-keepalive"), Some("60"));
        assert_eq!(default_value("save"), Some("900 1 300 10"));
        assert_eq!(default_value("maxmemory"), Some("0"));
        assert_eq!(default_value("repl-backlog-size"), None);
    }
}
