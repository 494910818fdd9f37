//! Renders the pods that run `pipeline-mover` for backups, the archive, restores and standbys. They get no API token, and none of
//! the group's passwords except the replication password.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::{
        apps::v1::{Deployment, DeploymentSpec, DeploymentStrategy},
        core::v1::{
            Affinity, Container, PersistentVolumeClaimVolumeSource, PodAffinity, PodAffinityTerm,
            PodSpec, PodTemplateSpec, Probe, Toleration, Volume,
        },
        networking::v1::{NetworkPolicy, NetworkPolicyPeer, NetworkPolicySpec},
    },
    apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta},
};
use pipeline_mover_api::{CONFIG_ENV, Group, HEALTH_PATH, Owner, PROGRAM, STATUS_PORT, Store};
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    hash, made_for,
    network_policy::{OPERATOR, rule},
    pod,
    server_config::USERS_FOLDER,
    tls,
    user::Identity,
};
use crate::api::{
    PullPolicy, REDIS_PORT, REDIS_TLS_PORT, StoreSpec,
    follow::OwnStore,
    image::SERVER_USER,
    label::{self, Component},
    mover::{COMPONENT, STORE, Task},
    resolved::{self, MoverPods, Resolved},
};

const CLAIM_FOLDER: &str = "/store";
const CREDENTIALS_FOLDER: &str = "/etc/store";
const CA_FOLDER: &str = "/etc/store-ca";
/// Label of pods that mount a store's PVC: a hash of its name.
const CLAIM: &str = "kubernetes.lol/store-claim";
const LOST_NODE_TAINTS: [&str; 2] = [
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
];
/// How long a mover tolerates a lost node. Kubernetes' default of five minutes outlasts the replication backlog.
const LOST_NODE_SECONDS: i64 = 15;

/// The Pipeline as the owner of its store.
pub(super) fn owner(resolved: &Resolved) -> Owner {
    let of_cluster = resolved
        .shard
        .as_ref()
        .and_then(|it| it.backups.owner.as_ref());
    Owner {
        namespace: resolved.namespace.clone(),
        name: resolved.name.clone(),
        uid: of_cluster.unwrap_or(&resolved.uid).clone(),
    }
}

/// The paths at which every mover pod mounts the group's credentials.
pub(super) fn group() -> Group {
    Group {
        password_file: Some(format!("{USERS_FOLDER}/{}", Identity::Replica.key()).into()),
        tls_folder: Some(tls::FOLDER.into()),
    }
}

/// The store as a pod sees it after [`Mover::with_store`].
pub(super) fn store(spec: &StoreSpec) -> Store {
    let path = spec.path.as_deref().unwrap_or_default().trim_matches('/');
    let folder = || format!("file://{CLAIM_FOLDER}/{path}");
    let ca_file = format!("{CA_FOLDER}/{}", tls::AUTHORITY);
    Store {
        url: spec.url.clone().unwrap_or_else(folder),
        endpoint: spec.endpoint.clone(),
        region: spec.region.clone(),
        ca_file: spec.ca_secret.as_ref().map(|_| ca_file.into()),
        credentials_folder: spec.secret_name.as_ref().map(|_| CREDENTIALS_FOLDER.into()),
        workload_identity: spec.service_account_name.is_some() && spec.secret_name.is_none(),
    }
}

/// The metadata of a task's objects.
pub(super) fn metadata(resolved: &Resolved, task: Task) -> ObjectMeta {
    let mut metadata = super::metadata(resolved, Component::Data, task.name(&resolved.names));
    let labels = metadata.labels.get_or_insert_default();
    labels.extend(task.labels(&resolved.name));
    metadata
}

/// Admits only the data pods and the operator to a task's pods, if the group has network policies.
pub(super) fn network_policy(resolved: &Resolved, task: Task) -> Option<NetworkPolicy> {
    let namespace = &resolved.network.as_ref()?.operator_namespace;
    let one = |key: &str, value: &str| Some(select([(key.into(), value.into())].into()));
    let operator = NetworkPolicyPeer {
        namespace_selector: one("kubernetes.io/metadata.name", namespace),
        pod_selector: one(OPERATOR.0, OPERATOR.1),
        ip_block: None,
    };
    let data = NetworkPolicyPeer {
        pod_selector: Some(pod::select(&resolved.name, Component::Data)),
        ..NetworkPolicyPeer::default()
    };
    Some(hash::stamp(NetworkPolicy {
        metadata: metadata(resolved, task),
        spec: Some(NetworkPolicySpec {
            ingress: Some(vec![
                rule(&[REDIS_PORT, REDIS_TLS_PORT], vec![data]),
                rule(&[STATUS_PORT], vec![operator]),
            ]),
            pod_selector: Some(select(task.selector(&resolved.name))),
            policy_types: Some(vec!["Ingress".to_owned()]),
            egress: None,
        }),
    }))
}

