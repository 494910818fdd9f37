//! The controller of `ShardedPipeline`s: observe, plan, apply.
//!
//! It owns the shards' Pipelines, the objects that they share, and the slot map. Each shard is
//! reconciled as a Pipeline, and joins the cluster by itself. Servers are contacted only to move slots.

use std::{
    collections::{BTreeMap, HashMap},
    convert::Infallible,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use futures::{StreamExt as _, future::ready};
use kube::{
    Client, Resource as _, ResourceExt as _,
    core::{DeserializeGuard, ObjectMeta},
    runtime::{
        controller::{self, Action},
        events::{Recorder, Reporter},
        reflector::ObjectRef,
    },
};
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use tracing::{Instrument as _, debug, info_span, warn};

use self::apply::{Error, Executor};
use crate::{
    api::{FIELD_MANAGER, label, sections, sharded::ShardedPipeline},
    controller::{Setup, desired_state::encryption::Known, resolve::Defaults},
    kubernetes::{
        backoff,
        cache::{Cache, Change, NamespacedName},
        request::Api,
        store::Caches,
    },
    metrics::Metrics,
};

mod apply;
pub(crate) mod backup;
mod migration;
mod observation;
mod observe;
mod plan;
mod shared;

/// How many `ShardedPipeline`s are reconciled at once.
const CONCURRENCY: u16 = 16;

/// The longest pause after a failed reconcile.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Failures in a row after which the status reports the error.
const REPORTED_FAILURES: u32 = 3;

/// A `ShardedPipeline` that may not be readable.
type Guarded = DeserializeGuard<ShardedPipeline>;

/// What is kept between the reconciles of one `ShardedPipeline`. A restart may lose it.
#[derive(Clone, Debug, Default)]
struct Memory {
    certificates: Known,
    failures: u32,
    /// The error that keeps recurring.
    failure: Option<String>,
}

/// What all reconciles share.
struct Context {
    client: Client,
    caches: Caches,
    parents: Cache<Guarded>,
    recorder: Recorder,
    metrics: Arc<Metrics>,
    defaults: Defaults,
    memories: Mutex<BTreeMap<NamespacedName, Memory>>,
}

impl Context {
    fn memory<T>(&self, key: &NamespacedName, with: impl FnOnce(&mut Memory) -> T) -> T {
        let mut all = self.memories.lock().unwrap_or_else(PoisonError::into_inner);
        with(all.entry(key.clone()).or_default())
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
    wake: UnboundedSender<ObjectRef<Guarded>>,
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
    pub(crate) fn new(setup: &Setup, caches: &Caches) -> Self {
        let api = match &setup.namespace {
            Some(namespace) => Api::namespaced(setup.watches.clone(), namespace),
            None => Api::all(setup.watches.clone()),
        };
        let (wake, woken) = mpsc::unbounded_channel();
        let (parents, changes) = Cache::<Guarded>::watch_all(api);
        let mut follow = waker(parents.clone(), wake.clone());
        let watch = tokio::spawn(changes.for_each(move |change| {
            follow(change);
            ready(())
        }));
        caches.pipelines.on_change(parent_waker(wake.clone()));
        caches.secrets.on_change(parent_waker(wake.clone()));
        caches.services.on_change(parent_waker(wake.clone()));
        let reporter = Reporter {
            controller: FIELD_MANAGER.into(),
            instance: Some(setup.instance.clone()),
        };
        let context = Context {
            client: setup.requests.clone(),
            caches: caches.clone(),
            parents,
            recorder: Recorder::new(setup.requests.clone(), reporter),
            metrics: Arc::clone(&setup.metrics),
            defaults: setup.defaults.clone(),
            memories: Mutex::default(),
        };
        Self {
            context: Arc::new(context),
            wake,
            woken: UnboundedReceiverStream::new(woken),
            _watch: AbortOnDropHandle::new(watch),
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
        for parent in context.parents.references() {
            send(&self.wake, parent);
        }
        let queue = (&mut self.woken).take_until(stop.cancelled());
        let reconciles = controller::applier(
            |parent, context| Box::pin(reconcile(key(parent.meta()), context)),
            |parent, error, context| retry(&key(parent.meta()), error, &context),
            Arc::clone(context),
            context.parents.store(),
            queue.map(Ok::<ObjectRef<Guarded>, Infallible>),
            controller::Config::default().concurrency(CONCURRENCY),
        );
        let ended = reconciles.for_each(|ended| {
            if let Err(controller::Error::ObjectNotFound(gone)) = ended {
                context.forget(&(gone.namespace.unwrap_or_default(), gone.name));
            }
            ready(())
        });
        ended.await;
    }
}

fn key(meta: &ObjectMeta) -> NamespacedName {
    let [namespace, name] = [&meta.namespace, &meta.name].map(|it| it.clone().unwrap_or_default());
    (namespace, name)
}

fn send(wake: &UnboundedSender<ObjectRef<Guarded>>, parent: ObjectRef<Guarded>) {
    if wake.send(parent).is_err() {
        debug!("dropped a wake-up during shutdown");
    }
}

/// Wakes a `ShardedPipeline` when it changes, except for its status, which would defeat the back-off.
fn waker(
    parents: Cache<Guarded>,
    wake: UnboundedSender<ObjectRef<Guarded>>,
) -> impl FnMut(Change<Guarded>) {
    let mut known = HashMap::new();
    move |change| match change {
        Change::Applied(parent) => {
            let reference = ObjectRef::from_obj(&parent);
            let meta = parent.meta();
            let state = (
                meta.uid.clone(),
                meta.generation,
                sections::stored_annotations(meta),
            );
            if known.insert(reference.clone(), state.clone()) != Some(state) {
                send(&wake, reference);
            }
        }
        Change::Deleted(parent) => {
            let reference = ObjectRef::from_obj(&parent);
            known.remove(&reference);
            send(&wake, reference);
        }
        Change::Relisted => {
            let before = known.drain().map(|(reference, _)| reference);
            for reference in parents.references().into_iter().chain(before) {
                send(&wake, reference);
            }
        }
    }
}

/// Wakes the `ShardedPipeline` that a changed object names in its label.
fn parent_waker(wake: UnboundedSender<ObjectRef<Guarded>>) -> impl Fn(&ObjectMeta) + Send + Sync {
    move |meta| {
        let labels = meta.labels.as_ref();
        let parent = labels.and_then(|all| all.get(label::SHARDED_PIPELINE));
        if let Some((parent, namespace)) = parent.zip(meta.namespace.as_ref()) {
            send(&wake, ObjectRef::new(parent).within(namespace));
        }
    }
}

async fn reconcile(key: NamespacedName, context: Arc<Context>) -> Result<Action, Error> {
    let span = info_span!("pass", sharded_pipeline = %format!("{}/{}", key.0, key.1));
    let Some(found) = context.parents.get(&key.0, &key.1) else {
        return Ok(Action::await_change());
    };
    match &found.0 {
        Ok(parent) if parent.metadata.deletion_timestamp.is_none() => {
            let pause = pass(&key, parent, &context).instrument(span).await?;
            Ok(Action::requeue(pause))
        }
        Ok(_) => Ok(Action::await_change()),
        Err(error) => {
            warn!(parent: &span, %error, "skipped a ShardedPipeline that cannot be parsed");
            Ok(Action::await_change())
        }
    }
}

/// Returns when to look again.
async fn pass(
    key: &NamespacedName,
    parent: &ShardedPipeline,
    context: &Context,
) -> Result<Duration, Error> {
    let Context {
        caches, defaults, ..
    } = context;
    caches.want_kinds_of(&parent.spec.template);
    let mut seen = context.memory(key, |memory| {
        let mut seen = observe::objects(parent, caches, defaults, &mut memory.certificates);
        seen.failure.clone_from(&memory.failure);
        seen
    });
    let questions = plan::questions(&seen);
    seen.servers = Box::pin(observe::servers(&seen, &questions, caches)).await;
    let plan = plan::plan(&seen);
    context
        .metrics
        .show_sharded(&key.0, &parent.name_any(), parent.spec.shards, &plan.status);
    let executor = Executor {
        client: &context.client,
        caches,
        parents: &context.parents,
        recorder: &context.recorder,
        metrics: &context.metrics,
        seen: &seen,
    };
    Box::pin(executor.carry_out(&plan)).await?;
    // Between two attempts to start a migration, the last error is still the news.
    if !plan.is_backing_off {
        context.memory(key, |memory| (memory.failures, memory.failure) = (0, None));
    }
    Ok(plan.requeue)
}

fn retry(key: &NamespacedName, error: &Error, context: &Context) -> Action {
    let failures = context.memory(key, |memory| {
        memory.failures = memory.failures.saturating_add(1);
        if !error.is_stale() && memory.failures >= REPORTED_FAILURES {
            memory.failure = Some(error.to_string());
        }
        memory.failures
    });
    let first = if error.is_stale() {
        backoff::STALE
    } else {
        warn!(sharded_pipeline = %format!("{}/{}", key.0, key.1), %error, "reconcile failed");
        backoff::REFUSED
    };
    Action::requeue(backoff::pause((first, PAUSE_MAX), failures, rand::random()))
}
