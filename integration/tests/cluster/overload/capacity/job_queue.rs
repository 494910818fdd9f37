//! A job queue on default settings does not notice the forks of a full group.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;

use super::{
    full::{Case, Full},
    replace_replica, rewrite_aof,
};
use crate::{
    backup::restore::{CLAIM, plugin},
    bed::Bed,
    clients::job_queues::{BULLMQ, Queue, ROUTES, catch_up, install},
    support::{Group, diagnosis::diagnosed, figure},
};

#[tokio::test(flavor = "multi_thread")]
async fn bullmq_runs_through_the_forks_of_a_full_group_without_an_error() -> Result<()> {
    let applications = install().await?;
    let bed = Bed::alone().await?;
    let mut case = Case::new("full-job-queue", 512);
    // The jobs need room.
    case.percent = 90;
    case.spec["backup"] = json!({ "store": { "claimName": "backups" } });
    let group = Group::of(&bed, bed.scene(case.namespace).await?);
    group.scene.apply(CLAIM).await?;
    diagnosed(&bed, &group.scene, async {
        let full = Box::pin(Full::create(&group, case)).await?;
        let mut queues = Vec::new();
        for route in ROUTES {
            let queue = Queue::start(&group, applications.path(), BULLMQ, route, queues.len())?;
            queues.push(queue);
        }
        keep_working(&mut queues, "the start").await?;
        full.planned("AOF rewrite", rewrite_aof(&full)).await?;
        keep_working(&mut queues, "the AOF rewrite").await?;
        full.planned("backup", async {
            let output = plugin(&group, "backup demo").await?;
            ensure!(output.contains("is verified"), "{output}");
            Ok(())
        })
        .await?;
        keep_working(&mut queues, "the backup").await?;
        full.planned("full sync", replace_replica(&full)).await?;
        keep_working(&mut queues, "the full sync").await?;
        for queue in queues {
            let completed = queue.jobs("completed").len();
            figure(&format!("{}: jobs", queue.name), completed);
        }
        full.has_every_key().await
    })
    .await?;
    group.end().await
}

/// No worker has exited, and every job completes. The producers and the library print nothing but errors.
async fn keep_working(queues: &mut [Queue], after: &str) -> Result<()> {
    let result = catch_up(queues).await;
    result.with_context(|| format!("after {after}"))?;
    for queue in queues {
        let log = queue.read("log");
        ensure!(log.is_empty(), "after {after}, {}: {log}", queue.name);
    }
    Ok(())
}
