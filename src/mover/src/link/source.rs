//! Finds the source's master and replicas, by address or through Sentinels, and probes the master. It never changes a server.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::stream::{FuturesUnordered, StreamExt as _};
use pipeline_mover_api::connection::Access;
use pipeline_mover_api::link::{
    COMPARED_SETTINGS, Cause, Discovery, FENCE_REPLICAS, Problem, Sentinels, Source,
};

use super::frame::{field, text};
use super::{commands, settings::Reader};
use crate::client::{Client, Error, Info};

/// How long the link keeps asking the same Sentinel. A partitioned one would keep reporting a former master.
const SENTINEL_TURN: Duration = Duration::from_secs(10);

/// The result of one probe of the source's master.
#[derive(Clone, Debug)]
pub(super) struct Probe {
    pub(super) address: String,
    /// Whether it refused writes just before `info`; `None` if its settings cannot be read.
    pub(super) fenced: Option<bool>,
    pub(super) info: Info,
    pub(super) settings: BTreeMap<String, String>,
    /// The commands that it has run since it started or reset its statistics.
    pub(super) commands: BTreeSet<String>,
    /// The addresses of its replicas, if it is a master of a cluster.
    pub(super) replicas: Option<Vec<String>>,
}

impl Probe {
    pub(super) fn history(&self) -> &str {
        self.info.get("master_replid").unwrap_or_default()
    }

    pub(super) fn offset(&self) -> u64 {
        self.info.number("master_repl_offset").unwrap_or_default()
    }
}

/// Keeps connections open between probes, and drops them after any failure.
#[derive(Default)]
pub(super) struct Monitor {
    source: Option<Source>,
    sentinel: Option<(Client, Instant)>,
    master: Option<(String, Server)>,
}

impl Monitor {
    pub(super) async fn probe(&mut self, source: &Source) -> Result<Probe, Problem> {
        // A server may have closed a reused connection while it is healthy, so retry with new connections.
        if self.source.as_ref() == Some(source)
            && let Ok(probe) = self.query(source).await
        {
            return Ok(probe);
        }
        *self = Self::default();
        let probe = self.query(source).await?;
        self.source = Some(source.clone());
        Ok(probe)
    }

    /// The connection to the master of the last probe.
    pub(super) fn connection(&mut self) -> Option<&mut Client> {
        self.master.as_mut().map(|(_, server)| &mut server.client)
    }

    async fn query(&mut self, source: &Source) -> Result<Probe, Problem> {
        let address = match &source.master {
            Discovery::Address(address) => address.clone(),
            Discovery::Sentinel(sentinels) => self.discover(sentinels).await?,
        };
        let failed = |error| server_problem(&address, &error);
        let mut server = match self.master.take() {
            Some((known, server)) if known == address => server,
            _ => Server::connect(&address, &source.access)
                .await
                .map_err(failed)?,
        };
        let probe = server.inspect(address.clone()).await.map_err(failed)?;
        if !probe.info.is_master() {
            return Err(Problem {
                cause: Cause::SourceUnreachable,
                message: format!(
                    "{address} is not a master; unless the source is failing over, correct spec.standby.source"
                ),
            });
        }
        self.master = Some((address, server));
        Ok(probe)
    }

    async fn discover(&mut self, sentinels: &Sentinels) -> Result<String, Problem> {
        if let Some((client, since)) = &mut self.sentinel
            && since.elapsed() < SENTINEL_TURN
            && let Ok(address) = master_address(client, sentinels).await
        {
            return Ok(address);
        }
        let (client, address) = first_sentinel(sentinels).await?;
        self.sentinel = Some((client, Instant::now()));
        Ok(address)
    }
}

/// A connection for probes.
pub(super) struct Server {
    client: Client,
    settings: Reader,
}

impl Server {
    pub(super) async fn connect(address: &str, access: &Access) -> Result<Self, Error> {
        Ok(Self {
            client: Client::connect(address, access).await?,
            settings: Reader::default(),
        })
    }

    /// Reads the fence before the offset, so that the offset covers every write before the fence.
    pub(super) async fn inspect(&mut self, address: String) -> Result<Probe, Error> {
        let client = &mut self.client;
        let mut settings = match self.settings.read(client).await {
            Err(Error::Refused { .. }) => BTreeMap::new(),
            other => other?,
        };
        let number = |name: &str| settings.get(name)?.parse::<u64>().ok();
        // A maximum lag of 0 disables `min-replicas-to-write`.
        let is_fenced = number("min-replicas-to-write") >= Some(FENCE_REPLICAS)
            && number("min-replicas-max-lag") > Some(0);
        // A Pipeline withdraws one of the two while it changes it.
        let is_known = settings.keys().any(|it| it.starts_with("min-replicas-"));
        let fenced = is_known.then_some(is_fenced);
        settings.retain(|name, _| COMPARED_SETTINGS.contains(&name.as_str()));
        client.send(&["INFO"]).await?;
        client.send(&["INFO", "commandstats"]).await?;
        let info = Info::from_reply(&client.reply("INFO").await?)?;
        // Without a limit, the policy has no effect that the standby could keep.
        if info.number("maxmemory") == Some(0) {
            settings.remove("maxmemory-policy");
        }
        let commands = match client.reply("INFO").await {
            Ok(reply) => commands::used(text(&reply).unwrap_or_default()),
            Err(Error::Refused { .. }) => BTreeSet::new(),
            Err(error) => return Err(error),
        };
        Ok(Probe {
            address,
            fenced,
            info,
            settings,
            commands,
            replicas: None,
        })
    }
}

