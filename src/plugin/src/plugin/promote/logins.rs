//! Checks that a standby accepts the logins that `spec.standby.source` uses at the source.
//!
//! The link has proven those logins by following. They are compared with the Secrets of `spec.auth`, which the condition
//! `CredentialsApplied` ties to the servers. Passwords stay in this process, and messages name only Secrets and users.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt as _;

use crate::{
    api::{
        ConditionType, Discovery, PasswordSecret, Pipeline, Promote, access::CLIENT_USER, condition,
    },
    kubernetes::request::Api,
    plugin::{cluster::Cluster, error::describe},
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
    let api: Api<Secret> = Api::namespaced(cluster.client.clone(), &cluster.namespace);
    let mut secrets = Secrets::new();
    for name in secret_names(pipeline) {
        let found = Box::pin(api.get(&name)).await.map_err(describe);
        secrets.insert(name, found);
    }
    compare(pipeline, groups, &secrets)
}

fn secret_names(pipeline: &Pipeline) -> Vec<String> {
    let (Some(auth), Some(standby)) = (&pipeline.spec.auth, &pipeline.spec.standby) else {
        return Vec::new();
    };
    let source = &standby.source;
    let sentinel = source.sentinel.as_ref();
    let mut names = Vec::from_iter(source.secret_name.clone());
    names.extend(sentinel.and_then(|it| it.secret_name.clone()));
    if !names.is_empty() {
        names.push(default_passwords(pipeline).name);
        names.extend(auth.users.iter().map(|it| it.password_secret.name.clone()));
    }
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

fn compare(pipeline: &Pipeline, groups: &[Pipeline], secrets: &Secrets) -> Findings {
    let mut findings = Findings::default();
    let Some(standby) = &pipeline.spec.standby else {
        return findings;
    };
    let source = &standby.source;
    if let Some(name) = &source.secret_name {
        let login = (name.as_str(), source.password_key.as_deref());
        match at_servers(pipeline, login, secrets) {
            Ok(doubts) => findings.doubts.extend(doubts),
            Err(why) => findings.servers.push(why),
        }
        // After the request, the source may be fenced, and starting Dukes must not delay the promotion.
        if standby.promote == Promote::Never {
            findings.servers.extend(groups.iter().find_map(unapplied));
        }
    }
    if let Some(sentinel) = &source.sentinel
        && let Some(name) = &sentinel.secret_name
    {
        let auth = pipeline.spec.auth.as_ref();
        if auth.is_some_and(|it| it.discovery == Discovery::Password) {
            let login = (name.as_str(), sentinel.password_key.as_deref());
            let own = default_passwords(pipeline);
            let result = require(login, &own, "spec.auth.secret", secrets);
            findings.dukes.extend(result.err());
        } else {
            let text = "the source's Sentinels need a password, which the Dukes would reject unless clients also send the \
                        Sentinel username default; configure that, or set spec.auth.discovery to Password";
            findings.doubts.push(text.to_owned());
        }
    }
    findings
}

/// Fails with an obstacle, or returns doubts. `login` is the name of a Secret and the key of its password.
fn at_servers(
    pipeline: &Pipeline,
    login: (&str, Option<&str>),
    secrets: &Secrets,
) -> Result<Vec<String>, String> {
    let Some(auth) = &pipeline.spec.auth else {
        let why = "the source needs a password, but this group has none and would reject AUTH; \
                   set spec.auth.secret to the applications' password, and remove any spec.noPassword";
        return Err(why.to_owned());
    };
    let user = text(read(secrets, login.0)?, USERNAME).unwrap_or_default();
    let user = user.trim_end();
    if user.is_empty() || user == CLIENT_USER {
        let own = default_passwords(pipeline);
        return require(login, &own, "spec.auth.secret", secrets).map(|()| Vec::new());
    }
    let mut doubts = Vec::from_iter(auth.secret.is_none().then(|| {
        "this group has a generated password; unless applications already use it, set spec.auth.secret to the source's".to_owned()
    }));
    if let Some(own) = auth.users.iter().find(|it| it.name == user) {
        let field = format!("spec.auth.users[{user}].passwordSecret");
        require(login, &own.password_secret, &field, secrets)?;
    } else {
        // The link may have a user of its own, which no application needs.
        doubts.push(format!(
            "the source has the user {user}, but this group does not; if applications use it, add it to spec.auth.users"
        ));
    }
    Ok(doubts)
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
        let findings = compare(&pipeline, slice::from_ref(&pipeline), &secrets);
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
            (dr("copy"), "dr", "spec.auth.users[dr].passwordSecret", ""),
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
    fn the_sentinel_password_must_work_at_the_dukes() {
        for (discovery, secret, obstacle, doubt) in [
            ("Password", "old", "", ""),
            ("Password", "dr", "does not accept", ""),
            ("Open", "old", "", "spec.auth.discovery"),
        ] {
            let auth = json!({ "secret": { "name": "copy" }, "discovery": discovery });
            let sentinel = json!({ "addresses": ["old:26379"], "secretName": secret });
            let found = found(&auth, &json!({ "sentinel": sentinel }), "True");
            assert!(has_only(&found.dukes, obstacle), "{found:?}");
            assert!(has_only(&found.doubts, doubt), "{found:?}");
        }
    }
}
