//! Validates `spec.services`.

use super::{Problems, metadata};
use crate::api::{AdditionalService, ServicesSpec, rule};

pub(super) fn resolve(spec: &ServicesSpec, problems: &mut Problems) -> ServicesSpec {
    let ServicesSpec {
        master,
        replicas,
        discovery,
        additional,
        master_requires_readiness: _,
    } = spec;
    for (name, options) in [
        ("master", master),
        ("replicas", replicas),
        ("discovery", discovery),
    ] {
        let field = format!("spec.services.{name}");
        metadata::check(&field, &options.labels, &options.annotations, problems);
    }
    for AdditionalService { name, .. } in additional {
        if name.starts_with("pipeline-") || name.starts_with("duke-") {
            problems.add(
                format!("spec.services.additional[{name}]"),
                rule::SERVICE_NAME,
            );
        }
    }
    spec.clone()
}
