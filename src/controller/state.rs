//! The in-memory state of one Pipeline between reconciles.
//!
//! It holds timers, measurements over successive reconciles, and results that save requests. A restart or a change of leader may
//! lose it at any time, so losing it should only restart a wait or a measurement, or repeat a request. One exception is the record
//! of the PVCs that existed before the StatefulSet: without it, only their labels and creation times identify them.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    time::{Duration, Instant},
};

use jiff::Timestamp;

pub(crate) use self::zones::Nodes;
pub use self::{
    master::{Crowding, Departure, MasterState, Missed, SwitchoverOrder},
    objects::{Drift, ObjectsState},
    observations::{KubeletProbe, Observations},
    outcomes::{AcceptedMove, Attempt, Outcomes, Setting},
    unkept::Unkept,
};
use super::observe::Observation;
use crate::{
    api::names::Names,
    kubernetes::kind::{Kind, ObjectId},
};

mod admissions;
mod exhaustion;
mod fill;
mod master;
mod objects;
mod observations;
mod outcomes;
mod refused_logins;
mod replication;
mod unkept;
mod zones;

/// The state of one Pipeline. A stage of the planner takes only the parts that it changes as `&mut`.
#[derive(Clone, Debug, Default)]
pub struct ReconcileState {
    pub(crate) config: ConfigState,
    pub(crate) pods: PodsState,
    pub(crate) master: MasterState,
    pub(crate) objects: ObjectsState,
    pub(crate) backup: BackupState,
    pub(crate) status: StatusState,
    pub(crate) observations: Observations,
    pub(crate) outcomes: Outcomes,
}

impl ReconcileState {
    /// Marks the PVCs that existed before the StatefulSet as inherited. A PVC restored from a copy has the same labels as one
    /// that the StatefulSet creates, and may date from the same second as the Pipeline.
    pub fn mark_older_claims(&mut self, observed: &mut Observation, names: &Names) {
        let stateful_set = ObjectId {
            kind: Kind::StatefulSet,
            name: names.data(),
        };
        let is_made = observed.live.contains_key(&stateful_set)
            || self.objects.written.contains_key(&stateful_set);
        if !is_made {
            let uids = observed.claims.values().map(|claim| claim.uid.clone());
            self.observations.older_claims = uids.collect();
        }
        for claim in observed.claims.values_mut() {
            claim.inherited |= self.observations.older_claims.contains(&claim.uid);
        }
    }
}

/// What the configuration stage has measured.
#[derive(Clone, Debug, Default)]
pub(crate) struct ConfigState {
    /// Since when Services and Dukes have sent clients to the gate (`true`), or to the servers' own ports.
    pub(crate) routes_moved: Option<(bool, Instant)>,
    /// The master's write rate and failing full syncs.
    pub(crate) replication: replication::Replication,
    /// The logins that the master has refused.
    pub(crate) refused_logins: refused_logins::RefusedLogins,
}

/// What the decisions about pods have measured, and their dry runs.
#[derive(Clone, Debug, Default)]
pub(crate) struct PodsState {
    /// Since when a group of one pod has had no room for the replica that it borrows.
    pub(crate) no_room_since: Option<Instant>,
    /// How fast the master's memory fills, in a group that may grow.
    pub(crate) fill: fill::Fill,
    /// Whether the API server would admit the pods that the operator is about to create.
    pub(crate) admissions: admissions::Admissions,
}

/// What is known about the mover pods.
#[derive(Clone, Debug, Default)]
pub(crate) struct BackupState {
    /// When the archiver last served its status.
    pub(crate) archiver_seen: Option<Timestamp>,
    /// The mover pods that have served their status, by UID, and since when they no longer do.
    pub(crate) silent_movers: BTreeMap<String, Option<Timestamp>>,
}

/// What the status needs from earlier reconciles.
#[derive(Clone, Debug, Default)]
pub(crate) struct StatusState {
    /// Where the master was when this process last saw its pod alive.
    pub(crate) living_master: Option<SocketAddr>,
    /// The servers that are at `maxmemory` or `maxclients`.
    pub(crate) exhaustion: exhaustion::Exhaustion,
}

/// How long something has lasted at `now`.
#[must_use]
pub fn lasted(since: Option<Instant>, now: Instant) -> Duration {
    since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
}
