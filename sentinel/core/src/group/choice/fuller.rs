//! Keeps the node with the best claim from overwriting one that has more.
//!
//! A fuller node that can be master takes its place. One that cannot, just now, is waited for if the chosen node lags enough for that.

use std::cmp::Reverse;

use super::{GroupView, NodeView, Order};
use crate::{group::history::Position, mutation::Mutant};

/// How far a node is behind the master's last known write.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Lag {
    /// It lacks about a second at most.
    #[default]
    Slight,
    /// It is not known to lack so little, nor to lack seconds.
    Unknown,
    /// It lacks seconds, or has a snapshot that may be of any age.
    Far,
}

/// Data that a node may have, and cannot take the master's place with just now.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reserve {
    /// How far it goes, by all that was heard.
    pub(crate) presumed: Option<Position>,
    /// How far it may go. Only a node that is [far](Lag::Far) behind waits on such a chance.
    pub(crate) ceiling: Option<Position>,
    /// A node that has less waits for it if it lags so much, or more.
    pub(crate) awaited_from: Lag,
}

impl NodeView<'_> {
    /// Whether it has less than a node at this position. An append-only file tells no offset, and is taken for complete.
    fn is_behind(&self, other: Position) -> bool {
        match self.position {
            Some(own) => own < other,
            None if self.info.has_read_log() => false,
            None => !self.info.has_data_left() || self.info.offset < other.offset,
        }
    }

    /// Whether it left the group's history before this position, and more than a moment before that history's end.
    fn has_left_before(&self, other: Position) -> bool {
        self.lag > Lag::Slight && self.departure.is_some_and(|own| own < other)
    }

    fn waits_for(&self, reserve: Reserve) -> bool {
        let position = reserve
            .presumed
            .max(reserve.ceiling.filter(|_| self.lag == Lag::Far));
        let lacks = |it| self.is_behind(it) || self.has_left_before(it);
        self.lag >= reserve.awaited_from && position.is_some_and(lacks)
    }

    /// Whether `other` has all of this replica's data, and more. Two that name one history show that whatever this Duke remembers.
    /// One that has followed a history which this Duke does not know may have newer writes than all others.
    fn is_outdone_by(&self, other: &Self) -> bool {
        let (own, theirs) = (self.info, other.info);
        if own.lineage.is_known() && own.lineage.now == theirs.lineage.now {
            return own.offset < theirs.offset;
        }
        let is_comparable = self.position.is_some() || own.role.is_blank();
        is_comparable && other.position.is_some_and(|it| self.is_behind(it))
    }
}

impl<N: Copy + Ord> GroupView<'_, N> {
    /// The node with most data of those that have more than the chosen one, in a closed group without a master. It needs no
    /// claim of its own: it may have read a snapshot, or have made way for a master that is lost.
    pub(crate) fn fullest(&self, chosen: N) -> Option<N> {
        let compares = matches!(self.order, Order::History(_))
            && self.is_vacant()
            && !self.broken.is(Mutant::PromoteLowest);
        let own = self.nodes.get(&chosen);
        let own = own.filter(|_| compares)?;
        let has_more = |other: &NodeView<'_>| {
            (own.is_replica() && own.is_outdone_by(other))
                || other.position.is_some_and(|it| own.has_left_before(it))
        };
        let nodes = self.nodes.iter();
        let fuller = nodes.filter(|(_, it)| it.could_lead() && has_more(it));
        let fullest =
            fuller.max_by_key(|(_, it)| (it.position, it.info.offset, Reverse(it.info.priority)));
        fullest.map(|(node, _)| *node)
    }

    /// The nodes that `chosen` has to wait for, because they may have more.
    pub(crate) fn awaited_by(&self, chosen: N) -> Vec<N> {
        let own = self.nodes.get(&chosen);
        let is_awaited = |it| own.is_some_and(|own| own.waits_for(it));
        let others = self.nodes.iter().filter(|(node, _)| **node != chosen);
        let awaited = others.filter(|(_, other)| other.reserve.is_some_and(is_awaited));
        awaited.map(|(node, _)| *node).collect()
    }
}