fn select(labels: BTreeMap<String, String>) -> LabelSelector {
    LabelSelector {
        match_labels: Some(labels),
        match_expressions: None,
    }
}

/// Lets Kubernetes evict the pod from a lost node promptly, unless the user's tolerations cover that.
fn leave_lost_nodes(spec: &mut PodSpec) {
    let tolerations = spec.tolerations.get_or_insert_default();
    for key in LOST_NODE_TAINTS {
        let covers = |it: &Toleration| {
            it.key
                .as_deref()
                .is_none_or(|own| own.is_empty() || own == key)
                && matches!(it.effect.as_deref(), None | Some("" | "NoExecute"))
        };
        if !tolerations.iter().any(covers) {
            tolerations.push(Toleration {
                key: Some(key.to_owned()),
                operator: Some("Exists".to_owned()),
                effect: Some("NoExecute".to_owned()),
                toleration_seconds: Some(LOST_NODE_SECONDS),
                value: None,
            });
        }
    }
}

/// A mover pod under construction.
#[derive(Clone)]
pub(super) struct Mover<'a> {
    resolved: &'a Resolved,
    task: Task,
    settings: &'a MoverPods,
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
    pub(super) container: Container,
    /// The pod without [`Self::container`].
    pub(super) spec: PodSpec,
}

impl<'a> Mover<'a> {
    /// Runs the task's subcommand from the operator's image, with the files of [`group`].
    pub(super) fn new(resolved: &'a Resolved, task: Task, settings: &'a MoverPods) -> Self {
        let program = resolved::Container {
            image: resolved.data.agent_image.clone(),
            pull_policy: PullPolicy::default(),
            command: vec![format!("/{PROGRAM}"), task.as_str().to_owned()],
            resources: settings.resources.clone(),
        };
        let placement = &settings.placement;
        let affinity = Affinity {
            node_affinity: placement.node_affinity.clone(),
            pod_affinity: placement.pod_affinity.clone(),
            pod_anti_affinity: placement.pod_anti_affinity.clone(),
        };
        let mover = Self {
            resolved,
            task,
            settings,
            labels: task.labels(&resolved.name),
            annotations: BTreeMap::new(),
            container: pod::container(COMPONENT, &program),
            spec: PodSpec {
                affinity: Some(affinity).filter(|it| *it != Affinity::default()),
                topology_spread_constraints: None,
                ..pod::spec(&resolved.name, Component::Data, placement, SERVER_USER)
            },
        };
        let keys = [Identity::Replica.key()];
        let users = pod::secret_volume("users", resolved.names.users_secret(), &keys);
        let mover = mover.with_volume(users, USERS_FOLDER, true);
        // The Secret outlives `spec.tls`, so its existence does not show that the servers use TLS.
        if resolved.data.speaks_tls {
            let secret = pod::secret_volume(tls::VOLUME, resolved.names.tls_secret(), &[]);
            return mover.with_volume(secret, tls::FOLDER, true);
        }
        mover
    }

    /// Passes the subcommand's configuration in the environment.
    pub(super) fn with_config(mut self, config: &impl Serialize) -> Self {
        let text = config_variable(config);
        let variables = self.container.env.get_or_insert_default();
        variables.retain(|it| it.name != CONFIG_ENV);
        variables.push(pod::variable(CONFIG_ENV, text));
        self
    }

    pub(super) fn with_volume(mut self, volume: Volume, path: &str, read_only: bool) -> Self {
        let mounts = self.container.volume_mounts.get_or_insert_default();
        mounts.push(pod::mount(&volume.name, path, read_only));
        self.spec.volumes.get_or_insert_default().push(volume);
        self
    }

    /// Mounts what [`store`] refers to.
    pub(super) fn with_store(mut self, store: &StoreSpec) -> Self {
        self.annotations.insert(STORE.to_owned(), store.location());
        (self.spec.service_account_name).clone_from(&store.service_account_name);
        if let Some(name) = &store.secret_name {
            let secret = pod::secret_volume("store", name.clone(), &[]);
            self = self.with_volume(secret, CREDENTIALS_FOLDER, true);
        }
        if let Some(name) = &store.ca_secret {
            let secret = pod::secret_volume("store-ca", name.clone(), &[tls::AUTHORITY]);
            self = self.with_volume(secret, CA_FOLDER, true);
        }
        match &store.claim_name {
            Some(claim) => self.with_claim(claim),
            None => self,
        }
    }

