//! Lays the source of a restore over its class, and keeps the values of that class out of the new group's manifest.

use anyhow::{Context as _, anyhow, bail, ensure};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use super::{Derived, remove_addresses};
use crate::{
    api::{
        BackupSpec, Pipeline, PipelineSpec, StoreSpec,
        class::{Revision, UNUSABLE},
    },
    kubernetes::decode::Decode as _,
    plugin::{
        cluster::{Cluster, class, group::Group, protection},
        output::error::describe,
    },
};

/// What a restored group takes from the manifest and the class of its source.
#[derive(Debug)]
pub(in crate::plugin::commands::backup) struct Inheritance {
    /// The source's spec as the user wrote it.
    written: Value,
    /// That spec over the source's class.
    layered: Value,
    /// Whether the new group would get other values from the class than the source has, and so has to state them.
    is_pinned: bool,
    namespace: Option<String>,
    class_name: Option<String>,
    /// What the new group gets.
    class: Option<Revision>,
    /// Whether it may get a class that could not be read.
    is_unknown: bool,
    notes: Vec<String>,
}

fn class_name(source: &Pipeline) -> Option<String> {
    let recorded = source.status.as_ref().and_then(|it| it.class.as_ref());
    let recorded = recorded.map(|it| it.name.clone());
    recorded.or_else(|| source.spec.class_name.clone())
}

impl Inheritance {
    /// Takes a `source` with the spec that the user wrote, and lays that over its class.
    pub(in crate::plugin::commands::backup) async fn read(
        cluster: Option<&Cluster>,
        source: &mut Group,
    ) -> anyhow::Result<Self> {
        let named = class_name(&source.as_pipeline());
        let found = match cluster {
            Some(cluster) => class::find(&cluster.client, named.as_deref()).await,
            None => Err(anyhow!("there is no connection to a cluster")),
        };
        Self::of(source, cluster.map(|it| it.namespace.as_str()), found)
    }

    fn of(
        group: &mut Group,
        namespace: Option<&str>,
        found: anyhow::Result<Option<Revision>>,
    ) -> anyhow::Result<Self> {
        let mut source = group.as_pipeline();
        source.metadata.namespace = namespace.map(str::to_owned).or_else(|| source.namespace());
        let named = class_name(&source);
        let status = source.status.clone().unwrap_or_default();
        let is_bare = protection::spec_of_copy(&source).is_none();
        let state = status.maintenance.as_deref();
        let recorded = status.class.as_deref();
        let active = recorded.and_then(|it| it.active(state)).cloned();
        let mut messages = status.conditions.iter().map(|it| &it.message);
        let is_unusable = messages.any(|it| it.contains(UNUSABLE));
        let (present, doubt) = match found {
            _ if is_unusable => (None, None),
            Ok(present) => (present, None),
            Err(error) => (active.clone(), Some(describe(error))),
        };
        let own = named.as_deref().filter(|it| !it.is_empty());
        let missing = own.filter(|_| present.is_none() && doubt.is_none());
        // The copy of a group without a class does not get the default one. An older CRD has no `className`.
        let declines = !is_bare && named.is_none() && (present.is_some() || doubt.is_some());
        let class = present.filter(|_| is_bare || own.is_some());
        let former = if is_bare { class.clone() } else { active };
        let layered = match &former {
            Some(it) => it
                .under(&source.spec, &source.metadata)
                .context("applying the PipelineClass")?,
            None => source.spec.clone(),
        };
        let is_unknown = is_bare && doubt.is_some() && named.as_deref() != Some("");
        let unknown = doubt.as_deref().filter(|_| is_unknown);
        require_store(&layered, unknown, missing.filter(|_| is_bare))?;
        let notes = notes(missing, former.as_ref().filter(|_| class.is_some()));
        let has_no_class = declines || missing.is_some();
        let is_current =
            |it: &Revision| it.held.is_empty() && class.iter().any(|now| now.digest == it.digest);
        let inheritance = Self {
            written: source.spec.as_written(),
            layered: json!(layered),
            is_pinned: former.is_some_and(|it| !is_current(&it)),
            namespace: source.namespace(),
            class_name: has_no_class.then(String::new).or(named),
            class,
            is_unknown,
            notes,
        };
        replace_spec(group, layered);
        Ok(inheritance)
    }

