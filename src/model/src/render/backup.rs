//! Renders the CronJob that takes backups and the archiver's Deployment. Both keep working while the operator is down.

use k8s_openapi::{
    api::{
        apps::v1::Deployment,
        batch::v1::{CronJob, CronJobSpec, Job, JobSpec, JobTemplateSpec},
        core::v1::{Container, Pod, PodTemplateSpec},
    },
    apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference},
};
use kube::Resource as _;
use pipeline_mover_api::{self as contract, Listen, PROGRAM, Service};
use serde_json::json;

use super::{
    agent::{SHARED, SHARED_FOLDER},
    hash,
    mover::{self, Mover},
    pod,
};
use crate::{
    api::{
        Durability, REDIS_PORT, REDIS_TLS_PORT,
        gate::DIRECT_PORTS,
        label,
        mover::{COMPONENT, STORE, Task},
        resolved::{Backup, Resolved},
    },
    kubernetes::kind::Object,
};

/// Ends a Job that hangs, which would block all later scheduled backups.
const DEADLINE_SECONDS: i64 = 6 * 3600;
const DEFAULT_GRACE_SECONDS: i64 = 30;

/// The objects for `spec.backup`, with their hashes.
pub(crate) fn objects(resolved: &Resolved) -> Vec<Object> {
    objects_of(resolved, true)
}

/// Like [`objects`], for a group whose servers are stopped: the CronJob is suspended and the archiver scaled to zero.
pub(super) fn stopped_objects(resolved: &Resolved) -> Vec<Object> {
    objects_of(resolved, false)
}

fn objects_of(resolved: &Resolved, runs: bool) -> Vec<Object> {
    let Some(backup) = &resolved.backup else {
        return Vec::new();
    };
    let link = resolved.follow.backup.as_ref();
    let runs = runs && !link.is_some_and(|it| it.awaits_kept_data);
    let mut all = vec![Object::from(cron_job(resolved, backup, runs))];
    if let Some(interval) = backup.interval_seconds {
        all.extend(mover::network_policy(resolved, Task::Archive).map(Object::from));
        all.push(archiver(resolved, backup, interval, runs).into());
    }
    all
}

/// An unscheduled backup, without a name. The live CronJob owns it and applies its history limits.
#[must_use]
pub fn job(cron_job: &CronJob) -> Job {
    let template = cron_job.spec.job_template.clone();
    let owner = cron_job.owner_ref(&()).map(|owner| OwnerReference {
        controller: Some(true),
        ..owner
    });
    Job {
        metadata: ObjectMeta {
            namespace: cron_job.metadata.namespace.clone(),
            owner_references: Some(owner.into_iter().collect()),
            ..template.metadata.unwrap_or_default()
        },
        spec: template.spec,
        status: None,
    }
}

/// A pod that prints the contents of the CronJob's store.
#[must_use]
pub fn listing_pod(cron_job: &CronJob) -> Pod {
    let job = job(cron_job);
    let PodTemplateSpec { metadata, mut spec } = job.spec.unwrap_or_default().template;
    let mut containers = spec.iter_mut().flat_map(|spec| &mut spec.containers);
    if let Some(mover) = containers.find(|it| it.name == COMPONENT) {
        mover.command = Some(vec![format!("{SHARED_FOLDER}/{PROGRAM}"), "list".into()]);
    }
    Pod {
        metadata: ObjectMeta {
            generate_name: (cron_job.metadata.name.as_ref()).map(|name| format!("{name}-list-")),
            owner_references: job.metadata.owner_references,
            ..metadata.unwrap_or_default()
        },
        spec,
        status: None,
    }
}

fn cron_job(resolved: &Resolved, backup: &Backup, runs: bool) -> CronJob {
    let metadata = mover::metadata(resolved, Task::Backup);
    let template = template(resolved, backup);
    let revision = hash::digest(json!(template).to_string().as_bytes());
    let mut annotations = resolved.inherited.annotations.clone();
    annotations.insert(label::MADE_FOR.to_owned(), revision);
    annotations.insert(STORE.to_owned(), backup.store.location());
    hash::stamp(CronJob {
        spec: CronJobSpec {
            concurrency_policy: Some("Forbid".to_owned()),
            // The operator counts failed Jobs for its back-off.
            failed_jobs_history_limit: Some(3),
            successful_jobs_history_limit: Some(2),
            job_template: JobTemplateSpec {
                metadata: Some(ObjectMeta {
                    annotations: Some(annotations),
                    labels: metadata.labels.clone(),
                    ..ObjectMeta::default()
                }),
                spec: Some(JobSpec {
                    active_deadline_seconds: Some(DEADLINE_SECONDS),
                    backoff_limit: Some(2),
                    template,
                    ..JobSpec::default()
                }),
            },
            schedule: backup.schedule.clone(),
            starting_deadline_seconds: None,
            suspend: Some(backup.suspend || !runs),
            time_zone: Some(backup.time_zone.clone()),
        },
        metadata,
        status: None,
    })
}

