//! `kubectl pipeline migrate`: moves a running deployment into a new group, which takes over its Services.
//!
//! The command keeps no state of its own. The standby's status and the [`Record`] show where an interrupted one stopped.

use std::error::Error;

use anyhow::{Context as _, anyhow, bail, ensure};
use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt as _;
use serde_json::json;
use tokio::time::{Instant, sleep};

use self::{plan::Plan, record::Record, source::Source};
use super::{
    agree,
    arguments::source::{Hints, MigrateArguments},
    cluster::Cluster,
    edit,
    error::describe,
    import::default_name,
    progress::{POLL, START_MAX},
    promote::{
        self,
        cut_over::{self, AtFence},
        service,
        standby::Group,
    },
    say, survey,
};
use crate::api::Promote;

mod helm;
mod objects;
mod plan;
mod record;
mod secrets;
mod source;
mod sync;
mod undo;

pub(super) async fn run(cluster: &Cluster, arguments: &MigrateArguments) -> anyhow::Result<()> {
    let given = &arguments.service;
    let name = survey::service_name(given).unwrap_or(given);
    ensure!(
        !name.contains('/'),
        "name a Service of the old deployment, as service/NAME"
    );
    let service = survey::service(cluster, name).await?;
    let group = Box::pin(find_group(cluster, &service, arguments)).await?;
    let record = group.as_ref().map(Record::of).transpose()?.flatten();
    let record = record.filter(|it| it.has_service(name));
    let hints = &arguments.choices.hints;
    match group.clone().zip(record) {
        Some((group, record)) if arguments.undo => {
            Box::pin(undo::run(cluster, &group, record, arguments)).await
        }
        Some((_, record)) if record.is_undoing => {
            bail!("the return to the old deployment was interrupted; finish it with --undo")
        }
        Some((group, record)) if record.is_finished => say(&record.summary(&group, name)),
        Some((group, _)) if arguments.dry_run => say(&format!(
            "The move into {group} was interrupted. Without --dry-run, the command continues it.\n"
        )),
        Some((group, record)) => {
            say(&format!("Continuing the move into {group}.\n"))?;
            Box::pin(carry_out(cluster, group, record, name, hints)).await
        }
        None if arguments.undo => bail!(
            "no move of service/{name} has begun; if you gave its group another name, pass that with --name"
        ),
        None => {
            let plan = Box::pin(async {
                let plan = Plan::prepare(cluster, &service, group, arguments).await?;
                objects::check(cluster, &plan).await.map(|()| plan)
            });
            let plan = plan.await;
            let plan = plan.map_err(|it| anyhow!("{}\nNothing was changed.", describe(it)))?;
            say(&plan.to_string())?;
            if arguments.dry_run {
                return Ok(());
            }
            agree(arguments.yes).await?;
            let group = Box::pin(objects::create(cluster, &plan)).await?;
            Box::pin(carry_out(cluster, group, plan.record, name, hints)).await
        }
    }
}

/// The group that the Service is being moved into, or the one that has the chosen name.
async fn find_group(
    cluster: &Cluster,
    service: &Service,
    arguments: &MigrateArguments,
) -> anyhow::Result<Option<Group>> {
    let name = service.name_any();
    if let Some(owner) = survey::group_of(service) {
        return Group::find(cluster, owner).await;
    }
    let moving = Box::pin(Record::search(cluster, &name)).await?;
    let chosen = moving.as_deref().or(arguments.name.as_deref());
    Group::find(cluster, chosen.unwrap_or_else(|| default_name(&name))).await
}

