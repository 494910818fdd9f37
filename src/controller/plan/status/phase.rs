//! Summarises the conditions as the phase and the condition `Ready`, whose message names the most important problem. Pure.

use super::failover;
use crate::{
    api::{
        ConditionStatus, ConditionType, Phase, PipelineStatus, Reason, Verdict, condition::Role,
        reason::Ends,
    },
    controller::plan::input::{
        mode::{Activity, Halt},
        view::GroupView,
    },
};

/// The phase and the condition `Ready`, for a status that has its other conditions.
pub(super) fn summary(
    now: &GroupView<'_>,
    status: &PipelineStatus,
    mut verdicts: Vec<Verdict>,
    halt: Option<Halt<'_>>,
) -> (Phase, Verdict) {
    let (phase, reason, message) = match halt {
        Some(Halt::BadSpec(errors)) => (
            Phase::Invalid,
            Reason::InvalidSpec,
            format!("SpecAccepted: {errors}"),
        ),
        Some(Halt::Deletion(message)) => (Phase::Deleting, Reason::Blocked, message.to_owned()),
        Some(Halt::UnsupportedPods(message)) => {
            (Phase::Degraded, Reason::UnsupportedPods, message.to_owned())
        }
        None if now.mode().activity == Activity::Hibernating => hibernation(now),
        None => {
            verdicts.retain(|it| it.kind.rank().is_some());
            return running(now, status, &verdicts);
        }
    };
    (
        phase,
        Verdict::new(ConditionType::Ready, false, reason, message),
    )
}

fn hibernation(now: &GroupView<'_>) -> (Phase, Reason, String) {
    let dukes = now.observed.dukes.iter().map(|pod| &pod.facts);
    let mut pods = dukes.chain(now.observed.data.iter().map(|pod| &pod.facts));
    if let Some(pod) = pods.next() {
        let message = format!("waiting for {} to stop", pod.name);
        return (Phase::Hibernating, Reason::Hibernating, message);
    }
    let message = "all pods are stopped, and the volumes are kept".to_owned();
    (Phase::Hibernated, Reason::Hibernated, message)
}

fn running(now: &GroupView<'_>, status: &PipelineStatus, verdicts: &[Verdict]) -> (Phase, Verdict) {
    let kind = ConditionType::DataLost.as_str();
    let mut conditions = status.conditions.iter();
    let lost = conditions.find(|it| it.type_ == kind && it.status == "True");
    let is_moved = failover::is_freshly_moved(status, now.observed.time);
    let mut phase = phase(&now.observed.status, verdicts, lost.is_some(), is_moved);
    if now.mode().is_paused && matches!(phase, Phase::Ready | Phase::Updating) {
        phase = Phase::Paused;
    }
    (
        phase,
        readiness(verdicts, lost.map(|it| it.message.as_str())),
    )
}

/// The verdict on `Ready`, from the other verdicts and any unacknowledged data loss.
fn readiness(verdicts: &[Verdict], lost: Option<&str>) -> Verdict {
    let of = |truth, reason, message| Verdict {
        kind: ConditionType::Ready,
        truth,
        reason,
        message,
    };
    if let Some(lost) = lost {
        return of(
            ConditionStatus::False,
            Reason::NotYet,
            format!("DataLost: {lost}"),
        );
    }
    let missing = verdicts
        .iter()
        .filter(|verdict| verdict.truth != ConditionStatus::True);
    match missing.min_by_key(|verdict| rank(verdict)) {
        None => of(
            ConditionStatus::True,
            Reason::AsWanted,
            "the group is healthy and matches the spec".to_owned(),
        ),
        Some(first) => {
            let message = format!("{}: {}", first.kind.as_str(), first.message);
            of(ConditionStatus::False, Reason::NotYet, message)
        }
    }
}

