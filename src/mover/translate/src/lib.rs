//! Translates the RDB files and replication streams of Redis 7.4 and later for Valkey 9. Does no I/O.
//!
//! Data is either translated to an exact equivalent or refused with an [`Error`] that names its key. After an error, the
//! output ends at most with an unfinished file or command, which no server applies, and the translator must be dropped.
//!
//! Input can be split anywhere. No more than [`HELD_BYTES_MAX`] of it is held back.
//!
//! The rest of the mover also parses both formats with this crate, through [`resp`], [`other_database`] and a walk over all keys.

mod commands;
mod encoding;
mod entries;
mod error;
mod layout;
mod library;
mod listpack;
pub mod resp;
mod rules;
mod snapshot;
#[cfg(test)]
mod tests;
pub mod walk;

pub use self::{
    commands::Commands, error::Error, listpack::Valkey, snapshot::Snapshot, walk::other_database,
};

/// The largest command or listpack that can be rewritten. Data that needs no change can be of any size.
pub const HELD_BYTES_MAX: usize = 8 << 20;
