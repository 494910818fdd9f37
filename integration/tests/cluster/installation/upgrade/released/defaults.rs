//! Groups of a release without safe defaults keep their logins, pods, volumes and limits under this operator.
//!
//! The manifests go to kubectl and Helm unchanged, because the test depends on which fields they omit.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use futures::future::{join_all, try_join_all};
use integration::{
    cluster::operator,
    image::released::SIXTH,
    place, process, progress,
    scene::{Scene, patiently},
};
use pipeline_model::api::label::RESTARTED_AT;
use serde_json::{Value, json};
use tempfile::TempDir;

use self::observed::{Process, Protections};
use super::under_release;
use crate::{
    bed::{Bed, SETTLE},
    support::diagnosis::diagnosed,
};

mod observed;
mod recorded;

const CHART: &str = "charts/pipeline";
/// With two shards, each has one of these keys.
const KEYS: [&str; 2] = ["a", "b"];

#[tokio::test(flavor = "multi_thread")]
async fn from_e3b53e21_without_gaining_the_defaults_of_new_groups() -> Result<()> {
    let work = TempDir::new()?;
    let released = SIXTH.source(work.path()).await?.folder;
    Box::pin(under_release(SIXTH, async |bed| {
        let create = |case| Box::pin(OldGroup::create(bed, case, &released));
        let groups = try_join_all(cases().map(create)).await?;
        let install = Box::pin(operator::install(bed.cluster()));
        progress::step("operator upgrade", install).await?;
        let tests = groups.iter().map(|group| {
            let Installation { scene, .. } = &group.installation;
            diagnosed(bed, scene, group.test())
        });
        join_all(tests).await.into_iter().collect()
    }))
    .await
}

/// How a user installs the group `demo`.
enum Manifest {
    Pipeline(Value),
    Sharded(Value),
    /// The chart `pipeline`, with values as `--set` takes them.
    Chart(&'static str),
}

struct Case {
    namespace: &'static str,
    manifest: Manifest,
    has_password: bool,
    claims: usize,
}

fn cases() -> [Case; 5] {
    let case = |namespace: &'static str, manifest, has_password, claims| Case {
        namespace,
        manifest,
        has_password,
        claims,
    };
    let storage = json!({ "size": "64Mi" });
    let volume = json!({ "pipeline": { "storage": storage } });
    // New groups are `Bounded` from two pods, and those of the release from three.
    let shard =
        json!({ "pipeline": { "replicas": 2, "storage": storage }, "duke": { "replicas": 1 } });
    let shards = json!({ "shards": 2, "template": shard });
    let disabled = "password.enabled=false,volume.enabled=false";
    [
        case("old-empty", Manifest::Pipeline(json!({})), false, 0),
        case("old-volume", Manifest::Pipeline(volume), false, 3),
        case("old-shards", Manifest::Sharded(shards), false, 4),
        case("old-chart", Manifest::Chart("size=single"), true, 1),
        case("old-chart-disabled", Manifest::Chart(disabled), false, 0),
    ]
}

/// A manifest in its namespace.
struct Installation<'a> {
    bed: &'a Bed,
    scene: Scene,
    manifest: Manifest,
}

