//! Starts all of the operator's watch caches, and wakes the Pipeline that a changed object belongs to.

use std::{
    collections::HashMap,
    fmt::Debug,
    sync::{Arc, Mutex, PoisonError},
};

use futures::{FutureExt as _, Stream, StreamExt as _, future::try_join_all};
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::{
    Client, Resource,
    core::{DeserializeGuard, ObjectMeta},
    runtime::{
        reflector::{ObjectRef, store::WriterDropped},
        watcher,
    },
};
use tokio::{
    sync::{mpsc::UnboundedSender, watch},
    task::JoinSet,
};

use self::{classes::Classes, named_secret::NamedSecrets, terminated_pods::TerminatedPods};
use super::{
    cache::{
        Cache, Change, by_label,
        reads::{Log, Read},
    },
    decode::Decode,
    kind::{Kind, Object, ObjectId, Owned},
    request::Api,
};
use crate::api::{
    Pipeline, PipelineSpec,
    label::{DEFAULTS, GROWN_MEMORY, SUPERSEDED},
    sharded::SLOT_MAP,
};

pub mod classes;
pub mod named_secret;
pub mod terminated_pods;

/// A Pipeline that may not be readable.
pub type Guarded = DeserializeGuard<Pipeline>;

/// The label selector for owned objects. Other Secrets are watched only if a spec names them.
const OWNED: &str = "app.kubernetes.io/managed-by=pipeline-operator";

/// The infix in the names of data pods' PVCs: `<template>-pipeline-<NAME>-<N>`. Labels cannot identify them, because a
/// StatefulSet sets none on an existing PVC, such as a restored one.
const CLAIMS: &str = "-pipeline-";

/// What was read from the caches.
pub(crate) struct Reads {
    objects: Box<[Read]>,
    named_secrets: Box<[named_secret::Read]>,
    class_changes: u64,
}

