//! Validates `spec.maintenance.growTo`.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use super::Problems;
use crate::api::{
    maintenance::growth,
    quantity,
    resolved::{Resolved, Storage},
};

pub(super) fn check(resolved: &Resolved, problems: &mut Problems) {
    let spec = resolved.maintenance.as_ref();
    let Some(bounds) = spec.and_then(|it| it.grow_to.as_ref()) else {
        return;
    };
    let limits = resolved.data.container.resources.limits.as_ref();
    let limit = limits.and_then(|it| it.get("memory"));
    let volume = match &resolved.data.storage {
        Storage::Claim(claim) => quantity::requested_size(&claim.spec),
        Storage::EmptyDir(_) => None,
    };
    for (name, bound, start, field) in [
        ("memory", &bounds.memory, limit, "resources.limits.memory"),
        ("storage", &bounds.storage, volume, "storage.size"),
    ] {
        if let Some(why) = bound.as_ref().and_then(|it| mistake(it, start, field)) {
            problems.add(format!("spec.maintenance.growTo.{name}"), why);
        }
    }
}

/// Why `bound` is not a valid growth limit for the initial size `start`, which `field` sets.
fn mistake(bound: &String, start: Option<&Quantity>, field: &str) -> Option<String> {
    let Some(bytes) = growth::bytes(Some(bound)) else {
        return Some(format!("must be a size such as 8Gi, not {bound:?}"));
    };
    let Some((Quantity(text), least)) = start.and_then(|it| Some((it, quantity::bytes(it)?)))
    else {
        return Some(format!(
            "needs a size to grow from; set spec.pipeline.{field} to a size such as 1Gi"
        ));
    };
    (bytes < least).then(|| {
        let example = (least >> 30) * 2 + 2;
        format!("must be at least the initial size of {text}, such as {example}Gi, not {bound}")
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::{
        api::Pipeline,
        controller::resolve::{Defaults, resolve},
        kubernetes::decode::Decode as _,
    };

    fn error(data: &Value, field: &str, bound: &str) -> Option<String> {
        let object = json!({
            "apiVersion": "kubernetes.lol/v1", "kind": "Pipeline", "metadata": { "name": "shop" },
            "spec": { "pipeline": data, "maintenance": { "growTo": { field: bound } } },
        });
        let pipeline = Pipeline::decode_value(&object).unwrap();
        let resolved = resolve(&pipeline, &Defaults::default());
        resolved.err().map(|it| it.to_string())
    }

    #[test]
    fn an_invalid_bound_is_refused_with_the_field_and_an_example() {
        let sized =
            json!({ "resources": { "limits": { "memory": "1Gi" } }, "storage": { "size": "1Gi" } });
        for field in ["memory", "storage"] {
            assert_eq!(error(&sized, field, "1Gi"), None);
            let wrong = ["8gb", "", "0", "-2Gi", "8000m", "512Mi", "1e99"].map(|it| (&sized, it));
            for (data, bound) in wrong.into_iter().chain([(&json!({}), "8Gi")]) {
                let error = error(data, field, bound).unwrap();
                let path = format!("spec.maintenance.growTo.{field}: ");
                assert!(error.starts_with(&path), "{error}");
                assert!(error.contains("such as"), "{error}");
            }
        }
    }
}
