//! Clients that come to a server's address when another one is master.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use duke_resp::Frame;

use crate::duke::Duke;
use crate::hello::hello;
use crate::port::free_port;
use crate::process::{PATIENCE, Pod, Process, answer, ask, children, folder, send, wait_for};

mod forwarder;

/// A master with its agent, and the replica that is to take its place.
struct Scene {
    agent: Process,
    successor: Process,
    duke: Duke,
}

fn scene(name: &str, options: &[&str]) -> Scene {
    scene_of(Pod {
        options,
        ..Pod::named(name)
    })
}

fn scene_of(mut pod: Pod<'_>) -> Scene {
    let name = pod.name;
    let lines = format!("replicaof 127.0.0.1 {}\n", pod.port);
    let other = free_port();
    let duke = Duke::start(pod.port, other, 0);
    pod.dukes = duke.port;
    let agent = pod.start();
    agent.waits_for_server();
    let successor = Process::server(&format!("{name}-successor"), other, &lines);
    let says = |words: &[&str]| format!("{:?}", agent.ask(words));
    wait_for("the replica", || says(&["INFO"]).contains("state=online"));
    // It asks again when it is cut off, and has heard of the replica by the time that it asks twice.
    for _ in 0..2 {
        agent.ask(&["CONFIG", "RESETSTAT"]);
        agent.ask(&["CLIENT", "KILL", "USER", "agent"]);
        let is_asked = || says(&["INFO", "commandstats"]).contains("cmdstat_role");
        wait_for("the agent to ask", is_asked);
    }
    Scene {
        agent,
        successor,
        duke,
    }
}

impl Scene {
    /// Kills the server, and has the replica take its place.
    fn fail_over(&self) {
        self.agent.kill_server();
        assert!(self.agent.ask(&["PING"]).is_none(), "nobody is master yet");
        self.successor.ask(&["REPLICAOF", "NO", "ONE"]);
        self.duke.fail_over();
    }
}

/// Whether a client that comes to the server's address writes at its successor.
fn is_passed_on(scene: &Scene, key: &str) -> bool {
    scene.agent.ask(&["SET", key, "1"]) == Some(Frame::ok())
        && scene.successor.ask(&["EXISTS", key]) == Some(Frame::Integer(1))
}

#[test]
fn clients_of_a_killed_master_are_passed_on_until_it_may_start() {
    let scene = scene("killed", &[]);
    scene.fail_over();
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    let mut client = TcpStream::connect(scene.agent.server).unwrap();
    assert_eq!(ask(&mut client, &["SET", "b", "1"]), Some(Frame::ok()));
    for login in [["AUTH", "duke", "secret"], ["AUTH", "operator", "secret"]] {
        assert_eq!(
            scene.agent.ask(&login),
            None,
            "it takes another for this server"
        );
    }
    assert!(scene.agent.children().is_empty(), "the server has to wait");
    assert!(is_passed_on(&scene, "c"), "{}", scene.agent.log());
    scene.agent.becomes(200, "master");
    assert_eq!(scene.agent.ask(&["EXISTS", "c"]), Some(Frame::Integer(0)));
    assert_eq!(client.read(&mut [0; 8]).unwrap(), 0, "it is to come again");
}

/// Whoever listens at the server's address is the server itself again.
fn has_its_address_back(scene: &Scene) {
    wait_for("the server to have its address back", || {
        let refused = scene.agent.ask(&["SET", "b", "1"]);
        refused.is_some_and(|reply| reply.as_error().is_some())
    });
}

