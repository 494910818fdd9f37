//! The reduced plan for a *halted* group: its spec is invalid, its deletion is blocked, or its pods are too old to manage. Pure.
//!
//! The operator applies no change from the spec, and refuses requests made with annotations. In the first two cases it keeps the group
//! reachable: Services follow the master, and certificates are renewed. A group whose pods are too old gets only a status.

use super::{
    Kept, Plan, RenderSlices, check,
    config::{hostnames, rotation, settings},
    input::{Requirements, mode::Halt, remedy, view::GroupView},
    maintenance,
    master::{self, data_loss, membership, roles, seeding, shard, switchover},
    objects::{self, external},
    pods::{disruption, one_pod},
    status::{self, figures::Figures},
    step::{LATER, SOON, Step, answer::OrderAnswer},
    update::selection,
};
use crate::{
    controller::{
        observe::{DukePod, Observation},
        state::ReconcileState,
    },
    kubernetes::kind::{Kind, Object},
};

/// Plans for a group whose spec is not applied. Services and labels still follow the master, new Dukes and data pods join the
/// membership lists, and the certificate is renewed if the spec still asks for one. Nothing else is created, changed or deleted.
#[must_use]
pub fn halt(
    desired: &Requirements,
    observed: &Observation,
    renderer: &impl RenderSlices,
    why: Halt<'_>,
    state: &mut ReconcileState,
) -> Plan {
    state.pods.admissions.forget_unused();
    let halted = selection::halted(desired, observed);
    let now = GroupView::of(&halted, observed);
    shard::join::remember(&now, &mut state.master);
    let unsupported = unsupported_pods(desired, observed);
    let why = unsupported.as_deref().map_or(why, Halt::UnsupportedPods);
    let mut status = status::halted(&now, why, state);
    maintenance::suspend(observed, &mut status);
    remedy::adapt(&halted, &mut status);
    let steps = match why {
        Halt::UnsupportedPods(_) => Vec::new(),
        Halt::BadSpec(_) | Halt::Deletion(_) => serve(&now, renderer, state),
    };
    check(&now, &steps);
    let requeue = if steps.is_empty() { LATER } else { SOON };
    Plan {
        steps,
        status,
        figures: Some(Figures::of(&now)),
        requeue,
        answers: refuse(&now, &why.refusal()),
    }
}

/// Why this operator cannot manage the group's pods, with the remedy.
pub(crate) fn unsupported_pods(desired: &Requirements, observed: &Observation) -> Option<String> {
    let mut data = observed.data.iter().map(|pod| &pod.facts);
    let old_data = data.find(|it| !it.has_forwarder && !it.is_over());
    let is_unsupported = |pod: &&DukePod| pod.answer.given().is_some_and(|it| it.is_unsupported);
    let old_duke = observed.dukes.iter().find(is_unsupported);
    let pod = &old_data.or_else(|| old_duke.map(|it| &it.facts))?.name;
    let names = &desired.names;
    let scale = format!("kubectl scale --replicas=0 deployment/{}", names.duke());
    let restart = format!(
        "prepare a rollback as in docs/upgrades.md, install the operator of commit e3b53e21, run kubectl pipeline restart {}, \
         and upgrade again",
        names.pipeline()
    );
    let has_volumes =
        desired.pods.persists && observed.data.iter().all(|it| it.facts.claim.is_some());
    let remedy = match old_data {
        None => format!("replace the Dukes, while the master keeps serving: {scale}"),
        Some(_) if has_volumes => format!(
            "restart the group from its volumes, with a short outage: {scale} statefulset/{}. To avoid the outage, {restart}",
            names.data()
        ),
        Some(_) => restart,
    };
    Some(format!(
        "{pod} comes from a release that this operator cannot manage, so the Services will not follow a failover. \
         Remove any spec.paused or outdated spec.duke.image, and then {remedy}"
    ))
}

/// The steps that keep a halted group's clients and certificates working.
fn serve(
    now: &GroupView<'_>,
    renderer: &impl RenderSlices,
    state: &mut ReconcileState,
) -> Vec<Step> {
    let (desired, observed) = (now.desired, now.observed);
    let kept = renderer.render_kept(&Kept {
        // Only the spec shows whether a single pod keeps its data.
        budget: (desired.data > 1).then(|| disruption::may_be_evicted(now)),
        duke_budget_closed: membership::may_be_evicted(now).err(),
        tls: settings::encryption::decide(now),
    });
    // Recreate a missing Secret, because pods mount it. Other objects are only updated.
    let is_there =
        |object: &Object| object.kind() == Kind::Secret || observed.live.contains_key(&object.id());
    let mut objects = renderer.render_slices(&roles::endpoints(now));
    objects.extend(kept.into_iter().filter(is_there));
    objects::retention::share_with_volumes(now, &mut objects);
    let changes = objects::changes(objects, observed, &mut state.objects, &state.outcomes);
    let renewals = objects::renewal::steps(now, &changes, &mut state.objects);
    let mut steps = changes.slices;
    steps.extend(roles::label(now));
    steps.extend(changes.others);
    steps.extend(settings::encryption::steps(now, state));
    steps.extend(external::steps(now));
    steps.extend(hostnames::steps_while_halted(now));
    if !seeding::is_needed(now) {
        steps.extend(master::lists(now));
    }
    steps.extend(one_pod::guide_termination(now, &mut state.pods));
    steps.extend(renewals);
    steps
}

/// Refuses all pending user requests. `why` is a clause.
fn refuse(now: &GroupView<'_>, why: &str) -> Vec<OrderAnswer> {
    let moved = now.observed.switchover.as_deref();
    let accepted = now.observed.order.as_deref();
    let moved = moved.map(|order| switchover::refusal(order, why));
    let accepted = accepted.map(|order| data_loss::refusal(order, why));
    let changed = rotation::refusal(now, why);
    [moved, accepted, changed].into_iter().flatten().collect()
}
