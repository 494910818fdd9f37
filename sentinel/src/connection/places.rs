//! How many clients the limit of open files leaves room for.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::warn;

/// Files Duke needs besides those of its clients and of its masters: state, log, listeners, scripts.
const RESERVED_FILES: usize = 64;
/// Files for each master: two links to it and to every replica, one to every other sentinel.
const FILES_PER_MASTER: usize = 16;
/// What is asked for at least, as far as it is allowed: masters may be added later, and probes need files, too. Linux: `fs.nr_open`.
const FILES_WANTED: usize = 1024 * 1024;

/// How many clients there may be, given how many files the system lets us open.
///
/// Asks it for more than `wanted` clients and the links of `masters` need. Clients get what is left
/// beside the links, so that they can never take these from Duke; one at least.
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

/// Raises the limit of open files to `needed` if it is lower; says what it is then.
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
