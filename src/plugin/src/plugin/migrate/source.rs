//! Keeps clients away from the old servers after the cut-over, and lets them back in.
//!
//! A client keeps its connection when a Service changes, so the servers must close it. They also stop listening on their pod's
//! address, because a client could reconnect before its node has the new Service. Cluster and Sentinel clients remember the
//! addresses of pods, and a restart would lift the fence, so such pods are stopped.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use futures::future::join_all;
use k8s_openapi::api::core::v1::{Pod, Probe};
use kube::{
    ResourceExt as _,
    api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, Patch, PatchParams},
};
use pipeline_mover_api::link::FENCE_REPLICAS;
use serde_json::json;
use tokio::time::sleep;

use super::record::{Record, Workload};
use crate::{
    api::{REDIS_PORT, REDIS_TLS_PORT},
    kubernetes::request::Api,
    plugin::{
        arguments::source::Hints,
        cluster::Cluster,
        edit::MANAGER,
        promote::standby::Group,
        say,
        survey::{
            self, Survey,
            member::{Member, Role},
            tunnel::Connection,
        },
    },
};

const FENCE: &str = "min-replicas-to-write";
/// The address that a server of a cluster gives its clients.
const ANNOUNCED: [&str; 4] = [
    "cluster-announce-hostname",
    "cluster-announce-port",
    "cluster-announce-tls-port",
    "cluster-preferred-endpoint-type",
];
/// How often a server that keeps listening closes its connections, until every node has the new Service.
const DISCONNECTS: u32 = 8;
const DISCONNECT_INTERVAL: Duration = Duration::from_millis(400);

/// The old servers and Sentinels that still run.
pub(super) struct Source(Vec<(Member, Connection)>);

/// The present values of the directives that a move changes, by pod.
pub(super) fn directives(survey: &Survey) -> BTreeMap<String, BTreeMap<String, String>> {
    let of = |member: &Member| {
        let mut directives = member.config.clone();
        directives.retain(|name, _| {
            let name = name.as_str();
            ["bind", "min-replicas-max-lag", FENCE].contains(&name)
                || (member.is_cluster() && ANNOUNCED.contains(&name))
        });
        (member.name(), directives)
    };
    survey
        .members
        .iter()
        .filter(|it| it.role != Role::Sentinel)
        .map(of)
        .collect()
}

impl Source {
    pub(super) async fn connect(
        cluster: &Cluster,
        record: &Record,
        hints: &Hints,
    ) -> anyhow::Result<Self> {
        Ok(Self(
            survey::connect(cluster, &record.old_services()?, hints).await?,
        ))
    }

    fn masters(&self) -> impl Iterator<Item = &Member> {
        self.0
            .iter()
            .map(|it| &it.0)
            .filter(|it| it.role == Role::Master)
    }

    /// Whether every master was running and fenced when it was asked.
    pub(super) fn is_fenced(&self) -> bool {
        let is_fenced = |it: &Member| {
            it.config.get(FENCE).and_then(|it| it.parse().ok()) >= Some(FENCE_REPLICAS)
        };
        self.has_all_masters() && self.masters().all(is_fenced)
    }

    fn has_all_masters(&self) -> bool {
        let first = self.masters().next();
        first.is_some_and(|it| self.masters().count() == it.cluster_masters.max(1))
    }

    /// Whether every master has loaded its data and can serve it.
    pub(super) async fn is_serving(&mut self) -> bool {
        for (member, connection) in self.0.iter_mut().filter(|it| it.0.role == Role::Master) {
            let state = connection.call::<String>(&["CLUSTER", "INFO"]).await;
            if member.info.flag("loading")
                || matches!(state, Ok(Ok(it)) if !it.contains("cluster_state:ok"))
            {
                return false;
            }
        }
        self.has_all_masters()
    }

    /// Refuses to switch a Service away from a master that may have accepted writes since the promotion.
    pub(super) async fn ensure_fenced(
        &self,
        cluster: &Cluster,
        record: &Record,
        group: &Group,
        named: &str,
    ) -> anyhow::Result<()> {
        let mut flags = Vec::new();
        for entry in record.entries.iter().filter(|_| !self.is_fenced()) {
            if survey::group_of(&survey::service(cluster, &entry.name).await?).is_none() {
                flags.push(format!("--service {}={:?}", entry.name, entry.target));
            }
        }
        ensure!(
            flags.is_empty(),
            "{group} is promoted, but the old master is down or has no fence, so it may have newer writes.\n\
             To keep the old master's data, begin again after: kubectl pipeline migrate service/{named} --undo\n\
             To keep the group's, repeat this command after: kubectl pipeline promote {} {}",
            group.name(),
            flags.join(" ")
        );
        Ok(())
    }

