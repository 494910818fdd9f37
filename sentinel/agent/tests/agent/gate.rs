//! The gate with real servers, and a Duke that reports what the test tells it.
//!
//! A reply counts as held when the gate reports that it waits for replicas and the client has received nothing.

mod failures;
mod load;

use std::io::{ErrorKind, Read as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::{fs, thread};

use duke_resp::{Bytes, Frame};
use duke_testkit::gated::{Options, Pod};
use duke_testkit::wire::{Wire, command, text};
use duke_testkit::{Folder, program};
use serde_json::Value;

use crate::duke::converse;
use crate::process::{PATIENCE, wait_for};

/// What the Duke reports.
#[derive(Debug, Default)]
struct Report {
    master: String,
    nodes: String,
    confirmations: usize,
}

/// Three pods. The first is master.
struct Group {
    pods: Vec<Pod>,
    report: Arc<Mutex<Report>>,
}

impl Group {
    fn start(name: &str, config: &str) -> Self {
        let group = Self::without_replicas(name, config);
        group.follow(1, 0);
        group.follow(2, 0);
        for replica in &group.pods[1..] {
            wait_for("a replica", || replica.shows("master_link_status:up"));
        }
        group.client(0).ask(&["SET", "first", "1"]).unwrap();
        // Only a replica's first acknowledgement starts its stream.
        wait_for("both replicas", || {
            group.has(1, "first") && group.has(2, "first")
        });
        group
    }

    fn without_replicas(name: &str, config: &str) -> Self {
        let report = Arc::<Mutex<Report>>::default();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let options = Options {
            agent: Path::new(env!("CARGO_BIN_EXE_duke-agent")),
            server: &program::find("redis-server"),
            dukes: listener.local_addr().unwrap(),
            password: "secret",
            config,
        };
        let shared = Arc::clone(&report);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let report = Arc::clone(&shared);
                thread::spawn(move || {
                    converse(stream, |words| answer(&report.lock().unwrap(), words));
                });
            }
        });
        let start = |index| Pod::start(Folder::new(&format!("gate-{name}-{index}")), &options);
        let group = Self {
            pods: (0..3).map(start).collect(),
            report,
        };
        group.list(&[0, 1, 2], 1);
        group.promote(0);
        group.name(0);
        group
    }

    fn list(&self, members: &[usize], confirmations: usize) {
        let nodes: Vec<String> = members
            .iter()
            .map(|it| self.pods[*it].address().to_string())
            .collect();
        let mut report = self.report.lock().unwrap();
        (report.nodes, report.confirmations) = (nodes.join(" "), confirmations);
    }

    fn name(&self, master: usize) {
        self.report.lock().unwrap().master = self.pods[master].address().to_string();
    }

    fn promote(&self, pod: usize) {
        self.pods[pod].ask(&["REPLICAOF", "NO", "ONE"]).unwrap();
    }

    fn follow(&self, pod: usize, master: usize) {
        let host = self.pods[master].ip.to_string();
        self.pods[pod].ask(&["REPLICAOF", &host, "6379"]).unwrap();
    }

    fn detach(&self, pod: usize) {
        self.pods[pod]
            .ask(&["REPLICAOF", "127.0.0.1", "1"])
            .unwrap();
    }

    fn signal_replicas(&self, signal: &str) {
        self.pods[1].signal_server(signal);
        self.pods[2].signal_server(signal);
    }

    fn client(&self, pod: usize) -> Wire {
        Wire::connect(self.pods[pod].gate(), PATIENCE).unwrap()
    }

    /// A client that has had a reply, and so has a connection to the server.
    fn admitted(&self, pod: usize) -> Wire {
        let mut client = self.client(pod);
        client.ask(&["PING"]).unwrap();
        client
    }

    fn has(&self, pod: usize, key: &str) -> bool {
        self.pods[pod].ask(&["EXISTS", key]).unwrap() == Frame::Integer(1)
    }

    fn gate(&self, pod: usize) -> Value {
        serde_json::from_str(&self.pods[pod].page("/gate")).unwrap()
    }

    fn metric(&self, pod: usize, name: &str) -> u64 {
        let page = self.pods[pod].page("/metrics");
        let value = page
            .lines()
            .find_map(|it| it.strip_prefix(&format!("duke_agent_{name} ")));
        value.unwrap().parse().unwrap()
    }

    /// Sends a command, and checks that the gate holds its reply.
    #[track_caller]
    fn holds(&self, pod: usize, client: &mut Wire, words: &[&str]) {
        client.send(&command(words)).unwrap();
        wait_for("the gate to wait", || {
            self.gate(pod)["waitingSeconds"].is_u64()
        });
        assert!(is_silent(client), "{words:?} was answered");
    }
}

