//! Clients' passwords through whole passes: made once, taken from the user's Secret, never told.

use std::sync::Arc;

use k8s_openapi::{ByteString, api::core::v1::Secret};
use serde_json::{Value, json};

use super::{PIPELINE, SECRET, api::Api, caches, cluster, key, operator, settle};
use crate::{
    api::{access::ClientAccess, rights},
    controller::Context,
    kubernetes::{decode::Decode as _, store::named_secret::Reading},
    render::{ApplicationUser, client, user::access_in_force},
};

const AUTH: &str = "/api/v1/namespaces/tea/secrets/pipeline-oolong-auth";
pub(super) const BINDING: &str = "/api/v1/namespaces/tea/secrets/pipeline-oolong-binding";
const STATEFUL_SET: &str = "/apis/apps/v1/namespaces/tea/statefulsets/pipeline-oolong";

/// A key of a Secret of ours.
pub(super) fn held(api: &Api, path: &str, key: &str) -> String {
    let secret = Secret::decode_value(&api.objects()[path]).unwrap();
    let data = secret.data.unwrap_or_default();
    String::from_utf8(data[key].0.clone()).unwrap()
}

/// Who may log in at servers that start now.
fn in_file(api: &Api) -> ClientAccess {
    let secret = Secret::decode_value(&api.objects()[SECRET]).unwrap();
    access_in_force(&secret).unwrap()
}

/// Writes a value into the spec, or with `null` takes the field out.
fn ask_for(api: &Api, auth: &Value) {
    let fields = json!({ "auth": auth });
    let fields = fields.as_object().unwrap().clone().into_iter();
    let fields: Value = fields.filter(|(_, value)| !value.is_null()).collect();
    api.edit(PIPELINE, |object| object["spec"] = fields);
}

/// An operator that reads the user's Secret so.
pub(super) fn operator_reading(api: &Api, reading: Reading) -> Context {
    let context = operator(api);
    context.caches.named_secrets.put(&key(), "app", reading);
    context
}

fn found(password: &str) -> Reading {
    let data = [("password".to_owned(), ByteString(password.into()))];
    Reading::Found(Arc::new(Secret {
        data: Some(data.into()),
        ..Secret::default()
    }))
}

/// From now on the group has had a master.
pub(super) fn has_served(api: &Api) {
    api.edit(PIPELINE, |object| {
        object["status"]["lastMaster"] = json!({ "pod": "pipeline-oolong-0", "address": "" });
    });
}

