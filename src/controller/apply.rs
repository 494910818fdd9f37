//! Executes a plan's steps: requests to the API server in order, and adjacent commands for different servers concurrently.
//!
//! A failed step stops later ones only if they depend on it, so one unreachable pod does not block work on the others. Every
//! request is safe to repeat: objects are applied whole, deletions and labels carry the uid that was observed, and a bootstrap
//! carries the Pipeline's resource version. The next reconcile can therefore resume after a crash between any two steps. A request
//! that the API server rejects is retried with backoff, whatever the error was.
//!
//! If the master changes meanwhile, the plan is abandoned at the next step that could delay the routing of clients or harm the new
//! master.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Mutex, PoisonError},
    time::Instant,
};

use futures::future::join_all;
use kube::Client;
use tracing::{debug, debug_span, field::Empty, info, warn};

use super::{
    plan::step::{Action, ApiRequest, DukeCommand, ServerCommand, Step},
    state::ReconcileState,
};
use crate::{
    api::label::ROLE_MASTER,
    kubernetes::{
        admission::Verdict,
        drift::baseline::Deviations,
        kind::{Kind, Object},
        ownership::Owner,
        store::Caches,
    },
    metrics::{Metrics, Outcome},
    redis_client::{Credentials, Pool},
    telemetry::traces::within,
};

mod cluster;
mod command;
mod error;
mod outcome;
mod write;

use self::outcome::record_outcome;
pub use error::Error;

/// Whether a step may run concurrently with adjacent steps.
fn may_overlap(step: &Step) -> bool {
    step.action.server().is_some() && !step.action.is_foundation()
}

/// Whether this failure must stop the steps that depend on the action.
fn is_undermined(action: &Action, error: &Error) -> bool {
    // If the former master's pod is gone, so is its label.
    let is_gone = matches!(action, Action::Api(ApiRequest::LabelPod { .. })) && error.is_stale();
    action.is_foundation() && !is_gone
}

fn log_failure(step: &Step, error: &Error) {
    let name = step.action.name();
    if error.is_stale() {
        debug!(step = name, why = step.why, %error, "step was based on stale state");
    } else {
        let cause = std::error::Error::source(&error).map(ToString::to_string);
        warn!(step = name, why = step.why, %error, cause, "step failed");
    }
}

/// What a successful step learned from the API server.
enum Reply {
    /// The fields that admission rewrote, if the step writes an object.
    Rewritten(Deviations),
    /// The key of a trial, and its verdict.
    Admission(String, Verdict),
}

impl Reply {
    fn record(self, step: &Step, state: &mut ReconcileState, at: Instant) {
        match (self, step.action.object()) {
            (Self::Rewritten(fields), Some(object)) => {
                state.objects.baselines.note_response(object.id(), fields);
            }
            (Self::Rewritten(_), None) => {}
            (Self::Admission(key, verdict), _) => state.pods.admissions.record(&key, verdict, at),
        }
    }
}

/// The results of a plan's steps.
#[derive(Debug, Default)]
pub struct Execution<'a> {
    /// The steps that succeeded.
    pub done: Vec<&'a Step>,
    /// The errors of the steps that failed.
    pub errors: Vec<Error>,
    /// Whether the remaining steps were skipped because the master changed.
    pub is_overtaken: bool,
}

/// Carries out the steps of one Pipeline.
pub struct Executor<'a> {
    /// A client that has a timeout and does not retry.
    pub client: &'a Client,
    /// The caches, which are updated after each write.
    pub caches: &'a Caches,
    /// Counts the steps.
    pub metrics: &'a Metrics,
    /// The Pipeline's namespace.
    pub namespace: &'a str,
    /// The Pipeline's name.
    pub name: &'a str,
    /// The Pipeline's uid.
    pub uid: &'a str,
    /// The operator's login for servers and Dukes.
    pub credentials: Option<&'a Credentials>,
    /// The pooled connections to servers and Dukes.
    pub connections: &'a Pool,
    /// When a Duke reported a master change that the operator has not handled yet.
    pub switched: &'a Mutex<Option<Instant>>,
}

