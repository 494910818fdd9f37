//! Reports a master's load for the plugin's `top`, from its statistics, clients and slow log. It never uses `MONITOR`.

mod written;

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use duke_resp::Frame;
use jiff::Timestamp;
use pipeline_mover_api::session::{Event, Live};
use pipeline_mover_api::usage::{CommandLoad, Connections, Load, Peer, SlowCommand, Watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::backup::snapshot::patiently;
use crate::changes::Decoder;
use crate::client::Info;
use crate::connection::Connection;
use crate::session::Session;

/// The name of the mover's own connections, which the report omits.
const CLIENT_NAME: &str = "pipeline-top";
/// The servers' default `slowlog-max-len`.
const SLOW_ENTRIES: &str = "128";
/// `CLIENT LIST` blocks the server for longer with each client, so it runs less often when there are many.
const LIST_PAUSE_PER_CLIENT: Duration = Duration::from_millis(5);
const ANSWER_MAX: Duration = Duration::from_secs(10);

/// Runs until the plugin disconnects. A failure is reported as a [`Load`], and followed by a new connection.
pub(crate) async fn run(watch: &Watch, session: &mut Session) -> ! {
    loop {
        let Err(error) = Box::pin(follow(watch, session)).await;
        let load = Load {
            problem: Some(format!("{error:#}")),
            ..Load::default()
        };
        session.send(&Event::Load(Box::new(load))).await;
        sleep(Duration::from_millis(watch.interval_millis)).await;
    }
}

async fn follow(watch: &Watch, session: &mut Session) -> Result<Infallible> {
    let live = Live {
        master: watch.servers.master.clone(),
        group: watch.servers.group.clone(),
        password_files: watch.password_files.clone(),
    };
    let connect = async || {
        let mut connection = Connection::to_service(&live).await?;
        connection.call(&["CLIENT", "SETNAME", CLIENT_NAME]).await?;
        anyhow::Ok(connection)
    };
    let mut master = Box::pin(patiently(&connect)).await?;
    let mut decoder = Decoder::new(Box::pin(connect()).await?);
    let mut first_keys = HashMap::new();
    let (mut before, mut begun) = (statistics(&mut master, watch).await?, Instant::now());
    let (mut connections, mut next_list) = (Vec::new(), begun);
    loop {
        let end = begun + Duration::from_millis(watch.interval_millis);
        let written = Box::pin(written::sample(&watch.servers, &mut decoder, end)).await?;
        sleep_until(end).await;
        let (after, ended) = (statistics(&mut master, watch).await?, Instant::now());
        if ended >= next_list {
            let list = answered(master.text(&["CLIENT", "LIST"])).await?;
            next_list = ended + LIST_PAUSE_PER_CLIENT * u32::try_from(list.lines().count())?;
            connections = clients(&list);
        }
        let load = Load {
            micros: (ended - begun).as_micros().try_into()?,
            clients: connections.clone(),
            slow: answered(slow_log(&mut master, &mut first_keys)).await?,
            written,
            ..difference(&before, &after)
        };
        session.send(&Event::Load(Box::new(load))).await;
        (before, begun) = (after, ended);
    }
}

/// Applies a timeout, because a lost node sends no TCP reset. The error leads to a new connection, which reaches the new master.
async fn answered<T>(request: impl Future<Output = Result<T>>) -> Result<T> {
    let answer = timeout(ANSWER_MAX, Box::pin(request)).await;
    answer.context("the server does not answer")?
}

async fn statistics(master: &mut Connection, watch: &Watch) -> Result<Info> {
    let sections = ["INFO", "replication", "stats", "cpu", "commandstats"];
    let info = Info::parse(&answered(master.text(&sections)).await?);
    ensure!(
        info.is_master() || watch.is_standby,
        "the master is changing"
    );
    Ok(info)
}

/// The value of `name` in a list such as `calls=1,usec=2`.
fn field<'a>(list: &'a str, separator: char, name: &str) -> &'a str {
    let mut pairs = list.split(separator).filter_map(|it| it.split_once('='));
    pairs.find(|(key, _)| *key == name).unwrap_or_default().1
}

/// The load between two `INFO` replies. After `CONFIG RESETSTAT`, counters that fell count as zero for one interval.
fn difference(before: &Info, after: &Info) -> Load {
    let rise = |read: &dyn Fn(&Info) -> Option<u64>| {
        let [before, after] = [before, after].map(|info| read(info).unwrap_or(0));
        after.saturating_sub(before)
    };
    let counter = |name: &str| rise(&|info| info.number(name));
    // The seconds have six decimals.
    let micros = |name: &str| rise(&|info| info.get(name)?.replace('.', "").parse().ok());
    let commands = after.fields().filter_map(|(key, _)| {
        let total = |name: &str| rise(&|info| field(info.get(key)?, ',', name).parse().ok());
        Some(CommandLoad {
            name: key.strip_prefix("cmdstat_")?.to_owned(),
            calls: total("calls"),
            micros: total("usec"),
        })
    });
    Load {
        cpu_micros: micros("used_cpu_sys") + micros("used_cpu_user"),
        hits: counter("keyspace_hits"),
        misses: counter("keyspace_misses"),
        evictions: counter("evicted_keys"),
        commands: commands.filter(|it| it.calls > 0).collect(),
        ..Load::default()
    }
}

