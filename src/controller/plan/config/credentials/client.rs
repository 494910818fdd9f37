//! Brings running servers to the passwords that ordinary clients may log in with, and says what is
//! left to do. Pure.
//!
//! Each server is told the whole set in one command, which cuts no connection. A server that was away
//! started with what its file had then; it is compared like all others when it is back.

use crate::{
    api::{
        Reason,
        access::{ClientAccess, Logins},
    },
    controller::{
        observe::DataPod,
        plan::{
            input::view::GroupView,
            step::{Action, ServerCommand, Step},
        },
    },
};

/// Data pods that answer, with what they say of ordinary clients; nothing if they do not tell.
fn answering<'a>(now: &GroupView<'a>) -> impl Iterator<Item = (&'a DataPod, Option<&'a Logins>)> {
    let running = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.facts.is_running());
    running.filter_map(|pod| Some((pod, pod.answer.given()?.logins.as_ref())))
}

/// What to tell servers that let others in than they should, or differ in `CONFIG GET`.
#[must_use]
pub fn steps(now: &GroupView<'_>) -> Vec<Step> {
    let Some(desired) = &now.desired.credentials.clients else {
        return Vec::new();
    };
    let differs =
        |has: &Logins| has.clients != desired.access || has.reads_config != desired.reads_config;
    answering(now)
        .filter(|(_, has)| has.is_some_and(differs))
        .filter_map(|(pod, _)| {
            let action = Action::Server(
                pod.address()?,
                ServerCommand::SetClientAccess {
                    access: desired.access.clone(),
                    reads_config: desired.reads_config,
                },
            );
            let why = format!(
                "{} has outdated passwords or permissions for clients",
                pod.facts.name
            );
            Some(Step::new(action, why))
        })
        .collect()
}

/// Whether the master may let others in than the spec asks for, and cannot be asked.
#[must_use]
pub fn is_master_silent(now: &GroupView<'_>) -> bool {
    let desired = now.desired.credentials.clients.as_ref();
    let asks = desired.is_some_and(|desired| desired.access != ClientAccess::Open);
    asks && now
        .master
        .is_some_and(|master| master.answer.given().is_none())
}

/// Why clients cannot log in everywhere as the spec asks for, if so.
#[must_use]
pub fn shortcoming(now: &GroupView<'_>) -> Option<(Reason, String)> {
    let desired = now.desired.credentials.clients.as_ref()?;
    if let Some(missing) = &desired.missing {
        return Some(missing.clone());
    }
    let differing =
        answering(now).filter(|(_, has)| has.is_some_and(|has| has.clients != desired.access));
    let pods: Vec<&str> = differing.map(|(pod, _)| pod.facts.name.as_str()).collect();
    (!pods.is_empty()).then(|| {
        let pods = pods.join(", ");
        let message = format!("the operator is updating client passwords on {pods}");
        (Reason::NotYet, message)
    })
}
