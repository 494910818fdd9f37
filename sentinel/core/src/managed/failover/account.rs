//! How a master came about that this Duke made: what the Dukes had found of the one before it, and how long each part took.
//!
//! For people, in the log and in `DUKE STATUS`. Nothing is decided by it.

use std::{fmt, net::SocketAddr, time::Duration};

use duke_resp::Frame;

use crate::{
    group::evidence::Evidence,
    managed::{Managed, node::Node},
    session::report::{Fields, row},
    time::{Time, millis},
};

/// The parts of replacing a master, in their order. The first two only if it was lost.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Stage {
    /// From its last sign of life until this Duke found it down.
    Detection,
    /// Until enough Dukes found it down.
    Agreement,
    /// Until this Duke was elected.
    Election,
    /// Until somebody was told to become master, and a living one had made way.
    Selection,
    /// Until that one took writes.
    Promotion,
}

impl Stage {
    /// The stage that ends with an event.
    fn ended_by(event: &str) -> Option<Self> {
        match event {
            "+elected-leader" => Some(Self::Election),
            "+failover-state-send-slaveof-noone" => Some(Self::Selection),
            "+promoted-slave" => Some(Self::Promotion),
            _ => None,
        }
    }

    fn word(self) -> &'static str {
        match self {
            Self::Detection => "detection",
            Self::Agreement => "agreement",
            Self::Election => "election",
            Self::Selection => "selection",
            Self::Promotion => "promotion",
        }
    }
}

/// The account of one succession.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Account {
    /// What the Dukes had found of the former master, a clause; empty if it was well.
    evidence: String,
    begun: Time,
    /// When each stage was over.
    ends: Vec<(Stage, Time)>,
}

impl Account {
    /// A master that is well is to make way, from `now` on.
    fn of_order(now: Time) -> Self {
        Self {
            begun: now,
            ..Self::default()
        }
    }

    /// A stage is over. One that was gone through again is over when it was the last time.
    fn note(&mut self, now: Time, event: &str) {
        if let Some(stage) = Stage::ended_by(event) {
            self.ends.retain(|(other, _)| *other < stage);
            self.ends.push((stage, now));
        }
    }

    /// How long each stage took.
    fn stages(&self) -> impl Iterator<Item = (&'static str, Duration)> {
        let begins = std::iter::once(self.begun).chain(self.ends.iter().map(|(_, end)| *end));
        let ends = self.ends.iter().zip(begins);
        ends.map(|((stage, end), begin)| (stage.word(), end.since(begin)))
    }

    /// What `DUKE STATUS` says of it.
    pub(crate) fn tell(&self, fields: &mut Fields) {
        fields.add("made-because", &self.evidence);
        let rows = self
            .stages()
            .map(|(stage, took)| row([stage, &millis(took).to_string()]));
        fields.add_frame("made-within", Frame::Array(rows.collect()));
    }
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (stage, took)) in self.stages().enumerate() {
            let comma = if index > 0 { ", " } else { "" };
            write!(f, "{comma}{stage} {} ms", millis(took))?;
        }
        Ok(())
    }
}

/// The accounts of the running succession and of the last one that this Duke finished.
#[derive(Debug, Default)]
pub(crate) struct Accounts {
    open: Account,
    /// With the generation and epoch of the master that it made.
    closed: Option<((u64, u64), Account)>,
    /// When the present master closed its connection to this Duke, unless it has answered since.
    hung_up: Option<Time>,
}

impl Accounts {
    pub(crate) fn master_hung_up(&mut self, now: Time) {
        self.hung_up = Some(now);
    }

    /// The master answered, or is another one.
    pub(crate) fn forget_hang_up(&mut self) {
        self.hung_up = None;
    }

    /// The running succession has made `by` the master of this generation and epoch.
    pub(crate) fn close(&mut self, by: SocketAddr, (generation, epoch): (u64, u64)) {
        let account = std::mem::take(&mut self.open);
        tracing::info!(%by, epoch, evidence = account.evidence.as_str(), stages = %account, "promoted a new master");
        self.closed = Some(((generation, epoch), account));
    }
}

impl Managed {
    /// Opens the account of a succession for which this Duke stands.
    pub(crate) fn open_account(&mut self) {
        self.accounts.open = match (self.lost_master(), self.agreement.since()) {
            (Some((master, down)), Some(agreed)) => {
                let silent = master.link.silent_since();
                let last = self.accounts.hung_up.into_iter().chain(silent).min();
                let ends = [(Stage::Detection, down), (Stage::Agreement, agreed)];
                Account {
                    evidence: self.words_for(master),
                    begun: last.unwrap_or(down).min(down),
                    ends: ends.into(),
                }
            }
            (_, _) => Account::of_order(self.now),
        };
    }

    /// Enters an event of the running succession. The master may have been lost after somebody ordered it to be moved.
    pub(crate) fn enter_in_account(&mut self, event: &str) {
        self.accounts.open.note(self.now, event);
        if event == "+selected-slave"
            && self.agreement.is_reached()
            && let Some((master, _)) = self.lost_master()
        {
            self.accounts.open.evidence = self.words_for(master);
        }
    }

    /// How the present master came about, if this process promoted it. To have stood in its epoch is not enough: this Duke
    /// may have lost that election.
    pub(crate) fn account_of_master(&self) -> Option<&Account> {
        let (made, account) = self.accounts.closed.as_ref()?;
        (*made == self.durable.configured()).then_some(account)
    }

    /// The master, and since when this Duke finds it down, if it does.
    fn lost_master(&self) -> Option<(&Node, Time)> {
        let master = self.master()?;
        Some((master, master.down?))
    }

    /// What the Dukes found, and how many of them.
    fn words_for(&self, master: &Node) -> String {
        let count = self.decisive_count().all();
        let all = self.durable.roster.members().len();
        let what = match master.evidence {
            Evidence::Silence => {
                let patience = millis(master.waited(self.patience()));
                format!("had no answer from it for {patience} ms")
            }
            Evidence::RoleLost => "found it restarted or demoted".to_owned(),
            Evidence::Exited => {
                "found it gone: its agent saw it exit, and replication had stopped".to_owned()
            }
            Evidence::ConnectionRefused => {
                "were refused by it, and replication had stopped".to_owned()
            }
        };
        format!("{count} of {all} Dukes {what}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Time {
        Time::from_millis(ms)
    }

    #[test]
    fn each_stage_is_counted_from_the_end_of_the_one_before_it() {
        let mut account = Account::of_order(at(100));
        for (ms, event) in [
            (103, "+elected-leader"),
            (103, "+failover-state-select-slave"),
            (110, "+failover-state-send-slaveof-noone"),
            (112, "+promoted-slave"),
        ] {
            account.note(at(ms), event);
        }
        let told = "election 3 ms, selection 7 ms, promotion 2 ms";
        assert_eq!(account.to_string(), told);
    }

    #[test]
    fn what_was_tried_in_vain_belongs_to_the_stage_that_was_gone_through_again() {
        let mut account = Account::of_order(at(0));
        for (ms, event) in [
            (5, "+elected-leader"),
            (6, "+failover-state-send-slaveof-noone"),
            (9, "+elected-leader"),
            (20, "+failover-state-send-slaveof-noone"),
        ] {
            account.note(at(ms), event);
        }
        assert_eq!(account.to_string(), "election 9 ms, selection 11 ms");
    }
}
