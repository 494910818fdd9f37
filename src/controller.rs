//! The controller for Pipelines. Each reconcile resolves the spec, observes the group, plans, applies and reports.
//!
//! A reconcile reads from watch caches, queries the servers and Dukes, and writes only what differs. This file holds the state
//! that reconciles share. `driver` schedules them, and `pass` runs the phases of one reconcile.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use kube::{
    Client,
    runtime::{
        controller::Action,
        events::{Event, Recorder, Reporter},
        reflector::ObjectRef,
    },
};
use tokio::{
    sync::{Notify, Semaphore, mpsc},
    task::JoinSet,
};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::{Span, debug, field::Empty, info_span};

use self::{
    desired_state::{encryption::Known, passwords::KnownPasswords},
    driver::{Reconciler, Services},
    fleet::Fleet,
    pass::pass,
    resolve::Defaults,
    snapshot::Snapshot,
    state::{Nodes, ReconcileState},
};
use crate::{
    api::{FIELD_MANAGER, Pipeline},
    kubernetes::{
        cache::NamespacedName,
        store::{Caches, Guarded, Source},
    },
    metrics::Metrics,
    redis_client::{
        Pool,
        listen::{DukeEvent, Listeners},
    },
};

pub mod apply;
mod class_status;
pub mod client_access;
pub(crate) mod defaults;
pub mod desired_state;
pub(crate) mod driver;
pub(crate) mod fleet;
pub(crate) mod namespaces;
pub mod observe;
mod pacing;
mod pass;
pub mod plan;
pub mod report;
pub(crate) mod router;
pub(crate) mod shard_access;
mod snapshot;
pub mod state;

#[doc(inline)]
pub use pipeline_model::controller::resolve;

/// How many Pipelines are fully reconciled at once.
const CONCURRENCY: usize = 16;

/// The additional limit for Pipelines with unresponsive pods. Their reconciles mostly wait for timeouts.
const UNRESPONSIVE_CONCURRENCY: usize = 64;

/// The additional limit for polls of idle groups.
const POLL_CONCURRENCY: usize = 16;

/// Why a reconcile failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Some steps failed. Each failure was logged.
    #[error("{} of {steps} steps failed (first error: {})", .errors.len(), .errors.first().map_or("none", |error| error.reason()))]
    Incomplete {
        /// The number of steps in the plan.
        steps: usize,
        /// The errors of the failed steps.
        errors: Vec<apply::Error>,
    },
    /// The status could not be written.
    #[error("failed to update the status")]
    Report {
        /// The failed request.
        source: apply::Error,
    },
    /// The object cannot be read as a Pipeline at all.
    #[error("the object is not a valid Pipeline")]
    Unreadable {
        /// The parse error.
        source: Box<kube::core::error_boundary::InvalidObject>,
    },
}

impl Error {
    /// Whether the reconcile failed only because something changed after it was observed.
    fn is_stale(&self) -> bool {
        match self {
            Self::Incomplete { errors, .. } => errors.iter().all(apply::Error::is_stale),
            Self::Report { source } => source.is_stale(),
            Self::Unreadable { .. } => false,
        }
    }
}

/// The state that persists between the reconciles of one Pipeline.
#[derive(Debug, Default)]
struct Group {
    state: Mutex<ReconcileState>,
    switched: Mutex<Option<Instant>>,
    passwords: Mutex<Option<KnownPasswords>>,
    certificates: Mutex<Known>,
    routing: Mutex<router::Progress>,
    connections: Pool,
    wake: Notify,
    /// Notified by any change or event, which moves the group out of the queue of polls.
    changed: Notify,
    snapshot: Mutex<Option<Box<Snapshot>>>,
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