macro_rules! caches {
    ($(#[$doc:meta] $kind:ident $name:literal $type:ty => $field:ident: $cache:ident;)*) => {
        /// The caches.
        #[derive(Clone, Debug)]
        pub struct Caches {
            /// The Pipelines themselves.
            pub pipelines: Cache<Guarded>,
            /// Data pods and Dukes.
            pub pods: Cache<Pod>,
            /// The data pods' volume claims, which outlive Pipelines.
            pub claims: Cache<PersistentVolumeClaim>,
            /// The pods that a kubelet has confirmed as stopped.
            pub ended: TerminatedPods,
            /// The users' Secrets that specs refer to.
            pub named_secrets: NamedSecrets,
            /// The classes that groups of all namespaces share.
            pub classes: Classes,
            $(#[$doc] pub $field: $cache<$type>,)*
        }

        impl Caches {
            /// Starts all watches.
            pub(crate) fn watch(source: &Source<'_>) -> Self {
                let (pipelines, ended) = (source.pipelines(), TerminatedPods::default());
                Self {
                    pods: source.pods(&pipelines, &ended),
                    claims: source.claims(&pipelines),
                    named_secrets: NamedSecrets::new(source.client.clone(), source.wake.clone()),
                    classes: Classes::watch(source),
                    $($field: OwnedCache::start(source, &pipelines),)*
                    pipelines,
                    ended,
                }
            }

            /// Caches without watches; `list` returns the objects of a resource as a JSON array.
            #[cfg(test)]
            pub(crate) fn of(client: Client, list: impl Fn(&str) -> Vec<u8>) -> Self {
                fn decoded<K: Decode>(json: &[u8]) -> Vec<K> {
                    let items: Vec<serde_json::Value> = serde_json::from_slice(json).unwrap();
                    items.iter().map(|item| K::decode_value(item).unwrap()).collect()
                }
                let (wake, _) = tokio::sync::mpsc::unbounded_channel();
                Self {
                    pipelines: Cache::of(decoded(&list("pipeline"))),
                    pods: Cache::indexed(decoded(&list("pods"))),
                    claims: Cache::indexed(decoded(&list("persistentvolumeclaims"))),
                    ended: TerminatedPods::default(),
                    named_secrets: NamedSecrets::new(client, wake),
                    classes: Classes::of(decoded(&list("pipelineclass"))),
                    $($field: {
                        let listed = list(&Kind::$kind.resource().plural);
                        Cache::<$type>::indexed(decoded(&listed)).into()
                    },)*
                }
            }

            /// Waits until every cache has its first complete list.
            pub async fn ready(&self) {
                let lists = [
                    self.pipelines.ready().boxed(),
                    self.pods.ready().boxed(),
                    self.claims.ready().boxed(),
                    $(self.$field.ready().boxed(),)*
                ];
                if let Err(error) = try_join_all(lists).await {
                    tracing::error!(%error, "a watch ended before its first list");
                }
                self.classes.ready().await;
            }

            /// Runs `read` on these caches, and also returns a record of its reads. The record omits [`Self::ended`].
            pub(crate) fn record<T>(&self, read: impl FnOnce(&Self) -> T) -> (T, Reads) {
                let (objects, named_secrets) = (Log::on(), Log::on());
                let class_changes = self.classes.changes();
                let result = read(&Self {
                    pipelines: self.pipelines.recording(&objects),
                    pods: self.pods.recording(&objects),
                    claims: self.claims.recording(&objects),
                    ended: self.ended.clone(),
                    named_secrets: self.named_secrets.recording(&named_secrets),
                    classes: self.classes.clone(),
                    $($field: self.$field.recording(&objects),)*
                });
                let reads = Reads {
                    objects: objects.edit(std::mem::take).unwrap_or_default().into(),
                    named_secrets: named_secrets.edit(std::mem::take).unwrap_or_default().into(),
                    class_changes,
                };
                (result, reads)
            }

            /// Whether all the reads would return the same now.
            pub(crate) fn is_unchanged(&self, reads: &Reads) -> bool {
                let Self { pipelines, pods, claims, ended: _, named_secrets, classes, $($field,)* } = self;
                pipelines.is_unchanged(&reads.objects)
                    && pods.is_unchanged(&reads.objects)
                    && claims.is_unchanged(&reads.objects)
                    && named_secrets.is_unchanged(&reads.named_secrets)
                    && classes.changes() == reads.class_changes
                    $(&& $field.cache().is_unchanged(&reads.objects))*
            }

            /// Passes a change of an owned object to caches without watches.
            #[cfg(test)]
            pub(crate) fn deliver(&self, object: Object, is_deleted: bool) {
                match object {
                    $(Object::$kind(object) => {
                        let event = if is_deleted { watcher::Event::Delete } else { watcher::Event::Apply };
                        self.$field.cache().deliver(&event(Arc::unwrap_or_clone(object)));
                    })*
                }
            }

            /// The objects of all owned kinds that carry a Pipeline's label.
            pub(crate) fn labelled(&self, namespace: &str, pipeline: &str) -> Vec<Object> {
                let mut all = Vec::new();
                $(
                    let found = self.$field.cache().of_pipeline(namespace, pipeline);
                    all.extend(found.into_iter().map(Object::$kind));
                )*
                all
            }

            /// Keeps the response to a write until the watch delivers it.
            pub(super) fn remember(&self, object: Object, is_created: bool) {
                match object {
                    $(Object::$kind(object) => {
                        self.$field.cache().remember(Arc::unwrap_or_clone(object), is_created);
                    })*
                }
            }

            /// Drops the kept response of an object that the operator deleted.
            pub(super) fn forget(&self, namespace: &str, id: &ObjectId) {
                match id.kind {
                    $(Kind::$kind => self.$field.cache().forget(namespace, &id.name),)*
                }
            }
        }
    };
}
pipeline_model::owned_kinds!(caches);

/// The cache of an owned kind, whether its watch starts at once or on demand.
trait OwnedCache<K: Owned> {
    fn start(source: &Source<'_>, pipelines: &Cache<Guarded>) -> Self;

    fn cache(&self) -> &Cache<K>;
}

impl<K: Decode + Owned> OwnedCache<K> for Cache<K> {
    fn start(source: &Source<'_>, pipelines: &Cache<Guarded>) -> Self {
        source.owned(pipelines)
    }

    fn cache(&self) -> &Self {
        self
    }
}

impl<K: Decode + Owned> OwnedCache<K> for OnDemand<K> {
    fn start(source: &Source<'_>, pipelines: &Cache<Guarded>) -> Self {
        source.owned_on_demand(pipelines)
    }

    fn cache(&self) -> &Cache<K> {
        &self.cache
    }
}

#[cfg(test)]
impl<K: Owned> From<Cache<K>> for OnDemand<K> {
    fn from(cache: Cache<K>) -> Self {
        Self::new(cache)
    }
}

/// The cache of a kind whose CRD may not be installed. If it is not, the watch starts only once a spec asks for the kind.
#[derive(Clone, Debug)]
pub struct OnDemand<K: Resource<DynamicType = ()> + Clone + 'static> {
    /// Empty until the watch starts.
    pub cache: Cache<K>,
    is_wanted: watch::Sender<bool>,
}

impl<K: Resource<DynamicType = ()> + Clone + 'static> OnDemand<K> {
    /// A cache that no spec has asked for yet.
    #[must_use]
    pub fn new(cache: Cache<K>) -> Self {
        let is_wanted = watch::Sender::default();
        Self { cache, is_wanted }
    }

    /// Start-up does not wait for the kind. An attempt to create an object finds an existing one.
    #[expect(clippy::unused_self, reason = "called like `Cache::ready`")]
    fn ready(&self) -> std::future::Ready<Result<(), WriterDropped>> {
        std::future::ready(Ok(()))
    }

    fn recording(&self, log: &Log<Read>) -> Self {
        Self {
            cache: self.cache.recording(log),
            is_wanted: self.is_wanted.clone(),
        }
    }

    /// Starts the watch, if it is not running.
    fn want(&self) {
        self.is_wanted
            .send_if_modified(|is_wanted| !std::mem::replace(is_wanted, true));
    }
}

/// What is needed to start watches and deliver their wake-ups.
pub struct Source<'a> {
    /// The client for watches, which tolerates long silences.
    pub client: Client,
    /// The namespace to watch. `None` watches all namespaces.
    pub namespace: Option<String>,
    /// Receives each Pipeline whose objects have changed.
    pub wake: UnboundedSender<ObjectRef<Guarded>>,
    /// Runs the watches, and ends them when it is dropped.
    pub tasks: &'a Mutex<JoinSet<()>>,
}

