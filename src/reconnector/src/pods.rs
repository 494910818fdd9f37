//! Decides which data pods and Dukes may be lost, from what the API server reports. No I/O.
//!
//! Addresses come from the pod's status, which its kubelet writes. A suspected pod is only probed: suspicion alone aborts
//! no connection.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::{Duration, Instant},
};

use kube::{ResourceExt as _, core::Object};
use pipeline_model::api::label;
use serde::Deserialize;

/// How long a pod that has ended is remembered.
const RETENTION: Duration = Duration::from_mins(1);

/// The fields of a Pod that matter here. The whole type would multiply the memory that a list needs.
pub(crate) type Pod = Object<Spec, Status>;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Spec {
    host_network: bool,
    node_name: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Status {
    phase: String,
    #[serde(rename = "podIPs")]
    addresses: Vec<Address>,
    conditions: Vec<Condition>,
}

#[derive(Clone, Debug, Deserialize)]
struct Address {
    ip: String,
}

#[derive(Clone, Debug, Deserialize)]
struct Condition {
    r#type: String,
    status: String,
}

/// The signs that a pod may be lost. Any change in them triggers a new sweep.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
struct Signs {
    /// The pod has the role label `out-of-sync`, which the operator sets when the Dukes lose contact with it, long before
    /// Kubernetes notices.
    is_out_of_sync: bool,
    is_unready: bool,
    is_terminating: bool,
    /// When the pod was first seen deleted or completed.
    ended: Option<Instant>,
}

#[derive(Debug, Eq, PartialEq)]
struct Record {
    /// `NAMESPACE/NAME`.
    name: String,
    node: String,
    /// The pod's role label. A change of a suspected pod's role may follow a failover, so it also triggers a sweep.
    role: Option<String>,
    addresses: Vec<IpAddr>,
    signs: Signs,
}

impl Record {
    fn is_suspected(&self) -> bool {
        self.signs != Signs::default() && !self.addresses.is_empty()
    }
}

/// A pod that may be lost.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Suspect {
    /// `NAMESPACE/NAME`.
    pub(crate) name: String,
    /// When it ended. From then on, another pod may have its address.
    pub(crate) ended: Option<Instant>,
}

/// What one sweep needs to know.
#[derive(Debug, Default)]
pub(crate) struct Targets {
    pub(crate) suspects: BTreeMap<IpAddr, Suspect>,
    /// The addresses of all data pods and Dukes. Connections from them are left alone, because Dukes and agents interpret
    /// how a connection ends.
    pub(crate) members: BTreeSet<IpAddr>,
}

/// The data pods and Dukes of one watch, by UID.
#[derive(Debug, Default)]
pub(crate) struct Pods(BTreeMap<String, Record>);

