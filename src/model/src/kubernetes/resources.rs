//! The CPU and memory of a pod's containers, which Kubernetes can change in place. Pure.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, PodSpec, ResourceRequirements};
use serde_json::{Value, json};

use crate::api::quantity::milli;

/// The resources that Kubernetes can change in a running pod.
pub const RESIZABLE: [&str; 2] = ["cpu", "memory"];

/// Quantities by container, `requests` or `limits`, and resource.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Resources(BTreeMap<(String, &'static str, &'static str), String>);

impl Resources {
    /// What a pod or a pod template asks for.
    #[must_use]
    pub fn requested(spec: &PodSpec) -> Self {
        let containers = spec.containers.iter();
        Self::of(containers.filter_map(|it| Some((&it.name, it.resources.as_ref()?))))
    }

    /// What the kubelet has applied.
    #[must_use]
    pub fn actual(pod: &Pod) -> Self {
        let status = pod.status.iter();
        let containers = status.flat_map(|it| it.container_statuses.iter().flatten());
        Self::of(containers.filter_map(|it| Some((&it.name, it.resources.as_ref()?))))
    }

    fn of<'a>(containers: impl Iterator<Item = (&'a String, &'a ResourceRequirements)>) -> Self {
        let mut all = BTreeMap::new();
        for (container, resources) in containers {
            for name in RESIZABLE {
                let [limit, request] =
                    [&resources.limits, &resources.requests].map(|it| it.as_ref()?.get(name));
                // Kubernetes defaults a request to the limit in pods, but not in templates.
                for (kind, value) in [("limits", limit), ("requests", request.or(limit))] {
                    all.extend(value.map(|it| ((container.clone(), kind, name), it.0.clone())));
                }
            }
        }
        Self(all)
    }

    /// Whether every value of `wanted` is here. Admission may have added others.
    #[must_use]
    pub fn includes(&self, wanted: &Self) -> bool {
        let mut wanted = wanted.0.iter();
        wanted.all(|(key, value)| self.0.get(key).is_some_and(|it| milli(it) == milli(value)))
    }

    /// The containers of a strategic merge patch that sets these values, in the order of `pod`, which must not change.
    #[must_use]
    pub fn patch(&self, pod: &PodSpec) -> Vec<Value> {
        let patch = |container: &String| {
            let mut patch = json!({ "name": container });
            for ((_, kind, name), value) in self.0.iter().filter(|(key, _)| key.0 == *container) {
                patch["resources"][*kind][*name] = json!(value);
            }
            patch
        };
        pod.containers.iter().map(|it| patch(&it.name)).collect()
    }
}
