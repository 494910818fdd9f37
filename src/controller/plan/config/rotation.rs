//! Rotates the internal passwords when a user sets the annotation `kubernetes.lol/rotate-passwords`. Pure.
//!
//! | Stage | Request | All pods match the Secret | Action |
//! |---|---|---|---|
//! | `Resting` | none | | none |
//! | `Resting` | any | yes | generate new passwords, and add them to the active ones |
//! | `Spreading` | | yes | switch logins to the new passwords |
//! | `Switched` | | yes | remove the old passwords |
//! | `Dropping` | the same | yes | answer the request and remove the annotation |
//! | `Dropping` | none | yes | end the rotation |
//! | `Dropping` | another | yes | begin the next rotation |
//! | any | | no | update the pods that are behind, or wait for them |
//!
//! Every login succeeds in every [`Stage`], so a rotation can pause anywhere and never needs to be rolled back. Removing the
//! annotation cancels it only before it has begun.

use super::credentials::{client::shortcoming, secret::may_write};
use crate::{
    api::{Reason, access::ClientAccess, label},
    controller::{
        observe::{Answer, DataPod, DukePod, PodFacts},
        plan::{
            input::view::GroupView,
            step::{Action, ServerCommand, Step, answer::OrderAnswer},
        },
    },
    redis_client::node::{MASTER_PASSWORD, NodeReport},
    render::{
        Passwords, client,
        user::{
            Identity,
            rotation::{NextStage, Stage},
        },
    },
};

/// The next action for a requested or running rotation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Rotation {
    /// No rotation is requested or running.
    None,
    /// Write the Secret for the next stage.
    Next(NextStage),
    /// A pod does not match the Secret yet: a reason and a message.
    Waiting(Reason, String),
    /// Answer the request, and remove its annotation.
    Answered(OrderAnswer),
}

impl Rotation {
    /// The stage to write into the Secret.
    #[must_use]
    pub fn next(&self) -> Option<NextStage> {
        match self {
            Self::Next(next) => Some(next.clone()),
            Self::None | Self::Waiting(..) | Self::Answered(_) => None,
        }
    }

    /// The answer to the request, if it is due.
    #[must_use]
    pub fn answer(self) -> Option<OrderAnswer> {
        match self {
            Self::Answered(answer) => Some(answer),
            Self::None | Self::Next(_) | Self::Waiting(..) => None,
        }
    }

    /// Why the rotation is not complete, if it is not.
    #[must_use]
    pub fn shortcoming(&self) -> Option<(Reason, String)> {
        match self {
            // The last stage only notes that everything is done.
            Self::None | Self::Answered(_) | Self::Next(NextStage::Resting) => None,
            Self::Next(_) => Some((
                Reason::NotYet,
                "the operator is rotating the internal passwords".to_owned(),
            )),
            Self::Waiting(reason, why) => Some((*reason, why.clone())),
        }
    }
}

/// Decides the next action from the annotation and the current stage.
#[must_use]
pub fn read(now: &GroupView<'_>) -> Rotation {
    let passwords = &now.desired.credentials.passwords.in_force;
    let (change, order) = (passwords.rotation(), now.observed.rotation.as_deref());
    if !is_on(now) {
        return Rotation::None;
    }
    if let Some((reason, who)) = behind(now) {
        let doing = match change.stage {
            Stage::Resting => "rotation starts once all pods use the current passwords",
            Stage::Spreading => "the operator is adding the new passwords",
            Stage::Switched => "pods are switching to the new passwords",
            Stage::Dropping => "the operator is revoking the old passwords",
        };
        return Rotation::Waiting(reason, format!("{doing}: {who}"));
    }
    match (change.stage, order) {
        (Stage::Resting, None) => Rotation::None,
        (Stage::Dropping, Some(order)) if order == change.order => {
            let note = "the operator rotated all internal passwords".to_owned();
            Rotation::Answered(answer(order, true, note))
        }
        (Stage::Resting | Stage::Dropping, Some(order)) => {
            let order = order.to_owned();
            Rotation::Next(NextStage::Spreading { order })
        }
        (Stage::Spreading, _) => Rotation::Next(NextStage::Switched),
        (Stage::Switched, _) => Rotation::Next(NextStage::Dropping),
        (Stage::Dropping, None) => Rotation::Next(NextStage::Resting),
    }
}

