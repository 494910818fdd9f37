//! Converts the manifests and chart values of other Redis deployments to Pipelines and `ShardedPipeline`s. Pure.
//!
//! `input` parses the text and `source` identifies what it describes. One module per source then
//! moves settings into a `Conversion`, which reports whatever is left over. `validate` checks the
//! result against the operator's rules and the CRD's limits.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail};
use kube::ResourceExt as _;
use serde_json::Value;

use self::{conversion::Conversion, omission::Omissions};
use crate::api::{Pipeline, ShardedPipeline, ShardedPipelineSpec, yaml};

pub(super) use self::{
    input::{BYTES_MAX, decode, documents},
    omission::Omission,
    source::Request,
};

mod acl;
mod chart;
mod conversion;
mod follow;
mod input;
mod known_chart;
mod manifest;
mod omission;
mod one_pod;
mod ot_chart;
mod pipeline;
mod placement;
mod pods;
mod protections;
mod redis_cluster;
mod redis_failover;
mod redis_ha;
mod redis_replication;
mod server;
mod server_version;
mod shard_image;
mod shards;
mod source;
mod tree;
mod validate;
mod valkey_chart;
mod valkey_cluster;
mod wrapper;

/// The result of an import.
#[derive(Debug)]
pub(super) struct Import {
    /// In input order.
    pub(super) pipelines: Vec<Pipeline>,
    pub(super) clusters: Vec<ShardedPipeline>,
    /// Settings that were dropped, changed or assumed.
    pub(super) omitted: Vec<Omission>,
    /// An option that suits the input. Unlike an omission, it leaves the conversion complete.
    pub(super) hint: Option<&'static str>,
    /// Which protections each result gets or goes without, where the source left that open.
    pub(super) notes: Vec<String>,
}

impl Import {
    /// The manifests, one document each.
    ///
    /// # Errors
    /// When one cannot be written, which does not happen.
    pub(super) fn yaml(&self) -> anyhow::Result<String> {
        let mut texts = Vec::new();
        let (pipelines, clusters) = (self.pipelines.iter(), self.clusters.iter());
        let objects = pipelines
            .map(serde_json::to_value)
            .chain(clusters.map(serde_json::to_value));
        for written in objects {
            let written = without_nulls(written.context("writing a Pipeline")?);
            texts.push(yaml::to_string(&written).context("writing YAML")?);
        }
        Ok(texts.join("---\n"))
    }
}

/// Converts manifests or values.
///
/// # Errors
/// When the text is not YAML, exceeds a limit, or contains no supported source.
pub(super) fn run(text: &str, request: Request<'_>) -> anyhow::Result<Import> {
    if request.follow {
        convert(text, request, follow::add_standby)
    } else {
        convert(text, request, |_| {})
    }
}

fn convert(
    text: &str,
    request: Request<'_>,
    extend: fn(&mut Conversion),
) -> anyhow::Result<Import> {
    let mut omitted = Omissions::default();
    let objects = redis_replication::with_sentinels(input::objects(text, &mut omitted)?);
    let (flux_sources, objects): (Vec<_>, Vec<_>) =
        objects.into_iter().partition(wrapper::is_flux_source);
    let (mut pipelines, mut clusters, mut names) = (Vec::new(), Vec::new(), BTreeSet::new());
    let mut allowance = source::SUBCHARTS_MAX;
    let (mut hint, mut notes) = (None, Vec::new());
    for object in objects {
        let conversions =
            source::convert(object, request, &flux_sources, &mut allowance, &mut omitted)?;
        for mut conversion in conversions {
            extend(&mut conversion);
            let shards = conversion.shards;
            if shards.is_some() {
                shards::adapt(&mut conversion);
            }
            if request.one_pod {
                one_pod::adapt(&mut conversion);
            } else if one_pod::is_possible(&conversion) {
                hint = Some(one_pod::HINT);
            }
            if !conversion.is_pipeline {
                notes.extend(protections::adapt(&mut conversion));
            }
            let draft = conversion.finish(&mut omitted);
            let pipeline = validate::pipeline(draft, shards.is_some(), &mut omitted)?;
            let name = pipeline.name_any();
            if !names.insert((pipeline.namespace(), name.clone())) {
                omitted.add(
                    format!("Pipeline/{name}"),
                    "the output has several Pipelines of this name; rename them",
                );
            }
            match shards {
                Some(shards) => clusters.push(cluster(pipeline, shards)),
                None => pipelines.push(pipeline),
            }
        }
    }
    if names.is_empty() {
        let details: Vec<String> = omitted.0.iter().map(ToString::to_string).collect();
        bail!(
            "nothing to convert; expected a RedisCluster, a ValkeyCluster, a RedisReplication, a RedisFailover, or the values \
             of a supported chart\n{}",
            details.join("\n")
        );
    }
    Ok(Import {
        pipelines,
        clusters,
        omitted: omitted.0,
        hint,
        notes,
    })
}

fn cluster(template: Pipeline, shards: u16) -> ShardedPipeline {
    let mut cluster = ShardedPipeline::new("", ShardedPipelineSpec::default());
    cluster.metadata = template.metadata;
    cluster.spec.shards = shards.into();
    cluster.spec.template = template.spec;
    cluster
}

fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let fields = fields.into_iter().filter(|(_, value)| !value.is_null());
            let fields = fields.map(|(key, value)| (key, without_nulls(value)));
            Value::Object(fields.collect())
        }
        Value::Array(items) => Value::Array(items.into_iter().map(without_nulls).collect()),
        other @ (Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) => other,
    }
}

#[cfg(test)]
mod tests;
