//! The kind `Pipeline` and its spec.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::core::v1::{
        Affinity, LocalObjectReference, NodeAffinity, ResourceRequirements, Toleration,
    },
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::{CustomResource, KubeSchema};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::api::{
    AdditionalService, AuthSpec, BackupSpec, BindingSpec, BootstrapSpec, Discovery,
    DisruptionBudgetSpec, DukeUser, Durability, ExporterSpec, MasterUpdateStrategy, MemorySpec,
    Metadata, ModulesSpec, MonitoringSpec, NetworkingSpec, PipelineStatus, PodTemplate, PullPolicy,
    ResizePolicy, ServiceOptions, ShardSpec, StandbySpec, StorageSpec, TlsSpec, UserBinding,
    discovery::{Announce, DiscoverySpec},
    maintenance::MaintenanceSpec,
    names::Names,
    rule,
    spec::{backup, external, follow, is_default, null_is_empty, written::Written},
};

/// The desired state of a Pipeline. `{}` runs three data pods with volumes and a password, and three Dukes.
#[derive(Clone, CustomResource, Debug, Default, Deserialize, KubeSchema, PartialEq, Serialize)]
#[kube(
    group = "kubernetes.lol",
    version = "v1",
    kind = "Pipeline",
    plural = "pipeline",
    shortname = "pl",
    namespaced,
    status = "PipelineStatus",
    derive = "PartialEq",
    doc = "A highly available Redis or Valkey replication group with its own failover sentinels.",
    scale(
        spec_replicas_path = ".spec.pipeline.replicas",
        status_replicas_path = ".status.replicas",
        label_selector_path = ".status.selector"
    ),
    printcolumn(name = "Master", type_ = "string", json_path = ".status.master"),
    printcolumn(name = "Replicas", type_ = "string", json_path = ".status.replicasColumn"),
    printcolumn(name = "Dukes", type_ = "string", json_path = ".status.dukesColumn"),
    printcolumn(name = "Status", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "Epoch",
        type_ = "integer",
        json_path = ".status.epoch",
        priority = 1
    ),
    printcolumn(
        name = "Last Failover",
        type_ = "date",
        json_path = ".status.failovers[0].time",
        priority = 1
    ),
    printcolumn(
        name = "Version",
        type_ = "string",
        json_path = ".status.serverVersion",
        priority = 1
    ),
    printcolumn(
        name = "Last Backup",
        type_ = "date",
        json_path = ".status.backup.backups[0].time",
        priority = 1
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.phaseReason",
        priority = 1
    ),
    validation = rule::name_length(),
    validation = rule::name_shape(),
    validation = rule::storage::volumes_stay(),
    validation = rule::storage::default_claim_is_fixed(),
    validation = rule::storage::volumes_do_not_shrink(),
    validation = rule::storage::hibernation(),
    validation = rule::storage::hibernation_of_default_storage(),
    validation = rule::name_ending(),
    validation = follow::bootstrap_at_creation(),
    validation = follow::bootstrap_stays(),
    validation = follow::standby_stays(),
    validation = rule::password_or_none(),
    validation = backup::store_or_class(),
    validation = external::auth_rule("spec"),
    validation = external::tls_rule("spec"),
    validation = external::ranges_rule("spec"),
    validation = rule::shard::identity_is_fixed(),
    validation = rule::shard::tls_of_shard_is_fixed(),
    validation = rule::confirming_replicas(),
    validation = rule::dukes_for_replicas(),
    validation = rule::synchronous_replicas()
)]
#[serde(rename_all = "camelCase")]
pub struct PipelineSpec {
    /// The `PipelineClass` that supplies the fields that this spec omits. `""` names none. Defaults to the class that the group was
    /// created with.
    #[schemars(length(max = 253))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class_name: Option<String>,

    /// Which writes survive the loss of the master.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub durability: Option<Durability>,

