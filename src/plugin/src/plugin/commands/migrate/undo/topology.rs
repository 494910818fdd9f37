//! The commands that give the old deployment a master of its own again.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use anyhow::Context as _;

use crate::plugin::{
    commands::migrate::{
        record::Record,
        source::{self, MIN_REPLICAS},
        switchover::script::{Server, Step, announcement},
    },
    source::survey::member::{Member, Role},
};

/// The replication settings with which each old server has started, by pod.
pub(super) type Settings = BTreeMap<String, BTreeMap<String, String>>;

/// The directives with which a server logs in to its master.
pub(super) const LOGIN: [&str; 3] = ["masterauth", "masteruser", "tls-replication"];
/// The directive with a replica's master, under the name that every version has.
pub(super) const MASTER: &str = "slaveof";

/// The old deployment as a return arranges it.
pub(super) struct Topology<'a> {
    pub(super) servers: Vec<Server>,
    /// The member to promote. `None` for a cluster, whose members keep their roles.
    pub(super) master: Option<&'a Member>,
    /// The name by which the members know their master, if that is not its pod's address.
    pub(super) master_name: Option<String>,
}

/// Chooses the master, and gives each member its commands. `epoch` must exceed every epoch that the Sentinels know.
pub(super) fn plan<'a>(
    members: &[&'a Member],
    record: &Record,
    settings: &Settings,
    epoch: i64,
) -> anyhow::Result<Topology<'a>> {
    if members.iter().any(|it| it.is_cluster()) {
        let servers = members.iter().map(|it| source::server(it, it.role));
        return Ok(Topology {
            servers: servers.collect::<anyhow::Result<_>>()?,
            master: None,
            master_name: None,
        });
    }
    let started = |member: &Member, name: &str| {
        let value = settings.get(&member.name()).and_then(|it| it.get(name));
        value.cloned()
    };
    let data = || members.iter().filter(|it| it.role != Role::Sentinel);
    let has_sentinels = data().count() < members.len();
    let master = data().min_by_key(|it| {
        let is_replica = !has_sentinels && started(it, MASTER).is_some_and(|it| !it.is_empty());
        let was_master = record.master.as_ref() == Some(&it.name());
        (!was_master, is_replica, it.name())
    });
    let master = master.context("no old server is running")?;
    let address = source::server(master, Role::Master)?.address;
    let name = if has_sentinels {
        announced(master, address)
    } else {
        let mut configured = data().filter_map(|it| started(it, MASTER));
        configured.find_map(|it| {
            it.split_once(' ')
                .map(|(host, port)| (host.to_owned(), port.to_owned()))
        })
    };
    let own = (address.ip().to_string(), address.port().to_string());
    let mut servers = Vec::new();
    for member in members {
        let role = match member.role {
            Role::Sentinel => Role::Sentinel,
            _ if member.name() == master.name() => Role::Master,
            Role::Master | Role::Replica => Role::Replica,
        };
        let mut server = source::server(member, role)?;
        add_login(&mut server, settings);
        if role == Role::Master {
            add_promotion(&mut server, member);
        } else {
            add_master(&mut server, member, Step::Follow, &own, epoch);
            if let Some(name) = &name {
                // A Sentinel ignores a host name that resolves to its master's present address.
                if role == Role::Sentinel && name.0.parse::<IpAddr>().is_err() {
                    let nowhere = (own.0.clone(), "1".to_owned());
                    add_master(&mut server, member, Step::Rename, &nowhere, epoch + 1);
                }
                add_master(&mut server, member, Step::Rename, name, epoch + 2);
            }
        }
        servers.push(server);
    }
    Ok(Topology {
        servers,
        master: Some(master),
        master_name: name.map(|(host, port)| format!("{host}:{port}")),
    })
}

/// The address that a server gives its master, and thereby the Sentinels.
fn announced(master: &Member, own: SocketAddr) -> Option<(String, String)> {
    let value = |name| {
        master
            .config
            .get(name)
            .filter(|it| !["", "0"].contains(&it.as_str()))
    };
    let host = value("replica-announce-ip").filter(|it| **it != own.ip().to_string())?;
    let port = value("replica-announce-port").cloned();
    Some((host.clone(), port.unwrap_or_else(|| own.port().to_string())))
}

