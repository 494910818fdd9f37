//! A schedule's group on loopback, and the waits during which none of its servers may be OOM-killed.

use std::{
    array,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use duke_testkit::{Process, address::unique_ip};
use pipeline_model::{
    api::{DUKE_PORT, REDIS_PORT},
    redis_client::Credentials,
    render::user::Identity,
};
use tokio::runtime::Handle;

use super::{
    configuration::Configuration,
    container::{self, Container},
    info::{Info, PATIENCE},
    schedule::Schedule,
};
use crate::verify::operator::{Addresses, Operator};

/// How long the Dukes have to choose among loaded servers, before the operator bootstraps the group again.
const ELECTION: Duration = Duration::from_secs(3);

/// What one job's groups use in turn.
#[derive(Debug)]
pub(super) struct Site {
    pub(super) runtime: Handle,
    servers: [Ipv4Addr; 3],
    dukes: [Ipv4Addr; 3],
}

impl Site {
    pub(super) fn new(runtime: Handle) -> Self {
        let [servers, dukes] = [(); 2].map(|()| array::from_fn(|_| unique_ip()));
        Self {
            runtime,
            servers,
            dukes,
        }
    }
}

#[derive(Debug)]
pub(super) struct Group {
    pub(super) pods: Vec<Container>,
    dukes: Vec<Process>,
    addresses: Addresses,
    operator: Operator,
    runtime: Handle,
}

impl Group {
    pub(super) fn start(
        schedule: &Schedule,
        configuration: &Configuration<'_>,
        site: &Site,
        folder: &Path,
    ) -> Result<Self> {
        let mut group = Self {
            pods: Vec::new(),
            dukes: Vec::new(),
            addresses: Addresses::default(),
            operator: Operator(Credentials {
                user: Identity::Operator.key().to_owned(),
                password: configuration.passwords.of(Identity::Operator).to_owned(),
                ..Credentials::default()
            }),
            runtime: site.runtime.clone(),
        };
        for (index, ip) in site
            .dukes
            .into_iter()
            .enumerate()
            .filter(|_| schedule.pods > 1)
        {
            let root = folder.join(format!("duke-{index}"));
            group.dukes.push(container::launch(
                &configuration.duke(&root, ip),
                &root,
                &[],
            )?);
            group.addresses.dukes.push((ip, DUKE_PORT).into());
        }
        for (index, ip) in site.servers.into_iter().enumerate().take(schedule.pods) {
            let root = folder.join(format!("pod-{index}"));
            let pod = configuration.data_pod(&root, ip, site.dukes[index])?;
            group
                .pods
                .push(Container::start(schedule, index, &pod, &root)?);
            group.addresses.servers.push((ip, REDIS_PORT).into());
        }
        group.wait_for("the servers to start", Self::infos)?;
        if !group.dukes.is_empty() {
            group
                .runtime
                .block_on(group.operator.seed(&group.addresses))?;
        }
        group.settle()?;
        Ok(group)
    }

    pub(super) fn servers(&self) -> &[SocketAddr] {
        &self.addresses.servers
    }

    pub(super) fn replace(&mut self, pod: usize, keeps_data: bool) -> Result<()> {
        self.runtime.block_on(self.pods[pod].replace(keeps_data))
    }

    pub(super) fn check(&mut self) -> Result<()> {
        let mut pods = self.pods.iter_mut().enumerate();
        pods.try_for_each(|(index, pod)| pod.check().with_context(|| format!("pod-{index}")))
    }

    /// Retries `attempt` until it succeeds or a server is OOM-killed.
    pub(super) fn wait_for<T>(
        &mut self,
        what: &str,
        mut attempt: impl FnMut(&Self) -> Result<T>,
    ) -> Result<T> {
        let start = Instant::now();
        loop {
            let outcome = attempt(self);
            self.check()
                .with_context(|| format!("waiting for {what}"))?;
            if outcome.is_ok() || start.elapsed() > PATIENCE {
                return outcome.with_context(|| format!("timed out waiting for {what}"));
            }
            sleep(Duration::from_millis(50));
        }
    }

    /// Waits until no server forks, and all have every write in memory and in their AOF. Returns the master's index.
    pub(super) fn settle(&mut self) -> Result<usize> {
        let mut leaderless = None;
        self.wait_for("every server to load and be in sync", |group| {
            let since = leaderless.take().unwrap_or_else(Instant::now);
            let infos = group.infos()?;
            let master = infos.iter().position(Info::is_master);
            if master.is_none() && since.elapsed() < ELECTION {
                leaderless = Some(since);
            } else if master.is_none() {
                group
                    .runtime
                    .block_on(group.operator.go_on_with_log(&group.addresses, Some))?;
            }
            let master = master.context("no server is the master")?;
            let offset = |info: &Info| info.number("master_repl_offset");
            for (index, info) in infos.iter().enumerate() {
                ensure!(!info.is_forking(), "pod-{index} forks");
                ensure!(
                    info.number("aof_buffer_length") == 0,
                    "pod-{index} has not written its AOF"
                );
                ensure!(offset(info) == offset(&infos[master]), "pod-{index} lags");
            }
            if !group.dukes.is_empty() {
                group
                    .runtime
                    .block_on(group.operator.at_rest(&group.addresses))?;
            }
            Ok(master)
        })
    }

    /// Fails unless every server has loaded its data.
    fn infos(&self) -> Result<Vec<Info>> {
        let info = |(index, server): (usize, &SocketAddr)| {
            let info = Info::of(*server).with_context(|| format!("pod-{index}"))?;
            ensure!(info.number("loading") == 0, "pod-{index} is loading");
            Ok(info)
        };
        self.servers().iter().enumerate().map(info).collect()
    }
}
