//! The modelled servers and Dukes. Clients write once, and the Dukes agree at once and list exactly those that run.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use super::cluster::{Cluster, MIB, Pod, State};
use crate::{
    api::directive::value::all_classes,
    controller::{
        observe::{Answer, DataPod, DukePod, Hindrance, Observation},
        plan::{
            step::{Action, DukeCommand, ServerCommand},
            tests::scene::{
                blank, data_pod, duke, follower, master, member, newcomer, node, orphan, restarted,
                version,
            },
        },
    },
    redis_client::{
        Error,
        duke::{DukeReport, KnownNode},
        node::{LastSave, NodeReport, Unwritten},
    },
};

const OFFSET: u64 = 100;
/// A server keeps the classes of this directive that a new value omits, and reports all of them.
const BUFFERS: &str = "client-output-buffer-limit";

/// What the Dukes know.
#[derive(Default)]
pub(super) struct Group {
    master: u16,
    generation: u64,
    epoch: u64,
    quorum: u32,
    nodes: Vec<SocketAddr>,
    nodes_version: u64,
}

impl Cluster {
    fn servers(&self) -> impl Iterator<Item = &Pod> {
        self.pods.iter().filter(|it| !it.is_duke && it.runs())
    }

    /// The servers that the Dukes could promote.
    fn copies(&self) -> impl Iterator<Item = &Pod> {
        self.servers()
            .filter(|it| it.has_data && self.group.nodes.contains(&node(it.index)))
    }

    pub(super) fn master(&self) -> Option<&Pod> {
        self.servers().find(|it| it.state == State::Master)
    }

    fn electors(&self) -> impl Iterator<Item = &Pod> {
        self.pods
            .iter()
            .filter(|it| it.is_duke && it.state == State::Synced)
    }

    pub(super) fn write_data(&mut self) {
        for pod in &mut self.pods {
            pod.has_data = pod.state == State::Master;
        }
        self.run_group();
    }

    pub(super) fn has_data(&self) -> bool {
        self.master().is_some_and(|it| it.has_data)
    }

    /// Deletes a pod as a user or a node drain would, unless the data would be lost with it.
    ///
    /// It never takes the master and the last Duke together. Judging that needs replication IDs, which the recovery model has.
    pub(super) fn restart(&mut self, choice: u8) {
        let Some(pod) = self.pods.get(usize::from(choice) % self.pods.len().max(1)) else {
            return;
        };
        let is_stored = pod.facts.claim.is_some()
            && self
                .claims
                .get(&pod.index)
                .is_some_and(|it| !it.facts.leaving);
        let has_dukes = self.electors().count() > 1;
        let is_allowed = if pod.is_duke {
            has_dukes
                || self
                    .master()
                    .is_some_and(|it| it.facts.role.as_deref() == Some("master"))
        } else {
            (is_stored || self.copies().any(|it| it.index != pod.index))
                && (has_dukes || pod.state != State::Master)
        };
        if is_allowed {
            let name = pod.facts.name.clone();
            self.note(&format!("the user deletes {name}"));
            self.remove(&name);
        }
    }

    pub(super) fn promote(&mut self, ordinal: u16) {
        for pod in self.pods.iter_mut().filter(|it| !it.is_duke) {
            if pod.index == ordinal {
                pod.state = State::Master;
            } else if pod.state == State::Master {
                pod.state = State::Synced;
            }
        }
        self.group.master = ordinal;
        self.group.epoch += 1;
        self.note(&format!("pipeline-tea-{ordinal} is master"));
    }

    /// Fails over, syncs replicas and Dukes, and updates the pods' readiness.
    pub(super) fn run_group(&mut self) {
        let has_dukes = self.electors().next().is_some();
        let heir = self
            .copies()
            .max_by_key(|it| it.state == State::Synced)
            .map(|it| it.index);
        if let Some(heir) = heir.filter(|_| has_dukes && self.master().is_none()) {
            self.promote(heir);
        }
        let data = self.master().map(|it| it.has_data);
        for pod in self.pods.iter_mut().filter(|it| it.runs()) {
            let is_attached = data.is_some() && self.group.nodes.contains(&node(pod.index));
            if has_dukes && pod.state == State::Started && (pod.is_duke || is_attached) {
                pod.state = State::Synced;
            }
            if !pod.is_duke && pod.state != State::Started {
                pod.has_data = data.unwrap_or(pod.has_data);
                if let Some(claim) = self
                    .claims
                    .get_mut(&pod.index)
                    .filter(|_| pod.facts.claim.is_some())
                {
                    claim.has_data = pod.has_data;
                }
            }
            let (facts, serves) = (&mut pod.facts, pod.state != State::Started);
            facts.hindrance = (serves && facts.trouble.is_some()).then_some(Hindrance::Sidecar);
            if facts.ready != (serves && facts.trouble.is_none()) {
                (facts.ready, facts.readiness_since) = (!facts.ready, Some(self.time));
            }
        }
    }

    fn at(&mut self, address: SocketAddr) -> Option<&mut Pod> {
        self.pods
            .iter_mut()
            .find(|it| it.facts.ip == Some(address.ip()))
    }

