//! Decides which revision of its class a group of either kind has, which one it is offered, and whether it is within the limits. Pure.

use kube::api::ObjectMeta;

use super::Subject;
use crate::{
    api::{
        Pipeline, PipelineClass, PipelineSpec,
        class::{GroupClass, Limits, PipelineClassSpec, Revision, UNUSABLE, Usage},
        label,
        maintenance::{growth, window::Window},
    },
    controller::{
        plan::input::{
            maintenance::{ClassOffer, ClassRequest},
            sizing,
        },
        resolve::{Defaults, Resolved, resolve, warning},
    },
    kubernetes::store::classes::Guarded,
};

const MISSING: &str = "does not exist, or the operator may not read classes; create it, or set spec.className to another class or to \"\"";

/// What follows from a group's class.
#[derive(Clone, Debug, Default)]
pub(crate) struct Outcome {
    /// The next `status.class`.
    pub(crate) status: Option<Box<GroupClass>>,
    pub(crate) offer: Option<Offer>,
    rollback: Option<Revision>,
    pub(crate) warnings: Vec<String>,
}

/// A revision that would change a running group, and so has to wait for an automatic update.
#[derive(Clone, Debug)]
pub(crate) struct Offer {
    pub(crate) revision: Revision,
    /// The effective spec with it.
    pub(crate) spec: Box<PipelineSpec>,
    /// Why the group cannot take it.
    pub(crate) obstacle: Option<String>,
}

impl Outcome {
    /// The planner's input. `resolve` validates an effective spec of the group.
    pub(crate) fn request(
        &self,
        resolve: impl FnOnce(&PipelineSpec) -> Result<Resolved, String>,
    ) -> ClassRequest {
        let offer = self.offer.as_ref().map(|offer| {
            let spec = offer.spec.maintenance.as_ref();
            let window = spec.and_then(|it| it.window.as_ref());
            let resolved = resolve(&offer.spec);
            Box::new(ClassOffer {
                revision: offer.revision.clone(),
                window: window.and_then(|it| Window::of(it).ok()),
                sizing: resolved
                    .as_ref()
                    .ok()
                    .map(|it| sizing::Request::of(&it.data)),
                memory_bound: spec
                    .and_then(|it| growth::bytes(it.grow_to.as_ref()?.memory.as_ref())),
                obstacle: resolved.err().or_else(|| offer.obstacle.clone()),
            })
        });
        ClassRequest {
            status: self.status.clone(),
            offer,
            rollback: self.rollback.clone().map(Box::new),
        }
    }

    /// Adds to the errors of an effective spec that they may concern fields which the user has not written.
    pub(crate) fn explain(&self, errors: String) -> String {
        match self.status.as_ref().and_then(|it| it.applied.as_ref()) {
            Some(it) => format!(
                "{errors} (fields that the manifest omits come from the PipelineClass {})",
                it.name
            ),
            None => errors,
        }
    }
}

/// Why no group can take the defaults of a class.
pub(crate) fn problem(class: &PipelineClass) -> Option<String> {
    let mut sample = Pipeline::new("sample", PipelineSpec::default());
    sample.spec = match class
        .revision()
        .under(&PipelineSpec::unset(), &sample.metadata)
    {
        Ok(spec) => spec,
        Err(error) => return Some(format!("spec.defaults: {error}")),
    };
    let sample = sample.as_new_group();
    let Err(invalid) = resolve(&sample, &Defaults::default()) else {
        return warning::bare_keys(&class.metadata, "spec.defaults", &sample.spec).pop();
    };
    let problems = invalid.problems.iter().map(ToString::to_string);
    let problems = problems.map(|it| it.replace("spec.", "spec.defaults."));
    Some(problems.collect::<Vec<_>>().join("; "))
}

/// One group, and the class that it names.
pub(super) struct Membership<'a> {
    /// `None` if the group has no class and has not declined one.
    record: Option<GroupClass>,
    /// The class, or what is wrong with it.
    class: Result<&'a PipelineClass, String>,
    /// Whether a pod has been ready. Until then the group has nothing to lose by a change.
    has_run: bool,
    /// Whether the spec relies on a class that the group has nothing from yet.
    is_entering: bool,
}

impl<'a> Membership<'a> {
    /// `name` is empty if the spec declines classes. `found` is the class of that name, and `known` what the group has recorded.
    ///
    /// Naming another class is the user's own edit, and may drop the fields that this class supplies, so it applies whole and at once.
    /// A group that has declined classes keeps what it had, and takes its next class like a change.
    pub(super) fn new(
        name: Option<String>,
        found: Option<&'a Guarded>,
        known: Option<GroupClass>,
        has_run: bool,
    ) -> Self {
        let former = known.as_ref().map(|it| it.name.as_str());
        let has_declined = former == Some("");
        let is_entering = former != name.as_deref() && !(has_declined && has_run);
        let name = name.or_else(|| has_declined.then(String::new));
        let mut record = name.map(|name| GroupClass {
            name,
            ..known.unwrap_or_default()
        });
        let applied = record.as_ref().and_then(|it| it.applied.as_ref());
        let invalid = |why: &str| format!("is invalid ({why}); correct it");
        let class = match found.map(|it| &it.0) {
            Some(Ok(class)) if is_at(applied, &class.revision()) => Ok(class),
            Some(Ok(class)) => problem(class).map_or(Ok(class), |why| Err(invalid(&why))),
            Some(Err(unreadable)) => Err(invalid(&unreadable.error)),
            None => Err(MISSING.to_owned()),
        };
        if let Some((record, class)) = record.as_mut().zip(class.as_ref().ok())
            && (is_entering || !has_run)
        {
            record.applied = Some(class.revision());
        }
        Self {
            record,
            class,
            has_run,
            is_entering,
        }
    }

