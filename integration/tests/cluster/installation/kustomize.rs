//! Kustomize: what kubectl makes of the base and of the example overlay. Needs kubectl only, no cluster.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use integration::{build, place, process};
use serde_json::Value;
use tokio::process::Command;

/// The namespace in which the kubelets' Leases are: its role must stay there.
const NODE_LEASES: &str = "kube-node-lease";

/// The objects that `kubectl kustomize` makes of a folder below `example/kustomize`.
async fn objects(folder: &str) -> Result<Vec<Value>> {
    let programs = build::ensure_programs(build::KUBERNETES).await?;
    let folder = place::workspace().join("example/kustomize").join(folder);
    let mut kubectl = Command::new(&programs.kubectl);
    let yaml = process::run(kubectl.arg("kustomize").arg(folder)).await?;
    serde_saphyr::from_multiple(&yaml).context("reading what kustomize made")
}

fn kinds(objects: &[Value]) -> Vec<&str> {
    let kinds = objects.iter().filter_map(|object| object["kind"].as_str());
    let mut kinds: Vec<&str> = kinds.collect();
    kinds.sort_unstable();
    kinds
}

#[tokio::test]
async fn the_overlay_moves_all_of_the_operator() -> Result<()> {
    let (base, overlay) = (objects("base").await?, objects("overlay").await?);
    let mut expected = kinds(&base);
    expected.push("Namespace");
    expected.sort_unstable();
    ensure!(kinds(&overlay) == expected, "{:?}", kinds(&overlay));

    let of_objects = overlay
        .iter()
        .map(|object| &object["metadata"]["namespace"]);
    let namespaces: BTreeSet<&str> = of_objects.filter_map(Value::as_str).collect();
    ensure!(
        namespaces == BTreeSet::from([NODE_LEASES, "pipeline-operator"]),
        "{namespaces:?}"
    );
    let subjects = overlay.iter().filter_map(|o| o["subjects"].as_array());
    for subject in subjects.flatten() {
        ensure!(subject["namespace"] == "pipeline-operator", "{subject}");
    }
    Ok(())
}

#[tokio::test]
async fn the_overlay_changes_the_image_of_operator_and_dukes() -> Result<()> {
    let overlay = objects("overlay").await?;
    let mut deployments = overlay.iter().filter(|o| o["kind"] == "Deployment");
    let spec = &deployments.next().context("there is a Deployment")?["spec"];
    let container = &spec["template"]["spec"]["containers"][0];
    let image = container["image"].as_str().context("it has an image")?;
    ensure!(image.starts_with("registry.example.com/"), "{image}");
    let environment = container["env"].as_array().context("it has variables")?;
    let of_dukes = environment.iter().find(|v| v["name"] == "DUKE_IMAGE");
    ensure!(
        of_dukes.is_some_and(|v| v["value"] == image),
        "{of_dukes:?}"
    );
    ensure!(spec["replicas"] == 3, "{}", spec["replicas"]);
    Ok(())
}
