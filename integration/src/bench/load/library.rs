//! What an unmodified redis-py sees when a master fails or is replaced, with a Pipeline and with Redis Sentinel.

use std::time::Duration;

use anyhow::{Context as _, Result};
use pipeline_model::api::MASTER_NAME;
use tokio::time::{Instant, sleep};

use super::{Event, Side, WARM_UP, deployment::Deployment, monitor::Monitor};
use crate::{
    bench::{
        PATIENCE,
        application::{Application, Route},
    },
    cluster::Cluster,
    progress,
    scene::patiently,
    verify::clients::{self, Program},
};

/// Background writes per second, on servers with data.
const RATE: u32 = 10_000;
/// A case with data takes no further sample after this time.
const BUDGET: Duration = Duration::from_mins(1);
/// How long Sentinel's servers get to be in sync again. They may never be: under load, full syncs overrun the default buffers.
const SENTINEL_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Fault {
    Event(Event),
    /// The master's node loses its network until the client writes again.
    NodeLoss,
}

const FAULTS: [(&str, Fault); 4] = [
    ("Kill", Fault::Event(Event::Kill)),
    ("Switchover", Fault::Event(Event::Switchover)),
    ("Pod deletion", Fault::Event(Event::Deletion)),
    ("Node loss", Fault::NodeLoss),
];

/// One fault at one data size.
#[derive(Debug)]
pub(crate) struct Case {
    pub(crate) fault: &'static str,
    pub(crate) megabytes: usize,
    pub(crate) pipeline: Vec<Sample>,
    pub(crate) sentinel: Vec<Sample>,
}

#[derive(Debug)]
pub(crate) struct Sample {
    pub(crate) gap_ms: u64,
    /// The library's acknowledged writes that the next master lacks.
    pub(crate) lost_writes: usize,
    /// Whether the data from before the fault is gone too.
    pub(crate) has_lost_all: bool,
    /// The time until two replicas were in sync again, if they were.
    pub(crate) redundant: Option<Duration>,
}

/// Measures every fault on both sides. Servers with data also take background writes.
pub(crate) async fn compare(
    cluster: &Cluster,
    megabytes: usize,
    samples: usize,
) -> Result<Vec<Case>> {
    let program = clients::program("redis-py").await?;
    let ours = Box::pin(series(
        cluster,
        Side::Pipeline,
        megabytes,
        &program,
        samples,
    ))
    .await?;
    let theirs = Box::pin(series(
        cluster,
        Side::Sentinel,
        megabytes,
        &program,
        samples,
    ))
    .await?;
    let cases = FAULTS.into_iter().zip(ours).zip(theirs);
    Ok(cases
        .map(|(((fault, _), pipeline), sentinel)| Case {
            fault,
            megabytes,
            pipeline,
            sentinel,
        })
        .collect())
}

/// The time of one full sync between hand-tuned servers, under the same background writes.
pub(crate) async fn tuned_full_sync(cluster: &Cluster, megabytes: usize) -> Result<Duration> {
    let deployment = Deployment::create(cluster, Side::Tuned, megabytes).await?;
    let load = deployment.start_load("node-1", RATE, false).await?;
    sleep(WARM_UP).await;
    let mut monitor = Monitor::start(cluster, &deployment.scene).await?;
    let time = deployment
        .undergo(Event::FullSync, &mut monitor, PATIENCE)
        .await?;
    drop(load);
    deployment.scene.close().await?;
    Ok(time)
}