fn answer(report: &Report, words: &[&str]) -> Frame {
    if words != ["DUKE", "GROUP", "CONFIRMATIONS"] {
        return Frame::ok();
    }
    let count = report.confirmations.to_string();
    let texts = [&report.master, "", &report.nodes, "bounded", "duke", &count];
    Frame::command(texts.map(|it| Bytes::from(it.to_owned())))
}

fn is_silent(client: &Wire) -> bool {
    client.stream.set_nonblocking(true).unwrap();
    let peeked = client.stream.peek(&mut [0]);
    client.stream.set_nonblocking(false).unwrap();
    peeked.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
}

/// The seconds until the gate's next keepalive probe on a connection; 0 without a timer, and `None` while another timer runs.
fn keepalive_seconds(client: &Wire) -> Option<u64> {
    let [gate, own] = [client.stream.peer_addr(), client.stream.local_addr()]
        .map(|it| format!(":{:04X}", it.unwrap().port()));
    let table = fs::read_to_string("/proc/net/tcp").unwrap();
    let mut rows = table
        .lines()
        .map(|it| it.split_whitespace().collect::<Vec<_>>());
    let row = rows.find(|it| it[1].ends_with(&gate) && it[2].ends_with(&own))?;
    let (timer, ticks) = row[5].split_once(':')?;
    matches!(timer, "00" | "02").then_some(u64::from_str_radix(ticks, 16).ok()? / 100)
}

#[test]
fn new_connections_follow_the_servers_tcp_keepalive() {
    let group = Group::start("keepalive", "");
    for (value, expected) in [("30", 20..31), ("0", 0..1)] {
        group.pods[0]
            .ask(&["CONFIG", "SET", "tcp-keepalive", value])
            .unwrap();
        wait_for(value, || {
            keepalive_seconds(&group.admitted(0)).is_some_and(|it| expected.contains(&it))
        });
    }
}

#[test]
fn pipelines_transactions_and_a_half_closed_connection_pass_unchanged() {
    let group = Group::start("transparent", "");
    let mut client = group.client(0);
    let requests = "MULTI\r\nINCR n\r\nEXEC\r\n".repeat(5000);
    client.send(requests.as_bytes()).unwrap();
    client.stream.shutdown(Shutdown::Write).unwrap();
    let mut replies = String::new();
    client.stream.read_to_string(&mut replies).unwrap();
    let expected = (1..=5000).map(|n| format!("+OK\r\n+QUEUED\r\n*1\r\n:{n}\r\n"));
    assert!(replies == expected.collect::<Vec<_>>().concat());
    let is_whole = |pod: &Pod| text(&pod.ask(&["GET", "n"]).unwrap()) == "5000";
    assert!(group.pods[1..].iter().any(is_whole));
}

