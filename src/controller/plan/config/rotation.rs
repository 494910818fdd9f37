//! What a human orders by the annotation `kubernetes.lol/rotate-passwords`, and how it is followed. Pure.
//!
//! | stage | the order | everybody goes by the Secret | what is done |
//! |---|---|---|---|
//! | `Resting` | none | | nothing |
//! | `Resting` | any | yes | new passwords are made, and written beside those in force |
//! | `Spreading` | | yes | the new ones become those to log in with |
//! | `Switched` | | yes | those before are taken out |
//! | `Dropping` | the same | yes | it is answered and taken off the Pipeline |
//! | `Dropping` | none | yes | the change is over |
//! | `Dropping` | another | yes | the next change begins |
//! | any | | no | whoever is behind is told, or waited for |
//!
//! The stages are those of [`Stage`]: wherever the change rests, nobody is refused. So it is never given up halfway, but by
//! whoever takes the order back before it has begun.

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

/// What comes of an order, and of a change that is under way.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Rotation {
    /// There is neither.
    None,
    /// The Secret is written for the next stage.
    Next(NextStage),
    /// Somebody does not go by the Secret yet: why, for programs and as a sentence.
    Waiting(Reason, String),
    /// It is answered and taken off the Pipeline.
    Answered(OrderAnswer),
}

impl Rotation {
    /// What the Secret is to be written for.
    #[must_use]
    pub fn next(&self) -> Option<NextStage> {
        match self {
            Self::Next(next) => Some(next.clone()),
            Self::None | Self::Waiting(..) | Self::Answered(_) => None,
        }
    }

    /// The answer, if the order can be answered now.
    #[must_use]
    pub fn answer(self) -> Option<OrderAnswer> {
        match self {
            Self::Answered(answer) => Some(answer),
            Self::None | Self::Next(_) | Self::Waiting(..) => None,
        }
    }

    /// Why the passwords are not as they will be, if so.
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

/// Reads the order of this moment, and looks how far the change is.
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

/// The answer to an order of which nothing was done yet, while none is followed.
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

/// Whether there is an order, or a change that is not over.
fn is_on(now: &GroupView<'_>) -> bool {
    let passwords = &now.desired.credentials.passwords.in_force;
    let is_under_way = now.observed.rotation.is_some() || !passwords.are_at_rest();
    is_under_way && may_write(now)
}

/// What to tell servers so that everybody goes by the Secret.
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

/// The names of the pods that say that their files have other passwords than the Secret, while these are being changed.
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

/// Who does not go by the Secret yet, and what that waits for. Pods that are on no node have read nothing yet. Those that are
/// deleted count until they are gone: their node may not have heard of that.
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
    /// It is silent.
    Answer,
    /// The kubelet has to renew its files, and somebody to read them.
    Files,
    /// It knows others, and is told.
    Order,
    /// What cannot be told while it runs.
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

/// Whether a server has to be told who may log in as one of the group's own users, or how it logs in at its master.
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
