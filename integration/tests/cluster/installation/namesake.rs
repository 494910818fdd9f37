//! Another product has a kind `Pipeline`, too, as Tekton has.

use anyhow::{Result, ensure};
use integration::scene::patiently;
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::Group,
};

/// The other product's definition, with Tekton's names.
const DEFINITION: &str = r"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: pipelines.tekton.dev }
spec:
  group: tekton.dev
  scope: Namespaced
  names: { kind: Pipeline, plural: pipelines, singular: pipeline }
  versions:
    - { name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }
";
/// One of its objects, called as ours is.
const NAMESAKE: &str = "{ apiVersion: tekton.dev/v1, kind: Pipeline, metadata: { name: demo } }";

/// Who deletes all `pipelines` means the other product's, and who asks for `pl` means ours.
async fn are_told_apart(group: &Group<'_>) -> Result<()> {
    let kubectl = async |words: &[&str]| {
        let words = [words, &["-n", &group.scene.namespace, "-o", "name"]].concat();
        group.bed.kubectl(&words).await
    };
    patiently("the other kind is served", SETTLE, async || {
        group.scene.apply(NAMESAKE).await
    })
    .await?;
    let deleted = kubectl(&["delete", "pipelines", "--all"]).await?;
    ensure!(deleted.trim() == "pipeline.tekton.dev/demo", "{deleted}");
    let left = kubectl(&["get", "pl"]).await?;
    ensure!(left.trim() == "pipeline.kubernetes.lol/demo", "{left}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn who_deletes_all_pipelines_of_another_product_deletes_no_group() -> Result<()> {
    let bed = Bed::alone().await?;
    let group = Group::whole(&bed, "namesake", &json!({})).await?;
    group.scene.apply(DEFINITION).await?;
    let outcome = are_told_apart(&group).await;
    bed.kubectl(&["delete", "crd", "pipelines.tekton.dev"])
        .await?;
    outcome?;
    group.settled().await?;
    group.end().await
}
