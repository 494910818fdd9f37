//! The command `undo`: returns the keys that were written in a period to their state before it, in the running group.
//!
//! It works on a Pipeline, a sharded Pipeline or one shard, and needs the archive of writes that `spec.backup.continuous` records. It
//! shows its plan first. Keys that were written again after the period are kept, unless the user passes `--overwrite`.

use anyhow::{Context as _, bail, ensure};
use futures::future::try_join_all;
use jiff::{Timestamp, Zoned};
use pipeline_mover_api::session::{Action, Counts, Event, Key, Request, Start, Undo, UndoPlan};

use super::{
    arguments::data::UndoArguments,
    repair::{Repair, listed, total},
};
use crate::plugin::{
    cluster::{
        Cluster,
        group::Group,
        session::{self, Session},
    },
    output::{
        progress::note,
        prompt::require_terminal,
        say,
        table::table,
        time::{self, show},
    },
};

/// The number of keys that a plan lists for each action, unless `--list` is passed.
const LISTED: usize = 20;

pub(super) async fn run(cluster: &Cluster, arguments: &UndoArguments) -> anyhow::Result<()> {
    let (from, to) = period(&arguments.from, &arguments.to, &Zoned::now())?;
    require_terminal(arguments.yes || arguments.dry_run)?;
    let group = Box::pin(Group::resolve(cluster, Some(&arguments.name))).await?;
    let repair = Box::pin(Repair::of(cluster, &group)).await?;
    repair.require_archive(&arguments.databases)?;
    let requests = repair.requests(cluster, &arguments.repair, |worker, shard| {
        let undo = Undo {
            live: worker.live.clone(),
            store: worker.store.clone(),
            server: worker.server.clone(),
            from: from.clone(),
            to,
            patterns: arguments.patterns.clone(),
            overwrite: arguments.overwrite,
            listed: (!arguments.list).then_some(LISTED),
        };
        match shard {
            Some(shard) => Request::UndoShard { undo, shard },
            None => Request::undo(undo, &arguments.databases),
        }
    });
    let requests = Box::pin(requests).await?;
    let start = match &from {
        Start::Time(time) => show(*time),
        Start::Position(position) => position.to_string(),
    };
    let absolute = format!("--from {start} --to {}", show(to));
    note(&format!(
        "Planning the undo of the writes from {start} to {}.",
        show(to)
    ));
    let mut has_begun = false;
    let result = session::run_all(cluster, &requests, async |sessions| {
        let plans = try_join_all(sessions.iter_mut().map(read_plan)).await;
        let (keys, plans): (Vec<_>, Vec<_>) = repair.unchanged(plans)?.into_iter().unzip();
        let (text, listed) = key_table(&repair, &keys, arguments.list);
        say(&(text + &describe(listed, &plans, &group, arguments)))?;
        sessions.iter_mut().for_each(Session::show_warnings);
        let has_work = |index: usize| plans[index].counts.restore + plans[index].counts.delete > 0;
        if arguments.dry_run || !(0..plans.len()).any(has_work) {
            return Ok(());
        }
        let authorised = repair.authorise(cluster, sessions, arguments.yes, &arguments.repair);
        Box::pin(authorised).await?;
        has_begun = true;
        let (keys, counts) = repair.apply(sessions, has_work).await?;
        say(&(key_table(&repair, &keys, arguments.list).0 + &outcome(counts)))
    })
    .await;
    if has_begun && result.is_err() {
        note(&format!(
            "To finish an incomplete undo, repeat the command with {absolute}"
        ));
    }
    result
}

async fn read_plan(session: &mut Session<'_>) -> anyhow::Result<(Vec<Key>, UndoPlan)> {
    let (keys, Event::UndoPlanned(plan)) = listed(session).await? else {
        bail!("the pod sent no plan");
    };
    Ok((keys, plan))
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

/// The table of each group's keys, and the number of keys in it.
fn key_table(repair: &Repair<'_>, keys: &[Vec<Key>], lists_all: bool) -> (String, usize) {
    let actions = [
        (Action::Restore, "restore"),
        (Action::Delete, "delete"),
        (Action::Keep, "keep"),
    ];
    let mut rows = Vec::new();
    for (action, word) in actions {
        let all = repair.shards().zip(keys).flat_map(|(shard, keys)| {
            let keys = keys.iter().filter(move |it| it.action == action);
            keys.map(move |it| {
                let place = shard.clone().unwrap_or_else(|| it.database.to_string());
                [word.to_owned(), place, it.key.clone()]
            })
        });
        rows.extend(all.take(if lists_all { usize::MAX } else { LISTED }));
    }
    let place = if repair.is_sharded() { "SHARD" } else { "DB" };
    let listed = rows.len();
    let text = table(["ACTION", place, "KEY"], rows.into_iter());
    (text.unwrap_or_default(), listed)
}

fn outcome(counts: Counts) -> String {
    let Counts {
        restore,
        delete,
        keep,
    } = counts;
    let kept =
        (keep > 0).then(|| format!(" Left {keep} more alone, because of writes since the plan."));
    format!(
        "Restored {restore} keys and deleted {delete}.{}\n",
        kept.unwrap_or_default()
    )
}

fn describe(
    listed: usize,
    plans: &[UndoPlan],
    subject: &Group,
    arguments: &UndoArguments,
) -> String {
    let Counts {
        restore,
        delete,
        keep,
    } = total(plans.iter().map(|it| it.counts));
    let repaired: u64 = plans.iter().map(|it| it.repaired).sum();
    let keyless: u64 = plans.iter().map(|it| it.keyless).sum();
    let unlisted = (restore + delete + keep).saturating_sub(listed as u64);
    let is_idle = restore + delete == 0;
    let lines = [
        (
            unlisted > 0,
            format!("... and {unlisted} more; --list shows all."),
        ),
        (is_idle, "There is nothing to undo.".to_owned()),
        (
            !is_idle,
            format!("This restores {restore} keys and deletes {delete} in {subject}."),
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
    lines.fold(String::new(), |text, (_, line)| text + &line + "\n")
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
