//! Renders Duke's metrics in the Prometheus text format.
//!
//! Rendering changes no state, and costs no more than `DUKE STATUS`. The metrics contain no addresses or Duke IDs,
//! because the endpoint needs no password, and because each label value would create another time series.

use std::{
    collections::BTreeMap,
    fmt::{Arguments, Write as _},
};

use crate::{group::evidence::Evidence, managed::Managed};

/// Counters since this Duke started.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    /// Events published, by name.
    events: BTreeMap<&'static str, u64>,
    /// The number of times this process was stalled for longer than [`STALL`](crate::link::STALL).
    stalls: u64,
    /// The number of times this Duke marked the master as down, by evidence.
    findings: BTreeMap<Evidence, u64>,
}

impl Tally {
    pub(crate) fn count_event(&mut self, name: &'static str) {
        let count = self.events.entry(name).or_default();
        *count = count.saturating_add(1);
    }

    pub(crate) fn count_finding(&mut self, evidence: Evidence) {
        let count = self.findings.entry(evidence).or_default();
        *count = count.saturating_add(1);
    }

    pub(crate) fn count_stall(&mut self) {
        self.stalls = self.stalls.saturating_add(1);
    }

    fn events_of(&self, is_meant: impl Fn(&str) -> bool) -> u64 {
        let meant = self.events.iter().filter(|(name, _)| is_meant(name));
        meant.fold(0, |sum, (_, count)| sum.saturating_add(*count))
    }
}

/// The output, to which each metric is appended.
struct Text(String);

impl Text {
    fn gauge(&mut self, name: &str, help: &str, value: impl TryInto<u64>) {
        self.add(name, "gauge", help, value.try_into().unwrap_or(u64::MAX));
    }

    fn truth(&mut self, name: &str, help: &str, holds: bool) {
        self.gauge(name, help, u64::from(holds));
    }

    fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.add(name, "counter", help, value);
    }

    fn add(&mut self, name: &str, kind: &str, help: &str, value: u64) {
        self.describe(name, kind, help);
        self.line(format_args!("duke_{name} {value}"));
    }

    fn describe(&mut self, name: &str, kind: &str, help: &str) {
        self.line(format_args!(
            "# HELP duke_{name} {help}\n# TYPE duke_{name} {kind}"
        ));
    }

    fn line(&mut self, line: Arguments<'_>) {
        // Writing to a String cannot fail.
        let _ok = writeln!(self.0, "{line}");
    }
}

impl Managed {
    /// Renders all metrics.
    pub(crate) fn metrics(&self) -> String {
        let mut text = Text(format!(
            "# HELP duke_build_info The version of this Duke\n# TYPE duke_build_info gauge\n\
             duke_build_info{{version=\"{}\"}} 1\n",
            env!("CARGO_PKG_VERSION")
        ));
        self.tell_master(&mut text);
        self.tell_company(&mut text);
        self.tell_itself(&mut text);
        self.tell_events(&mut text);
        self.tell_evidence(&mut text);
        text.0
    }

    fn tell_master(&self, text: &mut Text) {
        let durable = &self.durable;
        let is_known = durable.master.is_some();
        text.truth(
            "master_known",
            "Whether this Duke knows a master (1) or not (0)",
            is_known,
        );
        text.truth(
            "master_up",
            "Whether this Duke considers the master up (1) or not (0)",
            is_known && self.master_down().is_none(),
        );
        text.truth(
            "master_agreed_down",
            "Whether a quorum of Dukes reports the master as down (1) or not (0)",
            self.agreement.is_reached(),
        );
        text.gauge(
            "master_epoch",
            "The epoch in which the master was elected",
            durable.config_epoch,
        );
        text.gauge(
            "current_epoch",
            "The highest epoch that this Duke has seen",
            durable.current_epoch,
        );
        text.truth(
            "failover_running",
            "Whether this Duke is replacing the master now (1) or not (0)",
            self.master_change.is_on(),
        );
    }

