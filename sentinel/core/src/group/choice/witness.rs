//! Selects the server to promote when replicas confirm writes, so that no confirmed write is lost.
//!
//! A write is confirmed once a majority of the data servers has it, including the master. Any set of half the servers,
//! rounded up, overlaps that majority. These servers are the *witnesses*: a server that has all the data of that many
//! witnesses has every confirmed write. A server that may have lost a write that it confirmed, for example in a
//! restart, is no witness.
//!
//! The leader [sets the witnesses aside](crate::info::aside), that is, detaches them from their master, before it
//! compares them. Too few servers then remain to confirm another write, either for the old master if it is still
//! running, or for a master that another leader has promoted.

use std::cmp::Reverse;

use crate::{
    group::choice::{GroupView, NodeView, Order},
    info::aside::Mark,
    mutation::Mutant,
};

impl NodeView<'_> {
    /// Whether the server was set aside in `epoch`.
    fn is_aside(&self, epoch: u64) -> bool {
        self.info.role.mark() == Some(Mark::of(epoch))
    }
}

impl<N: Copy + Ord> GroupView<'_, N> {
    /// Whether clients rely on writes that replicas have confirmed.
    pub(crate) fn needs_witnesses(&self) -> bool {
        self.needed_witnesses > 0 && !self.broken.is(Mutant::PromoteUnconfirmed)
    }

    /// The reachable servers that still hold every write that they confirmed, or that was confirmed to them as master.
    pub(crate) fn witnesses(&self) -> impl Iterator<Item = (N, &NodeView<'_>)> {
        let nodes = self.nodes.iter().map(|(node, said)| (*node, said));
        nodes.filter(|(node, said)| {
            said.kept.is_some() && said.is_ready() && self.is_there(node, said)
        })
    }

    /// Whether the server responds. A master that stepped down counts as down after a while, but still responds.
    fn is_there(&self, node: &N, said: &NodeView<'_>) -> bool {
        let made_way =
            matches!(self.order, Order::History(master_role) if master_role.made_way().is_some());
        !said.is_down || (*node == self.master && made_way)
    }

    /// Whether enough witnesses are reachable, or none are needed.
    pub(crate) fn has_witnesses(&self) -> bool {
        !self.needs_witnesses() || self.witnesses().count() >= self.needed_witnesses
    }

    /// Whether a reachable witness has not been set aside in `epoch`, and so may still be confirming writes.
    pub(crate) fn may_confirm(&self, epoch: u64) -> bool {
        self.witnesses().any(|(_, said)| !said.is_aside(epoch))
    }

    /// The server to promote in place of a failed master. `None` also if the best one is barred, or must wait for a
    /// server with more data.
    ///
    /// Where witnesses are needed, only those set aside in the epoch `aside` count. Without an epoch all of them count,
    /// which predicts whether setting them aside could succeed.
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
            // On a tie the current master wins, because nothing needs to be copied. Its predecessor ranks last: it may
            // have stepped down because its pod is terminating.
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
