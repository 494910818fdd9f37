//! Whom the votes for a leader allow it to put in a lost master's place.
//!
//! Voters of a closed group refuse a nominee that they know to lag, which the candidate may not know. That would be in vain if the leader
//! could then promote a node with less.

use crate::{
    group::{choice::GroupView, history::Position},
    info::Role,
};

/// What votes were asked for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Authorisation<N> {
    /// Any node: stock's votes name none.
    Free,
    /// No node, since the master was not lost then, or nobody was fit.
    Nobody,
    /// This node, whose data ended there, or one with as much.
    Nominee(N, Option<Position>),
}

impl<N: Copy + Ord> Authorisation<N> {
    /// That which a candidate of a closed group asks for now.
    pub(crate) fn of(group: &GroupView<'_, N>) -> Self {
        let nominee = group.successor(None).filter(|_| group.agreed_down);
        let said = nominee.and_then(|node| group.nodes.get_key_value(&node));
        said.map_or(Self::Nobody, |(node, said)| {
            Self::Nominee(*node, said.position)
        })
    }

    /// The node that voters are told of.
    pub(crate) fn nominee(self) -> Option<N> {
        match self {
            Self::Nominee(node, _) => Some(node),
            Self::Free | Self::Nobody => None,
        }
    }

    /// Whether it allows to promote `target`. One that takes writes already was promoted by the votes for an earlier leader.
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
