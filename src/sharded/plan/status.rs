//! Derives the counts, the conditions and the phase from the shards.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt as _;

use super::{
    action::{Delay, Notice, Plan},
    ingress, loss, maintenance, standby,
};
use crate::{
    api::{
        BindingReference, ConditionType, Phase, Pipeline, Reason, Slots, Verdict,
        condition::{self, Kinds},
        label::{self, Component},
        names::Names,
        quantity,
        reason::Event,
        shard_backup::ShardedRestore,
        sharded::ShardedPipelineStatus,
    },
    controller::{
        plan::{config::credentials::refused, input::remedy::in_values},
        resolve::warning,
    },
    sharded::{
        backup, external,
        observation::{Observation, is_ready},
    },
};

/// What the other planners found.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Why the spec is refused.
    pub(super) invalid: Option<String>,
    /// Why an object cannot be written.
    pub(super) blocked: Option<String>,
    /// The change of objects or masters that is under way.
    pub(super) pending: Option<&'static str>,
    pub(super) resharding: Option<Delay>,
}

/// Completes the status of `plan`.
pub(super) fn complete(observed: &Observation, findings: &Findings, plan: &mut Plan) {
    let served = count(observed, &mut plan.status);
    let unready = phase(observed, findings, &plan.status);
    let status = &mut plan.status;
    let phase = unready.as_ref().map_or("Ready", |(it, _)| it.as_str());
    status.phase = Some(phase.to_owned());
    let (doubts, caveats) = caveats(observed, status);
    status.phase_reason = unready.as_ref().map(|(_, why)| why.clone()).or(caveats);

    let delay = findings.resharding.as_ref();
    let state = delay.map_or(Reason::Balanced, |it| it.reason);
    let detail = delay.map(|it| it.message.clone()).unwrap_or_default();
    let is_resharding =
        state == Reason::MovingSlots || (status.resharding.is_some() && state == Reason::Waiting);
    let missing = usize::from(Slots::COUNT) - served;
    let unserved = (missing > 0).then(|| {
        (
            Reason::SlotsUnserved,
            format!("{missing} slots have no master"),
        )
    });
    let judged = |kind, problem: Option<(Reason, String)>| match problem {
        Some((reason, message)) => {
            Verdict::new(kind, reason == Reason::SpecWarning, reason, message)
        }
        None => Verdict::new(kind, true, Reason::AsWanted, ""),
    };
    let invalid = findings
        .invalid
        .clone()
        .map(|why| (Reason::InvalidSpec, why));
    let of_spec = invalid.or_else(|| Some((Reason::SpecWarning, doubts?)));
    let is_held = matches!(unready, Some((Reason::Paused | Reason::Hibernated, _)));
    let update = maintenance::update(observed, unready.is_none(), status);
    let ready = judged(ConditionType::Ready, unready);
    let progress = condition::progress(&ready, obstacle(observed, findings), is_held);
    let mut verdicts = vec![
        standby::availability(observed, status)
            .unwrap_or_else(|| judged(ConditionType::Available, unserved)),
        ready,
        Verdict::new(ConditionType::Resharding, is_resharding, state, detail),
        judged(ConditionType::SpecAccepted, of_spec),
    ];
    verdicts.extend(standby::verdict(observed, status));
    verdicts.extend(backup::verdicts(&observed.parent, &observed.pipelines()));
    verdicts.extend(
        [
            external::verdict(observed),
            loss::verdict(observed),
            maintenance::verdict(observed, update),
            progress,
        ]
        .into_iter()
        .flatten(),
    );
    name_chart_values(observed, &mut verdicts, &mut status.phase_reason);
    let conditions = &mut status.conditions;
    plan.notices
        .extend(verdicts.iter().filter_map(|it| notice(it, conditions)));
    debug_assert!(
        !(verdicts.iter()).any(|it| matches!(it.kind.row().kinds, Kinds::Pipeline(_))),
        "the table does not list one of {verdicts:?} for this kind"
    );
    conditions.retain(|known| verdicts.iter().any(|it| it.kind.as_str() == known.type_));
    condition::merge(
        conditions,
        &verdicts,
        observed.parent.metadata.generation,
        observed.now,
    );
}

