//! Reads from a standby's status whether it can be promoted, and how far the promotion is. Pure.

use std::collections::BTreeSet;

use anyhow::{bail, ensure};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt as _;

use super::finding::{failures, with_editable_fields};
use crate::api::{
    ConditionType, FollowStage, FollowStatus, Pipeline, Promote, ShardedPipeline,
    follow::AWAITS_FENCE,
};

/// How to fence a source.
pub(super) const FENCE: &str = "fence the source: set spec.readOnly on a Pipeline, or min-replicas-to-write 999 on every other server";

pub(super) const KEEP_AWAY: &str =
    "You must keep clients away from the source after the promotion.\n";

/// The state of a requested promotion.
#[derive(Debug, Eq, PartialEq)]
pub(super) enum Progress {
    Waiting(String),
    /// Only the fence is missing.
    Fence(String),
    Promoted {
        outcome: String,
        /// The message of `DataLost`.
        loss: Option<String>,
    },
}

/// The source is not fenced while a shard is further behind, because writes would pause until it has caught up.
const LAG_SECONDS_MAX: i64 = 1;

fn lost(conditions: &[Condition]) -> Option<String> {
    let loss = ConditionType::DataLost.find(conditions)?;
    (loss.status == "True").then(|| loss.message.clone())
}

impl Progress {
    /// # Errors
    /// When the request was withdrawn.
    pub(super) fn of(pipeline: &Pipeline) -> anyhow::Result<Self> {
        let name = pipeline.name_any();
        let is_requested = pipeline
            .spec
            .standby
            .as_ref()
            .is_some_and(|it| it.promote != Promote::Never);
        ensure!(
            is_requested || standby(pipeline).is_some_and(|it| is_final(it.stage)),
            "the promotion of pipeline/{name} was withdrawn"
        );
        let Some(status) = pipeline.status.as_ref().filter(|_| is_current(pipeline)) else {
            return Ok(Self::Waiting("waiting for the operator".to_owned()));
        };
        if let Some(master) = &status.master
            && is_promoted(pipeline)
        {
            return Ok(Self::Promoted {
                outcome: format!("{master} is master of pipeline/{name}"),
                loss: lost(&status.conditions),
            });
        }
        Ok(match status.waiting_for.as_slice() {
            all if all.iter().any(|it| it == AWAITS_FENCE) => Self::Fence(AWAITS_FENCE.to_owned()),
            [] => Self::Waiting("waiting for the operator".to_owned()),
            all => Self::Waiting(all.join("\n  ")),
        })
    }

    /// The same for all shards.
    pub(super) fn of_shards(parent: &ShardedPipeline) -> anyhow::Result<Self> {
        let (name, spec) = (parent.name_any(), parent.spec.template.standby.as_ref());
        let is_requested = spec.is_some_and(|it| it.promote != Promote::Never);
        let status = parent.status.as_ref();
        let standby = status.and_then(|it| it.standby.as_ref());

        let Some(standby) = standby.filter(|it| is_requested || is_final(it.stage)) else {
            bail!("the promotion of shardedpipeline/{name} was withdrawn");
        };
        let is_current = status.and_then(|it| it.observed_generation) >= parent.metadata.generation;
        let lag = standby.lag_seconds.unwrap_or_default();
        let text = standby.waiting_for.join("\n  ");
        Ok(match standby.waiting_for.first() {
            _ if standby.stage == FollowStage::Promoted => Self::Promoted {
                outcome: format!("every shard of shardedpipeline/{name} accepts writes"),
                loss: status.and_then(|it| lost(&it.conditions)),
            },
            Some(first) if is_current && first == AWAITS_FENCE && lag > LAG_SECONDS_MAX => {
                Self::Waiting(format!("a shard is at least {lag} s behind the source"))
            }
            Some(first) if is_current && first == AWAITS_FENCE => Self::Fence(text),
            Some(_) if is_current => Self::Waiting(text),
            Some(_) | None => {
                let reason = status.filter(|it| is_current && it.phase.as_deref() != Some("Ready"));
                let reason = reason.and_then(|it| it.phase_reason.as_deref());
                Self::Waiting(reason.unwrap_or("waiting for the operator").to_owned())
            }
        })
    }
}

/// The lines that a wait has printed. The status returns to earlier states, and repeats the lines of unchanged shards.
#[derive(Default)]
pub(super) struct Steps(BTreeSet<String>);

impl Steps {
    /// The lines of `text` that no earlier call has returned.
    pub(super) fn unseen(&mut self, text: &str) -> String {
        let new = text
            .lines()
            .filter(|line| self.0.insert((*line).to_owned()));
        new.flat_map(|line| [line, "\n"]).collect()
    }
}

/// Whether a promotion in this stage can no longer be withdrawn.
pub(super) const fn is_final(stage: FollowStage) -> bool {
    matches!(stage, FollowStage::Promoting | FollowStage::Promoted)
}

