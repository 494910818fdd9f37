//! What a Duke of open groups holds true of one master, for whoever watches it: the simulator's
//! invariants. Read only.

use crate::{group::master_change::Cause, managed::view::View, standalone::Standalone};

/// A Duke's beliefs and intentions about one master at one moment; what it remembers may not be
/// durable yet.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StandaloneView<'a> {
    /// What every Duke believes of a group. An open one always has memory, its file; and its group is
    /// never seeded.
    pub belief: View<'a>,
    /// How many sentinels it knows, itself included.
    pub sentinels: usize,
    /// How many replicas it knows.
    pub replicas: usize,
    /// How many votes it needs to lead.
    pub majority: usize,
    /// It replaces the master, or wants to, or sees to it that all follow the new one.
    pub replaces: bool,
    /// It leads because it was told to, without votes.
    pub ordered: bool,
}

impl Standalone {
    /// What this Duke holds true of the master of this name now.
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