/// Rewrites the remedies to name Helm values, if the chart created the cluster.
fn name_chart_values(
    observed: &Observation,
    verdicts: &mut [Verdict],
    reason: &mut Option<String>,
) {
    if let Some(values) = observed.parent.annotations().get(label::CHART_VALUES) {
        for message in verdicts.iter_mut().map(|it| &mut it.message).chain(reason) {
            *message = in_values(message, values);
        }
    }
}

/// What only the user can end: an invalid spec, or whatever stalls a shard that has the current one.
fn obstacle(observed: &Observation, findings: &Findings) -> Option<(Reason, String)> {
    // A new cluster is also `Invalid` while it waits for a Secret.
    let invalid = findings.invalid.as_ref();
    if let Some(why) = invalid.filter(|it| observed.shared.blocked.as_ref() != Some(it)) {
        return Some((Reason::InvalidSpec, why.clone()));
    }
    if findings.pending.is_some() {
        return None;
    }
    observed.shards.values().find_map(|shard| {
        let stalled = ConditionType::Stalled.find(&shard.status.as_ref()?.conditions)?;
        let reason = Reason::of(stalled)?;
        let message = format!("{}: {}", shard.name_any(), stalled.message);
        (stalled.observed_generation == shard.metadata.generation).then_some((reason, message))
    })
}

/// The event for a new problem of the cluster itself. The shards report their own.
fn notice(verdict: &Verdict, before: &[Condition]) -> Option<Notice> {
    let (known, message) = (verdict.kind.find(before), &verdict.message);
    if verdict.kind == ConditionType::DataLost {
        // The message ends with the present master, which a failover changes.
        let loss = |text: &str| {
            text.rsplit_once('=')
                .map_or(text, |(loss, _)| loss)
                .to_owned()
        };
        let is_new = known.is_none_or(|it| loss(&it.message) != loss(message));
        return is_new.then(|| Notice::new(Reason::DataLost, message.clone()));
    }
    let is_own =
        verdict.kind == ConditionType::SpecAccepted || verdict.kind.row().kinds == Kinds::Sharded;
    let is_new = known.is_none_or(|it| it.reason != verdict.reason.as_str());
    (is_own && is_new && verdict.reason.row().event != Event::NoEvent)
        .then(|| Notice::new(verdict.reason, message.clone()))
}

/// The warnings about the spec, and those together with the fence and low memory: all that a user would not expect of a `Ready` cluster.
fn caveats(
    observed: &Observation,
    status: &ShardedPipelineStatus,
) -> (Option<String>, Option<String>) {
    let template = &observed.parent.spec.template;
    let join = |all: &[String]| (!all.is_empty()).then(|| all.join("; "));
    let mut all = warning::of_spec(&observed.parent.metadata, "spec.template", template);
    all.extend(observed.warnings.iter().cloned());
    all.extend(refused::of_shards(
        &observed.parent.name_any(),
        &observed.shards,
    ));
    all.extend(ingress::warning(observed));
    all.extend(standby::warning(observed, status));
    let warnings = join(&all);
    if standby::unpromoted(status).is_some() {
        all.push("it is a standby, and serves no clients until it is promoted".to_owned());
    }
    if template.read_only {
        all.push("spec.template.readOnly makes it reject writes".to_owned());
    }
    all.extend(observed.shards.values().find_map(low_memory));
    (warnings, join(&all))
}

fn low_memory(shard: &Pipeline) -> Option<String> {
    let found = ConditionType::ResourcesAvailable.find(&shard.status.as_ref()?.conditions)?;
    let is_low = Reason::of(found) == Some(Reason::MemoryLow);
    is_low.then(|| format!("in {}, {}", shard.name_any(), found.message))
}

