//! The plan for a group that is only served as it is: its spec cannot be followed, or its Pipeline was deleted.

use super::{
    Kept, Plan, RenderSlices, check,
    config::{hostnames, rotation, settings},
    input::{Requirements, mode::Halt, remedy, view::Situation},
    maintenance,
    master::{self, data_loss, membership, roles, seeding, shard, switchover},
    objects::{self, external},
    pods::disruption,
    status::{self, figures::Figures},
    step::{LATER, SOON, Step, answer::OrderAnswer},
    update::selection,
};
use crate::{
    controller::{
        memory::Memory,
        observe::{DukePod, Observation},
    },
    kubernetes::kind::{Kind, Object},
};

/// The plan for a spec that is not followed: the group that exists is still served. Services and
/// labels follow its master, new Dukes and data pods are made known, its certificate is renewed as long as the spec still
/// asks for one; nothing else is made, changed or deleted for the spec's sake.
#[must_use]
pub fn halt(
    wanted: &Requirements,
    seen: &Observation,
    renderer: &impl RenderSlices,
    why: Halt<'_>,
    memory: &mut Memory,
) -> Plan {
    memory.pods.admissions.forget_unused();
    let halted = selection::halted(wanted, seen);
    let now = Situation::of(&halted, seen);
    shard::join::remember(&now, &mut memory.master);
    let unsupported = unsupported_pods(wanted, seen);
    let why = unsupported.as_deref().map_or(why, Halt::UnsupportedPods);
    let mut status = status::halted(&now, why, memory);
    maintenance::suspend(wanted, seen, &mut status);
    remedy::adapt(&halted, &mut status);
    let steps = match why {
        Halt::UnsupportedPods(_) => Vec::new(),
        Halt::BadSpec(_) | Halt::Deletion(_) => serve(&now, renderer, memory),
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
pub(crate) fn unsupported_pods(wanted: &Requirements, seen: &Observation) -> Option<String> {
    let data = seen.data.iter().map(|pod| &pod.facts);
    let data = data.filter(|it| !it.has_forwarder && !it.is_over());
    let is_unsupported = |pod: &&DukePod| pod.answer.given().is_some_and(|it| it.is_unsupported);
    let dukes = seen
        .dukes
        .iter()
        .filter(is_unsupported)
        .map(|pod| &pod.facts);
    let (pod, names) = (&data.chain(dukes).next()?.name, &wanted.names);
    let mut message = format!(
        "{pod} comes from a release that this operator cannot manage, so the Services will not follow a failover. \
         Install the operator of commit e3b53e21, run kubectl pipeline restart {}, and upgrade again",
        names.pipeline()
    );
    if wanted.pods.persists && seen.data.iter().all(|it| it.facts.claim.is_some()) {
        let [set, dukes] = [names.data(), names.duke()];
        message = format!(
            "{message}. If a short outage is acceptable, the group can instead restart from its volumes: \
             kubectl scale --replicas=0 statefulset/{set} deployment/{dukes}"
        );
    }
    Some(message)
}

/// The steps that keep a halted group's clients and certificates working.
fn serve(now: &Situation<'_>, renderer: &impl RenderSlices, memory: &mut Memory) -> Vec<Step> {
    let (wanted, seen) = (now.wanted, now.seen);
    let kept = renderer.render_kept(&Kept {
        // What the only pod of a group keeps is in its spec.
        budget: (wanted.data > 1).then(|| disruption::may_be_evicted(now)),
        duke_budget_closed: membership::may_be_evicted(now).err(),
        tls: settings::encryption::decide(now),
    });
    // A Secret that pods mount is put back.
    let is_there =
        |object: &Object| object.kind() == Kind::Secret || seen.live.contains_key(&object.id());
    let mut objects = renderer.render_slices(&roles::endpoints(now));
    objects.extend(kept.into_iter().filter(is_there));
    objects::retention::share_with_volumes(now, &mut objects);
    let changes = objects::changes(objects, seen, &mut memory.objects, &memory.outcomes);
    let renewals = objects::renewal::steps(now, &changes, &mut memory.objects);
    let mut steps = changes.slices;
    steps.extend(roles::label(now));
    steps.extend(changes.others);
    steps.extend(settings::encryption::steps(now, memory));
    steps.extend(external::steps(now));
    steps.extend(hostnames::steps_while_halted(now));
    if !seeding::is_needed(now) {
        steps.extend(master::lists(now));
    }
    steps.extend(renewals);
    steps
}

/// The answers to all orders of this moment while none is followed, for a reason that is a clause.
fn refuse(now: &Situation<'_>, why: &str) -> Vec<OrderAnswer> {
    let moved = now.seen.switchover.as_deref();
    let accepted = now.seen.order.as_deref();
    let moved = moved.map(|order| switchover::refusal(order, why));
    let accepted = accepted.map(|order| data_loss::refusal(order, why));
    let changed = rotation::refusal(now, why);
    [moved, accepted, changed].into_iter().flatten().collect()
}
