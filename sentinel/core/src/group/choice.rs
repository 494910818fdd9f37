//! Whom to promote: which node has the best claim to the master's place.
//!
//! Closed groups know the history of their data and go by it; open ones go by what stock Sentinel goes by. A node that is
//! empty, half synced or of another history is never promoted while a better one may come back.

mod view;
pub(crate) mod witness;

use std::cmp::Reverse;

pub(crate) use self::view::{GroupView, NodeView, Terms};
use super::{
    history::{Data, holds_all_of},
    standing::Reign,
};
use crate::{
    info::{Info, Role},
    mutation::Mutant,
};

/// What claims are ordered by.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Order<N> {
    /// By data, then by priority, because what only one node has would be lost; and by how the master holds its role.
    History(Reign),
    /// By priority, then by data; and replicas before masters. Of these the one comes first that the lost one follows: a
    /// leader made it master, and died before it could tell.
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
    name: Reverse<(bool, &'s str)>,
}

impl NodeView<'_> {
    /// The same of a node that may take the master's place. If it cannot just now, its data is withheld: it may have more
    /// than it shows, as long as it is awaited.
    pub(crate) fn weighed(self, is_reached: bool, is_awaited: bool) -> Self {
        let is_useless = matches!(self.data, Data::Useless(_));
        let data = match self.info {
            _ if !is_reached && !is_awaited => Data::Useless("is out of reach"),
            _ if !is_reached => Data::Withheld("is out of reach"),
            Info { loading: true, .. } if is_awaited || !is_useless => {
                Data::Withheld("is loading its data")
            }
            _ if is_useless => self.data,
            Info { priority: 0, .. } => Data::Withheld("has the priority 0"),
            _ if self.is_spared => Data::Withheld("did not become master when it was told to"),
            _ => self.data,
        };
        Self { data, ..self }
    }

    /// Why a living master is not moved to this node, in words for people; nothing, if it can be.
    pub(crate) fn obstacle_of_heir(&self) -> Option<&'static str> {
        match self.data {
            Data::Useless(why) | Data::Withheld(why) => Some(why),
            Data::Doubtful(_) => Some("has no whole copy of the master's data"),
            Data::Sure(_) => (!self.is_able()).then_some("does not answer"),
        }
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
        let nodes = self.nodes.iter();
        let claims = nodes.filter_map(|(node, said)| Some((self.claim(*node, said)?, *node)));
        let (_, best) = claims.max()?;
        Some(match self.order {
            Order::History(_) => self.heir(best),
            Order::Stock(_) => best,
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
            Order::History(reign) if is_itself && reign.made_way().is_some() => {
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
            Order::Stock(leader) => by_data.and_then(|by_data| {
                let is_replica =
                    |said: &NodeView<'_>| matches!(said.info.role, Role::Replica { .. });
                let own = self.nodes.get(&self.master);
                let is_lost = own.is_none_or(|own| own.is_down || is_replica(own));
                match (is_replica(said), is_itself) {
                    (true, true) => Some(Title::Itself),
                    (true, false) => Some(by_data),
                    (false, false) if leader == Some(node) => is_lost.then_some(Title::Successor),
                    (false, false) => is_lost.then_some(Title::Stranger),
                    (false, true) => None,
                }
            })?,
        };
        if self.broken.is(Mutant::PromoteLowest) {
            amount = u64::MAX.saturating_sub(amount);
        }
        // The lower number wins, as in Sentinel. A master that made way comes behind whoever has as much.
        let priority = u64::from(u32::MAX.saturating_sub(info.priority));
        let weights = match self.order {
            Order::History(_) => [amount, if is_itself { 0 } else { priority }],
            Order::Stock(_) => [priority, amount],
        };
        Some(Claim {
            title,
            weights,
            name: Reverse((info.run_id.is_empty(), &info.run_id)),
        })
    }

    /// The master itself, if it is back from a restart with a part of the present history. Another one that has as much
    /// and could be promoted goes first; one that may never be (`replica-priority 0`) is not waited for if it has no more.
    fn rejoined(&self, by_data: Option<Title>, said: &NodeView<'_>) -> Option<Title> {
        let is_lost = matches!(self.order, Order::History(Reign::Lost));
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
            let has_all = |other: &Info| other.keys == 0 || holds_all_of(said.info, other);
            said.info.keys > 0 && others.all(|(other, it)| *other == node || has_all(it.info))
        } else {
            said.info.offset > master.info.offset && holds_all_of(said.info, master.info)
        };
        (has_all && said.is_able()).then_some(Title::Successor)
    }

    /// The master itself, if it is back from a restart and nobody else may hold as much of its history.
    fn returned(&self) -> Option<&NodeView<'_>> {
        let is_lost = matches!(self.order, Order::History(Reign::Lost));
        let is_outdone = |(node, said): (&N, &NodeView<'_>)| {
            *node == self.master || matches!(said.data, Data::Useless(_))
        };
        let master = self.nodes.get(&self.master);
        master.filter(|it| is_lost && it.is_ready() && self.nodes.iter().all(is_outdone))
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
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{group::ballot::Electorate, mutation::Broken, time::Time};

    const LOST: Order<u64> = Order::History(Reign::Lost);
    const MADE_WAY: Order<u64> = Order::History(Reign::MadeWay(Time::from_millis(1)));
    const STOCK: Order<u64> = Order::Stock(None);

    /// A server with that much of the history `history`, and no key if that is nothing.
    fn server(role: &str, history: &str, offset: u64) -> Info {
        let mut info = crate::info::read(format!("role:{role}\r\n").as_bytes());
        history.clone_into(&mut info.lineage.now);
        (info.offset, info.keys) = (offset, offset.min(1));
        info
    }

    fn node(at: u64, info: &Info, data: fn(u64) -> Data) -> (u64, NodeView<'_>) {
        let said = NodeView {
            info,
            is_fresh: true,
            is_down: false,
            is_spared: false,
            kept: None,
            data: data(info.offset),
        };
        (at, said)
    }

    fn useless(_: u64) -> Data {
        Data::Useless("has data of another history")
    }

    /// A master and others, none of which has data that is gone by.
    fn all_useless<'a>(infos: &[&'a Info]) -> Vec<(u64, NodeView<'a>)> {
        let nodes = (0..).zip(infos);
        nodes.map(|(at, info)| node(at, info, useless)).collect()
    }

    /// Whom a group chooses whose master is number 0.
    fn choose(order: Order<u64>, nodes: &[(u64, NodeView<'_>)]) -> Option<u64> {
        let group = GroupView {
            master: 0,
            nodes: nodes.iter().copied().collect(),
            electorate: Electorate {
                id: "",
                needed: 1,
                others: Vec::new(),
            },
            agreed_down: true,
            needed_witnesses: 0,
            durable: 0,
            disk_fails: false,
            terms: Terms {
                hold: Duration::ZERO,
                catch_up: Duration::ZERO,
                promotion: Duration::ZERO,
                insists: false,
                holds: false,
                proves: false,
            },
            order,
            broken: Broken::default(),
        };
        group.best()
    }

    #[test]
    fn a_closed_group_goes_by_history_then_by_data_then_by_priority() {
        let [less, more] = [7, 9].map(|offset| server("slave", "a", offset));
        let preferred = Info {
            priority: 1,
            ..less.clone()
        };
        let never = Info {
            priority: 0,
            ..more.clone()
        };
        let order = Order::History(Reign::Holds);
        let sure = |at, info| (at, node(at, info, Data::Sure).1.weighed(true, true));
        let cases = [
            (vec![sure(1, &less), sure(2, &more)], Some(2)),
            (vec![sure(1, &preferred), sure(2, &more)], Some(2)),
            (vec![sure(1, &less), sure(2, &preferred)], Some(2)),
            (
                vec![sure(1, &less), node(2, &more, Data::Doubtful)],
                Some(1),
            ),
            (
                vec![node(1, &less, Data::Doubtful), node(2, &more, useless)],
                Some(1),
            ),
            (vec![sure(1, &less), sure(2, &never)], Some(1)),
            (vec![node(2, &more, useless)], None),
        ];
        for (nodes, chosen) in cases {
            assert_eq!(choose(order, &nodes), chosen, "{nodes:?}");
        }
    }

    #[test]
    fn a_master_that_made_way_gets_its_role_back_unless_somebody_has_as_much() {
        let [less, all] = [7, 9].map(|offset| server("slave", "a", offset));
        let master = node(0, &all, Data::Sure);
        for (other, chosen) in [(&less, 0), (&all, 1)] {
            let nodes = [master, node(1, other, Data::Sure)];
            assert_eq!(choose(MADE_WAY, &nodes), Some(chosen));
        }
    }

    #[test]
    fn whoever_was_made_master_already_and_has_all_data_goes_on() {
        let replica = server("slave", "a", 9);
        let stranger = server("master", "b", 12);
        let mut successor = stranger.clone();
        "a".clone_into(&mut successor.lineage.before);
        successor.lineage.left = 9;
        for (master, chosen) in [(&stranger, 1), (&successor, 2)] {
            let nodes = [
                node(1, &replica, Data::Sure),
                node(2, master, Data::Doubtful),
            ];
            assert_eq!(choose(LOST, &nodes), Some(chosen));
        }
    }

    #[test]
    fn a_master_that_is_back_with_more_than_its_replicas_goes_on() {
        let [empty, less, more] = [0, 7, 9].map(|offset| server("slave", "a", offset));
        let withheld = |_| Data::Withheld("is out of reach");
        let sure = |at, info| node(at, info, Data::Sure);
        let cases = [
            (vec![sure(0, &more), sure(1, &less)], Some(0)),
            (vec![sure(0, &more), sure(1, &more)], Some(1)),
            (vec![sure(0, &less), sure(1, &more)], Some(1)),
            (vec![sure(0, &empty), sure(1, &less)], Some(1)),
            (
                vec![sure(0, &more), sure(1, &less), node(2, &more, withheld)],
                Some(0),
            ),
            (vec![sure(0, &less), node(1, &more, withheld)], None),
            (vec![sure(0, &more), node(1, &less, withheld)], Some(0)),
        ];
        for (nodes, chosen) in cases {
            assert_eq!(choose(LOST, &nodes), chosen, "{nodes:?}");
        }
    }

    #[test]
    fn a_master_that_restarted_goes_on_only_if_nobody_may_have_more() {
        let [empty, old, new] = [0, 7, 9].map(|offset| server("slave", "a", offset));
        let foreign = server("slave", "b", 99);
        let cases = [
            (all_useless(&[&new, &old, &foreign]), Some(0)),
            (all_useless(&[&old, &new, &foreign]), Some(1)),
            (all_useless(&[&empty, &empty]), Some(0)),
            (all_useless(&[&empty, &old, &new]), Some(2)),
            (all_useless(&[&empty, &new, &foreign]), None),
            (all_useless(&[&old]), Some(0)),
            (vec![node(1, &new, useless)], None),
        ];
        for (nodes, chosen) in cases {
            assert_eq!(choose(LOST, &nodes), chosen, "{nodes:?}");
        }
    }

    #[test]
    fn nobody_takes_the_place_of_whoever_may_have_more_than_it_shows() {
        let [empty, old] = [0, 7].map(|offset| server("slave", "a", offset));
        let (master, (_, other)) = (node(0, &old, useless), node(1, &empty, useless));
        let loading = Info {
            loading: true,
            ..empty.clone()
        };
        let never = Info {
            priority: 0,
            ..old.clone()
        };
        let cases = [
            (other.weighed(false, true), None),
            (other.weighed(false, false), Some(0)),
            (node(1, &loading, useless).1.weighed(true, true), None),
            (node(1, &loading, useless).1.weighed(true, false), Some(0)),
            (node(1, &never, useless).1.weighed(true, true), Some(0)),
            (node(1, &never, Data::Sure).1.weighed(true, true), None),
        ];
        for (said, chosen) in cases {
            assert_eq!(choose(LOST, &[master, (1, said)]), chosen, "{said:?}");
        }
    }

    #[test]
    fn an_open_group_chooses_as_stock_does() {
        let [less, more] = [7, 9].map(|offset| server("slave", "a", offset));
        let preferred = Info {
            priority: 1,
            ..less.clone()
        };
        let master = server("master", "b", 99);
        let mut down = node(0, &master, Data::Sure);
        down.1.is_down = true;
        let made = Order::Stock(Some(2));
        let sure = |at, info| node(at, info, Data::Sure);
        let unsynced = |at, info| node(at, info, Data::Doubtful);
        let cases = [
            (STOCK, vec![sure(1, &less), sure(2, &more)], Some(2)),
            (STOCK, vec![sure(1, &preferred), sure(2, &more)], Some(1)),
            (
                STOCK,
                vec![unsynced(1, &preferred), sure(2, &more)],
                Some(2),
            ),
            (STOCK, vec![sure(0, &more), unsynced(1, &less)], Some(1)),
            (STOCK, vec![sure(0, &less), sure(1, &master)], Some(0)),
            (STOCK, vec![down, sure(1, &master)], Some(1)),
            (STOCK, vec![sure(0, &master), sure(1, &master)], None),
            (
                made,
                vec![sure(0, &less), sure(1, &master), sure(2, &master)],
                Some(2),
            ),
        ];
        for (order, nodes, chosen) in cases {
            assert_eq!(choose(order, &nodes), chosen, "{order:?} {nodes:?}");
        }
    }
}
