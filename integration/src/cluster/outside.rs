//! A machine outside the cluster. It reaches the nodes and load balancer addresses, but no pod or ClusterIP.

use anyhow::Result;
use tokio::process::Command;

use super::{
    name::{self, ClusterName, HOST},
    network::batch,
};

/// The first three bytes of load balancer addresses. They are routed to the first node, whose kube-proxy serves them.
const LOAD_BALANCERS: &str = "100.66.0";

/// A network namespace on the nodes' bridge. It is removed with the cluster.
#[derive(Debug)]
pub struct Outside {
    namespace: String,
}

impl Outside {
    /// The subnet of the nodes and of these machines.
    pub const SUBNET: &str = "100.64.0.0/24";

    /// Creates the machine with this number, from 0 to 54, unless it exists. Concurrent tests use different numbers.
    ///
    /// # Errors
    /// When `ip` fails.
    pub async fn ensure(cluster: &ClusterName, number: u8) -> Result<Self> {
        let link = format!("outside-{number}");
        let (namespace, host) = (cluster.namespace(&link), cluster.namespace(HOST));
        if !name::namespace_path(&namespace).exists() {
            let cable = format!(
                "netns add {namespace}\n\
                 link add name {link} netns {host} type veth peer name eth0 netns {namespace}\n"
            );
            batch(None, &cable).await?;
            batch(Some(&host), &format!("link set {link} master br0 up\n")).await?;
            let routes = format!(
                "link set lo up\n\
                 addr add 100.64.0.2{number:02}/24 dev eth0\n\
                 link set eth0 up\n\
                 route add {LOAD_BALANCERS}.0/24 via {}\n",
                Self::node_address()
            );
            batch(Some(&namespace), &routes).await?;
        }
        Ok(Self { namespace })
    }

    /// An address that serves node ports.
    #[must_use]
    pub fn node_address() -> String {
        name::node_address(1)
    }

    /// An address that a test can assign to a Service's load balancer.
    #[must_use]
    pub fn load_balancer_address(number: u8) -> String {
        format!("{LOAD_BALANCERS}.{number}")
    }

    /// A command that runs on this machine.
    #[must_use]
    pub fn command(&self, program: &str) -> Command {
        let path = name::namespace_path(&self.namespace);
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net={}", path.display()))
            .arg(program);
        command
    }
}
