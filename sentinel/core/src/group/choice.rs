//! Selects the server to promote.
//!
//! Each eligible server gets a [`Claim`], and the greatest claim wins. Managed mode tracks the group's replication IDs,
//! and ranks servers by how much data they have and then by priority. Standalone mode ranks by priority and then by
//! offset, like Redis Sentinel. Run IDs break ties, so that Dukes with the same information select the same server.
//! Where replicas confirm writes, a failover uses the rules in [`witness`] instead.
//!
//! Promotion makes every other server copy the selected one. Managed mode therefore passes over a server that is empty
//! after a restart, is in its initial sync or has an unrelated replication ID, unless it is the last resort after the
//! master has restarted. Standalone mode passes over an empty server while another may return with data, but only for
//! `failover-timeout` and not in a requested failover.
//!
//! If an interrupted failover has already promoted a server that has all of the winner's data, that server is kept.

mod fuller;
mod view;
pub(crate) mod witness;

use std::cmp::Reverse;

pub(crate) use self::{
    fuller::{Lag, Reserve},
    view::{GroupView, NodeView, Terms},
};
use super::{
    history::{Data, holds_all_of},
    observed_state::MasterRole,
};
use crate::{
    info::{Info, Role},
    mutation::Mutant,
};

/// How servers are ranked.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Order<N> {
    /// Managed mode: by data and then by priority, because writes that only one server has would otherwise be lost. The
    /// value says whether the current master still has its role.
    History(MasterRole),
    /// Standalone mode: by priority and then by data. Replicas rank above masters, unless a master has already taken
    /// over.
    ///
    /// The value is the server that the old master replicates from, which ranks first among masters. A leader promoted
    /// it, and has not announced that yet or died before it could.
    Stock(Option<N>),
}

/// The grounds on which a server can become master, from weakest to strongest.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Title {
    /// An independent master. Its writes are not the group's data, but there is no other data.
    Stranger,
    /// The current master, after it became a replica or restarted.
    Itself,
    /// A server that has all of the master's data, and more.
    Successor,
    /// A replica whose data is incomplete, or has an older replication ID.
    Doubtful,
    Replica,
}

/// A server's rank as a candidate for promotion. The greatest claim wins. Run IDs break ties, so that all Dukes agree.
#[derive(Eq, Ord, PartialEq, PartialOrd)]
struct Claim<'s> {
    title: Title,
    weights: [u64; 2],
    /// A master that never had a replica reports offset 0, even if it has data.
    has_keys: bool,
    name: Reverse<(bool, &'s str)>,
}

impl NodeView<'_> {
    /// Marks the server's data as withheld or useless if it cannot be promoted now.
    ///
    /// While `is_awaited`, an unreachable or loading server counts as withheld, because it may have more data than it
    /// has reported.
    pub(crate) fn weighed(self, is_reached: bool, is_awaited: bool) -> Self {
        let is_useless = matches!(self.data, Data::Useless(_));
        let data = match self.info {
            _ if !is_reached && !is_awaited => Data::Useless("is unreachable"),
            _ if !is_reached => Data::Withheld("is unreachable"),
            Info { loading: true, .. } if is_awaited || !is_useless => {
                Data::Withheld("is loading its data")
            }
            _ if is_useless => self.data,
            Info { priority: 0, .. } => Data::Withheld("has replica-priority 0"),
            _ if self.is_spared => Data::Withheld("failed a recent promotion"),
            _ => self.data,
        };
        Self { data, ..self }
    }

    /// Why this server cannot be the target of a switchover, as text for users. `None` if it can.
    pub(crate) fn obstacle_of_heir(&self) -> Option<&'static str> {
        match self.data {
            Data::Useless(why) | Data::Withheld(why) => Some(why),
            Data::Doubtful(_) => Some("has not completed a full sync"),
            Data::Sure(_) if self.is_able() => self.bar,
            Data::Sure(_) => Some("does not answer"),
        }
    }

    fn is_replica(&self) -> bool {
        matches!(self.info.role, Role::Replica { .. })
    }

    /// Whether a fresh `INFO` reply is still expected. A server that has never replied, or rejects `INFO`, is not
    /// waited for.
    fn owes_word(&self) -> bool {
        !self.is_fresh && !self.info.run_id.is_empty() && !self.info.is_withheld
    }

    /// Whether the server has keys and can be promoted. A master that counts as down only because it is now a replica
    /// qualifies.
    pub(crate) fn could_lead(&self) -> bool {
        let answers = !self.is_down || (self.is_replica() && !self.is_absent);
        let Info { keys, priority, .. } = *self.info;
        answers && self.is_ready() && !self.is_spared && keys > 0 && priority > 0
    }

    fn is_ready(&self) -> bool {
        self.is_fresh && !self.info.loading
    }

    fn is_able(&self) -> bool {
        self.is_ready() && !self.is_down && !self.is_spared && self.info.priority > 0
    }
}

