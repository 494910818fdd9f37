//! Holds: backups that are exempt from retention because data was lost after them, until a user releases them.
//!
//! The number of holds is limited, because some groups lose keys all the time. Beyond `HELD_MAX`, those for the smallest losses
//! are released automatically, but never the oldest or the newest. A shard also holds the backup that matches another shard's
//! hold, because a restore needs a backup of every shard.
//!
//! A hold is recorded under `holds/`, because the later backup that showed the loss expires. A release is recorded in the held
//! backup's folder, so that the same loss is not detected again.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::SignedDuration;
use pipeline_mover_api::catalogue::{Backup, Hold};
use pipeline_mover_api::{self as api, Failure};
use serde_json::json;
use tracing::{info, warn};

use crate::manifest::{self, Manifests};
use crate::{shards, store::Store};

const FOLDER: &str = "holds";
/// The maximum number of holds, for a group that loses keys all the time, such as a queue.
pub(crate) const HELD_MAX: usize = 5;
/// How much later than another shard's backup one from the same schedule may begin.
const SCHEDULE_SPREAD: SignedDuration = SignedDuration::from_mins(5);

fn name(id: &str) -> String {
    format!("{id}.json")
}

/// The recorded holds, oldest first.
pub(crate) async fn read(store: &Store) -> Result<Vec<Hold>, Failure> {
    let mut holds = Vec::new();
    for (file, _) in store.files(FOLDER).await? {
        let id = file.strip_suffix(".json");
        if let Some(id) = id.filter(|it| manifest::time_of(it).is_some())
            && let Some(hold) = store.read_json(&format!("{FOLDER}/{file}")).await?
        {
            // Keys are built from the ID, so it must be the file's name.
            holds.push(Hold {
                id: id.to_owned(),
                ..hold
            });
        }
    }
    holds.sort_by_key(|it| it.time);
    Ok(holds)
}

/// The recorded holds of all shards below `root` except one, oldest first.
pub(crate) async fn of_shards(
    root: &api::Store,
    except: Option<u16>,
) -> Result<Vec<Hold>, Failure> {
    let mut holds = Vec::new();
    for index in shards::indexes(root).await? {
        if Some(index) != except {
            holds.extend(read(&Store::open(&shards::folder(root, index))?).await?);
        }
    }
    holds.sort_by_key(|it| it.time);
    Ok(holds)
}

/// The changes to a store's holds that do not come from its own losses.
#[derive(Default)]
pub(crate) struct Requests<'a> {
    /// The IDs of the backups that a user releases.
    pub(crate) release: &'a [String],
    /// The holds of the other shards, which cannot be restored without a backup of this one.
    pub(crate) of_others: Vec<Hold>,
}

/// Records the `losses` and releases. Returns the backups that are held, oldest first.
pub(crate) async fn settle(
    store: &Store,
    manifests: &Manifests,
    losses: Vec<Hold>,
    requests: &Requests<'_>,
) -> Result<Vec<Hold>, Failure> {
    let recorded = read(store).await?;
    let own = losses.into_iter().chain(recorded.clone());
    let own: BTreeMap<String, Hold> = own.map(|it| (it.id.clone(), it)).collect();
    let mut held = Vec::new();
    for candidate in candidates(&own, &requests.of_others, &manifests.backups()) {
        let id = &candidate.hold.id;
        if !manifests.valid.contains_key(id) && !manifests.unreadable.contains_key(id) {
            continue;
        }
        if requests.release.contains(id) {
            info!(id, "releasing a held backup");
            release(store, id).await?;
        } else if store.size(&manifest::release_key(id)).await?.is_none() {
            held.push(candidate);
        }
    }
    for Candidate { hold, .. } in take_surplus(&mut held) {
        warn!(
            id = hold.id,
            "releasing the backup before the smallest loss, because only {HELD_MAX} are held"
        );
        release(store, &hold.id).await?;
    }
    let held: Vec<Hold> = held.into_iter().map(|it| it.hold).collect();
    let has = |holds: &[Hold], id: &str| holds.iter().any(|it| it.id == id);
    for (id, hold) in &own {
        match (has(&held, id), has(&recorded, id)) {
            (true, false) => {
                warn!(id, "holding a backup, because data was lost after it");
                let key = format!("{FOLDER}/{}", name(id));
                store.create_json(&key, hold).await?;
            }
            (false, true) => store.delete(FOLDER, vec![name(id)]).await?,
            _ => {}
        }
    }
    Ok(held)
}

async fn release(store: &Store, id: &str) -> Result<(), Failure> {
    let key = manifest::release_key(id);
    store.create_json(&key, &json!({})).await.map(drop)
}

struct Candidate {
    hold: Hold,
    /// The keys that all shards lost, so that the shards rank their losses alike.
    lost_keys: u64,
}

/// The store's own holds, and the backup that matches each hold of another shard. Oldest first.
fn candidates(own: &BTreeMap<String, Hold>, others: &[Hold], backups: &[Backup]) -> Vec<Candidate> {
    let candidate = |hold: Hold| Candidate {
        lost_keys: hold.lost_keys,
        hold,
    };
    let mut all: Vec<Candidate> = own.values().cloned().map(candidate).collect();
    for other in others {
        let spread = SCHEDULE_SPREAD.min(other.until.duration_since(other.time) / 2);
        let mut backups = backups.iter();
        let Some(backup) = backups.rfind(|it| it.time.duration_since(other.time) <= spread) else {
            continue;
        };
        if let Some(known) = all.iter_mut().find(|it| it.hold.id == backup.id) {
            known.hold.until = known.hold.until.max(other.until);
            known.lost_keys = known.lost_keys.saturating_add(other.lost_keys);
        } else {
            let hold = Hold {
                id: backup.id.clone(),
                time: backup.time,
                lost_keys: 0,
                ..other.clone()
            };
            let lost_keys = other.lost_keys;
            all.push(Candidate { hold, lost_keys });
        }
    }
    all.sort_by_key(|it| it.hold.time);
    all
}

/// Removes the smallest losses beyond the limit, but never the first or the last.
fn take_surplus(held: &mut Vec<Candidate>) -> Vec<Candidate> {
    let mut surplus = Vec::new();
    while held.len() > HELD_MAX
        && let Some(smallest) =
            (1..held.len() - 1).min_by_key(|index| (held[*index].lost_keys, Reverse(*index)))
    {
        surplus.push(held.remove(smallest));
    }
    surplus
}
