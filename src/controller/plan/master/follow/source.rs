//! What restores and standbys have in common when they judge their source. Pure.

use pipeline_mover_api::Position;

use crate::{
    api::{Reason, mover::Task},
    controller::plan::{
        config::sizing::mebibytes,
        input::{
            remedy,
            view::{GroupView, majority},
        },
    },
};

/// The reason and message of the condition `Restored` or `Following`.
pub(super) type Finding = (Reason, String);

/// The state of a source and of the servers' copies.
pub(super) struct Source {
    /// Whether servers can copy from it.
    pub(super) is_usable: bool,
    pub(super) finding: Finding,
    pub(super) progress: Progress,
    /// The replication ID of a source that is refused because it would destroy the servers' data.
    pub(super) replacement: Option<String>,
}

/// Whether the group can be promoted.
pub(super) enum Progress {
    Continuing,
    /// Promotion is requested and waits for this.
    Waiting(String),
    /// A server at this position can be promoted, or any server if there is no position.
    Complete(Option<Position>),
}

impl Source {
    pub(super) fn new(is_usable: bool, finding: Finding) -> Self {
        Self {
            is_usable,
            finding,
            progress: Progress::Continuing,
            replacement: None,
        }
    }
}

/// Whether enough Dukes run for a promotion.
pub(super) fn has_dukes(now: &GroupView<'_>) -> bool {
    let dukes = now.answering().filter(|(pod, _)| !pod.facts.terminating);
    dukes.count() >= majority(now.desired.dukes)
}

/// Why a mover has not reported.
pub(super) fn silent_mover(now: &GroupView<'_>, task: Task) -> Finding {
    let names = &now.desired.names;
    match now.observed.mover_trouble(task, names) {
        Some(trouble) => (Reason::PodsStuck, trouble),
        None => (
            Reason::Syncing,
            format!("waiting for Deployment/{} to respond", task.name(names)),
        ),
    }
}

/// A server that failed to apply the stream.
pub(super) fn replay_error(now: &GroupView<'_>) -> Option<Finding> {
    let (pod, _) = now
        .servers()
        .find(|(_, it)| it.usage.replication_errors > 0)?;
    let message = format!(
        "{} failed to apply some of the source's commands; see its log. Use the source's server \
         version, modules and number of databases, then delete the pod and its PVC",
        pod.facts.name
    );
    Some((Reason::Diverged, message))
}

/// A server that would evict keys or reject writes as master. Replicas ignore `maxmemory`.
pub(super) fn excess_data(now: &GroupView<'_>) -> Option<Finding> {
    let (_, report) = now.servers().find(|(_, it)| {
        // A full cache hovers around its limit.
        let limit = it.usage.max_memory;
        limit > 0 && it.usage.dataset > limit + limit / 50
    })?;
    let message = format!(
        "the data exceeds maxmemory ({}); {}",
        mebibytes(report.usage.max_memory),
        remedy::more_max_memory(now.desired)
    );
    Some((Reason::MemoryLimitTooLow, message))
}
