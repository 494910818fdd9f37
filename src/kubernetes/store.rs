//! All watch caches of the operator, and who is told when something in them changes.

use std::{
    collections::HashMap,
    fmt::Debug,
    sync::{Arc, Mutex, PoisonError},
};

use futures::{FutureExt as _, Stream, StreamExt as _, future::try_join_all};
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Secret, Service},
    discovery::v1::EndpointSlice,
    networking::v1::NetworkPolicy,
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Api, Client, Resource,
    core::{DeserializeGuard, PartialObjectMeta},
    runtime::{reflector::ObjectRef, watcher},
};
use tokio::{
    sync::{mpsc::UnboundedSender, watch},
    task::JoinSet,
};

use self::{named_secret::NamedSecrets, terminated_pods::TerminatedPods};
use super::{
    cache::{Cache, Change},
    kind::{Object, Owned},
    ownership::{Owner, Ownership},
};
use crate::api::{
    Pipeline, PipelineSpec,
    cert_manager::Certificate,
    label,
    prometheus::{PodMonitor, PrometheusRule},
};

pub mod named_secret;
pub mod terminated_pods;

/// A Pipeline that may not be readable.
pub type Guarded = DeserializeGuard<Pipeline>;

/// Selects what we own. Of other Secrets only those are watched that a spec names.
const OWNED: &str = "app.kubernetes.io/managed-by=pipeline-operator";

/// What the names of all volume claims of data pods have in them: `<template>-pipeline-<NAME>-<N>`.
/// Their labels say nothing: a StatefulSet sets none on a claim that exists, such as a restored one.
const CLAIMS: &str = "-pipeline-";

/// What is known of a volume claim.
pub type Claim = PartialObjectMeta<PersistentVolumeClaim>;

/// The caches.
#[derive(Clone, Debug)]
pub struct Caches {
    /// The Pipelines themselves.
    pub pipelines: Cache<Guarded>,
    /// Data pods and Dukes.
    pub pods: Cache<Pod>,
    /// The data pods' volume claims, which outlive Pipelines.
    pub claims: Cache<Claim>,
    /// Data pods whose end a kubelet has confirmed.
    pub ended: TerminatedPods,
    /// Owned objects, of a kind that not every cluster has.
    pub certificates: OnDemand<Certificate>,
    /// Owned objects, of a kind that not every cluster has.
    pub pod_monitors: OnDemand<PodMonitor>,
    /// Owned objects, of a kind that not every cluster has.
    pub prometheus_rules: OnDemand<PrometheusRule>,
    /// Owned objects.
    pub config_maps: Cache<ConfigMap>,
    /// Owned objects.
    pub deployments: Cache<Deployment>,
    /// Owned objects.
    pub budgets: Cache<PodDisruptionBudget>,
    /// Owned objects.
    pub slices: Cache<EndpointSlice>,
    /// Owned objects.
    pub network_policies: Cache<NetworkPolicy>,
    /// Owned objects.
    pub secrets: Cache<Secret>,
    /// Secrets of the users, which specs name.
    pub named_secrets: NamedSecrets,
    /// Owned objects.
    pub services: Cache<Service>,
    /// Owned objects.
    pub stateful_sets: Cache<StatefulSet>,
}

/// The cache of a kind that a cluster may not have. There it is not watched before somebody wants such objects.
#[derive(Clone, Debug)]
pub struct OnDemand<K: Resource<DynamicType = ()> + Clone + 'static> {
    /// Empty until then.
    pub cache: Cache<K>,
    is_wanted: watch::Sender<bool>,
}

impl<K: Resource<DynamicType = ()> + Clone + 'static> OnDemand<K> {
    /// Nobody wants any yet.
    #[must_use]
    pub fn new(cache: Cache<K>) -> Self {
        let is_wanted = watch::Sender::default();
        Self { cache, is_wanted }
    }

    /// Has them watched from now on.
    fn want(&self) {
        self.is_wanted
            .send_if_modified(|is_wanted| !std::mem::replace(is_wanted, true));
    }
}

