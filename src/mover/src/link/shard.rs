//! Probes a standby's source. For one shard of a standby, it finds and checks the source master that the shard follows. For an
//! unsharded standby, it refuses a source in Cluster mode.
//!
//! A shard copies the whole stream of one master. That is correct only while this master has exactly the shard's slots, migrates
//! none of them, and uses only database 0. Otherwise the link ends its streams and does not report the source as fenced
//! (rejecting writes).

use std::collections::HashMap;

use futures::future::join_all;
use pipeline_mover_api::cluster::{Report, Shard};
use pipeline_mover_api::connection::Access;
use pipeline_mover_api::link::{Cause, Discovery, Problem, Source};

use super::source::{self, Probe, Server};
use super::topology::{Seed, Topology};
use crate::client::Info;
use crate::shard::{ALL_SLOTS, View, is_shard};

/// The result of one probe of the source.
pub(super) struct Outcome {
    pub(super) probe: Result<Probe, Problem>,
    pub(super) report: Report,
    /// Whether the source's stream would damage the shard's copy.
    pub(super) is_harmful: bool,
}

enum Refusal {
    Unavailable(Problem),
    Resharded(String),
    Unfit(String),
}

impl From<Problem> for Refusal {
    fn from(problem: Problem) -> Self {
        Self::Unavailable(problem)
    }
}

#[derive(Default)]
pub(super) struct Monitor {
    seed: Seed,
    master: source::Monitor,
    /// Connections to the replicas of a fenced master.
    replicas: HashMap<String, Server>,
}

impl Monitor {
    pub(super) async fn probe(&mut self, source: &Source, shard: Option<&Shard>) -> Outcome {
        let mut report = Report {
            shard: shard.cloned(),
            ..Report::default()
        };
        let result = match shard {
            Some(shard) => Box::pin(self.shard(source, shard, &mut report)).await,
            None => self.unsharded(source).await,
        };
        report.is_resharded = matches!(result, Err(Refusal::Resharded(_)));
        let is_harmful = matches!(result, Err(Refusal::Resharded(_) | Refusal::Unfit(_)));
        let probe = result.map_err(|refusal| match refusal {
            Refusal::Unavailable(problem) => problem,
            Refusal::Resharded(message) | Refusal::Unfit(message) => unavailable(message),
        });
        if probe.is_err() {
            self.seed.distrust();
        }
        Outcome {
            probe,
            report,
            is_harmful,
        }
    }

    async fn unsharded(&mut self, source: &Source) -> Result<Probe, Refusal> {
        let probe = self.master.probe(source).await?;
        if is_shard(&probe.info) {
            return Err(Refusal::Unavailable(Problem {
                cause: Cause::IncompatibleSource,
                message: "the source runs in Cluster mode; follow it with a ShardedPipeline"
                    .to_owned(),
            }));
        }
        Ok(probe)
    }

    async fn shard(
        &mut self,
        source: &Source,
        shard: &Shard,
        report: &mut Report,
    ) -> Result<Probe, Refusal> {
        let topology = self.seed.topology(source).await?;
        let slot_map = match (&shard.slots, &topology) {
            (Some(_), _) => Vec::new(),
            (None, Some(topology)) => topology.slot_map()?,
            (None, None) => vec![ALL_SLOTS.to_owned()],
        };
        let slots = shard.slots.as_ref().or_else(|| slot_map.first());
        let slots = slots.map_or(ALL_SLOTS, String::as_str);
        let probe = match &topology {
            Some(topology) => self.in_cluster(source, topology, slots, report).await?,
            None if slots == ALL_SLOTS => self.unsharded(source).await?,
            None => {
                let message = "the source is no longer a cluster".to_owned();
                return Err(Refusal::Resharded(message));
            }
        };
        if has_other_databases(&probe.info) {
            return Err(Refusal::Unfit(format!(
                "source {} has keys outside database 0, which a shard cannot hold; list them with INFO keyspace, and MOVE \
                 or delete them",
                probe.address
            )));
        }
        report.slot_map = slot_map;
        Ok(probe)
    }

    async fn in_cluster(
        &mut self,
        source: &Source,
        topology: &Topology,
        slots: &str,
        report: &mut Report,
    ) -> Result<Probe, Refusal> {
        let owner = topology.owner(slots)?;
        let address = &owner.address;
        let direct = Source {
            master: Discovery::Address(address.clone()),
            ..source.clone()
        };
        let mut probe = self.master.probe(&direct).await?;
        // Only the master itself reports its migrations. Query it after the fence and the offset have been read.
        let view = match self.master.connection() {
            Some(client) => View::read(client).await.map_err(|it| it.message),
            None => Err("the connection was closed".to_owned()),
        };
        let view = view.map_err(|why| {
            self.master = source::Monitor::default();
            unavailable(format!("source {address}: {why}"))
        })?;
        if view.slots != slots {
            return Err(Refusal::Resharded(format!(
                "the source was resharded: {address} no longer has the slots that this shard copied"
            )));
        }
        if view.is_migrating {
            return Err(Refusal::Unfit(format!(
                "source {address} is migrating slots, so the standby has stopped copying; if no resharding is running, \
                 close the open slots with redis-cli --cluster fix"
            )));
        }
        let replicas = topology.replicas(owner);
        if probe.fenced == Some(true) {
            report.partial_fence = self.unfenced(&replicas, &source.access).await;
            probe.fenced = Some(report.partial_fence.is_none());
        }
        probe.replicas = Some(replicas);
        Ok(probe)
    }

    /// Describes a replica that would accept writes after a failover, or may have been promoted already, if there is one.
    async fn unfenced(&mut self, replicas: &[String], access: &Access) -> Option<String> {
        let mut kept = std::mem::take(&mut self.replicas);
        let checks = replicas.iter().map(|address| {
            let server = kept.remove(address);
            async move {
                let mut server = match server {
                    Some(server) => server,
                    None => Server::connect(address, access).await?,
                };
                let probe = server.inspect(address.clone()).await;
                probe.map(|probe| (server, probe))
            }
        });
        let results = join_all(checks.collect::<Vec<_>>()).await;
        let mut gap = None;
        for (address, result) in replicas.iter().zip(results) {
            match result {
                Ok((server, probe)) => {
                    self.replicas.insert(address.clone(), server);
                    if probe.fenced != Some(true) || probe.info.is_master() {
                        gap = Some(format!("the source's replica {address} is not fenced"));
                    }
                }
                Err(_) => gap = Some(format!("the source's replica {address} does not respond")),
            }
        }
        gap
    }
}

fn unavailable(message: String) -> Problem {
    let cause = Cause::SourceUnreachable;
    Problem { cause, message }
}

/// A server in Cluster mode exits when it loads such keys, and applies writes to them to database 0.
fn has_other_databases(info: &Info) -> bool {
    info.records("db").count() > usize::from(info.get("db0").is_some())
}
