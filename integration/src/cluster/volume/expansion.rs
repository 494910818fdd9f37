//! Expands volumes as a CSI resizer would. Directories have no size, so only the objects change.
//!
//! With the class parameter `expansion: offline`, a claim reports `FileSystemResizePending` until its pod is gone.

use anyhow::{Context, Result};
use k8s_openapi::{
    api::{
        core::v1::{PersistentVolume, PersistentVolumeClaim, Pod},
        storage::v1::StorageClass,
    },
    apimachinery::pkg::{api::resource::Quantity, apis::meta::v1::Time},
    jiff::Timestamp,
};
use kube::{
    Api, Client, ResourceExt as _,
    api::{ListParams, Patch, PatchParams},
};
use serde_json::json;

use super::PAUSE;

/// The size that a bound claim requests and does not have.
pub(super) fn requested(claim: &PersistentVolumeClaim) -> Option<&Quantity> {
    let requests = claim.spec.as_ref()?.resources.as_ref()?.requests.as_ref()?;
    let capacity = claim.status.as_ref()?.capacity.as_ref()?.get("storage")?;
    requests.get("storage").filter(|size| *size != capacity)
}

pub(super) async fn expand(client: Client, claim: PersistentVolumeClaim) -> Result<()> {
    let (name, namespace) = (claim.name_any(), claim.namespace().unwrap_or_default());
    let spec = claim.spec.clone().unwrap_or_default();
    let claims = Api::<PersistentVolumeClaim>::namespaced(client.clone(), &namespace);
    let class = spec.storage_class_name.context("the claim has a class")?;
    let class = Api::<StorageClass>::all(client.clone()).get(&class).await?;
    let mode = class.parameters.unwrap_or_default().remove("expansion");
    let parameters = PatchParams::default();
    if mode.as_deref() == Some("offline") {
        let conditions = claim.status.as_ref().and_then(|it| it.conditions.as_ref());
        if conditions.is_none() {
            let pending = Patch::Merge(json!({ "status": { "conditions": [{
                "type": "FileSystemResizePending",
                "status": "True",
                "lastTransitionTime": Time(Timestamp::now()),
            }] } }));
            // This change brings the claim here again.
            claims.patch_status(&name, &parameters, &pending).await?;
            return Ok(());
        }
        unmounted(&Api::namespaced(client.clone(), &namespace), &name).await?;
    }
    let capacity = json!({ "storage": requested(&claim) });
    let grown = Patch::Merge(json!({ "status": { "capacity": capacity, "conditions": null } }));
    claims.patch_status(&name, &parameters, &grown).await?;
    let volume = spec.volume_name.context("the claim is bound")?;
    let grown = Patch::Merge(json!({ "spec": { "capacity": capacity } }));
    let volumes = Api::<PersistentVolume>::all(client);
    volumes.patch(&volume, &parameters, &grown).await?;
    Ok(())
}

/// Waits until the pods that mount a claim now are gone.
async fn unmounted(pods: &Api<Pod>, claim: &str) -> Result<()> {
    let mounts = |pod: &&Pod| {
        let volumes = pod.spec.iter().flat_map(|it| it.volumes.iter().flatten());
        let mut claims = volumes.filter_map(|it| it.persistent_volume_claim.as_ref());
        claims.any(|it| it.claim_name == claim)
    };
    let all = pods.list(&ListParams::default()).await?.items;
    for pod in all.iter().filter(mounts) {
        let name = pod.name_any();
        while pods.get_metadata_opt(&name).await?.and_then(|it| it.uid()) == pod.uid() {
            tokio::time::sleep(PAUSE).await;
        }
    }
    Ok(())
}
