//! The names of a Pipeline's objects and hosts. Only this module builds `pipeline-<NAME>` and `duke-<NAME>`.
//!
//! Two Pipelines in one namespace never share an object name, provided that the API server rejects [`RESERVED_ENDINGS`].
//! Every name and label value fits Kubernetes' limits if the Pipeline's name has at most [`NAME_MAX`] characters.

/// The default name of the data pods' volume claim template.
pub const DATA_VOLUME: &str = "data";
/// The maximum length of a Pipeline's name.
///
/// The longest derived value is the revision label that a StatefulSet puts on its pods, `pipeline-<NAME>-<10 characters>`,
/// which is limited to 63 characters.
pub const NAME_MAX: usize = 40;

/// Suffixes that a Pipeline's name must not have. For example, `a-pods` would own the Service `pipeline-a-pods`, which
/// belongs to Pipeline `a`. Only objects of earlier operator versions end in `-master`.
pub const RESERVED_ENDINGS: [&str; 3] = ["-master", "-replicas", "-pods"];

/// The names of one Pipeline's objects.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Names {
    pipeline: String,
    /// The sharded Pipeline that this one is a shard of.
    parent: Option<String>,
    cluster_domain: Option<String>,
    additional_services: Vec<String>,
    external_hosts: Vec<String>,
    pod_hosts: Vec<String>,
}

impl Names {
    /// The names for the Pipeline called `pipeline`.
    #[must_use]
    pub fn new(pipeline: &str) -> Self {
        Self {
            pipeline: pipeline.to_owned(),
            parent: None,
            cluster_domain: None,
            additional_services: Vec::new(),
            external_hosts: Vec::new(),
            pod_hosts: Vec::new(),
        }
    }

    /// Adds the Services of a shard's parent to [`Self::own_hosts`], so that one certificate serves all shards.
    pub(crate) fn with_parent(self, parent: Option<String>) -> Self {
        Self { parent, ..self }
    }

    /// Adds a cluster domain and more Services to [`Self::hosts`].
    #[must_use]
    pub fn with_dns(
        self,
        cluster_domain: Option<String>,
        additional_services: Vec<String>,
    ) -> Self {
        Self {
            cluster_domain: cluster_domain.filter(|domain| domain != "cluster.local"),
            additional_services,
            ..self
        }
    }

    /// The Services of `spec.services.additional`, and the names below them.
    #[must_use]
    pub fn additional_services(&self) -> &[String] {
        &self.additional_services
    }

    /// Adds the hosts of external Services to [`Self::hosts`].
    #[must_use]
    pub fn with_external_hosts(mut self, hosts: Vec<String>) -> Self {
        self.external_hosts = hosts;
        self.external_hosts.sort();
        self.external_hosts.dedup();
        self
    }

    /// Adds the hostnames of data pods to [`Self::hosts`].
    #[must_use]
    pub fn with_pod_hosts(self, pod_hosts: Vec<String>) -> Self {
        Self { pod_hosts, ..self }
    }

    /// The hosts that were added to the standard ones, without wildcards.
    #[must_use]
    pub fn added_hosts(&self, namespace: &str) -> Vec<String> {
        let standard = Self::new(&self.pipeline).hosts(namespace);
        let mut hosts = self.hosts(namespace);
        hosts.retain(|host| !standard.contains(host) && !host.starts_with('*'));
        hosts
    }

    /// The Pipeline's own name.
    #[must_use]
    pub fn pipeline(&self) -> &str {
        &self.pipeline
    }

    /// ConfigMap, StatefulSet, Service and disruption budget of the data pods.
    #[must_use]
    pub fn data(&self) -> String {
        format!("pipeline-{}", self.pipeline)
    }

    /// ConfigMap, Deployment, Service and disruption budget of the Dukes.
    #[must_use]
    pub fn duke(&self) -> String {
        format!("duke-{}", self.pipeline)
    }

    /// The Service that selects the replicas by their role label.
    #[must_use]
    pub fn replicas_service(&self) -> String {
        format!("{}-replicas", self.data())
    }

    /// The headless Service that governs the StatefulSet.
    #[must_use]
    pub fn pods_service(&self) -> String {
        format!("{}-pods", self.data())
    }

    /// The Secret with the system users' passwords.
    #[must_use]
    pub fn users_secret(&self) -> String {
        format!("{}-users", self.data())
    }

    /// The Secret with the generated client password.
    #[must_use]
    pub fn auth_secret(&self) -> String {
        format!("{}-auth", self.data())
    }

    /// The Secret with connection details for applications.
    #[must_use]
    pub fn binding_secret(&self) -> String {
        format!("{}-binding", self.data())
    }

    /// The Secret with the certificate of the group's servers, which its pods mount.
    #[must_use]
    pub fn tls_secret(&self) -> String {
        format!("{}-tls", self.data())
    }

    /// The Secret with the CA that the operator manages for the group.
    #[must_use]
    pub fn ca_secret(&self) -> String {
        format!("{}-ca", self.data())
    }

