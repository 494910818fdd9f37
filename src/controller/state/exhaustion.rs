//! Which servers are out of memory or connections. A server at a limit hovers around it, so one lower reading is not a recovery.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use crate::controller::observe::{DataPod, Observation};

/// From this percentage of its limit, a resource counts as exhausted.
const EXHAUSTED_PERCENT: u64 = 98;
/// Below this percentage, it is available again at once.
const AVAILABLE_PERCENT: u64 = 90;
/// Between the two, it stays exhausted for this long.
const HOLD: Duration = Duration::from_secs(30);

/// When a resource was last exhausted.
#[derive(Clone, Copy, Debug, Default)]
struct Resource(Option<Instant>);

impl Resource {
    fn update(&mut self, used: u64, limit: u64, has_refused: bool, now: Instant) {
        let reaches = |percent| limit > 0 && used >= limit.saturating_mul(percent) / 100;
        self.0 = if !reaches(AVAILABLE_PERCENT) {
            None
        } else if has_refused || reaches(EXHAUSTED_PERCENT) {
            Some(now)
        } else {
            self.0
                .filter(|at| now.saturating_duration_since(*at) < HOLD)
        };
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Server {
    memory: Resource,
    connections: Resource,
    refused_writes: Option<u64>,
}

/// The servers that responded last, by pod UID.
#[derive(Clone, Debug, Default)]
pub(crate) struct Exhaustion(BTreeMap<String, Server>);

impl Exhaustion {
    /// Takes in the servers' reports.
    pub(crate) fn update(&mut self, observed: &Observation) {
        let updated = observed.data.iter().filter_map(|pod| {
            let usage = &pod.answer.given()?.usage;
            let mut server = self.0.get(&pod.facts.uid).copied().unwrap_or_default();
            let before = server.refused_writes.replace(usage.refused_writes);
            let has_refused = before.is_some_and(|it| it < usage.refused_writes);
            server
                .memory
                .update(usage.counted, usage.max_memory, has_refused, observed.at);
            server
                .connections
                .update(usage.connections, usage.max_connections, false, observed.at);
            Some((pod.facts.uid.clone(), server))
        });
        self.0 = updated.collect();
    }

    /// Whether a pod's server is at `maxmemory`.
    pub(crate) fn lacks_memory(&self, pod: &DataPod) -> bool {
        let server = self.0.get(&pod.facts.uid);
        server.is_some_and(|it| it.memory.0.is_some())
    }

    /// Whether a pod's server is at `maxclients`.
    pub(crate) fn lacks_connections(&self, pod: &DataPod) -> bool {
        let server = self.0.get(&pod.facts.uid);
        server.is_some_and(|it| it.connections.0.is_some())
    }
}
