//! The command `top`: shows the masters' load, which a temporary pod for each shard reads.

use std::time::Duration;

use anyhow::bail;
use futures::future::try_join_all;
use jiff::Timestamp;
use kube::ResourceExt as _;
use pipeline_mover_api::{
    session::{Event, Request},
    usage::{Load, Watch},
};
use tokio::time::timeout;

use self::{
    report::{Part, Report},
    throttling::Throttling,
    workloads::Workloads,
};
use super::{
    arguments::data::TopArguments,
    inspection::{self, has_replicas, with_current_image},
};
use crate::{
    api::{Durability, Pipeline},
    plugin::{
        cluster::{
            Cluster,
            group::Group,
            session::{self, Interrupted, PodRequest, Session, pod},
        },
        output::{chart::WIDTH, say, terminal, written},
    },
};

mod report;
mod throttling;
mod workloads;

const INTERVAL_MILLIS: u64 = 2000;
/// The height of a screen that goes to a file or a pipe.
const HEIGHT: usize = 60;

pub(super) async fn run(cluster: &Cluster, arguments: &TopArguments) -> anyhow::Result<()> {
    let group = &Box::pin(Group::resolve(cluster, arguments.name.as_deref())).await?;
    let pipelines = &inspection::pipelines(cluster, group).await?;
    let watch = async |image: Option<&str>| {
        let requests = requests(cluster, group, pipelines, image).await?;
        let all = session::run_all(cluster, &requests, async |sessions| {
            Box::pin(show(cluster, group, pipelines, arguments, sessions)).await
        });
        Box::pin(all).await
    };
    match with_current_image(cluster, arguments.image.as_deref(), watch).await {
        Err(error) if error.is::<Interrupted>() && !is_once(arguments) => Ok(()),
        result => result,
    }
}

const fn is_once(arguments: &TopArguments) -> bool {
    arguments.once || arguments.output.is_some()
}

async fn requests(
    cluster: &Cluster,
    group: &Group,
    pipelines: &[Pipeline],
    image: Option<&str>,
) -> anyhow::Result<Vec<PodRequest>> {
    let mut requests = Vec::new();
    for pipeline in pipelines {
        let worker = Box::pin(inspection::worker(cluster, pipeline, image, pod::TOP)).await?;
        requests.push(PodRequest {
            shard: inspection::shard(group, pipeline),
            pod: worker.pod,
            request: Request::Watch(Watch {
                password_files: worker.live.password_files.clone(),
                servers: inspection::servers(pipeline, worker.live),
                is_standby: pipeline.spec.standby.is_some(),
                interval_millis: INTERVAL_MILLIS,
            }),
        });
    }
    Ok(requests)
}

async fn show(
    cluster: &Cluster,
    group: &Group,
    pipelines: &[Pipeline],
    arguments: &TopArguments,
    sessions: &mut [Session<'_>],
) -> anyhow::Result<()> {
    let names: Vec<String> = pipelines.iter().map(Pipeline::name_any).collect();
    let (mut workloads, mut throttling) =
        (Workloads::new(&cluster.namespace), Throttling::default());
    Box::pin(throttling.read(cluster, &names)).await;
    loop {
        let loads = try_join_all(sessions.iter_mut().map(newest)).await?;
        let throttled = Box::pin(throttling.read(cluster, &names)).await;
        // The class can change while the command runs. All shards have the same.
        let current = Box::pin(cluster.get(&names[0])).await;
        let class = current.as_ref().unwrap_or(&pipelines[0]).spec.durability;
        let parts = pipelines.iter().zip(loads).map(|(pipeline, load)| Part {
            shard: inspection::shard(group, pipeline),
            load,
            throttled: throttled.get(&pipeline.name_any()).copied(),
            has_gate: class == Some(Durability::Synchronous),
            has_replicas: has_replicas(pipeline),
        });
        let parts: Vec<Part> = parts.collect();
        if let (true, Some(problems)) = (is_once(arguments), report::all_problems(&parts)) {
            bail!("{problems}");
        }
        Box::pin(workloads.learn(cluster, report::addresses(&parts))).await;
        let report = Report::of(&group.name(), Timestamp::now(), &parts, &workloads);
        let (width, height) = terminal::size().unwrap_or((WIDTH, HEIGHT));
        // Erasing the rest of a full line would erase its last character.
        let screen = report.text(width.saturating_sub(1), height);
        match arguments.output {
            Some(format) => return say(&written(&report, format)?),
            None if arguments.once => return say(&screen),
            None if terminal::is_there() => say(&terminal::in_place(&terminal::fitted_to(
                screen,
                "top --once",
            )))?,
            None => say(&format!("{screen}\n"))?,
        }
    }
}

/// Waits for an interval. It skips those that queued up while the plugin waited for another shard.
async fn newest(session: &mut Session<'_>) -> anyhow::Result<Load> {
    let mut load = loop {
        if let Event::Load(load) = session.next().await? {
            break load;
        }
    };
    while let Ok(event) = timeout(Duration::from_millis(5), session.next()).await {
        if let Event::Load(later) = event? {
            load = later;
        }
    }
    Ok(*load)
}
