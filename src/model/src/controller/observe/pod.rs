//! What the API server says of a pod, reduced to what a plan looks at. Pure.

use std::{collections::BTreeSet, net::IpAddr, time::Duration};

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::{
    api::core::v1::{Container, ContainerStatus, Pod},
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::ResourceExt as _;

use super::{resize, restart, trouble};
use crate::render::agent::{self, installer};
use crate::{
    api::{AGENT_PORT, DUKE_READY_PORT, label, names::DATA_VOLUME, quantity},
    kubernetes::pod::{is_terminated, main_status},
    render::{pod::HTTPS, server_config::DATA_FOLDER},
};

/// Where a pod is in its life.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Phase {
    /// It has ended, well or not, and will not run again.
    Over,
    /// It waits for a node, an image, a volume.
    Pending,
    /// Its main container was started.
    Running,
    /// Its node does not tell.
    Unknown,
}

/// How far the main container of a pod, the data server's or the Duke's, has ever come.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MainContainer {
    /// It was never started: there is nothing in this pod that could be lost with it.
    NeverRan,
    /// It ran before and does not run now.
    Stopped,
    /// It runs.
    Running,
}

/// Why a pod is not ready although its main container was when last seen.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Hindrance {
    /// Another container is not, as an exporter that ends whenever it starts.
    Sidecar,
    /// Its kubelet no longer reports. The node may be off, or everything else on it may run.
    SilentKubelet,
}

/// The facts of one pod.
#[derive(Clone, Debug, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct PodFacts {
    /// Its name.
    pub name: String,
    /// What tells it from a later pod of the same name.
    pub uid: String,
    /// The version that a deletion carries as its precondition.
    pub resource_version: String,
    /// How long it may take to stop.
    pub grace_period: Duration,
    /// Its address, once it has one.
    pub ip: Option<IpAddr>,
    /// Its address of the other family, on a cluster that has two. Services may lead to that one.
    pub second_ip: Option<IpAddr>,
    /// Its node, once it has one.
    pub node: Option<String>,
    /// That node's zone, from the pod's label. Without one, the operator reads it from the Node.
    pub zone: Option<String>,
    /// Where it is in its life.
    pub phase: Phase,
    /// Whether all its probes pass.
    pub ready: bool,
    /// When that last changed.
    pub readiness_since: Option<Timestamp>,
    /// Why it is not ready, if that is not for its main container.
    pub hindrance: Option<Hindrance>,
    /// Whether it is being deleted.
    pub terminating: bool,
    /// When it is to be gone, if it is being deleted: its grace period ends then.
    pub gone_by: Option<Timestamp>,
    /// The StatefulSet revision it was made from, empty for other pods.
    pub revision: String,
    /// The role in its label.
    pub role: Option<String>,
    /// Why it does not start, if the API server says so.
    pub trouble: Option<String>,
    /// The image of its main container, as its spec names it.
    pub image: Option<String>,
    /// How far its main container has come.
    pub main: MainContainer,
    /// The claim of its volume, by name, if it has one of its own, which stays when the pod goes.
    pub claim: Option<String>,
    /// Since when it has no node because that claim has no volume yet.
    pub claim_awaited_since: Option<Timestamp>,
    /// When its kubelet was last asked to renew its files.
    pub files_requested: Option<Timestamp>,
    /// Whether its kubelet probes it by TLS. A pod from before TLS was enabled has no certificate.
    pub is_probed_by_tls: bool,
    /// Whether its `installer` container mounts the agent's Secret, as in every data pod that this operator can manage.
    pub has_forwarder: bool,
    /// The memory limit of its main container, in bytes.
    pub memory_limit: Option<u64>,
    /// When its main container ended, if its latest end was an OOM kill.
    pub oom_killed_at: Option<Timestamp>,
    /// When it was created.
    pub created: Option<Timestamp>,
    /// Its in-place resize, if it is marked for one.
    pub resize: Option<resize::ResizeFacts>,
    /// The latest restart of its main container, unless that is bound to fail again.
    pub restart: Option<restart::Restart>,
}

/// Whoever is stopped by a kubelet that lives is gone so long after its time.
const OVERDUE: SignedDuration = SignedDuration::from_secs(15);

