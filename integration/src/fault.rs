//! Faults, as verbs: what can go wrong with a process, a pod, a cable, a machine's program.
//!
//! Everything here acts from outside, as real trouble does: signals to a container's process without
//! a word to Kubernetes, packets dropped on a node's cable. Nothing outside the cluster's own
//! namespaces is touched.

use std::{fmt::Write as _, fs, iter, process::Stdio, time::Duration};

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, ResourceExt as _, api::DeleteParams};
use rustix::process::Signal;
use tokio::process::Command;

use crate::{
    cluster::Cluster,
    process::{self, Identity, eventually},
};

mod slowness;

pub use slowness::LateProbes;

/// The table of packet filters that holds a node's cuts, so that healing is removing it.
const TABLE: &str = "testbed_cut";
/// Where a node's runtime notes the first process of each container.
const TASKS: &str = "/run/containerd/io.containerd.runtime.v2.task/k8s.io";
/// The first process of a data pod's container, whose child the server is.
const AGENT: &str = "duke-agent";
/// How long an agent may be without a server: it passes clients on before it starts the next one.
const RESTART: Duration = Duration::from_mins(1);

/// One direction of a node's cable, as the node sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Direction {
    /// What others send to it and to its pods is lost.
    In,
    /// What it and its pods send to others is lost.
    Out,
}

/// The main container of a pod: it can be struck also while the API server is away.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Container {
    node: String,
    /// The uid of its pod.
    pod: String,
    /// Its first process.
    pub first: Identity,
}

impl Container {
    /// Its server: the first process, or that one's child if it is an agent.
    ///
    /// # Errors
    /// When the agent has none, and starts none.
    pub async fn server(&self) -> Result<Identity> {
        if self.first.program().as_deref() != Some(AGENT) {
            return Ok(self.first);
        }
        let mut server = None;
        let started = eventually(RESTART, || {
            server = self.first.children().first().copied();
            server.is_some()
        });
        started.await.context("waiting for an agent's server")?;
        server.context("an agent has a server")
    }

    /// One of its programs, with its files and its network, but as root and outside its limits. It is cheaper than `kubectl exec`,
    /// for which the API server, a kubelet and runc all work.
    #[must_use]
    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new("nsenter");
        command
            .args(["--target", &self.first.pid.to_string()])
            .args(["--mount", "--net", "--"])
            .args(words)
            .env_clear()
            .env("PATH", "/usr/local/bin:/usr/bin:/bin")
            .stdin(Stdio::null())
            .kill_on_drop(true);
        command
    }

    /// Kills all its processes at once, as the kernel does when a container has no memory left.
    ///
    /// # Errors
    /// When they may not be signalled.
    pub fn kill(&self) -> Result<()> {
        let mut all = iter::once(self.first).chain(self.first.children());
        all.try_for_each(|process| process.signal(Signal::KILL))
    }
}

/// The name of the container that `kubectl` means by a pod's name.
pub(crate) fn main_container(pod: &Pod) -> Result<String> {
    pod.annotations()
        .get("kubectl.kubernetes.io/default-container")
        .or_else(|| Some(&pod.spec.as_ref()?.containers.first()?.name))
        .cloned()
        .context("a pod has a container")
}

/// Faults of processes in containers.
impl Cluster {
    /// Kills a pod's server: signal 9.
    ///
    /// # Errors
    /// When there is no such pod, or its container does not run.
    pub async fn kill_server(&self, namespace: &str, pod: &str) -> Result<()> {
        self.server(namespace, pod).await?.signal(Signal::KILL)
    }

    /// Stops a pod's server from being run, as a frozen machine would.
    ///
    /// # Errors
    /// When there is no such pod, or its container does not run.
    pub async fn freeze_server(&self, namespace: &str, pod: &str) -> Result<()> {
        self.server(namespace, pod).await?.signal(Signal::STOP)
    }

    /// Lets a stopped server go on.
    ///
    /// # Errors
    /// When there is no such pod, or its container does not run.
    pub async fn thaw_server(&self, namespace: &str, pod: &str) -> Result<()> {
        self.server(namespace, pod).await?.signal(Signal::CONT)
    }

    /// Kills a pod's server after emptying its emptyDir of data, so that it comes back without memory.
    ///
    /// # Errors
    /// When there is no such pod, or its container does not run.
    pub async fn empty_server(&self, namespace: &str, pod: &str) -> Result<()> {
        let container = self.container(namespace, pod).await?;
        let server = container.server().await?;
        let volumes = format!("/var/lib/kubelet/pods/{}/volumes", container.pod);
        // Frozen first: it writes nothing more, and is not restarted before its files are gone.
        server.signal(Signal::STOP)?;
        let below = format!("{volumes}/kubernetes.io~empty-dir/data/*");
        let words = ["find", &volumes, "-depth", "-path", &below, "-delete"];
        let emptied = self.run_in_node(&container.node, &words).await.map(drop);
        server.signal(Signal::KILL)?;
        emptied
    }

    /// The process of a pod's server.
    ///
    /// # Errors
    /// When there is no such pod, or its container does not run.
    pub async fn server(&self, namespace: &str, pod: &str) -> Result<Identity> {
        self.container(namespace, pod).await?.server().await
    }

