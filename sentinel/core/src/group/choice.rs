//! Whom to promote: which node has the best claim to the master's place.
//!
//! Closed groups know the history of their data and go by it; open ones go by what stock Sentinel goes by. A node that is
//! empty, half synced or of another history is never promoted while a better one may come back.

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

/// What claims are ordered by.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Order<N> {
    /// By data, then by priority, because what only one node has would be lost; and by how the master holds its role.
    History(MasterRole),
    /// By priority, then by data; and replicas before masters, unless one of these has taken over already. Of masters the one
    /// comes first that the lost one follows: a leader made it master, and has not told yet or died before it could.
    Stock(Option<N>),
}

/// How a node comes to the master's place; the last one goes first.
#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Title {
    /// A master of its own. What it took is not the group's data, but all there is.
    Stranger,
    /// The master itself, which became a replica or was started anew.
    Itself,
    /// It has what the master has, and more.
    Successor,
    /// A replica whose data is not whole, or of an older history.
    Doubtful,
    Replica,
}

/// What a node has to offer: the greatest claim wins. Names settle what is equal, so that all Dukes choose alike.
#[derive(Eq, Ord, PartialEq, PartialOrd)]
struct Claim<'s> {
    title: Title,
    weights: [u64; 2],
    /// A master that never had a replica tells the offset 0, whatever it has.
    has_keys: bool,
    name: Reverse<(bool, &'s str)>,
}

impl NodeView<'_> {
    /// The same of a node that may take the master's place. If it cannot just now, its data is withheld: it may have more
    /// than it shows, as long as it is awaited.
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

    /// Why a living master is not moved to this node, in words for people; nothing, if it can be.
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

    /// Whether it has yet to say what it is now. Who never said that, or refuses to, is not waited for.
    fn owes_word(&self) -> bool {
        !self.is_fresh && !self.info.run_id.is_empty() && !self.info.is_withheld
    }

    /// Whether it has data to go on with, and nothing keeps it from being master. The master itself is down by its role alone.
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
    /// The node to promote, if there is one.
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

    /// Whether the master, which lives, may be moved to this node.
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
            // It gets its role back if the leader that it made way for came to nothing.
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
        // The lower number wins, as in Sentinel. A master that made way comes behind whoever has as much.
        let priority = u64::from(u32::MAX.saturating_sub(info.priority));
        let weights = match self.order {
            Order::History(_) => [amount, if is_itself { 0 } else { priority }],
            // A replica that knows no offset tells 1.
            Order::Stock(_) => [priority, amount.max(1)],
        };
        Some(Claim {
            title,
            weights,
            has_keys: info.keys > 0,
            name: Reverse((info.run_id.is_empty(), &info.run_id)),
        })
    }

    /// How a node of an open group comes to the master's place; `leader` is whom the master follows.
    fn stock_title(
        &self,
        node: N,
        said: &NodeView<'_>,
        by_data: Title,
        leader: Option<N>,
    ) -> Option<Title> {
        // A master that made way has all that it acknowledged, and goes before whoever has less.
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

    /// Whether the node that the master follows has all of its data, and no less than the `best` of the others: offsets go on
    /// from one master to the next. What a master said before it was lost may be of the time before it was made one.
    fn has_taken_over(&self, leader: N, best: N) -> bool {
        let offset = |node| self.nodes.get(&node).map(|said| said.info.offset);
        let has_all = self.fresh(&self.master).is_some() && self.heir(self.master) == leader;
        has_all && offset(leader) >= offset(best)
    }

    /// Whether the master made way, and somebody who is not down has not been heard: a leader may just have promoted that one,
    /// which ends its connections.
    fn may_overlook_heir(&self) -> bool {
        let own = self.nodes.get(&self.master);
        let made_way = match self.order {
            Order::History(master_role) => master_role.made_way().is_some(),
            Order::Stock(_) => own.is_some_and(|own| own.is_fresh && own.is_replica()),
        };
        let is_unheard = |said: &NodeView<'_>| said.owes_word() && !said.is_down;
        made_way && self.nodes.values().any(is_unheard)
    }

    /// Whether the master takes no writes, as far as is known.
    fn is_vacant(&self) -> bool {
        let master = self.nodes.get(&self.master);
        master.is_none_or(|master| master.is_down || master.is_replica())
    }

    /// The master itself, if it is back from a restart with a part of the present history. Another one that has as much
    /// and could be promoted goes first; one that may never be (`replica-priority 0`) is not waited for if it has no more.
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

    /// Who goes on when nobody else holds a part of the present history: the master itself, once it is back, or whoever
    /// read more of the same history from its disk. If it is back without a single key, somebody who has some takes
    /// its place, but only once everybody was heard, and if that one has all that the others have: between histories
    /// that went apart people choose.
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

    /// The master itself, if it is back from a restart and nobody else may hold as much of its history.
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

    /// Whoever takes writes already, and has all that the chosen node has: a leader that came to nothing made it
    /// master, and what it took since would be lost. A master has all of its own history, whatever a replica of it said
    /// a moment later.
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
