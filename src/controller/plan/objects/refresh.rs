//! Keeps the master in proxies that process EndpointSlices one at a time. Pure.
//!
//! A new master is in the operator's slice until Kubernetes lists it too. When the operator then
//! empties its slice, Linkerd and some Cilium releases drop the address although another slice has
//! it. The operator therefore touches Kubernetes' slice next, so that the last event lists the
//! master. The annotation records which removal it follows, which lets a restarted operator finish.

use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::ResourceExt as _;

use crate::{
    api::label::REFRESHED_AFTER,
    controller::{
        observe::{Observation, has_master_port},
        plan::step::{Action, ApiRequest, Step},
    },
    kubernetes::kind::Object,
};

/// The steps that follow the write of one of the operator's slices.
pub(super) fn steps(desired: &Object, observed: &Observation) -> Vec<Step> {
    let Some(ours) = emptied(desired, observed) else {
        return Vec::new();
    };
    let is_due = |slice: &EndpointSlice| {
        let refreshed = slice.annotations().get(REFRESHED_AFTER);
        !is_empty(ours) || refreshed != ours.metadata.resource_version.as_ref()
    };
    let slices = observed.master_slices.iter();
    slices
        .filter(|slice| !is_empty(slice) && is_due(slice))
        .map(|slice| {
            let (name, emptied) = (slice.name_any(), ours.name_any());
            let why = format!("EndpointSlice/{name} takes over the master from {emptied}");
            Step::new(Action::Api(ApiRequest::RefreshSlice { name, emptied }), why)
        })
        .collect()
}

/// The live slice, if it has listed a master and should list none now.
fn emptied<'a>(desired: &Object, observed: &'a Observation) -> Option<&'a EndpointSlice> {
    let slice: &EndpointSlice = desired.downcast()?;
    let live: &EndpointSlice = observed.live.get(&desired.id())?.downcast()?;
    let was_used = !is_empty(live) || live.metadata.generation != Some(1);
    (has_master_port(slice) && is_empty(slice) && was_used).then_some(live)
}

fn is_empty(slice: &EndpointSlice) -> bool {
    slice.endpoints.as_ref().is_none_or(Vec::is_empty)
}
