//! The command `backups`: prints the backups, the periods that can be restored, and the archived flushes.
//!
//! They come from the Pipeline's status, or with `--all` or `--file` from the backup store itself.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use pipeline_mover_api::catalogue::Catalogue;
use serde::Serialize;

use super::{catalogue, held, require_backups};
use crate::{
    api::{BackupStatus, ConditionType, Pipeline, StoredBackup, condition},
    plugin::{
        cluster::Cluster,
        output::{
            Format,
            progress::START_MAX,
            say,
            table::{age, size, table},
            written,
        },
    },
};

#[derive(Serialize)]
struct Listing {
    #[serde(flatten)]
    stored: BackupStatus,
    /// `BackedUp` and `Archiving`.
    conditions: Vec<Condition>,
}

pub(super) async fn run(
    cluster: &Cluster,
    pipeline: &Pipeline,
    is_from_file: bool,
    all: bool,
    image: Option<&str>,
    output: Option<Format>,
) -> anyhow::Result<()> {
    require_backups(pipeline)?;
    let found = if all || is_from_file {
        Some(
            Box::pin(catalogue::read(
                cluster,
                pipeline,
                is_from_file,
                image,
                START_MAX,
            ))
            .await?,
        )
    } else {
        None
    };
    show(pipeline, found, output)
}

/// Prints what was `found` in the store, or else what the status has.
pub(super) fn show(
    pipeline: &Pipeline,
    found: Option<Catalogue>,
    output: Option<Format>,
) -> anyhow::Result<()> {
    let mut listing = Listing::of(pipeline)?;
    if let Some(found) = found {
        let stored = &mut listing.stored;
        let backups = found.backups.iter().rev();
        stored.backups = backups
            .map(|it| StoredBackup::new(&it.id, it.time, it.bytes))
            .collect();
        stored.set_held(&found.held);
        stored.set_archive(&found.ranges, &found.flushes, false);
    }
    match output {
        Some(format) => say(&written(&listing, format)?),
        None => say(&listing.text(Timestamp::now())),
    }
}

impl Listing {
    fn of(pipeline: &Pipeline) -> anyhow::Result<Self> {
        let store = require_backups(pipeline)?.store.location();
        let mut status = pipeline.status.clone().unwrap_or_default();
        let kinds = [ConditionType::BackedUp, ConditionType::Archiving].map(ConditionType::as_str);
        status
            .conditions
            .retain(|it| kinds.contains(&it.type_.as_str()));
        Ok(Self {
            stored: status.backup.unwrap_or_else(|| BackupStatus {
                store,
                ..BackupStatus::default()
            }),
            conditions: status.conditions,
        })
    }

    fn text(&self, now: Timestamp) -> String {
        let stored = &self.stored;
        let mut head = vec![format!("Store: {}\n", stored.store)];
        let problems = self.conditions.iter().filter(|it| it.status != "True");
        head.extend(problems.map(|it| format!("{} ({}): {}\n", it.type_, it.reason, it.message)));
        let backups = stored.backups.iter().map(|it| {
            let size = size(it.size_bytes.unsigned_abs());
            [
                it.id.clone(),
                it.time.0.to_string(),
                age(it.time.0, now),
                size,
            ]
        });
        let open_end = match condition::holds(&self.conditions, ConditionType::Archiving) {
            Some(true) => "now",
            Some(false) | None => "unknown (use --all)",
        };
        let ranges = stored.recoverable.iter().map(|it| {
            let to = it.to.as_ref().map(|to| to.0.to_string());
            [it.from.0.to_string(), to.unwrap_or_else(|| open_end.into())]
        });
        let flushes = stored.flushes.iter();
        let flushes = flushes.map(|it| {
            [
                it.command.clone(),
                it.time.0.to_string(),
                it.position.clone(),
            ]
        });
        let parts = [
            Some(head.concat()),
            table(["BACKUP", "TIME", "AGE", "SIZE"], backups)
                .or_else(|| Some("No backups.\n".into())),
            held::table(&stored.held).map(|it| it + held::EXPLANATION),
            table(["RECOVERABLE FROM", "TO"], ranges),
            table(["FLUSH", "TIME", "POSITION"], flushes),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_reaches_the_present_only_while_the_archive_works() {
        let text = "
metadata: { name: shop }
spec: { backup: { store: { claimName: c } } }
status:
  conditions:
  - { type: Archiving, status: 'True', reason: R, message: m, lastTransitionTime: '2027-01-01T03:00:00Z' }
  backup:
    store: pvc/c/
    backups: [{ id: one, time: '2027-01-01T03:00:00Z', sizeBytes: 50000000 }]
    recoverable: [{ from: '2027-01-01T03:00:01Z' }]
";
        let mut listing = Listing::of(&serde_saphyr::from_str(text).unwrap()).unwrap();
        let now = "2027-01-01T12:00:00Z".parse().unwrap();
        let expected = "Store: pvc/c/

BACKUP   TIME                   AGE   SIZE
one      2027-01-01T03:00:00Z   9h    47 MiB

RECOVERABLE FROM       TO
2027-01-01T03:00:01Z   now
";
        assert_eq!(listing.text(now), expected);
        let hold = "{ id: good, time: '2026-12-01T03:00:00Z', until: '2026-12-02T03:00:00Z', lostKeys: 1000 }";
        listing.stored.held = vec![serde_saphyr::from_str(hold).unwrap()];
        let rows = "
HELD BACKUP   TIME                   LOSS BEFORE            LOST KEYS
good          2026-12-01T03:00:00Z   2026-12-02T03:00:00Z   ~1000
Data was lost";
        assert!(listing.text(now).contains(rows), "{}", listing.text(now));
        listing.conditions[0].status = "False".into();
        let text = listing.text(now);
        assert!(
            text.contains("Archiving (R): m") && text.contains("unknown"),
            "{text}"
        );
    }
}