impl Pods {
    /// Records a pod's state. Returns whether that raises a new suspicion.
    pub(crate) fn record(&mut self, pod: &Pod, is_deleted: bool, now: Instant) -> bool {
        let uid = pod.uid().unwrap_or_default();
        let empty = Status::default();
        let status = pod.status.as_ref().unwrap_or(&empty);
        let former = self.0.get(&uid);
        let has_ended = is_deleted || matches!(&*status.phase, "Succeeded" | "Failed");
        let ended = former.and_then(|it| it.signs.ended).unwrap_or(now);
        let mut conditions = status.conditions.iter();
        let role = pod.labels().get(label::ROLE);
        let signs = Signs {
            is_out_of_sync: role.is_some_and(|it| it == label::ROLE_OUT_OF_SYNC),
            is_unready: !conditions.any(|it| it.r#type == "Ready" && it.status == "True"),
            is_terminating: pod.metadata.deletion_timestamp.is_some(),
            ended: has_ended.then_some(ended),
        };
        // A pod in the host's network has the node's address, and a completed pod has already lost its own.
        let listed = status.addresses.iter().filter(|_| !pod.spec.host_network);
        let addresses = if has_ended {
            former.map(|it| it.addresses.clone()).unwrap_or_default()
        } else {
            listed.filter_map(|it| it.ip.parse().ok()).collect()
        };
        let record = Record {
            name: format!("{}/{}", pod.namespace().unwrap_or_default(), pod.name_any()),
            node: pod.spec.node_name.clone(),
            role: role.cloned(),
            addresses,
            signs,
        };
        let is_news = record.is_suspected() && former != Some(&record);
        self.0.insert(uid, record);
        is_news
    }

    /// Records that the pods missing from a new list ended after `known`, when the table was last current.
    pub(crate) fn end_all_but(&mut self, listed: &BTreeSet<String>, known: Instant) {
        for (_, record) in self.0.iter_mut().filter(|(uid, _)| !listed.contains(*uid)) {
            record.signs.ended.get_or_insert(known);
        }
    }

    /// Forgets the pods that ended long ago, and adds the others to `targets`.
    pub(crate) fn collect(&mut self, targets: &mut Targets, now: Instant) {
        let is_recent = |ended| now.duration_since(ended) < RETENTION;
        self.0.retain(|_, it| it.signs.ended.is_none_or(is_recent));
        for record in self.0.values() {
            let ended = record.signs.ended;
            if ended.is_none() {
                targets.members.extend(&record.addresses);
            }
            for address in record.addresses.iter().filter(|_| record.is_suspected()) {
                if ended.is_none() || !targets.suspects.contains_key(address) {
                    let name = record.name.clone();
                    targets.suspects.insert(*address, Suspect { name, ended });
                }
            }
        }
    }

    /// The name of a pod that certainly has a network namespace on this node.
    pub(crate) fn running_on(&self, node: &str) -> Option<String> {
        let mut records = self.0.values().filter(|it| !it.addresses.is_empty());
        let found = records.find(|it| it.node == node && !it.is_suspected());
        found.map(|it| it.name.clone())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const ADDRESS: &str = "10.0.0.7";

    /// A healthy master, with one value replaced.
    fn pod(uid: &str, path: &[&str], value: Value) -> Pod {
        let mut pod = json!({
            "metadata": { "namespace": "shop", "name": uid, "uid": uid, "labels": { (label::ROLE): "master" } },
            "spec": { "nodeName": "node-1" },
            "status": {
                "phase": "Running",
                "podIPs": [{ "ip": ADDRESS }, { "ip": "fd00::7" }],
                "conditions": [{ "type": "Ready", "status": "True" }],
            },
        });
        *path.iter().fold(&mut pod, |it, key| &mut it[key]) = value;
        serde_json::from_value(pod).unwrap()
    }

    fn healthy(uid: &str) -> Pod {
        pod(uid, &["kind"], json!("Pod"))
    }

    fn targets(pods: &mut Pods, now: Instant) -> Targets {
        let mut targets = Targets::default();
        pods.collect(&mut targets, now);
        targets
    }

    #[test]
    fn each_sign_raises_one_suspicion_until_the_pod_recovers() {
        let signs: [(&[&str], Value); 3] = [
            (&["metadata", "labels", label::ROLE], json!("out-of-sync")),
            (&["status", "conditions"], json!([])),
            (
                &["metadata", "deletionTimestamp"],
                json!("2027-01-01T00:00:00Z"),
            ),
        ];
        for (path, value) in signs {
            let (mut pods, now) = (Pods::default(), Instant::now());
            assert!(!pods.record(&healthy("a"), false, now));
            assert_eq!(pods.running_on("node-1").as_deref(), Some("shop/a"));
            let changed = pod("a", path, value);
            assert!(pods.record(&changed, false, now), "{path:?}");
            assert!(!pods.record(&changed, false, now), "{path:?}");
            assert_eq!(targets(&mut pods, now).suspects.len(), 2);
            assert_eq!(pods.running_on("node-1"), None);
            assert!(!pods.record(&healthy("a"), false, now));
            let recovered = targets(&mut pods, now);
            assert_eq!((recovered.suspects.len(), recovered.members.len()), (0, 2));
        }
    }

    #[test]
    fn a_master_that_was_already_unready_is_examined_again_when_it_is_replaced() {
        let (mut pods, now) = (Pods::default(), Instant::now());
        let mut unready = pod("a", &["status", "conditions"], json!([]));
        assert!(pods.record(&unready, false, now));
        unready
            .labels_mut()
            .insert(label::ROLE.into(), label::ROLE_REPLICA.into());
        assert!(pods.record(&unready, false, now));
    }

    #[test]
    fn a_pod_cannot_claim_its_nodes_address_or_one_that_it_had() {
        let (mut pods, now) = (Pods::default(), Instant::now());
        let mut on_host = pod("a", &["spec", "hostNetwork"], json!(true));
        on_host.status.as_mut().unwrap().conditions.clear();
        assert!(!pods.record(&on_host, false, now));
        assert!(!pods.record(&pod("b", &["status", "phase"], json!("Failed")), false, now));
        let targets = targets(&mut pods, now);
        assert!(targets.suspects.is_empty() && targets.members.is_empty());
    }

    #[test]
    fn a_deleted_pod_is_suspected_for_a_minute_unless_another_suspect_has_its_address() {
        let (mut pods, start) = (Pods::default(), Instant::now());
        let suspect = |pods: &mut Pods, now| {
            let found = targets(pods, now)
                .suspects
                .remove(&ADDRESS.parse().unwrap());
            found.map(|it| (it.name, it.ended))
        };
        pods.record(&healthy("b"), false, start);
        assert!(pods.record(&healthy("b"), true, start));
        assert_eq!(
            suspect(&mut pods, start),
            Some(("shop/b".into(), Some(start)))
        );
        assert!(targets(&mut pods, start).members.is_empty());
        pods.record(
            &pod("a", &["status", "conditions"], json!([])),
            false,
            start,
        );
        assert_eq!(suspect(&mut pods, start), Some(("shop/a".into(), None)));
        pods.record(&healthy("a"), false, start);
        assert_eq!(suspect(&mut pods, start + RETENTION), None);
    }
}
