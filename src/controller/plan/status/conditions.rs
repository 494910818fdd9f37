//! Which conditions the status has in each mode. Pure.

use crate::{
    api::{
        FollowStage, PipelineStatus,
        condition::{self, AddedReason, ConditionStatus, ConditionType, Reason, Verdict},
    },
    controller::plan::{mode::Activity, situation::Situation},
};

/// What becomes of a condition.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Rule {
    /// It is present exactly if this plan has a verdict.
    Current,
    /// Without a verdict, the former one stands.
    Latest,
    /// Without a verdict, a condition that is present becomes `Unknown`.
    Expires,
    Unknown,
    Absent,
}

/// The table. `status` already has this plan's other fields.
fn rule(kind: ConditionType, activity: Activity, status: &PipelineStatus) -> Rule {
    use Rule::{Absent, Current, Expires, Latest, Unknown};

    let standby = status.standby.as_ref();
    let is_standby = standby.is_some_and(|it| it.stage != FollowStage::Promoted);
    let [serving, following, hibernating, halted, halted_following] = match kind {
        ConditionType::SpecAccepted | ConditionType::DataLost | ConditionType::Ready => [Latest; 5],
        ConditionType::ObjectsApplied => [Current, Current, Current, Unknown, Unknown],
        ConditionType::CredentialsApplied
        | ConditionType::ConfigApplied
        | ConditionType::Updated
        | ConditionType::ResourcesAvailable
        | ConditionType::Spread => [Current, Current, Absent, Unknown, Unknown],
        ConditionType::MemorySafe | ConditionType::ImageSupported => {
            [Latest, Latest, Absent, Unknown, Unknown]
        }
        ConditionType::TlsReady => [Current, Current, Absent, Expires, Expires],
        ConditionType::MasterAvailable
        | ConditionType::DukesAgree
        | ConditionType::SwitchingOver => [Current, Absent, Absent, Current, Absent],
        ConditionType::ReplicasInSync => [Current, Current, Absent, Current, Current],
        ConditionType::Exposed | ConditionType::BackedUp | ConditionType::Archiving => {
            [Current, Current, Current, Expires, Expires]
        }
        ConditionType::Restored if status.restore.is_some() => {
            [Latest, Latest, Latest, Latest, Expires]
        }
        ConditionType::Following if is_standby => [Latest, Latest, Absent, Expires, Expires],
        ConditionType::Restored | ConditionType::Following => [Absent; 5],
    };
    match activity {
        Activity::Serving => serving,
        Activity::Following => following,
        Activity::Hibernating => hibernating,
        Activity::Halted => halted,
        Activity::HaltedFollowing => halted_following,
    }
}

/// Writes the conditions that apply in the mode, each with the current generation, and returns their verdicts.
pub(super) fn write(
    status: &mut PipelineStatus,
    now: &Situation<'_>,
    mut verdicts: Vec<Verdict>,
) -> Vec<Verdict> {
    let (generation, time) = (now.seen.spec_generation, now.seen.time);
    let transient = [ConditionType::SwitchingOver, ConditionType::DataLost];
    for kind in ConditionType::ALL.into_iter().chain(transient) {
        let has_verdict = verdicts.iter().any(|it| it.kind == kind);
        let rule = rule(kind, now.mode().activity, status);
        let conditions = &mut status.conditions;
        let known = conditions.iter_mut().find(|it| it.type_ == kind.as_str());
        match (rule, known) {
            (Rule::Current | Rule::Latest | Rule::Expires, _) if has_verdict => {}
            (Rule::Latest, Some(known)) => known.observed_generation = generation,
            (Rule::Latest | Rule::Expires, None) => {}
            (Rule::Expires | Rule::Unknown, _) => verdicts.push(unknown(kind)),
            (Rule::Current | Rule::Absent, _) => {
                verdicts.retain(|it| it.kind != kind);
                conditions.retain(|it| it.type_ != kind.as_str());
            }
        }
    }
    condition::merge(&mut status.conditions, &verdicts, generation, time);
    verdicts
}

/// Puts each finding in place of a verdict that reports nothing, and returns the reasons for [`set_reasons`].
pub(super) fn substitute(
    verdicts: &mut [Verdict],
    findings: Vec<(AddedReason, String)>,
) -> Vec<(ConditionType, AddedReason)> {
    let replace = |(reason, message): (AddedReason, String)| {
        let found = reason.verdict(message);
        let is_fine = |it: &&mut Verdict| it.kind == found.kind && it.reason == Reason::AsWanted;
        let verdict = verdicts.iter_mut().find(is_fine)?;
        *verdict = found;
        Some((verdict.kind, reason))
    };
    findings.into_iter().filter_map(replace).collect()
}

/// Gives conditions their added reasons, which a [`Verdict`] cannot hold.
pub(super) fn set_reasons(status: &mut PipelineStatus, added: &[(ConditionType, AddedReason)]) {
    for (kind, reason) in added {
        let mut conditions = status.conditions.iter_mut();
        if let Some(condition) = conditions.find(|it| it.type_ == kind.as_str()) {
            reason.as_str().clone_into(&mut condition.reason);
        }
    }
}

fn unknown(kind: ConditionType) -> Verdict {
    Verdict {
        kind,
        truth: ConditionStatus::Unknown,
        reason: Reason::NotYet,
        message: "not evaluated while the operator is not applying the spec".to_owned(),
    }
}
