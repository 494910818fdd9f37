//! The command `undo`, and the steps that it shares with `restore --in-place`: plan, ask, back up, apply.

use anyhow::{Context as _, ensure};
use jiff::{Timestamp, Zoned};
use kube::ResourceExt as _;
use pipeline_mover_api::session::{Action, Counts, Event, Key, Request, Start, Undo, UndoPlan};

use super::{
    agree,
    backup::{back_up, cron_job, require_backups},
    cluster::Cluster,
    command_line::{RepairOptions, UndoArguments},
    progress::note,
    require_terminal, say,
    session::{
        self, Session,
        pod::{self, StoreWorker},
    },
    table::table,
    time::{self, show},
};
use crate::api::Pipeline;

/// The number of keys that a plan lists for each action, unless `--list` is passed.
const LISTED: usize = 20;

pub(super) async fn run(cluster: &Cluster, arguments: &UndoArguments) -> anyhow::Result<()> {
    let (from, to) = period(&arguments.from, &arguments.to, &Zoned::now())?;
    require_terminal(arguments.yes || arguments.dry_run)?;
    let name = &arguments.name;
    let pipeline = cluster.get(name).await?;
    ensure!(
        require_backups(&pipeline)?.continuous.is_some(),
        "pipeline/{name} has no archive, because spec.backup.continuous is unset; restore a backup instead"
    );
    let worker = scratch_worker(cluster, &pipeline, &arguments.repair).await?;
    let start = match &from {
        Start::Time(time) => show(*time),
        Start::Position(position) => position.to_string(),
    };
    let absolute = format!("--from {start} --to {}", show(to));
    note(&format!(
        "Planning the undo of the writes from {start} to {}.",
        show(to)
    ));
    let undo = Undo {
        live: worker.live,
        store: worker.store,
        server: worker.server,
        from,
        to,
        patterns: arguments.patterns.clone(),
        overwrite: arguments.overwrite,
        listed: (!arguments.list).then_some(LISTED),
    };
    let request = Request::undo(undo, &arguments.databases);
    let mut has_begun = false;
    let result = session::run(cluster, &worker.pod, &request, async |session| {
        let (keys, Event::UndoPlanned(plan)) = listed(session).await? else {
            anyhow::bail!("the pod sent no plan");
        };
        say(&describe(&keys, &plan, arguments))?;
        session.show_warnings();
        if arguments.dry_run || plan.counts.restore + plan.counts.delete == 0 {
            return Ok(());
        }
        authorise(cluster, &pipeline, arguments.yes, &arguments.repair).await?;
        has_begun = true;
        let (
            keys,
            Counts {
                restore,
                delete,
                keep,
            },
        ) = apply(session).await?;
        say(&key_table(&keys))?;
        let kept = (keep > 0)
            .then(|| format!(" Left {keep} more alone, because of writes since the plan."));
        say(&format!(
            "Restored {restore} keys and deleted {delete}.{}\n",
            kept.unwrap_or_default()
        ))
    })
    .await;
    if has_begun && result.is_err() {
        note(&format!(
            "To finish an incomplete undo, repeat the command with {absolute}"
        ));
    }
    result
}

/// Times are cut to the milliseconds that messages show, so that a repeated command means the same period.
fn period(from: &str, to: &str, now: &Zoned) -> anyhow::Result<(Start, Timestamp)> {
    let parse = |text: &str| {
        anyhow::Ok(Timestamp::from_millisecond(
            time::parse(text, now)?.as_millisecond(),
        )?)
    };
    let to = parse(to).context("--to")?;
    ensure!(
        to <= now.timestamp(),
        "--to is {}, which is in the future; a time without a zone is local time",
        show(to)
    );
    if let Ok(position) = from.parse() {
        return Ok((Start::Position(position), to));
    }
    let from = parse(from).context("--from")?;
    ensure!(from <= to, "--from is {}, which is after --to", show(from));
    Ok((Start::Time(from), to))
}

/// The pod that holds an earlier state and writes to the master.
pub(super) async fn scratch_worker(
    cluster: &Cluster,
    pipeline: &Pipeline,
    options: &RepairOptions,
) -> anyhow::Result<StoreWorker> {
    let name = pipeline.name_any();
    ensure!(
        !pipeline.spec.read_only,
        "pipeline/{name} rejects writes; remove spec.readOnly"
    );
    let master = pipeline.status.as_ref().and_then(|it| it.master.as_ref());
    let master = master.with_context(|| {
        format!("pipeline/{name} has no master to write to; run kubectl pipeline explain {name}, or restore into a new Pipeline")
    })?;
    let master = cluster
        .pods
        .get(master)
        .await
        .context("reading the master's pod")?;
    let mut worker = pod::with_store(
        pipeline,
        &cron_job(cluster, pipeline).await?,
        Some(&master),
        pod::UNDO,
    )?;
    worker.reserve_memory(&master, options.scratch_memory.as_deref())?;
    Ok(worker)
}

