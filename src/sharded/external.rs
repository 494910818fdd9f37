//! External access to a cluster: the state of its load balancers, and the condition `Exposed`. No I/O.
//!
//! Clients first connect to the seed Service, which leads to any master. It is created only once all shards require a password.
//! Each shard has the load balancers of its own pods, and announces their addresses.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Service;
use kube::ResourceExt as _;

use super::observation::{Exposure, Observation};
use crate::{
    api::{ConditionType, Pipeline, Reason, Verdict, external::Target, label, names::Names},
    certificate,
    kubernetes::store::Caches,
    render::{
        service::external::{endpoint, host, lacks_address},
        tls::Bundle,
    },
};

/// Why `Exposed` is false.
type Shortcoming = (Reason, String);

impl Exposure {
    pub(super) fn of(observed: &Observation, caches: &Caches) -> Self {
        if !is_asked_for(observed) {
            return Self::default();
        }
        let namespace = observed.parent.namespace().unwrap_or_default();
        let services = |owner: &str| -> Vec<Arc<Service>> {
            let mut all = caches.services.of_pipeline(&namespace, owner);
            all.retain(|it| {
                it.labels().contains_key(label::EXTERNAL)
                    && it.labels().contains_key(label::SHARDED_PIPELINE)
                    && it.metadata.deletion_timestamp.is_none()
            });
            all
        };
        let own = services(&observed.parent.name_any());
        let shards = || observed.shards.values().map(Pipeline::name_any);
        let of_shards: Vec<_> = shards().map(|it| services(&it)).collect();
        let all = own.iter().chain(of_shards.iter().flatten());
        let endpoint = own.iter().find_map(|it| endpoint(it));
        let seed_host: Vec<String> = endpoint.iter().map(|it| it.host.clone()).collect();
        let mut bundles = shards().filter_map(|shard| {
            let secret = caches
                .secrets
                .get(&namespace, &Names::new(&shard).tls_secret())?;
            Bundle::read(&secret)
        });
        let is_protected = !of_shards.is_empty() && of_shards.iter().all(|it| !it.is_empty());
        Self {
            hosts: all.filter_map(|it| host(it)).map(str::to_owned).collect(),
            allows_seed: is_protected || !own.is_empty(),
            seed: endpoint,
            is_seed_uncovered: bundles
                .any(|it| !certificate::missing_names(&it.certificate, &seed_host).is_empty()),
        }
    }
}

fn is_asked_for(observed: &Observation) -> bool {
    observed.parent.spec.template.networking.external.is_some()
}

/// Why clients outside the cluster cannot reach a shard, if the spec asks for that.
pub(super) fn of_shard(observed: &Observation, index: u16) -> Option<Shortcoming> {
    let shard = observed
        .shards
        .get(&index)
        .filter(|_| is_asked_for(observed))?;
    let mut conditions = shard.status.iter().flat_map(|it| &it.conditions);
    let name = shard.name_any();
    let Some(exposed) = conditions.find(|it| it.type_ == ConditionType::Exposed.as_str()) else {
        return Some((
            Reason::NotYet,
            format!("{name} has no external Services yet"),
        ));
    };
    let mut specific = [Reason::AddressPending, Reason::CertificateUnusable].into_iter();
    let reason = specific.find(|it| it.as_str() == exposed.reason);
    let message = format!("{name}: {}", exposed.message);
    (exposed.status != "True").then_some((reason.unwrap_or(Reason::NotYet), message))
}

fn of_seed(observed: &Observation) -> Option<Shortcoming> {
    let exposure = &observed.shared.exposure;
    let name = Target::Master.service(&Names::new(&observed.parent.name_any()));
    match &exposure.seed {
        Some(endpoint) => exposure.is_seed_uncovered.then(|| {
            let message = format!(
                "the certificate is not valid for {}; add this subject alternative name, or wait if the \
                 operator or cert-manager issues the certificate",
                endpoint.host
            );
            (Reason::CertificateUnusable, message)
        }),
        None if exposure.allows_seed => Some((Reason::AddressPending, lacks_address(&name))),
        None => Some((
            Reason::NotYet,
            format!("Service/{name} is created once all shards require a password"),
        )),
    }
}

/// The condition `Exposed`, if the spec asks for external access. An invalid spec has none.
pub(super) fn verdict(observed: &Observation) -> Option<Verdict> {
    if !is_asked_for(observed) || observed.invalid.is_some() {
        return None;
    }
    let of_shards = observed
        .shards
        .keys()
        .filter_map(|it| of_shard(observed, *it));
    // The other shards wait for the one whose load balancer is pending.
    let all = of_shards.chain(of_seed(observed));
    let shortcoming = all.min_by_key(|(reason, _)| *reason != Reason::AddressPending);
    let truth = shortcoming.is_none().into();
    let exposed = || "the seed and all data pods have an external address".to_owned();
    let (reason, message) = shortcoming.unwrap_or_else(|| (Reason::AsWanted, exposed()));
    Some(Verdict {
        kind: ConditionType::Exposed,
        truth,
        reason,
        message,
    })
}
