//! Converts a `RedisFailover` of spotahome's operator or one of its forks.

use serde_json::{Value, json};

use super::{conversion::Conversion, follow, placement, pods, server, tree::join};
use crate::{
    api::{
        image::{EXPORTER, series, tag},
        label::Component,
    },
    controller::resolve::SERVER_CONFIG,
};

/// Defaults, and settings of the Sentinel image that Duke replaces.
const UNNEEDED: &str = "redis.port=6379 sentinel.port=26379 dnsPolicy=ClusterFirst terminationGracePeriod=0 redis.replicas=0 \
    sentinel.configCopy sentinel.image sentinel.imagePullPolicy sentinel.version \
    sentinel.command=[\"redis-server\",\"/redis/sentinel.conf\",\"--sentinel\",\"--protected-mode\",\"no\"]";

const UNSUPPORTED: &[(&str, &str)] = &[
    (
        "customCommandRenames",
        "commands cannot be renamed; deny them in spec.defaultUserPermissions",
    ),
    (
        "shutdownConfigMap",
        "the agent switches over before a master stops, and the RFS_* variables do not exist; if the script \
                           does more, adapt it and set spec.pipeline.shutdownConfigMap",
    ),
    (
        "haproxy",
        "not needed: the Service pipeline-<NAME> routes to the master",
    ),
];

pub(super) fn convert(mut job: Conversion) -> Conversion {
    job.endpoints = follow::redis_failover(&job);
    let has = |key| {
        job.peek(&format!("spec.redis.storage.{key}"))
            .is_some_and(Value::is_object)
    };
    if has("emptyDir") && !has("persistentVolumeClaim") {
        server::decline_claims(&mut job);
    }
    job.prune(UNNEEDED);
    job.copy_keys("spec", "", "hardAntiAffinity nodeAffinity tolerations");
    job.copy("spec.auth.secretPath", "auth.secret.name");
    job.copy_keys(
        "spec.redis",
        "pipeline",
        "replicas imagePullPolicy storage.keepAfterDeletion storage.emptyDir",
    );
    job.copy(
        "spec.redis.terminationGracePeriod",
        "pipeline.terminationGracePeriodSeconds",
    );
    job.copy(
        "spec.redis.serviceAnnotations",
        "services.master.annotations",
    );
    job.set("services.replicas", job.result("services.master").cloned());
    job.copy(
        "spec.sentinel.serviceAnnotations",
        "services.discovery.annotations",
    );
    server::claim_template(&mut job, "spec.redis.storage.persistentVolumeClaim");
    server::duke_count(&mut job, "spec.sentinel.replicas");
    if job.take("spec.sentinel.disableMyMaster") == Some(true) {
        job.set_checked(
            "metadata.name",
            "duke.masterNames",
            &json!([job.metadata["name"]]),
        );
    }
    image(&mut job);
    command(&mut job);
    bootstrap_node(&mut job);
    section(&mut job, "spec.redis", Component::Data);
    section(&mut job, "spec.sentinel", Component::Duke);
    job.reject(UNSUPPORTED);
    job.reject(pods::UNSUPPORTED);
    job
}

/// The fields that `redis` and `sentinel` have in common.
fn section(job: &mut Conversion, from: &str, kind: Component) {
    let to = kind.as_str();
    job.copy_keys(from, to, "resources imagePullSecrets");
    job.copy(
        &join(from, "podAnnotations"),
        &join(to, "podTemplate.metadata.annotations"),
    );
    job.copy_keys(
        from,
        &join(to, "podTemplate.spec"),
        "dnsPolicy initContainers serviceAccountName",
    );
    pods::copy(
        job,
        from,
        kind,
        &[
            ("securityContext", "securityContext"),
            ("extraContainers", "containers"),
            ("extraVolumes", "volumes"),
        ],
    );
    pods::container(
        job,
        from,
        (kind, to),
        &[
            ("containerSecurityContext", "securityContext"),
            ("extraVolumeMounts", "volumeMounts"),
        ],
    );
    placement::convert(job, from, kind);
    server::copy_directives(job, &join(from, "customConfig"), to);
    if job.take(&join(from, "disablePodDisruptionBudget")) == Some(true) {
        job.set(&join(to, "disruptionBudget.enabled"), false);
    }
    exporter(job, &join(from, "exporter"), kind);
}

