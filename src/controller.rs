//! Keeps every Pipeline as it should be: observe → resolve → plan → apply → report.
//!
//! This file holds who wakes whom and what is tried again when; their order is in `pass`. A pass
//! reads from watch caches, asks servers, and writes only what differs.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use futures::StreamExt as _;
use kube::{
    Client, Resource as _,
    runtime::{
        controller::{self, Action},
        events::{Recorder, Reporter},
        reflector::ObjectRef,
    },
};
use tokio::{
    sync::{Notify, Semaphore, mpsc},
    task::JoinSet,
};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tokio_util::{
    sync::CancellationToken,
    task::{AbortOnDropHandle, TaskTracker},
};
use tracing::{Instrument as _, debug, field::Empty, info_span, warn};

use self::{
    desired_state::{encryption::Known, passwords::KnownPasswords},
    memory::Memory,
    pass::pass,
    report::EventSink,
    resolve::Defaults,
};
use crate::{
    api::FIELD_MANAGER,
    kubernetes::{
        cache::NamespacedName,
        store::{self, Caches, Guarded, Source},
    },
    metrics::{Metrics, Outcome},
    redis_client::{
        Pool,
        listen::{DukeEvent, Listeners},
    },
    telemetry::traces::within,
};

pub mod apply;
pub mod client_access;
pub mod desired_state;
pub mod memory;
pub(crate) mod namespaces;
pub mod observe;
mod pacing;
mod pass;
pub mod plan;
pub mod report;
pub(crate) mod shard_access;

#[doc(inline)]
pub use pipeline_model::controller::resolve;

// Released paths of the modules that are now part of the Kubernetes layer.
#[doc(hidden)]
pub use crate::kubernetes::{backoff, cache, drift, kind as object, ownership, store as caches};

/// How many Pipelines have a whole pass at once.
const CONCURRENCY: usize = 16;

/// How many Pipelines with unresponsive pods have one besides. Those passes mostly wait for timeouts.
const UNRESPONSIVE_CONCURRENCY: usize = 64;

/// The longest pause after a failed pass: a failed pass may have left a server unasked.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Why a pass failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Some steps could not be taken; each was logged.
    #[error("{} of {steps} steps failed (first error: {})", .errors.len(), .errors.first().map_or("none", |error| error.reason()))]
    Incomplete {
        /// How many steps there were.
        steps: usize,
        /// What went wrong.
        errors: Vec<apply::Error>,
    },
    /// The status could not be written.
    #[error("failed to update the status")]
    Report {
        /// Why not.
        source: apply::Error,
    },
    /// The object cannot be read as a Pipeline at all.
    #[error("the object is not a valid Pipeline")]
    Unreadable {
        /// What is wrong with it.
        source: Box<kube::core::error_boundary::InvalidObject>,
    },
}

impl Error {
    /// Whether the pass merely looked at something that has changed meanwhile.
    fn is_stale(&self) -> bool {
        match self {
            Self::Incomplete { errors, .. } => errors.iter().all(apply::Error::is_stale),
            Self::Report { source } => source.is_stale(),
            Self::Unreadable { .. } => false,
        }
    }
}

/// What the passes of one Pipeline share.
#[derive(Debug, Default)]
struct Group {
    memory: Mutex<Memory>,
    switched: Mutex<Option<Instant>>,
    passwords: Mutex<Option<KnownPasswords>>,
    certificates: Mutex<Known>,
    connections: Pool,
    wake: Notify,
}

