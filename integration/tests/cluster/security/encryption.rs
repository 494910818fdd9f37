//! TLS: begun under clients that write, made the only way, renewed, kept whatever happens to Secrets, and ended.

use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use integration::scene::patiently;
use pipeline_model::certificate::Authority;
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group, MASTERLESS, figure,
        rotation::{
            EFFECT, are_refused, authority, done, everybody, nothing_failed, order, passwords,
            renew, with_own_certificate,
        },
        secrecy::nobody_told,
    },
};

/// Where pods find the authority.
const CA: &str = "/etc/pipeline-tls/ca.crt";

fn plaintext(word: &str) -> Value {
    json!({ "tls": { "plaintext": word } })
}

/// What every server says by TLS, or without it.
async fn greetings(group: &Group<'_>, secured: bool) -> Result<Vec<String>> {
    let tls = ["--tls", "--cacert", CA, "-p", "6380", "PING"];
    let words = if secured { &tls[..] } else { &["PING"] };
    let mut said = Vec::new();
    for pod in group.data().await? {
        let answer = group.scene.redis(&pod.name, words).await;
        said.push(answer.unwrap_or_else(|error| format!("{error:#}")));
    }
    Ok(said)
}

pub(super) async fn all_say(group: &Group<'_>, secured: bool, word: &str) -> Result<()> {
    let what = format!("all say {word}, by TLS: {secured}");
    patiently(&what, SETTLE, async || {
        let said = greetings(group, secured).await?;
        let all = said.len() == 3 && said.iter().all(|answer| answer.contains(word));
        ensure!(all, "{said:?}");
        Ok(())
    })
    .await
}

/// A client of the Service that names the host it looks for, and keeps its connection for as long as it has one: writes for
/// some seconds, and prints for how many milliseconds no write succeeded at the longest. One that comes anew for each write
/// may find a Service without a master for a moment, with TLS or without.
const WRITES: &str = r#"
while [ $SECONDS -lt 6 ]; do
    echo "SET written $SECONDS"
    sleep 0.01
done | redis-cli --tls --cacert /etc/pipeline-tls/ca.crt --sni pipeline-demo -h pipeline-demo -p 6380 2>&1 | {
    worst=0
    last=$(date +%s%3N)
    while read -r said; do
        [ "$said" = OK ] || continue
        now=$(date +%s%3N)
        [ $((now - last)) -le $worst ] || worst=$((now - last))
        last=$now
    done
    echo $worst
}
"#;

/// Kills the master's server while somebody writes by the Service.
async fn clients_follow_a_killed_master(bed: &Bed, group: &Group<'_>) -> Result<()> {
    let master = group.scene.view("demo").await?.master;
    let pods = group.data().await?;
    let other = pods.iter().find(|pod| pod.name != master);
    let other = other.context("there are replicas")?;
    let command = ["bash", "-c", WRITES];
    let writes = group.scene.exec(&other.name, "pipeline", &command);
    let kill = async {
        let written = ["--tls", "--cacert", CA, "-p", "6380", "GET", "written"];
        patiently("somebody writes", SETTLE, async || {
            let second = group.scene.redis(&master, &written).await?;
            ensure!(second.trim().parse::<u32>()? > 0, "it has only begun");
            Ok(())
        })
        .await?;
        bed.kill_server(&group.scene, &master).await
    };
    let (writes, killed) = tokio::join!(writes, kill);
    killed?;
    let gap: u64 = writes?.trim().parse()?;
    figure("no write by TLS and the Service after a kill for, ms", gap);
    group.has_another_master(&master).await
}

