//! A scale-in from two shards to one, beside the same migration between plain servers.
//!
//! Both are timed until the remaining master owns every slot and its replica has every key.

use std::{fmt::Write as _, net::Ipv4Addr, path::PathBuf, process::Stdio, time::Duration};

use anyhow::{Context as _, Result, ensure};
use duke_testkit::address::unique_ip;
use tokio::{process::Command, time::Instant};

use super::{
    group::{CLIENTS, Group, NAME},
    markdown::{Table, median, ratio},
};
use crate::{
    bench::PATIENCE,
    cluster::Cluster,
    process,
    scene::{eventually, patiently},
    servers::VALKEY_9_1,
};

/// Values of 1 KB under each hash tag.
const KEYS_PER_TAG: usize = 500;

pub(super) async fn measure(cluster: &Cluster, megabytes: usize, samples: usize) -> Result<Table> {
    let keys = megabytes * 1000;
    let program = VALKEY_9_1.program("cli").await?;
    let plain = Box::pin(plain(
        &Cli {
            program: program.clone(),
            cluster: None,
        },
        keys,
        samples,
    ))
    .await?;
    let ours = Box::pin(in_pods(
        cluster,
        &Cli {
            program,
            cluster: Some(cluster),
        },
        keys,
        samples,
    ))
    .await?;
    let mut table = Table::new(&[
        &format!("Moving {} MB by", megabytes / 2),
        "Seconds",
        "Relative",
    ]);
    for (label, times) in [
        ("`CLUSTER MIGRATESLOTS` alone", &plain),
        ("The operator", &ours),
    ] {
        table.add(
            label,
            [1000, median(&plain)].map(|unit| ratio(median(times), unit)),
        );
    }
    Ok(table)
}

async fn in_pods(
    cluster: &Cluster,
    cli: &Cli<'_>,
    keys: usize,
    samples: usize,
) -> Result<Vec<u64>> {
    let group = Group::sharded(cluster, "resharding", 2).await?;
    let mut pods = group.scene.pods(&format!("{NAME}-s0"), "pipeline").await?;
    pods.sort_by_key(|pod| pod.role != "master");
    let [master, replica] = [0, 1].map(|index| pods[index].ip.as_str());
    cli.fill(master, keys).await?;
    let mut times = Vec::new();
    for _ in 0..samples {
        group.scale(2).await?;
        group.balanced().await?;
        times.push(cli.time([master, replica], keys, group.scale(1)).await?);
        group.balanced().await?;
    }
    group.scene.close().await?;
    Ok(times)
}

/// Two masters with a replica each, on loopback. The slots move back and forth.
async fn plain(cli: &Cli<'_>, keys: usize, samples: usize) -> Result<Vec<u64>> {
    let (folder, ips) = (tempfile::tempdir()?, [(); 4].map(|()| unique_ip()));
    let mut servers = Vec::new();
    for ip in ips {
        let mut server = Command::new(VALKEY_9_1.program("server").await?);
        server
            .current_dir(&folder)
            .args(directives(ip).split(' '))
            .args(["--save", ""]);
        servers.push(server.stdout(Stdio::null()).kill_on_drop(true).spawn()?);
    }
    let [target, target_replica, source, source_replica] = ips.map(|ip| ip.to_string());
    let insist = async |ip: &str, line: &str| {
        patiently(line, PATIENCE, async || cli.ask(ip, line).await).await
    };
    let (target_id, source_id) = (
        insist(&target, "CLUSTER MYID").await?,
        insist(&source, "CLUSTER MYID").await?,
    );
    cli.ask(&target, "CLUSTER ADDSLOTSRANGE 0 8191").await?;
    cli.ask(&source, "CLUSTER ADDSLOTSRANGE 8192 16383").await?;
    for ip in [&target_replica, &source, &source_replica] {
        insist(ip, &format!("CLUSTER MEET {target} 6379")).await?;
    }
    insist(&target_replica, &format!("CLUSTER REPLICATE {target_id}")).await?;
    insist(&source_replica, &format!("CLUSTER REPLICATE {source_id}")).await?;
    let shards = [
        [target.as_str(), &target_replica],
        [&source, &source_replica],
    ];
    cli.settled(shards).await?;
    cli.fill(&target, keys).await?;

    let migrate = async |from: &str, to: &str| {
        cli.ask(
            from,
            &format!("CLUSTER MIGRATESLOTS SLOTSRANGE 8192 16383 NODE {to}"),
        )
        .await
        .map(drop)
    };
    let mut times = Vec::new();
    for round in 0..samples {
        if round > 0 {
            migrate(&target, &source_id).await?;
        }
        cli.settled(shards).await?;
        times.push(
            cli.time(shards[0], keys, migrate(&source, &target_id))
                .await?,
        );
    }
    Ok(times)
}

