//! Extracts Helm releases from Flux's `HelmRelease` and Argo CD's `Application`.

use anyhow::Context as _;
use serde_json::{Value, json};

use super::known_chart::Reference;
use crate::plugin::source::import::{
    input,
    omission::Omissions,
    tree::{self, first_text},
};

const ELSEWHERE: &str = "these values are not in the input; import the output of `helm get values RELEASE --all`, or inline them";

/// Chart values, with what their wrapper declares about them.
#[derive(Clone, Default)]
pub(super) struct Release {
    /// Precedes paths in messages.
    pub(super) origin: String,
    pub(super) chart: Reference,
    /// Helm's name for the release, if it differs from the name in `metadata`.
    pub(super) helm_name: Option<String>,
    pub(super) metadata: Value,
    pub(super) values: Value,
}

/// Whether the object tells Flux where to find a chart.
pub(in crate::plugin::source::import) fn is_flux_source(object: &Value) -> bool {
    ["HelmChart", "HelmRepository", "OCIRepository"]
        .iter()
        .any(|kind| object["kind"] == *kind)
}

/// `sources` are the input's objects that pass [`is_flux_source`].
pub(super) fn flux(
    origin: String,
    object: &Value,
    sources: &[Value],
    omitted: &mut Omissions,
) -> Release {
    let spec = &object["spec"];
    report(
        &origin,
        object,
        &["spec.valuesFrom", "spec.chart.spec.valuesFiles"],
        omitted,
    );
    if !tree::is_empty(&spec["postRenderers"]) {
        omitted.add(
            tree::join(&origin, "spec.postRenderers"),
            "patches are not converted; use podTemplate",
        );
    }
    let mut chart = flux_chart(object, sources);
    // The installed version settles a range.
    if let Some(installed) = object["status"]["history"][0]["chartVersion"].as_str() {
        installed.clone_into(&mut chart.version);
    }
    let name = first_text(object, &["spec.releaseName", "metadata.name"]);
    let prefix =
        first_text(spec, &["targetNamespace"]).filter(|_| tree::is_empty(&spec["releaseName"]));
    Release {
        origin,
        chart,
        helm_name: prefix
            .zip(name)
            .map(|(prefix, name)| format!("{prefix}-{name}")),
        metadata: json!({
            "name": name,
            "namespace": first_text(object, &["spec.targetNamespace", "metadata.namespace"]),
        }),
        values: spec["values"].clone(),
    }
}

fn flux_chart(release: &Value, sources: &[Value]) -> Reference {
    let spec = &release["spec"];
    let Some(name) = first_text(spec, &["chartRef.name"]) else {
        return flux_template(
            release,
            tree::get(spec, "chart.spec").unwrap_or_else(|| &spec["chart"]),
            sources,
        );
    };
    match find_source(release, &spec["chartRef"], sources) {
        Some(chart) if chart["kind"] == "HelmChart" => {
            flux_template(chart, &chart["spec"], sources)
        }
        Some(oci) => Reference {
            name: chart_name(first_text(oci, &["spec.url"])),
            repository: texts(oci, &["spec.url"]),
            version: first_text(oci, &["spec.ref.semver", "spec.ref.tag"])
                .unwrap_or_default()
                .to_owned(),
            ..Reference::default()
        },
        None => Reference {
            name: chart_name(
                Some(name).filter(|it| !it.contains("redis") && !it.contains("valkey")),
            ),
            alias: name.to_owned(),
            ..Reference::default()
        },
    }
}

/// Reads the spec of a `HelmChart`, or the `chart` section of Flux 1, which is part of `owner`.
fn flux_template(owner: &Value, spec: &Value, sources: &[Value]) -> Reference {
    let mut repository = texts(spec, &["sourceRef.name", "repository", "chart"]);
    if let Some(source) = find_source(owner, &spec["sourceRef"], sources) {
        repository.push_str(&texts(source, &["spec.url"]));
    }
    Reference {
        name: chart_name(first_text(spec, &["chart", "name"])),
        repository,
        version: texts(spec, &["version"]),
        ..Reference::default()
    }
}

