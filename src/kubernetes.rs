//! Access to the API server: clients, watch caches, ownership, drift detection, writes and events.
//!
//! This layer sits below the controller and imports nothing from it. [`kind`] holds the table of
//! the kinds that a Pipeline owns.

pub mod backoff;
pub mod cache;
pub(crate) mod client;
pub mod drift;
pub(crate) mod error;
pub(crate) mod event;
pub mod kind;
pub mod ownership;
pub(crate) mod pod;
pub(crate) mod resources;
pub mod store;
pub(crate) mod write;
