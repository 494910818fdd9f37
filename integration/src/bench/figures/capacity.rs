//! How much data fits into a memory limit, and whether a full server survives a full sync under overwrites.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

use super::{
    Setup,
    group::{CLIENTS, Group, NAME},
    markdown::{Table, median, spread},
};
use crate::{
    bench::{PATIENCE, cell, stock},
    client::load::{Load, Report},
    cluster::Cluster,
    place, process,
    scene::{PodView, Scene, patiently},
};

/// In MiB. A dry run takes only the first.
const LIMITS: [(&str, u64); 3] = [("256Mi", 256), ("512Mi", 512), ("2Gi", 2048)];
const SAMPLES_MAX: usize = 3;
const PERIOD: Duration = Duration::from_millis(100);
/// The length of each phase after the sync.
const QUIET: Duration = Duration::from_secs(3);
/// Every deployment uses these names.
const WORKLOAD: &str = "pipeline-demo";
const PODS: [&str; 2] = ["pipeline-demo-0", "pipeline-demo-1"];

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Kind {
    Default,
    HalfShare,
    Plain,
}

impl Kind {
    /// The spec of a group of `pods` data pods.
    fn spec(self, pods: usize, mebibytes: u64) -> Value {
        let mut data = json!({ "replicas": pods, "resources": resources(mebibytes), "customConfig": ["save \"\""] });
        if self == Self::HalfShare {
            data["memory"] = json!({ "maxMemoryPercent": 50 });
        }
        json!({ "pipeline": data, "duke": { "replicas": 1 } })
    }
}

fn resources(mebibytes: u64) -> Value {
    json!({ "limits": { "memory": format!("{mebibytes}Mi") } })
}

struct Sample {
    data_percent: u64,
    /// Absent after an OOM kill.
    survival: Option<Survival>,
}

#[derive(Clone, Copy)]
struct Survival {
    sync_ms: u64,
    slowest_ms: u64,
    writes_per_second: u64,
    /// Without a fork, and without a target rate.
    most_per_second: u64,
    /// Absent where nothing fails over.
    failover_ms: Option<u64>,
}

struct Deployment<'a> {
    cluster: &'a Cluster,
    scene: Scene,
    kind: Kind,
    master: PodView,
    replica: &'static str,
}

impl<'a> Deployment<'a> {
    async fn start(cluster: &'a Cluster, kind: Kind, mebibytes: u64) -> Result<Self> {
        let (scene, master) = if kind == Kind::Plain {
            let script = format!(
                "exec redis-server --dir /data --save '' --protected-mode no --repl-diskless-sync-delay 0 --maxmemory {}mb",
                mebibytes * 3 / 4
            );
            let mut set = stock::stateful_set(WORKLOAD, ("redis", 6379), &script);
            set["spec"]["replicas"] = json!(2);
            set["spec"]["template"]["spec"]["containers"][0]["resources"] = resources(mebibytes);
            let scene = Scene::open(cluster, "capacity").await?;
            scene.apply(&set.to_string()).await?;
            (scene, PODS[0].to_owned())
        } else {
            let spec = kind.spec(2, mebibytes);
            let scene = Group::create(cluster, "capacity", spec).await?.scene;
            let master = scene.settled(NAME, 2, PATIENCE).await?.name;
            (scene, master)
        };
        let master = patiently("the master has its maxmemory", PATIENCE, async || {
            let pod = scene.pod(&master).await?;
            let maxmemory = number(&scene.redis(&master, &["INFO"]).await?, "maxmemory")?;
            // The operator sets the default share only once the agents have reported that they can delay writes.
            let is_final = kind != Kind::Default || maxmemory > mebibytes << 19;
            ensure!(pod.ready && is_final, "it is {maxmemory} in {pod:?}");
            Ok(pod)
        })
        .await?;
        Ok(Self {
            replica: PODS[usize::from(master.name == PODS[0])],
            cluster,
            scene,
            kind,
            master,
        })
    }

    fn client(&self, verb: &str) -> Result<Command> {
        let mut command = self.cluster.command_in_node(CLIENTS, place::program()?)?;
        command.args([verb, &format!("{}:6379", self.master.ip)]);
        Ok(command)
    }

