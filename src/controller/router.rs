//! The work of a standby operator: routes clients to a new master when the leader does not.
//!
//! The leader may have been lost with the master's node, and its Lease outlasts the failover. A standby needs no Lease, because
//! it only records what a Duke majority reports. Each write is conditional on a version that was read before the Dukes were
//! asked, so it cannot replace the route of a later epoch.

use std::{
    collections::BTreeSet,
    future::pending,
    sync::{Arc, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use futures::future::join_all;
use kube::{
    Resource as _,
    runtime::{controller::Action, events::Event},
};
use serde_json::json;
use tokio::time::sleep;
use tracing::{Span, debug_span, field::Empty, info, warn};

use super::{
    Context, Controller, Error, Group, Setup,
    apply::{self, Executor},
    desired_state::DesiredState,
    driver::{self, Reconciler, Services},
    group,
    observe::{Answer, Observation, observe_dukes},
    pass::{listen, served},
    plan::{
        input::view::GroupView,
        route::{self, Route},
    },
    report,
    state::ReconcileState,
};
use crate::{
    api::{Pipeline, label},
    kubernetes::{
        cache::NamespacedName, error::is_conflict, event::EventSink, ownership::Owner,
        write::Writer,
    },
    metrics::Metrics,
};

/// Keeps an operator that gets the Lease at once from listing everything twice.
const START_DELAY: Duration = Duration::from_secs(1);
/// Merges a burst of events, and keeps the standby's queries out of an election.
const DEBOUNCE: Duration = Duration::from_millis(100);
/// The pause while too few Dukes answer.
const RETRY: Duration = Duration::from_secs(2);

/// What a standby keeps about one Pipeline.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The epoch whose route is due, and since when.
    due: Option<(Option<i64>, Instant)>,
    /// The epoch of a route that is partly written.
    begun: Option<i64>,
}

fn progress(group: &Group) -> MutexGuard<'_, Progress> {
    group.routing.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs until it is dropped. An empty set of namespaces keeps the scope of `setup`.
pub(crate) async fn run(setup: &Setup, namespaces: &BTreeSet<String>) {
    sleep(START_DELAY).await;
    let unscoped = namespaces.is_empty().then(|| setup.namespace.clone());
    let scopes = namespaces.iter().cloned().map(Some).chain(unscoped);
    let routers = scopes.map(|namespace| async move {
        let setup = Setup {
            namespace,
            // Only the leader exports reconcile metrics.
            metrics: Arc::new(Metrics::new()),
            ..setup.clone()
        };
        let mut controller = Controller::new(setup, Arc::default());
        let router = Arc::new(Router(Arc::clone(&controller.context)));
        let caches = &router.0.caches;
        caches.ready().await;
        driver::run(&router, &caches.pipelines, &mut controller.woken, pending()).await;
    });
    join_all(routers).await;
    pending::<()>().await;
}

struct Router(Arc<Context>);

impl Reconciler for Router {
    type Object = Pipeline;
    type Error = Error;

    const CONCURRENCY: u16 = 0;
    const REPORTS_UNREADABLE: bool = false;

    fn services(&self) -> Services<'_> {
        self.0.services()
    }

    fn span(object: &str) -> Span {
        debug_span!("route", pipeline = %object, otel.status_description = Empty)
    }

    fn is_stale(error: &Error) -> bool {
        error.is_stale()
    }

    fn unreadable(error: &str) -> Event {
        Context::unreadable(error)
    }

    async fn reconcile(&self, key: &NamespacedName) -> Result<Action, Error> {
        let group = group(&self.0.groups, key);
        if progress(&group).due.is_none() {
            sleep(DEBOUNCE).await;
        }
        let _turn = self.0.unresponsive_turns.acquire().await;
        let pause = Box::pin(check(key, &self.0, &group)).await?;
        group.state().outcomes.failed_passes = 0;
        Ok(pause.map_or_else(Action::await_change, Action::requeue))
    }

    fn count_failure(&self, key: &NamespacedName, error: &Error) -> u32 {
        if !error.is_stale() {
            warn!(
                namespace = key.0,
                name = key.1,
                ?error,
                "the standby could not route clients to the new master"
            );
        }
        self.0.count_failure(key, error)
    }

    fn forget(&self, key: &NamespacedName) {
        self.0.forget(key);
    }
}

