//! Building blocks shared by data pods, Duke pods and mover pods: security context, placement, probes and volumes.
//!
//! Unless the user's `podTemplate` overrides these settings, every pod passes the restricted Pod Security Standard, has a
//! read-only root file system and mounts no API token.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::core::v1::{
        Affinity, Capabilities, ConfigMapVolumeSource, Container, ContainerPort,
        EmptyDirVolumeSource, EnvVar, EnvVarSource, ExecAction, HTTPGetAction, KeyToPath,
        LifecycleHandler, ObjectFieldSelector, PodAffinityTerm, PodAntiAffinity,
        PodSecurityContext, PodSpec, Probe, SeccompProfile, SecretVolumeSource, SecurityContext,
        TCPSocketAction, TopologySpreadConstraint, Volume, VolumeMount, WeightedPodAffinityTerm,
    },
    apimachinery::pkg::{apis::meta::v1::LabelSelector, util::intstr::IntOrString},
};

use crate::api::{
    label::{self, Component},
    resolved::{self, Placement},
};

pub mod exporter;
mod template;

pub(super) use template::{apply_overrides, template};

/// The scheme of a probe over TLS.
pub const HTTPS: &str = "HTTPS";

/// The node label that is unique to each node.
pub(super) const HOST: &str = "kubernetes.io/hostname";
/// Read-only, for the owner and the pod's group.
const SECRET_MODE: i32 = 0o440;

/// A pod of one kind, without containers and volumes.
#[must_use]
pub fn spec(pipeline: &str, component: Component, placement: &Placement, user: i64) -> PodSpec {
    PodSpec {
        affinity: Some(affinity(pipeline, component, placement)),
        automount_service_account_token: Some(false),
        enable_service_links: Some(false),
        security_context: Some(PodSecurityContext {
            fs_group: Some(user),
            fs_group_change_policy: Some("OnRootMismatch".to_owned()),
            run_as_group: Some(user),
            run_as_non_root: Some(true),
            run_as_user: Some(user),
            seccomp_profile: Some(SeccompProfile {
                type_: "RuntimeDefault".to_owned(),
                ..SeccompProfile::default()
            }),
            ..PodSecurityContext::default()
        }),
        tolerations: (!placement.tolerations.is_empty()).then(|| placement.tolerations.clone()),
        topology_spread_constraints: Some(vec![TopologySpreadConstraint {
            label_selector: Some(select(pipeline, component)),
            max_skew: 1,
            topology_key: label::ZONE.to_owned(),
            when_unsatisfiable: "ScheduleAnyway".to_owned(),
            ..TopologySpreadConstraint::default()
        }]),
        ..PodSpec::default()
    }
}

/// The pod's affinity.
///
/// Pods of one kind prefer separate nodes, unless the user has set a pod anti-affinity. With `hardAntiAffinity`, separate
/// nodes are required in addition to the user's rules.
fn affinity(pipeline: &str, component: Component, placement: &Placement) -> Affinity {
    let Placement {
        node_affinity,
        pod_affinity,
        pod_anti_affinity,
        hard_anti_affinity,
        tolerations: _,
    } = placement;
    let apart = PodAffinityTerm {
        label_selector: Some(select(pipeline, component)),
        topology_key: HOST.to_owned(),
        ..PodAffinityTerm::default()
    };
    let mut anti = pod_anti_affinity.clone();
    if *hard_anti_affinity {
        anti.get_or_insert_default()
            .required_during_scheduling_ignored_during_execution
            .get_or_insert_default()
            .push(apart);
    } else if anti.is_none() {
        anti = Some(PodAntiAffinity {
            preferred_during_scheduling_ignored_during_execution: Some(vec![
                WeightedPodAffinityTerm {
                    pod_affinity_term: apart,
                    weight: 100,
                },
            ]),
            ..PodAntiAffinity::default()
        });
    }
    Affinity {
        node_affinity: node_affinity.clone(),
        pod_affinity: pod_affinity.clone(),
        pod_anti_affinity: anti,
    }
}

/// Selects the pods of a kind.
#[must_use]
pub fn select(pipeline: &str, component: Component) -> LabelSelector {
    LabelSelector {
        match_labels: Some(label::selector(pipeline, component)),
        ..LabelSelector::default()
    }
}

/// A container with a restricted security context, and the given image, command and resources.
#[must_use]
pub fn container(name: &str, resolved: &resolved::Container) -> Container {
    let resolved::Container {
        image,
        pull_policy,
        command,
        resources,
    } = resolved;
    Container {
        command: (!command.is_empty()).then(|| command.clone()),
        image: Some(image.clone()),
        image_pull_policy: Some(pull_policy.as_str().to_owned()),
        name: name.to_owned(),
        resources: Some(resources.clone()),
        // The last log lines of a failed container become the reason that the status reports.
        termination_message_policy: Some("FallbackToLogsOnError".to_owned()),
        security_context: Some(SecurityContext {
            read_only_root_filesystem: Some(true),
            ..restricted()
        }),
        ..Container::default()
    }
}

/// What restricted Pod Security requires of every container.
fn restricted() -> SecurityContext {
    SecurityContext {
        allow_privilege_escalation: Some(false),
        capabilities: Some(Capabilities {
            drop: Some(vec!["ALL".to_owned()]),
            ..Capabilities::default()
        }),
        ..SecurityContext::default()
    }
}

/// The environment variable `POD_IP`, for a program that announces its address.
#[must_use]
pub fn own_address() -> EnvVar {
    field_variable("POD_IP", "status.podIP")
}

