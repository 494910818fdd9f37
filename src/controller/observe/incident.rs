//! Fetches and keeps what the data pods' agents report: their free disk space, whether they delay writes, and incidents such as a
//! failed full sync, an out-of-memory kill or a damaged data file that was moved aside.
//!
//! An agent is queried often while its group is not Ready, and rarely otherwise.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use futures::future::join_all;
use serde::Deserialize;

use super::{DataPod, Observation, agent};
use crate::{api::Phase, redis_client::Credentials};

/// How long an answer is reused while the group is not ready.
const IN_TROUBLE: Duration = Duration::from_secs(2);
/// How long an answer is reused while the group is ready.
const AT_REST: Duration = Duration::from_mins(2);
/// How long an agent may delay a reconcile. Incidents only explain failures, so a late answer is dropped.
const TIMEOUT: Duration = Duration::from_millis(250);

/// What happened to a server.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq)]
pub(crate) enum Incident {
    /// This master dropped a replica whose output buffer was full.
    OutputBufferOverrun,
    /// This replica could not read the master's RDB format.
    UnreadableFormat,
    /// The data directory had no space left.
    DiskFull,
    /// A snapshot or the AOF could not be written for another reason.
    WriteFailed,
    /// This replica abandoned a sync.
    SyncFailed,
    /// The master refused this replica's connection.
    MasterAtMaxClients,
    /// The kernel killed the server or its fork.
    OutOfMemory,
    /// The agent stopped a fork just below the memory limit.
    ForkStopped,
    /// The agent lowered `maxmemory` against fragmentation.
    MaxMemoryLowered,
    /// The agent moved a damaged AOF or RDB file aside.
    DataSetAside,
    /// The server disconnected a client at a buffer limit.
    ClientDisconnected,
    /// A kind that the operator does not act on.
    #[serde(other)]
    Other,
}

/// The agent's `/status` page.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct Page {
    incidents: Vec<Entry>,
    disk: Option<Disk>,
    pacing: Option<Pacing>,
}

/// Whether the agent can delay writes while a fork runs short of memory, and how much it has.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Pacing {
    /// `None` until the agent knows the server's version.
    possible: Option<bool>,
    last_hour_seconds: f64,
    /// In how many separate minutes.
    last_hour_minutes: u32,
}

/// The file system of the data directory.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Disk {
    pub(crate) available_bytes: u64,
    pub(crate) total_bytes: u64,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    kind: Incident,
    age_seconds: u64,
    #[serde(default)]
    detail: String,
}

#[derive(Clone, Debug)]
struct Known {
    asked: Instant,
    run_id: Option<String>,
    answer: Option<(Instant, Page)>,
}

/// The latest answers of a group's agents, by pod uid.
#[derive(Clone, Debug, Default)]
pub(crate) struct Incidents(BTreeMap<String, Known>);

impl Incidents {
    /// Asks the agents whose answers are out of date, and forgets pods that are gone.
    pub(crate) async fn refresh(
        &mut self,
        observed: &Observation,
        credentials: Option<&Credentials>,
    ) {
        self.0
            .retain(|uid, _| observed.data.iter().any(|pod| pod.facts.uid == *uid));
        let due = observed
            .data
            .iter()
            .filter(|pod| self.is_due(pod, observed));
        let pages = join_all(due.map(|pod| async move {
            let read = |page: &str| serde_json::from_str::<Page>(page).ok();
            let asked = agent::ask(&pod.facts, credentials, "/status", read);
            let answer = tokio::time::timeout(TIMEOUT, asked).await.ok();
            (pod, answer.and_then(|answer| answer.given().cloned()))
        }));
        for (pod, page) in pages.await {
            self.record(pod, page, observed.at);
        }
    }

    fn is_due(&self, pod: &DataPod, observed: &Observation) -> bool {
        let is_ready = observed.status.phase == Some(Phase::Ready);
        let answer = self.0.get(&pod.facts.uid).and_then(|it| it.answer.as_ref());
        let is_starting = answer.is_some() && self.paces(pod).is_none();
        let pause = if is_ready && !is_starting {
            AT_REST
        } else {
            IN_TROUBLE
        };
        pod.answer.given().is_some_and(|report| {
            self.0.get(&pod.facts.uid).is_none_or(|known| {
                known.run_id.as_ref() != Some(&report.run_id)
                    || observed.at.saturating_duration_since(known.asked) >= pause
            })
        })
    }

    /// Notes that an agent was asked. Without a new answer the former one stays.
    pub(crate) fn record(&mut self, pod: &DataPod, page: Option<Page>, at: Instant) {
        let former = self.0.remove(&pod.facts.uid).and_then(|known| known.answer);
        let known = Known {
            asked: at,
            run_id: pod.answer.given().map(|report| report.run_id.clone()),
            answer: page.map(|page| (at, page)).or(former),
        };
        self.0.insert(pod.facts.uid.clone(), known);
    }

    /// The space in a pod's data directory, as its agent last reported it.
    pub(crate) fn disk(&self, pod: &DataPod) -> Option<Disk> {
        self.0.get(&pod.facts.uid)?.answer.as_ref()?.1.disk
    }

    /// Whether a pod's agent paces writes, if that is known.
    pub(crate) fn paces(&self, pod: &DataPod) -> Option<bool> {
        let (_, page) = self.0.get(&pod.facts.uid)?.answer.as_ref()?;
        page.pacing.map_or(Some(false), |it| it.possible)
    }

    /// Whether a pod's agent has delayed writes several times within the last hour, and for seconds in all.
    pub(crate) fn delays_often(&self, pod: &DataPod) -> bool {
        let answer = self.0.get(&pod.facts.uid).and_then(|it| it.answer.as_ref());
        let pacing = answer.and_then(|(_, page)| page.pacing);
        pacing.is_some_and(|it| it.last_hour_minutes >= 3 && it.last_hour_seconds >= 5.0)
    }

    /// The latest incident of these kinds in a pod, with the agent's description, unless it is older than `max_age`.
    pub(crate) fn latest(
        &self,
        pod: &DataPod,
        kinds: &[Incident],
        max_age: Duration,
        now: Instant,
    ) -> Option<(Incident, &str)> {
        let (_, page) = self.0.get(&pod.facts.uid)?.answer.as_ref()?;
        let entries = page.incidents.iter().filter(|it| kinds.contains(&it.kind));
        let entry = entries.min_by_key(|it| it.age_seconds)?;
        (self.age(pod, entry.kind, now)? < max_age).then_some((entry.kind, entry.detail.as_str()))
    }

    /// How long before `now` the latest incident of a kind happened in a pod.
    pub(crate) fn age(&self, pod: &DataPod, kind: Incident, now: Instant) -> Option<Duration> {
        let (at, page) = self.0.get(&pod.facts.uid)?.answer.as_ref()?;
        let entry = page.incidents.iter().find(|entry| entry.kind == kind)?;
        let since = now.saturating_duration_since(*at);
        Some(Duration::from_secs(entry.age_seconds).saturating_add(since))
    }
}
