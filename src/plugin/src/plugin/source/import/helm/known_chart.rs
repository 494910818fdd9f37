//! Identifies the chart that a set of values belongs to. Many charts share keys such as `auth.enabled`,
//! so values that do not identify exactly one supported chart are refused, unless they resemble Bitnami's.

use serde_json::Value;

use self::guess::{Choice, REPLICATION_HINTS};
use crate::plugin::source::import::{server, tree};

pub(super) mod guess;

/// The key with which a user names the chart inside its values.
pub(super) const KEY: &str = "chart";

/// A chart whose values can be converted.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum KnownChart {
    BitnamiRedis,
    BitnamiValkey,
    RedisHa,
    Valkey,
    OtRedis,
    OtReplication,
    BitnamiRedisCluster,
    BitnamiValkeyCluster,
    OtCluster,
}

/// What a wrapper, such as a `HelmRelease`, declares about a chart. Unknown parts are empty.
#[derive(Clone, Debug, Default)]
pub(super) struct Reference {
    pub(super) name: String,
    /// A name of the user's choice, such as that of a Flux source. It can only rule a chart out.
    pub(super) alias: String,
    /// The name and URL of the chart's repository.
    pub(super) repository: String,
    /// A version or a range.
    pub(super) version: String,
}

/// How to recognise one chart. All lists are space-separated.
///
/// A *marker* is a set of paths joined by `+`, which must all be present. In place of a path, `NAME`
/// requires that the chart's name is known but not its repository, as for a subchart. `@NAME` requires
/// that the image is Bitnami's of that name.
struct Signature {
    chart: KnownChart,
    /// As in `helm install`.
    title: &'static str,
    /// Parts of the repository's usual names and URLs.
    publishers: &'static str,
    /// Markers that other charts are not known to have.
    markers: &'static str,
    /// Markers that other charts share. They count only if every top-level key is in `keys`.
    weak_markers: &'static str,
    keys: &'static str,
}

const OT_PUBLISHERS: &str = "ot-container-kit ot-helm opstree";

const CLUSTER_KEYS: &str = "cluster clusterDomain commonAnnotations commonLabels containerSecurityContext existingSecret \
    existingSecretPasswordKey fullnameOverride global image metrics nameOverride networkPolicy password pdb persistence \
    persistentVolumeClaimRetentionPolicy podDisruptionBudget podSecurityContext rbac redis service serviceAccount sysctlImage \
    tls updateJob usePassword usePasswordFile usePasswordFiles valkey volumePermissions";

