//! Runs the Job that takes one backup, for the commands that ask for one and those that need one first.

use anyhow::{Context as _, bail, ensure};
use k8s_openapi::api::{
    batch::v1::{CronJob, Job},
    core::v1::Pod,
};
use kube::{
    ResourceExt as _,
    api::{ListParams, PostParams},
};
use pipeline_mover_api::{
    CONFIG_ENV,
    backup::{Completed, Report},
};

use super::Cluster;
use crate::{
    api::{
        BackupSpec, Pipeline,
        mover::{COMPONENT, Task},
    },
    controller::observe::{
        MainContainer,
        job::{BackupJob, JobState},
        mover::MoverPod,
    },
    kubernetes::request::Api,
    plugin::output::{
        progress::{POLL, Progress, START_MAX, note},
        say,
        table::size,
    },
    render,
};

/// Takes a backup, and prints its ID.
pub(crate) async fn back_up(
    cluster: &Cluster,
    pipeline: &Pipeline,
    no_wait: bool,
) -> anyhow::Result<()> {
    Box::pin(back_up_and_release(cluster, pipeline, no_wait, &[])).await
}

/// Like [`back_up`], and lets the held backups with the IDs in `release` expire.
pub(crate) async fn back_up_and_release(
    cluster: &Cluster,
    pipeline: &Pipeline,
    no_wait: bool,
    release: &[String],
) -> anyhow::Result<()> {
    let name = pipeline.name_any();
    if pipeline.spec.hibernated == Some(true) {
        bail!("pipeline/{name} is hibernated; wake it before taking a backup");
    }
    let cron_job = cron_job(cluster, pipeline).await?;
    let mut job = render::backup::job(&cron_job);
    job.metadata.generate_name = Some(format!("{}-", cron_job.name_any()));
    if !release.is_empty() {
        add_release(&mut job, release)?;
    }
    let jobs = cluster.api::<Job>();
    let created = jobs.create(&PostParams::default(), &job).await;
    let job = created.context("creating the backup Job")?.name_any();
    if no_wait {
        return say(&format!("Started job/{job}\n"));
    }
    let report = wait(cluster, &jobs, &job).await?;
    let backup = &report.backup;
    if backup.checker.is_none() {
        note("The server image has no RDB checker, so only the checksum was verified.");
    }
    match &report.prune_failure {
        Some(failure) if pipeline_mover_api::fork::is_reported(&failure.message) => {
            note(&format!("{}.", failure.message));
        }
        Some(failure) => note(&format!("Expired backups were not deleted: {failure}")),
        None => {}
    }
    for hold in report.held.iter().flatten() {
        note(&format!(
            "Backup {} is held, because data was lost after it.",
            hold.id
        ));
    }
    let (id, keys, size) = (&backup.id, backup.keys, size(backup.bytes));
    let of_shard = pipeline.spec.shard.as_ref().map(|_| format!(" of {name}"));
    let of_shard = of_shard.unwrap_or_default();
    say(&format!(
        "Backup {id}{of_shard} is verified: {keys} keys, {size}\n"
    ))?;
    ensure!(
        release.is_empty() || report.held.is_some(),
        "the held backups may not have been released, because pruning did not finish"
    );
    Ok(())
}

fn add_release(job: &mut Job, ids: &[String]) -> anyhow::Result<()> {
    let pods = job.spec.iter_mut().flat_map(|it| &mut it.template.spec);
    let containers = pods.flat_map(|it| &mut it.containers);
    let mut variables = containers
        .filter(|it| it.name == COMPONENT)
        .flat_map(|it| it.env.iter_mut().flatten());
    let text = variables
        .find(|it| it.name == CONFIG_ENV)
        .and_then(|it| it.value.as_mut());
    let text = text.context("the backup Job has no configuration")?;
    // A map keeps the fields that only a newer operator knows.
    let mut config: serde_json::Map<String, serde_json::Value> = serde_json::from_str(text)?;
    config.insert("release".to_owned(), ids.into());
    *text = render::config_variable(&config);
    Ok(())
}

