//! A read-only snapshot of a standalone Duke's state for one master, against which the simulator checks its invariants.

use crate::{group::master_change::Cause, managed::view::View, standalone::Standalone};

/// A snapshot of a Duke's state for one master. It may include changes that are not durable yet.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StandaloneView<'a> {
    /// The part shared with managed mode. A standalone Duke always has election state, and its generation is always 0.
    pub belief: View<'a>,
    /// The number of known sentinels, including this Duke.
    pub sentinels: usize,
    /// The number of known replicas.
    pub replicas: usize,
    /// The number of votes needed to lead.
    pub majority: usize,
    /// This Duke is a candidate or leader, or is repointing replicas after its promotion of a server.
    pub replaces: bool,
    /// This Duke leads on request, without an election.
    pub ordered: bool,
}

impl Standalone {
    /// The current state of the master with this name.
    pub(crate) fn view(&self, name: &str) -> Option<StandaloneView<'_>> {
        let master = self.masters.get(name)?;
        let leads = master.master_change.leads();
        let target = master
            .master_change
            .target()
            .and_then(|target| master.server_of(target));
        let belief = View {
            id: &self.settings.sentinel.id,
            memory: true,
            roster: None,
            generation: 0,
            current_epoch: *self.current_epoch,
            config_epoch: master.term.config_epoch,
            leader_epoch: master.term.leader_epoch,
            leader: master.term.leader.as_deref().unwrap_or_default(),
            master: master.server.address.socket(),
            master_down: master.server.down.is_some(),
            leads: leads.map(|(epoch, _)| epoch),
            target: target.and_then(|server| server.address.socket()),
            nobody_fit: false,
        };
        Some(StandaloneView {
            belief,
            sentinels: master.sentinels.len().saturating_add(1),
            replicas: master.replicas.len(),
            majority: master.majority().max(master.quorum()),
            replaces: master.master_change.is_on(),
            ordered: leads.is_some() && master.master_change.cause() == Cause::Order,
        })
    }
}
