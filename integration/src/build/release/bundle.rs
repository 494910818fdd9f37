//! The bundle for the Operator Lifecycle Manager, by which operators are installed on `OpenShift`.
//!
//! Made of the operator's manifest, so that permissions and Deployment are written down once.

use std::{collections::BTreeMap, fs, path::Path, process::Stdio};

use anyhow::{Context, Result, ensure};
use pipeline_model::api::{
    crd, crd_yaml,
    image::{EXPORTER, REDIS, SHARDED},
};
use serde_json::{Value, json};
use tokio::process::Command;

use super::VERSION;
use crate::{build, place};

/// The package's name in catalogues; that of the operator's objects, too.
const NAME: &str = "pipelineoperator";
/// Where subscribers get this version from.
const CHANNEL: &str = "alpha";
/// What is shown as the form's first content when somebody makes a Pipeline in a console.
const EXAMPLES: &[&str] = &[
    "example/pipeline.yaml",
    "example/production.yaml",
    "example/sharded/pipeline.yaml",
    "example/classes/preview.yaml",
];
const SUMMARY: &str = "Runs highly available Redis and Valkey replication groups on Kubernetes";
/// What tells the manager how to read the bundle: in a file of it, and as labels of its image.
pub(super) const ANNOTATIONS: &[(&str, &str)] = &[
    (
        "operators.operatorframework.io.bundle.mediatype.v1",
        "registry+v1",
    ),
    (
        "operators.operatorframework.io.bundle.manifests.v1",
        "manifests/",
    ),
    (
        "operators.operatorframework.io.bundle.metadata.v1",
        "metadata/",
    ),
    ("operators.operatorframework.io.bundle.package.v1", NAME),
    ("operators.operatorframework.io.bundle.channels.v1", CHANNEL),
    (
        "operators.operatorframework.io.bundle.channel.default.v1",
        CHANNEL,
    ),
];
const DESCRIPTION: &str = "\
Makes highly available groups of Redis or Valkey from a `Pipeline`: a master, its replicas, and Dukes, a failover \
sentinel that speaks Redis Sentinel's protocol. Clients connect with any library that knows Sentinel, or to a Service \
that always leads to the master.

Failovers need neither the operator nor the API server. Passwords, TLS, volumes, backups and metrics are a field each.

Each pod of a Pipeline holds all data. A ShardedPipeline spreads it over several masters in Cluster mode.";

/// Writes the bundle's two folders, `manifests` and `metadata`, from the source tree at `source`.
///
/// # Errors
/// When the operator's manifest lacks something that the bundle needs.
pub fn write(source: &Path, output: &Path) -> Result<()> {
    let read = |file: &str| {
        let text =
            fs::read_to_string(source.join(file)).with_context(|| format!("reading {file}"))?;
        serde_saphyr::from_multiple::<Value>(&text).with_context(|| format!("reading {file}"))
    };
    let objects = read("example/operator.yaml")?;
    let mut examples = Vec::new();
    for file in EXAMPLES {
        examples.extend(read(file)?);
    }
    let manifests = place::folder(output.join("manifests"))?;
    let metadata = place::folder(output.join("metadata"))?;
    let version = service_version(&objects, &examples)?;
    let annotations: BTreeMap<&str, &str> = ANNOTATIONS.iter().copied().collect();
    for suffix in ["binding", "edit", "view"] {
        let role = named(&objects, "ClusterRole", &format!("{NAME}-{suffix}"))?;
        let path = manifests.join(format!("{suffix}.clusterrole.yaml"));
        fs::write(&path, serde_saphyr::to_string(role)?)
            .with_context(|| format!("writing {}", path.display()))?;
    }
    for (path, text) in [
        (
            manifests.join(format!("{NAME}.clusterserviceversion.yaml")),
            serde_saphyr::to_string(&version)?,
        ),
        (manifests.join("pipeline.crd.yaml"), crd_yaml()),
        (
            manifests.join("shardedpipeline.crd.yaml"),
            crd::sharded_crd_yaml(),
        ),
        (
            manifests.join("pipelineclass.crd.yaml"),
            crd::class_crd_yaml(),
        ),
        (
            metadata.join("annotations.yaml"),
            serde_saphyr::to_string(&json!({ "annotations": annotations }))?,
        ),
    ] {
        fs::write(&path, text).with_context(|| format!("writing {}", path.display()))?;
    }
    Ok(())
}

fn named<'a>(objects: &'a [Value], kind: &str, name: &str) -> Result<&'a Value> {
    let mut found = objects.iter().filter(|object| object["kind"] == kind);
    let found = found.find(|object| object["metadata"]["name"] == name);
    found.with_context(|| format!("the operator's manifest has no {kind} {name}"))
}