/// Sets the plain fields, and returns the number of slots that have a master.
fn count(observed: &Observation, status: &mut ShardedPipelineStatus) -> usize {
    let (name, shards) = (observed.parent.name_any(), || observed.shards.values());
    let ready = shards().filter(|it| is_ready(it)).count();
    let map = status
        .slot_map
        .iter()
        .flat_map(|map| (0..).zip(&map.shards));
    let served = map.filter(|(index, _)| observed.shards.get(index).is_some_and(is_serving));
    let served: usize = served.map(|(_, slots)| slots.len()).sum();
    let sizes = shards().filter_map(|it| it.status.as_ref()?.volume_size.as_ref());
    status.observed_generation = observed.parent.metadata.generation;
    status.shards = observed.shards.len().try_into().ok();
    status.ready_shards = ready.try_into().ok();
    let followed = standby::unpromoted(status).map(|it| it.slot_map.len().max(1));
    let desired = followed.unwrap_or_else(|| observed.desired_shards().into());
    status.shards_column = Some(format!("{ready}/{desired}"));
    status.served_slots = served.try_into().ok();
    status.volume_size = sizes.min_by_key(|size| quantity::milli(size)).cloned();
    status.selector = Some(format!(
        "{}={},{}={name}",
        label::COMPONENT,
        Component::Data.as_str(),
        label::SHARDED_PIPELINE
    ));
    if observed.invalid.is_none() {
        status.external = observed.shared.exposure.seed.iter().cloned().collect();
        status.binding = observed.shared.has_binding.then(|| BindingReference {
            name: Names::new(&name).binding_secret(),
        });
    }
    status.backup = backup::status(&observed.parent, &observed.pipelines());
    served
}

fn is_serving(shard: &Pipeline) -> bool {
    shard.status.as_ref().is_some_and(|status| {
        let is_available = condition::holds(&status.conditions, ConditionType::MasterAvailable);
        status.master.is_some() && is_available == Some(true)
    })
}

/// The phase and its explanation, unless the cluster is ready.
fn phase(
    observed: &Observation,
    findings: &Findings,
    status: &ShardedPipelineStatus,
) -> Option<(Reason, String)> {
    let shards = || observed.shards.values();
    let phase_of = |shard: &Pipeline| shard.status.as_ref().and_then(|it| it.phase);
    let about = |shard: &Pipeline| {
        let status = shard.status.as_ref();
        let why = status.and_then(|it| it.phase_reason.as_deref());
        format!("{}: {}", shard.name_any(), why.unwrap_or("not ready yet"))
    };
    let in_phase = |phase: Phase| shards().find(|it| phase_of(it) == Some(phase)).map(about);
    let delay = findings.resharding.as_ref();
    let delay = delay.filter(|_| standby::unpromoted(status).is_none());
    let refusal = delay
        .filter(|it| it.needs_user())
        .map(|it| it.message.clone());
    let is_backing_off = status.resharding.iter().any(|it| it.step.is_some());
    let failure = observed.failure.clone().filter(|_| !is_backing_off);
    let template = &observed.parent.spec.template;
    let is_asleep = template.hibernated == Some(true);
    let awake = shards().find(|it| is_asleep && phase_of(it) != Some(Phase::Hibernated));
    let restoring = backup::verdicts(&observed.parent, &observed.pipelines()).into_iter();
    let restoring = restoring.filter(|it| it.kind == ConditionType::Restored);
    let restoring = restoring.map(|it| it.message).next();
    let is_restoring = status.restore.iter().any(ShardedRestore::is_under_way);
    let is_new = status.resharding.is_none()
        && (observed.shards.is_empty()
            || status.slot_map.is_none()
            || shards().any(|it| phase_of(it).is_none_or(|it| it == Phase::Pending)));
    let unready = shards().find(|it| !is_ready(it)).map(about);
    let pending = unready.or_else(|| findings.pending.map(str::to_owned));
    let text = |holds: bool, text: &str| holds.then(|| text.to_owned());
    let worst_first = [
        (
            Reason::Invalid,
            findings
                .invalid
                .clone()
                .or_else(|| in_phase(Phase::Invalid)),
        ),
        (
            Reason::Degraded,
            findings.blocked.clone().or(failure).or(refusal),
        ),
        (Reason::Hibernating, awake.map(about)),
        (
            Reason::Hibernated,
            text(is_asleep, "spec.template.hibernated is true"),
        ),
        (
            Reason::Pending,
            is_restoring.then(|| restoring.unwrap_or_default()),
        ),
        (Reason::FailingOver, in_phase(Phase::FailingOver)),
        (Reason::Degraded, shards().find_map(loss::of)),
        (Reason::Degraded, in_phase(Phase::Degraded)),
        (
            Reason::Paused,
            text(
                template.paused == Some(true),
                "spec.template.paused is true",
            ),
        ),
        (Reason::Pending, pending.clone().filter(|_| is_new)),
        (Reason::Resharding, delay.map(|it| it.message.clone())),
        (Reason::Updating, pending),
    ];
    let mut phases = worst_first.into_iter();
    phases.find_map(|(phase, why)| Some((phase, why?)))
}
