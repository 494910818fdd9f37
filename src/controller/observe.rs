//! Observes a group: reads its objects from the watch caches, and queries all servers and Dukes concurrently.
//!
//! The result is plain data for the planner. An unresponsive pod is an observation, not an error. Each reply is awaited for at
//! most [`ANSWER_LIMIT`], and a failed query does not affect the others.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::{join, join_all, join4};
use jiff::Timestamp;
use k8s_openapi::api::{apps::v1::StatefulSet, core::v1::Pod, discovery::v1::EndpointSlice};
use kube::ResourceExt as _;
use tracing::{debug_span, field::Empty};

use crate::{
    api::{
        DUKE_PORT, Pipeline, PipelineStatus, REDIS_PORT,
        label::{self, Component},
        names::Names,
    },
    kubernetes::{
        kind::{Kind, Object, ObjectId},
        store::Caches,
    },
    redis_client::{
        Credentials, Error, Pool,
        duke::{self, DukeReport},
        node::{self, NodeReport},
    },
    render::service,
    telemetry::traces::within,
};

pub use agent::{Lineage, LineageEnd, PodPasswords};
pub(crate) use agent::{delay_stop, prepare_switchover};
pub(crate) use cached::Cached;
pub use claim::ClaimFacts;
#[cfg(test)]
pub(crate) use claim::VolumeFacts;
pub use kubelet::{Kubelet, ask as ask_kubelets};
pub(crate) use pipeline_model::controller::observe::ResizeFacts;
pub use pipeline_model::controller::observe::{Answer, Hindrance, MainContainer, Phase, PodFacts};
pub(crate) use switch::{observe_dukes, observe_switch};

pub(crate) mod gate;
pub(crate) mod incident;
pub(crate) mod job;
pub(crate) mod mover;
pub(crate) mod one_pod;
pub(crate) mod peer;
pub(crate) mod runs;
pub mod warning;

mod agent;
mod cached;
mod claim;
mod kubelet;
mod reach;
mod switch;

/// How long a server may take for one answer.
pub const ANSWER_LIMIT: Duration = Duration::from_secs(1);

/// One data pod.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DataPod {
    /// The pod's state in the API server.
    pub facts: PodFacts,
    /// Its StatefulSet ordinal.
    pub ordinal: u16,
    /// Its server's report.
    pub answer: Answer<NodeReport>,
    /// The passwords that its containers use. Queried only during a rotation.
    pub passwords: Answer<PodPasswords>,
    /// The origin of its server's data. Queried only if the data was loaded from disk and never synced, or was left by a predecessor.
    pub lineage: Answer<Lineage>,
}

/// One Duke.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DukePod {
    /// The pod's state in the API server.
    pub facts: PodFacts,
    /// The Duke's report.
    pub answer: Answer<DukeReport>,
}

impl DataPod {
    /// Where its server listens.
    #[must_use]
    pub fn address(&self) -> Option<SocketAddr> {
        self.facts.ip.map(|ip| SocketAddr::new(ip, REDIS_PORT))
    }

    /// Whether its server reports the role master, whatever the Dukes have decided.
    pub(crate) fn answers_as_master(&self) -> bool {
        self.answer
            .given()
            .is_some_and(|it| it.role == node::Role::Master)
    }
}

impl DukePod {
    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> Option<SocketAddr> {
        self.facts.ip.map(|ip| SocketAddr::new(ip, DUKE_PORT))
    }
}

