//! The parts that a shard needs because its servers run in Cluster mode: directives, files for the agent, pod settings, network
//! policy rules and ACL rules.
//!
//! Functions that take [`Resolved`] change nothing for a Pipeline that is not a shard.

use std::net::SocketAddr;

use k8s_openapi::{
    api::{
        core::v1::{Container, EmptyDirVolumeSource, PodSpec, TopologySpreadConstraint},
        networking::v1::{NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort},
    },
    apimachinery::pkg::{
        api::resource::Quantity, apis::meta::v1::LabelSelector, util::intstr::IntOrString,
    },
};
use sha2::{Digest as _, Sha256};

use super::{hash, pod};
use crate::api::{
    CLUSTER_BUS_PORT, access,
    label::{self, Component},
    resolved::Resolved,
    rights,
    shard::{Shard, replication_user},
};

/// Key of the data ConfigMap: the slots that a starting server's placeholder holds.
pub const SLOTS: &str = "slots";
/// Key of the data ConfigMap: the address of the placeholder, during a restore.
pub const PLACEHOLDER: &str = "placeholder";

/// The volume for `nodes.conf`. It is in memory, because a server exits if a full disk keeps it from writing that file.
const STATE_VOLUME: &str = "cluster-state";
pub(super) const STATE_FOLDER: &str = "/run/cluster";

/// The lines that replace `replicaof` in redis.conf, because a server in Cluster mode does not start with that directive.
///
/// Cluster failover is off, since only the Dukes replace a master. The operator uses two `DEBUG` subcommands to delay a
/// migration's cut-over, and no other user may run that command.
pub(super) fn cluster_lines(speaks_tls: bool) -> String {
    let lines = format!(
        "cluster-enabled yes\n\
         cluster-port {CLUSTER_BUS_PORT}\n\
         cluster-replica-no-failover yes\n\
         cluster-allow-replica-migration no\n\
         cluster-require-full-coverage no\n\
         enable-debug-command yes\n"
    );
    lines + if speaks_tls { "tls-cluster yes\n" } else { "" }
}

/// The keys that the agent reads from the data ConfigMap.
pub(super) fn files(resolved: &Resolved, placeholder: Option<SocketAddr>) -> Vec<(String, String)> {
    let slots = resolved.shard.as_ref().map(|it| it.slots.to_string());
    let all = [
        (SLOTS, slots),
        (PLACEHOLDER, placeholder.map(|it| it.to_string())),
    ];
    let file = |(key, text): (&str, Option<String>)| Some((key.to_owned(), text? + "\n"));
    all.into_iter().filter_map(file).collect()
}

/// Puts the server's container into Cluster mode. `folder` is where it mounts the data ConfigMap.
pub(super) fn adapt_server(resolved: &Resolved, container: &mut Container, folder: &str) {
    if resolved.shard.is_none() {
        return;
    }
    // Not the UID, so that recreating the Pipeline leaves the pod template as it is.
    let mut id = hash::hex(&Sha256::digest(format!(
        "{}/{}",
        resolved.namespace, resolved.name
    )));
    id.truncate(40);
    container.env.get_or_insert_default().extend([
        pod::variable("DUKE_AGENT_SHARD_ID", id),
        pod::variable("DUKE_AGENT_SLOTS", format!("{folder}/{SLOTS}")),
        pod::variable("DUKE_AGENT_PLACEHOLDER", format!("{folder}/{PLACEHOLDER}")),
    ]);
    let announce = ["--cluster-announce-ip", "$(POD_IP)"].map(str::to_owned);
    container.command.get_or_insert_default().extend(announce);
    let state = pod::mount(STATE_VOLUME, STATE_FOLDER, false);
    container.volume_mounts.get_or_insert_default().push(state);
    let bus = pod::port("cluster-bus", CLUSTER_BUS_PORT);
    container.ports.get_or_insert_default().push(bus);
}