impl std::fmt::Debug for Executor<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Executor({}/{})", self.namespace, self.name)
    }
}

impl Executor<'_> {
    /// Executes the steps, and returns the completed ones and the errors.
    ///
    /// Requests to the API server run sequentially, and those that are backing off are skipped. Adjacent commands for different
    /// servers run concurrently, so that an unresponsive server does not delay the others. A master change waits for at most one
    /// object write: the remaining steps are left to the next reconcile.
    pub async fn execute<'s>(
        &self,
        steps: &'s [Step],
        state: &mut ReconcileState,
        at: Instant,
    ) -> Execution<'s> {
        forget_refusals(state, steps);
        let (mut execution, begun) = (Execution::default(), Instant::now());
        let mut lacks_mounts = false;
        // If a former master's label cannot be removed, no other pod may be labelled master. Other steps still run.
        let mut keeps_label = false;
        for batch in steps.chunk_by(|one, next| may_overlap(one) && may_overlap(next)) {
            if batch.iter().any(|step| self.is_overtaken(step)) {
                execution.is_overtaken = true;
                break;
            }
            let mut holds = true;
            if let [step] = batch
                && (has_to_wait(step, state, at)
                    || (lacks_mounts && mounts_files(step))
                    || (keeps_label && labels_master(step)))
            {
                if waits_for_good(step, state) {
                    if !is_label(step) {
                        break;
                    }
                    keeps_label = true;
                }
                lacks_mounts |= makes_files(step);
                continue;
            }
            for (step, outcome) in self.execute_batch(batch, state).await {
                lacks_mounts |= outcome.is_err() && makes_files(step);
                record_outcome(state, step, outcome.as_ref().err(), at + begun.elapsed());
                let name = step.action.name();
                let counted = if outcome.is_ok() {
                    Outcome::Success
                } else {
                    Outcome::Error
                };
                self.metrics.stepped(name, counted);
                match outcome {
                    Ok(reply) => {
                        reply.record(step, state, at + begun.elapsed());
                        info!(step = name, why = step.why, "step completed");
                        execution.done.push(step);
                    }
                    Err(error) => {
                        log_failure(step, &error);
                        let is_undermined = is_undermined(&step.action, &error);
                        keeps_label |= is_undermined && is_label(step);
                        holds &= !is_undermined || is_label(step);
                        execution.errors.push(error);
                    }
                }
            }
            if !holds {
                break;
            }
        }
        execution
    }

    /// Whether to abandon the plan at this step because the master has changed. A webhook can delay each object write by seconds,
    /// while clients wait to be routed. A pod that the plan removes may also be the new master.
    fn is_overtaken(&self, step: &Step) -> bool {
        let switched = self.switched.lock().unwrap_or_else(PoisonError::into_inner);
        let action = &step.action;
        let delays = action.object().is_some();
        let harms = match action {
            Action::Api(ApiRequest::DeletePod { .. } | ApiRequest::RecordSeed { .. })
            | Action::Server(_, ServerCommand::Cluster { .. } | ServerCommand::DelayStop { .. })
            | Action::Duke(_, DukeCommand::AssignSlots(_)) => true,
            Action::Api(request) => request.target().is_some(),
            Action::Server(..) | Action::Duke(..) => false,
        };
        switched.is_some() && (delays || harms) && !action.leads_clients()
    }

    /// Runs the steps of different servers concurrently, and those of one server in order.
    async fn execute_batch<'s>(
        &self,
        batch: &'s [Step],
        state: &ReconcileState,
    ) -> Vec<(&'s Step, Result<Reply, Error>)> {
        let mut by_server: BTreeMap<Option<SocketAddr>, Vec<&Step>> = BTreeMap::new();
        for step in batch {
            by_server
                .entry(step.action.server())
                .or_default()
                .push(step);
        }
        let outcomes = join_all(by_server.into_values().map(|steps| async move {
            let mut outcomes = Vec::new();
            for step in steps {
                let span = debug_span!(
                    "step",
                    otel.name = step.action.name(),
                    address = step.action.server().map(tracing::field::display),
                    otel.status_description = Empty,
                );
                let taken = Box::pin(self.execute_step(&step.action, state));
                let outcome = within(span, taken, Error::reason).await;
                let is_unresponsive = outcome.as_ref().is_err_and(Error::is_unresponsive);
                outcomes.push((step, outcome));
                if is_unresponsive {
                    // The remaining commands for this server would only time out too.
                    break;
                }
            }
            outcomes
        }))
        .await;
        outcomes.into_iter().flatten().collect()
    }

    async fn execute_step(&self, action: &Action, state: &ReconcileState) -> Result<Reply, Error> {
        let step = action.name();
        let own = || self.credentials.ok_or(Error::NoCredentials { step });
        let sent = match action {
            Action::Api(request) => return self.request(request, state).await,
            Action::Server(
                address,
                command @ ServerCommand::Cluster {
                    peer: Some(peer), ..
                },
            ) => {
                let access = self.access(peer).ok_or(Error::NoCredentials { step })?;
                self.command_server(*address, &access.credentials, command)
                    .await
            }
            Action::Server(address, command) => {
                self.command_server(*address, own()?, command).await
            }
            Action::Duke(address, command) => command::duke(*address, own()?, command).await,
        };
        sent.map_err(|source| Error::Server { step, source })?;
        Ok(Reply::Rewritten(Deviations::default()))
    }

    fn owner(&self) -> Owner<'_> {
        Owner {
            pipeline: self.name,
            uid: self.uid,
        }
    }
}

