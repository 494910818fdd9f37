//! Reads a Pipeline's backup Jobs from the cache.

use kube::ResourceExt as _;
pub(crate) use pipeline_model::controller::observe::job::{BackupJob, JobState};

use crate::{api::Pipeline, kubernetes::store::Caches};

/// The Pipeline's Jobs, oldest first, without those of a former Pipeline of the same name.
pub(super) fn read(caches: &Caches, namespace: &str, pipeline: &Pipeline) -> Vec<BackupJob> {
    let created = pipeline.creation_timestamp().map(|time| time.0);
    let all = caches.jobs.of_pipeline(namespace, &pipeline.name_any());
    let kept = all
        .iter()
        .filter(|it| it.metadata.deletion_timestamp.is_none());
    let mut jobs: Vec<BackupJob> = kept.filter_map(|job| BackupJob::of(job)).collect();
    jobs.retain(|job| Some(job.created) >= created);
    jobs.sort_by_key(|job| job.created);
    jobs
}
