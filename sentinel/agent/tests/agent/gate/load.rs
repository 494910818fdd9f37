//! The gate's memory under slow readers, huge replies and many connections.

use duke_testkit::wire::{Wire, command, text};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use super::Group;
use crate::process::wait_for;

const MIB: u64 = 1 << 20;
const FILES: u64 = 32_768;

#[test]
fn slow_readers_use_up_only_the_budget_and_others_still_get_huge_replies() {
    let group = Group::start("slow", "");
    let master = &group.pods[0];
    master.configure("Exclusive", &format!(r#","bufferBytes":{}"#, 2 * MIB));
    wait_for("the budget", || group.gate(0)["swept"] == true);
    let mut client = group.admitted(0);
    client.ask(&["SETRANGE", "huge", "7999999", "x"]).unwrap();
    let before = master.process.peak_mib().unwrap();
    let mut slow: Vec<Wire> = (0..30).map(|_| group.admitted(0)).collect();
    for reader in &mut slow {
        reader.send(&command(&["GET", "huge"])).unwrap();
    }
    wait_for("a full budget", || {
        group.metric(0, "gate_held_bytes") >= 2 * MIB - 4096
    });
    let is_whole = |reply: String| reply.len() == 8_000_000 && reply.ends_with('x');
    assert!(is_whole(text(&client.ask(&["GET", "huge"]).unwrap())));
    assert!(group.metric(0, "gate_held_bytes") < 2 * MIB + 31 * 4096);
    assert!(is_whole(text(&slow[0].receive().unwrap())));
    assert!(master.process.peak_mib().unwrap() < before + 8);
    drop(slow);
    wait_for("an empty budget", || {
        group.metric(0, "gate_held_bytes") == 0
    });
}

#[test]
fn ten_thousand_connections_stay_within_their_memory_and_the_next_is_refused() {
    // The gate needs two descriptors for each. Where the limit cannot be raised that far, it admits fewer.
    let set = |files| {
        setrlimit(
            Resource::Nofile,
            Rlimit {
                current: Some(files),
                maximum: Some(files),
            },
        )
        .map(|()| files)
    };
    let hard = getrlimit(Resource::Nofile).maximum.unwrap_or(FILES);
    let files = set(hard.max(FILES)).or_else(|_| set(hard)).unwrap();
    let count = ((files - 2048) / 2).min(10_000);
    let group = Group::start("many", "maxclients 10032\n");
    let master = &group.pods[0];
    wait_for("no client", || group.metric(0, "gate_connections") == 0);
    let before = master.process.peak_mib().unwrap();
    let mut clients = Vec::new();
    for first in (0..count).step_by(500) {
        let mut batch: Vec<Wire> = (first..count.min(first + 500))
            .map(|_| group.client(0))
            .collect();
        for client in &mut batch {
            client.send(&command(&["INCR", "n"])).unwrap();
        }
        assert!(
            batch
                .iter_mut()
                .all(|it| it.receive().unwrap().as_integer().is_some())
        );
        clients.append(&mut batch);
    }
    let refusal = group.client(0).receive().unwrap();
    assert_eq!(
        refusal.as_error().unwrap(),
        "ERR max number of clients reached"
    );
    let grown = master.process.peak_mib().unwrap() - before;
    assert!(grown < 40, "{grown} MiB for {count} connections");

    // At this size the agent does not list clients, and reports a bypass when it recurs.
    master.configure("Exclusive", "");
    wait_for("the report", || {
        let mut direct = Wire::connect(master.address(), crate::process::PATIENCE).unwrap();
        assert!(direct.closed().unwrap());
        group.gate(0)["bypass"].is_object()
    });
    assert_eq!(
        text(&clients[0].ask(&["GET", "n"]).unwrap()),
        count.to_string()
    );
}
