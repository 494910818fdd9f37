//! Decides whether all data pods may stop at once, when only their volumes keep the data. Pure.

use super::{TIME_TO_SAVE, is_volume_leaving, saves};
use crate::{
    controller::{
        observe::{DataPod, MainContainer},
        plan::{config::config_file, input::view::GroupView, pods::shard, step::Removal},
    },
    redis_client::node::LastSave,
};

/// Whether a pod's server may hold writes that are not on its volume yet. Pods get their role label once they are in
/// sync, but the master of a starting shard accepts writes before it has one.
pub(in crate::controller::plan) fn has_to_save(pod: &DataPod) -> bool {
    let facts = &pod.facts;
    (facts.role.is_some() || pod.answers_as_master())
        && facts.main == MainContainer::Running
        && !facts.terminating
}

/// Whether every data pod will find its data again.
///
/// # Errors
/// Why not, with the remedy.
pub(in crate::controller::plan) fn may_lose_all(now: &GroupView<'_>) -> Result<(), String> {
    shard::no_open_step(now)?;
    for pod in &now.observed.data {
        if pod.facts.claim.is_none() || is_volume_leaving(now, pod) {
            return Err(format!("{} has yet to move to a new PVC", pod.facts.name));
        }
    }
    if !now.desired.pods.persists {
        return Err("the servers save no data; enable save or appendonly".to_owned());
    }
    for pod in now.observed.data.iter().filter(|pod| has_to_save(pod)) {
        let name = &pod.facts.name;
        let Some(report) = pod.answer.given() else {
            return Err(format!("{name} does not respond"));
        };
        if report.last_save == LastSave::Fails {
            return Err(format!("{name} cannot save its data; expand its volume"));
        }
        if !saves(pod) || config_file::unfinished_log(now, pod).is_some() {
            return Err(format!(
                "{name} has not applied the persistence settings yet"
            ));
        }
    }
    Ok(())
}

/// A deletion that leaves the server enough time to save, whatever its grace period.
pub(in crate::controller::plan) fn removal(pod: &DataPod) -> Removal {
    Removal::Deletion {
        resource_version: pod.facts.resource_version.clone(),
        grace_period: Some(TIME_TO_SAVE),
    }
}
