//! Crashes, terminations and disk faults of the modelled data pods.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use jiff::Timestamp;
use pipeline_model::controller::observe::Restart;

use super::{
    cluster::{Cluster, Pod, State},
    one_pod::{Agent, FIRST},
};
use crate::controller::observe::MainContainer;

/// How long a terminating pod waits for the operator's first request to keep serving.
const FIRST_DELAY: Duration = Duration::from_secs(5);
/// How long it keeps serving after each request.
const DELAY: Duration = Duration::from_secs(10);
const EPHEMERAL: &str = "DUKE_AGENT_EPHEMERAL";
const ONE_POD: &str = "DUKE_AGENT_ONE_POD";

#[derive(Default)]
pub(super) struct Faults {
    pub(super) is_disk_full: bool,
    pub(super) is_namespace_terminating: bool,
    /// The UIDs of the PVCs with damaged files. An `emptyDir` has the UID of its pod.
    pub(super) damaged: BTreeSet<String>,
    /// The number of crashes, by pod UID.
    crashes: BTreeMap<String, u32>,
    /// When the terminating pod stops, unless the operator delays that.
    stops_at: Timestamp,
}

impl Pod {
    fn has_variable(&self, name: &str) -> bool {
        let containers = self.spec.containers.iter();
        let mut variables = containers.flat_map(|it| it.env.iter().flatten());
        variables.any(|it| it.name == name)
    }

    /// When the agent of a terminating pod stops its server at the latest.
    fn deadline(&self) -> Option<Timestamp> {
        Some(self.facts.gone_by? - self.facts.grace_period / 3)
    }

    pub(super) fn is_backing_off(&self, time: Timestamp) -> bool {
        matches!(self.facts.restart, Some(Restart::Due(Some(due))) if time < due)
    }
}

impl Cluster {
    pub(super) fn run_id(&self, pod: &Pod) -> String {
        let uid = &pod.facts.uid;
        let crashes = self.faults.crashes.get(uid);
        crashes.map_or_else(|| uid.clone(), |count| format!("{uid}-{count}"))
    }

    /// Whether a pod is terminating, or waits for its restart.
    pub(super) fn is_in_transition(&self) -> bool {
        let mut pods = self.pods.iter();
        pods.any(|it| it.facts.terminating || it.is_backing_off(self.time))
    }

    /// Kills a running container. Its back-off doubles with each crash, up to five minutes.
    pub(super) fn crash(&mut self, name: &str) {
        let mut running = self.pods.iter_mut().filter(|it| it.runs());
        let Some(pod) = running.find(|it| it.facts.name == name) else {
            return;
        };
        pod.state = State::Started;
        let facts = &mut pod.facts;
        let crashes = self.faults.crashes.entry(facts.uid.clone()).or_default();
        let back_off = Duration::from_secs(10 << (*crashes).min(5)).min(Duration::from_mins(5));
        *crashes += 1;
        facts.main = MainContainer::Stopped;
        facts.restart = Some(Restart::Due(Some(self.time + back_off)));
        facts.trouble = Some("its container terminated with exit code 137".to_owned());
        (facts.ready, facts.readiness_since) = (false, Some(self.time));
        if name == FIRST {
            self.one_pod = Agent::default();
        }
    }

    fn volume_uid(&self, pod: &Pod) -> String {
        let claim = self.claims.get(&pod.index);
        let claim = claim.filter(|_| pod.facts.claim.is_some());
        claim.map_or(&pod.facts.uid, |it| &it.facts.uid).clone()
    }

    /// Damages a pod's files, and crashes its container so that the server reads them.
    pub(super) fn damage(&mut self, name: &str) {
        let pod = self.pods.iter().find(|it| it.facts.name == name);
        let volume = pod.map(|it| self.volume_uid(it));
        self.faults.damaged.extend(volume);
        self.crash(name);
    }

    /// Loads the files of a starting server. If they are damaged, a cache sets them aside, and a store exits.
    pub(super) fn load_files(&mut self, index: usize) {
        let volume = self.volume_uid(&self.pods[index]);
        let pod = &mut self.pods[index];
        let policy = pod.config.get("maxmemory-policy");
        let is_cache = policy.is_some_and(|it| it.contains("allkeys-"));
        let is_set_aside = is_cache && self.faults.damaged.remove(&volume);
        let claim = self.claims.get_mut(&pod.index);
        if let Some(claim) = claim.filter(|_| pod.facts.claim.is_some()) {
            claim.has_data &= !is_set_aside;
            pod.has_data = claim.has_data;
        } else {
            pod.has_data &= !is_set_aside;
        }
        let facts = &mut pod.facts;
        if self.faults.damaged.contains(&volume) {
            (facts.main, facts.restart) = (MainContainer::Stopped, None);
            facts.trouble = Some("DamagedData: the server cannot load its AOF".to_owned());
        } else if facts.restart.is_some() {
            facts.restart = Some(Restart::Done(self.time));
        }
    }

    /// Deletes a pod gracefully. It stops at once, unless it is the master of a group of one pod.
    pub(super) fn terminate(&mut self, name: &str) {
        if name == FIRST {
            self.one_pod.withdraw();
        }
        let time = self.time;
        let lingers = |it: &&mut Pod| it.state == State::Master && it.has_variable(ONE_POD);
        let Some(Pod { facts, .. }) = self.pod(name).filter(lingers) else {
            self.remove(name);
            return;
        };
        if !facts.terminating {
            (facts.terminating, facts.gone_by) = (true, Some(time + facts.grace_period));
            self.faults.stops_at = time + FIRST_DELAY;
        }
    }

    pub(super) fn delay_stop(&mut self) {
        self.faults.stops_at = self.time + DELAY;
    }

    /// Removes terminating pods after a switchover, or when their time is up. One without a PVC needs no request to wait.
    pub(super) fn finish_termination(&mut self) {
        let has_stopped = |pod: &&Pod| {
            let waits = self.time < self.faults.stops_at || pod.has_variable(EPHEMERAL);
            let serves = pod.state == State::Master && waits && Some(self.time) < pod.deadline();
            pod.facts.terminating && !serves
        };
        let stopped = self.pods.iter().filter(has_stopped);
        for name in stopped.map(|it| it.facts.name.clone()).collect::<Vec<_>>() {
            self.remove(&name);
        }
    }

    /// Replaces a node with an empty one of the same name. Its volumes can be attached to any node.
    pub(super) fn delete_node(&mut self, node: &str) {
        let names = self.neighbours(node).map(|it| it.facts.name.clone());
        for name in names.collect::<Vec<_>>() {
            self.remove(&name);
        }
        for claim in self.claims.values_mut() {
            claim.node = claim.node.filter(|it| *it != node);
        }
    }
}
