//! A validated Pipeline, with all defaults applied and all text fields parsed.
//!
//! Rendering and planning use these types instead of the spec, so they never see invalid input. Only `controller::resolve`
//! constructs them.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::{
        core::v1::{
            EmptyDirVolumeSource, EnvVar, NodeAffinity, PersistentVolumeClaimSpec, PodAffinity,
            PodAntiAffinity, PodSpec, ResourceRequirements, Toleration,
        },
        networking::v1::NetworkPolicyPeer,
    },
    apimachinery::pkg::apis::meta::v1::OwnerReference,
};

use super::{
    Durability, GROUP, Metadata, MonitoringSpec, ServicesSpec, VERSION,
    directive::{self, Directive},
    external::External,
    names::Names,
    spec::{PullPolicy, auth::Discovery},
};

/// A Pipeline whose spec is valid.
#[derive(Clone, Debug, PartialEq)]
pub struct Resolved {
    /// The Pipeline's name.
    pub name: String,
    /// Its namespace.
    pub namespace: String,
    /// Its UID.
    pub uid: String,
    /// The generation of the object that was resolved.
    pub generation: Option<i64>,
    /// Hashes of the user's pod settings.
    pub template_hashes: TemplateHashes,
    /// When the user requested a restart of all pods, exactly as the user wrote it.
    pub restarted_at: Option<String>,
    /// The record of the defaults that the group was created with, unless it is empty.
    pub defaults: Option<String>,
    /// The record of what the group has from its class.
    pub class: Option<String>,
    /// The names of its objects.
    pub names: Names,
    /// Where the passwords of ordinary clients come from.
    pub auth: Auth,
    /// Whether the user `default` may run `CONFIG GET` once it has a password.
    pub allows_config_get: bool,
    /// The ACL rules that the spec grants the user `default`, if it restricts that user.
    pub default_user_rules: Option<String>,
    /// The logins that only the Dukes accept.
    pub duke_users: Vec<super::DukeUser>,
    /// The application users other than `default`.
    pub users: Vec<User>,
    /// Whether the group has a binding Secret with connection details for applications.
    pub binding: bool,
    /// Additional keys of that Secret. In their values, `$(KEY)` expands to a built-in key.
    pub binding_template: BTreeMap<String, String>,
    /// Whether binding Secrets name the TLS port while both ports are open. `None` keeps their port.
    pub binding_tls: Option<bool>,
    /// The DNS domain of the cluster, if the spec names it.
    pub cluster_domain: Option<String>,
    /// The objects to create for the Prometheus Operator.
    pub monitoring: MonitoringSpec,
    /// The clients that network policies admit. `None` if the group has no network policies.
    pub network: Option<NetworkAccess>,
    /// Access from outside the cluster.
    pub external: Option<External>,
    /// The data pods.
    pub data: Data,
    /// The Dukes.
    pub duke: Duke,
    /// Which writes survive the loss of the master.
    pub durability: Durability,
    /// Whether the Dukes require a password from Sentinel clients.
    pub discovery: Discovery,
    /// Labels and annotations of every object and pod.
    pub inherited: Metadata,
    /// Settings of the Services, and additional Services.
    pub services: ServicesSpec,
    /// Whether the master's Services skip it while its pod is not Ready.
    pub master_requires_readiness: bool,
    /// Which changes the operator may make, and how.
    pub lifecycle: super::Lifecycle,
    /// IP families of the Services. Empty for the cluster's default.
    pub ip_families: Vec<String>,
    /// IP family policy of the Services.
    pub ip_family_policy: Option<String>,
    /// The restore, standby or write fence that the spec asks for.
    pub follow: super::follow::Request,
    /// The settings of the restore or link pod, while one is needed.
    pub follow_pods: Option<Box<MoverPods>>,
    /// The shard settings, if the Pipeline is a shard of a cluster.
    pub shard: Option<super::shard::Shard>,
    /// The binding Secrets of users.
    pub bindings: Vec<super::UserBinding>,
    /// What the operator may change without an edit of the spec.
    pub maintenance: Option<Box<super::maintenance::MaintenanceSpec>>,
    /// Backups and the archive.
    pub backup: Option<Box<Backup>>,
}

/// Where the passwords of ordinary clients come from.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Auth {
    /// Clients need no password.
    Open,
    /// The operator generates a password and stores it in its own Secret.
    Generated,
    /// The passwords come from a user-supplied Secret.
    Secret {
        /// The Secret's name.
        name: String,
        /// The keys with passwords, at least one.
        keys: Vec<String>,
    },
}

/// The peers that network policies admit in addition to the group's own pods.
#[derive(Clone, Debug, PartialEq)]
pub struct NetworkAccess {
    /// The selectors and IP ranges of clients. Never empty.
    pub clients: Vec<NetworkPolicyPeer>,
    /// The namespace of the operator's pods.
    pub operator_namespace: String,
}

