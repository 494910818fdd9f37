//! What a user may write into a Pipeline.
//!
//! Every field has a default, so that `spec: {}` is a whole Pipeline. Defaults that may change with
//! the operator's version (images, resources) are not written into the schema: they would stick to
//! stored objects. Checks that need one field stand beside it; their texts are in [`rule`].

use k8s_openapi::api::core::v1::{Affinity, NodeAffinity, ResourceRequirements, Toleration};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use self::{
    auth::AuthSpec, binding::BindingSpec, monitoring::MonitoringSpec, network::NetworkingSpec,
    storage::StorageSpec, tls::TlsSpec,
};
use super::{rule, status::PipelineStatus};

pub mod auth;
pub mod binding;
pub mod monitoring;
pub mod network;
pub mod storage;
pub mod tls;
pub mod user;

/// What a Pipeline is to be; `{}` is three data pods and three Dukes.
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
        name = "Reason",
        type_ = "string",
        json_path = ".status.phaseReason",
        priority = 1
    ),
    validation = rule::name_length(),
    validation = rule::name_shape(),
    validation = rule::name_ending(),
    validation = rule::confirming_replicas()
)]
#[serde(rename_all = "camelCase")]
pub struct PipelineSpec {
    /// What may become of writes when their master is lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub durability: Option<Durability>,

    /// Who may log in. `{}` has a password made for the user `default`, which ordinary clients are, in
    /// the Secret `pipeline-<NAME>-auth`; without this field they need none. Applied to running servers;
    /// connections that are open go on.
    #[serde(
        default,
        deserialize_with = "null_is_empty",
        skip_serializing_if = "Option::is_none"
    )]
    pub auth: Option<AuthSpec>,

    /// TLS for clients, and for everything that the group's own servers say to each other. `{}` is
    /// enough; without this field nothing is encrypted.
    #[serde(
        default,
        deserialize_with = "null_is_empty",
        skip_serializing_if = "Option::is_none"
    )]
    pub tls: Option<TlsSpec>,

    /// The Secret that tells applications how to reach the group.
    #[serde(default, skip_serializing_if = "is_default")]
    pub binding: BindingSpec,

    /// What Prometheus' operator is told of the group.
    #[serde(default, skip_serializing_if = "is_default")]
    pub monitoring: MonitoringSpec,

    /// Who may connect to the group's pods.
    #[serde(default, skip_serializing_if = "is_default")]
    pub networking: NetworkingSpec,

    /// The data pods.
    #[serde(default)]
    pub pipeline: DataSpec,

    /// The Dukes, which watch the data pods and replace a dead master.
    #[serde(default)]
    pub duke: DukeSpec,

    /// Whether two pods of the same kind (data, Duke) may never share a node. Otherwise they are
    /// kept apart only while there are nodes enough. A section's own field takes precedence.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hard_anti_affinity: bool,

    /// Which nodes pods may run on. A section's `affinity.nodeAffinity` takes precedence.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_affinity: Option<NodeAffinity>,

    /// Which taints pods tolerate. A section's own list takes precedence.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
}

/// What may become of writes when their master is lost. At a master that is cut off, and so may have been
/// replaced, `Async` takes them, and all others do so for 0.7 s at most. `Acked` besides loses none
/// that half of the data pods, rounded down, have confirmed (`WAIT`); `AckedDurable` none that they have
/// confirmed to be on disks (`WAITAOF`, from Redis 7.2 on), though all pods fail at once. Both need two
/// data pods, `AckedDurable` also volumes. Unless given `Bounded` from three data pods on, else `Async`.
#[derive(Clone, Copy, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum Durability {
    /// It takes them. They are lost when the others have made another one.
    Async,
    /// They wait when neither a majority of the Dukes nor all replicas stand by the master, 0.7 s after
    /// it was cut off at most. So they do where a majority of the Dukes is lost together with a replica,
    /// until there is one again. No replica that is seconds behind is promoted while another pod, also the
    /// lost master, may come back with more.
    Bounded,
    /// The same as `Bounded`; and no write is lost that a majority of the data pods has, the master among
    /// them. If too many pods are lost at once to be sure of that, nobody takes the master's place before
    /// enough of them are back as they were, or a person accepts the loss.
    Acked,
    /// The same of writes that are on the disks of a majority. They outlive the loss of all pods at once,
    /// too, if the master's volume is left. Servers keep an append-only file, and write it with each write
    /// unless `customConfig` says `appendfsync everysec`.
    AckedDurable,
}

