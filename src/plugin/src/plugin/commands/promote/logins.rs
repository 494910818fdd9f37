//! Checks that a standby accepts the logins of its source.
//!
//! The standby's passwords are read from the Secrets of `spec.auth`. The condition `CredentialsApplied` shows whether its servers use
//! them. The link, the pod that copies the source's data, has proven its own logins by replicating, so this module compares those with
//! the Secrets. The source's other users are checked in the link's pod. Messages name only Secrets and users, never a password.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt as _;
use pipeline_mover_api::link::{LoginMethod, LoginReport, Passwords, Verdict};

use crate::{
    api::{
        ConditionType, PasswordSecret, Pipeline, Promote, access::CLIENT_USER, condition,
        rights::RESERVED_USERS,
    },
    plugin::{
        cluster::Cluster,
        output::{error::describe, say},
    },
    render::{
        client::{PASSWORD, USERNAME},
        tls::text,
    },
};

/// The Secrets that were read, or why one could not be, by name.
type Secrets = BTreeMap<String, Result<Secret, String>>;

/// What would keep applications from logging in, each with its remedy.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// At the servers.
    pub(super) servers: Vec<String>,
    /// At the Dukes.
    pub(super) dukes: Vec<String>,
    /// Differences that matter only to some applications.
    pub(super) doubts: Vec<String>,
}

/// `pipeline` has the effective spec or template. `groups` are the Pipeline itself, or all shards.
pub(super) async fn check(cluster: &Cluster, pipeline: &Pipeline, groups: &[Pipeline]) -> Findings {
    let api = cluster.api::<Secret>();
    let mut secrets = Secrets::new();
    for name in secret_names(pipeline) {
        let found = Box::pin(api.get(&name)).await.map_err(describe);
        secrets.insert(name, found);
    }
    let report = Box::pin(ask_source(cluster, pipeline, groups, &secrets)).await;
    if let Some(note) = report.as_ref().and_then(limit) {
        // The command's next output reports a closed terminal.
        say(&format!("Note: {note}\n")).ok();
    }
    let report = report.and_then(Result::ok);
    compare(pipeline, groups, &secrets, report.as_ref())
}

/// `None` if no link follows the source, or after the request, when the check would only prolong the fence.
async fn ask_source(
    cluster: &Cluster,
    pipeline: &Pipeline,
    groups: &[Pipeline],
    secrets: &Secrets,
) -> Option<Result<LoginReport, String>> {
    if pipeline.spec.standby.as_ref()?.promote != Promote::Never {
        return None;
    }
    let group = groups.iter().find(|group| {
        let status = group.status.as_ref();
        status.is_some_and(|it| {
            condition::holds(&it.conditions, ConditionType::Following) == Some(true)
        })
    });
    let name = group?.name_any();
    Some(match passwords(pipeline, secrets) {
        Ok(passwords) => super::link::logins(cluster, &name, &passwords)
            .await
            .map_err(describe),
        Err(why) => Err(why),
    })
}

/// What the link could not check.
fn limit(report: &Result<LoginReport, String>) -> Option<String> {
    Some(match report.as_ref().map(|it| it.method) {
        Ok(LoginMethod::Hashes) => return None,
        Ok(LoginMethod::AllUsers) => {
            "the source refuses ACL LIST, so only one password of each user was checked".to_owned()
        }
        Ok(LoginMethod::DefaultUser) => {
            "the source refuses ACL LIST and ACL USERS, so only the user default and the link's login were checked".to_owned()
        }
        Err(why) => format!("only the link's login was checked, not the source's other users: {why}"),
    })
}

/// Where each user of the standby has its passwords.
fn users(pipeline: &Pipeline) -> Vec<(&str, PasswordSecret)> {
    let Some(auth) = &pipeline.spec.auth else {
        return Vec::new();
    };
    let mut users = vec![(CLIENT_USER, default_passwords(pipeline))];
    let named = auth.users.iter();
    users.extend(named.map(|it| (it.name.as_str(), it.password_secret.clone())));
    users
}

fn passwords(pipeline: &Pipeline, secrets: &Secrets) -> Result<Passwords, String> {
    let mut passwords = Passwords::new();
    for (user, own) in users(pipeline) {
        let secret = read(secrets, &own.name)?;
        let values = own.keys.iter().filter_map(|key| value(secret, key));
        let values = values.map(|it| String::from_utf8(it.to_vec()));
        let values: Result<Vec<String>, _> = values.collect();
        let values =
            values.map_err(|_| format!("a password in Secret {} is not UTF-8", own.name))?;
        passwords.insert(user.to_owned(), values);
    }
    Ok(passwords)
}

