//! A group with volumes that a released operator created survives the upgrade, a restart and a failover.
//!
//! The operator leaves pods from before e64697aa untouched. The tests of those releases follow a remedy from the status.

use anyhow::{Context, Result, ensure};
use integration::{
    client::run::Writer,
    cluster::operator,
    image::released::{FIFTH, FIRST, FOURTH, Release, SECOND, SIXTH},
    process, progress,
    scene::{PodView, patiently, volumes},
};
use pipeline_model::api::{image::OPERATOR, label::RESTARTED_AT};
use serde_json::{Value, json};

use crate::{
    bed::{Bed, SETTLE},
    support::{
        Group, SOME,
        group::{CLIENTS, start_writer},
        nothing_lost,
        rotation::everybody,
    },
};

mod archive;
mod defaults;

const FILL: &str = "for i = 1, ARGV[1] do redis.call('SET', 'kept:' .. i, i) end return 'OK'";
const COUNT: &str = "local n = 0 for i = 1, ARGV[1] do if redis.call('GET', 'kept:' .. i) == tostring(i) then n = n + 1 end end return n";

#[tokio::test(flavor = "multi_thread")]
async fn from_33a9d1b() -> Result<()> {
    let spec = json!({ "pipeline": { "storage": volumes("64Mi") } });
    restart_from_volumes(FIRST, &spec, "pipeline-demo-master").await
}

#[tokio::test(flavor = "multi_thread")]
async fn from_a6b0c5f1_with_password_and_tls() -> Result<()> {
    // The writers need the plaintext port. Replication, the Dukes and the key checks use TLS.
    let spec = json!({
        "auth": {}, "tls": { "plaintext": "Allowed" },
        "pipeline": { "storage": volumes("64Mi"), "customConfig": ["appendonly yes"] },
    });
    restart_from_volumes(SECOND, &spec, "pipeline-demo").await
}

#[tokio::test(flavor = "multi_thread")]
async fn from_e84b0af0_with_synchronous_replication() -> Result<()> {
    let spec = json!({ "durability": "Synchronous", "pipeline": { "storage": volumes("64Mi") } });
    Box::pin(under_release(FOURTH, async |bed| {
        let group = Group::begin(bed, "released", &spec).await?;
        let test = Upgrade::fill(&group, false).await?;
        let writers = test.start_writers("pipeline-demo").await?;
        Box::pin(test.restart_under_e3b53e21()).await?;
        progress::step("operator upgrade", test.upgrade_operator()).await?;
        stop_writers(writers).await?;
        progress::step("failover after the upgrade", test.fail_over()).await?;
        group.end().await
    }))
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn from_e64697aa_and_back_with_hostnames() -> Result<()> {
    let spec = json!({
        "discovery": { "announce": "Hostname" }, "networking": { "clusterDomain": "cluster.local" },
        "maintenance": { "growTo": { "storage": "128Mi" } }, "pipeline": { "storage": volumes("64Mi") },
    });
    Box::pin(under_release(FIFTH, async |bed| {
        let group = Group::begin(bed, "released", &spec).await?;
        let test = Upgrade::fill(&group, false).await?;
        Box::pin(test.upgrade(FIFTH)).await?;
        Box::pin(test.roll_back(FIFTH)).await?;
        progress::step("second operator upgrade", test.upgrade_operator()).await?;
        group.end().await
    }))
    .await
}

/// Replaces the cluster's operator with that of `release`, and runs `test`, which upgrades it.
pub(crate) async fn under_release(
    release: Release,
    test: impl AsyncFnOnce(&Bed) -> Result<()>,
) -> Result<()> {
    let bed = Bed::alone().await?;
    bed.cluster().load_images(&[release.image().await?]).await?;
    Box::pin(bed.without_operator(async |bed| {
        apply_manifest(bed, release).await?;
        bed.operator_leads().await?;
        test(bed).await
    }))
    .await
}

async fn apply_manifest(bed: &Bed, release: Release) -> Result<()> {
    let mut apply = bed.cluster().kubectl();
    apply.args(["apply", "--server-side", "--force-conflicts", "-f", "-"]);
    process::feed(&mut apply, &release.manifest().await?).await?;
    Ok(())
}

/// Installs the operator of `release` over another one.
async fn install(bed: &Bed, release: Release) -> Result<()> {
    bed.cluster().load_images(&[release.image().await?]).await?;
    apply_manifest(bed, release).await?;
    let (name, namespace) = operator::DEPLOYMENT;
    let rollout = ["rollout", "status", "deployment", name, "-n", namespace];
    let words = [&rollout[..], &["--timeout=5m"]].concat();
    bed.kubectl(&words).await.map(drop)
}

/// `service` is a Service that leads to the master in that release.
async fn restart_from_volumes(release: Release, spec: &Value, service: &str) -> Result<()> {
    Box::pin(under_release(release, async |bed| {
        let group = Group::begin(bed, "released", spec).await?;
        let test = Upgrade::fill(&group, spec.get("auth").is_some()).await?;
        progress::step("failover before the upgrade", test.fail_over()).await?;
        let writers = test.start_writers(service).await?;
        progress::step("refusal", Box::pin(test.is_refused())).await?;
        stop_writers(writers).await?;
        let remedy = "scale --replicas=0 deployment/duke-demo statefulset/pipeline-demo";
        group.says(&[remedy], SETTLE).await?;
        let pods = test.pods().await?;
        test.kubectl(&remedy.split(' ').collect::<Vec<_>>()).await?;
        progress::step("start from the volumes", test.are_replaced(&pods)).await?;
        test.dukes_run(OPERATOR).await?;
        let writers = test.start_writers("pipeline-demo").await?;
        progress::step("rolling restart", test.restart()).await?;
        stop_writers(writers).await?;
        progress::step("failover after the upgrade", test.fail_over()).await?;
        group.end().await
    }))
    .await
}

async fn stop_writers(writers: Vec<Writer>) -> Result<()> {
    for writer in writers {
        let report = writer.stop().await?;
        ensure!(
            report.acknowledged > 0 && report.refused_logins == 0,
            "{report:?}"
        );
        nothing_lost("a writer", &report)?;
    }
    Ok(())
}

struct Upgrade<'a> {
    group: &'a Group<'a>,
    /// The client password from before the upgrade. A group that has one also has TLS.
    password: Option<String>,
}