/// A backup runs in the server's image, whose RDB checker knows the server's format.
fn template(resolved: &Resolved, backup: &Backup) -> PodTemplateSpec {
    let data = &resolved.data;
    let config = contract::backup::Config {
        store: mover::store(&backup.store),
        owner: mover::owner(resolved),
        group: mover::group(),
        replicas: service(resolved, resolved.names.replicas_service()),
        master: Some(service(resolved, resolved.names.data())),
        keep_days: backup.keep_days.into(),
        report_file: Some("/dev/termination-log".into()),
        inherits: inherits(resolved),
        kept_data: kept_data(resolved),
        shard_index: resolved.shard.as_ref().map(|it| it.index),
        release: Vec::new(),
    };
    // Nodes that mount emptyDirs with noexec need the same medium as for the agent.
    let mut volumes = data.overrides.spec.volumes.iter().flatten();
    let custom = volumes.find(|it| it.name == SHARED);
    let mut directory = custom
        .and_then(|it| it.empty_dir.clone())
        .unwrap_or_default();
    directory.size_limit = None;
    let mut mover = Mover::new(resolved, Task::Backup, &backup.pods);
    mover.spec.restart_policy = Some("Never".to_owned());
    mover.spec.init_containers = Some(vec![Container {
        name: "installer".to_owned(),
        command: Some(vec![
            format!("/{PROGRAM}"),
            "install".into(),
            SHARED_FOLDER.into(),
        ]),
        volume_mounts: Some(vec![pod::mount(SHARED, SHARED_FOLDER, false)]),
        ..mover.container.clone()
    }]);
    let program = format!("{SHARED_FOLDER}/{PROGRAM}");
    mover.container.command = Some(vec![program, Task::Backup.as_str().to_owned()]);
    mover.container.image = Some(data.container.image.clone());
    mover.container.image_pull_policy = Some(data.container.pull_policy.as_str().to_owned());
    mover
        .with_volume(pod::empty_volume(SHARED, directory), SHARED_FOLDER, true)
        .with_config(&config)
        .with_store(&backup.store)
        .template()
}

fn archiver(resolved: &Resolved, backup: &Backup, interval_seconds: u16, runs: bool) -> Deployment {
    let mut config = contract::archive::Config {
        store: mover::store(&backup.store),
        owner: mover::owner(resolved),
        group: mover::group(),
        replicas: service(resolved, resolved.names.replicas_service()),
        interval_millis: u64::from(interval_seconds) * 1000,
        listen: Listen::default(),
        master: Some(service(resolved, resolved.names.data())),
        inherits: inherits(resolved),
        kept_data: kept_data(resolved),
        shard_index: None,
    };
    let mover = Mover::new(resolved, Task::Archive, &backup.pods).with_store(&backup.store);
    let link = resolved.follow.backup.as_ref();
    // Setting `restoreWhenEmpty` replaces an archiver that is too old to outlast the servers. One that started before the data
    // on retained PVCs was found is replaced too.
    let mover = if link.is_some_and(|it| it.restores_when_empty || it.inherits) {
        mover.with_config(&config)
    } else {
        mover.with_config(&mover::without(
            &config,
            &["master", "inherits", "keptData"],
        ))
    };
    mover.deployment_with(runs, |mut mover| {
        // The archiver must not be killed before the master.
        let grace_period = resolved.data.grace_period.max(DEFAULT_GRACE_SECONDS);
        mover.spec.termination_grace_period_seconds = Some(grace_period);
        config.shard_index = resolved.shard.as_ref().map(|it| it.index);
        mover.with_config(&config)
    })
}

fn inherits(resolved: &Resolved) -> bool {
    resolved
        .follow
        .backup
        .as_ref()
        .is_some_and(|it| it.inherits)
}

fn kept_data(resolved: &Resolved) -> Option<String> {
    resolved.follow.backup.as_ref()?.kept_data.clone()
}

fn service(resolved: &Resolved, host: String) -> Service {
    let [port, tls_port] = if resolved.durability == Durability::Synchronous {
        DIRECT_PORTS
    } else {
        [REDIS_PORT, REDIS_TLS_PORT]
    };
    Service {
        host,
        port,
        tls_port,
    }
}