impl PodFacts {
    /// Reads a pod; `None` for one without a name or uid, which the API server never sends.
    #[must_use]
    pub fn of(pod: &Pod) -> Option<Self> {
        let meta = &pod.metadata;
        let status = pod.status.as_ref();
        let label = |key: &str| {
            meta.labels
                .as_ref()
                .and_then(|labels| labels.get(key))
                .cloned()
        };
        let readiness = trouble::condition(pod, "Ready");
        let requested = pod.annotations().get(label::FILES_REQUESTED);
        let main = main_container(main_status(pod));
        Some(Self {
            name: meta.name.clone()?,
            uid: meta.uid.clone()?,
            resource_version: meta.resource_version.clone().unwrap_or_default(),
            grace_period: Duration::from_secs(grace_period(pod)),
            ip: status.and_then(|status| status.pod_ip.as_ref()?.parse().ok()),
            second_ip: status.and_then(|status| status.pod_ips.as_ref()?.get(1)?.ip.parse().ok()),
            node: pod.spec.as_ref().and_then(|spec| spec.node_name.clone()),
            zone: label(label::ZONE),
            phase: match status.and_then(|status| status.phase.as_deref()) {
                Some("Running") => Phase::Running,
                // A pod is pending while any container waits, as an exporter does for its image.
                Some("Pending") if main == MainContainer::Running => Phase::Running,
                Some("Succeeded" | "Failed") => Phase::Over,
                Some("Unknown") => Phase::Unknown,
                Some(_) | None => Phase::Pending,
            },
            ready: readiness.is_some_and(|condition| condition.status == "True"),
            readiness_since: readiness
                .and_then(|ready| Some(ready.last_transition_time.as_ref()?.0)),
            hindrance: hindrance(pod),
            terminating: meta.deletion_timestamp.is_some(),
            gone_by: meta.deletion_timestamp.as_ref().map(|time| time.0),
            revision: label("controller-revision-hash").unwrap_or_default(),
            role: label(label::ROLE),
            trouble: trouble::of(pod),
            image: main_spec(pod).and_then(|main| main.image.clone()),
            main,
            claim: claim(pod),
            claim_awaited_since: trouble::claim_awaited_since(pod),
            files_requested: requested.and_then(|time| time.parse().ok()),
            is_probed_by_tls: is_probed_by_tls(pod),
            has_forwarder: has_forwarder(pod),
            memory_limit: main_spec(pod)
                .and_then(|main| quantity::memory(main.resources.as_ref()?.limits.as_ref()))
                .map(|requested| resize::memory_limit(pod, requested)),
            created: meta.creation_timestamp.as_ref().map(|time| time.0),
            resize: resize::of(pod),
            restart: main_status(pod).and_then(restart::of),
            oom_killed_at: main_status(pod).and_then(oom_killed_at),
        })
    }

    /// Whether one of its addresses is among these.
    #[must_use]
    pub fn is_among(&self, addresses: &BTreeSet<IpAddr>) -> bool {
        let mut own = self.ip.iter().chain(&self.second_ip);
        own.any(|address| addresses.contains(address))
    }

    /// Whether its processes are gone for good, so that its address may be someone else's.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.phase == Phase::Over
    }

    /// Whether its server has to be reckoned with: it runs, and is not being stopped. One that should be gone by now may run for
    /// hours: its node has lost touch with the API server, and maybe with nobody else.
    #[must_use]
    pub fn may_serve(&self, now: Timestamp) -> bool {
        self.is_running() && (!self.terminating || self.is_overdue(now))
    }

    /// Whether it was deleted, and should be gone by now.
    #[must_use]
    pub fn is_overdue(&self, now: Timestamp) -> bool {
        self.gone_by
            .is_some_and(|by| now.duration_since(by) > OVERDUE)
    }

    /// Whether it has been ready, or unready, for so long.
    #[must_use]
    pub fn has_been_so_for(&self, time: SignedDuration, now: Timestamp) -> bool {
        self.readiness_since
            .is_none_or(|since| now.duration_since(since) >= time)
    }

    /// Whether its processes may run: also those of a pod that is deleted, which its kubelet may not have heard of.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.phase == Phase::Running
    }

    /// Whether it counts as ready, and is labelled as one that its group has lost.
    #[must_use]
    pub fn is_ready_in_vain(&self) -> bool {
        self.ready && self.role.as_deref() == Some(label::ROLE_OUT_OF_SYNC)
    }

    /// Whether it may be counted on: running and not on its way out.
    #[must_use]
    pub fn is_living(&self) -> bool {
        self.is_running() && !self.terminating
    }
}

