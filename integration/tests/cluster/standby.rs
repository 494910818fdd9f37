//! Standbys, and migration from other deployments.

mod migration;
mod promotion;
