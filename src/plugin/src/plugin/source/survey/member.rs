//! Logs in to one server or Sentinel, and asks what it is and which others it knows.

use std::{collections::BTreeMap, net::IpAddr};

use anyhow::{bail, ensure};
use duke_resp::cluster_nodes::Node;
use k8s_openapi::api::core::v1::{Container, Pod, Volume};
use kube::ResourceExt as _;
use redis::Value;

use super::{
    credentials::{self, Password},
    material::{self, Place, Text},
    session::{Session, has_ip},
    tunnel::{Connection, Refusal},
};
use crate::{
    api::{DUKE_PORT, access::CLIENT_USER},
    plugin::{cluster::Cluster, source::choices::Hints},
    redis_client::info::Info,
};

/// The most logins that are tried at one server.
const LOGINS_MAX: usize = 300;
/// The commands that a move needs, in forms that change nothing.
const NEEDED: [&[&str]; 8] = [
    &["INFO", "server"],
    &["PSYNC"],
    &["REPLCONF", "capa", "eof"],
    &["CONFIG", "GET", "port"],
    &["CONFIG", "SET", "no-such-directive", "0"],
    &["CLIENT", "KILL", "ID", "0"],
    &["CLIENT", "PAUSE", "no-number"],
    &["ACL", "LIST"],
];

type Fields = BTreeMap<String, String>;

#[derive(Clone, Copy, Debug, serde::Deserialize, Eq, PartialEq, serde::Serialize)]
pub(crate) enum Role {
    Master,
    /// Also a server of a cluster that has no slots.
    Replica,
    Sentinel,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Login {
    pub(crate) user: String,
    pub(crate) password: Password,
}

/// A server or Sentinel.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub(crate) pod: Pod,
    pub(crate) texts: Vec<Text>,
    /// The port that replied, and whether it did by TLS.
    pub(crate) port: (u16, bool),
    /// `None` if the user `default` needs no password and suffices.
    pub(crate) login: Option<Login>,
    /// The commands of [`NEEDED`] that the login cannot run, each with the server's reply.
    pub(crate) refused: BTreeMap<&'static str, Refusal>,
    pub(crate) role: Role,
    pub(crate) info: Info,
    /// Empty if `CONFIG GET` is refused.
    pub(crate) config: Fields,
    /// A Sentinel's name for its master.
    pub(crate) master_name: Option<String>,
    /// Whether it gives its clients the DNS names of servers.
    pub(crate) announces_hostnames: bool,
    /// How many masters of its cluster have slots.
    pub(crate) cluster_masters: usize,
    /// The hosts and ports of the others that it knows. A server does not know its Sentinels' ports.
    pub(super) peers: Vec<(String, Option<u16>)>,
    /// Its connections. Empty if `CLIENT LIST` is refused.
    pub(super) sessions: Vec<Session>,
    /// Whether [`Self::port`] belongs to a proxy, so that the replies came from another pod or port.
    pub(super) is_relayed: bool,
}

impl Member {
    /// `None` if no server or Sentinel listens on the port.
    pub(super) async fn ask(
        cluster: &Cluster,
        pod: &Pod,
        port: u16,
        hints: &Hints,
    ) -> anyhow::Result<Option<(Self, Connection)>> {
        let name = pod.name_any();
        let plain = Connection::open(cluster, &name, port, None).await?;
        let texts = material::read(cluster, pod, &hints.secrets).await?;
        let is_tls = plain.is_none();
        let opened = match (plain, credentials::certificates(&texts)) {
            (None, Some(tls)) => Connection::open(cluster, &name, port, Some(&tls)).await?,
            (plain, _) => plain,
        };
        let Some(mut connection) = opened else {
            return Ok(None);
        };
        let (login, refused) = log_in(&mut connection, &name, &texts, hints).await?;
        let info: String = connection.require(&["INFO"]).await?;
        let config = connection.call(&["CONFIG", "GET", "*"]).await?;
        let clients = connection.call::<String>(&["CLIENT", "LIST"]).await?;
        let clients = clients.unwrap_or_default();
        let own_id = connection.call(&["CLIENT", "ID"]).await?.ok();
        let mut member = Self {
            pod: pod.clone(),
            texts,
            port: (port, is_tls),
            login,
            refused,
            role: Role::Replica,
            info: Info::parse(&info),
            config: config.unwrap_or_default(),
            master_name: None,
            announces_hostnames: false,
            cluster_masters: 0,
            peers: Vec::new(),
            sessions: clients.lines().filter_map(Session::parse).collect(),
            is_relayed: false,
        };
        if member.has_mode("sentinel") {
            member.ask_sentinel(&mut connection).await?;
        } else if member.is_cluster() {
            member.read_nodes(&connection.require::<String>(&["CLUSTER", "NODES"]).await?);
        } else {
            member.read_replication(&info, &clients);
        }
        member.locate(own_id);
        Ok(Some((member, connection)))
    }

