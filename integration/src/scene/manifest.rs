//! Applies YAML as it stands in examples and charts.

use anyhow::{Context, Result};
use kube::{
    api::{Api, DynamicObject, Patch, PatchParams},
    core::GroupVersionKind,
    discovery,
};
use serde_json::Value;

use super::Scene;

impl Scene {
    /// Applies every document of a YAML text, as `kubectl apply` does.
    ///
    /// # Errors
    /// When a document is not an object, or the API server refuses it.
    pub async fn apply(&self, yaml: &str) -> Result<()> {
        self.send(yaml, false).await
    }

    /// Sees that the API server would take them, and makes none.
    ///
    /// # Errors
    /// As [`apply`](Self::apply).
    pub async fn validate(&self, yaml: &str) -> Result<()> {
        self.send(yaml, true).await
    }

    async fn send(&self, yaml: &str, is_dry_run: bool) -> Result<()> {
        for object in documents(yaml)? {
            let api = self.api_of(&object).await?;
            let name = object
                .metadata
                .name
                .clone()
                .context("the object has a name")?;
            let mut parameters = PatchParams::apply("integration").force();
            parameters.dry_run = is_dry_run;
            parameters.field_validation = Some(kube::api::ValidationDirective::Strict);
            api.patch(&name, &parameters, &Patch::Apply(&object))
                .await
                .with_context(|| format!("applying {name}"))?;
        }
        Ok(())
    }

    async fn api_of(&self, object: &DynamicObject) -> Result<Api<DynamicObject>> {
        let types = object.types.clone().context("the object has a kind")?;
        let kind = GroupVersionKind::try_from(&types)?;
        let (resource, capabilities) = discovery::pinned_kind(&self.client, &kind)
            .await
            .with_context(|| format!("looking up kind {}", types.kind))?;
        Ok(if capabilities.scope == discovery::Scope::Namespaced {
            let namespace = object.metadata.namespace.clone();
            Api::namespaced_with(
                self.client.clone(),
                namespace.as_deref().unwrap_or(&self.namespace),
                &resource,
            )
        } else {
            Api::all_with(self.client.clone(), &resource)
        })
    }
}

/// Splits a YAML text into its objects.
fn documents(yaml: &str) -> Result<Vec<DynamicObject>> {
    let values: Vec<Value> = serde_saphyr::from_multiple(yaml).context("reading YAML")?;
    values
        .into_iter()
        .filter(|value| !value.is_null())
        .map(|value| serde_json::from_value(value).context("reading an object"))
        .collect()
}