    /// Executes a command for a server or Duke.
    pub(super) fn command(&mut self, action: Action) {
        if let Action::Server(
            node,
            ServerCommand::SetNode {
                directive, value, ..
            },
        ) = action
        {
            if let Some(pod) = self.at(node) {
                let value = match pod.config.get(BUFFERS) {
                    Some(old) if directive == BUFFERS => all_classes(&format!("{old} {value}")),
                    _ => value,
                };
                pod.config.insert(directive, value);
            }
        } else if let Action::Duke(_, DukeCommand::TellNodes { version, nodes }) = action {
            (self.group.nodes_version, self.group.nodes) = (version, nodes);
        } else if let Action::Duke(_, DukeCommand::TellRoster { roster }) = action {
            self.group.quorum = roster.quorum;
        } else if let Action::Server(_, ServerCommand::DelayStop { .. }) = action {
            self.delay_stop();
        } else if let Action::Server(node, ServerCommand::Promote { .. }) = action {
            let ordinal = self.at(node).unwrap().index;
            self.promote(ordinal);
        } else if let Action::Duke(duke, DukeCommand::SeedDuke { seed, quorum, .. }) = action {
            self.at(duke).unwrap().state = State::Synced;
            self.group.master = self.at(seed.master).unwrap().index;
            (self.group.generation, self.group.epoch, self.group.quorum) =
                (seed.generation, seed.epoch, quorum);
        } else if let Action::Duke(_, DukeCommand::FailOver { to, .. }) = action {
            let is_heir = |pod: &&Pod| {
                pod.state == State::Synced && to.is_none_or(|it| it == node(pod.index))
            };
            let heir = self.copies().find(is_heir).map(|it| it.index);
            if let Some(heir) = heir {
                self.promote(heir);
            }
        }
    }

    fn server_report(&self, pod: &Pod) -> NodeReport {
        let mut report = match pod.state {
            State::Master => master(OFFSET),
            State::Synced if self.master().is_some() => follower(self.group.master, OFFSET),
            State::Synced => orphan(self.group.master, OFFSET),
            State::Started if pod.has_data => restarted("lineage", OFFSET, 1),
            State::Started => blank(),
        };
        report.run_id = self.run_id(pod);
        if self.faults.is_disk_full {
            (report.unwritten, report.last_save) = (Unwritten::Log, LastSave::Fails);
        }
        report.keys = pod.has_data.into();
        report.config.clone_from(&pod.config);
        let buffers = report.config.entry(BUFFERS.to_owned()).or_default();
        *buffers = all_classes(buffers);
        report.usage.dataset = (20 * MIB + self.added_data) * report.keys;
        report.usage.evicted_keys = self.evicted_keys;
        report.usage.max_memory = pod
            .config
            .get("maxmemory")
            .and_then(|it| it.parse().ok())
            .unwrap_or(0);
        report
    }

    fn duke_report(&self, pod: &Pod) -> DukeReport {
        let group = &self.group;
        let known = |address: &SocketAddr| {
            let server = self.servers().find(|it| node(it.index) == *address);
            let is_master = server.is_some_and(|it| it.state == State::Master);
            KnownNode {
                address: *address,
                up: server.is_some(),
                role: if is_master { "master" } else { "replica" }.to_owned(),
                master_host: node(group.master).ip().to_string(),
                master_port: node(group.master).port(),
                refusal: String::new(),
                caught_up: server.map(|it| self.run_id(it)),
            }
        };
        let blank = DukeReport {
            nodes: group.nodes.iter().map(known).collect(),
            nodes_version: group.nodes_version,
            ..newcomer(pod.index.into())
        };
        if pod.state == State::Started {
            return blank;
        }
        let mut members: Vec<_> = self.electors().map(|it| member(it.index.into())).collect();
        members.sort();
        let is_down = self.master().is_none();
        DukeReport {
            memory: true,
            generation: group.generation,
            current_epoch: group.epoch,
            config_epoch: group.epoch,
            master: Some(node(group.master)),
            flags: Vec::from_iter(is_down.then(|| "o_down".to_owned())),
            reason: if is_down {
                "no replica has the data"
            } else {
                ""
            }
            .to_owned(),
            version: version(group.generation, 1),
            in_force: true,
            electors: members.iter().map(|it| it.id.clone()).collect(),
            quorum: group.quorum,
            members,
            ..blank
        }
    }

    /// Fills in what the operator sees of pods and volumes.
    pub(super) fn observe(&self, observed: &mut Observation) {
        fn answer<T>(pod: &Pod, address: SocketAddr, report: impl FnOnce() -> T) -> Answer<T> {
            match (pod.runs(), pod.facts.ip) {
                (true, _) => Answer::Given(report()),
                (false, Some(_)) => Answer::Missing(Error::Silent {
                    address,
                    limit: Duration::from_secs(1),
                }),
                (false, None) => Answer::NotAsked,
            }
        }
        let pods: BTreeMap<_, _> = self
            .pods
            .iter()
            .map(|it| ((it.is_duke, it.index), it))
            .collect();
        (observed.data, observed.dukes) = (Vec::new(), Vec::new());
        for pod in pods.into_values() {
            let facts = pod.facts.clone();
            if pod.is_duke {
                let answer = answer(pod, duke(pod.index.into()), || self.duke_report(pod));
                observed.dukes.push(DukePod { facts, answer });
            } else {
                let answer = answer(pod, node(pod.index), || self.server_report(pod));
                observed.data.push(DataPod {
                    facts,
                    answer,
                    ..data_pod(pod.index)
                });
            }
        }
        if let Some(load) = &self.load {
            load.affect(self, observed);
        }
        observed.time = self.time;
        observed.one_pod = self.one_pod_facts(observed);
        observed.claims = self
            .claims
            .iter()
            .map(|(ordinal, it)| (*ordinal, it.facts.clone()))
            .collect();
        observed.selected = self
            .master()
            .and_then(|it| it.facts.ip)
            .into_iter()
            .collect();
        let recorded = observed.status.data_nodes.iter().map(|it| it.uid.clone());
        observed.ended = recorded.filter(|it| self.ended.contains(it)).collect();
    }
}
