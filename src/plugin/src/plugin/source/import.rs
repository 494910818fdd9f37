//! Converts other Redis deployments to Pipelines and `ShardedPipeline`s. Pure.
//!
//! Every source is described by a `Conversion`. `running` fills one from the survey of a Service. For a file, `input` parses the
//! text and `source` identifies each object. `helm`, or the module for that operator's resource, then moves its settings over.
//! `validate` checks the result against the operator's rules and the CRD's limits.

use anyhow::{Context as _, bail};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use self::{conversion::Conversion, omission::Omissions};
use crate::api::{Pipeline, ShardedPipeline, ShardedPipelineSpec, share, yaml};

pub(crate) use self::{
    input::{BYTES_MAX, decode, documents},
    omission::Omission,
    request::Request,
    running::{Needs, NewSecret, Running, default_name},
};

mod acl;
mod conversion;
mod follow;
mod helm;
mod input;
mod manifest;
mod omission;
mod one_pod;
mod pipeline;
mod placement;
mod pods;
mod protections;
mod redis_cluster;
mod redis_failover;
mod redis_replication;
mod request;
mod running;
mod server;
mod shard_image;
mod shards;
mod source;
mod tree;
mod validate;
mod valkey_cluster;
mod values;

/// The result of an import.
#[derive(Debug, Default)]
pub(crate) struct Import {
    /// In input order.
    pub(crate) pipelines: Vec<Pipeline>,
    pub(crate) clusters: Vec<ShardedPipeline>,
    /// Settings that were dropped, changed or assumed.
    pub(crate) omitted: Vec<Omission>,
    /// An option that suits the input. Unlike an omission, it leaves the conversion complete.
    pub(crate) hint: Option<&'static str>,
    /// Which protections each result gets or goes without, where the source left that open.
    pub(crate) notes: Vec<String>,
    /// The spec of the only group as its user wrote it, if that group exists and has a class.
    pub(crate) written: Option<Value>,
}

impl Import {
    /// The manifests, one document each.
    ///
    /// # Errors
    /// When one cannot be written, which does not happen.
    pub(crate) fn yaml(&self) -> anyhow::Result<String> {
        let mut texts = Vec::new();
        let (pipelines, clusters) = (self.pipelines.iter(), self.clusters.iter());
        let objects = pipelines
            .map(serde_json::to_value)
            .chain(clusters.map(serde_json::to_value));
        for written in objects {
            let mut written = without_nulls(written.context("writing a Pipeline")?);
            match &self.written {
                Some(spec) if self.clusters.is_empty() => written["spec"] = spec.clone(),
                Some(spec) => written["spec"]["template"] = spec.clone(),
                None => {}
            }
            texts.push(yaml::to_string(&written).context("writing YAML")?);
        }
        Ok(texts.join("---\n"))
    }

    /// The only group, as values of the chart `pipeline`.
    pub(crate) fn values(&self) -> anyhow::Result<String> {
        if self
            .written
            .as_ref()
            .is_some_and(|it| it["pipeline"]["replicas"].is_null())
        {
            bail!(
                "the group takes its size from its class, which these values would override; omit -o values"
            );
        }
        match (self.pipelines.as_slice(), self.clusters.as_slice()) {
            ([only], []) => values::write(only, None),
            ([], [only]) => values::write(&only.as_pipeline(), Some(only.spec.shards)),
            _ => bail!(
                "the input describes several groups, but the chart creates one; import each by itself"
            ),
        }
    }

    pub(crate) fn omit(&mut self, field: String, why: String) {
        self.omitted.push(Omission::new(field, why));
    }

    /// Turns the description of a source into a group.
    fn add(&mut self, mut job: Conversion, request: Request<'_>) -> anyhow::Result<()> {
        if let Some(size) = request.memory.map(share::quantity) {
            let size = json!({ "memory": size });
            job.set(
                "pipeline.resources",
                json!({ "requests": size, "limits": size }),
            );
        }
        job.set("pipeline.image", request.image);
        if request.follow {
            follow::add_standby(&mut job);
        }
        let shards = job.shards;
        if shards.is_some() {
            shards::adapt(&mut job);
        }
        if request.one_pod {
            one_pod::adapt(&mut job);
        } else if one_pod::is_possible(&job) && !job.is_measured {
            self.hint = Some(one_pod::HINT);
        }
        if !job.is_pipeline && !job.is_measured {
            self.notes.extend(protections::adapt(&mut job));
        }
        let mut omitted = Omissions::default();
        let draft = job.finish(&mut omitted);
        let pipeline = validate::pipeline(draft, shards.is_some(), &mut omitted)?;
        self.omitted.append(&mut omitted.0);
        let (pipelines, clusters) = (self.pipelines.iter(), self.clusters.iter());
        let mut earlier = pipelines
            .map(|it| &it.metadata)
            .chain(clusters.map(|it| &it.metadata));
        if earlier.any(|it| {
            it.name == pipeline.metadata.name && it.namespace == pipeline.metadata.namespace
        }) {
            let why = "the output has several Pipelines of this name; rename them";
            self.omit(format!("Pipeline/{}", pipeline.name_any()), why.to_owned());
        }
        match shards {
            Some(shards) => self.clusters.push(cluster(pipeline, shards)),
            None => self.pipelines.push(pipeline),
        }
        Ok(())
    }
}

/// Converts a running deployment.
///
/// # Errors
/// When its data does not fit the chosen memory.
pub(crate) fn from_running(
    source: Running<'_>,
    request: Request<'_>,
) -> anyhow::Result<(Import, Needs)> {
    let (conversion, needs) = running::convert(source, request)?;
    let mut import = Import::default();
    import.add(conversion, request)?;
    Ok((import, needs))
}

/// Converts manifests or values.
///
/// # Errors
/// When the text is not YAML, exceeds a limit, or contains no supported source.
pub(crate) fn run(text: &str, request: Request<'_>) -> anyhow::Result<Import> {
    let (mut import, mut omitted) = (Import::default(), Omissions::default());
    let objects = redis_replication::with_sentinels(input::objects(text, &mut omitted)?);
    let (flux_sources, objects): (Vec<_>, Vec<_>) =
        objects.into_iter().partition(helm::is_flux_source);
    let mut allowance = helm::SUBCHARTS_MAX;
    for object in objects {
        let conversions =
            source::convert(object, request, &flux_sources, &mut allowance, &mut omitted)?;
        import.omitted.append(&mut omitted.0);
        for conversion in conversions {
            import.add(conversion, request)?;
        }
    }
    import.omitted.append(&mut omitted.0);
    if import.pipelines.is_empty() && import.clusters.is_empty() {
        let details = import.omitted.iter().map(|it| format!("{it}\n"));
        bail!(
            "nothing to convert; expected a RedisCluster, a ValkeyCluster, a RedisReplication, a RedisFailover, or the values \
             of a supported chart\n{}Any Redis that is running can be imported with: kubectl pipeline import service/NAME",
            details.collect::<Vec<_>>().concat()
        );
    }
    Ok(import)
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
