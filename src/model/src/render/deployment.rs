//! Renders the Dukes' Deployment.
//!
//! A rolling update never runs more Dukes than desired, and at most one fewer. A new Duke becomes Ready only after it has
//! recovered its election state from a majority, so the update cannot outrun that recovery. While no Duke has election state, all
//! may be replaced at once, because an update of one at a time would stall.

use k8s_openapi::{
    api::{
        apps::v1::{Deployment, DeploymentSpec, DeploymentStrategy, RollingUpdateDeployment},
        core::v1::{
            Container, EmptyDirVolumeSource, Lifecycle, LifecycleHandler, Probe, SleepAction,
        },
    },
    apimachinery::pkg::util::intstr::IntOrString,
};

use super::{
    duke_config, made_for, metadata, pod, service, tls,
    user::{CLIENTS, Identity},
};
use crate::api::{
    DUKE_METRICS_PORT, DUKE_PORT, DUKE_READY_PORT, Discovery, Expose, external::DUKE_EXTERNAL_PORT,
    label::Component, resolved::Resolved,
};

/// The user of the Duke image.
const USER: i64 = 65_532;
/// How long a Duke keeps serving after its pod starts terminating, in seconds.
///
/// kube-proxy applies endpoint changes once a second, and a client that it routes to a stopped Duke would wait for a reply
/// that never comes. The delay also lets connected clients learn of other Dukes before this one stops.
pub const LINGER: u32 = 3;
/// A Duke's termination grace period, in seconds. A Duke has no work to finish.
const GRACE_PERIOD: u32 = LINGER + 5;
/// The readiness probe's timeout, in seconds. A Duke that is dead or has no election state fails the probe without waiting for it.
const PROBE_TIMEOUT: i32 = 10;

/// Lets all Dukes be replaced at once, for when none has election state. While too few can start, none becomes Ready, so an
/// update of one at a time would stall.
pub fn replace_at_once(deployment: &mut Deployment) {
    let strategy = deployment.spec.strategy.as_mut();
    if let Some(rolling) = strategy.and_then(|strategy| strategy.rolling_update.as_mut()) {
        rolling.max_unavailable = deployment.spec.replicas.map(IntOrString::Int);
    }
}

/// The Deployment of the Dukes.
#[must_use]
pub fn deployment(resolved: &Resolved) -> Deployment {
    let duke = &resolved.duke;
    let mut spec = pod::spec(&resolved.name, Component::Duke, &duke.placement, USER);
    spec.containers = vec![container(resolved)];
    let exporter = duke.exporter.as_ref();
    spec.containers
        .extend(exporter.map(|it| pod::exporter::of_duke(it, resolved.data.speaks_tls)));
    spec.termination_grace_period_seconds = Some(GRACE_PERIOD.into());
    let users = [
        Identity::Duke,
        Identity::Operator,
        Identity::Peer,
        Identity::Agent,
    ];
    let mut keys = users.map(Identity::key).to_vec();
    if resolved.discovery == Discovery::Password {
        keys.push(CLIENTS);
    }
    let mut volumes = vec![
        pod::config_volume("config", resolved.names.duke()),
        pod::secret_volume("users", resolved.names.users_secret(), &keys),
        pod::empty_volume("data", EmptyDirVolumeSource::default()),
    ];
    if resolved.data.speaks_tls {
        let secret = resolved.names.tls_secret();
        volumes.push(pod::secret_volume(tls::VOLUME, secret, &[]));
    }
    spec.volumes = Some(volumes);
    let metadata = metadata(resolved, Component::Duke, resolved.names.duke());
    Deployment {
        metadata: made_for(metadata, &resolved.template_hashes.duke),
        spec: DeploymentSpec {
            replicas: Some(i32::from(duke.replicas)),
            selector: pod::select(&resolved.name, Component::Duke),
            strategy: Some(DeploymentStrategy {
                rolling_update: Some(RollingUpdateDeployment {
                    max_surge: Some(IntOrString::Int(0)),
                    max_unavailable: Some(IntOrString::Int(1)),
                }),
                type_: Some("RollingUpdate".to_owned()),
            }),
            template: pod::template(resolved, Component::Duke, spec),
            ..DeploymentSpec::default()
        },
        ..Deployment::default()
    }
}

/// Enables the Duke's external port. The option is an argument and not in the ConfigMap, which running Dukes of an older
/// version read when they restart.
fn add_external_port(container: &mut Container) {
    let port = pod::port(service::external::DUKE_EXTERNAL, DUKE_EXTERNAL_PORT);
    container.ports.get_or_insert_default().push(port);
    let command = container.command.get_or_insert_default();
    // A custom command has it already.
    if !command
        .iter()
        .any(|word| word.contains("external-port ") || word == "external-port")
    {
        let port = DUKE_EXTERNAL_PORT.to_string();
        command.extend(["--duke", "external-port", &port].map(str::to_owned));
    }
}

fn container(resolved: &Resolved) -> Container {
    let mut container = pod::container(Component::Duke.as_str(), &resolved.duke.container);
    // A Duke ignores state that another pod wrote, such as a restored copy.
    let instance = pod::field_variable("DUKE_INSTANCE", "metadata.uid");
    container.env = Some(vec![pod::own_address(), instance]);
    let metrics = resolved.duke.tells_metrics;
    let metrics = metrics.then(|| pod::port(service::METRICS, DUKE_METRICS_PORT));
    let ports = std::iter::once(pod::port(service::DUKE, DUKE_PORT)).chain(metrics);
    container.ports = Some(ports.collect());
    let external = resolved.external.as_ref();
    if external.is_some_and(|it| it.spec.exposes(Expose::Sentinel)) {
        add_external_port(&mut container);
    }
    container.liveness_probe = Some(pod::tcp_probe(DUKE_PORT, 10, 3));
    container.readiness_probe = Some(Probe {
        timeout_seconds: Some(PROBE_TIMEOUT),
        ..pod::readiness_probe(DUKE_READY_PORT, resolved.data.speaks_tls)
    });
    container.lifecycle = Some(Lifecycle {
        pre_stop: Some(LifecycleHandler {
            // Uses the kubelet's built-in sleep, because the image has no shell.
            sleep: Some(SleepAction {
                seconds: LINGER.into(),
            }),
            ..LifecycleHandler::default()
        }),
        ..Lifecycle::default()
    });
    let mut mounts = vec![
        pod::mount("config", "/etc/duke", true),
        pod::mount("users", duke_config::USERS_FOLDER, true),
        pod::mount("data", duke_config::DATA_FOLDER, false),
    ];
    if resolved.data.speaks_tls {
        mounts.push(pod::mount(tls::VOLUME, tls::FOLDER, true));
    }
    container.volume_mounts = Some(mounts);
    container
}
