//! Classifies the redis.conf directives of a custom configuration.
//!
//! A directive is either refused (it would break the group, or the spec has a field for it), applied by a restart, or
//! applied live with `CONFIG SET`. The lists follow Redis 7.0 and 8.0 and Valkey 8.1, and use lower-case names because
//! servers ignore case. [`mod@line`] parses a directive, and [`value`] checks whether a server already has the desired
//! value.

pub mod line;
pub mod value;

use std::collections::BTreeMap;

pub use line::{Directive, LineError, parse};
pub(crate) use value::size;
pub use value::{default_value, foreign_size, is_same};

/// Directives of redis.conf that a Pipeline may not set, each with what to do instead.
pub const REFUSED: &[(&str, &str)] = &[
    ("aclfile", USERS),
    ("appenddirname", FILES),
    ("appendfilename", FILES),
    ("bind", ADDRESS),
    ("bind-source-addr", ADDRESS),
    ("daemonize", PROCESS),
    ("dbfilename", FILES),
    (
        "dir",
        "the data directory is /data; choose its volume with spec.pipeline.storage",
    ),
    ("enable-debug-command", PROTECTED),
    ("enable-module-command", PROTECTED),
    ("enable-protected-configs", PROTECTED),
    ("include", "put the included lines into customConfig"),
    ("masterauth", USERS),
    ("masteruser", USERS),
    ("pidfile", PROCESS),
    ("port", ADDRESS),
    ("primaryauth", USERS),
    ("primaryuser", USERS),
    ("protected-mode", ADDRESS),
    (
        "rename-command",
        "the operator needs the original names; restrict commands with spec.auth.users",
    ),
    ("replica-announce-ip", ADDRESS),
    ("replica-announce-port", ADDRESS),
    ("replica-announced", "the Dukes must see every replica"),
    (
        "replica-ignore-maxmemory",
        "a full replica could not be promoted; set maxmemory-policy",
    ),
    (
        "replica-read-only",
        "writes to a replica are lost at its next full sync",
    ),
    ("replicaof", ROLE),
    ("requirepass", CLIENTS),
    ("slaveof", ROLE),
    ("supervised", PROCESS),
    ("unixsocket", ADDRESS),
    ("unixsocketperm", ADDRESS),
    ("user", USERS),
];

/// Prefixes of directives that a Pipeline may not set, each with what to do instead.
pub const REFUSED_PREFIXES: &[(&str, &str)] = &[
    (
        "cluster-",
        "the operator manages Cluster mode; use a ShardedPipeline for it",
    ),
    ("tls-", "use spec.tls"),
];

/// Refused directives with values that every server has anyway. A spec may contain them, and the operator ignores them.
pub const REDUNDANT: &[(&str, &str)] = &[
    ("appenddirname", "appendonlydir"),
    ("appendfilename", "appendonly.aof"),
    ("bind", "* -::*"),
    ("bind", "0.0.0.0"),
    ("daemonize", "no"),
    ("dbfilename", "dump.rdb"),
    ("dir", "./"),
    ("dir", "/data"),
    ("port", "6379"),
    ("protected-mode", "no"),
    ("replica-announced", "yes"),
    ("replica-ignore-maxmemory", "yes"),
    ("replica-read-only", "yes"),
    ("supervised", "no"),
];

/// Whether a directive is one of [`REDUNDANT`].
#[must_use]
pub fn is_redundant(directive: &Directive) -> bool {
    let mut all = REDUNDANT.iter();
    all.any(|(name, value)| *name == directive.name && value.eq_ignore_ascii_case(&directive.value))
}

const FILES: &str = "recovery relies on the default RDB and AOF file names";
const ADDRESS: &str = "the operator manages addresses and ports";
const CLIENTS: &str = "set client passwords with spec.auth";
const PROCESS: &str = "the agent runs the server in the foreground";
const PROTECTED: &str = "it would let clients run code or write files in the container";
const ROLE: &str = "the Dukes manage replication";
const USERS: &str = "the operator manages ACL users; add yours with spec.auth.users";

/// The `SENTINEL SET` options that a Pipeline may set on its Dukes, each with its minimum value.
pub const DUKE_SETTINGS: &[(&str, u64)] = &[
    ("down-after-milliseconds", 1),
    ("failover-timeout", 1),
    ("parallel-syncs", 1),
];

/// What to do instead of setting a directive; `None` when it may be set.
#[must_use]
pub fn refusal(directive: &str) -> Option<&'static str> {
    let exact = REFUSED.iter().find(|(name, _)| *name == directive);
    let begins = || {
        REFUSED_PREFIXES
            .iter()
            .find(|(prefix, _)| directive.starts_with(prefix))
    };
    exact.or_else(begins).map(|(_, remedy)| *remedy)
}

