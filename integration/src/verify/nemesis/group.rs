//! A managed group of real processes: data servers with their agents, and Dukes, each pod on a machine of its own.

use std::{
    fs,
    net::SocketAddr,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
};

use anyhow::{Context, Result};
use futures::future::try_join_all;
use pipeline_model::{
    api::{DUKE_PORT, MASTER_NAME, REDIS_PORT, gate::GATE_PORT},
    render::server_config::DATA_FOLDER,
};

use super::{
    configuration::{Configuration, Files, SERVICE, folders, inside},
    container::{Container, Program},
    history::History,
    homes::{Homes, machines},
    schedule::{DUKES, Schedule, Sentinel, Volume},
    stranger::Strangers,
};
use crate::{
    cluster::{ClusterName, Machine, bare::Machines},
    place, process,
    verify::operator::{Addresses, Operator},
};

/// How much a pod's disk holds.
const DISK: &str = "size=24m";

/// The group, its machines, and those of its clients.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) machines: Machines,
    /// What data pods run, on each machine that may have one.
    pub(super) pods: Vec<Container>,
    /// What Dukes run, on each machine that may have one.
    pub(super) dukes: Vec<Container>,
    pub(super) operator: Operator,
    homes: Mutex<Homes>,
    strangers: Strangers,
    configuration: Configuration,
    history: Arc<History>,
}

impl Group {
    /// Starts everything, and gives the group its beginning.
    pub(super) async fn start(
        name: ClusterName,
        schedule: &Schedule,
        configuration: Configuration,
        history: Arc<History>,
    ) -> Result<Self> {
        let homes = Homes::new(schedule.pods);
        let machines = Machines::start(name, machines(schedule.pods)).await?;
        let (data, dukes) = (schedule.pods + 1, DUKES + 1);
        let prepare = async |index: usize| {
            let files = match index {
                index if index < data => configuration.data_files()?,
                index if index < data + dukes => configuration.duke_files()?,
                _ => Files::new(),
            };
            prepare(machines.get(index)?, files).await?;
            serve_dukes(machines.get(index)?, homes.dukes()).await
        };
        try_join_all((0..machines.len()).map(prepare)).await?;
        let start = |index: usize, name: String, words: Vec<String>| -> Result<Container> {
            let program = program(&machines, &history, index, name, words)?;
            let container = Container::prepare(program, Arc::clone(&history));
            if homes.has(index) {
                container.release();
            }
            Ok(container)
        };
        let pod = |index: usize| {
            let command = configuration.data_command(Machines::address(index)?);
            start(index, format!("data-{}", index + 1), command)
        };
        let duke = |number: usize| {
            let command = configuration.duke_command(Machines::address(data + number)?);
            start(data + number, format!("duke-{}", number + 1), command)
        };
        let group = Self {
            pods: (0..data).map(pod).collect::<Result<_>>()?,
            dukes: (0..dukes).map(duke).collect::<Result<_>>()?,
            operator: Operator(configuration.operator()),
            homes: Mutex::new(homes),
            strangers: Strangers::default(),
            machines,
            configuration,
            history,
        };
        group.begin().await?;
        Ok(group)
    }

    async fn begin(&self) -> Result<()> {
        let addresses = self.addresses()?;
        if self.is_stock() {
            self.operator.begin_stock(&addresses).await?;
        } else {
            if let Some(count) = self.configuration.confirmations() {
                self.operator.announce_gates(&addresses, count).await?;
            }
            self.operator.seed(&addresses).await?;
        }
        self.operator.settled(&addresses).await.map(drop)
    }

    /// Whether stock Sentinels are in the Dukes' places, and no agent is beside its servers.
    pub(super) fn is_stock(&self) -> bool {
        self.configuration.sentinel == Sentinel::Stock
    }

    /// The port at which clients reach a server.
    pub(super) fn client_port(&self) -> u16 {
        self.configuration
            .confirmations()
            .map_or(REDIS_PORT, |_| GATE_PORT)
    }

