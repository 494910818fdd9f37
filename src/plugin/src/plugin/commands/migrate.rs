//! `kubectl pipeline migrate`: moves a running deployment into a new group, which takes over its Services.
//!
//! The command keeps no state of its own. The standby's status, the Services and the [`Record`] show where an interrupted one
//! stopped. It changes nothing that clients notice: a Job does that, in the [`switchover`].

use std::error::Error;

use anyhow::{anyhow, bail, ensure};
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::ResourceExt as _;
use serde_json::json;
use tokio::time::{Instant, sleep};

use self::{
    plan::Plan,
    record::Record,
    source::Source,
    switchover::{
        job,
        script::{Script, Transfer},
    },
};
use super::{
    arguments::{promote::PromoteArguments, source::MigrateArguments},
    promote::{
        self,
        cut_over::{self, AtFence},
        service,
    },
};
use crate::{
    api::{Promote, mover::Task},
    plugin::{
        cluster::{Cluster, edit, group::Group},
        output::{
            error::describe,
            progress::{POLL, START_MAX},
            prompt::agree,
            say,
        },
        source::{choices::Hints, import::default_name, survey},
    },
};

mod access;
mod gitops;
mod helm;
mod inventory;
mod objects;
mod plan;
mod record;
mod secrets;
mod servers;
mod source;
pub(crate) mod switchover;
mod sync;
mod undo;
mod workloads;

pub(super) async fn run(cluster: &Cluster, arguments: &MigrateArguments) -> anyhow::Result<()> {
    let given = &arguments.service;
    let name = survey::service_name(given).unwrap_or(given);
    ensure!(
        !name.contains('/'),
        "name a Service of the old deployment, as service/NAME"
    );
    let (mut service, mut group) = Box::pin(find(cluster, name, arguments)).await?;
    let chosen = arguments
        .name
        .as_deref()
        .unwrap_or_else(|| default_name(name));
    let chosen = group
        .as_ref()
        .map_or_else(|| chosen.to_owned(), Group::name);
    // The Job of an interrupted command may still be running.
    if !arguments.dry_run && Box::pin(job::finish(cluster, &chosen)).await?.is_some() {
        (service, group) = Box::pin(find(cluster, name, arguments)).await?;
    }
    let record = group.as_ref().map(Record::of).transpose()?.flatten();
    let record = record.filter(|it| it.has_service(name));
    match group.clone().zip(record) {
        Some((group, record)) if arguments.undo => {
            Box::pin(undo::run(cluster, &group, record, arguments)).await
        }
        Some((group, record)) if record.is_finished && !record.is_undoing => {
            say(&record.summary(&group, name))
        }
        Some((group, _)) if arguments.dry_run => say(&format!(
            "The move into {group} was interrupted. Without --dry-run, the command continues it.\n"
        )),
        Some((group, mut record)) if record.is_undoing => {
            undo::cancel(cluster, &group, &mut record).await?;
            Box::pin(finish(cluster, group, record, name)).await
        }
        Some((group, record)) if record.is_stale && record.switched(cluster).await? == 0 => {
            Box::pin(discard_stale(cluster, &group, &record, arguments)).await?;
            Box::pin(begin(cluster, &service, None, arguments)).await
        }
        Some((group, record)) => {
            say(&format!("Continuing the move into {group}.\n"))?;
            Box::pin(carry_out(
                cluster,
                group,
                record,
                name,
                &arguments.choices.hints,
            ))
            .await
        }
        None if arguments.undo => {
            ensure!(
                survey::group_of(&service).is_none(),
                "migrate has not moved service/{name}, so it has no record of what to return to"
            );
            say(&format!(
                "service/{name} leads to no group, so there is nothing to undo.\n"
            ))
        }
        None => Box::pin(begin(cluster, &service, group, arguments)).await,
    }
}

/// The move that a `promote` amounts to, if it names a Service of a deployment in this namespace.
pub(super) async fn for_promotion(
    cluster: &Cluster,
    group: &Group,
    arguments: &PromoteArguments,
) -> anyhow::Result<Option<MigrateArguments>> {
    let is_plain = !(arguments.prepare || arguments.force || arguments.cancel);
    let Some(entry) = arguments.services.first().filter(|_| is_plain) else {
        return Ok(None);
    };
    let service = survey::service(cluster, &entry.name).await?;
    let has_pods = service.spec.iter().any(|it| it.selector.is_some());
    let is_open = has_pods && survey::group_of(&service).is_none() && !group.has_begun();
    Ok(
        (is_open || Record::of(group)?.is_some()).then(|| MigrateArguments {
            service: entry.name.clone(),
            name: Some(group.name()),
            yes: true,
            ..MigrateArguments::default()
        }),
    )
}

/// Removes a group that was promoted after the source had resumed its writes.
async fn discard_stale(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
    arguments: &MigrateArguments,
) -> anyhow::Result<()> {
    let old = Box::pin(Source::connect(cluster, record, &arguments.choices.hints)).await?;
    ensure!(
        record.has_created_group && old.has_data(),
        "{group} was promoted too late, and lacks the source's newer writes. If the source has all data, delete the group and its \
         PVCs, and begin again"
    );
    say(&format!(
        "{group} was promoted too late, so the move begins again.\n"
    ))?;
    helm::restore(cluster, record).await?;
    Box::pin(objects::discard(cluster, group, record)).await
}

