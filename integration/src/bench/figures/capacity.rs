//! What the forks of a full default group cost its client, compared with an earlier release and with twice the memory.

mod full;

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};

use self::full::Full;
use super::{
    Setup,
    markdown::{Table, median, spread},
};
use crate::{
    cluster::{Cluster, operator},
    image::released::SEVENTH,
    place, process, progress,
};

const SAMPLES_MAX: usize = 3;

/// Which parts of the table to measure. A dry run has smaller defaults, but takes these as they are.
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "The table `capacity`")]
pub(super) struct Options {
    /// Memory limits in MiB, separated by commas. Defaults to 512,2048.
    #[arg(long, value_delimiter = ',')]
    limits: Vec<u64>,
    /// Lengths of the values in bytes. Defaults to 100,1000.
    #[arg(long, value_delimiter = ',')]
    sizes: Vec<usize>,
    /// Defaults to all.
    #[arg(long, value_delimiter = ',')]
    columns: Vec<Column>,
    /// Defaults to all.
    #[arg(long, value_delimiter = ',')]
    forks: Vec<Fork>,
    /// Defaults to all. Only three pods go through the forks.
    #[arg(long, value_delimiter = ',')]
    layouts: Vec<Layout>,
    /// The length of each steady run, which takes the first limit and size. Defaults to 1200, and 0 skips them.
    #[arg(long)]
    steady_seconds: Option<u64>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum Column {
    Current,
    Control,
    Released,
}

impl Column {
    const fn title(self) -> &'static str {
        match self {
            Self::Current => "This build",
            Self::Control => "Twice the limit",
            Self::Released => "466ab30d",
        }
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum Fork {
    Sync,
    ReplicaRewrite,
    MasterRewrite,
    Backup,
}

impl Fork {
    const fn title(self) -> &'static str {
        match self {
            Self::Sync => "full sync",
            Self::ReplicaRewrite => "replica's rewrite",
            Self::MasterRewrite => "master's rewrite",
            Self::Backup => "backup",
        }
    }
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, ValueEnum)]
enum Layout {
    ThreePods,
    OnePod,
    Cache,
}

impl Layout {
    const fn title(self) -> &'static str {
        match self {
            Self::ThreePods => "three pods",
            Self::OnePod => "one pod",
            Self::Cache => "cache",
        }
    }
}

/// A group and its data.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
struct Case {
    mebibytes: u64,
    size: usize,
    layout: Layout,
}

/// What is measured on one group.
struct Trial {
    case: Case,
    forks: Vec<Fork>,
    steady: Option<Duration>,
}

fn chosen<T: Clone>(values: &[T], defaults: &[T]) -> Vec<T> {
    if values.is_empty() { defaults } else { values }.to_vec()
}

impl Options {
    fn trials(&self, is_dry_run: bool) -> Vec<Trial> {
        let (limits, sizes, seconds): (&[u64], &[usize], _) = if is_dry_run {
            (&[256], &[1000], 10)
        } else {
            (&[512, 2048], &[100, 1000], 1200)
        };
        let seconds = self.steady_seconds.unwrap_or(seconds);
        let mut steady = (seconds > 0).then_some(Duration::from_secs(seconds));
        let mut trials = Vec::new();
        for mebibytes in chosen(&self.limits, limits) {
            for size in chosen(&self.sizes, sizes) {
                for layout in chosen(&self.layouts, Layout::value_variants()) {
                    let mut forks = chosen(&self.forks, Fork::value_variants());
                    forks.retain(|_| layout == Layout::ThreePods);
                    let case = Case {
                        mebibytes,
                        size,
                        layout,
                    };
                    trials.push(Trial {
                        case,
                        forks,
                        steady,
                    });
                }
                steady = None;
            }
        }
        trials.retain(|it| !it.forks.is_empty() || it.steady.is_some());
        trials
    }
}

struct Run<'a> {
    cluster: &'a Cluster,
    samples: usize,
    columns: Vec<Column>,
    table: Table,
    /// How many keys fill a group of this build. Its control gets as many.
    keys: BTreeMap<Case, usize>,
}

