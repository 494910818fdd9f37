//! Real servers and groups on loopback, for the workspace's tests and benchmarks. No shipped program depends on this crate.
//!
//! Everything here blocks. A failed setup panics; operations that a test may retry return a `Result`.

#![allow(
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    clippy::print_stderr,
    clippy::unwrap_used,
    reason = "a test fails by panicking, and prints its logs"
)]

pub mod address;
pub mod authority;
pub mod blocked;
pub mod folder;
pub mod gated;
pub mod hello;
pub mod managed;
pub mod poll;
pub mod process;
pub mod program;
pub mod responder;
pub mod server;
pub mod sharded;
pub mod standalone;
pub mod wire;

pub use self::{folder::Folder, process::Process, server::Server};
