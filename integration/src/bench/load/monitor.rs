//! Samples the data pods of a namespace for redundancy, full syncs and memory, in the same way for every deployment.

use std::{collections::BTreeMap, fs, time::Duration};

use anyhow::{Context, Result, ensure};
use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, ResourceExt as _, api::ListParams};
use tokio::time::{Instant, sleep, timeout};

use crate::{cluster::Cluster, fault::Container, process, scene::Scene};

const PERIOD: Duration = Duration::from_millis(500);
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// Redundancy counts once it has lasted this long.
const STABLE: Duration = Duration::from_secs(2);
/// How many bytes a replica may lag and still count as in sync: half a second of the default load.
const MAX_LAG: usize = 5_000_000;
/// Selects the pods of StatefulSets, except Redis Sentinel's.
const DATA_PODS: &str = "statefulset.kubernetes.io/pod-name,app!=sentinel";

/// One server's `INFO`.
#[derive(Debug, Clone)]
pub(super) struct Server {
    pub(super) pod: String,
    pub(super) ip: String,
    pub(super) run_id: String,
    pub(super) keys: usize,
    is_master: bool,
    /// Its master's address, while the link is up.
    follows: Option<String>,
    offset: usize,
    full_syncs: usize,
}

pub(super) struct Monitor<'a> {
    cluster: &'a Cluster,
    pods: Api<Pod>,
    started: Instant,
    /// The servers that answered the last sample.
    pub(super) servers: Vec<Server>,
    /// The most anonymous memory seen in one container, in bytes. It includes pages copied after a fork.
    pub(super) peak_memory: u64,
    /// The full syncs that each server process has served, by run ID.
    syncs: BTreeMap<String, usize>,
    earlier_syncs: usize,
}

impl<'a> Monitor<'a> {
    /// Takes the first sample and starts the clock.
    pub(super) async fn start(cluster: &'a Cluster, scene: &Scene) -> Result<Self> {
        let mut monitor = Self {
            cluster,
            pods: Api::namespaced(scene.client.clone(), &scene.namespace),
            started: Instant::now(),
            servers: Vec::new(),
            peak_memory: 0,
            syncs: BTreeMap::new(),
            earlier_syncs: 0,
        };
        monitor.sample().await?;
        ensure!(monitor.servers.len() == 3, "a server does not answer");
        monitor.earlier_syncs = monitor.full_syncs();
        monitor.started = Instant::now();
        Ok(monitor)
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// The full syncs that began since the start, including those that failed.
    pub(super) fn full_syncs(&self) -> usize {
        self.syncs.values().sum::<usize>() - self.earlier_syncs
    }

    /// The master with the highest offset in the last sample.
    pub(super) fn master(&self) -> Option<&Server> {
        let masters = self.servers.iter().filter(|server| server.is_master);
        masters.max_by_key(|server| server.offset)
    }

    pub(super) fn is_running(&self, server: &Server) -> bool {
        self.servers.iter().any(|it| it.run_id == server.run_id)
    }

    /// Waits until an event has `happened` and two replicas are in sync. Returns the time since the start.
    pub(super) async fn redundant(
        &mut self,
        within: Duration,
        happened: impl Fn(&Self) -> bool,
    ) -> Result<Duration> {
        let (deadline, mut since) = (Instant::now() + within, None);
        loop {
            sleep(PERIOD).await;
            self.sample().await?;
            let in_sync = self.replicas_in_sync();
            if in_sync == 2 && happened(self) {
                let first = *since.get_or_insert_with(|| self.elapsed());
                if self.elapsed() >= first + STABLE {
                    return Ok(first);
                }
            } else {
                since = None;
                ensure!(
                    Instant::now() < deadline,
                    "timed out with {in_sync} of 2 replicas in sync"
                );
            }
        }
    }

    fn replicas_in_sync(&self) -> usize {
        self.master().map_or(0, |master| {
            let is_in_sync = |it: &&Server| {
                it.follows.as_ref() == Some(&master.ip) && it.offset + MAX_LAG >= master.offset
            };
            self.servers.iter().filter(is_in_sync).count()
        })
    }

    async fn sample(&mut self) -> Result<()> {
        let selector = ListParams::default().labels(DATA_PODS);
        let mut requests = Vec::new();
        for pod in self.pods.list(&selector).await? {
            let name = pod.name_any();
            let ip = pod.status.as_ref().and_then(|it| it.pod_ip.clone());
            if let (Some(ip), Ok(container)) = (ip, self.cluster.container_of(pod)) {
                self.peak_memory = self.peak_memory.max(memory(&container).unwrap_or(0));
                requests.push(info(name, ip, container));
            }
        }
        self.servers = join_all(requests).await.into_iter().flatten().collect();
        for server in &self.servers {
            self.syncs.insert(server.run_id.clone(), server.full_syncs);
        }
        Ok(())
    }
}

async fn info(pod: String, ip: String, container: Container) -> Result<Server> {
    let mut command = container.command(&["redis-cli", "INFO"]);
    let text = timeout(REPLY_TIMEOUT, process::run(&mut command)).await??;
    let lines: Vec<&str> = text.lines().collect();
    let field = |name: &str| lines.iter().find_map(|line| line.strip_prefix(name));
    let number = |name: &str| field(name)?.split(',').next()?.parse::<usize>().ok();
    let is_linked = field("master_link_status:") == Some("up");
    Ok(Server {
        pod,
        ip,
        run_id: field("run_id:").context("no run ID")?.to_owned(),
        keys: number("db0:keys=").unwrap_or(0),
        is_master: field("role:") == Some("master"),
        follows: field("master_host:")
            .filter(|_| is_linked)
            .map(str::to_owned),
        offset: number("master_repl_offset:").context("no offset")?,
        full_syncs: number("sync_full:").context("no count of full syncs")?,
    })
}

/// A container's anonymous memory under cgroup v2 or v1.
fn memory(container: &Container) -> Option<u64> {
    let cgroup = format!("/proc/{}/root/sys/fs/cgroup", container.first.pid);
    let sources = [("memory.stat", "anon "), ("memory/memory.stat", "rss ")];
    sources.into_iter().find_map(|(file, name)| {
        let text = fs::read_to_string(format!("{cgroup}/{file}")).ok()?;
        text.lines()
            .find_map(|line| line.strip_prefix(name)?.parse().ok())
    })
}
