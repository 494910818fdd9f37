//! Reduces a Pod object to the facts that the planner uses. No I/O.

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

/// A pod's lifecycle phase.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Phase {
    /// The pod has succeeded or failed, and will not run again.
    Over,
    /// The pod is waiting for a node, an image or a volume.
    Pending,
    /// The pod's main container has been started.
    Running,
    /// The pod's node does not report its state.
    Unknown,
}

/// The state of a pod's main container, which runs the data server or the Duke.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MainContainer {
    /// The container has never started, so the pod holds nothing that could be lost.
    NeverRan,
    /// The container has run before, but is not running now.
    Stopped,
    /// The container is running.
    Running,
}

/// Why a pod is not Ready although its main container was last reported ready.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Hindrance {
    /// Another container is not ready, such as an exporter in a crash loop.
    Sidecar,
    /// The kubelet has stopped reporting. The node may be powered off, or its pods may still be running.
    SilentKubelet,
}

/// The observed state of one pod.
#[derive(Clone, Debug, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct PodFacts {
    /// Its name.
    pub name: String,
    /// Its UID, which distinguishes it from a later pod of the same name.
    pub uid: String,
    /// Its `resourceVersion`, used as a precondition for deletion.
    pub resource_version: String,
    /// Its termination grace period.
    pub grace_period: Duration,
    /// Its address, once it has one.
    pub ip: Option<IpAddr>,
    /// Its address in the other IP family, on a dual-stack cluster. Services may route to that one.
    pub second_ip: Option<IpAddr>,
    /// Its node, once it has one.
    pub node: Option<String>,
    /// That node's zone, from the pod's label. Without one, the operator reads it from the Node.
    pub zone: Option<String>,
    /// Its lifecycle phase.
    pub phase: Phase,
    /// Whether its `Ready` condition is True.
    pub ready: bool,
    /// When that last changed.
    pub readiness_since: Option<Timestamp>,
    /// Why it is not ready, if the main container is not the cause.
    pub hindrance: Option<Hindrance>,
    /// Whether it is being deleted.
    pub terminating: bool,
    /// When its grace period ends, if it is being deleted.
    pub gone_by: Option<Timestamp>,
    /// Its StatefulSet revision. Empty for other pods.
    pub revision: String,
    /// The value of its role label.
    pub role: Option<String>,
    /// Why it does not start or keep running, if its status shows a reason.
    pub trouble: Option<String>,
    /// The image of its main container, as its spec names it.
    pub image: Option<String>,
    /// The state of its main container.
    pub main: MainContainer,
    /// The name of the PVC that holds its data, if it has one. A PVC outlives the pod.
    pub claim: Option<String>,
    /// Since when it has been unschedulable because that PVC is missing or unbound.
    pub claim_awaited_since: Option<Timestamp>,
    /// When the operator last prompted the kubelet to refresh its mounted files.
    pub files_requested: Option<Timestamp>,
    /// Whether the kubelet probes it over TLS. A pod created before TLS was enabled has no certificate.
    pub is_probed_by_tls: bool,
    /// Whether its `installer` container mounts the agent's Secret, as in every data pod that this operator can manage.
    pub has_forwarder: bool,
    /// The memory limit of its main container, in bytes.
    pub memory_limit: Option<u64>,
    /// When its main container was OOM-killed, if its current or last state records that.
    pub oom_killed_at: Option<Timestamp>,
    /// When it was created.
    pub created: Option<Timestamp>,
    /// Its in-place resize, if it is marked for one.
    pub resize: Option<resize::ResizeFacts>,
    /// The latest restart of its main container, unless the container is certain to fail again.
    pub restart: Option<restart::Restart>,
}

/// How long after the end of its grace period a healthy kubelet has certainly removed a pod.
const OVERDUE: SignedDuration = SignedDuration::from_secs(15);

impl PodFacts {
    /// Reads a pod. Returns `None` if it has no name or UID, which the API server never omits.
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

    /// Whether its processes have ended permanently, so that another pod may have its address.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.phase == Phase::Over
    }

    /// Whether its server may still serve clients: the pod is running, and is either not terminating or overdue.
    ///
    /// An overdue pod may run for hours. Its node has lost contact with the API server, but perhaps not with clients.
    #[must_use]
    pub fn may_serve(&self, now: Timestamp) -> bool {
        self.is_running() && (!self.terminating || self.is_overdue(now))
    }

    /// Whether it still exists well after the end of its deletion grace period.
    #[must_use]
    pub fn is_overdue(&self, now: Timestamp) -> bool {
        self.gone_by
            .is_some_and(|by| now.duration_since(by) > OVERDUE)
    }

    /// Whether its readiness has been unchanged for at least `time`.
    #[must_use]
    pub fn has_been_so_for(&self, time: SignedDuration, now: Timestamp) -> bool {
        self.readiness_since
            .is_none_or(|since| now.duration_since(since) >= time)
    }

    /// Whether its processes may be running. This includes a deleted pod, whose kubelet may not have seen the deletion.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.phase == Phase::Running
    }

    /// Whether it is Ready, but labelled as out of sync with its group.
    #[must_use]
    pub fn is_ready_in_vain(&self) -> bool {
        self.ready && self.role.as_deref() == Some(label::ROLE_OUT_OF_SYNC)
    }

    /// Whether it is running and not terminating.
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

/// The grace period in seconds. The API server writes its default of 30 into every pod.
fn grace_period(pod: &Pod) -> u64 {
    let spec = pod.spec.as_ref();
    let own = spec.and_then(|spec| spec.termination_grace_period_seconds);
    // A deletion can shorten it.
    let given = pod.metadata.deletion_grace_period_seconds.or(own);
    given.map_or(30, |seconds| u64::try_from(seconds).unwrap_or(0))
}

/// An `emptyDir` survives container restarts. A pod whose server has ever run may therefore hold data for as long as the
/// pod exists, whatever the container's current state.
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
    // An init container that has completed counts as ready.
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

/// The PVC mounted at the data directory. A webhook may have added other PVCs.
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