    /// Client authentication, applied without restarts. Defaults to `{}`, which generates a password
    /// for the user `default` in the Secret `pipeline-<NAME>-auth`.
    #[serde(
        default,
        deserialize_with = "null_is_empty",
        skip_serializing_if = "Option::is_none"
    )]
    pub auth: Option<AuthSpec>,

    /// Let every client that reaches the servers read and write without a password. Excludes `auth`. Defaults to `false`.
    // Not a field of `auth`, because an older CRD would prune that to `auth: {}`, its opposite.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_password: bool,

    /// ACL rules of the user `default`, such as `~* &* +@all -flushall`, applied without restarts. Anything that is not granted
    /// is denied, as in `auth.users`. Defaults to all keys, channels and data commands.
    // Not a field of `auth`, because a group without a password has none.
    #[schemars(length(max = 2048))]
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub default_user_permissions: String,

    /// TLS for clients and all traffic within the group. With `{}` the operator runs a CA, in the
    /// Secret `pipeline-<NAME>-ca`, and renews the certificate. By default, only `internalTls` applies.
    #[serde(
        default,
        deserialize_with = "null_is_empty",
        skip_serializing_if = "Option::is_none"
    )]
    pub tls: Option<TlsSpec>,

    /// TLS with a generated CA for the group's own traffic, while clients connect without it. The server image must be built with
    /// TLS. It has no effect beside `tls`, and a change triggers a rolling update. Defaults to `true` in a new group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub internal_tls: Option<bool>,

    /// The Secret `pipeline-<NAME>-binding`, with connection details in Service Binding format.
    #[serde(default, skip_serializing_if = "is_default")]
    pub binding: BindingSpec,

    /// Objects for the Prometheus Operator, which must be installed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub monitoring: MonitoringSpec,

    /// Network settings.
    #[serde(default, skip_serializing_if = "is_default")]
    pub networking: NetworkingSpec,

    /// The data pods: one Redis or Valkey master and its replicas.
    #[serde(default)]
    pub pipeline: DataSpec,

    /// The Dukes: sentinels that monitor the master and perform failover.
    #[serde(default)]
    pub duke: DukeSpec,

    /// Never schedule two data pods, or two Dukes, on one node. Otherwise separate nodes are only
    /// preferred. Defaults to `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hard_anti_affinity: bool,

    /// Node affinity of all pods. `affinity.nodeAffinity` in `pipeline` or `duke` overrides it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_affinity: Option<NodeAffinity>,

    /// Tolerations of all pods. `tolerations` in `pipeline` or `duke` overrides them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,

    /// Labels and annotations for the pods and every object that the operator creates; not for
    /// PVCs. A change causes a rolling update.
    #[serde(default, skip_serializing_if = "is_default")]
    pub inherited_metadata: Metadata,

    /// Settings of the group's Services, and additional Services.
    #[serde(default, skip_serializing_if = "is_default")]
    pub services: ServicesSpec,

    /// Hold back changes to pods and volumes. Failover, routing and live settings continue. Defaults
    /// to `false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paused: Option<bool>,

    /// Stop all pods and keep the PVCs, which it requires. Defaults to `false`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hibernated: Option<bool>,

    /// Replace a failed master without waiting for a switchover request. A change restarts the
    /// Dukes. Defaults to `true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub automatic_failover: Option<bool>,

    /// Restore a backup or an RDB file into a new Pipeline. Ignored once the restore has finished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bootstrap: Option<BootstrapSpec>,

    /// Replicate from another server and accept no writes until promoted. Ignored after promotion.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<StandbySpec>,

    /// Reject all writes, so that a standby can be promoted without loss. Defaults to `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,

    /// Scheduled backups and point-in-time recovery. Defaults to none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<Box<BackupSpec>>,
    /// Makes the Pipeline one shard of a cluster. Only the operator sets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<Box<ShardSpec>>,

    /// Binding Secrets that each hold one ACL user's login. Removing an entry deletes its Secret.
    #[schemars(
        length(max = 64),
        extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["secretName"])
    )]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bindings: Vec<UserBinding>,

    /// What the operator may change without an edit of the spec.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Box<MaintenanceSpec>>,

    /// How Sentinel and cluster clients find the data pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub discovery: Option<DiscoverySpec>,

    /// The JSON from which this spec was decoded.
    #[serde(skip)]
    pub written: Written,

    /// The fields of a newer CRD.
    #[serde(flatten)]
    #[schemars(skip)]
    pub unknown: Map<String, Value>,
}

impl Pipeline {
    /// The names of its objects and hosts.
    #[must_use]
    pub fn names(&self) -> Names {
        let services = &self.spec.services.additional;
        let below = services.iter().flat_map(|service| {
            let hostnames = service.hostnames.iter();
            hostnames.map(|it| format!("{it}.{}", service.name))
        });
        let additional = services.iter().map(|it| &it.name);
        let of_parent = self.spec.shard.iter().flat_map(|it| &it.parent_services);
        Names::new(self.metadata.name.as_deref().unwrap_or_default())
            .with_parent(self.spec.shard.as_ref().map(|it| it.parent.clone()))
            .with_dns(
                self.spec.networking.cluster_domain.clone(),
                additional.chain(of_parent).cloned().chain(below).collect(),
            )
    }
}

