//! Converts the values of Bitnami's `redis-cluster` and `valkey-cluster` charts to the template of a `ShardedPipeline`.
//!
//! These charts keep at the top level what the replication charts have in a server's section or under `auth`.
//! The values are moved there and converted alike.

use serde_json::{Value, json};

use super::{Chart, DEFAULTS, INTERNAL, access, image, release_settings, workload};
use crate::plugin::source::import::{
    conversion::Conversion,
    follow, placement, pods, server, shards,
    tree::{self, join},
};

/// Defaults, and settings of the scripts and Jobs that form the old cluster.
const UNNEEDED: &str = "cluster.init cluster.update initJob updateJob statefulset bus=16379 busPort=16379 redis.port=6379 \
    privileged=false";
const IGNORED: &str =
    "the chart ignores this, so it is not converted; compare it with the chart's values.yaml";

pub(in crate::plugin::source::import) fn convert(mut job: Conversion, chart: Chart) -> Conversion {
    let section = match chart {
        Chart::Redis => "redis",
        Chart::Valkey => "valkey",
    };
    job.endpoints = follow::bitnami_cluster(&job, section);
    workload::note_default_preset(&mut job, section);
    for patterns in [INTERNAL, DEFAULTS, UNNEEDED, pods::RESTRICTED] {
        job.prune(patterns);
    }
    topology(&mut job);
    rearrange(&mut job, section);
    image(&mut job, chart);
    configuration(&mut job, section);
    workload::convert(&mut job, &[section]);
    shards::report_placement(&mut job);
    placement::share_with_dukes(&mut job);
    access::convert(&mut job, chart, false);
    release_settings(&mut job);
    job
}

/// `cluster.nodes` counts all servers, and `cluster.replicas` those that follow each master.
fn topology(job: &mut Conversion) {
    let from = "cluster.nodes";
    let servers = job.take::<u16>(from).unwrap_or(6);
    let each = job.take::<u16>("cluster.replicas").unwrap_or(1);
    let masters = servers / each.saturating_add(1);
    if masters < 3 {
        let why = "the chart cannot create a cluster of fewer than 3 masters; check this and cluster.replicas";
        job.omit(from, why);
    }
    let masters = masters.max(1);
    shards::set_masters(job, from, Some(masters));
    shards::set_replicas(job, from, servers.saturating_sub(masters), masters);
}

fn rearrange(job: &mut Conversion, section: &str) {
    if job.discard("auth") {
        job.omit("auth", IGNORED);
    }
    job.rename("usePassword", "auth.enabled");
    for key in ["existingSecret", "existingSecretPasswordKey", "password"] {
        job.rename(key, &join("auth", key));
    }
    for key in ["matchExpressions", "matchLabels"] {
        let from = join("persistence", key);
        if job.peek(&from).is_some_and(|it| !tree::is_empty(it)) {
            job.rename(&from, &join("persistence.selector", key));
        }
    }
    for key in [
        "containerSecurityContext",
        "persistence",
        "persistentVolumeClaimRetentionPolicy",
        "podSecurityContext",
        "service",
    ] {
        let to = join(section, key);
        if job.discard(&to) {
            job.omit(&to, IGNORED);
        }
        job.rename(key, &to);
    }
    // Unlike the replication charts, these disable no command.
    job.default_to(&join(section, "disableCommands"), json!([]));
    // The Valkey chart's default is a template for the exporter's port.
    if let Some(Value::Object(mut annotations)) = job.peek("metrics.podAnnotations").cloned()
        && let Some(port) = annotations.get_mut("prometheus.io/port")
    {
        *port = "9121".into();
        job.replace("metrics.podAnnotations", annotations.into());
    }
}

fn configuration(job: &mut Conversion, section: &str) {
    let from = join(section, "useAOFPersistence");
    let flag = job
        .take::<Value>(&from)
        .map(|it| tree::text(&it).to_lowercase());
    let aof = match flag.as_deref() {
        Some("no" | "false") => "appendonly no",
        Some("yes" | "true") | None => "appendonly yes",
        Some(_) => {
            job.omit(&from, "must be yes or no; yes is assumed");
            "appendonly yes"
        }
    };
    let mut lines = server::directives(job, &join(section, "defaultConfigOverride"));
    lines.extend(server::directives(job, &join(section, "configmap")));
    // The image's start script overwrites this directive.
    let (replaced, mut lines): (Vec<_>, Vec<_>) = lines
        .into_iter()
        .partition(|line| line.starts_with("appendonly "));
    if replaced.last().is_some_and(|line| line != aof) {
        let why = format!(
            "overrides appendonly in the configuration, as in the chart, so `{aof}` is used"
        );
        job.omit(&from, why);
    }
    lines.push(aof.to_owned());
    job.set("pipeline.customConfig", lines);
}