    async fn info(&self, pod: &str) -> Result<String> {
        self.scene.redis(pod, &["INFO"]).await
    }

    /// The replica's `INFO`. A new server of the plain StatefulSet is pointed at the master.
    async fn replica_info(&self) -> Result<String> {
        let info = self.info(self.replica).await?;
        if self.kind == Kind::Plain && field(&info, "role") == Some("master") {
            let words = ["REPLICAOF", &self.master.ip, "6379"];
            self.scene.redis(self.replica, &words).await?;
        }
        Ok(info)
    }

    /// Replaces the replica's pod. Returns how long its full sync took, or nothing if a server was killed.
    async fn sync(&self) -> Result<Option<Duration>> {
        let earlier = number(&self.info(&self.master.name).await?, "sync_full")?;
        let former = self.scene.pod(self.replica).await?.uid;
        self.scene.delete_pod(self.replica, false).await?;
        let (deadline, mut began) = (Instant::now() + PATIENCE, None);
        let mut run_ids = BTreeMap::new();
        loop {
            ensure!(Instant::now() < deadline, "the full sync does not end");
            sleep(PERIOD).await;
            let replica = self.scene.pod(self.replica).await;
            let replica = replica.ok().filter(|it| it.uid != former);
            // The replica comes first, so that a sync from a restarted master does not count.
            let copy = if replica.is_some() {
                self.replica_info().await.unwrap_or_default()
            } else {
                String::new()
            };
            let source = self.info(&self.master.name).await.unwrap_or_default();
            let master = self.scene.pod(&self.master.name).await?;
            let mut is_killed = master.restarts > 0 || replica.is_some_and(|it| it.restarts > 0);
            // An agent restarts its server inside the container.
            for (role, info) in [("master", &source), ("replica", &copy)] {
                if let Some(id) = field(info, "run_id") {
                    is_killed |= run_ids
                        .entry(role)
                        .or_insert_with(|| id.to_owned())
                        .as_str()
                        != id;
                }
            }
            if is_killed {
                return Ok(None);
            }
            if number(&source, "sync_full").is_ok_and(|it| it > earlier) {
                let began = *began.get_or_insert_with(Instant::now);
                if is_linked(&copy) {
                    return Ok(Some(began.elapsed()));
                }
            }
        }
    }

    /// The most writes per second while no fork runs.
    async fn flood(&self, keys: &str) -> Result<u64> {
        sleep(QUIET).await;
        let mut command = self.client("load")?;
        command.args(["--keys", keys, "--rate", "0"]);
        let load = Load::start(command).await?;
        sleep(QUIET).await;
        rate(&load.stop().await?)
    }

    /// The write gap of a Sentinel client when the master of three pods is killed, in milliseconds. With two pods the
    /// failover would wait for a fork, which saves the last copy.
    async fn fail_over(&self, keys: &str, mebibytes: u64) -> Result<Option<u64>> {
        if self.kind == Kind::Plain {
            return Ok(None);
        }
        let spec = self.kind.spec(3, mebibytes);
        self.scene.pipeline(NAME, spec).await?;
        // A full store is not Ready.
        patiently("the group is whole", PATIENCE, async || {
            self.scene.whole(NAME, 3).await
        })
        .await?;
        let dukes = format!(
            "duke-{NAME}.{}.svc.cluster.local:26379",
            self.scene.namespace
        );
        let mut command = self.cluster.command_in_node(CLIENTS, place::program()?)?;
        command.args(["load", &dukes, "--sentinel", "--keys", keys]);
        let load = Load::start(command).await?;
        sleep(QUIET).await;
        self.cluster
            .kill_server(&self.scene.namespace, &self.master.name)
            .await?;
        patiently("another pod is master", PATIENCE, async || {
            let master = self.scene.view(NAME).await?.master;
            ensure!(
                !master.is_empty() && master != self.master.name,
                "the master is {master:?}"
            );
            Ok(())
        })
        .await?;
        sleep(QUIET).await;
        Ok(Some(load.stop().await?.gap.as_millis().try_into()?))
    }

