//! Replaces a lost master in the Service's EndpointSlices with one write. Pure.
//!
//! kube-proxy applies the first change at once, and the next one a second later. If the first change only added the new master, half
//! of all new connections would go to the lost one for that second, and wait for their connect timeout. The operator therefore
//! begins with the slices that Kubernetes manages. The labels follow at once, so their controller arrives at the same endpoint.
//!
//! After a crash or a switchover the former master's pod forwards clients, and these slices are left to their controller.

use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::ResourceExt as _;

use super::roles;
use crate::{
    controller::plan::{
        input::view::{GroupView, positive},
        step::{ApiRequest, Step, Target},
    },
    render::service::slice::provisional,
};

/// Part of the Dukes' evidence against a master that fell silent, in every release.
const SILENCE: &str = "had no answer";

/// The steps that precede all others when a failover has not been recorded yet.
pub(crate) fn steps(now: &GroupView<'_>) -> Vec<Step> {
    let recorded = positive(now.observed.status.epoch);
    let Some(agreed) = now.agreed.filter(|it| it.epoch > recorded) else {
        return Vec::new();
    };
    // Only the Duke that led the failover knows the evidence, and it may not have answered.
    let reports = now.remembering().map(|(_, report)| report);
    let of_failover = reports.filter(|it| it.config_epoch == agreed.epoch);
    let mut accounts = of_failover.filter_map(|it| it.account.as_ref());
    let was_silent = accounts.all(|it| it.evidence.contains(SILENCE));
    let Some(master) = roles::endpoints(now).master.filter(|_| was_silent) else {
        return Vec::new();
    };
    let redirect = |slice: &EndpointSlice| {
        let listed = slice
            .endpoints
            .iter()
            .flatten()
            .flat_map(|it| &it.addresses);
        let listed = listed.filter_map(|it| it.parse().ok()).collect();
        let mut pods = now
            .observed
            .data
            .iter()
            .filter(|it| it.facts.is_among(&listed));
        let lost = pods.find(|pod| now.how_many_find(pod, |node| !node.up) > 0)?;
        let endpoint = provisional(&slice.namespace()?, slice, &master)?;
        let target = Target::new(&slice.name_any(), &slice.uid()?);
        let request = ApiRequest::Redirect(target, slice.resource_version()?, Box::new(endpoint));
        let why = format!("{} is lost, and {} is master", lost.facts.name, master.pod);
        Some(request.step(why))
    };
    let slices = now.observed.master_slices.iter();
    slices.filter_map(|it| redirect(it)).collect()
}
