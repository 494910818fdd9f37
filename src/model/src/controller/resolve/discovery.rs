//! Validates `spec.discovery`.

use super::Problems;
use crate::api::{Pipeline, resolved::Resolved};

pub(super) fn check(pipeline: &Pipeline, resolved: &Resolved, problems: &mut Problems) {
    if !pipeline.spec.asks_for_hostnames() {
        return;
    }
    for service in &resolved.services.additional {
        let mut ordinals = 0..resolved.data.replicas;
        if ordinals.any(|it| resolved.names.pod_service(it) == service.name) {
            let field = format!("spec.services.additional[{}]", service.name);
            problems.add(
                field,
                "a data pod's hostname uses this name; choose another",
            );
        }
    }
}
