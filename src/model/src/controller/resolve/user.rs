//! Validates the users in a spec, and converts the permissions of application users to ACL rules.

use std::collections::BTreeSet;

use super::Problems;
use crate::api::{
    AuthSpec, DukeSpec, DukeUser, PasswordSecret, UserChannels, UserCommands, UserKeys, UserSpec,
    resolved::User,
    rights::{self, ONE_KIND, RESERVED_USERS},
};

/// Resolves all entries of `spec.auth.users`.
pub(super) fn resolve(auth: Option<&AuthSpec>, problems: &mut Problems) -> Vec<User> {
    let Some(auth) = auth else {
        return Vec::new();
    };
    let mut names = BTreeSet::new();
    let users = auth.users.iter().map(|spec| {
        let UserSpec {
            name,
            password_secret: PasswordSecret { name: secret, keys },
            commands: _,
            keys: _,
            channels: _,
            permissions: _,
            replication,
        } = spec;
        let field = format!("spec.auth.users[{name}]");
        check_login((name, &spec.password_secret), &field, &mut names, problems);
        if RESERVED_USERS.contains(&name.as_str()) {
            problems.add(&field, "this name is reserved; choose another");
        }
        let granted = granted(spec, &field, problems);
        let added = if *replication {
            let reading = rights::config_get(auth.allow_config_get);
            format!("{} {reading}", rights::REPLICATION)
        } else {
            String::new()
        };
        User {
            name: name.clone(),
            secret: secret.clone(),
            keys: keys.clone(),
            rights: format!("{granted} {} {added}", rights::bounds())
                .trim()
                .to_owned(),
        }
    });
    users.collect()
}

/// The rules of the user `default`, if the spec restricts it.
pub(super) fn default_rules(permissions: &str, problems: &mut Problems) -> Option<String> {
    let rules: Vec<String> = permissions.split_whitespace().map(str::to_owned).collect();
    (!rules.is_empty()).then(|| checked(&rules, "spec.defaultUserPermissions", problems))
}

pub(super) fn of_dukes(spec: &DukeSpec, problems: &mut Problems) -> Vec<DukeUser> {
    let mut names = BTreeSet::new();
    for user in &spec.users {
        let field = format!("spec.duke.users[{}]", user.name);
        let login = (user.name.as_str(), &user.password_secret);
        check_login(login, &field, &mut names, problems);
    }
    if spec.replicas == 0 && !spec.users.is_empty() {
        let why = "needs a Duke; remove it, or set spec.duke.replicas to 1";
        problems.add("spec.duke.users", why);
    }
    spec.users.clone()
}

/// Validates a user's name and Secret. `names` holds the names of the earlier entries, to detect duplicates.
fn check_login<'a>(
    (name, secret): (&'a str, &PasswordSecret),
    field: &str,
    names: &mut BTreeSet<&'a str>,
    problems: &mut Problems,
) {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:@".contains(c);
    let begins = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    if !begins || !name.chars().all(is_plain) {
        problems.add(field, "name must contain only letters, digits and -_.:@");
    }
    if !names.insert(name) {
        problems.add(field, "is listed twice; remove one entry");
    }
    if secret.name.is_empty() || secret.keys.is_empty() {
        problems.add(
            format!("{field}.passwordSecret"),
            "name and keys must not be empty; omit keys to use 'password'",
        );
    }
}

/// What a user is granted, as ACL rules.
fn granted(spec: &UserSpec, field: &str, problems: &mut Problems) -> String {
    let is_typed = spec.commands != UserCommands::default()
        || spec.keys != UserKeys::default()
        || spec.channels != UserChannels::default();
    let is_raw = !spec.permissions.is_empty();
    if spec.replication && !is_raw && !is_typed {
        return String::new();
    }
    if is_raw == is_typed || !is_raw && spec.commands.allow.is_empty() {
        problems.add(field, ONE_KIND);
    }
    let rules = if is_typed {
        typed(spec)
    } else {
        spec.permissions
            .split_whitespace()
            .map(str::to_owned)
            .collect()
    };
    checked(&rules, field, problems)
}

/// Joins the rules, and reports those that no application may have.
fn checked(rules: &[String], field: &str, problems: &mut Problems) -> String {
    for rule in rules {
        if !rights::is_rule(rule) {
            problems.add(
                field,
                format!(
                    "{rule} is not a command, category, key or channel rule; correct or remove \
                     it"
                ),
            );
        }
        let denied = rule.strip_prefix('+').and_then(rights::denied);
        if let Some((command, what)) = denied {
            problems.add(
                field,
                format!("{command} is denied to all applications, because it {what}; remove it"),
            );
        }
    }
    rights::confined(rules)
}

