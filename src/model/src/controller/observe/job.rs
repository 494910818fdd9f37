//! The state of a backup Job.

#![expect(missing_docs, reason = "the remaining names explain themselves")]

use jiff::Timestamp;
use k8s_openapi::api::batch::v1::Job;
use kube::ResourceExt as _;

use crate::api::{
    label,
    mover::{STORE, Task},
};

/// A scheduled or requested backup.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct BackupJob {
    pub name: String,
    pub uid: String,
    pub resource_version: String,
    pub created: Timestamp,
    /// The location of its store.
    pub store: String,
    /// The hash of its pod template.
    pub revision: String,
    pub state: JobState,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum JobState {
    Active,
    Succeeded,
    Failed { at: Timestamp, message: String },
}

impl BackupJob {
    #[must_use]
    pub fn of(job: &Job) -> Option<Self> {
        Task::of(job.labels()).filter(|task| *task == Task::Backup)?;
        let created = job.creation_timestamp()?.0;
        let condition = |kind: &str| {
            let mut all = job.status.as_ref()?.conditions.iter().flatten();
            all.find(|it| it.type_ == kind && it.status == "True")
        };
        // A Job gets `Complete` or `Failed` only once none of its pods is terminating, which on a lost node is never.
        let succeeded = condition("Complete").or_else(|| condition("SuccessCriteriaMet"));
        let failed = condition("Failed").or_else(|| condition("FailureTarget"));
        let state = match (succeeded, failed) {
            (Some(_), _) => JobState::Succeeded,
            (None, None) => JobState::Active,
            (None, Some(failed)) => JobState::Failed {
                at: (failed.last_transition_time.as_ref()).map_or(created, |it| it.0),
                message: failed.message.clone().unwrap_or_default(),
            },
        };
        Some(Self {
            name: job.name_any(),
            uid: job.uid()?,
            resource_version: job.resource_version()?,
            created,
            store: job.annotations().get(STORE)?.clone(),
            revision: job.annotations().get(label::MADE_FOR)?.clone(),
            state,
        })
    }

    #[must_use]
    pub fn is_active(&self) -> bool {
        self.state == JobState::Active
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_job_with_a_verdict_is_over_although_a_pod_is_still_terminating() {
        for (condition, is_active) in [
            ("SuccessCriteriaMet", false),
            ("FailureTarget", false),
            ("Suspended", true),
        ] {
            let job = json!({
                "metadata": {
                    "name": "a", "uid": "a", "resourceVersion": "1", "creationTimestamp": "2027-01-01T00:00:00Z",
                    "labels": Task::Backup.labels("tea"), "annotations": { (STORE): "", (label::MADE_FOR): "" },
                },
                "status": { "terminating": 1, "conditions": [{ "type": condition, "status": "True" }] },
            });
            let job = BackupJob::of(&serde_json::from_value(job).unwrap()).unwrap();
            assert_eq!(job.is_active(), is_active, "{condition}");
        }
    }
}
