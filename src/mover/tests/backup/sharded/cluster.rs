//! Two shards in Cluster mode with one store, and servers that restore behind a placeholder.

use std::fs;

use pipeline_mover_api::restore::{self, Target};
use pipeline_mover_api::shard::{self, Shard};
use pipeline_mover_api::{Failure, Group, Owner, Store, backup};
use tempfile::TempDir;

use crate::bed::mover::{Archiver, Job, LOOPBACK, REPORT, Running, archive_config};
use crate::bed::process::{free_port, until};
use crate::bed::{server::Server, service};

/// The keys `{b}…` and `{c}…` are in the first shard, and `{a}…` in the second.
pub(super) const MAP: [&str; 2] = ["0-8191", "8192-16383"];
/// The map after [`Cluster::migrate`].
pub(super) const NEW_MAP: [&str; 2] = ["0-3299,3301-8191", "3300,8192-16383"];
const SLOT_OF_B: u16 = 3300;
const DIRECTIVES: &str =
    "cluster-enabled yes; cluster-replica-no-failover yes; cluster-require-full-coverage no";

pub(super) type Restorer = Running<restore::Status>;

fn id(number: usize) -> String {
    format!("{number:040}")
}

/// A server's ports, and the rest of its line in `nodes.conf` after the role.
struct Node {
    port: u16,
    bus: u16,
    role: &'static str,
    rest: String,
}

impl Node {
    fn master(epoch: usize, slots: &str) -> Self {
        Self::new(
            "master",
            format!("- 0 0 {epoch} connected {}", slots.replace(',', " ")),
        )
    }

    fn replica(master: usize) -> Self {
        Self::new("slave", format!("{} 0 0 0 connected", id(master)))
    }

    fn new(role: &'static str, rest: String) -> Self {
        let (port, bus) = (free_port(), free_port());
        Self {
            port,
            bus,
            role,
            rest,
        }
    }
}

fn start(nodes: &[Node], own: usize, files: &[(&str, &[u8])]) -> Server {
    let line = |(number, node): (usize, &Node)| {
        let Node {
            port,
            bus,
            role,
            rest,
        } = node;
        let myself = if number == own { "myself," } else { "" };
        format!(
            "{} 127.0.0.1:{port}@{bus} {myself}{role} {rest}\n",
            id(number)
        )
    };
    let file = nodes
        .iter()
        .enumerate()
        .map(line)
        .collect::<Vec<_>>()
        .concat();
    let directives = format!("{DIRECTIVES}; cluster-port {}", nodes[own].bus);
    let server = Server::start_at(
        nodes[own].port,
        &directives,
        &[&[("nodes.conf", file.as_bytes())], files].concat(),
    );
    // Valkey migrates slots with the replication user.
    server.run("ACL SETUSER replica +cluster +@write +select ~*");
    server
}

pub(super) struct Cluster {
    pub(super) masters: [Server; 2],
    pub(super) replicas: [Server; 2],
    pub(super) store: Store,
    pub(super) group: Group,
    _folder: TempDir,
}

impl Cluster {
    pub(super) fn new() -> Self {
        Self::with_files([&[], &[]])
    }

    /// Both servers of each shard start with that shard's `files`.
    pub(super) fn with_files(files: [&[(&str, &[u8])]; 2]) -> Self {
        let folder = TempDir::new().unwrap();
        fs::write(folder.path().join("password"), "secret").unwrap();
        let nodes = [
            Node::master(1, MAP[0]),
            Node::master(2, MAP[1]),
            Node::replica(0),
            Node::replica(1),
        ];
        let cluster = Self {
            masters: [0, 1].map(|own| start(&nodes, own, files[own % 2])),
            replicas: [2, 3].map(|own| start(&nodes, own, files[own % 2])),
            store: Store {
                url: format!("file://{}/shop", folder.path().display()),
                ..Store::default()
            },
            group: Group {
                password_file: Some(folder.path().join("password")),
                tls_folder: None,
            },
            _folder: folder,
        };
        for (master, replica) in cluster.masters.iter().zip(&cluster.replicas) {
            until("the shard serves", || {
                master
                    .query::<String>("CLUSTER INFO")
                    .unwrap()
                    .contains("cluster_state:ok")
            });
            replica.catch_up(master);
        }
        cluster
    }

    pub(super) fn folder(&self, index: u16) -> Store {
        Store {
            url: format!("{}/{}", self.store.url, shard::folder(index)),
            ..Store::default()
        }
    }

    fn config(&self, index: u16) -> backup::Config {
        backup::Config {
            store: self.folder(index),
            owner: owner(index, "1"),
            group: self.group.clone(),
            replicas: service::at(self.replicas[usize::from(index)].port),
            master: Some(service::at(self.masters[usize::from(index)].port)),
            keep_days: 7,
            report_file: Some(REPORT.into()),
            inherits: false,
            kept_data: None,
            shard_index: None,
            release: Vec::new(),
        }
    }

    pub(super) fn start_backup(&self, index: u16) -> Job {
        Job::start(&self.config(index), "")
    }

