//! Records which Pipeline owns a store's prefix, so that two Pipelines never write to and prune the same one.
//!
//! A recreated Pipeline with the same namespace and name, the heir, may take the prefix over once the former owner has stopped
//! writing. Former owners, and heirs whose volumes had older data than the store, must instead write to a fork: a separate folder
//! below the prefix.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use pipeline_mover_api::{Cause, Failure, Owner, fork};
use serde::{Deserialize, Serialize};
use tracing::{info, warn};

use crate::kept_data;
use crate::manifest::{Manifest, Manifests};
use crate::sequence::Sequence;
use crate::store::{Store, damaged};

pub(crate) const KEY: &str = "owner.json";
/// A prefix without a write for this long counts as abandoned. A running archiver stores a segment about once a minute,
/// even for an idle group.
pub(crate) const ABANDONED_AFTER: SignedDuration = SignedDuration::from_secs(90);
const PREDECESSORS_MAX: usize = 100;

/// Why a Pipeline did not get the prefix.
#[derive(Debug, Eq, PartialEq)]
pub(crate) enum ClaimError {
    /// The former owner has written recently, so a later attempt may succeed.
    Deferred(Failure),
    Failed(Failure),
}

impl From<Failure> for ClaimError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<ClaimError> for Failure {
    fn from(error: ClaimError) -> Self {
        let (ClaimError::Deferred(failure) | ClaimError::Failed(failure)) = error;
        failure
    }
}

#[derive(Deserialize, Serialize)]
struct Record {
    #[serde(flatten)]
    owner: Owner,
    /// The UIDs of former owners, newest first. None of them can inherit the prefix again.
    #[serde(default)]
    predecessors: Vec<String>,
    /// When the owner took the prefix over.
    inherited: Option<Timestamp>,
    /// The predecessors that began with outdated volumes, and so never wrote here.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    outdated: Vec<String>,
    /// The replication IDs of those volumes.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    forked: BTreeSet<String>,
    /// Whether the data on the owner's volumes was found to have every stored write.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    checked: bool,
}

impl Record {
    fn admits(&self, heir: &Owner) -> bool {
        (&self.owner.namespace, &self.owner.name) == (&heir.namespace, &heir.name)
            && !self.predecessors.contains(&heir.uid)
    }

    fn needs_check(&self, heir: &Owner) -> bool {
        let has_just_inherited = self.inherited.is_some() && !self.checked;
        self.admits(heir) && (self.owner.uid != heir.uid || has_just_inherited)
    }

    /// Bars an outdated Pipeline from the prefix, and undoes its takeover.
    fn exclude(&mut self, uid: &str) {
        if self.owner.uid == uid && !self.predecessors.is_empty() {
            (self.owner.uid, self.inherited) = (self.predecessors.remove(0), None);
        }
        self.predecessors.truncate(PREDECESSORS_MAX - 1);
        self.outdated.retain(|it| self.predecessors.contains(it));
        self.predecessors.push(uid.to_owned());
        self.outdated.push(uid.to_owned());
    }
}

/// The former owners of a prefix.
#[derive(Default)]
pub(crate) struct Predecessors {
    pub(crate) uids: Vec<String>,
    /// Those of them that never wrote to it.
    pub(crate) outdated: Vec<String>,
    until: Option<Timestamp>,
}

impl Predecessors {
    pub(crate) fn wrote(&self, manifest: &Manifest) -> bool {
        match &manifest.writer {
            Some(writer) => self.uids.contains(&writer.uid),
            None => Some(manifest.backup.time) < self.until,
        }
    }
}

pub(crate) async fn predecessors(store: &Store) -> Result<Predecessors, Failure> {
    let record = store.read_json::<Record>(KEY).await?;
    let found = record.map(|record| Predecessors {
        uids: record.predecessors,
        outdated: record.outdated,
        until: record.inherited,
    });
    Ok(found.unwrap_or_default())
}

/// Why a Pipeline must write to a fork, or `None` if it need not.
pub(crate) async fn exclusion(store: &Store, own: &Owner) -> Result<Option<Failure>, Failure> {
    let record = store.read_json::<Record>(KEY).await?;
    let record = record.filter(|record| record.predecessors.contains(&own.uid));
    Ok(record.map(|record| {
        if record.outdated.contains(&own.uid) {
            fork::outdated(&own.uid)
        } else {
            fork::displaced(&own.uid, &record.owner)
        }
    }))
}

