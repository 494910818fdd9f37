//! The `backup` subcommand: uploads a snapshot, reads it back to verify it, writes its manifest, and only then prunes.
//!
//! A backup is listed only once it has a manifest, so a failed run neither adds a backup nor removes one.

mod loss;
mod prune;
mod sample;
mod shard;
pub(crate) mod snapshot;
mod verify;

use jiff::Timestamp;
use object_store::WriteMultipart;
use pipeline_mover_api::backup::{Completed, Config, Summary};
use pipeline_mover_api::{self as api, Cause, Failure, catalogue::Backup};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use self::prune::Retained;
use self::sample::{Sample, Sampler};
use self::snapshot::Snapshot;
use crate::destination::{Claimant, Destination};
use crate::holds::{self, Requests};
use crate::key_slot::SlotSet;
use crate::manifest::{self, Comparison, Manifest, Manifests, Writer};
use crate::store::{Store, failure};
use crate::{rdb, walker};

const PART_BYTES_MIN: usize = 8 << 20;
/// S3 allows 10,000 parts. The margin covers a file that is larger than the server's memory use.
const PARTS_PLANNED: u64 = 5000;
const UPLOADING_BYTES_MAX: usize = 32 << 20;
const RECENT_MAX: usize = 10;
/// How many times a broken transfer is retried at once. An agent that aborts a fork delays writes briefly, so that the next
/// fork can finish.
const TRANSFER_RETRIES: u32 = 6;

pub(crate) async fn run(config: &Config, stop: &CancellationToken) -> Result<Completed, Failure> {
    let claimant = Claimant {
        store: &config.store,
        owner: &config.owner,
        inherits: config.inherits,
        kept_data: config.kept_data.as_deref(),
        shard: config.shard_index,
    };
    let destination = unless_stopped(stop, claimant.open_when_abandoned()).await?;
    let store = &destination.store;
    // Ignore a failure here: pruning reads the manifests again, and reports it.
    let known = unless_stopped(stop, Manifests::read(store)).await;
    let known = known.unwrap_or_default();
    let earlier = unless_stopped(stop, last_sample(store, &known)).await?;
    let mut retries = 0..TRANSFER_RETRIES;
    let backup = loop {
        let (snapshot, slots) = unless_stopped(stop, shard::snapshot(config)).await?;
        let (id, earlier) = (manifest::new_id(snapshot.time), earlier.as_ref());
        info!(id, position = %snapshot.position, "uploading the snapshot");
        let failure = match take(config, &destination, &id, snapshot, slots, earlier, stop).await {
            Ok(backup) => break backup,
            Err(failure) => failure,
        };
        if let Err(failure) = manifest::delete(store, &id).await {
            warn!(
                id,
                "a later backup will remove this incomplete one: {}", failure.message
            );
        }
        if failure.cause != Cause::ServerUnavailable || retries.next().is_none() {
            return Err(failure);
        }
        warn!("requesting another snapshot: {}", failure.message);
    };
    info!(id = backup.id, "the backup is complete");
    let prune = async {
        let requests = requests(&destination.config, config).await?;
        prune::run(store, &known, &backup, config.keep_days, &requests).await
    };
    let pruned = unless_stopped(stop, prune).await;
    let mut report = report(backup, pruned.inspect_err(|failure| warn!("{failure}")));
    report.prune_failure = destination.fork.or(report.prune_failure);
    Ok(report)
}

/// The digest and the sample of the newest backup, if it has a sample.
async fn last_sample(
    store: &Store,
    manifests: &Manifests,
) -> Result<Option<(String, Sample)>, Failure> {
    let Some(Backup { id, sha256, .. }) = manifests.backups().pop() else {
        return Ok(None);
    };
    match store.read_json(&manifest::sample_key(&id)).await {
        Ok(sample) => Ok(sample.map(|it| (sha256, it))),
        // Fail, because the Job is retried, whereas a skipped comparison cannot be repeated later.
        Err(failure) if failure.cause == Cause::StoreUnavailable => Err(failure),
        Err(failure) => {
            warn!("{}", failure.message);
            Ok(None)
        }
    }
}

async fn requests<'a>(own: &api::Store, config: &'a Config) -> Result<Requests<'a>, Failure> {
    let mut requests = Requests {
        release: &config.release,
        ..Requests::default()
    };
    if let Some(index) = config.shard_index {
        let root = api::Store {
            url: api::shard::root(&own.url, index).to_owned(),
            ..own.clone()
        };
        requests.of_others = holds::of_shards(&root, Some(index)).await?;
    }
    Ok(requests)
}

fn report(backup: Backup, pruned: Result<Retained, Failure>) -> Completed {
    let kept = pruned.as_ref().map_or(&[][..], |it| &it.backups);
    let recent = kept.iter().skip(kept.len().saturating_sub(RECENT_MAX));
    Completed {
        backup,
        recent: recent
            .map(|backup| Summary {
                id: backup.id.clone(),
                time: backup.time,
                bytes: backup.bytes,
            })
            .collect(),
        oldest_kept: kept.first().map(|backup| backup.time),
        held: pruned.as_ref().ok().map(|it| it.held.clone()),
        prune_failure: pruned.err(),
    }
}

