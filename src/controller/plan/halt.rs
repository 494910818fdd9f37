//! The plan for a group that is only served as it is: its spec cannot be followed, or its Pipeline was deleted.

use super::{
    Kept, LATER, Plan, RenderSlices, Requirements, SOON, check,
    config::{hostnames, settings},
    maintenance,
    master::{self, membership, roles, seeding},
    mode::Halt,
    objects::{self, external},
    order,
    pods::disruption,
    remedy, selection, shard,
    situation::Situation,
    status::{self, figures::Figures},
};
use crate::{
    controller::{memory::Memory, observe::Observation},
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
    memory.admissions.forget_unused();
    let halted = selection::halted(wanted, seen);
    let now = Situation::of(&halted, seen);
    shard::remember(&now, memory);
    let mut status = status::halted(&now, why, memory);
    maintenance::suspend(wanted, seen, &mut status);
    remedy::adapt(&halted, &mut status);
    let kept = renderer.render_kept(&Kept {
        // What the only pod of a group keeps is in its spec.
        budget: (halted.data > 1).then(|| disruption::may_be_evicted(&now)),
        duke_budget_closed: membership::may_be_evicted(&now).err(),
        tls: settings::encryption::decide(&now),
    });
    // A Secret that pods mount is put back.
    let is_there =
        |object: &Object| object.kind() == Kind::Secret || seen.live.contains_key(&object.id());
    let mut objects = renderer.render_slices(&roles::endpoints(&now));
    objects.extend(kept.into_iter().filter(is_there));
    objects::retention::share_with_volumes(&now, &mut objects);
    let changes = objects::changes(objects, seen, memory);
    let renewals = objects::renewal::steps(&now, &changes, memory);
    let mut steps = changes.slices;
    steps.extend(roles::label(&now));
    steps.extend(changes.others);
    steps.extend(settings::encryption::steps(&now, memory));
    steps.extend(external::steps(&now));
    steps.extend(hostnames::steps_while_halted(&now));
    if !seeding::is_needed(&now) {
        steps.extend(master::lists(&now));
    }
    steps.extend(renewals);
    check(&now, &steps);
    let requeue = if steps.is_empty() { LATER } else { SOON };
    Plan {
        steps,
        status,
        figures: Some(Figures::of(&now)),
        requeue,
        answers: order::refuse(&now, &why.refusal()),
    }
}
