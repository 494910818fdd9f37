//! Identifies an object's source, looking inside Flux, Argo CD and umbrella-chart wrappers.

use anyhow::Context as _;
use serde_json::{Value, json};

use super::{
    chart::{self, Chart},
    conversion::Conversion,
    input,
    omission::Omissions,
    redis_failover, redis_ha, redis_replication,
    tree::{self, first_text},
};

const ELSEWHERE: &str = "these values are not in the input; import the output of `helm get values RELEASE --all`, or inline them";
const UNRECOGNISED: &str = "not recognised as Bitnami Redis, Bitnami Valkey or redis-ha values; import the complete values, as \
                            printed by `helm get values RELEASE --all`";

/// Chart values, with what their wrapper says about them.
#[derive(Clone, Default)]
struct Release {
    /// Precedes paths in messages.
    origin: String,
    /// The chart's name, if known.
    chart: String,
    /// Whether the chart is known to come from Bitnami.
    is_bitnami: bool,
    metadata: Value,
    values: Value,
}

/// Converts every Redis deployment that the object describes.
pub(super) fn convert(
    object: Value,
    name: &str,
    omitted: &mut Omissions,
) -> anyhow::Result<Vec<Conversion>> {
    let kind = first_text(&object, &["kind"]).unwrap_or_default();
    let origin = format!(
        "{kind}/{}",
        first_text(&object, &["metadata.name"]).unwrap_or_default()
    );
    let releases = match kind {
        "RedisFailover" => return Ok(vec![redis_failover::convert(origin, object)]),
        "RedisReplication" => return Ok(vec![redis_replication::convert(origin, object)]),
        "HelmRelease" => vec![flux(origin, &object, omitted)],
        "Application" => argo(&origin, &object, omitted)?,
        "" => vec![Release {
            metadata: json!({ "name": name }),
            values: object,
            ..Release::default()
        }],
        _ => {
            omitted.add(
                kind,
                "this kind is not converted; apply it separately if you still need it",
            );
            Vec::new()
        }
    };
    let mut conversions = Vec::new();
    for release in releases {
        let found = release.convert();
        if found.is_empty() {
            omitted.add(tree::join(&release.origin, "values"), UNRECOGNISED);
        }
        conversions.extend(found);
    }
    Ok(conversions)
}

impl Release {
    fn convert(&self) -> Vec<Conversion> {
        let mut found = Vec::new();
        self.convert_subcharts(&self.origin, &self.values, &mut found);
        if found.is_empty() {
            found.extend(self.convert_itself());
        }
        found
    }

    fn convert_itself(&self) -> Option<Conversion> {
        let start = || {
            Conversion::new(
                self.origin.clone(),
                self.values.clone(),
                self.metadata.clone(),
            )
        };
        let named = match self.chart.as_str() {
            "redis-ha" => return Some(redis_ha::convert(start())),
            "redis" => Some(Chart::Redis),
            "valkey" => Some(Chart::Valkey),
            "" => None,
            _ => return None,
        };
        let is_certain = self.is_bitnami && named.is_some();
        if !is_certain && redis_ha::is_known(&self.values) {
            return Some(redis_ha::convert(start()));
        }
        if !is_certain && !chart::is_known(&self.values) {
            return None;
        }
        let (mut conversion, evident) = (start(), Chart::of(&self.values));
        let chart = evident.or(named).unwrap_or(Chart::Redis);
        if !is_certain && evident.is_none() {
            let why = format!(
                "assumed to be Bitnami's {chart:?} chart; set this value to bitnami/redis or bitnami/valkey to confirm"
            );
            conversion.omit("image.repository", why);
        }
        Some(chart::convert(conversion, chart))
    }

    fn convert_subcharts(&self, origin: &str, values: &Value, found: &mut Vec<Conversion>) {
        for (key, inner) in values.as_object().into_iter().flatten() {
            if !inner.is_object() || key == "global" || inner["enabled"] == false {
                continue;
            }
            let origin = tree::join(origin, key);
            if !["redis", "redis-ha", "valkey"].contains(&key.as_str()) {
                self.convert_subcharts(&origin, inner, found);
                continue;
            }
            let mut values = inner.clone();
            tree::remove(&mut values, "enabled");
            for shared in [
                "defaultStorageClass",
                "imagePullSecrets",
                "imageRegistry",
                "storageClass",
            ] {
                if let Some(value) = self.values["global"].get(shared) {
                    let path = tree::join("global", shared);
                    tree::remove(&mut values, &path);
                    tree::insert(&mut values, &path, value.clone());
                }
            }
            let subchart = Self {
                origin,
                chart: key.clone(),
                is_bitnami: false,
                metadata: self.metadata.clone(),
                values,
            };
            found.extend(subchart.convert_itself());
        }
    }
}

fn flux(origin: String, object: &Value, omitted: &mut Omissions) -> Release {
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
    // A `chartRef` has a name of the user's choice, which can only rule a chart out.
    let other = first_text(spec, &["chartRef.name"])
        .filter(|it| !it.contains("redis") && !it.contains("valkey"));
    Release {
        origin,
        chart: chart_name(first_text(spec, &["chart.spec.chart", "chart.name"]).or(other)),
        is_bitnami: spec["chart"].to_string().contains("bitnami"),
        metadata: json!({
            "name": first_text(object, &["spec.releaseName", "metadata.name"]),
            "namespace": first_text(object, &["spec.targetNamespace", "metadata.namespace"]),
        }),
        values: spec["values"].clone(),
    }
}

fn argo(origin: &str, object: &Value, omitted: &mut Omissions) -> anyhow::Result<Vec<Release>> {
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
            chart: chart_name(first_text(source, &["chart"])),
            is_bitnami: ["repoURL", "chart"].iter().any(|key| source[key].to_string().contains("bitnami")),
            metadata: json!({
                "name": first_text(helm, &["releaseName"]).or_else(|| first_text(object, &["metadata.name"])),
                "namespace": first_text(spec, &["destination.namespace"]),
            }),
            values,
        });
    }
    Ok(releases)
}

fn chart_name(path: Option<&str>) -> String {
    path.and_then(|it| it.rsplit('/').next())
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
