//! For `migrate --undo`, starts the old deployment, and waits until it can take the clients.
//!
//! Each old server becomes a replica of the group's master, whether its pod starts as master or asks the Sentinels' Service, which
//! names the group's master. The old Sentinels monitor the group's master meanwhile, or they would fail over from a master that has
//! become a replica.
//!
//! With shards, whose keys the switchover's Job copies later, or with `--discard-writes`, the old servers do not replicate from the
//! group. They only load their own data, and those of a cluster get the new addresses of their peers.

use std::{net::SocketAddr, time::Duration};

use anyhow::{Context as _, ensure};
use duke_resp::cluster_nodes::Node;
use k8s_openapi::api::core::v1::{Pod, Secret};
use serde_json::json;
use tokio::time::sleep;

use super::topology::{LOGIN, MASTER, Settings};
use crate::{
    api::{REDIS_PORT, REDIS_TLS_PORT},
    kubernetes::decode::Decode as _,
    plugin::{
        cluster::{Cluster, edit, group::Group},
        commands::migrate::{
            access, inventory,
            record::Record,
            servers,
            source::Source,
            switchover::{
                self,
                script::{self, Transfer},
            },
            workloads,
        },
        output::{
            error::describe,
            progress::{POLL, Progress, START_MAX},
        },
        source::{
            choices::Hints,
            survey::{
                member::{Member, Role},
                tunnel::Connection,
            },
        },
    },
    render::user::Identity,
};

const KEY: &str = "settings.json";
const SYNC_MAX: Duration = Duration::from_hours(2);
/// Replicas that may not copy the group can stay unready, and keep a StatefulSet from starting the others.
const UNREADY_MAX: Duration = Duration::from_mins(1);

/// Adds the settings of servers that are seen for the first time. A Secret keeps them for a repeated command.
async fn remember(cluster: &Cluster, group: &Group, old: &Source) -> anyhow::Result<Settings> {
    let (api, name) = (cluster.api::<Secret>(), format!("return-{}", group.name()));
    let context = || format!("keeping the old servers' settings in the Secret {name}");
    let stored = api.get_opt(&name).await.with_context(context)?;
    let mut settings = Settings::new();
    if let Some(text) = stored.as_ref().and_then(|it| it.data.as_ref()?.get(KEY)) {
        settings = serde_json::from_slice(&text.0).ok().with_context(context)?;
    }
    let known = settings.len();
    for member in old.members().filter(|it| it.role != Role::Sentinel) {
        let mut config = member.config.clone();
        ensure!(!config.is_empty(), "pod/{} is starting", member.name());
        config.retain(|name, _| LOGIN.contains(&name.as_str()) || name == MASTER);
        settings.entry(member.name()).or_insert(config);
    }
    if settings.len() > known {
        let secret = Secret::decode_value(&json!({
            "metadata": { "name": name, "ownerReferences": [inventory::owner(group)] },
            "stringData": { KEY: json!(settings).to_string() },
        }))?;
        let written = match stored {
            Some(_) => api.replace(&name, &edit::post_parameters(), &secret).await,
            None => api.create(&edit::post_parameters(), &secret).await,
        };
        written.with_context(context)?;
    }
    Ok(settings)
}

/// Returns the old deployment once it can take the clients.
pub(super) async fn run(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
    transfer: Transfer,
    hints: &Hints,
    settings: &mut Settings,
) -> anyhow::Result<Source> {
    for workload in &record.workloads {
        switchover::apply(cluster, &workloads::scale(workload, workload.replicas)).await?;
    }
    let mut progress = Progress::new();
    loop {
        // First, so that every ready pod is among the members.
        let unready = workloads::unready(cluster, &record.workloads).await?;
        let step = async {
            let mut old = Box::pin(Source::connect(cluster, record, hints)).await?;
            // A replica drops its own data before it finds that it cannot load the copy.
            let mut present = record.clone();
            present.version = old.members().next().map(Record::version_of);
            let obstacle = present.obstacle_to_return(group);
            if let Some(why) = obstacle.filter(|_| transfer != Transfer::None) {
                let why = format!(
                    "{why}; to return without the writes since the move, pass --discard-writes"
                );
                return Ok((old, Some((why, Duration::ZERO))));
            }
            *settings = remember(cluster, group, &old).await?;
            old.reopen(record).await?;
            let state = match transfer {
                Transfer::Replication => Box::pin(follow(cluster, group, &mut old)).await?,
                Transfer::Keys | Transfer::None => loaded(&mut old).await?,
            };
            anyhow::Ok((old, state))
        };
        let waits = transfer != Transfer::None || progress.elapsed() < UNREADY_MAX;
        let (message, limit) = match (Box::pin(step).await, unready.filter(|_| waits)) {
            (Ok((_, Some(state))), _) => state,
            (Ok((old, None)), None) => return fits(&old, transfer).map(|()| old),
            (Ok(_), Some(it)) => (format!("waiting for {it} to be ready"), START_MAX),
            (Err(error), _) => (describe(error), START_MAX),
        };
        progress.show(format!("  {message}"));
        ensure!(
            progress.unchanged() < limit && progress.elapsed() < SYNC_MAX,
            "the old deployment cannot take the clients: {message}"
        );
        sleep(POLL).await;
    }
}

/// What the old servers are doing, and for how long that is tolerated. `None` once they are done.
type State = Option<(String, Duration)>;

