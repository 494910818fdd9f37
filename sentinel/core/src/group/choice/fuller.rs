//! In managed mode, avoids promoting a server while another one has more data, which replication would then overwrite.
//!
//! If the server with more data can be promoted, it replaces the selected one. If it cannot, for example because it is
//! loading or unreachable, the failover waits for it, provided that the selected server's [`Lag`] justifies the wait.
//! Otherwise the failover continues, and the additional writes are lost.

use std::cmp::Reverse;

use super::{GroupView, NodeView, Order};
use crate::{group::history::Position, mutation::Mutant};

/// How far a server is behind the master's last known write.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Lag {
    /// It lacks at most about one second of writes.
    #[default]
    Slight,
    /// Its lag is not known to be either slight or far.
    Unknown,
    /// It lacks several seconds of writes, or has loaded a snapshot of unknown age.
    Far,
}

/// Data that may exist on a server that cannot be promoted now.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reserve {
    /// The position that the server is presumed to have, from all reports.
    pub(crate) presumed: Option<Position>,
    /// The highest position that it could have. Only a server that is [far](Lag::Far) behind waits for this
    /// possibility.
    pub(crate) ceiling: Option<Position>,
    /// A server with less data waits for this one if its own lag is at least this.
    pub(crate) awaited_from: Lag,
}

impl NodeView<'_> {
    /// Whether the server has less data than position `other`. An AOF records no offset, and is assumed to be complete.
    fn is_behind(&self, other: Position) -> bool {
        match self.position {
            Some(own) => own < other,
            None if self.info.has_read_log() => false,
            None => !self.info.has_data_left() || self.info.offset < other.offset,
        }
    }

    /// Whether the server diverged from the group's history before `other`, with more than a slight lag.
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

    /// Whether `other` has all of this replica's data, and more.
    ///
    /// Offsets under the same replication ID are compared directly, whatever this Duke remembers. Otherwise a replica
    /// with an unknown ID is never outdone, because it may have newer writes than all others.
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
    /// The promotable server with the most data among those that have more than `chosen`. Applies only in managed mode,
    /// while the master accepts no writes.
    ///
    /// That server needs no claim of its own: it may have loaded a snapshot, or have stepped down for a master that has
    /// since failed.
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

    /// The servers that delay the promotion of `chosen`, because they may have more data.
    pub(crate) fn awaited_by(&self, chosen: N) -> Vec<N> {
        let own = self.nodes.get(&chosen);
        let is_awaited = |it| own.is_some_and(|own| own.waits_for(it));
        let others = self.nodes.iter().filter(|(node, _)| **node != chosen);
        let awaited = others.filter(|(_, other)| other.reserve.is_some_and(is_awaited));
        awaited.map(|(node, _)| *node).collect()
    }
}