/// What keeps the group from becoming `Ready` until the user edits the spec or acknowledges a loss.
///
/// The other reasons that need a user do not count. A missing Secret may be about to appear, an autoscaler may add a node, and the
/// edit that the operator is applying may end an overload.
pub(super) fn obstacle(verdicts: &[Verdict]) -> Option<(Reason, String)> {
    // A new image may accept what the running servers refuse.
    let is_updating = verdicts.iter().any(|it| {
        it.kind == ConditionType::Updated
            && it.truth != ConditionStatus::True
            && !it.reason.needs_user()
    });
    let is_final = |it: &&Verdict| match (it.kind, it.reason) {
        (ConditionType::SpecAccepted, Reason::InvalidSpec)
        | (ConditionType::Updated, Reason::IncompatibleImage | Reason::MemoryLimitTooLow)
        | (ConditionType::DataLost, Reason::SeededWithLess) => true,
        (_, Reason::DirectiveRefused | Reason::UserRefused) => !is_updating,
        _ => false,
    };
    let found = verdicts.iter().find(is_final)?;
    Some((found.reason, found.message.clone()))
}

/// The order in which unmet conditions are reported: likely causes come before their effects.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the table has the rank of all others"
)]
fn rank(verdict: &Verdict) -> u8 {
    match verdict.kind {
        // A full disk also fails syncs, restarts and elections.
        ConditionType::ResourcesAvailable if verdict.reason == Reason::DiskFull => 0,
        ConditionType::TlsReady if verdict.reason.needs_user() => 2,
        ConditionType::ConfigApplied | ConditionType::ReplicasInSync
            if verdict.reason.needs_user() =>
        {
            4
        }
        ConditionType::Updated if verdict.reason.needs_user() => 5,
        // A stuck pod explains why copying has not begun.
        ConditionType::Restored | ConditionType::Following if verdict.reason.is_copying() => 6,
        kind => kind.rank().unwrap_or(u8::MAX),
    }
}

/// Whether every unmet condition waits for a user or an external change, so that frequent polling would not help.
#[must_use]
pub fn is_at_rest(status: &PipelineStatus) -> bool {
    let unmet = status.conditions.iter().filter(|it| it.status != "True");
    let mut missing = unmet.filter(|it| {
        ConditionType::of(it)
            .and_then(ConditionType::rank)
            .is_some()
    });
    missing.all(|it| {
        Reason::of(it).is_some_and(|it| matches!(it.row().ends, Ends::User | Ends::Externally))
    })
}

/// Whether a planned change explains the unmet condition.
fn is_under_way(verdict: &Verdict) -> bool {
    matches!(
        verdict.kind.row().role,
        Role::Change(_) | Role::SideEffect(_)
    ) && !verdict.reason.needs_user()
}

/// The phase, from the worst unmet condition. A recent switchover (`is_moved`) counts as an update.
fn phase(before: &PipelineStatus, verdicts: &[Verdict], lost: bool, is_moved: bool) -> Phase {
    let missing: Vec<&Verdict> = verdicts
        .iter()
        .filter(|verdict| verdict.truth != ConditionStatus::True)
        .collect();
    if missing.is_empty() && !lost {
        return Phase::Ready;
    }
    let is_undecided = |verdict: &&Verdict| verdict.reason == Reason::NeedsDecision;
    let cannot_copy = |verdict: &&Verdict| {
        let kinds = [ConditionType::Restored, ConditionType::Following];
        kinds.contains(&verdict.kind) && !verdict.reason.is_copying()
    };
    let is_full = |verdict: &&Verdict| verdict.reason == Reason::DiskFull;
    if missing.iter().any(is_undecided)
        || missing.iter().any(is_full)
        || missing.iter().any(cannot_copy)
    {
        return Phase::Degraded;
    }
    let was_never_ready = matches!(
        before.phase,
        None | Some(Phase::Pending | Phase::Hibernating | Phase::Hibernated)
    );
    if missing.iter().any(|it| it.reason == Reason::Promoting) {
        return Phase::Updating;
    }
    let has_followed = before
        .standby
        .as_ref()
        .is_some_and(|it| it.lag_seconds.is_some());
    if was_never_ready || (before.last_master.is_none() && !has_followed) {
        return Phase::Pending;
    }
    if missing
        .iter()
        .any(|verdict| verdict.reason == Reason::FailingOver)
    {
        return Phase::FailingOver;
    }
    let is_changing = (missing.iter()).any(|it| matches!(it.kind.row().role, Role::Change(_)));
    if !lost && (is_changing || is_moved) && missing.iter().copied().all(is_under_way) {
        Phase::Updating
    } else {
        Phase::Degraded
    }
}
