//! A Pub/Sub event that is being sent to its subscribers. It is encoded once per RESP version, not once per subscriber.

use std::vec;

use duke_resp::{BytesMut, Frame, Protocol, encode};

use crate::id::ClientId;

/// An encoded event, and the subscribers that have not been sent it yet.
#[derive(Debug)]
pub(super) struct Publication {
    clients: vec::IntoIter<ClientId>,
    resp2: BytesMut,
    resp3: BytesMut,
}

impl Publication {
    pub(super) fn new(clients: Vec<ClientId>, message: &Frame) -> Self {
        let [resp2, resp3] = [Protocol::Resp2, Protocol::Resp3].map(|protocol| {
            let mut buffer = BytesMut::new();
            encode(message, protocol, &mut buffer);
            buffer
        });
        Self {
            clients: clients.into_iter(),
            resp2,
            resp3,
        }
    }

    pub(super) fn next_client(&mut self) -> Option<ClientId> {
        self.clients.next()
    }

    /// Whether every subscriber has been sent the event.
    pub(super) fn is_over(&self) -> bool {
        self.clients.len() == 0
    }

    pub(super) fn print(&self, protocol: Protocol, buffer: &mut BytesMut) {
        buffer.extend_from_slice(match protocol {
            Protocol::Resp2 => &self.resp2,
            Protocol::Resp3 => &self.resp3,
        });
    }
}