/// Restores the credentials with which a server logged in to its master when it started.
fn add_login(server: &mut Server, settings: &Settings) {
    let step = match server.role {
        Role::Master => Step::Promote,
        Role::Replica => Step::Follow,
        Role::Sentinel => return,
    };
    for directive in LOGIN {
        if let Some(value) = settings.get(&server.pod).and_then(|it| it.get(directive)) {
            server.add(step, &["CONFIG", "SET", directive, value]);
        }
    }
}

/// Until its replicas have returned, a master that requires some would refuse writes.
fn add_promotion(server: &mut Server, master: &Member) {
    if let Some(required) = master.config.get(MIN_REPLICAS).filter(|it| *it != "0") {
        server.add(Step::Promote, &["CONFIG", "SET", MIN_REPLICAS, "0"]);
        server.add(Step::Settle, &["CONFIG", "SET", MIN_REPLICAS, required]);
    }
    server.add(Step::Promote, &["REPLICAOF", "NO", "ONE"]);
}

fn add_master(
    server: &mut Server,
    member: &Member,
    step: Step,
    (host, port): &(String, String),
    epoch: i64,
) {
    if member.role != Role::Sentinel {
        server.add(step, &["REPLICAOF", host, port]);
    } else if let Some(name) = &member.master_name {
        let commands = server.commands.entry(step).or_default();
        commands.extend(announcement(name, host, port, epoch));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plugin::source::survey::tests::member;

    fn commands(servers: &[Server], pod: &str, step: Step) -> Vec<String> {
        let server = servers.iter().find(|it| it.pod == pod).unwrap();
        let commands = server.commands.get(&step).into_iter().flatten();
        commands.map(|it| it.join(" ")).collect()
    }

    fn started(pods: &[(&str, &str)]) -> Settings {
        let of = |(pod, master): &(&str, &str)| {
            let config = [(MASTER, *master), ("masterauth", "own")];
            let config = config.map(|(name, it)| (name.to_owned(), it.to_owned()));
            ((*pod).to_owned(), config.into())
        };
        pods.iter().map(of).collect()
    }

    #[test]
    fn the_server_that_started_as_master_is_promoted_and_the_others_get_their_settings_back() {
        let (replica, mut master) = (
            member("a-0", Role::Replica, ""),
            member("b-0", Role::Replica, ""),
        );
        master
            .config
            .insert(MIN_REPLICAS.to_owned(), "1".to_owned());
        let settings = started(&[("a-0", "b-0.b 6379"), ("b-0", "")]);
        let Topology {
            servers,
            master_name,
            ..
        } = plan(&[&replica, &master], &Record::default(), &settings, 1).unwrap();
        assert_eq!(master_name.as_deref(), Some("b-0.b:6379"));
        let own = "CONFIG SET masterauth own";
        assert_eq!(
            commands(&servers, "b-0", Step::Promote),
            [
                own,
                "CONFIG SET min-replicas-to-write 0",
                "REPLICAOF NO ONE"
            ]
        );
        assert_eq!(
            commands(&servers, "b-0", Step::Settle),
            ["CONFIG SET min-replicas-to-write 1"]
        );
        assert_eq!(
            commands(&servers, "a-0", Step::Follow),
            [own, "REPLICAOF 10.0.0.1 6379"]
        );
        assert_eq!(
            commands(&servers, "a-0", Step::Rename),
            ["REPLICAOF b-0.b 6379"]
        );
    }

    #[test]
    fn sentinels_get_the_pods_address_first_and_its_announced_one_later() {
        let sentinel = member("watch-0", Role::Sentinel, "");
        let (other, mut master) = (
            member("a-0", Role::Replica, ""),
            member("a-1", Role::Replica, ""),
        );
        master
            .config
            .insert("replica-announce-ip".to_owned(), "10.9.0.1".to_owned());
        let record = Record {
            master: Some("a-1".to_owned()),
            ..Record::default()
        };
        let Topology { servers, .. } =
            plan(&[&other, &master, &sentinel], &record, &started(&[]), 7).unwrap();
        assert_eq!(
            commands(&servers, "a-1", Step::Promote),
            ["REPLICAOF NO ONE"]
        );
        assert!(commands(&servers, "watch-0", Step::Follow)[0].ends_with(",tea,10.0.0.1,6379,7"));
        assert!(commands(&servers, "watch-0", Step::Rename)[0].ends_with(",tea,10.9.0.1,6379,9"));
    }
}
