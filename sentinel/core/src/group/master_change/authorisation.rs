//! Limits which server an elected leader may promote in a failover.
//!
//! In managed mode, a vote request names the server that the candidate intends to promote. Voters refuse if they know
//! that it lags, which the candidate may not know. That check would be useless if the leader could then promote a
//! server with less data.

use crate::{
    group::{choice::GroupView, history::Position},
    info::Role,
};

/// What a candidate asks the voters to authorise.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Authorisation<N> {
    /// The promotion of any server. Redis Sentinel's vote requests name none.
    Free,
    /// No promotion, because the master was not down at the time or no server was eligible.
    Nobody,
    /// The promotion of this server, whose data ended at this position, or of one with at least as much data.
    Nominee(N, Option<Position>),
}

impl<N: Copy + Ord> Authorisation<N> {
    /// What a candidate in managed mode asks for now.
    pub(crate) fn of(group: &GroupView<'_, N>) -> Self {
        let nominee = group.successor(None).filter(|_| group.agreed_down);
        let said = nominee.and_then(|node| group.nodes.get_key_value(&node));
        said.map_or(Self::Nobody, |(node, said)| {
            Self::Nominee(*node, said.position)
        })
    }

    /// The server that vote requests name.
    pub(crate) fn nominee(self) -> Option<N> {
        match self {
            Self::Nominee(node, _) => Some(node),
            Self::Free | Self::Nobody => None,
        }
    }

    /// Whether `target` may be promoted. A server that is already a master may, because an earlier leader's votes
    /// covered it.
    pub(super) fn covers(self, group: &GroupView<'_, N>, target: N) -> bool {
        group.nodes.get(&target).is_some_and(|said| match self {
            _ if said.info.role == Role::Master => true,
            Self::Free => true,
            Self::Nobody => false,
            Self::Nominee(node, None) => node == target,
            Self::Nominee(_, position) => said.position >= position,
        })
    }
}
