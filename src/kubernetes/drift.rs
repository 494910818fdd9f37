//! Detects drift: whether a live object still contains everything that the operator rendered. Pure.
//!
//! The API server adds defaults, and other clients may add labels, containers or annotations. Those additions are not drift. A
//! rendered field that is missing or has another value is. So is an addition to a selector, a network policy's ingress rules, a
//! list of endpoints, or a list of plain values such as `args`, because it changes what the rendered entries mean.

use serde_json::Value;

use crate::api::quantity::milli;

pub(crate) mod baseline;

/// The keys below which numbers and strings are Kubernetes quantities (`1000m` = `1`).
const QUANTITIES: [&str; 4] = ["limits", "requests", "sizeLimit", "storage"];

/// The lists that must match exactly, including their order and length.
const EXACT_LISTS: [&str; 4] = ["addresses", "args", "command", "endpoints"];

/// The rules of a network policy. Any addition could admit other clients, so they must match exactly.
const RULES: &str = "ingress";

/// An added label makes a Service select no pod. `kubectl apply` of an old manifest adds one to a Service that was taken over.
const SELECTOR: &str = "selector";

/// The path of the first field in which `live` differs from `wanted`. `None` if it contains everything.
#[must_use]
pub fn difference(wanted: &Value, live: &Value) -> Option<String> {
    compare("", wanted, Some(live), false)
}

/// The difference below the field called `key`, as a path that begins with it.
fn compare(key: &str, wanted: &Value, live: Option<&Value>, quantity: bool) -> Option<String> {
    let quantity = quantity || QUANTITIES.contains(&key);
    let Some(live) = live else {
        return (!is_empty(wanted)).then(|| key.to_owned());
    };
    let holds = match (wanted, live) {
        (Value::Object(wanted), Value::Object(live))
            if key == SELECTOR && live.len() > wanted.len() =>
        {
            false
        }
        (Value::Object(wanted), Value::Object(live)) => {
            return wanted.iter().find_map(|(inner, value)| {
                let path = compare(inner, value, live.get(inner), quantity)?;
                Some(join(key, &path))
            });
        }
        (Value::Array(wanted), Value::Array(live)) => {
            return compare_lists(key, wanted, live, quantity);
        }
        (Value::Null, _) => true,
        (_, Value::Null) => is_empty(wanted),
        (Value::String(_) | Value::Number(_), Value::String(_) | Value::Number(_)) if quantity => {
            same_quantity(wanted, live)
        }
        (
            Value::Array(_)
            | Value::Bool(_)
            | Value::Number(_)
            | Value::Object(_)
            | Value::String(_),
            _,
        ) => wanted == live,
    };
    (!holds).then(|| key.to_owned())
}

fn join(outer: &str, inner: &str) -> String {
    match (outer, inner) {
        ("", path) | (path, "") => path.to_owned(),
        (outer, inner) => format!("{outer}.{inner}"),
    }
}

fn compare_lists(key: &str, wanted: &[Value], live: &[Value], quantity: bool) -> Option<String> {
    if key == RULES {
        return (wanted != live).then(|| key.to_owned());
    }
    let plain = wanted.iter().all(|item| !item.is_object());
    if plain || EXACT_LISTS.contains(&key) {
        let holds = wanted.len() == live.len()
            && wanted
                .iter()
                .zip(live)
                .all(|(one, other)| compare("", one, Some(other), quantity).is_none());
        return (!holds).then(|| key.to_owned());
    }
    wanted.iter().find_map(|one| {
        let holds = live
            .iter()
            .any(|other| compare("", one, Some(other), quantity).is_none());
        if holds {
            return None;
        }
        // For a named item, report the field that differs within it.
        let name = |item: &Value| item.get("name").cloned();
        let same = live
            .iter()
            .find(|other| name(one).is_some() && name(one) == name(other));
        let inner = same.and_then(|other| compare("", one, Some(other), quantity));
        let item = match name(one).as_ref().and_then(Value::as_str) {
            Some(name) => format!("{key}[{name}]"),
            None => key.to_owned(),
        };
        Some(join(&item, inner.as_deref().unwrap_or_default()))
    })
}

/// The API server leaves out what is empty.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(flag) => !flag,
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_empty),
        Value::Number(_) => false,
        Value::String(text) => text.is_empty(),
    }
}

