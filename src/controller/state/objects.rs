//! What the operator has written and compared, and which objects another controller keeps changing.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use jiff::Timestamp;

use crate::{
    controller::observe::Observation,
    kubernetes::{backoff::doubled, drift::baseline::Baselines, kind::ObjectId},
};

/// How many repairs of an object are tried before it counts as contested, and the operator backs
/// off.
const REPAIRS_MAX: u32 = 3;

/// The first pause before a contested object is repaired again. It doubles with each further
/// repair.
const TRUCE: Duration = Duration::from_mins(1);

/// The longest pause. Changes that are further apart count as unrelated.
const LONGEST_TRUCE: Duration = Duration::from_mins(10);

/// An object that was changed after the operator wrote it, and the repairs so far.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Drift {
    /// The field that differs now. `None` if the object was correct at the last check.
    pub field: Option<String>,
    /// The number of repairs without a long quiet period between them.
    pub repairs: u32,
    /// When it was last repaired.
    pub repaired: Instant,
    /// Whether the API server has yet to accept that repair.
    pub is_pending: bool,
}

impl Drift {
    /// Whether another client changes the object again after each repair.
    #[must_use]
    pub fn is_contested(&self) -> bool {
        self.repairs >= REPAIRS_MAX
    }

    /// The pause after the last repair.
    fn truce(&self) -> Duration {
        let again = self.repairs.saturating_sub(REPAIRS_MAX);
        doubled(TRUCE, again, LONGEST_TRUCE)
    }
}

/// What is known about the owned objects.
#[derive(Clone, Debug, Default)]
pub struct ObjectsState {
    /// The live resource version and the desired hash at each object's last comparison.
    pub verified: BTreeMap<ObjectId, (String, String)>,
    /// The hash of each object as it was written last.
    pub written: BTreeMap<ObjectId, String>,
    /// What admission rewrote in the objects.
    pub(crate) baselines: Baselines,
    /// The objects that another client has changed.
    pub drifts: BTreeMap<ObjectId, Drift>,
    /// Since when pods may have older files than the Secrets that they mount.
    pub stale_files_since: Option<Timestamp>,
    /// Since when the group has had the pods of a deleted StatefulSet.
    pub(crate) old_pods_since: Option<Instant>,
}

impl ObjectsState {
    /// Notes since when the pods of a deleted StatefulSet have been seen.
    pub(crate) fn note_old_pods(&mut self, observed: &Observation) {
        let since = self.old_pods_since.unwrap_or(observed.at);
        self.old_pods_since = (!observed.old_pods.is_empty()).then_some(since);
    }

    /// Records that a field was changed externally, and returns whether to repair it now.
    ///
    /// After a few repairs the operator backs off, so that it does not fight another controller in
    /// a loop.
    pub fn may_repair(&mut self, id: &ObjectId, field: String, now: Instant) -> bool {
        let drift = self.drifts.entry(id.clone()).or_insert(Drift {
            field: None,
            repairs: 0,
            repaired: now,
            is_pending: false,
        });
        drift.field = Some(field);
        if drift.is_pending {
            return true;
        }
        let passed = now.saturating_duration_since(drift.repaired);
        if drift.is_contested() && passed < drift.truce() {
            return false;
        }
        drift.repairs = if passed >= LONGEST_TRUCE && !drift.is_contested() {
            1
        } else {
            drift.repairs.saturating_add(1)
        };
        (drift.repaired, drift.is_pending) = (now, true);
        true
    }

    /// Notes that the API server has accepted an object with this hash.
    pub fn note_written(&mut self, id: ObjectId, hash: &str) {
        if let Some(drift) = self.drifts.get_mut(&id) {
            drift.is_pending = false;
        }
        self.written.insert(id, hash.to_owned());
    }

    /// Notes that an object is as it was written.
    pub fn is_as_written(&mut self, id: &ObjectId, now: Instant) {
        if let Some(drift) = self.drifts.get_mut(id) {
            (drift.field, drift.is_pending) = (None, false);
            if now.saturating_duration_since(drift.repaired) >= LONGEST_TRUCE {
                self.drifts.remove(id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::kind::Kind;

    #[test]
    fn what_is_changed_again_and_again_is_put_back_ever_more_seldom() {
        let id = ObjectId {
            kind: Kind::Service,
            name: "duke-oolong".to_owned(),
        };
        let begun = Instant::now();
        let mut state = ObjectsState::default();
        let repaired: Vec<u64> = (0..4000)
            .filter(|second| {
                let now = begun + Duration::from_secs(*second);
                let may = state.may_repair(&id, "spec.type".to_owned(), now);
                may.then(|| state.note_written(id.clone(), "a")).is_some()
            })
            .collect();
        assert_eq!(
            repaired,
            [0, 1, 2, 62, 182, 422, 902, 1502, 2102, 2702, 3302, 3902]
        );
    }
}
