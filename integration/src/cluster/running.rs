//! A cluster that is up: its machines, programs and images, and commands inside it.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use kube::{
    Client, Config,
    config::{KubeConfigOptions, Kubeconfig},
};
use tokio::process::Command;

use super::{Cluster, ClusterName, Daemon, Machine, name, network, node};
use crate::{
    build::Programs,
    image::Archive,
    process::{self, Identity},
    progress,
};

impl Cluster {
    /// Its name.
    #[must_use]
    pub fn name(&self) -> &ClusterName {
        &self.name
    }

    /// How many nodes it has.
    #[must_use]
    pub const fn nodes(&self) -> usize {
        self.nodes
    }

    /// Where its programs lie, kubectl and helm among them.
    #[must_use]
    pub fn programs(&self) -> &Programs {
        &self.programs
    }

    /// The administrator's kubeconfig, valid on this machine.
    #[must_use]
    pub fn kubeconfig(&self) -> PathBuf {
        let given = self.given_kubeconfig.clone();
        given.unwrap_or_else(|| self.folder.join("kubeconfig"))
    }

    /// The log of a machine or daemon.
    #[must_use]
    pub fn log(&self, name: &str) -> PathBuf {
        self.folder.join("log").join(format!("{name}.log"))
    }

    /// Where a node has the logs of its pods.
    pub(super) fn pod_logs(&self, node: usize) -> PathBuf {
        self.folder.join(format!("node-{node}/log/pods"))
    }

    /// Brings images onto every node, in place of what had their names. Those that are there already
    /// are left alone.
    ///
    /// # Errors
    /// When a node's container runtime refuses one.
    pub async fn load_images(&self, archives: &[Archive]) -> Result<()> {
        let present = self.manifest()?.images;
        let new: Vec<Archive> = archives
            .iter()
            .filter(|archive| present.get(&archive.tag) != Some(&archive.path))
            .cloned()
            .collect();
        if new.is_empty() {
            return Ok(());
        }
        let names: Vec<&str> = new.iter().map(|archive| archive.tag.as_str()).collect();
        let nodes = (1..=self.nodes()).map(|number| {
            let machine = self.machine(&name::node(number));
            let new = &new;
            async move { node::load(&machine?, new).await }
        });
        progress::step(
            &format!("loading {}", names.join(", ")),
            try_join_all(nodes),
        )
        .await?;
        self.record(|manifest| manifest.images.extend(new.iter().map(Archive::entry)))
    }

    /// A client with the administrator's rights.
    ///
    /// # Errors
    /// When the kubeconfig cannot be read.
    pub async fn client(&self) -> Result<Client> {
        match &self.given_kubeconfig {
            Some(file) => Ok(Client::try_from(config(file).await?)?),
            None => client(&self.kubeconfig()).await,
        }
    }

    /// A machine by name: `host`, `node-1`, ….
    ///
    /// # Errors
    /// When there is none of this name.
    pub fn machine(&self, name: &str) -> Result<Machine> {
        ensure!(
            !self.is_existing(),
            "only the testbed's own nodes can be entered"
        );
        let anchor = self.manifest()?.anchors.get(name).copied();
        let anchor = anchor.with_context(|| format!("no machine {name} in {}", self.name))?;
        Ok(Machine {
            namespace: self.name.namespace(name),
            anchor,
        })
    }

    /// A command on a node, which sees what pods there see: pods, Services, cluster DNS.
    ///
    /// # Errors
    /// When there is no such node.
    pub fn command_in_node(&self, node: &str, program: impl AsRef<Path>) -> Result<Command> {
        Ok(self.machine(node)?.command(program.as_ref()))
    }

    /// Runs a program on a node to its end and returns what it printed.
    ///
    /// # Errors
    /// When it cannot be run or fails.
    pub async fn run_in_node(&self, node: &str, words: &[&str]) -> Result<String> {
        let (program, arguments) = words.split_first().context("a command has a program")?;
        process::run(self.command_in_node(node, program)?.args(arguments)).await
    }

    /// kubectl, as this cluster's administrator.
    #[must_use]
    pub fn kubectl(&self) -> Command {
        let mut command = Command::new(&self.programs.kubectl);
        command.env("KUBECONFIG", self.kubeconfig());
        command
    }

