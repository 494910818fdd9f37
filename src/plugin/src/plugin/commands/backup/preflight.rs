//! Checks a restore's target, format and size against the store's catalogue, before any server starts. Pure.

use anyhow::{Context as _, ensure};
use jiff::{SignedDuration, Timestamp, Zoned};
use pipeline_mover_api::{
    RdbFormat,
    catalogue::{Backup, Catalogue},
    restore::Target,
};

use crate::{
    api::{DataSpec, quantity},
    plugin::{
        commands::arguments::backup::RestoreArguments,
        output::{table::size, time},
    },
};

/// The archive of an idle group advances only once a minute.
pub(super) const ARCHIVE_LAG: SignedDuration = SignedDuration::from_mins(2);

/// The target that the options select, if any.
pub(super) fn target(arguments: &RestoreArguments, now: &Zoned) -> anyhow::Result<Option<Target>> {
    let options = [
        &arguments.backup,
        &arguments.to_time,
        &arguments.before_flush,
    ];
    Ok(Some(match options.map(Option::as_deref) {
        [Some("latest"), ..] => Target::LatestBackup,
        [Some(id), ..] => Target::Backup(id.to_owned()),
        [_, Some("latest"), _] => Target::LatestTime,
        [_, Some(text), _] => {
            let time = time::parse(text, now).context("--to-time")?;
            let is_past = time <= now.timestamp();
            ensure!(
                is_past,
                "--to-time is {time}, which is in the future; a time without a zone is local time"
            );
            Target::Time(time)
        }
        [.., Some("lastFlush")] => Target::BeforeLastFlush,
        [.., Some(position)] => Target::Before(position.parse().context("--before-flush")?),
        [None, None, None] => return Ok(None),
    }))
}

/// Fails if servers with `spec` cannot be restored to `target`.
pub(super) fn check(
    catalogue: &Catalogue,
    target: &Target,
    spec: &DataSpec,
    now: Timestamp,
) -> anyhow::Result<()> {
    let Some(backup) = base(catalogue, target, now)? else {
        return Ok(());
    };
    let (id, server) = (&backup.id, &backup.server);
    // Without an image, the operator's configuration chooses one, so only the restore itself can tell.
    if let Some(image) = &spec.image
        && let Some(ours) = RdbFormat::of_image(image)
        && let Some(written) = RdbFormat::of_header(&backup.rdb_format)
    {
        ensure!(
            ours.reads(written) || ours.reads_translated(written),
            "{image} cannot load backup {id}, which {server} wrote; set spec.pipeline.image to that version or a later one"
        );
    }
    let limit = spec
        .resources
        .as_ref()
        .and_then(|it| quantity::memory(it.limits.as_ref()));
    if let Some(limit) = limit {
        ensure!(
            backup.used_memory <= limit,
            "the server of backup {id} used {}, but the new pods are limited to {}; raise spec.pipeline.resources.limits.memory",
            size(backup.used_memory),
            size(limit)
        );
    }
    Ok(())
}

/// The backup from which the restore would start, where the catalogue shows it.
fn base<'a>(
    catalogue: &'a Catalogue,
    target: &Target,
    now: Timestamp,
) -> anyhow::Result<Option<&'a Backup>> {
    let Catalogue {
        backups,
        ranges,
        flushes,
        ..
    } = catalogue;
    let newest = backups
        .last()
        .context("the store has no backups; check spec.backup.store")?;
    let needs_archive = matches!(
        target,
        Target::Time(_) | Target::Before(_) | Target::BeforeLastFlush
    );
    ensure!(
        !needs_archive || !ranges.is_empty(),
        "the store has no archive, which spec.backup.continuous would record; choose a backup, such as --backup {}",
        newest.id
    );
    let time = match target {
        Target::LatestBackup | Target::LatestTime => return Ok(Some(newest)),
        Target::Rdb(_) => return Ok(None),
        Target::Backup(id) => {
            let found = backups.iter().find(|it| it.id == *id);
            return found.map(Some).with_context(|| {
                format!("the store has no backup {id}; its newest is {}", newest.id)
            });
        }
        Target::Time(time) => *time,
        Target::BeforeLastFlush => {
            flushes
                .last()
                .context("the archive has no FLUSHALL, FLUSHDB or SWAPDB")?
                .time
        }
        Target::Before(position) => match flushes.iter().find(|it| it.position == *position) {
            Some(flush) => flush.time,
            None => return Ok(None),
        },
    };
    let is_imminent = ranges
        .last()
        .is_some_and(|it| it.to < time && now.duration_since(it.to) < ARCHIVE_LAG);
    let listed = ranges
        .iter()
        .rev()
        .take(5)
        .map(|it| format!("{} to {}", it.from, it.to));
    ensure!(
        is_imminent || ranges.iter().any(|it| (it.from..=it.to).contains(&time)),
        "{time} is not recoverable; choose a time from {}",
        listed.collect::<Vec<_>>().join(", or from ")
    );
    Ok(backups.iter().rfind(|it| it.time <= time))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn at(time: &str) -> Timestamp {
        format!("2027-01-01T{time}:00Z").parse().unwrap()
    }

    fn backup(id: &str, time: &str, format: &str, mebibytes: u64) -> Value {
        json!({
            "id": id, "time": at(time), "completed": at(time), "position": format!("{}:1", "a".repeat(40)), "bytes": 1, "sha256": "",
            "rdbFormat": format, "server": "redis 8.2.0", "keys": 1, "usedMemory": mebibytes << 20, "fromMaster": false,
        })
    }

    #[test]
    fn target_format_and_memory_are_checked_against_the_right_backup() {
        let backups = [
            backup("old", "08:00", "REDIS0011", 900),
            backup("small", "09:00", "REDIS0011", 9),
            backup("new", "11:00", "REDIS0012", 9),
        ];
        let ranges = json!([{ "from": at("08:00"), "to": at("10:00") }, { "from": at("11:00"), "to": at("11:59") }]);
        let catalogue: Catalogue =
            serde_json::from_value(json!({ "backups": backups, "ranges": ranges })).unwrap();
        let spec =
            json!({ "image": "redis:7.2", "resources": { "limits": { "memory": "512Mi" } } });
        let spec = serde_json::from_value(spec).unwrap();
        let refusal = |catalogue: &Catalogue, target: &Target| {
            check(catalogue, target, &spec, at("12:00"))
                .err()
                .map(|it| it.to_string())
                .unwrap_or_default()
        };
        assert_eq!(refusal(&catalogue, &Target::Time(at("09:30"))), "");
        for (target, expected) in [
            (Target::Time(at("08:30")), "used 900 MiB"),
            (Target::Time(at("10:30")), "not recoverable"),
            (Target::Time(at("12:00")), "cannot load backup new"),
            (Target::Backup("lost".to_owned()), "no backup lost"),
            (Target::BeforeLastFlush, "no FLUSHALL"),
        ] {
            assert!(
                refusal(&catalogue, &target).contains(expected),
                "{target:?}"
            );
        }
        for spec in [json!({ "image": "valkey/valkey:9.1" }), json!({})] {
            let spec = serde_json::from_value(spec).unwrap();
            check(&catalogue, &Target::LatestBackup, &spec, at("12:00")).unwrap();
        }
        let without_archive = Catalogue {
            ranges: Vec::new(),
            ..catalogue
        };
        assert!(
            refusal(&without_archive, &Target::BeforeLastFlush).contains("spec.backup.continuous")
        );
        assert!(refusal(&Catalogue::default(), &Target::LatestTime).contains("no backups"));
    }
}
