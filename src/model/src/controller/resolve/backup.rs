//! Validates `spec.backup` and applies its defaults.

use jiff::SignedDuration;

use super::{Problems, mover};
use crate::api::{
    BackupSpec,
    resolved::{Backup, Resolved},
    spec::backup::KEEP_DAYS,
};

mod schedule;

/// How long after its scheduled time a backup must have completed.
const TIME_TO_COMPLETE: SignedDuration = SignedDuration::from_hours(1);

pub(super) fn resolve(
    spec: Option<&BackupSpec>,
    group: &Resolved,
    problems: &mut Problems,
) -> Option<Box<Backup>> {
    let BackupSpec {
        store,
        schedule,
        time_zone,
        suspend,
        keep_days,
        continuous,
        restore_when_empty: _,
        resources,
        pod_template,
    } = spec?;
    let or = |text: &Option<String>, default: &str| {
        let text = text.as_deref().map(str::trim).filter(|it| !it.is_empty());
        text.unwrap_or(default).to_owned()
    };
    let schedule = or(schedule, "0 3 * * *");
    // The API server checks the values when it admits the CronJob.
    if !schedule.starts_with('@') && schedule.split_whitespace().count() != 5 {
        let why = "must have five fields (minute, hour, day, month, weekday), such as '0 3 * * *'";
        problems.add("spec.backup.schedule", why);
    }
    if continuous.is_some() && group.data.replicas < 2 {
        let why = "the archiver follows a replica; set spec.pipeline.replicas to 2 or more";
        problems.add("spec.backup.continuous", why);
    }
    let time_zone = or(time_zone, "Etc/UTC");
    let daylight_saving = SignedDuration::from_hours((!time_zone.ends_with("UTC")).into());
    let interval = schedule::longest_interval(&schedule);
    Some(Box::new(Backup {
        store: mover::store("spec.backup.store", store, problems),
        schedule,
        time_zone,
        age_max: interval.and_then(|it| it.checked_add(daylight_saving + TIME_TO_COMPLETE)),
        suspend: *suspend,
        keep_days: problems.count(
            "spec.backup.keepDays",
            keep_days.unwrap_or(KEEP_DAYS),
            1,
            36_500,
        ),
        interval_seconds: continuous.map(|it| {
            let field = "spec.backup.continuous.intervalSeconds";
            problems.count(field, it.interval_seconds.unwrap_or(1), 1, 60)
        }),
        pods: mover::pods(
            "spec.backup",
            resources.as_ref(),
            pod_template,
            group,
            problems,
        ),
    }))
}