/// Refuses the current request, unless its rotation has already begun.
#[must_use]
pub fn refusal(now: &GroupView<'_>, why: &str) -> Option<OrderAnswer> {
    let order = now.observed.rotation.as_deref()?;
    let change = now.desired.credentials.passwords.in_force.rotation();
    let is_followed = change.stage != Stage::Resting && change.order == order;
    let note = format!("no password was changed: {why}");
    (!is_followed).then(|| answer(order, false, note))
}

fn answer(order: &str, granted: bool, note: String) -> OrderAnswer {
    OrderAnswer {
        annotation: label::ROTATE_PASSWORDS,
        order: order.to_owned(),
        granted,
        note,
    }
}

/// Whether a rotation is requested or unfinished, and the Secret may be written.
fn is_on(now: &GroupView<'_>) -> bool {
    let passwords = &now.desired.credentials.passwords.in_force;
    let is_under_way = now.observed.rotation.is_some() || !passwords.are_at_rest();
    is_under_way && may_write(now)
}

/// The commands that bring the servers' internal passwords in line with the Secret.
#[must_use]
pub fn steps(now: &GroupView<'_>) -> Vec<Step> {
    if !is_on(now) {
        return Vec::new();
    }
    let passwords = &now.desired.credentials.passwords.in_force;
    let servers = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.facts.is_running());
    let told = servers.filter_map(|pod| {
        let differs = pod
            .answer
            .given()
            .is_some_and(|it| knows_others(it, passwords));
        let server = pod.address().filter(|_| differs)?;
        let passwords = Box::new(passwords.clone());
        let why = format!("{} has outdated internal passwords", pod.facts.name);
        Some(Step::new(
            Action::Server(server, ServerCommand::TellPasswords { passwords }),
            why,
        ))
    });
    told.collect()
}

/// The names of the pods whose mounted files have other passwords than the Secret, during a rotation.
pub fn with_former_files<'a>(now: &GroupView<'a>) -> impl Iterator<Item = &'a str> {
    let (passwords, is_on) = (&now.desired.credentials.passwords.in_force, is_on(now));
    let data = now.observed.data.iter();
    let data = data.filter(move |pod| is_on && !has_files(pod, passwords));
    let dukes = now.observed.dukes.iter();
    let dukes = dukes.filter(move |pod| is_on && !has_read(pod, passwords));
    let all = data
        .map(|pod| &pod.facts)
        .chain(dukes.map(|pod| &pod.facts));
    all.map(|facts| facts.name.as_str())
}

