//! Machines on one wire and no Kubernetes on them, for groups of processes that are to lose each other.
//!
//! They are named, locked and removed as clusters are: whoever takes all of those away takes these, too, and a
//! [`Sweeper`] removes what is left when their maker dies.

use std::{
    fs::{self, File},
    path::PathBuf,
    process::Stdio,
};

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use tokio::process::{Child, Command};

use super::{
    ClusterName, Machine,
    name::{self, HOST, HOST_ADDRESS, namespace_path},
    network, sweep,
};
use crate::place;

/// A process that sweeps when this is dropped, or this program ends in whatever way.
#[derive(Debug)]
pub(crate) struct Sweeper(Child);

impl Sweeper {
    /// Starts it, out of reach of signals to this program's process group. It waits for the end of its input.
    pub(crate) fn start() -> Result<Self> {
        let child = Command::new("sh")
            .args(["-c", r#"read -r _; exec "$0" sweep"#])
            .arg(place::program()?)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        child.map(Self).context("starting the sweeper")
    }

    /// Has it sweep now, and waits for that.
    pub(crate) async fn finish(mut self) -> Result<()> {
        drop(self.0.stdin.take());
        let status = self.0.wait().await.context("sweeping")?;
        ensure!(
            status.success(),
            "machines may be left: `cargo testbed sweep` tells why"
        );
        Ok(())
    }
}

/// The wire that such machines hang on. Nobody sweeps it away as long as this lives.
#[derive(Debug)]
pub(crate) struct Wire {
    name: ClusterName,
    _lock: File,
}

impl Wire {
    /// Lays it for so many machines, in place of whatever is left of this name.
    pub(crate) async fn lay(name: ClusterName, machines: usize) -> Result<Self> {
        let lock = place::wait_for_lock(&place::clusters()?, &name.to_string()).await?;
        sweep::remove(&name).await?;
        network::create(&name, machines).await?;
        Ok(Self { name, _lock: lock })
    }

    /// A command that runs where all machines are reachable.
    pub(crate) fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let namespace = namespace_path(&self.name.namespace(HOST));
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net={}", namespace.display()))
            .arg("--")
            .arg(program);
        command
    }

    /// Removes it with all machines and whatever runs there.
    pub(crate) async fn remove(self) -> Result<()> {
        sweep::remove(&self.name).await
    }
}

/// The machines, as whoever was started at their wire has them.
#[derive(Debug)]
pub(crate) struct Machines {
    name: ClusterName,
    folder: PathBuf,
    all: Vec<Machine>,
}

impl Machines {
    /// Starts them.
    pub(crate) async fn start(name: ClusterName, count: usize) -> Result<Self> {
        let folder = place::folder(place::clusters()?.join(name.as_str()))?;
        // Nobody answers there, which is sooner known than where nobody is.
        let resolver = format!("nameserver {HOST_ADDRESS}\n");
        fs::write(folder.join("resolv.conf"), resolver).context("writing the resolver's file")?;
        let machines = (1..=count).map(|number| {
            let (name, machine) = (&name, name::node(number));
            let (own, log) = (folder.join(&machine), folder.join("enter.log"));
            async move { Machine::start(name, &machine, &own, &log).await }
        });
        let all = try_join_all(machines).await?;
        Ok(Self { name, folder, all })
    }

    /// How many there are.
    pub(crate) const fn len(&self) -> usize {
        self.all.len()
    }

    /// One of them, counted from 0.
    pub(crate) fn get(&self, index: usize) -> Result<&Machine> {
        self.all.get(index).context("there is such a machine")
    }

    /// Its address.
    pub(crate) fn address(index: usize) -> Result<std::net::Ipv4Addr> {
        let address = name::node_address(index.saturating_add(1));
        address.parse().context("a machine has an address")
    }

    /// Where somebody listens there.
    pub(crate) fn socket(index: usize, port: u16) -> Result<std::net::SocketAddr> {
        Ok((Self::address(index)?, port).into())
    }

    /// Has the control group of a machine, into which processes are [admitted](super::cgroup::admit).
    pub(crate) fn group(&self, index: usize) -> String {
        self.name.namespace(&name::node(index.saturating_add(1)))
    }

    /// Makes a machine's cable longer with this program, or as long as it was for no milliseconds.
    pub(crate) async fn lengthen(
        &self,
        index: usize,
        milliseconds: u32,
        program: &std::path::Path,
    ) -> Result<()> {
        let node = name::node(index.saturating_add(1));
        if milliseconds == 0 {
            return network::shorten(&self.name, &node).await;
        }
        let log = self.folder.join("delay.log");
        network::lengthen(&self.name, &node, milliseconds, program, &log).await
    }
}
