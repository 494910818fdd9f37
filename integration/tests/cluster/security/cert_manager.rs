//! Certificates that cert-manager issues: it is the real one, without its webhook.

use std::{path::Path, process::Stdio};

use anyhow::{Context as _, Result, ensure};
use integration::{build, scene::patiently};
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use super::encryption::{all_say, uids};
use crate::{
    bed::{Bed, SETTLE},
    support::Group,
};

/// An issuer, and a Pipeline that names it.
const EXAMPLE: &str = include_str!("../../../../example/cert-manager/pipeline.yaml");

/// Has the cluster know cert-manager's kinds, and runs its controllers until they are dropped.
async fn install(bed: &Bed, program: &Path, definitions: &str) -> Result<Child> {
    // Two of them are too large for what a client remembers of them.
    bed.kubectl(&["apply", "--server-side", "-f", definitions])
        .await?;
    let wait = ["wait", "--for=condition=Established", "-f", definitions];
    bed.kubectl(&wait).await?;
    run(program, &bed.kubeconfig())
}

fn run(program: &Path, kubeconfig: &Path) -> Result<Child> {
    let mut command = Command::new(program);
    command.arg("--kubeconfig").arg(kubeconfig);
    let silent = command.stdout(Stdio::null()).stderr(Stdio::null());
    Ok(silent.kill_on_drop(true).spawn()?)
}

/// What Secrets of the group hold as its certificate: the one that cert-manager writes, and the one that pods mount.
async fn certificates(group: &Group<'_>) -> Result<[String; 2]> {
    let namespace = group.scene.namespace.as_str();
    let mut found = [const { String::new() }; 2];
    for (place, name) in found.iter_mut().zip(["issued", "tls"]) {
        let name = format!("pipeline-demo-{name}");
        let words = ["get", "secret", &name, "-n", namespace];
        let words = [&words[..], &["-o", r"jsonpath={.data.tls\.crt}"]].concat();
        *place = group.bed.kubectl(&words).await?;
    }
    Ok(found)
}

/// Waits until pods have what cert-manager wrote, and that is another one than `before`.
async fn has_new_certificate(group: &Group<'_>, before: &str) -> Result<String> {
    patiently("pods have a new certificate", SETTLE, async || {
        let [issued, mounted] = certificates(group).await?;
        ensure!(!issued.is_empty() && issued == mounted && issued != before);
        Ok(issued)
    })
    .await
}

fn issued_by(name: &str) -> Value {
    json!({ "tls": { "issuerRef": { "name": name } } })
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form: cert-manager takes minutes to build"]
async fn cert_manager_issues_and_renews_a_groups_certificate() -> Result<()> {
    let bed = Bed::get().await?;
    let (program, definitions) = build::ensure_cert_manager().await?;
    let definitions = definitions.to_str().context("its path is text")?;
    // It may have been there before.
    let forget = ["delete", "--ignore-not-found", "-f", definitions];
    bed.kubectl(&forget).await?;
    let group = Group::begin(&bed, "cert-manager", &issued_by("corporate")).await?;
    group
        .says(
            &[
                "cannot create Certificate/pipeline-demo",
                "CRD is not installed",
            ],
            SETTLE,
        )
        .await?;
    let controllers = install(&bed, &program, definitions).await?;
    group
        .says(&["kubectl describe certificate pipeline-demo"], SETTLE)
        .await?;
    group.scene.apply(EXAMPLE).await?;
    group.scene.ready("demo", SETTLE).await?;
    all_say(&group, true, "PONG").await?;
    let first = has_new_certificate(&group, "").await?;

    let before = uids(&group).await?;
    let namespace = group.scene.namespace.as_str();
    let forget = ["delete", "secret", "pipeline-demo-issued", "-n", namespace];
    bed.kubectl(&forget).await?;
    has_new_certificate(&group, &first).await?;
    all_say(&group, true, "PONG").await?;

    // The operator takes over, and what it asked of cert-manager is gone.
    group.change(&json!({ "tls": {} })).await?;
    patiently("nothing is asked of cert-manager", SETTLE, async || {
        let words = ["get", "certificates", "-n", namespace, "-o", "name"];
        let left = bed.kubectl(&words).await?;
        ensure!(!left.contains("pipeline-demo"), "{left}");
        Ok(())
    })
    .await?;
    all_say(&group, true, "PONG").await?;
    ensure!(uids(&group).await? == before, "a pod was replaced");
    drop(controllers);
    group.end().await
}
