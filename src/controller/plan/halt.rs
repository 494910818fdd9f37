//! The plan for a group that is only served as it is: its spec cannot be followed, or its Pipeline was deleted.

use super::{
    Kept, LATER, Plan, RenderSlices, Requirements, SOON, disruption, external,
    membership::{self, Membership},
    objects, order, roles, seeding, settings,
    situation::Situation,
    status::{self, figures::Figures},
};
use crate::{
    controller::{memory::Memory, observe::Observation, plan::tls::Wish},
    kubernetes::kind::{Kind, Object},
};

/// Why a group is only served as it is.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Halt<'a> {
    /// Its spec cannot be followed, for these reasons.
    BadSpec(&'a str),
    /// Its Pipeline was deleted, and somebody's finalizer keeps it; a sentence.
    Deletion(&'a str),
}

impl Halt<'_> {
    /// The reasons, or the sentence.
    #[must_use]
    pub fn message(&self) -> &str {
        match self {
            Self::BadSpec(message) | Self::Deletion(message) => message,
        }
    }

    /// Why an order is not followed, a clause. It would be followed when that is over, which may be days later.
    fn refusal(&self) -> String {
        match self {
            Self::BadSpec(errors) => format!("correct the spec first: {errors}"),
            Self::Deletion(message) => (*message).to_owned(),
        }
    }
}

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
    let reports = seen.dukes.iter().filter_map(|pod| pod.answer.given());
    let wanted = Requirements {
        quorum: reports.map(|report| report.quorum).max(),
        encryption: wanted.encryption.as_ref().and_then(Wish::kept),
        ..wanted.clone()
    };
    let now = Situation::of(&wanted, seen);
    let status = status::halted(&now, why, memory);
    let kept = renderer.render_kept(&Kept {
        // What the only pod of a group keeps is in its spec.
        budget: (wanted.data > 1).then(|| disruption::may_be_evicted(&now)),
        duke_budget_closed: membership::may_be_evicted(&now).err(),
        tls: settings::encryption::decide(&now),
    });
    // A Secret that pods mount is put back.
    let is_there =
        |object: &Object| object.kind() == Kind::Secret || seen.live.contains_key(&object.id());
    let mut objects = renderer.render_slices(&roles::endpoints(&now));
    objects.extend(kept.into_iter().filter(is_there));
    let changes = objects::changes(objects, seen, memory);
    let renewals = objects::renewal::steps(&now, &changes, memory);
    let mut steps = changes.slices;
    steps.extend(roles::label(&now));
    steps.extend(changes.others);
    steps.extend(settings::encryption::steps(&now, memory));
    steps.extend(external::steps(&now));
    if !seeding::is_needed(&now) {
        let membership = Membership::of(&now);
        steps.extend(
            membership
                .map(|lists| lists.steps(&now))
                .unwrap_or_default(),
        );
    }
    steps.extend(renewals);
    let requeue = if steps.is_empty() { LATER } else { SOON };
    Plan {
        steps,
        status,
        figures: Some(Figures::of(&now)),
        requeue,
        answers: order::refuse(&now, &why.refusal()),
    }
}
