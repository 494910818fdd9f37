//! `cargo testbed fleet`: what thousands of Pipelines cost the operator.
//!
//! The operator, the API server and etcd are real. One process models the rest: `workloads` stands in for kubelets and
//! Kubernetes' controllers, `servers` for Redis, the agents and the Dukes. Every Pipeline has an empty spec, and all share a
//! namespace.

mod failover;
mod operator;
mod plugin;
mod protections;
mod reconnector;
mod requests;
mod servers;
mod shards;
mod workloads;

use std::{
    fmt::Display,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use clap::Args;
use kube::{Client, config::Kubeconfig};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::{process::Command, time::sleep};

use self::{operator::Operator, servers::Servers};
use super::cell;
use crate::{
    cluster::{
        ClusterName,
        api_only::ApiOnly,
        bare::{Sweeper, Wire},
    },
    debian::package,
    place, process, progress,
};

/// How long any phase may go without reaching its goal, or set-up without progress.
const TIMEOUT: Duration = Duration::from_mins(2);
/// How long CPU time and requests are counted at rest. Everything that the operator does periodically happens in this time.
const REST: Duration = Duration::from_mins(2);
const RECONNECTOR_REST: Duration = Duration::from_secs(30);
/// The operator has one connection to each server and two to each Duke.
const CONNECTIONS_PER_GROUP: u64 = 9;
/// Open files for everything else.
const SPARE_FILES: u64 = 500;

/// What to measure.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// Fleet sizes, separated by commas.
    #[arg(long, value_delimiter = ',', default_value = "200,2000", value_parser = clap::value_parser!(u16).range(10..=4000))]
    pipelines: Vec<u16>,
    /// The operator binary to measure. Repeat it to compare builds on one fleet. Defaults to a release build of the working tree.
    /// A reconnector and a plugin in its directory are measured too.
    #[arg(long)]
    operator: Vec<PathBuf>,
    /// Compare one cluster of this many shards with as many Pipelines, both without the defaults, instead of measuring fleet sizes.
    #[arg(long, conflicts_with = "pipelines", value_parser = clap::value_parser!(u16).range(1..=32))]
    shards: Option<u16>,
}

/// The arguments of the part that runs inside the network namespace.
#[derive(Debug, Clone, Args)]
pub struct Case {
    folder: PathBuf,
    sizes: Vec<u16>,
    #[arg(long)]
    operator: Vec<PathBuf>,
    #[arg(long)]
    plain: bool,
    #[arg(long)]
    sharded: bool,
}

/// Starts a control plane, measures each size, and removes the control plane.
///
/// # Errors
/// When a prerequisite is missing or the fleet does not become Ready.
pub async fn run(plan: &Plan) -> Result<()> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "the benchmark creates a network namespace: run it as root"
    );
    let mut sizes = plan
        .shards
        .map_or_else(|| plan.pipelines.clone(), |shards| vec![shards]);
    sizes.sort_unstable();
    raise_file_limit(sizes.last().copied().unwrap_or_default())?;
    let mut operators = Vec::new();
    for path in &plan.operator {
        let found = path.canonicalize();
        operators.push(found.with_context(|| format!("--operator {}", path.display()))?);
    }
    if operators.is_empty() {
        operators.push(build_operator().await?);
    }
    package::ensure().await?;
    let flags: &[Option<&str>] = if plan.shards.is_some() {
        &[Some("--plain"), Some("--sharded")]
    } else {
        &[None]
    };
    for flag in flags {
        Box::pin(on_new_control_plane(&operators, &sizes, *flag)).await?;
    }
    Ok(())
}

async fn on_new_control_plane(
    operators: &[PathBuf],
    sizes: &[u16],
    flag: Option<&str>,
) -> Result<()> {
    let sweeper = Sweeper::start()?;
    let name = ClusterName::new("fleet")?;
    let folder = place::clusters()?.join(name.as_str());
    let network = Wire::lay(name, 0).await?;
    let outcome = async {
        let api = ApiOnly { folder: &folder };
        progress::step("starting the API server", Box::pin(api.start(&network))).await?;
        let mut inner = network.command(place::program()?);
        inner.arg("fleet-run").arg(&folder).args(flag);
        for operator in operators {
            inner.arg("--operator").arg(operator);
        }
        let status = inner
            .args(sizes.iter().map(u16::to_string))
            .status()
            .await?;
        ensure!(status.success(), "the benchmark failed ({status})");
        Ok(())
    }
    .await;
    network.remove().await?;
    sweeper.finish().await?;
    outcome
}

fn raise_file_limit(size: u16) -> Result<()> {
    let needed = u64::from(size) * CONNECTIONS_PER_GROUP + SPARE_FILES;
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    ensure!(
        maximum.is_none_or(|maximum| maximum >= needed),
        "{size} Pipelines need {needed} open files: raise `ulimit -Hn` or lower --pipelines"
    );
    let current = maximum;
    Ok(setrlimit(Resource::Nofile, Rlimit { current, maximum })?)
}

async fn build_operator() -> Result<PathBuf> {
    const PROGRAM: &str = "pipeline-operator";
    let mut cargo = Command::new("cargo");
    process::by_hand(&mut cargo)
        .current_dir(place::workspace())
        .args(["build", "--release", "--locked"])
        .args([
            "--package",
            PROGRAM,
            "--bin",
            PROGRAM,
            "--bin",
            "kubectl-pipeline",
        ]);
    progress::step("building the operator", process::run(&mut cargo)).await?;
    Ok(place::target()?.join("release").join(PROGRAM))
}