impl Run<'_> {
    /// Prints a figure, and puts it into the table.
    fn record(&mut self, column: Column, case: Case, figure: &str, value: String) {
        let label = format!("{}Mi, {} B: {figure}", case.mebibytes, case.size);
        progress::print(&format!("figure: {}: {label}: {value}", column.title()));
        if !self.table.rows.iter().any(|row| row[0] == label) {
            let blanks = vec!["–".to_owned(); self.columns.len()];
            self.table.add(&label, blanks);
        }
        let row = self.table.rows.iter_mut().find(|row| row[0] == label);
        let index = self.columns.iter().position(|it| *it == column);
        if let Some((row, index)) = row.zip(index) {
            row[index + 1] = value;
        }
    }

    /// Runs all trials, also after one has failed. Returns how many have.
    async fn column(&mut self, column: Column, trials: &[Trial]) -> usize {
        let mut failures = 0;
        for trial in trials {
            if let Err(error) = Box::pin(self.trial(column, trial)).await {
                progress::say(&format!("error: {error:#}"));
                let layout = trial.case.layout.title();
                self.record(column, trial.case, layout, "failed".to_owned());
                failures += 1;
            }
        }
        failures
    }

    async fn trial(&mut self, column: Column, trial: &Trial) -> Result<()> {
        let (cluster, case) = (self.cluster, trial.case);
        let full = if column == Column::Control {
            let keys = match self.keys.get(&case) {
                Some(keys) => *keys,
                None => Box::pin(Full::create(cluster, case, None)).await?.keys,
            };
            let mebibytes = 2 * case.mebibytes;
            let doubled = Case { mebibytes, ..case };
            Box::pin(Full::create(cluster, doubled, Some(keys))).await?
        } else {
            Box::pin(Full::create(cluster, case, None)).await?
        };
        if column == Column::Current {
            self.keys.insert(case, full.keys);
        }
        if case.layout == Layout::ThreePods {
            let share = full.data_percent().await?.to_string();
            self.record(column, case, "data, % of the limit", share);
        }
        for &fork in &trial.forks {
            let (mut rates, mut pauses) = (Vec::new(), Vec::new());
            for _ in 0..self.samples {
                let (rate, pause) = Box::pin(full.undergo(fork)).await?;
                rates.push(rate);
                pauses.push(pause.as_millis().try_into()?);
            }
            let figure = format!("{}, writes per second", fork.title());
            self.record(column, case, &figure, median(&rates).to_string());
            let figure = format!("{}, slowest write, ms", fork.title());
            self.record(column, case, &figure, spread(&pauses));
        }
        if let Some(length) = trial.steady {
            let (share, pause) = Box::pin(full.run_steadily(length)).await?;
            let run = format!("{} for {} s", case.layout.title(), length.as_secs());
            let figure = format!("{run}, delayed, % of the time");
            self.record(column, case, &figure, format!("{:.2}", share * 100.0));
            let figure = format!("{run}, slowest write, ms");
            self.record(column, case, &figure, pause.as_millis().to_string());
        }
        full.group.scene.removed().await
    }

    /// The release's operator takes the place of this build's, because it configures the servers.
    async fn released_column(&mut self, trials: &[Trial]) -> Result<()> {
        let cluster = self.cluster;
        cluster.load_images(&[SEVENTH.image().await?]).await?;
        Full::remove(cluster).await?;
        operator::remove(cluster, place::workspace()).await?;
        let mut apply = cluster.kubectl();
        apply.args(["apply", "--server-side", "--force-conflicts", "-f", "-"]);
        process::feed(&mut apply, &SEVENTH.manifest().await?).await?;
        operator::leader(cluster).await?;
        // Its failures are results.
        self.column(Column::Released, trials).await;
        Full::remove(cluster).await?;
        operator::remove(cluster, place::workspace()).await?;
        operator::install(cluster).await
    }
}

pub(super) async fn measure(cluster: &Cluster, setup: &Setup) -> Result<Table> {
    let columns = chosen(&setup.capacity.columns, Column::value_variants());
    let mut head = vec!["Limit, value and figure"];
    head.extend(columns.iter().map(|it| it.title()));
    let mut run = Run {
        cluster,
        samples: setup.samples.min(SAMPLES_MAX),
        columns: columns.clone(),
        table: Table::new(&head),
        keys: BTreeMap::new(),
    };
    let (trials, mut failures) = (setup.capacity.trials(setup.is_dry_run), 0);
    for column in columns {
        if column == Column::Released {
            Box::pin(run.released_column(&trials)).await?;
        } else {
            failures += run.column(column, &trials).await;
        }
    }
    ensure!(failures == 0, "{failures} groups failed:\n{}", run.table);
    Ok(run.table)
}
