//! Moves outdated data files to a subdirectory that the server does not read, and records a snapshot that must be kept.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::SystemTime;

use tracing::info;

use crate::lineage::log::{LOG, OLDER_LOG, written};
use crate::lineage::snapshot::{SNAPSHOT, begun};

/// The subdirectory that holds the latest outdated file of each name.
const ASIDE: &str = "outdated";
/// Identifies the snapshot that a client requested while persistence was off.
const REQUEST: &str = "requested";

/// The data files other than that snapshot, and when each was modified.
pub(super) fn unrequested(folder: &Path) -> io::Result<Vec<(&'static str, SystemTime)>> {
    let request = optional(fs::read_to_string(folder.join(REQUEST)))?;
    let is_requested = request.is_some() && request == identify_snapshot(folder);
    let mut files = Vec::new();
    // The RDB file goes first: it may be much older than the AOF, and must not be left alone by a crash.
    for name in [SNAPSHOT, OLDER_LOG, LOG] {
        if !(name == SNAPSHOT && is_requested) {
            files.extend(written(&folder.join(name))?.map(|time| (name, time)));
        }
    }
    Ok(files)
}

/// Moves a file or directory to [`ASIDE`], if it exists.
pub(super) fn set_aside(folder: &Path, name: &str) -> io::Result<()> {
    let (path, aside) = (folder.join(name), folder.join(ASIDE));
    if !path.try_exists()? {
        return Ok(());
    }
    fs::create_dir_all(&aside)?;
    let target = aside.join(name);
    if target.is_dir() {
        fs::remove_dir_all(&target)?;
    }
    fs::rename(path, target)?;
    info!(name, "moved outdated data to the subdirectory {ASIDE}");
    File::open(folder)?.sync_all()
}

pub(super) fn record_request(folder: &Path) -> io::Result<()> {
    identify_snapshot(folder).map_or(Ok(()), |text| fs::write(folder.join(REQUEST), text))
}

pub(super) fn forget_request(folder: &Path) -> io::Result<()> {
    optional(fs::remove_file(folder.join(REQUEST))).map(drop)
}

/// The snapshot's own time and its size, which a copy of the volume preserves.
fn identify_snapshot(folder: &Path) -> Option<String> {
    let snapshot = folder.join(SNAPSHOT);
    let size = snapshot.metadata().ok()?.len();
    Some(format!("{} {size}", begun(&snapshot)?))
}

pub(super) fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
