//! The engine's outputs: every action that it can request from its driver.
//!
//! The engine does no I/O itself. It releases an output that depends on its state only once that state is durable, so
//! the driver simply carries out the outputs in order.

use std::net::SocketAddr;

use duke_resp::{Bytes, Frame, Protocol};

use crate::id::{ClientId, LinkId, RequestId, ScriptId};

/// An action for the driver. Outputs must be carried out in order.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Send a reply to a client.
    Answer {
        /// The client.
        client: ClientId,
        /// The reply.
        reply: Frame,
    },
    /// Close a client's connection once its pending output has been sent.
    Close {
        /// The client.
        client: ClientId,
    },
    /// Open a connection. Results in [`LinkInput::Up`](crate::LinkInput::Up) or
    /// [`LinkInput::Down`](crate::LinkInput::Down).
    Connect {
        /// The new connection.
        link: LinkId,
        /// The peer's address.
        address: SocketAddr,
    },
    /// An action that affects the whole process.
    Control(Control),
    /// Update the cached reply to `SENTINEL GET-MASTER-ADDR-BY-NAME`. The driver may send it to trusted clients without
    /// calling the engine, which would reply the same.
    Directory {
        /// The master's name.
        name: String,
        /// The reply, or `None` to remove it from the cache.
        reply: Option<Frame>,
    },
    /// Close an outgoing connection, and report no further events for it.
    Disconnect {
        /// The connection.
        link: LinkId,
    },
    /// Revoke every earlier [`Output::Trust`].
    Distrust,
    /// Start a background task.
    Errand(Errand),
    /// Open a connection only to probe the address, and send nothing, not even a TLS handshake. Its result is reported
    /// as for [`Output::Connect`].
    Knock {
        /// The new connection.
        link: LinkId,
        /// The address to probe.
        address: SocketAddr,
    },
    /// From now on, report unsolicited frames on this connection as
    /// [`LinkInput::Published`](crate::LinkInput::Published).
    Listen {
        /// The connection.
        link: LinkId,
    },
    /// Durably replace the stored state, and then report [`DiskInput::Persisted`](crate::DiskInput::Persisted). A state
    /// that has not been written yet may be skipped when a newer one arrives.
    Persist {
        /// The state's sequence number, which increases.
        sequence: u64,
        /// The whole state.
        text: String,
    },
    /// Encode further replies to this client in this RESP version.
    Protocol {
        /// The client.
        client: ClientId,
        /// The RESP version.
        protocol: Protocol,
    },
    /// Send one message to many clients.
    Publish {
        /// The clients, each once.
        clients: Vec<ClientId>,
        /// The message.
        message: Frame,
    },
    /// Send a command.
    Request {
        /// The connection.
        link: LinkId,
        /// Identifies the reply.
        request: RequestId,
        /// The command's words.
        words: Vec<Bytes>,
    },
    /// All of this client's requests have been answered. Until its next request to the engine, the driver may answer it
    /// from the cache, and reports that with [`ClientInput::Served`](crate::ClientInput::Served).
    Trust {
        /// The client.
        client: ClientId,
    },
}

/// An action that affects the whole process.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Control {
    /// Exit at once with this status, for `SENTINEL SIMULATE-FAILURE`.
    Crash(u8),
    /// Whether to use TLS on new outgoing connections. Only managed mode sends this, and it starts without TLS.
    Encrypt(bool),
    /// Set the log level.
    LogLevel(LogLevel),
    /// Set readiness: whether this Duke has its group's election state.
    Ready(bool),
    /// Shut down.
    Shutdown,
}

/// A task that may be slow, and so runs in the background. Its result arrives as an
/// [`ErrandInput`](crate::ErrandInput).
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Errand {
    /// Check whether a file is executable, and report [`ErrandInput::Checked`](crate::ErrandInput::Checked).
    Check {
        /// The file.
        path: String,
    },
    /// Kill a script's process.
    KillScript {
        /// The script.
        script: ScriptId,
    },
    /// Measure this process's CPU time, and report [`ErrandInput::Measured`](crate::ErrandInput::Measured).
    Measure,
    /// Read a file, and report [`ErrandInput::FileRead`](crate::ErrandInput::FileRead).
    Read {
        /// The file.
        path: String,
    },
    /// Resolve a hostname, and report [`ErrandInput::Resolved`](crate::ErrandInput::Resolved).
    Resolve {
        /// The hostname.
        host: String,
    },
    /// Run a program that inherits none of our file descriptors. Report
    /// [`ErrandInput::ScriptStarted`](crate::ErrandInput::ScriptStarted) and then
    /// [`ErrandInput::ScriptEnded`](crate::ErrandInput::ScriptEnded).
    RunScript {
        /// Identifies this run.
        script: ScriptId,
        /// The program and its arguments.
        words: Vec<String>,
    },
    /// Replace a file's contents, and report [`ErrandInput::FileWritten`](crate::ErrandInput::FileWritten).
    Write {
        /// The file.
        path: String,
        /// The whole text.
        text: String,
    },
}

/// A value of Redis Sentinel's `loglevel`.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub enum LogLevel {
    /// `debug`
    Debug,
    /// `verbose`
    Verbose,
    /// `notice`
    #[default]
    Notice,
    /// `warning`
    Warning,
    /// `nothing`
    Nothing,
}

impl LogLevel {
    /// Parses a level's name, ignoring case.
    #[must_use]
    pub fn read(word: &str) -> Option<Self> {
        let all = [
            Self::Debug,
            Self::Verbose,
            Self::Notice,
            Self::Warning,
            Self::Nothing,
        ];
        all.into_iter()
            .find(|level| level.word().eq_ignore_ascii_case(word))
    }

    /// The level's name.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Debug => "debug",
            Self::Verbose => "verbose",
            Self::Notice => "notice",
            Self::Warning => "warning",
            Self::Nothing => "nothing",
        }
    }
}
