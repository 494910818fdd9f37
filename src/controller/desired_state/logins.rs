//! Who may log in besides the group's own, by the Secrets that a spec names and by what is in force.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;

use super::{bindings, external, passwords::KnownPasswords};
use crate::{
    api::{
        Reason,
        access::CLIENT_USER,
        names::Names,
        resolved::{Auth, Resolved},
    },
    controller::client_access::{
        self, Decision, Facts, Login,
        binding::Bindings,
        overwritten::{PasswordHistory, Source},
        user::UserDecision,
    },
    kubernetes::store::{Caches, named_secret::Reading},
    render::{
        Passwords,
        user::{Identity, application},
    },
};

/// What is in force.
pub(super) struct Present<'a> {
    pub(super) passwords: &'a Passwords,
    /// The Secret of all users, or what it was if it is gone: it is written again with everybody who was in it.
    pub(super) users: Option<&'a Secret>,
    /// Whether the Secret is there that tells clients the password that was made for them.
    pub(super) is_told: bool,
    /// Whether clients may rely on the group.
    pub(super) has_served: bool,
}

/// Who may log in.
pub(super) struct DesiredLogins {
    /// As an ordinary client.
    pub(super) clients: Decision,
    /// How applications do that.
    pub(super) login: Login,
    /// As a user of an application, by name.
    pub(super) users: BTreeMap<String, UserDecision>,
    pub(super) history: PasswordHistory,
    pub(super) bindings: Bindings,
}

pub(super) fn of(
    caches: &Caches,
    resolved: &Resolved,
    present: &Present<'_>,
    kept: &mut Option<KnownPasswords>,
    now: Timestamp,
) -> DesiredLogins {
    let sources = sources(caches, resolved);
    let reading = |user: &str| {
        let source = sources.iter().find(|source| source.user == user);
        source.map_or(&Reading::Unread, |source| &source.reading)
    };
    let before = present.users.filter(|_| present.has_served);
    let history = before.map(PasswordHistory::of).unwrap_or_default();
    let history = history.continued(&sources, now);

    let facts = Facts {
        generated: present.passwords.access(Identity::Client),
        is_told: present.is_told,
        named: reading(CLIENT_USER),
        in_force: KnownPasswords::clients(kept.as_ref(), present.users),
        has_served: present.has_served,
    };
    let mut clients = match external::why_password_stays(resolved, caches) {
        Some(why) => client_access::postpone(Reason::NotYet, &why, &facts),
        None => client_access::decide(&resolved.auth, &facts),
    };
    history.admit(CLIENT_USER, &mut clients.access);
    clients.reads_config = resolved.reads_config(&clients.access);
    clients.generated_in = generated_in(resolved);
    KnownPasswords::decide_clients(kept, &clients.access);
    let generated = present.passwords.of(Identity::Client);

    let mut in_file = before.map(application::in_file).unwrap_or_default();
    let users = resolved.users.iter().map(|user| {
        let name = &user.name;
        let mut decision = client_access::user::decide(user, reading(name), in_file.remove(name));
        if let Some(desired) = &mut decision.user {
            history.admit(name, &mut desired.access);
        }
        (name.clone(), decision)
    });
    let mut users = users.collect();
    DesiredLogins {
        bindings: bindings::of(caches, resolved, present.passwords.rotation(), &mut users),
        login: client_access::login(&resolved.auth, &clients, generated, facts.named),
        users,
        clients,
        history,
    }
}

/// The Secret with the generated password of `default`. A shard's spec names that of its parent.
fn generated_in(resolved: &Resolved) -> Option<String> {
    match &resolved.auth {
        Auth::Generated => Some(resolved.names.auth_secret()),
        Auth::Secret { name, .. } => {
            let shared = Names::new(&resolved.shard.as_ref()?.parent).auth_secret();
            (*name == shared).then_some(shared)
        }
        Auth::Open => None,
    }
}

/// The Secrets that the spec names, each read once for its user.
fn sources<'a>(caches: &Caches, resolved: &'a Resolved) -> Vec<Source<'a>> {
    let pipeline = (resolved.namespace.clone(), resolved.name.clone());
    let source = |user: &'a str, secret: &'a str, keys: &'a [String]| Source {
        user,
        secret,
        keys,
        reading: caches.named_secrets.get(&pipeline, secret),
    };
    let clients = match &resolved.auth {
        Auth::Secret { name, keys } => Some(source(CLIENT_USER, name, keys)),
        Auth::Generated | Auth::Open => None,
    };
    let users = resolved.users.iter();
    let users = users.map(|user| source(&user.name, &user.secret, &user.keys));
    users.chain(clients).collect()
}
