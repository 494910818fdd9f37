//! The I/O layer of the Duke sentinel: sockets, disk, clock and signals around the engine in `duke-core`.
//!
//! The engine and its driver make the monitoring and failover decisions, answer the commands and do no I/O, which lets the
//! simulator run them unchanged. One task, the event loop, passes events to the driver and carries out its actions. Each connection
//! has its own task on the same thread, which passes input in and writes output. The state file is written outside the event loop.
//! This crate interprets no command and does not depend on Kubernetes.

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
