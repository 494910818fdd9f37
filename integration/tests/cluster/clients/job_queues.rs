//! Blocked clients and job workers survive planned changes of the master. The applications are in `integration/workers`.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    path::Path,
};

use anyhow::{Context, Result, ensure};
use integration::{debian::package, place, process, scene::patiently};
use pipeline_model::api::label::SWITCHOVER_TO;
use serde_json::json;
use tempfile::TempDir;
use tokio::{
    process::{Child, Command},
    time::timeout,
};

use crate::{
    bed::{Bed, SETTLE},
    support::{Blow, Group, figure, group::CLIENTS, nothing_lost},
};

/// Each framework's name, worker command and producer command.
const FRAMEWORKS: [[&str; 3]; 3] = [
    [
        "Celery",
        "python3 -m celery --app celery_app worker --concurrency 1 --without-gossip --without-mingle",
        "python3 celery_app.py",
    ],
    [
        "RQ",
        "python3 -m rq.cli worker --config rq_app --quiet",
        "python3 rq_app.py",
    ],
    BULLMQ,
];
/// The only one of them that runs on its default settings.
pub(crate) const BULLMQ: [&str; 3] = [
    "BullMQ",
    "node bullmq_app.mjs worker",
    "node bullmq_app.mjs",
];
/// Each way to find the master, with its Service and port.
pub(crate) const ROUTES: [(&str, &str, u16); 2] =
    [("sentinel", "duke", 26379), ("service", "pipeline", 6379)];
/// Installs the pinned libraries and lints the applications.
const SET_UP: [&str; 4] = [
    "python3 -m pip install --quiet --no-compile --target site-packages --requirement requirements.txt",
    "npm ci --no-audit --no-fund --ignore-scripts",
    "site-packages/bin/ruff check",
    "node_modules/.bin/biome lint --error-on-warnings bullmq_app.mjs",
];

#[tokio::test(flavor = "multi_thread")]
async fn a_switchover_closes_connections_without_an_error_reply() -> Result<()> {
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "blocked-clients", &json!({})).await?;
    let writer = group.writes_by_service(200).await?;
    for change in [Blow::Order, Blow::Deletion] {
        let master = group.settled().await?.name;
        let commands = ["BRPOP list 0", "XREAD BLOCK 0 STREAMS stream $"];
        let clients = commands.map(|command| group.spawn("redis-cli", command));
        group.info_reaches(&master, "blocked_clients", 2).await?;
        move_master(&group, change).await?;
        for client in clients {
            let output = timeout(SETTLE, client?.wait_with_output()).await??;
            // redis-cli prints replies, including errors, to standard output.
            let was_closed = output.stdout.is_empty() && !output.status.success();
            ensure!(was_closed, "{change:?}: {output:?}");
        }
    }
    let report = writer.stop().await?;
    for (_, error) in report.gaps.iter().flat_map(|gap| &gap.failures) {
        ensure!(!error.contains("READONLY"), "{:?}", report.gaps);
    }
    nothing_lost("a client of the Service", &report)?;
    group.end().await
}

#[tokio::test(flavor = "multi_thread")]
async fn celery_rq_and_bullmq_lose_no_worker_and_no_job() -> Result<()> {
    let applications = install().await?;
    let bed = Bed::get().await?;
    let group = Group::whole(&bed, "job-queues", &json!({})).await?;
    group.fill(1).await?;
    let mut queues = Vec::new();
    for framework in FRAMEWORKS {
        for route in ROUTES {
            let queue = Queue::start(&group, applications.path(), framework, route, queues.len())?;
            queues.push(queue);
        }
    }
    catch_up(&mut queues).await.context("at the start")?;
    let changes = [&[Blow::Order; 10][..], &[Blow::Deletion; 3], &[Blow::Roll]].concat();
    for (number, change) in changes.into_iter().enumerate() {
        move_master(&group, change).await?;
        let result = catch_up(&mut queues).await;
        result.with_context(|| format!("after change {number}, {change:?}"))?;
    }
    for queue in queues {
        let completed = queue.jobs("completed").len();
        figure(&format!("{}: jobs", queue.name), completed);
    }
    group.end().await
}