/// Whether the promotion has finished.
pub(super) fn is_promoted(pipeline: &Pipeline) -> bool {
    standby(pipeline).is_some_and(|it| it.stage == FollowStage::Promoted)
}

/// Describes the result of the checks before a cut-over, for a Pipeline or for all shards. `warnings` come from the spec,
/// and the others from the status.
///
/// # Errors
/// When a group is not following, or has warnings that are not accepted.
pub(super) fn check(
    groups: &[Pipeline],
    warnings: &[String],
    accepts_warnings: bool,
) -> anyhow::Result<String> {
    let summary = groups
        .iter()
        .map(summary)
        .collect::<anyhow::Result<String>>()?;
    let mut all: Vec<_> = failures(groups).map(|it| it.text).collect();
    all.extend_from_slice(warnings);
    if all.is_empty() {
        return Ok(format!(
            "{summary}Checks passed: version, memory, modules, rights, settings.\n"
        ));
    }
    let all = all.join("\n  ");
    ensure!(
        accepts_warnings,
        "checks failed:\n  {all}\nFix them, or pass --yes to continue."
    );
    Ok(format!("{summary}Warnings:\n  {all}\n"))
}

fn summary(pipeline: &Pipeline) -> anyhow::Result<String> {
    let name = pipeline.name_any();
    let following = condition(pipeline, ConditionType::Following).filter(|_| is_current(pipeline));
    let (Some(following), Some(standby)) = (following, standby(pipeline)) else {
        bail!(
            "the operator has not reported on this spec yet; run: kubectl pipeline explain {name}"
        );
    };
    ensure!(
        following.status == "True",
        "pipeline/{name} is not in sync: {}\nFollow that message, or try again when it is in sync. Pass --force only if the \
         source is lost, because it gives up the writes that have not arrived.",
        with_editable_fields(pipeline, &following.message)
    );
    let source = standby.source.as_deref().unwrap_or("its source");
    let lag = match standby.lag_seconds.unwrap_or_default() {
        0 => "less than 1 s".to_owned(),
        seconds => format!("at least {seconds} s"),
    };
    Ok(format!(
        "pipeline/{name} follows {source} with a lag of {lag}.\n"
    ))
}

/// What to do with the source. Empty unless the present spec requested the promotion: otherwise the source may be in use again.
pub(super) fn next_steps(pipeline: &Pipeline) -> String {
    let standby = pipeline.spec.standby.as_ref();
    if standby.is_none_or(|it| it.promote == Promote::Never) {
        return String::new();
    }
    format!(
        "Next, give any applications that still reach the source the address of service/{}. Then stop or delete the source's old \
         pods, because clients stay connected to them. Keep their volumes until you have checked the data. If you keep the \
         source for a fail-back, leave it fenced and restart its clients instead.\n",
        pipeline.names().data()
    )
}

/// What a forced promotion may lose.
pub(super) fn risk(pipeline: &Pipeline) -> String {
    format!("{}\n{KEEP_AWAY}", loss(pipeline))
}

pub(super) fn loss(pipeline: &Pipeline) -> String {
    let known = standby(pipeline).filter(|it| it.lag_seconds.is_some());
    match known.map(|it| &it.last_contact) {
        None => "The standby has never finished a sync, so it may have no data.".to_owned(),
        Some(None) => {
            "The source is still reachable. Without a fence, its latest writes may be lost."
                .to_owned()
        }
        Some(Some(time)) => format!(
            "The standby has the source's writes up to {:.0}. Later ones are lost.",
            time.0
        ),
    }
}

fn is_current(pipeline: &Pipeline) -> bool {
    pipeline
        .status
        .as_ref()
        .and_then(|it| it.observed_generation)
        >= pipeline.metadata.generation
}

pub(super) fn standby(pipeline: &Pipeline) -> Option<&FollowStatus> {
    pipeline.status.as_ref()?.standby.as_ref()
}

pub(super) fn condition(pipeline: &Pipeline, kind: ConditionType) -> Option<&Condition> {
    kind.find(&pipeline.status.as_ref()?.conditions)
}

#[cfg(test)]
mod tests {
    use pipeline_mover_api::link::MISSING_COMMANDS;
    use serde_json::{Value, json};

    use super::{super::finding::missing_commands, *};

    fn pipeline(promote: &str, mut status: Value) -> Pipeline {
        status["observedGeneration"] = json!(2);
        let spec =
            json!({ "standby": { "source": { "address": "old:6379" }, "promote": promote } });
        let metadata = json!({ "name": "shop", "generation": 2 });
        serde_json::from_value(json!({ "metadata": metadata, "spec": spec, "status": status }))
            .unwrap()
    }

    fn conditions(kind: &str, status: &str) -> Value {
        json!([{ "type": kind, "status": status, "reason": "R", "message": "the cause", "lastTransitionTime": "2027-01-01T00:00:00Z" }])
    }

