//! Finds incidents and load failures in the log of one server process. Does no I/O.
//!
//! `INFO` does not report why a sync or a start failed. The patterns are substrings that Redis 7 and 8 and Valkey share, so they
//! also match Valkey's JSON and logfmt output. An unknown message yields no [`Fault`], which leaves the data files untouched.

use std::net::SocketAddr;

use crate::status::Kind;

/// Why the server could not load an RDB file or an AOF. Servers follow a specific message with a generic one about corruption, so
/// the greatest variant wins.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Fault {
    Damaged,
    /// The server did not recognize the start of a file: it is damaged, or another kind of server wrote it.
    UnknownHeader,
    UnreadableFormat,
    MissingModule,
}

/// What one log line means to the agent.
#[derive(Debug, Eq, PartialEq)]
pub(super) enum Finding {
    Incident(Kind, String),
    /// A fork received SIGKILL.
    ForkKilled,
}

const FAULTS: &[(&str, Fault)] = &[
    ("The RDB file contains", Fault::MissingModule),
    ("RDB load key metadata failed", Fault::MissingModule),
    ("Can't handle RDB format version", Fault::UnreadableFormat),
    ("Can't handle foreign type", Fault::UnreadableFormat),
    ("with foreign version", Fault::UnreadableFormat),
    ("Unknown type or opcode", Fault::UnreadableFormat),
    ("Unknown command '", Fault::UnreadableFormat),
    ("error: unknown command '", Fault::UnreadableFormat),
    ("Failed loading library", Fault::UnreadableFormat),
    ("Wrong signature trying to load", Fault::UnknownHeader),
    ("Bad file format reading the append", Fault::UnknownHeader),
    ("Unexpected end of file reading the append", Fault::Damaged),
    ("the truncated file is not the last file", Fault::Damaged),
    ("Invalid AOF manifest file format", Fault::Damaged),
    ("Found an empty AOF manifest", Fault::Damaged),
    ("manifest file contains too long line", Fault::Damaged),
    ("length. stat: No such file", Fault::Damaged),
    ("Internal error in RDB reading", Fault::Damaged),
    // A run of zeroes reads as many keys with an empty name.
    ("RDB has duplicated key", Fault::Damaged),
];

const DISK_FULL: &[&str] = &[
    "No space left on device",
    "Disk quota exceeded",
    "synchronization: short write",
    "Short write while writing to the AOF",
];

/// What marks a message about a snapshot or the AOF.
const WRITES: &[&str] = &[
    "saving",
    "save in background",
    "temp DB file",
    "AOF",
    "append only",
    "append-only",
];

/// The other errors of such a write, as glibc and musl word them. A detail quotes this list, and never the log.
const WRITE_ERRORS: &[&str] = &[
    "Permission denied",
    "Operation not permitted",
    "Read-only file system",
    "Input/output error",
    "I/O error",
    "Stale file handle",
    "Structure needs cleaning",
    "Is a directory",
    "File too large",
    "Too many open files",
    "No file descriptors available",
    "Cannot allocate memory",
    "Out of memory",
    "Resource temporarily unavailable",
];

pub(super) const REJECTED_LOGIN: &str = "the master rejected the replica's password";

/// The messages with which a replica abandons a sync, by cause.
const SYNC_FAILURES: &[(&str, &[&str])] = &[
    (
        "the connection to the master broke during a full sync",
        &[
            "I/O error trying to sync with",
            "I/O error reading bulk count",
            "Main channel error while reading",
        ],
    ),
    (
        "the full sync stalled for longer than repl-timeout",
        &["Timeout receiving bulk data"],
    ),
    (
        "the master could not start a full sync",
        &["aborted replication with an error"],
    ),
    (REJECTED_LOGIN, &["Unable to AUTH to"]),
    (
        "the replica could not write the master's RDB file to its data directory",
        &["<-> REPLICA synchronization: "],
    ),
];

#[derive(Debug, Default)]
pub(super) struct Diagnosis {
    /// Why the current load failed.
    pub(super) fault: Option<Fault>,
    /// Whether the current load got past an RDB header.
    has_read_header: bool,
}

impl Diagnosis {
    pub(super) fn read(&mut self, line: &str) -> Option<Finding> {
        let has_any = |patterns: &[&str]| patterns.iter().any(|it| line.contains(it));
        let incident = |kind, detail: &str| Some(Finding::Incident(kind, detail.to_owned()));
        self.follow_load(line);
        if line.contains("terminated by signal 9") {
            Some(Finding::ForkKilled)
        } else if line.contains("for overcoming of output buffer limits") {
            match overrun(line) {
                Some(detail) => incident(Kind::OutputBufferOverrun, &detail),
                None => incident(
                    Kind::ClientDisconnected,
                    "a client exceeded its output buffer limit",
                ),
            }
        } else if line.contains("Evicting client") {
            incident(
                Kind::ClientDisconnected,
                "a client was evicted because of maxmemory-clients",
            )
        } else if has_any(DISK_FULL) {
            incident(
                Kind::DiskFull,
                "a write to the data directory failed for lack of space",
            )
        } else if let Some(error) = write_error(line) {
            incident(
                Kind::WriteFailed,
                &format!("a snapshot or AOF write failed with \"{error}\""),
            )
        } else if line.contains("-ERR max number of clients") {
            incident(
                Kind::MasterAtMaxClients,
                "the master has reached maxclients and refused this replica",
            )
        } else if line.contains("synchronization DB from") {
            match self.fault.take() {
                None | Some(Fault::Damaged) => incident(
                    Kind::SyncFailed,
                    "the RDB data from the master was incomplete or damaged",
                ),
                Some(_) => incident(
                    Kind::UnreadableFormat,
                    "this server cannot read the master's RDB format",
                ),
            }
        } else {
            let (detail, _) = SYNC_FAILURES.iter().find(|(_, it)| has_any(it))?;
            incident(Kind::SyncFailed, detail)
        }
    }