/// Everything that the planner knows about a group's live state.
#[derive(Clone, Debug)]
pub struct Observation {
    /// When it was taken, for measuring how long something has lasted.
    pub at: Instant,
    /// When it was taken, for timestamps in the status.
    pub time: Timestamp,
    /// The generation of the Pipeline's spec.
    pub spec_generation: Option<i64>,
    /// The Pipeline's stored status.
    pub status: PipelineStatus,
    /// The Pipeline's resource version, which is the precondition of a bootstrap.
    pub resource_version: Option<String>,
    /// The live objects that the Pipeline owns.
    pub live: BTreeMap<ObjectId, Object>,
    /// The group's objects that have lost their owner reference.
    pub lost: BTreeMap<ObjectId, Object>,
    /// Messages from the warning events of Kubernetes' controllers.
    pub warnings: Vec<String>,
    /// The data pods, by ordinal.
    pub data: Vec<DataPod>,
    /// The data pods of a deleted StatefulSet, unless it orphaned them. A Pipeline that never had a master lists them only here.
    pub(crate) old_pods: Vec<(u16, PodFacts)>,
    /// The gate reports of the data pods' agents, by pod uid.
    pub(crate) gates: BTreeMap<String, Answer<gate::GateReport>>,
    /// The agents' reports of earlier server processes, by pod uid. Queried only for data from a disk, and for a new master.
    pub(crate) runs: BTreeMap<String, Answer<runs::Runs>>,
    /// The first pod's node and agent, if the group is or was one of a single pod.
    pub(crate) one_pod: one_pod::OnePodFacts,
    /// The Dukes, by name.
    pub dukes: Vec<DukePod>,
    /// The mover pods, oldest first.
    pub(crate) movers: Vec<mover::MoverPod>,
    /// The other shards of its cluster.
    pub(crate) peers: peer::Peers,
    /// The backup Jobs, oldest first.
    pub(crate) jobs: Vec<job::BackupJob>,
    /// Like `warnings`, for mover pods and Jobs.
    pub(crate) mover_warnings: Vec<String>,
    /// The data pods' PVCs, matched by name, by ordinal.
    pub claims: BTreeMap<u16, ClaimFacts>,
    /// The uids of recorded data pods that are gone, and that their kubelets reported as stopped.
    pub ended: BTreeSet<String>,
    /// The kubelets of nodes from which recorded data pods have vanished. Queried only when a bootstrap depends on them.
    pub kubelets: BTreeMap<String, Kubelet>,
    /// The pod that a user selected with the `accept-data-loss` annotation.
    pub order: Option<String>,
    /// The pod that a user requested as master.
    pub switchover: Option<String>,
    /// The addresses to which Kubernetes' own slices of the Service `pipeline-<NAME>` route the master's port.
    pub selected: BTreeSet<IpAddr>,
    /// Those slices.
    pub master_slices: Vec<Arc<EndpointSlice>>,
    /// A user's request to rotate the group's internal passwords.
    pub rotation: Option<String>,
}

impl Observation {
    /// Whether this Pipeline has neither bootstrapped the group nor seen its master respond.
    pub(crate) fn is_before_first_master(&self) -> bool {
        self.status.histories.is_empty() && self.status.failovers.is_empty()
    }

    /// The live StatefulSet.
    #[must_use]
    pub fn stateful_set(&self, names: &Names) -> Option<&StatefulSet> {
        let id = ObjectId {
            kind: Kind::StatefulSet,
            name: names.data(),
        };
        self.live.get(&id)?.downcast()
    }

    /// The data pod with this address, ignoring pods that have ended.
    #[must_use]
    pub fn data_at(&self, ip: IpAddr) -> Option<&DataPod> {
        self.data
            .iter()
            .find(|pod| pod.facts.ip == Some(ip) && !pod.facts.is_over())
    }

    /// Whether any server or Duke answered, which proves that the operator's password works.
    #[must_use]
    pub fn anyone_answers(&self) -> bool {
        self.data.iter().any(|pod| pod.answer.given().is_some())
            || self.dukes.iter().any(|pod| pod.answer.given().is_some())
    }

    /// Whether a request to any pod timed out.
    pub(super) fn has_timeouts(&self) -> bool {
        self.data.iter().any(|pod| pod.answer.is_timeout())
            || self.dukes.iter().any(|pod| pod.answer.is_timeout())
    }

