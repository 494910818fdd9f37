//! `SENTINEL FAILOVER`, which replaces a master on request, and `SENTINEL RESET`, which forgets what was discovered
//! about it.
//!
//! A plain failover needs no votes, while `COORDINATED` holds an election first. `SENTINEL RESET`, `REMOVE` and `SET`
//! can close the connections to a master's servers. They wait while a master change is half done, because they could
//! leave writes paused or the group without a master.

use std::time::Duration;

use duke_resp::{Frame, glob::matches};

use super::Reply;
use crate::{
    group::master_change::Cause,
    standalone::{Standalone, link::purpose::Purpose, master::Master, timer::Sleeper},
    words::{Words, no_master},
};

/// How long clients may keep writing after the reply to a coordinated failover. Valkey's sentinel takes a tick of at
/// least 100 ms for each step before the pause, and callers such as Valkey's tests rely on one last write.
const NOTICE: Duration = Duration::from_millis(100);
/// How often to retry a command that waits for a master change to finish.
const LOOK_AGAIN: Duration = Duration::from_millis(10);
/// After this much silence, stop waiting for a master to confirm the end of its pause.
const RELEASE_PATIENCE: Duration = Duration::from_millis(500);

impl Standalone {
    pub(super) fn failover_command(&mut self, words: Words<'_>) -> Frame {
        let name = words.text(2).to_owned();
        if !self.masters.contains_key(&name) {
            return no_master();
        }
        let done = match (words.len(), words.lower(3).as_str()) {
            (3, _) => self.with(&name, Self::order_failover),
            (4, "coordinated") => self.with(&name, Self::coordinate_failover),
            _ => return Frame::error("ERR Unknown failover option specified"),
        };
        done.unwrap_or_else(no_master)
    }

    /// The error reply if no failover can start now.
    fn failover_fault(&self, master: &Master) -> Option<Frame> {
        let is_being_moved =
            master.server.is_known() && master.server.has_just_stepped_down(self.now);
        if master.master_change.is_on() || is_being_moved {
            return Some(Frame::error("INPROG Failover already in progress"));
        }
        let nobody = self.group_view(master, Cause::Order).best().is_none();
        nobody.then(|| Frame::error("NOGOODSLAVE No suitable replica to promote"))
    }

    /// `SENTINEL FAILOVER … COORDINATED`, as in Valkey 9: an election, followed by a switchover that pauses writes.
    fn coordinate_failover(&mut self, master: &mut Master) -> Frame {
        if let Some(fault) = self.failover_fault(master) {
            return fault;
        }
        if !master.server.info.hands_over {
            return Frame::error("NOGOODPRIMARY Primary does not support FAILOVER command");
        }
        self.stand(master, Cause::Coordination);
        master.master_change.give_notice(NOTICE);
        Frame::ok()
    }

    /// Plain `SENTINEL FAILOVER`. As in Redis Sentinel, it needs no agreement from other sentinels.
    fn order_failover(&mut self, master: &mut Master) -> Frame {
        if let Some(fault) = self.failover_fault(master) {
            return fault;
        }
        let (epoch, unsaved) = self.next_epoch(master);
        let own = self.persist(unsaved);
        master.with_master_change(|master_change, master| {
            let group = self.group_view(master, Cause::Order);
            master_change.lead(self.now, &group, Cause::Order, (epoch, own));
        });
        self.carry_out(master);
        Frame::ok()
    }

    /// Whether a command that closes these masters' connections must wait, because it would leave writes paused or a
    /// group without a master. If so, schedules a retry.
    pub(super) fn waits_for_move(&mut self, is_meant: impl Fn(&str) -> bool) -> bool {
        let is_half_way = |master: &Master| {
            let cut = master.last_promotion.cut();
            let mut asked = master.server.command.pending();
            let is_being_released = asked.any(|(_, purpose)| *purpose == Purpose::Release)
                && master.server.is_calm(self.now, RELEASE_PATIENCE);
            master.master_change.is_half_way()
                || is_being_released
                || cut.is_some_and(|cut| cut.until >= self.now)
        };
        let mut masters = self.masters.values();
        let waits = masters.any(|master| is_half_way(master) && is_meant(&master.name));
        if waits {
            let next = self.now.after(LOOK_AGAIN);
            self.timers.set(Sleeper::Clients, Some(next));
        }
        waits
    }

    pub(super) fn reset_command(&mut self, words: Words<'_>) -> Reply {
        let pattern = words.text(2).as_bytes();
        if self.waits_for_move(|name| matches(pattern, name.as_bytes())) {
            return Reply::AskAgain;
        }
        let meant = self
            .masters
            .keys()
            .filter(|name| matches(pattern, name.as_bytes()));
        let names: Vec<String> = meant.cloned().collect();
        for name in &names {
            self.with(name, Self::reset);
        }
        Reply::Now(Frame::number(names.len()))
    }
}
