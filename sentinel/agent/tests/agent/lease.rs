//! A master that nobody stands by any more, and its clients.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use duke_resp::Frame;

use crate::duke::Duke;
use crate::port::free_port;
use crate::process::{PATIENCE, Pod, Process, answer, ask_within, folder, wait_for};

/// A write on a connection of its own, and what is answered at once.
fn write(server: &Process) -> (TcpStream, Option<Frame>) {
    let mut stream = TcpStream::connect(server.server).unwrap();
    let patience = Duration::from_millis(200);
    let answer = ask_within(patience, &mut stream, &["SET", "a", "1"]);
    (stream, answer)
}

#[test]
fn writes_wait_while_neither_dukes_nor_all_replicas_stand_by_a_master() {
    let mut pod = Pod::named("lease");
    let port = pod.port;
    let duke = Duke::start(port, port, 0);
    duke.fail_over();
    // The Duke names servers by this address.
    (pod.dukes, pod.ip) = (duke.port, Ipv4Addr::LOCALHOST);
    let master = pod.start();
    let lines = format!("replicaof 127.0.0.1 {port}\n");
    let replica = |name| Process::server(name, free_port(), &lines);
    let (_stays, mut goes) = (replica("lease-stays"), replica("lease-goes"));
    wait_for("both replicas", || {
        let info = master.ask(&["INFO", "replication"]);
        let text =
            info.and_then(|info| Some(String::from_utf8_lossy(info.as_text()?).into_owned()));
        text.is_some_and(|text| text.matches("state=online").count() == 2)
    });
    wait_for("the Duke to be asked", || duke.was_asked());
    assert_eq!(master.ask(&["SET", "a", "1"]), Some(Frame::ok()));
    let is_told = |line: &str| master.get("/metrics").1.lines().any(|it| it == line);
    wait_for("the lease to be told of", || {
        is_told("duke_agent_writes_bounded 1")
    });
    duke.forget_master();
    goes.kill();
    wait_for("the reason", || master.log().contains("pausing writes"));
    wait_for("the hold", || is_told("duke_agent_writes_waiting 1"));
    let mut held = None;
    wait_for("writes to wait", || {
        let (stream, answer) = write(&master);
        held = answer.is_none().then_some(stream);
        held.is_some()
    });
    assert_eq!(master.ask(&["GET", "a"]), Some(Frame::bulk("1")));
    duke.fail_over();
    let late = answer(PATIENCE, &mut held.unwrap());
    assert_eq!(late, Some(Frame::ok()), "it was late, and not lost");
    wait_for("writes to be taken again", || write(&master).1.is_some());
}

#[test]
fn writes_wait_for_the_replica_of_the_pods_file_while_no_duke_was_ever_heard() {
    let mut pod = Pod::named("unheard");
    fs::write(folder(pod.name).join("followers"), "1\n").unwrap();
    pod.options = &["--followers", "followers"];
    let master = pod.start();
    master.waits_for_server();
    wait_for("writes to wait", || write(&master).1.is_none());
    wait_for("the reason", || master.log().contains("has never reached"));
    let lines = format!("replicaof 127.0.0.1 {}\n", pod.port);
    let _replica = Process::server("unheard-replica", free_port(), &lines);
    wait_for("writes to be taken", || write(&master).1.is_some());
}
