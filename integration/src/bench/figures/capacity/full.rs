//! A default group that is filled to 95% of its `maxmemory`, and the client that overwrites its keys.

use std::{collections::BTreeMap, str::FromStr, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;
use tokio::{process::Command, time::sleep};

use super::{
    super::group::{CLIENTS, Group, NAME},
    Case, Fork, Layout,
};
use crate::{
    client::load::{Load, Report},
    cluster::Cluster,
    place, process,
    scene::{PodView, Scene, patiently},
};

const NAMESPACE: &str = "capacity";
const CLAIM: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: backups }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 16Gi } } }
";
const DELAYED: &str = "duke_agent_writes_delayed_seconds_total ";
/// The interval at which the servers are asked for their forks.
const PERIOD: Duration = Duration::from_millis(200);
/// How long a fork may take, with gigabytes of small values.
const LONGEST: Duration = Duration::from_mins(10);

/// A server's reply to `INFO`.
struct Info(String);

impl Info {
    fn field(&self, name: &str) -> Option<&str> {
        let mut lines = self.0.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
    }

    fn number(&self, name: &str) -> Result<u64> {
        parsed(self.field(name), name)
    }

    fn is_forked(&self) -> bool {
        let flags = ["rdb_bgsave_in_progress", "aof_rewrite_in_progress"];
        flags.iter().any(|name| self.field(name) == Some("1"))
    }

    /// The server's time in microseconds, and its number of `SET` commands.
    fn progress(&self) -> Result<[u64; 2]> {
        let statistics = self.field("cmdstat_set");
        let calls = statistics.and_then(|it| it.strip_prefix("calls=")?.split(',').next());
        Ok([self.number("server_time_usec")?, parsed(calls, "SET")?])
    }
}

fn parsed<T: FromStr>(text: Option<&str>, name: &str) -> Result<T> {
    let value = text.and_then(|it| it.trim().parse().ok());
    value.with_context(|| format!("there is no figure for {name}"))
}

pub(super) struct Full<'a> {
    pub(super) group: Group<'a>,
    pub(super) keys: usize,
    case: Case,
    pods: Vec<String>,
    master: PodView,
}

impl<'a> Full<'a> {
    /// Replaces the previous group. It gets at most `most` keys.
    pub(super) async fn create(
        cluster: &'a Cluster,
        case: Case,
        most: Option<usize>,
    ) -> Result<Self> {
        let resources = json!({ "limits": { "memory": format!("{}Mi", case.mebibytes) } });
        let mut spec = json!({ "noPassword": true, "pipeline": { "resources": resources } });
        let count = if case.layout == Layout::OnePod { 1 } else { 3 };
        spec["pipeline"]["replicas"] = json!(count);
        match case.layout {
            Layout::ThreePods => spec["backup"] = json!({ "store": { "claimName": "backups" } }),
            Layout::OnePod => spec["duke"] = json!({ "replicas": 0 }),
            Layout::Cache => {
                spec["pipeline"]["config"] = json!({ "maxmemory-policy": "allkeys-lru" });
            }
        }
        let scene = Scene::open(cluster, NAMESPACE).await?;
        scene.apply(CLAIM).await?;
        scene.default_pipeline(NAME, spec).await?;
        let group = Group::once_ready(cluster, scene).await?;
        let master = group.scene.settled(NAME, count, LONGEST).await?;
        let pods = group.scene.pods(NAME, "pipeline").await?;
        let mut full = Self {
            group,
            keys: 0,
            case,
            pods: pods.into_iter().map(|it| it.name).collect(),
            master,
        };
        if case.layout == Layout::ThreePods {
            let wait = format!("wait pipeline/{NAME} --for=condition=BackedUp --timeout=4m");
            full.kubectl(&wait).await?;
        }
        full.keys = Box::pin(full.fill(most)).await?;
        Ok(full)
    }

    /// Removes what a failed trial has left.
    pub(super) async fn remove(cluster: &Cluster) -> Result<()> {
        Scene::open(cluster, NAMESPACE).await?.removed().await
    }

