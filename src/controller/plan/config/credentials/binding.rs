//! Decides which login each Secret of `spec.bindings` publishes. Pure.
//!
//! A Secret keeps its login until every server accepts the next one, in all shards. Only a replica that is neither Ready nor
//! responding is left out: no Service routes to it, and it is updated when it returns.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;

use crate::{
    api::{
        Reason,
        access::{ClientAccess, Logins},
    },
    controller::{
        observe::{DataPod, Observation},
        plan::{
            config::settings::encryption,
            input::{Requirements, view::GroupView},
        },
    },
    kubernetes::kind::{Kind, ObjectId},
    render::{
        binding::{Published, user::UserLogin},
        client,
    },
};

/// The login of each Secret that can be written.
pub(crate) fn logins(now: &GroupView<'_>) -> BTreeMap<String, UserLogin> {
    let desired = now.desired.credentials.bindings.logins.iter();
    let decided = desired.filter_map(|(secret, login)| {
        let accepted = login
            .clone()
            .filter(|it| awaited(now, secret, it).is_none());
        Some((
            secret.clone(),
            accepted.or_else(|| published(now.observed, secret))?,
        ))
    });
    decided.collect()
}

/// Why a Secret lacks its desired login, if servers are the cause.
pub(super) fn shortcoming(now: &GroupView<'_>) -> Option<(Reason, String)> {
    now.desired
        .credentials
        .bindings
        .logins
        .iter()
        .find_map(|(secret, login)| {
            let login = login.as_ref()?;
            let (server, user) = (awaited(now, secret, login)?, &login.user);
            let why = format!(
                "Secret/{secret} is waiting until {server} accepts the password of user {user}"
            );
            Some((Reason::NotYet, why))
        })
}

/// Whether a login is unpublished, so that the plan needs the ACLs of the other shards.
pub(crate) fn is_pending(desired: &Requirements, observed: &Observation) -> bool {
    let mut logins = desired.credentials.bindings.logins.iter();
    logins.any(|(secret, login)| {
        login
            .as_ref()
            .is_some_and(|it| !is_published(observed, secret, it))
    })
}

/// What all binding Secrets keep from the first one that exists.
pub(crate) fn kept(now: &GroupView<'_>) -> Published {
    let own = now.desired.names.binding_secret();
    let mut names = [&own]
        .into_iter()
        .chain(now.desired.credentials.bindings.logins.keys());
    let found = names.find_map(|name| live(now.observed, name));
    let found = found.map(Published::read).unwrap_or_default();
    let is_replacing = now
        .desired
        .config
        .encryption
        .as_ref()
        .is_some_and(|desired_tls| {
            let both = desired_tls
                .offer
                .as_ref()
                .ok()
                .zip(desired_tls.present.as_ref());
            both.is_some_and(|(offer, present)| offer.certificate != present.certificate)
        });
    let is_loading = is_replacing || encryption::with_former_files(now).next().is_some();
    Published {
        has_short_hosts: found.has_short_hosts && is_loading,
        ..found
    }
}

fn published(observed: &Observation, secret: &str) -> Option<UserLogin> {
    UserLogin::read(live(observed, secret)?)
}

fn live<'a>(observed: &'a Observation, secret: &str) -> Option<&'a Secret> {
    let id = ObjectId {
        kind: Kind::Secret,
        name: secret.to_owned(),
    };
    observed
        .live
        .get(&id)
        .or_else(|| observed.lost.get(&id))?
        .downcast()
}

fn is_published(observed: &Observation, secret: &str, login: &UserLogin) -> bool {
    published(observed, secret)
        .is_some_and(|it| it.user == login.user && it.password == login.password)
}

/// The pod or shard that keeps a new login from being published.
fn awaited<'a>(now: &GroupView<'a>, secret: &str, login: &UserLogin) -> Option<&'a str> {
    if is_published(now.observed, secret, login) {
        return None;
    }
    let hash = client::hash(&login.password);
    let admits =
        |access: &ClientAccess| matches!(access, ClientAccess::Hashes(all) if all.contains(&hash));
    let counts = |pod: &&DataPod| {
        let is_master = now.master.is_some_and(|it| it.ordinal == pod.ordinal);
        is_master || pod.facts.ready || pod.answer.given().is_some()
    };
    let mut servers: Vec<(&str, Option<&Logins>)> = Vec::new();
    for pod in now.observed.data.iter().filter(counts) {
        let logins = pod.answer.given().and_then(|it| it.logins.as_ref());
        servers.push((pod.facts.name.as_str(), logins));
    }
    // Without servers, the ACL file that they will start with decides.
    let in_file = now
        .desired
        .credentials
        .users
        .get(&login.user)
        .and_then(|it| it.in_file.as_ref());
    if servers.is_empty() && !in_file.is_some_and(|it| admits(&it.access)) {
        return Some("a server");
    }
    for peer in &now.observed.peers.shards {
        if peer.logins.is_empty() && !peer.slots.is_empty() {
            servers.push((peer.name.as_str(), None));
        }
        servers.extend(
            peer.logins
                .iter()
                .map(|(pod, it)| (pod.as_str(), it.as_ref())),
        );
    }
    servers.into_iter().find_map(|(name, logins)| {
        let user = logins.and_then(|it| it.users.get(&login.user));
        user.is_none_or(|it| !admits(&it.access)).then_some(name)
    })
}
