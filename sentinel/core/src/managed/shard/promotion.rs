//! Decides which servers of a shard may be promoted in Cluster mode, and which ones a promotion removes from the
//! cluster.
//!
//! The cluster follows the master with the highest config epoch, and those epochs are not ordered like the Dukes'
//! epochs. A server that an earlier leader promoted unnoticed could therefore depose its successor and erase the
//! successor's writes. To prevent that, a leader that may have had such a predecessor first disconnects the other Dukes
//! from the servers that it can reach. A leader that has been disconnected from a replica needs a new election to
//! promote it.
//!
//! The promotion also sends `CLUSTER FORGET` for the shard's servers that could outrank the new master: unreachable
//! ones that may be masters or may yet become one, and reachable masters other than the one that the promoted server
//! follows.

use std::net::SocketAddr;

use super::{servers::Report, transaction};
use crate::{
    managed::{Managed, link::purpose::Purpose, node::Node},
    mutation::Mutant,
};

/// Why a server is not promoted, whatever data it has.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(in crate::managed) enum Bar {
    NoSlots,
    OpenStep,
    Unreadable,
    NoMember,
    Reconnected,
    StaleView,
}

impl Bar {
    /// The reason, as the end of a sentence about the server.
    pub(in crate::managed) fn reason(self) -> &'static str {
        match self {
            Self::NoSlots => "waits until this Duke has received the shard's slots",
            Self::OpenStep => "waits until the operator has closed the resharding step",
            Self::Unreadable => "does not answer CLUSTER NODES or CONFIG GET",
            Self::NoMember => "is not a member of the cluster, so the operator must bootstrap it",
            Self::Reconnected => {
                "was reconnected during this election, so a later leader may exist"
            }
            Self::StaleView => "would claim slots of another shard",
        }
    }
}

impl Managed {
    /// What keeps a server from being promoted in Cluster mode.
    pub(in crate::managed) fn promotion_bar(&self, node: &Node) -> Option<Bar> {
        let shard = self.shard.as_ref()?;
        let Some(Report { view, .. }) = shard.servers.report(node.address) else {
            return Some(Bar::Unreadable);
        };
        let Some(slots) = self.certain_slots() else {
            // The elected master that was paused for a switchover only resumes, with the slots that it has.
            let resumes = view.is_master && self.durable.master == Some(node.address);
            let is_assigned = self.durable.roster.assignment().version > 0;
            let bar = if is_assigned {
                Bar::OpenStep
            } else {
                Bar::NoSlots
            };
            return (!resumes).then_some(bar);
        };
        if view.is_unjoined || shard.servers.is_forgotten(node.address) {
            return Some(Bar::NoMember);
        }
        if self.was_reconnected(node) {
            return Some(Bar::Reconnected);
        }
        let is_right = view.shard_slots.is_subset(&slots) || self.broken.is(Mutant::IgnoreViews);
        (!is_right).then_some(Bar::StaleView)
    }

    /// Records when this Duke first stands or leads in an epoch.
    pub(in crate::managed) fn note_candidacy(&mut self) {
        if let Some((shard, epoch)) = self.shard.as_mut().zip(self.master_change.epoch()) {
            shard.record_candidacy(epoch, self.now);
        }
    }

    /// Whether this leader's connection to a replica was established after its candidacy began.
    fn was_reconnected(&self, node: &Node) -> bool {
        let candidacy = self.shard.as_ref().and_then(|shard| shard.candidacy);
        let leads = |(epoch, _): &(u64, _)| {
            self.master_change
                .leads()
                .is_some_and(|(it, _)| it == *epoch)
        };
        let is_younger = |(_, since)| node.link.stood_for(self.now) < self.now.since(since);
        self.durable.master != Some(node.address) && candidacy.filter(leads).is_some_and(is_younger)
    }

