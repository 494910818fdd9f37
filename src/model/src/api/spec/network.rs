//! `spec.networking`: network policies, external access, the cluster domain and IP families.

use k8s_openapi::{api::networking::v1::IPBlock, apimachinery::pkg::apis::meta::v1::LabelSelector};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{external::ExternalSpec, is_default};
use crate::api::rule;

/// The network around a group.
#[derive(Clone, Debug, Default, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::ip_families())]
pub struct NetworkingSpec {
    /// Network policies that restrict ingress to the group's pods. The network plugin must enforce
    /// them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub network_policy: NetworkPolicySpec,

    /// Services for clients outside the cluster. Requires `spec.auth`. Defaults to none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external: Option<ExternalSpec>,

    /// The cluster's DNS domain. If set, announced hostnames and the hosts in binding Secrets end in it.
    /// Generated certificates include both it and `cluster.local`.
    #[schemars(
        length(max = 100),
        regex(
            pattern = r"^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)*[a-z]([-a-z0-9]{0,61}[a-z0-9])?$"
        )
    )]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_domain: Option<String>,

    /// IP families of all Services: `IPv4`, `IPv6` or both. Kubernetes cannot change the first
    /// family of an existing Service. Defaults to the cluster's primary family.
    #[schemars(length(max = 2), inner(length(max = 4), regex(pattern = "^IPv[46]$")))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ip_families: Vec<String>,

    /// IP family policy of all Services: `SingleStack`, `PreferDualStack` or `RequireDualStack`.
    /// Defaults to `SingleStack`.
    #[schemars(
        length(max = 16),
        regex(pattern = "^(SingleStack|PreferDualStack|RequireDualStack)?$")
    )]
    #[serde(default, skip_serializing_if = "is_default")]
    pub ip_family_policy: String,
}

/// Who may connect to the group's pods. Holds where the cluster's network enforces such policies.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema, PartialEq, Serialize)]
pub struct NetworkPolicySpec {
    /// Create the policies. They always admit the group's pods, the operator and metrics scrapes.
    #[serde(default)]
    pub enabled: bool,

    /// Pods that may connect as clients. Each item needs a selector. Defaults to all pods in the
    /// namespace.
    #[schemars(length(max = 32))]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<ClientPods>,

    /// IP ranges that may connect in addition to `clients`.
    #[schemars(length(max = 32))]
    #[serde(default, rename = "ipBlocks", skip_serializing_if = "Vec::is_empty")]
    pub ip_blocks: Vec<IPBlock>,
}

/// Pods whose labels match, in namespaces whose labels match.
#[derive(Clone, Debug, Default, Deserialize, KubeSchema, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = rule::client_pods())]
pub struct ClientPods {
    /// Selects client pods. Defaults to all pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod_selector: Option<LabelSelector>,

    /// Selects client namespaces; `{}` selects all. Defaults to the Pipeline's namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace_selector: Option<LabelSelector>,
}
