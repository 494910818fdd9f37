//! Asks a pod's agent whether the pod's earlier server processes saved their writes to disk before they ended. That shows whether a
//! restart has lost writes. Each process is identified by its run ID.

use super::{Answer, DataPod, agent};
use crate::{
    api::{DataNode, PipelineStatus},
    redis_client::{
        Credentials,
        node::{NodeReport, Role},
    },
};

/// The run IDs since the data was last synced from a master, oldest first, each with whether its writes are on the disk.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Runs(Vec<(String, bool)>);

impl Runs {
    /// Reads `a b! c`, where `!` marks unsaved writes.
    pub(crate) fn read(page: &str) -> Self {
        let run = |word: &str| (word.trim_end_matches('!').to_owned(), !word.ends_with('!'));
        Self(page.split_whitespace().map(run).collect())
    }

    /// Whether a process ended with unsaved writes, from the `recorded` one up to the `present` one. Without the recorded one, only
    /// the last counts: an earlier loss may have been reported. `None` if no process has ended.
    pub(crate) fn have_lost_writes(&self, recorded: Option<&str>, present: &str) -> Option<bool> {
        let ended = || self.0.iter().filter(|(id, _)| id != present);
        let last = ended().count().checked_sub(1)?;
        let first = ended().position(|(id, _)| Some(id.as_str()) == recorded);
        let mut since = ended().skip(first.unwrap_or(last));
        Some(since.any(|(_, is_saved)| !is_saved))
    }
}

/// Whether the status has seen this very process in sync.
pub(crate) fn was_in_sync(server: &DataNode, report: &NodeReport) -> bool {
    server.in_sync && server.run_id.as_ref() == Some(&report.run_id)
}

/// Whether a pod's server is master, and the status has not seen this process in sync.
pub(super) fn is_new_master(status: &PipelineStatus, pod: &DataPod) -> bool {
    let report = pod.answer.given().filter(|it| it.role == Role::Master);
    report.is_some_and(|report| {
        let is_other =
            |server: &DataNode| server.pod == pod.facts.name && !was_in_sync(server, report);
        status.data_nodes.iter().any(is_other)
    })
}

pub(super) async fn ask(pod: &DataPod, credentials: Option<&Credentials>) -> Answer<Runs> {
    agent::ask(&pod.facts, credentials, "/runs", |it| Some(Runs::read(it))).await
}
