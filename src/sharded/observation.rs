//! What one reconcile knows of a `ShardedPipeline`. Pure data.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::{
    api::networking::v1::NetworkPolicy, apimachinery::pkg::apis::meta::v1::OwnerReference,
};
use kube::{Resource as _, ResourceExt as _};

use crate::{
    api::{
        ConditionType, ExternalEndpoint, Pipeline, Reason, ShardStatus, ShardedPipeline, Slots,
        condition, shard, sharded::MigrationStep,
    },
    controller::plan::input::maintenance::Request,
    kubernetes::kind::Object,
};

/// The namespace's network policies other than the operator's, or why they could not be listed.
pub(super) type Policies = Result<Vec<NetworkPolicy>, String>;

/// Everything that the planner decides from. Maps are by shard number.
#[derive(Clone, Debug)]
pub(super) struct Observation {
    pub(super) now: Timestamp,
    pub(super) parent: ShardedPipeline,
    /// The defaults that apply. The template of `parent` already includes them.
    pub(super) defaults: Option<crate::api::defaults::Fragment>,
    /// The cluster's class. The shards run their other automatic updates themselves.
    pub(super) maintenance: Request,
    /// Why the spec is invalid.
    pub(super) invalid: Option<String>,
    /// What in the template may keep the cluster from resharding, or is at odds with its class.
    pub(super) warnings: Vec<String>,
    /// The error with which reconciles keep failing.
    pub(super) failure: Option<String>,
    /// The shards' Pipelines, including those that a predecessor of the same name left behind.
    pub(super) shards: BTreeMap<u16, Pipeline>,
    /// Shards whose name another Pipeline has.
    pub(super) taken: Vec<u16>,
    /// Whether a Pipeline has the parent's name, and with it the names of the shared objects.
    pub(super) has_namesake: bool,
    /// A pod of the plugin that undoes writes in a shard, or rolls it back. Moving slots or masters would interrupt it.
    pub(super) undo_pod: Option<String>,
    /// For each shard without a Pipeline, a data pod that Kubernetes has yet to delete.
    pub(super) old_pods: BTreeMap<u16, String>,
    pub(super) claims: BTreeMap<u16, Vec<Claim>>,
    pub(super) shared: SharedChanges,
    /// The labels in the first shard's template of data pods.
    pub(super) pod_labels: BTreeMap<String, String>,
    /// Empty if the template enables the operator's own policies.
    pub(super) policies: Policies,
    /// The servers that answered the [`Question`]s.
    pub(super) servers: BTreeMap<u16, Vec<Server>>,
    pub(super) notes: Notes,
}

/// What the operator remembers of the open step. After a restart, it repeats work instead.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Notes {
    /// The target's [`Server::rejected`] when the copy began.
    pub(super) rejected: u64,
    /// The attempt whose copy the target was asked to write to disk, and when.
    pub(super) saved: Option<(MigrationStep, Timestamp)>,
}

impl Observation {
    pub(super) fn shard_name(&self, index: u16) -> String {
        shard::name(&self.parent.name_any(), index)
    }

    /// `spec.shards`, within its limits.
    pub(super) fn desired_shards(&self) -> u16 {
        let desired = u16::try_from(self.parent.spec.shards).unwrap_or(1);
        desired.clamp(1, shard::SHARDS_MAX)
    }

    /// The owner references of the parent's objects.
    pub(super) fn owners(&self) -> Vec<OwnerReference> {
        let owner = self.parent.controller_owner_ref(&()).into_iter();
        let owner = owner.map(|owner| OwnerReference {
            block_owner_deletion: Some(true),
            ..owner
        });
        owner.collect()
    }

    /// Whether the template names the clients that the shards admit.
    pub(super) fn has_own_policies(&self) -> bool {
        self.parent.spec.template.networking.network_policy.enabled
    }

    pub(super) fn pipelines(&self) -> Vec<&Pipeline> {
        self.shards.values().collect()
    }

    pub(super) fn claims_of(&self, index: u16) -> &[Claim] {
        self.claims.get(&index).map_or(&[], Vec::as_slice)
    }

    pub(super) fn servers_of(&self, index: u16) -> &[Server] {
        self.servers.get(&index).map_or(&[], Vec::as_slice)
    }

    /// The shard's master, if it answered. Between two claimants, the shard's status decides.
    pub(super) fn master(&self, index: u16) -> Option<&Server> {
        let recorded = self.shards.get(&index)?.status.as_ref()?.master.as_ref();
        let mut masters = self.servers_of(index).iter().filter(|it| it.is_master);
        masters.find(|server| recorded.is_none_or(|pod| *pod == server.pod))
    }
}

/// How the shared objects differ from the desired ones.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedChanges {
    pub(super) create: Vec<Object>,
    /// The Services to create unless they exist. A standby takes those of its source over at the cut-over.
    pub(super) awaited: Vec<Object>,
    pub(super) update: Vec<Object>,
    pub(super) delete: Vec<Object>,
    /// Whether an object is missing or was rendered for another spec.
    pub(super) is_behind: bool,
    pub(super) has_binding: bool,
    pub(super) exposure: Exposure,
    /// Why an object cannot be written.
    pub(super) blocked: Option<String>,
}

/// The state of the cluster's external Services.
#[derive(Clone, Debug, Default)]
pub(super) struct Exposure {
    /// The hosts of all of them, for the shared certificate.
    pub(super) hosts: Vec<String>,
    /// Whether the seed Service may exist. A shard creates its own Services only once its servers require a password.
    pub(super) allows_seed: bool,
    pub(super) seed: Option<ExternalEndpoint>,
    /// Whether a shard's certificate lacks the seed's host.
    pub(super) is_seed_uncovered: bool,
}