async fn carry_out(
    cluster: &Cluster,
    mut group: Group,
    mut record: Record,
    named: &str,
    hints: &Hints,
) -> anyhow::Result<()> {
    let is_requested = |group: &Group| {
        group
            .view()
            .spec
            .standby
            .is_none_or(|it| it.promote != Promote::Never)
    };
    let is_resumed = group.has_begun() || is_requested(&group);
    if !is_resumed {
        if let Err(error) = Box::pin(prepare(cluster, &group, &record)).await {
            return Err(Box::pin(give_up(cluster, &group, &record, error)).await);
        }
        group = group.request(cluster, Promote::WhenFenced).await?;
    }
    // While applications can still write.
    let mut source = Box::pin(Source::connect(cluster, &record, hints)).await?;
    helm::release(cluster, &record, &group).await?;
    if is_resumed && group.has_begun() {
        Box::pin(source.ensure_fenced(cluster, &record, &group, named)).await?;
    }
    let at_fence = if source.is_fenced() {
        AtFence::Resume
    } else {
        AtFence::Set
    };
    let promoted = Box::pin(cut_over::wait(cluster, &group, at_fence)).await?;
    group = promoted.context("the standby was not promoted")?;
    let stuck = || {
        format!(
            "applications cannot write until you repeat this command, because {group} is promoted"
        )
    };
    let switched = Box::pin(service::take_over(cluster, &group, &record.entries)).await;
    switched.with_context(stuck)?;
    Box::pin(source.retire(cluster, &record))
        .await
        .with_context(stuck)?;

    // A Helm upgrade may have taken the objects back before the Services were switched.
    helm::release(cluster, &record, &group).await?;
    Box::pin(await_adoption(cluster, &record)).await?;
    record.is_finished = true;
    let mut patch = json!({ "metadata": { "annotations": record.annotation() } });
    if edit::ensure_not_applied(group.metadata(), &[group.root(), &["standby"]].concat()).is_ok() {
        let spec = group.root().iter().fold(&mut patch, |it, key| &mut it[key]);
        *spec = json!({ "standby": null });
    }
    group = group.patch(cluster, patch).await?;
    say(&record.summary(&group, named))
}

/// Without `spec.standby`, the operator would report a Service that it has not adopted yet.
async fn await_adoption(cluster: &Cluster, record: &Record) -> anyhow::Result<()> {
    let deadline = Instant::now() + START_MAX;
    for name in record.entries.iter().map(|it| &it.name) {
        while survey::service(cluster, name)
            .await?
            .owner_references()
            .is_empty()
        {
            ensure!(
                Instant::now() < deadline,
                "the operator has not adopted service/{name}; check that it runs, and repeat this command"
            );
            sleep(POLL).await;
        }
    }
    Ok(())
}

/// Waits for the copy, and checks that applications can use it.
async fn prepare(cluster: &Cluster, group: &Group, record: &Record) -> anyhow::Result<()> {
    let (group, followers) = Box::pin(sync::wait(cluster, group)).await?;
    let doubts = Box::pin(promote::check_for_move(
        cluster,
        &group,
        &followers,
        &record.entries,
    ))
    .await?;
    for doubt in doubts {
        say(&format!("Warning: {doubt}\n"))?;
    }
    say("The standby is in sync, and accepts the source's logins.\n")
}

/// Removes the standby if the command has created it. The source is not fenced yet.
async fn give_up(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
    error: anyhow::Error,
) -> anyhow::Error {
    // The API server may only be unreachable for a moment, and the next run can use the copy.
    let is_transient = error.chain().any(<dyn Error>::is::<kube::Error>);
    let cause = describe(error);
    if is_transient || !record.has_created_group {
        return anyhow!(
            "{cause}\nThe source is unchanged, and {group} remains a standby. Repeat the command to continue."
        );
    }
    match Box::pin(sync::only_copy(cluster, group)).await {
        Ok(None) => {}
        Ok(Some(warning)) => return anyhow!("{cause}\n{warning} To remove it, pass --undo."),
        Err(error) => return anyhow!("{cause}\n{group} remains a standby: {}", describe(error)),
    }
    match objects::discard(cluster, group, record).await {
        Ok(()) => anyhow!("{cause}\nThe source is unchanged, and the standby was removed."),
        Err(error) => anyhow!(
            "{cause}\nThe source is unchanged. To remove {group}, pass --undo: {}",
            describe(error)
        ),
    }
}