    /// All names by which clients reach the group's servers, in every short and fully qualified form: the Services, then
    /// the pods, then loopback, then external hosts and pod hostnames.
    #[must_use]
    pub fn hosts(&self, namespace: &str) -> Vec<String> {
        let mut endings = vec![
            String::new(),
            format!(".{namespace}"),
            format!(".{namespace}.svc"),
            format!(".{namespace}.svc.cluster.local"),
        ];
        endings.extend(
            self.cluster_domain
                .iter()
                .map(|domain| format!(".{namespace}.svc.{domain}")),
        );
        let services = [self.data(), self.replicas_service(), self.duke()];
        let services = services.iter().chain(&self.additional_services);
        let services = services.flat_map(|service| {
            endings
                .iter()
                .map(move |ending| format!("{service}{ending}"))
        });
        let pods = endings.iter().skip(1);
        let pods = pods.map(|ending| format!("*.{}{ending}", self.pods_service()));
        let own = ["localhost", "127.0.0.1", "::1"].map(str::to_owned);
        let added = self.external_hosts.iter().chain(&self.pod_hosts).cloned();
        services.chain(pods).chain(own).chain(added).collect()
    }

    /// The subset of [`Self::hosts`] that no group in another namespace shares. A certificate with one of these names
    /// belongs to this group, even if its CA also signs certificates for others.
    #[must_use]
    pub fn own_hosts(&self, namespace: &str) -> Vec<String> {
        let services = [self.data(), self.replicas_service(), self.duke()];
        let endings = ["svc", "svc.cluster.local"].map(|ending| format!("{namespace}.{ending}"));
        let endings = endings.into_iter().chain([namespace.to_owned()]);
        let endings: Vec<String> = endings.collect();
        let hosts = (services.iter().chain(&self.additional_services))
            .flat_map(|service| endings.iter().map(move |end| format!("{service}.{end}")));
        let parent = self.parent.as_deref().map(Self::new);
        hosts
            .chain(parent.iter().flat_map(|it| it.own_hosts(namespace)))
            .collect()
    }

    /// The Secret into which cert-manager writes the group's certificate.
    #[must_use]
    pub fn issued_secret(&self) -> String {
        format!("{}-issued", self.data())
    }

    /// The operator's EndpointSlice that points to a new master until Kubernetes' own slices do.
    #[must_use]
    pub fn redis_slice(&self) -> String {
        format!("{}-redis", self.data())
    }

    /// The EndpointSlice that points to the Dukes.
    #[must_use]
    pub fn duke_slice(&self) -> String {
        format!("{}-duke", self.data())
    }

    /// The operator's EndpointSlice of an additional Service. No other name has a dot.
    #[must_use]
    pub fn additional_slice(&self, service: &str) -> String {
        format!("{}.{service}", self.data())
    }

    /// The EndpointSlice that points to the exporters of all data pods.
    #[must_use]
    pub fn metrics_slice(&self) -> String {
        format!("{}-metrics", self.data())
    }

    /// The data pod of an ordinal.
    #[must_use]
    pub fn pod(&self, ordinal: u16) -> String {
        format!("{}-{ordinal}", self.data())
    }

    /// The Service behind the hostname of a data pod. The pod's own name could be that of another Pipeline's Service.
    #[must_use]
    pub fn pod_service(&self, ordinal: u16) -> String {
        format!("pod-{}-{ordinal}", self.pipeline)
    }

    /// The ordinal in a data pod's name. Returns `None` if the pod does not belong to this Pipeline.
    #[must_use]
    pub fn ordinal(&self, pod: &str) -> Option<u16> {
        let digits = pod.strip_prefix(&self.data())?.strip_prefix('-')?;
        let ordinal = digits.parse().ok()?;
        (self.pod(ordinal) == pod).then_some(ordinal)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn services(pipeline: &str) -> BTreeSet<String> {
        let names = Names::new(pipeline);
        BTreeSet::from([
            names.data(),
            names.duke(),
            names.replicas_service(),
            names.pods_service(),
        ])
    }

    #[test]
    fn only_reserved_endings_make_services_collide() {
        for ending in RESERVED_ENDINGS {
            let collides = !services("shop").is_disjoint(&services(&format!("shop{ending}")));
            assert_eq!(collides, ending != "-master", "{ending}");
        }
        for other in ["shop-redis", "shop-users", "shop-0", "shopmaster", "master"] {
            assert!(services("shop").is_disjoint(&services(other)), "{other}");
        }
    }

    #[test]
    fn a_group_is_reached_by_services_pods_and_itself() {
        let hosts = Names::new("shop").hosts("a");
        for host in [
            "pipeline-shop",
            "duke-shop.a",
            "pipeline-shop-replicas.a.svc",
            "*.pipeline-shop-pods.a.svc.cluster.local",
            "127.0.0.1",
        ] {
            assert!(hosts.iter().any(|known| known == host), "{host}");
        }
    }

    #[test]
    fn a_groups_own_names_say_its_namespace() {
        let names = Names::new("shop");
        let (all, own) = (names.hosts("a"), names.own_hosts("a"));
        assert_eq!(own.len(), 9);
        for host in &own {
            assert!(
                all.contains(host),
                "{host} is in certificates that are made"
            );
            assert!(host.contains("-shop") && host.contains(".a"), "{host}");
        }
        assert!(names.own_hosts("b").iter().all(|host| !own.contains(host)));
    }

    #[test]
    fn the_longest_name_leaves_room_for_every_suffix() {
        let names = Names::new(&"n".repeat(NAME_MAX));
        assert!(names.replicas_service().len() <= 63);
        assert!(names.data().len() + "-1234567890".len() <= 63);
    }

    #[test]
    fn an_ordinal_is_read_from_a_pods_name_only() {
        let names = Names::new("shop");
        assert_eq!(names.ordinal("pipeline-shop-12"), Some(12));
        for pod in [
            "pipeline-shop",
            "pipeline-shop-",
            "pipeline-shop-0-0",
            "pipeline-shop-01",
            "x",
        ] {
            assert_eq!(names.ordinal(pod), None, "{pod}");
        }
    }
}
