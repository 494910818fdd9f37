//! The present master's time in office: when it began, whether the disk knows of it, whether the clients of the
//! master before it are still to be cut off, and who failed to take its place.

use std::time::Duration;

use super::master_change::cut::{Cut, Old};
use crate::{
    info::{Info, Role},
    time::Time,
};

/// A node that did not become master when it was told to is not told again for this long.
const UNFIT: Duration = Duration::from_secs(5);

/// How this Duke came to know the present master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Origin {
    /// From its state or its configuration.
    Configured,
    /// From another Duke, or from the operator.
    Adopted,
    /// It promoted that node itself.
    Promoted,
}

/// The tenure of one master. `N` names a data node.
#[derive(Debug)]
pub(crate) struct LastPromotion<N> {
    since: Time,
    origin: Origin,
    saved: u64,
    cut: Option<Cut<N>>,
    /// Nodes that failed to become master, and when.
    spared: Vec<(N, Time)>,
}

impl<N: Copy + Eq> LastPromotion<N> {
    /// That of a master which is known from the start.
    pub(crate) fn new(now: Time) -> Self {
        Self {
            since: now,
            origin: Origin::Configured,
            saved: 0,
            cut: None,
            spared: Vec::new(),
        }
    }

    /// Another tenure begins, of the same node unless the role has `moved`; it is on disk once the sequence `saved` is durable.
    pub(crate) fn begin(&mut self, now: Time, origin: Origin, moved: bool, saved: u64) {
        (self.since, self.origin, self.saved, self.cut) = (now, origin, saved, None);
        self.spared.retain(|_| !moved);
    }

    /// A node failed to take the master's place: it is not tried again at once.
    pub(crate) fn spare(&mut self, now: Time, node: N) {
        self.spared.retain(|(_, at)| now.since(*at) < UNFIT);
        self.spared.push((node, now));
    }

    /// Whether a node that says this of itself is not to be promoted now. It may have obeyed after all, too late. One that failed
    /// before the master went down is tried again: to wait costs more now than to try in vain.
    pub(crate) fn is_spared(
        &self,
        now: Time,
        node: N,
        info: &Info,
        master_down: Option<Time>,
    ) -> bool {
        let counts = |at: Time| now.since(at) < UNFIT && master_down.is_none_or(|down| down <= at);
        let mut spared = self.spared.iter();
        info.role != Role::Master && spared.any(|(other, at)| *other == node && counts(*at))
    }

    /// When this Duke learned of the master.
    pub(crate) fn since(&self) -> Time {
        self.since
    }

    /// The same, if the master has changed since this Duke began to watch the group.
    pub(crate) fn switched(&self) -> Option<Time> {
        (self.origin != Origin::Configured).then_some(self.since)
    }

    /// Whether this Duke promoted the master itself.
    pub(crate) fn is_own(&self) -> bool {
        self.origin == Origin::Promoted
    }

    /// The sequence that must be durable before a client is told of the master.
    pub(crate) fn saved(&self) -> u64 {
        self.saved
    }

    /// The master before made way, and its clients wait to be cut off.
    pub(crate) fn defer_cut(&mut self, now: Time, old: Old<N>) {
        self.cut = Some(Cut::new(now, old));
    }

    /// The cut that is still to be made.
    pub(crate) fn cut(&self) -> Option<&Cut<N>> {
        self.cut.as_ref()
    }

    /// Takes the cut that is still to be made, if it is the one that is meant.
    pub(crate) fn take_cut(&mut self, is_meant: impl FnOnce(&Old<N>) -> bool) -> Option<Cut<N>> {
        self.cut.take_if(|cut| is_meant(&cut.old))
    }
}