impl PipelineSpec {
    /// Drops the fields under `pipeline` and `duke` that this version does not know.
    pub fn drop_unknown_pod_fields(&mut self) {
        self.pipeline.unknown.clear();
        self.duke.unknown.clear();
    }

    /// Whether the Dukes require a login from clients.
    #[must_use]
    pub fn dukes_need_login(&self) -> bool {
        let mut auth = self.auth.iter();
        !self.duke.users.is_empty() || auth.any(|it| it.discovery == Discovery::Password)
    }

    /// Whether clients are to receive hostnames instead of IP addresses.
    #[must_use]
    pub fn asks_for_hostnames(&self) -> bool {
        let mut discovery = self.discovery.iter();
        discovery.any(|it| it.announce == Some(Announce::Hostname))
    }
}

/// The data pods: Redis or Valkey servers, one master and its replicas.
#[derive(Clone, Debug, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::claim_is_fixed())]
pub struct DataSpec {
    /// Number of data pods including the master, from 1 to 64.
    #[serde(default = "three")]
    #[x_kube(validation = rule::data_replicas())]
    pub replicas: i32,

    /// Server image: Redis 7.0 or later, or Valkey. A group keeps the default that it was created
    /// with. Defaults to `docker.io/library/redis:7.2.17`, or the operator's `--redis-image`.
    #[schemars(length(min = 1, max = 512))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// Image pull policy. Defaults to `IfNotPresent`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<PullPolicy>,

    /// Resources of the server container, which includes the agent. Unless they name memory, the request
    /// and the limit are 512Mi, or twice a larger `maxmemory` directive at creation. A memory request alone sets no
    /// limit. Defaults to that and a request of 50m CPU.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// How `maxmemory` is derived from the memory limit. A group that ran under a limit before this field existed gets a
    /// derived `maxmemory` only when the field is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<MemorySpec>,

    /// How new CPU and memory values are applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resize_policy: Option<ResizePolicy>,

    /// How a rolling update treats the master.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub master_update_strategy: Option<MasterUpdateStrategy>,

    /// Lines of redis.conf, one directive each. Applied with `CONFIG SET` where possible, otherwise
    /// by a rolling update.
    #[schemars(length(max = 128), inner(length(max = 1024)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(transform = rule::directives::check_each_line)]
    #[x_kube(validation = rule::line_shape("pipeline"))]
    pub custom_config: Vec<String>,

    /// Command that the agent runs to start the server. It must read `/etc/pipeline/redis.conf`. If
    /// it names that file, the agent restarts a crashed server; otherwise the container exits.
    /// Defaults to `redis-server` or `valkey-server`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,

    /// Resources of the `installer` container, which copies the agent and forwards clients after a
    /// container kill. Set them if a
    /// limit range or quota requires more. Defaults to requests of 1m CPU and 2Mi (50m and 32Mi in
    /// Guaranteed pods), limited to 32Mi.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub installer_resources: Option<ResourceRequirements>,

    /// A `redis_exporter` sidecar in each data pod, on port 9121 of the Service `pipeline-<NAME>`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exporter: Option<ExporterSpec>,

    /// ConfigMap whose key `shutdown.sh` runs with `/bin/sh` before a server stops, for at most two
    /// thirds of the grace period. A master switches over meanwhile, so the script may reach the
    /// new master at the local address.
    #[schemars(length(min = 1, max = 253))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shutdown_config_map: Option<String>,

    /// Time for a pod to run its shutdown script and save its data, in seconds, from 1 to 3600.
    /// When the operator replaces a group's only data pod, saving may take an hour. Defaults to
    /// `30`, or to `300` in a group of one pod, which borrows a replica in that time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = rule::grace_period())]
    pub termination_grace_period_seconds: Option<i64>,

    /// Storage for the data directory. Defaults to one PVC per data pod, of four times the memory limit at creation, rounded up
    /// to whole GiB and at least 4Gi. A group with PVCs keeps an AOF unless it sets `appendonly`. A cache, which is a group created
    /// with an `allkeys-*` policy, gets neither by default while it has such a policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage: Option<StorageSpec>,

    /// Affinity of the data pods. `podAntiAffinity` replaces the preference for separate nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,

    /// Tolerations of the data pods. Defaults to `spec.tolerations`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tolerations: Option<Vec<Toleration>>,

