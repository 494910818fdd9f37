//! The command `restore --in-place`: replaces the data of the running group, or of each shard, from a scratch pod.

use anyhow::{Context as _, bail, ensure};
use futures::future::try_join_all;
use jiff::Zoned;
use pipeline_mover_api::{
    restore::Target,
    session::{Event, Request, Rollback, RollbackPlan},
};

use super::preflight;
use crate::plugin::{
    cluster::{
        Cluster,
        group::Group,
        session::{self, Session},
    },
    commands::{arguments::backup::RestoreArguments, repair::Repair},
    output::{progress::note, prompt::require_terminal, say, time::show},
};

pub(super) async fn run(cluster: &Cluster, arguments: &RestoreArguments) -> anyhow::Result<()> {
    let target = preflight::target(arguments, &Zoned::now())?;
    let target = target.context("--in-place needs --to-time, --before-flush or --backup")?;
    require_terminal(arguments.yes || arguments.dry_run)?;
    let name = arguments.name.as_deref().unwrap_or_default();
    let group = Box::pin(Group::resolve(cluster, Some(name))).await?;
    let repair = Box::pin(Repair::of(cluster, &group)).await?;
    let requests = repair.requests(cluster, &arguments.repair, |worker, shard| {
        let rollback = Rollback {
            live: worker.live.clone(),
            store: worker.store.clone(),
            server: worker.server.clone(),
            target: target.clone(),
        };
        match shard {
            Some(shard) => Request::RollbackShard { rollback, shard },
            None => Request::Rollback(rollback),
        }
    });
    let requests = Box::pin(requests).await?;
    let mut begun = None;
    let result = session::run_all(cluster, &requests, async |sessions| {
        let planned = Box::pin(plan(sessions, &target, repair.has_all_shards())).await;
        let (chosen, plans) = repair.unchanged(planned)?;
        let (subject, time) = (&group, time_of(&plans));
        let now: u64 = plans.iter().map(|it| it.keys_now).sum();
        let then: u64 = plans.iter().map(|it| it.keys_then).sum();
        say(&format!(
            "This replaces the {now} keys of {subject} with the {then} that it had at {time}, and its functions.\n\
             Stop the applications first: they would see a mix of both states, and their writes may be overwritten.\n"
        ))?;
        sessions.iter_mut().for_each(Session::show_warnings);
        if arguments.dry_run {
            return Ok(());
        }
        Box::pin(repair.authorise(cluster, sessions, arguments.yes, &arguments.repair)).await?;
        begun = plans.first().map(|plan| repetition(&chosen, plan));
        let (_, counts) = repair.apply(sessions, |_| true).await?;
        say(&format!(
            "Rolled {subject} back to {time}: restored {} keys and deleted {}.\n",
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

/// The target that the pods have agreed on, and the plan of each.
async fn plan(
    sessions: &mut [Session<'_>],
    target: &Target,
    has_all_shards: bool,
) -> anyhow::Result<(Target, Vec<RollbackPlan>)> {
    let mut chosen = target.clone();
    if has_all_shards {
        // Each pod reads every shard's archive, but can bring only its own up to date.
        let events = try_join_all(sessions.iter_mut().map(Session::next)).await?;
        ensure!(
            events.iter().all(|it| *it == Event::Archived),
            "a pod did not report its archive"
        );
        for session in &mut *sessions {
            session.choose().await;
        }
        let events = try_join_all(sessions.iter_mut().map(Session::next)).await?;
        chosen = agreed(target, &events)?;
    }
    let mut plans = Vec::new();
    for event in try_join_all(sessions.iter_mut().map(Session::next)).await? {
        let Event::RollbackPlanned(plan) = event else {
            bail!("the pod sent no plan");
        };
        plans.push(plan);
    }
    Ok((chosen, plans))
}

fn agreed(target: &Target, events: &[Event]) -> anyhow::Result<Target> {
    let Some(first @ Event::Chosen(chosen)) = events.first() else {
        bail!("the pod chose no state");
    };
    // The archives keep growing, and any end of them is the latest.
    ensure!(
        *target == Target::LatestTime || events.iter().all(|it| it == first),
        "the shards chose different states, because a backup or a flush was stored meanwhile; run the command again"
    );
    Ok(chosen.clone())
}

/// The time of the state. Those of shards can differ.
fn time_of(plans: &[RollbackPlan]) -> String {
    let times = plans.iter().filter_map(|it| it.time);
    let [first, last] =
        [times.clone().min(), times.max()].map(|it| it.map(show).unwrap_or_default());
    if first == last {
        return first;
    }
    format!("times from {first} to {last}")
}

/// The option that selects the same state again. By then, `latest` and a relative time mean another.
fn repetition(target: &Target, plan: &RollbackPlan) -> String {
    match target {
        Target::Backup(ids) => format!("--backup {ids}"),
        Target::LatestBackup | Target::Rdb(_) => {
            format!("--backup {}", plan.backup.as_deref().unwrap_or_default())
        }
        Target::Time(time) => format!("--to-time {time}"),
        Target::LatestTime => format!("--to-time {}", plan.time.unwrap_or_default()),
        Target::Before(position) => format!("--before-flush={position}"),
        Target::BeforeLastFlush => "--before-flush".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_shards_must_choose_the_same_backups_and_a_repetition_names_them() {
        let chosen = |ids: &str| Event::Chosen(Target::Backup(ids.to_owned()));
        assert!(agreed(&Target::LatestBackup, &[chosen("a,b"), chosen("a,c")]).is_err());
        let target = agreed(&Target::LatestBackup, &[chosen("a,b"), chosen("a,b")]).unwrap();
        assert_eq!(
            repetition(&target, &RollbackPlan::default()),
            "--backup a,b"
        );
    }
}
