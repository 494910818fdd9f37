//! `migrate --undo`: returns the clients to the old deployment, from any point of a move.
//!
//! Before the switchover, it lets the old servers accept writes again, and removes the standby if `migrate` created it. After the
//! switchover, the old pods start again and get the group's data, unless the user passes `--discard-writes`. No Service leads to them
//! until a second switchover, so the group keeps serving the clients if anything fails before that.

use anyhow::{anyhow, bail, ensure};
use kube::ResourceExt as _;
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{
    helm, inventory, objects,
    record::Record,
    servers,
    source::{self, Source},
    switchover::{
        self, job,
        script::{Action, Change, Script, Server, Transfer, epoch},
    },
    sync, workloads,
};
use crate::{
    api::{Pipeline, label},
    plugin::{
        cluster::{Cluster, group::Group},
        commands::{arguments::source::MigrateArguments, promote::confirm},
        output::{
            error::describe,
            progress::{POLL, START_MAX},
            prompt::agree,
            say,
        },
        source::survey::member::Role,
    },
};

mod bypass;
mod restart;
mod topology;

pub(super) async fn run(
    cluster: &Cluster,
    group: &Group,
    mut record: Record,
    arguments: &MigrateArguments,
) -> anyhow::Result<()> {
    let switched = record.switched(cluster).await?;
    if switched == 0 && !record.is_finished && !record.is_undoing {
        return Box::pin(remove_standby(cluster, group, &record, arguments)).await;
    }
    // The old servers have clients then, and must keep their data.
    let is_split = switched < record.entries.len();
    ensure!(
        record.is_finished || record.is_undoing,
        "the move is unfinished; first repeat the command without --undo"
    );
    ensure!(
        !is_split || record.is_undoing || arguments.discard_writes,
        "not every Service leads to {group}, so the old servers may have writes of their own; to keep those, pass --discard-writes"
    );
    let transfer = if arguments.discard_writes || is_split {
        Transfer::None
    } else if group.is_sharded() {
        Transfer::Keys
    } else {
        Transfer::Replication
    };
    if !(is_split && record.is_undoing) {
        Box::pin(propose(cluster, group, &record, arguments)).await?;
        record.is_undoing = true;
        record.save(cluster, group).await?;
    }
    let result = Box::pin(go_back(cluster, group, &record, transfer, arguments)).await;
    if let Err(error) = result {
        if record.switched(cluster).await? < record.entries.len() {
            return Err(error.context("the return is unfinished; repeat this command"));
        }
        helm::release(cluster, &record, group).await?;
        bail!(
            "{}\n{group} still serves the clients. Repeat this command to try again, or run it without --undo to stop the old pods.",
            describe(error)
        );
    }
    let gone = async {
        while !inventory::pods(cluster, group).await?.is_empty() {
            sleep(POLL).await;
        }
        anyhow::Ok(())
    };
    timeout(START_MAX, Box::pin(gone)).await.ok();
    say(&format!(
        "The Services lead to the old deployment again, and {group} is deleted.\n"
    ))
}

/// Refuses a return that cannot succeed, and asks the user about one that can.
async fn propose(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
    arguments: &MigrateArguments,
) -> anyhow::Result<()> {
    for workload in &record.workloads {
        let found = workloads::read(cluster, &workload.kind, &workload.name).await?;
        ensure!(
            found.is_some(),
            "{workload} is deleted, so there is nothing to return to"
        );
    }
    if record.workloads.is_empty() {
        let old = Box::pin(Source::connect(cluster, record, &arguments.choices.hints)).await?;
        ensure!(
            !old.0.is_empty(),
            "the old pods are deleted, so there is nothing to return to"
        );
    }
    ensure!(
        record.has_claims || !record.is_cluster(),
        "the old cluster has no PVCs and has lost its slot map, so there is nothing to return to"
    );
    if arguments.discard_writes {
        let loss = if record.has_claims || record.workloads.is_empty() {
            "lack at least the writes since the move"
        } else {
            "have no PVCs, so they start empty"
        };
        let kept = match group.view().spec.pipeline.volume_name() {
            Some(_) => "except for its PVCs",
            None => "with its data",
        };
        let risk = format!("The old servers {loss}. {group} is deleted, {kept}.\n");
        return confirm(&risk, arguments.yes);
    }
    if let Some(why) = record.obstacle_to_return(group) {
        bail!("{why}. To return without the writes since the move, pass --discard-writes");
    }
    say(&format!(
        "1. Start the old servers, and replace their data with that of {group}.\n\
         2. Pause writes for a second or two, and return the Services to the old servers.\n\
         3. Delete {group} and its PVCs. Clients of its own Services lose their server.\n\n"
    ))?;
    agree(arguments.yes).await
}