fn condition(api: &Api) -> String {
    let conditions = api.objects()[PIPELINE]["status"]["conditions"].clone();
    let mut all = conditions.as_array().cloned().unwrap().into_iter();
    let found = all.find(|known| known["type"] == "CredentialsApplied");
    found.unwrap()["reason"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_password_is_made_once_whatever_becomes_of_its_secret_and_of_the_spec() {
    let api = cluster(&json!({ "auth": {} }));
    let mut context = operator(&api);
    settle(&context, &api).await;
    assert_eq!(held(&api, AUTH, "username"), "default");
    let password = held(&api, AUTH, "password");
    assert_eq!(held(&api, BINDING, "password"), password);
    let told = &api.objects()[PIPELINE]["status"]["binding"]["name"];
    assert_eq!(told, "pipeline-oolong-binding");
    assert_eq!(in_file(&api), client::access([&password]));

    // Deleted, and edited, while an operator runs and while none does.
    for runs_on in [true, false] {
        api.remove(AUTH);
        if runs_on {
            context.caches = caches(&api);
        } else {
            context = operator(&api);
        }
        settle(&context, &api).await;
        assert_eq!(held(&api, AUTH, "password"), password);
        api.edit(AUTH, |object| {
            object["data"]["password"] = json!("aHVudGVyMg==");
        });
        settle(&operator(&api), &api).await;
        assert_eq!(held(&api, AUTH, "password"), password);
    }

    ask_for(&api, &Value::Null);
    settle(&operator(&api), &api).await;
    assert_eq!(in_file(&api), ClientAccess::Open);
    ask_for(&api, &json!({}));
    settle(&operator(&api), &api).await;
    assert_eq!(held(&api, AUTH, "password"), password);
    assert_eq!(in_file(&api), client::access([&password]));

    // The Secret of all users is lost, and nobody remembers what stood in it.
    api.remove(SECRET);
    settle(&operator(&api), &api).await;
    assert_eq!(held(&api, AUTH, "password"), password);
    assert_eq!(in_file(&api), client::access([&password]));
}

#[tokio::test]
async fn a_restarted_server_allows_config_get_only_with_the_opt_in() {
    let api = cluster(&json!({ "auth": {} }));
    for is_allowed in [false, true, false] {
        ask_for(&api, &json!({ "allowConfigGet": is_allowed }));
        settle(&operator(&api), &api).await;
        let file = crate::api::access::Logins::from_lines(&held(&api, SECRET, "users.acl"));
        assert_eq!(file.unwrap().reads_config, is_allowed);
    }
}

#[tokio::test]
async fn a_new_group_grants_a_restricted_default_user_nothing_until_a_server_accepts_the_rules() {
    let api = cluster(&json!({ "defaultUserPermissions": "~app:* +@raed" }));
    settle(&operator(&api), &api).await;
    let file = held(&api, SECRET, "users.acl");
    let lines: Vec<&str> = file
        .lines()
        .filter(|it| it.starts_with("user default "))
        .collect();
    assert!(
        matches!(lines.as_slice(), [only] if only.contains(" nopass -@all (")),
        "{lines:?}"
    );
}

#[tokio::test]
async fn dukes_with_a_user_of_their_own_are_never_open_and_servers_do_not_know_it() {
    let user = json!({ "name": "sentinel", "passwordSecret": { "name": "app" } });
    let api = cluster(&json!({ "duke": { "users": [user] } }));
    let line = format!("sentinel {}\n", client::hash("watch"));
    for (reading, expected) in [
        (Reading::Missing, ""),
        (found("watch"), &line),
        (Reading::Missing, &line),
    ] {
        settle(&operator_reading(&api, reading), &api).await;
        assert_eq!(held(&api, SECRET, "clients.sha256"), expected);
        assert!(!held(&api, SECRET, "users.acl").contains("sentinel"));
        has_served(&api);
    }
    assert_eq!(condition(&api), "PasswordUnusable");
}

#[tokio::test]
async fn a_group_whose_secret_is_missing_is_made_closed_and_opened_by_the_password_alone() {
    let api = cluster(&json!({ "auth": { "secret": { "name": "app" } } }));
    settle(&operator_reading(&api, Reading::Missing), &api).await;
    assert_eq!(in_file(&api), ClientAccess::closed());
    assert_eq!(condition(&api), "PasswordUnusable");
    let written = api.requests();
    settle(&operator_reading(&api, Reading::Missing), &api).await;
    assert_eq!(api.requests(), written, "it is told once");

    settle(&operator_reading(&api, found("two words")), &api).await;
    assert_eq!(in_file(&api), client::access(["two words"]));
    assert_eq!(condition(&api), "AsWanted");
    assert_eq!(held(&api, BINDING, "password"), "two words");
    has_served(&api);
    for reading in [Reading::Missing, found(""), Reading::Refused(String::new())] {
        settle(&operator_reading(&api, reading), &api).await;
        assert_eq!(in_file(&api), client::access(["two words"]));
        assert_eq!(condition(&api), "PasswordUnusable");
    }
}

#[tokio::test]
async fn a_password_that_is_written_over_locks_nobody_out_whatever_operator_looks() {
    let api = cluster(&json!({ "auth": { "secret": { "name": "app" } } }));
    settle(&operator_reading(&api, found("old")), &api).await;
    has_served(&api);
    for reading in [found("new"), Reading::Missing, found("new")] {
        settle(&operator_reading(&api, reading), &api).await;
        assert_eq!(in_file(&api), client::access(["old", "new"]));
    }
    assert_eq!(condition(&api), "PasswordOverwritten");
    assert_eq!(held(&api, BINDING, "password"), "new");
    let written = api.requests();
    settle(&operator_reading(&api, found("new")), &api).await;
    assert_eq!(api.requests(), written, "it is told once");

    ask_for(&api, &json!({}));
    settle(&operator(&api), &api).await;
    assert_eq!(
        in_file(&api),
        client::access([held(&api, AUTH, "password")])
    );
}

#[tokio::test]
async fn an_open_group_stays_open_until_clients_can_learn_the_password() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    has_served(&api);
    let theirs = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": { "name": "pipeline-oolong-auth", "namespace": "tea" },
    });
    api.put(AUTH, theirs);
    ask_for(&api, &json!({}));
    for _ in 0..5 {
        drop(crate::controller::pass(&key(), &operator(&api)).await);
    }
    assert_eq!(in_file(&api), ClientAccess::Open, "nobody could log in");
    api.remove(AUTH);
    settle(&operator(&api), &api).await;
    let password = held(&api, AUTH, "password");
    assert_eq!(in_file(&api), client::access([&password]));
}

#[tokio::test]
async fn a_group_taken_over_by_a_new_pipeline_stays_open_only_while_it_runs() {
    for (phase, set_is_there, access) in [
        ("Running", true, ClientAccess::Open),
        ("Running", false, ClientAccess::closed()),
        ("Pending", true, ClientAccess::closed()),
    ] {
        let api = cluster(&json!({}));
        settle(&operator(&api), &api).await;
        let set = api.objects()[STATEFUL_SET]["metadata"]["uid"].clone();
        let uid = if set_is_there { set } else { json!("gone") };
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {
                "name": "pipeline-oolong-0", "namespace": "tea",
                "labels": {
                    "kubernetes.lol/pipeline": "oolong", "kubernetes.lol/component": "pipeline",
                },
                "ownerReferences": [{
                    "apiVersion": "apps/v1", "kind": "StatefulSet", "name": "pipeline-oolong", "uid": uid,
                }],
            },
            "spec": super::data_pod_spec(),
            "status": { "phase": phase },
        });
        api.put("/api/v1/namespaces/tea/pods/pipeline-oolong-0", pod);
        api.edit(PIPELINE, |object| {
            object["metadata"]["uid"] = json!("anew");
            object["status"] = Value::Null;
            object["spec"]["auth"] = json!({ "secret": { "name": "app" } });
        });
        for _ in 0..5 {
            let context = operator_reading(&api, Reading::Missing);
            drop(crate::controller::pass(&key(), &context).await);
        }
        assert_eq!(in_file(&api), access, "{phase} {uid}");
    }
}