#[test]
fn reads_messages_and_wake_ups_wait_for_the_write_behind_them() {
    let group = Group::start("behind", "");
    let (mut subscriber, mut consumer) = (group.client(0), group.admitted(0));
    subscriber.ask(&["SUBSCRIBE", "news"]).unwrap();
    consumer
        .send(&command(&["BLMOVE", "jobs", "taken", "LEFT", "LEFT", "0"]))
        .unwrap();
    wait_for("the consumer", || group.pods[0].shows("blocked_clients:1"));
    let mut reader = group.admitted(0);
    group.signal_replicas("STOP");
    let script = "redis.call('set', 'a', '1') redis.call('lpush', 'jobs', 'job') redis.call('publish', 'news', 'hello')";
    group.pods[0].ask(&["EVAL", script, "0"]).unwrap();
    group.holds(0, &mut reader, &["GET", "a"]);
    assert!(is_silent(&subscriber) && is_silent(&consumer));
    group.pods[2].signal_server("CONT");
    assert_eq!(text(&reader.receive().unwrap()), "1");
    assert_eq!(text(&consumer.receive().unwrap()), "job");
    assert!(format!("{:?}", subscriber.receive().unwrap()).contains("hello"));
}

#[test]
fn only_listed_replicas_confirm_and_as_many_as_the_dukes_require() {
    let group = Group::start("count", "");
    let mut client = group.admitted(0);
    group.list(&[0, 1, 2], 2);
    wait_for("the count", || group.gate(0)["confirmations"] == 2);
    group.detach(1);
    group.holds(0, &mut client, &["SET", "a", "1"]);
    wait_for("the other replica", || group.has(2, "a"));
    group.list(&[0, 1], 1);
    wait_for("the count", || group.gate(0)["confirmations"] == 1);
    group.holds(0, &mut client, &["PING"]);
    group.list(&[0, 1, 2], 1);
    assert_eq!(client.receive().unwrap(), Frame::ok());
}

#[test]
fn a_client_on_the_pods_address_is_disconnected_and_reported() {
    let group = Group::start("bypass", "user app on >app ~* +@all\n");
    let master = &group.pods[0];
    let direct = |user: &str| {
        let mut client = Wire::login(master.address(), PATIENCE, user, "app").ok()?;
        client.ask(&["GET", "a"]).ok().map(|_| client)
    };
    let (mut gated, mut earlier) = (group.admitted(0), direct("app").unwrap());
    master.configure("Exclusive", "");
    assert!(earlier.closed().unwrap());
    wait_for("the first check", || group.gate(0)["swept"] == true);
    assert!(
        group.gate(0)["bypass"].is_null(),
        "it connected when that was right"
    );
    for user in ["app", "default"] {
        wait_for("the report", || {
            assert!(direct(user).is_none_or(|mut it| it.closed().unwrap()));
            group.gate(0)["bypass"]["client"]
                .as_str()
                .is_some_and(|it| it.contains(user))
        });
    }
    gated.ask(&["SET", "a", "1"]).unwrap();
    assert!(master.shows("connected_slaves:2"));
}

#[test]
fn turning_it_off_frees_held_replies_and_then_closes_between_requests() {
    let group = Group::start("off", "");
    let (master, mut client) = (&group.pods[0], group.admitted(0));
    group.signal_replicas("STOP");
    group.holds(0, &mut client, &["SET", "a", "1"]);
    master.process.file("gate", "{");
    wait_for("the error", || group.gate(0)["error"].is_string());
    assert!(is_silent(&client), "a damaged file ends no promise");
    master.configure("Passing", "");
    assert_eq!(client.receive().unwrap(), Frame::ok());
    fs::remove_file(master.process.folder.join("gate")).unwrap();
    let mut answered = 0;
    while client.ask(&["INCR", "n"]).is_ok() {
        answered += 1;
    }
    assert_eq!(
        text(&master.ask(&["GET", "n"]).unwrap()),
        answered.to_string()
    );
    wait_for("the gate to close", || group.gate(0)["mode"].is_null());

    let squatter = TcpListener::bind(master.gate()).unwrap();
    master.configure("Exclusive", "");
    wait_for("the reason", || {
        master.page("/ready").contains("cannot listen on port 6381")
    });
    drop(squatter);
    wait_for("the gate to open", || group.gate(0)["mode"] == "Exclusive");
    group.holds(0, &mut group.client(0), &["SET", "a", "2"]);
}
