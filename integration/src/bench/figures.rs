//! `cargo testbed measure`: runs the benchmarks behind `docs/measurements.md`, one at a time, and rewrites the page.

mod capacity;
mod clients;
mod creation;
mod failover;
mod group;
mod idle;
mod idle_pods;
mod load;
mod lost_node;
mod machine;
mod markdown;
mod method;
mod migration;
mod one_pod;
mod page;
mod plot;
mod promotion;
mod resharding;
mod routes;
mod tls;
mod tools;

use std::{num::NonZeroUsize, path::PathBuf};

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};

use self::{
    page::{Page, Section},
    tools::Tools,
};
use crate::{
    cluster::{Cluster, Images, Profile, Settings, operator},
    image, progress,
    scene::Scene,
};

const CLUSTER: &str = "measure";
const SAMPLES: NonZeroUsize = NonZeroUsize::new(5).unwrap();

/// What to measure.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// Measure only these tables, separated by commas.
    #[arg(long, value_delimiter = ',')]
    only: Vec<Subject>,
    /// The number of samples for each figure. Cases with gigabytes of data may take fewer.
    #[arg(long, default_value_t = SAMPLES)]
    samples: NonZeroUsize,
    /// Only check that the benchmarks run: development builds, little data, one sample, and no change to the page.
    #[arg(long, conflicts_with = "samples")]
    dry_run: bool,
    #[command(flatten)]
    capacity: capacity::Options,
}

/// A section of the page. Those that need a Kubernetes cluster come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Subject {
    Idle,
    IdlePods,
    Failover,
    LostNode,
    Routes,
    Clients,
    Tls,
    Load,
    Capacity,
    Creation,
    OnePod,
    Promotion,
    Migration,
    ClusterClients,
    Resharding,
    Synchronous,
    Shards,
    Backup,
    Fleet,
    ShardFleet,
    Faults,
    Standalone,
}

impl Subject {
    fn name(self) -> String {
        let value = self.to_possible_value();
        value.map(|it| it.get_name().to_owned()).unwrap_or_default()
    }

    const fn needs_cluster(self) -> bool {
        matches!(
            self,
            Self::Idle
                | Self::IdlePods
                | Self::Failover
                | Self::LostNode
                | Self::Routes
                | Self::Clients
                | Self::Tls
                | Self::Load
                | Self::Capacity
                | Self::Creation
                | Self::OnePod
                | Self::Promotion
                | Self::Migration
                | Self::ClusterClients
                | Self::Resharding
        )
    }
}

impl Plan {
    /// The default plan for the named tables, or for all if there are none.
    ///
    /// # Errors
    /// When a name is unknown.
    pub fn of(names: &[String]) -> Result<Self> {
        let subject = |name: &String| {
            Subject::from_str(name, false).map_err(|_| {
                anyhow::anyhow!("no table is called {name:?}; see `cargo testbed measure --help`")
            })
        };
        Ok(Self {
            only: names.iter().map(subject).collect::<Result<_>>()?,
            samples: SAMPLES,
            dry_run: false,
            capacity: capacity::Options::default(),
        })
    }
}

/// What every benchmark of one run gets.
#[derive(Debug)]
struct Setup {
    samples: usize,
    is_dry_run: bool,
    /// The directory of Duke and its agent.
    duke: PathBuf,
    /// The directory of the operator and the mover.
    operator: PathBuf,
    capacity: capacity::Options,
}

impl Setup {
    async fn build(plan: &Plan) -> Result<Self> {
        let (samples, duke, operator) = if plan.dry_run {
            (1, image::programs().await?, image::operator().await?)
        } else {
            let folder = image::release_programs().await?;
            // The fleet benchmark times the plugin beside the operator.
            if plan.only.is_empty() || plan.only.contains(&Subject::Fleet) {
                image::release_plugin().await?;
            }
            (plan.samples.get(), folder.clone(), folder)
        };
        Ok(Self {
            samples,
            is_dry_run: plan.dry_run,
            duke,
            operator,
            capacity: plan.capacity.clone(),
        })
    }

    /// A data size or a count, which a dry run divides by twenty.
    const fn size(&self, full: usize) -> usize {
        if self.is_dry_run { full / 20 } else { full }
    }

    /// Starts the cluster with the stock profile, or waits until the pods of the previous benchmark are gone.
    async fn empty_cluster(&self, running: &mut Option<Cluster>) -> Result<Cluster> {
        if let Some(cluster) = running {
            Scene::all_gone(cluster).await?;
            return Ok(cluster.clone());
        }
        let images = if self.is_dry_run {
            Images::All
        } else {
            Images::Release
        };
        let cluster = Box::pin(Cluster::start(
            &Settings::new(CLUSTER)?,
            Profile::Stock,
            images,
        ))
        .await?;
        operator::install(running.insert(cluster.clone())).await?;
        Ok(cluster)
    }
}