    async fn fill(&self, most: Option<usize>) -> Result<usize> {
        // The operator sets the default share only once the agents have reported that they can delay writes.
        patiently("every server has the default share", LONGEST, async || {
            for pod in &self.pods {
                let maxmemory = self.info(pod).await?.number("maxmemory")?;
                let is_final = maxmemory > self.case.mebibytes << 19;
                ensure!(is_final, "{pod} has {maxmemory}");
            }
            Ok(())
        })
        .await?;
        let witnesses = (self.pods.len() - 1).to_string();
        let mut command = self.client("fill-up")?;
        command.args(["--percent", "95", "--witnesses", &witnesses]);
        command.args(most.map(|keys| format!("--keys={keys}")));
        let keys = process::run(&mut command).await?.trim().parse()?;
        self.calm().await?;
        Ok(keys)
    }

    fn client(&self, verb: &str) -> Result<Command> {
        let cluster = self.group.cluster;
        let mut command = cluster.command_in_node(CLIENTS, place::program()?)?;
        command.args([verb, &format!("{}:6379", self.master.ip)]);
        command.arg(format!("--sizes={}", self.case.size));
        Ok(command)
    }

    /// Overwrites all keys evenly, for `length` and for as long as a hanging fork may add.
    async fn load(&self, rate: u32, length: Duration) -> Result<Load> {
        let mut command = self.client("load")?;
        command.args([
            "--steady",
            &format!("--keys={}", self.keys),
            &format!("--rate={rate}"),
            &format!("--seconds={}", (length + 3 * LONGEST).as_secs()),
        ]);
        Load::start(command).await
    }

    async fn kubectl(&self, line: &str) -> Result<String> {
        let mut kubectl = self.group.cluster.kubectl();
        process::run(kubectl.args(["-n", NAMESPACE]).args(line.split(' '))).await
    }

    async fn info(&self, pod: &str) -> Result<Info> {
        let words = ["INFO", "default", "commandstats"];
        self.group.scene.redis(pod, &words).await.map(Info)
    }

    /// The master's used memory without replication buffers, as a share of the limit.
    pub(super) async fn data_percent(&self) -> Result<u64> {
        let info = self.info(&self.master.name).await?;
        let data = info.number("used_memory")? - info.number("mem_total_replication_buffers")?;
        Ok(data * 100 / (self.case.mebibytes << 20))
    }

    /// Waits until the group is whole and no server is forked. Returns each pod's run ID.
    async fn calm(&self) -> Result<BTreeMap<String, String>> {
        patiently("the group is whole, without a fork", LONGEST, async || {
            self.group.scene.whole(NAME, self.pods.len()).await?;
            let mut run_ids = BTreeMap::new();
            for pod in &self.pods {
                let info = self.info(pod).await?;
                ensure!(!info.is_forked(), "{pod} is forked");
                let run_id = info.field("run_id").context("INFO has no run ID")?;
                run_ids.insert(pod.clone(), run_id.to_owned());
            }
            Ok(run_ids)
        })
        .await
    }

    /// Fails if a server has been restarted since [`Self::calm`] returned `run_ids`, or a write is lost.
    async fn check(&self, run_ids: &BTreeMap<String, String>, report: &Report) -> Result<()> {
        for (pod, run_id) in run_ids {
            let is_same = self.info(pod).await?.field("run_id") == Some(run_id);
            ensure!(is_same, "the server of {pod} was restarted");
        }
        ensure!(report.lost == 0, "{} writes are lost", report.lost);
        Ok(())
    }

    /// Returns the writes per second while any server was forked, and the slowest write of the whole event.
    pub(super) async fn undergo(&self, fork: Fork) -> Result<(u64, Duration)> {
        let mut run_ids = self.calm().await?;
        let replica = self.pods.iter().find(|it| **it != self.master.name);
        let replica = replica.context("there is no replica")?;
        let load = self.load(10_000, Duration::ZERO).await?;
        let event = async {
            match fork {
                Fork::Sync => {
                    run_ids.remove(replica);
                    self.replace(replica).await
                }
                Fork::ReplicaRewrite => self.rewrite(replica).await,
                Fork::MasterRewrite => self.rewrite(&self.master.name).await,
                Fork::Backup => self.back_up().await,
            }
        };
        let mut forked = [0; 2];
        let outcome = tokio::select! {
            outcome = Box::pin(event) => outcome,
            outcome = Box::pin(self.count_while_forked(&mut forked)) => outcome,
        };
        outcome.context(fork.title())?;
        let report = load.stop().await?;
        self.check(&run_ids, &report).await.context(fork.title())?;
        let [micros, writes] = forked;
        let rate = (writes * 1_000_000).checked_div(micros);
        let rate = rate.with_context(|| format!("the {} was too short to see", fork.title()))?;
        Ok((rate, report.longest_pause))
    }

