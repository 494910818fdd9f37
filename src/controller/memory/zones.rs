//! The zones of a group's nodes, for pods without a zone label. Kubernetes sets that label only from 1.35.
//!
//! The operator may get Nodes but not watch them. It reads each once, and keeps the result while the group has a pod there.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use futures::future::join_all;
use k8s_openapi::api::core::v1::Node;
use kube::Client;

use crate::{
    api::{self, label},
    controller::observe::{ANSWER_LIMIT, PodFacts},
    kubernetes::request::Api,
};

/// How long after a failed read the operator tries again.
const RETRY: Duration = Duration::from_mins(1);

#[derive(Clone, Debug)]
enum Lookup {
    /// `None` if the Node has no zone, is gone, or may not be read.
    Done(Option<String>),
    Failed(Instant),
}

/// The lookups by node name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Zones(BTreeMap<String, Lookup>);

impl Zones {
    /// Sets the zone of the `pods` that lack one. Without a `client` it reads no Node. Until a Node is read, the zone that is
    /// `recorded` in the status applies.
    pub(crate) async fn fill(
        &mut self,
        client: Option<&Client>,
        mut pods: Vec<&mut PodFacts>,
        recorded: &[api::Node],
        now: Instant,
    ) {
        pods.retain(|pod| pod.zone.is_none());
        let mut nodes: BTreeSet<String> = pods.iter().filter_map(|pod| pod.node.clone()).collect();
        self.0.retain(|node, lookup| {
            let is_due =
                matches!(lookup, Lookup::Failed(at) if now.saturating_duration_since(*at) >= RETRY);
            !is_due && nodes.remove(node)
        });
        if let Some(client) = client {
            let reads = nodes.into_iter().map(|node| read(client, node, now));
            self.0.extend(join_all(reads).await);
        }
        for pod in pods {
            pod.zone = match pod.node.as_ref().and_then(|node| self.0.get(node)) {
                Some(Lookup::Done(zone)) => zone.clone(),
                Some(Lookup::Failed(_)) | None => recorded
                    .iter()
                    .find(|it| it.node == pod.node)
                    .and_then(|it| it.zone.clone()),
            };
        }
    }
}

async fn read(client: &Client, name: String, now: Instant) -> (String, Lookup) {
    let nodes = Api::<Node>::all(client.clone());
    let lookup = match tokio::time::timeout(ANSWER_LIMIT, nodes.get_metadata(&name)).await {
        Ok(Ok(node)) => Lookup::Done(
            node.metadata
                .labels
                .and_then(|mut it| it.remove(label::ZONE)),
        ),
        Ok(Err(kube::Error::Api(status))) if matches!(status.code, 403 | 404) => Lookup::Done(None),
        Ok(Err(_)) | Err(_) => Lookup::Failed(now),
    };
    (name, lookup)
}