impl Debug for Source<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Source")
            .field("namespace", &self.namespace)
            .finish_non_exhaustive()
    }
}

impl Source<'_> {
    fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        match &self.namespace {
            Some(namespace) => Api::namespaced(self.client.clone(), namespace),
            None => Api::all(self.client.clone()),
        }
    }

    fn spawn(&self, watch: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock().unwrap_or_else(PoisonError::into_inner);
        tasks.spawn(watch);
    }

    /// Starts the watch of the Pipelines.
    fn pipelines(&self) -> Cache<Guarded> {
        let (cache, stream) = Cache::watch_all(self.api::<Guarded>());
        self.spawn(wake_changed(cache.clone(), stream, self.wake.clone()));
        cache
    }

    /// A cache of owned objects, and the stream that fills it while it is polled.
    fn owned_by_label<K: Decode + Owned>(
        &self,
    ) -> (Cache<K>, impl Stream<Item = Change<K>> + Send + use<K>) {
        let config = watcher::Config::default().labels(OWNED);
        Cache::watch_indexed(self.api(), config, Some, by_label)
    }

    /// Starts one watch of owned objects.
    fn owned<K: Decode + Owned>(&self, pipelines: &Cache<Guarded>) -> Cache<K> {
        let (cache, stream) = self.owned_by_label();
        self.follow(&cache, stream, pipelines);
        cache
    }

    /// Like [`Self::owned`], for a kind whose CRD may be missing. In that case the watch starts only when a spec asks for the kind.
    fn owned_on_demand<K: Decode + Owned>(&self, pipelines: &Cache<Guarded>) -> OnDemand<K> {
        let (cache, stream) = self.owned_by_label();
        let demand = OnDemand::new(cache);
        let mut is_wanted = demand.is_wanted.subscribe();
        let client = self.client.clone();
        let begun = async move {
            if !has_group(&client, &K::group(&())).await {
                // The wait fails only if the caches were dropped, during shutdown.
                drop(is_wanted.wait_for(|is_wanted| *is_wanted).await);
            }
            stream
        };
        self.follow(&demand.cache, begun.flatten_stream(), pipelines);
        demand
    }

    /// Starts the watch of PVCs. It lists all of them, and keeps the relevant parts of those that may belong to a data pod.
    fn claims(&self, pipelines: &Cache<Guarded>) -> Cache<PersistentVolumeClaim> {
        let config = watcher::Config::default();
        let (cache, stream) = Cache::watch_indexed(self.api(), config, claim, owners_of);
        self.follow(&cache, stream, pipelines);
        cache
    }

    /// Starts the watch of pods, and records those that a kubelet has confirmed as stopped.
    fn pods(&self, pipelines: &Cache<Guarded>, ended: &TerminatedPods) -> Cache<Pod> {
        let (cache, stream) = self.owned_by_label();
        let ended = ended.clone();
        let noting = stream.inspect(move |change| match change {
            Change::Applied(pod) | Change::Deleted(pod) => ended.note(pod),
            Change::Relisted => {}
        });
        self.follow(&cache, noting, pipelines);
        cache
    }

    /// Wakes the Pipelines that the watched objects belong to.
    fn follow<K: Resource<DynamicType = ()> + Clone + Send + Sync + 'static>(
        &self,
        cache: &Cache<K>,
        stream: impl Stream<Item = Change<K>> + Send + 'static,
        pipelines: &Cache<Guarded>,
    ) {
        let (wake, pipelines, cache) = (self.wake.clone(), pipelines.clone(), cache.clone());
        self.spawn(stream.for_each(move |change| {
            match change {
                Change::Applied(object) | Change::Deleted(object) => {
                    let namespace = object.meta().namespace.as_deref().unwrap_or_default();
                    for owner in cache.owners(&object) {
                        tell(&wake, ObjectRef::new(owner).within(namespace));
                    }
                }
                Change::Relisted => {
                    for reference in pipelines.references() {
                        tell(&wake, reference);
                    }
                }
            }
            std::future::ready(())
        }));
    }
}