/// A PVC of a shard.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Claim {
    pub(super) name: String,
    pub(super) uid: String,
    /// Its copy of the slot map.
    pub(super) record: Option<String>,
    pub(super) is_deleted: bool,
    /// Whether it is deleted together with its StatefulSet.
    pub(super) is_dependent: bool,
}

/// What to ask the servers.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum Question {
    /// The state of the migration, from every server of this shard of the step.
    Migration(u16, MigrationStep),
    /// The memory use of this shard's master, and the number of keys in these slots.
    Load(u16, Slots),
}

/// A server that is a member of the cluster.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Server {
    pub(super) pod: String,
    /// Its node ID. Each start creates a new one.
    pub(super) id: String,
    pub(super) is_master: bool,
    /// The shard that owns the step's slots in its view, if that is one of the step's two shards.
    pub(super) owner: Option<u16>,
    /// A master's unfinished migration. It was read before `owner`.
    pub(super) job: Option<Job>,
    /// Why a master's latest migration failed.
    pub(super) error: Option<String>,
    /// Whether a replica has applied all that its master had written when `job` was read.
    pub(super) has_caught_up: bool,
    /// Whether it stores keys in the step's slots. Asked only while its shard has no master.
    pub(super) has_keys: Option<bool>,
    /// How many replicated or imported commands it has answered with an error.
    pub(super) rejected: u64,
    pub(super) snapshot: Snapshot,
    /// Whether it writes an AOF to a volume.
    pub(super) has_aof: bool,
    pub(super) load: Option<Load>,
}

/// An unfinished atomic slot migration.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Job {
    pub(super) slots: Slots,
    pub(super) state: JobState,
    /// Whether it fails after `repl-timeout` without a write to its slots.
    pub(super) expires: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum JobState {
    Running,
    /// The target has loaded the keys, and follows the source's writes.
    Copied,
    /// Redis is about to retry it.
    Failed,
}

/// The state of a server's RDB snapshots.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Snapshot {
    /// It has an AOF, or no volume.
    #[default]
    Unneeded,
    Idle,
    Saving,
    Failed,
}

/// A master's memory use, in bytes.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Load {
    /// What counts against `maxmemory`.
    pub(super) used: u64,
    /// 0 without a limit.
    pub(super) maxmemory: u64,
    /// Whether its `maxmemory-policy` may evict any key.
    pub(super) is_cache: bool,
    /// The average size of a key with its value.
    pub(super) bytes_per_key: u64,
    /// The number of keys in each slot that was asked for.
    pub(super) keys: BTreeMap<u16, u64>,
}

impl Load {
    /// The estimated size of the keys in `slots`.
    pub(super) fn bytes(&self, slots: &Slots) -> u64 {
        let keys: u64 = slots.iter().filter_map(|slot| self.keys.get(&slot)).sum();
        keys.saturating_mul(self.bytes_per_key)
    }
}

/// The state of a shard in its cluster, if the status describes the current spec.
pub(super) fn current(shard: &Pipeline) -> Option<&ShardStatus> {
    let status = shard.status.as_ref()?;
    let is_current = status.observed_generation == shard.metadata.generation
        && shard.metadata.deletion_timestamp.is_none();
    status.shard.as_deref().filter(|_| is_current)
}

/// Whether the shard is `Ready` for its current spec.
pub(super) fn is_ready(shard: &Pipeline) -> bool {
    let conditions = shard.status.as_ref().map_or(&[][..], |it| &it.conditions);
    current(shard).is_some() && condition::holds(conditions, ConditionType::Ready) == Some(true)
}

/// Whether the shard reports that it has no master while its Dukes answer. Timeouts alone may be the operator's own.
pub(super) fn has_lost_master(shard: &Pipeline) -> bool {
    let conditions = shard.status.as_ref().map_or(&[][..], |it| &it.conditions);
    let has = |kind: ConditionType, reason: Reason| {
        let mut all = conditions.iter();
        all.any(|it| it.type_ == kind.as_str() && it.reason == reason.as_str())
    };
    condition::holds(conditions, ConditionType::MasterAvailable) == Some(false)
        && !has(ConditionType::MasterAvailable, Reason::TooFewReplicas)
        && !has(ConditionType::DukesAgree, Reason::NoMajority)
}

/// Whether all Dukes of the shard have its current slots and step.
pub(super) fn is_acknowledged(shard: &Pipeline) -> bool {
    let states = current(shard).zip(shard.spec.shard.as_deref());
    states.is_some_and(|(status, spec)| status.duke_version == Some(spec.version))
}

/// Whether the shard is a cluster member with all its servers in sync.
///
/// Weaker than `Ready`: a shard that is short of memory must be able to give slots away.
pub(super) fn is_in_sync(shard: &Pipeline) -> bool {
    let has_all = shard.status.as_ref().is_some_and(|status| {
        let in_sync = status.nodes.iter().filter(|node| node.in_sync).count();
        status.master.is_some() && i32::try_from(in_sync) == Ok(shard.spec.pipeline.replicas)
    });
    // A new master answers CLUSTERDOWN for its first seconds.
    let is_up = |status: &ShardStatus| status.cluster_state.as_deref() == Some("ok");
    has_all && current(shard).is_some_and(|status| status.joined && is_up(status))
}
