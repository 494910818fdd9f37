//! The hostnames of an exposed shard: the hosts of its pods' load balancers. Pure.
//!
//! A server has one hostname for all clients, so these replace the names inside the cluster. An IPv4 address is a valid hostname
//! to both server families, and leaves `cluster-announce-ip` to the bus, replication and slot migration.

use std::collections::BTreeMap;

use super::{
    delay::delayed,
    obstacle::{Obstacle, pending},
};
use crate::{
    api::{discovery::DiscoveryStatus, external::Target},
    controller::plan::input::view::GroupView,
};

/// The host of each pod that has one, and why the first of the others has none.
///
/// A pod keeps its recorded host until its Service has a usable one, because the other servers would redirect clients to `?`.
pub(super) fn hosts(
    now: &GroupView<'_>,
    record: Option<&DiscoveryStatus>,
    pods: u16,
) -> (BTreeMap<String, String>, Option<Obstacle>) {
    let (names, endpoints) = (&now.desired.names, now.external_endpoints());
    let (mut hosts, mut obstacle) = (BTreeMap::new(), None);
    let delayed = delayed(now);
    for ordinal in 0..pods {
        let (pod, service) = (names.pod(ordinal), Target::Pod(ordinal).service(names));
        let assigned = endpoints.iter().find(|it| it.service == service);
        let assigned = assigned.map(|it| &it.host);
        if assigned.is_some_and(|it| it.contains(':')) {
            obstacle.get_or_insert_with(|| pending(format!(
                "Service/{service} has an IPv6 address, which servers cannot announce; set networking.external.host"
            )));
        }
        let delay = delayed.iter().find(|it| it.service == service);
        if let Some(delay) = delay {
            obstacle.get_or_insert_with(|| pending(&delay.message));
        }
        let usable = assigned.filter(|it| !it.contains(':') && delay.is_none());
        if let Some(host) = usable.or_else(|| record?.hosts.get(&pod)) {
            hosts.insert(pod, host.clone());
        } else {
            obstacle.get_or_insert_with(|| {
                pending(format!(
                    "waiting for the address of Service/{service}; see Exposed"
                ))
            });
        }
    }
    (hosts, obstacle)
}
