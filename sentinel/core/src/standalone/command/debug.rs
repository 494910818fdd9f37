//! `SENTINEL DEBUG` and `SENTINEL SIMULATE-FAILURE`, with which tests change timing constants and trigger crashes
//! during a failover.

use duke_resp::Frame;

use crate::{standalone::Standalone, time::millis, words::Words};

/// The points of a failover at which this process crashes on purpose.
#[derive(Debug, Default)]
pub(crate) struct Crashes {
    pub(crate) after_election: bool,
    pub(crate) after_promotion: bool,
}

impl Crashes {
    /// `SENTINEL SIMULATE-FAILURE …`
    pub(super) fn simulate(&mut self, words: Words<'_>) -> Frame {
        *self = Self::default();
        for index in 2..words.len() {
            match words.lower(index).as_str() {
                "crash-after-election" => self.after_election = true,
                "crash-after-promotion" => self.after_promotion = true,
                "help" => {
                    let names = ["crash-after-election", "crash-after-promotion"];
                    return Frame::Array(names.map(Frame::bulk).to_vec());
                }
                _ => return Frame::error("ERR Unknown failure simulation specified"),
            }
        }
        Frame::ok()
    }
}

impl Standalone {
    pub(super) fn debug_command(&mut self, words: Words<'_>) -> Frame {
        if words.len() == 2 {
            let all = self.periods.all();
            let pairs = all
                .map(|(name, value)| (Frame::bulk(name), Frame::bulk(millis(*value).to_string())));
            return Frame::Map(pairs.to_vec());
        }
        let mut at = 2;
        let mut refusal = None;
        while at < words.len() && refusal.is_none() {
            let name = words.text(at);
            let value = words
                .0
                .get(at.saturating_add(1))
                .map(|_| words.text(at.saturating_add(1)));
            refusal = self.periods.set(name, value).err();
            at = at.saturating_add(2);
        }
        // Reschedule whatever is waiting under an old period.
        let now = self.now;
        let names: Vec<String> = self.masters.keys().cloned().collect();
        for name in names {
            self.with(&name, |duke, master| {
                for server in master.servers_mut() {
                    server.hurry(now, &duke.periods);
                }
            });
        }
        for (number, peer) in self.peers.iter_mut() {
            peer.link.hurry(now, self.periods.ping);
            self.run_queue.wake_peer(*number);
        }
        refusal.map_or_else(Frame::ok, Frame::error)
    }
}
