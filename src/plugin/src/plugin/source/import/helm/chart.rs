//! Converts the values of Bitnami's Redis and Valkey charts.
//!
//! The charts differ only in some names, such as `master` and `primary`. Absent values take the
//! chart's defaults where those matter to clients or data.

use crate::{
    api::MASTER_NAME,
    plugin::source::import::{conversion::Conversion, follow, placement, pods, server, tree::join},
};

mod access;
pub(super) mod cluster;
mod configuration;
mod workload;

/// Settings of the charts' own objects and scripts.
const INTERNAL: &str = "nameOverride fullnameOverride kubeVersion apiVersions global.security global.compatibility \
    configmapChecksumAnnotations secretChecksumAnnotations useHostnames nameResolutionThreshold nameResolutionTimeout \
    diagnosticMode image.debug usePasswordFile usePasswordFiles usePasswordFileFromSecret master.kind primary.kind replica.kind \
    revisionHistoryLimit enableServiceLinks updateStrategy minReadySeconds podManagementPolicy livenessProbe readinessProbe \
    startupProbe persistence.path persistence.subPath persistence.subPathExpr portNames pdb serviceBindings podSecurityPolicy \
    rbac volumePermissions defaultInitContainers kubectl podSecurityContext.enabled containerSecurityContext.enabled \
    sentinel.image sentinel.persistence sentinel.persistentVolumeClaimRetentionPolicy getMasterTimeout getPrimaryTimeout \
    automateClusterRecovery redisShutdownWaitFailover valkeyShutdownWaitFailover replicaSyncCheck createMaster createPrimary \
    podDisruptionBudget initialCheckTimeout staticID dhParamsFilename \
    metrics.image metrics.service.enabled redisTargetHost valkeyTargetHost serviceMonitor.port podMonitor.port";

/// Defaults of the charts, for which a Pipeline uses its own.
const DEFAULTS: &str = "clusterDomain=cluster.local pullPolicy=IfNotPresent registry=docker.io registry=registry-1.docker.io \
    redis=6379 valkey=6379 sentinel=26379 http=9121 resourcesPreset=nano resourcesPreset=none fsGroup=1001 runAsUser=1001 \
    runAsGroup=1001 fsGroupChangePolicy=Always automountServiceAccountToken=false shareProcessNamespace=false \
    podAntiAffinityPreset=soft persistence.size=8Gi accessModes=[\"ReadWriteOnce\"] type=ClusterIP externalTrafficPolicy=Cluster \
    internalTrafficPolicy=Cluster sessionAffinity=None terminationGracePeriodSeconds=30 quorum=2 downAfterMilliseconds=60000 \
    failoverTimeout=180000 parallelSyncs=1 allowExternal=true allowExternalEgress=true honorLabels=false sampleLimit=false \
    targetLimit=false whenScaled=Retain redisPort=6379 sentinelPort=26379 service.port=6379 replica.port=6379 \
    sentinel.port=26379 command=/run.sh securityContext.enabled";

const AUTOSCALER: &str = "point your own autoscaler at the Pipeline's scale subresource";
const UNSUPPORTED: &[(&str, &str)] = &[
    ("disableCommands", server::COMMANDS),
    (
        "existingConfigmap",
        "this ConfigMap is not in the input; copy its directives to spec.pipeline.customConfig",
    ),
    (
        "sentinel.configuration",
        "set the failover timings in spec.duke",
    ),
    ("existingClaim", server::EXISTING_CLAIM),
    (
        "metrics.service",
        "there is no separate Service for metrics; scrape the pods with spec.monitoring.podMonitor",
    ),
    (
        "externalAccess masterService service useExternalDNS",
        server::EXPOSED,
    ),
    (
        "image.registry global.imageRegistry",
        "the official image is used; set spec.pipeline.image to your mirror of it",
    ),
    (
        "image.digest",
        "the official image has another digest; pin it in spec.pipeline.image",
    ),
    ("hpa vpa", AUTOSCALER),
    ("autoscaling", AUTOSCALER),
    ("auth.acl", "declare each user in spec.auth.users"),
    (
        "networkPolicy",
        "list the clients in spec.networking.networkPolicy",
    ),
    ("extraDeploy", "apply these objects separately"),
    (
        "extraEnvVarsCM extraEnvVarsSecret",
        "these variables are not in the input; set envFrom in podTemplate if you need them",
    ),
    (
        "sysctl sysctlImage",
        "set sysctls on the nodes or in podTemplate",
    ),
];

/// One of the two charts.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Chart {
    Redis,
    Valkey,
}

impl Chart {
    /// The section of the server that accepts writes.
    fn master(self) -> &'static str {
        match self {
            Self::Redis => "master",
            Self::Valkey => "primary",
        }
    }
}

