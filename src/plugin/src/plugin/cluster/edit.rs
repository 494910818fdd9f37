//! Writes to a Pipeline or `ShardedPipeline` without taking any field from its manifest.
//!
//! The API server makes the author of each write the manager of the changed fields. A later server-side apply could then neither
//! change those fields nor remove the section around them. The plugin therefore gives them up after each write. A field without a
//! manager stays until a manifest sets it or removes its section.

use anyhow::{Context as _, bail};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{FieldsV1, ManagedFieldsEntry};
use kube::{
    Resource, ResourceExt as _,
    api::{ObjectMeta, Patch, PatchParams, PostParams},
};
use serde_json::{Value, json};

use super::Cluster;
use crate::{
    kubernetes::{decode::Decode, request::Api},
    plugin::output::{error::describe, progress::note},
};

/// The field manager of the plugin's writes.
pub(crate) const MANAGER: &str = "pipeline-plugin";
/// A status update makes an attempt fail.
const RELEASE_ATTEMPTS: u32 = 10;

/// For a create or replace, which [`release`] must follow.
pub(crate) fn post_parameters() -> PostParams {
    PostParams {
        dry_run: false,
        field_manager: Some(MANAGER.to_owned()),
    }
}

/// Creates an object from JSON, or replaces the one whose `resourceVersion` it has.
///
/// A typed spec would also write fields that the user has left to a class, such as `replicas: 3`.
pub(crate) async fn put<K: Clone + Decode + Resource<DynamicType = ()> + 'static>(
    cluster: &Cluster,
    object: &Value,
) -> anyhow::Result<()> {
    let kind = kube::core::Request::new(K::url_path(&(), Some(cluster.namespace.as_str())));
    let (metadata, body) = (&object["metadata"], object.to_string().into_bytes());
    let mut request = match metadata["resourceVersion"]
        .as_str()
        .and_then(|_| metadata["name"].as_str())
    {
        Some(name) => kind.replace(name, &post_parameters(), body)?,
        None => kind.create(&post_parameters(), body)?,
    };
    let strict = format!("{}&fieldValidation=Strict", request.uri());
    *request.uri_mut() = strict.parse()?;
    let reply = cluster.client.request_text(request).await?;
    let written = Box::new(K::decode(reply.as_bytes())?);
    release(&cluster.api::<K>(), &*written).await;
    Ok(())
}

/// Applies a merge patch, and returns the object as that left it.
pub(crate) async fn patch<K: Clone + Decode + Resource + 'static>(
    api: &Api<K>,
    name: &str,
    patch: Value,
) -> kube::Result<K> {
    // An older CRD would otherwise drop a field silently.
    let parameters = PatchParams::apply(MANAGER).validation_strict();
    let written = api.patch(name, &parameters, &Patch::Merge(patch)).await?;
    release(api, &written).await;
    Ok(written)
}

/// Gives up the fields that the plugin manages. A failure is only a warning, because the write itself has taken effect.
pub(crate) async fn release<K: Clone + Decode + Resource + 'static>(api: &Api<K>, written: &K) {
    let name = written.name_any();
    if let Err(error) = Box::pin(try_release(api, &name, written.meta().clone())).await {
        note(&format!(
            "Warning: the next server-side apply of {name} may conflict with the field manager {MANAGER}: {}",
            describe(error)
        ));
    }
}

async fn try_release<K: Clone + Decode + Resource + 'static>(
    api: &Api<K>,
    name: &str,
    mut metadata: ObjectMeta,
) -> anyhow::Result<()> {
    for _ in 0..RELEASE_ATTEMPTS {
        let Some(entries) = released(&metadata) else {
            return Ok(());
        };
        let patch = json!({ "metadata": { "resourceVersion": metadata.resource_version, "managedFields": entries } });
        let (parameters, patch) = (PatchParams::apply(MANAGER), Patch::Merge(patch));
        match api.patch(name, &parameters, &patch).await {
            Err(kube::Error::Api(refusal)) if refusal.code == 409 => {}
            written => return written.map(drop).context("updating its managedFields"),
        }
        metadata = api.get_metadata(name).await?.metadata;
    }
    bail!("it keeps changing")
}