/// Forgets the refusals of requests that are no longer planned.
fn forget_refusals(state: &mut ReconcileState, steps: &[Step]) {
    let asked: Vec<String> = steps
        .iter()
        .filter_map(|step| Some(step.action.request()?.0))
        .collect();
    state
        .outcomes
        .refusals
        .retain(|target, _| asked.contains(target));
}

/// Whether a refused request is still backing off.
fn has_to_wait(step: &Step, state: &ReconcileState, at: Instant) -> bool {
    step.action.request().is_some_and(|(target, content)| {
        state
            .outcomes
            .refusals
            .get(&target)
            .is_some_and(|refusal| refusal.content == content && at < refusal.until)
    })
}

/// Whether later steps must wait for this step's backoff. A label request does not block them if it may have failed only because
/// the pod is gone.
fn waits_for_good(step: &Step, state: &ReconcileState) -> bool {
    let target = step.action.request().map(|(target, _)| target);
    let refusal = target.and_then(|target| state.outcomes.refusals.get(&target));
    let is_certain = refusal.is_none_or(|refusal| refusal.message.is_some());
    step.action.is_foundation() && (is_certain || !is_label(step))
}

fn is_label(step: &Step) -> bool {
    matches!(step.action, Action::Api(ApiRequest::LabelPod { .. }))
}

/// Whether a step labels a pod as master.
fn labels_master(step: &Step) -> bool {
    matches!(&step.action, Action::Api(ApiRequest::LabelPod { role: Some(role), .. }) if *role == ROLE_MASTER)
}

/// Whether a step writes an object that pods mount. It must succeed before the workload is written: pods must not mount another
/// owner's object of the same name, and each data pod needs its own key in the ConfigMap.
fn makes_files(step: &Step) -> bool {
    let kind = step.action.object().map(Object::kind);
    let is_new = matches!(step.action, Action::Api(ApiRequest::Create(_)));
    kind == Some(Kind::ConfigMap) || (is_new && kind == Some(Kind::Secret))
}

/// Whether a step may create pods that mount those objects.
fn mounts_files(step: &Step) -> bool {
    let kind = step.action.object().map(Object::kind);
    let is_new = matches!(step.action, Action::Api(ApiRequest::Create(_)));
    kind == Some(Kind::StatefulSet) || (is_new && kind == Some(Kind::Deployment))
}