/// Converts the typed fields to ACL rules. `*` replaces all other patterns, because servers reject a pattern after one that
/// matches everything.
fn typed(spec: &UserSpec) -> Vec<String> {
    let all = "*".to_owned();
    let with = |prefix: &'static str, list: &[String]| -> Vec<String> {
        list.iter().map(|text| format!("{prefix}{text}")).collect()
    };
    let keys = if spec.keys.read_write.contains(&all) {
        vec!["~*".to_owned()]
    } else {
        [
            with("~", &spec.keys.read_write),
            with("%R~", &spec.keys.read_only),
            with("%W~", &spec.keys.write_only),
        ]
        .concat()
    };
    let channels = if spec.channels.patterns.contains(&all) {
        vec!["&*".to_owned()]
    } else {
        with("&", &spec.channels.patterns)
    };
    let allowed = with("+", &spec.commands.allow);
    [keys, channels, allowed, with("-", &spec.commands.deny)].concat()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn resolved(specs: &[UserSpec]) -> Result<Vec<User>, String> {
        let mut problems = Problems::default();
        let auth = AuthSpec {
            users: specs.to_vec(),
            ..AuthSpec::default()
        };
        let users = resolve(Some(&auth), &mut problems);
        match problems.0.first() {
            None => Ok(users),
            Some(problem) => Err(problem.to_string()),
        }
    }

    fn user(rest: &Value) -> UserSpec {
        let mut user = json!({ "name": "app", "passwordSecret": { "name": "app" } });
        let fields = rest.as_object().unwrap().clone();
        user.as_object_mut().unwrap().extend(fields);
        serde_json::from_value(user).unwrap()
    }

    #[test]
    fn rights_are_what_is_granted_within_the_bounds() {
        for (rest, granted) in [
            (
                json!({
                    "commands": { "allow": ["@read", "set"], "deny": ["keys"] },
                    "keys": { "readWrite": ["a"], "readOnly": ["*"], "writeOnly": ["c"] },
                    "channels": { "patterns": ["d"] },
                }),
                "~a %R~* %W~c &d +@read -@dangerous -@keyspace -function|delete -function|flush -function|load \
                 -function|restore -function|stats +dbsize +dump +exists +expiretime +object|encoding +object|freq \
                 +object|idletime +object|refcount +pexpiretime +pttl +sort_ro +touch +ttl +type +keys +randomkey +scan +set -keys",
            ),
            // Servers refuse a pattern behind one that matches everything.
            (
                json!({
                    "commands": { "allow": ["@all"] },
                    "keys": { "readWrite": ["a", "*"], "readOnly": ["b"] },
                    "channels": { "patterns": ["d", "*"] },
                }),
                "~* &* +@all",
            ),
            (json!({ "permissions": " +get\n  ~a " }), "+get ~a"),
        ] {
            let users = resolved(&[user(&rest)]).unwrap();
            assert_eq!(users[0].rights, format!("{granted} {}", rights::bounds()));
        }
    }

    #[test]
    fn the_default_user_and_the_users_of_dukes_are_checked_alike() {
        let login = |name: &str| json!({ "name": name, "passwordSecret": { "name": "watch" } });
        let dukes = |users: Value| json!({ "duke": { "users": users } });
        let rules = |rules: &str| json!({ "noPassword": true, "defaultUserPermissions": rules });
        for (spec, words) in [
            (rules("~* +@all -flushall"), ""),
            (rules("+@all >secret"), "is not a command"),
            (rules("+get +replicaof"), "replicaof is denied"),
            (dukes(json!([login("default"), login("sentinel")])), ""),
            (dukes(json!([login("a\nnopass")])), "must contain only"),
            (dukes(json!([login("a"), login("a")])), "is listed twice"),
            (
                json!({ "pipeline": { "replicas": 1 }, "duke": { "replicas": 0, "users": [login("a")] } }),
                "needs a Duke",
            ),
        ] {
            let pipeline = crate::api::Pipeline::new("tea", serde_json::from_value(spec).unwrap());
            let resolved = super::super::resolve(&pipeline, &super::super::Defaults::default());
            let error = resolved.err().map(|it| it.to_string()).unwrap_or_default();
            assert_eq!(error.is_empty(), words.is_empty(), "{error}");
            assert!(error.contains(words), "{error}");
        }
    }

    #[test]
    fn what_leads_out_of_the_bounds_is_refused_with_the_reason() {
        let allow = |command: &str| json!({ "commands": { "allow": [command] } });
        for (rest, words) in [
            (json!({}), "set either commands.allow"),
            (
                json!({ "keys": { "readOnly": ["a"] } }),
                "set either commands.allow",
            ),
            (
                json!({ "commands": { "allow": ["get"] }, "permissions": "+get" }),
                "set either commands.allow",
            ),
            (
                json!({ "name": "default", "permissions": "+get" }),
                "is reserved",
            ),
            (
                json!({ "name": "a b", "permissions": "+get" }),
                "must contain only",
            ),
            (allow("SHUTDOWN"), "because it stops the server"),
            (allow("config|get"), "config is denied"),
            (allow("+get"), "++get is not a command"),
            (
                json!({ "permissions": "+get +replicaof" }),
                "replicaof is denied",
            ),
            (
                json!({ "permissions": "+get nopass" }),
                "nopass is not a command",
            ),
            (
                json!({ "permissions": "+get (+set ~b)" }),
                "(+set is not a command",
            ),
            (
                json!({ "permissions": "+get", "passwordSecret": { "name": "", "keys": [] } }),
                "passwordSecret: name and keys",
            ),
        ] {
            let problem = resolved(&[user(&rest)]).unwrap_err();
            assert!(problem.contains(words), "{rest}: {problem}");
        }
        let one = user(&json!({ "permissions": "+get" }));
        let twice = resolved(&[one.clone(), one]).unwrap_err();
        assert!(twice.contains("is listed twice"), "{twice}");
    }
}