    /// A one-line summary for the log.
    #[must_use]
    pub fn summary(&self) -> String {
        let answered = |given: bool| if given { '+' } else { '-' };
        let data: String = self
            .data
            .iter()
            .map(|pod| answered(pod.answer.given().is_some()))
            .collect();
        let dukes: String = self
            .dukes
            .iter()
            .map(|pod| answered(pod.answer.given().is_some()))
            .collect();
        format!("data {data}, dukes {dukes}, {} objects", self.live.len())
    }
}

/// What to query from a group's pods, and with which login.
#[derive(Clone, Debug)]
pub struct Questions {
    /// The operator's login. Without it, no server or Duke is queried.
    pub credentials: Option<Credentials>,
    /// The configuration keys whose values the plan needs.
    pub config_keys: BTreeSet<String>,
    /// Whether to ask the agents which passwords their pods use.
    pub passwords: bool,
}

/// Adds the replies of all servers, Dukes and movers to what the caches show.
pub(super) async fn ask_all(
    mut observed: Observation,
    pool: &Pool,
    questions: &Questions,
) -> Observation {
    let credentials = questions.credentials.as_ref();
    let keys = &questions.config_keys;
    let data = join_all(observed.data.iter().map(|pod| async move {
        let (Some(address), Some(credentials)) = (askable(&pod.facts, pod.address()), credentials)
        else {
            return Answer::NotAsked;
        };
        let report = move |connection| async move { node::fetch_report(&connection, keys).await };
        ask(
            address,
            pool.ask(address, credentials, ANSWER_LIMIT, report),
        )
        .await
    }));
    let dukes = observed.dukes.iter();
    let dukes = join_all(dukes.map(|pod| ask_duke(pod, pool, credentials, ANSWER_LIMIT)));
    let held = join_all(observed.data.iter().map(|pod| async move {
        if questions.passwords && pod.facts.is_running() {
            agent::passwords(&pod.facts, credentials).await
        } else {
            Answer::NotAsked
        }
    }));
    let (data, dukes, held, ()) = join4(
        data,
        dukes,
        held,
        mover::ask(&mut observed.movers, &observed.status),
    )
    .await;
    for (pod, held) in observed.data.iter_mut().zip(held) {
        pod.passwords = held;
    }
    for (pod, answer) in observed.data.iter_mut().zip(data) {
        pod.answer = answer;
    }
    for (pod, answer) in observed.dukes.iter_mut().zip(dukes) {
        pod.answer = answer;
    }
    let so_far = &observed;
    let lineages = join_all(observed.data.iter().map(|pod| async move {
        if has_read_data(pod) || is_left_by_predecessor(so_far, pod) {
            agent::lineage(&pod.facts, credentials).await
        } else {
            Answer::NotAsked
        }
    }));
    let restarted = observed.data.iter();
    let restarted =
        restarted.filter(|pod| has_read_data(pod) || runs::is_new_master(&observed.status, pod));
    let runs = join_all(
        restarted
            .map(|pod| async move { (pod.facts.uid.clone(), runs::ask(pod, credentials).await) }),
    );
    let (lineages, runs) = join(lineages, runs).await;
    observed.runs = runs.into_iter().collect();
    for (pod, lineage) in observed.data.iter_mut().zip(lineages) {
        pod.lineage = lineage;
    }
    observed
}

/// Whether a server has data that no master has sent since it started. It may have been pointed at a master that was shutting down.
fn has_read_data(pod: &DataPod) -> bool {
    let report = pod.answer.given();
    report.is_some_and(|report| {
        let is_unserved = report.is_blank() || report.was_never_served();
        is_unserved && report.keys > 0 && !report.loading
    })
}

/// Whether a recreated group needs the lineage of a server for its backups: of an adopted master, or of a PVC without keys.
fn is_left_by_predecessor(observed: &Observation, pod: &DataPod) -> bool {
    let mut reports = observed.data.iter().filter_map(|it| it.answer.given());
    let is_retained = observed
        .claims
        .get(&pod.ordinal)
        .is_some_and(|it| it.inherited);
    let is_master = pod.facts.role.as_deref() == Some(label::ROLE_MASTER);
    observed.is_before_first_master()
        && pod.answer.given().is_some_and(|it| !it.loading)
        && (is_master || (is_retained && reports.all(|it| it.keys == 0)))
}

