//! Sockets: clients that come, servers and sentinels that are called, and what both have in common.

pub(crate) mod client;
pub(crate) mod lanes;
pub(crate) mod link;
pub(crate) mod listener;
pub(crate) mod outbox;
pub(crate) mod places;
pub(crate) mod shared;
pub(crate) mod tls;

pub use listener::{ListenError, LocalError};
pub use tls::TlsError;
