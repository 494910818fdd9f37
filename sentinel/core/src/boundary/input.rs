//! Everything that can happen to a Duke, by where it comes from.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use duke_resp::{Bytes, Frame};

use crate::id::{ClientId, LinkId, RequestId, ScriptId};
use crate::secret::Secrets;
use crate::time::Time;

/// One thing that happened.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// To a client's connection.
    Client(ClientId, ClientInput),
    /// To the memory of this Duke.
    Disk(DiskInput),
    /// To something the driver does on the side.
    Errand(ErrandInput),
    /// To a connection this Duke opened.
    Link(LinkId, LinkInput),
}

/// What a client did.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ClientInput {
    /// It sent a command, which has at least one word.
    Asked(Vec<Bytes>),
    /// It connected, from this address.
    Joined(SocketAddr),
    /// It connected with TLS, from this address, and its certificate names these users, at least one.
    JoinedAs(SocketAddr, Vec<String>),
    /// It connected to the external port of a closed group.
    JoinedExternally {
        /// The client's address.
        address: SocketAddr,
        /// Whether it uses TLS.
        secured: bool,
    },
    /// It connected with TLS, from this address.
    JoinedSecurely(SocketAddr),
    /// It is gone.
    Left,
    /// It has said nothing for as long as it may, or that long again.
    Quiet,
    /// Questions of it were answered from the directory, after what was said of it last. There are no
    /// outputs for it.
    Served {
        /// How many questions.
        count: u64,
        /// When the last one was.
        at: Time,
    },
}

/// What became of a state that was to be written.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DiskInput {
    /// The newest state, of the sequence of an earlier [`Output::Persist`](crate::Output::Persist), could not be
    /// made durable; it is tried again, and a later [`DiskInput::Persisted`] says when that worked.
    Failed(u64),
    /// Everything up to the sequence of an earlier [`Output::Persist`](crate::Output::Persist) is durable.
    Persisted(u64),
}

/// What came of something that the driver does on the side: as a rule because it was asked to.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ErrandInput {
    /// Certificates were read, at the start or because their files have changed.
    CertificatesRead {
        /// The file of this Duke's own one, by the name that is configured now.
        path: String,
        /// The value of `tls-auth-clients`: whether clients have to show one.
        asks: String,
    },
    /// Whether a file can be run, as [`Errand::Check`](crate::Errand::Check) asked.
    Checked {
        /// The file.
        path: String,
        /// Whether it exists and may be executed.
        executable: bool,
    },
    /// A file's text, as [`Errand::Read`](crate::Errand::Read) asked.
    FileRead {
        /// The file.
        path: String,
        /// Its text, or why there is none.
        text: Result<String, String>,
    },
    /// A file was written, as [`Errand::Write`](crate::Errand::Write) asked.
    FileWritten {
        /// Why it was not, if it was not; then the old file stands.
        error: Option<String>,
    },
    /// Somebody connected, and failed to begin TLS.
    HandshakeFailed {
        /// From where.
        from: SocketAddr,
        /// What was wrong, in words for people.
        error: String,
    },
    /// How long this process has been running on a processor, as
    /// [`Errand::Measure`](crate::Errand::Measure) asked.
    Measured {
        /// Its own work.
        user: Duration,
        /// The kernel's work for it.
        system: Duration,
    },
    /// The address of a host, as [`Errand::Resolve`](crate::Errand::Resolve) asked.
    Resolved {
        /// The host's name.
        host: String,
        /// Its address; none if it has none just now.
        address: Option<IpAddr>,
    },
    /// A script ended.
    ScriptEnded {
        /// Its number.
        script: ScriptId,
        /// How.
        end: ScriptEnd,
    },
    /// A script runs.
    ScriptStarted {
        /// Its number.
        script: ScriptId,
        /// Its process.
        pid: u32,
    },
    /// The files of passwords, which the driver reads again now and then, say something else.
    /// Boxed, because every input is as large as the largest.
    SecretsChanged(Box<Secrets>),
}

/// What happened on a connection that this Duke opened.
#[derive(Clone, Debug, PartialEq)]
pub enum LinkInput {
    /// It ended or never came to be. What was asked on it will not be answered.
    Down(LinkError),
    /// The address this side of it has; said before it stands, if it is known.
    Local(IpAddr),
    /// A server said something on a connection that listens: a message with channel and payload, as a rule.
    Published(Frame),
    /// The answer to a request.
    Replied {
        /// The request.
        request: RequestId,
        /// The answer.
        reply: Frame,
    },
    /// It stands.
    Up,
}

/// How a script ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ScriptEnd {
    /// It exited with this status.
    Exited(i32),
    /// It was ended by this signal.
    Killed(i32),
    /// It could not be started.
    NotStarted,
}

/// Why a connection ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LinkError {
    /// The peer closed it.
    Closed,
    /// Anything else.
    Other,
    /// The peer does not read what is sent.
    Overflow,
    /// The peer does not speak the protocol.
    Protocol,
    /// Nobody listens there.
    Refused,
    /// The peer reset it.
    Reset,
    /// This process or its host has no file or memory left for a socket, which says nothing of the peer.
    Shortage,
    /// It took too long.
    TimedOut,
    /// There is no way there.
    Unreachable,
    /// The peer speaks no TLS, or proved with its certificate to be somebody else.
    Untrusted,
}