impl<'a> Upgrade<'a> {
    async fn fill(group: &'a Group<'a>, is_secured: bool) -> Result<Self> {
        let master = group.scene.ready("demo", SETTLE).await?.master;
        let password = if is_secured {
            Some(group.bed.password(&group.scene, "demo", "client").await?)
        } else {
            None
        };
        let test = Self { group, password };
        test.eval(&master, FILL).await?;
        test.has_every_key().await?;
        Ok(test)
    }

    /// Replaces the operator of `release`, and then the pods.
    async fn upgrade(&self, release: Release) -> Result<()> {
        progress::step("failover before the upgrade", self.fail_over()).await?;
        let writers = self.start_writers("pipeline-demo").await?;
        progress::step("operator upgrade", self.upgrade_operator()).await?;
        progress::step("loss of two old pods", self.lose_pods()).await?;
        self.dukes_run(&release.tag()).await?;
        progress::step("rolling restart", self.restart()).await?;
        self.dukes_run(OPERATOR).await?;
        stop_writers(writers).await?;
        progress::step("failover after the upgrade", self.fail_over()).await
    }

    /// Returns a group with this tree's pods and stored state to the CRD, operator and pods of `release`.
    async fn roll_back(&self, release: Release) -> Result<()> {
        let install = Box::pin(install(self.group.bed, release));
        progress::step("operator rollback", self.replace_operator(install)).await?;
        self.dukes_run(OPERATOR).await?;
        progress::step("failover after the rollback", self.fail_over()).await?;
        let writers = self.start_writers("pipeline-demo").await?;
        progress::step("rolling restart to the old pods", self.restart()).await?;
        self.dukes_run(&release.tag()).await?;
        stop_writers(writers).await
    }

    /// Checks that this tree's operator writes only the status of a group with old pods.
    async fn is_refused(&self) -> Result<()> {
        let format = "jsonpath={range .items[*]}{.metadata.name}={.metadata.resourceVersion} {end}";
        let kinds = "pods,services,secrets,configmaps,statefulsets,deployments";
        // Kubernetes may still be finishing the pod of a backup.
        let words = [
            "get",
            kinds,
            "-l",
            "kubernetes.lol/task!=backup",
            "-o",
            format,
        ];
        let before = self.kubectl(&words).await?;
        operator::install(self.group.bed.cluster()).await?;
        self.group.says(&["UnsupportedPods"], SETTLE).await?;
        self.group.bed.quiet(&self.group.scene).await?;
        let after = self.kubectl(&words).await?;
        ensure!(before == after, "the versions {before} became {after}");
        Ok(())
    }

    /// Follows the remedy that needs no outage.
    async fn restart_under_e3b53e21(&self) -> Result<()> {
        progress::step("refusal", Box::pin(self.is_refused())).await?;
        self.group.says(&["commit e3b53e21"], SETTLE).await?;
        Box::pin(install(self.group.bed, SIXTH)).await?;
        progress::step("rolling restart under e3b53e21", self.restart()).await?;
        self.dukes_run(&SIXTH.tag()).await
    }

    async fn eval(&self, pod: &str, script: &str) -> Result<String> {
        let keys = SOME.to_string();
        let mut words = Vec::new();
        if let Some(password) = &self.password {
            words.extend(["--no-auth-warning", "--pass", password, "-p", "6380"]);
            words.extend(["--tls", "--cacert", "/etc/pipeline-tls/ca.crt"]);
        }
        words.extend(["EVAL", script, "0", &keys]);
        self.group.scene.redis(pod, &words).await
    }