    /// Finds out from the survey's own connection whether a proxy is in between, and if so adds the server to the peers.
    ///
    /// A forwarded port arrives on the loopback address.
    pub(super) fn locate(&mut self, own_id: Option<u64>) {
        let own = self.sessions.iter().find(|it| Some(it.id) == own_id);
        let local = own.and_then(|it| it.local);
        let is_here = match local {
            Some(local) => local.ip().is_loopback() || has_ip(&self.pod, local.ip()),
            None => own.is_none_or(|it| it.ip.is_loopback()),
        };
        let port = local.map(|it| it.port());
        let port = port.or_else(|| self.info.text("tcp_port").parse().ok());
        // A sidecar that terminates TLS counts as the server's TLS port.
        self.is_relayed = !is_here || (!self.port.1 && port.is_some_and(|it| it != self.port.0));
        if self.is_relayed {
            let elsewhere = local.filter(|_| !is_here).map(|it| it.ip().to_string());
            self.peers
                .push((elsewhere.unwrap_or_else(|| self.name()), port));
        }
    }

    async fn ask_sentinel(&mut self, connection: &mut Connection) -> anyhow::Result<()> {
        self.role = Role::Sentinel;
        let mut known: Vec<Fields> = connection.require(&["SENTINEL", "MASTERS"]).await?;
        ensure!(
            known.len() <= 1,
            "the Sentinel in pod/{} monitors several masters, so it cannot move with one; write spec.standby yourself",
            self.name()
        );
        self.master_name = known.first().and_then(|it| it.get("name").cloned());
        let host = known.first().and_then(|it| it.get("ip"));
        self.announces_hostnames = host.is_some_and(|it| it.parse::<IpAddr>().is_err());
        if let Some(name) = &self.master_name {
            for kind in ["SLAVES", "SENTINELS"] {
                let listed: Vec<Fields> = connection.require(&["SENTINEL", kind, name]).await?;
                known.extend(listed);
            }
        }
        // Another pod may have the address of one that is gone.
        known.retain(|it| it.get("flags").is_some_and(|it| !it.contains("down")));
        let peer = |it: &Fields| Some((it.get("ip")?.clone(), Some(it.get("port")?.parse().ok()?)));
        self.peers = known.iter().filter_map(peer).collect();
        Ok(())
    }

    pub(super) fn read_nodes(&mut self, nodes: &str) {
        let endpoint = self.config.get("cluster-preferred-endpoint-type");
        self.announces_hostnames = endpoint.is_some_and(|it| it == "hostname");
        for node in nodes.lines().filter_map(Node::parse) {
            let is_master = node.has("master") && !node.join_slots(",").is_empty();
            self.cluster_masters += usize::from(is_master);
            if node.has("myself") && is_master {
                self.role = Role::Master;
            } else if !["fail", "handshake", "noaddr"]
                .iter()
                .any(|it| node.has(it))
            {
                self.peers.push((node.ip.to_owned(), Some(node.port)));
            }
        }
    }

