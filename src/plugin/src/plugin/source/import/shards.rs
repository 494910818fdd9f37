//! Adapts a conversion to the template of a `ShardedPipeline`. Whatever a shard cannot have is changed and reported.

use serde_json::Value;

use super::{conversion::Conversion, omission, server, shard_image};
use crate::api::{directive, shard::SHARDS_MAX};

/// Directives that make no difference in a shard.
const REDUNDANT: [&str; 4] = [
    "cluster-allow-replica-migration no",
    "cluster-enabled yes",
    "cluster-require-full-coverage no",
    "databases 16",
];

/// Marks the source as a cluster with this many masters. `--shards` takes precedence.
pub(super) fn set_masters(job: &mut Conversion, from: &str, masters: Option<u16>) {
    job.is_cluster = true;
    let shards = masters.unwrap_or(3).clamp(1, SHARDS_MAX);
    if job.shards.is_none() && masters != Some(shards) {
        let why = format!("there must be 1 to {SHARDS_MAX} shards, so {shards} is used");
        job.omit(from, why);
    }
    job.shards.get_or_insert(shards);
}

/// Divides the replicas of a whole cluster among its masters, rounding up.
pub(super) fn set_replicas(job: &mut Conversion, from: &str, replicas: u16, masters: u16) {
    let masters = masters.max(1);
    let each = replicas.div_ceil(masters);
    if !replicas.is_multiple_of(masters) {
        let why = format!(
            "all shards have the same size, so the replicas ({replicas}) of the masters ({masters}) become {each} per shard"
        );
        job.omit(from, why);
    }
    job.set("pipeline.replicas", i32::from(each) + 1);
}

/// Reports the converted rules that spread all pods of the old cluster.
pub(super) fn report_placement(job: &mut Conversion) {
    for path in [
        "pipeline.hardAntiAffinity",
        "pipeline.podTemplate.spec.topologySpreadConstraints",
    ] {
        if job.result(path).is_some() {
            let why =
                "applies within each shard, so pods of different shards can share a node or zone";
            report(job, &format!("spec.template.{path}"), why);
        }
    }
}

/// Runs last, and only if the result has shards.
pub(super) fn adapt(job: &mut Conversion) {
    if !job.is_cluster {
        let why = "the source is not a cluster; applications need a cluster client, and can use only database 0";
        job.omitted.add("--shards", why);
    }
    let pods = job.result("pipeline.replicas").and_then(Value::as_i64);
    if pods.is_some_and(|pods| pods < 2) {
        job.set("pipeline.replicas", 2);
        job.unset("duke.replicas");
        let why = "each shard needs a replica, so it gets one";
        report(job, "spec.template.pipeline.replicas", why);
    }
    if job.result("pipeline.image").is_none() {
        shard_image::assume(job, "image", false);
    }
    drop_directives(job);
    job.omitted.reword(|why| match why {
        server::EXPOSED => {
            "these Service options are not converted; a ShardedPipeline gets load balancers \
             from spec.template.networking.external"
                .to_owned()
        }
        server::EXISTING_CLAIM => {
            "each data pod has its own PVC; copy the data with --follow".to_owned()
        }
        _ => omission::for_template(why),
    });
}

fn drop_directives(job: &mut Conversion) {
    let path = "pipeline.customConfig";
    let Some(Value::Array(mut lines)) = job.result(path).cloned() else {
        return;
    };
    lines.retain(|line| {
        let Ok(Some(line)) = directive::parse(line.as_str().unwrap_or_default()) else {
            return true;
        };
        let why = match line.name.as_str() {
            "databases" => "a cluster has only database 0",
            "cluster-config-file" => return false,
            "cluster-node-timeout" => {
                "the Dukes detect failures; see spec.duke.downAfterMilliseconds"
            }
            name if name.starts_with("cluster-") => "the operator manages Cluster mode",
            _ => return true,
        };
        if !REDUNDANT.contains(&format!("{} {}", line.name, line.value).as_str()) {
            report(job, &format!("configuration, {}", line.name), why);
        }
        false
    });
    job.unset(path);
    job.set(path, lines);
}

/// Reports a change by its place in the result, because several source settings may have led to it.
fn report(job: &mut Conversion, field: &str, why: &str) {
    let name = job.metadata["name"].as_str().unwrap_or_default();
    job.omitted
        .add(format!("ShardedPipeline/{name}, {field}"), why);
}
