//! Decides the logins of clients and application users, from the Secrets that the spec names and the active passwords.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;

use super::{bindings, external, passwords::KnownPasswords};
use crate::{
    api::{
        Reason,
        access::{CLIENT_USER, ClientAccess},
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
        ApplicationUser, Passwords,
        user::{self, Identity, application},
    },
};

/// The group's active credentials.
pub(super) struct Present<'a> {
    pub(super) passwords: &'a Passwords,
    /// The users Secret, or its last known version if it was deleted, so that it is recreated with all of its users.
    pub(super) users: Option<&'a Secret>,
    /// Whether the Secret that publishes the generated client password exists.
    pub(super) is_told: bool,
    /// Whether clients may rely on the group.
    pub(super) has_served: bool,
}

/// The logins that the group should accept.
pub(super) struct DesiredLogins {
    /// Access for the `default` user.
    pub(super) clients: Decision,
    /// The login to publish in the binding Secret.
    pub(super) login: Login,
    /// The application users, by name.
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
    // A user of the Dukes can have the name of a user of the servers.
    let duke_users = resolved.duke_users.iter();
    let labels: Vec<String> = duke_users.map(|it| format!("duke/{}", it.name)).collect();
    let sources = sources(caches, resolved, &labels);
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
    clients.unrestricted = user::unrestricted_rights(resolved, &clients.access);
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
    let bindings = bindings::of(caches, resolved, present.passwords.rotation(), &mut users);
    if let Some(desired) = user::restricted(resolved, &clients.access) {
        // An unknown rule in the ACL file prevents servers from starting, so a new group grants nothing at first.
        let closed = (!present.has_served).then(|| ApplicationUser {
            access: desired.access.clone(),
            rights: "-@all".to_owned(),
        });
        let decision = UserDecision {
            user: Some(desired),
            in_file: in_file.remove(CLIENT_USER).or(closed),
            missing: None,
        };
        users.insert(CLIENT_USER.to_owned(), decision);
    }
    let login = client_access::login(&resolved.auth, &clients, generated, facts.named);
    for (spec, label) in resolved.duke_users.iter().zip(&labels) {
        let in_force = before.map(|it| user::duke_access_in_force(it, &spec.name));
        let in_force = in_force.unwrap_or_else(ClientAccess::closed);
        let (mut access, missing) = client_access::user::at_dukes(spec, reading(label), in_force);
        history.admit(label, &mut access);
        clients.duke_users.insert(spec.name.clone(), access);
        clients.missing = clients.missing.or(missing);
    }
    DesiredLogins {
        clients,
        login,
        users,
        history,
        bindings,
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
fn sources<'a>(
    caches: &Caches,
    resolved: &'a Resolved,
    duke_labels: &'a [String],
) -> Vec<Source<'a>> {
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
    let secrets = resolved.duke_users.iter().map(|it| &it.password_secret);
    let of_dukes = secrets.zip(duke_labels);
    let of_dukes = of_dukes.map(|(secret, label)| source(label, &secret.name, &secret.keys));
    users.chain(clients).chain(of_dukes).collect()
}
