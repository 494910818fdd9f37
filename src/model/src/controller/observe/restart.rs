//! Recognises a main container that the kubelet is restarting and that is likely to run again. No I/O.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus};

use super::trouble::DIAGNOSES;

/// A container that ran for this long did not fail because of its files or configuration.
const STARTUP: SignedDuration = SignedDuration::from_mins(1);

/// The latest restart of a container.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Restart {
    /// The container is in back-off, until this time if the kubelet reports its delay.
    Due(Option<Timestamp>),
    /// The container has been running again since this time.
    Done(Timestamp),
}

pub(super) fn of(status: &ContainerStatus) -> Option<Restart> {
    let state = status.state.as_ref()?;
    let mut both = status.state.iter().chain(&status.last_state);
    let end = both.find_map(|it| it.terminated.as_ref())?;
    if !is_transient(end) {
        return None;
    }
    if let Some(running) = &state.running {
        return Some(Restart::Done(running.started_at.as_ref()?.0));
    }
    let waiting = state.waiting.as_ref();
    let due = || {
        let message = waiting?.message.as_deref()?.strip_prefix("back-off ")?;
        let delay: SignedDuration = message.split(' ').next()?.parse().ok()?;
        end.finished_at.as_ref()?.0.checked_add(delay).ok()
    };
    let reason = waiting.and_then(|it| it.reason.as_deref());
    matches!(
        reason,
        None | Some("CrashLoopBackOff" | "ContainerCreating" | "PodInitializing")
    )
    .then(|| Restart::Due(due()))
}

/// Whether a restart may succeed. A server that rejects its files or configuration does so every time.
fn is_transient(end: &ContainerStateTerminated) -> bool {
    let message = end.message.as_deref().unwrap_or_default();
    let was_stopped =
        !(1..=128).contains(&end.exit_code) || end.reason.as_deref() == Some("OOMKilled");
    // A runtime that cannot start the process reports the Unix epoch.
    let started = end
        .started_at
        .as_ref()
        .filter(|it| it.0 > Timestamp::UNIX_EPOCH);
    let times = started.zip(end.finished_at.as_ref());
    let has_run = times.is_some_and(|(from, to)| to.0.duration_since(from.0) >= STARTUP);
    (was_stopped || has_run) && !DIAGNOSES.iter().any(|it| message.contains(it))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_restart_that_may_succeed_is_awaited() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let waiting =
            |reason, message| json!({ "waiting": { "reason": reason, "message": message } });
        let delayed = waiting(
            "CrashLoopBackOff",
            "back-off 2m40s restarting failed container=pipeline",
        );
        let running = json!({ "running": { "startedAt": at(1200).to_string() } });
        let due = Some(Restart::Due(Some(at(1160))));
        for (state, code, started, log, expected) in [
            (&delayed, 137, 999, "", due),
            (&delayed, 1, 500, "", due),
            (&delayed, 1, 999, "bad directive", None),
            (&delayed, 128, 0, "", None),
            (&delayed, 1, 500, "DamagedData: dump.rdb", None),
            (
                &waiting("CrashLoopBackOff", "reworded"),
                137,
                999,
                "",
                Some(Restart::Due(None)),
            ),
            (&waiting("ImagePullBackOff", ""), 137, 999, "", None),
            (&running, 137, 999, "", Some(Restart::Done(at(1200)))),
        ] {
            let status = json!({ "state": state, "lastState": { "terminated": {
                "exitCode": code, "message": log, "startedAt": at(started).to_string(), "finishedAt": at(1000).to_string(),
            } } });
            assert_eq!(
                of(&serde_json::from_value(status.clone()).unwrap()),
                expected,
                "{status}"
            );
        }
    }
}