fn find_source<'a>(owner: &Value, reference: &Value, sources: &'a [Value]) -> Option<&'a Value> {
    let namespace = first_text(reference, &["namespace"])
        .or_else(|| first_text(owner, &["metadata.namespace"]));
    sources.iter().find(|source| {
        // Kustomize often adds the namespaces later.
        let namespaces = first_text(source, &["metadata.namespace"]).zip(namespace);
        source["kind"] == reference["kind"]
            && source["metadata"]["name"] == reference["name"]
            && namespaces.is_none_or(|(own, desired)| own == desired)
    })
}

pub(super) fn argo(
    origin: &str,
    object: &Value,
    omitted: &mut Omissions,
) -> anyhow::Result<Vec<Release>> {
    let spec = &object["spec"];
    let sources = spec["sources"]
        .as_array()
        .map_or_else(|| std::slice::from_ref(&spec["source"]), Vec::as_slice);
    let mut releases = Vec::new();
    // A source with `ref` only supplies value files to the others.
    for source in sources.iter().filter(|it| it["ref"].is_null()) {
        report(
            origin,
            source,
            &["helm.valueFiles", "helm.fileParameters", "path"],
            omitted,
        );
        let helm = &source["helm"];
        let mut values = helm["valuesObject"].clone();
        if let Some(text) = helm["values"].as_str().filter(|_| values.is_null()) {
            let objects =
                input::objects(text, omitted).with_context(|| format!("{origin}.helm.values"))?;
            values = objects.into_iter().next().unwrap_or_default();
        }
        for parameter in helm["parameters"].as_array().into_iter().flatten() {
            let (name, text) = (
                tree::text(&parameter["name"]),
                tree::text(&parameter["value"]),
            );
            if name.contains(['[', '\\']) || name.split('.').count() > input::DEPTH_MAX {
                omitted.add(
                    tree::join(origin, &name),
                    "this parameter syntax is not supported; move it to valuesObject",
                );
                continue;
            }
            let typed = text.parse::<Value>().ok();
            let typed = typed
                .filter(|it| (it.is_boolean() || it.is_i64()) && parameter["forceString"] != true);
            tree::insert(&mut values, &name, typed.unwrap_or(Value::String(text)));
        }
        releases.push(Release {
            origin: origin.to_owned(),
            chart: argo_chart(source),
            helm_name: None,
            metadata: json!({
                "name": first_text(helm, &["releaseName"]).or_else(|| first_text(object, &["metadata.name"])),
                "namespace": first_text(spec, &["destination.namespace"]),
            }),
            values,
        });
    }
    Ok(releases)
}

fn argo_chart(source: &Value) -> Reference {
    let oci = first_text(source, &["repoURL"]).filter(|url| url.starts_with("oci://"));
    let chart = first_text(source, &["chart"]).or(oci);
    Reference {
        name: chart_name(chart),
        alias: chart_name(first_text(source, &["path"])),
        repository: texts(source, &["repoURL", "chart"]),
        // In a Git source, the revision is not a chart version.
        version: chart
            .map(|_| texts(source, &["targetRevision"]))
            .unwrap_or_default(),
    }
}

/// The values at these paths, each followed by a space.
fn texts(object: &Value, paths: &[&str]) -> String {
    let values = paths.iter().filter_map(|path| tree::get(object, path));
    values.map(|value| tree::text(value) + " ").collect()
}

fn chart_name(path: Option<&str>) -> String {
    path.and_then(|it| it.trim_end_matches('/').rsplit('/').next())
        .unwrap_or_default()
        .to_owned()
}

/// Reports references to values outside the input, by name.
fn report(origin: &str, object: &Value, paths: &[&str], omitted: &mut Omissions) {
    for path in paths {
        let Some(value) = tree::get(object, path) else {
            continue;
        };
        for item in value
            .as_array()
            .map_or_else(|| std::slice::from_ref(value), Vec::as_slice)
        {
            if !tree::is_empty(item) {
                let name = item.as_str().or_else(|| item["name"].as_str());
                omitted.add(
                    format!("{origin}.{path}[{}]", name.unwrap_or_default()),
                    ELSEWHERE,
                );
            }
        }
    }
}
