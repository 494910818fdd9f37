//! Plans the commands that update passwords and ACL users, and derives the condition
//! `CredentialsApplied`. Pure.
//!
//! Servers read their ACL file at startup, so the passwords that they started with must stay in use
//! whatever happens to the users Secret. The operator therefore restores a changed password. If it
//! no longer knows the passwords, new ones would lock out the next pod that starts, so it leaves
//! the Secret alone until a user intervenes.

use self::{application::Users, secret::anyone_runs};
use super::rotation::{self, Rotation};
use crate::{
    api::{ConditionStatus, ConditionType, Reason, Verdict},
    controller::{
        observe::Answer,
        plan::{input::view::GroupView, step::Step},
    },
};

pub mod application;
pub(crate) mod binding;
pub mod client;
pub(crate) mod refused;
pub mod secret;

/// The commands that update the servers' logins. `users` is the decision about application users.
#[must_use]
pub fn steps(now: &GroupView<'_>, users: Users) -> Vec<Step> {
    let clients = client::steps(now).into_iter().chain(users.steps);
    clients.chain(rotation::steps(now)).collect()
}

/// The verdict on the passwords.
#[must_use]
pub fn verdict(now: &GroupView<'_>, users: &Users, rotation: &Rotation) -> Verdict {
    let (truth, reason, message) = judge(now, users, rotation);
    Verdict {
        kind: ConditionType::CredentialsApplied,
        truth,
        reason,
        message,
    }
}

fn judge(
    now: &GroupView<'_>,
    users: &Users,
    rotation: &Rotation,
) -> (ConditionStatus, Reason, String) {
    let knowledge = &now.desired.credentials.passwords;
    let secret = format!("Secret/{}", now.desired.names.users_secret());
    let no = |reason, message| (ConditionStatus::False, reason, message);
    if !knowledge.is_known && anyone_runs(now) {
        let name = now.desired.names.pipeline();
        return no(
            Reason::SecretLost,
            format!(
                "{secret} is missing, and running pods still use its passwords; restore it from a \
                 backup. Without a backup, delete all pods at once (kubectl delete pod -l \
                 kubernetes.lol/pipeline={name}) to generate new passwords; data that is not on a \
                 persistent volume is then lost"
            ),
        );
    }
    if !knowledge.doubtful.is_empty() {
        let keys = listed(&knowledge.doubtful);
        return no(
            Reason::SecretChanged,
            format!(
                "{keys} of {secret} was changed while the operator was not running, and users.acl \
                 still has the previous password; restore the previous value"
            ),
        );
    }
    let refusing = refusing(now);
    if let Some((_, words)) = refusing.first() {
        let pods: Vec<&str> = refusing.iter().map(|(pod, _)| *pod).collect();
        let cause = cause_and_remedy(words, &secret);
        return no(
            Reason::CredentialsRefused,
            format!(
                "{} rejected the operator's login ({words}) because {cause} delete the pod if another pod has its data",
                pods.join(", ")
            ),
        );
    }
    if let Some((pod, words)) = refuses_the_dukes(now) {
        return no(
            Reason::CredentialsRefused,
            format!(
                "{pod} rejected the Dukes' login ({words}): it or a Duke has a password for user duke \
                 that differs from {secret}; delete that pod if another pod has its data"
            ),
        );
    }
    let shortcoming = client::shortcoming(now).or_else(|| users.shortcoming.clone());
    if let Some((reason, message)) = shortcoming.or_else(|| binding::shortcoming(now)) {
        return no(reason, message);
    }
    if !knowledge.changed.is_empty() {
        let keys = listed(&knowledge.changed);
        return no(
            Reason::SecretChanged,
            format!(
                "{keys} of {secret} was changed outside the operator, which restored it because \
                 running servers accept only the previous password"
            ),
        );
    }
    if let Some((reason, message)) = rotation.shortcoming() {
        return no(reason, message);
    }
    if let Some(notice) = now.desired.credentials.history.notice() {
        return (ConditionStatus::True, Reason::PasswordOverwritten, notice);
    }
    after(now)
}

/// The verdict when nothing is wrong. A report that the Secret was restored stays until the spec
/// changes.
fn after(now: &GroupView<'_>) -> (ConditionStatus, Reason, String) {
    let before = now.observed.status.conditions.iter().find(|known| {
        known.type_ == ConditionType::CredentialsApplied.as_str()
            && known.observed_generation == now.observed.spec_generation
    });
    let was_changed = [Reason::SecretChanged, Reason::PutBack].map(Reason::as_str);
    match before.filter(|known| was_changed.contains(&known.reason.as_str())) {
        Some(known) => (
            ConditionStatus::True,
            Reason::PutBack,
            known.message.clone(),
        ),
        None => (
            ConditionStatus::True,
            Reason::AsWanted,
            "all servers have the current passwords".to_owned(),
        ),
    }
}

/// Why a server or Duke has given this reply to a login, up to the advice to delete its pod.
fn cause_and_remedy(reply: &str, secret: &str) -> String {
    if reply.starts_with("NOPERM") {
        "its ACL lacks a permission;".to_owned()
    } else {
        format!("its passwords differ from {secret}; restore the Secret that it started with, or")
    }
}

fn listed(keys: &[&str]) -> String {
    format!("key {}", keys.join(", "))
}

/// The pods that reject the operator's login, with their replies. Terminating pods are ignored,
/// because they may belong to the predecessor of a recreated Pipeline.
fn refusing<'a>(now: &GroupView<'a>) -> Vec<(&'a str, &'a str)> {
    let data = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.facts.is_living())
        .map(|pod| (pod.facts.name.as_str(), missing(&pod.answer)));
    let dukes = now
        .observed
        .dukes
        .iter()
        .filter(|pod| pod.facts.is_living())
        .map(|pod| (pod.facts.name.as_str(), missing(&pod.answer)));
    data.chain(dukes)
        .filter_map(|(pod, words)| Some((pod, words?)))
        .filter(|(_, words)| is_login_refusal(words))
        .collect()
}

/// A data pod that rejects the Dukes' login, with its reply.
fn refuses_the_dukes(now: &GroupView<'_>) -> Option<(String, String)> {
    now.answering().find_map(|(_, report)| {
        let mut refusals = report.nodes.iter();
        let server = refusals.find(|server| !server.up && is_login_refusal(&server.refusal))?;
        let pod = now.observed.data_at(server.address.ip());
        let name = pod.map_or_else(|| server.address.to_string(), |pod| pod.facts.name.clone());
        Some((name, server.refusal.clone()))
    })
}

fn missing<T>(answer: &Answer<T>) -> Option<&str> {
    match answer {
        Answer::Missing(error) => error.answer(),
        Answer::Given(_) | Answer::NotAsked => None,
    }
}

fn is_login_refusal(words: &str) -> bool {
    ["WRONGPASS", "NOAUTH", "NOPERM"]
        .iter()
        .any(|code| words.starts_with(code))
}
