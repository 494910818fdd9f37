//! Makes generated passwords and the CA live as long as the group's volumes. Pure.
//!
//! Kubernetes deletes an object once all its owners are gone. With the PVCs as further owners, these Secrets outlast a
//! Pipeline whose volumes are retained, and a recreated Pipeline adopts them.

use k8s_openapi::{api::core::v1::Secret, apimachinery::pkg::apis::meta::v1::OwnerReference};
use kube::ResourceExt as _;

use crate::{
    api::label, controller::plan::input::view::GroupView, kubernetes::kind::Object, render::hash,
};

/// Adds the PVCs to the owners of those Secrets among the rendered objects.
pub(crate) fn share_with_volumes(now: &GroupView<'_>, rendered: &mut [Object]) {
    let names = &now.desired.names;
    let claims = now.observed.claims.values().filter(|it| !it.leaving);
    let owners: Vec<OwnerReference> = claims
        .filter(|it| it.volume.has_template_name)
        .map(|claim| OwnerReference {
            api_version: "v1".to_owned(),
            kind: "PersistentVolumeClaim".to_owned(),
            name: claim.name.clone(),
            uid: claim.uid.clone(),
            ..OwnerReference::default()
        })
        .collect();
    if owners.is_empty() {
        return;
    }
    let mut kept = vec![names.users_secret(), names.auth_secret(), names.ca_secret()];
    kept.extend(now.desired.credentials.bindings.generated.keys().cloned());
    for object in rendered {
        let secret = object.downcast::<Secret>();
        if let Some(mut secret) = secret.filter(|it| kept.contains(&it.name_any())).cloned() {
            secret.owner_references_mut().extend_from_slice(&owners);
            secret.annotations_mut().remove(label::HASH);
            *object = hash::stamp(secret).into();
        }
    }
}