/// Measures the tables of `plan`. One that fails does not stop the others.
///
/// # Errors
/// When the machine is busy, a build fails, or a benchmark has failed.
pub async fn run(plan: &Plan) -> Result<()> {
    let mut subjects = Subject::value_variants().to_vec();
    subjects.retain(|it| plan.only.is_empty() || plan.only.contains(it));
    let setup = Setup::build(plan).await?;
    let page = if plan.dry_run {
        None
    } else {
        machine::ensure_idle().await?;
        Some(Page::open(machine::origin().await?, plan.only.is_empty())?)
    };
    let (mut cluster, mut failed) = (None, Vec::new());
    for subject in subjects {
        let name = subject.name();
        let outcome = progress::step(&name, Box::pin(measure(subject, &setup, &mut cluster))).await;
        match &outcome {
            Ok(section) => progress::print(&format!("\n{}", section.text)),
            Err(error) => {
                progress::say(&format!("error: {name}: {error:#}"));
                failed.push(name.clone());
                // What a failed benchmark left running would disturb the next one.
                stop(&mut cluster).await?;
            }
        }
        if let Some(page) = &page {
            page.write(&name, method::of(subject), outcome.ok())?;
        }
    }
    stop(&mut cluster).await?;
    ensure!(
        failed.is_empty(),
        "a benchmark failed; repeat it with --only {}",
        failed.join(",")
    );
    Ok(())
}

async fn measure(
    subject: Subject,
    setup: &Setup,
    cluster: &mut Option<Cluster>,
) -> Result<Section> {
    if !subject.needs_cluster() {
        stop(cluster).await?;
    }
    let mut pods = async || setup.empty_cluster(cluster).await;
    let (samples, megabytes) = (setup.samples, setup.size(2000));
    let tools = &Tools {
        duke: &setup.duke,
        operator: &setup.operator,
        samples,
    };
    let tables = match subject {
        Subject::Idle => vec![Box::pin(idle::measure(&pods().await?, samples)).await?],
        Subject::IdlePods => vec![Box::pin(idle_pods::measure(&pods().await?)).await?],
        Subject::Routes => {
            vec![Box::pin(routes::measure(&pods().await?, megabytes * 3 / 4, samples)).await?]
        }
        Subject::Clients => vec![Box::pin(clients::of_pipeline(&pods().await?, samples)).await?],
        Subject::Tls => vec![Box::pin(tls::measure(&pods().await?, samples)).await?],
        Subject::Load => vec![Box::pin(load::measure(&pods().await?, megabytes, samples)).await?],
        Subject::Capacity => vec![Box::pin(capacity::measure(&pods().await?, setup)).await?],
        Subject::Migration => vec![Box::pin(migration::measure(&pods().await?, setup)).await?],
        Subject::Creation => vec![Box::pin(creation::measure(&pods().await?, samples)).await?],
        Subject::OnePod => vec![Box::pin(one_pod::measure(&pods().await?, samples)).await?],
        Subject::Promotion => vec![Box::pin(promotion::measure(&pods().await?, samples)).await?],
        Subject::ClusterClients => {
            vec![Box::pin(clients::of_shards(&pods().await?, samples)).await?]
        }
        Subject::Resharding => {
            vec![Box::pin(resharding::measure(&pods().await?, megabytes / 2, samples)).await?]
        }
        Subject::Failover => {
            let cluster = pods().await?;
            return Box::pin(failover::measure(
                &cluster,
                megabytes,
                samples,
                setup.is_dry_run,
            ))
            .await;
        }
        Subject::LostNode => {
            let cluster = pods().await?;
            return Box::pin(lost_node::measure(&cluster, samples, setup.is_dry_run)).await;
        }
        Subject::Synchronous => vec![tools.synchronous().await?],
        Subject::Shards => vec![tools.shards().await?],
        Subject::Backup => Box::pin(tools.backup([megabytes / 10, megabytes])).await?,
        Subject::Fleet => vec![tools.fleet([200, 2000].map(|it| setup.size(it))).await?],
        Subject::ShardFleet => vec![tools.shard_fleet(setup.size(32).max(2)).await?],
        Subject::Faults => vec![tools.faults().await?],
        Subject::Standalone => vec![tools.standalone().await?],
    };
    Ok(Section::of(&tables))
}

async fn stop(cluster: &mut Option<Cluster>) -> Result<()> {
    if let Some(cluster) = cluster.take() {
        Cluster::down(cluster.name()).await?;
    }
    Ok(())
}
