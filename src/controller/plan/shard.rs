//! Everything that the planner decides differently for a shard. Pure.
//!
//! Each function here is neutral for a Pipeline without `spec.shard`.
//!
//! | Module | Decides |
//! |---|---|
//! | `bootstrap` | How a selected server is promoted, and where servers replicate from during a restore |
//! | `gate` | What else must hold before a pod is removed |
//! | `join` | The Dukes' slots, and which nodes servers meet and forget |
//! | `start` | When a starting shard enters its Services |
//! | `status` | `status.shard`, and the conditions that depend on the cluster |
//!
//! A shard at rest reads the other shards' Pipelines from the cache, and connects to none of their servers.

pub(crate) use self::join::survey;
pub(super) use self::{
    bootstrap::{adapt, placeholder, restarts},
    gate::{hold_updates, may_disrupt, no_open_step},
    join::{pause, remember, slot_steps, steps},
    start::{is_starting, label},
    status::show,
};
use super::situation::Situation;
use crate::api::Verdict;

mod bootstrap;
mod gate;
mod join;
mod start;
mod status;
mod topology;

/// What keeps a shard from being ready although its group is healthy, most important first.
pub(super) fn findings(now: &Situation<'_>) -> Vec<Verdict> {
    let mut all = status::findings(now);
    all.extend(start::finding(now));
    all
}
