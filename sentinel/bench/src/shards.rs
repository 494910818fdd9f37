//! Three shards with Dukes and agents, compared with a cluster that fails over by itself.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use clap::Args;
use duke_testkit::{
    Folder, Server,
    address::unique_ip,
    poll::{until, until_ok, until_some},
    program::find,
    server::{CONFIG, DATA_SERVER},
    sharded::{Cluster, Options, Writer, slots},
};

use crate::{
    program::{Kind, Programs, build},
    table::{Table, median, spread},
};

const SHARDS: usize = 3;
const PODS: usize = 3;
const NODE_TIMEOUT_MS: u32 = 2000;
const THROUGHPUT_RUNS: usize = 5;

/// What is measured.
#[derive(Debug, Args)]
pub(crate) struct Plan {
    /// How many masters are killed in each cluster.
    #[arg(long, default_value_t = 6)]
    rounds: usize,
    /// A built agent, instead of the one that is built now.
    #[arg(long)]
    agent: Option<PathBuf>,
}

/// Measures one cluster after the other, so that neither pays for the other's idle processes, and prints the table.
pub(crate) fn run(programs: &Programs, plan: &Plan) -> Result<()> {
    let options = Options {
        server: find(programs.server()),
        duke: find(programs.sentinel(Kind::Duke)),
        agent: find(plan.agent.clone().map_or_else(|| build("duke-agent"), Ok)?),
        duke_config: "sentinel durability mymaster bounded\n".to_owned(),
        ..Options::new(SHARDS, PODS)
    };
    let server = options.server.clone();
    let title = format!(
        "{SHARDS} shards of {PODS} servers on loopback. Write gap of a client that follows redirects, after `kill -9` of a master: \
         median and (greatest) of {}. Throughput: median of {THROUGHPUT_RUNS} runs with 48 connections.",
        plan.rounds
    );
    let head = ["failover by", "write gap, ms", "lost writes", "SET/s"];
    let table = Table::new(&title, &head);

    let cluster = Cluster::start("bench-shards", options);
    let row = measure(&server, plan, &cluster.addresses(), |shard| {
        let shard = &cluster.shards[shard];
        let master = until_ok("the shard has a master", || shard.master());
        shard.pods[master].signal_server("KILL");
        shard.next_master(master);
        cluster.settled();
    })?;
    table.row(&[vec!["Duke".to_owned()], row].concat());
    drop(cluster);

    let folder = Folder::new("bench-cluster");
    let mut servers = start_plain(&server, &folder)?;
    let addresses: Vec<_> = servers.iter().map(Server::address).collect();
    let row = measure(&server, plan, &addresses, |shard| {
        fail_plain(&mut servers, shard);
    })?;
    let name = format!("The servers, node timeout {NODE_TIMEOUT_MS} ms");
    table.row(&[vec![name], row].concat());
    Ok(())
}

/// The cells of one row. `fail` kills a shard's master, and returns when the cluster has recovered.
fn measure(
    server: &Path,
    plan: &Plan,
    addresses: &[SocketAddr],
    mut fail: impl FnMut(usize),
) -> Result<Vec<String>> {
    let rates = (0..THROUGHPUT_RUNS).map(|_| throughput(server, addresses[0]));
    let rate = median(&rates.collect::<Result<Vec<_>>>()?).unwrap_or_default();
    let (mut gaps, mut lost): (Vec<Option<Duration>>, usize) = (Vec::new(), 0);
    for shard in (0..SHARDS).cycle().take(plan.rounds) {
        let client = Writer::start(addresses.to_vec(), &inner_slots(shard), 0);
        fail(shard);
        let writes = client.finish();
        gaps.push(Some(writes.longest_gap));
        lost += writes.lost(addresses.to_vec());
    }
    Ok(vec![spread(&gaps), lost.to_string(), rate.to_string()])
}

/// The middle third of a shard's slots, because the two clusters round the borders differently.
fn inner_slots(shard: usize) -> String {
    slots(3 * shard + 1, 3 * SHARDS)
}

