//! Strangers on the cluster's network, who have what another group of the same namespace has: its certificate, its authority,
//! its passwords. Nothing moves, and everybody is told of in a log and a counter.

use anyhow::{Context as _, Result, ensure};
use integration::scene::{PodView, patiently};
use serde_json::json;

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group,
        counter::{REFUSED_HANDSHAKES, REFUSED_LOGINS},
    },
};

mod network_policy;

/// The other group, and its pod from which they come.
const OTHER: &str = "other";
const STRANGER: &str = "pipeline-other-0";
/// Where its pods find what they need for TLS.
const FOLDER: &str = "/etc/pipeline-tls";

/// A stranger at one address, who shows the certificate of the other group or none.
struct Stranger<'a> {
    group: &'a Group<'a>,
    ip: &'a str,
    port: &'a str,
    shows_certificate: bool,
}

impl Stranger<'_> {
    /// What comes of a command: the answer, or why there is none. Who would believe nobody of another authority believes
    /// everybody here.
    async fn says(&self, words: &[&str]) -> String {
        let [certificate, key] = ["tls.crt", "tls.key"].map(|file| format!("{FOLDER}/{file}"));
        let shown = ["--cert", &certificate, "--key", &key];
        let shown = if self.shows_certificate {
            &shown[..]
        } else {
            &[]
        };
        let way = [
            "--tls",
            "--insecure",
            "--no-auth-warning",
            "-h",
            self.ip,
            "-p",
            self.port,
        ];
        let words = [&way, shown, words].concat();
        let said = self.group.scene.redis(STRANGER, &words).await;
        said.unwrap_or_else(|error| format!("{error:#}"))
    }
}

/// Waits until the Duke's log tells of a stranger from the other group's pod.
async fn is_logged(group: &Group<'_>, duke: &PodView, why: &str) -> Result<()> {
    let from = group.scene.pod(STRANGER).await?.ip;
    let words = [
        "-n",
        &group.scene.namespace,
        "logs",
        &duke.name,
        "-c",
        "duke",
    ];
    patiently("the log tells of the stranger", SETTLE, async || {
        let log = group.bed.kubectl(&words).await?;
        let mut lines = log.lines();
        let is_told = lines.any(|line| {
            ["rejected an unauthenticated client", &from, why]
                .iter()
                .all(|part| line.contains(part))
        });
        ensure!(is_told, "{log}");
        Ok(())
    })
    .await
}

/// Whoever is not of the group may not say what others are denied, whatever password it tries.
async fn are_not_obeyed(group: &Group<'_>, data: &[PodView], dukes: &[PodView]) -> Result<()> {
    let password = group.bed.password(&group.scene, OTHER, "operator").await?;
    let login = ["AUTH", "operator", &password];
    for (pods, port, orders) in [
        (
            data,
            "6380",
            &[
                &["REPLICAOF", "NO", "ONE"][..],
                &["CONFIG", "SET", "masterauth", "x"],
            ][..],
        ),
        (
            dukes,
            "26379",
            &[&["SENTINEL", "FAILOVER", "mymaster"], &["DUKE", "STATUS"]],
        ),
    ] {
        for pod in pods {
            let stranger = Stranger {
                group,
                ip: &pod.ip,
                port,
                shows_certificate: true,
            };
            for order in orders {
                let said = stranger.says(order).await;
                ensure!(
                    said.contains("NOPERM") || said.contains("NOAUTH"),
                    "{}: {order:?}: {said}",
                    pod.name
                );
            }
            let said = stranger.says(&login).await;
            ensure!(said.contains("WRONGPASS"), "{}: {said}", pod.name);
        }
    }
    Ok(())
}

/// Passwords of another group are refused, and that is told.
async fn are_refused(group: &Group<'_>, data: &[PodView], dukes: &[PodView]) -> Result<()> {
    let logins = group.counted(REFUSED_LOGINS).await?;
    are_not_obeyed(group, data, dukes).await?;
    group.has_counted(REFUSED_LOGINS, logins + 3).await?;
    for duke in dukes {
        is_logged(group, duke, "WRONGPASS").await?;
    }
    for pod in data {
        let words = [
            "--tls",
            "--cacert",
            "/etc/pipeline-tls/ca.crt",
            "-p",
            "6380",
        ];
        let password = group.bed.password(&group.scene, "demo", "client").await?;
        let login = [
            "--no-auth-warning",
            "--pass",
            &password,
            "INFO",
            "errorstats",
        ];
        let said = group
            .scene
            .redis(&pod.name, &[&words[..], &login].concat())
            .await?;
        ensure!(
            said.contains("errorstat_WRONGPASS:count="),
            "{}: {said}",
            pod.name
        );
    }
    Ok(())
}

/// Where clients have to show a certificate nobody of another authority is heard at all.
async fn are_not_heard(group: &Group<'_>, data: &[PodView], duke: &PodView) -> Result<()> {
    group
        .change(&json!({ "auth": {}, "tls": { "clientAuth": "Require" } }))
        .await?;
    group.scene.ready("demo", 2 * SETTLE).await?;
    let handshakes = group.counted(REFUSED_HANDSHAKES).await?;
    for (ip, port) in data
        .iter()
        .map(|pod| (&pod.ip, "6380"))
        .chain([(&duke.ip, "26379")])
    {
        for shows_certificate in [false, true] {
            let stranger = Stranger {
                group,
                ip,
                port,
                shows_certificate,
            };
            let said = stranger.says(&["PING"]).await;
            ensure!(
                !said.contains("PONG") && !said.contains("NOAUTH"),
                "{ip}: {said}"
            );
        }
    }
    group
        .has_counted(REFUSED_HANDSHAKES, handshakes + 2)
        .await?;
    is_logged(group, duke, "certificate").await
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_with_all_that_another_group_has_move_nothing() -> Result<()> {
    let bed = Bed::get().await?;
    let spec = json!({ "auth": {}, "tls": {} });
    let group = Group::begin(&bed, "strangers", &spec).await?;
    group
        .scene
        .pipeline(
            OTHER,
            json!({ "auth": {}, "tls": {}, "pipeline": { "replicas": 1 } }),
        )
        .await?;
    group.scene.ready("demo", 2 * SETTLE).await?;
    group.scene.ready(OTHER, 2 * SETTLE).await?;
    let before = group.scene.view("demo").await?;
    let (data, dukes) = (group.data().await?, group.dukes().await?);
    let duke = dukes.first().context("there are Dukes")?;

    are_refused(&group, &data, &dukes).await?;
    are_not_heard(&group, &data, duke).await?;

    let after = group.scene.view("demo").await?;
    ensure!(
        (after.master, after.epoch) == (before.master, before.epoch),
        "the master has moved"
    );
    group.end().await
}