    /// The spec to write for the new group: the source's own fields, and what `derived` has changed. Completes the notes.
    pub(super) fn spec(&self, derived: &mut Derived) -> anyhow::Result<Value> {
        let mut spec = self.written.clone();
        if self.is_pinned {
            carry_over(&mut spec, &Value::Null, &self.layered);
        }
        carry_over(&mut spec, &self.layered, &json!(derived.new.spec));
        if let Some(name) = &self.class_name {
            spec["className"] = json!(name);
        }
        let (name, bootstrap) = (derived.new.name_any(), derived.new.spec.bootstrap.as_ref());
        let origin = bootstrap.map(|it| it.store.location());
        let is_origin = |it: &BackupSpec| Some(it.store.location()) == origin;
        // Without the source's own retention, the class's could expire backups under the same prefix.
        if let Some(given) = self.layer(&name, &spec)?.backup
            && let Some(own) = self.written.get("backup")
            && (own["store"].is_null() || is_origin(&given))
        {
            spec["backup"] = own.clone();
        }
        // The API server would drop a section without a value.
        for pointer in ["/auth", "/tls", "/backup/continuous"] {
            if let Some(bare) = spec.pointer_mut(pointer).filter(|it| it.is_null()) {
                *bare = json!({});
            }
        }
        let mut layered = self.layer(&name, &spec)?;
        let backup = layered.backup.as_deref();
        ensure!(
            backup.is_none_or(|it| !it.restore_when_empty || !is_origin(it)),
            "{name} has backup.restoreWhenEmpty, so applying its manifest restores the newest data. For other data, choose another \
             name with --into, or name the class in the manifest and set backup.restoreWhenEmpty to false"
        );
        let until = "until you set its spec.backup, with a new prefix";
        let backups = match backup {
            Some(it) if it.suspend => {
                "no backups until you set its spec.backup.suspend to false".to_owned()
            }
            Some(it) if is_origin(it) => {
                "backups through its class, under the prefix that it restores from".to_owned()
            }
            Some(_) => "backups through its class, under a prefix of its own".to_owned(),
            None if self.is_unknown => {
                format!("no backups {until}, unless it gets a store from a class")
            }
            None => format!("no backups {until}"),
        };
        for field in remove_addresses(&mut layered) {
            // The class provides it again.
            derived.notes.retain(|it| !it.contains(field));
        }
        derived
            .notes
            .insert(0, format!("pipeline/{name} takes {backups}."));
        derived.notes.extend_from_slice(&self.notes);
        Ok(spec)
    }

    /// The `spec` of the new group over its class.
    fn layer(&self, name: &str, spec: &Value) -> serde_json::Result<PipelineSpec> {
        let metadata = json!({ "name": name, "namespace": self.namespace });
        let new = Pipeline::decode_value(&json!({ "metadata": metadata, "spec": spec }))?;
        match &self.class {
            Some(class) => class.under(&new.spec, &new.metadata),
            None => Ok(new.spec),
        }
    }
}

/// Refuses a manifest that relies on a class which is `missing`, or `unknown` for the given reason.
fn require_store(
    spec: &PipelineSpec,
    unknown: Option<&str>,
    missing: Option<&str>,
) -> anyhow::Result<()> {
    if spec
        .backup
        .iter()
        .any(|it| it.store != StoreSpec::default())
    {
        return Ok(());
    }
    let why = match (unknown, missing) {
        (Some(why), _) => {
            format!("its class is unknown: {why}; request permission to read classes")
        }
        (None, Some(name)) => format!("the PipelineClass {name} does not exist; apply it"),
        (None, None) => return Ok(()),
    };
    bail!("the manifest names no backup store, and {why}, or set backup.store in the manifest")
}

/// `former` is the source's revision of a class that the new group follows too.
fn notes(missing: Option<&str>, former: Option<&Revision>) -> Vec<String> {
    let missing = missing.map(|it| {
        format!("The PipelineClass {it} is missing or invalid, so the new group has no class.")
    });
    let held = former.filter(|it| !it.held.is_empty()).map(|it| {
        let fields = it.held.join(", ");
        format!("Unlike its source, the new group may get these settings from its class: {fields}.")
    });
    missing.into_iter().chain(held).collect()
}

/// Also drops the record of the class, which `spec` already includes.
fn replace_spec(group: &mut Group, spec: PipelineSpec) {
    *group.spec_mut() = spec;
    let record = match group {
        Group::Pipeline(it) => it.status.as_mut().map(|status| &mut status.class),
        Group::Sharded(it) => it.status.as_mut().map(|status| &mut status.class),
    };
    if let Some(record) = record {
        *record = None;
    }
}