impl Durability {
    /// Whether clients rely on writes that were confirmed to them.
    #[must_use]
    pub fn is_confirmed(self) -> bool {
        matches!(self, Self::Acked | Self::AckedDurable)
    }

    /// How many of so many data pods have to be heard so that no write is lost that clients had confirmed: all but half of
    /// them, rounded down. 0 where nobody relies on that.
    #[must_use]
    pub fn witnesses(self, pods: usize) -> usize {
        if self.is_confirmed() {
            pods.div_ceil(2)
        } else {
            0
        }
    }

    /// What becomes of writes at a master that is cut off.
    #[must_use]
    pub fn when_cut_off(self) -> duke_core::settings::Durability {
        match self {
            Self::Async => duke_core::settings::Durability::Async,
            Self::Bounded | Self::Acked | Self::AckedDurable => {
                duke_core::settings::Durability::Bounded
            }
        }
    }
}

/// The data pods: Redis or Valkey servers, one master and its replicas.
#[derive(Clone, Debug, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::claim_kind_is_fixed(), validation = rule::claim_is_fixed())]
pub struct DataSpec {
    /// How many data pods there are, the master included.
    #[serde(default = "three")]
    #[x_kube(validation = rule::data_replicas())]
    pub replicas: i32,

    /// The server's image, a Redis from 7.0 or a Valkey, with its tag or digest.
    #[schemars(length(min = 1, max = 512))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// When the image is pulled; `IfNotPresent` unless given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<PullPolicy>,

    /// Requests and limits of the server's container, which its agent shares; small requests and no limits unless given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// Lines of redis.conf, one directive each. Applied to running servers where they take them,
    /// by restarting the pods one by one where they do not.
    #[schemars(length(max = 128), inner(length(max = 1024)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(
        validation = rule::line_shape("pipeline"),
        validation = rule::data_directives(),
        validation = rule::data_sizes()
    )]
    pub custom_config: Vec<String>,

    /// The command that starts the server, instead of `redis-server /etc/pipeline/redis.conf` (or
    /// `valkey-server`). It must read that file, and is run by the agent, as its child. After a crash the agent
    /// runs it again if it names the file; else the container ends, and Kubernetes does.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,

    /// Requests and limits of the container `installer`, which brings the agent's program and then idles; next to nothing
    /// unless given. For namespaces whose limit ranges or quotas ask for more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub installer_resources: Option<ResourceRequirements>,

    /// The metrics exporter beside every server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exporter: Option<ExporterSpec>,

    /// A ConfigMap of this namespace whose key `shutdown.sh` is run with `/bin/sh` before a server
    /// is stopped. If that is the master, another one takes its place meanwhile: the script may then
    /// reach that one under its own server's address. The server is stopped when both are done, or when
    /// two thirds of `terminationGracePeriodSeconds` at most are over: the script is killed then.
    #[schemars(length(min = 1, max = 253))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shutdown_config_map: Option<String>,

    /// How long a pod may take to stop, the shutdown script and saving its data included; 30 seconds unless given. The only pod of a
    /// group has an hour to save its data when the operator replaces it, for nobody else has that; its script has no more time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = rule::grace_period())]
    pub termination_grace_period_seconds: Option<i64>,

    /// Where the data lies; in an empty directory that goes with its pod unless given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub storage: Option<StorageSpec>,

    /// Placement of the data pods. Its parts replace ours: `nodeAffinity` that of the spec,
    /// `podAntiAffinity` the preference for nodes without another data pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,

    /// Which taints the data pods tolerate, instead of the spec's list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tolerations: Option<Vec<Toleration>>,

    /// Whether two data pods may never share a node, instead of the spec's setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hard_anti_affinity: Option<bool>,
}

