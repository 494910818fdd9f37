//! `cargo testbed bench`: how fast it is on a real cluster, stock Sentinel beside ours in one run.
//!
//! Measures three things: a new Pipeline until it is Ready, beside as many bare pods; the time without writes after the master's
//! process is killed, with stock Sentinel in pods of the same images on the same nodes, turn by turn;
//! and how long after Duke's `+switch-master` the new master stands in labels, slices and status. Besides, what agents take at rest.
//! Prints tables, which `cargo verify --record` keeps in `docs/measurements.md`.

pub mod fleet;
mod floor;
mod footprint;
mod group;
pub mod load;
mod record;
mod secured;
mod stock;
mod table;

use std::{num::NonZeroUsize, time::Duration};

use anyhow::Result;
use clap::Args;
use serde_json::{Value, json};

pub use self::{
    group::Group,
    table::{cell, percentile},
};
use self::{record::Recorder, table::Sample};
use crate::{
    build::source::Source,
    client::{probe::Report, run::Writer},
    cluster::{Cluster, Settings, operator},
    image, place, progress,
    scene::{self, Scene},
};

/// How long a group may take to become Ready, or whole again.
const PATIENCE: Duration = Duration::from_mins(2);
/// The namespaces of the groups that lose their masters.
const NAMESPACES: [&str; 2] = ["bench-duke", "bench-stock"];

/// How much is measured, and of what.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// How many Pipelines are created, one after the other.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// How often the master of either group is killed.
    #[arg(long, default_value_t = 20)]
    kills: usize,
    /// Freeze masters instead of killing them. Nothing is started anew meanwhile, so that of two versions is compared how
    /// quickly each records a switch, whenever its Dukes make it.
    #[arg(long)]
    freeze: bool,
    /// Measure what a password and TLS cost instead: a group with both beside one without, and beside stock servers with TLS.
    #[arg(long, conflicts_with_all = ["freeze", "before"])]
    secured: bool,
    /// A former commit, which is measured first. The cluster loses its Pipelines by that.
    #[arg(long, value_name = "COMMIT")]
    before: Option<String>,
    /// How often the former commit and this tree take turns, each time with all rounds and kills: a machine's speed wanders.
    #[arg(long, default_value_t = NonZeroUsize::MIN, requires = "before")]
    turns: NonZeroUsize,
}

/// Brings the cluster `name` up, measures, and prints a table.
///
/// # Errors
/// When something does not come about at all; a group of stock Sentinel that does not recover is a
/// finding, not an error.
pub async fn run(name: &str, plan: &Plan) -> Result<()> {
    let cluster = Cluster::up(&Settings::new(name)?).await?;
    if let Some(commit) = &plan.before {
        return compare(&cluster, plan, commit).await;
    }
    // Without optimisation the operator alone takes a tenth of the processor time of a creation.
    cluster
        .load_images(&[image::ensure_optimised().await?])
        .await?;
    operator::install(&cluster).await?;
    if plan.secured {
        return secured::measure(&cluster, plan).await;
    }
    let mut found = Findings::new(plan);
    measure(&cluster, plan, &mut found).await?;
    found.print();
    Ok(())
}

/// Measures a former commit and this tree in turns, and leaves nothing of the former on the cluster.
async fn compare(cluster: &Cluster, plan: &Plan, commit: &str) -> Result<()> {
    let source = Source::export(&place::target()?.join("former"), commit).await?;
    let former_image = [image::ensure_former(&source, None, image::Build::Optimised).await?];
    let own_image = [image::ensure_optimised().await?];
    let (mut former, mut own) = (Findings::new(plan), Findings::new(plan));
    for turn in 1..=plan.turns.get() {
        // What this tree installed may know nothing of how the former one did things.
        operator::remove(cluster, place::workspace()).await?;
        progress::say(&format!("turn {turn} of commit {}", source.commit));
        cluster.load_images(&former_image).await?;
        operator::install_from(cluster, &source.folder).await?;
        measure(cluster, plan, &mut former).await?;
        operator::remove(cluster, &source.folder).await?;
        progress::say(&format!("turn {turn} of this source tree"));
        cluster.load_images(&own_image).await?;
        operator::install(cluster).await?;
        measure(cluster, plan, &mut own).await?;
    }
    progress::print(&format!("\nCommit {}:", source.commit));
    former.print();
    progress::print("\nThis source tree:");
    own.print();
    Ok(())
}

/// Measures the operator that is installed.
async fn measure(cluster: &Cluster, plan: &Plan, found: &mut Findings) -> Result<()> {
    let storages = [None, Some(scene::volumes("512Mi"))];
    for (storage, samples) in storages.iter().zip(&mut found.created) {
        for round in 1..=plan.rounds {
            let times = creation(cluster, storage.as_ref()).await?;
            progress::say(&format!(
                "creation {round} of {}, and of bare pods: {times:.1?}",
                plan.rounds
            ));
            for (sample, time) in samples.iter_mut().zip(times) {
                sample.add(time)?;
            }
        }
    }
    kills(cluster, plan, found).await
}

/// From the creation of a Pipeline until it is Ready, and the same of as many bare pods.
async fn creation(cluster: &Cluster, storage: Option<&Value>) -> Result<[Duration; 2]> {
    let spec = storage.map_or_else(|| json!({}), |it| json!({ "pipeline": { "storage": it } }));
    let scene = Scene::open(cluster, "bench-create").await?;
    let pipeline = scene.time_creation("demo", spec, PATIENCE).await?;
    scene.removed().await?;
    let scene = Scene::open(cluster, "bench-create").await?;
    let bare = Box::pin(floor::time_creation(&scene, storage)).await?;
    scene.removed().await?;
    Ok([pipeline, bare])
}

