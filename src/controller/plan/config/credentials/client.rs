//! Applies the client passwords to running servers, and reports what is still pending. Pure.
//!
//! Each server gets the complete set in one command, which closes no connection. A server that was
//! down during a change starts from its ACL file, and is corrected like any other once it responds.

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

/// The running data pods that answered, each with its ACL if it reported one.
fn answering<'a>(now: &GroupView<'a>) -> impl Iterator<Item = (&'a DataPod, Option<&'a Logins>)> {
    let running = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.facts.is_running());
    running.filter_map(|pod| Some((pod, pod.answer.given()?.logins.as_ref())))
}

/// The commands for servers whose client passwords or `CONFIG GET` permission differ from the
/// desired ones.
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

/// Whether the spec requires a password and the master does not respond, so that its passwords
/// cannot be checked.
#[must_use]
pub fn is_master_silent(now: &GroupView<'_>) -> bool {
    let desired = now.desired.credentials.clients.as_ref();
    let asks = desired.is_some_and(|desired| desired.access != ClientAccess::Open);
    asks && now
        .master
        .is_some_and(|master| master.answer.given().is_none())
}

/// Why the servers' client passwords do not match the spec, if they do not.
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
