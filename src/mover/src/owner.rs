//! Keeps two Pipelines from writing to, and pruning, the same prefix.

use pipeline_mover_api::{Cause, Failure, Owner};

use crate::store::{Store, damaged};

const KEY: &str = "owner.json";

pub(crate) async fn read(store: &Store) -> Result<Option<Owner>, Failure> {
    store.read_json(KEY).await
}

/// Succeeds if the prefix belongs to `owner`, or had no owner.
pub(crate) async fn claim(store: &Store, owner: &Owner) -> Result<(), Failure> {
    let recorded = match read(store).await? {
        Some(recorded) => recorded,
        None if store.create_json(KEY, owner).await? => return Ok(()),
        None => read(store)
            .await?
            .ok_or_else(|| damaged(KEY, "it was deleted"))?,
    };
    let Owner {
        namespace,
        name,
        uid,
    } = recorded;
    if uid == owner.uid {
        return Ok(());
    }
    let message = format!("The store belongs to Pipeline {namespace}/{name} with UID {uid}");
    Err(Failure::new(Cause::StoreOwnedByOther, message))
}