/// The managed fields without those of the plugin, or `None` if it has none.
///
/// Its entry stays, with only the `spec` key itself. In an object without entries, the first apply would assign every field to the
/// manager `before-first-apply`.
fn released(metadata: &ObjectMeta) -> Option<Vec<ManagedFieldsEntry>> {
    let before = metadata.managed_fields.as_ref()?;
    let mut entries = before.clone();
    for entry in &mut entries {
        if entry.manager.as_deref() == Some(MANAGER) {
            entry.fields_v1 = Some(FieldsV1(json!({ "f:spec": {} })));
        }
    }
    (entries != *before).then_some(entries)
}

/// Refuses to change a field that a server-side apply has set, because the next one would undo the change.
pub(crate) fn ensure_not_applied(metadata: &ObjectMeta, path: &[&str]) -> anyhow::Result<()> {
    for entry in metadata.managed_fields.iter().flatten() {
        let fields = entry.fields_v1.as_ref().map(|it| &it.0);
        let field = path.iter().fold(fields, |found, name| {
            found.and_then(|it| it.get(format!("f:{name}")))
        });
        if field.is_some() && entry.operation.as_deref() == Some("Apply") {
            bail!(
                "{} is set in the manifest that {} applies, so the next apply would undo this command; \
                 change it in that manifest, or remove it there and repeat the command",
                path.join("."),
                entry.manager.as_deref().unwrap_or_default()
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use hyper::{Request, Response};
    use kube::client::Body;

    use super::*;
    use crate::api::Pipeline;

    fn entry(manager: &str, operation: &str, spec: &Value) -> Value {
        json!({ "manager": manager, "operation": operation, "fieldsV1": { "f:spec": spec } })
    }

    #[tokio::test]
    async fn a_patch_leaves_no_field_to_the_plugin_although_the_status_is_being_written() {
        let helm = entry("helm", "Apply", &json!({ "f:standby": { "f:source": {} } }));
        let object = |version: &str| {
            let own = json!({ "f:standby": { "f:promote": {} } });
            let entries = json!([helm, entry(MANAGER, "Update", &own)]);
            json!({ "metadata": { "name": "tea", "resourceVersion": version, "managedFields": entries }, "spec": {} })
        };
        let conflict = json!({ "status": "Failure", "code": 409 });
        let replies = [
            (200_u16, object("1")),
            (409, conflict),
            (200, object("2")),
            (200, object("3")),
        ];
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let server = tokio::spawn(async move {
            let mut last = Vec::new();
            for (code, body) in replies {
                let (request, sender) = handle.next_request().await.unwrap();
                last = request.into_body().collect_bytes().await.unwrap().to_vec();
                let body = Body::from(body.to_string().into_bytes());
                sender.send_response(Response::builder().status(code).body(body).unwrap());
            }
            last
        });
        let api: Api<Pipeline> = Api::namespaced(kube::Client::new(service, "tea"), "tea");
        let change = json!({ "spec": { "standby": { "promote": "WhenFenced" } } });
        Box::pin(patch(&api, "tea", change)).await.unwrap();
        let last: Value = serde_json::from_slice(&server.await.unwrap()).unwrap();
        let entries = json!([helm, entry(MANAGER, "Update", &json!({}))]);
        let expected = json!({ "resourceVersion": "2", "managedFields": entries });
        assert_eq!(last["metadata"], expected);
        assert_eq!(
            released(&ObjectMeta::decode_value(&expected).unwrap()),
            None
        );
    }

    #[test]
    fn only_a_field_of_an_applied_manifest_is_refused() {
        let entries = json!([
            entry("helm", "Apply", &json!({ "f:paused": {} })),
            entry("kubectl-patch", "Update", &json!({ "f:hibernated": {} })),
        ]);
        let metadata = ObjectMeta::decode_value(&json!({ "managedFields": entries })).unwrap();
        let refusal = ensure_not_applied(&metadata, &["spec", "paused"]).unwrap_err();
        let expected = "spec.paused is set in the manifest that helm applies";
        assert!(refusal.to_string().starts_with(expected), "{refusal}");
        assert!(ensure_not_applied(&metadata, &["spec", "hibernated"]).is_ok());
    }
}