/// The first pod that does not match the Secret yet, and why. Unscheduled pods have read nothing, and are ignored. Terminating
/// pods count until they are gone, because their node may not know of the deletion.
fn behind(now: &GroupView<'_>) -> Option<(Reason, String)> {
    let passwords = &now.desired.credentials.passwords.in_force;
    if !now.desired.credentials.passwords.changed.is_empty() {
        return Some((
            Reason::NotYet,
            "waiting for the Secret to be restored".to_owned(),
        ));
    }
    let clients = shortcoming(now);
    let clients = clients.filter(|_| passwords.rotation().is_for_clients());
    if let Some((reason @ Reason::NotYet, why)) = clients {
        return Some((reason, why));
    }
    if now.desired.credentials.bindings.is_generating && passwords.rotation().is_for_clients() {
        let why = "the operator is replacing the generated passwords of ACL users";
        return Some((Reason::NotYet, why.to_owned()));
    }
    let counts = |facts: &PodFacts| !facts.is_over() && facts.node.is_some();
    let mut data = now.observed.data.iter().filter(|pod| counts(&pod.facts));
    let mut dukes = now.observed.dukes.iter().filter(|pod| counts(&pod.facts));
    let of_data = data.find_map(|pod| Some((&pod.facts, lack_of_data(pod, passwords)?)));
    let (facts, lack) = of_data
        .or_else(|| dukes.find_map(|pod| Some((&pod.facts, lack_of_duke(pod, passwords)?))))?;
    let name = &facts.name;
    Some(match lack {
        Lack::Answer if facts.terminating => (
            Reason::NotYet,
            format!("{name} is still terminating; if this persists, check its node"),
        ),
        Lack::Answer => (Reason::NotYet, format!("waiting for {name} to respond")),
        Lack::Files => (
            Reason::NotYet,
            format!("{name} has not reloaded its mounted Secret yet"),
        ),
        Lack::Order => (Reason::NotYet, format!("the operator is updating {name}")),
        Lack::Restart(what) => {
            let pipeline = now.desired.names.pipeline();
            let message = format!(
                "{what} {name} cannot change passwords at run time; start a rolling restart: kubectl \
                 pipeline restart {pipeline}"
            );
            (Reason::RestartNeeded, message)
        }
    })
}

/// What a pod lacks.
enum Lack {
    /// It does not respond.
    Answer,
    /// The kubelet has yet to refresh its files, or the process to read them.
    Files,
    /// Its server has outdated passwords, and gets a command.
    Order,
    /// The named process cannot change passwords at run time.
    Restart(&'static str),
}

fn lack_of_data(pod: &DataPod, passwords: &Passwords) -> Option<Lack> {
    let Some(report) = pod.answer.given() else {
        return Some(Lack::Answer);
    };
    if report.logins.is_none() {
        return Some(Lack::Restart("the server of"));
    }
    if knows_others(report, passwords) {
        return Some(Lack::Order);
    }
    let is_switched = passwords.rotation().stage == Stage::Switched;
    match &pod.passwords {
        Answer::Given(held) if held.fingerprint != passwords.fingerprint_at_agents() => {
            Some(Lack::Files)
        }
        Answer::Given(held) if held.exporter_is_behind && is_switched => {
            Some(Lack::Restart("the exporter of"))
        }
        Answer::Given(_) => None,
        Answer::Missing(error) if error.answer().is_some() => Some(Lack::Restart("the agent of")),
        Answer::Missing(_) | Answer::NotAsked => Some(Lack::Answer),
    }
}

fn lack_of_duke(pod: &DukePod, passwords: &Passwords) -> Option<Lack> {
    let report = pod.answer.given();
    match report.map(|report| report.passwords.as_str()) {
        None => Some(Lack::Answer),
        Some("") => Some(Lack::Restart("the Duke")),
        Some(known) => (known != passwords.fingerprint_at_dukes()).then_some(Lack::Files),
    }
}

fn has_files(pod: &DataPod, passwords: &Passwords) -> bool {
    let held = pod.passwords.given();
    held.is_none_or(|held| held.fingerprint == passwords.fingerprint_at_agents())
}

fn has_read(pod: &DukePod, passwords: &Passwords) -> bool {
    let report = pod.answer.given();
    report.is_none_or(|report| report.passwords == passwords.fingerprint_at_dukes())
}

/// Whether a server has outdated passwords for the internal users, or for logging in to its master.
fn knows_others(report: &NodeReport, passwords: &Passwords) -> bool {
    let Some(logins) = &report.logins else {
        return false;
    };
    let mut identities = Identity::AT_SERVERS.into_iter();
    let is_known = |who: Identity| logins.own.get(who.key()) == Some(&passwords.access(who));
    let shown = report.config.get(MASTER_PASSWORD).cloned();
    let shown = ClientAccess::Hashes(shown.into_iter().collect());
    !identities.all(is_known) || shown != client::access([passwords.of(Identity::Replica)])
}
