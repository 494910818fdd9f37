//! `status.backup`: the backups and periods that can be restored from a Pipeline's store.

use jiff::{RoundMode, Timestamp, TimestampRound, Unit};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use pipeline_mover_api::catalogue::{Flush, Hold, Range};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The newest entries of the store. Every list is ordered newest first.
#[derive(Clone, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// The store that the lists describe.
    pub store: String,

    /// The last ten verified backups.
    #[serde(default)]
    pub backups: Vec<StoredBackup>,

    /// Periods in which any time can be restored. Between two of them, the archive has a gap.
    #[serde(default)]
    pub recoverable: Vec<RecoverableRange>,

    /// The last ten archived `FLUSHALL`, `FLUSHDB` and `SWAPDB` commands.
    #[serde(default)]
    pub flushes: Vec<ArchivedFlush>,

    /// Backups that do not expire, because data was lost after them. `kubectl pipeline backup --release`
    /// releases them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<HeldBackup>,
}

/// The last backup before a loss of data.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct HeldBackup {
    /// The value for `spec.bootstrap.backup`.
    pub id: String,
    /// When the snapshot began.
    pub time: Time,
    /// When the first backup after the loss began. The archive is held up to this time.
    pub until: Time,
    /// Estimated number of the backup's keys that were lost. 0 if only the archive or another shard
    /// shows the loss.
    pub lost_keys: i64,
    /// The next period that cannot be restored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap: Option<ArchiveGap>,
}

/// A period between two recoverable ones.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct ArchiveGap {
    /// The last recoverable time before it.
    pub from: Time,
    /// The first recoverable time after it.
    pub to: Time,
}

/// A verified backup.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StoredBackup {
    /// The value for `spec.bootstrap.backup`.
    pub id: String,
    /// When the snapshot began.
    pub time: Time,
    /// Size of the RDB file.
    pub size_bytes: i64,
}

/// A period without gaps.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct RecoverableRange {
    /// The first recoverable time.
    pub from: Time,
    /// The last recoverable time. Absent if the range was still growing when last observed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<Time>,
}

/// A command that discarded or swapped a database.
#[derive(Clone, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub struct ArchivedFlush {
    /// Name of the command.
    pub command: String,
    /// When it was archived.
    pub time: Time,
    /// The value for `spec.bootstrap.before`.
    pub position: String,
}

impl StoredBackup {
    /// The entry of one backup.
    #[must_use]
    pub fn new(id: &str, time: Timestamp, bytes: u64) -> Self {
        Self {
            id: id.to_owned(),
            time: whole_second(time, RoundMode::Floor),
            size_bytes: bytes.try_into().unwrap_or(i64::MAX),
        }
    }
}

impl BackupStatus {
    /// Records the held backups. `holds` is ordered oldest first.
    pub fn set_held(&mut self, holds: &[Hold]) {
        let held = |hold: &Hold| HeldBackup {
            id: hold.id.clone(),
            time: whole_second(hold.time, RoundMode::Floor),
            until: whole_second(hold.until, RoundMode::Floor),
            lost_keys: hold.lost_keys.try_into().unwrap_or(i64::MAX),
            gap: hold.gap.map(|gap| ArchiveGap {
                from: whole_second(gap.from, RoundMode::Floor),
                to: whole_second(gap.to, RoundMode::Ceil),
            }),
        };
        self.held = holds.iter().rev().map(held).collect();
    }

    /// Records the archive's lists, which are ordered oldest first. The end of a growing range is
    /// omitted, so that the status does not change every second.
    pub fn set_archive(&mut self, ranges: &[Range], flushes: &[Flush], is_growing: bool) {
        // Rounded inwards: both ends must be valid restore targets.
        let range = |(index, range): (usize, &Range)| RecoverableRange {
            from: whole_second(range.from, RoundMode::Ceil),
            to: (index > 0 || !is_growing).then(|| whole_second(range.to, RoundMode::Floor)),
        };
        let mut ranges: Vec<_> = ranges.iter().rev().enumerate().map(range).collect();
        // A running archiver does not notice that the segments after a held backup have expired.
        let gaps = || self.held.iter().filter_map(|it| it.gap.as_ref());
        for gap in gaps() {
            ranges = ranges.iter().flat_map(|it| it.without(gap)).collect();
        }
        ranges.retain(|it| it.to.as_ref().is_none_or(|to| *to >= it.from));
        let is_gone =
            |flush: &ArchivedFlush| gaps().any(|gap| gap.from < flush.time && flush.time < gap.to);
        let flush = |flush: &Flush| ArchivedFlush {
            command: flush.command.clone(),
            time: whole_second(flush.time, RoundMode::Floor),
            position: flush.position.to_string(),
        };
        let flushes = flushes.iter().rev().map(flush);
        self.flushes = flushes.filter(|it| !is_gone(it)).collect();
        self.recoverable = ranges;
    }
}

impl RecoverableRange {
    /// The parts after and before a gap. A part that does not exist ends before it begins.
    fn without(&self, gap: &ArchiveGap) -> [Self; 2] {
        let after = Self {
            from: self.from.clone().max(gap.to.clone()),
            to: self.to.clone(),
        };
        let before = Self {
            from: self.from.clone(),
            to: self.to.iter().chain([&gap.from]).min().cloned(),
        };
        [after, before]
    }
}

/// Rounds to whole seconds, as the API server stores times. A finer time would differ from the stored status on every reconcile.
fn whole_second(time: Timestamp, mode: RoundMode) -> Time {
    let rounding = TimestampRound::new().smallest(Unit::Second).mode(mode);
    Time(time.round(rounding).unwrap_or(time))
}
