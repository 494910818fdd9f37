//! Observations that outlast one reconcile.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use super::zones;
use crate::{
    controller::observe::{Kubelet, incident::Incidents, warning::Warning},
    kubernetes::backoff::doubled,
};

/// How long the kubelets' state is reused. They renew their Leases every ten seconds.
const KUBELET_PAUSE: Duration = Duration::from_secs(1);

/// The longest reuse while nothing changes. A group may wait for a user for days.
const LONGEST_KUBELET_PAUSE: Duration = Duration::from_secs(8);

/// The result of the last check of the kubelets.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct KubeletProbe {
    /// The state of each kubelet, by node name.
    pub found: BTreeMap<String, Kubelet>,
    at: Instant,
    /// How many consecutive checks have repeated this result.
    repeated: u32,
}

impl KubeletProbe {
    /// Records a new result. `known` is the previous one.
    #[must_use]
    pub fn of(found: BTreeMap<String, Kubelet>, known: Option<&Self>, now: Instant) -> Self {
        let same = known.filter(|known| known.found == found);
        Self {
            found,
            at: now,
            repeated: same.map_or(0, |known| known.repeated.saturating_add(1)),
        }
    }

    /// Whether the result is recent enough, and covers these nodes.
    #[must_use]
    pub fn answers(&self, nodes: &[String], now: Instant) -> bool {
        let pause = doubled(KUBELET_PAUSE, self.repeated, LONGEST_KUBELET_PAUSE);
        let is_fresh = now.saturating_duration_since(self.at) < pause;
        is_fresh && nodes.iter().all(|node| self.found.contains_key(node))
    }
}

/// What earlier reconciles have observed. The planner only reads it.
#[derive(Clone, Debug, Default)]
pub struct Observations {
    /// Whether the operator [reached](Observation::is_in_reach) the group in the last reconcile.
    pub is_in_reach: Option<bool>,
    /// Whether a request to one of its pods timed out then.
    pub(crate) is_unresponsive: bool,
    /// The warning events of Kubernetes' controllers, by the uid of the object.
    pub warnings: BTreeMap<String, Warning>,
    /// The last check of the kubelets of vanished data pods.
    pub kubelets: Option<KubeletProbe>,
    /// The uids of the PVCs that existed before the group's StatefulSet.
    pub older_claims: BTreeSet<String>,
    /// What the agents reported last.
    pub(crate) incidents: Incidents,
    /// The zones of the nodes that the pods run on.
    pub(crate) zones: zones::Zones,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kubelets_of_which_nothing_is_heard_are_asked_about_ever_more_seldom() {
        let nodes = ["node-1".to_owned()];
        let found: BTreeMap<_, _> = [("node-1".to_owned(), Kubelet::NotReady)].into();
        let begun = Instant::now();
        let mut known: Option<KubeletProbe> = None;
        let asked: Vec<u64> = (0..32)
            .filter(|second| {
                let now = begun + Duration::from_secs(*second);
                if known
                    .as_ref()
                    .is_some_and(|known| known.answers(&nodes, now))
                {
                    return false;
                }
                known = Some(KubeletProbe::of(found.clone(), known.as_ref(), now));
                true
            })
            .collect();
        assert_eq!(asked, [0, 1, 3, 7, 15, 23, 31]);
        let now = begun + Duration::from_secs(32);
        let known = known.unwrap();
        assert!(known.answers(&nodes, now));
        assert!(!known.answers(&["node-2".to_owned()], now));
        let news = KubeletProbe::of(
            [("node-1".to_owned(), Kubelet::Gone)].into(),
            Some(&known),
            now,
        );
        assert!(!news.answers(&nodes, now + Duration::from_secs(1)));
    }
}