    /// The server that would replace the failed master if it were a member of the cluster.
    pub(super) fn awaits_bootstrap(&self) -> Option<SocketAddr> {
        let is_due = self.agreement.is_reached() && !self.awaits_request();
        let mut group = self.group_view(self.durable.master.filter(|_| is_due)?);
        for node in group.nodes.values_mut() {
            node.lift_bar();
        }
        let chosen = self.nodes.get(&group.successor(None)?)?;
        (self.promotion_bar(chosen) == Some(Bar::NoMember)).then_some(chosen.address)
    }

    /// Whether another leader may have been elected between the master's epoch and `epoch`.
    fn is_contested(&self, epoch: u64) -> bool {
        epoch > self.durable.config_epoch.saturating_add(1)
    }

    /// Drops the commands that an earlier leader may still have in flight to a server. Called before this leader reads its state.
    pub(in crate::managed) fn disconnect_earlier_leaders(&mut self, address: SocketAddr) {
        let Some((epoch, None)) = self.master_change.leads() else {
            return;
        };
        let is_contested = self.is_contested(epoch);
        let shard = self.shard.as_mut().filter(|_| is_contested);
        if shard.is_some_and(|shard| shard.note_disconnect(epoch, address)) {
            self.ask_node(address, Purpose::Part, &transaction::DISCONNECT_DUKES);
        }
    }

    /// The transaction that promotes a server in this epoch, if it may be sent.
    pub(super) fn promotion(
        &self,
        address: SocketAddr,
        epoch: u64,
    ) -> Option<Vec<transaction::Command>> {
        let (shard, node) = (self.shard.as_ref()?, self.nodes.get(&address)?);
        let report = shard.servers.report(address)?;
        // Promote only once per epoch. A later leader may have closed the connection, and a second attempt would depose
        // its master.
        if shard.last_promotion == Some((epoch, address)) || self.promotion_bar(node).is_some() {
            return None;
        }
        // An old master that gossip has demoted meanwhile does not get its role back: its successor has accepted writes.
        let is_undo = shard.last_promotion.is_some_and(|(last, _)| last == epoch);
        if is_undo && !report.view.is_master {
            return None;
        }
        let mut forgotten = self.rivals(report, epoch);
        if self.broken.is(Mutant::ForgetNothing) {
            forgotten.clear();
        }
        let (view, slots) = (&report.view, self.certain_slots());
        Some(transaction::promote(
            view,
            &report.login,
            &node.info,
            slots.as_deref(),
            &forgotten,
        ))
    }

    /// The nodes in a candidate's view that may be masters of this shard, or may yet become one.
    fn rivals<'a>(&self, candidate: &'a Report, epoch: u64) -> Vec<&'a str> {
        let Some(shard) = &self.shard else {
            return Vec::new();
        };
        let (view, head_id) = (&candidate.view, candidate.view.head_id());
        let address_of = |id: &str| {
            let found = shard.servers.ids().find(|(_, known)| *known == id);
            found.map(|(address, _)| address)
        };
        // A candidate that missed the last promotion lists the failed master as a replica, and does not know its epoch.
        let may_be_outranked =
            self.is_contested(epoch) || address_of(head_id) != self.durable.master;
        let rivals = view.others.iter().filter(|node| {
            let address = address_of(&node.id);
            let is_head = node.id == head_id;
            let is_known = |at: &SocketAddr| self.nodes.get(at).is_some_and(Node::is_known);
            let report = address.filter(is_known);
            if let Some(report) = report.and_then(|at| shard.servers.report(at)) {
                // The candidate knows its own master's epoch, and takes a higher one.
                return report.view.is_master && !is_head;
            }
            let is_sibling = address.is_some() || node.master_id.as_deref() == Some(head_id);
            let was_ordered = address.is_some_and(|at| shard.last_promotion == Some((epoch, at)));
            is_head || was_ordered || (is_sibling && may_be_outranked)
        });
        rivals.map(|node| node.id.as_str()).collect()
    }
}
