//! Resolves `spec.pipeline.storage` to an `emptyDir` volume or a claim template.

use k8s_openapi::{
    api::core::v1::{PersistentVolumeClaimSpec, VolumeResourceRequirements},
    apimachinery::pkg::api::resource::Quantity,
};

use super::Problems;
use crate::{
    api::{
        ClaimTemplate, StorageSpec,
        names::DATA_VOLUME,
        resolved::{Claim, Storage},
        rule,
    },
    render::stateful_set::VOLUMES,
};

pub(super) fn resolve(spec: StorageSpec, problems: &mut Problems) -> Storage {
    let StorageSpec {
        keep_after_deletion,
        empty_dir,
        persistent_volume_claim,
        size,
        storage_class_name,
    } = spec;
    let field = "spec.pipeline.storage";
    if empty_dir.is_some() && persistent_volume_claim.is_some() {
        problems.add(
            field,
            "emptyDir and persistentVolumeClaim are mutually exclusive; remove one",
        );
    }
    let is_long = empty_dir.is_some() || persistent_volume_claim.is_some();
    if is_long && (size.is_some() || storage_class_name.is_some()) {
        problems.add(field, rule::STORAGE_SHORTHAND);
    } else if size.is_none() && storage_class_name.is_some() {
        problems.add(
            field,
            "this group has no default volume, so storageClassName needs size",
        );
    }
    let shorthand = size.map(|size| claim_of(size, storage_class_name));
    let Some(ClaimTemplate { metadata, mut spec }) = persistent_volume_claim.or(shorthand) else {
        return Storage::EmptyDir(empty_dir.unwrap_or_default());
    };
    let requests = spec
        .resources
        .as_ref()
        .and_then(|resources| resources.requests.as_ref());
    if !requests.is_some_and(|requests| requests.contains_key("storage")) {
        problems.add(
            format!("{field}.persistentVolumeClaim.spec.resources.requests.storage"),
            "required; set a volume size such as 1Gi",
        );
    }
    spec.access_modes
        .get_or_insert_with(|| vec!["ReadWriteOnce".to_owned()]);
    let metadata = metadata.unwrap_or_default();
    let name = metadata.name.unwrap_or_else(|| DATA_VOLUME.to_owned());
    if VOLUMES.contains(&name.as_str()) {
        problems.add(
            format!("{field}.persistentVolumeClaim.metadata.name"),
            format!("the operator uses the volume name {name}; choose another name"),
        );
    }
    Storage::Claim(Box::new(Claim {
        name,
        labels: metadata.labels,
        annotations: metadata.annotations,
        spec,
        keep: keep_after_deletion,
    }))
}

fn claim_of(size: String, storage_class_name: Option<String>) -> ClaimTemplate {
    ClaimTemplate {
        metadata: None,
        spec: PersistentVolumeClaimSpec {
            resources: Some(VolumeResourceRequirements {
                requests: Some([("storage".to_owned(), Quantity(size))].into()),
                limits: None,
            }),
            storage_class_name,
            ..PersistentVolumeClaimSpec::default()
        },
    }
}
