//! Operations on JSON trees, addressed by dotted paths.

use serde_json::{Value, json};

/// The path of `key` below `parent`, which may be the empty root path.
pub(super) fn join(parent: &str, key: &str) -> String {
    if parent.is_empty() {
        key.to_owned()
    } else {
        format!("{parent}.{key}")
    }
}

pub(super) fn get<'a>(tree: &'a Value, path: &str) -> Option<&'a Value> {
    path.split('.').try_fold(tree, |node, key| node.get(key))
}

pub(super) fn get_mut<'a>(tree: &'a mut Value, path: &str) -> Option<&'a mut Value> {
    path.split('.')
        .try_fold(tree, |node, key| node.get_mut(key))
}

/// The first non-empty string at one of the paths.
pub(super) fn first_text<'a>(tree: &'a Value, paths: &[&str]) -> Option<&'a str> {
    let mut texts = paths.iter().filter_map(|path| get(tree, path)?.as_str());
    texts.find(|text| !text.is_empty())
}

pub(super) fn remove(tree: &mut Value, path: &str) -> Option<Value> {
    match path.rsplit_once('.') {
        Some((parent, key)) => get_mut(tree, parent)?.as_object_mut()?.remove(key),
        None => tree.as_object_mut()?.remove(path),
    }
}

/// Merges `value` in at `path`, creating its parents.
pub(super) fn insert(tree: &mut Value, path: &str, value: Value) {
    merge(
        tree,
        path.rsplit('.')
            .fold(value, |inner, key| json!({ key: inner })),
    );
}

/// Merges objects by key and appends to lists. Containers merge by name. Other values are replaced.
pub(super) fn merge(tree: &mut Value, value: Value) {
    match (tree, value) {
        (Value::Object(old), Value::Object(new)) => {
            for (key, value) in new {
                let is_containers = key == "containers";
                match (old.entry(key).or_insert(Value::Null), value) {
                    (Value::Array(old), Value::Array(new)) if is_containers => {
                        merge_by_name(old, new);
                    }
                    (old, new) => merge(old, new),
                }
            }
        }
        (Value::Array(old), Value::Array(new)) => old.extend(new),
        (old, new) => *old = new,
    }
}

fn merge_by_name(old: &mut Vec<Value>, new: Vec<Value>) {
    for item in new {
        match old.iter_mut().find(|it| it["name"] == item["name"]) {
            Some(same) => merge(same, item),
            None => old.push(item),
        }
    }
}

/// Whether a value means the same as its absence. `false` does not: it may turn a default off.
pub(super) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(_) | Value::Number(_) => false,
        Value::String(text) => text.trim().is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_empty),
    }
}

/// A string as it is, and anything else as JSON.
pub(super) fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Turns numeric quantities such as `cpu: 1` into the strings that the API types expect.
pub(super) fn quote_quantities(value: &mut Value) {
    if let Value::Array(items) = value {
        items.iter_mut().for_each(quote_quantities);
    }
    let quote = |it: &mut Value| {
        if it.is_number() {
            *it = it.to_string().into();
        }
    };
    for (key, inner) in value.as_object_mut().into_iter().flatten() {
        match (key.as_str(), inner) {
            ("requests" | "limits", Value::Object(all)) => all.values_mut().for_each(quote),
            ("sizeLimit", size) => quote(size),
            (_, other) => quote_quantities(other),
        }
    }
}
