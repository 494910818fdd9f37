//! A read-only snapshot of a Duke's election state and its view of the master.
//!
//! The simulator checks its invariants against this, such as that an epoch has at most one leader, without access to
//! the engine's internals.

pub(super) mod metrics;

use std::net::SocketAddr;

use crate::{
    group::{ballot::NOBODY_FIT, roster::Roster},
    managed::Managed,
};

/// A Duke's state at one moment. It may include changes that are not durable yet.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct View<'a> {
    /// This Duke's ID.
    pub id: &'a str,
    /// Whether it has its election state.
    pub memory: bool,
    /// The group's Dukes and data servers. `None` in standalone mode.
    pub roster: Option<&'a Roster>,
    /// The number of times the operator has bootstrapped the group.
    pub generation: u64,
    /// The highest epoch that it has accepted.
    pub current_epoch: u64,
    /// The epoch in which the master was chosen.
    pub config_epoch: u64,
    /// The last epoch in which it voted.
    pub leader_epoch: u64,
    /// The ID of the Duke that received that vote. Empty if unknown.
    pub leader: &'a str,
    /// The master.
    pub master: Option<SocketAddr>,
    /// Whether this Duke considers the master down.
    pub master_down: bool,
    /// The epoch in which it was elected leader, while it is replacing the master.
    pub leads: Option<u64>,
    /// The server that it selected for promotion, until the promotion is confirmed or abandoned.
    pub target: Option<SocketAddr>,
    /// Whether the master is down and this Duke has found no server that can be promoted.
    pub nobody_fit: bool,
}

impl Managed {
    /// Returns a snapshot of the current state.
    pub(crate) fn view(&self) -> View<'_> {
        let durable = &self.durable;
        let leads = self.master_change.leads();
        View {
            id: &durable.id,
            memory: durable.memory,
            roster: Some(&durable.roster),
            generation: durable.generation,
            current_epoch: durable.current_epoch,
            config_epoch: durable.config_epoch,
            leader_epoch: durable.leader_epoch,
            leader: &durable.leader,
            master: durable.master,
            master_down: self.master_down().is_some(),
            leads: leads.map(|(epoch, _)| epoch),
            target: self.master_change.target(),
            nobody_fit: self.agreement.is_reached() && self.ballot.obstacle() == Some(NOBODY_FIT),
        }
    }
}