/// `redis-cli` or `redis-benchmark` of the server's release.
fn tool(server: &Path, name: &str, arguments: &str) -> Result<String> {
    let server_name = server.file_name().unwrap_or_default().to_string_lossy();
    let program = server.with_file_name(server_name.replace("server", name));
    let output = Command::new(&program).args(arguments.split(' ')).output();
    let output = output.with_context(|| format!("cannot run {}", program.display()))?;
    ensure!(output.status.success(), "{output:?}");
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// In cluster mode `redis-benchmark` ends only on a tick of 250 ms, so a short run would round both sides to the same rate.
fn throughput(server: &Path, seed: SocketAddr) -> Result<u64> {
    let (ip, port) = (seed.ip(), seed.port());
    let arguments = format!("-h {ip} -p {port} --cluster -t set -c 48 -n 300000 -r 1000 --csv");
    let output = tool(server, "benchmark", &arguments)?;
    let row = output.split_once("\"SET\",\"").map(|(_, row)| row);
    let rate = row.and_then(|row| row.split(['.', '"']).next()?.parse().ok());
    rate.with_context(|| format!("the benchmark printed no rate: {output}"))
}

fn start_plain(server: &Path, folder: &Folder) -> Result<Vec<Server>> {
    let start = |_| {
        let ip = unique_ip();
        let config = format!(
            "{DATA_SERVER}cluster-enabled yes\ncluster-node-timeout {NODE_TIMEOUT_MS}\ncluster-require-full-coverage no\n\
             cluster-allow-replica-migration no\nrepl-ping-replica-period 1\nprotected-mode no\n\
             bind-source-addr {ip}\ncluster-announce-ip {ip}"
        );
        let folder = folder.child(&ip.to_string());
        Server::start(
            Command::new(server).arg(CONFIG),
            folder,
            (ip, 6379),
            &config,
        )
    };
    let servers: Vec<Server> = (0..SHARDS * PODS).map(start).collect();
    until("the servers start", || servers.iter().all(Server::answers));
    let addresses: Vec<_> = servers.iter().map(|it| it.address().to_string()).collect();
    let (addresses, replicas) = (addresses.join(" "), PODS - 1);
    let create =
        format!("--cluster create {addresses} --cluster-replicas {replicas} --cluster-yes");
    tool(server, "cli", &create)?;
    settle_plain(&servers);
    Ok(servers)
}

fn settle_plain(servers: &[Server]) {
    let is_settled = |server: &Server| {
        let reply = |words: &[&str]| server.text(words).unwrap_or_default();
        let nodes = reply(&["CLUSTER", "NODES"]);
        reply(&["CLUSTER", "INFO"]).contains("cluster_state:ok")
            && nodes.matches("slave").count() == SHARDS * (PODS - 1)
            && !nodes.contains("fail")
            && !reply(&["INFO", "replication"]).contains("master_link_status:down")
    };
    until("the cluster settles", || servers.iter().all(is_settled));
}

fn fail_plain(servers: &mut [Server], shard: usize) {
    let slots = inner_slots(shard);
    let slot = slots.split('-').next().unwrap_or_default();
    let master = |servers: &[Server]| servers.iter().position(|server| owns(server, slot));
    let old = until_some("the shard has a master", || master(servers));
    servers[old].process.kill();
    until_some("a replica takes over", || master(servers));
    servers[old].restart();
    settle_plain(servers);
}

/// Whether the server is master of the one range that contains this slot.
fn owns(server: &Server, slot: &str) -> bool {
    let range = || -> Option<bool> {
        let nodes = server.text(&["CLUSTER", "NODES"]).ok()?;
        let myself = nodes.lines().find(|it| it.contains("myself,master"))?;
        let (first, last) = myself.split(' ').nth(8)?.split_once('-')?;
        Some((first.parse::<u16>().ok()?..=last.parse().ok()?).contains(&slot.parse().ok()?))
    };
    range().unwrap_or(false)
}
