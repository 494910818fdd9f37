//! Turns the spec and an observation into steps and a status. Pure: it performs no I/O.
//!
//! `plan` first decides the *mode* (serving, following a source, hibernating or halted, and whether paused), then runs the stages. Each
//! stage checks what the mode allows, and returns *steps* (requests to send) and *verdicts* (values for the status conditions).
//! A folder imports only from those before it: `step`, `input`, `config`, `pods`, `master`, `objects`, `update`, `backup`,
//! `status`, `maintenance`. No folder imports from this file, `halt`, `route` or `settled`, which run the stages.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

pub(crate) use self::settled::Settled;
use self::{
    config::{Config, config_file, credentials, settings, sizing::Sizing},
    input::{
        Requirements,
        mode::Change,
        remedy, topology,
        view::{self, GroupView},
    },
    master::{
        Master,
        follow::timers,
        membership,
        roles::{self, Endpoints},
        seeding, shard,
    },
    objects::{external, renewal, writes::Writes},
    pods::{
        disruption,
        growth::{self, Growth},
        hibernation::Hibernation,
        one_pod, retained, scale,
    },
    status::{Decisions, figures::Figures, phase},
    step::{Action, ApiRequest, LATER, SOON, Step, answer::OrderAnswer},
    update::{Candidate, Update, selection::Selection},
};
pub use self::{halt::halt, input::mode::Halt};
use super::{observe::Observation, state::ReconcileState};
use crate::{
    api::{Durability, Phase, PipelineStatus},
    kubernetes::kind::Object,
    render::{
        ApplicationUser, binding::user::UserLogin, server_config::Files, tls::Bundle,
        user::rotation::NextStage,
    },
};

pub(crate) mod backup;
pub mod config;
mod halt;
pub mod input;
pub(crate) mod maintenance;
pub mod master;
pub mod objects;
pub mod pods;
pub(crate) mod route;
mod settled;
pub mod status;
pub mod step;
mod update;

#[cfg(test)]
mod tests;

/// The result of planning: the steps, the status and the time of the next reconcile.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The requests, in order.
    pub steps: Vec<Step>,
    /// The status when they are done.
    pub status: PipelineStatus,
    /// Values for the metrics. `None` if too few servers were queried.
    pub figures: Option<Figures>,
    /// When to reconcile again.
    pub requeue: Duration,
    /// The answers to users' requests, which are published after the status is written.
    pub answers: Vec<OrderAnswer>,
}

/// The planner's decisions that rendering needs in addition to the spec, such as endpoints and replica counts.
#[derive(Clone, Debug, Eq, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent decisions")]
pub struct RenderInput {
    /// The pods that the operator's slices route to.
    pub endpoints: Endpoints,
    /// The number of data pods to run now.
    pub data: u16,
    /// The number of Dukes to run now.
    pub dukes: u32,
    /// Whether no Duke has election state, so that all may be replaced at once.
    pub has_blank_dukes: bool,
    /// The durability class that Dukes start with.
    pub durability: Durability,
    pub(crate) gate: crate::render::gate::GateState,
    pub(crate) one_pod: Option<crate::render::one_pod::Stage>,
    /// Why no data pod may be evicted now, if so.
    pub budget_closed: Option<&'static str>,
    /// Why no Duke may be evicted now, if so.
    pub duke_budget_closed: Option<&'static str>,
    /// The data pods' configuration files.
    pub files: Files,
    /// The certificate and CAs that the pods mount.
    pub tls: Option<Bundle>,
    /// The application users in the servers' ACL file, by name.
    pub users: BTreeMap<String, ApplicationUser>,
    /// The logins that users' binding Secrets may publish now, by Secret.
    pub(crate) logins: BTreeMap<String, UserLogin>,
    /// What binding Secrets keep from their live version.
    pub(crate) published: crate::render::binding::Published,
    /// The next stage of a rotation of the internal passwords, if one is running.
    pub next_passwords: Option<NextStage>,
    /// Whether the data pods are scaled to zero. Their Services and files stay.
    pub(crate) stops_data: bool,
    /// Whether the replicas Service selects the master.
    pub(crate) reads_from_master: bool,
    /// Whether the Dukes' Services ignore readiness.
    pub(crate) publishes_unready_dukes: bool,
    /// Whether a shard is starting, so that the Services of its single pods select only a labelled master.
    pub(crate) is_starting: bool,
    /// The mover that a shard's servers replicate from.
    pub(crate) placeholder: Option<std::net::SocketAddr>,
    /// The hostnames that clients receive.
    pub(crate) announced: Option<crate::api::discovery::DiscoveryStatus>,
    pub(crate) pod_services: crate::render::service::pod::PodServices,
    /// What a standby's link has to know of the servers.
    pub(crate) link: crate::render::follow::LinkState,
}

