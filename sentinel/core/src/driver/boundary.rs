//! The interface between the driver and the code that does the I/O: [`Event`]s go in, and [`Action`]s come out.
//!
//! Both are plain data, so the simulator can stand in for the sockets, the disk and the clock.

use std::net::{IpAddr, SocketAddr};

use duke_resp::{Bytes, Frame, RequestError};

use crate::{
    id::{ClientId, LinkId, RequestId},
    input::{ErrandInput, LinkError},
    output::{Control, Errand},
    words::Words,
};

/// An I/O event for the driver to handle.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A client violated the protocol, so its connection must be closed.
    Broken {
        /// The client.
        client: ClientId,
        /// The protocol error.
        error: RequestError,
    },
    /// The result or progress of an [`Errand`], which is passed on to the engine.
    Errand(ErrandInput),
    /// An admitted client is ready to send requests.
    Joined {
        /// The client.
        client: ClientId,
        /// Whether it uses TLS.
        secured: bool,
        /// The users that its certificate names, if certificates are used to log in.
        users: Vec<String>,
    },
    /// An admitted client of the external port is ready to send requests.
    JoinedExternally {
        /// The client.
        client: ClientId,
        /// Whether it uses TLS.
        secured: bool,
    },
    /// A client closed its side, or its connection failed. Its pending output may still be written.
    Left {
        /// The client.
        client: ClientId,
    },
    /// An outgoing connection ended or could not be established.
    LinkDown {
        /// The connection.
        link: LinkId,
        /// The reason.
        error: LinkError,
    },
    /// An outgoing connection is established.
    LinkUp {
        /// The connection.
        link: LinkId,
        /// Its local address, if known.
        local: Option<IpAddr>,
    },
    /// A client has been idle for the configured timeout. Repeats after each further timeout.
    Quiet {
        /// The client.
        client: ClientId,
    },
    /// A reply or a Pub/Sub message arrived on an outgoing connection.
    Received {
        /// The connection.
        link: LinkId,
        /// The reply or message.
        frame: Frame,
    },
    /// Complete, non-empty requests of one client, in order, as returned by
    /// [`Driver::receive`](crate::driver::Driver::receive).
    Requested {
        /// The client.
        client: ClientId,
        /// The words of each request.
        requests: Vec<Vec<Bytes>>,
    },
    /// The state with this sequence number is durable.
    Saved(u64),
    /// The state with this sequence number could not be written. The caller retries until it is given a newer one.
    SaveFailed(u64),
}

impl Event {
    /// The cost of handling the event, in units of one small request. Every 8 words and every 256 bytes add one unit,
    /// and a long reply adds more.
    #[must_use]
    pub fn weight(&self) -> usize {
        let Self::Requested { requests, .. } = self else {
            return 0;
        };
        let weights = requests.iter().flat_map(|words| {
            let bytes: usize = words.iter().map(Bytes::len).sum();
            [1, words.len() / 8, bytes / 256, answer_weight(Words(words))]
        });
        weights.sum()
    }
}

/// The extra cost of a short request whose reply lists every client or every command.
fn answer_weight(words: Words<'_>) -> usize {
    if words.is(0, "client") && words.is(1, "list") {
        256
    } else if words.is(0, "command") {
        32
    } else {
        0
    }
}

/// An I/O action for the caller. Actions must be carried out in order.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Action {
    /// Open a connection. Ends in [`Event::LinkUp`] or [`Event::LinkDown`].
    Connect {
        /// The new connection.
        link: LinkId,
        /// The peer's address.
        address: SocketAddr,
    },
    /// An action that affects the whole process.
    Control(Control),
    /// Reset a connection, discard its unsent data, and report no further events for it.
    Disconnect {
        /// The connection.
        link: LinkId,
    },
    /// Start a background task.
    Errand(Errand),
    /// Write the clients' pending output now, before more is queued.
    Flush,
    /// Open a connection only to probe the address, and send nothing, not even a TLS handshake. Ends in
    /// [`Event::LinkUp`] or [`Event::LinkDown`].
    Knock {
        /// The new connection.
        link: LinkId,
        /// The address to probe.
        address: SocketAddr,
    },
    /// Send a command. Its reply arrives as [`Event::Received`].
    Request {
        /// The connection.
        link: LinkId,
        /// The request's ID.
        request: RequestId,
        /// The command's words.
        words: Vec<Bytes>,
    },
    /// Durably replace the stored state, and then report [`Event::Saved`]. Only one write is outstanding at a time,
    /// except that a newer state replaces one whose write has failed.
    Save {
        /// The state's sequence number, which increases.
        sequence: u64,
        /// The whole state.
        text: String,
    },
}
