//! Volumes, snapshots and resynchronisation.

mod recreated;
mod replication;
pub(crate) mod snapshots;
mod volumes;
