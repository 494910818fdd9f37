//! Lays the spec of one group over the defaults of its class. Pure.

use kube::api::ObjectMeta;
use serde_json::{Value, json};

use super::Revision;
use crate::api::{PipelineSpec, defaults::Fragment, directive};

/// For a field of the spec: its object, its name, and the fields of that object that the class then does not contribute to.
/// These would contradict it, or would mix two Secrets, certificates or stores.
const REPLACES: [(&str, &str, &[&str]); 10] = [
    ("", "noPassword", &["auth"]),
    ("", "auth", &["noPassword"]),
    ("/auth", "secret", &["secret"]),
    ("/tls", "secretName", &["issuerRef"]),
    ("/tls", "issuerRef", &["issuerRef", "secretName"]),
    ("/backup", "store", &["store"]),
    (STORAGE, "emptyDir", &[CLAIM, "size", "storageClassName"]),
    (
        STORAGE,
        CLAIM,
        &[CLAIM, "emptyDir", "size", "storageClassName"],
    ),
    (STORAGE, "size", &[CLAIM, "emptyDir"]),
    (STORAGE, "storageClassName", &[CLAIM, "emptyDir"]),
];
const STORAGE: &str = "/pipeline/storage";
const CLAIM: &str = "persistentVolumeClaim";

impl Revision {
    /// Merges the `spec` of a `group` over these defaults. The built-in defaults go below the result.
    ///
    /// # Errors
    /// If a default does not have the type of its field in the spec.
    pub fn under(
        &self,
        spec: &PipelineSpec,
        group: &ObjectMeta,
    ) -> serde_json::Result<PipelineSpec> {
        let (mut class, own): (Value, _) = (self.defaults.parse()?, spec.as_written());
        for (object, field, replaced) in REPLACES {
            let value = own.pointer(object).and_then(|it| it.get(field));
            if value.is_some_and(|it| *it != false) {
                for name in replaced {
                    remove(&mut class, &format!("{object}/{name}"));
                }
            }
        }
        drop_own_resources(&mut class, &own);
        drop_own_directives(&mut class, spec);
        drop_inapplicable(&mut class, &own);
        add_prefix(&mut class, group);
        Fragment::of(class).under(spec)
    }
}

/// Removes the field at a JSON pointer.
pub(super) fn remove(from: &mut Value, pointer: &str) {
    if let Some((object, name)) = pointer.rsplit_once('/')
        && let Some(Value::Object(fields)) = from.pointer_mut(object)
    {
        fields.remove(name);
    }
}

/// The request and the limit of a resource come from one side, so that the request cannot exceed the limit.
fn drop_own_resources(class: &mut Value, own: &Value) {
    for section in ["pipeline", "duke", "backup"] {
        for resource in ["cpu", "memory"] {
            let both =
                ["requests", "limits"].map(|it| format!("/{section}/resources/{it}/{resource}"));
            if both.iter().any(|it| own.pointer(it).is_some()) {
                for pointer in &both {
                    remove(class, pointer);
                }
            }
        }
    }
}

/// `config` and `customConfig` must not contradict each other.
fn drop_own_directives(class: &mut Value, spec: &PipelineSpec) {
    let is_own = |name: &str| spec.pipeline.directive(&name.to_lowercase()).is_some();
    if let Some(Value::Object(directives)) = class.pointer_mut("/pipeline/config") {
        directives.retain(|name, _| !is_own(name));
    }
    if let Some(Value::Array(lines)) = class.pointer_mut("/pipeline/customConfig") {
        lines.retain(|line| {
            let parsed = line.as_str().and_then(|it| directive::parse(it).ok()?);
            parsed.is_none_or(|it| !is_own(&it.name))
        });
    }
}

/// Leaves out the defaults that do not fit the group's number of pods or its exposure, or that need a store which neither side names.
fn drop_inapplicable(class: &mut Value, own: &Value) {
    let pods = |spec: &Value| spec.pointer("/pipeline/replicas")?.as_i64();
    if pods(own).or_else(|| pods(class)) == Some(1) {
        remove(class, "/backup/continuous");
    } else if pods(own).is_some() && class.pointer("/duke/replicas") == Some(&json!(0)) {
        remove(class, "/duke/replicas");
    }
    // Admission has accepted this exposure for a group with a password and without plaintext.
    if let Some(external) = own.pointer("/networking/external") {
        remove(class, "/noPassword");
        if external["allowPlaintext"] != true {
            remove(class, "/tls/plaintext");
        }
    }
    let store = "/backup/store";
    if own.pointer(store).is_none() && class.pointer(store).is_none() {
        remove(class, "/backup");
    }
}

/// Gives the group a prefix of its own. Neither of the two names can contain a slash, so no prefix lies inside another.
fn add_prefix(class: &mut Value, group: &ObjectMeta) {
    let Some(Value::Object(store)) = class.pointer_mut("/backup/store") else {
        return;
    };
    let field = if store.contains_key("url") {
        "url"
    } else {
        "path"
    };
    let root = store.get(field).and_then(Value::as_str).unwrap_or_default();
    let [namespace, name] =
        [&group.namespace, &group.name].map(|it| it.as_deref().unwrap_or("default"));
    let prefix = format!("{}/{namespace}/{name}", root.trim_end_matches('/'));
    store.insert(field.to_owned(), json!(prefix.trim_start_matches('/')));
}