fn exporter(job: &mut Conversion, from: &str, kind: Component) {
    // Early versions have a flag instead of a section.
    if job.peek(from).is_some_and(|it| !it.is_object()) {
        job.rename(from, &join(from, "enabled"));
    }
    if !job.is_enabled(from, false) {
        return;
    }
    let (to, image) = (join(kind.as_str(), "exporter"), join(from, "image"));
    job.set(&join(&to, "enabled"), true);
    job.copy_keys(from, &to, "resources imagePullPolicy");
    pods::container(
        job,
        from,
        (kind, "exporter"),
        &[("containerSecurityContext", "securityContext")],
    );
    let name = job
        .peek(&image)
        .and_then(Value::as_str)
        .filter(|it| !it.is_empty());
    if name.is_none_or(|name| name.contains("redis_exporter")) {
        if name
            .and_then(version)
            .is_some_and(|it| Some(it) < version(EXPORTER))
        {
            job.discard(&image);
            job.omit(
                &image,
                format!("replaced by {EXPORTER}, because older versions may fail to log in"),
            );
        }
        job.copy_keys(from, &to, "image args env");
    } else {
        job.discard(from);
        job.omit(&image, "replaced, with its arguments and variables, by the default redis_exporter; check your dashboards");
    }
}

/// The major and minor version in an image's tag.
fn version(image: &str) -> Option<(u32, u32)> {
    series(tag(image)?)
}

/// Early versions have the tag in `version`, and forks select Valkey with an engine field.
fn image(job: &mut Conversion) {
    let from = "spec.redis.image";
    let engines = [job.text("spec.databaseEngine"), job.text("spec.engine")];
    let is_valkey = engines
        .iter()
        .flatten()
        .any(|it| it.eq_ignore_ascii_case("valkey"));
    match (job.text(from), job.text("spec.redis.version")) {
        (Some(name), Some(version)) => server::image(job, from, &format!("{name}:{version}")),
        (Some(name), None) => server::image(job, from, &name),
        (None, None) if !is_valkey => {}
        (None, version) => server::official_image(job, from, is_valkey, version.as_deref()),
    }
}

/// Such a group replicates from another server, which has the same password.
fn bootstrap_node(job: &mut Conversion) {
    let Some(host) = job.text("spec.bootstrapNode.host") else {
        return;
    };
    let host = if host.contains(':') {
        format!("[{host}]")
    } else {
        host
    };
    let port: u16 = job.take("spec.bootstrapNode.port").unwrap_or(6379);
    job.set("standby.source.address", format!("{host}:{port}"));
    job.set(
        "standby.source.secretName",
        job.result("auth.secret.name").cloned(),
    );
    let sentinels = "spec.bootstrapNode.allowSentinels";
    if job.take(sentinels) == Some(true) {
        job.omit(sentinels, "a standby has no Dukes until it is promoted");
    }
}

fn command(job: &mut Conversion) {
    let from = "spec.redis.command";
    let Some(words) = job.take::<Vec<String>>(from) else {
        return;
    };
    let words: Vec<String> = words
        .iter()
        .map(|it| it.replace("/redis/redis.conf", SERVER_CONFIG))
        .collect();
    if words.iter().any(|word| word.contains(SERVER_CONFIG)) {
        job.set("pipeline.command", words);
    } else {
        job.omit(
            from,
            format!(
                "the command must read {SERVER_CONFIG}; adapt it and set spec.pipeline.command"
            ),
        );
    }
}
