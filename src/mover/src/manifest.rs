//! Reads, creates and deletes the backups under `base/`.
//!
//! A backup exists only while its manifest does. The manifest is written last and deleted first, so no listed backup lacks
//! its data.

use std::collections::BTreeMap;

use futures::{StreamExt as _, stream};
use jiff::{Timestamp, civil::DateTime, tz::Offset};
use pipeline_mover_api::{Cause, Failure, catalogue::Backup};
use serde::{Deserialize, Serialize};

use crate::store::{Store, damaged};

const FOLDER: &str = "base";
const FILE: &str = "manifest.json";
const ID_TIME: &str = "%Y%m%d-%H%M%S";
const CONCURRENT_READS: usize = 16;

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Manifest {
    #[serde(flatten)]
    pub(crate) backup: Backup,
    /// The result of [`crate::rdb::Checksum`], which a restore can verify far faster than the SHA-256 digest.
    pub(crate) crc64: String,
    /// The hash slots of a shard's backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) slots: Option<String>,
    /// Absent in the backups of earlier versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) writer: Option<Writer>,
    /// Absent if the preceding backup has no sample, or this one has a value of an unknown type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) comparison: Option<Comparison>,
}

/// How many keys of the preceding backup a backup lacks.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Comparison {
    /// Identifies the preceding backup.
    pub(crate) sha256: String,
    pub(crate) lost_keys: u64,
}

/// The Pipeline that took a backup, and its retention.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Writer {
    pub(crate) uid: String,
    pub(crate) keep_days: u32,
}

#[cfg(test)]
impl Manifest {
    pub(crate) fn of(backup: Backup) -> Self {
        Self {
            backup,
            crc64: String::new(),
            slots: None,
            writer: None,
            comparison: None,
        }
    }
}

pub(crate) fn new_id(time: Timestamp) -> String {
    format!("{}-{:04x}", time.strftime(ID_TIME), rand::random::<u16>())
}

/// The start time in a backup's ID, to the second. `None` if the mover did not generate this ID.
pub(crate) fn time_of(id: &str) -> Option<Timestamp> {
    let (time, suffix) = id.rsplit_once('-')?;
    u16::from_str_radix(suffix, 16).ok()?;
    Offset::UTC
        .to_timestamp(DateTime::strptime(ID_TIME, time).ok()?)
        .ok()
}

pub(crate) fn dump_key(id: &str) -> String {
    format!("{FOLDER}/{id}/dump.rdb")
}

pub(crate) fn sample_key(id: &str) -> String {
    format!("{FOLDER}/{id}/sample.json")
}

pub(crate) fn release_key(id: &str) -> String {
    format!("{FOLDER}/{id}/released.json")
}

fn key(id: &str) -> String {
    format!("{FOLDER}/{id}/{FILE}")
}

pub(crate) async fn create(store: &Store, manifest: &Manifest) -> Result<(), Failure> {
    let key = key(&manifest.backup.id);
    let created = store.create_json(&key, manifest).await?;
    created
        .then_some(())
        .ok_or_else(|| damaged(&key, "it already exists"))
}

/// Deletes the manifest first, so that an interruption leaves no listed backup without data.
pub(crate) async fn delete(store: &Store, id: &str) -> Result<(), Failure> {
    let folder = format!("{FOLDER}/{id}");
    store.delete(&folder, vec![FILE.to_owned()]).await?;
    store.delete_folder(&folder).await
}

/// The folders under `base/`, by ID.
#[derive(Debug, Default)]
pub(crate) struct Manifests {
    pub(crate) valid: BTreeMap<String, Manifest>,
    /// Damaged, or written by a later version.
    pub(crate) unreadable: BTreeMap<String, Failure>,
    /// Without a manifest: in progress, or abandoned.
    pub(crate) incomplete: Vec<String>,
}

impl Manifests {
    pub(crate) async fn read(store: &Store) -> Result<Self, Failure> {
        Self::default().refreshed(store).await
    }

    /// Lists the backups again, and reads only the manifests that are new.
    pub(crate) async fn refreshed(&self, store: &Store) -> Result<Self, Failure> {
        let mut ids = store.folders(FOLDER).await?;
        ids.retain(|id| time_of(id).is_some());
        let reads = stream::iter(ids).map(|id| async move {
            let manifest = match self.valid.get(&id) {
                Some(known) => Ok(Some(known.clone())),
                None => store.read_json::<Manifest>(&key(&id)).await,
            };
            (id, manifest)
        });
        let mut reads = reads.buffered(CONCURRENT_READS);
        let mut found = Self::default();
        while let Some((id, manifest)) = reads.next().await {
            match manifest {
                Ok(Some(mut manifest)) => {
                    // Keys are built from the ID, so it must be the folder's name.
                    manifest.backup.id.clone_from(&id);
                    found.valid.insert(id, manifest);
                }
                Ok(None) => found.incomplete.push(id),
                Err(failure)
                    if matches!(
                        failure.cause,
                        Cause::ObjectDamaged | Cause::UnsupportedFormat
                    ) =>
                {
                    found.unreadable.insert(id, failure);
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(found)
    }

    /// The valid manifests, oldest first.
    pub(crate) fn in_order(&self) -> Vec<&Manifest> {
        let mut manifests: Vec<_> = self.valid.values().collect();
        manifests.sort_by_key(|it| it.backup.time);
        manifests
    }

    /// The valid backups, oldest first.
    pub(crate) fn backups(&self) -> Vec<Backup> {
        let manifests = self.in_order().into_iter();
        manifests.map(|it| it.backup.clone()).collect()
    }
}