/// Decides once whether a Pipeline that began with the data on its volumes inherits the prefix, or is excluded from it.
pub(crate) async fn check_kept_data(
    store: &Store,
    heir: &Owner,
    kept: &str,
) -> Result<(), ClaimError> {
    let record = store.read_json::<Record>(KEY).await?;
    let Some(record) = record.filter(|record| record.needs_check(heir)) else {
        return Ok(());
    };
    let proven = kept_data::without_forked(kept, &record.forked);
    let is_outdated = Box::pin(kept_data::is_outdated(store, &proven)).await?;
    if !is_outdated {
        inherit(store, heir).await?;
    }
    // Another pod may have passed the check meanwhile, and stored the writes that this one has found.
    let record = store.read_json::<Record>(KEY).await?;
    let Some(mut record) = record.filter(|record| record.needs_check(heir)) else {
        return Ok(());
    };
    if is_outdated {
        warn!("{}", fork::outdated(&heir.uid).message);
        record.exclude(&heir.uid);
        record.forked.extend(kept_data::ids(kept));
    } else {
        record.checked = true;
    }
    Ok(store.replace_json(KEY, &record).await?)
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
pub(crate) async fn inherit(store: &Store, heir: &Owner) -> Result<(), ClaimError> {
    let record = store.read_json::<Record>(KEY).await?;
    let record = record.filter(|record| record.admits(heir) && record.owner.uid != heir.uid);
    let Some(Record {
        owner,
        mut predecessors,
        outdated,
        forked,
        ..
    }) = record
    else {
        return Ok(record_or_check(store, heir).await?);
    };
    let last_write = last_write(store).await?;
    if last_write.is_some_and(|time| Timestamp::now().duration_since(time) < ABANDONED_AFTER) {
        let detail = ", which still writes there. This Pipeline takes over 90 seconds after those writes end";
        return Err(ClaimError::Deferred(owned_by(&owner, detail)));
    }
    info!(from = owner.uid, "taking the store over");
    predecessors.insert(0, owner.uid);
    predecessors.truncate(PREDECESSORS_MAX);
    let record = Record {
        owner: heir.clone(),
        predecessors,
        inherited: Some(Timestamp::now()),
        outdated,
        forked,
        checked: false,
    };
    Ok(store.replace_json(KEY, &record).await?)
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
    use crate::manifest;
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
            let manifest = Manifest::of(backup(&"a".repeat(40), 0, second));
            manifest::create(&store, &manifest).await.unwrap();
            assert_eq!(inherit(&store, &heir).await, Ok(()));
            assert_eq!(claim(&store, &heir).await.is_ok(), succeeds);
        }
    }

    /// Whether each Pipeline in turn is sent to a fork, by a store whose only backup is at `A:1000`. `cases` gets its time.
    async fn assert_forks(cases: impl FnOnce(i64) -> Vec<(String, bool)>) {
        let (store, id) = (Store::in_memory(), "a".repeat(40));
        claim(&store, &owner("shop", "first")).await.unwrap();
        let manifest = Manifest::of(backup(&id, 1000, 100));
        manifest::create(&store, &manifest).await.unwrap();
        let cases = cases(manifest.backup.time.as_second());
        for (uid, (kept, is_forked)) in cases.into_iter().enumerate() {
            let heir = owner("shop", &uid.to_string());
            let text = kept.replace('A', &id);
            check_kept_data(&store, &heir, &text).await.unwrap();
            let fork = exclusion(&store, &heir).await.unwrap();
            assert_eq!(fork.is_some(), is_forked, "{kept}");
            assert_eq!(read(&store).await.unwrap() != Some(heir), is_forked);
        }
    }

    #[tokio::test]
    async fn data_that_was_sent_to_a_fork_stays_out_of_the_prefix() {
        let cases = [
            ("b:5 A", false),
            ("A:100", true),
            ("b:2000 A", true),
            ("A:1000", false),
            ("c:3000 b A", true),
        ];
        assert_forks(|_| cases.map(|(kept, it)| (kept.to_owned(), it)).into()).await;
    }

    #[tokio::test]
    async fn a_pvc_that_is_newer_than_the_last_backup_leaves_the_prefix_to_its_owner() {
        let kept = |created: i64| format!("A:2000 pvc-created:{created}");
        assert_forks(|time| vec![(kept(time + 1), true), (kept(time - 1), false)]).await;
    }

    #[tokio::test]
    async fn a_recent_segment_defers_the_takeover_until_the_archive_is_sealed() {
        let store = Store::in_memory();
        claim(&store, &owner("shop", "1")).await.unwrap();
        let mut tail = header(0, 0);
        tail.run.to.time = Timestamp::now();
        tail.marks = vec![tail.run.to];
        append(&store, &tail).await;
        let error = inherit(&store, &owner("shop", "2")).await.unwrap_err();
        assert!(matches!(error, ClaimError::Deferred(_)), "{error:?}");
        append(&store, &tail.sealed(Seal::Unconfirmed)).await;
        assert_eq!(inherit(&store, &owner("shop", "2")).await, Ok(()));
    }
}
