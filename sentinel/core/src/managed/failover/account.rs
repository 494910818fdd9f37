//! Records why this Duke replaced a master and how long each stage took.
//!
//! The record appears in the log, and as `made-because` and `made-within` in `DUKE STATUS`. It is only for diagnosis:
//! no decision depends on it, and it is not persisted.

use std::{fmt, net::SocketAddr, time::Duration};

use duke_resp::Frame;

use crate::{
    group::evidence::Evidence,
    managed::{Managed, node::Node},
    session::report::{Fields, row},
    time::{Time, millis},
};

/// The stages of a master change, in order. The first two apply only to a failover.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Stage {
    /// From the first sign of the failure until this Duke marked the master as down.
    Detection,
    /// Until enough Dukes reported it as down.
    Agreement,
    /// Until this Duke was elected.
    Election,
    /// Until the promotion was sent. In a switchover, this includes demoting the old master.
    Selection,
    /// Until the new master reported its role.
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

/// The evidence and timings of one master change.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Account {
    /// What the Dukes observed of the old master, as a clause. Empty if it was healthy.
    evidence: String,
    begun: Time,
    /// When each stage ended.
    ends: Vec<(Stage, Time)>,
}

impl Account {
    /// Starts the record of a switchover.
    fn of_order(now: Time) -> Self {
        Self {
            begun: now,
            ..Self::default()
        }
    }

    /// Records the end of the stage that `event` completes, if any. A repeated stage keeps its latest end.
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

    /// Adds the record to `DUKE STATUS`.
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

/// The records of the running master change, and of the last one that this Duke completed.
#[derive(Debug, Default)]
pub(crate) struct Accounts {
    open: Account,
    /// The last completed record, with the generation and epoch of the master that it promoted.
    closed: Option<((u64, u64), Account)>,
    /// When the first sign of the master's exit arrived, unless the master has answered since.
    hung_up: Option<Time>,
}

impl Accounts {
    pub(crate) fn master_hung_up(&mut self, now: Time) {
        self.hung_up = Some(now);
    }

    /// Called when the master answers or is replaced.
    pub(crate) fn forget_hang_up(&mut self) {
        self.hung_up = None;
    }

    /// Completes and logs the running record: `by` is now the master of this generation and epoch.
    pub(crate) fn close(&mut self, by: SocketAddr, (generation, epoch): (u64, u64)) {
        let account = std::mem::take(&mut self.open);
        tracing::info!(%by, epoch, evidence = account.evidence.as_str(), stages = %account, "promoted a new master");
        self.closed = Some(((generation, epoch), account));
    }
}

impl Managed {
    /// Starts the record when this Duke stands for election.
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

    /// Records an event of the running master change. The evidence is updated at the selection, because the master may
    /// have failed after a switchover was requested.
    pub(crate) fn enter_in_account(&mut self, event: &str) {
        self.accounts.open.note(self.now, event);
        if event == "+selected-slave"
            && self.agreement.is_reached()
            && let Some((master, _)) = self.lost_master()
        {
            self.accounts.open.evidence = self.words_for(master);
        }
    }

    /// The record for the current master, if this process promoted it. Having stood in that epoch is not enough,
    /// because this Duke may have lost the election.
    pub(crate) fn account_of_master(&self) -> Option<&Account> {
        let (made, account) = self.accounts.closed.as_ref()?;
        (*made == self.durable.configured()).then_some(account)
    }

    /// The master and the time at which this Duke marked it as down, if it is down.
    fn lost_master(&self) -> Option<(&Node, Time)> {
        let master = self.master()?;
        Some((master, master.down?))
    }

    /// Describes the evidence against the master, and how many Dukes reported it.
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