    pub(super) async fn retire(
        &mut self,
        cluster: &Cluster,
        record: &Record,
    ) -> anyhow::Result<()> {
        let (sentinels, servers): (Vec<_>, Vec<_>) = self
            .0
            .iter_mut()
            .partition(|it| it.0.role == Role::Sentinel);
        let pods: BTreeSet<String> = sentinels
            .iter()
            .chain(&servers)
            .filter(|it| owner(&it.0.pod).is_some())
            .map(|it| it.0.name())
            .collect();
        let closing = join_all(
            servers
                .into_iter()
                .map(|(member, connection)| close(member, connection, record)),
        );
        if !record.stops_workloads {
            let is_closed = Box::pin(closing)
                .await
                .into_iter()
                .all(|it| it.unwrap_or(false));
            return say(if is_closed {
                "Disconnected the clients of the old servers.\n"
            } else {
                "Warning: not every old server could disconnect its clients. Delete the old pods now, so that clients reconnect.\n"
            });
        }
        Box::pin(closing).await;
        for workload in &record.workloads {
            scale(cluster, workload, 0, false).await?;
        }
        // A StatefulSet would stop one pod at a time.
        let parameters = DeleteParams::default();
        join_all(pods.iter().map(|it| cluster.pods.delete(it, &parameters))).await;
        // A Sentinel's pre-stop hook can take half a minute, in which it would name the old master.
        join_all(
            sentinels
                .into_iter()
                .map(|(_, connection)| connection.run(&["SHUTDOWN"])),
        )
        .await;
        say(&format!("Scaled {} to zero.\n", record.workload_names()))
    }

    /// Lifts the fence, and lets clients connect again.
    pub(super) async fn reopen(&mut self, record: &Record) -> anyhow::Result<()> {
        for (member, connection) in &mut self.0 {
            for (name, value) in record.directives.get(&member.name()).into_iter().flatten() {
                if member.config.get(name) != Some(value) {
                    connection
                        .require::<()>(&["CONFIG", "SET", name, value])
                        .await?;
                }
            }
        }
        Ok(())
    }

    /// How many keys the old masters have, if they run.
    pub(super) fn keys(&self) -> Option<u64> {
        self.masters()
            .map(|it| it.info.keys())
            .reduce(|sum, it| sum + it)
    }
}

/// Returns whether the server has closed its clients' connections.
async fn close(
    member: &Member,
    connection: &mut Connection,
    record: &Record,
) -> anyhow::Result<bool> {
    if redirect(member, connection, record).await? {
        disconnect(connection, DISCONNECTS).await?;
    }
    // The kubelet would restart a server that refuses its probe, and the server could lose its data.
    let probe = member.container().and_then(|it| it.liveness_probe.as_ref());
    let uses_address = |probe: &Probe| {
        let command = json!(probe.exec).to_string().to_lowercase();
        probe.tcp_socket.is_some() || command.contains("hostname") || command.contains("_ip")
    };
    let must_listen = !record.stops_workloads && probe.is_some_and(uses_address);
    let is_deaf = !must_listen
        && connection
            .run(&["CONFIG", "SET", "bind", "127.0.0.1"])
            .await?;
    disconnect(
        connection,
        if is_deaf || record.stops_workloads {
            1
        } else {
            DISCONNECTS
        },
    )
    .await
}