async fn unless_stopped<T>(
    stop: &CancellationToken,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let result = stop.run_until_cancelled(Box::pin(work)).await;
    result.unwrap_or_else(|| {
        Err(Failure::new(
            Cause::Interrupted,
            "The backup pod was stopped",
        ))
    })
}

async fn take(
    config: &Config,
    destination: &Destination<'_>,
    id: &str,
    mut snapshot: Snapshot,
    slots: Option<String>,
    earlier: Option<&(String, Sample)>,
    stop: &CancellationToken,
) -> Result<Backup, Failure> {
    let (store, key) = (&destination.store, manifest::dump_key(id));
    let (bytes, crc64) = upload(store, &key, &mut snapshot, stop).await?;
    let Snapshot {
        body,
        info,
        position,
        time,
    } = snapshot;
    drop(body);
    info!(id, bytes, "verifying the snapshot");
    let (family, version) = match info.get("valkey_version") {
        Some(version) => ("valkey", version),
        None => ("redis", info.get("redis_version").unwrap_or_default()),
    };
    let (chunks, walker) = walker::spawn(Sampler::after(earlier.map(|(_, it)| it)));
    let verify = verify::run(store, &key, bytes, &crc64, family, chunks);
    let verified = unless_stopped(stop, verify).await?;
    let mut comparison = None;
    if let Ok(Ok(sampler)) = walker.await {
        let slots = slots.as_deref().and_then(|it| SlotSet::parse(it).ok());
        comparison = earlier.map(|(sha256, sample)| Comparison {
            sha256: sha256.clone(),
            lost_keys: sampler.lost_keys(sample, time, slots.as_ref()),
        });
        let key = manifest::sample_key(id);
        store.create_json(&key, &sampler.finish()).await?;
    } else {
        // The reason may name a key, so it is not logged.
        warn!(
            "the snapshot has a value of an unknown type, so only its number of keys can show a loss"
        );
    }
    let backup = Backup {
        id: id.to_owned(),
        time,
        completed: Timestamp::now(),
        position,
        bytes,
        sha256: verified.sha256,
        rdb_format: verified.format,
        server: format!("{family} {version:.32}"),
        keys: info.keys(),
        used_memory: info.number("used_memory").unwrap_or_default(),
        from_master: info.is_master(),
        checker: verified.checker,
    };
    let manifest = Manifest {
        backup,
        crc64,
        slots,
        writer: Some(Writer {
            uid: config.owner.uid.clone(),
            keep_days: config.keep_days,
        }),
        comparison,
    };
    if !destination.is_current().await? {
        let message = "The store's owner changed during the backup";
        return Err(Failure::new(Cause::StoreOwnedByOther, message));
    }
    manifest::create(store, &manifest).await?;
    Ok(manifest.backup)
}

/// Returns the file's size and checksum.
async fn upload(
    store: &Store,
    key: &str,
    snapshot: &mut Snapshot,
    stop: &CancellationToken,
) -> Result<(u64, String), Failure> {
    let planned = snapshot.info.number("used_memory").unwrap_or_default() / PARTS_PLANNED;
    let part_bytes = usize::try_from(planned)
        .unwrap_or_default()
        .max(PART_BYTES_MIN);
    let mut writer = WriteMultipart::new_with_chunk_size(store.upload(key).await?, part_bytes);
    let failed = |error: object_store::Error| failure("write", key, &error);
    let copy = async {
        let (mut bytes, mut checksum) = (0, rdb::Checksum::new());
        while let Some(chunk) = snapshot.body.next().await? {
            bytes += chunk.len() as u64;
            checksum.update(&chunk);
            writer.put(chunk);
            writer
                .wait_for_capacity(UPLOADING_BYTES_MAX / part_bytes)
                .await
                .map_err(failed)?;
        }
        Ok((bytes, checksum.finish().map_err(verify::rejected)?))
    };
    let copied = unless_stopped(stop, copy).await;
    if copied.is_ok() {
        writer.finish().await.map_err(failed)?;
    } else if let Err(error) = writer.abort().await {
        warn!("{}", failure("abort the upload of", key, &error).message);
    }
    copied
}

#[cfg(test)]
mod tests {
    use pipeline_mover_api::backup::Report;
    use pipeline_mover_api::catalogue::{Hold, Range};

    use super::*;
    use crate::timeline::tests::backup;

    #[test]
    fn the_largest_reports_fit_a_termination_message() {
        let backup = backup(&"a".repeat(40), 1 << 62, 0);
        let failure = Failure::new(Cause::StoreUnavailable, "\"".repeat(9000));
        let (from, to) = (Timestamp::MAX, Timestamp::MAX);
        let hold = Hold {
            id: backup.id.clone(),
            time: from,
            until: to,
            lost_keys: u64::MAX,
            gap: Some(Range { from, to }),
        };
        let retained = Retained {
            backups: vec![backup.clone(); 500],
            held: vec![hold; holds::HELD_MAX],
        };
        for pruned in [Ok(retained), Err(failure)] {
            let report = Report::Completed(Box::new(report(backup.clone(), pruned)));
            let text = serde_json::to_string(&report).unwrap();
            assert!(text.len() < 4096, "{}", text.len());
            assert_eq!(serde_json::from_str::<Report>(&text).unwrap(), report);
        }
    }
}