    fn snapshot(&self) -> MutexGuard<'_, Option<Box<Snapshot>>> {
        self.snapshot.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn state(&self) -> MutexGuard<'_, ReconcileState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

type Groups = Mutex<BTreeMap<NamespacedName, Arc<Group>>>;

fn group(groups: &Groups, key: &NamespacedName) -> Arc<Group> {
    let mut groups = groups.lock().unwrap_or_else(PoisonError::into_inner);
    Arc::clone(groups.entry(key.clone()).or_default())
}

/// Whether the operator reached at least half of the groups that it queried. `None` if it queried none.
fn reaches(all: &[Arc<Groups>]) -> Option<bool> {
    let mut asked = Vec::new();
    for groups in all {
        let groups = groups.lock().unwrap_or_else(PoisonError::into_inner);
        asked.extend(
            groups
                .values()
                .filter_map(|it| it.state().observations.is_in_reach),
        );
    }
    let (reached, missed): (Vec<bool>, Vec<bool>) = asked.into_iter().partition(|it| *it);
    (reached.len() + missed.len() > 0).then_some(reached.len() >= missed.len())
}

/// The state that all reconciles share.
struct Context {
    client: Client,
    caches: Caches,
    recorder: Recorder,
    metrics: Arc<Metrics>,
    groups: Arc<Groups>,
    listeners: Listeners<NamespacedName>,
    defaults: Defaults,
    /// Shared with the controllers of the other namespaces.
    fleet: Arc<Fleet>,
    nodes: Nodes,
    /// Admits full reconciles in arrival order. With `kube`'s own limit, a few slow Pipelines that are soon due again could
    /// starve the others, for example after the loss of a node.
    turns: Semaphore,
    /// A separate queue for groups with unresponsive pods, so that they do not delay the others.
    unresponsive_turns: Semaphore,
    /// A separate queue for polls of idle groups, so that no change waits behind them.
    poll_turns: Semaphore,
    /// The tasks of the reconciles that have started.
    reconciles: TaskTracker,
}

/// The controller's dependencies and settings.
#[derive(Clone)]
pub struct Setup {
    /// The client for requests. It has a timeout and does not retry.
    pub requests: Client,
    /// The client for watches. It times out only when the connection is silent.
    pub watches: Client,
    /// The namespace to watch. `None` watches all namespaces.
    pub namespace: Option<String>,
    /// The values for fields that a spec omits.
    pub defaults: Defaults,
    /// The operator's metrics.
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

/// Watches the cluster until it is dropped, and reconciles only while [`Self::work`] runs.
pub struct Controller {
    context: Arc<Context>,
    woken: UnboundedReceiverStream<ObjectRef<Guarded>>,
    _watches: Mutex<JoinSet<()>>,
}

impl std::fmt::Debug for Controller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Controller").finish_non_exhaustive()
    }
}

impl Controller {
    /// Starts the watches.
    fn new(setup: Setup, fleet: Arc<Fleet>) -> Self {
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
        let source = Source {
            client,
            namespace,
            wake: wake.clone(),
            tasks: &watches,
        };
        let caches = Caches::watch(&source);
        fleet.add(caches.pipelines.clone());
        let reporter = Reporter {
            controller: FIELD_MANAGER.into(),
            instance: Some(instance),
        };
        let groups: Arc<Groups> = Arc::default();
        let context = Arc::new(Context {
            recorder: Recorder::new(requests.clone(), reporter),
            client: requests,
            listeners: listeners(wake, Arc::clone(&groups)),
            metrics,
            groups,
            defaults,
            fleet,
            nodes: Nodes::default(),
            caches,
            turns: Semaphore::new(CONCURRENCY),
            unresponsive_turns: Semaphore::new(UNRESPONSIVE_CONCURRENCY),
            poll_turns: Semaphore::new(POLL_CONCURRENCY),
            reconciles: TaskTracker::new(),
        });
        Self {
            context,
            woken: UnboundedReceiverStream::new(woken),
            _watches: watches,
        }
    }

    /// Reconciles until `stop` is cancelled, then finishes the running reconciles and starts no others. The future may be
    /// dropped, and the method called again.
    pub async fn work(&mut self, stop: CancellationToken) {
        let (context, woken) = (&self.context, &mut self.woken);
        tokio::select! {
            () = stop.cancelled() => return,
            () = context.caches.ready() => {}
        }
        let stopped = async {
            stop.cancelled().await;
            context.turns.close();
            context.unresponsive_turns.close();
            context.poll_turns.close();
        };
        tokio::select! {
            () = driver::run(context, &context.caches.pipelines, woken, stopped) => {}
            never = class_status::run(&context.client, &context.caches.classes, &context.fleet) => never,
        }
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
}

impl Reconciler for Context {
    type Object = Pipeline;
    type Error = Error;

    const CONCURRENCY: u16 = 0;

    fn services(&self) -> Services<'_> {
        Services {
            recorder: &self.recorder,
            metrics: &self.metrics,
            tasks: &self.reconciles,
        }
    }

    fn span(object: &str) -> Span {
        info_span!("pass", pipeline = %object, otel.status_description = Empty)
    }

    fn is_stale(error: &Error) -> bool {
        error.is_stale()
    }

    fn unreadable(error: &str) -> Event {
        report::event::of_unreadable(error)
    }

    async fn reconcile(&self, key: &NamespacedName) -> Result<Action, Error> {
        let action = Box::pin(pass(key, self)).await?;
        group(&self.groups, key).state().outcomes.failed_passes = 0;
        Ok(action)
    }

    fn count_failure(&self, key: &NamespacedName, _: &Error) -> u32 {
        let group = group(&self.groups, key);
        let mut state = group.state();
        state.outcomes.failed_passes = state.outcomes.failed_passes.saturating_add(1);
        state.outcomes.failed_passes
    }

    fn note_change(&self, key: &NamespacedName) {
        let groups = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(group) = groups.get(key) {
            group.changed.notify_one();
        }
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

#[cfg(test)]
mod tests;
