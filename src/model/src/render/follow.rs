//! Renders the mover pod and Service that the servers replicate from during a restore or in a standby.

use std::{
    net::{Ipv6Addr, SocketAddr},
    path::{Path, PathBuf},
};

use k8s_openapi::{
    api::core::v1::{ConfigMap, Service, ServicePort, ServiceSpec},
    apimachinery::pkg::util::intstr::IntOrString,
};
use pipeline_mover_api::{
    Listen, PROGRAM, STATUS_PORT, cluster,
    connection::{self, Access, ClientTls, Identity},
    link::{Config, Discovery, Sentinels, Source, Target},
    restore,
    shard::Shard,
};
use serde_json::json;

use super::{
    hash,
    mover::{self, Mover},
    pod,
    service::{REDIS, REDIS_TLS},
    tls,
};
use crate::{
    api::{
        MASTER_NAME, REDIS_PORT, REDIS_TLS_PORT, SourceSpec,
        follow::{Origin, OwnStore},
        mover::Task,
        resolved::Resolved,
    },
    kubernetes::kind::Object,
};

const CONFIG_FOLDER: &str = "/etc/link";
const CONFIG_KEY: &str = "link.json";
const LOGIN_FOLDER: &str = "/etc/source";
const SENTINEL_FOLDER: &str = "/etc/source-sentinel";
const TLS_FOLDER: &str = "/etc/source-tls";

/// The part of the link's configuration that comes from the running servers. The link reloads it without a restart.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct LinkState {
    /// The standby's servers.
    pub target: Option<Target>,
    /// The replication ID of the standby's data.
    pub history: Option<String>,
}

/// The objects of a restore or a standby, until it is promoted.
pub fn objects(resolved: &Resolved, state: &LinkState) -> Vec<Object> {
    let (Some(origin), Some(pods)) = (resolved.follow.origin.as_deref(), &resolved.follow_pods)
    else {
        return Vec::new();
    };
    let task = origin.task();
    let mut objects: Vec<Object> = vec![service(resolved, task).into()];
    objects.extend(mover::network_policy(resolved, task).map(Object::from));
    let mover = Mover::new(resolved, task, pods);
    let runs = !resolved.lifecycle.hibernated;
    let deployment = match origin {
        Origin::Restore(store, target) => {
            let own_store = resolved.follow.own_store;
            let config = restore::Config {
                store: mover::store(store),
                target: target.clone(),
                group: mover::group(),
                listen: Listen::default(),
                heir: (own_store == Some(OwnStore::Restore)).then(|| mover::owner(resolved)),
                shard: resolved.shard.as_ref().map(|spec| Shard {
                    index: spec.index,
                    slots: (!spec.backups.survey).then(|| spec.slots.to_string()),
                    is_own_store: own_store.is_some(),
                    as_of: spec.backups.latest.as_ref().map(|it| it.0),
                }),
            };
            // An added `heir: null` would change the template hash, and restart a running restore.
            let mover = if config.heir.is_none() && config.shard.is_none() {
                mover.with_config(&mover::without(&config, &["heir"]))
            } else {
                mover.with_config(&config)
            };
            mover.with_store(store).deployment(runs)
        }
        Origin::Standby(source, _) => {
            objects.push(config_map(resolved, source, state).into());
            link(mover, resolved, source).deployment(runs && state.target.is_some())
        }
    };
    objects.push(deployment.into());
    objects
}

/// The command that fences the source, or lifts that fence, when it runs in a link's container.
#[must_use]
pub fn fence_command(lifts: bool) -> Vec<String> {
    let mut command = link_command("fence");
    command.extend(lifts.then(|| "--lift".to_owned()));
    command
}

/// The command that checks the source's logins when it runs in a link's container.
#[must_use]
pub fn logins_command() -> Vec<String> {
    link_command("logins")
}

fn link_command(name: &str) -> Vec<String> {
    let config = format!("--config={CONFIG_FOLDER}/{CONFIG_KEY}");
    vec![format!("/{PROGRAM}"), name.to_owned(), config]
}

/// The target in a link's ConfigMap.
#[must_use]
pub fn configured_target(config_map: &ConfigMap) -> Option<Target> {
    let text = config_map.data.as_ref()?.get(CONFIG_KEY)?;
    serde_json::from_str::<Config>(text).ok()?.target
}