/// A variable with the value of one of the pod's own fields.
pub(super) fn field_variable(name: &str, path: &str) -> EnvVar {
    EnvVar {
        name: name.to_owned(),
        value: None,
        value_from: Some(EnvVarSource {
            field_ref: Some(ObjectFieldSelector {
                field_path: path.to_owned(),
                ..ObjectFieldSelector::default()
            }),
            ..EnvVarSource::default()
        }),
    }
}

/// A named port of a container.
#[must_use]
pub fn port(name: &str, number: u16) -> ContainerPort {
    ContainerPort {
        container_port: i32::from(number),
        name: Some(name.to_owned()),
        protocol: Some("TCP".to_owned()),
        ..ContainerPort::default()
    }
}

/// A TCP probe that connects every `period` seconds and fails after `failures` attempts.
#[must_use]
pub fn tcp_probe(port: u16, period: i32, failures: i32) -> Probe {
    Probe {
        failure_threshold: Some(failures),
        period_seconds: Some(period),
        tcp_socket: Some(TCPSocketAction {
            port: IntOrString::Int(i32::from(port)),
            ..TCPSocketAction::default()
        }),
        timeout_seconds: Some(period.min(5)),
        ..Probe::default()
    }
}

/// A readiness probe that runs every second. It takes two failures, because a single reply may be late.
///
/// The probed process delays a negative reply for a while, so the kubelet learns at once when the container becomes ready.
#[must_use]
pub fn readiness_probe(port: u16, speaks_tls: bool) -> Probe {
    Probe {
        failure_threshold: Some(2),
        http_get: Some(get("/ready", port, speaks_tls)),
        period_seconds: Some(1),
        timeout_seconds: Some(1),
        ..Probe::default()
    }
}

/// An HTTP `GET` for a probe, over TLS if the container uses it.
#[must_use]
pub fn get(path: &str, port: u16, speaks_tls: bool) -> HTTPGetAction {
    HTTPGetAction {
        path: Some(path.to_owned()),
        port: IntOrString::Int(i32::from(port)),
        scheme: speaks_tls.then(|| HTTPS.to_owned()),
        ..HTTPGetAction::default()
    }
}

/// A hook that runs a command in its container.
#[must_use]
pub fn exec(command: &[&str]) -> LifecycleHandler {
    LifecycleHandler {
        exec: Some(ExecAction {
            command: Some(command.iter().map(|word| (*word).to_owned()).collect()),
        }),
        ..LifecycleHandler::default()
    }
}

/// A volume from a ConfigMap.
#[must_use]
pub fn config_volume(name: &str, config_map: String) -> Volume {
    Volume {
        config_map: Some(ConfigMapVolumeSource {
            name: config_map,
            ..Default::default()
        }),
        name: name.to_owned(),
        ..Volume::default()
    }
}

/// A volume from some keys of a Secret, or from all of them if none is named.
#[must_use]
pub fn secret_volume(name: &str, secret: String, keys: &[&str]) -> Volume {
    let items = keys.iter().map(|key| KeyToPath {
        key: (*key).to_owned(),
        path: (*key).to_owned(),
        ..KeyToPath::default()
    });
    Volume {
        name: name.to_owned(),
        secret: Some(SecretVolumeSource {
            default_mode: Some(SECRET_MODE),
            items: (!keys.is_empty()).then(|| items.collect()),
            secret_name: Some(secret),
            ..SecretVolumeSource::default()
        }),
        ..Volume::default()
    }
}

/// An `emptyDir` volume.
#[must_use]
pub fn empty_volume(name: &str, source: EmptyDirVolumeSource) -> Volume {
    Volume {
        empty_dir: Some(source),
        name: name.to_owned(),
        ..Volume::default()
    }
}

/// A mount of `volume` at `path`.
#[must_use]
pub fn mount(volume: &str, path: &str, read_only: bool) -> VolumeMount {
    VolumeMount {
        mount_path: path.to_owned(),
        name: volume.to_owned(),
        read_only: read_only.then_some(true),
        ..VolumeMount::default()
    }
}

/// A pod's annotations: the default container for `kubectl logs` and `kubectl exec`, the user's restart request, and the
/// volume that Velero must skip.
///
/// They also mark the `emptyDir` volumes as safe for the cluster autoscaler to evict, because the disruption budgets decide that.
#[must_use]
pub fn annotations(
    component: Component,
    spec: &PodSpec,
    restarted_at: Option<&str>,
) -> BTreeMap<String, String> {
    let folders = spec
        .volumes
        .iter()
        .flatten()
        .filter(|volume| volume.empty_dir.is_some());
    let folders: Vec<&str> = folders.map(|volume| volume.name.as_str()).collect();
    // A restored Duke state would attach a clone to the original group.
    let unsaved = match component {
        Component::Data => "launch",
        Component::Duke => "data",
    };
    let all = [
        ("backup.velero.io/backup-volumes-excludes", Some(unsaved)),
        (
            "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes",
            Some(&*folders.join(",")),
        ),
        (
            "kubectl.kubernetes.io/default-container",
            Some(component.as_str()),
        ),
        (label::RESTARTED_AT, restarted_at),
    ]
    .map(|(key, value)| Some((key.to_owned(), value?.to_owned())));
    all.into_iter().flatten().collect()
}

/// An environment variable with a literal value.
#[must_use]
pub fn variable(name: &str, value: String) -> EnvVar {
    EnvVar {
        name: name.to_owned(),
        value: Some(value),
        value_from: None,
    }
}
