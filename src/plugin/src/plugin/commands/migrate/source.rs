//! Connects to the running servers and Sentinels of the old deployment, and builds the commands with which the switchover's Job pauses
//! their writes and disconnects their clients. For `migrate --undo`, it lets those servers accept clients and writes again.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use pipeline_mover_api::link::FENCE_REPLICAS;

use super::{
    record::Record,
    switchover::script::{Server, Step},
};
use crate::{
    api::{REDIS_PORT, REDIS_TLS_PORT, access::CLIENT_USER, image},
    plugin::{
        cluster::Cluster,
        source::{
            choices::Hints,
            survey::{
                self, Survey, credentials,
                member::{Member, Role},
                tunnel::{Connection, Tls},
            },
        },
    },
};

pub(super) const MIN_REPLICAS: &str = "min-replicas-to-write";
const MAX_LAG: &str = "min-replicas-max-lag";
/// The address that a server of a cluster gives its clients.
const ANNOUNCED: [&str; 4] = [
    "cluster-announce-hostname",
    "cluster-announce-port",
    "cluster-announce-tls-port",
    "cluster-preferred-endpoint-type",
];

pub(super) struct Source(pub(super) Vec<(Member, Connection)>);

/// The present values of the directives that a move changes, by pod.
pub(super) fn directives(survey: &Survey) -> BTreeMap<String, BTreeMap<String, String>> {
    let of = |member: &Member| {
        let mut directives = member.config.clone();
        directives.retain(|name, _| {
            let name = name.as_str();
            ["bind", MAX_LAG, MIN_REPLICAS].contains(&name)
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

/// Whether a server has `CLIENT PAUSE WRITE`.
pub(super) fn can_pause(member: &Member) -> bool {
    image::series(member.version()) >= Some((6, 2))
}

/// How the Job reaches a member.
pub(super) fn server(member: &Member, role: Role) -> anyhow::Result<Server> {
    let mut server = Server::new(&member.pod, member.port.0, role)?;
    let certificates = credentials::certificates(&member.texts).filter(|_| member.port.1);
    server.tls = certificates.as_ref().map(Tls::from);
    server.run_id = Some(member.info.text("run_id").to_owned());
    if let Some(login) = &member.login {
        let user = Some(&login.user).filter(|it| *it != CLIENT_USER);
        server.login.push("AUTH".to_owned());
        let words = user.into_iter().chain([&login.password.value]);
        server.login.extend(words.cloned());
    }
    Ok(server)
}

/// A member with the commands that take its clients away.
pub(super) fn departing(member: &Member, record: &Record) -> anyhow::Result<Server> {
    let mut server = server(member, member.role)?;
    if member.role == Role::Sentinel {
        // Its pre-stop hook can take half a minute, in which it would name the old master.
        server.add(Step::Shutdown, &["SHUTDOWN"]);
        // A TLS client would need the name and the port that the Dukes give it.
        server.announces = member.master_name.clone().filter(|_| !member.port.1);
        return Ok(server);
    }
    if can_pause(member) {
        server.add_pause();
        server.add(Step::Resume, &["CLIENT", "UNPAUSE"]);
    } else {
        server.drifts = true;
        let before = record.directives.get(&member.name());
        for (name, value) in [(MAX_LAG, 10), (MIN_REPLICAS, FENCE_REPLICAS)] {
            for step in [Step::Pause, Step::Hold] {
                server.add(step, &["CONFIG", "SET", name, &value.to_string()]);
            }
            if let Some(value) = before.and_then(|it| it.get(name)) {
                server.add(Step::Resume, &["CONFIG", "SET", name, value]);
            }
        }
    }
    if member.is_cluster() {
        add_redirect(
            &mut server,
            record,
            &member.pod.namespace().unwrap_or_default(),
        );
    }
    server.add_close();
    Ok(server)
}

/// Has a server of a cluster announce the Service as its address.
///
/// Some clients forget their seed address, and ask only the servers that they know for the slot map.
pub(super) fn add_redirect(server: &mut Server, record: &Record, namespace: &str) {
    let Some((seed, service)) = record.entries.iter().zip(&record.services).next() else {
        return;
    };
    // The directive takes an IPv4 address for a hostname.
    let ip = service["spec"]["clusterIP"].as_str();
    let ip = ip.filter(|it| it.contains('.'));
    let name = format!("{}.{namespace}.svc", seed.name);
    let ports = [
        seed.port.unwrap_or(REDIS_PORT),
        seed.tls_port.unwrap_or(REDIS_TLS_PORT),
    ];
    let [port, tls_port] = ports.map(|it| it.to_string());
    let values = [ip.unwrap_or(&name), &port, &tls_port, "hostname"];
    let mut words = vec!["CONFIG", "SET"];
    words.extend(
        ANNOUNCED
            .into_iter()
            .zip(values)
            .flat_map(<[&str; 2]>::from),
    );
    server.add(Step::Redirect, &words);
    server.add(Step::Redirect, &["CLIENT", "KILL", "TYPE", "normal"]);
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

    pub(super) fn members(&self) -> impl Iterator<Item = &Member> {
        self.0.iter().map(|it| &it.0)
    }

    pub(super) fn pods(&self) -> Vec<Pod> {
        self.members().map(|it| it.pod.clone()).collect()
    }

    fn masters(&self) -> impl Iterator<Item = &Member> {
        self.members().filter(|it| it.role == Role::Master)
    }

    /// Whether every master was running and refused writes when it was asked.
    pub(super) fn is_fenced(&self) -> bool {
        let is_fenced = |it: &Member| {
            it.config.get(MIN_REPLICAS).and_then(|it| it.parse().ok()) >= Some(FENCE_REPLICAS)
        };
        self.has_all_masters() && self.masters().all(is_fenced)
    }

    /// Whether a standby that has fallen behind holds nothing that the source may have lost.
    pub(super) fn has_data(&self) -> bool {
        self.has_all_masters() && self.masters().any(|it| it.info.keys() > 0)
    }

    pub(super) fn has_all_masters(&self) -> bool {
        let first = self.masters().next();
        first.is_some_and(|it| self.masters().count() == it.cluster_masters.max(1))
    }

    /// Lifts the fence of a server that has kept running, and lets it listen again.
    pub(super) async fn reopen(&mut self, record: &Record) -> anyhow::Result<()> {
        for (member, connection) in &mut self.0 {
            if member.role == Role::Sentinel {
                continue;
            }
            connection.run(&["CLIENT", "UNPAUSE"]).await?;
            for (name, value) in record.directives.get(&member.name()).into_iter().flatten() {
                if member.config.get(name) != Some(value) {
                    let words = ["CONFIG", "SET", name, value];
                    connection.require::<()>(&words).await?;
                }
            }
        }
        Ok(())
    }
}