/// Grows the fleet to each size in turn and prints the results as they come.
///
/// # Errors
/// When the fleet does not become Ready or the operator exits.
pub async fn measure(case: &Case) -> Result<()> {
    let api = ApiOnly {
        folder: &case.folder,
    };
    let client = Client::try_from(Kubeconfig::read_from(api.admin_kubeconfig())?)?;
    let servers = Servers::listen()?;
    let unit = if case.sharded { "Shards" } else { "Pipelines" };
    progress::print(&format!(
        "\n| {unit} | measurement | result |\n|---|---|---|"
    ));
    for &size in &case.sizes {
        let what = format!("creating {size} Pipelines and their pods");
        if case.sharded {
            let program = case.operator.first().context("no operator is named")?;
            let operator = Operator::start(program, &api)?;
            let create = Box::pin(shards::create(&client, &servers, operator, size));
            progress::step(&what, create).await?;
        } else {
            progress::step(&what, workloads::grow(&client, &servers, size, case.plain)).await?;
        }
        for program in &case.operator {
            row(size, "operator", program.display());
            let mut first = Operator::start(program, &api)?;
            let ready = Box::pin(workloads::until_ready(&client, size));
            let ready = progress::step("waiting until all are Ready", ready).await;
            ready.with_context(|| first.last_log_lines())?;
            first.until_quiet(&servers).await?;
            first.stop(&servers).await?;

            let mut operator = Operator::start(program, &api)?;
            cold_start(size, &mut operator, &servers).await?;
            at_rest(size, &mut operator, &servers).await?;
            if !case.sharded {
                Box::pin(other_programs(size, program, &api)).await?;
            }
            failovers(size, &client, &servers).await?;
            row(size, "peak memory, MiB", operator.memory_mib("VmHWM:")?);
            operator.stop(&servers).await?;
        }
    }
    Ok(())
}

/// Measures the plugin and the reconnector, if they are in the operator's directory.
async fn other_programs(size: u16, operator: &Path, api: &ApiOnly<'_>) -> Result<()> {
    let program = operator.with_file_name("kubectl-pipeline");
    if program.exists() {
        let (took, complete) = plugin::measure(&program, api).await?;
        row(size, "status -A, s", format!("{:.1}", took.as_secs_f64()));
        let missing = usize::from(size).saturating_sub(complete);
        row(size, "groups without a figure in status -A", missing);
    }
    let program = operator.with_file_name("pipeline-reconnector");
    if program.exists() {
        let (millicores, kib) = reconnector::measure(&program, api, RECONNECTOR_REST).await?;
        row(
            size,
            "reconnector's CPU at rest, millicores",
            format!("{millicores:.2}"),
        );
        row(
            size,
            "reconnector's memory at rest, MiB",
            kib.div_ceil(1024),
        );
    }
    Ok(())
}

fn row(size: u16, measurement: &str, result: impl Display) {
    progress::print(&format!("| {size} | {measurement} | {result} |"));
}

async fn cold_start(size: u16, operator: &mut Operator, servers: &Servers) -> Result<()> {
    let quiet = operator.until_quiet(servers).await?;
    let seconds = quiet.map_or_else(
        || format!("over {}", TIMEOUT.as_secs()),
        |took| format!("{:.1}", took.as_secs_f64()),
    );
    row(size, "cold start until quiet, s", seconds);
    row(
        size,
        "API requests of a cold start",
        operator.take_requests()?,
    );
    Ok(())
}

async fn at_rest(size: u16, operator: &mut Operator, servers: &Servers) -> Result<()> {
    // A cold start reconciles all groups together, so the first polls come in a wave. Start in its middle.
    let half = servers.polls() + u32::from(size / 2);
    let polled = process::eventually(2 * TIMEOUT, || servers.polls() >= half);
    progress::step("waiting for the first polls", polled).await?;
    let what = format!("measuring process {} at rest", operator.process.pid);
    let (cpu, polls, started) = (operator.cpu_time()?, servers.polls(), Instant::now());
    progress::step(&what, sleep(REST)).await;
    let (cpu, elapsed) = (operator.cpu_time()?.saturating_sub(cpu), started.elapsed());
    let millicores = cpu.div_duration_f64(elapsed) * 1e3;
    row(size, "CPU at rest, millicores", millicores.round());
    // An overloaded operator polls less often, which the CPU figure alone would hide.
    let polls = f64::from(servers.polls() - polls);
    row(
        size,
        "CPU per poll, ms",
        format!("{:.1}", cpu.as_secs_f64() * 1e3 / polls),
    );
    let rate = polls / elapsed.as_secs_f64();
    row(size, "groups polled per second", rate.round());
    row(size, "memory at rest, MiB", operator.memory_mib("VmRSS:")?);
    row(size, "API requests at rest", operator.take_requests()?);
    Ok(())
}

async fn failovers(size: u16, client: &Client, servers: &Servers) -> Result<()> {
    let (labels, statuses) = failover::measure(client, servers).await?;
    for (what, times) in [("labels", labels), ("status", statuses)] {
        let timeouts = times.iter().filter(|ms| **ms >= failover::TIMEOUT_MS);
        let [median, p99] = [50, 99].map(|percent| cell(&times, percent));
        let (count, timeouts) = (times.len(), timeouts.count());
        let result = format!("p50 {median}, p99 {p99} ({count} failovers, {timeouts} timed out)");
        row(size, &format!("failover to {what}, ms"), result);
    }
    Ok(())
}
