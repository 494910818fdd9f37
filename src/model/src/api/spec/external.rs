//! `spec.networking.external`: the Services for clients outside the cluster, and the CEL rules that protect them.
//!
//! External access requires a password, `sourceRanges`, and either TLS or `allowPlaintext`. An object that was already exposed
//! without one of the last two stays valid.

use std::collections::BTreeMap;

use kube::{KubeSchema, core::Rule};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::is_default;

pub(crate) const NEEDS_AUTH: &str =
    "requires authentication; remove noPassword, and set auth, for example to {}";
const NEEDS_TLS: &str = "would send passwords and data in plaintext; set tls, for example to {}, without plaintext: Allowed, \
    or set allowPlaintext: true here";
const NEEDS_RANGES: &str = "would admit every address; set sourceRanges to the CIDRs of the clients, or to [0.0.0.0/0] to \
    admit all";
pub(crate) const NEEDS_HOST: &str =
    "type NodePort requires host; set it to a DNS name or IP address that leads to the nodes";

/// The placeholder for a Service's name in `host` and in annotation values.
pub(crate) const SERVICE_PLACEHOLDER: &str = "{service}";

/// Refuses `noPassword` in the Pipeline spec at `path`, such as `spec.template`. The operator checks the effective spec.
///
/// This rule and the next two belong at the root of the schema.
pub(in crate::api) fn auth_rule(path: &str) -> Rule {
    let spec = optional("self", path);
    let rule =
        format!("!{spec}.?networking.?external.hasValue() || !{spec}.?noPassword.orValue(false)");
    at_external(rule, path, NEEDS_AUTH)
}

/// Requires TLS on every exposed port, or `allowPlaintext`.
pub(in crate::api) fn tls_rule(path: &str) -> Rule {
    protection(path, NEEDS_TLS, |spec| {
        format!(
            "!{spec}.?networking.?external.?allowPlaintext.orValue(false) && \
             (!{spec}.?tls.hasValue() || {spec}.?tls.?plaintext.orValue('Denied') == 'Allowed')"
        )
    })
}

/// Requires `sourceRanges`.
pub(in crate::api) fn ranges_rule(path: &str) -> Rule {
    protection(path, NEEDS_RANGES, |spec| {
        format!("{spec}.?networking.?external.?sourceRanges.orValue([]).size() == 0")
    })
}

/// Refuses external access that `lacks` a protection, unless the stored object was already exposed without it.
///
/// Only the API server checks this, so that such an object stays valid. A shard copies a template that may be one of them.
fn protection(path: &str, message: &str, lacks: impl Fn(&str) -> String) -> Rule {
    let [new, old] = ["self", "oldSelf"].map(|object| {
        let spec = optional(object, path);
        format!(
            "({spec}.?networking.?external.hasValue() && {})",
            lacks(&spec)
        )
    });
    let is_shard = format!("{}.?shard.hasValue()", optional("self", path));
    Rule {
        optional_old_self: Some(true),
        ..at_external(format!("!{new} || {old} || {is_shard}"), path, message)
    }
}

fn optional(object: &str, path: &str) -> String {
    format!("{object}.?{}", path.replace('.', ".?"))
}

fn at_external(rule: String, path: &str, message: &str) -> Rule {
    Rule::new(rule)
        .field_path(format!(".{path}.networking.external"))
        .message(message)
}

fn host_rule() -> Rule {
    Rule::new("!has(self.type) || self.type != 'NodePort' || has(self.host)").message(NEEDS_HOST)
}

/// Services for clients outside the cluster.
#[derive(Clone, Debug, Default, Deserialize, Eq, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = host_rule())]
pub struct ExternalSpec {
    /// The Services' type. Defaults to `LoadBalancer`.
    #[serde(default, rename = "type", skip_serializing_if = "is_default")]
    pub type_: ExternalType,

    /// What to expose. `Sentinel` creates a Service for the Dukes and one per data pod, and
    /// restarts the Dukes one at a time. Defaults to `[Master]`.
    #[schemars(length(min = 1, max = 3))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub expose: Vec<Expose>,

    /// The DNS name or IP address that clients use; `{service}` stands for each Service's name.
    /// Required with `NodePort`. Defaults to the load balancer's address.
    #[schemars(length(min = 1, max = 253))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,

    /// Annotations of the Services. Values may contain `{service}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,

    /// CIDRs that the load balancers and network policies admit. With network policies, include
    /// the nodes unless `externalTrafficPolicy` is `Local`. Required when you add external access;
    /// `[0.0.0.0/0]` admits all IPv4 addresses, and `::/0` all IPv6 addresses.
    #[schemars(length(max = 64), inner(length(max = 49)))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub source_ranges: Vec<String>,

    /// Accepts that passwords and data leave the cluster unencrypted. Required when you add
    /// external access without `tls`, or with `tls.plaintext: Allowed`. Defaults to false.
    #[serde(default, skip_serializing_if = "is_default")]
    pub allow_plaintext: bool,

    /// The load balancer implementation. Kubernetes cannot change it on an existing Service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub load_balancer_class: Option<String>,

    /// `Cluster`, or with load balancers `Local`, which preserves client addresses. Defaults to
    /// `Cluster`.
    #[schemars(length(max = 7), regex(pattern = "^(Cluster|Local)$"))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_traffic_policy: Option<String>,
}

impl ExternalSpec {
    /// Whether this part of the group gets an external Service.
    #[must_use]
    pub fn exposes(&self, what: Expose) -> bool {
        self.expose.contains(&what) || (self.expose.is_empty() && what == Expose::Master)
    }
}

/// The type of the external Services.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum ExternalType {
    /// One load balancer per Service.
    #[default]
    LoadBalancer,
    /// A port on every node per Service.
    NodePort,
}

/// A way for clients to connect.
#[derive(Clone, Copy, Debug, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub enum Expose {
    /// One address that leads to the master.
    Master,
    /// One address that leads to the replicas that are in sync.
    Replicas,
    /// Sentinel discovery, with an address for each data pod.
    Sentinel,
}
