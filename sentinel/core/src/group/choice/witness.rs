//! Whom to promote where replicas confirm clients' writes: nobody who may lack one that was confirmed.
//!
//! A write is confirmed once a majority of the data nodes has it, the master among them. Of all nodes but half of them,
//! rounded down, at least one has it; so whoever has all that each of so many has lacks nothing. They are
//! [set aside](crate::info::aside) before that is found out: from then on too few are left to confirm
//! another write to the lost master, if it lives, or to one that another leader has made.

use std::cmp::Reverse;

use crate::{
    group::choice::{GroupView, NodeView, Order},
    info::aside::Mark,
    mutation::Mutant,
};

impl NodeView<'_> {
    /// Whether it was set aside in this epoch.
    fn is_aside(&self, epoch: u64) -> bool {
        self.info.role.mark() == Some(Mark::of(epoch))
    }
}

impl<N: Copy + Ord> GroupView<'_, N> {
    /// Whether clients rely on writes that replicas confirmed.
    pub(crate) fn needs_witnesses(&self) -> bool {
        self.needed_witnesses > 0 && !self.broken.is(Mutant::PromoteUnconfirmed)
    }

    /// Everybody in reach who has kept what it confirmed, or had confirmed as master.
    pub(crate) fn witnesses(&self) -> impl Iterator<Item = (N, &NodeView<'_>)> {
        let nodes = self.nodes.iter().map(|(node, said)| (*node, said));
        nodes.filter(|(node, said)| {
            said.kept.is_some() && said.is_ready() && self.is_there(node, said)
        })
    }

    /// A master that made way is found down for that after a while, and answers all the same.
    fn is_there(&self, node: &N, said: &NodeView<'_>) -> bool {
        let made_way =
            matches!(self.order, Order::History(master_role) if master_role.made_way().is_some());
        !said.is_down || (*node == self.master && made_way)
    }

    /// Whether as many as are needed, if any, are in reach.
    pub(crate) fn has_witnesses(&self) -> bool {
        !self.needs_witnesses() || self.witnesses().count() >= self.needed_witnesses
    }

    /// Whether somebody may still be confirming writes who can be set aside in this epoch.
    pub(crate) fn may_confirm(&self, epoch: u64) -> bool {
        self.witnesses().any(|(_, said)| !said.is_aside(epoch))
    }

    /// The node to promote in a lost master's place. Where witnesses are needed only those count that were set `aside` in
    /// this epoch; before that was done it is nobody if nobody could be found.
    pub(crate) fn successor(&self, aside: Option<u64>) -> Option<N> {
        let best = if self.needs_witnesses() {
            self.best_witness(aside)
        } else {
            self.best()
        };
        let is_free = |node: &N| self.nodes.get(node).is_none_or(|said| said.bar.is_none());
        best.filter(|node| is_free(node) && self.awaited_by(*node).is_empty())
    }

    fn best_witness(&self, aside: Option<u64>) -> Option<N> {
        if self.may_overlook_heir() {
            return None;
        }
        let counts = |said: &NodeView<'_>| aside.is_none_or(|epoch| said.is_aside(epoch));
        let witnesses = self.witnesses().filter(|(_, said)| counts(said));
        let witnesses: Vec<(N, &NodeView<'_>)> = witnesses.collect();
        let spared = usize::from(self.broken.is(Mutant::TrustFewerWitnesses));
        let needed = self.needed_witnesses.saturating_sub(spared);
        let able = witnesses.iter().filter(|(node, said)| {
            let is_able = *node == self.master || (said.is_able() && said.info.priority > 0);
            let is_wanted = said.data.obstacle().is_none();
            is_able && is_wanted && said.kept.is_some_and(|kept| kept.is_fit)
        });
        let claims = able.filter_map(|(node, said)| {
            let includes = |(_, other): &&(N, &NodeView<'_>)| {
                let both = said.kept.zip(other.kept);
                both.is_some_and(|(kept, theirs)| kept.includes(said.info, theirs, other.info))
            };
            let held = witnesses.iter().filter(includes).count();
            // Of those that have as much the master itself goes first: then there is nothing to copy. Its predecessor goes
            // last: it may have made way because its pod is leaving.
            let preferred = (
                *node == self.master,
                !said.info.untouched,
                Reverse(said.info.priority),
            );
            let claim = (held, preferred, Reverse(&said.info.run_id), *node);
            (held >= needed).then_some(claim)
        });
        claims.max().map(|(.., node)| node)
    }
}
