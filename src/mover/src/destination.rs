//! Decides where a Pipeline writes its backups: in its store's prefix, or in a fork below it if the prefix holds another
//! group's data.

use std::time::Duration;

use pipeline_mover_api::{self as api, Failure, Owner, fork, shard};
use tokio::time::{Instant, sleep};
use tracing::warn;

use crate::manifest::Manifests;
use crate::owner::{self, ClaimError};
use crate::shards;
use crate::store::Store;

const TAKEOVER_POLL: Duration = Duration::from_secs(5);

/// A Pipeline that is about to write to its store.
#[derive(Clone, Copy)]
pub(crate) struct Claimant<'a> {
    pub(crate) store: &'a api::Store,
    pub(crate) owner: &'a Owner,
    /// Whether it may take the prefix over from a Pipeline of the same name.
    pub(crate) inherits: bool,
    /// The replication IDs of the data that it found on its volumes, if it restored nothing.
    pub(crate) kept_data: Option<&'a str>,
    pub(crate) shard: Option<u16>,
}

#[derive(Clone)]
pub(crate) struct Destination<'a> {
    claimant: Claimant<'a>,
    prefix: Store,
    pub(crate) store: Store,
    /// The settings that open [`Self::store`].
    pub(crate) config: api::Store,
    /// Why this is a fork, if it is one.
    pub(crate) fork: Option<Failure>,
}

impl<'a> Claimant<'a> {
    pub(crate) async fn open(self) -> Result<Destination<'a>, ClaimError> {
        let prefix = Store::open(self.store)?;
        if let Some(kept_data) = self.kept_data.filter(|_| self.inherits) {
            Box::pin(owner::check_kept_data(&prefix, self.owner, kept_data)).await?;
        }
        let fork = owner::exclusion(&prefix, self.owner).await?;
        let (config, store) = if fork.is_some() {
            let config = self.fork_of(&self.owner.uid);
            let store = Store::open(&config)?;
            (config, store)
        } else {
            (self.store.clone(), prefix.clone())
        };
        if self.inherits {
            Box::pin(owner::inherit(&store, self.owner)).await?;
        } else {
            Box::pin(owner::claim(&store, self.owner)).await?;
        }
        Ok(Destination {
            claimant: self,
            prefix,
            store,
            config,
            fork,
        })
    }

    /// Like [`Self::open`], but a group that was recreated right after a backup waits until it may take the store over. A
    /// failed Job would be retried only minutes later.
    pub(crate) async fn open_when_abandoned(self) -> Result<Destination<'a>, Failure> {
        let deadline = Instant::now() + owner::ABANDONED_AFTER.unsigned_abs() + TAKEOVER_POLL;
        loop {
            let may_wait = self.kept_data.is_some() && Instant::now() < deadline;
            match Box::pin(self.open()).await {
                Err(ClaimError::Deferred(failure)) if may_wait => {
                    warn!("{}", failure.message);
                }
                result => return Ok(result?),
            }
            sleep(TAKEOVER_POLL).await;
        }
    }

    /// The store of the fork for `uid`. The forks of all shards share a parent folder, so that together they form the store
    /// of a sharded Pipeline.
    fn fork_of(&self, uid: &str) -> api::Store {
        let url = self.store.url.trim_end_matches('/');
        let root = self.shard.map_or(url, |index| shard::root(url, index));
        let fork = api::Store {
            url: format!("{root}/{}", fork::folder(uid)),
            ..self.store.clone()
        };
        match self.shard {
            Some(index) => shards::folder(&fork, index),
            None => fork,
        }
    }
}

impl Destination<'_> {
    /// Whether the Pipeline still writes here.
    pub(crate) async fn is_current(&self) -> Result<bool, Failure> {
        let own = self.claimant.owner;
        if self.fork.is_some() && owner::exclusion(&self.prefix, own).await?.is_none() {
            return Ok(false);
        }
        Ok(owner::read(&self.store).await?.as_ref() == Some(own))
    }

    /// Picks up rotated credentials.
    pub(crate) fn reopen(&mut self) {
        match (Store::open(self.claimant.store), Store::open(&self.config)) {
            (Ok(prefix), Ok(store)) => (self.prefix, self.store) = (prefix, store),
            (Err(failure), _) | (_, Err(failure)) => warn!("{failure}"),
        }
    }

    /// A clause for messages about the newest backup in the forks of former owners, which a restore from here omits.
    pub(crate) async fn omitted_fork(&self) -> Result<Option<String>, Failure> {
        let mut newest = None;
        for uid in owner::predecessors(&self.store).await?.uids {
            let fork = Store::open(&self.claimant.fork_of(&uid))?;
            let backup = Manifests::read(&fork).await?.backups().pop();
            newest = newest.max(backup.map(|backup| (backup.time, uid)));
        }
        Ok(newest.map(|(time, uid)| {
            let folder = fork::folder(&uid);
            format!("another Pipeline of this name has different data as of {time:.0} in the folder {folder}")
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fork_has_the_layout_of_its_prefix() {
        let owner = Owner {
            namespace: "default".to_owned(),
            name: "shop".to_owned(),
            uid: "7".to_owned(),
        };
        for (url, shard, expected) in [
            ("s3://b/shop", None, "s3://b/shop/forks/7"),
            ("file:///store/", None, "file:///store/forks/7"),
            ("s3://b/s1", None, "s3://b/s1/forks/7"),
            ("s3://b/shop/s1", Some(1), "s3://b/shop/forks/7/s1"),
        ] {
            let store = api::Store {
                url: url.to_owned(),
                ..api::Store::default()
            };
            let claimant = Claimant {
                store: &store,
                owner: &owner,
                inherits: true,
                kept_data: None,
                shard,
            };
            assert_eq!(claimant.fork_of("7").url, expected);
        }
    }
}
