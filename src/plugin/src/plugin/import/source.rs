//! Identifies an object's source, looking inside Flux, Argo CD and umbrella-chart wrappers.

use anyhow::Context as _;
use serde_json::{Value, json};

use super::{
    chart::{self, Chart},
    conversion::Conversion,
    known_chart::{self, KnownChart, Reference, guess},
    manifest,
    omission::Omissions,
    ot_chart, pipeline, redis_cluster, redis_failover, redis_ha,
    redis_replication::{self, Topology},
    server_version,
    tree::{self, first_text},
    valkey_chart, valkey_cluster,
    wrapper::{self, Release},
};

/// The most sections with the name of a chart in one input.
pub(super) const SUBCHARTS_MAX: usize = 1_000;

/// What the user asked for.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::plugin) struct Request<'a> {
    /// The name of the result, for sources that cannot supply one.
    pub(in crate::plugin) name: &'a str,
    /// Whether each result is a standby of the deployment that it was converted from.
    pub(in crate::plugin) follow: bool,
    /// Turns every source into a `ShardedPipeline` with this many shards.
    pub(in crate::plugin) shards: Option<u16>,
    /// Whether a source with one server becomes a group of one pod.
    pub(in crate::plugin) one_pod: bool,
    /// The memory limit in bytes, in place of the source's.
    pub(in crate::plugin) memory: Option<u64>,
    /// The server image, in place of the source's.
    pub(in crate::plugin) image: Option<&'a str>,
}

/// Converts every Redis deployment that the object describes. `allowance` is what remains of [`SUBCHARTS_MAX`].
pub(super) fn convert(
    object: Value,
    request: Request<'_>,
    flux_sources: &[Value],
    allowance: &mut usize,
    omitted: &mut Omissions,
) -> anyhow::Result<Vec<Conversion>> {
    let kind = first_text(&object, &["kind"]).unwrap_or_default();
    let origin = format!(
        "{kind}/{}",
        first_text(&object, &["metadata.name"]).unwrap_or_default()
    );
    let start = || manifest::start(origin.clone(), object.clone(), request.shards);
    // Other operators have kinds of the same names.
    let is_ots = object["spec"]["kubernetesConfig"].is_object();
    let releases = match kind {
        "RedisFailover" => return Ok(vec![redis_failover::convert(start())]),
        "RedisReplication" => {
            return Ok(vec![redis_replication::convert(
                start(),
                Topology::Replicated,
            )]);
        }
        "Redis" if is_ots => {
            return Ok(vec![redis_replication::convert(
                start(),
                Topology::Standalone,
            )]);
        }
        "RedisCluster" if is_ots => {
            let mut job = start();
            if first_text(&object, &["apiVersion"]).is_some_and(|it| it.ends_with("/v1beta1")) {
                redis_cluster::keep_early_volumes(&mut job);
            }
            return Ok(vec![redis_cluster::convert(job)]);
        }
        "ValkeyCluster" if valkey_cluster::is_supported(&object) => {
            return Ok(vec![valkey_cluster::convert(start())]);
        }
        "Pipeline" if request.shards.is_some() && pipeline::is_supported(&object) => {
            let object = pipeline::with_stated_protections(&object);
            let job = manifest::start(origin, object, request.shards);
            return Ok(vec![pipeline::convert(job, request.name)]);
        }
        "HelmRelease" => vec![wrapper::flux(origin, &object, flux_sources, omitted)],
        "Application" => wrapper::argo(&origin, &object, omitted)?,
        "" => vec![Release {
            metadata: json!({ "name": request.name }),
            values: object,
            ..Release::default()
        }],
        _ => {
            omitted.add(kind, unsupported_kind(kind));
            Vec::new()
        }
    };
    let mut conversions = Vec::new();
    for release in &releases {
        let subcharts = find_subcharts(release, &release.origin, &release.values, allowance)?;
        conversions.extend(convert_release(release, subcharts, request.shards, omitted));
    }
    Ok(conversions)
}

fn unsupported_kind(kind: &str) -> &'static str {
    match kind {
        "RedisSentinel" => "import it in one file with the RedisReplication that it monitors",
        "RedisCluster" | "ValkeyCluster" => {
            "this operator's sharded clusters are not converted; import their Service instead"
        }
        "Pipeline" => "to convert a Pipeline of this operator to a ShardedPipeline, pass --shards",
        "Redis" | "Valkey" => {
            "this operator's resources are not supported; import their Service instead"
        }
        _ => "this kind is not converted; apply it separately if you still need it",
    }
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
