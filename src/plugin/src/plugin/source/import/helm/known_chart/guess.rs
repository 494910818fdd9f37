//! Assumes a Bitnami chart for values that identify none, and refuses the guesses that could change the kind of server
//! or merge shards.

use serde_json::Value;

use super::{KEY, KnownChart, Reference, SIGNATURES, Signature, has_one_of, is_versioned};
use crate::plugin::source::import::{server, tree};

/// Paths in Bitnami's replication charts that an application's chart is unlikely to have.
const SERVER_HINTS: &str =
    "architecture commonConfiguration master primary replica slave usePassword sentinel.enabled";
/// Paths in Bitnami's charts that many other charts have too.
const COMMON_HINTS: &str = "cluster.enabled auth.enabled auth.password auth.existingSecret global.redis global.valkey \
    metrics.enabled tls.enabled";
/// Paths that point to another chart, such as that of a database or an application.
const FOREIGN_HINTS: &str = "auth.database auth.postgresPassword auth.rootPassword auth.username data global.redis.host haMode \
    ingress persistence readReplicas replicaCount replicas secondary storage";
/// Paths of charts that run one master.
pub(super) const REPLICATION_HINTS: &str =
    "architecture cluster.slaveCount master primary replica sentinel slave";

const MAY_BE_VALKEY: &str = "the chart is not recognised, and may run Valkey. Add a line such as `chart: valkey/valkey`, \
    `chart: bitnami/valkey` or `chart: bitnami/redis` to the values, or import the output of `helm get values RELEASE --all`. \
    For Flux, also import the source that the HelmRelease refers to";
const MAY_HAVE_SHARDS: &str = "the chart is not recognised, and appears to run in Cluster mode. If it is supported, add a line such \
    as `chart: bitnami/redis-cluster` to the values, or for Flux also import the source that the HelmRelease refers to. \
    For any other chart, write the ShardedPipeline yourself";

fn image(values: &Value) -> &str {
    tree::first_text(values, &["image.repository"]).unwrap_or_default()
}

fn has_markers(values: &Value) -> bool {
    let unnamed = Reference::default();
    SIGNATURES.iter().any(|it| it.fits(values, &unnamed))
}

/// How strongly the keys point to one of Bitnami's charts, from 0 to 3.
fn evidence(values: &Value) -> u8 {
    if has_markers(values) {
        3
    } else if has_one_of(values, SERVER_HINTS) || resembles_cluster(values) {
        2
    } else {
        has_one_of(values, COMMON_HINTS).into()
    }
}

fn resembles_replication(values: &Value) -> bool {
    let is_typical = has_one_of(values, "commonConfiguration replica.replicaCount");
    server::may_be_server(values)
        && (has_one_of(values, SERVER_HINTS) || has_one_of(values, COMMON_HINTS))
        && (is_typical || !has_one_of(values, FOREIGN_HINTS))
}

pub(super) fn resembles_cluster(values: &Value) -> bool {
    may_be_cluster(values)
        && has_one_of(values, "cluster.nodes")
        && !has_one_of(values, REPLICATION_HINTS)
}

/// Whether values leave the image open or name a Redis or Valkey server.
pub(super) fn may_be_cluster(values: &Value) -> bool {
    let image = image(values);
    image.is_empty() || image.contains("redis") || image.contains("valkey")
}

/// Whether the keys are those of a server's chart, and not merely those that most charts have.
pub(in crate::plugin::source::import) fn describes_server(values: &Value) -> bool {
    evidence(values) >= 2
}

/// Whether the named chart's values are at the top, although `section` has the chart's name.
pub(in crate::plugin::source::import) fn is_at_top(values: &Value, section: &Value) -> bool {
    let is_chart = |values: &Value| {
        resembles_replication(values) || resembles_cluster(values) || has_markers(values)
    };
    is_chart(values)
        && !is_chart(section)
        && !has_one_of(section, "enabled image")
        && evidence(values) > evidence(section)
}

/// The Bitnami chart that unidentified values most likely belong to, and a note for the user.
pub(super) fn assume(values: &Value, reference: &Reference) -> Option<(KnownChart, String)> {
    let is_cluster = resembles_cluster(values);
    let is_plausible = if is_cluster {
        // Charts of other clustered servers have `cluster.nodes` too.
        let hints =
            "cluster.replicas cluster.init existingSecret password usePassword redis valkey";
        has_one_of(values, hints)
    } else {
        // An unknown repository may be a mirror, or publish a similar chart.
        (reference.repository.is_empty() || has_one_of(values, "architecture replica.replicaCount"))
            && resembles_replication(values)
            && !SIGNATURES.iter().any(|it| values[it.name()].is_object())
    };
    if !is_plausible || values[KEY].is_string() || has_markers(values) {
        return None;
    }
    let suffix = if is_cluster { "-cluster" } else { "" };
    let name = &reference.name;
    let is_valkey = match name.strip_suffix(suffix).unwrap_or(name) {
        "redis" => false,
        "valkey" => true,
        "" => {
            image(values).contains("valkey") || has_one_of(values, "primary global.valkey valkey")
        }
        _ => return None,
    };
    let (chart, choice) = match (is_valkey, is_cluster) {
        (false, false) => (
            KnownChart::BitnamiRedis,
            "chart for Redis rather than Valkey",
        ),
        (true, false) => (
            KnownChart::BitnamiValkey,
            "chart for Valkey rather than Redis",
        ),
        (false, true) => (
            KnownChart::BitnamiRedisCluster,
            "cluster chart for Redis rather than Valkey",
        ),
        (true, true) => (
            KnownChart::BitnamiValkeyCluster,
            "cluster chart for Valkey rather than Redis",
        ),
    };
    let note = format!(
        "Bitnami's {choice} is assumed; add `{KEY}: bitnami/redis{suffix}` or `{KEY}: bitnami/valkey{suffix}` to confirm"
    );
    Some((chart, note))
}

