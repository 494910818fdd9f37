//! Renders the data pods' StatefulSet.
//!
//! The update strategy is `OnDelete`, because the operator replaces pods itself, one at a time and the master last. Pods
//! start in parallel, because none depends on another.

use k8s_openapi::{
    api::{
        apps::v1::{
            StatefulSet, StatefulSetPersistentVolumeClaimRetentionPolicy, StatefulSetSpec,
            StatefulSetUpdateStrategy,
        },
        core::v1::{
            Container, EnvVar, PersistentVolumeClaim, PodTemplateSpec, Volume, VolumeMount,
        },
    },
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};

use super::{
    agent, made_for, metadata,
    pod::{self, exporter, variable},
    server_config, service, shard, tls, user, with_defaults,
};
use crate::api::{
    AGENT_PORT, DUKE_PORT, REDIS_PORT, REDIS_TLS_PORT,
    image::SERVER_USER,
    label::{self, Component},
    resolved::{Claim, Resolved, Storage},
};

/// The volume names that the operator uses, apart from the data volume.
pub const VOLUMES: [&str; 7] = [
    agent::NAME,
    agent::SHARED,
    "config",
    exporter::NAME,
    agent::SHUTDOWN,
    tls::VOLUME,
    "users",
];

/// The StatefulSet of the data pods.
#[must_use]
pub fn stateful_set(resolved: &Resolved) -> StatefulSet {
    let data = &resolved.data;
    let (retention, claims) = match &data.storage {
        Storage::EmptyDir(_) => (None, None),
        Storage::Claim(claim) => (
            Some(retention(claim.keep)),
            Some(vec![claim_template(claim, resolved)]),
        ),
    };
    let mut metadata = metadata(resolved, Component::Data, resolved.names.data());
    let annotations = metadata.annotations.get_or_insert_default();
    annotations.insert(label::DEFAULT_IMAGE.to_owned(), data.default_image.clone());
    StatefulSet {
        metadata: made_for(
            with_defaults(metadata, resolved),
            &resolved.template_hashes.data,
        ),
        spec: StatefulSetSpec {
            persistent_volume_claim_retention_policy: retention,
            pod_management_policy: Some("Parallel".to_owned()),
            replicas: Some(i32::from(data.replicas)),
            selector: pod::select(&resolved.name, Component::Data),
            service_name: Some(resolved.names.pods_service()),
            template: template(resolved),
            update_strategy: Some(StatefulSetUpdateStrategy {
                type_: Some("OnDelete".to_owned()),
                ..StatefulSetUpdateStrategy::default()
            }),
            volume_claim_templates: claims,
            ..StatefulSetSpec::default()
        },
        ..StatefulSet::default()
    }
}

/// The PVC retention policy. PVCs are deleted with the Pipeline only if the spec asks for that, and never by a scale-down alone.
#[must_use]
pub fn retention(keep: bool) -> StatefulSetPersistentVolumeClaimRetentionPolicy {
    let deleted = if keep { "Retain" } else { "Delete" };
    StatefulSetPersistentVolumeClaimRetentionPolicy {
        when_deleted: Some(deleted.to_owned()),
        when_scaled: Some("Retain".to_owned()),
    }
}

/// The volume claim template. It is immutable, so the operator adds only the record of the defaults, which never changes.
/// Kubernetes itself adds the selector's labels to the PVCs.
fn claim_template(claim: &Claim, resolved: &Resolved) -> PersistentVolumeClaim {
    let Claim {
        name,
        labels,
        annotations,
        spec,
        keep: _,
    } = claim;
    let metadata = ObjectMeta {
        annotations: (!annotations.is_empty()).then(|| annotations.clone()),
        labels: (!labels.is_empty()).then(|| labels.clone()),
        name: Some(name.clone()),
        ..ObjectMeta::default()
    };
    PersistentVolumeClaim {
        metadata: with_defaults(metadata, resolved),
        spec: Some(spec.clone()),
        ..PersistentVolumeClaim::default()
    }
}

fn template(resolved: &Resolved) -> PodTemplateSpec {
    let data = &resolved.data;
    let mut spec = pod::spec(
        &resolved.name,
        Component::Data,
        &data.placement,
        SERVER_USER,
    );
    spec.containers = vec![agent::installer::container(data), server(resolved)];
    if let Some(wanted) = &data.exporter {
        spec.containers
            .push(exporter::of_server(wanted, data.speaks_tls));
    }
    spec.termination_grace_period_seconds = Some(data.grace_period);
    spec.volumes = Some(volumes(resolved));
    shard::adapt_pod(resolved, &mut spec);
    pod::template(resolved, Component::Data, spec)
}

