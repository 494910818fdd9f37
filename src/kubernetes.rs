//! Access to the API server: clients, watch caches, ownership, drift detection, writes and events.
//!
//! This layer sits below the controller and imports nothing from it. [`kind`] holds the table of
//! the kinds that a Pipeline owns.

pub(crate) use pipeline_model::kubernetes::{decode, error, pod, request, resources};
#[doc(inline)]
pub use pipeline_model::kubernetes::{kind, ownership};

pub(crate) mod admission;
pub mod backoff;
pub mod cache;
pub(crate) mod client;
pub mod drift;
pub mod event;
pub mod store;
pub(crate) mod write;
