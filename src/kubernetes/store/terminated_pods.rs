//! Remembers the pods that a kubelet has confirmed as stopped, which proves that their servers
//! accept no more writes.
//!
//! A force-deleted pod disappears from the API while its processes may still run. A pod that its
//! kubelet stopped shows that in its last version, which only a watch sees. The record is lost when
//! the operator restarts; a bootstrap then needs other evidence, which takes longer.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::{Arc, Mutex, PoisonError},
};

use k8s_openapi::api::core::v1::Pod;

use crate::kubernetes::pod::has_ended;

/// How many pods are remembered; the oldest are forgotten first.
const REMEMBERED: usize = 4_096;

/// The uids of the pods.
#[derive(Clone, Debug, Default)]
pub struct TerminatedPods(Arc<Mutex<Uids>>);

#[derive(Debug, Default)]
struct Uids {
    all: BTreeSet<String>,
    oldest_first: VecDeque<String>,
}

impl TerminatedPods {
    /// Records a pod if this version shows that it has stopped.
    pub fn note(&self, pod: &Pod) {
        let Some(uid) = pod.metadata.uid.clone().filter(|_| has_ended(pod)) else {
            return;
        };
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.all.insert(uid.clone()) {
            known.oldest_first.push_back(uid);
        }
        if known.all.len() > REMEMBERED
            && let Some(oldest) = known.oldest_first.pop_front()
        {
            known.all.remove(&oldest);
        }
    }

    /// Those of the given uids that are confirmed as stopped.
    #[must_use]
    pub fn among(&self, uids: &[&str]) -> BTreeSet<String> {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let ended = uids.iter().filter_map(|uid| known.all.get(*uid));
        ended.cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::decode::Decode;

    fn pod(uid: &str, deleted: bool, state: &str) -> Pod {
        let at = deleted.then_some("2026-11-28T09:00:00Z");
        Decode::decode_value(&json!({
            "metadata": {
                "uid": uid,
                "deletionTimestamp": at,
                "labels": { "kubernetes.lol/component": "pipeline" },
            },
            "status": { "containerStatuses": [{
                "name": "pipeline", "image": "", "imageID": "", "ready": false, "restartCount": 0,
                "state": { state: { "exitCode": 0 } },
            }] },
        }))
        .unwrap()
    }

    #[test]
    fn only_a_pod_that_its_kubelet_stopped_has_ended() {
        let ended = TerminatedPods::default();
        ended.note(&pod("stopped", true, "terminated"));
        ended.note(&pod("forced", true, "running"));
        ended.note(&pod("crashed", false, "terminated"));
        let asked = ["stopped", "forced", "crashed", "unknown"];
        let found = ended.among(&asked);
        assert_eq!(found, BTreeSet::from(["stopped".to_owned()]));
    }

    #[test]
    fn the_oldest_are_forgotten() {
        let ended = TerminatedPods::default();
        for number in 0..=REMEMBERED {
            ended.note(&pod(&number.to_string(), true, "terminated"));
        }
        let last = REMEMBERED.to_string();
        assert!(ended.among(&["0"]).is_empty());
        assert_eq!(ended.among(&[last.as_str()]).len(), 1);
    }
}