/// A chart that was chosen for a set of values.
pub(in crate::plugin::source::import) struct Choice<'a> {
    pub(in crate::plugin::source::import) chart: KnownChart,
    /// Set if the chart is only assumed.
    pub(in crate::plugin::source::import) note: Option<String>,
    pub(super) values: &'a Value,
    pub(super) reference: &'a Reference,
}

impl Choice<'_> {
    /// The reason for refusing a chart that neither the user nor a wrapper named. `is_sharded` is true with `--shards`.
    pub(in crate::plugin::source::import) fn objection(
        &self,
        is_sharded: bool,
    ) -> Option<&'static str> {
        if self.values[KEY].is_string() || is_versioned(self.chart, self.values, self.reference) {
            None
        } else if !is_sharded && self.may_merge_shards() {
            Some(MAY_HAVE_SHARDS)
        } else {
            (self.may_replace_valkey() || self.may_be_valkey_project()).then_some(MAY_BE_VALKEY)
        }
    }

    fn may_merge_shards(&self) -> bool {
        let (values, cluster) = (self.values, &self.values["cluster"]);
        let is_cluster = |it: &Signature| it.chart == self.chart && it.is_cluster();
        if SIGNATURES.iter().any(is_cluster) {
            return false;
        }
        if has_shards(values) {
            return true;
        }
        // Forks of the Valkey project's chart add Cluster mode. The other identified charts ignore these keys.
        if (self.note.is_none() && self.chart != KnownChart::Valkey)
            || has_one_of(
                values,
                "architecture master primary replica.replicaCount slave",
            )
            || values["sentinel"]["enabled"] == true
        {
            return false;
        }
        // In old versions of Bitnami's Redis chart, `cluster.enabled` adds replicas.
        let is_legacy = self.chart == KnownChart::BitnamiRedis
            && !has_one_of(values, "auth")
            && cluster.as_object().is_some_and(|it| it.len() == 1);
        let names = ["redis-cluster", "valkey-cluster"];
        (cluster["enabled"] == true && !is_legacy)
            || names.iter().any(|it| self.reference.alias.contains(it))
    }

    /// Whether a Redis image would be chosen, although the values or their wrapper point to Valkey.
    fn may_replace_valkey(&self) -> bool {
        let Self {
            values, reference, ..
        } = *self;
        let charts = [KnownChart::BitnamiRedis, KnownChart::BitnamiRedisCluster];
        // Unlike the key of a subchart, the name of a chart in a repository is no alias.
        let is_named = !reference.name.is_empty() && !reference.repository.is_empty();
        if !charts.contains(&self.chart) || is_named || !image(values).is_empty() {
            return false;
        }
        let has_valkey_keys = has_one_of(values, "dataStorage global.valkey primary valkey")
            && !has_one_of(values, "master redis");
        let mentions = |text: &str| text.to_lowercase().contains("valkey");
        has_valkey_keys
            || mentions(&reference.alias)
            || (self.note.is_some()
                && (mentions(&values.to_string()) || mentions(&reference.repository)))
    }

    /// Whether an assumed chart's keys suit `valkey/valkey` better. That chart defaults to one server without a volume.
    fn may_be_valkey_project(&self) -> bool {
        let own = "affinity dataStorage env extraConfig extraEnv metrics.exporter nodeSelector podAnnotations podLabels \
            podSecurityContext replica.enabled replica.replicas resources securityContext service tolerations valkeyConfig";
        let bitnami = "architecture auth.existingSecret auth.password cluster.nodes cluster.slaveCount commonConfiguration \
            global.redis global.valkey master primary replica.replicaCount slave usePassword";
        let names = [
            self.reference.name.as_str(),
            self.reference.alias.as_str(),
            image(self.values),
        ];
        self.note.is_some()
            && has_one_of(self.values, own)
            && !has_one_of(self.values, bitnami)
            && !names.iter().any(|it| it.contains("redis"))
    }
}

/// Whether values select Cluster mode or count shards, as no supported chart does.
pub(in crate::plugin::source::import) fn has_shards(values: &Value) -> bool {
    let mode = tree::first_text(values, &["architecture", "mode"]).unwrap_or_default();
    let counts_shards = |section: &Value| {
        let mut fields = section.as_object().into_iter().flatten();
        section["enabled"] != false
            && fields.any(|(key, value)| {
                key.to_lowercase().contains("shard")
                    && tree::text(value).parse().is_ok_and(|count: u32| count > 1)
            })
    };
    ["cluster", "sharded", "sharding"].contains(&mode.to_lowercase().as_str())
        || ["clusterMode", "clusterMode.enabled", "sharding.enabled"]
            .iter()
            .any(|path| tree::get(values, path).is_some_and(|it| it == true))
        || counts_shards(values)
        || counts_shards(&values["cluster"])
}