impl Installation<'_> {
    fn kind(&self) -> &'static str {
        match self.manifest {
            Manifest::Pipeline(_) | Manifest::Chart(_) => "Pipeline",
            Manifest::Sharded(_) => "ShardedPipeline",
        }
    }

    async fn kubectl(&self, words: &[&str]) -> Result<String> {
        let words = [&["-n", &self.scene.namespace], words].concat();
        self.bed.kubectl(&words).await
    }

    async fn helm(&self, tree: &Path, words: &[&str]) -> Result<String> {
        let words = [words, &["-n", &self.scene.namespace]].concat();
        Box::pin(self.bed.helm(tree, &words)).await
    }

    /// Applies the manifest, with the chart of the source tree `tree`, and waits until the group is Ready.
    async fn apply(&self, tree: &Path) -> Result<()> {
        match &self.manifest {
            Manifest::Pipeline(spec) | Manifest::Sharded(spec) => {
                let object = json!({
                    "apiVersion": "kubernetes.lol/v1", "kind": self.kind(), "metadata": { "name": "demo" }, "spec": spec,
                });
                let mut apply = self.bed.cluster().kubectl();
                apply.args(["apply", "-n", &self.scene.namespace, "-f", "-"]);
                process::feed(&mut apply, &object.to_string()).await?;
            }
            Manifest::Chart(values) => {
                let words = ["upgrade", "--install", "demo", CHART];
                self.helm(tree, &[&words[..], &["--set", values]].concat())
                    .await?;
            }
        }
        self.wait_until_ready().await
    }

    async fn wait_until_ready(&self) -> Result<()> {
        let api = match self.manifest {
            Manifest::Pipeline(_) | Manifest::Chart(_) => self.scene.pipelines(),
            Manifest::Sharded(_) => self.scene.sharded_pipelines(),
        };
        patiently("the group is Ready", 2 * SETTLE, async || {
            let object = api.get("demo").await?;
            let status = &object.data["status"];
            let is_current = status["observedGeneration"].as_i64() == object.metadata.generation;
            let (phase, reason) = (&status["phase"], &status["phaseReason"]);
            ensure!(is_current && phase == "Ready", "{phase}: {reason}");
            Ok(())
        })
        .await
    }

    /// Deletes what the manifest created, and waits until the pods and owned objects are gone.
    async fn delete(&self) -> Result<()> {
        if let Manifest::Chart(_) = self.manifest {
            self.helm(place::workspace(), &["uninstall", "demo"])
                .await?;
        } else {
            self.kubectl(&["delete", self.kind(), "demo"]).await?;
        }
        self.has_no("pipeline,statefulset,deployment,pod").await
    }

    async fn has_no(&self, kinds: &str) -> Result<()> {
        patiently(&format!("no {kinds} is left"), SETTLE, async || {
            let left = self.kubectl(&["get", kinds, "-o", "name"]).await?;
            ensure!(left.trim().is_empty(), "{left}");
            Ok(())
        })
        .await
    }
}

/// A group, and what it had under the released operator.
struct OldGroup<'a> {
    installation: Installation<'a>,
    protections: Protections,
    processes: Vec<Process>,
}

impl<'a> OldGroup<'a> {
    async fn create(bed: &'a Bed, case: Case, released: &Path) -> Result<Self> {
        let installation = Installation {
            bed,
            scene: bed.scene(case.namespace).await?,
            manifest: case.manifest,
        };
        let applied = Box::pin(installation.apply(released)).await;
        applied.context(case.namespace)?;
        let scene = &installation.scene;
        bed.quiet(scene).await?;
        let protections = Box::pin(Protections::of(scene)).await?;
        ensure!(
            protections.password.is_some() == case.has_password
                && protections.claims.len() == case.claims,
            "{}: {protections:?}",
            case.namespace
        );
        let password = protections.password.as_deref();
        for key in KEYS {
            let reply = observed::ask_master(scene, password, &["SET", key, "kept"]).await?;
            ensure!(reply == "OK", "{}: {reply}", case.namespace);
        }
        Ok(Self {
            processes: Box::pin(observed::processes(scene, password)).await?,
            protections,
            installation,
        })
    }

    /// Everything that follows the operator upgrade.
    async fn test(&self) -> Result<()> {
        let Installation { bed, scene, .. } = &self.installation;
        let name = |step: &str| format!("{}: {step}", scene.namespace);
        progress::step(&name("takeover"), Box::pin(self.is_taken_over())).await?;
        progress::step(&name("same manifest"), Box::pin(self.apply_again())).await?;
        progress::step(&name("rolling update"), Box::pin(self.restart())).await?;
        progress::step(&name("recreation"), Box::pin(self.recreate())).await?;
        bed.end(scene).await
    }

    async fn is_taken_over(&self) -> Result<()> {
        let scene = &self.installation.scene;
        patiently("the new operator reports its image", SETTLE, async || {
            for pipeline in observed::pipelines(scene).await? {
                let conditions = pipeline.data["status"]["conditions"].to_string();
                ensure!(conditions.contains("UpdateAvailable"), "{conditions}");
            }
            Ok(())
        })
        .await?;
        self.is_untouched().await
    }

