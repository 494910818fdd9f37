//! `migrate --undo`: returns the Services to the old deployment, from any point of a move.

use anyhow::{Context as _, bail, ensure};
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt as _;
use serde_json::json;
use tokio::time::sleep;

use super::{
    objects,
    record::Record,
    source::{self, Source},
    sync,
};
use crate::{
    api::label,
    plugin::{
        arguments::source::{Hints, MigrateArguments},
        chart::grouped,
        cluster::Cluster,
        edit,
        progress::{POLL, Progress, START_MAX},
        promote::{confirm, standby::Group},
        say,
    },
};

pub(super) async fn run(
    cluster: &Cluster,
    group: &Group,
    mut record: Record,
    arguments: &MigrateArguments,
) -> anyhow::Result<()> {
    let is_under_way = !record.is_finished && group.view().spec.standby.is_some();
    let is_standby = is_under_way && group.withdraw(cluster).await?;
    // After the withdrawal, so that it shows every fence.
    let mut old = Box::pin(Source::connect(cluster, &record, &arguments.choices.hints)).await?;
    if is_standby {
        old.reopen(&record).await?;
        return Box::pin(remove_standby(cluster, group, &record, arguments.yes)).await;
    }
    let is_stopped = record.stops_workloads && old.keys().is_none();
    let state = match old.keys() {
        Some(keys) => format!("The old servers have {} keys", grouped(keys)),
        None if is_stopped && record.has_claims => {
            "The old servers start from their PVCs".to_owned()
        }
        None => bail!(
            "no old master is running or can start from a PVC, so there is nothing to return to"
        ),
    };
    for workload in record.workloads.iter().filter(|_| is_stopped) {
        let exists = source::scale(cluster, workload, workload.replicas, true).await?;
        ensure!(
            exists,
            "{workload} is deleted, so there is nothing to return to"
        );
    }
    let kept = if group.view().spec.pipeline.volume_name().is_some() {
        "except for its PVCs"
    } else {
        "with its data"
    };
    confirm(
        &format!("{state}, and lack every write since the cut-over. {group} is deleted, {kept}.\n"),
        arguments.yes,
    )?;
    if record.stops_workloads {
        old = Box::pin(restart(cluster, &record, &arguments.choices.hints)).await?;
    }
    record.is_undoing = true;
    let group = group
        .patch(
            cluster,
            json!({ "metadata": { "annotations": record.annotation() } }),
        )
        .await?;
    group.change(cluster, json!({ "readOnly": true })).await?;
    old.reopen(&record).await?;
    restore_services(cluster, &record).await?;
    // This also disconnects its clients.
    let deleted = Box::pin(objects::delete(cluster, &group)).await;
    // The operator may have taken a Service back before it saw the deletion.
    restore_services(cluster, &record).await?;
    deleted?;
    say(&format!(
        "The Services lead to the old deployment again, and {group} is deleted.\n"
    ))
}

async fn remove_standby(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
    yes: bool,
) -> anyhow::Result<()> {
    if !record.has_created_group {
        let patch = json!({ "metadata": { "annotations": { (label::MIGRATION): null } } });
        group.patch(cluster, patch).await?;
        return say(&format!(
            "The source has no fence, and {group} remains a standby.\n"
        ));
    }
    if let Some(warning) = Box::pin(sync::only_copy(cluster, group)).await? {
        confirm(
            &format!("{warning}\nThis command deletes that copy.\n"),
            yes,
        )?;
    }
    Box::pin(objects::discard(cluster, group, record)).await?;
    say(&format!(
        "The source has no fence, and {group} is removed.\n"
    ))
}

/// Starts the old workloads, while the group still serves.
async fn restart(cluster: &Cluster, record: &Record, hints: &Hints) -> anyhow::Result<Source> {
    for workload in &record.workloads {
        source::scale(cluster, workload, workload.replicas, false).await?;
    }
    let mut progress = Progress::new();
    loop {
        // A server that is loading refuses some of the questions.
        let old = Box::pin(Source::connect(cluster, record, hints)).await;
        if let Ok(mut old) = old
            && old.is_serving().await
        {
            return Ok(old);
        }
        ensure!(
            progress.elapsed() < START_MAX,
            "the old servers have no working master, so the Services were not changed; fix {}, and repeat this command",
            record.workload_names()
        );
        progress.show("  waiting for the old servers".to_owned());
        sleep(POLL).await;
    }
}

async fn restore_services(cluster: &Cluster, record: &Record) -> anyhow::Result<()> {
    let api = cluster.api::<Service>();
    for mut old in record.old_services()? {
        let (name, parameters) = (old.name_any(), edit::post_parameters());
        let context = || format!("restoring service/{name}");
        old.metadata.resource_version = api
            .get_opt(&name)
            .await
            .with_context(context)?
            .and_then(|it| it.resource_version());
        let written = if old.metadata.resource_version.is_some() {
            api.replace(&name, &parameters, &old).await
        } else {
            api.create(&parameters, &old).await
        };
        edit::release(&api, &written.with_context(context)?).await;
    }
    Ok(())
}