    /// Never schedule two data pods on one node. Defaults to `spec.hardAntiAffinity`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hard_anti_affinity: Option<bool>,

    /// Directives of redis.conf as a map, which patches can merge. Applied like `customConfig`,
    /// which it must not contradict. Quote `"yes"` and `"no"` in YAML.
    #[schemars(with = "BTreeMap<String, IntOrString>", extend("maxProperties" = 128))]
    #[x_kube(validation = rule::directives::of_map())]
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub config: BTreeMap<String, Value>,

    /// Modules that the servers load. A change causes a rolling update.
    #[serde(default, skip_serializing_if = "is_default")]
    pub modules: ModulesSpec,

    /// Pull secrets for all images of the data pods.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub image_pull_secrets: Vec<LocalObjectReference>,

    /// The disruption budget of the data pods.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disruption_budget: DisruptionBudgetSpec,

    /// Merged over the generated template of the data pods. A change causes a rolling update.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pod_template: PodTemplate,

    /// The fields of a newer CRD.
    #[serde(flatten)]
    #[schemars(skip)]
    pub unknown: Map<String, Value>,
}

impl Default for DataSpec {
    fn default() -> Self {
        Self {
            replicas: three(),
            image: None,
            image_pull_policy: None,
            resources: None,
            memory: None,
            resize_policy: None,
            master_update_strategy: None,
            custom_config: Vec::new(),
            command: Vec::new(),
            installer_resources: None,
            exporter: None,
            shutdown_config_map: None,
            termination_grace_period_seconds: None,
            storage: None,
            affinity: None,
            tolerations: None,
            hard_anti_affinity: None,
            config: BTreeMap::new(),
            modules: ModulesSpec::default(),
            image_pull_secrets: Vec::new(),
            disruption_budget: DisruptionBudgetSpec::default(),
            pod_template: PodTemplate::default(),
            unknown: Map::new(),
        }
    }
}

/// The Dukes: they agree by majority on who is master.
#[derive(Clone, Debug, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::quorum())]
pub struct DukeSpec {
    /// Number of Dukes: 1, or from 3 to 9. Prefer odd numbers: four tolerate no more failures than
    /// three. With one data pod, 0 makes a group of one pod, which borrows a replica for updates
    /// and drains.
    #[serde(default = "three")]
    #[x_kube(validation = rule::duke_replicas())]
    pub replicas: i32,

    /// Image that contains `/duke`. Defaults to the operator's `--duke-image`.
    #[schemars(length(min = 1, max = 512))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// Image pull policy. Defaults to `IfNotPresent`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<PullPolicy>,

    /// Resources of the Duke container. Defaults to requests of 50m CPU and 16Mi.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// `SENTINEL SET` options as `option value` lines, applied without restarts:
    /// `down-after-milliseconds`, `failover-timeout` and `parallel-syncs`.
    #[schemars(length(max = 32), inner(length(max = 256)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(
        validation = rule::line_shape("duke"),
        validation = rule::duke_directives()
    )]
    pub custom_config: Vec<String>,

    /// Custom command that starts a Duke. It must read the generated configuration, as
    /// `/duke /etc/duke/duke.conf --sentinel announce-ip $(POD_IP)` does.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,

    /// Number of Dukes that must see the master down to start a failover. The election always needs
    /// a majority. Defaults to a majority.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quorum: Option<i32>,

    /// A `redis_exporter` sidecar in each Duke pod, for Redis Sentinel dashboards
    /// (`redis_sentinel_*`). Dukes serve their own metrics without it. Incompatible with
    /// `auth.discovery: Password` and `users`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exporter: Option<ExporterSpec>,

    /// Logins for Sentinel clients, which give no access to the data. With any, the Dukes require one of them or a password of the
    /// servers' user `default`. Adding the first or removing the last restarts the Dukes one at a time.
    #[schemars(length(max = 32))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub users: Vec<DukeUser>,

    /// Affinity of the Dukes. `podAntiAffinity` replaces the preference for separate nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,

    /// Tolerations of the Dukes. Defaults to `spec.tolerations`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tolerations: Option<Vec<Toleration>>,

    /// Never schedule two Dukes on one node. Defaults to `spec.hardAntiAffinity`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hard_anti_affinity: Option<bool>,

    /// Time without a reply until the master counts as down, in milliseconds. Up to a quarter
    /// shorter for a consistently fast master; crashes are detected at once. Defaults to `1000`.
    #[schemars(range(min = 1, max = 2_147_483_647))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub down_after_milliseconds: Option<i32>,

    /// Time limit of a failover attempt, in milliseconds. Defaults to `10000`.
    #[schemars(range(min = 1, max = 2_147_483_647))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover_timeout_milliseconds: Option<i32>,

    /// Number of replicas that resynchronize at once after a failover. Defaults to `1`.
    #[schemars(range(min = 1, max = 2_147_483_647))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parallel_syncs: Option<i32>,

    /// Pull secrets for all images of the Duke pods.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub image_pull_secrets: Vec<LocalObjectReference>,

    /// The disruption budget of the Duke pods.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disruption_budget: DisruptionBudgetSpec,

    /// Merged over the generated template of the Duke pods. A change causes a rolling update.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pod_template: PodTemplate,

    /// Names under which Sentinel clients find the master, in addition to `mymaster`. A change
    /// restarts the Dukes one at a time.
    #[schemars(
        length(max = 16),
        inner(regex(pattern = "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$"))
    )]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub master_names: Vec<String>,

    /// The fields of a newer CRD.
    #[serde(flatten)]
    #[schemars(skip)]
    pub unknown: Map<String, Value>,
}