const SIGNATURES: [Signature; 9] = [
    Signature {
        chart: KnownChart::BitnamiRedis,
        title: "bitnami/redis",
        publishers: "bitnami",
        markers: "@redis master+architecture master+replica master+sentinel sentinel.masterSet+architecture \
            sentinel.masterSet+replica.replicaCount sentinel.masterSet+auth.existingSecret sentinel.masterSet+auth.password \
            sentinel.masterSet+commonConfiguration sentinel.masterSet+global.redis sentinel.masterSet+usePassword \
            master+commonConfiguration master+usePassword master+cluster.enabled cluster.slaveCount \
            NAME+master NAME+replica.replicaCount NAME+commonConfiguration NAME+usePassword",
        weak_markers: "global.redis.password master.disableCommands master.persistence+auth.enabled \
            master.persistence+auth.password master.persistence+auth.existingSecret",
        keys: "auth commonAnnotations commonLabels fullnameOverride global image master metrics nameOverride \
            networkPolicy pdb rbac serviceAccount sysctl tls volumePermissions",
    },
    Signature {
        chart: KnownChart::BitnamiValkey,
        title: "bitnami/valkey",
        publishers: "bitnami",
        markers: "@valkey global.valkey.password sentinel.primarySet primary+replica.replicaCount primary+sentinel \
            primary+commonConfiguration primary.disableCommands \
            NAME+primary NAME+replica.replicaCount NAME+commonConfiguration",
        weak_markers: "",
        keys: "",
    },
    Signature {
        chart: KnownChart::RedisHa,
        title: "dandydev/redis-ha",
        // The name alone identifies this chart.
        publishers: "dandydev redis-ha",
        markers: "NAME redis.masterGroupName haproxy+redis.config hardAntiAffinity+redis.config \
            hardAntiAffinity+sentinel persistentVolume+redis.config redis.config+sentinel.config",
        weak_markers: "hardAntiAffinity redis.config sentinel.config authKey redisPassword haproxy+auth haproxy+redis \
            haproxy+persistentVolume auth+existingSecret+replicas auth+persistentVolume",
        keys: "additionalAffinities affinity auth authKey containerSecurityContext emptyDir existingSecret exporter \
            extraContainers extraInitContainers extraLabels extraVolumes fullnameOverride global haproxy hardAntiAffinity \
            hostPath image imagePullSecrets init labels nameOverride networkPolicy nodeSelector persistentVolume \
            podAnnotations podDisruptionBudget podManagementPolicy priorityClassName prometheusRule rbac redis redisPassword \
            replicas restore securityContext sentinel serviceAccount serviceLabels splitBrainDetection sysctlImage tls \
            tolerations topologySpreadConstraints",
    },
    Signature {
        chart: KnownChart::Valkey,
        title: "valkey/valkey",
        publishers: "valkey.io valkey-io valkey-helm",
        markers: "auth.aclUsers auth.aclConfig auth.usersExistingSecret valkeyLogLevel dataStorage+valkeyConfig \
            replica.enabled+valkeyConfig persistence.keepOnUninstall replica.enabled+sentinel.existingSecret \
            replica.enabled+sentinel.password NAME+dataStorage NAME+replica.enabled",
        weak_markers: "valkeyConfig dataStorage.requestedSize replica.enabled+replica.persistence.size \
            replica.enabled+replica.replicas+persistence.size",
        keys: "affinity auth clusterDomain commonLabels dataStorage deploymentStrategy env extraConfig extraContainers extraEnv \
            extraInitContainers extraValkeyConfigs extraValkeySecrets extraVolumeMounts extraVolumes fullnameOverride global \
            haproxy image imagePullSecrets initResources livenessProbe metrics nameOverride networkPolicy nodeSelector \
            persistence podAnnotations podDisruptionBudget podLabels podSecurityContext priorityClassName readinessProbe \
            replica resources securityContext sentinel \
            service serviceAccount startupProbe tls tolerations topologySpreadConstraints valkeyConfig",
    },
    Signature {
        chart: KnownChart::OtRedis,
        title: "ot-helm/redis",
        publishers: OT_PUBLISHERS,
        markers: "redisStandalone NAME+storageSpec",
        weak_markers: "",
        keys: "",
    },
    Signature {
        chart: KnownChart::OtReplication,
        title: "ot-helm/redis-replication",
        publishers: OT_PUBLISHERS,
        markers: "redisReplication NAME+storageSpec",
        weak_markers: "",
        keys: "",
    },
    Signature {
        chart: KnownChart::BitnamiRedisCluster,
        title: "bitnami/redis-cluster",
        publishers: "bitnami",
        markers: "@redis-cluster redis.useAOFPersistence cluster.nodes+global.redis.password cluster.nodes+redis.configmap \
            NAME+cluster.nodes NAME+usePassword",
        weak_markers: "cluster.nodes+redis usePassword+redis",
        keys: CLUSTER_KEYS,
    },
    Signature {
        chart: KnownChart::BitnamiValkeyCluster,
        title: "bitnami/valkey-cluster",
        publishers: "bitnami",
        markers: "@valkey-cluster valkey.useAOFPersistence cluster.nodes+global.valkey.password cluster.nodes+valkey.configmap \
            NAME+cluster.nodes NAME+usePassword",
        weak_markers: "cluster.nodes+valkey usePassword+valkey",
        keys: CLUSTER_KEYS,
    },
    Signature {
        chart: KnownChart::OtCluster,
        title: "ot-helm/redis-cluster",
        publishers: OT_PUBLISHERS,
        markers: "redisCluster.clusterSize redisCluster.clusterVersion redisCluster.leader redisCluster.follower \
            redisCluster.redisSecret redisCluster+storageSpec NAME+redisCluster NAME+storageSpec",
        weak_markers: "",
        keys: "",
    },
];

fn has_one_of(values: &Value, paths: &str) -> bool {
    paths
        .split_whitespace()
        .any(|it| tree::get(values, it).is_some())
}

/// The chart that is identified or else assumed, or the reason for refusing the values.
pub(super) fn choose<'a>(
    values: &'a Value,
    reference: &'a Reference,
) -> Result<Choice<'a>, String> {
    let (chart, note) = match identify(values, reference) {
        Ok(chart) => (chart, None),
        Err(why) => {
            let (chart, note) = guess::assume(values, reference).ok_or(why)?;
            (chart, Some(note))
        }
    };
    Ok(Choice {
        chart,
        note,
        values,
        reference,
    })
}

/// What the values are for, if they have no marker of the chart `named` and evidently belong to another.
fn contradiction(values: &Value, named: &Signature) -> Option<&'static str> {
    let unnamed = Reference::default();
    if named.has_markers(values, &unnamed) {
        None
    } else if let Some(other) = SIGNATURES.iter().find(|it| it.fits(values, &unnamed)) {
        Some(other.title)
    } else if guess::resembles_cluster(values) {
        let is_bitnami_cluster = named.is_cluster() && named.chart != KnownChart::OtCluster;
        (!is_bitnami_cluster).then_some("bitnami/redis-cluster or bitnami/valkey-cluster")
    } else {
        let has_one_master =
            has_one_of(values, REPLICATION_HINTS) && !has_one_of(values, "cluster.nodes");
        (named.is_cluster() && has_one_master).then_some("a chart without Cluster mode")
    }
}