fn secret_names(pipeline: &Pipeline) -> Vec<String> {
    let spec = &pipeline.spec;
    let has_logins = spec.auth.is_some() || !spec.duke.users.is_empty();
    let Some(standby) = spec.standby.as_ref().filter(|_| has_logins) else {
        return Vec::new();
    };
    let source = &standby.source;
    let sentinel = source.sentinel.as_ref();
    let mut names = Vec::from_iter(source.secret_name.clone());
    names.extend(sentinel.and_then(|it| it.secret_name.clone()));
    names.extend(users(pipeline).into_iter().map(|(_, own)| own.name));
    names.extend(
        spec.duke
            .users
            .iter()
            .map(|it| it.password_secret.name.clone()),
    );
    names.sort();
    names.dedup();
    names
}

/// Where the passwords of the user `default` are, in a group that has some.
fn default_passwords(pipeline: &Pipeline) -> PasswordSecret {
    let own = pipeline.spec.auth.as_ref().and_then(|it| it.secret.clone());
    own.unwrap_or_else(|| PasswordSecret {
        name: pipeline.names().auth_secret(),
        keys: vec![PASSWORD.to_owned()],
    })
}

fn compare(
    pipeline: &Pipeline,
    groups: &[Pipeline],
    secrets: &Secrets,
    report: Option<&LoginReport>,
) -> Findings {
    let mut findings = Findings::default();
    let Some(standby) = &pipeline.spec.standby else {
        return findings;
    };
    let source = &standby.source;
    let user = &*user_in(source.secret_name.as_deref(), secrets);
    let auth = pipeline.spec.auth.as_ref();
    if let Some(report) = report {
        other_users(pipeline, user, report, &mut findings);
    } else if user != CLIENT_USER && auth.is_some_and(|it| it.secret.is_none()) {
        let doubt = "this group has a generated password; unless applications already use it, set spec.auth.secret to the source's";
        findings.doubts.push(doubt.to_owned());
    }
    if let Some(name) = &source.secret_name {
        let login = (name.as_str(), source.password_key.as_deref());
        match at_servers(pipeline, user, login, secrets) {
            Ok(doubt) => findings.doubts.extend(doubt),
            Err(why) => findings.servers.push(why),
        }
    }
    // After the request, the source may be fenced, and starting Dukes must not delay the promotion.
    if standby.promote == Promote::Never {
        findings.servers.extend(groups.iter().find_map(unapplied));
    }
    if let Some(sentinel) = &source.sentinel
        && let Some(name) = &sentinel.secret_name
    {
        let login = (name.as_str(), sentinel.password_key.as_deref());
        match at_dukes(pipeline, login, secrets) {
            Ok(doubt) => findings.doubts.extend(doubt),
            Err(why) => findings.dukes.push(why),
        }
    }
    findings
}

/// The user of the login in a Secret of the standby.
fn user_in(secret: Option<&str>, secrets: &Secrets) -> String {
    let secret = secret.and_then(|it| read(secrets, it).ok());
    let user = secret.and_then(|it| text(it, USERNAME)).unwrap_or_default();
    let user = Some(user.trim_end()).filter(|it| !it.is_empty());
    user.unwrap_or(CLIENT_USER).to_owned()
}

/// Like [`at_servers`], for the login of the source's Sentinels.
fn at_dukes(
    pipeline: &Pipeline,
    login: (&str, Option<&str>),
    secrets: &Secrets,
) -> Result<Option<String>, String> {
    let (spec, user) = (&pipeline.spec, user_in(Some(login.0), secrets));
    if let Some(own) = spec.duke.users.iter().find(|it| it.name == user) {
        let field = format!("spec.duke.users[{user}].passwordSecret");
        require(login, &own.password_secret, &field, secrets)?;
    } else if !spec.dukes_need_login() {
        return Ok(Some(
            "the source's Sentinels need a login, but the Dukes do not, and reject it unless clients send the Sentinel \
             username default; add it to spec.duke.users, or set spec.auth.discovery to Password"
                .to_owned(),
        ));
    } else if user == CLIENT_USER && spec.auth.is_some() {
        require(
            login,
            &default_passwords(pipeline),
            "spec.auth.secret",
            secrets,
        )?;
    } else {
        return Err(format!(
            "the Dukes do not accept the Sentinels' user {user}; add it to spec.duke.users"
        ));
    }
    Ok(None)
}