impl Default for DukeSpec {
    fn default() -> Self {
        Self {
            replicas: three(),
            image: None,
            image_pull_policy: None,
            resources: None,
            custom_config: Vec::new(),
            command: Vec::new(),
            quorum: None,
            exporter: None,
            users: Vec::new(),
            affinity: None,
            tolerations: None,
            hard_anti_affinity: None,
            down_after_milliseconds: None,
            failover_timeout_milliseconds: None,
            parallel_syncs: None,
            master_names: Vec::new(),
            image_pull_secrets: Vec::new(),
            disruption_budget: DisruptionBudgetSpec::default(),
            pod_template: PodTemplate::default(),
            unknown: Map::new(),
        }
    }
}

/// The group's Services.
#[derive(Clone, Debug, Default, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ServicesSpec {
    /// The Service `pipeline-<NAME>`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub master: ServiceOptions,

    /// The Service `pipeline-<NAME>-replicas`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub replicas: ServiceOptions,

    /// The Service `duke-<NAME>`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub discovery: ServiceOptions,

    /// More Services, for clients that expect another name. Generated certificates
    /// include these names. The operator never takes over an existing Service, but a standby waits for the plugin to hand one over.
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub additional: Vec<AdditionalService>,

    /// Remove the master from its Services while its pod is not Ready, so that a late probe or an unready sidecar stops new
    /// connections. The seed Service of shards always does that. Defaults to `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub master_requires_readiness: bool,
}

fn three() -> i32 {
    3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_spec_is_a_whole_pipeline() {
        let spec: PipelineSpec = serde_json::from_str("{}").unwrap();
        assert_eq!(spec, PipelineSpec::default());
        assert_eq!((spec.pipeline.replicas, spec.duke.replicas), (3, 3));
        assert!(
            spec.pipeline
                .storage
                .unwrap_or_default()
                .keep_after_deletion
        );
    }

    #[test]
    fn protection_whose_fields_were_all_taken_out_stays() {
        let read = |text: &str| serde_json::from_str::<PipelineSpec>(text).unwrap();
        let emptied = read(r#"{ "auth": null, "tls": null }"#);
        assert_eq!(emptied, read(r#"{ "auth": {}, "tls": {} }"#));
        assert_eq!(emptied.tls, Some(TlsSpec::default()));
        assert_eq!(read("{}").auth, None);
    }

    #[test]
    fn a_spec_is_written_as_it_was_read() {
        let text = serde_json::json!({
            "auth": { "secret": { "name": "app", "keys": ["new", "old"] } },
            "tls": { "secretName": "shop", "clientAuth": "Require", "plaintext": "Allowed" },
            "binding": { "enabled": false },
            "networking": { "networkPolicy": {
                "enabled": true, "clients": [{ "podSelector": { "matchLabels": { "app": "shop" } } }],
            } },
            "hardAntiAffinity": true,
            "pipeline": {
                "replicas": 5,
                "customConfig": ["maxmemory 10mb"],
                "exporter": { "enabled": true, "disableProbes": true },
                "storage": { "keepAfterDeletion": false, "emptyDir": { "medium": "Memory" } },
            },
            "duke": { "replicas": 1, "quorum": 1 },
        });
        let spec: PipelineSpec = serde_json::from_value(text.clone()).unwrap();
        assert_eq!(serde_json::to_value(&spec).unwrap(), text);
    }
}
