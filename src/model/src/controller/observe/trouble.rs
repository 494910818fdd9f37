//! Explains in one sentence why a pod does not start or keep running. No I/O.
//!
//! The text stays the same as long as the problem does. It omits counters, timestamps and back-off delays, so that a status
//! that quotes it is not rewritten while nothing changes.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStateTerminated, ContainerStatus, Pod, PodCondition};

/// The maximum number of characters quoted from a container's last output.
const WORDS_MAX: usize = 300;
/// The maximum number of lines quoted from a container's last output.
const LINES_MAX: usize = 4;
/// The start of the agent's own log lines, which are interleaved with the server's and each carry a timestamp.
const AGENT_LINE: &str = "{\"timestamp\":";
/// The prefixes of the agent's diagnoses of files that the server cannot load.
pub(super) const DIAGNOSES: [&str; 3] = ["DamagedData: ", "MissingModule: ", "UnreadableFormat: "];
/// Replaces the log of a server that cannot use the TLS directives.
const NO_TLS: &str = "the server was built without TLS; use an image with TLS, or set spec.internalTls to false and remove any \
    spec.tls. A running group can turn TLS off only with its previous image";

/// Why a pod is not ready, if the scheduler or the kubelet reports a reason.
#[must_use]
pub(super) fn of(pod: &Pod) -> Option<String> {
    let status = pod.status.as_ref()?;
    if let Some(condition) = unscheduled(pod) {
        let message = condition.message.as_deref().unwrap_or("no node fits");
        return Some(format!("it cannot be scheduled: {message}"));
    }
    if let Some(reason) = status.reason.as_deref() {
        let message = status.message.as_deref().unwrap_or_default();
        return Some(format!("{reason}: {message}"));
    }
    if has_silent_kubelet(pod) {
        return Some("the kubelet on its node has stopped reporting".to_owned());
    }
    let init = status.init_container_statuses.iter().flatten();
    let containers = status.container_statuses.iter().flatten();
    init.chain(containers)
        .filter(|container| !container.ready && !has_recovered(pod, container))
        .find_map(of_container)
}

/// Whether a running container has been ready since it started, so that its last termination explains nothing.
fn has_recovered(pod: &Pod, container: &ContainerStatus) -> bool {
    let running = container.state.as_ref().and_then(|it| it.running.as_ref());
    let started = running.and_then(|it| it.started_at.as_ref());
    let unready = condition(pod, "ContainersReady").and_then(|it| it.last_transition_time.as_ref());
    started
        .zip(unready)
        .is_some_and(|(started, unready)| started.0 < unready.0)
}

/// Since when the scheduler has waited for a pod's PVC to appear or to be bound.
pub(super) fn claim_awaited_since(pod: &Pod) -> Option<Timestamp> {
    let condition = unscheduled(pod)?;
    let message = condition.message.as_ref()?.to_lowercase();
    let since = condition.last_transition_time.as_ref()?.0;
    message.contains("persistentvolumeclaim").then_some(since)
}

fn unscheduled(pod: &Pod) -> Option<&PodCondition> {
    condition(pod, "PodScheduled").filter(|scheduled| scheduled.status == "False")
}

/// A pod's condition of this type.
pub(super) fn condition<'a>(pod: &'a Pod, kind: &str) -> Option<&'a PodCondition> {
    let mut all = pod.status.as_ref()?.conditions.iter().flatten();
    all.find(|condition| condition.type_ == kind)
}

/// Whether the node controller has marked the pod as not Ready. It leaves `ContainersReady` unchanged when it does so.
pub(super) fn has_silent_kubelet(pod: &Pod) -> bool {
    let is_taken = |ready: &PodCondition| {
        ready.status != "True" && ready.reason.as_deref() != Some("ReadinessGatesNotReady")
    };
    condition(pod, "ContainersReady").is_some_and(|containers| containers.status == "True")
        && condition(pod, "Ready").is_some_and(is_taken)
}

