//! A fast path for hellos that repeat the previous one, as nearly all do. They are recognised by comparing bytes,
//! without being parsed in full. With `resolve-hostnames`, other sentinels' hellos are not cached, because a name may
//! resolve differently next time.
//!
//! An election for one master changes the current epoch in the hellos about all others. A hello still counts as a
//! repeat if this Duke already knows that epoch.

use duke_resp::{Bytes, Frame};

use crate::{
    group::hello::{CHANNEL, Hello},
    standalone::{Standalone, master::Master},
};

impl Standalone {
    /// Caches a hello that agrees with this Duke's state.
    pub(super) fn note_hello(&self, master: &mut Master, hello: &Hello, text: &[u8]) {
        // A hostname may resolve differently next time.
        if self.settings.sentinel.resolve_hostnames {
            return;
        }
        let Some(witness) = master.sentinels.get_mut(&hello.id) else {
            return;
        };
        let Some(peer) = self.peers.get(&witness.peer) else {
            return;
        };
        let epoch = master.term.config_epoch;
        witness.cache_hello(text, &peer.address, &master.server.address, epoch);
    }

    /// Handles a hello that is a repeat or our own. Returns false if it must be parsed.
    pub(crate) fn knows_hello(&mut self, text: &[u8]) -> bool {
        let mut fields = text.split(|byte| *byte == b',').skip(2);
        let (Some(id), Some(epoch), Some(name)) = (fields.next(), fields.next(), fields.next())
        else {
            return false;
        };
        if id == self.settings.sentinel.id.as_bytes() {
            // Just after a start it may be a late hello from this Duke's previous address.
            if self.now.since(self.started) > self.periods.publish {
                self.announced
                    .check(self.now, &self.settings.sentinel.id, text);
            }
            return true;
        }
        let epoch = str::from_utf8(epoch)
            .ok()
            .and_then(|it| it.parse::<u64>().ok());
        if epoch.is_none_or(|epoch| epoch > *self.current_epoch) {
            return false;
        }
        let (Ok(id), Ok(name)) = (str::from_utf8(id), str::from_utf8(name)) else {
            return false;
        };
        let Some(master) = self.masters.get_mut(name) else {
            return false;
        };
        let Some(witness) = master.sentinels.get_mut(id) else {
            return false;
        };

        let peer = self.peers.get(&witness.peer);
        let (at, epoch) = (&master.server.address, master.term.config_epoch);
        let same = peer.is_some_and(|peer| witness.is_cached(text, &peer.address, at, epoch));
        // After a longer silence, the same hello matters again, because it may complete a majority.
        let life = self.periods.publish.saturating_mul(2);
        let recent = self.now.since(witness.last_hello) <= life;
        if same && recent {
            witness.repeated(self.now);
        }
        same && recent
    }
}

/// The payload of a Pub/Sub message on the hello channel.
pub(crate) fn payload(message: &Frame) -> Option<&Bytes> {
    let [kind, channel, payload] = message.as_array()?.first_chunk()?;
    let is = |frame: &Frame, word: &str| frame.as_text().is_some_and(|text| *text == word);
    payload
        .as_text()
        .filter(|_| is(kind, "message") && is(channel, CHANNEL))
}
