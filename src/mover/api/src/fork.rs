//! A fork is a separate folder for the backups of a Pipeline whose data has diverged from the data in its store.
//!
//! It keeps those backups from mixing with or expiring the store's own. The archiver reports a fork as its failure, and a
//! backup as its prune failure. [`Cause`] cannot gain a variant, so the operator recognises both by their text.

use crate::{Cause, Failure, Owner};

const DISPLACED: &str = "Another Pipeline of this name has taken the store over";
const OUTDATED: &str = "The store may have newer data than this Pipeline found on its volumes";

/// The fork's path below the prefix. For a sharded Pipeline, that is the common prefix.
#[must_use]
pub fn folder(uid: &str) -> String {
    format!("forks/{uid}")
}

/// The report of the Pipeline `uid`, whose store now belongs to `owner`. Its message includes the remedy.
#[must_use]
pub fn displaced(uid: &str, owner: &Owner) -> Failure {
    let folder = folder(uid);
    let message = format!(
        "{DISPLACED} (UID {}), so backups go to the folder {folder}, and a recovery would restore the other Pipeline's data. \
         To keep this Pipeline, append /{folder} to the store's url or path. Otherwise delete it",
        owner.uid
    );
    Failure::new(Cause::StoreOwnedByOther, message)
}

/// The report of the Pipeline `uid`, which began with outdated volumes. Its message includes the remedy.
#[must_use]
pub fn outdated(uid: &str) -> Failure {
    let folder = folder(uid);
    let message = format!(
        "{OUTDATED}, so backups go to the folder {folder}. To restore the store's data, delete the Pipeline and its PVCs, \
         and create it again with restoreWhenEmpty. To keep the current data, append /{folder} to the store's url or path"
    );
    Failure::new(Cause::StoreOwnedByOther, message)
}

/// Whether a message comes from [`displaced`] or [`outdated`].
#[must_use]
pub fn is_reported(message: &str) -> bool {
    is_displaced(message) || is_outdated(message)
}

/// Whether a message comes from [`displaced`].
#[must_use]
pub fn is_displaced(message: &str) -> bool {
    message.starts_with(DISPLACED)
}

/// Whether a message comes from [`outdated`].
#[must_use]
pub fn is_outdated(message: &str) -> bool {
    message.starts_with(OUTDATED)
}