fn of_container(container: &ContainerStatus) -> Option<String> {
    let name = &container.name;
    let state = container.state.as_ref();
    let ended = |state: &ContainerStateTerminated| {
        (state.exit_code != 0).then(|| format!("container {name} {}", end(state)))
    };
    if let Some(ended) = state.and_then(|state| ended(state.terminated.as_ref()?)) {
        return Some(ended);
    }
    let last = container.last_state.as_ref();
    let last = last.and_then(|state| state.terminated.as_ref());
    let waiting = state.and_then(|state| state.waiting.as_ref());
    let reason = waiting.and_then(|waiting| waiting.reason.as_deref());
    let message = waiting.and_then(|waiting| waiting.message.as_deref());
    match reason {
        None | Some("CrashLoopBackOff" | "ContainerCreating" | "PodInitializing") => {
            last.and_then(ended)
        }
        Some("ErrImagePull" | "ImagePullBackOff") => {
            let why = message.unwrap_or_default();
            // The two reasons alternate, and the message of `ImagePullBackOff` quotes that of `ErrImagePull`.
            let why = why
                .rsplit_once("ErrImagePull: ")
                .map_or(why, |(_, why)| why);
            let image = &container.image;
            Some(format!(
                "the image {image} of container {name} cannot be pulled: {why}"
            ))
        }
        Some(reason) => {
            let message = message.unwrap_or_default();
            Some(format!(
                "container {name} cannot start, {reason}: {message}"
            ))
        }
    }
}

/// Describes how a container terminated, including its last output.
fn end(state: &ContainerStateTerminated) -> String {
    let reason = match state.reason.as_deref() {
        None | Some("Error" | "") => String::new(),
        Some(reason) => format!(" ({reason})"),
    };
    let code = state.exit_code;
    match last_words(state.message.as_deref().unwrap_or_default()) {
        words if words.is_empty() => format!("terminated with exit code {code}{reason}"),
        words => format!("terminated with exit code {code}{reason}: {words}"),
    }
}

/// The agent's diagnosis if the log has one. Otherwise the last lines, without timestamps and without the agent's own lines.
fn last_words(log: &str) -> String {
    let is_diagnosis = |line: &&str| DIAGNOSES.iter().any(|it| line.starts_with(it));
    if let Some(diagnosis) = log.lines().rfind(is_diagnosis) {
        return diagnosis.to_owned();
    }
    // Redis 7.0 and earlier reject the first TLS directive instead.
    let is_unknown = log.contains("'tls-ca-cert-file ") && log.contains("Bad directive");
    if is_unknown || log.contains("Failed finding TLS support") {
        return NO_TLS.to_owned();
    }
    let lines: Vec<&str> = log
        .lines()
        .map(|line| without_time(line.trim()))
        .filter(|line| !line.is_empty() && !line.starts_with(AGENT_LINE))
        .collect();
    let from = lines.len().saturating_sub(LINES_MAX);
    let text = lines.get(from..).unwrap_or_default().join(" | ");
    text.chars().take(WORDS_MAX).collect()
}