fn service(resolved: &Resolved, task: Task) -> Service {
    let port = |name: &str, number: u16| {
        // The link accepts TLS and plaintext on one port.
        let target = if task == Task::Link {
            REDIS_PORT
        } else {
            number
        };
        ServicePort {
            name: Some(name.to_owned()),
            port: number.into(),
            protocol: Some("TCP".to_owned()),
            target_port: Some(IntOrString::Int(target.into())),
            ..ServicePort::default()
        }
    };
    hash::stamp(Service {
        metadata: mover::metadata(resolved, task),
        spec: Some(ServiceSpec {
            ports: Some(vec![
                port(REDIS, REDIS_PORT),
                port(REDIS_TLS, REDIS_TLS_PORT),
            ]),
            selector: Some(task.selector(&resolved.name)),
            type_: Some("ClusterIP".to_owned()),
            ..ServiceSpec::default()
        }),
        status: None,
    })
}

fn link<'a>(mut mover: Mover<'a>, resolved: &Resolved, source: &SourceSpec) -> Mover<'a> {
    let command = mover.container.command.get_or_insert_default();
    command.extend([
        "--config".to_owned(),
        format!("{CONFIG_FOLDER}/{CONFIG_KEY}"),
    ]);
    // A changed source replaces the pod, so that no stream from the previous one stays open.
    let revision = hash::digest(json!(source).to_string().as_bytes());
    mover.container.env = Some(vec![pod::variable("SOURCE_REVISION", revision)]);
    let of_sentinel = source
        .sentinel
        .as_ref()
        .and_then(|it| it.secret_name.as_ref());
    let of_tls = source.tls.as_ref().and_then(|it| it.secret_name.as_ref());
    for (volume, secret, folder) in [
        ("source", source.secret_name.as_ref(), LOGIN_FOLDER),
        ("source-sentinel", of_sentinel, SENTINEL_FOLDER),
        ("source-tls", of_tls, TLS_FOLDER),
    ] {
        if let Some(secret) = secret {
            mover = mover.with_volume(
                pod::secret_volume(volume, secret.clone(), &[]),
                folder,
                true,
            );
        }
    }
    let config = pod::config_volume("config", Task::Link.name(&resolved.names));
    mover.with_volume(config, CONFIG_FOLDER, true)
}

fn config_map(resolved: &Resolved, spec: &SourceSpec, state: &LinkState) -> ConfigMap {
    let any = |port| SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), port);
    let config = Config {
        listen: connection::Listen {
            address: any(REDIS_PORT),
            password_files: mover::group().password_file.into_iter().collect(),
            tls: resolved.data.speaks_tls.then(|| identity(tls::FOLDER)),
        },
        http: any(STATUS_PORT),
        source: source(spec),
        target: state.target.clone(),
        history: state.history.clone(),
        shard: resolved.shard.as_ref().map(|it| cluster::Shard {
            slots: (!it.surveys_source).then(|| it.slots.to_string()),
        }),
    };
    hash::stamp(ConfigMap {
        metadata: mover::metadata(resolved, Task::Link),
        data: Some([(CONFIG_KEY.to_owned(), json!(config).to_string())].into()),
        ..ConfigMap::default()
    })
}

fn source(spec: &SourceSpec) -> Source {
    let client_tls = spec.tls.as_ref().map(|it| ClientTls {
        ca_file: it
            .secret_name
            .as_ref()
            .map(|_| file(TLS_FOLDER, tls::AUTHORITY)),
        identity: it.secret_name.as_ref().map(|_| identity(TLS_FOLDER)),
        server_name: it.server_name.clone(),
    });
    let access = |folder: &str, secret: Option<&str>, key: Option<&str>| {
        let password = secret.map(|_| file(folder, key.unwrap_or("password")));
        Access {
            username: None,
            username_file: secret.map(|_| file(folder, "username")),
            password_files: password.into_iter().collect(),
            tls: client_tls.clone(),
        }
    };
    let master = match &spec.sentinel {
        Some(it) => Discovery::Sentinel(Sentinels {
            addresses: it.addresses.clone(),
            master_name: it.master_name.as_deref().unwrap_or(MASTER_NAME).to_owned(),
            access: access(
                SENTINEL_FOLDER,
                it.secret_name.as_deref(),
                it.password_key.as_deref(),
            ),
        }),
        None => Discovery::Address(spec.address.clone().unwrap_or_default()),
    };
    Source {
        master,
        replica_address: spec.replica_address.clone(),
        access: access(
            LOGIN_FOLDER,
            spec.secret_name.as_deref(),
            spec.password_key.as_deref(),
        ),
    }
}

fn identity(folder: &str) -> Identity {
    Identity {
        certificate_file: file(folder, tls::CERTIFICATE),
        key_file: file(folder, tls::KEY),
    }
}

fn file(folder: &str, key: &str) -> PathBuf {
    Path::new(folder).join(key)
}
