//! Keeps two Pipelines from writing to, and pruning, the same prefix, and passes a prefix on to a recreated Pipeline.

use jiff::{SignedDuration, Timestamp};
use pipeline_mover_api::{Cause, Failure, Owner};
use serde::{Deserialize, Serialize};
use tracing::info;

use crate::manifest::Manifests;
use crate::sequence::Sequence;
use crate::store::{Store, damaged};

pub(crate) const KEY: &str = "owner.json";
/// A running archiver stores a segment about once a minute, even for an idle group.
const ABANDONED_AFTER: SignedDuration = SignedDuration::from_secs(90);
const PREDECESSORS_MAX: usize = 100;

#[derive(Deserialize, Serialize)]
struct Record {
    #[serde(flatten)]
    owner: Owner,
    /// The UIDs of former owners, newest first. None of them can inherit the prefix again.
    #[serde(default)]
    predecessors: Vec<String>,
    /// When the owner took the prefix over.
    inherited: Option<Timestamp>,
}

pub(crate) async fn read(store: &Store) -> Result<Option<Owner>, Failure> {
    store.read_json(KEY).await
}

/// Succeeds if the prefix belongs to `owner`, or had no owner.
///
/// A Pipeline that inherited the prefix and gave up `restoreWhenEmpty` before its first backup may have started empty. It is
/// refused, because it would expire its predecessor's backups.
pub(crate) async fn claim(store: &Store, owner: &Owner) -> Result<(), Failure> {
    record_or_check(store, owner).await?;
    let record = store.read_json::<Record>(KEY).await?;
    let Some(inherited) = record.and_then(|record| record.inherited) else {
        return Ok(());
    };
    let backups = Manifests::read(store).await?.backups();
    if backups.last().is_none_or(|newest| newest.time >= inherited) {
        return Ok(());
    }
    Err(Failure::new(
        Cause::StoreOwnedByOther,
        "The store has only the backups of a former Pipeline, and spec.backup.restoreWhenEmpty is no longer set",
    ))
}

async fn record_or_check(store: &Store, owner: &Owner) -> Result<(), Failure> {
    let recorded = match read(store).await? {
        Some(recorded) => recorded,
        None if store.create_json(KEY, owner).await? => return Ok(()),
        None => read(store)
            .await?
            .ok_or_else(|| damaged(KEY, "it was deleted"))?,
    };
    if recorded.uid == owner.uid {
        return Ok(());
    }
    Err(owned_by(&recorded, ""))
}

/// Like [`claim`], but replaces a former Pipeline of the same namespace and name that no longer writes to the prefix.
pub(crate) async fn inherit(store: &Store, heir: &Owner) -> Result<(), Failure> {
    let record = store.read_json::<Record>(KEY).await?.filter(|record| {
        let Owner {
            namespace,
            name,
            uid,
        } = &record.owner;
        (namespace, name) == (&heir.namespace, &heir.name)
            && *uid != heir.uid
            && !record.predecessors.contains(&heir.uid)
    });
    let Some(Record {
        owner,
        mut predecessors,
        ..
    }) = record
    else {
        return record_or_check(store, heir).await;
    };
    let last_write = last_write(store).await?;
    if last_write.is_some_and(|time| Timestamp::now().duration_since(time) < ABANDONED_AFTER) {
        return Err(owned_by(
            &owner,
            ", which still writes there. This Pipeline takes over 90 seconds after those writes end",
        ));
    }
    info!(from = owner.uid, "taking the store over");
    predecessors.insert(0, owner.uid);
    predecessors.truncate(PREDECESSORS_MAX);
    let record = Record {
        owner: heir.clone(),
        predecessors,
        inherited: Some(Timestamp::now()),
    };
    store.replace_json(KEY, &record).await
}

/// When the owner last stored something, unless its archiver has recorded the end of the group.
async fn last_write(store: &Store) -> Result<Option<Timestamp>, Failure> {
    let tail = Sequence::open(store).await?.tail;
    if tail.as_ref().is_some_and(|tail| tail.seal.is_some()) {
        return Ok(None);
    }
    let backup = Manifests::read(store).await?.backups().pop();
    Ok(tail
        .map(|tail| tail.run.to.time)
        .max(backup.map(|backup| backup.completed)))
}

fn owned_by(owner: &Owner, detail: &str) -> Failure {
    let Owner {
        namespace,
        name,
        uid,
    } = owner;
    let message =
        format!("The store belongs to Pipeline {namespace}/{name} with UID {uid}{detail}");
    Failure::new(Cause::StoreOwnedByOther, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::{self, Manifest};
    use crate::segment::{self, Header, Seal, tests::header};
    use crate::sequence;
    use crate::timeline::tests::backup;

    fn owner(name: &str, uid: &str) -> Owner {
        Owner {
            namespace: "default".to_owned(),
            name: name.to_owned(),
            uid: uid.to_owned(),
        }
    }

    async fn append(store: &Store, header: &Header) {
        let (key, object) = (sequence::key(header.number()), segment::encode(header, b""));
        assert_eq!(store.create(&key, object).await, Ok(true));
    }

    #[tokio::test]
    async fn only_a_namesake_inherits_and_a_predecessor_never_returns() {
        let store = Store::in_memory();
        append(&store, &header(0, 0)).await;
        for (name, uid, succeeds) in [
            ("shop", "1", true),
            ("copy", "2", false),
            ("shop", "3", true),
            ("shop", "3", true),
            ("shop", "4", true),
            ("shop", "1", false),
        ] {
            assert_eq!(
                inherit(&store, &owner(name, uid)).await.is_ok(),
                succeeds,
                "{uid}"
            );
        }
        assert_eq!(read(&store).await, Ok(Some(owner("shop", "4"))));
    }

    #[tokio::test]
    async fn an_heir_keeps_the_store_without_the_field_only_once_it_has_a_backup() {
        let (store, heir) = (Store::in_memory(), owner("shop", "2"));
        claim(&store, &owner("shop", "1")).await.unwrap();
        let later = Timestamp::now().as_second().cast_unsigned() + 3600;
        for (second, succeeds) in [(1, false), (later, true)] {
            let manifest = Manifest {
                backup: backup(&"a".repeat(40), 0, second),
                crc64: String::new(),
                slots: None,
            };
            manifest::create(&store, &manifest).await.unwrap();
            assert_eq!(inherit(&store, &heir).await, Ok(()));
            assert_eq!(claim(&store, &heir).await.is_ok(), succeeds);
        }
    }

    #[tokio::test]
    async fn a_recent_segment_defers_the_takeover_until_the_archive_is_sealed() {
        let store = Store::in_memory();
        claim(&store, &owner("shop", "1")).await.unwrap();
        let mut tail = header(0, 0);
        tail.run.to.time = Timestamp::now();
        tail.marks = vec![tail.run.to];
        append(&store, &tail).await;
        let failure = inherit(&store, &owner("shop", "2")).await.unwrap_err();
        assert!(failure.message.contains("still writes"), "{failure}");
        append(&store, &tail.sealed(Seal::Unconfirmed)).await;
        assert_eq!(inherit(&store, &owner("shop", "2")).await, Ok(()));
    }
}