#[tokio::test]
async fn a_user_stays_when_its_secret_cannot_be_had_and_leaves_with_the_spec() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    has_served(&api);
    // As servers have taken it, and the file after them.
    let reader = ApplicationUser {
        access: client::access(["former"]),
        rights: format!("~app:* +get {}", rights::bounds()),
    };
    let acl = held(&api, SECRET, "users.acl");
    let acl = format!("{acl}user reader {}\n", reader.rules());
    api.edit(SECRET, |object| {
        object["data"]["users.acl"] = json!(ByteString(acl.into()));
    });
    let auth = json!({ "secret": { "name": "app" }, "users": [{
        "name": "reader",
        "passwordSecret": { "name": "app" },
        "commands": { "allow": ["get"] },
        "keys": { "readWrite": ["app:*"] },
    }] });
    ask_for(&api, &auth);
    for reading in [Reading::Missing, found(""), Reading::Refused(String::new())] {
        settle(&operator_reading(&api, reading), &api).await;
        let file = held(&api, SECRET, "users.acl");
        assert!(file.contains(&reader.rules()), "{file}");
        assert_eq!(condition(&api), "PasswordUnusable");
    }
    // Nor when both Secrets are deleted, as long as the operator runs that has seen it.
    let context = operator_reading(&api, Reading::Missing);
    settle(&context, &api).await;
    api.remove(SECRET);
    let caches = caches(&api);
    caches.named_secrets.put(&key(), "app", Reading::Missing);
    settle(&Context { caches, ..context }, &api).await;
    let file = held(&api, SECRET, "users.acl");
    assert!(file.contains(&reader.rules()), "{file}");

    settle(&operator_reading(&api, found("next")), &api).await;
    let file = held(&api, SECRET, "users.acl");
    let access = client::access(["next"]);
    assert!(
        file.contains(&ApplicationUser { access, ..reader }.rules()),
        "{file}"
    );

    ask_for(&api, &json!({}));
    settle(&operator(&api), &api).await;
    assert!(!held(&api, SECRET, "users.acl").contains("user reader"));
}

#[tokio::test]
async fn the_secret_for_applications_goes_when_it_is_switched_off_unless_it_is_somebody_elses() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    assert!(api.objects().contains_key(BINDING));
    let switch = |on: bool| {
        api.edit(PIPELINE, |object| {
            object["spec"]["binding"] = json!({ "enabled": on });
        });
    };
    let told = || api.objects()[PIPELINE]["status"]["binding"].clone();
    switch(false);
    settle(&operator(&api), &api).await;
    assert!(!api.objects().contains_key(BINDING));
    assert_eq!(told(), Value::Null);

    let theirs = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": { "name": "pipeline-oolong-binding", "namespace": "tea" },
    });
    api.put(BINDING, theirs);
    settle(&operator(&api), &api).await;
    assert!(api.objects().contains_key(BINDING));
    api.remove(BINDING);
    switch(true);
    settle(&operator(&api), &api).await;
    assert_eq!(told()["name"], "pipeline-oolong-binding");
}

#[tokio::test]
async fn no_password_is_told_anywhere_but_in_its_secret() {
    const CANARY: &str = "canary-in-the-coal-mine";
    let api = cluster(&json!({ "auth": { "secret": { "name": "app" } } }));
    let context = operator_reading(&api, found(CANARY));
    settle(&context, &api).await;
    settle(&operator_reading(&api, found(&format!("{CANARY}\n"))), &api).await;
    assert_eq!(held(&api, BINDING, "password"), CANARY);
    for (path, object) in api.objects() {
        let text = object.to_string();
        assert!(!text.contains(CANARY), "{path}");
        if path == SECRET {
            assert!(!held(&api, SECRET, "users.acl").contains(CANARY));
        }
    }
    assert!(!format!("{:?}", found(CANARY)).contains(CANARY));
    assert!(!format!("{:?}", context.caches).contains(CANARY));

    let api = cluster(&json!({ "auth": {} }));
    settle(&operator(&api), &api).await;
    let password = held(&api, AUTH, "password");
    let encoded = api.objects()[AUTH]["data"]["password"].clone();
    for (path, object) in api.objects() {
        let text = object.to_string();
        let is_secret = [AUTH, BINDING, SECRET].contains(&path.as_str());
        let shows = text.contains(&password) || text.contains(encoded.as_str().unwrap());
        assert!(is_secret || !shows, "{path}");
    }
}