    /// `subscribers` is a `CLIENT LIST`, in which Sentinels name their connections.
    pub(super) fn read_replication(&mut self, info: &str, subscribers: &str) {
        if self.info.text("role") == "master" {
            self.role = Role::Master;
        } else {
            let port = self.info.text("master_port").parse().ok();
            self.peers
                .push((self.info.text("master_host").to_owned(), port));
        }
        let value = |line: &str, name: &str| {
            let mut pairs = line.split([',', ' ']);
            pairs.find_map(|it| Some(it.strip_prefix(name)?.to_owned()))
        };
        let replicas = info.lines().filter(|it| it.starts_with("slave"));
        let replicas = replicas.filter_map(|line| {
            let line = line.split_once(':')?.1;
            Some((
                value(line, "ip=")?,
                Some(value(line, "port=")?.parse().ok()?),
            ))
        });
        let sentinels = subscribers
            .lines()
            .filter(|it| it.contains(" name=sentinel-"));
        let sentinels = sentinels.filter_map(|line| {
            let address = value(line, "addr=")?;
            Some((
                address
                    .rsplit_once(':')?
                    .0
                    .trim_matches(['[', ']'])
                    .to_owned(),
                None,
            ))
        });
        self.peers.extend(replicas.chain(sentinels));
    }

    pub(crate) fn name(&self) -> String {
        self.pod.name_any()
    }

    pub(super) fn run_id(&self) -> &str {
        self.info.text("run_id")
    }

    fn has_mode(&self, mode: &str) -> bool {
        [self.info.text("redis_mode"), self.info.text("server_mode")].contains(&mode)
    }

    pub(crate) fn is_cluster(&self) -> bool {
        self.has_mode("cluster")
    }

    pub(crate) fn is_valkey(&self) -> bool {
        !self.info.text("valkey_version").is_empty()
    }

    pub(crate) fn version(&self) -> &str {
        let name = if self.is_valkey() {
            "valkey_version"
        } else {
            "redis_version"
        };
        self.info.text(name)
    }

    /// The bytes that its data takes, without the buffers of clients and replication.
    pub(crate) fn dataset(&self) -> u64 {
        let buffers = [
            "mem_clients_normal",
            "mem_clients_slaves",
            "mem_replication_backlog",
            "mem_aof_buffer",
        ];
        let buffers = buffers.iter().map(|it| self.info.number(it)).sum();
        self.info.number("used_memory").saturating_sub(buffers)
    }

    /// Every port that it listens on, and whether by TLS.
    pub(crate) fn ports(&self) -> BTreeMap<u16, bool> {
        let configured = [("port", false), ("tls-port", true)].into_iter();
        let configured = configured
            .filter_map(|(name, is_tls)| Some((self.config.get(name)?.parse().ok()?, is_tls)));
        configured
            .chain([self.port])
            .filter(|it| it.0 != 0)
            .collect()
    }

    /// The container that it runs in.
    pub(crate) fn container(&self) -> Option<&Container> {
        let has_port = |container: &&Container| {
            let mut ports = container.ports.iter().flatten();
            ports.any(|it| it.container_port == i32::from(self.port.0))
        };
        let is_server = |it: &&Container| {
            let image = it.image.as_deref().unwrap_or_default();
            let is_helper = image.contains("exporter") || it.name.contains("sentinel");
            !is_helper && (image.contains("redis") || image.contains("valkey"))
        };
        let all = &self.pod.spec.as_ref()?.containers;
        (all.iter().find(has_port))
            .or_else(|| all.iter().find(is_server))
            .or_else(|| all.first())
    }

    /// The volume that holds its data directory.
    pub(crate) fn data_volume(&self) -> Option<&Volume> {
        let folder = std::path::Path::new(self.config.get("dir").map_or("/data", String::as_str));
        let mounts = self.container()?.volume_mounts.iter().flatten();
        let mounts = mounts.filter(|it| folder.starts_with(&it.mount_path));
        let mount = mounts.max_by_key(|it| it.mount_path.len())?;
        let mut volumes = self.pod.spec.as_ref()?.volumes.iter().flatten();
        volumes.find(|it| it.name == mount.name)
    }
}

