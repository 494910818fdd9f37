//! Validates `spec.maintenance`, and applies the patch release that the status records.

use kube::ResourceExt as _;

use super::Problems;
use crate::api::{
    Pipeline, label,
    maintenance::{patch, window::Window},
    resolved::Resolved,
};

pub(super) fn resolve(pipeline: &Pipeline, resolved: &mut Resolved, problems: &mut Problems) {
    let spec = resolved.maintenance.as_ref();
    if let Some(Err(invalid)) = spec.and_then(|it| it.window.as_ref()).map(Window::of) {
        for (field, why) in invalid {
            problems.add(format!("spec.maintenance.window.{field}"), why);
        }
    }
    let stored = pipeline.status.as_ref();
    let status = stored
        .and_then(|it| it.maintenance.clone())
        .unwrap_or_default();
    let on_trial = status.active_update().and_then(|it| it.image.as_ref());
    let base = patchable_image(pipeline, resolved);
    let applies = |it: &&String| base.is_some_and(|base| patch::is_patch_of(it, base));
    if let Some(image) = on_trial.into_iter().chain(&status.image).find(applies) {
        resolved.data.container.image.clone_from(image);
    }
}

/// The server image before any patch release, unless the user has pinned it.
#[must_use]
pub fn patchable_image<'a>(pipeline: &'a Pipeline, resolved: &'a Resolved) -> Option<&'a str> {
    let Some(image) = &pipeline.spec.pipeline.image else {
        return Some(&resolved.data.default_image);
    };
    // A shard's spec always names an image. Its parent marks one that the template does not name.
    let is_default = pipeline.spec.shard.is_some()
        && pipeline.annotations().get(label::DEFAULT_IMAGE) == Some(image);
    (is_default || patch::is_series(image)).then_some(image.as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        api::image,
        controller::resolve::{Defaults, Unresolvable},
        kubernetes::decode::Decode as _,
    };

    fn pipeline(spec: &Value, maintenance: &Value) -> Pipeline {
        let object = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "metadata": { "name": "shop" },
            "spec": spec, "status": { "maintenance": maintenance },
        });
        Pipeline::decode_value(&object).unwrap()
    }

    fn resolved(spec: &Value, maintenance: &Value) -> Result<Resolved, Unresolvable> {
        super::super::resolve(&pipeline(spec, maintenance), &Defaults::default())
    }

    #[test]
    fn an_invalid_window_is_refused_with_the_field_and_an_example() {
        for (field, value) in [
            ("schedule", json!("Saturday night")),
            ("schedule", json!("0 24 * * *")),
            ("schedule", json!("9-1 * * * *")),
            ("schedule", json!("0 0 30 2 *")),
            ("schedule", json!("@every 1h")),
            ("durationMinutes", json!(4)),
            ("durationMinutes", json!(10_081)),
            ("timeZone", json!("Berlin")),
        ] {
            let mut window = json!({ "schedule": "@daily" });
            window[field] = value;
            let spec = json!({ "maintenance": { "window": window } });
            let error = resolved(&spec, &Value::Null).unwrap_err().to_string();
            let path = format!("spec.maintenance.window.{field}: ");
            assert!(error.starts_with(&path), "{error}");
            assert!(error.contains("such as"), "{error}");
        }
    }

    #[test]
    fn a_recorded_patch_release_replaces_only_an_image_that_is_not_pinned() {
        let (done, next) = ("redis:7.2.98", "redis:7.2.99");
        for (named, stage, expected) in [
            (None, "Queued", done),
            (None, "Running", next),
            (None, "Failed", next),
            (Some("redis:7.2"), "Pending", done),
            (Some("redis:7.4"), "Running", "redis:7.4"),
            (Some("redis:7.2@sha256:0"), "Running", "redis:7.2@sha256:0"),
            (Some(image::REDIS), "Running", image::REDIS),
        ] {
            let spec = json!({ "pipeline": { "image": named } });
            let update = json!({ "stage": stage, "since": "2027-01-01T00:00:00Z", "operator": "1", "image": next });
            let patched = resolved(&spec, &json!({ "image": done, "update": update })).unwrap();
            assert_eq!(patched.data.container.image, expected, "{named:?} {stage}");
            let plain = resolved(&spec, &Value::Null).unwrap();
            assert_eq!(patched.template_hashes, plain.template_hashes);
        }
    }
}
