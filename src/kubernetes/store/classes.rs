//! The cache of the `PipelineClass`es. It is empty in an operator that watches only some namespaces, or that lacks the CRD or the
//! right to it.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use futures::StreamExt as _;
use kube::{Resource as _, ResourceExt as _, core::DeserializeGuard};

use super::Source;
use crate::{
    api::PipelineClass,
    kubernetes::{cache::Cache, request::Api},
};

/// A class that may not be readable.
pub(crate) type Guarded = DeserializeGuard<PipelineClass>;

/// All classes. A change wakes no group: each finds it at its next poll, which spreads the work.
#[derive(Clone, Debug, Default)]
pub struct Classes {
    cache: Option<Cache<Guarded>>,
    changes: Arc<AtomicU64>,
}

impl Classes {
    pub(super) fn watch(source: &Source<'_>) -> Self {
        if source.namespace.is_some() {
            return Self::default();
        }
        let (cache, stream) = Cache::<Guarded>::watch_all(Api::all(source.client.clone()));
        let classes = Self {
            cache: Some(cache),
            ..Self::default()
        };
        let (watched, mut known) = (classes.clone(), BTreeMap::new());
        source.spawn(stream.for_each(move |_| {
            let all = watched.all();
            let specs = all.iter().map(|it| (it.uid(), it.meta().generation));
            let specs: BTreeMap<_, _> = specs.collect();
            if specs != known {
                known = specs;
                watched.changes.fetch_add(1, Ordering::SeqCst);
            }
            std::future::ready(())
        }));
        classes
    }

    /// A cache without a watch.
    #[cfg(test)]
    pub(crate) fn of(all: Vec<Guarded>) -> Self {
        Self {
            cache: Some(Cache::of(all)),
            ..Self::default()
        }
    }

    /// Waits until the classes are known, so that no new group misses the default class.
    pub(super) async fn ready(&self) {
        if let Some(cache) = &self.cache {
            cache.ready_or_unavailable().await;
        }
    }

    /// Counts the changes of the classes' specs. A new status does not count.
    pub(super) fn changes(&self) -> u64 {
        self.changes.load(Ordering::SeqCst)
    }

    pub(crate) fn get(&self, name: &str) -> Option<Arc<Guarded>> {
        self.all().into_iter().find(|it| it.name_any() == name)
    }

    pub(crate) fn all(&self) -> Vec<Arc<Guarded>> {
        let cache = self.cache.as_ref();
        cache.map(|it| it.store().state()).unwrap_or_default()
    }

    /// The name of the class for a new group that names none.
    pub(crate) fn default_name(&self) -> Option<String> {
        PipelineClass::default_among(self.all().iter().map(|it| it.meta()))
    }
}