async fn ask_duke(
    pod: &DukePod,
    pool: &Pool,
    credentials: Option<&Credentials>,
    limit: Duration,
) -> Answer<DukeReport> {
    let (Some(address), Some(credentials)) = (askable(&pod.facts, pod.address()), credentials)
    else {
        return Answer::NotAsked;
    };
    ask(address, async {
        // The pool limits the connection and the request separately. Urgent queries need one limit for both.
        let report = |connection| async move { duke::fetch_report(&connection).await };
        let asked = tokio::time::timeout(limit, pool.ask(address, credentials, limit, report));
        asked.await.unwrap_or(Err(Error::Silent { address, limit }))
    })
    .await
}

/// Awaits a server's reply within a tracing span.
async fn ask<T>(address: SocketAddr, report: impl Future<Output = Result<T, Error>>) -> Answer<T> {
    let span = debug_span!("ask", otel.kind = "client", %address, otel.status_description = Empty);
    match within(span, report, Error::reason).await {
        Ok(report) => Answer::Given(report),
        Err(error) => Answer::Missing(error),
    }
}

fn askable(facts: &PodFacts, address: Option<SocketAddr>) -> Option<SocketAddr> {
    address.filter(|_| facts.phase == Phase::Running)
}

/// Builds an observation from the caches alone, without querying any pod.
fn read(caches: &Caches, pipeline: &Pipeline) -> Observation {
    Cached::read(caches, pipeline).observation(caches, pipeline)
}

/// The slices that the EndpointSlice controller manages for the master's port.
fn master_slices(caches: &Caches, namespace: &str, names: &Names) -> Vec<Arc<EndpointSlice>> {
    let service = names.data();
    // Kubernetes copies the labels of a Service to its slices.
    let mut found = caches.slices.of_pipeline(namespace, names.pipeline());
    found.retain(|slice| {
        let labels = slice.metadata.labels.as_ref();
        let is = |key: &str, value: &str| {
            labels
                .and_then(|labels| labels.get(key))
                .map(String::as_str)
                == Some(value)
        };
        is(label::SERVICE_NAME, &service) && is(label::SLICE_MANAGER, label::SLICE_CONTROLLER)
    });
    found.retain(|slice| has_master_port(slice));
    found
}

/// Whether a slice of the Service `pipeline-<NAME>` routes the master's port.
pub(super) fn has_master_port(slice: &EndpointSlice) -> bool {
    let mut ports = slice.ports.iter().flatten();
    ports.any(|port| port.name.as_deref() == Some(service::REDIS))
}

/// The ready pods that the EndpointSlice controller has found for the master's port, also while they are being deleted.
fn selected(slices: &[Arc<EndpointSlice>]) -> BTreeSet<IpAddr> {
    let endpoints = slices
        .iter()
        .flat_map(|slice| slice.endpoints.iter().flatten());
    endpoints
        .filter(|endpoint| !service::slice::is_provisional(endpoint))
        .filter(|endpoint| {
            let conditions = endpoint.conditions.as_ref();
            conditions.is_some_and(|conditions| {
                conditions.serving == Some(true) || conditions.ready == Some(true)
            })
        })
        .flat_map(|endpoint| &endpoint.addresses)
        .filter_map(|address| address.parse().ok())
        .collect()
}

/// The pods of one component, including terminating ones.
pub(super) fn pods(
    caches: &Caches,
    namespace: &str,
    names: &Names,
    component: Component,
) -> Vec<Arc<Pod>> {
    let desired = label::selector(names.pipeline(), component);
    let mut pods = caches.pods.of_pipeline(namespace, names.pipeline());
    pods.retain(|pod| {
        desired
            .iter()
            .all(|(key, value)| pod.labels().get(key) == Some(value))
    });
    pods
}