    #[test]
    fn warnings_can_be_accepted_but_a_missing_sync_cannot() {
        for (following, findings, yes, passes, words) in [
            ("True", json!([]), false, true, "Checks passed"),
            (
                "True",
                json!(["Modules: search"]),
                false,
                false,
                "Modules: search",
            ),
            (
                "True",
                json!(["Modules: search"]),
                true,
                true,
                "Modules: search",
            ),
            ("False", json!([]), true, false, "the cause"),
        ] {
            let standby = json!({ "stage": "Following", "findings": findings });
            let status =
                json!({ "standby": standby, "conditions": conditions("Following", following) });
            let result = check(&[pipeline("Never", status)], &[], yes);
            assert_eq!(result.is_ok(), passes, "{result:?}");
            assert!(format!("{result:?}").contains(words), "{result:?}");
        }
    }

    #[test]
    fn only_a_current_status_invites_the_fence() {
        let status = json!({ "standby": { "stage": "Following" }, "waitingFor": [AWAITS_FENCE] });
        let mut shop = pipeline("WhenFenced", status.clone());
        assert!(matches!(Progress::of(&shop), Ok(Progress::Fence(_))));
        shop.metadata.generation = Some(3);
        assert_eq!(
            Progress::of(&shop).unwrap(),
            Progress::Waiting("waiting for the operator".to_owned())
        );
        assert!(Progress::of(&pipeline("Never", status)).is_err());
    }

    #[test]
    fn a_forced_promotion_reports_its_loss() {
        let standby =
            json!({ "stage": "Promoted", "lagSeconds": 0, "lastContact": "2027-01-01T12:00:00Z" });
        let status = json!({ "standby": standby, "master": "pod-0", "conditions": conditions("DataLost", "True") });
        let shop = pipeline("Force", status);
        assert!(risk(&shop).contains("up to 2027-01-01T12:00:00Z"));
        let (outcome, loss) = (
            "pod-0 is master of pipeline/shop".to_owned(),
            Some("the cause".to_owned()),
        );
        assert_eq!(
            Progress::of(&shop).unwrap(),
            Progress::Promoted { outcome, loss }
        );
        assert!(risk(&pipeline("Never", json!({}))).contains("may have no data"));
    }

    fn shard(name: &str, findings: &[&str]) -> Pipeline {
        let standby = json!({ "stage": "Following", "findings": findings });
        let status = json!({ "standby": standby, "conditions": conditions("Following", "True") });
        let spec = json!({ "shard": { "parent": "shop", "index": 0, "slots": "0" } });
        serde_json::from_value(
            json!({ "metadata": { "name": name }, "spec": spec, "status": status }),
        )
        .unwrap()
    }

    #[test]
    fn missing_commands_are_a_warning_and_no_failed_check() {
        let finding = format!("Modules: {MISSING_COMMANDS}: DELEX");
        let shards = vec![
            shard("s0", &[&finding]),
            shard("s1", &[]),
            shard("s2", &[&finding]),
        ];
        assert_eq!(
            missing_commands(&shards),
            format!("Warning: {MISSING_COMMANDS}: DELEX.\n")
        );
        let text = check(&shards, &[], false).unwrap();
        assert_eq!(text.matches("Checks passed").count(), 1, "{text}");
        assert_eq!(missing_commands(&shards[1..2]), "");
    }

    #[test]
    fn a_finding_of_all_shards_is_shown_once() {
        let common = "Settings: set it in spec.pipeline.config";
        let shards = [
            shard("s0", &[common]),
            shard("s1", &[common, "Memory: full"]),
        ];
        let text = check(&shards, &[], true).unwrap();
        let expected =
            "Warnings:\n  Settings: set it in spec.template.pipeline.config\n  s1: Memory: full\n";
        assert!(text.ends_with(expected), "{text}");
    }

    #[test]
    fn a_refusal_gives_the_lossless_way_before_force() {
        let mut stopped = shard("s0", &[]);
        let following = &mut stopped.status.as_mut().unwrap().conditions[0];
        following.status = "False".to_owned();
        following.message = "set spec.standby.promote to WhenFenced".to_owned();
        let text = check(&[stopped], &[], true).unwrap_err().to_string();
        let (harmless, _) = text.split_once("--force only if").unwrap();
        assert!(
            harmless.contains("set spec.template.standby.promote to WhenFenced"),
            "{text}"
        );
    }

    #[test]
    fn each_step_is_printed_once() {
        let mut steps = Steps::default();
        let printed = ["a\nb", "b", "c", "a\nd"].map(|it| steps.unseen(it));
        assert_eq!(printed, ["a\nb\n", "", "c\n", "d\n"]);
    }

    #[test]
    fn the_old_pods_are_mentioned_only_after_a_requested_promotion() {
        let text = next_steps(&pipeline("WhenFenced", json!({})));
        assert!(
            text.contains("service/pipeline-shop") && text.contains("old pods"),
            "{text}"
        );
        assert_eq!(next_steps(&pipeline("Never", json!({}))), "");
    }
}
