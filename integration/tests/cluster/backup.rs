//! Backups, the archive and restores.

mod recovery;
pub(crate) mod restore;
