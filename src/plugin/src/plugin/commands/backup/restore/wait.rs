//! Follows a restore until its Pipeline is ready, or until it is clear why it will not be.

use std::time::Duration;

use anyhow::bail;
use jiff::Timestamp;
use kube::ResourceExt as _;
use pipeline_mover_api::Cause;
use tokio::time::sleep;

use crate::{
    api::{ConditionType, Pipeline, Reason},
    plugin::{
        cluster::Cluster,
        commands::backup::preflight::ARCHIVE_LAG,
        output::progress::{POLL, Progress, START_MAX},
    },
};

/// How long a transfer may report the same progress, which it does in steps of 5%.
const STEP_MAX: Duration = Duration::from_mins(30);

#[derive(Debug, Eq, PartialEq)]
enum State {
    /// With the time for which the same message is tolerated.
    Running(String, Duration),
    Done(String),
    Failed(String),
    /// `restoreWhenEmpty` has replaced the target.
    Overruled,
}

/// Returns what was restored.
pub(super) async fn until_ready(cluster: &Cluster, name: &str) -> anyhow::Result<String> {
    follow("pipeline", name, async || cluster.get(name).await).await
}

/// The same for any `kind` of object that `read` presents as a Pipeline.
pub(super) async fn follow(
    kind: &str,
    name: &str,
    read: impl AsyncFn() -> anyhow::Result<Pipeline>,
) -> anyhow::Result<String> {
    let mut progress = Progress::new();
    loop {
        match state(&read().await?, Timestamp::now()) {
            State::Done(message) => return Ok(message),
            State::Failed(cause) => bail!(
                "{cause}\n{kind}/{name} serves no data and keeps retrying. Fix the cause or repeat the command with another \
                 target, or run: kubectl delete {kind} {name}"
            ),
            State::Overruled => bail!(
                "the manifest was applied meanwhile, so restoreWhenEmpty restores the newest data instead of the target. \
                 When pipeline/{name} is Ready, repeat the command with --in-place instead of --file"
            ),
            State::Running(message, limit) => {
                progress.show(message.clone());
                if progress.unchanged() > limit {
                    let minutes = limit.as_secs() / 60;
                    bail!(
                        "no progress for {minutes} minutes: {message}\nThe operator keeps trying. Run: kubectl pipeline explain {name}"
                    );
                }
            }
        }
        sleep(POLL).await;
    }
}

/// How long to wait for a reason to pass. `None` if it needs a correction.
fn patience(reason: &str, pipeline: &Pipeline, now: Timestamp) -> Option<Duration> {
    if reason == Reason::Restoring.as_str() {
        return Some(STEP_MAX);
    }
    let bootstrap = pipeline.spec.bootstrap.as_ref();
    let target = bootstrap.and_then(|it| it.time.as_ref()?.parse::<Timestamp>().ok());
    let is_imminent = target.is_some_and(|it| now.duration_since(it).abs() < ARCHIVE_LAG);
    let may_pass = [Reason::PodsStuck.as_str(), Cause::StoreUnavailable.reason()].contains(&reason)
        || (is_imminent && reason == Cause::TargetNotRecoverable.reason());
    may_pass.then_some(START_MAX)
}

fn state(pipeline: &Pipeline, now: Timestamp) -> State {
    // An older status may describe the target that was just corrected.
    let status = pipeline.status.as_ref();
    let status = status.filter(|it| it.observed_generation >= pipeline.metadata.generation);
    let find = |kind: ConditionType| kind.find(&status?.conditions);
    let own_store = status.and_then(|it| it.restore.as_ref()?.backup_store.as_ref());
    if own_store.is_some_and(|it| it.is_source) {
        return State::Overruled;
    }
    let restored = find(ConditionType::Restored);
    let mut checked = find(ConditionType::SpecAccepted)
        .into_iter()
        .chain(restored);
    if let Some(it) = checked.find(|it| it.status != "True") {
        let Some(limit) = patience(&it.reason, pipeline, now) else {
            return State::Failed(format!("{}: {}", it.reason, it.message));
        };
        // A data pod that cannot start only shows in another condition.
        let stuck =
            find(ConditionType::Updated).filter(|it| it.reason == Reason::PodsStuck.as_str());
        return match stuck.filter(|_| limit == STEP_MAX) {
            Some(stuck) => State::Running(format!("{}; {}", it.message, stuck.message), START_MAX),
            None => State::Running(it.message.clone(), limit),
        };
    }
    match restored.zip(find(ConditionType::Ready)) {
        None => State::Running(
            format!(
                "waiting for the operator to process pipeline/{}",
                pipeline.name_any()
            ),
            START_MAX,
        ),
        Some((restored, ready)) if ready.status == "True" => State::Done(restored.message.clone()),
        Some((_, ready)) => State::Running(
            format!("the data is restored, but {}", ready.message),
            START_MAX,
        ),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn state_at(now: &str, generation: i64, conditions: &[[&str; 3]]) -> State {
        let condition = |[kind, status, reason]: &[&str; 3]| {
            let time = Timestamp::UNIX_EPOCH;
            json!({ "type": kind, "status": status, "reason": reason, "message": kind, "lastTransitionTime": time })
        };
        let pipeline = json!({
            "metadata": { "name": "shop", "generation": generation },
            "spec": { "bootstrap": { "store": {}, "time": "2027-01-01T12:00:00Z" } },
            "status": { "observedGeneration": 1, "conditions": conditions.iter().map(condition).collect::<Vec<_>>() },
        });
        let now = format!("2027-01-01T{now}:00Z").parse().unwrap();
        state(&serde_json::from_value(pipeline).unwrap(), now)
    }

    #[test]
    fn the_command_waits_only_for_a_target_that_the_archive_is_about_to_reach() {
        for (now, reason, waits) in [
            ("11:00", "TargetNotRecoverable", false),
            ("12:01", "TargetNotRecoverable", true),
            ("12:03", "TargetNotRecoverable", false),
            ("12:01", "ObjectDamaged", false),
        ] {
            let state = state_at(now, 1, &[["Restored", "False", reason]]);
            assert_eq!(matches!(state, State::Running(..)), waits, "{now} {reason}");
        }
    }

    #[test]
    fn the_failure_of_a_corrected_target_is_ignored() {
        let failed = [["Restored", "False", "BackupNotFound"]];
        assert!(matches!(state_at("13:00", 1, &failed), State::Failed(_)));
        assert!(matches!(state_at("13:00", 2, &failed), State::Running(..)));
    }

    #[test]
    fn a_stuck_data_pod_is_named_and_ends_the_wait_sooner() {
        let conditions = [
            ["Restored", "False", "Restoring"],
            ["Updated", "False", "PodsStuck"],
        ];
        assert_eq!(
            state_at("13:00", 1, &conditions[..1]),
            State::Running("Restored".to_owned(), STEP_MAX)
        );
        assert_eq!(
            state_at("13:00", 1, &conditions),
            State::Running("Restored; Updated".to_owned(), START_MAX)
        );
    }
}