fn oom_killed_at(status: &ContainerStatus) -> Option<Timestamp> {
    let both = status.state.iter().chain(&status.last_state);
    let mut ends = both.filter_map(|state| state.terminated.as_ref());
    let killed = ends.find(|end| end.reason.as_deref() == Some("OOMKilled"))?;
    Some(killed.finished_at.as_ref()?.0)
}

fn has_forwarder(pod: &Pod) -> bool {
    let mut containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let installer = containers.find(|it| it.name == installer::NAME);
    let mut mounts = installer
        .into_iter()
        .flat_map(|it| it.volume_mounts.iter().flatten());
    mounts.any(|it| it.name == agent::NAME)
}

fn is_probed_by_tls(pod: &Pod) -> bool {
    let containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let mut probes = containers.filter_map(|it| it.readiness_probe.as_ref()?.http_get.as_ref());
    // Sidecars may have HTTPS probes of their own.
    let ours = [AGENT_PORT, DUKE_READY_PORT].map(|port| IntOrString::Int(port.into()));
    probes.any(|probe| ours.contains(&probe.port) && probe.scheme.as_deref() == Some(HTTPS))
}

/// In seconds; the API server writes its default of 30 into every pod.
fn grace_period(pod: &Pod) -> u64 {
    let spec = pod.spec.as_ref();
    let own = spec.and_then(|spec| spec.termination_grace_period_seconds);
    // A deletion can shorten it.
    let given = pod.metadata.deletion_grace_period_seconds.or(own);
    given.map_or(30, |seconds| u64::try_from(seconds).unwrap_or(0))
}

/// A restart in place keeps an emptyDir, so that a pod whose server ran once may hold data for as
/// long as the pod exists, whatever state its container is in now.
fn main_container(status: Option<&ContainerStatus>) -> MainContainer {
    match status {
        Some(status) if is_running(status) => MainContainer::Running,
        Some(status) if ran_before(status) => MainContainer::Stopped,
        Some(_) | None => MainContainer::NeverRan,
    }
}

fn hindrance(pod: &Pod) -> Option<Hindrance> {
    main_status(pod).filter(|main| main.ready)?;
    let status = pod.status.as_ref()?;
    // An init container that has done its work counts as ready.
    let all = [&status.init_container_statuses, &status.container_statuses];
    if all
        .into_iter()
        .flatten()
        .flatten()
        .any(|status| !status.ready)
    {
        return Some(Hindrance::Sidecar);
    }
    trouble::has_silent_kubelet(pod).then_some(Hindrance::SilentKubelet)
}

fn main_spec(pod: &Pod) -> Option<&Container> {
    let component = pod.labels().get(label::COMPONENT)?;
    let mut all = pod.spec.as_ref()?.containers.iter();
    all.find(|it| it.name == *component)
}

fn is_running(status: &ContainerStatus) -> bool {
    let state = status.state.as_ref();
    state.is_some_and(|state| state.running.is_some())
}

fn ran_before(status: &ContainerStatus) -> bool {
    let before = status.last_state.as_ref();
    status.restart_count > 0
        || before.is_some_and(|state| state.terminated.is_some() || state.running.is_some())
        || is_terminated(status)
}

