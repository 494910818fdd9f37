//! What every cluster has that no program makes: kube-proxy's right, the storage classes.

use anyhow::{Context, Result};
use k8s_openapi::api::{rbac::v1::ClusterRoleBinding, storage::v1::StorageClass};
use kube::{
    Api,
    api::{Patch, PatchParams},
};
use serde_json::{Value, json};

use super::{Cluster, volume};

impl Cluster {
    /// Creates it.
    pub(super) async fn furnish(&self) -> Result<()> {
        let binding = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "ClusterRoleBinding",
            "metadata": { "name": "kube-proxy" },
            "roleRef": {
                "apiGroup": "rbac.authorization.k8s.io",
                "kind": "ClusterRole",
                "name": "system:node-proxier",
            },
            "subjects": [{
                "apiGroup": "rbac.authorization.k8s.io",
                "kind": "User",
                "name": "system:kube-proxy",
            }],
        });
        let client = self.client().await?;
        self.look("the roles and classes are there", async || {
            let bindings: Api<ClusterRoleBinding> = Api::all(client.clone());
            let classes: Api<StorageClass> = Api::all(client.clone());
            apply(&bindings, "kube-proxy", &binding).await?;
            for (name, mode) in volume::CLASSES {
                apply(&classes, name, &class(name, mode)).await?;
            }
            Ok(())
        })
        .await
    }
}

fn class(name: &str, binding_mode: &str) -> Value {
    let is_default = name == volume::DEFAULT_CLASS;
    json!({
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {
            "name": name,
            "annotations": { "storageclass.kubernetes.io/is-default-class": is_default.to_string() },
        },
        "provisioner": volume::PROVISIONER,
        "volumeBindingMode": binding_mode,
        "allowVolumeExpansion": true,
    })
}

async fn apply<K>(api: &Api<K>, name: &str, object: &Value) -> Result<()>
where
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    api.patch(
        name,
        &PatchParams::apply("testbed").force(),
        &Patch::Apply(object),
    )
    .await
    .map(drop)
    .with_context(|| format!("creating {name}"))
}