fn starting() -> (String, Duration) {
    ("waiting for the old servers to start".to_owned(), START_MAX)
}

async fn loaded(old: &mut Source) -> anyhow::Result<State> {
    let mut is_loaded = old.members().any(|it| it.role != Role::Sentinel);
    let address = |it: &Member| Ok((script::ip(&it.pod)?.to_string(), it.port.0.to_string()));
    let all: Vec<_> = old.members().map(address).collect::<anyhow::Result<_>>()?;
    for (member, connection) in &mut old.0 {
        is_loaded &= !member.info.flag("loading");
        if member.is_cluster() {
            is_loaded &= rejoin(connection, &all).await?;
        }
    }
    Ok((!is_loaded).then(starting))
}

/// Gives a server of a cluster the new addresses of its peers. Returns whether it had them all, and serves.
async fn rejoin(connection: &mut Connection, all: &[(String, String)]) -> anyhow::Result<bool> {
    let nodes: String = connection.require(&["CLUSTER", "NODES"]).await?;
    let nodes: Vec<Node<'_>> = nodes.lines().filter_map(Node::parse).collect();
    let is_known = |ip: &str| {
        nodes
            .iter()
            .any(|it| it.ip == ip && it.is_connected && !it.has("handshake"))
    };
    let unknown: Vec<_> = all.iter().filter(|it| !is_known(&it.0)).collect();
    for (ip, port) in &unknown {
        connection
            .require::<()>(&["CLUSTER", "MEET", ip, port])
            .await?;
    }
    let state: String = connection.require(&["CLUSTER", "INFO"]).await?;
    Ok(unknown.is_empty() && state.contains("cluster_state:ok"))
}

/// A replica ignores `maxmemory`, but would evict keys or refuse writes as master.
fn fits(old: &Source, transfer: Transfer) -> anyhow::Result<()> {
    for member in old.members().filter(|_| transfer == Transfer::Replication) {
        let (data, limit) = (member.dataset(), member.info.number("maxmemory"));
        let is_cache = member.info.text("maxmemory_policy").starts_with("allkeys-");
        ensure!(
            limit == 0 || data <= limit || is_cache,
            "the data has grown to {} MiB, beyond the maxmemory of pod/{}; raise that",
            data >> 20,
            member.name()
        );
    }
    Ok(())
}

async fn follow(cluster: &Cluster, group: &Group, old: &mut Source) -> anyhow::Result<State> {
    let own = servers::running(cluster, group).await?;
    let master = own.iter().find(|it| servers::is_master(it));
    let master = master.with_context(|| format!("{group} has no master"))?;
    let (owner, pods) = (inventory::owner(group), [old.pods(), own.clone()].concat());
    Box::pin(access::admit(cluster, group, &owner, &pods)).await?;
    let password = servers::password(cluster, master, Identity::Replica).await?;
    let has_tls = group.view().spec.tls.is_some();
    let mut state = old
        .members()
        .all(|it| it.role == Role::Sentinel)
        .then(starting);
    for (member, connection) in &mut old.0 {
        let uses_tls = has_tls && member.ports().values().any(|it| *it);
        let port = if uses_tls { REDIS_TLS_PORT } else { REDIS_PORT };
        let address = SocketAddr::new(script::ip(master)?, port);
        if member.role == Role::Sentinel {
            monitor(member, connection, address).await?;
        } else {
            let own = replicate(member, connection, master, (address, uses_tls), &password).await?;
            state = state.or(own);
        }
    }
    Ok(state)
}

async fn monitor(
    sentinel: &Member,
    connection: &mut Connection,
    master: SocketAddr,
) -> anyhow::Result<()> {
    let Some(name) = &sentinel.master_name else {
        return Ok(());
    };
    let (host, port) = (master.ip().to_string(), master.port().to_string());
    let words = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name];
    let present: (String, String) = connection.require(&words).await?;
    if present != (host.clone(), port.clone()) {
        for words in script::announcement(name, &host, &port, script::epoch()) {
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            connection.require::<redis::Value>(&words).await?;
        }
    }
    Ok(())
}

async fn replicate(
    member: &Member,
    connection: &mut Connection,
    master: &Pod,
    (address, uses_tls): (SocketAddr, bool),
    password: &str,
) -> anyhow::Result<State> {
    let (info, pod) = (&member.info, member.name());
    let values = [
        password,
        Identity::Replica.key(),
        if uses_tls { "yes" } else { "no" },
    ];
    for (name, value) in LOGIN.into_iter().zip(values) {
        if member.config.get(name).is_some_and(|it| it != value) {
            connection
                .require::<()>(&["CONFIG", "SET", name, value])
                .await?;
        }
    }
    let (host, port) = (address.ip().to_string(), address.port().to_string());
    let follows = info.text("master_host") == host && info.text("master_port") == port;
    if !follows {
        connection
            .require::<()>(&["REPLICAOF", &host, &port])
            .await?;
    }
    let name = master.metadata.name.as_deref().unwrap_or_default();
    Ok(if follows && info.text("master_link_status") == "up" {
        None
    } else if info.flag("master_sync_in_progress") || info.flag("loading") {
        Some((format!("pod/{pod} is copying the data"), SYNC_MAX))
    } else {
        Some((
            format!("waiting for pod/{pod} to replicate from pod/{name}"),
            START_MAX,
        ))
    })
}