impl Group {
    fn switched(&self) -> MutexGuard<'_, Option<Instant>> {
        self.switched.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn passwords(&self) -> MutexGuard<'_, Option<KnownPasswords>> {
        self.passwords
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn certificates(&self) -> MutexGuard<'_, Known> {
        self.certificates
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

type Groups = Mutex<BTreeMap<NamespacedName, Arc<Group>>>;

fn group(groups: &Groups, key: &NamespacedName) -> Arc<Group> {
    let mut groups = groups.lock().unwrap_or_else(PoisonError::into_inner);
    Arc::clone(groups.entry(key.clone()).or_default())
}

/// Whether half of the groups that could be asked were in reach; nothing if there are none.
fn reaches(all: &[Arc<Groups>]) -> Option<bool> {
    let mut asked = Vec::new();
    for groups in all {
        let groups = groups.lock().unwrap_or_else(PoisonError::into_inner);
        asked.extend(groups.values().filter_map(|it| it.memory().is_in_reach));
    }
    let (reached, missed): (Vec<bool>, Vec<bool>) = asked.into_iter().partition(|it| *it);
    (reached.len() + missed.len() > 0).then_some(reached.len() >= missed.len())
}

/// What all passes share.
struct Context {
    client: Client,
    caches: Caches,
    recorder: Recorder,
    metrics: Arc<Metrics>,
    groups: Arc<Groups>,
    listeners: Listeners<NamespacedName>,
    defaults: Defaults,
    /// Whole passes have their turns in the order in which they came. With the limit of `kube` the same few would have all, if
    /// they are slow and soon due again, as after the loss of a node.
    turns: Semaphore,
    /// A separate queue for groups with unresponsive pods, so that they do not delay the others.
    unresponsive_turns: Semaphore,
    /// The tasks of the reconciles that have started.
    reconciles: TaskTracker,
}

/// What the controller needs from outside.
#[derive(Clone)]
pub struct Setup {
    /// For requests: with a time-out, without retries of its own.
    pub requests: Client,
    /// For watches: with a time-out for silence alone.
    pub watches: Client,
    /// The only namespace to work in, all if there is none.
    pub namespace: Option<String>,
    /// What specs leave open.
    pub defaults: Defaults,
    /// Where to count.
    pub metrics: Arc<Metrics>,
    /// This process's name in events.
    pub instance: String,
}

impl std::fmt::Debug for Setup {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Setup")
            .field("namespace", &self.namespace)
            .finish_non_exhaustive()
    }
}

/// Watches the cluster for as long as it exists, and works when it is told to.
pub struct Controller {
    context: Arc<Context>,
    wake: mpsc::UnboundedSender<ObjectRef<Guarded>>,
    woken: UnboundedReceiverStream<ObjectRef<Guarded>>,
    _watches: Mutex<JoinSet<()>>,
}

impl std::fmt::Debug for Controller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Controller").finish_non_exhaustive()
    }
}

impl Controller {
    /// Starts the watches, with nothing in mind.
    #[must_use]
    pub fn new(setup: Setup) -> Self {
        let Setup {
            requests,
            watches: client,
            namespace,
            defaults,
            metrics,
            instance,
        } = setup;
        let (wake, woken) = mpsc::unbounded_channel();
        let watches = Mutex::default();
        let caches = Caches::watch(&Source {
            client,
            namespace,
            wake: wake.clone(),
            tasks: &watches,
        });
        let reporter = Reporter {
            controller: FIELD_MANAGER.into(),
            instance: Some(instance),
        };
        let groups: Arc<Groups> = Arc::default();
        let context = Arc::new(Context {
            recorder: Recorder::new(requests.clone(), reporter),
            client: requests,
            listeners: listeners(wake.clone(), Arc::clone(&groups)),
            metrics,
            groups,
            defaults,
            caches,
            turns: Semaphore::new(CONCURRENCY),
            unresponsive_turns: Semaphore::new(UNRESPONSIVE_CONCURRENCY),
            reconciles: TaskTracker::new(),
        });
        Self {
            context,
            wake,
            woken: UnboundedReceiverStream::new(woken),
            _watches: watches,
        }
    }

    /// What tells, while the controller works, whether it [reaches](observe::Observation::is_in_reach) its groups.
    pub fn reach(&self) -> impl Fn() -> Option<bool> + use<> {
        let groups = [Arc::clone(&self.context.groups)];
        move || reaches(&groups)
    }

    /// Works until `stop` is cancelled; running passes are finished then, and no others begun. Work that is dropped may be begun again.
    pub async fn work(&mut self, stop: CancellationToken) {
        let Self {
            context,
            wake,
            woken,
            _watches,
        } = self;
        tokio::select! {
            () = stop.cancelled() => return,
            () = context.caches.ready() => {}
        }
        // What was dropped half-way is begun anew.
        for pipeline in context.caches.pipelines.references() {
            store::tell(wake, pipeline);
        }
        let stopped = async {
            stop.cancelled().await;
            context.turns.close();
            context.unresponsive_turns.close();
        };
        let queue = woken
            .take_until(stopped)
            .map(Ok::<ObjectRef<Guarded>, std::convert::Infallible>);
        let passes = controller::applier(
            |pipeline, context| Box::pin(reconcile_in_task(pipeline, context)),
            |pipeline, error, context| retry(&pipeline, error, &context),
            Arc::clone(context),
            context.caches.pipelines.store(),
            queue,
            controller::Config::default(),
        );
        passes
            .for_each(|ended| {
                match ended {
                    Ok(_) => {}
                    Err(controller::Error::ObjectNotFound(gone)) => {
                        context.forget(&(gone.namespace.unwrap_or_default(), gone.name));
                    }
                    Err(error) => debug!(%error, "reconcile failed"),
                }
                std::future::ready(())
            })
            .await;
    }
}