/// Renders the objects that must stay current during a master change or with an invalid spec, with their hashes.
pub trait RenderSlices {
    /// Renders the operator's EndpointSlices.
    fn render_slices(&self, endpoints: &Endpoints) -> Vec<Object>;

    /// Renders the objects that a group needs even while its spec is not applied.
    fn render_kept(&self, kept: &Kept) -> Vec<Object>;
}

/// The decisions that are still made while a spec is not applied.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Kept {
    /// Whether a data pod may be evicted now, or why not. `None` if that cannot be decided without the spec.
    pub budget: Option<Result<(), &'static str>>,
    /// Why no Duke may be evicted now, if so.
    pub duke_budget_closed: Option<&'static str>,
    /// The pods' current certificate, or its successor.
    pub tls: Option<Bundle>,
}

/// Renders the desired objects.
pub trait Render: RenderSlices {
    /// Returns all objects with their hashes, in the order in which to apply them.
    fn render(&self, input: &RenderInput) -> Vec<Object>;
}

impl Plan {
    /// Whether the status is written by one of the steps already.
    #[must_use]
    pub fn records_seed(&self) -> bool {
        self.steps
            .iter()
            .any(|step| matches!(step.action, Action::Api(ApiRequest::RecordSeed { .. })))
    }

    /// Whether it changes nothing, not even the status.
    fn is_idle(&self, observed: &Observation, state: &ReconcileState) -> bool {
        self.steps.is_empty() && self.answers.is_empty() && !is_due(&self.status, observed, state)
    }

    /// Whether it adopts an object that has lost its owner.
    #[must_use]
    pub fn adopts(&self) -> bool {
        self.steps.iter().any(|step| step.action.adopts())
    }
}

/// Builds the full plan. If that changes nothing, it also returns what [`replan`] needs.
pub(crate) fn plan(
    desired: &Requirements,
    observed: &Observation,
    renderer: &impl Render,
    state: &mut ReconcileState,
) -> (Plan, Option<Settled>) {
    let (plan, settled) = plan_objects(desired, observed, renderer, state);
    let is_idle = plan.is_idle(observed, state);
    (plan, settled.filter(|_| is_idle))
}

/// The plan, and whether it found the objects up to date.
fn plan_objects(
    desired: &Requirements,
    observed: &Observation,
    renderer: &impl Render,
    state: &mut ReconcileState,
) -> (Plan, Option<Settled>) {
    if let Some(why) = halt::unsupported_pods(desired, observed) {
        let why = Halt::UnsupportedPods(&why);
        return (halt(desired, observed, renderer, why, state), None);
    }
    let mut settled = None;
    let Ok(plan) = stages(
        desired,
        observed,
        state,
        |now, selection, config, input, state| {
            let sized = growth::size::apply(selection.size, renderer.render(&input));
            let writes = Writes::plan(
                now,
                sized,
                &selection.sizing,
                &config.hostnames,
                &mut state.objects,
                &mut state.pods,
                &state.outcomes,
            );
            settled = Settled::of(input, selection.size, &writes);
            Ok::<_, Infallible>(writes)
        },
    );
    (plan, settled)
}

/// What [`plan`] would return, if that changes nothing. It renders nothing, and `observed` needs only the [outline](Settled::outline).
/// Without a result, `state` is left as it was.
pub(crate) fn replan(
    desired: &Requirements,
    observed: &Observation,
    settled: &Settled,
    state: &mut ReconcileState,
) -> Option<Plan> {
    let mut draft = state.clone();
    let plan = stages(
        desired,
        observed,
        &mut draft,
        |now, selection, _, input, _| settled.writes(now, &input, selection.size).ok_or(()),
    );
    let plan = plan.ok().filter(|it| it.is_idle(observed, &draft))?;
    *state = draft;
    Some(plan)
}

