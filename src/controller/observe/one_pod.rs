//! Observes what only a group of one pod, which has no Dukes, depends on: whether its node is being drained, whether the pod
//! template has other resources than the pod, and whether the agent has seen that it may, or may no longer, promote its server.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use k8s_openapi::api::{
    apps::v1::StatefulSet,
    core::v1::{Node, PodSpec, Taint},
};
use kube::Client;

use super::{ANSWER_LIMIT, Answer, DataPod, Observation, agent};
use crate::{
    api::names::Names,
    kubernetes::{kind::Kind, request::Api, resources::Resources},
    redis_client::{Credentials, Error},
    render::one_pod::{self, Stage},
};

/// How long one read of a Node serves all groups on it. The operator may get Nodes, but not watch them.
const REUSE: Duration = Duration::from_secs(5);
/// How long a refusal by the API server is reused.
const REUSE_REFUSAL: Duration = Duration::from_mins(5);
/// The prefixes of the taints with which autoscalers and termination handlers announce a drain.
const DRAIN_TAINTS: [&str; 4] = [
    "ToBeDeletedByClusterAutoscaler",
    "aws-node-termination-handler/",
    "cloud.google.com/impending-node-termination",
    "karpenter.sh/disrupt",
];

/// The state of the first data pod's node.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Host {
    /// No drain is known.
    #[default]
    Usable,
    /// It is cordoned, or tainted for removal.
    Draining,
    /// The operator may not read Nodes.
    Forbidden,
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct OnePodFacts {
    pub(crate) host: Host,
    /// Whether the pod template has other resources than the first pod.
    pub(crate) is_resized: bool,
    /// The stage that the agent acts on. It reports `Offered` also for `InUse`.
    pub(crate) confirmed: Option<Stage>,
}

impl Observation {
    /// The stage in the live ConfigMap.
    pub(crate) fn one_pod_stage(&self, names: &Names) -> Option<Stage> {
        one_pod::read(self.data_object(Kind::ConfigMap, names)?.downcast()?)
    }

    /// The data pod with ordinal 0, unless it has ended.
    pub(crate) fn first_pod(&self) -> Option<&DataPod> {
        let mut pods = self.data.iter();
        pods.find(|pod| pod.ordinal == 0 && !pod.facts.is_over())
    }
}

/// Whether a pod's successor would get other resources. Admission may have added some to the pod.
pub(crate) fn is_resized(pod: Option<&PodSpec>, set: Option<&StatefulSet>) -> bool {
    let template = set.and_then(|it| it.spec.template.spec.as_ref());
    let [present, next] = [pod, template].map(|it| it.map(Resources::requested));
    present
        .zip(next)
        .is_some_and(|(present, next)| !present.includes(&next))
}

/// Asks the first pod's agent which stage it acts on.
pub(crate) async fn ask_agent(
    observed: &Observation,
    credentials: Option<&Credentials>,
) -> Option<Stage> {
    let pod = observed.first_pod().filter(|it| it.facts.is_running())?;
    let read = |page: &str| serde_json::from_str::<Option<Stage>>(page).ok();
    let route = format!("/{}", one_pod::KEY);
    match agent::ask(&pod.facts, credentials, &route, read).await {
        Answer::Given(stage) => stage,
        // The agent of an earlier release never takes the permission.
        Answer::Missing(Error::Answered { .. }) => Some(Stage::Withdrawn),
        Answer::Missing(_) | Answer::NotAsked => None,
    }
}

/// The latest reads of Nodes, with the time until which each is reused.
#[derive(Debug, Default)]
pub(crate) struct Hosts(Mutex<BTreeMap<String, (Instant, Host)>>);

impl Hosts {
    /// The state of a node. A failed read leaves the former result in place.
    pub(crate) async fn state(&self, client: &Client, name: &str, now: Instant) -> Host {
        let known = self.known().get(name).copied();
        if let Some((_, host)) = known.filter(|(until, _)| now < *until) {
            return host;
        }
        let nodes = Api::<Node>::all(client.clone());
        let (reuse, host) = match tokio::time::timeout(ANSWER_LIMIT, nodes.get_opt(name)).await {
            Ok(Ok(node)) => (REUSE, node.as_ref().map(judge).unwrap_or_default()),
            Ok(Err(kube::Error::Api(status))) if status.code == 403 => {
                (REUSE_REFUSAL, Host::Forbidden)
            }
            Ok(Err(_)) | Err(_) => (REUSE, known.map(|(_, host)| host).unwrap_or_default()),
        };
        let mut known = self.known();
        known.retain(|_, (until, _)| now < *until + REUSE_REFUSAL);
        known.insert(name.to_owned(), (now + reuse, host));
        host
    }

    fn known(&self) -> MutexGuard<'_, BTreeMap<String, (Instant, Host)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn judge(node: &Node) -> Host {
    let announces_drain = |taint: &Taint| DRAIN_TAINTS.iter().any(|it| taint.key.starts_with(it));
    let is_draining = node.spec.as_ref().is_some_and(|spec| {
        spec.unschedulable == Some(true) || spec.taints.iter().flatten().any(announces_drain)
    });
    if is_draining {
        Host::Draining
    } else {
        Host::Usable
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::decode::Decode;

    #[test]
    fn a_cordon_or_an_autoscalers_taint_announces_a_drain() {
        let tainted = |key: &str| json!({ "taints": [{ "key": key, "effect": "NoSchedule" }] });
        for (spec, expected) in [
            (json!({}), Host::Usable),
            (json!({ "unschedulable": true }), Host::Draining),
            (tainted("karpenter.sh/disrupted"), Host::Draining),
            (tainted("ToBeDeletedByClusterAutoscaler"), Host::Draining),
            (
                tainted("DeletionCandidateOfClusterAutoscaler"),
                Host::Usable,
            ),
            (tainted("dedicated"), Host::Usable),
        ] {
            let node = Node::decode_value(&json!({ "spec": spec })).unwrap();
            assert_eq!(judge(&node), expected, "{spec}");
        }
    }
}