    fn follow_load(&mut self, line: &str) {
        if line.contains("REPLICA sync started") || line.contains("Ready to accept connections") {
            *self = Self::default();
        }
        self.has_read_header |= line.contains("Loading RDB produced by");
        let found = match FAULTS.iter().find(|(pattern, _)| line.contains(pattern)) {
            Some((_, Fault::UnknownHeader)) if self.has_read_header => Some(Fault::Damaged),
            found => found.map(|(_, fault)| *fault),
        };
        self.fault = self.fault.max(found);
    }
}

/// The error with which a snapshot or a write to the AOF failed.
fn write_error(line: &str) -> Option<&'static str> {
    let (what, error) = line.rsplit_once(": ")?;
    let is_write = WRITES.iter().any(|it| what.contains(it)) && !what.contains("reading");
    WRITE_ERRORS
        .iter()
        .copied()
        .find(|it| is_write && error.starts_with(it))
}

/// Describes an output buffer overrun, if the client is a replica.
fn overrun(line: &str) -> Option<String> {
    let field = |name: &str| line.split(' ').find_map(|word| word.strip_prefix(name));
    field("flags=").filter(|flags| flags.contains('S'))?;
    let address = field("addr=").and_then(|it| it.parse::<SocketAddr>().ok());
    let replica = address.map_or_else(
        || "a replica".to_owned(),
        |it| format!("replica {}", it.ip()),
    );
    Some(format!("{replica} exceeded its output buffer limit"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_counts_once_under_its_most_specific_kind() {
        let failed = "Failed trying to load the PRIMARY synchronization DB from disk";
        let write = "writing to the DB dump file needed for MASTER <-> REPLICA synchronization";
        let overrun = "closed for overcoming of output buffer limits.";
        for (log, expected) in [
            (
                format!("Can't handle RDB format version 14\n{failed}\n{failed}"),
                &[Kind::UnreadableFormat, Kind::SyncFailed][..],
            ),
            (
                format!("Wrong signature trying to load DB\n{failed}"),
                &[Kind::UnreadableFormat],
            ),
            (
                format!("{write}: No space left on device"),
                &[Kind::DiskFull],
            ),
            (format!("{write}: short write"), &[Kind::DiskFull]),
            (format!("{write}: Input/output error"), &[Kind::SyncFailed]),
            (
                format!("addr=[fd00::2]:5 name= flags=S {overrun}"),
                &[Kind::OutputBufferOverrun],
            ),
            (
                format!("addr=10.0.0.2:5 name=flags=S flags=P {overrun}"),
                &[Kind::ClientDisconnected],
            ),
            (
                "Evicting client: id=7 addr=10.0.0.2:5".to_owned(),
                &[Kind::ClientDisconnected],
            ),
            (
                "Error condition on socket for SYNC: Connection refused".to_owned(),
                &[],
            ),
        ] {
            let mut diagnosis = Diagnosis::default();
            let kinds = log.lines().filter_map(|line| match diagnosis.read(line)? {
                Finding::Incident(kind, _) => Some(kind),
                Finding::ForkKilled => None,
            });
            assert_eq!(kinds.collect::<Vec<_>>(), expected, "{log}");
        }
    }

    #[test]
    fn only_a_known_sign_of_corruption_is_damage() {
        for (log, fault) in [
            (
                "Internal error in RDB reading offset 9",
                Some(Fault::Damaged),
            ),
            (
                "The RDB file contains module data\nInternal error in RDB reading",
                Some(Fault::MissingModule),
            ),
            (
                "Bad file format reading the append only file",
                Some(Fault::UnknownHeader),
            ),
            (
                "Loading RDB produced by\nBad file format reading the append only file",
                Some(Fault::Damaged),
            ),
            ("RDB has duplicated key '' in DB 0", Some(Fault::Damaged)),
            ("Permission denied\nFatal error loading the DB", None),
            (
                "Internal error in RDB reading\nReady to accept connections",
                None,
            ),
        ] {
            let mut diagnosis = Diagnosis::default();
            for line in log.lines() {
                diagnosis.read(line);
            }
            assert_eq!(diagnosis.fault, fault, "{log}");
        }
    }

    #[test]
    fn a_failed_write_is_reported_with_its_error() {
        for (what, error, is_write) in [
            (
                "Failed opening the temp RDB file temp-9.rdb (in server root dir /data) for saving",
                "Permission denied",
                true,
            ),
            (
                "Error writing to the AOF file",
                "Read-only file system",
                true,
            ),
            (
                "Can't save in background: fork",
                "Cannot allocate memory",
                true,
            ),
            (
                "Unrecoverable error reading the append only file a.aof",
                "I/O error",
                false,
            ),
            (
                "Accepting client connection: accept",
                "Too many open files",
                false,
            ),
        ] {
            let detail = format!("a snapshot or AOF write failed with \"{error}\"");
            let expected = is_write.then_some(Finding::Incident(Kind::WriteFailed, detail));
            assert_eq!(
                Diagnosis::default().read(&format!("{what}: {error}\n")),
                expected
            );
        }
    }
}
