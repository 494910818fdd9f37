//! Queries the servers before a leader selects one, and decides whose replies to wait for.
//!
//! The first round only requests fresh `INFO`. Where replicas confirm writes, later rounds first detach the
//! [witnesses](crate::group::choice::witness), the servers that hold the confirmed writes, so that their offsets can no
//! longer change.

use std::{collections::BTreeSet, fmt::Debug};

use super::{Cause, MasterChange, Selection, State, Step};
use crate::{
    group::{
        choice::{GroupView, NodeView, Order},
        observed_state::MasterRole,
    },
    info::aside::Mark,
    time::Time,
};

impl<N: Copy + Debug + Ord> MasterChange<N> {
    /// Begins a round of the selection.
    pub(super) fn ask_all(
        &mut self,
        now: Time,
        group: &GroupView<'_, N>,
        (epoch, own, round): (u64, u64, u32),
    ) {
        let asked = if round == 0 {
            self.ask_anew(group)
        } else {
            self.set_aside(group, Mark::of(epoch))
        };
        let since = match &self.state {
            State::Selecting(before) if round > 0 => before.since,
            State::Idle
            | State::Candidate(_)
            | State::Selecting(_)
            | State::HandingOver(_)
            | State::Promoting(_)
            | State::Following(_) => now,
        };
        self.enter(State::Selecting(Selection {
            epoch,
            own,
            round,
            asked,
            since,
            until: now.after(self.selection),
        }));
    }

    /// Requests fresh `INFO` from the servers, and returns those to wait for. The others' earlier replies are
    /// invalidated too, in case they return.
    fn ask_anew(&mut self, group: &GroupView<'_, N>) -> BTreeSet<N> {
        let mut awaited = BTreeSet::new();
        for (node, said) in &group.nodes {
            let is_master = *node == group.master;
            if (said.is_linked && !said.is_down) || (is_master && self.awaits_master(group, said)) {
                awaited.insert(*node);
            } else if is_master && matches!(group.order, Order::Stock(_)) {
                // In standalone mode, only the master's last reply shows that it stepped down, and at which offset.
                continue;
            }
            self.request([Step::AskAnew(*node)]);
        }
        awaited
    }

    /// Whether the master is expected to reply although it is disconnected or counts as down.
    fn awaits_master(&self, group: &GroupView<'_, N>, said: &NodeView<'_>) -> bool {
        // Our connection may just have been closed together with those of all clients.
        let is_moved = self.cause != Cause::Outage && !said.is_down;
        let has_lost_role =
            matches!(group.order, Order::History(master_role) if master_role != MasterRole::Holds);
        is_moved || (has_lost_role && said.is_linked)
    }

    /// Detaches all witnesses, including a reachable master, and then queries them. Returns those servers.
    fn set_aside(&mut self, group: &GroupView<'_, N>, mark: Mark) -> BTreeSet<N> {
        let nodes: BTreeSet<N> = group.witnesses().map(|(node, _)| node).collect();
        for node in &nodes {
            self.request([Step::SetAside(*node, mark), Step::AskAnew(*node)]);
        }
        nodes
    }
}
