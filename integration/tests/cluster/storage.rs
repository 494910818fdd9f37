//! Volumes, snapshots and resynchronisation.

mod replication;
mod snapshots;
mod volumes;
