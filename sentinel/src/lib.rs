//! Duke's shell: sockets, disk, clock and signals around the engine of `duke-core`.
//!
//! Decides nothing: the engine and its driver do, which know of no socket. One task runs them; every connection
//! has a task of its own that hands it events and writes what it says; the state file is written
//! beside the loop. Nothing here knows a command, and nothing here knows Kubernetes.

pub mod argument;
mod connection;
mod daemon;
mod errand;
mod error;
mod event_loop;
pub mod log;
mod metrics;
mod ready;
mod run;
mod secret;
mod standalone;
pub mod store;

pub use connection::{ListenError, LocalError, TlsError};
pub use error::RunError;
pub use run::run;
pub use secret::SecretError;
