//! Plans the writes with which an operator replica that is not the leader routes clients to a new master. Pure.
//!
//! The leader may have been lost together with the old master. The other replica acts only on a master that a majority of the Dukes
//! reports, and first gives the leader time to do the same.

use std::time::Duration;

use super::{
    RenderSlices, halt,
    input::view::{GroupView, positive},
    master::{redirect, roles},
    status,
    step::{Action, ApiRequest, Step},
};
use crate::{
    api::{PipelineStatus, label::ROLE_MASTER},
    controller::{
        observe::{DataPod, PodFacts},
        state::ReconcileState,
    },
    kubernetes::kind::Object,
};

/// How long the leader gets to follow a failover.
pub(super) const FAILOVER_GRACE: Duration = Duration::from_millis(200);
/// Replaces [`FAILOVER_GRACE`] while the old master runs. Its agent forwards clients, and only the leader can record why it was
/// replaced.
pub(super) const SWITCHOVER_GRACE: Duration = Duration::from_secs(3);

/// The writes that route clients to a new master, in order.
#[derive(Debug)]
pub(crate) struct Route {
    /// How long to leave them to the leader.
    pub(crate) grace: Duration,
    /// Without it, a leader that cannot reach the Dukes would restore the old labels.
    pub(crate) status: PipelineStatus,
    /// The steps that replace a lost master in Kubernetes' own slices.
    pub(crate) redirects: Vec<Step>,
    /// The bridging EndpointSlice, with the version that it replaces.
    pub(crate) slice: Option<Object>,
    /// Data pods and their new roles, the old master first.
    pub(crate) labels: Vec<(PodFacts, Option<&'static str>)>,
}

/// Whether a majority of the Dukes reports the same master in the newest epoch that any of them knows.
pub(crate) fn is_agreed(now: &GroupView<'_>) -> bool {
    let newest = now.agreed.map(|it| (it.generation, it.epoch));
    let reports = now.agreeing_reports();
    reports
        .filter(|it| Some((it.generation, it.config_epoch)) == newest)
        .count()
        >= now.majority()
}

/// The route to write, if any. `begun` is the epoch of one that this operator could not complete.
pub(crate) fn plan(
    now: &GroupView<'_>,
    renderer: &dyn RenderSlices,
    begun: Option<i64>,
) -> Option<Route> {
    let (observed, agreed, master) = (now.observed, now.agreed?, now.master?);
    let recorded = positive(observed.status.epoch);
    // Only the leader bootstraps a generation.
    if !is_agreed(now)
        || halt::unsupported_pods(now.desired, observed).is_some()
        || agreed.generation != positive(observed.status.seed_generation)
        || agreed.epoch < recorded
    {
        return None;
    }
    let is_labelled =
        |pod: &DataPod| pod.facts.role.as_deref() == Some(ROLE_MASTER) && !pod.facts.is_over();
    let former = observed
        .data
        .iter()
        .find(|pod| is_labelled(pod) && pod.facts.uid != master.facts.uid);
    // A missing label alone is no reason: the leader removes it from a master whose server has restarted.
    let is_unfinished = begun.is_some() && begun == observed.status.epoch && !is_labelled(master);
    if agreed.epoch == recorded && former.is_none() && !is_unfinished {
        return None;
    }
    let is_served = former.map_or_else(
        || is_labelled(master),
        |pod| now.most_find(pod, |server| server.up),
    );
    let labels = roles::label(now).into_iter().filter_map(|step| {
        let Action::Api(ApiRequest::LabelPod { uid, role, .. }) = step.action else {
            return None;
        };
        let pod = observed.data.iter().find(|pod| pod.facts.uid == uid)?;
        Some((pod.facts.clone(), role))
    });
    Some(Route {
        grace: if is_served {
            SWITCHOVER_GRACE
        } else {
            FAILOVER_GRACE
        },
        status: status::announced(now, &ReconcileState::default()),
        redirects: redirect::steps(now),
        slice: bridge(now, renderer),
        labels: labels.collect(),
    })
}

fn bridge(now: &GroupView<'_>, renderer: &dyn RenderSlices) -> Option<Object> {
    let (endpoints, name) = (roles::endpoints(now), now.desired.names.redis_slice());
    let slice = renderer
        .render_slices(&endpoints)
        .into_iter()
        .find(|it| it.id().name == name)?;
    let live = now
        .observed
        .live
        .get(&slice.id())
        .filter(|live| live.hash() != slice.hash())?;
    let mut slice = slice.over(live);
    slice.meta_mut().resource_version = Some(live.resource_version().to_owned());
    Some(slice)
}
