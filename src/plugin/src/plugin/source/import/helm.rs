//! Converts the values of Redis and Valkey Helm charts, also inside Flux, Argo CD and umbrella-chart wrappers.
//!
//! `known_chart` identifies the chart, and one module for each family of charts converts its values. The import from a running
//! server uses nothing in this folder.

use anyhow::Context as _;
use serde_json::{Value, json};

pub(super) use self::wrapper::is_flux_source;
use self::{
    chart::Chart,
    known_chart::{KnownChart, Reference, guess},
    wrapper::Release,
};
use super::{
    conversion::Conversion,
    omission::Omissions,
    redis_replication::Topology,
    request::Request,
    tree::{self, first_text},
};

mod chart;
mod known_chart;
mod ot_chart;
mod redis_ha;
mod server_version;
mod valkey_chart;
mod wrapper;

/// The most sections with the name of a chart in one input.
pub(super) const SUBCHARTS_MAX: usize = 1_000;

/// Whether an object of this kind holds Helm values. A values file has no kind.
pub(super) fn is_release(kind: &str) -> bool {
    ["HelmRelease", "Application", ""].contains(&kind)
}

/// Converts an object for which [`is_release`] holds. `allowance` is what remains of [`SUBCHARTS_MAX`].
pub(super) fn convert(
    origin: String,
    object: Value,
    request: Request<'_>,
    flux_sources: &[Value],
    allowance: &mut usize,
    omitted: &mut Omissions,
) -> anyhow::Result<Vec<Conversion>> {
    let releases = match first_text(&object, &["kind"]) {
        Some("HelmRelease") => vec![wrapper::flux(origin, &object, flux_sources, omitted)],
        Some("Application") => wrapper::argo(&origin, &object, omitted)?,
        _ => vec![Release {
            metadata: json!({ "name": request.name }),
            values: object,
            ..Release::default()
        }],
    };
    let mut conversions = Vec::new();
    for release in &releases {
        let subcharts = find_subcharts(release, &release.origin, &release.values, allowance)?;
        conversions.extend(convert_release(release, subcharts, request.shards, omitted));
    }
    Ok(conversions)
}

/// Converts the release's subcharts, or else the release itself.
fn convert_release(
    release: &Release,
    mut subcharts: Vec<Release>,
    shards: Option<u16>,
    omitted: &mut Omissions,
) -> Vec<Conversion> {
    // A `chart` key that applies to a subchart does not also describe the top level.
    let title = &release.values[known_chart::KEY];
    let is_umbrella = title.is_string()
        && subcharts
            .iter()
            .any(|it| it.values[known_chart::KEY] == *title);
    // An assumption about a section must not hide a chart that is identified.
    if !is_umbrella && is_identified(release) && !subcharts.iter().any(is_identified) {
        subcharts.clear();
    }
    // The top level is no substitute for a subchart that is refused as an unsafe guess.
    let has_subchart = subcharts.iter().any(has_chart);
    let (mut found, mut refused) = (Vec::new(), Vec::new());
    for subchart in subcharts {
        match convert_values(&subchart, shards) {
            Ok(conversion) => found.push(conversion),
            Err(why) => refused.push((subchart.origin, why)),
        }
    }
    if !has_subchart && !is_umbrella {
        // The cluster charts have a section `redis` or `valkey`, which is no subchart.
        let is_stated = title.is_string() || known_chart::is_name(&release.chart.name);
        match convert_values(release, shards) {
            Ok(conversion) => return vec![conversion],
            Err(why) if refused.is_empty() || is_stated => {
                refused = vec![(tree::join(&release.origin, "values"), why)];
            }
            Err(_) => {}
        }
    }
    for (origin, why) in refused {
        omitted.add(origin, why);
    }
    found
}

fn is_identified(release: &Release) -> bool {
    known_chart::identify(&release.values, &release.chart).is_ok()
}

fn has_chart(release: &Release) -> bool {
    known_chart::choose(&release.values, &release.chart).is_ok()
}

