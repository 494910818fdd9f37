//! Duke's network I/O: listeners, client connections, outgoing links to servers and other sentinels, and TLS.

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
