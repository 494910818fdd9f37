//! How a shard gets a master and stays in its cluster. Pure.
//!
//! Each function here is neutral for a Pipeline without `spec.shard`. A shard at rest reads the other shards' Pipelines from the
//! cache, and connects to none of their servers.

pub(crate) mod bootstrap;
pub(crate) mod join;
pub(crate) mod start;
