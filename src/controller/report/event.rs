//! Decides which steps and status changes get a Kubernetes event, and words those events. Pure.
//!
//! Each decision gets one event. A state that needs a user's attention gets one when it begins or its cause changes. Ordinary
//! progress gets none.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::runtime::events::{Event, EventType};

use crate::{
    api::{
        ConditionType, Phase, PipelineStatus, Reason, condition::Role, label,
        reason::Event as Raised,
    },
    controller::plan::step::{
        Action, ApiRequest, Cause, DukeCommand, ServerCommand, Step, answer::OrderAnswer,
    },
    render::hash,
};

pub use pipeline_model::controller::event::{OF_STEPS, SWITCHOVER_REFUSED};

/// The longest note in bytes. The API server refuses more than 1 KiB.
const NOTE_MAX: usize = 1_000;

/// The event for a completed step, if it matters to users.
#[must_use]
pub fn of_step(step: &Step) -> Option<Event> {
    let [
        adopted,
        chose_master,
        deleted_object,
        deleted_user,
        moving_master,
        put_back,
        replaced_pod,
        restarting,
        scaling,
    ] = OF_STEPS;
    let reason = match &step.action {
        Action::Api(ApiRequest::Adopt { .. }) => adopted,
        Action::Api(ApiRequest::Apply(_)) if step.cause == Cause::Drift => put_back,
        Action::Api(ApiRequest::Apply(_)) if step.cause == Cause::Restart => restarting,
        Action::Api(ApiRequest::Apply(_)) if step.cause == Cause::Scaling => scaling,
        Action::Api(
            ApiRequest::DeleteObject { .. } | ApiRequest::DeleteClaim(..) | ApiRequest::Orphan(..),
        ) => deleted_object,
        Action::Server(_, ServerCommand::DeleteUser { .. }) => deleted_user,
        Action::Api(ApiRequest::FinishResize(..)) => "ResizedPod",
        Action::Api(ApiRequest::ExpandClaim(..) | ApiRequest::GrowClaim(..)) => "ExpandingVolume",
        Action::Api(ApiRequest::DeletePod { .. }) => replaced_pod,
        // The result gets its own event once the master has changed.
        Action::Duke(_, DukeCommand::FailOver { .. }) => moving_master,
        Action::Api(ApiRequest::RecordSeed { .. }) if step.cause == Cause::DataLoss => {
            return Some(event(EventType::Warning, "DataLost", &step.why));
        }
        Action::Api(ApiRequest::RecordSeed { .. }) => chose_master,
        Action::Api(_) | Action::Server(..) | Action::Duke(..) => return None,
    };
    Some(event(EventType::Normal, reason, &step.why))
}

/// The event for the answer to a user's request.
#[must_use]
pub fn of_answer(answer: &OrderAnswer) -> Event {
    let (type_, reason) = match (answer.annotation, answer.granted) {
        (label::SWITCHOVER_TO, true) => (EventType::Normal, "SwitchedOver"),
        (label::SWITCHOVER_TO, false) => (EventType::Warning, SWITCHOVER_REFUSED),
        (label::ROTATE_PASSWORDS, true) => (EventType::Normal, "RotatedPasswords"),
        (_, true) => (EventType::Normal, "AcceptedDataLoss"),
        (_, false) => (EventType::Warning, "RefusedOrder"),
    };
    event(type_, reason, &answer.note)
}

/// The event for a Pipeline that the CRD accepts but this operator cannot parse.
#[must_use]
pub fn of_unreadable(error: &str) -> Event {
    let note = format!(
        "this operator version cannot parse the Pipeline ({error}). The Dukes still perform \
         failovers, but the Service and the status are not updated; run the operator version \
         that matches the CRD, or remove the unsupported values"
    );
    event(EventType::Warning, "Unreadable", &note)
}

/// Whether the master's address differs between two statuses.
#[must_use]
pub fn has_new_master(before: &PipelineStatus, after: &PipelineStatus) -> bool {
    let address = |status: &PipelineStatus| Some(status.last_master.as_ref()?.address.clone());
    address(after).is_some() && address(before) != address(after)
}