#[test]
fn clients_of_a_master_that_made_way_are_passed_on_for_a_while() {
    let scene = scene("aside", &[]);
    let mut client = TcpStream::connect(scene.agent.server).unwrap();
    let mut duke = TcpStream::connect(scene.agent.server).unwrap();
    assert_eq!(ask(&mut client, &["SET", "a", "1"]), Some(Frame::ok()));
    assert_eq!(
        ask(&mut duke, &["AUTH", "agent", "secret"]),
        Some(Frame::ok())
    );
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    let moved = Instant::now();
    scene.duke.move_master();
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    assert_eq!(client.read(&mut [0; 8]).unwrap(), 0, "it is to come again");
    wait_for("a client to be passed on", || is_passed_on(&scene, "b"));
    let is_replica = |stream: &mut TcpStream| {
        let role = ask(stream, &["ROLE"]).unwrap();
        role.as_array().unwrap()[0].as_text().unwrap() == "slave"
    };
    assert!(is_replica(&mut duke), "who was there stays");
    let mut other = TcpStream::connect(scene.agent.server).unwrap();
    assert_eq!(
        ask(&mut other, &["AUTH", "agent", "secret"]),
        Some(Frame::ok())
    );
    assert!(is_replica(&mut other), "who means this server gets to it");
    let mut late = TcpStream::connect((Ipv4Addr::LOCALHOST, scene.agent.server.port())).unwrap();
    late.set_read_timeout(Some(PATIENCE)).unwrap();
    has_its_address_back(&scene);
    assert!(moved.elapsed() >= Duration::from_secs(3));
    assert_eq!(late.read(&mut [0; 8]).unwrap(), 0, "it is to come again");
    wait_for("the last ones to be cut off", || {
        scene.agent.log().contains("the remaining clients")
    });
    assert!(is_replica(&mut duke), "it may be in the midst of a move");
    scene.agent.becomes(200, "replica in sync");
}

#[test]
fn clients_are_passed_on_again_after_the_server_was_master_for_a_moment() {
    let scene = scene("relayed-again", &[]);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.move_master();
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    // The first relay waits for this client while the server is master.
    let mut blocked = TcpStream::connect(scene.agent.server).unwrap();
    blocked.write_all(b"BLPOP nothing 0\r\n").unwrap();
    wait_for("it to wait", || {
        format!("{:?}", scene.successor.ask(&["INFO"])).contains("blocked_clients:1")
    });
    let mut inner = TcpStream::connect((Ipv4Addr::LOCALHOST, scene.agent.server.port())).unwrap();
    let promoted = ask(&mut inner, &["REPLICAOF", "NO", "ONE"]);
    assert_eq!(promoted, Some(Frame::ok()));
    ask(&mut inner, &["CLIENT", "KILL", "USER", "agent"]);
    scene.agent.becomes(200, "master");
    scene.duke.move_master();
    ask(&mut inner, &["CLIENT", "KILL", "USER", "agent"]);
    wait_for("it to be passed on again", || is_passed_on(&scene, "b"));
}

#[test]
fn clients_with_users_of_their_own_come_again_while_they_are_passed_on() {
    let scene = scene("relayed-users", &[]);
    let keys = format!("~{}", "k".repeat(70_000));
    let user = ["ACL", "SETUSER", "shop", "on", ">secret", &keys];
    assert_eq!(scene.agent.ask(&user), Some(Frame::ok()));
    let mut client = TcpStream::connect(scene.agent.server).unwrap();
    let login = ["AUTH", "shop", "secret"];
    assert_eq!(ask(&mut client, &login), Some(Frame::ok()));
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.move_master();
    assert_eq!(client.read(&mut [0; 8]).unwrap(), 0, "it is to come again");
    assert!(is_passed_on(&scene, "a"), "{}", scene.agent.log());
}

#[test]
fn a_port_that_is_not_free_yet_is_waited_for() {
    let scene = scene("taken", &[]);
    scene.agent.kill_server();
    // As a child does that the server has just forked.
    let holder = TcpListener::bind(scene.agent.server).unwrap();
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.fail_over();
    wait_for("the agent to try", || scene.agent.log().contains("in use"));
    drop(holder);
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
}

#[test]
fn nobody_is_led_to_a_master_that_was_replaced_while_the_port_was_waited_for() {
    let scene = scene("replaced", &[]);
    scene.agent.kill_server();
    let holder = TcpListener::bind(scene.agent.server).unwrap();
    scene.duke.fail_over();
    let attempts = || scene.agent.log().matches("in use").count();
    wait_for("the agent to try", || attempts() > 0);
    let next = free_port();
    scene.duke.replace_successor((Ipv4Addr::LOCALHOST, next));
    let before = attempts();
    wait_for("it to try again", || attempts() > before + 1);
    drop(holder);
    wait_for("it to stand in", || {
        scene.agent.log().contains("relaying clients")
    });
    assert!(scene.agent.log().contains(&format!("127.0.0.1:{next}")));
}

