//! A cache of encoded replies to `SENTINEL GET-MASTER-ADDR-BY-NAME`, the request that clients send most.
//!
//! The engine keeps the cache current, and the driver answers from it without calling the engine. Whether a client may
//! be answered this way is decided in [`super::clients`].

use std::collections::BTreeMap;

use duke_resp::{Buf as _, Bytes, BytesMut, Frame, Protocol, encode, peek};

use crate::question::asked_master;

/// How many of one client's requests are answered before other clients are served.
const QUESTIONS_MAX: u64 = 64;

/// The cached replies.
#[derive(Debug, Default)]
pub(super) struct Directory {
    /// By master name.
    answers: BTreeMap<Bytes, Answer>,
}

/// One reply, encoded in both RESP versions.
#[derive(Debug)]
struct Answer {
    resp2: Bytes,
    resp3: Bytes,
}

impl Answer {
    const fn printed(&self, protocol: Protocol) -> &Bytes {
        match protocol {
            Protocol::Resp2 => &self.resp2,
            Protocol::Resp3 => &self.resp3,
        }
    }
}

impl Directory {
    /// Sets the reply for the master `name`. `None` leaves its lookups to the engine.
    pub(super) fn list(&mut self, name: String, reply: Option<&Frame>) {
        let name = Bytes::from(name);
        let Some(reply) = reply else {
            self.answers.remove(&name);
            return;
        };
        let printed = |protocol| {
            let mut buffer = BytesMut::new();
            encode(reply, protocol, &mut buffer);
            buffer.freeze()
        };
        let answer = Answer {
            resp2: printed(Protocol::Resp2),
            resp3: printed(Protocol::Resp3),
        };
        self.answers.insert(name, answer);
    }

    /// Answers the leading `requests` that are cached, up to [`QUESTIONS_MAX`]. Returns how many it answered.
    pub(super) fn answer(
        &self,
        protocol: Protocol,
        requests: &mut BytesMut,
        answers: &mut BytesMut,
    ) -> u64 {
        let mut count = 0_u64;
        while count < QUESTIONS_MAX
            && let Some((name, length)) = question(requests)
            && let Some(answer) = self.answers.get(name)
        {
            answers.extend_from_slice(answer.printed(protocol));
            requests.advance(length);
            count = count.saturating_add(1);
        }
        count
    }
}

/// If the first request is a master lookup, returns the master's name and the request's length in bytes.
pub(super) fn question(requests: &[u8]) -> Option<(&[u8], usize)> {
    let (words, length) = peek(requests)?;
    Some((asked_master(words)?, length))
}