/// The pod that was master last, empty if there was none.
#[must_use]
pub fn last_pod(status: &PipelineStatus) -> &str {
    status.last_master.as_ref().map_or("", |last| &last.pod)
}

/// The message of the condition `MasterAvailable`.
fn of_master(status: &PipelineStatus) -> &str {
    find(status, ConditionType::MasterAvailable).map_or("", |known| &known.message)
}

/// Whether a status has a master, or lacks one only because of a switchover.
fn has_living_master(status: &PipelineStatus) -> bool {
    status.master.is_some() || find(status, ConditionType::SwitchingOver).is_some()
}

/// The events for a change of the status.
#[must_use]
pub fn of_change(before: &PipelineStatus, after: &PipelineStatus) -> Vec<Event> {
    let mut events = Vec::new();
    if let Some(phase @ (Phase::Hibernating | Phase::Hibernated)) = after.phase {
        let note = after.phase_reason.as_deref().unwrap_or_default();
        let is_new = before.phase != after.phase;
        return Vec::from_iter(is_new.then(|| event(EventType::Normal, phase.as_str(), note)));
    }
    if has_living_master(before)
        && !has_living_master(after)
        && crate::api::follow::under_way(after).is_none()
        && !has_new_master(before, after)
    {
        let lost = before.master.as_deref().unwrap_or_else(|| last_pod(before));
        let note = format!(
            "{lost} is no longer master, and no replica has been promoted yet: {}",
            of_master(after)
        );
        events.push(event(EventType::Warning, "MasterLost", &note));
    }
    if has_new_master(before, after) {
        let to = last_pod(after);
        let address = after.last_master.as_ref().map_or("", |last| &last.address);
        let epoch = after.epoch.unwrap_or(0);
        let note = match last_pod(before) {
            "" => format!("{to} ({address}) in epoch {epoch}"),
            from => format!("{from} -> {to} ({address}) in epoch {epoch}"),
        };
        events.push(event(EventType::Normal, "MasterChanged", &note));
    }
    for known in &after.conditions {
        events.extend(of_condition(before, after, known));
    }
    for (type_, reason, note) in super::backup::events(before, after) {
        events.push(event(type_, reason, &note));
    }
    let was = |status: &PipelineStatus, phase| status.phase == Some(phase);
    let why = after.phase_reason.as_deref().unwrap_or_default();
    if was(after, Phase::Degraded) && !was(before, Phase::Degraded) {
        events.push(event(EventType::Warning, "Degraded", why));
    }
    if was(after, Phase::Ready) && !was(before, Phase::Ready) {
        let ready = find(after, ConditionType::Ready).filter(|_| !why.is_empty());
        let note = ready.map_or("the group is healthy and matches the spec", |it| {
            &it.message
        });
        events.push(event(EventType::Normal, "Ready", note));
    }
    events
}

