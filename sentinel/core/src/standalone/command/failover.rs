//! `SENTINEL FAILOVER` and `RESET`.

use std::time::Duration;

use duke_resp::{Frame, glob::matches};

use super::Reply;
use crate::{
    group::master_change::Cause,
    standalone::{Standalone, link::purpose::Purpose, master::Master, timer::Sleeper},
    words::{Words, no_master},
};

/// How long a coordinated failover lets clients write on behind the answer to its order. Stock needs a tick of 100 ms or
/// more for each step up to there, and who orders one may count on a last write, as Valkey's tests do.
const NOTICE: Duration = Duration::from_millis(100);
/// Between two looks at a command that waits for the end of a move.
const LOOK_AGAIN: Duration = Duration::from_millis(10);
/// A master that owes a PONG for longer is not waited for to confirm the end of its pause.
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

    /// Why no failover can begin now, if none can.
    fn failover_fault(&self, master: &Master) -> Option<Frame> {
        let is_being_moved =
            master.server.is_known() && master.server.has_just_stepped_down(self.now);
        if master.master_change.is_on() || is_being_moved {
            return Some(Frame::error("INPROG Failover already in progress"));
        }
        let nobody = self.group_view(master, Cause::Order).best().is_none();
        nobody.then(|| Frame::error("NOGOODSLAVE No suitable replica to promote"))
    }

    /// As Valkey 9: an election, and a master that hands over.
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

    /// As stock: nobody else is asked, the order itself is enough.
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

    /// Whether a command that would end the connections of these masters has to wait, and is looked at again soon: one of them
    /// would be left holding its clients' writes, or without a master.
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
