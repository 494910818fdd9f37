//! The command `restore --in-place`: replaces the data of the running group from a scratch pod.

use anyhow::{Context as _, bail};
use jiff::Zoned;
use pipeline_mover_api::{
    restore::Target,
    session::{Event, Request, Rollback, RollbackPlan},
};

use super::preflight;
use crate::plugin::{
    arguments::backup::RestoreArguments,
    cluster::Cluster,
    command_line::RestoreOptions,
    progress::note,
    require_terminal, say, session,
    time::show,
    undo::{apply, authorise, scratch_worker},
};

pub(super) async fn run(
    cluster: &Cluster,
    arguments: &RestoreArguments,
    options: &RestoreOptions,
) -> anyhow::Result<()> {
    let target = preflight::target(arguments, &Zoned::now())?;
    let target = target.context("--in-place needs --to-time, --before-flush or --backup")?;
    require_terminal(options.yes || arguments.dry_run)?;
    let name = arguments.name.as_deref().unwrap_or_default();
    let pipeline = cluster.get(name).await?;
    let worker = scratch_worker(cluster, &pipeline, &options.repair).await?;
    let request = Request::Rollback(Rollback {
        live: worker.live,
        store: worker.store,
        server: worker.server,
        target: target.clone(),
    });
    let mut begun = None;
    let result = session::run(cluster, &worker.pod, &request, async |session| {
        let Event::RollbackPlanned(plan) = session.next().await? else {
            bail!("the pod sent no plan");
        };
        let time = plan.time.map(show).unwrap_or_default();
        let (now, then) = (plan.keys_now, plan.keys_then);
        say(&format!(
            "This replaces the {now} keys of pipeline/{name} with the {then} that it had at {time}, and its functions.\n\
             Stop the applications first: they would see a mix of both states, and their writes may be overwritten.\n"
        ))?;
        session.show_warnings();
        if arguments.dry_run {
            return Ok(());
        }
        authorise(cluster, &pipeline, options.yes, &options.repair).await?;
        begun = Some(repetition(&target, &plan));
        let (_, counts) = apply(session).await?;
        say(&format!(
            "Rolled pipeline/{name} back to {time}: restored {} keys and deleted {}.\n",
            counts.restore, counts.delete
        ))
    })
    .await;
    if let Some(option) = begun.filter(|_| result.is_err()) {
        note(&format!(
            "An incomplete rollback leaves a mix of both states. To finish it, repeat the command with {option} --no-backup. \
             A second backup would hold that mix, and could prune the target."
        ));
    }
    result
}

/// The option that selects the same state again. By then, `latest` and a relative time mean another.
fn repetition(target: &Target, plan: &RollbackPlan) -> String {
    match target {
        Target::LatestBackup | Target::Backup(_) | Target::Rdb(_) => {
            format!("--backup {}", plan.backup.as_deref().unwrap_or_default())
        }
        Target::Time(time) => format!("--to-time {time}"),
        Target::LatestTime => format!("--to-time {}", plan.time.unwrap_or_default()),
        Target::Before(position) => format!("--before-flush={position}"),
        Target::BeforeLastFlush => "--before-flush".to_owned(),
    }
}
