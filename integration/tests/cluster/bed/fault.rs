//! What goes wrong with processes, without a word to Kubernetes.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use integration::{cluster::operator, fault::Container, process::Identity, scene::Scene};
use rustix::process::Signal;

use super::{Bed, existing::KILL_SERVER};

impl Bed {
    /// Kills the server process of a data pod: signal 9.
    pub(crate) async fn kill_server(&self, scene: &Scene, pod: &str) -> Result<()> {
        if self.cluster.is_existing() {
            let [_, errors] = scene.run_in(pod, &["sh", "-c", KILL_SERVER]).await?;
            ensure!(errors.is_empty(), "{pod}: {errors}");
            return Ok(());
        }
        self.cluster.kill_server(&scene.namespace, pod).await
    }

    /// Kills every process of a pod's main container, as an OOM kill does.
    pub(crate) async fn kill_container(&self, scene: &Scene, pod: &str) -> Result<()> {
        self.container(scene, pod).await?.kill()
    }

    /// Makes the kubelet's probes of these pods time out during `work`.
    pub(crate) async fn with_late_probes(
        &self,
        scene: &Scene,
        pods: &[&str],
        work: impl AsyncFnOnce() -> Result<()>,
    ) -> Result<()> {
        let mut filters = Vec::new();
        let delayed = async {
            for pod in pods {
                filters.push(self.cluster.delay_probes(&scene.namespace, pod).await?);
            }
            work().await
        };
        let outcome = Box::pin(delayed).await;
        for filter in &filters {
            self.cluster.restore_probes(filter).await?;
        }
        outcome
    }

    /// Limits a node's pods to `percent` of one core during `work`. The test needs [`Bed::alone`].
    pub(crate) async fn with_starved_node(
        &self,
        node: &str,
        percent: u32,
        work: impl AsyncFnOnce() -> Result<()>,
    ) -> Result<()> {
        self.cluster.starve(node, percent)?;
        let outcome = work().await;
        self.cluster.heal(node).await?;
        outcome
    }

    /// Stops the server process of a data pod from being run.
    pub(crate) async fn freeze_server(&self, scene: &Scene, pod: &str) -> Result<()> {
        self.cluster.freeze_server(&scene.namespace, pod).await
    }

    /// Kills a server whose files are gone, so that it comes back empty.
    pub(crate) async fn empty_server(&self, scene: &Scene, pod: &str) -> Result<()> {
        self.cluster.empty_server(&scene.namespace, pod).await
    }

    /// The server of a data pod, to be killed later.
    pub(crate) async fn server(&self, scene: &Scene, pod: &str) -> Result<Identity> {
        self.cluster.server(&scene.namespace, pod).await
    }

    /// The main container of a pod. The first process of a data pod's is its agent.
    pub(crate) async fn container(&self, scene: &Scene, pod: &str) -> Result<Container> {
        self.cluster.container(&scene.namespace, pod).await
    }

    /// Freezes a data pod's containerd shim during `work`, so that the kubelet cannot stop the pod. Then kills its container.
    pub(crate) async fn with_lingering_pod(
        &self,
        scene: &Scene,
        pod: &str,
        work: impl AsyncFnOnce() -> Result<()>,
    ) -> Result<()> {
        let container = self.container(scene, pod).await?;
        let status = fs::read_to_string(format!("/proc/{}/status", container.first.pid))?;
        let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"));
        let shim = parent.and_then(|pid| Identity::of(pid.trim().parse().ok()?));
        let shim = shim.context("the container has no parent")?;
        shim.signal(Signal::STOP)?;
        let outcome = work().await;
        let killed = container.kill();
        shim.signal(Signal::CONT)?;
        outcome.and(killed)
    }

    /// Removes all pods of the operator by force, and waits until another one works.
    pub(crate) async fn kill_operators(&self) -> Result<()> {
        let all = "--selector=app.kubernetes.io/name=pipelineoperator";
        self.kubectl(&["delete", "pod", "-A", all, "--force", "--grace-period=0"])
            .await?;
        self.operator_leads().await
    }

    /// Does something while no operator runs. What it has installed stays.
    pub(crate) async fn operator_stopped(
        &self,
        work: impl AsyncFnOnce() -> Result<()>,
    ) -> Result<()> {
        self.scale_operator(0).await?;
        let outcome = work().await;
        self.scale_operator(operator::REPLICAS).await?;
        self.operator_leads().await?;
        outcome
    }

    /// Does something while the kubelet of a node is dead, and all else there runs on.
    pub(crate) async fn without_kubelet(
        &self,
        node: &str,
        work: impl AsyncFnOnce() -> Result<()>,
    ) -> Result<()> {
        let kubelet = node.replace("node", "kubelet");
        self.cluster.stop_daemon(&kubelet).await?;
        let outcome = work().await;
        self.cluster.start_daemon(&kubelet).await?;
        self.cluster.ready().await?;
        outcome
    }

    /// Does something while there is no API server.
    pub(crate) async fn without_api(&self, work: impl AsyncFnOnce() -> Result<()>) -> Result<()> {
        self.cluster.stop_daemon("apiserver").await?;
        let outcome = work().await;
        self.cluster.start_daemon("apiserver").await?;
        self.cluster.ready().await?;
        outcome
    }
}