impl Default for DataSpec {
    fn default() -> Self {
        Self {
            replicas: three(),
            image: None,
            image_pull_policy: None,
            resources: None,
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
        }
    }
}

/// The Dukes: they agree by majority on who is master.
#[derive(Clone, Debug, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::quorum())]
pub struct DukeSpec {
    /// How many Dukes there are. Odd numbers make sense: a majority of four is three, so four bear
    /// no more losses than three. Two bear none at all and are refused.
    #[serde(default = "three")]
    #[x_kube(validation = rule::duke_replicas())]
    pub replicas: i32,

    /// The image with `/duke` in it; the operator's own unless given.
    #[schemars(length(min = 1, max = 512))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// When the image is pulled; `IfNotPresent` unless given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<PullPolicy>,

    /// Requests and limits of a Duke's container; small requests and no limits unless given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// Settings of `SENTINEL SET mymaster`, one `option value` per line, applied without a restart:
    /// `down-after-milliseconds` (a master that has long answered at once is missed up to a quarter
    /// sooner), `failover-timeout`, `parallel-syncs`.
    #[schemars(length(max = 32), inner(length(max = 256)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(
        validation = rule::line_shape("duke"),
        validation = rule::duke_directives()
    )]
    pub custom_config: Vec<String>,

    /// The command that starts a Duke, instead of `/duke /etc/duke/duke.conf --sentinel announce-ip
    /// $(POD_IP)`. It must read that file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,

    /// How many Dukes must find the master down before one of them may be elected to replace it;
    /// more than half of them unless given. The election itself always takes a majority.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quorum: Option<i32>,

    /// An exporter beside every Duke, for dashboards that were made for Redis Sentinel (`redis_sentinel_*`); Dukes tell
    /// metrics of their own without one. It has no password: not with `auth.discovery: Password`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exporter: Option<ExporterSpec>,

    /// Placement of the Dukes; its parts replace ours as they do for data pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,

    /// Which taints the Dukes tolerate, instead of the spec's list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tolerations: Option<Vec<Toleration>>,

    /// Whether two Dukes may never share a node, instead of the spec's setting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hard_anti_affinity: Option<bool>,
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
            affinity: None,
            tolerations: None,
            hard_anti_affinity: None,
        }
    }
}

/// The metrics exporter: a container beside every server, port 9121 of the Service
/// `pipeline-<NAME>`.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ExporterSpec {
    /// Whether there is one.
    #[serde(default)]
    pub enabled: bool,

    /// Its image, with tag or digest.
    #[schemars(length(min = 1, max = 512))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,

    /// When the image is pulled; `IfNotPresent` unless given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<PullPolicy>,

    /// Requests and limits of its container; small requests and no limits unless given.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// Leaves its probes out, for an exporter under a load that makes them fail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disable_probes: bool,
}

/// When the kubelet pulls an image; `IfNotPresent` unless given.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum PullPolicy {
    /// At every start.
    Always,
    /// When the node does not have it.
    #[default]
    IfNotPresent,
    /// Never; the image must be on the node.
    Never,
}

impl PullPolicy {
    /// The word in a pod's specification.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Always => "Always",
            Self::IfNotPresent => "IfNotPresent",
            Self::Never => "Never",
        }
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn three() -> i32 {
    3
}

fn yes() -> bool {
    true
}

/// Reads `null` as `{}`. That is what server-side apply leaves of an object that a manifest still has, but without the
/// fields it had before, and `{}` asks for protection.
fn null_is_empty<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Default + Deserialize<'de>,
{
    let read = Option::<T>::deserialize(deserializer)?;
    Ok(Some(read.unwrap_or_default()))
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
