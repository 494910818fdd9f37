//! The command `memory`: shows which keys fill a group's memory. A temporary pod for each shard reads a new snapshot or a backup, and
//! adds up the sizes of its keys.

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use jiff::Zoned;
use kube::ResourceExt as _;
use pipeline_mover_api::{
    Store,
    session::{Event, Request},
    usage::{Choice, Contents, Survey, Surveyed},
};

use self::report::Report;
use super::{
    arguments::data::MemoryArguments,
    inspection::{self, has_replicas, with_current_image},
};
use crate::{
    api::Pipeline,
    plugin::{
        cluster::{
            Cluster,
            backup_job::cron_job,
            group::Group,
            session::{self, PodRequest, Session, pod},
        },
        output::{chart::WIDTH, progress::note, say, terminal, time, written},
    },
};

mod report;

pub(super) async fn run(cluster: &Cluster, arguments: &MemoryArguments) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, arguments.name.as_deref())).await?;
    let pipelines = &inspection::pipelines(cluster, group).await?;
    let (now, has_shards) = (Zoned::now(), pipelines.len() > 1);
    let choose = |text: &Option<String>| {
        text.as_ref()
            .map(|it| choice(it, has_shards, &now))
            .transpose()
    };
    let (backup, since) = (choose(&arguments.backup)?, choose(&arguments.since)?);
    let mut all = pipelines.iter();
    if backup.is_none() && all.any(|it| !has_replicas(it) && it.spec.hibernated != Some(true)) {
        note("The group has no replica, so its master forks for the snapshot.");
    }
    let survey = async |image: Option<&str>| {
        let requests = requests(cluster, group, pipelines, [&backup, &since], image).await?;
        let all = session::run_all(cluster, &requests, async |sessions| {
            try_join_all(sessions.iter_mut().map(result)).await
        });
        Box::pin(all).await
    };
    let found = if backup.is_some() || since.is_some() {
        // The CronJob always has the operator's current image.
        Box::pin(survey(None)).await?
    } else {
        with_current_image(cluster, arguments.image.as_deref(), survey).await?
    };
    check_id(backup.as_ref(), &found, |it| Some(&it.now))?;
    check_id(since.as_ref(), &found, |it| it.before.as_ref())?;
    let shards = pipelines.iter().map(|it| inspection::shard(group, it));
    let report = Report::of(&group.name(), &shards.zip(found).collect::<Vec<_>>());
    let width = terminal::size().map_or(WIDTH, |(columns, _)| columns);
    match arguments.output {
        Some(format) => say(&written(&report, format)?),
        None => say(&report.text(arguments.limit.into(), width)),
    }
}

/// Each shard has backup IDs of its own, so one ID stands for those of about that time.
fn choice(text: &str, has_shards: bool, now: &Zoned) -> anyhow::Result<Choice> {
    let parts: Vec<usize> = text.split('-').map(str::len).collect();
    Ok(match (text, parts == [8, 6, 4]) {
        ("latest", _) => Choice::Latest,
        (id, true) if has_shards => Choice::Near(id.to_owned()),
        (id, true) => Choice::Id(id.to_owned()),
        (_, false) => Choice::Before(time::parse(text, now).ok().with_context(|| {
            format!("'{text}' names no backup; use an ID from kubectl pipeline backups, latest, or a time such as 24h")
        })?),
    })
}

/// Fails if no shard has the backup that was named.
fn check_id(
    choice: Option<&Choice>,
    found: &[Surveyed],
    read: fn(&Surveyed) -> Option<&Contents>,
) -> anyhow::Result<()> {
    if let Some(Choice::Near(id)) = choice {
        ensure!(
            found
                .iter()
                .filter_map(read)
                .any(|it| it.backup.as_ref() == Some(id)),
            "no shard has the backup {id}; list them with kubectl pipeline backups"
        );
    }
    Ok(())
}

async fn requests(
    cluster: &Cluster,
    group: &Group,
    pipelines: &[Pipeline],
    [backup, since]: [&Option<Choice>; 2],
    image: Option<&str>,
) -> anyhow::Result<Vec<PodRequest>> {
    let mut requests = Vec::new();
    for pipeline in pipelines {
        ensure!(
            backup.is_some() || pipeline.spec.hibernated != Some(true),
            "pipeline/{} is hibernated; wake it, or read a backup with --backup latest",
            pipeline.name_any()
        );
        let (pod, live, store) = if backup.is_some() || since.is_some() {
            let cron_job = cron_job(cluster, pipeline).await?;
            let worker = pod::with_store(pipeline, &cron_job, None, pod::MEMORY)?;
            (worker.pod, worker.live, worker.store)
        } else {
            let worker =
                Box::pin(inspection::worker(cluster, pipeline, image, pod::MEMORY)).await?;
            (worker.pod, worker.live, Store::default())
        };
        requests.push(PodRequest {
            shard: inspection::shard(group, pipeline),
            pod,
            request: Request::Survey(Survey {
                servers: inspection::servers(pipeline, live),
                store,
                backup: backup.clone(),
                since: since.clone(),
            }),
        });
    }
    Ok(requests)
}

async fn result(session: &mut Session<'_>) -> anyhow::Result<Surveyed> {
    loop {
        if let Event::Surveyed(found) = session.next().await? {
            session.show_warnings();
            return Ok(*found);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_is_named_by_its_id_or_a_time() {
        let (now, id) = (
            "2027-01-02T03:00Z[UTC]".parse().unwrap(),
            "20270101-030000-5f3a",
        );
        let choose = |text, has_shards| choice(text, has_shards, &now).ok();
        assert_eq!(choose("latest", false), Some(Choice::Latest));
        assert_eq!(choose(id, false), Some(Choice::Id(id.to_owned())));
        assert_eq!(choose(id, true), Some(Choice::Near(id.to_owned())));
        assert_eq!(
            choose("24h", true),
            "2027-01-01T03:00Z".parse().ok().map(Choice::Before)
        );
        assert_eq!(choose("nightly", false), None);
        let other = [Surveyed::default()];
        assert!(check_id(choose(id, true).as_ref(), &other, |it| Some(&it.now)).is_err());
    }
}