/// The port of the Sentinel in a pod.
pub(super) fn sentinel_port(pod: &Pod) -> u16 {
    let containers = pod.spec.iter().flat_map(|it| &it.containers);
    let mut ports = containers.flat_map(|it| it.ports.iter().flatten());
    let named = ports.find(|it| it.name.iter().any(|name| name.contains("sentinel")));
    named
        .and_then(|it| it.container_port.try_into().ok())
        .unwrap_or(DUKE_PORT)
}

/// Logs in as the first user that no ACL rule hinders, or else as the least hindered one.
async fn log_in(
    connection: &mut Connection,
    pod: &str,
    texts: &[Text],
    hints: &Hints,
) -> anyhow::Result<(Option<Login>, BTreeMap<&'static str, Refusal>)> {
    let passwords = credentials::passwords(texts);
    let users = credentials::users(texts, hints.user.as_deref());
    let logins = users.iter().flat_map(|user| {
        passwords.iter().map(|it| Login {
            user: user.clone(),
            password: it.clone(),
        })
    });
    let mut best: Option<(usize, Option<Login>, _)> = None;
    for login in std::iter::once(None)
        .chain(logins.map(Some))
        .take(LOGINS_MAX)
    {
        if !authenticate(connection, login.as_ref()).await? {
            continue;
        }
        let refused = refused_commands(connection, login.as_ref()).await?;
        let denied = refused
            .values()
            .filter(|it| it.starts_with("NOPERM"))
            .count();
        if denied == 0 {
            return Ok((login, refused));
        }
        // No command returns to the state without a login.
        if best
            .as_ref()
            .is_none_or(|(least, login, _)| denied < *least || login.is_none())
        {
            best = Some((denied, login, refused));
        }
    }
    let Some((_, login, refused)) = best else {
        let mut places: Vec<&Place> = passwords.iter().map(|it| &it.place).collect();
        places.sort();
        places.dedup();
        let places: Vec<String> = places.iter().map(ToString::to_string).collect();
        let problem = if places.is_empty() {
            "needs a password, and its spec refers to none".to_owned()
        } else {
            format!("accepts no password from {}", places.join(" or "))
        };
        bail!(
            "pod/{pod} {problem}; name a Secret that has the right one with --secret, and its user with --user unless that is default"
        );
    };
    authenticate(connection, login.as_ref()).await?;
    Ok((login, refused))
}

pub(super) async fn authenticate(
    connection: &mut Connection,
    login: Option<&Login>,
) -> anyhow::Result<bool> {
    let Some(Login { user, password }) = login else {
        let reply = connection.call::<Value>(&["PING"]).await?;
        return Ok(!reply.is_err_and(|it| it.starts_with("NOAUTH")));
    };
    // Only this form exists before Redis 6, and only it fails for a user without a password.
    if user == CLIENT_USER {
        return connection.run(&["AUTH", &password.value]).await;
    }
    connection.run(&["AUTH", user, &password.value]).await
}

async fn refused_commands(
    connection: &mut Connection,
    login: Option<&Login>,
) -> anyhow::Result<BTreeMap<&'static str, Refusal>> {
    let mut refused = BTreeMap::new();
    for words in NEEDED {
        if let Err(reply) = connection.call::<Value>(words).await?
            && (reply.starts_with("NOPERM") || reply.contains("unknown command"))
        {
            let reply = reply.split(", with args").next().unwrap_or_default();
            refused.insert(words[0], reply.to_owned());
        }
    }
    // A server checks the number of arguments before the permission, and a complete PSYNC would start a sync.
    let user = login.map_or(CLIENT_USER, |it| &it.user);
    let dry_run = ["ACL", "DRYRUN", user, "PSYNC", "?", "-1"];
    if let Ok(verdict) = connection.call::<String>(&dry_run).await?
        && verdict != "OK"
    {
        refused.insert("PSYNC", format!("NOPERM {verdict}"));
    }
    Ok(refused)
}
