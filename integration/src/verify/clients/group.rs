//! A managed group of three data servers and three Dukes on loopback, and what an operator tells them.

use std::{
    fs,
    net::IpAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use duke_testkit::{
    Folder, Process, Server,
    address::unique_ip,
    managed::{self, Duke},
};
use pipeline_model::{api::DUKE_PORT, render::deployment::LINGER};
use redis::{FromRedisValue, Value};
use tokio::time::Instant;

use super::{protection::Protection, service::Service};
use crate::{
    place, process,
    scene::eventually,
    verify::operator::{Addresses, Operator, PATIENCE},
};

/// How long an order to move the master may take before it is given again.
const AGAIN: Duration = Duration::from_secs(6);

/// The group, the Service before its Dukes, and the folder with all their files.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) service: Service,
    pub(super) protection: Protection,
    members: managed::Group,
}

impl Group {
    /// Starts everything and gives the group its beginning. `is_protected`: clients need a password and TLS.
    pub(super) async fn start(program: PathBuf, is_protected: bool) -> Result<Self> {
        let folder = place::cache()?.join("clients").join("run");
        if folder.exists() {
            fs::remove_dir_all(&folder)
                .with_context(|| format!("removing {}", folder.display()))?;
        }
        let entrance = unique_ip();
        let protection = if is_protected {
            Protection::full(&place::folder(folder.join("tls"))?, entrance)?
        } else {
            Protection::none()
        };
        let service = Service::start(entrance, DUKE_PORT).await?;
        let group = Self {
            service,
            members: managed::Group::launch(Folder::kept(folder), protection.options(program)),
            protection,
        };
        // The operator's own client bootstraps the group, since the servers may accept only TLS.
        group.operator().seed(&group.addresses()).await?;
        group.settled().await?;
        group.publish();
        Ok(group)
    }

    pub(super) fn folder(&self) -> &Path {
        &self.members.folder
    }

    fn operator(&self) -> Operator {
        Operator(self.protection.operator.clone())
    }

    fn addresses(&self) -> Addresses {
        Addresses {
            servers: self.members.nodes.iter().map(Server::address).collect(),
            dukes: self.members.dukes.iter().map(Duke::address).collect(),
        }
    }

    /// The Service passes clients on to the Dukes there are.
    fn publish(&self) {
        let addresses = self.members.dukes.iter().map(Duke::address);
        self.service.set_endpoints(addresses.collect());
    }

    /// Waits until every Duke names the same master and everybody else has its data; says which.
    pub(super) async fn settled(&self) -> Result<IpAddr> {
        self.operator().settled(&self.addresses()).await
    }

    /// The master's place among the servers, when the group is at rest.
    async fn master(&self) -> Result<usize> {
        let master = self.settled().await?;
        let mut servers = self.members.nodes.iter();
        servers
            .position(|server| server.ip == master)
            .context("the master is one of ours")
    }

    /// Kills the master, and starts it again after a while.
    pub(super) async fn kill(&mut self, pause: Duration) -> Result<()> {
        let master = self.master().await?;
        let server = &mut self.members.nodes[master];
        server.process.kill();
        tokio::time::sleep(pause).await;
        server.restart();
        Ok(())
    }

    /// Keeps the master from being run for a while.
    pub(super) async fn freeze(&self, pause: Duration) -> Result<()> {
        let master = &self.members.nodes[self.master().await?].process;
        master.signal("STOP");
        tokio::time::sleep(pause).await;
        master.signal("CONT");
        Ok(())
    }

    /// Has the master make way, stops it, and starts another server in its place.
    pub(super) async fn delete(&mut self, number: usize) -> Result<()> {
        let master = self.master().await?;
        self.fail_over(number).await?;
        stop(self.members.nodes.remove(master).process).await?;
        self.members.add_node();
        self.operator().tell_servers(&self.addresses()).await
    }

    /// What the master answers.
    pub(super) async fn ask<T: FromRedisValue>(&self, words: &[&str]) -> Result<T> {
        let master = self.members.nodes[self.master().await?].address();
        self.operator().ask(master, words).await
    }

    /// Gives every server an order.
    pub(super) async fn tell_all(&self, words: &[&str]) -> Result<()> {
        for server in &self.members.nodes {
            self.operator()
                .ask::<Value>(server.address(), words)
                .await?;
        }
        Ok(())
    }

    /// Has one of the Dukes move the master, as often as it takes.
    pub(super) async fn fail_over(&self, number: usize) -> Result<()> {
        let old = self.settled().await?;
        let duke = self.members.dukes.get(number % self.members.dukes.len());
        let duke = duke.context("there are Dukes")?.address();
        let operator = self.operator();
        let mut ordered: Option<Instant> = None;
        eventually("another master", PATIENCE, async || {
            if ordered.is_none_or(|at| at.elapsed() > AGAIN) {
                let order = ["SENTINEL", "FAILOVER", "mymaster"];
                operator.ask::<Value>(duke, &order).await?;
                ordered = Some(Instant::now());
            }
            let named = operator.master(duke).await?;
            ensure!(named != old, "it is still {named}");
            Ok(())
        })
        .await
    }

    /// Replaces each Duke by one without memory at another address, one after the other, at the pace of a Deployment.
    pub(super) async fn roll(&mut self) -> Result<()> {
        for _ in 0..self.members.dukes.len() {
            let old = self.members.dukes.remove(0);
            self.publish();
            tokio::time::sleep(Duration::from_secs(LINGER.into())).await;
            stop(old.0.process).await?;
            self.members.add_duke();
            self.operator().replace_roster(&self.addresses()).await?;
            self.publish();
        }
        Ok(())
    }

    /// How many of these keys the master does not have.
    pub(super) async fn missing(&self, keys: &[String]) -> Result<usize> {
        let server = self.members.nodes[self.master().await?].address();
        let operator = self.operator();
        let mut held = 0_usize;
        for keys in keys.chunks(200) {
            let question = command(&["EXISTS"], keys);
            held += operator.ask::<usize>(server, &question).await?;
        }
        Ok(keys.len().saturating_sub(held))
    }
}

/// Sends `SIGTERM` and waits for the exit, as the kubelet does.
async fn stop(mut member: Process) -> Result<()> {
    member.signal("TERM");
    let exited = process::eventually(PATIENCE, || member.try_wait().is_some());
    exited.await.context("waiting for a process to exit")
}

fn command<'a>(words: &[&'a str], more: &'a [String]) -> Vec<&'a str> {
    let more = more.iter().map(String::as_str);
    words.iter().copied().chain(more).collect()
}
