//! The benchmarks. [`figures`] measures what `docs/measurements.md` shows, and [`fleet`] an operator with thousands of Pipelines.

mod application;
pub mod figures;
pub mod fleet;
mod floor;
mod footprint;
mod group;
mod monitor;
mod peer;
mod percentile;
mod stock;

use std::time::Duration;

pub use self::{
    group::Group,
    percentile::{cell, percentile},
    stock::plain_pod,
};

/// How long a group may take to become Ready, or whole again.
const PATIENCE: Duration = Duration::from_mins(2);