/// Makes the changes between `before` and `after` in `target`, and leaves its other fields as they are.
fn carry_over(target: &mut Value, before: &Value, after: &Value) {
    let Some(fields) = after.as_object() else {
        target.clone_from(after);
        return;
    };
    let mut own = target.as_object().cloned().unwrap_or_default();
    own.retain(|name, _| fields.contains_key(name) || before.get(name.as_str()).is_none());
    for (name, value) in fields {
        if before.get(name.as_str()) != Some(value) {
            carry_over(own.entry(name).or_insert(Value::Null), &before[name], value);
        }
    }
    *target = Value::Object(own);
}

#[cfg(test)]
mod tests {
    use super::{super::derive, *};
    use crate::plugin::{
        cluster::class::tests::revision, commands::arguments::backup::RestoreArguments,
    };

    fn production() -> Value {
        let backup = json!({ "store": { "claimName": "c", "path": "all" } });
        json!({ "pipeline": { "replicas": 5 }, "tls": { "plaintext": "Allowed" }, "backup": backup })
    }

    fn running() -> Value {
        json!({ "image": "redis:8", "class": { "name": "production", "applied": revision(&production()) } })
    }

    /// The spec to write and the notes. A source without a status is a file.
    fn restored(
        spec: &Value,
        status: &Value,
        found: anyhow::Result<Option<Value>>,
    ) -> anyhow::Result<(Value, String)> {
        let object = json!({ "metadata": { "name": "shop" }, "spec": spec, "status": status });
        let mut group = Group::Pipeline(Pipeline::decode_value(&object)?.into());
        let found = found.map(|it| it.as_ref().map(revision));
        let inheritance = Inheritance::of(&mut group, Some("tea"), found)?;
        let arguments = RestoreArguments {
            into: status.is_null().then(|| "shop".to_owned()),
            ..RestoreArguments::default()
        };
        let mut derived = derive(&group.as_pipeline(), &arguments, None)?;
        Ok((inheritance.spec(&mut derived)?, derived.notes.concat()))
    }

    #[test]
    fn a_copy_follows_the_class_even_if_the_user_may_not_read_it() {
        let own = json!({ "tls": { "plaintext": "Denied" } });
        for found in [Ok(Some(production())), Err(anyhow!("forbidden"))] {
            let (spec, notes) = restored(&own, &running(), found).unwrap();
            assert_eq!(spec["className"], "production");
            assert_eq!(spec["tls"], own["tls"]);
            assert_eq!(spec["bootstrap"]["store"]["path"], "all/tea/shop");
            assert!(spec["backup"].is_null() && spec["pipeline"]["replicas"].is_null());
            assert!(notes.contains("a prefix of its own") && !notes.contains("forbidden"));
        }
    }

    #[test]
    fn a_copy_states_the_settings_of_a_deleted_class() {
        let (spec, notes) = restored(&json!({}), &running(), Ok(None)).unwrap();
        assert_eq!(spec["className"], "");
        assert_eq!(spec["pipeline"]["replicas"], 5);
        assert!(spec["backup"].is_null() && notes.contains("takes no backups until"));
    }

    #[test]
    fn a_copy_of_a_group_without_a_class_declines_a_default_one() {
        let own = json!({ "backup": { "store": { "claimName": "own" } } });
        for (found, expected) in [(Some(production()), json!("")), (None, Value::Null)] {
            let (spec, notes) = restored(&own, &json!({ "image": "redis:8" }), Ok(found)).unwrap();
            assert_eq!(spec["className"], expected);
            assert!(notes.contains("takes no backups until"));
        }
    }

    #[test]
    fn a_bare_manifest_gains_only_the_bootstrap() {
        for own in [
            json!({}),
            json!({ "className": "production", "backup": { "keepDays": 30 } }),
        ] {
            let (spec, notes) = restored(&own, &Value::Null, Ok(Some(production()))).unwrap();
            let mut expected = own;
            expected["bootstrap"] =
                json!({ "store": { "claimName": "c", "path": "all/tea/shop" } });
            assert_eq!(spec, expected);
            assert!(notes.contains("the prefix that it restores from"));
        }
    }

    #[test]
    fn a_bare_manifest_is_refused_with_the_remedy() {
        let mut restoring = production();
        restoring["backup"]["restoreWhenEmpty"] = json!(true);
        let own = json!({ "className": "production" });
        for (found, words) in [
            (Err(anyhow!("forbidden")), "request permission"),
            (Ok(None), "does not exist"),
            (Ok(Some(restoring)), "--into"),
        ] {
            let refusal = restored(&own, &Value::Null, found).unwrap_err().to_string();
            assert!(refusal.contains(words), "{refusal}");
        }
    }
}