/// Adds the link's verdicts, except those that the comparison of its own login, as `link_user`, already covers.
fn other_users(
    pipeline: &Pipeline,
    link_user: &str,
    report: &LoginReport,
    findings: &mut Findings,
) {
    let auth = pipeline.spec.auth.as_ref();
    let is_pipeline = ["duke", "operator"]
        .iter()
        .all(|it| report.users.contains_key(*it));
    // If applications have users of their own, `default` may serve only replication and Sentinel, or be disabled.
    let has_named_users = report.users.iter().any(|(user, verdict)| {
        user != CLIENT_USER && user != link_user && *verdict == Verdict::Accepted
    });
    // A trial login cannot tell a disabled `default` from one with another password. A Pipeline never disables it.
    let may_be_disabled = report.method != LoginMethod::Hashes && !is_pipeline;
    for (user, verdict) in &report.users {
        let is_default = user == CLIENT_USER;
        let field = if is_default {
            "spec.auth.secret".to_owned()
        } else {
            format!("spec.auth.users[{user}].passwordSecret")
        };
        let is_internal = is_pipeline
            && (RESERVED_USERS.contains(&user.as_str()) || user.starts_with("replica-s"));
        let list = if is_default
            && (has_named_users || (may_be_disabled && *verdict == Verdict::Rejected))
        {
            &mut findings.doubts
        } else {
            &mut findings.servers
        };
        match verdict {
            Verdict::Partial => findings.doubts.push(format!(
                "this group accepts only some of the source's passwords for the user {user}; \
                 if applications use the others, add them to {field}"
            )),
            _ if user == link_user || (is_default && auth.is_none()) => {}
            Verdict::Rejected => list.push(format!(
                "this group does not accept the source's password for the user {user}; add it to {field}"
            )),
            Verdict::NoPassword => list.push(format!(
                "the user {user} needs no password at the source, but does in this group; \
                 set a password from {field} at the source and in applications"
            )),
            Verdict::Missing if !is_internal => findings.doubts.push(missing(user)),
            Verdict::Missing | Verdict::Accepted => {}
        }
    }
}

/// Only a doubt, because the user may serve only the link, replication or Sentinel.
fn missing(user: &str) -> String {
    format!(
        "the source has the user {user}, but this group does not; if applications use it, add it to spec.auth.users"
    )
}

/// Fails with an obstacle, or returns a doubt. `login` is the name of the Secret of `user` and the key of its password.
fn at_servers(
    pipeline: &Pipeline,
    user: &str,
    login: (&str, Option<&str>),
    secrets: &Secrets,
) -> Result<Option<String>, String> {
    let Some(auth) = &pipeline.spec.auth else {
        let why = "the source needs a password, but this group has none and would reject AUTH; \
                   set spec.auth.secret to the applications' password, and remove any spec.noPassword";
        return Err(why.to_owned());
    };
    if user == CLIENT_USER {
        require(
            login,
            &default_passwords(pipeline),
            "spec.auth.secret",
            secrets,
        )?;
    } else if let Some(own) = auth.users.iter().find(|it| it.name == user) {
        let field = format!("spec.auth.users[{user}].passwordSecret");
        require(login, &own.password_secret, &field, secrets)?;
    } else {
        return Ok(Some(missing(user)));
    }
    Ok(None)
}

/// Requires that `own`, which `field` names in the spec, lists the password of `login`.
fn require(
    (name, key): (&str, Option<&str>),
    own: &PasswordSecret,
    field: &str,
    secrets: &Secrets,
) -> Result<(), String> {
    let key = key.unwrap_or(PASSWORD);
    let password = value(read(secrets, name)?, key);
    // The link also tries the password without its newline, and the operator accepts only that form.
    let password = password.map(|it| it.strip_suffix(b"\n").unwrap_or(it));
    let listed = read(secrets, &own.name)?;
    if password.is_some() && own.keys.iter().any(|it| value(listed, it) == password) {
        return Ok(());
    }
    Err(format!(
        "this group does not accept the source's password in the key {key} of Secret {name}; \
         set {field} to {{ name: {name}, keys: [{key}] }}, or add that password to its keys"
    ))
}

