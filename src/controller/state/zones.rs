//! The zones of a group's nodes, for pods without a zone label. Kubernetes sets that label only from 1.35.
//!
//! The operator may get Nodes but not watch them. It reads each once for all groups, and keeps the result while one has a pod there.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, PoisonError, Weak},
    time::{Duration, Instant},
};

use futures::future::join_all;
use k8s_openapi::api::core::v1::Node;
use kube::Client;
use tokio::sync::OnceCell;

use crate::{
    api::{self, label},
    controller::observe::{ANSWER_LIMIT, PodFacts, one_pod::Hosts},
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

/// The first group that needs a Node reads it, and the others wait for that result.
type Shared = OnceCell<Lookup>;

fn is_due(lookup: &Shared, now: Instant) -> bool {
    matches!(lookup.get(), Some(Lookup::Failed(at)) if now.saturating_duration_since(*at) >= RETRY)
}

/// The lookups of all groups, by node name.
#[derive(Debug, Default)]
pub(crate) struct Nodes {
    zones: Mutex<BTreeMap<String, Weak<Shared>>>,
    pub(crate) hosts: Hosts,
}

impl Nodes {
    fn lookup(&self, node: &str, now: Instant) -> Arc<Shared> {
        let mut all = self.zones.lock().unwrap_or_else(PoisonError::into_inner);
        let known = all.get(node).and_then(Weak::upgrade);
        known.filter(|it| !is_due(it, now)).unwrap_or_else(|| {
            let lookup = Arc::default();
            all.retain(|_, it| it.strong_count() > 0);
            all.insert(node.to_owned(), Arc::downgrade(&lookup));
            lookup
        })
    }
}

/// The lookups of one group, by node name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Zones(BTreeMap<String, Arc<Shared>>);

impl Zones {
    /// Sets the zone of the `pods` that lack one. Without a `client` it reads no Node. Until a Node is read, the zone that is
    /// `recorded` in the status applies.
    pub(crate) async fn fill(
        &mut self,
        shared: &Nodes,
        client: Option<&Client>,
        mut pods: Vec<&mut PodFacts>,
        recorded: &[api::Node],
        now: Instant,
    ) {
        pods.retain(|pod| pod.zone.is_none());
        let mut nodes: BTreeSet<String> = pods.iter().filter_map(|pod| pod.node.clone()).collect();
        self.0
            .retain(|node, lookup| !is_due(lookup, now) && nodes.remove(node));
        if let Some(client) = client {
            let reads = nodes.into_iter().map(|node| async move {
                let lookup = shared.lookup(&node, now);
                lookup.get_or_init(|| read(client, &node, now)).await;
                (node, lookup)
            });
            self.0.extend(join_all(reads).await);
        }
        for pod in pods {
            pod.zone = match pod.node.as_ref().and_then(|node| self.0.get(node)?.get()) {
                Some(Lookup::Done(zone)) => zone.clone(),
                Some(Lookup::Failed(_)) | None => recorded
                    .iter()
                    .find(|it| it.node == pod.node)
                    .and_then(|it| it.zone.clone()),
            };
        }
    }
}

async fn read(client: &Client, name: &str, now: Instant) -> Lookup {
    let nodes = Api::<Node>::all(client.clone());
    match tokio::time::timeout(ANSWER_LIMIT, nodes.get_metadata(name)).await {
        Ok(Ok(node)) => Lookup::Done(
            node.metadata
                .labels
                .and_then(|mut it| it.remove(label::ZONE)),
        ),
        Ok(Err(kube::Error::Api(status))) if matches!(status.code, 403 | 404) => Lookup::Done(None),
        Ok(Err(_)) | Err(_) => Lookup::Failed(now),
    }
}