async fn wait(cluster: &Cluster, jobs: &Api<Job>, name: &str) -> anyhow::Result<Box<Completed>> {
    let pods = cluster.api::<Pod>();
    let selector = format!("batch.kubernetes.io/job-name={name}");
    let of_job = ListParams::default().labels(&selector);
    let mut progress = Progress::new();
    loop {
        let job = jobs.get(name).await.context("reading the backup Job")?;
        let mut found = pods.list(&of_job).await.context("listing pods")?.items;
        found.sort_by_key(Pod::creation_timestamp);
        let pod = found.last().and_then(MoverPod::of);
        let trouble = match pod.as_ref().and_then(MoverPod::status) {
            Some(Report::Completed(report)) => return Ok(report),
            Some(Report::Failed(failure)) => Some(failure.to_string()),
            None => pod.as_ref().and_then(|it| it.facts.trouble.clone()),
        };
        match BackupJob::of(&job).map(|it| it.state) {
            Some(JobState::Failed { message, .. }) => {
                bail!("job/{name} failed: {}", trouble.unwrap_or(message))
            }
            Some(JobState::Succeeded) => {
                bail!(
                    "job/{name} completed, but its report is gone; run kubectl pipeline backups --all"
                )
            }
            Some(JobState::Active) | None => {}
        }
        let has_run = pod.is_some_and(|it| it.facts.main != MainContainer::NeverRan);
        if !has_run && found.len() <= 1 && progress.elapsed() > START_MAX {
            bail!("job/{name} has not started; run kubectl describe job,pod -l {selector}");
        }
        let state = match &trouble {
            Some(trouble) => trouble,
            None if has_run => "copying and verifying",
            None => "starting",
        };
        progress.show(format!("job/{name}: {state}"));
        tokio::time::sleep(POLL).await;
    }
}

pub(crate) fn require_backups(pipeline: &Pipeline) -> anyhow::Result<&BackupSpec> {
    let name = pipeline.name_any();
    let spec = pipeline.spec.backup.as_deref();
    spec.with_context(|| format!("pipeline/{name} has no backups; set spec.backup.store"))
}

pub(crate) async fn cron_job(cluster: &Cluster, pipeline: &Pipeline) -> anyhow::Result<CronJob> {
    require_backups(pipeline)?;
    let name = Task::Backup.name(&pipeline.names());
    let api = cluster.api::<CronJob>();
    let found = api.get_opt(&name).await.context("reading the CronJob")?;
    let ours = found.filter(|it| Task::of(it.labels()) == Some(Task::Backup));
    ours.with_context(|| {
        let pipeline = pipeline.name_any();
        format!(
            "the operator has not created cronjob/{name}; run kubectl pipeline explain {pipeline}"
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_release_is_added_to_the_configuration_of_the_job() {
        let config = r#"{"shardIndex": 1, "store": {"url": "s3://b/\u0024(A)"}}"#;
        let mover = json!({ "name": COMPONENT, "env": [{ "name": CONFIG_ENV, "value": config }] });
        let template = json!({ "spec": { "containers": [{ "name": "sidecar" }, mover] } });
        let job = json!({ "metadata": {}, "spec": { "template": template } });
        let mut job: Job = serde_json::from_value(job).unwrap();
        add_release(&mut job, &["good".to_owned()]).unwrap();
        let job = json!(job);
        let text = job["spec"]["template"]["spec"]["containers"][1]["env"][0]["value"].as_str();
        let text = text.unwrap();
        let config: Value = serde_json::from_str(text).unwrap();
        assert_eq!(config["release"], json!(["good"]));
        assert_eq!(config["shardIndex"], 1);
        assert!(text.contains(r"s3://b/\u0024(A)"), "{text}");
        assert!(add_release(&mut Job::default(), &["good".to_owned()]).is_err());
    }
}
