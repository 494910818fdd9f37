//! Which external addresses are too new for clients. Pure.
//!
//! A load balancer can have an address minutes before it forwards connections. The operator cannot test that, because it may not
//! reach or resolve outside addresses, and an early DNS query would make resolvers cache the name as missing. So it waits.
//!
//! The wait counts from the creation of the Service, and so needs no status. An announced address is never delayed.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{ConfigMap, Service};

use super::obstacle::announcing_peer;
use crate::{
    api::ExternalEndpoint,
    controller::plan::input::view::GroupView,
    kubernetes::kind::{Kind, Object, ObjectId},
    render::{
        announcement::{self, HOSTNAME},
        service::external::{endpoint, has_named_load_balancer},
    },
};

/// The default for load balancers with a hostname. Those of AWS need up to five minutes to register a target.
const NAMED_DELAY: SignedDuration = SignedDuration::from_mins(5);

/// How long after a new shard's own Service the operator may still be creating its external ones.
const CREATION: SignedDuration = SignedDuration::from_mins(1);

/// An address that is not used yet.
pub(crate) struct Delayed {
    pub(crate) service: String,
    pub(crate) message: String,
}

/// The addresses whose delay has not passed.
pub(crate) fn delayed(now: &GroupView<'_>) -> Vec<Delayed> {
    let live = now.observed.live.values();
    live.filter_map(|it| of_service(now, it.downcast()?))
        .collect()
}

fn of_service(now: &GroupView<'_>, live: &Service) -> Option<Delayed> {
    let ExternalEndpoint { service, host, .. } = endpoint(live)?;
    let created = live.metadata.creation_timestamp.as_ref()?.0;
    let has_default = has_named_load_balancer(live) && joins_running_cluster(now, created);
    let default = has_default.then_some(NAMED_DELAY);
    let delay = now.desired.discovery.external_delay.or(default)?;
    let is_new = delay.is_positive() && now.observed.time.duration_since(created) < delay;
    (is_new && !is_announced(now, &host)).then(|| Delayed {
        message: format!(
            "Service/{service} was created at {created:.0}, and its load balancer {host} gets {} s to start working; \
             if it works already, lower discovery.externalDelaySeconds",
            delay.as_secs()
        ),
        service,
    })
}

/// Whether a Service was added to a cluster whose clients can keep using other addresses.
fn joins_running_cluster(now: &GroupView<'_>, created: Timestamp) -> bool {
    let own = data_object(now, Kind::Service);
    let own = own.and_then(|it| it.meta().creation_timestamp.as_ref());
    let is_added = own.is_some_and(|it| created.duration_since(it.0) > CREATION);
    now.desired.shard.is_some() && (is_added || announcing_peer(now).is_some())
}

/// Whether the status, a server or a server's file has this hostname.
fn is_announced(now: &GroupView<'_>, host: &str) -> bool {
    let record = now.observed.status.discovery.iter();
    let recorded = record.flat_map(|it| it.hosts.values());
    let running = now.servers().filter_map(|(_, it)| it.config.get(HOSTNAME));
    let files = data_object(now, Kind::ConfigMap).and_then(Object::downcast::<ConfigMap>);
    let mut lines = files.into_iter().flat_map(announcement::lines);
    recorded.chain(running).any(|it| it == host)
        || lines.any(|it| it.split_once(' ') == Some((HOSTNAME, host)))
}

fn data_object<'a>(now: &GroupView<'a>, kind: Kind) -> Option<&'a Object> {
    let name = now.desired.names.data();
    now.observed.live.get(&ObjectId { kind, name })
}