impl<N: Copy + Ord> GroupView<'_, N> {
    /// The server to promote, if there is one.
    pub(crate) fn best(&self) -> Option<N> {
        let nodes = self.nodes.iter().filter(|_| !self.may_overlook_heir());
        let claims = nodes.filter_map(|(node, said)| Some((self.claim(*node, said)?, *node)));
        let (_, best) = claims.max()?;
        Some(match self.order {
            _ if self.broken.is(Mutant::PassOverHeir) => best,
            Order::Stock(_) if !self.is_vacant() => best,
            Order::Stock(Some(leader)) if self.has_taken_over(leader, best) => leader,
            Order::Stock(_) | Order::History(_) => {
                let heir = self.heir(best);
                self.fullest(heir).map_or(heir, |node| self.heir(node))
            }
        })
    }

    /// Whether `node` can be the target of a switchover.
    pub(crate) fn may_inherit(&self, node: &N) -> bool {
        let said = self.nodes.get(node);
        *node != self.master && said.is_some_and(|said| said.obstacle_of_heir().is_none())
    }

    fn claim<'s>(&self, node: N, said: &NodeView<'s>) -> Option<Claim<'s>> {
        let (info, is_itself) = (said.info, node == self.master);
        let (by_data, mut amount) = match said.data {
            Data::Useless(_) | Data::Withheld(_) => (None, info.offset),
            Data::Doubtful(amount) => (Some(Title::Doubtful), amount),
            Data::Sure(amount) => (Some(Title::Replica), amount),
        };
        let title = match self.order {
            // A master that stepped down is promoted again if the leader that demoted it did not finish.
            Order::History(master_role) if is_itself && master_role.made_way().is_some() => {
                by_data.filter(|_| said.is_ready())?
            }
            Order::History(_) if is_itself => self
                .rejoined(by_data, said)
                .or_else(|| self.last_resort(node, said))?,
            Order::History(_) => {
                let careless = self.broken.is(Mutant::PromoteHalfSynced) && !info.role.is_blank();
                let title = by_data.or_else(|| self.last_resort(node, said));
                title.or_else(|| (careless && said.is_able()).then_some(Title::Stranger))?
            }
            Order::Stock(leader) => self.stock_title(node, said, by_data?, leader)?,
        };
        if self.broken.is(Mutant::PromoteLowest) {
            amount = u64::MAX.saturating_sub(amount);
        }
        // The lower priority number wins, as in Sentinel. The current master ranks below replicas with as much data.
        let priority = u64::from(u32::MAX.saturating_sub(info.priority));
        let weights = match self.order {
            Order::History(_) => [amount, if is_itself { 0 } else { priority }],
            // A replica without an offset reports 1.
            Order::Stock(_) => [priority, amount.max(1)],
        };
        Some(Claim {
            title,
            weights,
            has_keys: info.keys > 0,
            name: Reverse((info.run_id.is_empty(), &info.run_id)),
        })
    }

    /// A server's title in standalone mode. `leader` is the server that the old master replicates from.
    fn stock_title(
        &self,
        node: N,
        said: &NodeView<'_>,
        by_data: Title,
        leader: Option<N>,
    ) -> Option<Title> {
        // A master that stepped down has every write that it acknowledged, and outranks replicas with less.
        let is_behind = self.nodes.get(&self.master).is_some_and(|own| {
            let may_return = own.is_fresh && own.data.obstacle().is_none();
            may_return && own.info.role.is_blank() && own.info.offset > said.info.offset
        });
        match (said.is_replica(), node == self.master) {
            (true, true) => Some(Title::Itself),
            (true, false) if is_behind => None,
            (true, false) => Some(by_data),
            (false, false) if leader == Some(node) => self.is_vacant().then_some(Title::Successor),
            (false, false) => self.is_vacant().then_some(Title::Stranger),
            (false, true) => None,
        }
    }

    /// Whether `leader`, which the old master replicates from, has all of the old master's data and no less than
    /// `best`.
    ///
    /// Offsets are comparable because they continue across a promotion. The old master's `INFO` must be fresh, since an
    /// older reply may predate its own promotion.
    fn has_taken_over(&self, leader: N, best: N) -> bool {
        let offset = |node| self.nodes.get(&node).map(|said| said.info.offset);
        let has_all = self.fresh(&self.master).is_some() && self.heir(self.master) == leader;
        has_all && offset(leader) >= offset(best)
    }

    /// Whether the master has stepped down while a live server has not replied yet. Another leader may just have
    /// promoted that server, which closes its connections.
    fn may_overlook_heir(&self) -> bool {
        let own = self.nodes.get(&self.master);
        let made_way = match self.order {
            Order::History(master_role) => master_role.made_way().is_some(),
            Order::Stock(_) => own.is_some_and(|own| own.is_fresh && own.is_replica()),
        };
        let is_unheard = |said: &NodeView<'_>| said.owes_word() && !said.is_down;
        made_way && self.nodes.values().any(is_unheard)
    }

    /// Whether the master is known not to accept writes: it is down or has become a replica.
    fn is_vacant(&self) -> bool {
        let master = self.nodes.get(&self.master);
        master.is_none_or(|master| master.is_down || master.is_replica())
    }

    /// The title of the current master if it has restarted with some of the group's current data.
    ///
    /// It competes with the other eligible servers, which win a tie. If there are none, it must have all the data of
    /// the others, so a server with `replica-priority 0` is waited for only if it has more.
    fn rejoined(&self, by_data: Option<Title>, said: &NodeView<'_>) -> Option<Title> {
        let is_lost = matches!(self.order, Order::History(MasterRole::Lost));
        let has_part = by_data == Some(Title::Replica) && said.info.keys > 0;
        let others = || self.nodes.iter().filter(|(node, _)| **node != self.master);
        let is_rivalled = others().any(|(_, other)| other.data.obstacle().is_none());
        let has_all = others().all(|(_, other)| {
            let is_useless = matches!(other.data, Data::Useless(_));
            let is_foreign = is_useless && !holds_all_of(other.info, said.info);
            other.is_ready() && (is_foreign || holds_all_of(said.info, other.info))
        });
        let goes_on = is_lost && has_part && said.is_ready() && (is_rivalled || has_all);
        goes_on.then_some(Title::Replica)
    }

    /// The title of a server when only the restarted master may have the group's current data.
    ///
    /// The master qualifies, and so does a server that loaded more of the same replication history from disk. If the
    /// master came back empty, a server with keys replaces it, but only after every server has replied and only if it
    /// has all the data of the others. A user must choose between histories that have diverged.
    fn last_resort(&self, node: N, said: &NodeView<'_>) -> Option<Title> {
        let master = self.returned()?;
        let mut others = self
            .nodes
            .iter()
            .filter(|(other, _)| **other != self.master);
        let is_empty = master.info.keys == 0;
        if is_empty && !others.clone().all(|(_, other)| other.is_ready()) {
            return None;
        }
        if node == self.master {
            let goes_on = !is_empty || others.all(|(_, other)| other.info.keys == 0);
            return goes_on.then_some(Title::Itself);
        }
        let has_all = if is_empty {
            let has_all = |other: &NodeView<'_>| {
                let is_on_the_way = other.position.is_some() && other.position <= said.position;
                other.info.keys == 0 || is_on_the_way || holds_all_of(said.info, other.info)
            };
            said.info.keys > 0 && others.all(|(other, it)| *other == node || has_all(it))
        } else {
            said.info.offset > master.info.offset && holds_all_of(said.info, master.info)
        };
        (has_all && said.is_able()).then_some(Title::Successor)
    }

    /// The current master, if it has restarted and no other server can have more of its data.
    fn returned(&self) -> Option<&NodeView<'_>> {
        let is_lost = matches!(self.order, Order::History(MasterRole::Lost));
        let master = self
            .nodes
            .get(&self.master)
            .filter(|it| is_lost && it.is_ready())?;
        let is_outdone = |(node, said): (&N, &NodeView<'_>)| {
            let has_no_more =
                said.is_ready() && said.position.is_some() && said.position <= master.position;
            *node == self.master || has_no_more || matches!(said.data, Data::Useless(_))
        };
        self.nodes.iter().all(is_outdone).then_some(master)
    }

    /// Returns a server that is already a master and has all of `chosen`'s data, or else `chosen`.
    ///
    /// An interrupted failover promoted that server, and the writes that it has accepted since would otherwise be lost.
    /// A master has all data under its own replication ID, even if its replica was sampled later and shows a higher
    /// offset.
    fn heir(&self, chosen: N) -> N {
        let takes_over = |node: &N, said: &NodeView<'_>| {
            let (own, data) = (&said.info.lineage, self.nodes.get(&chosen)?.info);
            let is_its_own = own.is_known() && own.now == data.lineage.now;
            let has_all = is_its_own || holds_all_of(said.info, data);
            let is_master = said.info.role == Role::Master && *node != self.master;
            (is_master && has_all && said.is_able()).then_some((said.info.offset, *node))
        };
        let heirs = self.nodes.iter();
        let heirs = heirs.filter_map(|(node, said)| takes_over(node, said));
        heirs.max().map_or(chosen, |(_, heir)| heir)
    }
}

#[cfg(test)]
mod tests;