#[test]
fn a_client_that_is_sent_away_in_the_midst_of_its_requests_is_not_just_reset() {
    let scene = scene("farewell", &[]);
    scene.fail_over();
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    let mut client = TcpStream::connect(scene.agent.server).unwrap();
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    client.write_all(b"SET b 1\r\n").unwrap();
    let begun = Instant::now();
    while client.read(&mut [0; 8]).unwrap() > 0 {
        assert!(begun.elapsed() < PATIENCE, "it is never sent away");
        client.write_all(b"SET b 1\r\n").unwrap();
    }
}

#[test]
fn clients_do_not_wait_for_a_former_master_that_cuts_the_agent_off_and_is_busy() {
    let scene = scene("busy-former", &[]);
    let mut inner = TcpStream::connect((Ipv4Addr::LOCALHOST, scene.agent.server.port())).unwrap();
    ask(&mut inner, &["AUTH", "agent", "secret"]);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.move_master();
    wait_for("the agent to stand in", || {
        scene.agent.log().contains("relaying clients")
    });
    let orders = b"CLIENT KILL TYPE normal\r\nCLIENT PAUSE 60000 ALL\r\n";
    inner.write_all(orders).unwrap();
    assert!(answer(PATIENCE, &mut inner).is_some());
    for key in ["a", "b", "c"] {
        assert!(is_passed_on(&scene, key), "{}", scene.agent.log());
    }
}

/// Moves the master, and has its server stand still while a client is passed on. Returns the client and the server's process.
fn freeze_former_master(scene: &Scene) -> (TcpStream, u32) {
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.move_master();
    wait_for("a client to be passed on", || is_passed_on(scene, "a"));
    let mut client = TcpStream::connect(scene.agent.server).unwrap();
    assert_eq!(ask(&mut client, &["SET", "b", "1"]), Some(Frame::ok()));
    let server = scene.agent.children()[0];
    send("STOP", server);
    (client, server)
}

#[test]
fn nobody_is_passed_on_for_longer_because_the_former_master_stands_still() {
    let scene = scene("frozen", &[]);
    let (mut client, server) = freeze_former_master(&scene);
    client.set_read_timeout(Some(PATIENCE)).unwrap();
    let read = client.read(&mut [0; 8]);
    send("CONT", server);
    assert_eq!(read.unwrap(), 0, "it is to come again");
    has_its_address_back(&scene);
}

/// Dukes take a master for dead whose connections end while new ones are refused.
#[test]
fn nobody_is_refused_at_a_server_that_is_master_again_and_stands_still() {
    let scene = scene("returned", &[]);
    let (mut client, server) = freeze_former_master(&scene);
    scene.duke.replace_successor(scene.agent.server);
    assert_eq!(client.read(&mut [0; 8]).unwrap(), 0, "it is to come again");
    // Each of these says nothing, and is cut off after a tenth of a second.
    let is_taken = |_| {
        let read = TcpStream::connect(scene.agent.server).and_then(|mut it| it.read(&mut [0; 8]));
        read.is_ok()
    };
    let are_taken = (0..3).all(is_taken);
    send("CONT", server);
    assert!(are_taken, "{}", scene.agent.log());
    has_its_address_back(&scene);
}

#[test]
fn a_pod_that_is_stopped_is_not_ready_beyond_its_relay_while_its_server_stands_still() {
    let script = "until [ -e go ]; do sleep 0.01; done";
    fs::write(folder("saving").join("script"), script).unwrap();
    let mut scene = scene("saving", &["--shutdown", "script"]);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.agent.signal("TERM");
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    let server = scene.agent.children()[0];
    send("STOP", server);
    scene.agent.becomes(503, "");
    send("CONT", server);
    fs::write(scene.agent.folder.join("go"), "").unwrap();
    scene.agent.ends_with(0);
}

#[test]
fn a_server_that_is_stopped_goes_while_its_clients_are_passed_on() {
    let mut scene = scene("stopped", &[]);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.agent.signal("TERM");
    wait_for("the server to be gone", || {
        scene.agent.children().is_empty()
    });
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    scene.agent.ends_with(0);
}