    /// For a chart, this is the upgrade to the current one, which writes `noPassword` and `emptyDir` where the release omitted fields.
    async fn apply_again(&self) -> Result<()> {
        let (installation, tree) = (&self.installation, place::workspace());
        if let Manifest::Chart(_) = installation.manifest {
            let words = [
                "upgrade",
                "demo",
                CHART,
                "--dry-run=server",
                "--set",
                "size=sharded",
            ];
            let outcome = format!("{:?}", installation.helm(tree, &words).await);
            ensure!(
                outcome.contains("would replace Pipeline demo"),
                "the chart ignores the guard that the release installed: {outcome}"
            );
        }
        installation.apply(tree).await?;
        self.is_untouched().await
    }

    async fn restart(&self) -> Result<()> {
        let installation = &self.installation;
        let annotation = format!("{RESTARTED_AT}={}", jiff::Timestamp::now());
        let words = ["annotate", installation.kind(), "demo", &annotation];
        installation.kubectl(&words).await?;
        patiently("all pods are replaced", 3 * SETTLE, async || {
            let now = self.current_processes().await?;
            let is_new = |pod: &Process| self.processes.iter().all(|old| old.uid != pod.uid);
            let is_done = now.len() == self.processes.len() && now.iter().all(is_new);
            ensure!(is_done, "{now:?}");
            Ok(())
        })
        .await?;
        self.keeps_protections().await?;
        self.keeps_keys().await
    }

    async fn recreate(&self) -> Result<()> {
        let installation = &self.installation;
        let has_volumes = !self.protections.claims.is_empty();
        installation.delete().await?;
        if !has_volumes {
            installation.has_no("pvc,secret").await?;
        }
        installation.apply(place::workspace()).await?;
        if has_volumes {
            self.keeps_protections().await?;
            self.keeps_keys().await
        } else if let Manifest::Chart(_) = installation.manifest {
            // The group is new, but the chart declines the defaults.
            self.keeps_protections().await
        } else {
            self.has_the_defaults().await
        }
    }

    async fn current_processes(&self) -> Result<Vec<Process>> {
        let password = self.protections.password.as_deref();
        Box::pin(observed::processes(&self.installation.scene, password)).await
    }

    async fn is_untouched(&self) -> Result<()> {
        let Installation { bed, scene, .. } = &self.installation;
        bed.quiet(scene).await?;
        self.keeps_protections().await?;
        let (before, now) = (&self.processes, &self.current_processes().await?);
        ensure!(before == now, "{before:?}\nbecame\n{now:?}");
        self.keeps_keys().await
    }

    /// Waits, because a group of one pod deletes the PVC of its borrowed replica last.
    async fn keeps_protections(&self) -> Result<()> {
        self.installation.wait_until_ready().await?;
        let before = &self.protections;
        patiently("the group is as it was", SETTLE, async || {
            let now = &Box::pin(Protections::of(&self.installation.scene)).await?;
            ensure!(before == now, "{before:?}\nbecame\n{now:?}");
            Ok(())
        })
        .await
    }

    async fn keeps_keys(&self) -> Result<()> {
        let password = self.protections.password.as_deref();
        for key in KEYS {
            let words = ["GET", key];
            let value = observed::ask_master(&self.installation.scene, password, &words).await?;
            ensure!(value == "kept", "the key {key} is {value:?}");
        }
        Ok(())
    }

    /// A group without a password or PVC leaves nothing behind, so its manifest creates a new group.
    async fn has_the_defaults(&self) -> Result<()> {
        let now = Box::pin(Protections::of(&self.installation.scene)).await?;
        let sizes: Vec<_> = now.claims.iter().map(|it| &it.size).collect();
        ensure!(now.password.is_some() && sizes == ["4Gi"; 3], "{now:?}");
        ensure!(now.servers.len() == 3, "{now:?}");
        for server in &now.servers {
            let is_safe = server.needs_login && server.has_aof && server.has_maxmemory;
            let limit = &server.resources["limits"]["memory"];
            ensure!(is_safe && limit == "512Mi", "{server:?}");
        }
        ensure!(now.durabilities == ["Bounded"], "{now:?}");
        Ok(())
    }
}