/// Where watches come from and where their news go.
pub struct Source<'a> {
    /// A client without time-outs: a watch is silent while nothing happens.
    pub client: Client,
    /// The only namespace to look at, all if there is none.
    pub namespace: Option<String>,
    /// Told of every Pipeline that something of it changed.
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

    /// A cache of owned objects, and the watch that fills it as long as it is followed.
    fn owned_by_label<K: Owned>(
        &self,
    ) -> (Cache<K>, impl Stream<Item = Change<K>> + Send + use<K>) {
        Cache::watch(self.api(), watcher::Config::default().labels(OWNED))
    }

    /// Starts one watch of owned objects.
    fn owned<K: Owned>(&self, pipelines: &Cache<Guarded>) -> Cache<K> {
        let (cache, stream) = self.owned_by_label();
        self.follow(stream, pipelines);
        cache
    }

    /// The same of a kind that the cluster may not have: then the API server is not asked for any before somebody wants them.
    fn owned_on_demand<K: Owned>(&self, pipelines: &Cache<Guarded>) -> OnDemand<K> {
        let (cache, stream) = self.owned_by_label();
        let demand = OnDemand::new(cache);
        let mut is_wanted = demand.is_wanted.subscribe();
        let client = self.client.clone();
        let begun = async move {
            if !has_group(&client, &K::group(&())).await {
                // The work is over when there is nobody left who could want any.
                drop(is_wanted.wait_for(|is_wanted| *is_wanted).await);
            }
            stream
        };
        self.follow(begun.flatten_stream(), pipelines);
        demand
    }

    /// Starts the watch of the volume claims: all are listed, metadata only, and of those that may be
    /// a data pod's what is looked at is kept.
    fn claims(&self, pipelines: &Cache<Guarded>) -> Cache<Claim> {
        let config = watcher::Config::default();
        let (cache, stream) = Cache::watch_some(self.api::<Claim>(), config, claim);
        let (wake, all) = (self.wake.clone(), pipelines.clone());
        self.spawn(stream.for_each(move |change| {
            match change {
                Change::Applied(claim) | Change::Deleted(claim) => {
                    for owner in owners_of(&claim) {
                        tell(&wake, owner);
                    }
                }
                Change::Relisted => all
                    .references()
                    .into_iter()
                    .for_each(|one| tell(&wake, one)),
            }
            std::future::ready(())
        }));
        cache
    }

    /// Starts the watch of the pods, and notes whose end was confirmed.
    fn pods(&self, pipelines: &Cache<Guarded>, ended: &TerminatedPods) -> Cache<Pod> {
        let (cache, stream) = self.owned_by_label();
        let ended = ended.clone();
        let noting = stream.inspect(move |change| match change {
            Change::Applied(pod) | Change::Deleted(pod) => ended.note(pod),
            Change::Relisted => {}
        });
        self.follow(noting, pipelines);
        cache
    }

    /// Wakes the Pipelines that the watched objects name in their label.
    fn follow<K: Resource>(
        &self,
        stream: impl Stream<Item = Change<K>> + Send + 'static,
        pipelines: &Cache<Guarded>,
    ) {
        let (wake, pipelines) = (self.wake.clone(), pipelines.clone());
        self.spawn(stream.for_each(move |change| {
            match change {
                Change::Applied(object) | Change::Deleted(object) => {
                    if let Some(owner) = owner(&object) {
                        tell(&wake, owner);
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

/// Whether the API server says that it has this group of kinds.
async fn has_group(client: &Client, group: &str) -> bool {
    let groups = client.list_api_groups().await;
    groups.is_ok_and(|known| known.groups.iter().any(|known| known.name == group))
}

/// What is kept of a volume claim: its name, age and labels, if it may be a data pod's.
fn claim(mut claim: Claim) -> Option<Claim> {
    claim.metadata.name.as_ref()?.contains(CLAIMS).then(|| {
        claim.metadata.annotations = None;
        claim
    })
}

/// The Pipelines whose data pod a claim may belong to, by its name.
fn owners_of(claim: &Claim) -> Vec<ObjectRef<Guarded>> {
    let (Some(name), Some(namespace)) = (&claim.metadata.name, &claim.metadata.namespace) else {
        return Vec::new();
    };
    let name = name.rsplit_once('-').map_or("", |(name, _ordinal)| name);
    name.match_indices(CLAIMS)
        .filter_map(|(at, _)| name.get(at.saturating_add(CLAIMS.len())..))
        .map(|pipeline| ObjectRef::new(pipeline).within(namespace))
        .collect()
}

/// A receiver that is gone means that the work is over.
pub(crate) fn tell(wake: &UnboundedSender<ObjectRef<Guarded>>, pipeline: ObjectRef<Guarded>) {
    if wake.send(pipeline).is_err() {
        tracing::debug!("dropped a wake-up during shutdown");
    }
}

/// The Pipeline that an object names in its label.
fn owner<K: Resource>(object: &K) -> Option<ObjectRef<Guarded>> {
    let name = object.meta().labels.as_ref()?.get(label::PIPELINE)?;
    Some(ObjectRef::new(name).within(object.meta().namespace.as_deref()?))
}

impl Caches {
    /// Starts all watches.
    #[must_use]
    pub fn watch(source: &Source<'_>) -> Self {
        let (pipelines, stream) = Cache::<Guarded>::watch(source.api(), watcher::Config::default());
        let (wake, all) = (source.wake.clone(), pipelines.clone());
        let mut known = HashMap::new();
        source.spawn(stream.for_each(move |change| {
            match change {
                Change::Applied(pipeline) => {
                    // A new status alone, which we write ourselves, is no news.
                    let reference = ObjectRef::from_obj(&pipeline);
                    let meta = pipeline.meta();
                    let spec = (
                        meta.uid.clone(),
                        meta.generation,
                        meta.annotations.clone(),
                        meta.deletion_timestamp.clone(),
                    );
                    if known.insert(reference.clone(), spec.clone()) != Some(spec) {
                        tell(&wake, reference);
                    }
                }
                Change::Deleted(pipeline) => {
                    let reference = ObjectRef::from_obj(&pipeline);
                    known.remove(&reference);
                    tell(&wake, reference);
                }
                Change::Relisted => {
                    for reference in all.references().into_iter().chain(known.keys().cloned()) {
                        tell(&wake, reference);
                    }
                    known.clear();
                }
            }
            std::future::ready(())
        }));
        let ended = TerminatedPods::default();
        Self {
            pods: source.pods(&pipelines, &ended),
            ended,
            claims: source.claims(&pipelines),
            certificates: source.owned_on_demand(&pipelines),
            pod_monitors: source.owned_on_demand(&pipelines),
            prometheus_rules: source.owned_on_demand(&pipelines),
            config_maps: source.owned(&pipelines),
            deployments: source.owned(&pipelines),
            budgets: source.owned(&pipelines),
            slices: source.owned(&pipelines),
            network_policies: source.owned(&pipelines),
            secrets: source.owned(&pipelines),
            named_secrets: NamedSecrets::new(source.client.clone(), source.wake.clone()),
            services: source.owned(&pipelines),
            stateful_sets: source.owned(&pipelines),
            pipelines,
        }
    }

    /// Has those kinds watched that not every cluster has, and that a spec asks for.
    pub fn want_kinds_of(&self, spec: &PipelineSpec) {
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

    /// Waits until every cache has its first complete list.
    pub async fn ready(&self) {
        let Self {
            pipelines,
            pods,
            claims,
            ended: _,
            // Whoever asks for the first one finds out whether there are any.
            certificates: _,
            pod_monitors: _,
            prometheus_rules: _,
            config_maps,
            deployments,
            budgets,
            slices,
            network_policies,
            secrets,
            named_secrets: _,
            services,
            stateful_sets,
        } = self;
        let lists = [
            pipelines.ready().boxed(),
            pods.ready().boxed(),
            claims.ready().boxed(),
            config_maps.ready().boxed(),
            deployments.ready().boxed(),
            budgets.ready().boxed(),
            slices.ready().boxed(),
            // A ClusterRole of before there were any does not name them.
            network_policies.ready_or_refused().boxed(),
            secrets.ready().boxed(),
            services.ready().boxed(),
            stateful_sets.ready().boxed(),
        ];
        if let Err(error) = try_join_all(lists).await {
            tracing::error!(%error, "lost a watch before its first list");
        }
    }

    /// The objects of one Pipeline whose ownership is the given one.
    #[must_use]
    pub fn objects(&self, namespace: &str, owner: Owner<'_>, ownership: &Ownership) -> Vec<Object> {
        let mut all = Vec::new();
        let filter = ObjectFilter {
            namespace,
            owner,
            ownership,
        };
        let Self {
            pipelines: _,
            pods: _,
            claims: _,
            ended: _,
            certificates,
            pod_monitors,
            prometheus_rules,
            config_maps,
            deployments,
            budgets,
            slices,
            network_policies,
            secrets,
            named_secrets: _,
            services,
            stateful_sets,
        } = self;
        all.extend(filter.of(&certificates.cache).map(Object::Certificate));
        all.extend(filter.of(&pod_monitors.cache).map(Object::PodMonitor));
        all.extend(
            filter
                .of(&prometheus_rules.cache)
                .map(Object::PrometheusRule),
        );
        all.extend(filter.of(config_maps).map(Object::ConfigMap));
        all.extend(filter.of(deployments).map(Object::Deployment));
        all.extend(filter.of(budgets).map(Object::DisruptionBudget));
        all.extend(filter.of(slices).map(Object::EndpointSlice));
        all.extend(filter.of(network_policies).map(Object::NetworkPolicy));
        all.extend(filter.of(secrets).map(Object::Secret));
        all.extend(filter.of(services).map(Object::Service));
        all.extend(filter.of(stateful_sets).map(Object::StatefulSet));
        all
    }
}

struct ObjectFilter<'a> {
    namespace: &'a str,
    owner: Owner<'a>,
    ownership: &'a Ownership,
}

impl ObjectFilter<'_> {
    fn of<K: Resource<DynamicType = ()> + Clone + 'static>(
        &self,
        cache: &Cache<K>,
    ) -> impl Iterator<Item = Arc<K>> + use<K> {
        cache
            .select(|object| {
                let meta = object.meta();
                let label = meta
                    .labels
                    .as_ref()
                    .and_then(|labels| labels.get(label::PIPELINE));
                meta.namespace.as_deref() == Some(self.namespace)
                    && label.is_some_and(|name| name == self.owner.pipeline)
                    && self.owner.ownership(meta) == *self.ownership
            })
            .into_iter()
    }
}
