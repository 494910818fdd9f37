//! Distinguishes fields that admission rewrote from those that another client changed later. Pure.
//!
//! The response to a write shows what admission made of it, such as raised resource requests.
//! Writing again cannot undo that, so those values are the baseline for drift.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use serde_json::Value;

use super::{QUANTITIES, SELECTOR, compare, join};
use crate::kubernetes::kind::{Object, ObjectId};

/// The fields in which an object differs from the desired one, by path. Values are kept as hashes,
/// because they may be passwords.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Deviations(BTreeMap<String, u64>);

impl Deviations {
    pub(crate) fn of(wanted: &Object, live: &Object) -> Self {
        let mut found = Self::default();
        if let (Ok(wanted), Ok(live)) = (wanted.to_value(), live.to_value()) {
            found.collect("", "", &wanted, Some(&live), false);
        }
        // A precondition of the write, not content.
        found.0.remove("metadata.resourceVersion");
        found
    }

    fn collect(
        &mut self,
        path: &str,
        key: &str,
        wanted: &Value,
        live: Option<&Value>,
        quantity: bool,
    ) {
        if compare(key, wanted, live, quantity).is_none() {
            return;
        }
        let quantity = quantity || QUANTITIES.contains(&key);
        let is_named = |items: &[Value]| {
            !items.is_empty() && items.iter().all(|item| item["name"].is_string())
        };
        match (wanted, live) {
            (Value::Object(wanted), Some(Value::Object(live))) if key != SELECTOR => {
                for (key, value) in wanted {
                    self.collect(&join(path, key), key, value, live.get(key), quantity);
                }
            }
            (Value::Array(wanted), Some(Value::Array(live))) if is_named(wanted) => {
                for item in wanted {
                    let name = item["name"].as_str().unwrap_or_default();
                    let same = live.iter().find(|other| other["name"] == name);
                    self.collect(&format!("{path}[{name}]"), "", item, same, quantity);
                }
            }
            _ => {
                let mut hasher = DefaultHasher::new();
                live.hash(&mut hasher);
                self.0.insert(path.to_owned(), hasher.finish());
            }
        }
    }
}

/// What admission rewrote in the objects of one Pipeline.
#[derive(Clone, Debug, Default)]
pub(crate) struct Baselines {
    admitted: BTreeMap<ObjectId, Deviations>,
    /// The deviations that a planned repair is meant to remove.
    drifted: BTreeMap<ObjectId, Deviations>,
}

impl Baselines {
    /// The first field of a live object that is neither as desired nor as admission rewrote it.
    pub(crate) fn drift(&mut self, wanted: &Object, live: &Object) -> Option<String> {
        let (id, found) = (wanted.id(), Deviations::of(wanted, live));
        self.drifted.remove(&id);
        let mut fields = found.0.iter();
        let (path, _) = fields.find(|(path, value)| !has(self.admitted.get(&id), path, **value))?;
        let path = path.clone();
        self.drifted.insert(id, found);
        Some(path)
    }

    /// Records the deviations in the response to a write.
    ///
    /// A repair confirms only values that were seen before. Admission that produces another value
    /// each time is thus still reported as a conflict.
    pub(crate) fn note_response(&mut self, id: ObjectId, mut response: Deviations) {
        let admitted = self.admitted.remove(&id);
        if let Some(drifted) = self.drifted.remove(&id) {
            response.0.retain(|path, value| {
                has(Some(&drifted), path, *value) || has(admitted.as_ref(), path, *value)
            });
        }
        if !response.0.is_empty() {
            self.admitted.insert(id, response);
        }
    }

    /// The paths that admission rewrote in an object, separated by commas.
    pub(crate) fn rewritten(&self, id: &ObjectId) -> Option<String> {
        let paths = self.admitted.get(id)?.0.keys().map(String::as_str);
        Some(paths.collect::<Vec<_>>().join(", "))
    }
}

fn has(known: Option<&Deviations>, path: &str, value: u64) -> bool {
    known.is_some_and(|known| known.0.get(path) == Some(&value))
}