    /// The container that `kubectl` means by a pod's name.
    ///
    /// # Errors
    /// When there is no such pod, or the container does not run.
    pub async fn container(&self, namespace: &str, pod: &str) -> Result<Container> {
        let pods: Api<Pod> = Api::namespaced(self.client().await?, namespace);
        let found = pods.get(pod).await;
        self.container_of(found.with_context(|| format!("looking for pod {pod}"))?)
    }

    /// The same of a pod that was just read.
    pub(crate) fn container_of(&self, found: Pod) -> Result<Container> {
        let name = main_container(&found)?;
        let pod = found.metadata.name.unwrap_or_default();
        let uid = found.metadata.uid.context("a pod has an identity")?;
        let spec = found.spec.context("a pod has a spec")?;
        let node = spec
            .node_name
            .with_context(|| format!("{pod} is on no node yet"))?;
        let statuses = found.status.unwrap_or_default().container_statuses;
        let id = statuses
            .into_iter()
            .flatten()
            .find(|status| status.name == name)
            .and_then(|status| status.container_id)
            .with_context(|| format!("container {name} of {pod} has not started"))?;
        let id = id
            .strip_prefix("containerd://")
            .context("the runtime is containerd")?;
        let noted = self.machine(&node)?.path(&format!("{TASKS}/{id}/init.pid"));
        let pid = fs::read_to_string(noted).ok();
        let first = pid.and_then(|pid| Identity::of(pid.trim().parse().ok()?));
        Ok(Container {
            first: first.with_context(|| format!("container {name} of {pod} does not run"))?,
            node,
            pod: uid,
        })
    }

    /// Deletes a pod; by force, without waiting for its node.
    ///
    /// # Errors
    /// When there is no such pod.
    pub async fn delete_pod(&self, namespace: &str, pod: &str, force: bool) -> Result<()> {
        let pods: Api<Pod> = Api::namespaced(self.client().await?, namespace);
        let mut parameters = DeleteParams::default();
        if force {
            parameters.grace_period_seconds = Some(0);
        }
        pods.delete(pod, &parameters).await?;
        Ok(())
    }
}

/// Faults of the network.
impl Cluster {
    /// Cuts a node off: nothing passes its cable in either direction.
    ///
    /// # Errors
    /// When there is no such node.
    pub async fn cut(&self, node: &str) -> Result<()> {
        self.filter(node, &[Direction::In, Direction::Out], "drop")
            .await
    }

    /// Cuts one direction of a node's cable.
    ///
    /// # Errors
    /// When there is no such node.
    pub async fn cut_direction(&self, node: &str, direction: Direction) -> Result<()> {
        self.filter(node, &[direction], "drop").await
    }

    /// Loses a share of what passes a node's cable, in percent.
    ///
    /// # Errors
    /// When there is no such node.
    pub async fn drop_packets(&self, node: &str, percent: u8) -> Result<()> {
        ensure!(
            percent <= 100,
            "a loss of {percent} % is more than everything"
        );
        let rule = format!("numgen random mod 100 < {percent} drop");
        self.filter(node, &[Direction::In, Direction::Out], &rule)
            .await
    }

    /// Ends a node's network faults, late probes and CPU limit, if it has any.
    ///
    /// # Errors
    /// When there is no such node.
    pub async fn heal(&self, node: &str) -> Result<()> {
        self.filter(node, &[], "accept").await?;
        self.end_slowness(node).await?;
        self.shorten_cable(node).await
    }

    async fn filter(&self, node: &str, directions: &[Direction], rule: &str) -> Result<()> {
        let rules: Vec<_> = directions.iter().map(|one| (*one, rule)).collect();
        filter(&mut self.command_in_node(node, "nft")?, &rules)
            .await
            .with_context(|| format!("changing the cable of {node}"))
    }

    /// Delays what passes a node's cable, in each direction.
    ///
    /// # Errors
    /// When there is no such node.
    pub async fn delay_packets(&self, node: &str, milliseconds: u32) -> Result<()> {
        self.lengthen_cable(node, milliseconds).await
    }
}

/// Replaces the rules at a machine's cable, all at once: nft carries out a whole text or nothing of it. `nft` is the
/// command that runs it there.
pub(crate) async fn filter<R: AsRef<str>>(
    nft: &mut Command,
    rules: &[(Direction, R)],
) -> Result<()> {
    // Declaring the table first makes its deletion succeed either way.
    let mut text = format!("add table netdev {TABLE}\ndelete table netdev {TABLE}\n");
    if !rules.is_empty() {
        writeln!(text, "add table netdev {TABLE}")?;
    }
    for (direction, rule) in rules {
        let (chain, hook) = match direction {
            Direction::In => ("incoming", "ingress"),
            Direction::Out => ("outgoing", "egress"),
        };
        // At the device itself, before and behind everything else that filters or translates.
        writeln!(
            text,
            "add chain netdev {TABLE} {chain} {{ type filter hook {hook} device eth0 priority 0 ; }}\n\
             add rule netdev {TABLE} {chain} {}",
            rule.as_ref()
        )?;
    }
    process::feed(nft.args(["-f", "-"]), &text).await.map(drop)
}
