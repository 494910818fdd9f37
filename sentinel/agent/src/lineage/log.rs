//! The files of a server's log of all writes: when they were written to, and that the disk has them.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::snapshot::begun;

/// The log: a folder with a list of what belongs to it, and a part that does not yet.
pub(crate) const LOG: &str = "appendonlydir";
pub(crate) const LIST: &str = "appendonly.aof.manifest";
pub(crate) const UNFINISHED: &str = "temp-appendonly.aof.incr";
/// How the name of its first part ends, which has the form of a snapshot.
const BASE: &str = ".base.rdb";
/// The log of servers before 7.0.
pub(crate) const OLDER_LOG: &str = "appendonly.aof";

/// When a file was written last; nothing if it is not there, or empty.
pub(crate) fn written(path: &Path) -> io::Result<Option<SystemTime>> {
    let found = match fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        found => found?,
    };
    Ok((found.len() > 0).then_some(found.modified()?))
}

/// When the log in a folder was written last, if there is a whole one.
pub(crate) fn last_written(folder: &Path) -> io::Result<Option<SystemTime>> {
    Ok(parts(folder)?.into_iter().map(|(_, time)| time).max())
}

/// Up to when it has its server's writes. A base that was written anew has those from before that began, however long it took.
pub(crate) fn last_logged(folder: &Path) -> io::Result<Option<SystemTime>> {
    let reach = |(part, time): (PathBuf, SystemTime)| {
        let is_base = part.to_string_lossy().ends_with(BASE);
        let begun = is_base.then(|| begun(&part)).flatten();
        begun.map_or(time, |second| UNIX_EPOCH + Duration::from_secs(second))
    };
    Ok(parts(folder)?.into_iter().map(reach).max())
}

/// Waits until the disk has all that was written to it so far. A part that goes meanwhile was replaced by one that is there.
pub(super) fn sync(folder: &Path) -> io::Result<()> {
    for (part, _) in parts(folder)? {
        match File::open(part) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            part => part?.sync_data()?,
        }
    }
    Ok(())
}

/// The files of the log that are not empty, and when each was written last.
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