/// Strips the prefix from a server log line such as `1:M 28 Nov 2026 10:00:00.000 # text`.
fn without_time(line: &str) -> &str {
    let mut rest = line;
    let mut words = Vec::new();
    for _ in 0..6 {
        let Some((word, after)) = rest.split_once(' ') else {
            return line;
        };
        words.push(word);
        rest = after;
    }
    let is_head = words.first().is_some_and(|word| {
        let (id, role) = word.split_once(':').unwrap_or_default();
        !id.is_empty() && id.chars().all(|c| c.is_ascii_digit()) && role.len() == 1
    });
    if is_head { rest } else { line }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn trouble(status: &Value) -> Option<String> {
        of(&serde_json::from_value(json!({ "metadata": {}, "status": status })).unwrap())
    }

    fn container(state: &Value, last: &Value) -> Value {
        json!({ "containerStatuses": [{
            "name": "pipeline", "image": "redis:odd", "imageID": "", "ready": false,
            "restartCount": 3, "state": state, "lastState": last,
        }] })
    }

    #[test]
    fn what_keeps_a_pod_is_told_in_a_sentence() {
        let log = "*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***\n\
            Reading the configuration file, at line 17\n>>> 'maxmemory 1Gi'\n\
            argument must be a memory value\n\
            {\"timestamp\":\"2026-11-28T10:00:00Z\",\"message\":\"the server has ended\"}\n";
        let crashed = json!({ "terminated": { "exitCode": 1, "reason": "Error", "message": log } });
        let waits = |reason: &str, message: &str| json!({ "waiting": { "reason": reason, "message": message } });
        let none = json!({});
        let unscheduled = json!({ "conditions": [{
            "type": "PodScheduled", "status": "False", "message": "0/3 nodes are available",
        }] });
        for (status, told) in [
            (
                unscheduled,
                "it cannot be scheduled: 0/3 nodes are available",
            ),
            (
                container(&waits("CrashLoopBackOff", "back-off 20s"), &crashed),
                "container pipeline terminated with exit code 1: *** FATAL CONFIG FILE ERROR (Redis \
                 7.0.15) *** | Reading the configuration file, at line 17 | >>> 'maxmemory 1Gi' | \
                 argument must be a memory value",
            ),
            (
                container(
                    &json!({ "running": {} }),
                    &json!({ "terminated": { "exitCode": 137, "reason": "OOMKilled" } }),
                ),
                "container pipeline terminated with exit code 137 (OOMKilled)",
            ),
            (
                container(
                    &waits("CreateContainerConfigError", "secret \"a\" not found"),
                    &none,
                ),
                "container pipeline cannot start, CreateContainerConfigError: secret \"a\" not found",
            ),
        ] {
            assert_eq!(trouble(&status).as_deref(), Some(told));
        }
    }

    #[test]
    fn an_image_that_cannot_be_pulled_is_told_alike_on_every_attempt() {
        let pull = container(
            &json!({ "waiting": { "reason": "ErrImagePull", "message": "not found" } }),
            &json!({}),
        );
        let backs_off = container(
            &json!({ "waiting": { "reason": "ImagePullBackOff", "message":
                "Back-off pulling image \"redis:odd\": ErrImagePull: not found" } }),
            &json!({}),
        );
        assert_eq!(
            trouble(&pull).as_deref(),
            Some("the image redis:odd of container pipeline cannot be pulled: not found")
        );
        assert_eq!(trouble(&pull), trouble(&backs_off));
    }

    #[test]
    fn what_is_under_way_or_well_is_no_trouble() {
        let creating = json!({ "waiting": { "reason": "ContainerCreating" } });
        let ended = json!({ "terminated": { "exitCode": 0, "reason": "Completed" } });
        for (state, last) in [
            (creating, json!({})),
            (json!({ "running": {} }), json!({})),
            (json!({ "running": {} }), ended),
        ] {
            assert_eq!(trouble(&container(&state, &last)), None, "{state} {last}");
        }
    }

    #[test]
    fn a_server_without_tls_is_reported_with_the_remedy() {
        for log in [
            "7:S 09 Jan 2027 10:00:00.123 # Failed finding TLS support.",
            ">>> 'tls-ca-cert-file /etc/pipeline-tls/1.ca'\nBad directive or wrong number of arguments",
        ] {
            assert_eq!(last_words(log), NO_TLS);
        }
        assert_ne!(last_words(">>> 'hertz 10'\nBad directive"), NO_TLS);
    }

    #[test]
    fn times_are_left_out_of_a_log() {
        let line = "1:M 28 Nov 2026 10:00:00.123 # Can't open the append-only file";
        assert_eq!(last_words(line), "Can't open the append-only file");
        assert_eq!(last_words("Error: no such file"), "Error: no such file");
        assert_eq!(
            last_words("bad\nDamagedData: remedy\nbye"),
            "DamagedData: remedy"
        );
    }

    #[test]
    fn a_wait_for_a_claim_is_told_from_other_reasons_not_to_be_scheduled() {
        let since: Timestamp = "2026-11-28T10:00:00Z".parse().unwrap();
        for (reason, is_claim) in [
            ("pod has unbound immediate PersistentVolumeClaims", true),
            ("persistentvolumeclaim \"data-0\" not found", true),
            ("3 Insufficient memory", false),
        ] {
            let condition = json!({
                "type": "PodScheduled", "status": "False", "lastTransitionTime": since.to_string(),
                "message": format!("0/3 nodes are available: {reason}."),
            });
            let pod = json!({ "metadata": {}, "status": { "conditions": [condition] } });
            let found = claim_awaited_since(&serde_json::from_value(pod).unwrap());
            assert_eq!(found, is_claim.then_some(since), "{reason}");
        }
    }

    #[test]
    fn a_crash_explains_nothing_once_the_container_has_been_ready_again() {
        let running = json!({ "running": { "startedAt": "2026-11-28T10:00:00Z" } });
        let mut status = container(&running, &json!({ "terminated": { "exitCode": 137 } }));
        for (unready, is_quoted) in [
            ("2026-11-28T10:00:00Z", true),
            ("2026-11-28T11:00:00Z", false),
        ] {
            status["conditions"] = json!([{ "type": "ContainersReady", "status": "False", "lastTransitionTime": unready }]);
            assert_eq!(trouble(&status).is_some(), is_quoted, "{unready}");
        }
    }
}