fn server(resolved: &Resolved) -> Container {
    let data = &resolved.data;
    let mut container = pod::container(Component::Data.as_str(), &data.container);
    let mut command = with_own_path(&data.container.command);
    // Behind a service mesh the master sees the proxy's address. A custom command may not take options.
    if matches!(&data.container.command[..], [program, _] if program.ends_with("-server")) {
        command.extend(["--replica-announce-ip", "$(POD_IP)"].map(str::to_owned));
    }
    container.command = Some([agent::command(resolved), command].concat());
    let mut ports = vec![pod::port(service::REDIS, REDIS_PORT)];
    let mut lives_at = REDIS_PORT;
    if data.speaks_tls {
        ports.push(pod::port(service::REDIS_TLS, REDIS_TLS_PORT));
        // The plaintext port may be closed, and the server logs an error for each connection to the TLS port without a handshake.
        // Every agent version listens on this port, and restores a server's lost listener through the Unix socket.
        lives_at = AGENT_PORT;
    }
    ports.push(pod::port(agent::NAME, AGENT_PORT));
    container.ports = Some(ports);
    // A server listens while it loads its data, so a TCP connection shows only that the process is alive. The probe sends
    // no request, because a restart may lose the data. An unreadable certificate or a flood of unauthenticated clients
    // would otherwise restart all pods at once.
    container.liveness_probe = Some(pod::tcp_probe(lives_at, 10, 6));
    container.readiness_probe = Some(agent::readiness(data.speaks_tls));
    container.lifecycle = Some(agent::lifecycle());
    let mut mounts = vec![
        pod::mount("config", server_config::CONFIG_FOLDER, true),
        own_file(),
        pod::mount("users", server_config::USERS_FOLDER, true),
        server_config::data_folder(&data.storage),
    ];
    mounts.extend(agent::mounts(data));
    if data.speaks_tls {
        mounts.push(pod::mount(tls::VOLUME, tls::FOLDER, true));
    }
    let mut variables = vec![
        pod::field_variable(POD_NAME, "metadata.name"),
        pod::own_address(),
    ];
    if data.shutdown.is_some() {
        variables.extend(shutdown_variables(resolved));
    }
    variables.extend(agent::variables(resolved));
    container.env = Some(variables);
    container.volume_mounts = Some(mounts);
    shard::adapt_server(resolved, &mut container, server_config::CONFIG_FOLDER);
    container
}

/// The variable by which a pod finds its own file.
const POD_NAME: &str = "POD_NAME";

/// Replaces the configuration file in a server's command with a path that contains the pod's name. Servers report that
/// path, which lets the Dukes distinguish a restarted master from another pod that has taken its address.
fn with_own_path(command: &[String]) -> Vec<String> {
    let own = format!("{}/$({POD_NAME}).conf", server_config::CONFIG_FOLDER);
    let words = command.iter();
    words
        .map(|word| word.replace(server_config::CONFIG_FILE, &own))
        .collect()
}

/// Mounts the pod's own key of the ConfigMap at the same path in all pods, for scripts that start the server.
fn own_file() -> VolumeMount {
    VolumeMount {
        sub_path_expr: Some(format!("$({POD_NAME}).conf")),
        ..pod::mount("config", server_config::CONFIG_FILE, true)
    }
}

/// What a shutdown script needs to find the group.
fn shutdown_variables(resolved: &Resolved) -> Vec<EnvVar> {
    [
        ("PIPELINE_NAME", resolved.name.clone()),
        ("DUKE_HOST", resolved.names.duke()),
        ("DUKE_PORT", DUKE_PORT.to_string()),
    ]
    .map(|(name, value)| variable(name, value))
    .to_vec()
}

fn volumes(resolved: &Resolved) -> Vec<Volume> {
    let data = &resolved.data;
    let secret = || resolved.names.users_secret();
    let mut volumes = vec![
        pod::config_volume("config", resolved.names.data()),
        pod::secret_volume(
            "users",
            secret(),
            &[user::USERS_ACL, user::REPLICATION_CONF],
        ),
    ];
    volumes.extend(agent::volumes(resolved));
    if data.speaks_tls {
        let secret = resolved.names.tls_secret();
        volumes.push(pod::secret_volume(tls::VOLUME, secret, &[]));
    }
    if let Storage::EmptyDir(source) = &data.storage {
        volumes.push(pod::empty_volume("data", source.clone()));
    }
    if let Some(config_map) = &data.shutdown {
        volumes.push(pod::config_volume(agent::SHUTDOWN, config_map.clone()));
    }
    if data.exporter.is_some() {
        volumes.push(pod::secret_volume(
            exporter::NAME,
            secret(),
            &[user::EXPORTER_JSON],
        ));
    }
    volumes
}
