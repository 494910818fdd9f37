//! Derives from a spec which hostnames the group should announce to clients.

use crate::api::{Pipeline, PipelineSpec, names::Names};

/// The domains of a namespace's Services. The last one is announced.
///
/// The short one relies on the client's search path, and is therefore right in any cluster domain.
#[must_use]
pub fn domains(spec: &PipelineSpec, namespace: &str) -> Vec<String> {
    let short = format!("{namespace}.svc");
    let cluster = spec.networking.cluster_domain.as_ref();
    let full = cluster.map(|cluster| format!("{short}.{cluster}"));
    [short].into_iter().chain(full).collect()
}

/// A Pipeline's request for hostnames.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Request {
    /// The DNS suffix after a Service's name.
    pub domain: String,
    /// Whether only the user can add names to the certificate.
    pub has_own_certificate: bool,
    /// Whether each data pod has a Service in [`Self::domain`]. An exposed shard announces external hosts, and needs none.
    pub has_pod_services: bool,
}

impl Request {
    /// The request in a Pipeline's spec. Returns `None` unless it announces hostnames or is an externally exposed shard.
    #[must_use]
    pub fn of(pipeline: &Pipeline) -> Option<Self> {
        let (meta, spec) = (&pipeline.metadata, &pipeline.spec);
        let has_pod_services = spec.asks_for_hostnames();
        let is_exposed_shard = spec.shard.is_some() && spec.networking.external.is_some();
        if !has_pod_services && !is_exposed_shard {
            return None;
        }
        // A shard refers to its parent's certificate by name.
        let parent = spec.shard.as_ref().map(|it| Names::new(&it.parent));
        let is_managed = |secret: &String| {
            let mut parent = parent.iter();
            parent.any(|it| [it.tls_secret(), it.issued_secret()].contains(secret))
        };
        let secret = spec.tls.as_ref().and_then(|it| it.secret_name.as_ref());
        Some(Self {
            domain: domains(spec, meta.namespace.as_deref().unwrap_or_default()).pop()?,
            has_own_certificate: secret.is_some_and(|it| !is_managed(it)),
            has_pod_services,
        })
    }

    /// The hostname of a Service.
    #[must_use]
    pub fn host(&self, service: &str) -> String {
        format!("{service}.{}", self.domain)
    }
}