/// `spec.backup` with its defaults.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the remaining names explain themselves")]
pub struct Backup {
    pub store: super::StoreSpec,
    pub schedule: String,
    pub time_zone: String,
    pub suspend: bool,
    pub(crate) keep_days: u16,
    /// The maximum age of the newest backup while backups run on schedule. `None` if that is unknown.
    pub age_max: Option<jiff::SignedDuration>,
    /// The archiver's interval, if there is an archive.
    pub interval_seconds: Option<u16>,
    pub pods: MoverPods,
}

/// The settings of pods that run `pipeline-mover`.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "the remaining names explain themselves")]
pub struct MoverPods {
    pub resources: ResourceRequirements,
    pub placement: Placement,
    pub(crate) overrides: PodOverrides,
}

/// An application's ACL user.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct User {
    /// The user name.
    pub name: String,
    /// The Secret with its passwords.
    pub secret: String,
    /// The keys with passwords, at least one.
    pub keys: Vec<String>,
    /// Its permissions, as ACL rules separated by spaces.
    pub rights: String,
}

impl Resolved {
    /// Whether the user `default` may run `CONFIG GET` while it has this `access`.
    #[must_use]
    pub fn reads_config(&self, access: &super::access::ClientAccess) -> bool {
        self.allows_config_get && *access != super::access::ClientAccess::Open
    }

    /// The owner reference with which Kubernetes deletes an object together with its Pipeline.
    #[must_use]
    pub fn owner(&self) -> OwnerReference {
        OwnerReference {
            api_version: format!("{GROUP}/{VERSION}"),
            block_owner_deletion: Some(true),
            controller: Some(true),
            kind: "Pipeline".to_owned(),
            name: self.name.clone(),
            uid: self.uid.clone(),
        }
    }
}

/// Hashes of the user's pod settings. A pod template stays in use as long as its hash is unchanged.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TemplateHashes {
    /// The hash for the data pods.
    pub data: String,
    /// The hash for the Dukes.
    pub duke: String,
}

/// The data pods, resolved.
#[derive(Clone, Debug, PartialEq)]
pub struct Data {
    /// The number of data pods, at least one.
    pub replicas: u16,
    /// What runs in the server's container.
    pub container: Container,
    /// The custom directives, in the order in which they were written.
    pub custom: Vec<Directive>,
    /// How `maxmemory` is derived, if the spec configures it.
    pub memory: Option<super::MemorySpec>,
    /// The exporter's container, when there is one.
    pub exporter: Option<Exporter>,
    /// Whether the servers and Dukes use TLS.
    pub speaks_tls: bool,
    /// Whether the spec offers TLS to clients, rather than only to the group's own processes.
    pub has_tls_clients: bool,
    /// The image that contains the agent.
    pub agent_image: String,
    /// Resources of the container that installs the agent, if the spec sets any.
    pub installer_resources: Option<ResourceRequirements>,
    /// The ConfigMap with the shutdown script.
    pub shutdown: Option<String>,
    /// How long a pod may take to stop, in seconds.
    pub grace_period: i64,
    /// Storage for the data directory.
    pub storage: Storage,
    /// Where the pods may run.
    pub placement: Placement,
    /// The server image to use while the spec names none.
    pub default_image: String,
    /// Directories with modules that the agent passes to the server to load.
    pub module_folders: &'static [&'static str],
    /// What is merged over the generated pod template.
    pub overrides: PodOverrides,
    /// Whether the pods have a disruption budget.
    pub has_budget: bool,
}

impl Data {
    /// The values to apply with `CONFIG SET`: the custom directives that need no restart, and the [save
    /// points](Self::save_points). Repeated lines are combined into one value.
    #[must_use]
    pub fn live(&self) -> BTreeMap<String, String> {
        let mut live = BTreeMap::<String, String>::new();
        let custom = self.custom.iter();
        for Directive {
            name,
            value,
            count: _,
            line: _,
        } in custom.filter(|it| !directive::needs_restart(&it.name))
        {
            match live.get_mut(name) {
                // As in a configuration file, `save ""` discards the lines before it.
                Some(present)
                    if directive::value::CUMULATIVE.contains(&name.as_str())
                        && !present.is_empty()
                        && !value.is_empty() =>
                {
                    present.push(' ');
                    present.push_str(value);
                }
                _ => {
                    live.insert(name.clone(), value.clone());
                }
            }
        }
        if let Some(limits) = live.get_mut("client-output-buffer-limit") {
            *limits = directive::value::all_classes(limits);
        }
        if let Some(points) = self.save_points() {
            live.insert("save".to_owned(), points.to_owned());
        }
        live
    }