pub(super) fn convert(mut job: Conversion, chart: Chart) -> Conversion {
    let is_legacy = rename_legacy(&mut job);
    job.endpoints = follow::bitnami(&job, chart == Chart::Valkey);
    let has_own_master = job.peek("sentinel.enabled").is_none_or(|it| it != true)
        && job.peek(&join(chart.master(), "resourcesPreset")).is_some();
    let sized = if has_own_master {
        chart.master()
    } else {
        "replica"
    };
    workload::note_default_preset(&mut job, sized);
    for patterns in [INTERNAL, DEFAULTS, pods::RESTRICTED] {
        job.prune(patterns);
    }
    let master = chart.master();
    let is_alone = is_standalone(&mut job, is_legacy);
    if is_alone {
        job.discard("sentinel");
        job.set("duke.replicas", 1);
    }
    let has_sentinels = job.is_enabled("sentinel", false);
    let replicas: i32 = job
        .take("replica.replicaCount")
        .unwrap_or(if is_legacy { 2 } else { 3 });
    // With Sentinel, all servers come from `replica`, and the master is one of them.
    let (sections, count) = if has_sentinels {
        job.discard(master);
        sentinel(&mut job, chart, replicas);
        (vec!["replica"], replicas)
    } else if is_alone || replicas == 0 {
        job.discard("replica");
        (vec![master], 1)
    } else {
        (vec![master, "replica"], replicas.saturating_add(1))
    };
    job.set("pipeline.replicas", count);
    for path in ["count", "replicaCount"].map(|key| join(master, key)) {
        if job.take::<i32>(&path).is_some_and(|count| count != 1) {
            job.omit(&path, "a Pipeline has exactly one master");
        }
    }
    if job.peek("auth.enabled").is_none_or(|it| it == true) {
        server::load_balancer(&mut job, &join(master, "service"), "type");
    }
    image(&mut job, chart);
    configuration::convert(&mut job, master, has_sentinels);
    workload::convert(&mut job, &sections);
    placement::share_with_dukes(&mut job);
    access::convert(&mut job, chart, has_sentinels);
    release_settings(&mut job);
    job
}

/// Converts the settings of the whole release, and reports the known ones that remain.
fn release_settings(job: &mut Conversion) {
    if let Some(namespace) = job.text("namespaceOverride") {
        job.metadata["namespace"] = namespace.into();
    }
    job.copy("commonLabels", "inheritedMetadata.labels");
    job.copy("commonAnnotations", "inheritedMetadata.annotations");
    job.copy("clusterDomain", "networking.clusterDomain");
    job.reject(UNSUPPORTED);
    job.reject(pods::UNSUPPORTED);
}

/// Gives the values of older chart versions their current names, and returns whether they were old.
/// Current charts ignore the old names, so in mixed values those are reported instead.
fn rename_legacy(job: &mut Conversion) -> bool {
    let has_any = |keys: &[&str]| keys.iter().any(|key| job.peek(key).is_some());
    if has_any(&["architecture", "auth", "replica"])
        || !has_any(&[
            "cluster",
            "configmap",
            "existingSecret",
            "password",
            "slave",
            "usePassword",
        ])
    {
        return false;
    }
    for (old, new) in [
        ("slave", "replica"),
        ("cluster.slaveCount", "replica.replicaCount"),
        ("usePassword", "auth.enabled"),
        ("password", "auth.password"),
        ("existingSecret", "auth.existingSecret"),
        (
            "existingSecretPasswordKey",
            "auth.existingSecretPasswordKey",
        ),
        ("sentinel.usePassword", "auth.sentinel"),
        ("configmap", "commonConfiguration"),
        ("master.configmap", "master.configuration"),
        ("replica.configmap", "replica.configuration"),
    ] {
        job.rename(old, new);
    }
    true
}

fn is_standalone(job: &mut Conversion, is_legacy: bool) -> bool {
    match job.text("architecture").as_deref() {
        Some("standalone") => true,
        Some("replication") | None => is_legacy && !job.is_enabled("cluster", true),
        Some(_) => {
            job.omit(
                "architecture",
                "must be standalone or replication; replication is assumed",
            );
            false
        }
    }
}

fn image(job: &mut Conversion, chart: Chart) {
    let (tag, repository) = (job.text("image.tag"), job.text("image.repository"));
    let is_valkey =
        chart == Chart::Valkey || repository.as_ref().is_some_and(|it| it.contains("valkey"));
    server::official_image(job, "image.tag", is_valkey, tag.as_deref());
    if repository.is_some_and(|name| !name.starts_with("bitnami")) {
        job.omit(
            "image.repository",
            "the official image is used; if yours adds modules, set spec.pipeline.image",
        );
    }
    job.copy("image.pullPolicy", "pipeline.imagePullPolicy");
    pods::pull_secrets(job, "global.imagePullSecrets");
    pods::pull_secrets(job, "image.pullSecrets");
}

fn sentinel(job: &mut Conversion, chart: Chart, servers: i32) {
    match chart {
        Chart::Redis => server::master_name(job, "sentinel.masterSet", MASTER_NAME),
        Chart::Valkey => server::master_name(job, "sentinel.primarySet", "myprimary"),
    }
    server::chart_quorum(job, servers);
    server::sentinel_settings(job, "sentinel");
    workload::resources(job, "sentinel", "duke");
    job.copy(
        "sentinel.service.annotations",
        "services.discovery.annotations",
    );
    job.copy_keys("sentinel", "pipeline", "terminationGracePeriodSeconds");
}
