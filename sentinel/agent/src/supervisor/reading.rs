//! Selects whether a starting server loads its AOF or its RDB file, by which has the newer data.
//!
//! A server loads only the file that `appendonly` selects, however old that is: an AOF that was disabled a year ago, or none at
//! all, instead of a snapshot from a minute ago. It then overwrites the other file with what it loaded. The agent therefore sets
//! `appendonly` from the files that exist, and the operator later applies the spec's value to the running server. It cannot do so
//! if the command sets `--appendonly` itself. A server that a script starts takes no options, and gets the RDB file
//! [as an AOF](crate::persistence::stand_in) instead.
//!
//! | Files | The server loads |
//! |---|---|
//! | Only an RDB file | The RDB file |
//! | Only an AOF that is in use, or was within the last hour (a snapshot follows within minutes) | The AOF |
//! | An AOF with writes after the second in which the snapshot began | The AOF |
//! | An older AOF that the last server used, unless it was being rewritten after a full sync | The AOF |
//! | Any other AOF and an RDB file | The RDB file |
//! | None, or only an old AOF | What its configuration selects |

use std::io;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use tokio::task::spawn_blocking;

use super::Supervisor;
use crate::lineage::Lineage;
use crate::lineage::log::{LIST, LOG, UNFINISHED, last_logged, written};
use crate::lineage::snapshot::{SNAPSHOT, begun};

/// How many seconds after its last write a disabled AOF is still loaded if it is the only file. Later, persistence counts as
/// deliberately off.
const RECENT: u64 = 3600;

impl Supervisor {
    /// Whether the server's configuration enables the AOF. `None` if the agent cannot read it.
    pub(crate) fn is_aof_configured(&self) -> Option<bool> {
        let value = self.directive("appendonly").ok()?;
        Some(value.is_some_and(|it| it.eq_ignore_ascii_case("yes")))
    }

    /// Whether a start with the current files loads the AOF rather than the RDB file.
    pub(crate) async fn loads_aof(&self) -> bool {
        let folder = self.data.clone();
        let newest = spawn_blocking(move || appendonly(&folder?, SystemTime::now()).ok()?);
        let newest = newest.await.ok().flatten().map(|it| it == "yes");
        let configured = self.is_aof_configured();
        let loads = if self.selects_files() {
            newest.or(configured)
        } else {
            configured.or(newest)
        };
        loads == Some(true)
    }
}

/// The `appendonly` value with which a server loads the newest data, or `None` if its configuration should decide.
///
/// # Errors
///
/// A file exists but cannot be inspected. The server will report that itself.
pub(super) fn appendonly(folder: &Path, now: SystemTime) -> io::Result<Option<&'static str>> {
    let snapshot = written(&folder.join(SNAPSHOT))?.map(seconds);
    let kept = Lineage::read(folder).map(|noted| noted.keeps_log);
    // Without `aof-use-rdb-preamble`, the AOF of an empty server consists only of its manifest.
    let empty = written(&folder.join(LOG).join(LIST))?.filter(|_| kept == Some(true));
    let log = last_logged(folder)?.or(empty).map(seconds);
    let (Some(snapshot), Some(log)) = (snapshot, log) else {
        return Ok(match (snapshot, log) {
            (Some(_), None) => Some("no"),
            (None, Some(log)) if kept == Some(true) || seconds(now) < log + RECENT => Some("yes"),
            _ => None,
        });
    };
    let begun = begun(&folder.join(SNAPSHOT)).unwrap_or(snapshot);
    if log > begun {
        return Ok(Some("yes"));
    }
    let unfinished = written(&folder.join(LOG).join(UNFINISHED))?;
    let is_written_anew = unfinished.is_some_and(|unfinished| seconds(unfinished) > log);
    let reads_log = kept == Some(true) && !is_written_anew;
    Ok(Some(if reads_log { "yes" } else { "no" }))
}

fn seconds(time: SystemTime) -> u64 {
    let since = time.duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_secs())
}

#[cfg(test)]
mod tests {
    use std::env;
    use std::fs::{self, File};
    use std::time::Duration;

    use super::*;
    use crate::lineage::snapshot::TIME;

    /// Writes a file as it was at this second.
    fn put(folder: &Path, name: &str, text: &[u8], second: u64) {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        let file = File::options().write(true).open(path).unwrap();
        let time = UNIX_EPOCH + Duration::from_secs(second);
        file.set_modified(time).unwrap();
    }

