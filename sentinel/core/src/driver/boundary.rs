//! What a driver is told and what it wants done: plain data, without a socket or a clock in it.

use std::net::{IpAddr, SocketAddr};

use duke_resp::{Bytes, Frame, RequestError};

use crate::{
    id::{ClientId, LinkId, RequestId},
    input::{ErrandInput, LinkError},
    output::{Control, Errand},
    words::Words,
};

/// One thing that happened around the engine.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A client sent something that is no request: the connection is beyond repair.
    Broken {
        /// The client.
        client: ClientId,
        /// What is wrong.
        error: RequestError,
    },
    /// An [`Errand`] was done, or went on: what it says is for the engine.
    Errand(ErrandInput),
    /// A client that was admitted may be served.
    Joined {
        /// The client.
        client: ClientId,
        /// Whether it speaks TLS.
        secured: bool,
        /// The users its certificate names, if these are to log in by it.
        users: Vec<String>,
    },
    /// A client of the external port that was admitted may be served.
    JoinedExternally {
        /// The client.
        client: ClientId,
        /// Whether it uses TLS.
        secured: bool,
    },
    /// A client closed its side, or its connection failed; what it is still owed may be written.
    Left {
        /// The client.
        client: ClientId,
    },
    /// An outgoing connection ended or never came to be.
    LinkDown {
        /// The connection.
        link: LinkId,
        /// Why.
        error: LinkError,
    },
    /// An outgoing connection stands.
    LinkUp {
        /// The connection.
        link: LinkId,
        /// Our end of it, if it is known.
        local: Option<IpAddr>,
    },
    /// A client has said nothing for as long as it may, or that long again.
    Quiet {
        /// The client.
        client: ClientId,
    },
    /// Something came on an outgoing connection: an answer, or what was published.
    Received {
        /// The connection.
        link: LinkId,
        /// What came.
        frame: Frame,
    },
    /// Whole requests of one client in order, none without words, as [`Driver::receive`] gave them.
    ///
    /// [`Driver::receive`]: crate::driver::Driver::receive
    Requested {
        /// The client.
        client: ClientId,
        /// The words of each request.
        requests: Vec<Vec<Bytes>>,
    },
    /// The state with this number is durable.
    Saved(u64),
    /// The state with this number could not be written. It is tried again until a newer one comes.
    SaveFailed(u64),
}

impl Event {
    /// How much work it is, in small requests: 8 words or 256 bytes count as another one, and so does a long answer.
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

/// What a short request costs that has a long answer: a line for each client, or for each command.
fn answer_weight(words: Words<'_>) -> usize {
    if words.is(0, "client") && words.is(1, "list") {
        256
    } else if words.is(0, "command") {
        32
    } else {
        0
    }
}

/// One thing to do. The order matters.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Action {
    /// Open a connection. Ends in [`Event::LinkUp`] or [`Event::LinkDown`].
    Connect {
        /// The new connection.
        link: LinkId,
        /// Where to.
        address: SocketAddr,
    },
    /// Something about this process as a whole.
    Control(Control),
    /// Reset a connection; nothing more is to be heard of it, and what was not sent on it never is.
    Disconnect {
        /// The connection.
        link: LinkId,
    },
    /// Do something beside all this that may take long.
    Errand(Errand),
    /// Write to clients what is ready to be written now; there is more to come.
    Flush,
    /// Open a connection on which nothing will be said, not even a handshake of TLS. Ends in [`Event::LinkUp`] or [`Event::LinkDown`].
    Knock {
        /// The new connection.
        link: LinkId,
        /// Where to.
        address: SocketAddr,
    },
    /// Send a command. Its answer comes as [`Event::Received`].
    Request {
        /// On which connection.
        link: LinkId,
        /// Its number.
        request: RequestId,
        /// The command's words.
        words: Vec<Bytes>,
    },
    /// Make this text durable, replacing what was there; then say so with [`Event::Saved`]. There is never
    /// more than one to be written, but for one that failed: the newer one takes its place.
    Save {
        /// Its number, rising.
        sequence: u64,
        /// The whole state.
        text: String,
    },
}