    fn tell_company(&self, text: &mut Text) {
        let roster = &self.durable.roster;
        let is_reached = |id: &str| {
            let peer = self.peers.get(id);
            id == self.durable.id
                || peer.is_some_and(|peer| peer.link.up().is_some() && peer.down.is_none())
        };
        let members = roster.members();
        let reached = members.keys().filter(|id| is_reached(id)).count();
        text.gauge(
            "dukes_known",
            "Dukes that belong to the group, this one included",
            members.len(),
        );
        text.gauge(
            "dukes_reachable",
            "Dukes that this Duke can reach, including itself",
            reached,
        );
        text.truth(
            "majority_reachable",
            "Whether this Duke can reach enough Dukes for an election (1) or not (0)",
            !members.is_empty() && reached >= self.electorate().needed,
        );
        let is_replica = |address| self.durable.master != Some(address);
        let replicas = roster.nodes().iter().filter(|node| is_replica(**node));
        let replicas: Vec<_> = replicas.map(|node| self.nodes.get(node)).collect();
        let up = replicas.iter().flatten();
        let up = up.filter(|node| node.is_known() && node.down.is_none());
        text.gauge("replicas_up", "Replicas that answer this Duke", up.count());
        text.gauge(
            "replicas_known",
            "Replicas that belong to the group",
            replicas.len(),
        );
    }

    fn tell_itself(&self, text: &mut Text) {
        text.truth(
            "memory",
            "Whether this Duke has its election state and may vote (1) or not (0); unrelated to RAM",
            self.durable.memory,
        );
        text.truth(
            "disk_failing",
            "Whether the last write of the state file failed (1) or not (0)",
            self.outbox.is_failing(),
        );
        text.gauge(
            "clients_connected",
            "Clients that are connected, other Dukes and the operator included",
            self.sessions.len(),
        );
        text.counter(
            "refused_logins_total",
            "Logins refused because of a wrong password or proof",
            self.strangers.logins,
        );
        text.counter(
            "refused_handshakes_total",
            "Failed TLS handshakes of clients",
            self.strangers.handshakes,
        );
        text.counter(
            "strangers_called_total",
            "Outgoing connections to servers and Dukes that failed password or certificate verification",
            self.strangers.called,
        );
        text.counter(
            "stalls_total",
            "Stalls of this process longer than 100 ms, for example from CPU throttling",
            self.tally.stalls,
        );
    }

    fn tell_evidence(&self, text: &mut Text) {
        let (name, help) = (
            "evidence_total",
            "Times this Duke marked the master as down, by kind of evidence",
        );
        text.describe(name, "counter", help);
        for (evidence, kind) in [
            (Evidence::ConnectionRefused, "connection_refused"),
            (Evidence::Exited, "exited"),
            (Evidence::RoleLost, "role_lost"),
            (Evidence::Silence, "silence"),
        ] {
            let count = self.tally.findings.get(&evidence).unwrap_or(&0);
            text.line(format_args!("duke_{name}{{kind=\"{kind}\"}} {count}"));
        }
    }

    fn tell_events(&self, text: &mut Text) {
        let count = |name: &str| self.tally.events_of(|event| event == name);
        text.counter(
            "master_changes_total",
            "Master changes seen by this Duke (+switch-master)",
            count("+switch-master"),
        );
        text.counter(
            "master_down_total",
            "Times a quorum of Dukes reported the master as down (+odown)",
            count("+odown"),
        );
        text.counter(
            "candidacies_total",
            "Elections started by this Duke (+try-failover)",
            count("+try-failover"),
        );
        text.counter(
            "failovers_total",
            "Failovers and switchovers completed by this Duke (+failover-end)",
            count("+failover-end"),
        );
        text.counter(
            "failovers_aborted_total",
            "Failovers and switchovers that this Duke aborted or could not start (-failover-abort-*)",
            self.tally
                .events_of(|event| event.starts_with("-failover-abort-")),
        );
        text.counter(
            "votes_total",
            "Votes cast by this Duke, including for itself (+vote-for-leader)",
            count("+vote-for-leader"),
        );
    }
}
