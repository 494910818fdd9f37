//! Computes the two counts of a group with `durability: Synchronous`, and which data pods the Dukes may list under them. Pure.
//!
//! The master's *gate*, a proxy in its agent, acknowledges a write only once `confirmations` replicas have it. An election has to hear
//! from `witnesses` servers. One of those has the write as long as the Dukes list no more pods than the two counts add up to. So the
//! counts rise first, the gate and all Dukes report them, and only then is one more pod listed. They fall after a pod has left the status.

use duke_core::settings::{CONFIRMATIONS, WITNESSES};

use super::GroupView;
use crate::{
    api::{
        Durability,
        gate::{Mode, confirmations},
    },
    controller::observe::{DataPod, gate::GateReport},
    redis_client::duke::DukeReport,
};

impl<'a> GroupView<'a> {
    pub(crate) fn is_synchronous(&self) -> bool {
        self.desired.master.durability == Durability::Synchronous
    }

    pub(crate) fn gate_of(&self, pod: &DataPod) -> Option<&'a GateReport> {
        self.observed.gates.get(&pod.facts.uid)?.given()
    }

    /// The mode in the live ConfigMap.
    pub(crate) fn gate_mode(&self) -> Option<Mode> {
        Some(self.observed.gate_file(&self.desired.names)?.mode)
    }

    /// The number of pods that the counts are for: the members, and the next one once those have all synced.
    pub(crate) fn counted_pods(&self) -> usize {
        let recorded = self.observed.status.data_nodes.len();
        if recorded == 0 {
            return self.desired.data.into();
        }
        let members = self.member_count();
        let is_waiting = |pod: &DataPod| {
            let runs = pod.ordinal < self.desired.data && pod.answer.given().is_some();
            runs && pod.facts.is_living() && !self.is_member(pod)
        };
        let grows = members == recorded
            && self.master_answers()
            && self.observed.data.iter().any(is_waiting);
        // A higher count must not stop a master that answers now, for as long as the new pod syncs.
        let would_stall =
            (confirmations(members)..confirmations(members + 1)).contains(&self.confirming());
        members + usize::from(grows && !would_stall)
    }

    /// The number of replicas that keep up with the master.
    pub(crate) fn confirming(&self) -> usize {
        self.others().filter(|pod| self.keeps_up(pod)).count()
    }

    /// Whether the master's gate would hold all replies without this pod.
    pub(crate) fn is_needed_by_gate(&self, pod: &DataPod) -> bool {
        self.gate_mode() == Some(Mode::Exclusive)
            && self.keeps_up(pod)
            && Some(self.confirming()) <= self.master_confirmations()
    }

    /// Of the `candidates` for the Dukes' list, the members and as many others as the counts allow.
    pub(crate) fn admitted(&self, mut candidates: Vec<&'a DataPod>) -> Vec<&'a DataPod> {
        let holds = matches!(self.gate_mode(), Some(Mode::Holding | Mode::Exclusive));
        // Without an open gate on a running master, there is no promise to keep, and a rolling update may be waiting.
        let is_closed = self.master_answers()
            && self.gate_mode() != Some(Mode::Exclusive)
            && self.master_confirmations().is_none();
        if !holds || is_closed || self.observed.status.data_nodes.is_empty() {
            return candidates;
        }
        // This reconcile may lower the counts in use.
        let capacity = self.capacity().min(self.counted_pods());
        let mut room = capacity.saturating_sub(self.member_count());
        candidates.retain(|pod| {
            if self.is_member(pod) {
                return true;
            }
            let fits = room > 0 && pod.answer.given().is_some();
            room -= usize::from(fits);
            fits
        });
        candidates
    }

    /// Whether the counts in use cover all members.
    pub(crate) fn do_counts_overlap(&self) -> bool {
        self.member_count() <= self.capacity()
    }

    pub(crate) fn master_confirmations(&self) -> Option<usize> {
        self.gate_of(self.master?)?.confirmations
    }

    /// The most pods that the lowest counts in use are safe for.
    fn capacity(&self) -> usize {
        let lowest = |option: &str| {
            let count = |duke: &DukeReport| duke.settings.get(option)?.parse::<usize>().ok();
            let dukes = self
                .remembering()
                .filter(|(pod, duke)| self.is_in_office(pod, duke));
            dukes.map(|(_, duke)| count(duke)).min().flatten()
        };
        let confirmations = lowest(CONFIRMATIONS).min(self.master_confirmations());
        let counts = confirmations
            .zip(lowest(WITNESSES))
            .filter(|_| self.has_majority());
        counts.map_or(0, |(confirmations, witnesses)| confirmations + witnesses)
    }

    /// The pods in the status, and those that are listed and have yet to sync.
    fn member_count(&self) -> usize {
        let syncing = self
            .observed
            .data
            .iter()
            .filter(|pod| self.is_listed(pod) && !self.is_recorded(pod));
        self.observed.status.data_nodes.len() + syncing.count()
    }

    fn is_member(&self, pod: &DataPod) -> bool {
        self.is_recorded(pod) || self.is_listed(pod)
    }

    fn is_recorded(&self, pod: &DataPod) -> bool {
        self.observed
            .status
            .data_nodes
            .iter()
            .any(|server| server.pod == pod.facts.name)
    }

    fn is_listed(&self, pod: &DataPod) -> bool {
        let mut listed = self.answering().flat_map(|(_, duke)| &duke.nodes);
        listed.any(|server| Some(server.address) == pod.address())
    }
}