    /// The beginning of a snapshot that was begun at this second.
    fn head(second: u32) -> Vec<u8> {
        [b"REDIS0010\xfa", TIME, &second.to_le_bytes(), b"\xfa"].concat()
    }

    #[test]
    fn a_server_reads_what_is_newest() {
        let folder = env::temp_dir().join(format!("duke-agent-reading-{}", std::process::id()));
        // The snapshot was begun at 100, and written until 103.
        let head = head(100);
        for (snapshot, log, unfinished, note, expected) in [
            (false, None, None, "", None),
            (true, None, None, "", Some("no")),
            (true, None, Some(105), "master log a", Some("no")),
            (false, Some(90), None, "master log a", Some("yes")),
            (false, Some(1_000), None, "master snapshots a", Some("yes")),
            (false, Some(90), None, "master snapshots a", None),
            (true, Some(102), None, "", Some("yes")),
            (true, Some(102), None, "master snapshots a", Some("yes")),
            (true, Some(90), None, "master log a", Some("yes")),
            (true, Some(90), None, "master snapshots a", Some("no")),
            (true, Some(90), None, "", Some("no")),
            (true, Some(100), None, "", Some("no")),
            (true, Some(100), None, "master log a", Some("yes")),
            (true, Some(100), Some(105), "replica log a", Some("no")),
            (true, Some(90), Some(105), "replica log a", Some("no")),
            (true, Some(90), Some(80), "replica log a", Some("yes")),
        ] {
            fs::create_dir_all(&folder).unwrap();
            if snapshot {
                put(&folder, SNAPSHOT, &head, 103);
            }
            if let Some(second) = log {
                put(
                    &folder,
                    "appendonlydir/appendonly.aof.1.incr.aof",
                    b"SET",
                    second,
                );
                put(&folder, "appendonlydir/appendonly.aof.manifest", b"file", 1);
            }
            if let Some(second) = unfinished {
                put(
                    &folder,
                    "appendonlydir/temp-appendonly.aof.incr",
                    b"SET",
                    second,
                );
            }
            put(&folder, "lineage", note.as_bytes(), 1);
            let found = appendonly(&folder, UNIX_EPOCH + Duration::from_secs(4_000)).unwrap();
            let row = (snapshot, log, unfinished, note);
            assert_eq!(found, expected, "{row:?}");
            fs::remove_dir_all(&folder).unwrap();
        }
    }

    /// The replica was writing its log anew when its master began the copy, and finished that while the copy was on its way.
    #[test]
    fn a_copy_is_newer_than_a_log_that_was_only_finished_after_it_was_begun() {
        let folder = env::temp_dir().join(format!("duke-agent-copied-{}", std::process::id()));
        put(&folder, SNAPSHOT, &head(100), 103);
        put(
            &folder,
            "appendonlydir/appendonly.aof.manifest",
            b"file",
            102,
        );
        put(
            &folder,
            "appendonlydir/appendonly.aof.2.incr.aof",
            b"SET",
            97,
        );
        put(&folder, "lineage", b"replica snapshots a", 101);
        for (begun, expected) in [(95, "no"), (101, "yes")] {
            put(
                &folder,
                "appendonlydir/appendonly.aof.2.base.rdb",
                &head(begun),
                102,
            );
            assert_eq!(appendonly(&folder, UNIX_EPOCH).unwrap(), Some(expected));
        }
        fs::remove_dir_all(&folder).unwrap();
    }

    #[test]
    fn an_empty_log_that_is_kept_goes_before_an_older_snapshot() {
        let folder = env::temp_dir().join(format!("duke-agent-emptied-{}", std::process::id()));
        put(&folder, SNAPSHOT, &head(100), 103);
        put(&folder, "appendonlydir/appendonly.aof.2.base.aof", b"", 200);
        put(
            &folder,
            "appendonlydir/appendonly.aof.manifest",
            b"file",
            200,
        );
        put(&folder, "lineage", b"master log a", 1);
        assert_eq!(appendonly(&folder, UNIX_EPOCH).unwrap(), Some("yes"));
        fs::remove_dir_all(&folder).unwrap();
    }

    #[test]
    fn what_cannot_be_looked_at_is_left_to_the_server() {
        let folder = env::temp_dir().join(format!("duke-agent-unread-{}", std::process::id()));
        put(&folder, SNAPSHOT, b"REDIS0010", 1);
        // Where a folder should be.
        put(&folder, LOG, b"", 1);
        assert!(appendonly(&folder, UNIX_EPOCH).is_err());
        fs::remove_dir_all(&folder).unwrap();
    }
}