/// The uids of all data pods: none of them is replaced while these stay the same.
pub(super) async fn uids(group: &Group<'_>) -> Result<Vec<String>> {
    let pods = group.data().await?.into_iter();
    Ok(pods.map(|pod| pod.uid).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_begins_to_encrypt_under_clients_that_write_and_ends_it_again() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::begin(&bed, "encryption", &json!({})).await?;
    group.scene.ready("demo", SETTLE).await?;
    let client = group.writes_by_sentinel(100).await?;

    // By the steps of docs/tls.md.
    group.change(&plaintext("Allowed")).await?;
    group.scene.ready("demo", SETTLE).await?;
    all_say(&group, true, "PONG").await?;
    all_say(&group, false, "PONG").await?;
    let report = client.stop().await?;
    figure("gap while pods get certificates, ms", report.gap_ms);
    ensure!(
        u128::from(report.gap_ms) <= MASTERLESS.as_millis(),
        "{report:?}"
    );

    let before = uids(&group).await?;
    group.change(&plaintext("Denied")).await?;
    all_say(&group, false, "refused").await?;
    all_say(&group, true, "PONG").await?;
    group.scene.ready("demo", SETTLE).await?;
    let said = group.plugin(&["cli", "demo", "--", "PING"]).await?;
    ensure!(said == "PONG\n", "{said}");

    // A Secret that is not there changes nothing.
    group
        .change(&json!({ "tls": { "secretName": "missing" } }))
        .await?;
    group
        .says(&["CertificateUnusable", "does not exist"], SETTLE)
        .await?;
    all_say(&group, true, "PONG").await?;
    group.change(&plaintext("Denied")).await?;
    group.scene.ready("demo", SETTLE).await?;

    // A Secret of ours that somebody deletes is written again as it was.
    let namespace = group.scene.namespace.as_str();
    let forget = ["delete", "secret", "pipeline-demo-ca", "-n", namespace];
    group.bed.kubectl(&forget).await?;
    group.scene.ready("demo", SETTLE).await?;
    clients_follow_a_killed_master(&bed, &group).await?;
    group.scene.ready("demo", SETTLE).await?;
    all_say(&group, true, "PONG").await?;
    ensure!(uids(&group).await? == before, "a pod was replaced");

    group.change(&plaintext("Allowed")).await?;
    all_say(&group, false, "PONG").await?;
    group.change(&json!({})).await?;
    group.scene.ready("demo", SETTLE).await?;
    all_say(&group, false, "PONG").await?;
    group.end().await
}

/// Gives the group a certificate of this authority, and waits until everybody presents it and trusts nobody else. Returns a
/// line of its key.
async fn is_renewed(group: &Group<'_>, authority: &Authority, what: &str) -> Result<String> {
    let (made, begun) = (renew(group, authority).await?, Instant::now());
    let wanted = format!("{}{}", made.chain, authority.certificate);
    patiently("pods have the certificate", SETTLE, async || {
        for pod in group.data().await? {
            let command = ["cat", "/etc/pipeline-tls/tls.crt", CA];
            let found = group.scene.exec(&pod.name, "pipeline", &command).await?;
            ensure!(found.split_whitespace().eq(wanted.split_whitespace()));
        }
        Ok(())
    })
    .await?;
    group.scene.ready("demo", SETTLE).await?;
    let took = begun.elapsed();
    figure(&format!("{what}: full effect, s"), took.as_secs());
    all_say(group, true, "PONG").await?;
    for duke in group.dukes().await? {
        let words = [
            "--tls", "--cacert", CA, "-h", &duke.ip, "-p", "26379", "PING",
        ];
        let said = group.scene.redis("pipeline-demo-0", &words).await?;
        ensure!(said == "PONG", "{}: {said}", duke.name);
    }
    // The first line is much the same in all keys.
    let line = made.key.lines().nth(2).context("a key has lines")?;
    Ok(line.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn certificate_authority_and_passwords_are_changed_without_a_restart() -> Result<()> {
    let bed = Bed::get().await?;
    let mut spec = with_own_certificate()?;
    spec["pipeline"] = json!({ "exporter": { "enabled": true } });
    let (group, first) = (Group::begin(&bed, "renewal", &spec).await?, authority()?);
    renew(&group, &first).await?;
    group.scene.ready("demo", SETTLE).await?;
    let (pods, former) = (everybody(&group).await?, passwords(&group).await?);
    let writer = group.writes_by_sentinel(50).await?;

    is_renewed(&group, &first, "a certificate").await?;
    let key = is_renewed(&group, &authority()?, "an authority").await?;
    order(&group).await?;
    done(&group, EFFECT).await?;
    are_refused(&group, &former).await?;

    for pod in group.data().await? {
        let told = bed.fetch_from(&pod.ip, 9121, "/metrics").await?;
        ensure!(told.contains("\nredis_up 1\n"), "{}: {told}", pod.name);
    }
    ensure!(everybody(&group).await? == pods, "a pod was restarted");
    nothing_failed("a client of the Dukes", &writer.stop().await?)?;
    let secrets = former.values().chain([&key]).map(String::as_str);
    nobody_told(&group, &secrets.collect::<Vec<_>>()).await?;
    group.end().await
}
