//! Faults of an overloaded node: probes that time out, and pods that get too little CPU.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use k8s_openapi::{
    api::core::v1::{Container, Pod, Probe},
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::Api;

use crate::{
    cluster::{Cluster, cgroup},
    process,
};

/// The nftables table on each node, with one chain for each affected pod.
const TABLE: &str = "ip testbed_probes";

/// Identifies the filter that drops one pod's probes, even after that pod is deleted.
#[derive(Debug)]
pub struct LateProbes {
    node: String,
    chain: String,
}

impl Cluster {
    /// Makes the kubelet's network probes of a pod time out. Other pods and clients of a Service still reach it.
    ///
    /// # Errors
    /// When the pod does not exist, has no address, or has no such probe.
    pub async fn delay_probes(&self, namespace: &str, pod: &str) -> Result<LateProbes> {
        let pods: Api<Pod> = Api::namespaced(self.client().await?, namespace);
        let found = pods
            .get(pod)
            .await
            .with_context(|| format!("looking for pod {pod}"))?;
        let spec = found.spec.unwrap_or_default();
        let place = spec.node_name.zip(found.status.and_then(|it| it.pod_ip));
        let (node, ip) =
            place.with_context(|| format!("{pod} has no address yet: wait until it runs"))?;
        let containers = spec
            .containers
            .iter()
            .chain(spec.init_containers.iter().flatten());
        let ports: BTreeSet<i32> = containers.flat_map(probed_ports).collect();
        ensure!(!ports.is_empty(), "{pod} has no HTTP, TCP or gRPC probe");
        let ports = ports
            .iter()
            .map(i32::to_string)
            .collect::<Vec<_>>()
            .join(", ");
        let chain = format!("{TABLE} pod-{}", found.metadata.uid.unwrap_or_default());
        // At this priority, a packet for a Service does not have the pod's address yet.
        let script = format!(
            "add chain {chain} {{ type filter hook output priority raw ; }}\n\
             add rule {chain} ip daddr {ip} tcp dport {{ {ports} }} drop"
        );
        self.change_probe_filter(&node, &script).await?;
        Ok(LateProbes { node, chain })
    }

    /// Undoes [`Self::delay_probes`].
    ///
    /// # Errors
    /// When the node is gone.
    pub async fn restore_probes(&self, late: &LateProbes) -> Result<()> {
        let LateProbes { node, chain } = late;
        let script = format!("add chain {chain}\nflush chain {chain}\ndelete chain {chain}");
        self.change_probe_filter(node, &script).await
    }

    /// Limits all pods of a node together to `percent` of one core, until the node is healed.
    ///
    /// # Errors
    /// When there is no such node, or the kernel refuses the limit.
    pub fn starve(&self, node: &str, percent: u32) -> Result<()> {
        let nodes = self.nodes();
        let exists = (1..=nodes).any(|number| node == format!("node-{number}"));
        ensure!(
            exists,
            "there is no node {node}: use node-1 to node-{nodes}"
        );
        ensure!(
            (1..=100).contains(&percent),
            "the limit must be between 1 and 100 percent of one core"
        );
        cgroup::limit(&self.name().namespace(node), Some(percent))
            .context("on cgroup v1, no pod on the node may have a higher CPU limit than the node")
    }

    /// Ends both faults on a node.
    pub(super) async fn end_slowness(&self, node: &str) -> Result<()> {
        cgroup::limit(&self.name().namespace(node), None)?;
        self.change_probe_filter(node, &format!("delete table {TABLE}"))
            .await
    }

    async fn change_probe_filter(&self, node: &str, script: &str) -> Result<()> {
        let mut nft = self.command_in_node(node, "nft")?;
        let script = format!("add table {TABLE}\n{script}\n");
        process::feed(nft.args(["-f", "-"]), &script)
            .await
            .map(drop)
    }
}

fn probed_ports(container: &Container) -> impl Iterator<Item = i32> {
    let probes = [
        &container.startup_probe,
        &container.readiness_probe,
        &container.liveness_probe,
    ];
    probes
        .into_iter()
        .flatten()
        .filter_map(|probe| port(container, probe))
}

fn port(container: &Container, probe: &Probe) -> Option<i32> {
    let http = probe.http_get.as_ref().map(|it| &it.port);
    let tcp = probe.tcp_socket.as_ref().map(|it| &it.port);
    match http.or(tcp) {
        Some(IntOrString::Int(number)) => Some(*number),
        Some(IntOrString::String(name)) => {
            let mut ports = container.ports.iter().flatten();
            Some(
                ports
                    .find(|it| it.name.as_ref() == Some(name))?
                    .container_port,
            )
        }
        None => probe.grpc.as_ref().map(|it| it.port),
    }
}
