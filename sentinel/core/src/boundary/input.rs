//! The engine's inputs, grouped by source: clients, the disk, background tasks and outgoing connections.
//!
//! Apart from the time, these are all that a running engine learns about the outside world.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use duke_resp::{Bytes, Frame};

use crate::id::{ClientId, LinkId, RequestId, ScriptId};
use crate::secret::Secrets;
use crate::time::Time;

/// An event for the engine to handle.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// An event on a client connection.
    Client(ClientId, ClientInput),
    /// The result of writing this Duke's state.
    Disk(DiskInput),
    /// The result of a background task.
    Errand(ErrandInput),
    /// An event on an outgoing connection.
    Link(LinkId, LinkInput),
}

/// An event on a client connection.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ClientInput {
    /// The client sent a command, which has at least one word.
    Asked(Vec<Bytes>),
    /// The client connected from this address.
    Joined(SocketAddr),
    /// The client connected with TLS from this address, and its certificate names these users, at least one.
    JoinedAs(SocketAddr, Vec<String>),
    /// The client connected to the external port, in managed mode.
    JoinedExternally {
        /// The client's address.
        address: SocketAddr,
        /// Whether it uses TLS.
        secured: bool,
    },
    /// The client connected with TLS from this address.
    JoinedSecurely(SocketAddr),
    /// The client disconnected.
    Left,
    /// The client has been idle for the configured timeout. Repeats after each further timeout.
    Quiet,
    /// The driver has answered requests from its cache since the last input for this client. This causes no output.
    Served {
        /// The number of requests.
        count: u64,
        /// The time of the last one.
        at: Time,
    },
}

/// The result of an [`Output::Persist`](crate::Output::Persist).
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DiskInput {
    /// The state with this sequence number could not be made durable. The write is retried, and
    /// [`DiskInput::Persisted`] follows when one succeeds.
    Failed(u64),
    /// Every state up to this sequence number is durable.
    Persisted(u64),
}

/// The result of a background task, usually one that the engine requested with an [`Errand`](crate::Errand).
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ErrandInput {
    /// Certificates were loaded, at startup or because their files have changed.
    CertificatesRead {
        /// The configured path of this Duke's own certificate.
        path: String,
        /// The value of `tls-auth-clients`: whether clients must present a certificate.
        asks: String,
    },
    /// The result of [`Errand::Check`](crate::Errand::Check).
    Checked {
        /// The file.
        path: String,
        /// Whether it exists and may be executed.
        executable: bool,
    },
    /// The result of [`Errand::Read`](crate::Errand::Read).
    FileRead {
        /// The file.
        path: String,
        /// The file's contents, or the error.
        text: Result<String, String>,
    },
    /// The result of [`Errand::Write`](crate::Errand::Write).
    FileWritten {
        /// The error, if the write failed. The old file is then unchanged.
        error: Option<String>,
    },
    /// A client's TLS handshake failed.
    HandshakeFailed {
        /// The client's address.
        from: SocketAddr,
        /// The error, as text for users.
        error: String,
    },
    /// This process's CPU time, as requested by [`Errand::Measure`](crate::Errand::Measure).
    Measured {
        /// Time in user mode.
        user: Duration,
        /// Time in the kernel.
        system: Duration,
    },
    /// The result of [`Errand::Resolve`](crate::Errand::Resolve).
    Resolved {
        /// The host's name.
        host: String,
        /// Its address, or `None` if the lookup failed.
        address: Option<IpAddr>,
    },
    /// A script ended.
    ScriptEnded {
        /// The script.
        script: ScriptId,
        /// How it ended.
        end: ScriptEnd,
    },
    /// A script has started.
    ScriptStarted {
        /// The script.
        script: ScriptId,
        /// Its process ID.
        pid: u32,
    },
    /// The password files, which are reread periodically, have changed. Boxed to keep all other inputs small.
    SecretsChanged(Box<Secrets>),
}

/// An event on an outgoing connection.
#[derive(Clone, Debug, PartialEq)]
pub enum LinkInput {
    /// The connection ended or could not be established. Outstanding requests will get no reply.
    Down(LinkError),
    /// The connection's local address. If it is known, it is reported before [`LinkInput::Up`].
    Local(IpAddr),
    /// An unsolicited frame on a subscribed connection, usually a Pub/Sub message.
    Published(Frame),
    /// The reply to a request.
    Replied {
        /// The request.
        request: RequestId,
        /// The reply.
        reply: Frame,
    },
    /// The connection is established.
    Up,
}

/// How a script ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ScriptEnd {
    /// It exited with this status.
    Exited(i32),
    /// It was killed by this signal.
    Killed(i32),
    /// It could not be started.
    NotStarted,
}

/// Why a connection ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LinkError {
    /// The peer closed it.
    Closed,
    /// Any other error.
    Other,
    /// The peer does not read what is sent.
    Overflow,
    /// The peer violated the protocol.
    Protocol,
    /// Nothing listens at the address.
    Refused,
    /// The peer reset it.
    Reset,
    /// This process or its host is out of file descriptors or memory. This is no evidence about the peer.
    Shortage,
    /// It timed out.
    TimedOut,
    /// There is no route to the peer.
    Unreachable,
    /// The peer does not use TLS, or its certificate is not accepted.
    Untrusted,
}