    /// Takes a backup after which all others have expired, and returns the IDs of the held ones.
    pub(super) fn expire_backups(&self, index: u16, release: &[String]) -> Vec<String> {
        let mut config = self.config(index);
        (config.keep_days, config.shard_index) = (0, Some(index));
        config.release = release.to_vec();
        let completed = Job::start(&config, "").finish();
        let held = completed.unwrap().held.unwrap();
        held.into_iter().map(|it| it.id).collect()
    }

    pub(super) fn start_archiver(&self, index: u16) -> Archiver {
        Archiver::start("archive", &archive_config(self.config(index), 50))
    }

    /// Takes the backup that the archiver requests, and waits until the archive continues it.
    pub(super) fn back_up_for(&self, index: u16, archiver: &Archiver, ranges: usize) {
        let master = &self.masters[usize::from(index)];
        archiver.wait("a backup is requested", |status| {
            status.needs_backup_since?;
            status
                .stored
                .filter(|stored| stored.offset >= master.position().unwrap().offset)
        });
        self.start_backup(index).finish().unwrap();
        archiver.wait("the backup is noticed", |status| {
            (status.ranges.len() == ranges).then_some(())
        });
    }

    /// Begins to move the keys `{b}…` to the second shard. Returns whether the servers do that in the background.
    pub(super) fn migrate(&self) -> bool {
        let ([source, target], slot) = (&self.masters, SLOT_OF_B);
        let valkey = format!(
            "CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {}",
            id(1)
        );
        let redis = format!("CLUSTER MIGRATION IMPORT {slot} {slot}");
        if source.query::<()>(&valkey).is_ok() || target.query::<()>(&redis).is_ok() {
            return true;
        }
        // Older servers have no atomic migration.
        let keys: Vec<String> = source.query("KEYS {b}*").unwrap();
        let values: Vec<String> = source.query(&format!("MGET {}", keys.join(" "))).unwrap();
        source.run(&format!("DEL {}", keys.join(" ")));
        target.run(&format!("CLUSTER SETSLOT {slot} NODE {}", id(1)));
        until("the source has lost the slot", || self.has_migrated());
        for (key, value) in keys.iter().zip(values) {
            target.run(&format!("SET {key} {value}"));
        }
        false
    }

    pub(super) fn has_migrated(&self) -> bool {
        let nodes: String = self.masters[0].query("CLUSTER NODES").unwrap();
        nodes.contains(&NEW_MAP[0].replace(',', " "))
    }

    pub(super) fn digests(&self) -> [String; 2] {
        self.masters.each_ref().map(digest)
    }

    pub(super) fn start_restore(
        &self,
        target: &Target,
        index: u16,
        slots: Option<&str>,
    ) -> Restorer {
        start_restore(&self.store, &self.group, target, Some((index, slots)), None)
    }

    /// Restores both shards as the operator does, and returns their digests.
    pub(super) fn restore(&self, target: &Target, map: [&str; 2]) -> [String; 2] {
        assert_eq!(slot_map(&self.start_restore(target, 0, None)).unwrap(), map);
        [0, 1].map(|index| {
            let slots = map[usize::from(index)];
            digest(&fill(
                &self.start_restore(target, index, Some(slots)),
                slots,
            ))
        })
    }
}

pub(super) fn owner(index: u16, uid: &str) -> Owner {
    Owner {
        namespace: "default".into(),
        name: format!("shop-s{index}"),
        uid: uid.into(),
    }
}

pub(super) fn digest(server: &Server) -> String {
    server.query("DEBUG DIGEST").unwrap()
}

pub(super) fn start_restore(
    store: &Store,
    group: &Group,
    target: &Target,
    shard: Option<(u16, Option<&str>)>,
    heir: Option<Owner>,
) -> Restorer {
    let config = restore::Config {
        store: store.clone(),
        target: target.clone(),
        group: group.clone(),
        listen: LOOPBACK,
        heir,
        shard: shard.map(|(index, slots)| Shard {
            index,
            slots: slots.map(str::to_owned),
            ..Shard::default()
        }),
    };
    Restorer::start("restore", &config)
}

/// The slot map that the mover reports, which is empty if it serves data.
pub(super) fn slot_map(restorer: &Restorer) -> Result<Vec<String>, Failure> {
    restorer.wait("the store is read", |status| {
        let is_found = status.serving || !status.coverage.slot_map.is_empty();
        let found = is_found.then_some(Ok(status.coverage.slot_map));
        status.failure.map(Err).or(found)
    })
}

/// Starts a server behind a placeholder at the mover's address, and promotes it once it has the data.
pub(super) fn fill(restorer: &Restorer, slots: &str) -> Server {
    slot_map(restorer).unwrap();
    let placeholder = Node {
        port: restorer.logged_port("port"),
        role: "master,fail",
        ..Node::master(0, slots)
    };
    let server = start(&[placeholder, Node::replica(0)], 1, &[]);
    restorer.wait("the server has all the data", |status| {
        assert_eq!(status.failure, None);
        status.end.filter(|end| server.has(end))
    });
    assert_eq!(server.info("unexpected_error_replies"), "0");
    server.run(&format!(
        "CLUSTER FAILOVER TAKEOVER; CLUSTER FORGET {}",
        id(0)
    ));
    let nodes: String = server.query("CLUSTER NODES").unwrap();
    assert!(
        nodes
            .trim_end()
            .ends_with(&format!("connected {}", slots.replace(',', " "))),
        "{nodes}"
    );
    server
}
