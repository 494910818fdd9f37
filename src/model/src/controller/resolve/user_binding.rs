//! Validates `spec.bindings`. Pure.

use std::collections::BTreeSet;

use super::{Problems, metadata::is_domain};
use crate::api::{PipelineSpec, UserBinding, resolved::Resolved};

pub(super) fn check(spec: &PipelineSpec, resolved: &Resolved, problems: &mut Problems) {
    let mut names = BTreeSet::new();
    for entry in &resolved.bindings {
        let UserBinding {
            user,
            secret_name,
            generate_password,
        } = entry;
        let field = |name: &str| format!("spec.bindings[{secret_name}].{name}");
        if let Some(why) = name_mistake(secret_name) {
            problems.add(field("secretName"), why);
        } else if !names.insert(secret_name) {
            problems.add(field("secretName"), "is listed twice; remove one entry");
        } else if let Some(reader) = readers(spec, secret_name).first() {
            let why = format!("{reader} names the same Secret; choose another name");
            problems.add(field("secretName"), why);
        }
        let Some(found) = resolved.users.iter().find(|it| it.name == *user) else {
            let why = format!("auth.users has no user {user:?}; add it, or remove this entry");
            problems.add(field("user"), why);
            continue;
        };
        if !generate_password {
            continue;
        }
        let (secret, own) = (&found.secret, password_field(user));
        if let Some(why) = name_mistake(secret) {
            problems.add(field("generatePassword"), format!("{own}.name {why}"));
        } else if let Some(other) = readers(spec, secret).iter().find(|it| **it != own) {
            let why = format!("{other} also names Secret/{secret}; choose another {own}.name");
            problems.add(field("generatePassword"), why);
        }
    }
}

/// Why the operator cannot create a Secret with this name.
fn name_mistake(name: &str) -> Option<&'static str> {
    if is_domain(name) {
        name.starts_with("pipeline-").then_some(
            "must not start with pipeline-, like the operator's own Secrets; choose another name",
        )
    } else {
        Some("must be a DNS name in lower case, such as shop-redis")
    }
}

fn password_field(user: &str) -> String {
    format!("auth.users[{user}].passwordSecret")
}

/// The fields that read passwords or a certificate from this Secret.
fn readers(spec: &PipelineSpec, secret: &str) -> Vec<String> {
    let users = spec.auth.iter().flat_map(|auth| &auth.users);
    let users = users.map(|it| (password_field(&it.name), &it.password_secret.name));
    let default = spec.auth.as_ref().and_then(|auth| auth.secret.as_ref());
    let certificate = spec.tls.as_ref().and_then(|tls| tls.secret_name.as_ref());
    users
        .chain(default.map(|it| ("auth.secret".to_owned(), &it.name)))
        .chain(certificate.map(|name| ("tls.secretName".to_owned(), name)))
        .filter_map(|(field, name)| (name == secret).then_some(field))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::{
        api::Pipeline,
        controller::resolve::{Defaults, resolve},
        kubernetes::decode::Decode as _,
    };

    fn problems(bindings: &[Value]) -> String {
        let users = [("a", "own"), ("b", "shared"), ("c", "pipeline-x-auth")].map(
            |(name, secret)| json!({ "name": name, "passwordSecret": { "name": secret }, "permissions": "+ping" }),
        );
        let auth = json!({ "secret": { "name": "shared" }, "users": users });
        let spec = json!({ "auth": auth, "tls": { "secretName": "cert" }, "bindings": bindings });
        let object = json!({ "metadata": { "name": "tea" }, "spec": spec });
        let pipeline = Pipeline::decode_value(&object).unwrap();
        let error = resolve(&pipeline, &Defaults::default()).err();
        error.map(|it| it.to_string()).unwrap_or_default()
    }

    fn entry(user: &str, secret: &str, generates: bool) -> Value {
        json!({ "user": user, "secretName": secret, "generatePassword": generates })
    }

    #[test]
    fn a_mistake_names_the_field_and_the_remedy() {
        let valid = [
            entry("a", "x", true),
            entry("a", "y", true),
            entry("b", "z", false),
        ];
        assert_eq!(problems(&valid), "");
        for (mistaken, expected) in [
            (entry("default", "y", false), "[y].user: auth.users has no"),
            (entry("b", "x", false), "[x].secretName: is listed twice"),
            (entry("a", "A_b", false), "[A_b].secretName: must be a DNS"),
            (entry("a", "", false), "[].secretName: must be a DNS"),
            (entry("a", "pipeline-tea-users", false), "must not start"),
            (
                entry("a", "own", false),
                "[a].passwordSecret names the same",
            ),
            (entry("a", "cert", false), "tls.secretName names the same"),
            (entry("b", "y", true), "generatePassword: auth.secret also"),
            (entry("c", "y", true), "passwordSecret.name must not start"),
        ] {
            let found = problems(&[entry("a", "x", true), mistaken]);
            assert!(
                found.starts_with("spec.bindings[") && found.contains(expected),
                "{found}"
            );
        }
    }
}
