//! When the files of a server's log of all writes were written to.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::SystemTime;

/// The log: a folder with a list of what belongs to it, and a part that does not yet.
pub(crate) const LOG: &str = "appendonlydir";
const LIST: &str = "appendonly.aof.manifest";
pub(crate) const UNFINISHED: &str = "temp-appendonly.aof.incr";
/// The log of servers before 7.0.
const OLDER_LOG: &str = "appendonly.aof";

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
    let log = folder.join(LOG);
    if written(&log.join(LIST))?.is_none() {
        return written(&folder.join(OLDER_LOG));
    }
    let mut last = None;
    for part in fs::read_dir(log)? {
        let part = part?;
        let name = part.file_name();
        if name != LIST && name != UNFINISHED {
            last = last.max(written(&part.path())?);
        }
    }
    Ok(last)
}
