//! The CEL rules for a shard's Pipeline, and for the template from which shards are created.

use kube::core::{Message, Rule};

pub(crate) const NO_GATE: &str = "shards do not support Synchronous, because a resharding hands slots over before the \
    new owner's replicas have the last writes; use Acked with WAIT, or a Pipeline for the data that needs it";
pub(crate) const NO_NODE_PORT: &str = "shards need type LoadBalancer, because an announced node port would also apply to pod IPs: \
    Redis replicates to it, and Valkey reports it to the Dukes";
pub(crate) const ONLY_MASTER: &str =
    "cluster clients find every master and replica through one seed address; remove it";
pub(crate) const TWO_PODS: &str = "each shard needs a replica; set it to 2 or more";
pub(crate) const NEEDS_DUKES: &str = "each shard needs Dukes to elect its master; set it to 3";
/// The message for a server that cannot be a shard.
pub const OLD_SERVER: &str =
    "sharding needs atomic slot migration; use Valkey 9.0 or Redis 8.4, or later";
pub(crate) const ONE_DATABASE: &str = "a cluster has only database 0; remove databases";

/// Matches images whose tag is a release before Valkey 9.0 or Redis 8.4.
const OLD_IMAGE: &str = r"^(.*/)?(redis:v?([0-7]|8\.[0-3])|valkey(-bundle)?:v?[0-8])([-.@][^/]*)?$";

/// The rules for the Pipeline spec at `path`, such as `self.spec.template`. They belong at the root of the schema.
#[must_use]
pub fn of_template(path: &str) -> Vec<Rule> {
    let field = path.trim_start_matches("self");
    let rules = [
        (
            "networking.external.type",
            format!(
                "!{path}.?networking.?external.?type.hasValue() || {path}.networking.external.type != 'NodePort'"
            ),
            NO_NODE_PORT,
        ),
        (
            "networking.external.expose",
            format!(
                "!{path}.?networking.?external.?expose.hasValue() || {path}.networking.external.expose.all(it, it == 'Master')"
            ),
            ONLY_MASTER,
        ),
        (
            "durability",
            format!("!{path}.?durability.hasValue() || {path}.durability != 'Synchronous'"),
            NO_GATE,
        ),
        (
            "pipeline.replicas",
            format!("{path}.?pipeline.?replicas.orValue(3) >= 2"),
            TWO_PODS,
        ),
        (
            "duke.replicas",
            format!("{path}.?duke.?replicas.orValue(3) > 0"),
            NEEDS_DUKES,
        ),
        (
            "pipeline.image",
            // The API server cannot bound the length of an `orValue`, and would refuse the rule's cost.
            format!(
                "!{path}.?pipeline.?image.hasValue() || !{path}.pipeline.image.matches(r'{OLD_IMAGE}')"
            ),
            OLD_SERVER,
        ),
        (
            "pipeline.config",
            format!("!{path}.?pipeline.?config.?databases.hasValue()"),
            ONE_DATABASE,
        ),
    ];
    let rule = |(name, test, why): (&str, String, &str)| {
        Rule::new(format!("!has({path}) || ({test})"))
            .field_path(format!("{field}.{name}"))
            .message(Message::Message(why.to_owned()))
    };
    rules.into_iter().map(rule).collect()
}

/// Forbids adding or removing TLS in the Pipeline spec at `path`, such as `spec.template`.
#[must_use]
pub fn tls_is_fixed(path: &str) -> Rule {
    fixed_tls("", path)
}

fn fixed_tls(unless: &str, path: &str) -> Rule {
    let [new, old] =
        ["self", "oldSelf"].map(|it| format!("(has({it}.{path}) && has({it}.{path}.tls))"));
    Rule::new(format!("{unless}{new} == {old}"))
        .field_path(format!(".{path}.tls"))
        .message(
            "cannot be added or removed, because all shards share one cluster bus; restore a backup \
             into a new ShardedPipeline",
        )
}

pub(crate) fn tls_of_shard_is_fixed() -> Rule {
    fixed_tls("!has(self.spec.shard) || ", "spec")
}

pub(crate) fn identity_is_fixed() -> Rule {
    Rule::new(
        "has(self.spec.shard) ? has(oldSelf.spec.shard) && \
         self.spec.shard.parent == oldSelf.spec.shard.parent && \
         self.spec.shard.index == oldSelf.spec.shard.index : !has(oldSelf.spec.shard)",
    )
    .field_path(".spec.shard")
    .message(
        "cannot be added, removed or moved to another cluster; create a ShardedPipeline and restore \
         a backup into it",
    )
}