    async fn kubectl(&self, words: &[&str]) -> Result<String> {
        let words = [&["-n", &self.group.scene.namespace], words].concat();
        self.group.bed.kubectl(&words).await
    }

    async fn pods(&self) -> Result<Vec<PodView>> {
        Ok([self.group.data().await?, self.group.dukes().await?].concat())
    }

    /// Waits until every server has every key and the group is Ready.
    async fn has_every_key(&self) -> Result<()> {
        patiently("every server has every key", SETTLE, async || {
            for pod in self.group.data().await? {
                let found = self.eval(&pod.name, COUNT).await?;
                ensure!(found == SOME.to_string(), "{} has {found}", pod.name);
            }
            Ok(())
        })
        .await?;
        self.group.scene.ready("demo", SETTLE).await.map(drop)
    }

    async fn start_writers(&self, service: &str) -> Result<Vec<Writer>> {
        let Self { group, password } = self;
        let service = format!("{service}.{}.svc.cluster.local:6379", group.scene.namespace);
        let dukes = group.host("duke", 26379);
        let mut writers = Vec::new();
        for mut words in [vec!["--sentinel", &dukes], vec!["--address", &service]] {
            words.extend(password.iter().flat_map(|it| ["--password", it]));
            writers.push(start_writer(group.bed, CLIENTS, &words, 50).await?);
        }
        Ok(writers)
    }

    async fn fail_over(&self) -> Result<()> {
        let Group { bed, scene, .. } = self.group;
        let before = scene.ready("demo", SETTLE).await?;
        bed.kill_server(scene, &before.master).await?;
        self.group.has_master_after(before.epoch).await?;
        self.has_every_key().await?;
        bed.quiet(scene).await
    }

    /// What an upgrade must leave as it is: processes, Services, volume claims, CAs and the number of bootstraps.
    async fn identities(&self) -> Result<Vec<String>> {
        let format = r#"jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.data.ca\.crt}{"\n"}{end}"#;
        let objects = self
            .kubectl(&["get", "service,pvc,secret", "-o", format])
            .await?;
        let pipeline = self.group.scene.pipelines().get("demo").await?;
        let status = &pipeline.data["status"];
        let bootstraps = status
            .get("seedGeneration")
            .or_else(|| status.get("generation"));
        let others = [
            format!("bootstraps {bootstraps:?}"),
            format!("processes {:?}", everybody(self.group).await?),
        ];
        Ok(objects.lines().map(str::to_owned).chain(others).collect())
    }

    async fn upgrade_operator(&self) -> Result<()> {
        let install = Box::pin(operator::install(self.group.bed.cluster()));
        self.replace_operator(install).await
    }

    /// Checks that the operator from `install` takes the group over and restarts nothing.
    async fn replace_operator(&self, install: impl Future<Output = Result<()>>) -> Result<()> {
        let Group { bed, scene, .. } = self.group;
        let mut before = self.identities().await?;
        install.await?;
        self.group.says(&["UpdateAvailable"], SETTLE).await?;
        self.has_every_key().await?;
        bed.quiet(scene).await?;
        let after = self.identities().await?;
        before.retain(|it| !after.contains(it));
        ensure!(before.is_empty(), "the other operator changed {before:?}");
        Ok(())
    }

    /// A Duke and a replica return with the release's template and the new operator's configuration.
    async fn lose_pods(&self) -> Result<()> {
        let pods = self.pods().await?;
        let mut lost = Vec::new();
        for role in ["duke", "replica"] {
            let pod = pods.iter().find(|pod| pod.role == role);
            let pod = pod.with_context(|| format!("no {role} among {pods:?}"))?;
            self.group.scene.delete_pod(&pod.name, false).await?;
            lost.push(pod.clone());
        }
        self.are_replaced(&lost).await
    }

    async fn restart(&self) -> Result<()> {
        let pods = self.pods().await?;
        let annotation = format!("{RESTARTED_AT}={}", jiff::Timestamp::now());
        self.kubectl(&["annotate", "--overwrite", "pipeline", "demo", &annotation])
            .await?;
        self.are_replaced(&pods).await
    }

    async fn are_replaced(&self, old: &[PodView]) -> Result<()> {
        patiently("the pods are replaced", 2 * SETTLE, async || {
            let pods = self.pods().await?;
            let is_done = |pod: &PodView| pod.ready && old.iter().all(|it| it.uid != pod.uid);
            ensure!(
                pods.len() == 6 && pods.iter().all(is_done),
                "{}",
                self.group.said().await?
            );
            Ok(())
        })
        .await?;
        self.has_every_key().await
    }

    async fn dukes_run(&self, image: &str) -> Result<()> {
        let format = "jsonpath={.items[*].spec.containers[0].image}";
        let words = [
            "get",
            "pod",
            "-l",
            "kubernetes.lol/component=duke",
            "-o",
            format,
        ];
        let images = self.kubectl(&words).await?;
        ensure!(images == [image; 3].join(" "), "the Dukes run {images}");
        Ok(())
    }
}