/// Runs all stages. `objects` decides about the owned objects.
fn stages<E>(
    desired: &Requirements,
    observed: &Observation,
    state: &mut ReconcileState,
    objects: impl FnOnce(
        &GroupView<'_>,
        &Selection,
        &Config,
        RenderInput,
        &mut ReconcileState,
    ) -> Result<Writes, E>,
) -> Result<Plan, E> {
    state.pods.admissions.forget_unused();
    // Mode
    let selection = Selection::of(
        desired,
        observed,
        &mut state.config,
        &mut state.pods,
        &state.observations,
    );
    let now = &GroupView::of(&selection.desired, observed);
    // Master
    let master = Master::plan(now, &mut state.master, &state.outcomes);
    // Configuration
    let config = Config::plan(now, &mut state.config, &state.outcomes);
    // Objects
    let candidate = Candidate::select(now, &selection, &master, &config, state);
    let input = render_input(now, &selection, &master, &config, &candidate);
    let writes = objects(now, &selection, &config, input, state)?;
    // Pods
    let update = Update::plan(
        now,
        &selection,
        candidate,
        &master,
        &writes,
        &mut state.pods,
        &state.outcomes,
    );
    let growth = plan_growth(now, &selection, &writes, state);
    // Backups
    let backup = backup::settle(
        now,
        &writes.changes,
        &mut state.backup,
        &mut state.objects,
        &state.outcomes,
    );
    let decided = Decided {
        sizing: &selection.sizing,
        master: &master,
        config: &config,
        writes,
        update,
        growth,
        backup,
    };
    let status = decided.status(now, state);
    let steps = decided.steps(now, state);
    check(now, &steps);
    let pause = requeue(now, &steps, &status, state);
    let (_, _, switched) = master.switchover.parts();
    let answers = [master.order.answer(), switched, config.rotation.answer()];
    Ok(Plan {
        steps,
        status,
        figures: Some(Figures::reported(now)),
        requeue: master.follow.pause(now, pause),
        answers: answers.into_iter().flatten().collect(),
    })
}

/// The results of the stages, from which the status and the steps follow.
struct Decided<'a> {
    sizing: &'a Sizing,
    master: &'a Master<'a>,
    config: &'a Config,
    writes: Writes,
    update: Update,
    growth: Growth,
    backup: backup::Outcome,
}

impl Decided<'_> {
    fn status(&self, now: &GroupView<'_>, state: &mut ReconcileState) -> PipelineStatus {
        let Self {
            sizing,
            master,
            config,
            writes,
            update,
            growth,
            backup,
        } = self;
        let (_, awaited_pod) = update.roll.parts();
        let (_, awaited_switchover, _) = master.switchover.parts();
        let mut waiting_for = master.waiting_for();
        waiting_for.extend(awaited_pod.into_iter().chain(awaited_switchover));
        let decisions = Decisions {
            seeding: &master.seeding,
            order: &master.order,
            switchover: &master.switchover,
            follow: &master.follow,
            restarts: &config.restarts,
            settings: &config.settings,
            users: &config.users,
            rotation: &config.rotation,
            sizing,
            synchronous: &config.synchronous,
            hostnames: &config.hostnames,
            troubles: &writes.troubles,
            deployment: writes.unchanged_deployment(now),
            behind: &writes.behind,
            binding: writes.has_binding,
            has_successor: writes.successor.is_some(),
            roll: &update.roll,
            operation: update.unfinished.as_ref(),
            backup,
            waiting_for,
        };
        state.status.exhaustion.update(now.observed);
        let mut status = status::status(now, &decisions, state);
        status.maintenance = maintenance::plan(now, !writes.behind.is_empty(), growth, &mut status);
        remedy::adapt(now.desired, &mut status);
        status::failover::remember(now, &mut state.status);
        status
    }

    /// All steps in order. Those that route clients come first.
    fn steps(self, now: &GroupView<'_>, state: &mut ReconcileState) -> Vec<Step> {
        let Self {
            sizing,
            master,
            config,
            writes,
            update,
            growth,
            backup,
        } = self;
        let (replacement, _) = update.roll.parts();
        let (switchover, _, _) = master.switchover.parts();
        let renewals = renewal::steps(now, &writes.changes, &mut state.objects);
        let mut steps = master::redirect::steps(now);
        steps.extend(writes.changes.slices);
        steps.extend(one_pod::guide_termination(now, &mut state.pods));
        steps.extend(shard::start::label(now, &mut state.master));
        steps.extend(update.marks);
        steps.extend(writes.changes.others.into_iter().chain(writes.surplus));
        steps.extend(external::steps(now));
        steps.extend(config.hostnames.steps(now));
        steps.extend(config.synchronous.steps(now));
        steps.extend(timers::steps(now));
        steps.extend(master.duke_steps(now));
        steps.extend(config.steps(now, sizing, state));
        steps.extend_from_slice(master.follow.steps(now));
        steps.extend(replacement.into_iter().chain(switchover));
        // Renewals change the resource versions of pods, on which deletions are conditional.
        steps.extend(renewals.into_iter().chain(backup.steps).chain(update.steps));
        steps.extend(claim_steps(now).into_iter().chain(writes.holds.dry_runs));
        steps.extend(update::reschedule_duke(
            now,
            &mut state.pods,
            &mut state.master,
            steps.is_empty(),
        ));
        steps.extend(growth.steps);
        steps
    }
}

/// Marks and deletes the PVCs that no pod uses any more.
fn claim_steps(now: &GroupView<'_>) -> Vec<Step> {
    let mut steps =
        one_pod::release_volume(now).map_or_else(|| retained::marks(now), |it| vec![it]);
    steps.extend(pods::storage::template::unused_claims(now));
    steps
}

