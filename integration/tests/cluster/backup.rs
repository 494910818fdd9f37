//! Backups, the archive and restores.

pub(crate) mod restore;