/// The configured address, or that of the master that the Sentinels report.
pub(super) async fn address(source: &Source) -> Result<String, Problem> {
    match &source.master {
        Discovery::Address(address) => Ok(address.clone()),
        Discovery::Sentinel(sentinels) => Ok(first_sentinel(sentinels).await?.1),
    }
}

/// The first Sentinel that reports a master, and that master's address.
async fn first_sentinel(sentinels: &Sentinels) -> Result<(Client, String), Problem> {
    let attempts = sentinels.addresses.iter().map(|address| async move {
        let mut client = Client::connect(address, &sentinels.access).await?;
        let master = master_address(&mut client, sentinels).await?;
        Ok((client, master))
    });
    let mut attempts: FuturesUnordered<_> = attempts.collect();
    let mut failure = Error::Unreachable("no address".to_owned());
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(found) => return Ok(found),
            // The error of a Sentinel that replied is more useful than that of one that is down.
            Err(error) if matches!(failure, Error::Unreachable(_)) => failure = error,
            Err(_) => {}
        }
    }
    Err(problem(
        "the source's Sentinel",
        "spec.standby.source.sentinel",
        &failure,
    ))
}

async fn master_address(sentinel: &mut Client, sentinels: &Sentinels) -> Result<String, Error> {
    let name = &sentinels.master_name;
    let reply = sentinel
        .call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name])
        .await?;
    let address = match reply.as_array() {
        Some([host, port]) => text(host)
            .zip(text(port))
            .map(|(host, port)| join(host, port)),
        _ => None,
    };
    address.ok_or_else(|| Error::Protocol(format!("no master is named {name}")))
}

/// The addresses of the replicas to copy from; `None` if the master is the only address.
pub(super) async fn replicas(source: &Source, master: &Probe) -> Option<Vec<String>> {
    if let Some(listed) = &master.replicas {
        return (!listed.is_empty()).then(|| listed.clone());
    }
    match (&source.replica_address, &source.master) {
        (Some(address), _) => Some(vec![address.clone()]),
        (None, Discovery::Sentinel(sentinels)) => {
            Some(listed_replicas(sentinels).await.unwrap_or_default())
        }
        (None, Discovery::Address(_)) => None,
    }
}

pub(super) async fn listed_replicas(sentinels: &Sentinels) -> Option<Vec<String>> {
    let (mut sentinel, _) = first_sentinel(sentinels).await.ok()?;
    let reply = sentinel
        .call(&["SENTINEL", "REPLICAS", &sentinels.master_name])
        .await
        .ok()?;
    let replicas = reply.as_array()?.iter();
    let mut addresses: Vec<String> = replicas
        .filter(|replica| field(replica, "flags").is_some_and(|flags| !flags.contains("down")))
        // Sentinels list the link itself, with port 0, once it has copied from the master.
        .filter(|replica| field(replica, "port") != Some("0"))
        .filter_map(|replica| Some(join(field(replica, "ip")?, field(replica, "port")?)))
        .collect();
    // All servers then pick the same replica, where they can share one fork.
    addresses.sort();
    Some(addresses)
}

pub(super) fn server_problem(address: &str, error: &Error) -> Problem {
    problem(&format!("source {address}"), "spec.standby.source", error)
}

fn problem(peer: &str, section: &str, error: &Error) -> Problem {
    let (cause, remedy) = match error {
        Error::Login(_) => (Cause::LoginRefused, format!("check {section}.secretName and passwordKey")),
        Error::Tls(_) => (
            Cause::TlsFailed,
            "check the port, and the certificates and serverName in spec.standby.source.tls".to_owned(),
        ),
        Error::Refused { reply, .. } if reply.starts_with("NOPERM") || reply.starts_with("ERR unknown command") => (
            Cause::PermissionDenied,
            "grant the user +psync +replconf +info +config|get, or load an RDB file with spec.bootstrap.rdb".to_owned(),
        ),
        Error::Refused { .. } | Error::Unreachable(_) | Error::Protocol(_) => (
            Cause::SourceUnreachable,
            format!("check {section}, network policies, and whether the source requires TLS"),
        ),
    };
    let message = format!(
        "{peer}: {}; {remedy}",
        error.to_string().trim_end_matches('.')
    );
    Problem { cause, message }
}

pub(super) fn join(host: &str, port: &str) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}