/// Requests switchovers through the operator, as users do, and not directly from a Duke.
async fn move_master(group: &Group<'_>, change: Blow) -> Result<()> {
    let master = group.settled().await?.name;
    if change != Blow::Order {
        return change.move_master(group, &master).await;
    }
    let request = format!("{SWITCHOVER_TO}={}", group.replica().await?);
    let (namespace, object) = (group.scene.namespace.as_str(), "pipeline/demo");
    let words = ["-n", namespace, "annotate", "--overwrite", object, &request];
    group.bed.kubectl(&words).await?;
    group.has_another_master(&master).await?;
    group.settled().await.map(drop)
}

/// Returns a directory with the applications and their libraries.
pub(crate) async fn install() -> Result<TempDir> {
    package::ensure_for_clients().await?;
    let folder = TempDir::new()?;
    let sources = place::workspace().join("integration/workers/.");
    process::run(Command::new("cp").arg("-R").arg(sources).arg(folder.path())).await?;
    for step in SET_UP {
        let mut command = Command::new("env");
        command.args(step.split(' ')).current_dir(&folder);
        let output = command.output().await?;
        ensure!(output.status.success(), "{step}: {output:?}");
    }
    Ok(folder)
}

/// Waits until every worker has completed all jobs accepted so far and a later one. Nothing restarts a worker that exits.
pub(crate) async fn catch_up(queues: &mut [Queue]) -> Result<()> {
    let accepted: Vec<_> = queues.iter().map(|it| it.jobs("accepted")).collect();
    for (queue, accepted) in queues.iter_mut().zip(accepted) {
        let result = patiently("all accepted jobs complete", SETTLE, async || {
            for process in &mut queue.processes {
                ensure!(process.try_wait()?.is_none(), "a process exited");
            }
            let completed = queue.jobs("completed");
            let missing: Vec<_> = accepted.difference(&completed).collect();
            ensure!(missing.is_empty(), "jobs {missing:?} are missing");
            ensure!(completed.last() > accepted.last(), "no new job completed");
            Ok(())
        })
        .await;
        result.with_context(|| format!("{}, which logged:\n{}", queue.name, queue.read("log")))?;
    }
    Ok(())
}

/// A worker and a producer. They record job numbers in files, which a fault of the group cannot affect.
pub(crate) struct Queue {
    pub(crate) name: String,
    processes: Vec<Child>,
    records: TempDir,
}

impl Queue {
    pub(crate) fn start(
        group: &Group<'_>,
        applications: &Path,
        [framework, worker, producer]: [&str; 3],
        (route, service, port): (&str, &str, u16),
        database: usize,
    ) -> Result<Self> {
        let records = TempDir::new()?;
        let log = File::create(records.path().join("log"))?;
        let address = group.host(service, port);
        let (host, port) = address.split_once(':').context("no port")?;
        let mut processes = Vec::new();
        for line in [worker, producer] {
            // In a PID namespace, the processes that a worker forks end with it.
            let mut command = group.bed.program_on(CLIENTS, "setpriv")?;
            command
                .args("--pdeathsig KILL unshare --pid --kill-child --wd".split(' '))
                .arg(applications)
                .args(line.split(' '))
                .env("PYTHONPATH", applications.join("site-packages"))
                .env("QUEUE_ROUTE", route)
                .env("QUEUE_HOST", host)
                .env("QUEUE_PORT", port)
                .env("QUEUE_DATABASE", database.to_string())
                .env("QUEUE_RECORDS", records.path())
                .stdout(log.try_clone()?)
                .stderr(log.try_clone()?);
            processes.push(command.kill_on_drop(true).spawn()?);
        }
        Ok(Self {
            name: format!("{framework} by {route}"),
            processes,
            records,
        })
    }

    pub(crate) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.records.path().join(file)).unwrap_or_default()
    }

    pub(crate) fn jobs(&self, file: &str) -> BTreeSet<u64> {
        self.read(file).lines().flat_map(str::parse).collect()
    }
}