/// The event for a condition that now needs a user's attention, or whose cause has changed.
fn of_condition(
    before: &PipelineStatus,
    after: &PipelineStatus,
    known: &Condition,
) -> Option<Event> {
    let kind = ConditionType::of(known)?;
    let (role, former) = (kind.row().role, find(before, kind));
    let is_new_reason = former.is_none_or(|it| it.reason != known.reason);
    let is_same = !is_new_reason
        && former.is_some_and(|it| it.status == known.status && it.message == known.message);
    if is_same || role == Role::Summary {
        return None;
    }
    if kind == ConditionType::DataLost {
        // A group of one pod without a volume accepts its loss at once.
        let is_unannounced = former.is_none_or(|it| it.status != "True");
        // The message ends with the name of the present master.
        let loss = |it: &Condition| it.message.rsplit_once('=').map(|(loss, _)| loss.to_owned());
        let is_known = former.is_some_and(|it| loss(it).is_some() && loss(it) == loss(known));
        let is_lost = (known.status == "True" && !is_known) || is_unannounced;
        return is_lost.then(|| event(EventType::Warning, "DataLost", &known.message));
    }
    let reason = Reason::of(known)?;
    let is_first = is_new_reason && role == Role::Advisory;
    // A new group has no master at first, which needs no warning.
    let has_past = after.last_master.is_some() && after.phase != Some(Phase::Pending);
    let lacks_master = has_past
        && kind == ConditionType::MasterAvailable
        && known.status == "False"
        && !matches!(reason, Reason::FailingOver | Reason::Seeding);
    let (type_, name) = match reason.row().event {
        Raised::WarningAs(name) => (EventType::Warning, name),
        Raised::Normal => (EventType::Normal, reason.as_str()),
        _ if has_come_into_force(before, known) => (EventType::Normal, kind.as_str()),
        Raised::NormalOnce if is_first => (EventType::Normal, reason.as_str()),
        Raised::WarningOnce if is_first => (EventType::Warning, reason.as_str()),
        Raised::WarningIfFalse if known.status == "False" => (EventType::Warning, reason.as_str()),
        Raised::Warning => (EventType::Warning, reason.as_str()),
        _ if lacks_master => (EventType::Warning, reason.as_str()),
        Raised::NoEvent | Raised::NormalOnce | Raised::WarningOnce | Raised::WarningIfFalse => {
            return None;
        }
    };
    Some(event(type_, name, &known.message))
}

/// Whether a condition shows that a change of passwords or certificates has just completed.
fn has_come_into_force(before: &PipelineStatus, known: &Condition) -> bool {
    let kinds = [ConditionType::CredentialsApplied, ConditionType::TlsReady];
    let mut formers = kinds.into_iter().filter_map(|kind| find(before, kind));
    let was_lacking = formers.any(|it| it.type_ == known.type_ && it.status == "False");
    was_lacking && known.status == "True"
}

fn find(status: &PipelineStatus, kind: ConditionType) -> Option<&Condition> {
    kind.find(&status.conditions)
}