/// Asks the user, and backs up what is about to be replaced.
pub(super) async fn authorise(
    cluster: &Cluster,
    pipeline: &Pipeline,
    yes: bool,
    options: &RepairOptions,
) -> anyhow::Result<()> {
    agree(yes).await?;
    if options.no_backup {
        return Ok(());
    }
    let mut conditions = pipeline.status.iter().flat_map(|it| &it.conditions);
    if let Some(it) = conditions.find(|it| pipeline_mover_api::fork::is_displaced(&it.message)) {
        anyhow::bail!("nothing was changed. {}", it.message);
    }
    let taken = Box::pin(back_up(cluster, pipeline, false)).await;
    taken.context("nothing was changed, because the backup failed; --no-backup skips it")
}

/// Confirms the plan, and waits for the result.
pub(super) async fn apply(session: &mut Session<'_>) -> anyhow::Result<(Vec<Key>, Counts)> {
    session.proceed().await;
    let (keys, Event::Applied(counts)) = listed(session).await? else {
        anyhow::bail!("the pod reported no result");
    };
    session.show_warnings();
    Ok((keys, counts))
}

/// The next event that is not a key, and the keys before it.
async fn listed(session: &mut Session<'_>) -> anyhow::Result<(Vec<Key>, Event)> {
    let mut keys = Vec::new();
    loop {
        let event = session.next().await?;
        let Event::Key(key) = event else {
            return Ok((keys, event));
        };
        keys.push(key);
    }
}

fn key_table(keys: &[Key]) -> String {
    let actions = [
        (Action::Restore, "restore"),
        (Action::Delete, "delete"),
        (Action::Keep, "keep"),
    ];
    let rows = actions.into_iter().flat_map(|(action, word)| {
        let keys = keys.iter().filter(move |it| it.action == action);
        keys.map(move |it| [word.to_owned(), it.database.to_string(), it.key.clone()])
    });
    table(["ACTION", "DB", "KEY"], rows).unwrap_or_default()
}

fn describe(keys: &[Key], plan: &UndoPlan, arguments: &UndoArguments) -> String {
    let Counts {
        restore,
        delete,
        keep,
    } = plan.counts;
    let (name, repaired, keyless) = (&arguments.name, plan.repaired, plan.keyless);
    let unlisted = (restore + delete + keep).saturating_sub(keys.len() as u64);
    let is_idle = restore + delete == 0;
    let lines = [
        (
            unlisted > 0,
            format!("... and {unlisted} more; --list shows all."),
        ),
        (is_idle, "There is nothing to undo.".to_owned()),
        (
            !is_idle,
            format!("This restores {restore} keys and deletes {delete} in pipeline/{name}."),
        ),
        (
            keep > 0 && !arguments.overwrite,
            format!(
                "It keeps {keep} because of later writes or moved data; --overwrite discards later writes."
            ),
        ),
        (
            keep > 0 && arguments.overwrite,
            format!("It keeps {keep} because of moved data."),
        ),
        (
            !is_idle && arguments.overwrite,
            "Writes to these keys after the period are discarded.".to_owned(),
        ),
        (
            !is_idle && arguments.patterns.is_empty(),
            "Without --match, the period's good writes are undone too.".to_owned(),
        ),
        (
            repaired > 0,
            format!("An earlier undo has already repaired {repaired}."),
        ),
        (
            keyless > 0,
            format!("{keyless} commands without keys, such as FUNCTION LOAD, are not undone."),
        ),
    ];
    let lines = lines.into_iter().filter(|(applies, _)| *applies);
    lines.fold(key_table(keys), |text, (_, line)| text + &line + "\n")
}

#[cfg(test)]
mod tests {
    use jiff::tz::TimeZone;

    use super::*;

    #[test]
    fn a_period_lies_in_the_past_and_can_be_repeated_exactly() {
        let now: Timestamp = "2027-01-01T12:00:00.123456Z".parse().unwrap();
        let now = now.to_zoned(TimeZone::UTC);
        let (from, to) = period("5m", "now", &now).unwrap();
        assert_eq!(
            period("2027-01-01T11:55:00.123Z", &show(to), &now).unwrap(),
            (from, to)
        );
        let position = format!("{}:7", "a".repeat(40));
        assert!(matches!(
            period(&position, "now", &now),
            Ok((Start::Position(_), _))
        ));
        for (from, to, expected) in [
            ("1m", "5m", "after --to"),
            ("5m", "2027-01-01 13:00", "future"),
            ("x", "now", "--from"),
        ] {
            let error = period(from, to, &now).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