fn read<'a>(secrets: &'a Secrets, name: &str) -> Result<&'a Secret, String> {
    let why = match secrets.get(name) {
        Some(Ok(secret)) => return Ok(secret),
        Some(Err(why)) => why.as_str(),
        None => "it was not read",
    };
    Err(format!(
        "cannot compare the passwords without Secret {name} ({why}); create it, or request permission to get it"
    ))
}

fn value<'a>(secret: &'a Secret, key: &str) -> Option<&'a [u8]> {
    Some(secret.data.as_ref()?.get(key)?.0.as_slice())
}

fn unapplied(group: &Pipeline) -> Option<String> {
    let conditions = &group.status.as_ref()?.conditions;
    let name = group.name_any();
    (condition::holds(conditions, ConditionType::CredentialsApplied) == Some(false)).then(|| {
        format!("pipeline/{name} has not applied its passwords; for the cause, run: kubectl pipeline explain {name}")
    })
}

#[cfg(test)]
mod tests {
    use std::slice;

    use k8s_openapi::ByteString;
    use serde_json::{Value, json};

    use super::*;

    fn secret(name: &str) -> Result<Secret, String> {
        let data: &[(&str, &str)] = match name {
            "old" => &[("password", "canary-old\n")],
            "copy" => &[("next", "canary-new"), ("password", "canary-old")],
            "dr" => &[("username", "dr"), ("password", "canary-dr")],
            "pipeline-shop-auth" => &[("password", "canary-generated")],
            _ => return Err("forbidden".to_owned()),
        };
        let entry = |(key, text): &(&str, &str)| ((*key).to_owned(), ByteString((*text).into()));
        Ok(Secret {
            data: Some(data.iter().map(entry).collect()),
            ..Secret::default()
        })
    }

    fn found(auth: &Value, source: &Value, applied: &str) -> Findings {
        reported(auth, source, applied, None)
    }

    fn reported(
        auth: &Value,
        source: &Value,
        applied: &str,
        report: Option<&LoginReport>,
    ) -> Findings {
        let mut spec = json!({ "standby": { "source": source } });
        if !auth.is_null() {
            spec["auth"] = auth.clone();
        }
        let condition = json!({
            "type": "CredentialsApplied", "status": applied, "reason": "R", "message": "", "lastTransitionTime": "2027-01-01T00:00:00Z",
        });
        let object = json!({ "metadata": { "name": "shop" }, "spec": spec, "status": { "conditions": [condition] } });
        let pipeline: Pipeline = serde_json::from_value(object).unwrap();
        let names = secret_names(&pipeline).into_iter();
        let secrets = names.map(|name| (name.clone(), secret(&name))).collect();
        let findings = compare(&pipeline, slice::from_ref(&pipeline), &secrets, report);
        assert!(!format!("{findings:?}").contains("canary"));
        findings
    }

    fn has_only(texts: &[String], words: &str) -> bool {
        texts.len() == usize::from(!words.is_empty()) && texts.concat().contains(words)
    }

    #[test]
    fn the_sources_login_must_work_at_the_servers() {
        let copy = |keys: &[&str]| json!({ "secret": { "name": "copy", "keys": keys } });
        let dr = |secret: &str| json!({ "users": [{ "name": "dr", "passwordSecret": { "name": secret } }] });
        for (auth, source, obstacle, doubt) in [
            (copy(&["next", "password"]), "old", "", ""),
            (copy(&["next"]), "old", "does not accept", ""),
            (json!({}), "old", "{ name: old, keys: [password] }", ""),
            (Value::Null, "old", "would reject AUTH", ""),
            (json!({}), "hidden", "Secret hidden (forbidden)", ""),
            (copy(&["password"]), "dr", "", "spec.auth.users"),
            (
                dr("copy"),
                "dr",
                "spec.auth.users[dr].passwordSecret",
                "generated password",
            ),
            (dr("dr"), "dr", "", "generated password"),
        ] {
            let found = found(&auth, &json!({ "secretName": source }), "True");
            assert!(has_only(&found.servers, obstacle), "{auth}: {found:?}");
            assert!(has_only(&found.doubts, doubt), "{auth}: {found:?}");
        }
        let source = json!({ "secretName": "old" });
        let pending = found(&copy(&["password"]), &source, "False");
        assert!(has_only(&pending.servers, "has not applied"), "{pending:?}");
    }

