//! Records what was read from a cache, and checks later that the same reads would return the same objects. The check decodes nothing.

use std::{
    any::TypeId,
    sync::{Arc, Mutex, PoisonError},
};

use kube::Resource;

use super::{Cache, NamespacedName, index::ABSENT};

/// Where a recording copy of a cache notes its reads. Other copies note nothing.
#[derive(Clone)]
pub(in crate::kubernetes) struct Log<T>(Option<Arc<Mutex<Vec<T>>>>);

impl<T> Log<T> {
    pub(in crate::kubernetes) fn off() -> Self {
        Self(None)
    }

    pub(in crate::kubernetes) fn on() -> Self {
        Self(Some(Arc::default()))
    }

    /// Changes the entries, if the log is on.
    pub(in crate::kubernetes) fn edit<R>(&self, edit: impl FnOnce(&mut Vec<T>) -> R) -> Option<R> {
        let entries = self.0.as_ref()?.lock();
        Some(edit(&mut entries.unwrap_or_else(PoisonError::into_inner)))
    }
}

/// What a read asked for.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Scope {
    /// The object with a name.
    Object,
    /// The objects of the Pipeline with a name.
    Pipeline,
    /// All objects of the kind.
    Kind,
}

#[derive(Clone, Eq, PartialEq)]
pub(in crate::kubernetes) struct Read {
    kind: TypeId,
    scope: Scope,
    /// Shared between reads, to save memory.
    key: Arc<NamespacedName>,
    /// `None` counts as changed.
    stamp: Option<u64>,
}

impl<K: Resource<DynamicType = ()> + Clone + 'static> Cache<K> {
    /// A copy that notes its reads in `log`.
    pub(in crate::kubernetes) fn recording(&self, log: &Log<Read>) -> Self {
        Self {
            log: log.clone(),
            ..self.clone()
        }
    }

    /// Whether each of the reads that concern this kind would return the same now.
    pub(in crate::kubernetes) fn is_unchanged(&self, reads: &[Read]) -> bool {
        let mut own = reads.iter().filter(|it| it.kind == TypeId::of::<K>());
        own.all(|it| it.stamp.is_some() && it.stamp == self.stamp(it.scope, &it.key))
    }

    /// Runs `read` and notes it. The stamp is taken first, so that a concurrent change outdates it.
    pub(super) fn recorded<T>(
        &self,
        scope: Scope,
        key: &NamespacedName,
        is_empty: fn(&T) -> bool,
        read: impl FnOnce() -> T,
    ) -> T {
        if self.log.0.is_none() {
            return read();
        }
        let stamp = self.stamp(scope, key);
        let found = read();
        // An object that appeared in between could vanish again, which would restore the stamp.
        let stamp = stamp.filter(|it| *it != ABSENT || is_empty(&found));
        self.log.edit(|reads| {
            let known = reads.iter().map(|it| &it.key).find(|it| ***it == *key);
            let read = Read {
                kind: TypeId::of::<K>(),
                scope,
                key: known.map_or_else(|| Arc::new(key.clone()), Arc::clone),
                stamp,
            };
            if !reads.contains(&read) {
                reads.push(read);
            }
        });
        found
    }

    /// Identifies the result of a read. `None` without an index, or while the watch has yet to deliver one of the operator's writes.
    fn stamp(&self, scope: Scope, key: &NamespacedName) -> Option<u64> {
        let (written, index) = (self.written(), self.index()?);
        match scope {
            Scope::Object => (!written.contains_key(key)).then(|| index.stamp(key)),
            Scope::Pipeline => {
                let (stamp, names) = index.members(key);
                let is_pending = written.iter().any(|((namespace, name), ours)| {
                    *namespace == key.0
                        && (names.contains(name) || self.owners(&ours.object).contains(&&*key.1))
                });
                (!is_pending).then_some(stamp)
            }
            Scope::Kind => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::ConfigMap;
    use kube::runtime::watcher::Event::{Apply, Delete, Init, InitDone};

    use super::*;
    use crate::api::label;

    fn object(name: &str, pipeline: &str, version: u8) -> ConfigMap {
        let mut object = ConfigMap::default();
        object.metadata.name = Some(name.to_owned());
        object.metadata.namespace = Some("tea".to_owned());
        object.metadata.resource_version = Some(version.to_string());
        object.metadata.labels = Some([(label::PIPELINE.to_owned(), pipeline.to_owned())].into());
        object
    }

    type Operation = fn(&Cache<ConfigMap>);

    fn reads(cache: &Cache<ConfigMap>, read: Operation) -> Vec<Read> {
        let log = Log::on();
        read(&cache.recording(&log));
        log.edit(std::mem::take).unwrap()
    }

    #[test]
    fn a_read_is_outdated_by_exactly_the_changes_that_affect_its_result() {
        let all: [Operation; 4] = [
            |it| drop(it.get("tea", "a")),
            |it| drop(it.get("tea", "new")),
            |it| drop(it.of_pipeline("tea", "green")),
            |it| drop(it.of_pipeline("tea", "black")),
        ];
        let changes: [(Operation, &str); 11] = [
            (|_| {}, "===="),
            (|it| it.deliver(&Apply(object("a", "green", 2))), "x=x="),
            (|it| it.deliver(&Apply(object("a", "black", 2))), "x=xx"),
            (|it| it.deliver(&Delete(object("b", "green", 2))), "==x="),
            (|it| it.deliver(&Apply(object("new", "green", 2))), "=xx="),
            (|it| it.deliver(&Apply(object("c", "white", 2))), "===="),
            (
                |it| [Init, InitDone].iter().for_each(|event| it.deliver(event)),
                "x=x=",
            ),
            (|it| it.remember_changed(object("a", "green", 2)), "x=x="),
            (|it| it.remember_changed(object("b", "black", 2)), "==xx"),
            (|it| it.remember_created(object("new", "black", 2)), "=x=x"),
            (|it| it.remember_created(object("c", "white", 2)), "===="),
        ];
        for (row, (change, expected)) in changes.into_iter().enumerate() {
            let cache = Cache::indexed(vec![object("a", "green", 1), object("b", "green", 1)]);
            let before = all.map(|read| reads(&cache, read));
            change(&cache);
            let found = before.map(|it| if cache.is_unchanged(&it) { '=' } else { 'x' });
            assert_eq!(String::from_iter(found), expected, "row {row}");
        }
    }

    #[test]
    fn a_read_without_a_stamp_is_never_reused() {
        let get: Operation = |it| drop(it.get("tea", "a"));
        let plain = Cache::of(vec![object("a", "green", 1)]);
        assert!(!plain.is_unchanged(&reads(&plain, get)));
        let cache = Cache::indexed(vec![object("a", "green", 1)]);
        assert!(!cache.is_unchanged(&reads(&cache, |it| drop(it.select(|_| true)))));
        cache.remember_changed(object("a", "green", 2));
        let of_own_write = reads(&cache, get);
        cache.forget("tea", "a");
        assert!(!cache.is_unchanged(&of_own_write));
    }
}
