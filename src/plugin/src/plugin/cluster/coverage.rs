//! Finds out, for `explain`, whether a reconnector covers the clients of a namespace's groups when a node is lost.
//!
//! The reconnector is an optional DaemonSet that aborts connections to the pods of a lost node. Without it, a client that has no
//! timeout can hang for 15 minutes.

use std::time::Duration;

use futures::{StreamExt as _, stream};
use k8s_openapi::api::{apps::v1::DaemonSet, core::v1::Pod};
use kube::{Client, Resource as _, ResourceExt as _, api::ListParams, core::Request};
use serde::Serialize;
use tokio::time::sleep;

use super::Cluster;
use crate::kubernetes::request::Api;

const SELECTOR: &str = "app.kubernetes.io/name=pipelineoperator-reconnector";
/// The gauge that is 1 on a node where the reconnector has traced a pod's connection through a Service.
const TRACED: &str = "pipeline_reconnector_service_traced ";
const REQUESTS_MAX: usize = 32;
/// The time for the metrics of all nodes.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, Eq, PartialEq, Serialize)]
enum State {
    Covered,
    PartlyCovered,
    NotCovered,
    Unknown,
}

/// The part of `explain` that concerns a lost node.
#[derive(Debug, Serialize)]
pub(crate) struct Coverage {
    state: State,
    message: String,
}

impl Coverage {
    pub(crate) async fn read(cluster: &Cluster) -> Self {
        let daemon_sets = Api::<DaemonSet>::all(cluster.client.clone());
        let selector = ListParams::default().labels(SELECTOR);
        let Ok(found) = daemon_sets.list(&selector).await else {
            return Self {
                state: State::Unknown,
                message: format!(
                    "The DaemonSets of all namespaces could not be listed, so it is unknown whether a reconnector runs. Check with:\n  \
                     kubectl get daemonset --all-namespaces -l {SELECTOR}"
                ),
            };
        };
        let Some(reconnector) = found
            .items
            .iter()
            .find(|it| watches(it, &cluster.namespace))
        else {
            return Self::absent(&cluster.namespace);
        };
        Self::of(reconnector, &metrics(&cluster.client, reconnector).await)
    }

    fn absent(namespace: &str) -> Self {
        Self {
            state: State::NotCovered,
            message: format!(
                "Not covered: no reconnector watches namespace {namespace}, so a client without timeouts can hang for 15 minutes.\n  \
                 Set the Helm value reconnector.enabled=true, apply reconnector.yaml, or configure timeouts (docs/lost-node.md)."
            ),
        }
    }

    /// `metrics` has the page of each pod that answered.
    fn of(reconnector: &DaemonSet, metrics: &[String]) -> Self {
        let status = reconnector.status.clone().unwrap_or_default();
        let (ready, desired) = (status.number_ready, status.desired_number_scheduled);
        let nodes = format!("the reconnector is Ready on {ready} of {desired} nodes");
        let (name, home) = (
            reconnector.name_any(),
            reconnector.namespace().unwrap_or_default(),
        );
        let advice = format!(
            "Its events and logs give the reason:\n  kubectl describe daemonset -n {home} {name}\n  \
             kubectl logs -n {home} -l {SELECTOR} --prefix"
        );
        let lines = metrics.iter().flat_map(|page| page.lines());
        let gauges: Vec<_> = lines.filter_map(|it| it.strip_prefix(TRACED)).collect();
        let traced = gauges.iter().filter(|it| **it == "1").count();
        let all = usize::try_from(desired).unwrap_or(usize::MAX);
        let (state, message) = match ready {
            0 => (State::NotCovered, format!("Not covered: {nodes}. {advice}")),
            _ if ready < desired => (
                State::PartlyCovered,
                format!("Partly covered: {nodes}. {advice}"),
            ),
            _ if gauges.len() < all => (
                State::Unknown,
                format!(
                    "Unconfirmed: {nodes}, but only {} of them reported whether it covers connections through a Service.\n  \
                     That needs a reconnector of this release, and permission to list pods and get pods/proxy in namespace {home}.",
                    gauges.len()
                ),
            ),
            _ if traced < all => (
                State::Unknown,
                format!(
                    "Unconfirmed: {nodes}, and has traced a pod's connection through a Service on {traced} of them.\n  \
                     That is normal for nodes without clients. Otherwise check the network plugin (docs/lost-node.md)."
                ),
            ),
            _ => (
                State::Covered,
                format!(
                    "Covered: {nodes}, and has traced a pod's connection through a Service on each."
                ),
            ),
        };
        Self { state, message }
    }