async fn go_back(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
    transfer: Transfer,
    arguments: &MigrateArguments,
) -> anyhow::Result<()> {
    let (hints, mut settings) = (&arguments.choices.hints, topology::Settings::new());
    let started = restart::run(cluster, group, record, transfer, hints, &mut settings);
    let old = Box::pin(started).await?;
    let members: Vec<_> = old.members().collect();
    let topology = topology::plan(&members, record, &settings, epoch())?;
    let old_pods = record.old_pods(cluster).await?;
    let (services, bypasses) = match topology.master.filter(|_| !group.is_sharded()) {
        Some(master) => bypass::plan(record, &old_pods, &members, master)?,
        None => (record.services.clone(), Vec::new()),
    };
    let mut from = servers::departing(cluster, group).await?;
    if transfer != Transfer::None {
        Box::pin(check_group(cluster, group, record, &from)).await?;
    }
    for server in from.iter_mut().filter(|_| group.is_sharded()) {
        source::add_redirect(server, record, &cluster.namespace);
    }
    let pods = inventory::pods(cluster, group).await?;
    let dukes = pods.iter().filter(|it| !inventory::is_data_pod(it));
    let script = Script {
        group: group.name(),
        is_return: true,
        transfer,
        from,
        to: topology.servers,
        services,
        probes: record.probes(true),
        bypasses,
        dukes: dukes
            .map(|it| delete("Pod", &it.name_any(), Some(1)))
            .collect(),
        changes: Box::pin(removal(cluster, group, record, transfer)).await?,
        master_name: topology.master_name,
        client_login: match transfer {
            Transfer::Keys => servers::client_login(cluster, group).await?,
            Transfer::Replication | Transfer::None => Vec::new(),
        },
    };
    // The Job deletes the record with the group, so nothing may be left for a repeated command.
    helm::restore(cluster, record).await?;
    let outcome = Box::pin(job::run(cluster, group, &old_pods, &script)).await?;
    if record.switched(cluster).await? > 0 {
        return Err(anyhow!(outcome));
    }
    say(&format!("{outcome}\n"))
}

/// Whatever the Job does not copy would be deleted with the group.
async fn check_group(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
    servers: &[Server],
) -> anyhow::Result<()> {
    let (_, pipelines) = Box::pin(sync::read(cluster, group)).await?;
    let masters = servers.iter().filter(|it| it.role == Role::Master);
    let masters: Vec<&String> = masters.map(|it| &it.pod).collect();
    let has_master = |it: &Pipeline| {
        let recorded = it.status.as_ref().and_then(|it| it.master.as_ref());
        recorded.is_some_and(|it| masters.contains(&it))
    };
    ensure!(
        masters.len() == pipelines.len() && pipelines.iter().all(has_master),
        "a master of {group} is missing or changing"
    );
    ensure!(
        record.switched(cluster).await? == record.entries.len(),
        "a Service no longer leads to {group}"
    );
    Ok(())
}

fn delete(kind: &str, name: &str, grace: Option<u32>) -> Change {
    Change::new("", kind, name, Action::Delete(grace))
}

/// Deletes the group. Its PVCs and Secrets remain if they have data that the old servers lack.
async fn removal(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
    transfer: Transfer,
) -> anyhow::Result<Vec<Change>> {
    let is_copied = transfer != Transfer::None;
    let mut changes = vec![inventory::deletion(group)];
    if is_copied {
        let pods = servers::running(cluster, group).await?;
        changes.extend(pods.iter().map(|it| delete("Pod", &it.name_any(), Some(1))));
        let claims = inventory::claims(cluster, group).await?;
        changes.extend(
            claims
                .iter()
                .map(|it| delete("PersistentVolumeClaim", it, None)),
        );
        let secrets = record.created_secrets.iter();
        changes.extend(secrets.map(|it| delete("Secret", it, None)));
    }
    Ok(changes)
}

/// Stops the old pods that an unfinished return has started.
pub(super) async fn cancel(
    cluster: &Cluster,
    group: &Group,
    record: &mut Record,
) -> anyhow::Result<()> {
    ensure!(
        record.switched(cluster).await? == record.entries.len() && !group.view().spec.read_only,
        "the return to the old deployment was interrupted; finish it with --undo"
    );
    for workload in &record.workloads {
        switchover::apply(cluster, &workloads::scale(workload, 0)).await?;
    }
    record.is_undoing = false;
    Ok(())
}

/// Ends a move whose Services have never led to the group.
async fn remove_standby(
    cluster: &Cluster,
    group: &Group,
    record: &Record,
    arguments: &MigrateArguments,
) -> anyhow::Result<()> {
    let is_standby = group.view().spec.standby.is_some() && group.withdraw(cluster).await?;
    // After the withdrawal, so that it shows every fence.
    let mut old = Box::pin(Source::connect(cluster, record, &arguments.choices.hints)).await?;
    let warning = if is_standby {
        Box::pin(sync::only_copy(cluster, group)).await?
    } else {
        let warning = format!("{group} is promoted, and may have data that the source lacks.");
        (!record.is_stale || !old.has_data()).then_some(warning)
    };
    if let Some(warning) = warning.filter(|_| record.has_created_group) {
        ensure!(
            arguments.discard_writes,
            "{warning}\nTo delete that copy, pass --discard-writes."
        );
        confirm(
            &format!("{warning}\nThis command deletes that copy.\n"),
            arguments.yes,
        )?;
    }
    old.reopen(record).await?;
    helm::restore(cluster, record).await?;
    if record.has_created_group {
        Box::pin(objects::discard(cluster, group, record)).await?;
        return say(&format!(
            "The source has no fence, and {group} is removed.\n"
        ));
    }
    super::access::revoke(cluster, group).await?;
    let patch = json!({ "metadata": { "annotations": { (label::MIGRATION): null } } });
    group.patch(cluster, patch).await?;
    say(&format!("The source has no fence, and {group} remains.\n"))
}
