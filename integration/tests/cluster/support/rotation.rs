//! The passwords of the group's own users are changed by order, and its certificate: what stories of that have in common.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use integration::{client::probe::Report, process::Identity, scene::patiently};
use jiff::Timestamp;
use pipeline_model::{
    api::names::Names,
    certificate::{Authority, Certificate},
};
use serde_json::{Value, json};

use super::{Group, counter::REFUSED_LOGINS};

/// The timeout for a rotation while all pods are reachable.
pub(crate) const EFFECT: Duration = Duration::from_mins(3);
/// The group's own users.
const USERS: [&str; 6] = ["agent", "duke", "exporter", "operator", "peer", "replica"];
/// A Pipeline with a certificate of its user's, in the Secret that [`renew`] writes.
const OWN_CERTIFICATE: &str = include_str!("../../../../example/own-certificate/pipeline.yaml");

/// Passwords of the group's own users, by name.
pub(crate) type Passwords = BTreeMap<&'static str, String>;

/// Those in force.
pub(crate) async fn passwords(group: &Group<'_>) -> Result<Passwords> {
    let mut found = Passwords::new();
    for user in USERS {
        let password = group.bed.password(&group.scene, "demo", user).await?;
        found.insert(user, password);
    }
    Ok(found)
}

/// Orders their change, as a person does, and that of clients' password with them.
pub(crate) async fn order(group: &Group<'_>) -> Result<()> {
    let words = ["rotate-passwords", "demo", "--clients"];
    let said = group.plugin(&words).await?;
    ensure!(said.contains("demo"), "{said}");
    Ok(())
}

/// The spec of a group whose certificate is that of [`renew`].
pub(crate) fn with_own_certificate() -> Result<Value> {
    let example: Value = serde_saphyr::from_str(OWN_CERTIFICATE)?;
    Ok(example["spec"].clone())
}

/// An authority that nobody has heard of yet.
pub(crate) fn authority() -> Result<Authority> {
    Ok(Authority::new(
        &Names::new("demo").data(),
        Timestamp::now(),
    )?)
}

/// Writes a new certificate of this authority into the user's Secret.
pub(crate) async fn renew(group: &Group<'_>, authority: &Authority) -> Result<Certificate> {
    let names = Names::new("demo");
    let hosts = names.hosts(&group.scene.namespace);
    let made = authority.issue(&names.data(), &hosts, Timestamp::now())?;
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
        "metadata": { "name": with_own_certificate()?["tls"]["secretName"] },
        "stringData": {
            "tls.crt": made.chain, "tls.key": made.key, "ca.crt": authority.certificate,
        },
    });
    group.scene.apply(&secret.to_string()).await?;
    Ok(made)
}

/// Whether the order is still on the Pipeline.
pub(crate) async fn is_under_way(group: &Group<'_>) -> Result<bool> {
    let found = group.scene.pipelines().get("demo").await?;
    let annotations = found.metadata.annotations.unwrap_or_default();
    Ok(annotations.contains_key("kubernetes.lol/rotate-passwords"))
}

/// Waits until the order is answered; returns how long that took.
pub(crate) async fn done(group: &Group<'_>, within: Duration) -> Result<Duration> {
    let begun = Instant::now();
    let answered = patiently("all passwords are changed", within, async || {
        ensure!(!is_under_way(group).await?, "{}", group.said().await?);
        Ok(())
    });
    answered.await?;
    Ok(begun.elapsed())
}

/// Nobody takes any of these passwords any more, at any server or Duke.
pub(crate) async fn are_refused(group: &Group<'_>, former: &Passwords) -> Result<()> {
    let now = passwords(group).await?;
    for (user, password) in former {
        ensure!(
            now.get(user) != Some(password),
            "{user} has the same password"
        );
        for pod in group.data().await? {
            let said = group
                .scene
                .redis(&pod.name, &["AUTH", user, password])
                .await;
            let said = said.unwrap_or_else(|error| format!("{error:#}"));
            ensure!(said.contains("WRONGPASS"), "{} to {user}: {said}", pod.name);
        }
    }
    let data = group.data().await?;
    let asking = data.first().context("there is a data pod")?;
    let refused = group.counted(REFUSED_LOGINS).await?;
    for (password, is_taken) in [(&former["operator"], false), (&now["operator"], true)] {
        let login = [
            "--user",
            "operator",
            "--pass",
            password,
            "--no-auth-warning",
        ];
        for pod in group.dukes().await? {
            let address = ["-h", &pod.ip, "-p", "26379"];
            let words = [&login[..], &address, &["DUKE", "STATUS"]].concat();
            let said = group.scene.redis(&asking.name, &words).await;
            let said = said.unwrap_or_else(|error| format!("{error:#}"));
            ensure!(said.contains("myid") == is_taken, "{}: {said}", pod.name);
        }
    }
    group.has_counted(REFUSED_LOGINS, refused + 3).await
}

/// All pods of the group, each with the process of its server or Duke: agents restart servers unseen by Kubernetes.
pub(crate) async fn everybody(group: &Group<'_>) -> Result<BTreeMap<String, (i32, Identity)>> {
    let mut all = BTreeMap::new();
    for pod in group.data().await?.into_iter().chain(group.dukes().await?) {
        let process = group.bed.server(&group.scene, &pod.name).await?;
        all.insert(pod.uid, (pod.restarts, process));
    }
    Ok(all)
}

/// No command of this client failed, and no login was refused.
pub(crate) fn nothing_failed(who: &str, report: &Report) -> Result<()> {
    let failed: Vec<_> = report.gaps.iter().filter(|gap| gap.is_outage).collect();
    ensure!(
        report.acknowledged > 0
            && report.refused_logins == 0
            && report.lost == 0
            && failed.is_empty(),
        "{who}: {} refused logins, {} of {} writes lost, failures {failed:?}",
        report.refused_logins,
        report.lost,
        report.acknowledged,
    );
    Ok(())
}
