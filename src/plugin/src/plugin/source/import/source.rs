//! Chooses the converter for an object in the input, by its kind.

use serde_json::Value;

use super::{
    conversion::Conversion,
    helm, manifest,
    omission::Omissions,
    pipeline, redis_cluster, redis_failover,
    redis_replication::{self, Topology},
    request::Request,
    tree::first_text,
    valkey_cluster,
};

/// Converts every Redis deployment that the object describes. `allowance` is what remains of [`helm::SUBCHARTS_MAX`].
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
    match kind {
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
        _ => {}
    }
    if !helm::is_release(kind) {
        omitted.add(kind, unsupported_kind(kind));
        return Ok(Vec::new());
    }
    helm::convert(origin, object, request, flux_sources, allowance, omitted)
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
