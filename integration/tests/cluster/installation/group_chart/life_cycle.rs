//! One release of `example/application` from installation to reinstallation, managed only with Helm and the plugin.

use anyhow::{Context as _, Result, bail, ensure};
use integration::scene::patiently;
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, api::EvictParams};
use pipeline_model::api::image;

use super::{PARENT, Release};
use crate::{
    backup::restore::{CLAIM, listed, plugin},
    bed::{Bed, SETTLE},
    support::Group,
};

const NAME: &str = "shop-redis";
const FIRST_POD: &str = "pipeline-shop-redis-0";

/// What the release must keep.
struct Kept<'a> {
    release: &'a Release<'a>,
    group: Group<'a>,
    password: String,
    backups: Vec<String>,
}

impl Kept<'_> {
    /// Checks the data and the password, and that a new backup joins all earlier ones in the store.
    async fn check(&mut self, step: &str) -> Result<()> {
        let release = self.release;
        let ready = release.scene.ready(NAME, 2 * SETTLE).await;
        ready.with_context(|| step.to_owned())?;
        let order = release.ask("GET order").await?;
        ensure!(order == "paid", "{step}: the order is {order:?}");
        let is_same = password(release).await? == self.password;
        ensure!(is_same, "{step}: the password has changed");
        patiently(step, 2 * SETTLE, async || {
            let view = release.scene.view(NAME).await?;
            let found = view.conditions.get("BackedUp");
            ensure!(found.is_some_and(|it| it.0 == "True"), "{found:?}");
            Ok(())
        })
        .await?;
        let output = plugin(&self.group, &format!("backup {NAME}")).await?;
        let line = format!("backups {NAME} --all");
        let listing = listed(&self.group, &line, |_| true).await?;
        let stored: Vec<String> = listing.backups.into_iter().map(|it| it.id).collect();
        let has_new = stored.iter().any(|id| output.contains(id));
        let has_former = self.backups.iter().all(|id| stored.contains(id));
        ensure!(has_new && has_former, "{step}: {stored:?} after {output}");
        self.backups = stored;
        Ok(())
    }
}

async fn password(release: &Release<'_>) -> Result<String> {
    let secret = format!("secret/pipeline-{NAME}-binding");
    let words = ["get", &secret, "-o", "jsonpath={.data.password}"];
    release.kubectl(&words).await
}

/// Evicts the only pod with one request, and waits for its successor.
async fn evict(release: &Release<'_>) -> Result<()> {
    let scene = &release.scene;
    let evicted = scene.pod(FIRST_POD).await?.uid;
    let pods: Api<Pod> = Api::namespaced(scene.client.clone(), &scene.namespace);
    pods.evict(FIRST_POD, &EvictParams::default()).await?;
    patiently("a new pod serves alone", 2 * SETTLE, async || {
        let pods = scene.pods(NAME, "pipeline").await?;
        let is_replaced = matches!(&pods[..], [it] if it.ready && it.uid != evicted);
        ensure!(is_replaced, "{pods:?}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_keeps_its_data_password_and_backups_until_after_a_reinstall() -> Result<()> {
    let bed = Bed::get().await?;
    let release = Release::new(&bed, "chart-life-cycle", PARENT).await?;
    let scene = &release.scene;
    scene.apply(CLAIM).await?;
    let installed = format!(
        "image={},redis.spec.backup.store.claimName=backups",
        image::REDIS
    );
    release.deploy(&installed).await?;
    ensure!(release.ask("SET order paid").await? == "OK");
    let mut kept = Kept {
        release: &release,
        group: Group::of(&bed, scene.clone()),
        password: password(&release).await?,
        backups: Vec::new(),
    };
    ensure!(!kept.password.is_empty());
    Box::pin(kept.check("install")).await?;

    let pod = scene.pod(FIRST_POD).await?.uid;
    let upgraded = format!("{installed},redis.spec.pipeline.config.databases=4");
    release.deploy(&upgraded).await?;
    ensure!(scene.pod(FIRST_POD).await?.uid != pod, "Helm did not wait");
    Box::pin(kept.check("upgrade")).await?;

    // The spec is valid, but no node can run its pods.
    let bad = format!("{upgraded},redis.spec.pipeline.resources.requests.cpu=9999000m");
    let words = [
        "upgrade",
        "shop",
        PARENT,
        "--wait",
        "--timeout=45s",
        "--set",
        &bad,
    ];
    let Err(error) = release.helm(&words).await else {
        bail!("Helm reported a bad upgrade as ready");
    };
    ensure!(format!("{error:#}").contains(NAME), "{error:#}");
    ensure!(release.ask("GET order").await? == "paid");
    release.helm(&["rollback", "shop", "2", "--wait"]).await?;
    Box::pin(kept.check("rollback")).await?;

    Box::pin(evict(&release)).await?;
    Box::pin(kept.check("eviction")).await?;

    ensure!(release.ask("SET order lost").await? == "OK");
    let backup = kept.backups.iter().max().context("there is no backup")?;
    let line = format!("restore {NAME} --in-place --backup {backup} --yes");
    plugin(&kept.group, &line).await?;
    Box::pin(kept.check("restore")).await?;

    let grown = format!("{upgraded},redis.size=replicated");
    release.deploy(&grown).await?;
    ensure!(scene.pods(NAME, "pipeline").await?.len() == 3);
    Box::pin(kept.check("growth")).await?;

    ensure!(release.ask("SET last write").await? == "OK");
    release.helm(&["uninstall", "shop", "--wait"]).await?;
    patiently("the data pods are gone", SETTLE, async || {
        let pods = scene.pods(NAME, "pipeline").await?;
        ensure!(pods.is_empty(), "{pods:?}");
        Ok(())
    })
    .await?;
    release.deploy(&grown).await?;
    Box::pin(kept.check("reinstall")).await?;
    ensure!(release.ask("GET last").await? == "write");
    kept.group.end().await
}
