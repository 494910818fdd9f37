//! One agent in Cluster mode, without Dukes. `tests/shards` runs whole clusters.

use std::fs;

use duke_testkit::wire::{text, texts};

use crate::fill;
use crate::port::free_port;
use crate::process::{Pod, Process, folder, wait_for};

const VARIABLES: [&str; 3] = [
    "DUKE_AGENT_SHARD_ID=0123456789abcdef0123456789abcdef01234567",
    "DUKE_AGENT_SLOTS=slots",
    "DUKE_AGENT_PLACEHOLDER=placeholder",
];
const WAITING: &str = "waiting for the Dukes to assign a role";

/// Starts the agent of a shard that has all slots.
fn start(name: &str, lines: &str) -> Process {
    fs::write(folder(name).join("slots"), "0-16383\n").unwrap();
    let lines = format!(
        "cluster-enabled yes\ncluster-port {}\ncluster-config-file start-1.conf\ncluster-replica-no-failover yes\n\
         cluster-node-timeout 500\n{lines}",
        free_port()
    );
    let pod = Pod {
        lines: &lines,
        variables: &VARIABLES,
        options: &["--data", "."],
        ..Pod::named(name)
    };
    pod.start()
}

fn nodes(agent: &Process) -> String {
    let reply = agent.ask(&["CLUSTER", "NODES"]);
    reply.as_ref().map(text).unwrap_or_default()
}

fn promote(agent: &Process) {
    agent.ask(&["CLUSTER", "FAILOVER", "TAKEOVER"]);
    wait_for("the master to serve its slots", || {
        text(&agent.ask(&["CLUSTER", "INFO"]).unwrap()).contains("cluster_state:ok")
    });
}

#[test]
fn a_crashed_master_returns_as_a_new_replica_and_never_counts_as_master_while_it_loads() {
    // A loading server answers only after each interval of bytes. With these values that is after each key, until the test ends the delay.
    let slow =
        "key-load-delay 100000\nloading-process-events-interval-bytes 1024\nrdbcompression no\n";
    let agent = start("shard-crash", slow);
    agent.becomes(503, WAITING);
    promote(&agent);
    agent.becomes(200, "master");
    let id = text(&agent.ask(&["CLUSTER", "MYID"]).unwrap());
    for key in 0..500 {
        agent.ask(&["SET", &key.to_string(), &"v".repeat(1024)]);
    }
    agent.ask(&["SAVE"]);
    let reigns = || agent.log().matches(r#""role":"master""#).count();
    let before = reigns();
    agent.kill_server();
    agent.becomes(503, "the server is loading its data");
    agent.ask(&["CONFIG", "SET", "key-load-delay", "0"]);
    agent.becomes(503, WAITING);
    assert_eq!(reigns(), before, "{}", agent.log());
    assert!(!nodes(&agent).contains(&id));
    let name = agent.ask(&["CONFIG", "GET", "cluster-config-file"]);
    assert_eq!(texts(&name.unwrap())[1], "start-1.conf");
    promote(&agent);
    assert_eq!(text(&agent.ask(&["DBSIZE"]).unwrap()), "500");
}

#[test]
fn a_restore_follows_the_placeholder_file_and_keeps_its_data_when_that_is_removed() {
    let source = Process::server("shard-source", free_port(), "");
    fill(&source, 100);
    let agent = start("shard-restore", "");
    agent.becomes(503, WAITING);
    fs::write(agent.folder.join("placeholder"), source.server.to_string()).unwrap();
    agent.becomes(200, "replica in sync");
    fs::remove_file(agent.folder.join("placeholder")).unwrap();
    promote(&agent);
    assert_eq!(text(&agent.ask(&["DBSIZE"]).unwrap()), "100");
    assert_eq!(agent.log().matches("created a cluster identity").count(), 2);
}

#[test]
fn a_server_behind_a_placeholder_restarts_with_changed_slots() {
    let agent = start("shard-slots", "");
    agent.becomes(503, WAITING);
    fs::write(agent.folder.join("next"), "0-99,200").unwrap();
    fs::rename(agent.folder.join("next"), agent.folder.join("slots")).unwrap();
    wait_for("the new slots", || nodes(&agent).contains(" 0-99 200\n"));
}

#[test]
fn invalid_settings_stop_the_agent_before_it_starts_a_server() {
    let [id, ..] = VARIABLES;
    let cluster = "cluster-enabled yes\n";
    for (variables, lines, expected) in [
        (&["DUKE_AGENT_SHARD_ID=1"][..], cluster, "40 lower-case"),
        (&[id], cluster, "DUKE_AGENT_SLOTS must name a file"),
        (&VARIABLES, cluster, "slots: No such file"),
        (&VARIABLES, "", "needs `cluster-enabled yes`"),
    ] {
        let pod = Pod {
            lines,
            variables,
            ..Pod::named("shard-invalid")
        };
        let mut agent = pod.launch();
        agent.ends_with(1);
        let log = agent.log();
        assert!(log.contains(expected) && !log.contains("Ready to"), "{log}");
    }
}