fn peer(address: &str, name: &str) -> Peer {
    let ip = address
        .parse()
        .ok()
        .map(|it: SocketAddr| it.ip().to_canonical());
    let ip = ip.filter(|ip: &IpAddr| !ip.is_loopback());
    let name = if ip.is_none() { name } else { "" }.to_owned();
    Peer { ip, name }
}

fn clients(list: &str) -> Vec<Connections> {
    let mut sums = BTreeMap::<_, (u64, u64)>::new();
    for line in list.lines() {
        let get = |name: &str| field(line, ' ', name);
        if get("name") != CLIENT_NAME {
            let (count, bytes) = sums
                .entry((peer(get("addr"), get("name")), get("user")))
                .or_default();
            *count += 1;
            *bytes += get("tot-mem").parse().unwrap_or(0);
        }
    }
    let sums = sums.into_iter();
    sums.map(|((peer, user), (count, bytes))| Connections {
        peer,
        user: user.to_owned(),
        count,
        bytes,
    })
    .collect()
}

/// Reads the slow log, and keeps only the first key of each entry's arguments. `first_keys` caches that key's position for
/// each command.
async fn slow_log(
    master: &mut Connection,
    first_keys: &mut HashMap<String, Option<usize>>,
) -> Result<Vec<SlowCommand>> {
    let text = |frame: &Frame| {
        String::from_utf8_lossy(frame.as_text().map_or(&[][..], |it| it)).into_owned()
    };
    let reply = master.call(&["SLOWLOG", "GET", SLOW_ENTRIES]).await?;
    let mut found = Vec::new();
    for entry in reply.as_array().context("SLOWLOG returned no list")? {
        let Some([_, time, micros, words, address, name, ..]) = entry.as_array() else {
            continue;
        };
        let Some(words @ [command, ..]) = words.as_array().filter(|_| text(name) != CLIENT_NAME)
        else {
            continue;
        };
        let command = text(command).to_ascii_uppercase();
        if !first_keys.contains_key(&command) {
            first_keys.insert(command.clone(), first_key(master, &command).await?);
        }
        let key = first_keys[&command].and_then(|index| words.get(index)?.as_text());
        found.push(SlowCommand {
            time: Timestamp::from_second(time.as_integer().unwrap_or(0))?,
            micros: micros.as_integer().unwrap_or(0).unsigned_abs(),
            command,
            key: key.map(|it| it.to_vec()),
            peer: peer(&text(address), &text(name)),
        });
    }
    Ok(found)
}

async fn first_key(master: &mut Connection, command: &str) -> Result<Option<usize>> {
    if command == "KEYS" {
        return Ok(Some(1));
    }
    let reply = master.call(&["COMMAND", "INFO", command]).await?;
    let index = reply
        .as_array()
        .and_then(|all| all.first()?.as_array()?.get(3)?.as_integer());
    Ok(index.and_then(|it| it.try_into().ok()).filter(|it| *it > 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_become_differences_even_after_a_reset() {
        let info = |cpu: &str, hits: u32, rest: &str| {
            Info::parse(&format!(
                "used_cpu_user:{cpu}\nkeyspace_hits:{hits}\ncmdstat_ping:calls=4,usec=4\n{rest}"
            ))
        };
        let before = info("0.900000", 70, "");
        let after = info(
            "1.150000",
            5,
            "cmdstat_client|list:calls=2,usec=90,usec_per_call=45.00",
        );
        let load = difference(&before, &after);
        assert_eq!((load.cpu_micros, load.hits), (250_000, 0));
        let listed = CommandLoad {
            name: "client|list".to_owned(),
            calls: 2,
            micros: 90,
        };
        assert_eq!(load.commands, [listed]);
    }

    #[test]
    fn connections_are_summed_by_address_or_else_by_name() {
        let list = "addr=10.0.0.1:1 laddr=10.0.0.9:6379 name=a tot-mem=10 user=default\n\
                    addr=[::ffff:10.0.0.1]:2 name=b tot-mem=20 user=default\n\
                    addr=127.0.0.1:3 name=web tot-mem=5 user=default\n\
                    addr=/run/server.sock:0 name=web tot-mem=5 user=default\n\
                    addr=10.0.0.2:4 name=pipeline-top tot-mem=5 user=default\n";
        let found = clients(list).into_iter();
        let found: Vec<_> = found
            .map(|it| (it.peer.ip, it.peer.name, it.count, it.bytes))
            .collect();
        let remote = ("10.0.0.1".parse().ok(), String::new(), 2, 30);
        assert_eq!(found, [(None, "web".to_owned(), 2, 10), remote]);
    }
}
