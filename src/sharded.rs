//! The controller of `ShardedPipeline`s, each of which is one Redis or Valkey cluster: observe, plan, apply.
//!
//! The `ShardedPipeline` is the parent of one Pipeline per shard. It owns those Pipelines, the objects that they share, and the
//! slot map, which assigns each hash slot to a shard. Each shard is reconciled as a Pipeline, and joins the cluster by itself. This
//! controller contacts servers only to move slots.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use kube::{
    Client, ResourceExt as _,
    core::{DeserializeGuard, ObjectMeta},
    runtime::{
        controller::Action,
        events::{Event, EventType, Recorder},
        reflector::ObjectRef,
    },
};
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tokio_util::{
    sync::CancellationToken,
    task::{AbortOnDropHandle, TaskTracker},
};
use tracing::{Span, field::Empty, info_span, warn};

use self::{
    apply::{Error, Executor},
    observation::{Notes, Policies},
};
use crate::{
    api::{Reason, ShardedPipeline, label},
    controller::{
        Setup,
        desired_state::encryption::Known,
        driver::{self, Reconciler, Services},
        fleet::Fleet,
        report,
        resolve::Defaults,
    },
    kubernetes::{
        cache::{Cache, NamespacedName},
        request::Api,
        store::{Caches, tell, wake_changed},
    },
    metrics::Metrics,
};

mod apply;
pub(crate) mod backup;
mod compatibility;
mod defaults;
mod eviction;
mod external;
mod functions;
mod migration;
mod observation;
mod observe;
mod plan;
mod shared;

/// Failures in a row after which the status reports the error.
const REPORTED_FAILURES: u32 = 3;
/// How long a list of network policies is reused. It is shorter than the poll interval at rest.
const POLICIES_AGE: Duration = Duration::from_secs(20);

/// A `ShardedPipeline` that may not be readable.
type Guarded = DeserializeGuard<ShardedPipeline>;

/// What is kept between the reconciles of one `ShardedPipeline`. A restart may lose it.
#[derive(Clone, Debug, Default)]
struct ReconcileState {
    certificates: Known,
    failures: u32,
    /// The error that keeps recurring.
    failure: Option<String>,
    /// The namespace's network policies, and when they were listed.
    policies: Option<(Instant, Policies)>,
    notes: Notes,
}

/// What all reconciles share.
struct Context {
    client: Client,
    caches: Caches,
    parents: Cache<Guarded>,
    recorder: Recorder,
    metrics: Arc<Metrics>,
    defaults: Defaults,
    fleet: Arc<Fleet>,
    memories: Mutex<BTreeMap<NamespacedName, ReconcileState>>,
    /// Shared with the Pipelines' controller, which waits for all of them after a loss of the Lease.
    reconciles: TaskTracker,
}

impl Context {
    fn state<T>(&self, key: &NamespacedName, with: impl FnOnce(&mut ReconcileState) -> T) -> T {
        let mut all = self.memories.lock().unwrap_or_else(PoisonError::into_inner);
        with(all.entry(key.clone()).or_default())
    }

    async fn policies(&self, key: &NamespacedName) -> Policies {
        let known = self.state(key, |state| state.policies.clone());
        if let Some((_, policies)) = known.filter(|(at, _)| at.elapsed() < POLICIES_AGE) {
            return policies;
        }
        let listed = observe::policies(&self.client, &key.0).await;
        self.state(key, |state| {
            state.policies = Some((Instant::now(), listed.clone()));
        });
        listed
    }
}

impl Reconciler for Context {
    type Object = ShardedPipeline;
    type Error = Error;

    const CONCURRENCY: u16 = 16;

    fn services(&self) -> Services<'_> {
        Services {
            recorder: &self.recorder,
            metrics: &self.metrics,
            tasks: &self.reconciles,
        }
    }

    fn span(object: &str) -> Span {
        info_span!("pass", sharded_pipeline = %object, otel.status_description = Empty)
    }

    fn is_stale(error: &Error) -> bool {
        error.is_stale()
    }

    fn unreadable(error: &str) -> Event {
        let note = format!(
            "this operator version cannot parse the ShardedPipeline ({error}), so it does not update the shards or the slot map; \
             run the operator version that matches the CRD, or remove the unsupported values"
        );
        report::event::event(EventType::Warning, Reason::Unreadable.as_str(), &note)
    }

    async fn reconcile(&self, key: &NamespacedName) -> Result<Action, Error> {
        let found = self.parents.get(&key.0, &key.1);
        match found.as_deref() {
            Some(DeserializeGuard(Ok(parent))) if parent.metadata.deletion_timestamp.is_none() => {
                Box::pin(pass(key, parent, self)).await.map(Action::requeue)
            }
            Some(_) | None => Ok(Action::await_change()),
        }
    }

    fn count_failure(&self, key: &NamespacedName, error: &Error) -> u32 {
        if !error.is_stale() {
            warn!(sharded_pipeline = %format!("{}/{}", key.0, key.1), %error, "reconcile failed");
        }
        self.state(key, |state| {
            state.failures = state.failures.saturating_add(1);
            if !error.is_stale() && state.failures >= REPORTED_FAILURES {
                state.failure = Some(error.to_string());
            }
            state.failures
        })
    }

    fn forget(&self, key: &NamespacedName) {
        let mut all = self.memories.lock().unwrap_or_else(PoisonError::into_inner);
        all.remove(key);
        self.metrics.forget_sharded(&key.0, &key.1);
    }
}

/// Watches the `ShardedPipeline`s of one namespace, or of all.
pub(crate) struct Controller {
    context: Arc<Context>,
    woken: UnboundedReceiverStream<ObjectRef<Guarded>>,
    _watch: AbortOnDropHandle<()>,
}

