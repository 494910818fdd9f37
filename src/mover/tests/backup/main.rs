//! Backups, the archive and restores, with real servers on loopback.
//!
//! The tests use the `redis-server` on `PATH`. `cargo testbed mover` runs them with other servers, and adds the S3 tests.

#![cfg(test)]

mod access;
mod archive;
mod backup;
mod bed;
mod benchmark;
mod bucket;
mod fork;
mod holds;
mod layout;
mod lifecycle;
mod released;
mod remedies;
mod restore;
mod session;
mod sharded;
mod translation;
