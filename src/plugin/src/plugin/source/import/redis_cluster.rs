//! Converts a `RedisCluster` of OT-CONTAINER-KIT's operator to the template of a `ShardedPipeline`.
//!
//! That operator has one StatefulSet of leaders and one of followers. Their settings are merged into `spec`,
//! which then has the fields of a `RedisReplication`.

use serde_json::Value;

use super::{
    conversion::Conversion,
    follow,
    redis_replication::{self, ADDITIONAL, UNNEEDED},
    server, shards,
    tree::{self, join},
};

pub(super) const LEADER: &str = "spec.redisLeader";
pub(super) const FOLLOWER: &str = "spec.redisFollower";

/// Defaults, and settings of the old cluster's state files and start script.
const INTERNAL: &str =
    "spec.port=6379 clusterVersion nodeConfVolume nodeConfVolumeClaimTemplate includeBusPort";
const RESOURCES: &str = "spec.kubernetesConfig.resources";
const CLAIM: &str = "spec.storage.volumeClaimTemplate";
const PERSISTENCE: &str = "spec.persistenceEnabled";

/// Each setting of a role, with its place in a `RedisReplication`.
const OF_ROLE: [(&str, &str); 8] = [
    ("affinity", "spec.affinity"),
    ("nodeSelector", "spec.nodeSelector"),
    ("redisConfig.additionalRedisConfig", ADDITIONAL),
    ("resources", RESOURCES),
    ("securityContext", "spec.securityContext"),
    (
        "terminationGracePeriodSeconds",
        "spec.terminationGracePeriodSeconds",
    ),
    ("tolerations", "spec.tolerations"),
    (
        "topologySpreadConstraints",
        "spec.topologySpreadConstraints",
    ),
];

pub(super) fn convert(mut job: Conversion) -> Conversion {
    job.endpoints = follow::redis_cluster(&job);
    job.prune(UNNEEDED);
    job.prune(INTERNAL);
    topology(&mut job);
    if job.discard(ADDITIONAL) {
        let why = "the operator reads this only under redisLeader and redisFollower, so it is not converted";
        job.omit(ADDITIONAL, why);
    }
    // In early versions this is the pod's security context.
    job.rename("spec.securityContext", "spec.podSecurityContext");
    for (key, to) in OF_ROLE {
        merge_roles(&mut job, key, to);
    }
    let is_persistent = job.take(PERSISTENCE);
    if is_persistent == Some(false) {
        server::decline_claims(&mut job);
    }
    if is_persistent != Some(true) && job.discard(CLAIM) {
        let why = "the old cluster has no data volumes without persistenceEnabled; to add them, set spec.pipeline.storage";
        job.omit(CLAIM, why);
    }
    job.reject(&[(
        "redisLeader.serviceType redisFollower.serviceType",
        server::EXPOSED,
    )]);
    let mut job = redis_replication::convert_servers(job);
    shards::report_placement(&mut job);
    job
}

/// Keeps the volumes of a `v1beta1` resource, which may be older than `persistenceEnabled`.
pub(super) fn keep_early_volumes(job: &mut Conversion) {
    let is_set = |path: &str| job.peek(path).is_some_and(|it| !tree::is_empty(it));
    if is_set(CLAIM) && !is_set(PERSISTENCE) {
        job.replace(PERSISTENCE, Value::Bool(true));
        let why = "the volumes are kept; since release 0.12, the old operator uses them only with persistenceEnabled";
        job.omit(CLAIM, why);
    }
}

/// `clusterSize` is the default number of leaders, and also of followers.
fn topology(job: &mut Conversion) {
    let from = "spec.clusterSize";
    let size = job.take::<u16>(from);
    let [of_leaders, of_followers] = [LEADER, FOLLOWER].map(|role| join(role, "replicas"));
    let leaders = job.take::<u16>(&of_leaders);
    if let (Some(size), Some(leaders)) = (size, leaders)
        && size != leaders
    {
        let why = format!("has no effect on the number of leaders, which is set to {leaders}");
        job.omit(from, why);
    }
    let leaders = leaders.or(size);
    shards::set_masters(job, from, leaders);
    let leaders = leaders.unwrap_or(3);
    let followers = job.take(&of_followers).or(size).unwrap_or(leaders);
    shards::set_replicas(job, &of_followers, followers, leaders);
}

/// Moves the leaders' setting to `to`, or else the followers', and reports a difference between them.
fn merge_roles(job: &mut Conversion, key: &str, to: &str) {
    let value = |path: &str| job.peek(path).filter(|it| !tree::is_empty(it)).cloned();
    let paths = [LEADER, FOLLOWER].map(|role| join(role, key));
    let [of_leaders, of_followers]: [Option<Value>; 2] = paths
        .each_ref()
        .map(|path| value(path).or_else(|| value(to)));
    let [leader, follower] = &paths;
    let (chosen, other) = if of_leaders.is_some() {
        (leader, follower)
    } else {
        (follower, leader)
    };
    if of_leaders != of_followers {
        let role = if chosen == leader {
            "leaders"
        } else {
            "followers"
        };
        let why = format!(
            "differs between leaders and followers; all data pods are identical, so they get that of the {role}"
        );
        job.omit(other, why);
    }
    job.discard(other);
    if job.peek(chosen).is_some_and(|it| !tree::is_empty(it)) {
        job.discard(to);
        job.rename(chosen, to);
    }
}