impl std::fmt::Debug for Controller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Controller").finish_non_exhaustive()
    }
}

impl Controller {
    /// Starts the watch. It retries until the CRD and the rights to it are installed.
    pub(crate) fn new(
        setup: &Setup,
        caches: &Caches,
        recorder: &Recorder,
        reconciles: &TaskTracker,
        fleet: &Arc<Fleet>,
    ) -> Self {
        let api = match &setup.namespace {
            Some(namespace) => Api::namespaced(setup.watches.clone(), namespace),
            None => Api::all(setup.watches.clone()),
        };
        let (wake, woken) = mpsc::unbounded_channel();
        let (parents, stream) = Cache::<Guarded>::watch_all(api);
        fleet.add_sharded(parents.clone());
        let watch = wake_changed(parents.clone(), stream, wake.clone());
        caches.pipelines.on_change(parent_waker(wake.clone()));
        caches.secrets.on_change(parent_waker(wake.clone()));
        caches.services.on_change(parent_waker(wake));
        let context = Context {
            client: setup.requests.clone(),
            caches: caches.clone(),
            parents,
            recorder: recorder.clone(),
            reconciles: reconciles.clone(),
            metrics: Arc::clone(&setup.metrics),
            defaults: setup.defaults.clone(),
            fleet: Arc::clone(fleet),
            memories: Mutex::default(),
        };
        Self {
            context: Arc::new(context),
            woken: UnboundedReceiverStream::new(woken),
            _watch: AbortOnDropHandle::new(tokio::spawn(watch)),
        }
    }

    /// Works until `stop` is cancelled. Dropping the future cancels all reconciles, as on loss of the Lease.
    pub(crate) async fn work(&mut self, stop: CancellationToken) {
        let context = &self.context;
        let listed = async {
            context.caches.ready().await;
            context.parents.ready().await
        };
        if !matches!(stop.run_until_cancelled(listed).await, Some(Ok(()))) {
            return;
        }
        driver::run(context, &context.parents, &mut self.woken, stop.cancelled()).await;
    }
}

/// Wakes the `ShardedPipeline` that a changed object names in its label.
fn parent_waker(wake: UnboundedSender<ObjectRef<Guarded>>) -> impl Fn(&ObjectMeta) + Send + Sync {
    move |meta| {
        let labels = meta.labels.as_ref();
        let parent = labels.and_then(|all| all.get(label::SHARDED_PIPELINE));
        if let Some((parent, namespace)) = parent.zip(meta.namespace.as_ref()) {
            tell(&wake, ObjectRef::new(parent).within(namespace));
        }
    }
}

/// Reconciles one `ShardedPipeline`, and returns the time until the next reconcile.
async fn pass(
    key: &NamespacedName,
    parent: &ShardedPipeline,
    context: &Context,
) -> Result<Duration, Error> {
    let Context {
        caches, defaults, ..
    } = context;
    let mut observed = context.state(key, |state| {
        let mut observed = observe::objects(parent, caches, defaults, &mut state.certificates);
        observed.failure.clone_from(&state.failure);
        observed.notes.clone_from(&state.notes);
        observed
    });
    caches.watch_kinds_of(&observed.parent.spec.template);
    context
        .fleet
        .complete(&mut observed.maintenance, &parent.as_pipeline());
    if !observed.has_own_policies() {
        observed.policies = context.policies(key).await;
    }
    let questions = plan::questions(&observed);
    observed.servers = Box::pin(observe::servers(&observed, &questions, caches)).await;
    let plan = plan::plan(&observed);
    context
        .metrics
        .show_sharded(&key.0, &parent.name_any(), parent.spec.shards, &plan.status);
    let executor = Executor {
        client: &context.client,
        caches,
        parents: &context.parents,
        recorder: &context.recorder,
        metrics: &context.metrics,
        observed: &observed,
    };
    let mut notes = observed.notes.clone();
    let outcome = Box::pin(executor.carry_out(&plan, &mut notes)).await;
    context.state(key, |state| state.notes = notes);
    outcome?;
    // Keep reporting the last error between two attempts to start a migration.
    if !plan.is_backing_off {
        context.state(key, |state| (state.failures, state.failure) = (0, None));
    }
    Ok(plan.requeue)
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;
    use hyper::{Request, Response};
    use kube::{client::Body, runtime::events::Reporter};
    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::decode::Decode as _;

    #[tokio::test(start_paused = true)]
    async fn an_unreadable_object_is_reported_and_counted_but_not_retried() {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let client = Client::new(service, "tea");
        let object = json!({ "metadata": { "name": "shop", "namespace": "tea" }, "spec": { "shards": "many" } });
        let object = Guarded::decode_value(&object).unwrap();
        let context = Arc::new(Context {
            caches: Caches::of(client.clone(), |_| b"[]".to_vec()),
            parents: Cache::of(vec![object.clone()]),
            recorder: Recorder::new(client.clone(), Reporter::from("test")),
            client,
            metrics: Arc::default(),
            defaults: Defaults::default(),
            fleet: Arc::default(),
            memories: Mutex::default(),
            reconciles: TaskTracker::new(),
        });
        let ended = Box::pin(driver::reconcile(Arc::new(object), Arc::clone(&context))).await;
        assert_eq!(ended.unwrap(), Action::await_change());
        let (request, _) = handle.next_request().await.unwrap();
        let body = request.into_body().collect().await.unwrap().to_bytes();
        let event: Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(event["reason"], "Unreadable");
        assert_eq!(event["regarding"]["kind"], "ShardedPipeline");
        assert!(
            context
                .metrics
                .text()
                .contains("reconciles_total{outcome=\"Error\"} 1")
        );
    }
}