    /// A paragraph that ends with a line break.
    pub(crate) fn text(&self) -> String {
        format!("Clients after a lost node\n  {}\n", self.message)
    }
}

/// The metrics of the DaemonSet's pods, without those that cannot be read in time.
async fn metrics(client: &Client, reconnector: &DaemonSet) -> Vec<String> {
    let (home, uid) = (
        reconnector.namespace().unwrap_or_default(),
        reconnector.uid(),
    );
    let pods = Api::<Pod>::namespaced(client.clone(), &home);
    let selector = ListParams::default().labels(SELECTOR);
    let Ok(pods) = pods.list_metadata(&selector).await else {
        return Vec::new();
    };
    let request = Request::new(Pod::url_path(&(), Some(home.as_str())));
    let mut requests = Vec::new();
    for pod in pods.items {
        let mut owners = pod.metadata.owner_references.iter().flatten();
        let is_owned = owners.any(|it| Some(&it.uid) == uid.as_ref());
        // The API server connects to the pod's first port.
        let name = pod.metadata.name.as_deref().unwrap_or_default();
        if is_owned
            && pod.metadata.deletion_timestamp.is_none()
            && let Ok(built) = request.get_subresource("proxy/metrics", name)
        {
            requests.push(client.request_text(built));
        }
    }
    let pages = stream::iter(requests).buffer_unordered(REQUESTS_MAX);
    let pages: Vec<_> = pages.take_until(sleep(TIMEOUT)).collect().await;
    pages.into_iter().flatten().collect()
}

fn watches(reconnector: &DaemonSet, namespace: &str) -> bool {
    let pod = reconnector.spec.template.spec.iter();
    let mut variables = pod
        .flat_map(|it| &it.containers)
        .flat_map(|it| it.env.iter().flatten());
    let watched = variables.find(|it| it.name == "WATCH_NAMESPACE");
    let watched = watched
        .and_then(|it| it.value.as_deref())
        .filter(|it| !it.is_empty());
    watched.is_none_or(|list| list.split(',').any(|it| it == namespace))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::decode::Decode as _;

    fn reconnector(watched: &str, ready: i32) -> DaemonSet {
        let container = json!({ "name": "reconnector", "env": [{ "name": "WATCH_NAMESPACE", "value": watched }] });
        let reconnector = DaemonSet::decode_value(&json!({
            "metadata": { "name": "its-name", "namespace": "kube-system" },
            "spec": { "selector": {}, "template": { "spec": { "containers": [container] } } },
            "status": { "numberReady": ready, "desiredNumberScheduled": 3 },
        }));
        reconnector.unwrap()
    }

    #[test]
    fn coverage_needs_a_reconnector_that_watches_the_namespace() {
        for (watched, expected) in [("", true), ("jobs,shop", true), ("jobs,shop-2", false)] {
            assert_eq!(watches(&reconnector(watched, 3), "shop"), expected);
        }
        let absent = Coverage::absent("shop");
        assert_eq!(absent.state, State::NotCovered);
        assert!(absent.text().contains("reconnector.enabled=true"));
    }

    #[test]
    fn coverage_needs_readiness_and_a_traced_connection_on_every_node() {
        let page = |gauge: char| format!("# TYPE {TRACED}gauge\n{TRACED}{gauge}\n# EOF\n");
        for (ready, gauges, state, words) in [
            (3, "111", State::Covered, "Ready on 3 of 3 nodes"),
            (3, "101", State::Unknown, "Service on 2 of them"),
            (3, "000", State::Unknown, "Service on 0 of them"),
            (3, "11", State::Unknown, "only 2 of them reported"),
            (3, "", State::Unknown, "pods/proxy in namespace kube-system"),
            (
                2,
                "111",
                State::PartlyCovered,
                "kubectl logs -n kube-system",
            ),
            (
                0,
                "",
                State::NotCovered,
                "describe daemonset -n kube-system its-name",
            ),
        ] {
            let metrics: Vec<_> = gauges.chars().map(page).collect();
            let coverage = Coverage::of(&reconnector("", ready), &metrics);
            assert_eq!(coverage.state, state, "{coverage:?}");
            assert!(coverage.text().contains(words), "{coverage:?}");
        }
    }
}