/// Adds the volume for `nodes.conf`, and prefers the nodes that have the fewest data pods of the whole cluster.
pub(super) fn adapt_pod(resolved: &Resolved, spec: &mut PodSpec) {
    let Some(shard) = &resolved.shard else {
        return;
    };
    let in_memory = EmptyDirVolumeSource {
        medium: Some("Memory".to_owned()),
        size_limit: Some(Quantity("4Mi".to_owned())),
        ..EmptyDirVolumeSource::default()
    };
    let state = pod::empty_volume(STATE_VOLUME, in_memory);
    spec.volumes.get_or_insert_default().push(state);
    let constraints = spec.topology_spread_constraints.get_or_insert_default();
    constraints.push(TopologySpreadConstraint {
        label_selector: Some(select(shard)),
        max_skew: 1,
        topology_key: pod::HOST.to_owned(),
        when_unsatisfiable: "ScheduleAnyway".to_owned(),
        ..TopologySpreadConstraint::default()
    });
}

/// Selects the data pods of all shards.
fn select(shard: &Shard) -> LabelSelector {
    let parent = (label::SHARDED_PIPELINE.to_owned(), shard.parent.clone());
    let component = (
        label::COMPONENT.to_owned(),
        Component::Data.as_str().to_owned(),
    );
    LabelSelector {
        match_labels: Some([parent, component].into()),
        ..LabelSelector::default()
    }
}

/// The data pods of all shards, as a peer of a network policy.
pub(super) fn data_pods(shard: &Shard) -> NetworkPolicyPeer {
    NetworkPolicyPeer {
        pod_selector: Some(select(shard)),
        ..NetworkPolicyPeer::default()
    }
}

/// Admits every source to every port but the cluster bus. `known` is listed too, for networks without port ranges.
pub(super) fn all_but_bus(known: &[u16]) -> NetworkPolicyIngressRule {
    let port = |protocol: &str, first: Option<u16>, last: Option<u16>| NetworkPolicyPort {
        port: first.map(|it| IntOrString::Int(it.into())),
        end_port: last.map(i32::from),
        protocol: Some(protocol.to_owned()),
    };
    let rest = [
        port("TCP", Some(1), Some(CLUSTER_BUS_PORT - 1)),
        port("TCP", Some(CLUSTER_BUS_PORT + 1), Some(u16::MAX)),
        port("UDP", None, None),
    ];
    let known = known.iter().map(|it| port("TCP", Some(*it), None));
    NetworkPolicyIngressRule {
        from: None,
        ports: Some(known.chain(rest).collect()),
    }
}

/// What the user `default` may read besides [`rights::CLUSTER_CLIENT`]. Other users may be limited to some keys.
const KEY_LISTING: &str = "+cluster|countkeysinslot +cluster|getkeysinslot +cluster|slot-stats";

/// The rules to append for the user `default` in a shard, given the `rules` that it is granted.
pub(super) fn client_rights(resolved: &Resolved, rules: &str) -> String {
    if resolved.shard.is_none() {
        String::new()
    } else if rights::allows(rules, "cluster|getkeysinslot", "slow") && rights::lists_keys(rules) {
        format!(" {} {KEY_LISTING}", rights::CLUSTER_CLIENT)
    } else {
        format!(" {} +command", rights::CLUSTER_CLIENT)
    }
}

/// The rights that an internal user needs in Cluster mode.
fn added_rights(user: &str) -> String {
    let rights = match user {
        "agent" => " +cluster|info +cluster|nodes +cluster|meet +cluster|replicate +cluster|forget",
        "duke" => {
            " +cluster|nodes +cluster|failover +cluster|forget +cluster|addslotsrange \
             +cluster|delslotsrange +cluster|bumpepoch +cluster|replicate +config|get +config|set"
        }
        "exporter" => " +cluster|info",
        "operator" => {
            " +cluster +multi +exec +bgsave +lastsave +dbsize +client|kill +debug|slotmigration \
             +debug|asm-failpoint"
        }
        "replica" => " +cluster|nodes +cluster|info",
        _ => "",
    };
    rights.to_owned()
}

/// Extends the ACL file, and adds the shard's own replication user as a copy of `replica`.
pub(super) fn users_acl(resolved: &Resolved, acl: String) -> String {
    let Some(shard) = &resolved.shard else {
        return acl;
    };
    let mut lines = Vec::new();
    for (user, rules) in acl.lines().filter_map(access::user) {
        lines.push(format!("user {user} {rules}{}\n", added_rights(user)));
        if user == "replica" {
            lines.push(format!("user {} {rules}\n", replication_user(shard.index)));
        }
    }
    lines.concat()
}
