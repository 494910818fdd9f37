//! The reconcile loop that the controllers of Pipelines and `ShardedPipeline`s and the standby's `router` share.
//!
//! It queues objects, runs each reconcile in a task of its own, records its metrics, and retries a failed one with backoff. An
//! object that cannot be parsed is skipped until it changes.

use std::{
    convert::Infallible,
    fmt::Debug,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::{StreamExt as _, future::ready};
use kube::{
    Resource,
    core::{DeserializeGuard, ObjectMeta},
    runtime::{
        controller::{self, Action},
        events::{Event, Recorder},
        reflector::ObjectRef,
    },
};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};
use tracing::{Instrument as _, Span, debug, warn};

use crate::{
    kubernetes::{
        backoff,
        cache::{Cache, NamespacedName},
        event::{self, EventSink},
    },
    metrics::{Metrics, Outcome},
    telemetry::traces::within,
};

/// The longest pause after a failed reconcile, which may have left a server unchecked.
const PAUSE_MAX: Duration = Duration::from_secs(30);

type Guarded<R> = DeserializeGuard<<R as Reconciler>::Object>;

/// What differs between the controllers.
pub(crate) trait Reconciler: Send + Sync + 'static {
    type Object: Resource<DynamicType = ()> + Clone + Debug + Send + Sync + 'static;
    type Error: std::error::Error + Send + 'static;

    /// How many reconciles run at once. 0 leaves the limit to [`Self::reconcile`].
    const CONCURRENCY: u16;

    /// Whether an object that cannot be parsed gets an event.
    const REPORTS_UNREADABLE: bool = true;

    fn services(&self) -> Services<'_>;

    /// The span of one reconcile. `object` is `NAMESPACE/NAME`.
    fn span(object: &str) -> Span;

    /// The event for an object that cannot be parsed.
    fn unreadable(error: &str) -> Event;

    /// Reconciles the newest version of an object.
    fn reconcile(
        &self,
        key: &NamespacedName,
    ) -> impl Future<Output = Result<Action, Self::Error>> + Send;

    /// Whether the reconcile failed only because an object changed meanwhile.
    fn is_stale(error: &Self::Error) -> bool;

    /// Records a failure, and returns the number of consecutive ones.
    fn count_failure(&self, key: &NamespacedName, error: &Self::Error) -> u32;

    /// Called when a change or an event, as opposed to a timer, requests a reconcile.
    fn note_change(&self, _key: &NamespacedName) {}

    /// Drops the state of a deleted object.
    fn forget(&self, key: &NamespacedName);
}

/// What the driver uses of a controller.
pub(crate) struct Services<'a> {
    pub(crate) recorder: &'a Recorder,
    pub(crate) metrics: &'a Metrics,
    pub(crate) tasks: &'a TaskTracker,
}

/// Reconciles all objects, and then each that is woken. After `stopped`, it finishes the running reconciles and starts no more.
/// Dropping the future cancels them.
pub(crate) async fn run<R: Reconciler>(
    context: &Arc<R>,
    objects: &Cache<Guarded<R>>,
    woken: &mut UnboundedReceiverStream<ObjectRef<Guarded<R>>>,
    stopped: impl Future<Output = ()>,
) {
    let woken = woken.inspect(|object| {
        let namespace = object.namespace.clone().unwrap_or_default();
        context.note_change(&(namespace, object.name.clone()));
    });
    let queue = futures::stream::iter(objects.references())
        .chain(woken)
        .take_until(stopped);
    let reconciles = controller::applier(
        |object, context| Box::pin(reconcile_in_task::<R>(object, context)),
        |object, error, context| retry::<R>(&object, error, &context),
        Arc::clone(context),
        objects.store(),
        queue.map(Ok::<ObjectRef<Guarded<R>>, Infallible>),
        controller::Config::default().concurrency(R::CONCURRENCY),
    );
    let ended = reconciles.for_each(|ended| {
        match ended {
            Ok(_) => {}
            Err(controller::Error::ObjectNotFound(gone)) => {
                context.forget(&(gone.namespace.unwrap_or_default(), gone.name));
            }
            Err(error) => debug!(%error, "reconcile failed"),
        }
        ready(())
    });
    ended.await;
}

/// Runs [`reconcile`] in a task that is cancelled when this future is dropped, as on loss of the Lease.
///
/// Whenever one reconcile wakes, `kube` polls all that have started, on one thread. Without tasks,
/// the cost of each server's reply would grow with the number of Pipelines that wait for a turn.
pub(super) async fn reconcile_in_task<R: Reconciler>(
    object: Arc<Guarded<R>>,
    context: Arc<R>,
) -> Result<Action, R::Error> {
    let work = reconcile::<R>(object, Arc::clone(&context)).in_current_span();
    let task = context.services().tasks.spawn(work);
    match AbortOnDropHandle::new(task).await {
        Ok(result) => result,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down.
        Err(_) => Ok(Action::await_change()),
    }
}

/// One reconcile, with its span and metrics. An unreadable object counts as an error, and is retried only when it changes.
pub(crate) async fn reconcile<R: Reconciler>(
    object: Arc<Guarded<R>>,
    context: Arc<R>,
) -> Result<Action, R::Error> {
    let (key, services, started) = (key(object.meta()), context.services(), Instant::now());
    let span = R::span(&format!("{}/{}", key.0, key.1));
    if let Err(error) = &object.0 {
        let kind = <R::Object as Resource>::kind(&());
        warn!(parent: &span, %error, "skipped a {kind} that cannot be parsed");
        span.record(
            "otel.status_description",
            format!("the object is not a valid {kind}").as_str(),
        );
        let sink = EventSink {
            recorder: services.recorder,
            subject: object.object_ref(&()),
        };
        if R::REPORTS_UNREADABLE {
            event::publish(&sink, R::unreadable(&error.error)).await;
        }
        services
            .metrics
            .reconciled(Outcome::Error, started.elapsed());
        return Ok(Action::await_change());
    }
    let ended = within(span, context.reconcile(&key), ToString::to_string).await;
    let outcome = if ended.is_ok() {
        Outcome::Success
    } else {
        Outcome::Error
    };
    services.metrics.reconciled(outcome, started.elapsed());
    ended
}

fn retry<R: Reconciler>(object: &Guarded<R>, error: &R::Error, context: &R) -> Action {
    let failures = context.count_failure(&key(object.meta()), error);
    let first = if R::is_stale(error) {
        backoff::STALE
    } else {
        backoff::REFUSED
    };
    let pause = backoff::pause((first, PAUSE_MAX), failures, rand::random());
    Action::requeue(pause.min(PAUSE_MAX))
}

fn key(meta: &ObjectMeta) -> NamespacedName {
    (
        meta.namespace.clone().unwrap_or_default(),
        meta.name.clone().unwrap_or_default(),
    )
}
