//! Clients' passwords: asked for, changed under clients that write, taken away, and never told to anybody.

use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use integration::scene::patiently;
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{Group, figure, secrecy::nobody_told, was_served},
};

/// The Secret that the spec names.
const SECRET: &str = "app";
/// The password at first.
const OLD: &str = "correct horse";
/// The one after it, with everything that may go wrong on its way.
const NEW: &str = "b\u{e4}ttery # \"staple' %s";

/// What is in every refusal of a login: `NOAUTH …`, or `AUTH failed: …`.
const REFUSED: &str = "AUTH";
/// What is in every answer that names a master, and in no complaint: its port, on a line of its own.
const NAMED: &str = "\n6379";

/// A spec that takes the passwords from these keys, of ordinary clients and of an application's user.
fn keys(keys: &[&str]) -> Value {
    let secret = json!({ "name": SECRET, "keys": keys });
    let reader = json!({ "name": "reader", "passwordSecret": secret, "permissions": "+ping" });
    json!({ "auth": { "secret": secret, "users": [reader] } })
}

/// Writes the whole Secret.
async fn write_secret(group: &Group<'_>, passwords: &Value) -> Result<()> {
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": { "name": SECRET }, "stringData": passwords,
    });
    group.scene.apply(&secret.to_string()).await
}

/// Waits until every server, however it was started, answers so to a client that comes with these options.
async fn all_say_to(group: &Group<'_>, login: &[&str], word: &str) -> Result<()> {
    let words = [login, &["--no-auth-warning", "PING"]].concat();
    let what = format!("all say {word} to {login:?}");
    patiently(&what, SETTLE, async || {
        let mut said = Vec::new();
        for pod in group.data().await? {
            let answer = group.scene.redis(&pod.name, &words).await;
            said.push(answer.unwrap_or_else(|error| format!("{error:#}")));
        }
        let all = said.len() == 3 && said.iter().all(|answer| answer.contains(word));
        ensure!(all, "{said:?}");
        Ok(())
    })
    .await
}

/// The same to an ordinary client that comes with a password, or without one.
async fn all_say(group: &Group<'_>, password: Option<&str>, word: &str) -> Result<()> {
    let login = password.map(|password| ["-a", password]);
    all_say_to(group, login.as_slice().as_flattened(), word).await
}

/// Waits until every Duke answers so to a client that asks for the master.
async fn dukes_say(group: &Group<'_>, password: Option<&str>, word: &str) -> Result<()> {
    let login = password.map(|password| ["-a", password, "--no-auth-warning"]);
    let asked = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"];
    let what = format!("Dukes say {word:?} to {password:?}");
    patiently(&what, SETTLE, async || {
        let dukes = group.dukes().await?;
        ensure!(dukes.len() == 3, "{dukes:?}");
        for duke in dukes {
            let address = ["-h", &duke.ip, "-p", "26379"];
            let words = [login.as_slice().as_flattened(), &address, &asked].concat();
            let said = group.scene.redis("pipeline-demo-0", &words).await;
            let said = said.unwrap_or_else(|error| format!("{error:#}"));
            ensure!(said.contains(word), "{}: {said}", duke.name);
        }
        Ok(())
    })
    .await
}

/// The Secret for applications has this password.
async fn applications_are_told(group: &Group<'_>, password: &str) -> Result<()> {
    let secrets: Api<Secret> = Api::namespaced(group.scene.client.clone(), &group.scene.namespace);
    patiently("applications are told the password", SETTLE, async || {
        let told = secrets.get("pipeline-demo-binding").await?;
        let told = told.data.unwrap_or_default();
        let told = told.get("password").context("no password is told")?;
        ensure!(told.0 == password.as_bytes(), "another one is told");
        Ok(())
    })
    .await
}

/// Waits until every server answers so to an application's user that comes with a password.
async fn reader_hears(group: &Group<'_>, password: &str, word: &str) -> Result<()> {
    all_say_to(group, &["--user", "reader", "--pass", password], word).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_is_rotated_under_clients_that_write_and_through_a_failover() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "passwords", &keys(&["password"])).await?;
    group.says(&["PasswordUnusable", SECRET], SETTLE).await?;
    all_say(&group, None, REFUSED).await?;
    write_secret(&group, &json!({ "password": OLD })).await?;
    group.scene.ready("demo", SETTLE).await?;
    let first = group.logs_in_with(OLD).await?;

    // As a secret manager changes it: clients that have not heard of that go on.
    write_secret(&group, &json!({ "password": "interim" })).await?;
    group.says(&["PasswordOverwritten"], SETTLE).await?;
    all_say(&group, Some("interim"), "PONG").await?;

    // By the steps of docs/passwords.md: the new one is added, clients move, the old one goes.
    write_secret(&group, &json!({ "password": OLD, "next": NEW })).await?;
    group.change(&keys(&["next", "password"])).await?;
    group.scene.ready("demo", SETTLE).await?;
    applications_are_told(&group, NEW).await?;
    reader_hears(&group, OLD, "PONG").await?;
    reader_hears(&group, NEW, "PONG").await?;
    let second = group.logs_in_with(NEW).await?;
    let master = group.scene.view("demo").await?.master;
    // Its process comes back with the file that its pod had: maybe one from before the new password.
    bed.kill_server(&group.scene, &master).await?;
    all_say(&group, Some(NEW), "PONG").await?;
    group.scene.ready("demo", SETTLE).await?;
    was_served("a client with the old password", &first.stop().await?)?;
    group.change(&keys(&["next"])).await?;
    all_say(&group, Some(OLD), REFUSED).await?;
    all_say(&group, Some("interim"), REFUSED).await?;
    reader_hears(&group, OLD, REFUSED).await?;
    let said = group.plugin(&["cli", "demo", "--", "PING"]).await?;
    ensure!(said == "PONG\n", "{said}");

    // A Secret that is half written changes nothing.
    write_secret(&group, &json!({ "password": OLD, "next": "" })).await?;
    group
        .says(&["PasswordUnusable", "next is empty"], SETTLE)
        .await?;
    all_say(&group, Some(NEW), "PONG").await?;
    was_served("a client with the new password", &second.stop().await?)?;
    nobody_told(&group, &[OLD, "ttery #"]).await?;

    write_secret(&group, &json!({ "next": NEW })).await?;
    let asks = json!({ "auth": {
        "secret": { "name": SECRET, "keys": ["next"] }, "discovery": "Password",
    } });
    group.change(&asks).await?;
    dukes_say(&group, None, "NOAUTH").await?;
    dukes_say(&group, Some(OLD), REFUSED).await?;
    dukes_say(&group, Some(NEW), NAMED).await?;
    group.scene.ready("demo", SETTLE).await?;

    // Dukes have it from their files, which kubelets would renew after a minute or more.
    write_secret(&group, &json!({ "next": "last" })).await?;
    let begun = Instant::now();
    dukes_say(&group, Some("last"), NAMED).await?;
    let took = begun.elapsed();
    figure("a password at the Dukes after, s", took.as_secs());

    group.change(&json!({})).await?;
    all_say(&group, None, "PONG").await?;
    group.end().await
}
