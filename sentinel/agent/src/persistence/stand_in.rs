//! Presents the RDB file as an AOF, to a server that a script starts.
//!
//! The agent cannot pass `--appendonly no` through a script. With `appendonly yes`, the server would ignore the RDB file, start empty
//! or with an older AOF, and overwrite it. The base of an AOF has the format of an RDB file, so a link lets it load the same data
//! either way.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

use tracing::{info, warn};

use super::files::{optional, set_aside};
use crate::lineage::log::{LIST, LOG, OLDER_LOG};
use crate::lineage::snapshot::SNAPSHOT;

const BASE: &str = "snapshot.base.rdb";

/// A server that uses the AOF adds a line to this.
fn manifest() -> String {
    format!("file {BASE} seq 1 type b\n")
}

/// Replaces any AOF in a folder in which no server runs.
///
/// A full disk is no error. A server without an AOF then still serves its data, and one with an AOF cannot create its own either.
pub(crate) fn create(folder: &Path) -> io::Result<()> {
    match write(folder) {
        Err(error)
            if [ErrorKind::StorageFull, ErrorKind::QuotaExceeded].contains(&error.kind()) =>
        {
            warn!(%error, "cannot offer the RDB file as an AOF");
            Ok(())
        }
        result => result,
    }
}

fn write(folder: &Path) -> io::Result<()> {
    set_aside(folder, OLDER_LOG)?;
    let (log, snapshot) = (folder.join(LOG), folder.join(SNAPSHOT));
    if log.join(LIST).try_exists()? {
        set_aside(folder, LOG)?;
    }
    fs::create_dir_all(&log)?;
    let base = log.join(BASE);
    optional(fs::remove_file(&base))?;
    // Some network file systems have no hard links.
    if fs::hard_link(&snapshot, &base).is_err() {
        if let Err(error) = fs::copy(&snapshot, &base) {
            // This frees enough space for an empty AOF, so the start has to fail.
            optional(fs::remove_file(&base))?;
            return Err(io::Error::other(error));
        }
        File::open(&base)?.sync_all()?;
    }
    // The AOF exists only once it has a manifest.
    let draft = log.join(LIST).with_extension("draft");
    let mut file = File::create(&draft)?;
    file.write_all(manifest().as_bytes())?;
    file.sync_all()?;
    fs::rename(draft, log.join(LIST))?;
    info!("offering the RDB file as an AOF too, because a script starts the server");
    File::open(log)?.sync_all()
}

/// Removes the stand-in AOF unless a server has appended to it. It would keep the space and the keys of an old snapshot.
pub(crate) fn remove_unused(folder: &Path) -> io::Result<()> {
    let log = folder.join(LOG);
    if fs::read_to_string(log.join(LIST)).is_ok_and(|text| text == manifest()) {
        fs::remove_file(log.join(LIST))?;
        fs::remove_dir_all(log)?;
    }
    Ok(())
}