    /// The value of `save` for groups in which periodic snapshots would protect nothing: those with an AOF, and caches
    /// without a PVC. Returns `None` for other groups, and if the spec or the container's command may set the value.
    #[must_use]
    pub fn save_points(&self) -> Option<&'static str> {
        let last = |name: &str| {
            let line = self.custom.iter().rfind(|it| it.name == name);
            line.map(|it| it.value.to_ascii_lowercase())
        };
        let command = &self.container.command;
        let is_direct = command.first().is_some_and(|it| it.ends_with("-server"));
        let is_option = |word: &String| word.contains("--save") || word.contains("--appendonly");
        if last("save").is_some() || !is_direct || command.iter().any(is_option) {
            return None;
        }
        if last("appendonly").is_some_and(|it| it == "yes") {
            return Some(directive::value::SAVE_AT_SHUTDOWN);
        }
        let is_cache = last("maxmemory-policy").is_some_and(|it| it.starts_with("allkeys-"));
        (is_cache && matches!(self.storage, Storage::EmptyDir(_))).then_some("")
    }

    /// Whether a server's data survives a clean shutdown. That requires a PVC, and either an AOF or a snapshot at shutdown.
    #[must_use]
    pub fn persists(&self) -> bool {
        let has_volume = matches!(self.storage, Storage::Claim(_));
        let live = self.live();
        let logs = live
            .get("appendonly")
            .is_some_and(|value| value.eq_ignore_ascii_case("yes"));
        has_volume && (logs || directive::takes_last_snapshot(&live))
    }
}

/// The Dukes, resolved.
#[derive(Clone, Debug, PartialEq)]
pub struct Duke {
    /// The number of Dukes. A group of one pod may have none.
    pub replicas: u16,
    /// How many Dukes must consider the master down to start a failover.
    pub quorum: u16,
    /// What runs in a Duke's container.
    pub container: Container,
    /// Whether a Duke serves metrics on a port.
    pub tells_metrics: bool,
    /// The exporter sidecar, if there is one.
    pub exporter: Option<Exporter>,
    /// All `SENTINEL SET` options by name: the defaults, overridden by the custom settings.
    pub settings: BTreeMap<&'static str, u64>,
    /// Where the pods may run.
    pub placement: Placement,
    /// What is merged over the generated pod template.
    pub overrides: PodOverrides,
    /// Whether the pods have a disruption budget.
    pub has_budget: bool,
}

/// A validated `podTemplate`. Its affinity and tolerations are in [`Placement`].
#[derive(Clone, Debug, PartialEq)]
pub struct PodOverrides {
    /// Labels and annotations.
    pub metadata: Metadata,
    /// The partial pod spec, including pull secrets.
    pub spec: Box<PodSpec>,
    /// Whether the generated template sets user and group IDs.
    pub fixed_ids: bool,
}

/// What runs in a container.
#[derive(Clone, Debug, PartialEq)]
pub struct Container {
    /// The image.
    pub image: String,
    /// When it is pulled.
    pub pull_policy: PullPolicy,
    /// The command, with its arguments.
    pub command: Vec<String>,
    /// Requests and limits.
    pub resources: ResourceRequirements,
}

/// The metrics exporter, resolved.
#[derive(Clone, Debug, PartialEq)]
pub struct Exporter {
    /// What runs in its container; the command is the image's own.
    pub container: Container,
    /// Whether the kubelet probes it.
    pub probes: bool,
    /// Its arguments.
    pub args: Vec<String>,
    /// Additional environment variables.
    pub env: Vec<EnvVar>,
}

/// Storage for a pod's data directory.
#[derive(Clone, Debug, PartialEq)]
pub enum Storage {
    /// An `emptyDir` volume, which is deleted with the pod.
    EmptyDir(EmptyDirVolumeSource),
    /// One PVC per pod.
    Claim(Box<Claim>),
}

/// A template for volume claims.
#[derive(Clone, Debug, PartialEq)]
pub struct Claim {
    /// The volume's name.
    pub name: String,
    /// The PVCs' labels, without those that the operator adds.
    pub labels: BTreeMap<String, String>,
    /// The claims' annotations.
    pub annotations: BTreeMap<String, String>,
    /// The PVC spec.
    pub spec: PersistentVolumeClaimSpec,
    /// Whether the volumes outlive the Pipeline.
    pub keep: bool,
}

/// Where pods may run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Placement {
    /// Node affinity.
    pub node_affinity: Option<NodeAffinity>,
    /// Pod affinity.
    pub pod_affinity: Option<PodAffinity>,
    /// Pod anti-affinity. It replaces the default preference for separate nodes.
    pub pod_anti_affinity: Option<PodAntiAffinity>,
    /// Whether two pods of the same kind may never share a node.
    pub hard_anti_affinity: bool,
    /// Which taints are tolerated.
    pub tolerations: Vec<Toleration>,
}

/// The durability class of a group with this many data pods, if its spec sets none.
#[must_use]
pub fn default_durability(pods: u16) -> Durability {
    /// The number of data pods from which a partitioned master is fenced by default, because the group can then spare a replica.
    const BOUNDED_FROM: u16 = 3;
    if pods >= BOUNDED_FROM {
        Durability::Bounded
    } else {
        Durability::Async
    }
}