/// Compares the route with the Dukes' master, and corrects it after the grace period. Returns when to check again.
async fn check(
    key: &NamespacedName,
    context: &Context,
    group: &Group,
) -> Result<Option<Duration>, Error> {
    let found = context.caches.pipelines.get(&key.0, &key.1);
    let Some(pipeline) = served(found.as_deref())? else {
        return Ok(None);
    };
    let (caches, defaults) = (&context.caches, &context.defaults);
    let desired = DesiredState::at(
        jiff::Timestamp::now(),
        pipeline,
        caches,
        defaults,
        &mut group.passwords(),
        &mut group.certificates(),
    );
    let (requirements, credentials) = match &desired {
        Ok(valid) => (&valid.requirements, &valid.credentials),
        Err(invalid) => (&invalid.requirements, &invalid.credentials),
    };
    let Some(credentials) = credentials else {
        return Ok(None);
    };
    let is_agreed =
        |observed: &Observation| route::is_agreed(&GroupView::of(requirements, observed));
    let observed = observe_dukes(caches, pipeline, credentials, is_agreed).await;
    listen(key, context, &observed, Some(credentials));
    let (now, begun) = (
        GroupView::of(requirements, &observed),
        progress(group).begun,
    );
    if !route::is_agreed(&now) {
        let is_silent = observed
            .dukes
            .iter()
            .any(|it| matches!(it.answer, Answer::Missing(_)));
        return Ok(is_silent.then_some(RETRY));
    }
    let planned = match &desired {
        Ok(valid) => route::plan(&now, valid, begun),
        Err(invalid) => route::plan(&now, &**invalid, begun),
    };
    let Some(route) = planned else {
        *progress(group) = Progress::default();
        return Ok(None);
    };
    let epoch = route.status.epoch;
    let known = progress(group).due.filter(|(due, _)| *due == epoch);
    let since = known.map_or_else(Instant::now, |(_, since)| since);
    progress(group).due = Some((epoch, since));
    if let Some(left) = route.grace.checked_sub(since.elapsed()) {
        return Ok(Some(left));
    }
    progress(group).begun = epoch;
    write(key, context, pipeline, &route)
        .await
        .map_err(|source| Error::Report { source })?;
    *progress(group) = Progress::default();
    info!(
        namespace = key.0,
        name = key.1,
        epoch,
        "the standby routed clients to the new master"
    );
    Ok(None)
}

/// Writes a route, and stops at the first object that has changed since it was read.
pub(super) async fn write(
    key: &NamespacedName,
    context: &Context,
    pipeline: &Pipeline,
    route: &Route,
) -> Result<(), apply::Error> {
    let ((namespace, name), group) = (key, group(&context.groups, key));
    let (client, caches) = (&context.client, &context.caches);
    let executor = Executor {
        client,
        caches,
        metrics: &context.metrics,
        namespace,
        name,
        uid: pipeline.metadata.uid.as_deref().unwrap_or_default(),
        credentials: None,
        connections: &group.connections,
        switched: &group.switched,
    };
    // Also if the status is unchanged: the version proves that no later epoch is recorded.
    let version = pipeline
        .metadata
        .resource_version
        .as_deref()
        .unwrap_or_default();
    Box::pin(executor.write_status("WriteStatus", &route.status, version)).await?;
    // These steps only save clients a second, and the executor logs a failure.
    Box::pin(executor.execute(
        &route.redirects,
        &mut ReconcileState::default(),
        Instant::now(),
    ))
    .await;
    let owner = Owner::of(pipeline);
    let routed = redirect(
        &Writer {
            client,
            caches,
            namespace,
            owner,
        },
        route,
    )
    .await;
    let sink = EventSink {
        recorder: &context.recorder,
        subject: pipeline.object_ref(&()),
    };
    let before = pipeline.status.clone().unwrap_or_default().migrated();
    report::publish_changes(&sink, &before, &route.status).await;
    routed.map_err(|source| apply::Error::Api {
        step: "Route",
        target: format!("Pipeline/{name}"),
        source: Box::new(source),
    })
}

async fn redirect(writer: &Writer<'_>, route: &Route) -> kube::Result<()> {
    if let Some(slice) = &route.slice {
        match writer.apply(slice).await {
            Ok(_) => {}
            Err(error) if is_conflict(&error) => return Err(error),
            Err(error) => warn!(%error, "could not write the bridging EndpointSlice"),
        }
    }
    for (pod, role) in &route.labels {
        let metadata =
            json!({ "resourceVersion": pod.resource_version, "labels": { (label::ROLE): role } });
        writer.mark_pod(&pod.name, &pod.uid, metadata).await?;
    }
    Ok(())
}