/// Has a server of a cluster announce the Service as its address, and returns whether it does.
///
/// Some clients forget their seed address, and ask only the servers that they know for the slot map.
async fn redirect(
    member: &Member,
    connection: &mut Connection,
    record: &Record,
) -> anyhow::Result<bool> {
    let mut seeds = record.entries.iter().zip(&record.services);
    let Some((seed, service)) = seeds.next().filter(|_| member.is_cluster()) else {
        return Ok(false);
    };
    // The directive takes an IPv4 address for a hostname.
    let ip = service["spec"]["clusterIP"]
        .as_str()
        .filter(|it| it.contains('.'));
    let name = format!(
        "{}.{}.svc",
        seed.name,
        member.pod.namespace().unwrap_or_default()
    );
    let ports = [
        seed.port.unwrap_or(REDIS_PORT),
        seed.tls_port.unwrap_or(REDIS_TLS_PORT),
    ];
    let [port, tls_port] = ports.map(|it| it.to_string());
    let mut words = vec!["CONFIG", "SET"];
    for (directive, value) in
        ANNOUNCED
            .into_iter()
            .zip([ip.unwrap_or(&name), &port, &tls_port, "hostname"])
    {
        words.extend([directive, value]);
    }
    connection.run(&words).await
}

async fn disconnect(connection: &mut Connection, rounds: u32) -> anyhow::Result<bool> {
    for round in 1..=rounds {
        for kind in ["normal", "pubsub"] {
            if !connection.run(&["CLIENT", "KILL", "TYPE", kind]).await? {
                return Ok(false);
            }
        }
        if round < rounds {
            sleep(DISCONNECT_INTERVAL).await;
        }
    }
    Ok(true)
}

/// The kind and name of the workload that runs a pod.
fn owner(pod: &Pod) -> Option<(&str, &str)> {
    let owner = pod
        .owner_references()
        .iter()
        .find(|it| it.controller == Some(true))?;
    match (
        owner.api_version.as_str(),
        owner.kind.as_str(),
        pod.labels().get("pod-template-hash"),
    ) {
        ("apps/v1", "ReplicaSet", Some(hash)) => Some((
            "Deployment",
            owner.name.strip_suffix(hash)?.strip_suffix('-')?,
        )),
        ("apps/v1", "ReplicaSet" | "StatefulSet", _) => Some((&owner.kind, &owner.name)),
        _ => None,
    }
}

fn api(cluster: &Cluster, kind: &str) -> Api<DynamicObject> {
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("apps", "v1", kind));
    Api::namespaced_with(cluster.client.clone(), &cluster.namespace, &resource)
}

/// The workloads of the old pods. Fails if one would have to be stopped, and cannot be.
pub(super) async fn workloads(
    cluster: &Cluster,
    survey: &Survey,
    must_stop: bool,
) -> anyhow::Result<Vec<Workload>> {
    let mut owners = BTreeSet::new();
    for member in &survey.members {
        let owner = owner(&member.pod);
        ensure!(
            owner.is_some() || !must_stop,
            "no Deployment or StatefulSet runs pod/{}, so the command cannot stop it after the cut-over; use import --follow and promote",
            member.name()
        );
        owners.extend(owner);
    }
    let mut workloads = Vec::new();
    for (kind, name) in owners {
        let found = api(cluster, kind).get(name).await;
        let found = found.with_context(|| format!("reading the {kind} {name}"))?;
        let workload = Workload {
            kind: kind.to_owned(),
            name: name.to_owned(),
            replicas: found.data["spec"]["replicas"].as_i64().unwrap_or(1),
        };
        if let Some(owner) = found.owner_references().first() {
            let (kind, name) = (owner.kind.to_lowercase(), &owner.name);
            anyhow::bail!(
                "{workload} belongs to {kind}/{name}, whose operator would undo the move. Release it, which keeps the pods running: \
                 kubectl delete {kind} {name} --cascade=orphan"
            );
        }
        if must_stop {
            scale(cluster, &workload, 0, true).await?;
        }
        workloads.push(workload);
    }
    Ok(workloads)
}

/// Returns whether the workload exists.
pub(super) async fn scale(
    cluster: &Cluster,
    workload: &Workload,
    replicas: i64,
    dry_run: bool,
) -> anyhow::Result<bool> {
    let mut patch = json!({ "spec": { "replicas": replicas } });
    if workload.kind == "StatefulSet" {
        patch["spec"]["persistentVolumeClaimRetentionPolicy"] = json!({ "whenScaled": "Retain" });
    }
    let parameters = PatchParams {
        dry_run,
        ..PatchParams::apply(MANAGER)
    };
    let api = api(cluster, &workload.kind);
    match api
        .patch(&workload.name, &parameters, &Patch::Merge(patch))
        .await
    {
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(false),
        scaled => scaled
            .map(|_| true)
            .with_context(|| format!("scaling {workload}")),
    }
}
