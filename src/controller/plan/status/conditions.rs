//! Applies the table of conditions: which of them the status has in each mode. Pure.

use crate::{
    api::{
        ConditionStatus, ConditionType, FollowStage, PipelineStatus, Reason, Verdict,
        condition::{self, Kinds, Role, Rule},
    },
    controller::plan::input::{mode::Activity, view::GroupView},
};

/// `status` already has this plan's other fields.
fn rule(kind: ConditionType, activity: Activity, status: &PipelineStatus) -> Rule {
    let is_standby = (status.standby.iter()).any(|it| it.stage != FollowStage::Promoted);
    let is_unused = (kind == ConditionType::Restored && status.restore.is_none())
        || (kind == ConditionType::Following && !is_standby);
    let [serving, following, hibernating, halted, halted_following] = match kind.row().kinds {
        Kinds::Pipeline(rules) | Kinds::Both(rules) if !is_unused => rules,
        Kinds::Pipeline(_) | Kinds::Both(_) | Kinds::Sharded => return Rule::Absent,
    };
    match activity {
        Activity::Serving => serving,
        Activity::Following => following,
        Activity::Hibernating => hibernating,
        Activity::Halted => halted,
        Activity::HaltedFollowing => halted_following,
    }
}

/// Writes either the summaries or the other conditions that apply in the mode, and returns their verdicts.
pub(super) fn write(
    status: &mut PipelineStatus,
    now: &GroupView<'_>,
    mut verdicts: Vec<Verdict>,
    are_summaries: bool,
) -> Vec<Verdict> {
    let (generation, time) = (now.observed.spec_generation, now.observed.time);
    let is_due = |kind: &ConditionType| (kind.row().role == Role::Summary) == are_summaries;
    for kind in ConditionType::of_pipeline().filter(is_due) {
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

/// Puts each finding in place of its condition's verdict, if that reports nothing.
pub(super) fn substitute(verdicts: &mut [Verdict], findings: Vec<Verdict>) {
    for found in findings {
        let is_fine = |it: &&mut Verdict| it.kind == found.kind && it.reason == Reason::AsWanted;
        if let Some(verdict) = verdicts.iter_mut().find(is_fine) {
            *verdict = found;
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