    #[test]
    fn a_generated_password_is_named_even_if_the_links_user_is_unknown() {
        let doubts = found(&json!({}), &json!({ "secretName": "dr" }), "True").doubts;
        for words in ["generated password", "spec.auth.users"] {
            assert!(doubts.concat().contains(words), "{doubts:?}");
        }
    }

    #[test]
    fn the_sources_other_users_must_work_at_the_servers() {
        let auth = json!({ "users": [{ "name": "dr", "passwordSecret": { "name": "dr" } }] });
        let internal = json!({ "duke": "Missing", "operator": "Missing", "replica-s1": "Missing" });
        for (users, obstacle, doubt) in [
            (json!({ "default": "Accepted", "dr": "Accepted" }), "", ""),
            (
                json!({ "default": "Rejected", "dr": "Accepted" }),
                "spec.auth.secret",
                "",
            ),
            (
                json!({ "default": "Rejected", "app": "Accepted" }),
                "",
                "spec.auth.secret",
            ),
            (json!({ "default": "NoPassword" }), "needs no password", ""),
            (
                json!({ "app": "Rejected" }),
                "users[app].passwordSecret",
                "",
            ),
            (json!({ "dr": "Partial" }), "", "only some"),
            (json!({ "exporter": "Missing" }), "", "the user exporter"),
            (internal, "", ""),
        ] {
            let report = json!({ "method": "Hashes", "users": users });
            let report: LoginReport = serde_json::from_value(report).unwrap();
            let found = reported(&auth, &json!({ "secretName": "dr" }), "True", Some(&report));
            assert!(has_only(&found.servers, obstacle), "{users}: {found:?}");
            assert!(has_only(&found.doubts, doubt), "{users}: {found:?}");
        }
        let tried = json!({ "method": "DefaultUser", "users": { "default": "Rejected" } });
        let tried: LoginReport = serde_json::from_value(tried).unwrap();
        let found = reported(&auth, &json!({ "secretName": "dr" }), "True", Some(&tried));
        assert!(
            found.servers.is_empty() && has_only(&found.doubts, "spec.auth.secret"),
            "{found:?}"
        );
    }

    #[test]
    fn the_link_gets_every_password_of_every_user() {
        let auth = json!({
            "secret": { "name": "copy", "keys": ["next", "password"] },
            "users": [{ "name": "dr", "passwordSecret": { "name": "dr" } }],
        });
        let spec = serde_json::from_value(json!({ "auth": auth })).unwrap();
        let pipeline = Pipeline::new("shop", spec);
        let secrets = Secrets::from(["copy", "dr"].map(|it| (it.to_owned(), secret(it))));
        let expected = json!({ "default": ["canary-new", "canary-old"], "dr": ["canary-dr"] });
        assert_eq!(json!(passwords(&pipeline, &secrets).unwrap()), expected);
    }

    #[test]
    fn the_sentinel_password_must_work_at_the_dukes() {
        for (discovery, secret, obstacle, doubt) in [
            ("Password", "old", "", ""),
            ("Password", "dr", "add it to spec.duke.users", ""),
            ("Password", "pipeline-shop-auth", "does not accept", ""),
            ("Open", "old", "", "spec.auth.discovery"),
        ] {
            let auth = json!({ "secret": { "name": "copy" }, "discovery": discovery });
            let sentinel = json!({ "addresses": ["old:26379"], "secretName": secret });
            let found = found(&auth, &json!({ "sentinel": sentinel }), "True");
            assert!(has_only(&found.dukes, obstacle), "{found:?}");
            assert!(has_only(&found.doubts, doubt), "{found:?}");
        }
    }

    #[test]
    fn the_sentinels_own_login_must_be_one_of_the_dukes() {
        for (own, obstacle) in [("dr", ""), ("copy", "spec.duke.users[dr].passwordSecret")] {
            let sentinel = json!({ "addresses": ["old:26379"], "secretName": "dr" });
            let spec = json!({
                "duke": { "users": [{ "name": "dr", "passwordSecret": { "name": own } }] },
                "standby": { "source": { "sentinel": sentinel } },
            });
            let pipeline = Pipeline::new("shop", serde_json::from_value(spec).unwrap());
            let names = secret_names(&pipeline).into_iter();
            let secrets = names.map(|name| (name.clone(), secret(&name))).collect();
            let found = compare(&pipeline, &[], &secrets, None);
            assert!(
                has_only(&found.dukes, obstacle) && found.doubts.is_empty(),
                "{found:?}"
            );
        }
    }
}
