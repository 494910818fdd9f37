//! Converts the ACL users of the Valkey project's chart. No password reaches the output or a report.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::plugin::source::import::{
    acl,
    conversion::Conversion,
    server,
    tree::{self, join},
};

const USERS: &str = "auth.aclUsers";
const CHART_SECRET: &str = "the Pipeline reads this from the chart's Secret, which uninstalling deletes; copy it and refer to the copy";
const DISABLED_DEFAULT: &str = "this user cannot be disabled, so it gets a generated password, in the Secret pipeline-<NAME>-auth";

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct User {
    permissions: String,
    password: Value,
    password_key: Option<String>,
}

/// Returns whether clients need a password.
pub(super) fn convert(job: &mut Conversion) -> bool {
    if !job.is_enabled("auth", false) {
        return false;
    }
    job.set("auth", json!({}));
    if !server::directives(job, "auth.aclConfig").is_empty() {
        job.omit("auth.aclConfig", "declare each user in spec.auth.users");
    }
    let existing = job.text("auth.usersExistingSecret");
    let users: BTreeMap<String, User> = job.take(USERS).unwrap_or_default();
    let default = users.get("default");
    let is_default_disabled = default.is_some_and(|it| acl::is_disabled(&it.permissions));
    if is_default_disabled {
        job.omit(&join(USERS, "default"), DISABLED_DEFAULT);
    } else if existing.is_none() || default.is_none() {
        job.omit(&join(USERS, "default.password"), server::PASSWORD);
    }
    for (name, user) in &users {
        if name == "default" && is_default_disabled {
            continue;
        }
        let path = join(USERS, name);
        let key = user
            .password_key
            .as_deref()
            .filter(|it| !it.is_empty())
            .unwrap_or(name);
        if existing.is_some() && !tree::is_empty(&user.password) {
            let why = format!(
                "there is no fallback password; check that auth.usersExistingSecret has the key {key}"
            );
            job.omit(&join(&path, "password"), why);
        }
        let secret = existing
            .as_ref()
            .map(|it| json!({ "name": it, "keys": [key] }));
        if name == "default" {
            job.set("auth.secret", secret);
            if !acl::is_unrestricted(&user.permissions) {
                job.omit(&join(&path, "permissions"), server::COMMANDS);
            }
            continue;
        }
        let Some(permissions) = acl::permissions(job, &path, &user.permissions) else {
            continue;
        };
        let secret = secret.unwrap_or_else(|| {
            job.omit(&join(&path, "password"), CHART_SECRET);
            let chart_secret = job
                .endpoints
                .chart_password
                .as_ref()
                .map(|(secret, _)| secret);
            json!({ "name": chart_secret, "keys": [format!("{name}-password")] })
        });
        let user = json!({ "name": name, "passwordSecret": secret, "permissions": permissions });
        job.set("auth.users", json!([user]));
    }
    if is_default_disabled {
        acl::disable_default(job);
    }
    true
}