fn same_quantity(wanted: &Value, live: &Value) -> bool {
    let text = |value: &Value| match value {
        Value::String(text) => text.clone(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
            value.to_string()
        }
    };
    let (wanted, live) = (text(wanted), text(live));
    wanted == live
        || matches!((milli(&wanted), milli(&live)), (Some(one), Some(other)) if one == other)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn holds(wanted: &Value, live: &Value) -> bool {
        difference(wanted, live).is_none()
    }

    #[test]
    fn a_difference_is_named_by_its_path() {
        let of = |image: &str| {
            json!({ "metadata": { "name": "a" }, "spec": { "containers": [
                { "name": "duke", "image": "x" }, { "name": "pipeline", "image": image },
            ] } })
        };
        assert_eq!(
            difference(&of("one"), &of("two")).as_deref(),
            Some("spec.containers[pipeline].image")
        );
        assert_eq!(
            difference(&json!({ "a": { "b": 1 } }), &json!({ "a": {} })).as_deref(),
            Some("a.b")
        );
        assert_eq!(difference(&of("one"), &of("one")), None);
    }

    #[test]
    fn a_label_that_was_added_to_a_selector_is_drift() {
        let service = |selector: Value| json!({ "spec": { "selector": selector } });
        let (ours, merged) = (
            json!({ "role": "master" }),
            json!({ "role": "master", "app": "old" }),
        );
        assert_eq!(
            difference(&service(ours), &service(merged)).as_deref(),
            Some("spec.selector")
        );
    }

    #[test]
    fn defaults_and_foreign_additions_are_no_drift() {
        let wanted = json!({ "spec": { "replicas": 3, "template": { "containers": [
            { "name": "pipeline", "image": "x" }
        ] }, "securityContext": {} } });
        let live = json!({ "spec": { "replicas": 3, "revisionHistoryLimit": 10, "template": {
            "containers": [
                { "name": "sidecar", "image": "y" },
                { "name": "pipeline", "image": "x", "terminationMessagePath": "/dev/t" }
            ] } } });
        assert!(holds(&wanted, &live));
    }

    #[test]
    fn a_changed_or_lost_field_is_drift() {
        let wanted = json!({ "a": { "b": 1, "c": ["x"] } });
        assert!(!holds(&wanted, &json!({ "a": { "b": 2, "c": ["x"] } })));
        assert!(!holds(&wanted, &json!({ "a": { "c": ["x"] } })));
        assert!(!holds(
            &wanted,
            &json!({ "a": { "b": 1, "c": ["x", "y"] } })
        ));
        assert!(!holds(&wanted, &json!({})));
    }

    #[test]
    fn nobody_else_may_be_let_in() {
        let from = |peer: Value| json!({ "ingress": [{ "from": [peer] }] });
        let ours = from(json!({ "podSelector": {} }));
        assert!(holds(&ours, &ours));
        for wider in [
            json!({ "podSelector": {}, "namespaceSelector": {} }),
            json!({ "ipBlock": { "cidr": "0.0.0.0/0" } }),
        ] {
            assert!(!holds(&ours, &from(wider)));
        }
    }

    #[test]
    fn endpoints_must_be_exactly_ours() {
        let one = json!({ "addresses": ["10.0.0.1"] });
        let two = json!({ "addresses": ["10.0.0.2"] });
        assert!(!holds(
            &json!({ "endpoints": [one] }),
            &json!({ "endpoints": [one, two] })
        ));
        assert!(!holds(
            &json!({ "endpoints": [] }),
            &json!({ "endpoints": [one] })
        ));
        assert!(holds(
            &json!({ "endpoints": [] }),
            &json!({ "endpoints": null })
        ));
    }

    #[test]
    fn quantities_are_compared_by_value() {
        let wanted = json!({ "resources": { "limits": { "cpu": "1000m", "memory": "1024Mi" } } });
        let live = json!({ "resources": { "limits": { "cpu": "1", "memory": "1Gi" } } });
        assert!(holds(&wanted, &live));
        assert!(!holds(
            &live,
            &json!({ "resources": { "limits": { "cpu": "2", "memory": "1Gi" } } })
        ));
        assert_eq!(milli("0.5"), Some(500));
        assert_eq!(milli("1.5Gi"), Some((3_000 << 30) / 2));
        assert_eq!(milli("many"), None);
    }
}
