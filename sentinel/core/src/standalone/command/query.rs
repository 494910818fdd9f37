//! The `SENTINEL` subcommands `GET-MASTER-ADDR-BY-NAME`, `CKQUORUM`, `IS-MASTER-DOWN-BY-ADDR`, `INFO-CACHE` and
//! `PENDING-SCRIPTS`.
//!
//! All are read-only, except that another sentinel requests a vote with `IS-MASTER-DOWN-BY-ADDR`.

use duke_resp::Frame;

use crate::{
    group::evidence::{Finding, answer},
    session::report::quorum_reply,
    standalone::{Standalone, address::Address, script::State, server::Server},
    time::millis,
    words::{Words, no_master},
};

impl Standalone {
    pub(super) fn master_address(&self, name: &str) -> Frame {
        let Some(master) = self.masters.get(name) else {
            return Frame::NullArray;
        };
        self.address_reply(&master.server.address)
    }

    pub(super) fn check_quorum(&self, name: &str) -> Frame {
        let Some(master) = self.masters.get(name) else {
            return no_master();
        };
        let others = master
            .sentinels
            .values()
            .filter(|witness| witness.down.is_none())
            .filter_map(|witness| self.peers.get(&witness.peer))
            .filter(|peer| peer.address.port != 0 && !peer.denies_votes);
        let usable = others
            .count()
            .saturating_add(usize::from(!self.outbox.is_failing()));
        let fault =
            "This Sentinel cannot write its configuration file, and takes no part in failovers";
        let fault = self.outbox.is_failing().then_some(fault);
        let hints = [
            self.describe_addressless(master),
            self.describe_denials(master),
        ];
        let hints: Vec<String> = hints.into_iter().flatten().collect();
        quorum_reply(usable, master.quorum(), master.majority(), fault, &hints)
    }

    /// `is-master-down-by-addr ip port epoch id`: returns this Duke's opinion and, unless `id` is `*`, its vote.
    pub(super) fn tell_opinion(&mut self, words: Words<'_>) -> Frame {
        let (port, epoch) = (words.text(3).parse::<u16>(), words.text(4).parse::<u64>());
        let (Ok(port), Ok(epoch)) = (port, epoch) else {
            return Frame::error("ERR value is not an integer or out of range");
        };
        let (host, candidate) = (words.text(2), words.text(5).to_owned());
        // Parse the address once. Many masters may be down, and each is asked about ten times a second.
        let asked = Address::new(host, port, self.lookup(host));
        let Some(name) = self.name_at(&asked) else {
            return answer(Finding::default(), ("*".to_owned(), 0));
        };
        let (now, life) = (self.now, self.opinion_life());
        let told = self.with(&name, |duke, master| {
            let (down, gone) = (master.server.down.is_some(), false);
            let finding = Finding { down, gone };
            if candidate == "*" {
                // The sender considers the master down, perhaps only since we last asked it.
                if down && !master.agreement.is_reached() {
                    master.ask_again(now, life);
                }
                return answer(finding, ("*".to_owned(), 0));
            }
            // A candidate considers the master down.
            if let Some(witness) = master.sentinels.get_mut(&candidate) {
                witness.opinion.asks(now);
            }
            answer(finding, duke.vote(master, epoch, &candidate))
        });
        told.unwrap_or(Frame::Null)
    }

    pub(super) fn info_cache(&self, words: Words<'_>) -> Frame {
        let cached = |server: &Server| {
            let age = server.info_at.map_or(0, |at| millis(self.now.since(at)));
            let text = server.info_text.clone().map_or(Frame::Null, Frame::Bulk);
            Frame::Array(vec![Frame::number(age), text])
        };
        let mut items = Vec::new();
        for index in 2..words.len() {
            if let Some(master) = self.masters.get(words.text(index)) {
                items.push(Frame::bulk(master.name.clone()));
                items.push(Frame::Array(master.servers().map(cached).collect()));
            }
        }
        Frame::Array(items)
    }

    pub(super) fn pending_scripts(&self) -> Frame {
        let text = |value: String| Frame::bulk(value);
        let jobs = self.scripts.jobs.iter().map(|job| {
            let words = job.words.iter().cloned().map(Frame::bulk).collect();
            let (flags, pid, key, millis) = match job.state {
                State::Waiting(due) => ("scheduled", 0, "run-delay", millis(due.since(self.now))),
                State::Running { since, pid, .. } => {
                    ("running", pid, "run-time", millis(self.now.since(since)))
                }
            };
            Frame::Map(vec![
                (Frame::bulk("argv"), Frame::Array(words)),
                (Frame::bulk("flags"), Frame::bulk(flags)),
                (Frame::bulk("pid"), text(pid.to_string())),
                (Frame::bulk(key), text(millis.to_string())),
                (Frame::bulk("retry-num"), text(job.attempts.to_string())),
            ])
        });
        Frame::Array(jobs.collect())
    }
}
