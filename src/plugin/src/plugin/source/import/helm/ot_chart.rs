//! Converts the values of OT-CONTAINER-KIT's `redis`, `redis-replication` and `redis-cluster` charts.
//!
//! Each chart renders one resource of that project's operator, so the values are rearranged into that
//! resource's `spec` and converted like it.

use serde_json::Value;

use crate::plugin::source::import::{
    conversion::Conversion,
    manifest,
    redis_cluster::{self, FOLLOWER, LEADER},
    redis_replication::{self, ADDITIONAL, Topology},
    server,
    tree::{self, join},
};

/// Defaults, and settings of the old workloads and images.
const UNNEEDED: &str = "recreateStatefulSetOnUpdateInvalid maxMemoryPercentOfLimit=0 imagePullPolicy=IfNotPresent \
    redisExporter.tag sentinel.tag runAsUser=1000 fsGroup=1000 scrapeTimeout=10s";

/// Top-level values that the charts copy into `spec` under the same name.
const COPIED: &str = "TLS acl affinity env initContainer nodeSelector pdb podManagementPolicy podSecurityContext \
    priorityClassName redisExporter securityContext sentinel serviceAccountName sidecars tolerations topologySpreadConstraints";

/// The charts' default for `externalConfig.data`.
const EXTERNAL_CONFIG: &str = "tcp-keepalive 400\nslowlog-max-len 158\nstream-node-max-bytes 2048";

const IMAGE: &str = "opstree/redis";
const SERVER: &str = "spec.kubernetesConfig";

pub(super) fn convert(mut job: Conversion, topology: Topology) -> Conversion {
    let section = match topology {
        Topology::Standalone => "redisStandalone",
        Topology::Replicated => "redisReplication",
    };
    if topology == Topology::Replicated {
        job.default_to(&join(section, "clusterSize"), 3);
    }
    render(&mut job, section, ADDITIONAL);
    redis_replication::convert(job, topology)
}

pub(super) fn convert_cluster(mut job: Conversion) -> Conversion {
    let section = "redisCluster";
    let path = |key| join(section, key);
    job.default_to(&path("clusterSize"), 3);
    job.default_to(&path("persistenceEnabled"), true);
    job.rename(&path("persistenceEnabled"), "spec.persistenceEnabled");
    let separates_roles = job.take(&path("enableMasterSlaveAntiAffinity")) == Some(true);
    for (role, to) in [("leader", LEADER), ("follower", FOLLOWER)] {
        // The chart's own default takes precedence over `clusterSize`, unless the values unset it.
        let count = join(&path(role), "replicas");
        match job.peek(&count) {
            None => job.default_to(&count, 3),
            Some(given) if given == 0 => job.replace(&count, Value::Null),
            Some(_) => {}
        }
        job.rename(&path(role), to);
    }
    let configs = [LEADER, FOLLOWER].map(|role| join(role, "redisConfig.additionalRedisConfig"));
    render(&mut job, section, &configs[0]);
    if let Some(lines) = job.peek(&configs[0]).cloned() {
        job.replace(&configs[1], lines);
    }
    let mut job = redis_cluster::convert(job);
    job.set("pipeline.hardAntiAffinity", separates_roles.then_some(true));
    job
}

/// Rearranges the values into the resource's `spec`. The lines of `externalConfig` go to the path `config`.
fn render(job: &mut Conversion, section: &str, config: &str) {
    if let Some(name) = job.text(&join(section, "name")) {
        job.metadata["name"] = name.into();
    }
    job.rename("labels", "metadata.labels");
    manifest::labels(job);
    if job.discard("annotations") {
        job.omit("annotations", manifest::ANNOTATIONS);
    }
    job.prune(UNNEEDED);
    image(job, section);
    secret(job, &join(section, "redisSecret"));
    if job.is_enabled("sentinel", false) {
        secret(job, "sentinel.redisSecret");
    }
    if job
        .peek("TLS.secret.secretName")
        .is_none_or(|name| name == "")
    {
        job.discard("TLS");
    }
    storage(job);
    sidecars(job);
    extra_objects(job, config);
    rearrange(job, section);
}

fn image(job: &mut Conversion, section: &str) {
    let path = join(section, "image");
    let name = match (job.text(&path), job.text(&join(section, "tag"))) {
        (name, Some(tag)) => format!("{}:{tag}", name.as_deref().unwrap_or(IMAGE)),
        // With the chart's tag, another name is a mirror of the chart's image.
        (_, None) => IMAGE.to_owned(),
    };
    job.replace(&path, name.into());
}

fn secret(job: &mut Conversion, path: &str) {
    let parts = ["secretName", "secretKey"].map(|key| job.text(&join(path, key)));
    match parts {
        [Some(name), Some(key)] => {
            job.replace(&join(path, "name"), name.into());
            job.replace(&join(path, "key"), key.into());
        }
        [None, None] => {}
        _ => job.omit(
            path,
            "the chart needs both secretName and secretKey, so it set no password; to require one, replace spec.noPassword with spec.auth",
        ),
    }
}

/// The charts create a PVC unless the values delete the default with `null`.
fn storage(job: &mut Conversion) {
    let template = "storageSpec.volumeClaimTemplate";
    if ["storageSpec", template]
        .iter()
        .any(|path| job.peek(path).is_some_and(Value::is_null))
    {
        server::decline_claims(job);
    } else {
        job.default_to(&join(template, "spec.resources.requests.storage"), "1Gi");
    }
}

/// Drops placeholders without a name and an image. In some chart versions, one is the default of `sidecars`.
fn sidecars(job: &mut Conversion) {
    let is_placeholder = |sidecar: &Value| {
        // A mapping from names to containers is no placeholder.
        let is_flat = sidecar
            .as_object()
            .is_some_and(|it| it.values().all(|inner| inner["image"].is_null()));
        is_flat && tree::is_empty(&sidecar["name"]) && tree::is_empty(&sidecar["image"])
    };
    match job.peek("sidecars").cloned() {
        Some(Value::Array(mut all)) => {
            all.retain(|it| !is_placeholder(it));
            job.replace("sidecars", all.into());
        }
        Some(one) if is_placeholder(&one) => job.replace("sidecars", Value::Null),
        Some(_) | None => {}
    }
}

/// Converts the objects that the charts render in addition to the resource.
fn extra_objects(job: &mut Conversion, config: &str) {
    if job.is_enabled("externalConfig", false) {
        if job.peek("externalConfig.data").is_none() {
            job.default_to("externalConfig.data", EXTERNAL_CONFIG);
        }
        let lines = server::directives(job, "externalConfig.data");
        job.replace(config, lines.into());
    }
    if job.is_enabled("externalService", false) {
        job.discard("externalService");
        job.omit("externalService", server::EXPOSED);
    }
    if job.is_enabled("serviceMonitor", false) {
        job.set("monitoring.podMonitor.enabled", true);
        job.copy_keys("serviceMonitor", "monitoring.podMonitor", "interval");
        job.copy("serviceMonitor.extraLabels", "monitoring.podMonitor.labels");
    }
}

fn rearrange(job: &mut Conversion, section: &str) {
    for key in COPIED.split_whitespace() {
        job.rename(key, &join("spec", key));
    }
    job.rename("storageSpec", "spec.storage");
    job.rename(section, SERVER);
    for (key, to) in [
        ("clusterSize", "spec"),
        ("dynamicConfig", "spec.redisConfig"),
        ("maxMemoryPercentOfLimit", "spec.redisConfig"),
        ("serviceType", "spec.kubernetesConfig.service"),
    ] {
        job.rename(&join(SERVER, key), &join(to, key));
    }
}