fn directives(ip: Ipv4Addr) -> String {
    format!(
        "--bind {ip} --bind-source-addr {ip} --cluster-announce-ip {ip} --protected-mode no --cluster-enabled yes \
         --cluster-config-file {ip}.conf --dbfilename {ip}.rdb --cluster-allow-replica-migration no --repl-diskless-sync-delay 0 \
         --client-output-buffer-limit replica 0 0 0"
    )
}

/// `valkey-cli`, on a node of `cluster` or else on the host.
struct Cli<'a> {
    program: PathBuf,
    cluster: Option<&'a Cluster>,
}

impl Cli<'_> {
    fn command(&self, ip: &str) -> Result<Command> {
        let mut command = match self.cluster {
            Some(cluster) => cluster.command_in_node(CLIENTS, &self.program)?,
            None => Command::new(&self.program),
        };
        command.args(["-e", "-c", "-h", ip]);
        Ok(command)
    }

    async fn ask(&self, ip: &str, line: &str) -> Result<String> {
        Ok(process::run(self.command(ip)?.args(line.split(' ')))
            .await?
            .trim()
            .to_owned())
    }

    async fn fill(&self, ip: &str, keys: usize) -> Result<()> {
        let script = format!(
            "local v = string.rep('x', 1000) for i = 1, {KEYS_PER_TAG} do redis.call('SET', KEYS[1] .. i, v) end"
        );
        // Small enough that neither pipe fills up.
        for tags in (0..keys / KEYS_PER_TAG).collect::<Vec<_>>().chunks(100) {
            let mut commands = String::new();
            for tag in tags {
                writeln!(commands, "EVAL \"{script}\" 1 {{{tag}}}:")?;
            }
            process::feed(&mut self.command(ip)?, &commands).await?;
        }
        Ok(())
    }

    /// The slots in a server's own line of `CLUSTER NODES`.
    async fn slots(&self, ip: &str) -> Result<String> {
        let nodes = self.ask(ip, "CLUSTER NODES").await?;
        let myself = nodes
            .lines()
            .find(|it| it.contains("myself"))
            .context("the server does not list itself")?;
        Ok(myself.split(' ').skip(8).collect::<Vec<_>>().join(" "))
    }

    /// Waits until each master has half of the slots, and a replica with the same keys.
    async fn settled(&self, shards: [[&str; 2]; 2]) -> Result<()> {
        patiently("the plain cluster settles", PATIENCE, async || {
            for ([master, replica], slots) in shards.into_iter().zip(["0-8191", "8192-16383"]) {
                ensure!(self.slots(master).await? == slots, "{master} lacks {slots}");
                ensure!(
                    self.ask(master, "CLUSTER INFO")
                        .await?
                        .contains("cluster_state:ok"),
                    "{master} is down"
                );
                ensure!(
                    self.ask(replica, "ROLE").await?.contains("\nconnected"),
                    "{replica} is syncing"
                );
                ensure!(
                    self.ask(master, "DBSIZE").await? == self.ask(replica, "DBSIZE").await?,
                    "{replica} lags"
                );
            }
            Ok(())
        })
        .await
    }

    /// Milliseconds from `start` until this master and its replica have everything.
    async fn time(
        &self,
        [master, replica]: [&str; 2],
        keys: usize,
        start: impl Future<Output = Result<()>>,
    ) -> Result<u64> {
        // The servers free the keys of the previous move in the background.
        tokio::time::sleep(Duration::from_secs(2)).await;
        let started = Instant::now();
        start.await?;
        eventually("the slots have moved", PATIENCE, async || {
            let slots = self.slots(master).await?;
            ensure!(slots == "0-16383", "the master has {slots}");
            let found = self.ask(replica, "DBSIZE").await?;
            ensure!(
                found == keys.to_string(),
                "the replica has {found} of {keys} keys"
            );
            Ok(())
        })
        .await?;
        Ok(started.elapsed().as_millis().try_into()?)
    }
}