async fn begin(
    cluster: &Cluster,
    service: &Service,
    existing: Option<Group>,
    arguments: &MigrateArguments,
) -> anyhow::Result<()> {
    let plan = Box::pin(async {
        let plan = Plan::prepare(cluster, service, existing, arguments).await?;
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
    let (name, hints) = (service.name_any(), &arguments.choices.hints);
    Box::pin(carry_out(cluster, group, plan.record, &name, hints)).await
}

/// The Service, and the group that it is being moved into, or else the one that has the chosen name.
async fn find(
    cluster: &Cluster,
    name: &str,
    arguments: &MigrateArguments,
) -> anyhow::Result<(Service, Option<Group>)> {
    let service = survey::service(cluster, name).await?;
    let moving = match survey::group_of(&service) {
        Some(owner) => Some(owner.clone()),
        None => Box::pin(Record::search(cluster, name)).await?,
    };
    let chosen = moving.as_deref().or(arguments.name.as_deref());
    let group = Group::find(cluster, chosen.unwrap_or_else(|| default_name(name))).await?;
    Ok((service, group))
}

async fn carry_out(
    cluster: &Cluster,
    mut group: Group,
    record: Record,
    named: &str,
    hints: &Hints,
) -> anyhow::Result<()> {
    let promote = group.view().spec.standby.map(|it| it.promote);
    let is_promoted = group.has_begun() || promote.is_none_or(|it| it == Promote::Force);
    if !is_promoted {
        Box::pin(admit_link(cluster, &group, &record)).await?;
        if promote == Some(Promote::Never)
            && let Err(error) = Box::pin(prepare(cluster, &group, &record)).await
        {
            return Err(Box::pin(give_up(cluster, &group, &record, error)).await);
        }
        group = group.request(cluster, Promote::WhenFenced).await?;
    }
    let old = Box::pin(Source::connect(cluster, &record, hints)).await?;
    if is_promoted && promote != Some(Promote::Force) && record.switched(cluster).await? == 0 {
        ensure!(
            old.is_fenced(),
            "{group} is promoted, but the old master is down or has no fence, so it may have newer writes.\n\
             To keep the old master's data, begin again after: kubectl pipeline migrate service/{named} --undo --discard-writes\n\
             To keep the group's, set its standby.promote to Force, and repeat this command"
        );
    }
    ensure!(
        is_promoted || old.has_all_masters(),
        "a master of the source is down; repeat this command when it runs"
    );
    helm::release(cluster, &record, &group).await?;
    let group = service::list(cluster, &group, &record.entries).await?;
    let mut services = Box::pin(service::replacements(cluster, &group, &record.entries)).await?;
    for service in &mut services {
        (
            service.metadata.resource_version,
            service.metadata.managed_fields,
        ) = (None, None);
    }
    let from = old.members().map(|it| source::departing(it, &record));
    let transfer = if is_promoted {
        Transfer::None
    } else {
        Transfer::Replication
    };
    let script = Script {
        from: from.collect::<anyhow::Result<_>>()?,
        to: servers::receiving(cluster, &group).await?,
        services: services.iter().map(|it| json!(it)).collect(),
        probes: record.probes(group.view().spec.tls.is_some()),
        changes: workloads::stop(&record.workloads, &record.old_pods(cluster).await?),
        ..Script::new(group.name(), transfer)
    };
    let outcome = Box::pin(job::run(cluster, &group, &old.pods(), &script)).await?;
    if record.switched(cluster).await? == 0 {
        helm::restore(cluster, &record).await?;
        bail!(
            "{outcome}\nThe source serves the clients. Repeat this command to try again, or add --undo to give up."
        );
    }
    say(&format!("{outcome}\n"))?;
    Box::pin(finish(cluster, group, record, named)).await
}

/// The steps that the clients do not wait for.
async fn finish(
    cluster: &Cluster,
    mut group: Group,
    mut record: Record,
    named: &str,
) -> anyhow::Result<()> {
    // A Helm upgrade may have taken the objects back before the Services were switched.
    helm::release(cluster, &record, &group).await?;
    access::revoke(cluster, &group).await?;
    Box::pin(await_adoption(cluster, &record)).await?;
    if group.view().spec.standby.is_some() {
        Box::pin(cut_over::wait(cluster, &group, AtFence::Wait)).await?;
    }
    let path = [group.root(), &["standby"]].concat();
    let standby = edit::ensure_not_applied(group.metadata(), &path).err();
    let standby = standby.map(|_| json!({ "fencedAt": null }));
    let mut change = json!({ "standby": standby });
    if let Some(class) = record.class.take() {
        change["className"] = json!(class);
    }
    group = group.change(cluster, change).await?;
    helm::hand_over(cluster, &record, &group).await?;
    record.is_finished = true;
    group = record.save(cluster, &group).await?;
    say(&record.summary(&group, named))
}

/// Lets the links and the old pods reach each other, before the first link exists.
async fn admit_link(cluster: &Cluster, group: &Group, record: &Record) -> anyhow::Result<()> {
    let mut pods = record.old_pods(cluster).await?;
    let links = inventory::pipelines(group).into_iter().map(|name| {
        let mut link = Pod::default();
        link.metadata.labels = Some(Task::Link.labels(&name));
        link
    });
    pods.extend(links.take(if group.is_sharded() {
        record.directives.len()
    } else {
        1
    }));
    pods.extend(inventory::pods(cluster, group).await?);
    Box::pin(access::admit(
        cluster,
        group,
        &inventory::owner(group),
        &pods,
    ))
    .await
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
        Ok(Some(warning)) => {
            return anyhow!("{cause}\n{warning} To remove it, pass --undo --discard-writes.");
        }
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
