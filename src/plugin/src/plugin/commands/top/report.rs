//! What `top` prints: the load of all shards in one interval, as JSON or as one screen. Pure.

use std::{cmp::Reverse, collections::BTreeMap, net::IpAddr};

use jiff::Timestamp;
use pipeline_mover_api::{
    patterns::{ANY, Patterns},
    usage::{Connections, Load, Peer},
};
use serde::Serialize;

use super::workloads::Workloads;
use crate::{
    plugin::output::{
        chart::{bar, chart, escaped, grouped, imbalance, percent, ratio, rounded, uneven},
        table::{age, size},
    },
    render::user::Identity,
};

/// The rows of a table, if the screen has room for them.
const ROWS_MAX: usize = 10;

/// The interval of a Pipeline, or of one shard.
#[derive(Default)]
pub(super) struct Part {
    pub(super) shard: Option<String>,
    pub(super) load: Load,
    /// The throttled fraction of the master's scheduler periods.
    pub(super) throttled: Option<f64>,
    pub(super) has_gate: bool,
    pub(super) has_replicas: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    name: String,
    time: Timestamp,
    #[serde(flatten)]
    totals: Totals,
    commands: Vec<Command>,
    clients: Vec<Client>,
    slow_log: Vec<Slow>,
    written_patterns: Vec<Written>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    shards: Vec<Shard>,
    notes: Vec<String>,
}

