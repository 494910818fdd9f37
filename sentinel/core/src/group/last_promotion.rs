//! The state that a Duke keeps since the last promotion.
//!
//! It records when and how this Duke learned of the master, which write makes that durable, and whether the old
//! master's clients must still be disconnected. It also lists the servers whose promotion has failed recently, so that
//! the next attempt selects another one.

use std::time::Duration;

use super::master_change::cut::{Cut, Old};
use crate::{
    info::{Info, Role},
    time::Time,
};

/// How long a server is skipped after its promotion has failed.
const UNFIT: Duration = Duration::from_secs(5);

/// How this Duke learned of the current master.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Origin {
    /// From its state file or its configuration.
    Configured,
    /// From another Duke, or from the operator.
    Adopted,
    /// It promoted that server itself.
    Promoted,
}

/// The state since the last promotion. `N` identifies a data server.
#[derive(Debug)]
pub(crate) struct LastPromotion<N> {
    since: Time,
    origin: Origin,
    saved: u64,
    cut: Option<Cut<N>>,
    /// Servers whose promotion failed, and when.
    spared: Vec<(N, Time)>,
}

impl<N: Copy + Eq> LastPromotion<N> {
    /// The state for a master that is known at startup.
    pub(crate) fn new(now: Time) -> Self {
        Self {
            since: now,
            origin: Origin::Configured,
            saved: 0,
            cut: None,
            spared: Vec::new(),
        }
    }

    /// Starts over after a promotion. `moved` is whether the master is a different server, and `saved` is the state
    /// sequence number that records it.
    pub(crate) fn begin(&mut self, now: Time, origin: Origin, moved: bool, saved: u64) {
        (self.since, self.origin, self.saved, self.cut) = (now, origin, saved, None);
        self.spared.retain(|_| !moved);
    }

    /// Records a failed promotion, so that the server is not tried again at once.
    pub(crate) fn spare(&mut self, now: Time, node: N) {
        self.spared.retain(|(_, at)| now.since(*at) < UNFIT);
        self.spared.push((node, now));
    }

    /// Whether to skip this server because its promotion failed recently.
    ///
    /// It is not skipped if it has become a master after all. Nor is it if the failure predates the current outage,
    /// because waiting then costs more than another failed attempt.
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

    /// Like [`Self::since`], but `None` if the master has not changed since this Duke began to monitor the group.
    pub(crate) fn switched(&self) -> Option<Time> {
        (self.origin != Origin::Configured).then_some(self.since)
    }

    /// Whether this Duke promoted the master itself.
    pub(crate) fn is_own(&self) -> bool {
        self.origin == Origin::Promoted
    }

    /// The state sequence number that must be durable before clients are given this master.
    pub(crate) fn saved(&self) -> u64 {
        self.saved
    }

    /// Schedules the disconnection of the clients of a master that has stepped down.
    pub(crate) fn defer_cut(&mut self, now: Time, old: Old<N>) {
        self.cut = Some(Cut::new(now, old));
    }

    /// The pending disconnection, if any.
    pub(crate) fn cut(&self) -> Option<&Cut<N>> {
        self.cut.as_ref()
    }

    /// Takes the pending disconnection if `is_meant` accepts its server.
    pub(crate) fn take_cut(&mut self, is_meant: impl FnOnce(&Old<N>) -> bool) -> Option<Cut<N>> {
        self.cut.take_if(|cut| is_meant(&cut.old))
    }
}