    /// Delays everything on a node's cable, both ways, until it is healed.
    ///
    /// # Errors
    /// When there is no such node.
    pub async fn lengthen_cable(&self, node: &str, milliseconds: u32) -> Result<()> {
        self.machine(node)?;
        let log = self.log(&format!("{node}-delay"));
        let program = &self.programs.delay;
        network::lengthen(&self.name, node, milliseconds, program, &log).await
    }

    /// Makes a node's cable as short as it was. Does nothing when it is.
    ///
    /// # Errors
    /// When there is no such node.
    pub async fn shorten_cable(&self, node: &str) -> Result<()> {
        self.machine(node)?;
        network::shorten(&self.name, node).await
    }

    /// A daemon by name: `apiserver`, `scheduler`, `kubelet-1`, ….
    ///
    /// # Errors
    /// When there is none of this name.
    pub fn daemon(&self, name: &str) -> Result<Daemon> {
        let manifest = self.manifest()?;
        manifest.daemons.get(name).cloned().with_context(|| {
            let known: Vec<&str> = manifest.daemons.keys().map(String::as_str).collect();
            format!(
                "no program {name} in {}: there are {}",
                self.name,
                known.join(", ")
            )
        })
    }

    /// Kills a daemon and leaves it stopped.
    ///
    /// # Errors
    /// When there is none of this name, or it does not go away.
    pub async fn stop_daemon(&self, name: &str) -> Result<()> {
        if let Some(process) = self.daemon(name)?.process {
            process.end().await?;
        }
        self.record(|manifest| {
            if let Some(daemon) = manifest.daemons.get_mut(name) {
                daemon.process = None;
            }
        })
    }

    /// Starts a daemon that was stopped or has died; waits until the API server answers if it is that.
    ///
    /// # Errors
    /// When there is none of this name, or it does not come up.
    pub async fn start_daemon(&self, name: &str) -> Result<()> {
        let daemon = self.daemon(name)?;
        if daemon.process.is_some_and(Identity::alive) {
            return Ok(());
        }
        self.launch(name, daemon)?;
        if name == "apiserver" {
            self.await_api().await?;
        }
        Ok(())
    }

    /// Restarts every kube-proxy in the mode `iptables` or `nftables`, and waits until it has replaced the other mode's rules.
    ///
    /// # Errors
    /// When a kube-proxy exits, or its rules are not replaced within five minutes.
    pub async fn set_proxy_mode(&self, mode: &str) -> Result<()> {
        for number in 1..=self.nodes {
            let (node, daemon) = (name::node(number), format!("proxy-{number}"));
            self.stop_daemon(&daemon).await?;
            let path = self.folder.join(&node).join("proxy.yaml");
            let mut config: serde_json::Value = serde_json::from_slice(&fs::read(&path)?)?;
            config["mode"] = mode.into();
            fs::write(&path, config.to_string())?;
            self.start_daemon(&daemon).await?;
            self.look("kube-proxy has replaced its rules", async || {
                let iptables = self.run_in_node(&node, &["iptables-save"]).await?;
                let table = ["nft", "list", "table", "ip", "kube-proxy"];
                let nftables = self.run_in_node(&node, &table).await.unwrap_or_default();
                let found = (iptables.contains("-j DNAT"), nftables.contains("dnat"));
                ensure!(
                    found == (mode == "iptables", mode == "nftables"),
                    "{node} has these rules:\n{iptables}{nftables}"
                );
                Ok(())
            })
            .await?;
        }
        Ok(())
    }
}

async fn config(kubeconfig: &Path) -> Result<Config> {
    let read = Kubeconfig::read_from(kubeconfig);
    let read = read.with_context(|| format!("reading {}", kubeconfig.display()))?;
    Ok(Config::from_custom_kubeconfig(read, &KubeConfigOptions::default()).await?)
}

/// A client by the kubeconfig of one of the testbed's clusters.
pub(super) async fn client(kubeconfig: &Path) -> Result<Client> {
    let mut config = config(kubeconfig).await?;
    // The way leads through loopback, whatever proxy the environment names.
    config.proxy_url = None;
    Ok(Client::try_from(config)?)
}
