//! Finds the files of a server's AOF, reports when they were written, and syncs them.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::snapshot::begun;

/// The AOF's directory, its manifest, and the temporary file that is not part of it yet.
pub(crate) const LOG: &str = "appendonlydir";
pub(crate) const LIST: &str = "appendonly.aof.manifest";
pub(crate) const UNFINISHED: &str = "temp-appendonly.aof.incr";
/// The suffix of the AOF's base file, which has the RDB format.
const BASE: &str = ".base.rdb";
/// The single AOF file of servers before 7.0.
pub(crate) const OLDER_LOG: &str = "appendonly.aof";

/// A file's modification time, or `None` if it is missing or empty.
pub(crate) fn written(path: &Path) -> io::Result<Option<SystemTime>> {
    let found = match fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        found => found?,
    };
    Ok((found.len() > 0).then_some(found.modified()?))
}

/// When the AOF in a directory was last written, if there is a complete one.
pub(crate) fn last_written(folder: &Path) -> io::Result<Option<SystemTime>> {
    Ok(parts(folder)?.into_iter().map(|(_, time)| time).max())
}

/// The time up to which the AOF has the server's writes. A base file has only those from before its rewrite began.
pub(crate) fn last_logged(folder: &Path) -> io::Result<Option<SystemTime>> {
    let reach = |(part, time): (PathBuf, SystemTime)| {
        let is_base = part.to_string_lossy().ends_with(BASE);
        let begun = is_base.then(|| begun(&part)).flatten();
        begun.map_or(time, |second| UNIX_EPOCH + Duration::from_secs(second))
    };
    Ok(parts(folder)?.into_iter().map(reach).max())
}

/// Syncs the AOF's files. A file that disappears meanwhile has been replaced by a rewrite.
pub(super) fn sync(folder: &Path) -> io::Result<()> {
    for (part, _) in parts(folder)? {
        match File::open(part) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            part => part?.sync_data()?,
        }
    }
    Ok(())
}

/// The AOF's non-empty files, with their modification times.
fn parts(folder: &Path) -> io::Result<Vec<(PathBuf, SystemTime)>> {
    let log = folder.join(LOG);
    let paths = if written(&log.join(LIST))?.is_some() {
        let paths = fs::read_dir(log)?.map(|part| Ok(part?.path()));
        paths.collect::<io::Result<_>>()?
    } else {
        vec![folder.join(OLDER_LOG)]
    };
    let mut parts = Vec::new();
    for path in paths {
        if !path.ends_with(LIST) && !path.ends_with(UNFINISHED) {
            parts.extend(written(&path)?.map(|time| (path, time)));
        }
    }
    Ok(parts)
}
