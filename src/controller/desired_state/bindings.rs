//! Determines the desired Secrets of `spec.bindings`: the login that each publishes to applications, and the passwords that the
//! operator generates. A password Secret that has another owner is only read, and causes a warning.
//!
//! The first shard writes them for its `ShardedPipeline`, because it exists as long as the cluster does.

use std::{collections::BTreeMap, sync::Arc};

use k8s_openapi::api::core::v1::Secret;

use super::is_foreign;
use crate::{
    api::{
        Reason,
        resolved::{Resolved, User},
        shard,
    },
    controller::client_access::{
        binding::{self, Bindings},
        user::UserDecision,
    },
    kubernetes::{
        ownership::Owner,
        store::{Caches, named_secret::Reading},
    },
    render::{
        binding::{is_binding, user::UserLogin},
        user::rotation::Rotation,
    },
};

/// The desired Secrets. Also notes in `users` whose passwords are being generated.
pub(super) fn of(
    caches: &Caches,
    resolved: &Resolved,
    rotation: &Rotation,
    users: &mut BTreeMap<String, UserDecision>,
) -> Bindings {
    let first_shard = resolved.shard.as_ref().map(|it| shard::name(&it.parent, 0));
    let writer = Owner {
        pipeline: first_shard.as_ref().unwrap_or(&resolved.name),
        uid: &resolved.uid,
    };
    let is_writer = writer.pipeline == resolved.name;
    let is_ours = |secret: &Arc<Secret>| !is_foreign(writer, secret);
    let own = |name: &str| {
        caches
            .secrets
            .get(&resolved.namespace, name)
            .filter(is_ours)
    };
    let entries = &resolved.bindings;
    let published = entries.iter().filter_map(|it| own(&it.secret_name));
    let published: Vec<_> = published.filter_map(|it| UserLogin::read(&it)).collect();
    let mut bindings = Bindings {
        rotation: (is_writer && rotation.is_for_clients()).then(|| rotation.order.clone()),
        ..Bindings::default()
    };
    let pipeline = (resolved.namespace.clone(), resolved.name.clone());
    for user in &resolved.users {
        let reading = caches.named_secrets.get(&pipeline, &user.secret);
        let mut generates = false;
        for entry in entries.iter().filter(|it| it.user == user.name) {
            let login = binding::login(user, &reading);
            bindings.logins.insert(entry.secret_name.clone(), login);
            generates |= entry.generate_password;
        }
        if !generates {
            continue;
        }
        // The cache has the operator's latest write. The watch also finds a Secret without its labels.
        let live = match (own(&user.secret), &reading) {
            (Some(secret), _) => Some(secret),
            (None, Reading::Found(secret)) => Some(Arc::clone(secret)),
            (None, Reading::Missing) => None,
            (None, Reading::Unread | Reading::Refused(_)) => continue,
        };
        // The name may also be that of a former binding Secret, until the operator has deleted it.
        if live
            .as_ref()
            .is_some_and(|it| !is_ours(it) || is_binding(it))
        {
            bindings.warnings.push(not_generated(user));
            continue;
        }
        let passwords = binding::generate(
            user,
            live.as_deref(),
            &published,
            bindings.rotation.as_ref(),
        );
        if binding::is_behind(&reading, &passwords)
            && let Some(decision) = users.get_mut(&user.name)
        {
            let why = format!(
                "the operator is generating a password in Secret/{}",
                user.secret
            );
            decision.missing = Some((Reason::NotYet, why));
            bindings.is_generating = true;
        }
        bindings.generated.insert(user.secret.clone(), passwords);
    }
    if is_writer {
        bindings
    } else {
        Bindings::default()
    }
}

fn not_generated(user: &User) -> String {
    let User { name, secret, .. } = user;
    format!(
        "Secret/{secret} was not generated for this Pipeline, so the operator only reads it; remove generatePassword \
         from the bindings of user {name}, or choose another auth.users[{name}].passwordSecret.name"
    )
}