/// Builds an event.
///
/// The recorder merges events that differ only in their note. The action therefore includes a hash of the note, so that a
/// different note is published as a new event.
#[must_use]
pub fn event(type_: EventType, reason: &str, note: &str) -> Event {
    let note = note[..note.floor_char_boundary(NOTE_MAX)].to_owned();
    Event {
        type_,
        reason: reason.to_owned(),
        action: format!("Reconcile-{}", hash::digest(note.as_bytes())),
        note: Some(note),
        secondary: None,
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;
    use crate::{
        api::{ConditionStatus, LastMaster, Verdict, condition},
        controller::plan::step::Step,
    };

    fn status(master: Option<&str>, last: &str, epoch: i64) -> PipelineStatus {
        PipelineStatus {
            master: master.map(str::to_owned),
            last_master: Some(LastMaster {
                pod: last.to_owned(),
                address: format!("{last}:6379"),
            }),
            epoch: Some(epoch),
            phase: Some(Phase::Ready),
            ..PipelineStatus::default()
        }
    }

    fn with(
        mut status: PipelineStatus,
        kind: ConditionType,
        reason: Reason,
        why: &str,
    ) -> PipelineStatus {
        let verdict = Verdict {
            kind,
            truth: if kind == ConditionType::DataLost {
                ConditionStatus::True
            } else {
                ConditionStatus::False
            },
            reason,
            message: why.to_owned(),
        };
        condition::merge(
            &mut status.conditions,
            &[verdict],
            Some(1),
            Timestamp::UNIX_EPOCH,
        );
        status
    }

    /// The events as reason and note.
    fn told(before: &PipelineStatus, after: &PipelineStatus) -> Vec<String> {
        of_change(before, after)
            .into_iter()
            .map(|event| format!("{}: {}", event.reason, event.note.unwrap_or_default()))
            .collect()
    }

    #[test]
    fn each_change_of_master_is_an_event_of_its_own() {
        let (one, two) = (status(Some("p-0"), "p-0", 2), status(Some("p-1"), "p-1", 3));
        let back = status(Some("p-0"), "p-0", 4);
        let first = of_change(&one, &two).remove(0);
        let second = of_change(&two, &back).remove(0);
        assert_eq!(
            first.note.as_deref(),
            Some("p-0 -> p-1 (p-1:6379) in epoch 3")
        );
        assert_eq!(
            second.note.as_deref(),
            Some("p-1 -> p-0 (p-0:6379) in epoch 4")
        );
        assert_ne!(
            first.action, second.action,
            "or the second is counted as the first"
        );
        assert_eq!(told(&two, &two), [""; 0]);
    }

    #[test]
    fn what_a_person_must_know_is_told_once_for_each_cause() {
        let well = status(Some("p-0"), "p-0", 2);
        for (kind, reason, word) in [
            (
                ConditionType::ObjectsApplied,
                Reason::ForeignObject,
                "ForeignObject",
            ),
            (
                ConditionType::ObjectsApplied,
                Reason::Contested,
                "Contested",
            ),
            (
                ConditionType::CredentialsApplied,
                Reason::SecretLost,
                "SecretLost",
            ),
            (
                ConditionType::ConfigApplied,
                Reason::DirectiveRefused,
                "DirectiveRefused",
            ),
            (ConditionType::Updated, Reason::PodsStuck, "PodsStuck"),
            (ConditionType::MasterAvailable, Reason::NoMaster, "NoMaster"),
            (
                ConditionType::SpecAccepted,
                Reason::InvalidSpec,
                "SpecRefused",
            ),
            (ConditionType::DataLost, Reason::NotYet, "DataLost"),
        ] {
            let first = with(well.clone(), kind, reason, "one");
            assert_eq!(told(&well, &first), [format!("{word}: one")]);
            assert_eq!(told(&first, &first), [""; 0]);
            let second = with(well.clone(), kind, reason, "two");
            assert_eq!(told(&first, &second), [format!("{word}: two")]);
        }
        let rolls = with(
            well.clone(),
            ConditionType::Updated,
            Reason::RollingUpdate,
            "p-2",
        );
        assert_eq!(
            told(&well, &rolls),
            [""; 0],
            "what takes its time is no news"
        );
    }

    #[test]
    fn passwords_and_certificates_are_told_of_when_they_are_in_force() {
        for kind in [ConditionType::CredentialsApplied, ConditionType::TlsReady] {
            let well = status(Some("p-0"), "p-0", 2);
            let changing = with(well.clone(), kind, Reason::NotYet, "soon");
            let mut done = with(well.clone(), kind, Reason::AsWanted, "done");
            "True".clone_into(&mut done.conditions[0].status);
            assert_eq!(told(&done, &changing), [""; 0]);
            assert_eq!(told(&changing, &done), [format!("{}: done", kind.as_str())]);
        }
    }

    #[test]
    fn a_lost_master_and_a_degraded_group_are_told() {
        let well = status(Some("p-0"), "p-0", 2);
        let lost = with(
            status(None, "p-0", 2),
            ConditionType::MasterAvailable,
            Reason::FailingOver,
            "its pod is gone",
        );
        assert_eq!(
            told(&well, &lost),
            [
                "MasterLost: p-0 is no longer master, and no replica has been promoted yet: its pod \
                 is gone"
            ]
        );
        let degraded = PipelineStatus {
            phase: Some(Phase::Degraded),
            phase_reason: Some("Updated: p-2 is stuck".to_owned()),
            ..well.clone()
        };
        assert_eq!(told(&well, &degraded), ["Degraded: Updated: p-2 is stuck"]);
        assert_eq!(
            told(&degraded, &well),
            ["Ready: the group is healthy and matches the spec"]
        );
    }

    #[test]
    fn an_order_to_move_the_master_is_not_told_as_done() {
        let duke = "10.0.1.1:26379".parse().unwrap();
        let from = "10.0.0.1:6379".parse().unwrap();
        let step = Step::new(
            Action::Duke(duke, DukeCommand::FailOver { from, to: None }),
            "p-0 has to go",
        );
        assert_eq!(of_step(&step).unwrap().reason, "MovingMaster");
    }
}