    async fn sample(self, mebibytes: u64) -> Result<Sample> {
        patiently("the replica is in sync", PATIENCE, async || {
            ensure!(is_linked(&self.replica_info().await?), "its link is down");
            Ok(())
        })
        .await?;
        let keys = process::run(self.client("fill-up")?.args(["--witnesses", "1"])).await?;
        let info = self.info(&self.master.name).await?;
        let data = number(&info, "used_memory")? - number(&info, "mem_total_replication_buffers")?;
        let mut command = self.client("load")?;
        command.args(["--keys", keys.trim(), "--rate", "10000", "--steady"]);
        let load = Load::start(command).await?;
        let survival = if let Some(sync) = Box::pin(self.sync()).await? {
            let report = load.stop().await?;
            Some(Survival {
                sync_ms: sync.as_millis().try_into()?,
                slowest_ms: report.longest_pause.as_millis().try_into()?,
                writes_per_second: rate(&report)?,
                most_per_second: Box::pin(self.flood(keys.trim())).await?,
                failover_ms: Box::pin(self.fail_over(keys.trim(), mebibytes)).await?,
            })
        } else {
            drop(load);
            None
        };
        self.scene.removed().await?;
        Ok(Sample {
            data_percent: data * 100 / (mebibytes << 20),
            survival,
        })
    }
}

fn rate(report: &Report) -> Result<u64> {
    let elapsed_ms = u64::try_from(report.elapsed.as_millis())?.max(1);
    Ok(u64::from(report.acknowledged) * 1000 / elapsed_ms)
}

fn field<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    info.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}

fn number(info: &str, name: &str) -> Result<u64> {
    let value = field(info, name).with_context(|| format!("INFO has no {name}"))?;
    Ok(value.parse()?)
}

fn is_linked(info: &str) -> bool {
    field(info, "master_link_status") == Some("up")
}

const ROWS: [&str; 7] = [
    "data, %",
    "OOM-killed",
    "full sync, ms",
    "slowest write, ms",
    "writes per second",
    "without a fork, writes per second",
    "killed master, ms",
];

fn cells(samples: &[Sample]) -> [String; ROWS.len()] {
    let shares: Vec<u64> = samples.iter().map(|it| it.data_percent).collect();
    let survivals: Vec<Survival> = samples.iter().filter_map(|it| it.survival).collect();
    let all = |figure: fn(&Survival) -> u64| survivals.iter().map(figure).collect::<Vec<_>>();
    [
        median(&shares).to_string(),
        format!("{} of {}", samples.len() - survivals.len(), samples.len()),
        spread(&all(|it| it.sync_ms)),
        spread(&all(|it| it.slowest_ms)),
        cell(&all(|it| it.writes_per_second), 50),
        cell(&all(|it| it.most_per_second), 50),
        spread(
            &survivals
                .iter()
                .filter_map(|it| it.failover_ms)
                .collect::<Vec<_>>(),
        ),
    ]
}

pub(super) async fn measure(cluster: &Cluster, setup: &Setup) -> Result<Table> {
    let mut table = Table::new(&[
        "Limit and figure",
        "Default",
        "Half share",
        "Plain StatefulSet",
    ]);
    let count = if setup.is_dry_run { 1 } else { LIMITS.len() };
    for (limit, mebibytes) in LIMITS.into_iter().take(count) {
        let mut columns = Vec::new();
        for kind in [Kind::Default, Kind::HalfShare, Kind::Plain] {
            let mut samples = Vec::new();
            for _ in 0..setup.samples.min(SAMPLES_MAX) {
                let deployment = Box::pin(Deployment::start(cluster, kind, mebibytes)).await?;
                let sample = Box::pin(deployment.sample(mebibytes)).await;
                samples.push(sample.with_context(|| format!("{kind:?} at {limit}"))?);
            }
            columns.push(cells(&samples));
        }
        for (row, label) in ROWS.into_iter().enumerate() {
            table.add(
                &format!("{limit}: {label}"),
                columns.iter().map(|it| it[row].clone()),
            );
        }
    }
    Ok(table)
}