/// The directives that decide whether a server saves a snapshot at shutdown.
pub const OF_LAST_SNAPSHOT: [&str; 2] = ["save", "shutdown-on-sigterm"];

/// Whether a server with these settings saves a snapshot at shutdown. Without `save`, the operator's save points in
/// [`value::OURS`] apply.
#[must_use]
pub fn takes_last_snapshot(settings: &BTreeMap<String, String>) -> bool {
    let [points, flags] = OF_LAST_SNAPSHOT.map(|name| settings.get(name));
    points.is_none_or(|points| !points.is_empty())
        && flags.is_none_or(|flags| !flags.to_lowercase().contains("nosave"))
}

/// Directives that a server reads only at startup.
const AT_START: &[&str] = &[
    "always-show-logo",
    "aof-rewrite-cpulist",
    "aof_rewrite_cpulist",
    "bgsave-cpulist",
    "bgsave_cpulist",
    "bio-cpulist",
    "bio_cpulist",
    "databases",
    "disable-thp",
    "hash-seed",
    "io-threads",
    "io-threads-do-reads",
    "key-memory-histograms",
    "loadmodule",
    "logfile",
    "mptcp",
    "rdbchecksum",
    "repl-mptcp",
    "server-cpulist",
    "server_cpulist",
    "set-proc-title",
    "socket-mark-id",
    "syslog-enabled",
    "syslog-facility",
    "syslog-ident",
    "tcp-backlog",
];

/// Directives that take several values. All others take one, which must be quoted if it contains spaces.
const SEVERAL_VALUES: &[&str] = &[
    "aof-offload-write-timeout",
    "client-output-buffer-limit",
    "io-threads-client-types",
    "latency-tracking-info-percentiles",
    "loadmodule",
    "oom-score-adj-values",
    "save",
    "shutdown-on-sigint",
    "shutdown-on-sigterm",
];

/// Whether spaces in a directive's value separate arguments.
pub(crate) fn takes_several_values(directive: &str) -> bool {
    SEVERAL_VALUES.contains(&directive)
}

/// Whether the line has more values than the directive takes. A server would fail to start with it, but `CONFIG SET` does
/// not detect this.
#[must_use]
pub fn has_too_many_values(directive: &Directive) -> bool {
    directive.count > 1 && !SEVERAL_VALUES.contains(&directive.name.as_str())
}

/// The directive as a line of the startup configuration file.
///
/// A quoted list of values is unquoted. `CONFIG SET` accepts it, but in a file it would count as a single value.
#[must_use]
pub fn file_line(directive: &Directive) -> String {
    let Directive {
        name, value, count, ..
    } = directive;
    let is_list = SEVERAL_VALUES.contains(&name.as_str()) && name != "loadmodule";
    let words = value.split_ascii_whitespace().count();
    if is_list && words > *count {
        format!("{name} {value}")
    } else {
        directive.line.clone()
    }
}

/// Whether a directive takes effect only after a restart.
///
/// An unknown directive is tried with `CONFIG SET`. The server's reply is the most reliable check, and it avoids a restart
/// from which the pod might not recover.
#[must_use]
pub fn needs_restart(directive: &str) -> bool {
    AT_START.contains(&directive)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_breaks_a_group_is_refused_with_a_remedy() {
        for directive in [
            "port",
            "replicaof",
            "replica-ignore-maxmemory",
            "user",
            "tls-port",
            "cluster-enabled",
            "include",
        ] {
            assert!(
                refusal(directive).is_some_and(|remedy| !remedy.is_empty()),
                "{directive}"
            );
        }
        for directive in [
            "maxmemory",
            "save",
            "appendonly",
            "databases",
            "min-replicas-to-write",
        ] {
            assert_eq!(refusal(directive), None, "{directive}");
        }
    }

    #[test]
    fn values_in_quotes_stand_in_a_file_as_servers_read_them_there() {
        for (line, file) in [
            ("save \"900 1\" \"300 10\"", "save 900 1 300 10"),
            ("save \"\"", "save \"\""),
            ("save  900 1", "save  900 1"),
            ("proc-title-template \"a b\"", "proc-title-template \"a b\""),
            ("loadmodule /x.so \"a b\"", "loadmodule /x.so \"a b\""),
        ] {
            assert_eq!(file_line(&parse(line).unwrap().unwrap()), file);
        }
    }

    #[test]
    fn lists_are_sorted_and_disjoint() {
        assert!(REFUSED.is_sorted_by(|left, right| left.0 < right.0));
        assert!(REDUNDANT.iter().all(|(name, _)| refusal(name).is_some()));
        assert!(AT_START.is_sorted_by(|left, right| left < right));
        assert!(SEVERAL_VALUES.is_sorted_by(|left, right| left < right));
        assert!(
            AT_START
                .iter()
                .all(|directive| refusal(directive).is_none())
        );
    }
}