    /// Where its pods are now.
    pub(super) fn homes(&self) -> Homes {
        self.homes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Where its pods listen now.
    pub(super) fn addresses(&self) -> Result<Addresses> {
        let homes = self.homes();
        let all = |machines: &[usize], port: u16| -> Result<Vec<SocketAddr>> {
            let socket = |machine: &usize| Machines::socket(*machine, port);
            machines.iter().map(socket).collect()
        };
        Ok(Addresses {
            servers: all(homes.data(), REDIS_PORT)?,
            dukes: all(homes.dukes(), DUKE_PORT)?,
        })
    }

    /// Where the server listens now whose data was last at this address; nothing if that is lost.
    pub(super) fn heir(&self, server: SocketAddr) -> Option<SocketAddr> {
        let socket = |machine: usize| Machines::socket(machine, REDIS_PORT).ok();
        (0..self.pods.len())
            .find(|machine| socket(*machine) == Some(server))
            .and_then(|machine| socket(self.homes().heir(machine)?))
    }

    /// The machine of a client.
    pub(super) fn client(&self, number: usize) -> Result<&Machine> {
        self.machines
            .get(self.pods.len() + self.dukes.len() + number)
    }

    /// What a pod on this machine runs. Clients' machines have none.
    pub(super) fn container(&self, machine: usize) -> Option<&Container> {
        self.pods.iter().chain(&self.dukes).nth(machine)
    }

    /// A machine's disk, as this program finds it.
    pub(super) fn disk(&self, machine: usize) -> Result<PathBuf> {
        Ok(self.machines.get(machine)?.path(&inside(DATA_FOLDER)))
    }

    /// Gives the pod of a machine another one, where nobody is, and the address it had to a stranger if it was a data pod's.
    pub(super) async fn rehouse(&self, machine: usize, volume: Volume) -> Result<usize> {
        let next = self
            .homes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .leave(machine, volume)
            .context("it has a pod, and another machine is free")?;
        self.strangers.go(next).await?;
        if machine < self.pods.len() {
            let words = self
                .configuration
                .stranger_command(Machines::address(machine)?);
            let name = format!("stranger-{}", machine + 1);
            let program = program(&self.machines, &self.history, machine, name, words)?;
            let place = (machine, Machines::socket(machine, REDIS_PORT)?);
            self.strangers.come(place, program, &self.history).await?;
        } else {
            let homes = self.homes();
            let serve = (0..self.machines.len()).map(async |index| {
                let machine = self.machines.get(index)?;
                serve_dukes(machine, homes.dukes()).await
            });
            try_join_all(serve).await?;
        }
        Ok(next)
    }

    /// Whether nobody did anything to those who have an address that was a pod's.
    pub(super) async fn left_strangers_alone(&self) -> Result<()> {
        self.strangers.are_well().await
    }
}

fn program(
    machines: &Machines,
    history: &History,
    index: usize,
    name: String,
    words: Vec<String>,
) -> Result<Program> {
    Ok(Program {
        log: history.folder.join(&name),
        machine: machines.get(index)?.clone(),
        name,
        words,
    })
}

/// Makes what a pod finds on its machine: files, and a disk of its own.
async fn prepare(machine: &Machine, files: Files) -> Result<()> {
    if !files.is_empty() {
        for folder in folders() {
            place::folder(machine.path(&folder.display().to_string()))?;
        }
        let mut mount = machine.command("mount");
        mount.args(["-t", "tmpfs", "-o", DISK, "nemesis"]);
        process::run(mount.arg(inside(DATA_FOLDER))).await?;
    }
    for (path, text) in files {
        let path = machine.path(&path);
        place::folder(path.parent().context("a file has a folder")?.to_owned())?;
        fs::write(&path, text).with_context(|| format!("writing {}", path.display()))?;
    }
    Ok(())
}

/// What kube-proxy does on each node: connections to the Dukes' Service go to any of them.
async fn serve_dukes(machine: &Machine, dukes: &[usize]) -> Result<()> {
    let numbered = dukes.iter().enumerate();
    let map =
        numbered.map(|(number, duke)| Ok(format!("{number} : {}", Machines::address(*duke)?)));
    let map: Result<Vec<String>> = map.collect();
    let rules = format!(
        "add table ip {MASTER_NAME}\n\
         add chain ip {MASTER_NAME} out {{ type nat hook output priority -100 ; }}\n\
         flush chain ip {MASTER_NAME} out\n\
         add rule ip {MASTER_NAME} out ip daddr {SERVICE} tcp dport {DUKE_PORT} \
         dnat to numgen random mod {} map {{ {} }}\n",
        dukes.len(),
        map?.join(", ")
    );
    process::feed(machine.command("nft").args(["-f", "-"]), &rules)
        .await
        .map(drop)
        .context("leading clients to the Dukes")
}