#[test]
fn a_pod_that_is_stopped_passes_clients_on_for_as_long_as_they_come_again() {
    let mut scene = scene("lingers", &[]);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.agent.signal("TERM");
    wait_for("the server to be gone", || {
        scene.agent.children().is_empty()
    });
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    for round in 0..3 {
        let mut client = TcpStream::connect(scene.agent.server).unwrap();
        let written = ask(&mut client, &["SET", "b", "1"]);
        assert_eq!(written, Some(Frame::ok()), "{round}");
        assert_eq!(scene.agent.get("/ready").0, 200, "proxies lead here");
        if round == 0 {
            // It comes again only when the agent has ceased to wait for the answer.
            client.write_all(b"BLPOP nothing 0\r\n").unwrap();
        }
        client.set_read_timeout(Some(PATIENCE)).unwrap();
        assert_eq!(client.read(&mut [0; 8]).unwrap(), 0, "it is to come again");
    }
    scene.agent.ends_with(0);
}

#[test]
fn clients_that_never_stop_coming_keep_no_pod_beyond_its_grace_period() {
    let mut scene = scene("bounded", &["--grace-period", "8"]);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.agent.signal("TERM");
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    // Each round ends by closing its connections. Four seconds are left for relaying: two rounds, not the usual nine.
    let mut rounds = 0;
    wait_for("the agent to end", || {
        if let Ok(mut client) = TcpStream::connect(scene.agent.server)
            && ask(&mut client, &["SET", "b", "1"]) == Some(Frame::ok())
        {
            assert_eq!(answer(PATIENCE, &mut client), None);
            rounds += 1;
        }
        scene.agent.exit_code().is_some()
    });
    assert!(rounds <= 2, "{rounds} rounds");
}

#[test]
fn clients_of_a_master_that_died_just_before_its_pod_stops_are_passed_on() {
    let mut scene = scene("late", &[]);
    scene.agent.kill_server();
    scene.agent.signal("TERM");
    wait_for("the hand-over to be over", || {
        scene.agent.log().contains("handover finished")
    });
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.fail_over();
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    wait_for("the agent to end", || scene.agent.exit_code().is_some());
}

#[test]
fn clients_of_a_master_that_made_way_just_before_its_pod_stops_are_passed_on() {
    let mut scene = scene("overtaken", &[]);
    scene.duke.begin_move();
    scene.agent.becomes(503, "waiting for the Dukes");
    scene.agent.signal("TERM");
    wait_for("the hand-over to be over", || {
        scene.agent.log().contains("handover finished")
    });
    // This answer takes most of a second: an agent that waits for no successor has ended by then.
    assert_eq!(scene.agent.get("/ready").0, 503);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.fail_over();
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    scene.agent.ends_with(0);
}

#[test]
fn a_master_that_dies_in_its_hand_over_is_reported_before_the_shutdown_script_ends() {
    let script = "until [ -e go ]; do sleep 0.01; done";
    fs::write(folder("dies").join("script"), script).unwrap();
    let mut scene = scene("dies", &["--shutdown", "script"]);
    let server = scene.agent.children()[0];
    scene.duke.refuse_orders();
    scene.agent.signal("TERM");
    wait_for("the hand-over to begin", || scene.duke.orders() > 0);
    send("KILL", server);
    wait_for("the report", || !scene.duke.exited().is_empty());
    assert!(!scene.agent.log().contains("shutdown script"));
    fs::write(scene.agent.folder.join("go"), "").unwrap();
    wait_for("the agent to end", || scene.agent.exit_code().is_some());
}

#[test]
fn an_agent_that_gives_its_server_up_passes_clients_on_first() {
    let mut scene = scene("last", &["--restarts", "0"]);
    scene.fail_over();
    wait_for("a client to be passed on", || is_passed_on(&scene, "a"));
    scene.agent.ends_with(137);
}

#[test]
fn a_master_whom_nobody_succeeds_is_started_again_all_the_same() {
    let scene = scene("nobody", &[]);
    scene.agent.kill_server();
    scene.agent.waits_for_server();
}