/// The claim that the data lies in. A webhook may have added others.
fn claim(pod: &Pod) -> Option<String> {
    let spec = pod.spec.as_ref()?;
    let mut mounts = main_spec(pod)
        .into_iter()
        .flat_map(|main| main.volume_mounts.iter().flatten());
    let data = mounts.find(|mount| mount.mount_path == DATA_FOLDER);
    let name = data.map_or(DATA_VOLUME, |mount| &mount.name);
    let volume = spec.volumes.iter().flatten().find(|it| it.name == name)?;
    Some(volume.persistent_volume_claim.as_ref()?.claim_name.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn facts(status: &Value, volumes: &Value) -> PodFacts {
        let pod = json!({
            "metadata": { "name": "pipeline-tea-0", "uid": "u", "labels": {
                "kubernetes.lol/component": "pipeline",
            } },
            "spec": { "containers": [], "volumes": volumes },
            "status": status,
        });
        PodFacts::of(&serde_json::from_value(pod).unwrap()).unwrap()
    }

    fn container(name: &str, restarts: i32, state: &Value, before: &Value) -> Value {
        json!({ "containerStatuses": [{
            "name": name, "image": "x", "imageID": "", "ready": false,
            "restartCount": restarts, "state": state, "lastState": before,
        }] })
    }

    #[test]
    fn a_pod_is_found_by_its_address_of_either_family() {
        let status =
            json!({ "podIP": "10.1.0.1", "podIPs": [{ "ip": "10.1.0.1" }, { "ip": "fd00::1" }] });
        let pod = facts(&status, &json!([]));
        for (address, is_its) in [("10.1.0.1", true), ("fd00::1", true), ("fd00::2", false)] {
            let selected = [address.parse().unwrap()].into();
            assert_eq!(pod.is_among(&selected), is_its, "{address}");
        }
    }

    #[test]
    fn a_server_that_ran_once_may_have_left_data() {
        let waits = json!({ "waiting": { "reason": "CrashLoopBackOff" } });
        let ended = json!({ "terminated": { "exitCode": 1 } });
        let runs = json!({ "running": { "startedAt": "2026-11-28T09:00:00Z" } });
        let none = json!({});
        let (never, stopped) = (MainContainer::NeverRan, MainContainer::Stopped);
        for (status, wanted) in [
            (none.clone(), never),
            (container("pipeline", 0, &waits, &none), never),
            (container("exporter", 3, &waits, &ended), never),
            (
                container("pipeline", 0, &runs, &none),
                MainContainer::Running,
            ),
            (container("pipeline", 0, &ended, &none), stopped),
            (container("pipeline", 0, &waits, &ended), stopped),
            (container("pipeline", 2, &waits, &none), stopped),
        ] {
            assert_eq!(facts(&status, &json!([])).main, wanted, "{status}");
        }
    }

    #[test]
    fn a_sidecar_is_blamed_only_beside_a_server_that_is_ready() {
        let one = |name: &str, ready: bool| json!({ "name": name, "image": "x", "imageID": "", "ready": ready, "restartCount": 0 });
        for (server, exporter, blamed) in [
            (true, false, Some(Hindrance::Sidecar)),
            (true, true, None),
            (false, false, None),
        ] {
            let all = [one("exporter", exporter), one("pipeline", server)];
            let pod = facts(&json!({ "containerStatuses": all }), &json!([]));
            assert_eq!(pod.hindrance, blamed);
        }
    }

    #[test]
    fn a_kubelet_is_blamed_for_a_pod_that_somebody_else_found_unready() {
        let server = json!({ "name": "pipeline", "image": "x", "imageID": "", "ready": true, "restartCount": 0 });
        for (ready, reason, containers, is_blamed) in [
            ("False", "", "True", true),
            ("False", "ReadinessGatesNotReady", "True", false),
            // A sidecar among the init containers.
            ("False", "ContainersNotReady", "False", false),
            ("True", "", "True", false),
        ] {
            let ready = json!({ "type": "Ready", "status": ready, "reason": reason });
            let containers = json!({ "type": "ContainersReady", "status": containers });
            let status =
                json!({ "containerStatuses": [server], "conditions": [ready, containers] });
            let pod = facts(&status, &json!([]));
            assert_eq!(
                (pod.hindrance.is_some(), pod.trouble.is_some()),
                (is_blamed, is_blamed),
                "{ready}"
            );
        }
    }

    #[test]
    fn a_server_that_runs_is_reckoned_with_while_another_container_waits() {
        let waits = json!({ "waiting": { "reason": "ImagePullBackOff" } });
        for (state, phase) in [
            (json!({ "running": {} }), Phase::Running),
            (waits, Phase::Pending),
        ] {
            let mut status = container("pipeline", 0, &state, &json!({}));
            status["phase"] = json!("Pending");
            assert_eq!(facts(&status, &json!([])).phase, phase);
        }
    }

    #[test]
    fn an_oom_kill_is_read_from_the_last_state() {
        let time = "2026-11-28T09:00:00Z";
        for (reason, expected) in [("OOMKilled", time.parse().ok()), ("Error", None)] {
            let end = json!({ "exitCode": 137, "reason": reason, "finishedAt": time });
            let status = container("pipeline", 1, &json!({}), &json!({ "terminated": end }));
            assert_eq!(facts(&status, &json!([])).oom_killed_at, expected);
        }
    }

    #[test]
    fn only_a_claim_outlives_its_pod() {
        let directory = json!([{ "name": "data", "emptyDir": {} }]);
        assert!(facts(&json!({}), &directory).claim.is_none());
        let claim = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": "c" } }]);
        assert!(facts(&json!({}), &claim).claim.is_some());
        let added = json!([directory[0], { "name": "logs", "persistentVolumeClaim": { "claimName": "l" } }]);
        assert!(facts(&json!({}), &added).claim.is_none());
    }
}
