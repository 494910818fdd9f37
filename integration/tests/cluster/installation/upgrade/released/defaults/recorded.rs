//! Groups with recorded defaults keep their pods and writes under this operator, and stop taking periodic snapshots.

use anyhow::{Result, ensure};
use futures::future::{join_all, try_join_all};
use integration::{
    client::run::Writer, cluster::operator, image::released::SEVENTH, progress, scene::patiently,
};
use serde_json::json;
use tempfile::TempDir;

use super::{Case, Installation, Manifest, OldGroup};
use crate::{
    bed::SETTLE,
    installation::upgrade::released::{stop_writers, under_release},
    support::{
        diagnosis::diagnosed,
        group::{CLIENTS, start_writer},
    },
};

#[tokio::test(flavor = "multi_thread")]
async fn from_466ab30d_without_a_restart_or_a_lost_write() -> Result<()> {
    let work = TempDir::new()?;
    let released = SEVENTH.source(work.path()).await?.folder;
    Box::pin(under_release(SEVENTH, async |bed| {
        let create = |case| Box::pin(OldGroup::create(bed, case, &released));
        let groups = try_join_all(cases().map(create)).await?;
        let writers = try_join_all(groups.iter().map(OldGroup::start_writer)).await?;
        let install = Box::pin(operator::install(bed.cluster()));
        progress::step("operator upgrade", install).await?;
        let tests = groups.iter().zip(writers).map(|(group, writer)| {
            let Installation { scene, .. } = &group.installation;
            diagnosed(bed, scene, group.test_with(writer))
        });
        join_all(tests).await.into_iter().collect()
    }))
    .await
}

fn cases() -> [Case; 3] {
    let case = |namespace: &'static str, manifest, claims| Case {
        namespace,
        manifest,
        has_password: true,
        claims,
    };
    let cache = json!({ "pipeline": { "config": { "maxmemory-policy": "allkeys-lru" } } });
    [
        case("recorded-default", Manifest::Pipeline(json!({})), 3),
        case("recorded-one-pod", Manifest::Chart("size=single"), 1),
        case("recorded-cache", Manifest::Pipeline(cache), 0),
    ]
}

impl OldGroup<'_> {
    async fn start_writer(&self) -> Result<Writer> {
        let Installation { bed, scene, .. } = &self.installation;
        let service = format!("pipeline-demo.{}.svc.cluster.local:6379", scene.namespace);
        let password = self.protections.password.as_deref().unwrap_or_default();
        let words = ["--address", &service, "--password", password];
        start_writer(bed, CLIENTS, &words, 50).await
    }

    /// Everything that follows the operator upgrade. `writer` has run since before it.
    async fn test_with(&self, writer: Writer) -> Result<()> {
        let Installation { bed, scene, .. } = &self.installation;
        let name = |step: &str| format!("{}: {step}", scene.namespace);
        // This comes first, so that the next step notices a restart for the sake of the directive.
        progress::step(&name("old servers"), Box::pin(self.has_new_save())).await?;
        progress::step(&name("takeover"), Box::pin(self.is_taken_over())).await?;
        stop_writers(vec![writer]).await?;
        let writer = self.start_writer().await?;
        progress::step(&name("rolling update"), Box::pin(self.restart())).await?;
        stop_writers(vec![writer]).await?;
        progress::step(&name("new servers"), Box::pin(self.has_new_save())).await?;
        bed.end(scene).await
    }

    /// A server with an AOF saves only when it stops, and a cache without a PVC never does.
    async fn has_new_save(&self) -> Result<()> {
        let Installation { bed, scene, .. } = &self.installation;
        let is_cache = self.protections.claims.is_empty();
        let expected = if is_cache { "" } else { "315360000 1" };
        patiently(&format!("save is {expected:?}"), SETTLE, async || {
            let pods = scene.pods("demo", "pipeline").await?;
            ensure!(pods.len() == self.protections.servers.len(), "{pods:?}");
            for pod in pods {
                let found = bed.setting(scene, &pod.name, "save").await?;
                ensure!(found == expected, "{} has {found:?}", pod.name);
            }
            Ok(())
        })
        .await
    }
}
