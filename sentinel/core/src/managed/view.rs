//! What a Duke holds true, for whoever watches it: the simulator's invariants, metrics. Read only.

pub(super) mod metrics;

use std::net::SocketAddr;

use crate::{
    group::{ballot::NOBODY_FIT, roster::Roster},
    managed::Managed,
};

/// A Duke's beliefs and intentions at one moment; what it remembers may not be durable yet.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct View<'a> {
    /// Its name.
    pub id: &'a str,
    /// Whether it knows its group's past.
    pub memory: bool,
    /// Who belongs to the group; nothing of an open one.
    pub roster: Option<&'a Roster>,
    /// How often the group was seeded.
    pub generation: u64,
    /// The highest epoch it has heard of.
    pub current_epoch: u64,
    /// The epoch in which the master was chosen.
    pub config_epoch: u64,
    /// The last epoch it voted in.
    pub leader_epoch: u64,
    /// For whom; empty if that is not known.
    pub leader: &'a str,
    /// The master.
    pub master: Option<SocketAddr>,
    /// Whether this Duke finds the master down.
    pub master_down: bool,
    /// The epoch in which it was elected and is replacing the master.
    pub leads: Option<u64>,
    /// The node it chose to become master, until that is confirmed or given up.
    pub target: Option<SocketAddr>,
    /// Whether it finds nobody fit to take the place of a master that is down.
    pub nobody_fit: bool,
}

impl Managed {
    /// What this Duke holds true now.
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
