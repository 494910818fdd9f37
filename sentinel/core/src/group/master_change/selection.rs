//! Whom a leader asks before it chooses a successor, and whose answers it waits for.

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

    /// Asks the nodes how much they have, and returns those that are waited for. If another one comes back, what it said before
    /// does not count.
    fn ask_anew(&mut self, group: &GroupView<'_, N>) -> BTreeSet<N> {
        let mut awaited = BTreeSet::new();
        for (node, said) in &group.nodes {
            let is_master = *node == group.master;
            if (said.is_linked && !said.is_down) || (is_master && self.awaits_master(group, said)) {
                awaited.insert(*node);
            } else if is_master && matches!(group.order, Order::Stock(_)) {
                // Where no history is kept only its last word tells that it made way, and with how much.
                continue;
            }
            self.request([Step::AskAnew(*node)]);
        }
        awaited
    }

    /// Whether the master will answer although it is out of reach or counts as down.
    fn awaits_master(&self, group: &GroupView<'_, N>, said: &NodeView<'_>) -> bool {
        // Its connection may just have been cut, with those of all clients.
        let is_moved = self.cause != Cause::Outage && !said.is_down;
        let has_lost_role =
            matches!(group.order, Order::History(master_role) if master_role != MasterRole::Holds);
        is_moved || (has_lost_role && said.is_linked)
    }

    /// Detaches all that have the group's data, a master in reach included, and asks them behind that. Returns who they are.
    fn set_aside(&mut self, group: &GroupView<'_, N>, mark: Mark) -> BTreeSet<N> {
        let nodes: BTreeSet<N> = group.witnesses().map(|(node, _)| node).collect();
        for node in &nodes {
            self.request([Step::SetAside(*node, mark), Step::AskAnew(*node)]);
        }
        nodes
    }
}