/// Whether a supported chart has this name.
pub(super) fn is_name(name: &str) -> bool {
    SIGNATURES.iter().any(|it| it.name() == name)
}

/// The chart of these values, or the reason for refusing them.
pub(super) fn identify(values: &Value, reference: &Reference) -> Result<KnownChart, String> {
    let all = || titles(&SIGNATURES.each_ref());
    if let Some(title) = values[KEY].as_str() {
        let Some(named) = SIGNATURES.iter().find(|it| it.title == title.trim()) else {
            return Err(format!(
                "`{KEY}` does not name a supported chart; these are {}",
                all()
            ));
        };
        return match contradiction(values, named) {
            Some(other) => Err(format!(
                "`{KEY}` names {}, but these are values of {other}; correct or remove it",
                named.title
            )),
            None => Ok(named.chart),
        };
    }
    let name = &reference.name;
    let mut candidates: Vec<&Signature> = SIGNATURES.iter().collect();
    // An umbrella chart often gives a cluster chart the alias `redis` or `valkey`.
    let is_alias = |it: &Signature| {
        reference.repository.is_empty() && it.name().strip_suffix("-cluster") == Some(name)
    };
    candidates.retain(|it| name.is_empty() || it.name() == name || is_alias(it));
    if candidates.is_empty() {
        return Err(format!(
            "the chart {name} is not supported; the supported charts are {}",
            all()
        ));
    }
    let is_published = |it: &&&Signature| !name.is_empty() && it.is_in(&reference.repository);
    if let Some(published) = candidates.iter().find(is_published) {
        return match contradiction(values, published).filter(|_| published.is_cluster()) {
            Some(other) => Err(format!(
                "the release installs {}, which ignores these values of {other}; import the output of \
                 `helm get values RELEASE --all`",
                published.title
            )),
            None => Ok(published.chart),
        };
    }
    candidates.retain(|it| it.fits(values, reference));
    match candidates.as_slice() {
        [only] => Ok(only.chart),
        [] => Err(format!(
            "not recognised as the values of a supported chart. If they are for one of {}, add a line such as \
             `{KEY}: bitnami/redis` to them, or import the output of `helm get values RELEASE --all`. For Flux, also \
             import the source that the HelmRelease refers to. For any other chart, write the Pipeline or \
             ShardedPipeline yourself",
            all()
        )),
        [first, ..] => Err(format!(
            "these values have keys of several charts: {}. Add a line such as `{KEY}: {}` to them",
            titles(&candidates),
            first.title
        )),
    }
}

/// Whether the reference's version is a version of `chart`. An unknown repository may number its own chart differently.
pub(super) fn is_versioned(chart: KnownChart, values: &Value, reference: &Reference) -> bool {
    SIGNATURES.iter().any(|it| {
        it.chart == chart
            && it.name() == reference.name
            && (values[KEY].is_string() || it.is_in(&reference.repository))
    })
}

fn titles(signatures: &[&Signature]) -> String {
    let titles: Vec<&str> = signatures.iter().map(|it| it.title).collect();
    titles.join(", ")
}

impl Signature {
    fn name(&self) -> &'static str {
        self.title.rsplit('/').next().unwrap_or_default()
    }

    fn is_in(&self, repository: &str) -> bool {
        let repository = repository.to_lowercase();
        let mut publishers = self.publishers.split_whitespace();
        publishers.any(|it| repository.contains(it))
    }

    fn is_cluster(&self) -> bool {
        self.title.ends_with("-cluster")
    }

    fn fits(&self, values: &Value, reference: &Reference) -> bool {
        let is_possible = if self.is_cluster() {
            guess::may_be_cluster(values)
        } else {
            server::may_be_server(values)
        };
        is_possible && self.has_markers(values, reference)
    }

    fn has_markers(&self, values: &Value, reference: &Reference) -> bool {
        let image = tree::first_text(values, &["image.repository"]).unwrap_or_default();
        let has = |term: &str| match term.strip_prefix('@') {
            Some(name) => image.contains("bitnami") && image.rsplit('/').next() == Some(name),
            None if term == "NAME" => {
                reference.name == self.name() && reference.repository.is_empty()
            }
            None => tree::get(values, term).is_some(),
        };
        let has_any = |markers: &str| {
            let mut markers = markers.split_whitespace();
            markers.any(|marker| marker.split('+').all(has))
        };
        let is_own = |key: &String| self.keys.split_whitespace().any(|it| it == key);
        // A repository that was not recognised may publish a similar chart.
        let is_plausible = reference.repository.is_empty()
            && values.as_object().is_some_and(|it| it.keys().all(is_own));
        has_any(self.markers) || (is_plausible && has_any(self.weak_markers))
    }
}