/// Follows the watch of a kind that a controller reconciles, and wakes each changed object.
pub(crate) fn wake_changed<K>(
    all: Cache<K>,
    stream: impl Stream<Item = Change<K>> + Send,
    wake: UnboundedSender<ObjectRef<K>>,
) -> impl Future<Output = ()> + Send
where
    K: Resource<DynamicType = ()> + Clone + Send + Sync + 'static,
{
    let mut known = HashMap::new();
    stream.for_each(move |change| {
        match change {
            Change::Applied(object) => {
                // A change of the status alone needs no reconcile, because the operator wrote it.
                let reference = ObjectRef::from_obj(&object);
                let meta = object.meta();
                let spec = (
                    meta.uid.clone(),
                    meta.generation,
                    meta.annotations.clone().unwrap_or_default(),
                    meta.deletion_timestamp.clone(),
                );
                if known.insert(reference.clone(), spec.clone()) != Some(spec) {
                    tell(&wake, reference);
                }
            }
            Change::Deleted(object) => {
                let reference = ObjectRef::from_obj(&object);
                known.remove(&reference);
                tell(&wake, reference);
            }
            Change::Relisted => {
                for reference in all.references().iter().chain(known.keys()) {
                    tell(&wake, reference.clone());
                }
                known.clear();
            }
        }
        std::future::ready(())
    })
}

/// Whether the API server serves this API group.
async fn has_group(client: &Client, group: &str) -> bool {
    let groups = client.list_api_groups().await;
    groups.is_ok_and(|known| known.groups.iter().any(|known| known.name == group))
}

/// Keeps a PVC only if it may belong to a data pod, and drops all annotations except the operator's own.
fn claim(mut claim: PersistentVolumeClaim) -> Option<PersistentVolumeClaim> {
    claim.metadata.name.as_ref()?.contains(CLAIMS).then(|| {
        claim.metadata.annotations.take_if(|all| {
            all.retain(|key, _| {
                [SLOT_MAP, GROWN_MEMORY, DEFAULTS, SUPERSEDED].contains(&key.as_str())
            });
            all.is_empty()
        });
        claim
    })
}

/// The Pipelines whose data pod a claim may belong to, by its name.
fn owners_of(claim: &ObjectMeta) -> Vec<&str> {
    let name = claim.name.as_deref().unwrap_or_default();
    let name = name.rsplit_once('-').map_or("", |(name, _ordinal)| name);
    name.match_indices(CLAIMS)
        .filter_map(|(at, _)| name.get(at.saturating_add(CLAIMS.len())..))
        .collect()
}

/// Wakes a Pipeline. The receiver is gone only during shutdown.
pub(crate) fn tell<K: Resource>(wake: &UnboundedSender<ObjectRef<K>>, pipeline: ObjectRef<K>) {
    if wake.send(pipeline).is_err() {
        tracing::debug!("dropped a wake-up during shutdown");
    }
}

impl Caches {
    /// Starts the watches of the optional kinds that a spec asks for.
    pub(crate) fn watch_kinds_of(&self, spec: &PipelineSpec) {
        if spec
            .tls
            .as_ref()
            .is_some_and(|tls| tls.issuer_ref.is_some())
        {
            self.certificates.want();
        }
        if spec.monitoring.pod_monitor.enabled {
            self.pod_monitors.want();
        }
        if spec.monitoring.prometheus_rule.enabled {
            self.prometheus_rules.want();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_is_indexed_under_every_pipeline_that_its_name_fits() {
        let claim = ObjectMeta {
            name: Some("data-pipeline-a-pipeline-b-2".to_owned()),
            ..ObjectMeta::default()
        };
        assert_eq!(owners_of(&claim), ["a-pipeline-b", "b"]);
    }
}