/// Listeners whose events wake the reconcile of their Pipeline.
fn listeners(
    wake: mpsc::UnboundedSender<ObjectRef<Guarded>>,
    groups: Arc<Groups>,
) -> Listeners<NamespacedName> {
    Listeners::new(move |key: &NamespacedName, event| {
        match event {
            DukeEvent::Switched => {
                let group = group(&groups, key);
                group.switched().get_or_insert_with(Instant::now);
                group.wake.notify_one();
            }
            DukeEvent::Other => {}
        }
        let (namespace, name) = key;
        if wake.send(ObjectRef::new(name).within(namespace)).is_err() {
            debug!("dropped a wake-up during shutdown");
        }
    })
}

impl Context {
    /// Waits until no reconcile runs. A cancelled one continues on its thread up to its next `await`.
    async fn until_idle(&self) {
        self.reconciles.close();
        self.reconciles.wait().await;
    }

    fn forget(&self, key: &NamespacedName) {
        let (namespace, name) = key;
        self.listeners.forget(key);
        self.caches.named_secrets.forget(key);
        self.groups
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(key);
        self.metrics.forget(namespace, name);
    }
}

/// Runs [`reconcile`] in a task that is cancelled when this future is dropped, as on loss of the Lease.
///
/// Whenever one reconcile wakes, `kube` polls all that have started, on one thread. Without tasks,
/// the cost of each server's reply would grow with the number of Pipelines that wait for a turn.
async fn reconcile_in_task(guarded: Arc<Guarded>, context: Arc<Context>) -> Result<Action, Error> {
    let work = reconcile(guarded, Arc::clone(&context)).in_current_span();
    let task = context.reconciles.spawn(work);
    match AbortOnDropHandle::new(task).await {
        Ok(result) => result,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down.
        Err(_) => Ok(Action::await_change()),
    }
}

/// One pass, or two when a switch happens during it.
async fn reconcile(guarded: Arc<Guarded>, context: Arc<Context>) -> Result<Action, Error> {
    let meta = guarded.meta();
    let key = (
        meta.namespace.clone().unwrap_or_default(),
        meta.name.clone().unwrap_or_default(),
    );
    let span = info_span!("pass", pipeline = %format!("{}/{}", key.0, key.1), otel.status_description = Empty);
    let started = Instant::now();
    let ended = within(span, Box::pin(pass(&key, &context)), ToString::to_string).await;
    if let Err(Error::Unreadable { source }) = &ended {
        let sink = EventSink {
            recorder: &context.recorder,
            subject: guarded.object_ref(&()),
        };
        report::publish_unreadable(&sink, source).await;
    }
    let outcome = if ended.is_ok() {
        Outcome::Success
    } else {
        Outcome::Error
    };
    context.metrics.reconciled(outcome, started.elapsed());
    let group = group(&context.groups, &key);
    let mut memory = group.memory();
    memory.failed_passes = match &ended {
        Ok(_) => 0,
        Err(_) => memory.failed_passes.saturating_add(1),
    };
    drop(memory);
    ended
}

/// When to try again after a failed pass: soon at first, then ever more seldom.
fn retry(pipeline: &Guarded, error: &Error, context: &Context) -> Action {
    if let Error::Unreadable { source } = error {
        warn!(error = %source, "skipped a Pipeline that cannot be parsed");
        return Action::await_change();
    }
    let meta = pipeline.meta();
    let key = (
        meta.namespace.clone().unwrap_or_default(),
        meta.name.clone().unwrap_or_default(),
    );
    let failed = group(&context.groups, &key).memory().failed_passes;
    let first = if error.is_stale() {
        backoff::STALE
    } else {
        backoff::REFUSED
    };
    let pause = backoff::pause((first, backoff::LONGEST), failed, rand::random());
    Action::requeue(pause.min(PAUSE_MAX))
}

#[cfg(test)]
mod tests;
