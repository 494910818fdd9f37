//! The section of `explain` that shows what a group has from its class. Pure.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};

use crate::{
    api::{ConditionType, class::Revision, maintenance::UpdateStage},
    plugin::cluster::group::Group,
};

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Class {
    /// Empty if the group has left its class, and only keeps its settings.
    name: String,
    revision: Option<String>,
    /// The fields that the group's own spec leaves to the class, by their path.
    settings: BTreeMap<String, Value>,
    held: Vec<String>,
    outside_limits: Vec<String>,
    update: Option<Update>,
}

/// An unfinished update to another revision.
#[derive(Debug, Serialize)]
struct Update {
    revision: String,
    stage: UpdateStage,
    held: Vec<String>,
    message: Option<String>,
}

impl Class {
    /// Takes a group with the spec that the user wrote.
    pub(super) fn of(group: &Group) -> Option<Self> {
        let pipeline = group.as_pipeline();
        let status = pipeline.status.as_ref()?;
        let (class, state) = (status.class.as_ref()?, status.maintenance.as_deref());
        let active = class.active(state);
        let mut settings = BTreeMap::new();
        if let Some(active) = active
            && let Ok(defaults) = active.defaults.parse::<Value>()
            && let Ok(layered) = active.under(&pipeline.spec, &pipeline.metadata)
        {
            let (own, layered) = (pipeline.spec.as_written(), json!(layered));
            collect("", [&defaults, &own, &layered], &mut settings);
        }
        let update = state.and_then(|it| it.update.as_ref());
        let update = update.filter(|it| it.stage != UpdateStage::Done);
        let maintained = ConditionType::Maintained.find(&status.conditions);
        let update = update.and_then(|it| {
            let next: &Revision = it.class.as_deref()?;
            Some(Update {
                revision: next.digest.clone(),
                stage: it.stage,
                held: next.held.clone(),
                message: maintained.map(|condition| condition.message.clone()),
            })
        });
        Some(Self {
            name: class.name.clone(),
            revision: active.map(|it| it.digest.clone()),
            settings,
            held: active.map(|it| it.held.clone()).unwrap_or_default(),
            outside_limits: class.outside_limits.clone(),
            update,
        })
    }

    pub(super) fn text(&self) -> String {
        let title = match (self.name.as_str(), &self.revision) {
            ("", _) => "Settings kept from a former PipelineClass".to_owned(),
            (name, Some(revision)) => {
                format!("From the PipelineClass {name} (revision {revision})")
            }
            (name, None) => format!("Nothing from the PipelineClass {name} yet"),
        };
        let mut lines = vec![title];
        let settings = self.settings.iter();
        lines.extend(settings.map(|(path, value)| format!("{}: {value}", path.escape_debug())));
        let held = |title: &str, fields: &[String]| {
            let list = fields.join(", ");
            (!fields.is_empty())
                .then(|| format!("{title}: {list}. To change one, set it in the group's spec."))
        };
        lines.extend(held("Held at their former values", &self.held));
        lines.extend(
            self.outside_limits
                .iter()
                .map(|it| format!("Outside the limits: {it}")),
        );
        if let Some(update) = &self.update {
            lines.push(format!(
                "Update to revision {}: {:?}",
                update.revision, update.stage
            ));
            lines.extend(update.message.iter().map(|it| format!("  {it}")));
            lines.extend(
                held("  It leaves unchanged", &update.held).filter(|_| update.held != self.held),
            );
        }
        lines.join("\n  ") + "\n"
    }
}

/// Finds the fields of the `class` that the group's `own` spec lacks, with the values that they have in the `layered` spec.
fn collect(prefix: &str, [class, own, layered]: [&Value; 3], found: &mut BTreeMap<String, Value>) {
    for (name, default) in class.as_object().into_iter().flatten() {
        let (own, value) = (&own[name], &layered[name]);
        // A number of pods that the class did not contribute has the built-in value.
        let applies = !value.is_null() && (value == default || !value.is_number());
        if default.as_object().is_some_and(|it| !it.is_empty()) {
            collect(&format!("{prefix}{name}."), [default, own, value], found);
        } else if own.is_null() && applies {
            found.insert(format!("{prefix}{name}"), value.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        api::{Pipeline, ShardedPipeline},
        kubernetes::decode::Decode as _,
        plugin::cluster::class::tests::revision,
    };

    #[test]
    fn both_kinds_show_what_their_spec_leaves_to_the_class() {
        let data = json!({ "replicas": 5, "image": "redis:8" });
        let mut applied = revision(
            &json!({ "pipeline": data, "tls": {}, "backup": { "store": { "claimName": "c" , "path": "all" } } }),
        );
        applied.held = vec!["auth".to_owned()];
        let next = json!({ "name": "production", "digest": "next" });
        let update = json!({ "stage": "Pending", "since": "2027-01-01T12:00:00Z", "operator": "2", "class": next });
        let class =
            json!({ "name": "production", "applied": applied, "outsideLimits": ["too large"] });
        let object = |spec: &Value| {
            let status = json!({ "class": class, "maintenance": { "update": update } });
            json!({ "metadata": { "name": "shop", "namespace": "tea" }, "spec": spec, "status": status })
        };
        let spec = json!({ "pipeline": { "replicas": 3 } });
        let parent = object(&json!({ "template": spec }));
        for group in [
            Group::Pipeline(Pipeline::decode_value(&object(&spec)).unwrap().into()),
            Group::Sharded(ShardedPipeline::decode_value(&parent).unwrap().into()),
        ] {
            let found = Class::of(&group).unwrap();
            let expected = json!({
                "backup.store.claimName": "c", "backup.store.path": "all/tea/shop", "pipeline.image": "redis:8", "tls": {},
            });
            assert_eq!(json!(found)["settings"], expected);
            let text = found.text();
            for words in [
                "PipelineClass production",
                "values: auth.",
                "limits: too large",
                "revision next: Pending",
            ] {
                assert!(text.contains(words), "{text}");
            }
        }
    }
}