#[test]
fn by_tls_those_are_passed_on_who_name_the_host_they_look_for() {
    let tls_port = free_port();
    let scene = scene("named", &["--tls-port", &tls_port.to_string()]);
    // Whoever is master there has the same port, and is spoken to from the first byte on.
    let master = TcpListener::bind((Ipv4Addr::LOCALHOST, tls_port)).unwrap();
    scene.fail_over();
    let connect = || TcpStream::connect((scene.agent.server.ip(), tls_port)).ok();
    let mut client = None;
    wait_for("the agent to listen", || {
        client = connect();
        client.is_some()
    });
    let (mut client, said) = (client.unwrap(), hello("pipeline-shop"));
    client.write_all(&said).unwrap();
    master.set_nonblocking(true).unwrap();
    let mut accepted = None;
    wait_for("the client to be passed on", || {
        accepted = master.accept().ok();
        accepted.is_some()
    });
    let (mut passed_on, _) = accepted.unwrap();
    let mut heard = vec![0; said.len()];
    passed_on.read_exact(&mut heard).unwrap();
    assert_eq!(heard, said);
    passed_on.write_all(b"answer").unwrap();
    let mut answer = [0; 6];
    client.read_exact(&mut answer).unwrap();
    assert_eq!(&answer, b"answer");
}

#[test]
fn a_writer_that_reaches_the_former_master_is_disconnected_while_other_clients_prolong_the_relay() {
    let scene = scene("unnamed", &[]);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.move_master();
    scene.agent.logs("relaying clients");
    // The relay connects a TLS client without a server name to this address.
    let mut writer = TcpStream::connect((Ipv4Addr::LOCALHOST, scene.agent.server.port())).unwrap();
    wait_for("the writer to be disconnected", || {
        is_passed_on(&scene, "a");
        ask(&mut writer, &["SET", "b", "1"]).is_none()
    });
    scene.agent.logs("the former master rejected writes");
    wait_for("a relayed write", || is_passed_on(&scene, "c"));
}

/// Announces a switchover, as the operator does.
fn prepare(scene: &Scene) {
    scene.duke.replace_successor(scene.agent.server);
    scene.duke.fail_over();
    let path = scene.agent.with_ticket("/prepare-switchover");
    wait_for("the agent to listen", || scene.agent.get(&path).0 == 200);
}

/// Demotes the master as the Dukes do. Returns a client that reconnected and wrote right after that.
fn demote_and_write(scene: &Scene) -> TcpStream {
    let mut duke = TcpStream::connect((Ipv4Addr::LOCALHOST, scene.agent.server.port())).unwrap();
    for command in [
        "MULTI",
        "REPLICAOF 127.0.0.1 1",
        "CLIENT KILL TYPE normal",
        "EXEC",
    ] {
        ask(&mut duke, &command.split(' ').collect::<Vec<_>>()).unwrap();
    }
    let mut client = TcpStream::connect(scene.agent.server).unwrap();
    client.write_all(b"SET held 1\r\n").unwrap();
    assert_eq!(answer(Duration::from_millis(100), &mut client), None);
    client
}

#[test]
fn an_announced_switchover_shows_clients_neither_readonly_nor_unblocked() {
    let scene = scene("announced", &[]);
    prepare(&scene);
    let mut worker = TcpStream::connect(scene.agent.server).unwrap();
    worker.write_all(b"BRPOP jobs 0\r\n").unwrap();
    scene.agent.waits_for_info("blocked_clients:1");
    let mut client = demote_and_write(&scene);
    assert_eq!(answer(PATIENCE, &mut worker), None);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.replace_successor(scene.successor.server);
    assert_eq!(answer(PATIENCE, &mut client), Some(Frame::ok()));
    assert_eq!(
        scene.successor.ask(&["GET", "held"]),
        Some(Frame::bulk("1"))
    );
}

#[test]
fn a_master_that_is_stopped_announces_its_own_switchover() {
    let scene = scene("self-announced", &[]);
    scene.duke.refuse_orders();
    scene.duke.replace_successor(scene.agent.server);
    scene.duke.fail_over();
    scene.agent.signal("TERM");
    scene.agent.logs("ahead of a switchover");
    demote_and_write(&scene);
}

#[test]
fn held_clients_reach_the_same_master_when_a_switchover_is_rolled_back() {
    let scene = scene("rolled-back", &[]);
    prepare(&scene);
    let mut client = demote_and_write(&scene);
    scene.agent.ask_directly(&["REPLICAOF", "NO", "ONE"]);
    assert_eq!(answer(PATIENCE, &mut client), Some(Frame::ok()));
    scene.agent.logs("no switchover took place");
    assert_eq!(scene.agent.ask(&["GET", "held"]), Some(Frame::bulk("1")));
}

