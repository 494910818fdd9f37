//! Removes the temporary files that a server leaves when it is killed during a snapshot, an AOF rewrite or a full sync.
//!
//! No server ever reads or removes such a file. Each can be as large as the data set, so a few of them fill the volume.

use std::fs;
use std::io;
use std::path::Path;

use tracing::info;

/// Removes the temporary files from a directory in which no server runs.
///
/// # Errors
///
/// The directory cannot be read, or a file cannot be removed.
pub(super) fn remove(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if let Some(name) = entry.file_name().to_str().filter(|name| is_leftover(name)) {
            fs::remove_file(entry.path())?;
            info!(name, "removed a stale temporary file");
        }
    }
    Ok(())
}

/// The names contain the process ID, and for a full sync also the time.
fn is_leftover(name: &str) -> bool {
    let forms = [
        ("temp-", ".rdb"),
        ("temp-rewriteaof-", ".aof"),
        ("temp-rewriteaof-bg-", ".aof"),
    ];
    forms.into_iter().any(|(begin, end)| {
        let numbers = name
            .strip_prefix(begin)
            .and_then(|rest| rest.strip_suffix(end));
        numbers.is_some_and(|numbers| {
            numbers
                .split('.')
                .all(|number| number.parse::<u64>().is_ok())
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_servers_name_so_is_a_leftover() {
        for name in [
            "temp-17.rdb",
            "temp-1798356600.17.rdb",
            "temp-rewriteaof-17.aof",
            "temp-rewriteaof-bg-17.aof",
        ] {
            assert!(is_leftover(name), "{name}");
        }
        for name in [
            "dump.rdb",
            "temp-backup.rdb",
            "temp-.rdb",
            "temp-17.rdb.old",
            "temp-appendonly.aof.incr",
        ] {
            assert!(!is_leftover(name), "{name}");
        }
    }
}