fn convert_values(release: &Release, shards: Option<u16>) -> Result<Conversion, String> {
    let choice = known_chart::choose(&release.values, &release.chart)?;
    if let Some(why) = choice.objection(shards.is_some()) {
        return Err(why.to_owned());
    }
    let known = choice.chart;
    let mut job = Conversion::new(
        release.origin.clone(),
        release.values.clone(),
        release.metadata.clone(),
    );
    job.shards = shards;
    job.discard(known_chart::KEY);
    if let Some(note) = choice.note {
        job.omit(known_chart::KEY, note);
    }
    job.helm_name.clone_from(&release.helm_name);
    let version = known_chart::is_versioned(known, &release.values, &release.chart)
        .then_some(release.chart.version.as_str());
    job.default_series = version.and_then(|it| server_version::series(known, it));
    Ok(match known {
        KnownChart::BitnamiRedis => chart::convert(job, Chart::Redis),
        KnownChart::BitnamiValkey => chart::convert(job, Chart::Valkey),
        KnownChart::BitnamiRedisCluster => chart::cluster::convert(job, Chart::Redis),
        KnownChart::BitnamiValkeyCluster => chart::cluster::convert(job, Chart::Valkey),
        KnownChart::OtCluster => ot_chart::convert_cluster(job),
        KnownChart::RedisHa => redis_ha::convert(job),
        KnownChart::Valkey => valkey_chart::convert(job, version.and_then(server_version::major)),
        KnownChart::OtRedis => ot_chart::convert(job, Topology::Standalone),
        KnownChart::OtReplication => ot_chart::convert(job, Topology::Replicated),
    })
}

/// The enabled sections below `values` that have the name of a chart.
fn find_subcharts(
    parent: &Release,
    origin: &str,
    values: &Value,
    allowance: &mut usize,
) -> anyhow::Result<Vec<Release>> {
    let mut found = Vec::new();
    for (key, inner) in values.as_object().into_iter().flatten() {
        let is_disabled = inner["enabled"] == false || inner["install"] == false;
        // A user in `aclUsers` may have the name of a chart.
        if !inner.is_object() || key == "global" || key == "aclUsers" || is_disabled {
            continue;
        }
        let origin = tree::join(origin, key);
        if !known_chart::is_name(key) {
            found.extend(find_subcharts(parent, &origin, inner, allowance)?);
            continue;
        }
        *allowance = allowance.checked_sub(1).with_context(|| {
            format!("the input exceeds the limit of {SUBCHARTS_MAX} subcharts; split it")
        })?;
        let section = subchart(parent, origin, key, inner);
        // A chart that wraps another can have any name. Some charts have a section `redis` of their own, though.
        let mut wrapped = Vec::new();
        if !has_chart(&section)
            && section.values[known_chart::KEY].is_null()
            && !guess::has_shards(inner)
        {
            wrapped = find_subcharts(parent, &section.origin, inner, allowance)?;
            wrapped.retain(|it| is_identified(it) || guess::describes_server(&it.values));
        }
        if wrapped.is_empty() {
            found.push(section);
        }
        found.extend(wrapped);
    }
    Ok(found)
}

/// The release of the section `name`, with what it inherits from its parent.
fn subchart(parent: &Release, origin: String, name: &str, section: &Value) -> Release {
    let mut values = section.clone();
    tree::remove(&mut values, "enabled");
    // At the top of an umbrella chart's values, the key applies to the subcharts of that name.
    if let Some(title) = parent.values[known_chart::KEY].as_str()
        && title.trim().rsplit('/').next() == Some(name)
        && section[known_chart::KEY].is_null()
        && !guess::is_at_top(&parent.values, section)
    {
        tree::insert(&mut values, known_chart::KEY, title.into());
    }
    for shared in [
        "defaultStorageClass",
        "imagePullSecrets",
        "imageRegistry",
        "storageClass",
    ] {
        if let Some(value) = parent.values["global"].get(shared) {
            let path = tree::join("global", shared);
            tree::remove(&mut values, &path);
            tree::insert(&mut values, &path, value.clone());
        }
    }
    Release {
        origin,
        chart: Reference {
            name: name.to_owned(),
            ..Reference::default()
        },
        helm_name: parent.helm_name.clone(),
        metadata: parent.metadata.clone(),
        values,
    }
}