#[test]
fn a_master_at_maxclients_stays_ready_and_gets_its_address_back() {
    let scene = scene("refused-switchover", &[]);
    let mut client = TcpStream::connect(scene.agent.server).unwrap();
    ask(&mut client, &["PING"]);
    prepare(&scene);
    ask(&mut client, &["CONFIG", "SET", "maxclients", "1"]);
    scene.agent.logs("no switchover took place");
    assert_eq!(scene.agent.get("/ready").0, 200);
    ask(&mut client, &["CONFIG", "SET", "maxclients", "100"]);
    assert_eq!(scene.agent.ask(&["SET", "a", "1"]), Some(Frame::ok()));
}

#[test]
fn a_master_that_dies_after_the_announcement_is_relayed_and_restarted() {
    let scene = scene("announced-dies", &[]);
    prepare(&scene);
    scene.agent.kill_server();
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.replace_successor(scene.successor.server);
    wait_for("a relayed write", || is_passed_on(&scene, "a"));
    wait_for("the next server", || !scene.agent.children().is_empty());
}

#[test]
fn clients_of_a_slow_service_are_relayed_again_and_never_stay_on_a_replica() {
    let scene = scene("slow-service", &[]);
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.move_master();
    scene.agent.logs("relaying clients");
    let write_until_closed = || {
        let mut client = TcpStream::connect(scene.agent.server).unwrap();
        let reply = ask(&mut client, &["SET", "a", "1"]).unwrap();
        assert_eq!(client.read(&mut [0; 8]).unwrap(), 0);
        reply
    };
    for _ in 0..2 {
        assert_eq!(write_until_closed(), Frame::ok());
    }
    scene.agent.logs("the remaining clients");
    assert!(write_until_closed().as_error().is_some());
}

#[test]
fn the_relay_lasts_while_the_service_routes_to_the_former_master() {
    let service = TcpListener::bind("127.0.0.1:0").unwrap();
    service.set_nonblocking(true).unwrap();
    let variable = format!(
        "DUKE_AGENT_MASTER_SERVICE={}",
        service.local_addr().unwrap()
    );
    let scene = scene_of(Pod {
        variables: &[&variable],
        ..Pod::named("stale-service")
    });
    let route_probe = |target: &Process| {
        wait_for("a probe", || {
            let Ok((mut probe, _)) = service.accept() else {
                return false;
            };
            let (mut backend, mut request) = (TcpStream::connect(target.server).unwrap(), [0; 64]);
            let length = probe.read(&mut request).unwrap();
            backend.write_all(&request[..length]).unwrap();
            std::io::copy(&mut backend, &mut probe).unwrap();
            true
        });
    };
    scene.successor.ask(&["REPLICAOF", "NO", "ONE"]);
    scene.duke.move_master();
    scene.agent.logs("relaying clients");
    let mut client = TcpStream::connect(scene.agent.server).unwrap();
    // With a probe every two seconds, this outlasts the 15 s limit on rounds.
    for _ in 0..8 {
        route_probe(&scene.agent);
        assert_eq!(ask(&mut client, &["SET", "a", "1"]), Some(Frame::ok()));
    }
    route_probe(&scene.successor);
    assert_eq!(answer(PATIENCE, &mut client), None);
    scene.agent.logs("the remaining clients");
}

#[test]
fn a_large_master_is_reported_when_it_begins_to_exit() {
    // The wrapper neither exits nor reaps the server, so only the early sign can cause a report.
    let script = "setpriv --pdeathsig KILL redis-server it.conf & exec sleep 600";
    let scene = scene_of(Pod {
        command: &["sh", "-c", script],
        ..Pod::named("large")
    });
    scene
        .agent
        .ask(&["SETRANGE", "large", "0", &"x".repeat(80 << 20)]);
    scene.agent.logs("early signs of exit");
    let info = scene.agent.info();
    let run_id = info
        .lines()
        .find_map(|line| line.strip_prefix("run_id:"))
        .unwrap();
    let server = children(scene.agent.children()[0])[0];
    scene.agent.ask(&["BGSAVE"]);
    scene.agent.waits_for_info("rdb_bgsave_in_progress:0");
    send("STOP", server);
    scene.agent.becomes(503, "the server last answered");
    assert_eq!(scene.duke.exited(), [""; 0]);
    send("KILL", server);
    wait_for("the report", || scene.duke.exited() == [run_id]);
}