/// The rules of all Roles in a namespace, or of those in all others.
fn role_rules(objects: &[Value], is_own: impl Fn(&Value) -> bool) -> Vec<Value> {
    let roles = objects.iter().filter(|object| object["kind"] == "Role");
    let roles = roles.filter(|role| is_own(&role["metadata"]["namespace"]));
    let lists = roles.filter_map(|role| role["rules"].as_array());
    lists.flatten().cloned().collect()
}

/// What catalogues show of the CRDs.
fn owned_kinds() -> [Value; 3] {
    let owned = [
        (
            crd::definition(),
            "A group of Redis or Valkey servers: a master, its replicas, and the Dukes that watch them",
        ),
        (
            crd::sharded_definition(),
            "A Valkey or Redis cluster in which each shard is a Pipeline",
        ),
        (
            crd::class_definition(),
            "Defaults and limits that the groups of all namespaces can share",
        ),
    ];
    owned.map(|(definition, description)| {
        json!({
            "name": definition.metadata.name,
            "kind": definition.spec.names.kind,
            "version": definition.spec.versions.first().map(|version| &version.name),
            "displayName": definition.spec.names.kind,
            "description": description,
        })
    })
}

/// The `ClusterServiceVersion`: what is installed, and what catalogues show of it.
fn service_version(objects: &[Value], examples: &[Value]) -> Result<Value> {
    let deployment = named(objects, "Deployment", NAME)?;
    let image = &deployment["spec"]["template"]["spec"]["containers"][0]["image"];
    let home = &deployment["metadata"]["namespace"];
    let role = named(objects, "ClusterRole", NAME)?;
    let mut everywhere = role["rules"].as_array().context("it has rules")?.clone();
    // The manager grants roles in all namespaces together, but not in kube-node-lease alone.
    everywhere.extend(role_rules(objects, |namespace| namespace != home));
    let grant = |rules: Vec<Value>| json!([{ "serviceAccountName": NAME, "rules": rules }]);
    let modes = [
        "OwnNamespace",
        "SingleNamespace",
        "MultiNamespace",
        "AllNamespaces",
    ];
    let modes = modes.map(|mode| json!({ "type": mode, "supported": mode == "AllNamespaces" }));
    Ok(json!({
        "apiVersion": "operators.coreos.com/v1alpha1",
        "kind": "ClusterServiceVersion",
        "metadata": {
            "name": format!("{NAME}.v{VERSION}"),
            "namespace": "placeholder",
            "annotations": {
                "alm-examples": serde_json::to_string_pretty(examples)?,
                "capabilities": "Seamless Upgrades",
                "categories": "Database",
                "containerImage": image,
                "description": SUMMARY,
                // Any earlier version may be replaced by this one.
                "olm.skipRange": format!("<{VERSION}"),
            },
        },
        "spec": {
            "displayName": "Pipeline operator for Redis and Valkey",
            "description": DESCRIPTION,
            "version": VERSION,
            "maturity": CHANNEL,
            "minKubeVersion": "1.30.0",
            "keywords": ["redis", "valkey", "sentinel"],
            "provider": { "name": "pipeline-operator" },
            "installModes": modes,
            "customresourcedefinitions": { "owned": owned_kinds() },
            "install": {
                "strategy": "deployment",
                "spec": {
                    "deployments": [{ "name": NAME, "spec": deployment["spec"] }],
                    "clusterPermissions": grant(everywhere),
                    "permissions": grant(role_rules(objects, |namespace| namespace == home)),
                },
            },
            "relatedImages": [
                { "name": NAME, "image": image },
                { "name": "redis", "image": REDIS },
                { "name": "valkey", "image": SHARDED },
                { "name": "exporter", "image": EXPORTER },
            ],
        },
    }))
}

/// Has the makers' own validator look at a bundle.
///
/// # Errors
/// When it finds a mistake, or cannot be built.
pub async fn validate(bundle: &Path) -> Result<()> {
    let output = Command::new(build::ensure_operator_verify().await?)
        .args(["manifests", "--operatorhub_validate", "--object_validate"])
        .arg(bundle.join("manifests"))
        .stdin(Stdio::null())
        .output()
        .await
        .context("starting the validator of bundles")?;
    // It succeeds whatever it finds, and tells mistakes from advice in words only.
    let said = String::from_utf8_lossy(&output.stderr);
    let is_good = output.status.success() && !said.contains("level=error");
    ensure!(is_good, "the bundle is refused: {said}");
    Ok(())
}
