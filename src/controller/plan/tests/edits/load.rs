//! What applications and faults do to the modelled servers. A fault lasts until the setting that causes it has changed.

use std::{collections::BTreeSet, time::Duration};

use serde::Deserialize;
use serde_json::json;

use super::{
    cluster::{Cluster, Pod, State},
    world::World,
};
use crate::{
    controller::{
        observe::{Answer, Observation},
        plan::tests::scene::{duke, node},
    },
    redis_client::{
        Error,
        node::{NodeReport, Role, Unwritten},
    },
};

const NODE_DISK: u64 = 100 << 30;

/// A recurring incident, by the name that agents report.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) enum Incident {
    OutOfMemory,
    ForkStopped,
    /// The agent reports this under `pacing`.
    WritesDelayed,
    /// The agent has lowered `maxclients` to the number of connections.
    NoRoomForClients,
    ClientDisconnected,
    OutputBufferOverrun,
    DiskFull,
}

#[derive(Default)]
pub(super) struct Load {
    pub(super) connections: u64,
    /// The bytes in each data directory's file system.
    pub(super) files: u64,
    /// The incident, and the amount of its resource that is too little.
    pub(super) incident: Option<(Incident, u64)>,
    /// Whether clients write so little that the incident pauses.
    pub(super) is_calm: bool,
    /// Whether clients use commands that only the newest version has.
    pub(super) uses_new_commands: bool,
    pub(super) are_dukes_partitioned: bool,
    /// The UIDs of the servers that reject the operator, with their reply.
    pub(super) rejecting: BTreeSet<(String, String)>,
}

pub(super) fn setting(pod: &Pod, directive: &str) -> Option<u64> {
    pod.config.get(directive)?.parse().ok()
}

/// A floating tag gives the first pod a newer server than the others.
fn version(pod: &Pod) -> &str {
    let image = pod.facts.image.as_deref().unwrap_or_default();
    match image.rsplit(':').next().unwrap_or_default() {
        tag if tag.contains('.') => tag,
        "8" if pod.index > 0 => "8.0.2",
        _ => "8.2.1",
    }
}

impl Cluster {
    pub(super) fn disk(&self, pod: &Pod) -> u64 {
        let claim = self.claims.get(&pod.index);
        let capacity = claim.and_then(|it| it.facts.volume.capacity);
        capacity.unwrap_or(NODE_DISK)
    }

    /// How much the master has of the resource whose lack causes an incident.
    pub(super) fn resource(&self, incident: Incident) -> Option<u64> {
        let pod = self.master()?;
        Some(match incident {
            Incident::OutOfMemory | Incident::ForkStopped | Incident::WritesDelayed => {
                (pod.facts.memory_limit?).saturating_sub(setting(pod, "maxmemory")?)
            }
            Incident::ClientDisconnected => setting(pod, "maxmemory-clients")?,
            Incident::OutputBufferOverrun | Incident::NoRoomForClients => pod.facts.memory_limit?,
            Incident::DiskFull => self.disk(pod),
        })
    }
}

impl Load {
    fn present_incident(&self, cluster: &Cluster) -> Option<Incident> {
        let (incident, too_little) = self.incident.filter(|_| !self.is_calm)?;
        (cluster.resource(incident) <= Some(too_little)).then_some(incident)
    }

    /// Changes the replies of the servers and Dukes.
    pub(super) fn affect(&self, cluster: &Cluster, observed: &mut Observation) {
        for observed in &mut observed.data {
            let mut pods = cluster.pods.iter();
            let pod = pods.find(|it| it.facts.uid == observed.facts.uid).unwrap();
            if let Some((_, reply)) = self.rejecting.iter().find(|it| it.0 == pod.facts.uid) {
                let (address, message) = (node(pod.index), reply.clone());
                observed.answer = Answer::Missing(Error::Answered { address, message });
            } else if let Answer::Given(report) = &mut observed.answer {
                self.affect_server(cluster, pod, report);
            }
        }
        for (index, pod) in (0..).zip(&mut observed.dukes) {
            if self.are_dukes_partitioned {
                let (address, limit) = (duke(index), Duration::from_secs(1));
                pod.answer = Answer::Missing(Error::Silent { address, limit });
            }
        }
    }

    fn affect_server(&self, cluster: &Cluster, pod: &Pod, report: &mut NodeReport) {
        version(pod).clone_into(&mut report.version);
        let (usage, policy) = (&mut report.usage, pod.config.get("maxmemory-policy"));
        usage.policy = policy.map_or("noeviction", String::as_str).to_owned();
        usage.counted = usage.dataset;
        usage.connections = self.connections;
        usage.max_connections = setting(pod, "maxclients").unwrap_or(10_000);
        if let Some(Incident::NoRoomForClients) = self.present_incident(cluster) {
            (usage.connections, usage.max_connections) = (2000, 2000);
        }
        let is_older = cluster
            .master()
            .is_some_and(|it| version(pod) < version(it));
        usage.replication_errors = (self.uses_new_commands && is_older).into();
        if self.files >= cluster.disk(pod) {
            report.unwritten = Unwritten::Log;
        }
        if let Some(Incident::OutputBufferOverrun | Incident::DiskFull) =
            self.present_incident(cluster)
        {
            usage.full_syncs = cluster.time.as_second().unsigned_abs() / 5;
            if let Role::Replica { syncing, .. } = &mut report.role {
                *syncing = true;
            }
        }
    }
}

impl World {
    /// Lets each agent report its disk and the present incident.
    pub(super) fn ask_agents(&mut self) {
        let (cluster, observed) = (&self.cluster, &self.scene.observed);
        let load = cluster.load.as_ref().unwrap();
        for pod in cluster.pods.iter().filter(|it| it.state != State::Started) {
            let Some(observed_pod) = observed
                .data
                .iter()
                .find(|it| it.facts.uid == pod.facts.uid)
            else {
                continue;
            };
            let incident = load.present_incident(cluster);
            let delays = 9 * u8::from(matches!(incident, Some(Incident::WritesDelayed)));
            let pacing =
                json!({ "possible": false, "lastHourSeconds": delays, "lastHourMinutes": delays });
            let incident = incident.map(|it| json!({ "kind": format!("{it:?}"), "ageSeconds": 1 }));
            let total = cluster.disk(pod);
            let disk =
                json!({ "totalBytes": total, "availableBytes": total.saturating_sub(load.files) });
            let page =
                json!({ "incidents": Vec::from_iter(incident), "disk": disk, "pacing": pacing });
            let page = serde_json::from_value(page).unwrap();
            let incidents = &mut self.scene.state.observations.incidents;
            incidents.record(observed_pod, Some(page), observed.at);
        }
    }
}
