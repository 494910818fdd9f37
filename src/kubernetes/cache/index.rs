//! Watched objects, stored as JSON and indexed by the Pipeline that they belong to.
//!
//! A typed pod takes several times the memory of its JSON, because every unset field occupies its
//! full size. Only the objects that were read last are kept decoded: a small installation decodes
//! each version once, and a large one decodes a Pipeline's objects whenever one of them changes.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use kube::{Resource, api::ObjectMeta, runtime::watcher::Event};
use serde::Serialize;

use super::{
    NamespacedName, key,
    packer::{Packed, Packer},
};
use crate::kubernetes::decode::Decode;

/// How many objects of a kind are kept decoded. Further objects are also compressed.
const DECODED_MAX: usize = 128;

/// The stamp of an object that does not exist, and of a Pipeline without objects.
pub(super) const ABSENT: u64 = 0;

/// A number that no earlier change in any cache has had.
fn next_stamp() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(ABSENT + 1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// Names the Pipelines in an object's namespace that the object may belong to.
pub(in crate::kubernetes) type Owners = fn(&ObjectMeta) -> Vec<&str>;

enum Json {
    Plain(Box<[u8]>),
    Compressed(Packed),
}

impl Json {
    fn unpack<K>(&self, decode: fn(&[u8]) -> serde_json::Result<K>) -> io::Result<K> {
        match self {
            Self::Plain(json) => Ok(decode(json)?),
            Self::Compressed(packed) => Ok(decode(&packed.unpack()?)?),
        }
    }
}

struct Entry<K> {
    json: Json,
    owners: Box<[String]>,
    decoded: Option<Arc<K>>,
    stamp: u64,
}

/// The objects of one Pipeline.
#[derive(Default)]
struct Members {
    names: Vec<String>,
    /// Changes whenever one of them is added, changed or removed.
    stamp: u64,
}

/// All watched objects of one kind.
pub(super) struct Index<K> {
    entries: BTreeMap<NamespacedName, Entry<K>>,
    /// Object names by Pipeline.
    names: BTreeMap<NamespacedName, Members>,
    /// The keys of decoded entries, oldest first.
    decoded: VecDeque<NamespacedName>,
    /// During a list: the entries that it has not returned yet.
    unlisted: BTreeSet<NamespacedName>,
    owners: Owners,
    packer: Packer,
    // Function pointers keep the serde bounds out of the signatures of `Cache`.
    encode: fn(&K) -> serde_json::Result<Vec<u8>>,
    decode: fn(&[u8]) -> serde_json::Result<K>,
}

impl<K: Resource> Index<K> {
    pub(super) fn new(owners: Owners) -> Self
    where
        K: Decode + Serialize,
    {
        Self {
            entries: BTreeMap::new(),
            names: BTreeMap::new(),
            decoded: VecDeque::new(),
            unlisted: BTreeSet::new(),
            owners,
            packer: Packer::default(),
            encode: serde_json::to_vec,
            decode: K::decode,
        }
    }

    /// Applies a watch event. A repeated list updates entries in place, so that it needs no second
    /// copy of the cache.
    pub(super) fn apply(&mut self, event: &Event<K>) {
        match event {
            Event::Init => self.unlisted = self.entries.keys().cloned().collect(),
            Event::Apply(object) | Event::InitApply(object) => self.insert(object),
            Event::Delete(object) => self.remove(&key(object)),
            Event::InitDone => {
                for key in std::mem::take(&mut self.unlisted) {
                    self.remove(&key);
                }
            }
        }
    }

    /// Copies the bytes, because shrinking a buffer in place would fragment the heap.
    fn pack(&mut self, object: &K) -> io::Result<Json> {
        let json = (self.encode)(object)?;
        if self.entries.len() < DECODED_MAX {
            return Ok(Json::Plain(json.as_slice().into()));
        }
        Ok(Json::Compressed(self.packer.pack(&json)))
    }

    fn insert(&mut self, object: &K) {
        let key = key(object);
        self.unlisted.remove(&key);
        let json = match self.pack(object) {
            Ok(json) => json,
            Err(error) => return tracing::error!(?key, %error, "failed to cache an object"),
        };
        self.remove(&key);
        let owners = (self.owners)(object.meta()).into_iter();
        let owners: Box<[String]> = owners.map(str::to_owned).collect();
        let stamp = next_stamp();
        for owner in &owners {
            let members = self.names.entry((key.0.clone(), owner.clone()));
            let members = members.or_default();
            members.names.push(key.1.clone());
            members.stamp = stamp;
        }
        self.entries.insert(
            key,
            Entry {
                json,
                owners,
                decoded: None,
                stamp,
            },
        );
    }

    fn remove(&mut self, key: &NamespacedName) {
        let Some(entry) = self.entries.remove(key) else {
            return;
        };
        if entry.decoded.is_some() {
            self.decoded.retain(|other| other != key);
        }
        for owner in entry.owners {
            let owner = (key.0.clone(), owner);
            if let Some(Members { names, stamp }) = self.names.get_mut(&owner) {
                names.retain(|name| *name != key.1);
                *stamp = next_stamp();
                if names.is_empty() {
                    self.names.remove(&owner);
                }
            }
        }
    }

    pub(super) fn get(&mut self, key: &NamespacedName) -> Option<Arc<K>> {
        let entry = self.entries.get_mut(key)?;
        if entry.decoded.is_some() {
            return entry.decoded.clone();
        }
        let object = entry
            .json
            .unpack(self.decode)
            .inspect_err(|error| tracing::error!(?key, %error, "failed to read a cached object"))
            .ok()?;
        let object = Arc::clone(entry.decoded.insert(Arc::new(object)));
        self.decoded.push_back(key.clone());
        if self.decoded.len() > DECODED_MAX
            && let Some(oldest) = self.decoded.pop_front()
            && let Some(entry) = self.entries.get_mut(&oldest)
        {
            entry.decoded = None;
        }
        Some(object)
    }

    pub(super) fn keys(&self) -> Vec<NamespacedName> {
        self.entries.keys().cloned().collect()
    }

    /// Changes whenever the object does.
    pub(super) fn stamp(&self, key: &NamespacedName) -> u64 {
        self.entries.get(key).map_or(ABSENT, |entry| entry.stamp)
    }

    /// The stamp and the names of one Pipeline's objects.
    pub(super) fn members(&self, pipeline: &NamespacedName) -> (u64, &[String]) {
        let members = self.names.get(pipeline);
        members.map_or((ABSENT, &[]), |it| (it.stamp, &it.names))
    }

    /// The keys of one Pipeline's objects.
    pub(super) fn keys_of(&self, namespace: &str, pipeline: &str) -> Vec<NamespacedName> {
        let (_, names) = self.members(&(namespace.to_owned(), pipeline.to_owned()));
        names
            .iter()
            .map(|name| (namespace.to_owned(), name.clone()))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::ConfigMap;

    use super::{super::by_label, *};
    use crate::api::label;

    fn object(name: &str, pipeline: &str) -> ConfigMap {
        let mut object = ConfigMap::default();
        object.metadata.name = Some(name.to_owned());
        object.metadata.namespace = Some("tea".to_owned());
        object.metadata.labels = Some([(label::PIPELINE.to_owned(), pipeline.to_owned())].into());
        object.data = Some([("file".to_owned(), name.repeat(100))].into());
        object
    }

    #[test]
    fn an_object_follows_its_label_and_leaves_nothing_behind() {
        let mut index = Index::new(by_label);
        let (first, moved) = (object("a", "green"), object("a", "black"));
        for version in [&first, &moved] {
            index.apply(&Event::Apply(version.clone()));
            assert_eq!(index.get(&key(version)).as_deref(), Some(version));
        }
        assert_eq!(index.keys_of("tea", "black"), [key(&moved)]);
        assert_eq!(index.keys_of("tea", "green"), []);
        assert_eq!(index.keys_of("coffee", "black"), []);
        index.apply(&Event::Delete(first));
        assert!(index.entries.is_empty() && index.names.is_empty() && index.decoded.is_empty());
    }

    #[test]
    fn only_a_complete_list_removes_objects() {
        let mut index = Index::new(by_label);
        let [kept, gone] = ["kept", "gone"].map(|name| object(name, "green"));
        for listed in [&gone, &kept] {
            index.apply(&Event::Init);
            index.apply(&Event::InitApply(listed.clone()));
        }
        assert_eq!(index.keys_of("tea", "green").len(), 2);
        index.apply(&Event::InitDone);
        assert_eq!(index.keys_of("tea", "green"), [key(&kept)]);
    }

    #[test]
    fn the_number_of_decoded_and_uncompressed_objects_is_bounded() {
        let mut index = Index::new(by_label);
        let all = (0..DECODED_MAX * 2).map(|number| object(&number.to_string(), "green"));
        for object in all.clone() {
            index.apply(&Event::Apply(object));
        }
        for object in all.clone().chain(all) {
            assert_eq!(index.get(&key(&object)).as_deref(), Some(&object));
        }
        let decoded = index.entries.values().filter(|it| it.decoded.is_some());
        assert_eq!(decoded.count(), DECODED_MAX);
        let plain = index
            .entries
            .values()
            .filter(|it| matches!(it.json, Json::Plain(_)));
        assert_eq!(plain.count(), DECODED_MAX);
    }
}
