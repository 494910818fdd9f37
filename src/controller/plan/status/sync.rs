//! Full syncs in the status: their progress, and why they keep failing. Pure.

use std::time::Duration;

use super::{disk, resources};
use crate::{
    api::{ConditionStatus, ConditionType, Reason, SyncProgress, Verdict},
    controller::{
        observe::{DataPod, incident::Incident},
        plan::{
            input::{remedy, view::GroupView},
            pods::divergence::lacks_writes,
        },
        state::{ReconcileState, lasted},
    },
    redis_client::node::Role,
};

/// An older incident does not explain a failing sync.
const RELEVANT: Duration = Duration::from_mins(15);
/// How long before the operator sees a replica out of sync the cause may have been logged.
const LEAD: Duration = Duration::from_secs(10);

/// How far a pod is with a full sync or with loading its files.
pub(super) fn progress(now: &GroupView<'_>, pod: &DataPod) -> Option<SyncProgress> {
    let report = pod.answer.given()?;
    let is_syncing = matches!(report.role, Role::Replica { syncing: true, .. });
    let loads_from_socket = is_syncing && report.usage.loading_percent.is_none();
    let (stage, percent) = if report.loading && !loads_from_socket {
        ("Loading", report.usage.loading_percent)
    } else if is_syncing {
        // A diskless transfer has no known size, but the master counts the keys that it has sent.
        let master = now.master.and_then(|master| master.answer.given());
        ("Transferring", master.and_then(|it| it.usage.fork_percent))
    } else {
        return None;
    };
    Some(SyncProgress {
        stage: stage.to_owned(),
        percent: percent.map(|percent| percent.clamp(0, 100) / 10 * 10),
    })
}

/// Replaces the plain verdict on `ReplicasInSync` if failed syncs or incidents give a more specific
/// one.
pub(super) fn explain(plain: Verdict, now: &GroupView<'_>, state: &ReconcileState) -> Verdict {
    let of = |holds, reason, message| {
        Verdict::new(ConditionType::ReplicasInSync, holds, reason, message)
    };
    if let Some(message) = failing(now, state) {
        return of(false, Reason::SyncFailing, message);
    }
    if let Some(message) = diverged(now) {
        return of(false, Reason::Diverged, message);
    }
    match set_aside(now, state).filter(|_| plain.truth == ConditionStatus::True) {
        Some(message) => of(true, Reason::DataSetAside, message),
        None => plain,
    }
}

fn failing(now: &GroupView<'_>, state: &ReconcileState) -> Option<String> {
    state.config.replication.backoff()?;
    let pod = now.others().find(|pod| !now.says_in_sync(pod))?;
    let cause = cause(now, now.master?, pod, state);
    Some(format!(
        "full syncs of {} keep failing: {cause}",
        pod.facts.name
    ))
}

/// The cause that the latest incident suggests, with its remedy.
fn cause(
    now: &GroupView<'_>,
    master: &DataPod,
    replica: &DataPod,
    state: &ReconcileState,
) -> String {
    let age = |pod, kind| state.observations.incidents.age(pod, kind, now.observed.at);
    let sizes = now.observed.status.memory.unwrap_or_default();
    let later = format!(
        "until the sync has finished, then {}",
        remedy::more_memory(now.desired)
    );
    let overrun = if sizes.replica_buffer_bytes.is_some() {
        &format!(
            "the writes during a sync overflow the replica's output buffer; reduce the write rate {later}"
        )
    } else {
        "the writes during a sync overflow the replica's output buffer; raise the replica class of client-output-buffer-limit, \
         or remove it so that the operator sizes the buffer"
    };
    let no_memory = &format!(
        "a server runs out of memory during the sync; reduce the write rate or delete keys {later}"
    );
    let no_space = &format!(
        "its data directory has no space for the RDB file; {}",
        disk::more_space(now, replica)
    );
    let suspects = [
        (
            age(replica, Incident::UnreadableFormat),
            "its server cannot read the master's RDB format; set spec.pipeline.image to the master's version",
        ),
        (age(replica, Incident::DiskFull), no_space),
        (resources::oom_age(now, replica, state), no_memory),
        (resources::oom_age(now, master, state), no_memory),
        (age(master, Incident::ForkStopped), no_memory),
        (age(master, Incident::OutputBufferOverrun), overrun),
        (
            age(replica, Incident::MasterAtMaxClients),
            "the master has reached maxclients; close idle connections or raise maxclients",
        ),
    ];
    let lasted = lasted(state.config.replication.failing_since(), now.observed.at);
    let max_age = RELEVANT.min(lasted + LEAD);
    let suspects = suspects.into_iter();
    let recent = suspects.filter_map(|(age, cause)| Some((age.filter(|it| *it < max_age)?, cause)));
    let latest = recent.min_by_key(|(age, _)| *age);
    let known = latest.map(|(_, cause)| cause.to_owned());
    let logged = || {
        let kinds = [Incident::SyncFailed, Incident::WriteFailed];
        let (_, detail) =
            state
                .observations
                .incidents
                .latest(replica, &kinds, max_age, now.observed.at)?;
        Some(format!(
            "{detail}; check its log and that of {}",
            master.facts.name
        ))
    };
    let known = known.or_else(|| now.why_unreadable(replica));
    known.or_else(logged).unwrap_or_else(|| {
        format!(
            "check its log and that of {} for an output buffer overrun, a full disk or a timeout",
            master.facts.name
        )
    })
}

fn diverged(now: &GroupView<'_>) -> Option<String> {
    let master = now.master?.answer.given()?;
    now.others().find_map(|pod| {
        let report = pod.answer.given()?;
        lacks_writes(report, master).then(|| {
            format!(
                "{} (version {}) failed to apply commands from the master (version {}) and lacks those writes; pin \
                 spec.pipeline.image to the master's version, then delete the pod and its volume claim",
                pod.facts.name, report.version, master.version
            )
        })
    })
}

fn set_aside(now: &GroupView<'_>, state: &ReconcileState) -> Option<String> {
    let age = |pod| {
        state
            .observations
            .incidents
            .age(pod, Incident::DataSetAside, now.observed.at)
    };
    let mut pods = now.observed.data.iter();
    let pod = pods.find(|pod| age(pod).is_some_and(|age| age < resources::SHOWN))?;
    Some(format!(
        "{} set a damaged AOF or RDB file aside; check its volume and node for faults",
        pod.facts.name
    ))
}