    /// Adds up the master's [progress](Info::progress) over the periods that end with a forked server. Returns only an error.
    async fn count_while_forked(&self, sums: &mut [u64; 2]) -> Result<()> {
        let mut earlier = None;
        loop {
            let master = self.info(&self.master.name).await?;
            let mut is_forked = master.is_forked();
            for pod in self.pods.iter().filter(|it| **it != self.master.name) {
                // A pod that is being replaced does not answer.
                is_forked = is_forked || self.info(pod).await.is_ok_and(|it| it.is_forked());
            }
            let now = master.progress()?;
            if let Some(earlier) = earlier.replace(now).filter(|_| is_forked) {
                for ((sum, now), earlier) in sums.iter_mut().zip(now).zip(earlier) {
                    *sum += now.saturating_sub(earlier);
                }
            }
            sleep(PERIOD).await;
        }
    }

    /// Replaces a replica with its PVC, and waits for its full sync and for the AOF that it then writes.
    async fn replace(&self, replica: &str) -> Result<()> {
        let syncs = async || self.info(&self.master.name).await?.number("sync_full");
        let earlier = syncs().await?;
        let delete = format!("delete pvc/data-{replica} --wait=false");
        self.kubectl(&delete).await?;
        self.group.scene.delete_pod(replica, false).await?;
        patiently("the full sync begins", LONGEST, async || {
            ensure!(syncs().await? > earlier, "it has not");
            Ok(())
        })
        .await?;
        self.calm().await.map(drop)
    }

    /// Only a rewrite that completes changes the AOF's base size. One that was stopped is requested again.
    async fn rewrite(&self, pod: &str) -> Result<()> {
        let earlier = self.info(pod).await?.number("aof_base_size")?;
        patiently("the AOF is rewritten", LONGEST, async || {
            let info = self.info(pod).await?;
            if info.number("aof_base_size")? != earlier {
                return Ok(());
            }
            if !info.is_forked() {
                self.group.scene.redis(pod, &["BGREWRITEAOF"]).await?;
            }
            bail!("it is not")
        })
        .await
    }

    async fn back_up(&self) -> Result<()> {
        let seconds = LONGEST.as_secs();
        for line in [
            format!("create job measured --from=cronjob/backup-{NAME}"),
            format!("wait job/measured --for=condition=Complete --timeout={seconds}s"),
            "delete job/measured".to_owned(),
        ] {
            self.kubectl(&line).await?;
        }
        Ok(())
    }

    /// Returns the share of the time for which the agents delayed writes, and the slowest write.
    pub(super) async fn run_steadily(&self, length: Duration) -> Result<(f64, Duration)> {
        let run_ids = self.calm().await?;
        let earlier = self.delayed_seconds().await?;
        let load = self.load(5000, length).await?;
        sleep(length).await;
        let report = load.stop().await?;
        let delayed = self.delayed_seconds().await? - earlier;
        self.check(&run_ids, &report).await?;
        Ok((delayed / report.elapsed.as_secs_f64(), report.longest_pause))
    }

    /// The sum over all agents, because a replica's agent can also delay the master's writes.
    async fn delayed_seconds(&self) -> Result<f64> {
        let mut sum = 0.0;
        for pod in self.group.scene.pods(NAME, "pipeline").await? {
            let cluster = self.group.cluster;
            let mut fetch = cluster.command_in_node(CLIENTS, place::program()?)?;
            fetch.args(["fetch", &format!("{}:26381", pod.ip), "/metrics"]);
            let page = process::run(&mut fetch).await?;
            let sample = page.lines().find_map(|line| line.strip_prefix(DELAYED));
            sum += parsed::<f64>(sample, DELAYED)?;
        }
        Ok(sum)
    }
}
