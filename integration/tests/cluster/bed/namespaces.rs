//! Keeps two tests that use the same namespace from running in it at once: the second would delete the first one's group.

use std::{collections::BTreeMap, sync::Arc};

use tokio::sync::{Mutex, OwnedMutexGuard};

static LOCKS: Mutex<BTreeMap<String, Arc<Mutex<()>>>> = Mutex::const_new(BTreeMap::new());

/// The namespaces that one test has reserved. Dropping it releases them.
#[derive(Debug, Default)]
pub(super) struct Reservations(Mutex<BTreeMap<String, OwnedMutexGuard<()>>>);

impl Reservations {
    /// Waits until no other test has reserved this namespace.
    pub(super) async fn reserve(&self, name: &str) {
        let mut reserved = self.0.lock().await;
        if !reserved.contains_key(name) {
            let lock = Arc::clone(LOCKS.lock().await.entry(name.to_owned()).or_default());
            reserved.insert(name.to_owned(), lock.lock_owned().await);
        }
    }
}

#[tokio::test]
async fn a_namespace_is_reserved_by_one_test_at_a_time() {
    use futures::FutureExt as _;

    let (first, second) = (Reservations::default(), Reservations::default());
    first.reserve("reserved").await;
    first.reserve("reserved").await;
    second.reserve("reserved-too").await;
    assert!(second.reserve("reserved").now_or_never().is_none());
    drop(first);
    second.reserve("reserved").await;
}