    pub(super) fn record(&self) -> Option<&GroupClass> {
        self.record.as_ref()
    }

    /// Compares the group with its class, and returns the outcome and why the spec is refused.
    ///
    /// `spec` is the effective spec now, and `effective` gives that with any revision.
    pub(super) fn conclude(
        self,
        spec: &PipelineSpec,
        group: &Subject<'_>,
        effective: impl Fn(Option<&Revision>) -> serde_json::Result<PipelineSpec>,
    ) -> (Outcome, Option<String>) {
        let mut outcome = Outcome::default();
        let Some(mut record) = self.record else {
            return (outcome, None);
        };
        let usage = Limits::usage(spec, group.shards);
        // A group that joins a class is not refused for what it already has.
        if !self.has_run {
            record.usage.clear();
        } else if record.usage.is_empty() {
            record.usage.clone_from(&usage);
        }
        record.outside_limits.clear();
        let trial = record.on_trial(group.maintenance);
        let adapted = |revision: Revision| match trial {
            Some(trial) => revision
                .instead_of(trial, growth::bytes(group.volume_size), &effective)
                .ok(),
            None => Some(revision),
        };
        let (mut refusal, may_change) = (None, record.name.is_empty() || self.class.is_ok());
        match self.class {
            _ if record.name.is_empty() => {}
            Err(why) if self.is_entering => {
                refusal = Some(format!("the PipelineClass {} {why}", record.name));
            }
            Err(why) => outcome.warnings = vec![format!("{UNUSABLE} {} {why}", record.name)],
            Ok(class) => {
                let exceeded = |usage: &Usage, granted: &Usage| {
                    let all = class.spec.limits.exceeded(usage, granted).into_iter();
                    let all = all.map(|it| format!("the PipelineClass {} {it}", record.name));
                    all.collect::<Vec<_>>()
                };
                let join = |all: Vec<String>| (!all.is_empty()).then(|| all.join("; "));
                refusal = join(exceeded(&usage, &record.usage));
                outcome.warnings = exceeded(&usage, &Usage::new());
                outcome.offer = offer(class, &mut record.applied, adapted, &effective);
                if let Some(offer) = &mut outcome.offer {
                    offer.obstacle =
                        join(exceeded(&Limits::usage(&offer.spec, group.shards), &usage));
                }
                record.outside_limits.clone_from(&outcome.warnings);
            }
        }
        if trial.is_some() && may_change {
            let former = record
                .applied
                .clone()
                .unwrap_or_else(|| PipelineClass::new("", PipelineClassSpec::default()).revision());
            outcome.rollback = adapted(Revision {
                name: record.name.clone(),
                ..former
            });
        }
        // The former revision must stay within what the group is granted until the update is done.
        if refusal.is_none() && trial.is_none() {
            record.usage = usage;
        }
        outcome.status = Some(Box::new(record));
        (outcome, refusal)
    }
}

fn is_at(applied: Option<&Revision>, revision: &Revision) -> bool {
    applied.is_some_and(|it| it.digest == revision.digest)
}

/// The class's present revision, if it changes the group. One that changes nothing is applied at once.
fn offer(
    class: &PipelineClass,
    applied: &mut Option<Revision>,
    adapted: impl Fn(Revision) -> Option<Revision>,
    effective: impl Fn(Option<&Revision>) -> serde_json::Result<PipelineSpec>,
) -> Option<Offer> {
    let revision = class.revision();
    if is_at(applied.as_ref(), &revision) {
        applied.as_mut()?.name = revision.name;
        return None;
    }
    // `problem` has parsed these defaults.
    let revision = adapted(revision.after(applied.as_ref(), &effective).ok()?)?;
    let spec = effective(Some(&revision)).ok()?;
    if effective(applied.as_ref()).is_ok_and(|it| it == spec) {
        *applied = Some(revision);
        return None;
    }
    Some(Offer {
        revision,
        spec: Box::new(spec),
        obstacle: None,
    })
}

/// The record in the annotations of an object that outlasts the group's status.
pub(super) fn recorded(metadata: &ObjectMeta) -> Option<GroupClass> {
    let text = metadata.annotations.as_ref()?.get(label::CLASS)?;
    serde_json::from_str(text).ok()
}

#[cfg(test)]
mod tests;