/// The samples of each fault.
async fn series(
    cluster: &Cluster,
    side: Side,
    megabytes: usize,
    program: &Program,
    count: usize,
) -> Result<Vec<Vec<Sample>>> {
    let (mut all, mut reusable) = (Vec::new(), None);
    for (name, fault) in FAULTS {
        let (mut samples, mut spent) = (Vec::new(), Duration::ZERO);
        while samples.len() < count && (megabytes == 0 || spent < BUDGET) {
            let deployment = match reusable.take() {
                Some(deployment) => deployment,
                None => Deployment::create(cluster, side, megabytes).await?,
            };
            let (started, case) = (Instant::now(), format!("{side:?}, {megabytes} MB, {name}"));
            let sample = Box::pin(sample(&deployment, fault, program, megabytes > 0)).await;
            let sample = sample.context(case.clone())?;
            progress::say(&format!("{case}: {sample:?}"));
            if sample.redundant.is_some() && !sample.has_lost_all {
                spent += started.elapsed();
                reusable = Some(deployment);
            } else {
                spent += BUDGET;
                deployment.scene.close().await?;
            }
            samples.push(sample);
        }
        all.push(samples);
    }
    if let Some(deployment) = reusable {
        deployment.scene.close().await?;
    }
    Ok(all)
}

async fn sample(
    deployment: &Deployment<'_>,
    fault: Fault,
    program: &Program,
    is_loaded: bool,
) -> Result<Sample> {
    let (cluster, scene) = (deployment.cluster, &deployment.scene);
    let before = Monitor::start(cluster, scene).await?;
    let master = scene
        .pod(&before.master().context("there is no master")?.pod)
        .await?;
    let node = if master.node == "node-1" {
        "node-2"
    } else {
        "node-1"
    };
    let route = Route {
        node,
        address: &deployment.address(),
        environment: &[],
    };
    let load = if is_loaded {
        Some(deployment.start_load(node, RATE, true).await?)
    } else {
        None
    };
    let mut application = Application::start(cluster, program, route).await?;
    sleep(WARM_UP / 2).await;

    let timeout = match (deployment.side, is_loaded) {
        (Side::Sentinel, true) => SENTINEL_TIMEOUT,
        (Side::Sentinel, false) => 2 * SENTINEL_TIMEOUT,
        (Side::Pipeline | Side::Tuned, _) => PATIENCE,
    };
    let (mut monitor, since) = (Monitor::start(cluster, scene).await?, Instant::now());
    let mut experiences = Vec::new();
    let recovery = if let Fault::Event(event) = fault {
        deployment.undergo(event, &mut monitor, timeout).await
    } else {
        cluster.cut(&master.node).await?;
        let outage = application.experience(since).await;
        cluster.heal(&master.node).await?;
        experiences.push(outage?);
        deployment.rejoin(&master.name, &mut monitor, timeout).await
    };
    let redundant = if deployment.side == Side::Pipeline {
        Some(recovery?)
    } else {
        recovery.ok()
    };
    experiences.push(application.experience(since).await?);
    let first_key = [application.first_key.clone()];
    drop((application, load));

    let mut keys: Vec<String> = experiences.iter().flat_map(|it| it.keys.clone()).collect();
    keys.dedup();
    Ok(Sample {
        gap_ms: experiences
            .iter()
            .map(|it| it.gap_ms)
            .max()
            .unwrap_or_default(),
        lost_writes: missing(cluster, route, &keys).await?,
        has_lost_all: missing(cluster, route, &first_key).await? > 0,
        redundant,
    })
}

/// How many of the keys the current master lacks.
async fn missing(cluster: &Cluster, route: Route<'_>, keys: &[String]) -> Result<usize> {
    let ask = async |address: &str, words: &[&str]| {
        let uri = format!("redis://{address}");
        let command = [&["timeout", "5", "redis-cli", "-e", "-u", &uri], words].concat();
        cluster.run_in_node(route.node, &command).await
    };
    patiently("the master counts the keys", PATIENCE, async || {
        let master = ask(
            route.address,
            &["SENTINEL", "GET-MASTER-ADDR-BY-NAME", MASTER_NAME],
        )
        .await?;
        let (master, mut missing) = (master.trim().replace('\n', ":"), keys.len());
        for chunk in keys.chunks(2000) {
            let mut words = vec!["EXISTS"];
            words.extend(chunk.iter().map(String::as_str));
            missing -= ask(&master, &words).await?.trim().parse::<usize>()?;
        }
        Ok(missing)
    })
    .await
}