/// What was measured of one operator.
struct Findings {
    /// Without volumes, and with them; each of Pipelines, and of bare pods.
    created: [[Sample; 2]; 2],
    duke: Outages,
    stock: Outages,
    record: Recorded,
    /// What agents took before the last series of kills, as lines of a table.
    agents: Vec<String>,
}

/// The outages of one kind of group.
struct Outages {
    gaps: Sample,
    lost: u64,
    acknowledged: u64,
    failovers: usize,
    stuck: usize,
}

/// From the first `+switch-master` on any Duke until the new master is to be seen.
struct Recorded {
    label: Sample,
    slice: Sample,
    status: Sample,
}

impl Outages {
    fn new(name: &str) -> Self {
        Self {
            gaps: Sample::new(name),
            lost: 0,
            acknowledged: 0,
            failovers: 0,
            stuck: 0,
        }
    }

    fn add(&mut self, report: &Report) -> Result<()> {
        let [from, to] = &report.masters;
        self.gaps.add(Duration::from_millis(report.gap_ms))?;
        self.lost = self.lost.saturating_add(report.lost);
        self.acknowledged = self.acknowledged.saturating_add(report.acknowledged);
        self.failovers = self.failovers.saturating_add(usize::from(from != to));
        Ok(())
    }

    /// Prints its line of the table of losses.
    fn print(&self, name: &str) {
        progress::print(&format!(
            "| {name} | {} of {} | {} of {} | {} |",
            self.failovers,
            self.gaps.count(),
            self.lost,
            self.acknowledged,
            self.stuck
        ));
    }
}

impl Findings {
    fn new(plan: &Plan) -> Self {
        let strike = if plan.freeze { "SIGSTOP" } else { "kill −9" };
        Self {
            created: [
                ["created → Ready", "six bare pods, without an operator"].map(Sample::new),
                [
                    "created → Ready, with volumes",
                    "six bare pods, three with volumes",
                ]
                .map(Sample::new),
            ],
            duke: Outages::new(&format!("{strike} of the master → next write, Duke")),
            stock: Outages::new("the same, stock Sentinel at down-after 1 s"),
            record: Recorded {
                label: Sample::new("+switch-master → label"),
                slice: Sample::new("+switch-master → slice"),
                status: Sample::new("+switch-master → status"),
            },
            agents: Vec::new(),
        }
    }

    fn print(&self) {
        progress::print(&table::head());
        self.created.iter().flatten().for_each(Sample::print);
        for sample in [&self.record.label, &self.record.slice, &self.record.status] {
            sample.print();
        }
        self.duke.gaps.print();
        self.stock.gaps.print();
        progress::print(
            "\n| | blows that moved the master | acknowledged writes lost | groups that needed help |\n|---|---|---|---|",
        );
        self.duke.print("Duke");
        self.stock.print("stock");
        progress::print(footprint::HEAD);
        for agent in &self.agents {
            progress::print(agent);
        }
    }
}

/// Strikes the master's process of ours and of stock's group in turn.
async fn kills(cluster: &Cluster, plan: &Plan, found: &mut Findings) -> Result<()> {
    let Plan {
        kills: rounds,
        freeze,
        ..
    } = *plan;
    let [ours, stock] = NAMESPACES;
    let duke = Group::duke(Scene::open(cluster, ours).await?).await?;
    let mut rival = Group::stock(Scene::open(cluster, stock).await?).await?;
    let master = duke.settled(PATIENCE).await?;
    found.agents = footprint::of_agents(cluster, &duke.scene, &master).await?;
    for round in 1..=rounds {
        let master = duke.settled(PATIENCE).await?;
        let recorder = Recorder::start(cluster, &duke.scene).await?;
        let report = outage(cluster, &duke, &master, freeze).await?;
        found.duke.add(&report)?;
        let after = duke.settled(PATIENCE).await?;
        let seen = recorder.finish(&after)?;
        found.record.label.add(seen.label)?;
        found.record.slice.add(seen.slice)?;
        found.record.status.add(seen.status)?;

        let theirs = match rival.settled(PATIENCE).await {
            Ok(master) => outage(cluster, &rival, &master, freeze).await,
            Err(error) => Err(error),
        };
        let said = match theirs {
            Ok(report) => {
                found.stock.add(&report)?;
                format!("{} ms", report.gap_ms)
            }
            Err(error) => {
                found.stock.stuck = found.stock.stuck.saturating_add(1);
                rival = Group::stock(Scene::open(cluster, stock).await?).await?;
                format!("{error:#}")
            }
        };
        progress::say(&format!(
            "kill {round} of {rounds}: Duke {} ms, {seen}; stock {said}",
            report.gap_ms
        ));
    }
    duke.scene.removed().await?;
    rival.scene.removed().await?;
    Ok(())
}

/// Writes all the time, kills or freezes the master's process, and says what the writer saw.
async fn outage(cluster: &Cluster, group: &Group, master: &str, freeze: bool) -> Result<Report> {
    let mut command = cluster.command_in_node("node-1", place::program()?)?;
    command
        .args(["probe", "--sentinel", &group.sentinel])
        .args(["--settled-ms", "500", "--seconds", "60"]);
    let writer = Writer::start(command).await?;
    let namespace = &group.scene.namespace;
    if !freeze {
        cluster.kill_server(namespace, master).await?;
        return writer.ended().await;
    }
    cluster.freeze_server(namespace, master).await?;
    let report = writer.ended().await;
    cluster.thaw_server(namespace, master).await?;
    report
}
