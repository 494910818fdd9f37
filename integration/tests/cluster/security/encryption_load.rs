//! A group begins to encrypt and ends it again, by the steps of docs/tls.md, under three client libraries that take them, too.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group,
        libraries::{Libraries, Manner},
    },
};

/// The certificate of the authority that the operator keeps.
async fn authority(group: &Group<'_>) -> Result<String> {
    let namespace = group.scene.namespace.as_str();
    let words = ["get", "secret", "pipeline-demo-ca", "-n", namespace];
    let key = r#"go-template={{index .data "ca.crt" | base64decode}}"#;
    let read = group
        .bed
        .kubectl(&[&words[..], &["-o", key]].concat())
        .await?;
    ensure!(read.contains("BEGIN CERTIFICATE"), "{read}");
    Ok(read)
}

/// Takes a step, and waits until the group has taken it.
async fn step(group: &Group<'_>, tls: Value) -> Result<()> {
    let mut spec = json!({ "auth": {} });
    if !tls.is_null() {
        spec["tls"] = tls;
    }
    group.change(&spec).await?;
    group.scene.ready("demo", 4 * SETTLE).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn encryption_begins_and_ends_again_and_again_under_three_libraries() -> Result<()> {
    let bed = Bed::alone().await?;
    let libraries = Libraries::ensure().await?;
    let group = Group::begin(&bed, "encryption-load", &json!({ "auth": {} })).await?;
    group.scene.ready("demo", SETTLE).await?;
    let plainly = Manner {
        password: &bed.password(&group.scene, "demo", "client").await?,
        authority: None,
        // Pods are replaced under them.
        repeats: true,
    };
    for number in 1..=Bed::often(1, 10) {
        let name = |manner: &str| format!("{manner}-{number}");
        let told = |what: &str| format!("round {number}, {what}");

        let mut before = libraries.start(&group, &name("before"), plainly).await?;
        let begun = Instant::now();
        step(&group, json!({ "plaintext": "Allowed" })).await?;
        let authority = authority(&group).await?;
        let securely = Manner {
            authority: Some(&authority),
            repeats: false,
            ..plainly
        };
        let mut between = libraries.start(&group, &name("by-tls"), securely).await?;
        let what = told("pods get certificates");
        before.were_served(begun, &what).await?;
        drop(before);

        let begun = Instant::now();
        step(&group, json!({ "plaintext": "Denied" })).await?;
        step(&group, json!({ "plaintext": "Allowed" })).await?;
        let mut after = libraries.start(&group, &name("after"), plainly).await?;
        let what = told("nobody else is let in for a while");
        between.were_served(begun, &what).await?;
        drop(between);

        let begun = Instant::now();
        step(&group, Value::Null).await?;
        let what = told("pods lose their certificates");
        after.were_served(begun, &what).await?;
    }
    group.end().await
}
