//! Converts the ACL users of a `ValkeyCluster`. No user gains a permission, except `default`, which is reported.

use serde_json::{Value, json};

use crate::plugin::source::import::{acl, conversion::Conversion, server, tree};

const USERS: &str = "spec.users";

/// Each list of a user with the prefix of its rules, in the order in which that operator applies them.
const RULES: [(&str, &str); 6] = [
    ("keys.readWrite", "~"),
    ("keys.readOnly", "%R~"),
    ("keys.writeOnly", "%W~"),
    ("channels.patterns", "&"),
    ("commands.allow", "+"),
    ("commands.deny", "-"),
];
const OTHER_FIELDS: &str = "name enabled state nopass resetpass permissions passwordSecret.name passwordSecret.keys \
    password.type password.secret.name password.secret.keys";

pub(super) fn convert(job: &mut Conversion) {
    let users: Vec<Value> = job.take(USERS).unwrap_or_default();
    for user in &users {
        convert_user(job, user);
    }
    if job.result("auth").is_some() && job.result("auth.secret").is_none() {
        let why = "the default user gets a generated password, in the Secret pipeline-<NAME>-auth; \
                   clients can no longer connect without a login";
        job.omit(USERS, why);
    }
}

fn convert_user(job: &mut Conversion, user: &Value) {
    let name = user["name"].as_str().unwrap_or_default();
    let path = format!("{USERS}[{name}]");
    let mut unknown = user.clone();
    for field in OTHER_FIELDS.split(' ').chain(RULES.map(|(list, _)| list)) {
        tree::remove(&mut unknown, field);
    }
    job.report_unknown(&path, &unknown, &Value::Null);
    // Any value but the default locks the user, so that a quoted flag admits no client.
    let differs = |flag: &str, default: Value| {
        tree::get(user, flag).is_some_and(|it| !it.is_null() && *it != default)
    };
    let rules = rules(user);
    let is_locked = differs("enabled", true.into())
        || differs("state", "Enabled".into())
        || differs("resetpass", false.into())
        || differs("password.type", "Secret".into())
        || acl::is_disabled(&rules);
    let secret = (!is_locked && !differs("nopass", false.into())).then(|| secret(job, user));
    if name == "default" {
        if is_locked {
            acl::disable_default(job);
        } else if !acl::is_unrestricted(&rules) {
            job.omit(&path, server::COMMANDS);
        }
        return job.set("auth.secret", secret);
    }
    let Some(secret) = secret else {
        let why = "this user is disabled or has no password; declare it in spec.auth.users if you need it";
        return job.omit(&path, why);
    };
    if let Some(permissions) = acl::permissions(job, &path, &rules) {
        let user = json!({ "name": name, "passwordSecret": secret, "permissions": permissions });
        job.set("auth.users", json!([user]));
    }
}

/// The Secret defaults to `CLUSTER-users`, and the key to the user's name.
fn secret(job: &Conversion, user: &Value) -> Value {
    let name = tree::first_text(user, &["password.secret.name", "passwordSecret.name"])
        .map_or_else(
            || format!("{}-users", tree::text(&job.metadata["name"])),
            str::to_owned,
        );
    let mut keys = texts(user, "password.secret.keys");
    keys.extend(texts(user, "passwordSecret.keys"));
    if keys.is_empty() {
        keys.push(tree::text(&user["name"]));
    }
    json!({ "name": name, "keys": keys })
}

fn rules(user: &Value) -> String {
    let mut rules = Vec::new();
    for (list, prefix) in RULES {
        rules.extend(texts(user, list).iter().map(|it| format!("{prefix}{it}")));
    }
    rules.extend(texts(user, "permissions"));
    rules.join(" ")
}

/// The items of a list, or a single value.
fn texts(user: &Value, path: &str) -> Vec<String> {
    match tree::get(user, path) {
        Some(Value::Array(items)) => items.iter().map(tree::text).collect(),
        Some(Value::Null) | None => Vec::new(),
        Some(value) => vec![tree::text(value)],
    }
}