/// CPU time and throttling are those of the worst shard, because each has its own limit.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Totals {
    commands_per_second: f64,
    hit_percent: Option<f64>,
    evictions_per_second: f64,
    connections: u64,
    cpu_percent: f64,
    throttled_percent: Option<f64>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Command {
    #[serde(rename = "command")]
    name: String,
    calls_per_second: f64,
    micros_per_call: u64,
    /// The main thread's time in each second.
    micros_per_second: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Client {
    workload: String,
    connections: u64,
    buffer_bytes: u64,
}

#[derive(Serialize)]
struct Slow {
    time: Timestamp,
    micros: u64,
    command: String,
    key: Option<String>,
    workload: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    shard: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Written {
    pattern: String,
    writes_per_second: f64,
    #[serde(skip)]
    weight: u64,
}

#[derive(Serialize)]
struct Shard {
    name: String,
    #[serde(flatten)]
    totals: Totals,
    #[serde(skip_serializing_if = "Option::is_none")]
    imbalance: Option<f64>,
}

impl Part {
    /// Scales an amount in the interval to a thousand seconds, so that shards can be summed without rounding.
    fn rate(&self, amount: u64) -> u64 {
        amount.saturating_mul(1_000_000_000) / self.load.micros.max(1)
    }

    fn calls(&self) -> u64 {
        self.rate(self.load.commands.iter().map(|it| it.calls).sum())
    }

    fn problem(&self) -> Option<String> {
        let problem = self.load.problem.as_ref()?.replace(char::is_control, " ");
        let shard = self.shard.as_ref().map(|it| format!(" of {it}"));
        Some(format!(
            "cannot read the master{}: {problem}",
            shard.unwrap_or_default()
        ))
    }

    fn workload(&self, peer: &Peer, time: Option<Timestamp>, workloads: &Workloads) -> String {
        let place = if self.has_gate {
            "(behind the gate)"
        } else {
            "(loopback)"
        };
        match peer.ip {
            Some(ip) => workloads
                .name(ip, time)
                .map_or_else(|| ip.to_string(), escaped),
            None if peer.name.is_empty() => place.to_owned(),
            None => format!("{} {place}", escaped(&peer.name)),
        }
    }
}

/// Why no master could be read, if none could.
pub(super) fn all_problems(parts: &[Part]) -> Option<String> {
    let problems: Option<Vec<_>> = parts.iter().map(Part::problem).collect();
    problems.map(|all| all.join("\n"))
}

/// The addresses that the report names: the senders of slow commands, and then the clients with the most connections.
pub(super) fn addresses(parts: &[Part]) -> Vec<IpAddr> {
    let mut clients: Vec<_> = parts.iter().flat_map(|it| &it.load.clients).collect();
    clients.retain(|it| !is_internal(it));
    clients.sort_by_key(|it| Reverse(it.count));
    let senders = parts.iter().flat_map(|it| &it.load.slow).map(|it| &it.peer);
    let peers = senders.chain(clients.into_iter().map(|it| &it.peer));
    peers.filter_map(|it| it.ip).collect()
}

fn is_internal(client: &Connections) -> bool {
    let of_shard = client
        .user
        .strip_prefix("replica-s")
        .is_some_and(|it| it.parse::<u16>().is_ok());
    of_shard
        || Identity::AT_SERVERS
            .iter()
            .any(|it| it.key() == client.user)
}

fn per_second(rate: u64) -> f64 {
    rounded(ratio(rate, 1000))
}

impl Totals {
    fn of(parts: &[Part]) -> Self {
        let sum = |amount: &dyn Fn(&Part) -> u64| parts.iter().map(amount).sum::<u64>();
        let (hits, misses) = (sum(&|it| it.load.hits), sum(&|it| it.load.misses));
        let cpu = parts
            .iter()
            .map(|it| ratio(it.load.cpu_micros, it.load.micros));
        let throttled = parts.iter().filter_map(|it| it.throttled).reduce(f64::max);
        Self {
            commands_per_second: per_second(sum(&Part::calls)),
            hit_percent: (hits + misses > 0).then(|| rounded(100.0 * ratio(hits, hits + misses))),
            evictions_per_second: per_second(sum(&|it| it.rate(it.load.evictions))),
            connections: sum(&|it| it.load.clients.iter().map(|it| it.count).sum()),
            cpu_percent: rounded(100.0 * cpu.fold(0.0, f64::max)),
            throttled_percent: throttled.map(|it| rounded(100.0 * it)),
        }
    }
}

fn commands(parts: &[Part]) -> Vec<Command> {
    let mut sums = BTreeMap::<&str, (u64, u64)>::new();
    for part in parts {
        for command in &part.load.commands {
            let (calls, micros) = sums.entry(&command.name).or_default();
            *calls += part.rate(command.calls);
            *micros += part.rate(command.micros);
        }
    }
    let command = |(name, (calls, micros)): (&str, (u64, u64))| Command {
        name: escaped(name.to_uppercase().replace('|', " ")),
        calls_per_second: per_second(calls),
        micros_per_call: micros / calls.max(1),
        micros_per_second: micros / 1000,
    };
    let mut all: Vec<_> = sums.into_iter().map(command).collect();
    all.sort_by_key(|it| Reverse(it.micros_per_second));
    all
}

/// Ranked by their share of the connections or of the buffers, whichever is larger. The group's own are last.
fn clients(parts: &[Part], workloads: &Workloads) -> Vec<Client> {
    const INTERNAL: &str = "(replicas, Dukes and operator)";
    let mut sums = BTreeMap::<String, (u64, u64)>::new();
    for part in parts {
        for client in &part.load.clients {
            let name = if is_internal(client) {
                INTERNAL.to_owned()
            } else {
                part.workload(&client.peer, None, workloads)
            };
            let (count, bytes) = sums.entry(name).or_default();
            (*count, *bytes) = (*count + client.count, *bytes + client.bytes);
        }
    }
    let all_connections: u64 = sums.values().map(|it| it.0).sum();
    let all_bytes: u64 = sums.values().map(|it| it.1).sum();
    let client = |(workload, (connections, buffer_bytes))| Client {
        workload,
        connections,
        buffer_bytes,
    };
    let mut all: Vec<_> = sums.into_iter().map(client).collect();
    all.sort_by_key(|it| {
        let share = (it.connections * all_bytes).max(it.buffer_bytes * all_connections);
        (it.workload == INTERNAL, Reverse(share))
    });
    all
}

fn slow_log(parts: &[Part], workloads: &Workloads) -> Vec<Slow> {
    let entries = parts.iter().flat_map(|part| {
        part.load.slow.iter().map(move |it| Slow {
            time: it.time,
            micros: it.micros,
            command: escaped(&it.command),
            key: it.key.as_ref().map(escaped),
            workload: part.workload(&it.peer, Some(it.time), workloads),
            shard: part.shard.clone(),
        })
    });
    let mut all: Vec<_> = entries.collect();
    all.sort_by_key(|it| Reverse((it.time, it.micros)));
    all
}

fn written_patterns(parts: &[Part]) -> Vec<Written> {
    let mut all = Patterns::default();
    for (pattern, rate) in parts
        .iter()
        .filter_map(|it| it.load.written.as_ref())
        .flatten()
    {
        all.add_pattern(pattern, rate);
    }
    let written = |(pattern, weight)| Written {
        pattern: escaped(pattern),
        writes_per_second: per_second(weight),
        weight,
    };
    all.summary().into_iter().map(written).collect()
}

fn notes(parts: &[Part], workloads: &Workloads) -> Vec<String> {
    let mut notes: Vec<_> = parts
        .iter()
        .filter_map(Part::problem)
        .map(|it| format!("Warning: {it}"))
        .collect();
    let lacks_writes = |has_replicas: bool| {
        let mut read = parts.iter().filter(|it| it.load.problem.is_none());
        read.any(|it| it.load.written.is_none() && it.has_replicas == has_replicas)
    };
    let limits = [
        (
            parts.iter().any(|it| it.has_gate),
            "The gate hides the clients' addresses. Have applications set a client name.",
        ),
        (
            workloads.is_denied,
            "Clients in other namespaces show as addresses: you may not list all pods.",
        ),
        (
            lacks_writes(true),
            "Written keys are missing, because no replica is in sync.",
        ),
        (
            lacks_writes(false),
            "Written keys need a replication backlog. A backup or `memory` creates one.",
        ),
    ];
    notes.extend(
        limits
            .into_iter()
            .filter(|it| it.0)
            .map(|it| it.1.to_owned()),
    );
    notes
}

fn rate(number: f64) -> String {
    if number > 0.0 && number < 9.95 {
        format!("{number:.1}")
    } else {
        grouped(number)
    }
}

fn duration(micros: u64) -> String {
    match micros {
        0..10_000 => format!("{micros} µs"),
        10_000..10_000_000 => format!("{} ms", micros / 1000),
        _ => format!("{} s", micros / 1_000_000),
    }
}

fn share(percent: Option<f64>) -> String {
    percent.map_or_else(|| "-".to_owned(), |it| format!("{it:.0}%"))
}

impl Report {
    pub(super) fn of(name: &str, time: Timestamp, parts: &[Part], workloads: &Workloads) -> Self {
        let mut read: Vec<&Part> = parts
            .iter()
            .filter(|it| it.load.problem.is_none())
            .collect();
        // CPU time also shows a shard with few but slow commands.
        let cpu = |part: &Part| part.rate(part.load.cpu_micros) / 1000;
        read.sort_by_key(|it| Reverse(cpu(it)));
        let total: u64 = parts.iter().map(cpu).sum();
        let shards = read.iter().filter_map(|&part| {
            let totals = Totals::of(std::slice::from_ref(part));
            Some(Shard {
                name: part.shard.clone()?,
                // Idle servers differ by chance.
                imbalance: imbalance(cpu(part), total, read.len())
                    .filter(|_| totals.cpu_percent >= 5.0),
                totals,
            })
        });
        Self {
            name: name.to_owned(),
            time,
            totals: Totals::of(parts),
            commands: commands(parts),
            clients: clients(parts, workloads),
            slow_log: slow_log(parts, workloads),
            written_patterns: written_patterns(parts),
            shards: shards.collect(),
            notes: notes(parts, workloads),
        }
    }

    /// The screen with the most rows that leave a line for the cursor.
    pub(super) fn text(&self, width: usize, height: usize) -> String {
        let mut screens = (3..=ROWS_MAX).rev().map(|rows| self.screen(rows, width));
        let fitting = screens.find(|it| it.lines().count() < height);
        fitting.unwrap_or_else(|| self.screen(2, width))
    }

    fn screen(&self, rows: usize, width: usize) -> String {
        let busy: u64 = self.commands.iter().map(|it| it.micros_per_second).sum();
        let commands = self.commands.iter().take(rows).map(|it| {
            let (time, calls) = (it.micros_per_second, rate(it.calls_per_second));
            [
                it.name.clone(),
                calls,
                duration(it.micros_per_call),
                percent(time, busy),
                bar(time, busy),
            ]
        });
        let clients = self.clients.iter().take(rows).map(|it| {
            let bar = bar(it.connections, self.totals.connections);
            [
                it.workload.clone(),
                size(it.buffer_bytes),
                grouped(it.connections),
                bar,
            ]
        });
        let writes: u64 = self.written_patterns.iter().map(|it| it.weight).sum();
        let written = self.written_patterns.iter().take(rows).map(|it| {
            let name = if it.pattern.as_bytes() == ANY {
                "(other keys)"
            } else {
                &it.pattern
            };
            [
                name.to_owned(),
                rate(it.writes_per_second),
                bar(it.weight, writes),
            ]
        });
        let slow = self.slow_rows().into_iter().take(rows);
        let parts = [
            Some(self.headline()),
            self.shard_chart(rows, width),
            chart(
                ["COMMAND", ">CALLS/S", ">PER CALL", ">TIME", ""],
                commands,
                width,
            ),
            chart(["CLIENT", ">BUFFERS", ">CONNECTIONS", ""], clients, width),
            chart(
                ["SLOW LOG", "SENT BY", ">ENTRIES", ">SLOWEST", ">LAST"],
                slow,
                width,
            ),
            chart(["WRITTEN KEYS", ">WRITES/S", ""], written, width),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join("\n")
    }

    fn shard_chart(&self, rows: usize, width: usize) -> Option<String> {
        let shards = self.shards.iter().take(rows).map(|it| {
            let (totals, name) = (&it.totals, it.name.clone());
            let [hits, cpu, throttled] = [
                totals.hit_percent,
                Some(totals.cpu_percent),
                totals.throttled_percent,
            ]
            .map(share);
            [
                name,
                rate(totals.commands_per_second),
                hits,
                cpu,
                throttled,
                uneven(it.imbalance),
            ]
        });
        chart(
            ["SHARD", ">COMMANDS/S", ">HITS", ">CPU", ">THROTTLED", ""],
            shards,
            width,
        )
    }

    fn headline(&self) -> String {
        let totals = &self.totals;
        let hits = totals.hit_percent.map(|it| format!(", {it:.0}% hits"));
        let worst = if self.shards.len() > 1 {
            "Highest CPU"
        } else {
            "CPU"
        };
        let throttled = totals.throttled_percent.map_or_else(
            || "throttling unknown".to_owned(),
            |it| format!("throttled {it:.0}% of the time"),
        );
        let lines = [
            format!(
                "{}: {} commands/s{}, {} evictions/s, {} connections",
                self.name,
                rate(totals.commands_per_second),
                hits.unwrap_or_default(),
                rate(totals.evictions_per_second),
                grouped(totals.connections),
            ),
            format!("{worst}: {:.0}% of a core, {throttled}", totals.cpu_percent),
        ];
        // Zeros would look like measurements.
        let lines = lines.iter().filter(|_| !self.commands.is_empty());
        lines
            .chain(&self.notes)
            .flat_map(|line| [line, "\n"])
            .collect()
    }

    /// One row for each workload and command, with the key of its slowest entry. The most recent is first.
    fn slow_rows(&self) -> Vec<[String; 5]> {
        let mut groups: Vec<Vec<&Slow>> = Vec::new();
        for entry in &self.slow_log {
            let is_same = |it: &&mut Vec<&Slow>| {
                it[0].workload == entry.workload && it[0].command == entry.command
            };
            match groups.iter_mut().find(is_same) {
                Some(group) => group.push(entry),
                None => groups.push(vec![entry]),
            }
        }
        let row = |group: Vec<&Slow>| {
            let slowest = group.iter().max_by_key(|it| it.micros)?;
            let key = slowest.key.as_ref().map(|key| format!(" {key}"));
            Some([
                slowest.command.clone() + &key.unwrap_or_default(),
                slowest.workload.clone(),
                group.len().to_string(),
                duration(slowest.micros),
                age(group[0].time, self.time),
            ])
        };
        groups.into_iter().filter_map(row).collect()
    }
}

#[cfg(test)]
mod tests {
    use pipeline_mover_api::usage::{CommandLoad, SlowCommand};

    use super::{super::workloads::tests::pod, *};

    const NOW: &str = "2027-01-01T12:00:00Z";

    fn peer(host: u8) -> Peer {
        Peer {
            ip: Some(IpAddr::from([10, 0, 0, host])),
            name: String::new(),
        }
    }

    fn busy() -> Part {
        let command = |(name, calls, micros): (&str, _, _)| CommandLoad {
            name: name.to_owned(),
            calls,
            micros,
        };
        let client = |(host, user, count, bytes): (_, &str, _, _)| Connections {
            peer: peer(host),
            user: user.to_owned(),
            count,
            bytes,
        };
        let slow = |(host, command, key, micros): (_, &str, &[u8], _)| SlowCommand {
            time: "2027-01-01T11:59:55Z".parse().unwrap(),
            micros,
            command: command.to_owned(),
            key: Some(key.to_vec()),
            peer: peer(host),
        };
        let hostile = [&b"cart:\x1b[2J\xff"[..], &[b'x'; 90]].concat();
        let load = Load {
            problem: None,
            micros: 2_000_000,
            cpu_micros: 1_500_000,
            hits: 97,
            misses: 3,
            evictions: 24,
            commands: [
                ("get", 90_000, 180_000),
                ("keys", 3, 990_000),
                ("client|list", 1, 900),
            ]
            .map(command)
            .into(),
            clients: [
                (1, "default", 20, 400_000),
                (2, "default", 20, 400_000),
                (3, "default", 2, 90_000_000),
                (9, "default", 4000, 8_000_000),
                (7, "duke", 3, 60_000),
                (8, "replica-s1", 1, 20_000),
            ]
            .map(client)
            .into(),
            slow: [
                (3, "KEYS", &b"user:*"[..], 330_000),
                (3, "KEYS", b"cart:*", 20_000),
                (1, "HGETALL", &hostile, 15_000),
            ]
            .map(slow)
            .into(),
            written: Some(vec![(b"cart:*".to_vec(), 1_200_000), (b"*".to_vec(), 4500)]),
        };
        Part {
            load,
            throttled: Some(0.25),
            has_replicas: true,
            ..Part::default()
        }
    }

    fn report(parts: &[Part], is_denied: bool) -> Report {
        let mut workloads = Workloads::new("shop");
        workloads.add(&pod("shop", "ReplicaSet/web-5d9c", 1, 0));
        workloads.add(&pod("shop", "ReplicaSet/web-5d9c", 2, 0));
        workloads.add(&pod("finance", "Job/report-29980800", 3, 0));
        workloads.is_denied = is_denied;
        Report::of("shop", NOW.parse().unwrap(), parts, &workloads)
    }

    fn screen(report: &Report, height: usize) -> String {
        let text = report.text(80, height);
        assert!(
            text.lines().all(|line| line.chars().count() <= 80),
            "{text}"
        );
        assert!(text.lines().count() < height, "{text}");
        text
    }

    #[test]
    fn a_busy_master_fits_80_columns() {
        let report = report(&[busy()], true);
        insta::assert_snapshot!(screen(&report, 24));
        insta::assert_snapshot!(serde_json::to_string_pretty(&report).unwrap());
    }

    #[test]
    fn behind_the_gate_only_a_name_identifies_a_client() {
        let mut part = busy();
        (
            part.has_gate,
            part.has_replicas,
            part.throttled,
            part.load.written,
        ) = (true, false, None, None);
        part.load.slow.clear();
        for (client, name) in part
            .load
            .clients
            .iter_mut()
            .zip(["web\x07", "web\x07", "", ""])
        {
            client.peer = Peer {
                ip: None,
                name: name.to_owned(),
            };
        }
        insta::assert_snapshot!(screen(&report(&[part], false), 24));
    }

    #[test]
    fn an_uneven_shard_and_an_unreachable_one_are_named() {
        let mut parts = [busy(), busy(), Part::default()];
        for (index, part) in parts.iter_mut().enumerate() {
            part.shard = Some(format!("shop-s{index}"));
        }
        parts[0].load.cpu_micros /= 3;
        parts[2].load.problem = Some("timed out".to_owned());
        insta::assert_snapshot!(screen(&report(&parts, false), 24));
        assert_eq!(all_problems(&parts), None);
        let problem = "cannot read the master of shop-s2: timed out";
        assert_eq!(all_problems(&parts[2..]).as_deref(), Some(problem));
        assert_eq!(
            screen(&report(&parts[2..], false), 24),
            format!("Warning: {problem}\n")
        );
    }
}
