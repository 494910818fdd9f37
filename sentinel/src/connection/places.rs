//! Raises the open file limit, and reduces `maxclients` to fit it, so that clients cannot use up the descriptors that links need.
//!
//! That need is estimated once, at startup. No descriptors are reserved for masters that are added later.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::warn;

/// File descriptors for the state file, log, listeners and scripts.
const RESERVED_FILES: usize = 64;
/// File descriptors per master: two links to it and to each replica, and one to each other sentinel.
const FILES_PER_MASTER: usize = 16;
/// The lowest limit to request, which is Linux's default `fs.nr_open`. Masters may be added later, and probes need descriptors too.
const FILES_WANTED: usize = 1024 * 1024;

/// The number of clients that the open file limit allows, at most `wanted`.
///
/// Raises the limit first. Clients get the descriptors that remain after reserving those for the links of `masters`, but at least
/// one.
pub(crate) fn places(wanted: usize, masters: usize) -> usize {
    let reserved = RESERVED_FILES.saturating_add(masters.saturating_mul(FILES_PER_MASTER));
    let needed = wanted.saturating_add(reserved).max(FILES_WANTED);
    let files = allow_files(u64::try_from(needed).unwrap_or(u64::MAX));
    let most = usize::try_from(files)
        .unwrap_or(usize::MAX)
        .saturating_sub(reserved)
        .max(1);
    if most < wanted {
        warn!(
            wanted,
            most, files, reserved, "reduced maxclients to fit the open file limit"
        );
    }
    wanted.min(most)
}

/// Raises the open file limit towards `needed`, and returns the resulting limit.
fn allow_files(needed: u64) -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let current = limit.current.unwrap_or(u64::MAX);
    if current >= needed {
        return current;
    }
    let raised = needed.min(limit.maximum.unwrap_or(u64::MAX));
    let wanted = Rlimit {
        current: Some(raised),
        maximum: limit.maximum,
    };
    match setrlimit(Resource::Nofile, wanted) {
        Ok(()) => raised,
        Err(error) => {
            warn!(%error, "could not raise the limit of open files");
            current
        }
    }
}