/// Whether a write would change the stored status. An older CRD may prune fields.
fn is_due(status: &PipelineStatus, observed: &Observation, state: &ReconcileState) -> bool {
    let mut unkept = state.outcomes.unkept.iter();
    *status != observed.status && !unkept.any(|it| it.is_futile(&observed.status, status))
}

fn plan_growth(
    now: &GroupView<'_>,
    selection: &Selection,
    writes: &Writes,
    state: &mut ReconcileState,
) -> Growth {
    let is_rewritten = writes.stateful_set().is_some();
    let backup_bytes = master::follow::backup_bytes(now);
    Growth::plan(
        now,
        selection.size,
        is_rewritten,
        backup_bytes,
        &mut state.pods,
        &state.observations,
        &state.outcomes,
    )
}

/// Asserts in debug builds, and so in every planner test, that the mode allows each step.
fn check(now: &GroupView<'_>, steps: &[Step]) {
    let is_allowed = |step: &Step| now.may(Change::of(&step.action, &now.desired.names));
    debug_assert!(
        steps.iter().all(is_allowed),
        "{:?} forbids one of {steps:?}",
        now.mode()
    );
}

fn render_input(
    now: &GroupView<'_>,
    selection: &Selection,
    master: &Master<'_>,
    config: &Config,
    candidate: &Candidate<'_>,
) -> RenderInput {
    let has_dukes = !selection.hibernation.has_begun();
    RenderInput {
        endpoints: roles::endpoints(now),
        reads_from_master: roles::reads_from_master(now),
        publishes_unready_dukes: roles::publishes_unready_dukes(now),
        data: one_pod::limit(now, config.hostnames.limit(scale::data_now(now))),
        one_pod: one_pod::next_stage(now),
        stops_data: selection.hibernation == Hibernation::Stopped,
        dukes: if has_dukes {
            membership::dukes_now(now)
        } else {
            0
        },
        has_blank_dukes: has_dukes && membership::may_replace_all(now),
        durability: now.durability(),
        gate: config.synchronous.state,
        budget_closed: disruption::may_be_evicted(now).err(),
        duke_budget_closed: membership::may_be_evicted(now).err(),
        files: config_file::decide(now, &config.settings, candidate.pod),
        tls: settings::encryption::decide(now),
        users: config.users.in_file.clone(),
        logins: credentials::binding::logins(now),
        published: credentials::binding::kept(now),
        next_passwords: config.rotation.next(),
        link: master.follow.link(now),
        is_starting: topology::is_starting(now),
        placeholder: shard::bootstrap::placeholder(now),
        announced: config.hostnames.announced.clone(),
        pod_services: config.hostnames.services.clone(),
    }
}

/// The time until the next reconcile.
fn requeue(
    now: &GroupView<'_>,
    steps: &[Step],
    status: &PipelineStatus,
    state: &ReconcileState,
) -> Duration {
    let mut recorded = status.data_nodes.iter();
    let is_waiting = now.observed.switchover.is_some()
        || state.master.departure.is_some()
        || recorded.any(|server| seeding::record::is_awaited(now, server));
    let is_at_rest = match status.phase {
        Some(Phase::Hibernated) => true,
        Some(Phase::Hibernating) => false,
        _ => !is_waiting && phase::is_at_rest(status),
    };
    // The next reconcile acts on recorded decisions, and a status write does not trigger one.
    let has_decided =
        !status.has_decisions_of(&now.observed.status) && is_due(status, now.observed, state);
    if steps.is_empty() && is_at_rest && !has_decided {
        LATER
    } else {
        shard::join::pause(steps, SOON)
    }
}

/// Plans the immediate response to a master change: only slices, labels and the status.
///
/// It plans steps only if a Duke reports a later epoch than the status. Anything else is left to a full reconcile, because the
/// labels may be ahead of the status.
#[must_use]
pub fn announce(
    desired: &Requirements,
    observed: &Observation,
    renderer: &impl RenderSlices,
    state: &mut ReconcileState,
) -> Plan {
    let now = GroupView::of(desired, observed);
    let recorded = view::positive(observed.status.epoch);
    let mut steps = Vec::new();
    let is_managed = halt::unsupported_pods(desired, observed).is_none();
    if is_managed && now.agreed.is_some_and(|agreed| agreed.epoch > recorded) {
        let slices = renderer.render_slices(&roles::endpoints(&now));
        steps = master::redirect::steps(&now);
        steps
            .extend(objects::changes(slices, observed, &mut state.objects, &state.outcomes).slices);
        steps.extend(roles::label(&now));
    }
    Plan {
        steps,
        status: status::announced(&now, state),
        figures: None,
        requeue: Duration::ZERO,
        answers: Vec::new(),
    }
}
