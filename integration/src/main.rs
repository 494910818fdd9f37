//! The testbed's command line: parses and calls the library.

use std::{net::SocketAddr, path::PathBuf, process::ExitCode};

use anyhow::{Context, Result};
use clap::{Args, Parser, Subcommand};
use integration::{
    bench,
    build::{self, release},
    client,
    cluster::{self, Cluster, ClusterName, Settings, operator},
    debian::{self, stock::Stock},
    demo,
    fault::Direction,
    image, place, progress,
    servers::Server,
    verify::{self, capacity, clients, mixed, nemesis, simulator, switchovers, upstream},
};

/// A real Kubernetes on this machine, to try the operator on and to test it.
#[derive(Debug, Parser)]
#[command(name = "testbed", version)]
struct Arguments {
    /// The cluster that is meant.
    #[arg(long, global = true, default_value = "demo")]
    cluster: String,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Installs the Debian packages that clusters and tests need, where they are missing.
    Packages,
    /// Builds every program a cluster runs, and the images, without starting anything.
    Build {
        /// The Kubernetes version.
        #[arg(long, default_value = build::KUBERNETES)]
        kubernetes: String,
    },
    /// Brings a cluster up, or verifies that it is.
    Up(Up),
    /// Takes a cluster away; nothing of it is left.
    Down {
        /// Every cluster instead of one.
        #[arg(long)]
        all: bool,
    },
    /// Lists the clusters of this machine.
    List,
    /// Removes what crashed clusters left behind.
    Sweep,
    /// Builds the project's own image and brings it onto every node.
    Image {
        /// Instead, build a server's image from the programs in this folder, and print its name.
        #[arg(long, value_name = "FOLDER")]
        server: Option<PathBuf>,
    },
    /// Runs kubectl as the cluster's administrator.
    Kubectl {
        /// What kubectl is told.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Runs a program on a node, where pods, Services and names are reachable.
    Run {
        /// The machine: `node-1`, … or `host`.
        machine: String,
        /// The program and its arguments.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, required = true)]
        words: Vec<String>,
    },
    /// Strikes.
    Fault {
        #[command(subcommand)]
        fault: Fault,
    },
    /// Clients, where pods are reachable.
    #[command(flatten)]
    Client(client::verb::Verb),
    /// Runs applications that exhaust or block a server, until SIGTERM.
    #[command(hide = true)]
    Misbehave(client::misbehave::Options),
    /// Records acknowledged writes without timeouts, until SIGTERM.
    #[command(hide = true)]
    Witness(client::witness::Options),
    /// Runs a client in a pod of the cluster that `TESTBED_KUBECONFIG` names.
    #[command(hide = true)]
    InPod(client::pod::Options),
    /// Shows it all: a cluster, the operator, a master that dies and is replaced.
    Demo {
        /// Use the cluster of this kubectl context instead of one of our own.
        #[arg(long)]
        context: Option<String>,
        /// Draw a recording of it into this file, an SVG that moves.
        #[arg(long)]
        record: Option<PathBuf>,
    },
    /// Measures the operator with thousands of Pipelines, on a real API server with modelled pods.
    Fleet(bench::fleet::Plan),
    /// Runs the benchmarks on release builds, and rewrites docs/measurements.md.
    Measure(bench::figures::Plan),
    /// Runs a tier of checks and tests.
    Verify(verify::Choice),
    /// Runs Duke's simulator without a release build.
    Simulate {
        /// The simulator's arguments.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        words: Vec<String>,
    },
    /// Runs the Sentinel tests that Redis and Valkey publish, with Duke in the sentinel's place.
    Upstream(upstream::Plan),
    /// Unpacks the programs of a stock server, and prints the folder they are in.
    Stock {
        /// Which: redis-8.0, valkey-8.1, valkey-9.1.
        name: String,
    },
    /// Runs Duke's tests beside stock sentinels of other releases than the machine's own.
    Mixed {
        /// Whose: redis-8.0, valkey-8.1, valkey-9.1; everybody's when not said.
        names: Vec<String>,
    },
    /// Tests backups and restores with an S3 server, on Redis 7.2, Redis 8.8 and Valkey 9.1.
    Mover(verify::mover::Plan),
    /// Tests several shards with real Dukes, agents and servers, without Kubernetes.
    Shards(verify::shards::Plan),
    /// Tests the agent's memory guards on a cgroup v2 kernel, under QEMU.
    Cgroup(verify::cgroup::Plan),
    /// Fills groups in memory cgroups with seeded workloads, and takes them through forks, crashes and restarts.
    Capacity(capacity::Plan),
    /// Moves masters on loopback, with three servers and in both kinds of groups, and checks that no write is lost.
    Switchovers,
    /// Takes client libraries through failovers, ordered moves and replaced Dukes.
    Clients(clients::Plan),
    /// Strikes managed groups of real processes at random, and counts what their clients were told is written.
    Nemesis(nemesis::Plan),
    /// Makes everything that is published of a version, in one folder.
    Release(release::Plan),
    /// Holds the dependencies against the policy.
    Policy,
    #[command(hide = true)]
    Enter { folder: PathBuf },
    #[command(hide = true)]
    CapacityWrites(capacity::Writes),
    #[command(hide = true)]
    WatchOom,
    #[command(hide = true)]
    FleetRun(bench::fleet::Case),
    #[command(hide = true)]
    Forward { address: SocketAddr },
    #[command(hide = true)]
    NemesisRun(nemesis::run::Case),
    #[command(hide = true)]
    Provision {
        kubeconfig: PathBuf,
        folder: PathBuf,
    },
}

#[derive(Debug, Args)]
struct Up {
    /// How many nodes it has.
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// The Kubernetes version.
    #[arg(long, default_value = build::KUBERNETES)]
    kubernetes: String,
    /// Use the default restart back-off, eviction and node timeout of Kubernetes, and add 1 ms between nodes.
    #[arg(long)]
    stock: bool,
}

/// The one program whose stop and start Kubernetes is told of.
const OPERATOR: &str = "operator";

/// A pod, as `NAMESPACE/NAME`.
#[derive(Debug, Clone)]
struct PodName {
    namespace: String,
    name: String,
}

impl std::str::FromStr for PodName {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (namespace, name) = text.split_once('/').context("write NAMESPACE/POD")?;
        Ok(Self {
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    }
}

#[derive(Debug, Subcommand)]
enum Fault {
    /// Kills the server process in a pod, signal 9.
    Kill { pod: PodName },
    /// Kills every process of a pod's main container, as an OOM kill does.
    KillContainer { pod: PodName },
    /// Makes the kubelet's probes of a pod time out, until its node is healed.
    LateProbes { pod: PodName },
    /// Limits a node's pods to a percentage of one core, until it is healed.
    Starve { node: String, percent: u32 },
    /// Freezes the server process in a pod.
    Freeze { pod: PodName },
    /// Lets a frozen one go on.
    Thaw { pod: PodName },
    /// Kills it after wiping its emptyDirs, so that it comes back without memory.
    Empty { pod: PodName },
    /// Deletes a pod.
    Delete {
        pod: PodName,
        /// At once, without waiting for its node.
        #[arg(long)]
        force: bool,
    },
    /// Cuts a node off.
    Cut {
        node: String,
        /// One direction only, as the node sees it.
        #[arg(long)]
        only: Option<Direction>,
    },
    /// Ends a node's network faults, late probes and CPU limit.
    Heal { node: String },
    /// Loses a share of a node's packets.
    Drop { node: String, percent: u8 },
    /// Delays what passes a node's cable, each way.
    Delay { node: String, milliseconds: u32 },
    /// Stops a program of the cluster: apiserver, scheduler, kubelet-1, …; operator.
    Stop { program: String },
    /// Starts a stopped program of the cluster.
    Start { program: String },
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match run(arguments) {
        Ok(code) => code,
        Err(error) => {
            progress::say(&format!("error: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: Arguments) -> Result<ExitCode> {
    tokio::runtime::Runtime::new()
        .context("starting the runtime")?
        .block_on(act(&arguments.cluster, arguments.verb))
}

async fn act(name: &str, verb: Verb) -> Result<ExitCode> {
    match verb {
        Verb::Packages => {
            debian::package::ensure().await?;
            debian::package::ensure_for_tests().await?;
        }
        Verb::Build { kubernetes } => prepare(&kubernetes).await?,
        Verb::Up(options) => bring_up(name, options).await?,
        Verb::Down { all: false } => Cluster::down(&ClusterName::new(name)?).await?,
        Verb::Down { all: true } => take_all_down().await?,
        Verb::List => list()?,
        Verb::Sweep => {
            for name in Cluster::sweep().await? {
                progress::say(&format!("removed what was left of {name}"));
            }
        }
        Verb::Image { server } => Box::pin(load_image(name, server)).await?,
        Verb::Kubectl { arguments } => {
            let cluster = Cluster::open(name).await?;
            return pass(cluster.kubectl().args(arguments)).await;
        }
        Verb::Run { machine, words } => {
            let cluster = Cluster::open(name).await?;
            let (program, arguments) = words.split_first().context("clap asks for a program")?;
            return pass(cluster.command_in_node(&machine, program)?.args(arguments)).await;
        }
        Verb::Fault { fault } => strike(&Cluster::open(name).await?, fault).await?,
        Verb::Client(verb) => verb.run().await?,
        Verb::Misbehave(options) => Box::pin(client::misbehave::run(options)).await?,
        Verb::Witness(options) => client::witness::run(options).await?,
        Verb::InPod(options) => return Ok(verdict(client::pod::run(options).await?)),
        Verb::Demo { context, record } => {
            demo::run(name, context.as_deref(), record.as_deref()).await?;
        }
        Verb::Forward { address } => cluster::forward(address).await?,
        Verb::Provision { kubeconfig, folder } => {
            Box::pin(cluster::provision(&kubeconfig, &folder)).await?;
        }
        Verb::Measure(plan) => Box::pin(bench::figures::run(&plan)).await?,
        Verb::Verify(choice) => return Box::pin(verify_or_record(&choice)).await,
        Verb::Simulate { words } => return pass(simulator::command().await?.args(words)).await,
        Verb::Fleet(plan) => Box::pin(bench::fleet::run(&plan)).await?,
        Verb::FleetRun(case) => Box::pin(bench::fleet::measure(&case)).await?,
        Verb::Upstream(plan) => return Ok(verdict(upstream::run(&plan).await?)),
        Verb::Stock { name } => {
            let unpacked = Stock::named(&name)?.ensure().await?;
            progress::print(&unpacked.programs.display().to_string());
        }
        Verb::Mixed { names } => return Ok(verdict(mixed::run(&names).await?)),
        Verb::Mover(plan) => return Ok(verdict(verify::mover::run(&plan).await?)),
        Verb::Shards(plan) => return Ok(verdict(Box::pin(verify::shards::run(&plan)).await?)),
        Verb::Cgroup(plan) => return Ok(verdict(Box::pin(verify::cgroup::run(&plan)).await?)),
        Verb::Capacity(plan) => return Ok(verdict(Box::pin(capacity::run(&plan)).await?)),
        Verb::CapacityWrites(writes) => capacity::write(&writes)?,
        Verb::Switchovers => return Ok(verdict(switchovers::run().await?)),
        Verb::Clients(plan) => return Ok(verdict(Box::pin(clients::run(&plan)).await?)),
        Verb::Nemesis(plan) => return Ok(verdict(Box::pin(nemesis::run(&plan)).await?)),
        Verb::NemesisRun(case) => Box::pin(nemesis::run::run(case)).await?,
        Verb::Release(plan) => Box::pin(release::run(&plan)).await?,
        Verb::Policy => verify::policy::check(place::workspace(), &place::cache()?).await?,
        Verb::WatchOom => cluster::watch_oom(&ClusterName::new(name)?)?,
        Verb::Enter { folder } => cluster::enter(&folder)?,
    }
    Ok(ExitCode::SUCCESS)
}

async fn verify_or_record(choice: &verify::Choice) -> Result<ExitCode> {
    if choice.record {
        let plan = bench::figures::Plan::of(&choice.only)?;
        return bench::figures::run(&plan).await.map(|()| ExitCode::SUCCESS);
    }
    Ok(verdict(verify::run(choice).await?))
}

async fn bring_up(name: &str, options: Up) -> Result<()> {
    let settings = Settings {
        nodes: options.nodes,
        kubernetes: options.kubernetes,
        ..Settings::new(name)?
    };
    let cluster = if options.stock {
        Cluster::up_stock(&settings).await?
    } else {
        Cluster::up(&settings).await?
    };
    let kubeconfig = cluster.kubeconfig();
    progress::say(&format!("export KUBECONFIG={}", kubeconfig.display()));
    Ok(())
}

async fn load_image(name: &str, server: Option<PathBuf>) -> Result<()> {
    let image = match server {
        Some(folder) => {
            let image = image::data_server(&Server::in_folder(&folder)?).await?;
            progress::print(&image.tag);
            image
        }
        None => image::ensure_project().await?,
    };
    Cluster::open(name).await?.load_images(&[image]).await
}

async fn take_all_down() -> Result<()> {
    for (name, _) in Cluster::list()? {
        Cluster::down(&name).await?;
    }
    Ok(())
}

fn verdict(passed: bool) -> ExitCode {
    if passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Builds everything, and shows the images.
async fn prepare(kubernetes: &str) -> Result<()> {
    debian::package::ensure().await?;
    let programs = async {
        let programs = build::ensure_programs(kubernetes).await?;
        // No cluster needs it, but the tests of the chart do.
        build::ensure_helm().await?;
        image::ensure(&programs).await
    };
    let (archives, own) = tokio::join!(programs, image::ensure_project());
    for archive in archives?.into_iter().chain([own?]) {
        progress::print(&format!("{} {}", archive.tag, archive.path.display()));
    }
    Ok(())
}

async fn strike(cluster: &Cluster, fault: Fault) -> Result<()> {
    match fault {
        Fault::Kill { pod } => cluster.kill_server(&pod.namespace, &pod.name).await,
        Fault::KillContainer { pod } => cluster.container(&pod.namespace, &pod.name).await?.kill(),
        Fault::LateProbes { pod } => cluster
            .delay_probes(&pod.namespace, &pod.name)
            .await
            .map(drop),
        Fault::Starve { node, percent } => cluster.starve(&node, percent),
        Fault::Freeze { pod } => cluster.freeze_server(&pod.namespace, &pod.name).await,
        Fault::Thaw { pod } => cluster.thaw_server(&pod.namespace, &pod.name).await,
        Fault::Empty { pod } => cluster.empty_server(&pod.namespace, &pod.name).await,
        Fault::Delete { pod, force } => cluster.delete_pod(&pod.namespace, &pod.name, force).await,
        Fault::Cut { node, only: None } => cluster.cut(&node).await,
        Fault::Cut {
            node,
            only: Some(direction),
        } => cluster.cut_direction(&node, direction).await,
        Fault::Heal { node } => cluster.heal(&node).await,
        Fault::Drop { node, percent } => cluster.drop_packets(&node, percent).await,
        Fault::Delay { node, milliseconds } => cluster.delay_packets(&node, milliseconds).await,
        Fault::Stop { program } if program == OPERATOR => operator::scale(cluster, 0).await,
        Fault::Start { program } if program == OPERATOR => {
            operator::scale(cluster, operator::REPLICAS).await
        }
        Fault::Stop { program } => cluster.stop_daemon(&program).await,
        Fault::Start { program } => cluster.start_daemon(&program).await,
    }
}

/// Runs a program in our place, with our input and output.
async fn pass(command: &mut tokio::process::Command) -> Result<ExitCode> {
    command.stdin(std::process::Stdio::inherit());
    let status = command.status().await.context("starting the program")?;
    let code = status
        .code()
        .and_then(|code| u8::try_from(code).ok())
        .unwrap_or(1);
    Ok(ExitCode::from(code))
}

fn list() -> Result<()> {
    for (name, manifest) in Cluster::list()? {
        let line = match manifest {
            Some(manifest) => format!(
                "{name}: {}, {} nodes of Kubernetes {}",
                match (manifest.whole(), manifest.alive()) {
                    (true, _) => "up",
                    (false, true) => "up, programs stopped",
                    (false, false) => "damaged",
                },
                manifest.nodes,
                manifest.kubernetes
            ),
            None => format!("{name}: damaged"),
        };
        progress::print(&line);
    }
    Ok(())
}