    /// Pods that share a PVC run on one node, because most volumes attach to only one.
    fn with_claim(mut self, claim: &str) -> Self {
        let shared = BTreeMap::from([(CLAIM.to_owned(), hash::digest(claim.as_bytes()))]);
        self.labels.extend(shared.clone());
        let together = PodAffinityTerm {
            label_selector: Some(select(shared)),
            topology_key: "kubernetes.io/hostname".to_owned(),
            ..PodAffinityTerm::default()
        };
        let affinity = self.spec.affinity.get_or_insert_default();
        affinity.pod_affinity.get_or_insert_with(|| PodAffinity {
            required_during_scheduling_ignored_during_execution: Some(vec![together]),
            ..PodAffinity::default()
        });
        let volume = Volume {
            name: "store".to_owned(),
            persistent_volume_claim: Some(PersistentVolumeClaimVolumeSource {
                claim_name: claim.to_owned(),
                read_only: None,
            }),
            ..Volume::default()
        };
        let is_heir = self.resolved.follow.own_store == Some(OwnStore::Restore);
        let read_only = self.task == Task::Restore && !is_heir;
        self.with_volume(volume, CLAIM_FOLDER, read_only)
    }

    /// The template, with the user's `podTemplate` merged over it.
    pub(super) fn template(self) -> PodTemplateSpec {
        let name = label::pod_name(&self.resolved.name);
        let mut template = self.requested_template();
        // Running movers are not restarted for what is added here.
        let metadata = template.metadata.get_or_insert_default();
        metadata.labels.get_or_insert_default().extend([name]);
        leave_lost_nodes(template.spec.get_or_insert_default());
        template
    }

    fn requested_template(self) -> PodTemplateSpec {
        let (mut spec, mut labels, mut annotations) = (self.spec, self.labels, self.annotations);
        let overrides = &self.settings.overrides;
        spec.containers = vec![self.container];
        pod::apply_overrides(&mut spec, overrides);
        let restarted_at = self.resolved.restarted_at.iter();
        annotations.extend(restarted_at.map(|time| (label::RESTARTED_AT.to_owned(), time.clone())));
        for added in [&self.resolved.inherited, &overrides.metadata] {
            labels.extend(added.labels.clone());
            annotations.extend(added.annotations.clone());
        }
        PodTemplateSpec {
            metadata: Some(ObjectMeta {
                annotations: Some(annotations).filter(|all| !all.is_empty()),
                labels: Some(labels),
                ..ObjectMeta::default()
            }),
            spec: Some(spec),
        }
    }

    /// A Deployment with its hash, scaled to one pod if it `runs` and to zero otherwise. A new operator image alone does
    /// not restart the pod.
    pub(super) fn deployment(self, runs: bool) -> Deployment {
        self.deployment_with(runs, |mover| mover)
    }

    /// Like [`Self::deployment`], with `additions` that a running pod can do without and that therefore do not restart it.
    pub(super) fn deployment_with(
        mut self,
        runs: bool,
        additions: impl FnOnce(Self) -> Self,
    ) -> Deployment {
        self.container.liveness_probe = Some(Probe {
            failure_threshold: Some(6),
            http_get: Some(pod::get(HEALTH_PATH, STATUS_PORT, false)),
            period_seconds: Some(10),
            timeout_seconds: Some(5),
            ..Probe::default()
        });
        let ports = self.container.ports.get_or_insert_default();
        ports.push(pod::port("status", STATUS_PORT));
        let (resolved, task) = (self.resolved, self.task);
        let image = json!(resolved.data.agent_image).to_string();
        let asked = json!(self.clone().requested_template())
            .to_string()
            .replace(&image, "");
        let template = additions(self).template();
        hash::stamp(Deployment {
            metadata: made_for(metadata(resolved, task), &hash::digest(asked.as_bytes())),
            spec: DeploymentSpec {
                replicas: Some(runs.into()),
                revision_history_limit: Some(1),
                selector: select(task.selector(&resolved.name)),
                // Two archivers can overlap, which avoids a gap. The other tasks act as one master.
                strategy: (task != Task::Archive).then(|| DeploymentStrategy {
                    type_: Some("Recreate".to_owned()),
                    rolling_update: None,
                }),
                template,
                ..DeploymentSpec::default()
            },
            status: None,
        })
    }
}

/// A configuration without some of its top-level keys.
pub(super) fn without(config: &impl Serialize, keys: &[&str]) -> Value {
    let mut config = json!(config);
    if let Some(fields) = config.as_object_mut() {
        fields.retain(|key, _| !keys.contains(&key.as_str()));
    }
    config
}

/// The value of [`CONFIG_ENV`]. It has no `$`, because the kubelet would expand `$(NAME)`.
pub fn config_variable(config: &impl Serialize) -> String {
    json!(config).to_string().replace('$', "\\u0024")
}
