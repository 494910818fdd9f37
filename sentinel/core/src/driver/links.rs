//! Matches the replies on outgoing connections to their requests.
//!
//! RESP replies arrive in order, so each belongs to the oldest unanswered request. A connection fails if the peer sends
//! an unsolicited frame without a subscription, or leaves too many requests unanswered.

use std::collections::{BTreeMap, VecDeque};

use duke_resp::{Bytes, Frame};

use crate::{
    id::{LinkId, RequestId},
    input::{Input, LinkError, LinkInput},
};

/// The most bytes of commands that one peer may leave unanswered. The engine normally gives up long before.
const UNANSWERED_BYTES_MAX: usize = 1024 * 1024;

/// The outgoing connections that the engine has requested.
#[derive(Debug, Default)]
pub(super) struct Links(BTreeMap<LinkId, Link>);

#[derive(Debug, Default)]
struct Link {
    /// The unanswered requests, oldest first, with their sizes in bytes.
    unanswered: VecDeque<(RequestId, usize)>,
    bytes: usize,
    /// Whether unsolicited frames are expected.
    listens: bool,
}

impl Links {
    pub(super) fn open(&mut self, link: LinkId) {
        self.0.insert(link, Link::default());
    }

    /// Returns false if the connection was already closed. Events from before that may still arrive.
    pub(super) fn close(&mut self, link: LinkId) -> bool {
        self.0.remove(&link).is_some()
    }

    pub(super) fn is_open(&self, link: LinkId) -> bool {
        self.0.contains_key(&link)
    }

    pub(super) fn listen(&mut self, link: LinkId) {
        if let Some(known) = self.0.get_mut(&link) {
            known.listens = true;
        }
    }

    /// Records a request. Returns false if the connection is closed.
    pub(super) fn ask(
        &mut self,
        link: LinkId,
        request: RequestId,
        words: &[Bytes],
    ) -> Result<bool, LinkError> {
        let Some(known) = self.0.get_mut(&link) else {
            return Ok(false);
        };
        let bytes = words
            .iter()
            .fold(0, |sum: usize, word| sum.saturating_add(word.len()));
        known.bytes = known.bytes.saturating_add(bytes);
        if known.bytes > UNANSWERED_BYTES_MAX && !known.unanswered.is_empty() {
            return Err(LinkError::Overflow);
        }
        known.unanswered.push_back((request, bytes));
        Ok(true)
    }

    /// Converts a received frame into an input for the engine.
    pub(super) fn receive(
        &mut self,
        link: LinkId,
        frame: Frame,
    ) -> Result<Option<Input>, LinkError> {
        let Some(known) = self.0.get_mut(&link) else {
            return Ok(None);
        };
        if let Some((request, bytes)) = known.unanswered.pop_front() {
            known.bytes = known.bytes.saturating_sub(bytes);
            return Ok(Some(Input::Link(
                link,
                LinkInput::Replied {
                    request,
                    reply: frame,
                },
            )));
        }
        if known.listens {
            return Ok(Some(Input::Link(link, LinkInput::Published(frame))));
        }
        // A real server sends nothing unsolicited.
        Err(LinkError::Protocol)
    }
}
