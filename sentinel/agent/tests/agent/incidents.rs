//! What `/status` reports when replication, the disk or memory fails.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::symlink;

use duke_resp::Frame;
use duke_testkit::wire::{command, texts};

use crate::fill;
use crate::port::free_port;
use crate::process::{PATIENCE, Pod, Process, ask, children, folder, send, wait_for};

/// Keeps a fork running for the rest of a test.
pub(crate) const SLOW_FORK: &str = "rdb-key-save-delay 900000\n";

fn replica_of(name: &str, port: u16) -> Process {
    Pod {
        lines: &format!("replicaof 127.0.0.1 {port}\n"),
        options: &["--data", "."],
        ..Pod::named(name)
    }
    .start()
}

#[test]
fn a_healthy_replica_reports_its_disk_and_no_incident() {
    let master = Process::server("healthy-master", free_port(), "");
    let agent = replica_of("healthy", master.port);
    agent.becomes(200, "replica in sync");
    wait_for("a disk sample", || agent.status()["disk"].is_object());
    let status = agent.status();
    let bytes = |name: &str| status["disk"][name].as_u64().unwrap();
    assert!((1..=bytes("totalBytes")).contains(&bytes("availableBytes")));
    assert_eq!(status["incidents"], serde_json::json!([]));
    assert!(
        agent
            .get("/metrics")
            .1
            .contains("duke_agent_incidents_total{kind=\"DiskFull\"} 0")
    );
}

#[test]
fn an_output_buffer_overrun_is_reported_on_both_sides() {
    let master = Pod {
        lines: &format!(
            "{SLOW_FORK}repl-backlog-size 16kb\nclient-output-buffer-limit replica 64kb 0 0\n"
        ),
        ..Pod::named("overrun-master")
    }
    .start();
    master.becomes(200, "master");
    fill(&master, 1000);
    let replica = replica_of("overrun", master.server.port());
    replica.becomes(503, "a full sync is in progress");
    master.ask(&["SET", "large", &"x".repeat(200_000)]);
    assert_eq!(
        master.reports("OutputBufferOverrun"),
        "replica 127.0.0.1 exceeded its output buffer limit"
    );
    assert!(
        master
            .get("/metrics")
            .1
            .contains("{kind=\"OutputBufferOverrun\"} 1")
    );
    // On Redis 7.0 the fork keeps the connection open.
    master.kill_server();
    master.logs("the server exited");
    replica.reports("SyncFailed");
}

#[test]
fn a_replica_reports_a_master_at_maxclients_and_syncs_once_there_is_room() {
    let master = Process::server("crowded-master", free_port(), "");
    let mut client = TcpStream::connect(master.server).unwrap();
    ask(&mut client, &["CONFIG", "SET", "maxclients", "1"]);
    let replica = replica_of("crowded", master.port);
    replica.reports("MasterAtMaxClients");
    ask(&mut client, &["CONFIG", "SET", "maxclients", "100"]);
    replica.becomes(200, "replica in sync");
}

#[test]
fn a_full_sync_in_a_newer_format_is_reported() {
    let master = TcpListener::bind("127.0.0.1:0").unwrap();
    let replica = replica_of("newer", master.local_addr().unwrap().port());
    replica.waits_for_server();
    let (stream, _) = master.accept().unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    let sync = format!("+FULLRESYNC {} 0\r\n$9\r\nREDIS0999", "a".repeat(40));
    for line in BufReader::new(&stream).lines().map_while(Result::ok) {
        let reply = match line.as_str() {
            "PING" | "REPLCONF" => "+OK\r\n",
            "PSYNC" => &sync,
            _ => continue,
        };
        (&stream).write_all(reply.as_bytes()).unwrap();
    }
    replica.reports("UnreadableFormat");
    assert_eq!(replica.incident("SyncFailed"), None);
}

#[test]
fn a_full_disk_is_reported() {
    let agent = Pod::named("disk-full").start();
    agent.becomes(200, "master");
    let temporary = format!("temp-{}.rdb", agent.children()[0]);
    symlink("/dev/full", agent.folder.join(temporary)).unwrap();
    assert!(agent.ask(&["SAVE"]).unwrap().as_error().is_some());
    agent.reports("DiskFull");
}

#[test]
fn no_log_line_is_lost_when_the_server_exits() {
    let mut agent = Pod {
        command: &["seq", "-f", "%0100.0f", "2000"],
        ..Pod::named("chatty")
    }
    .launch();
    agent.ends_with(0);
    let log = agent.log();
    assert!(
        log.lines()
            .filter_map(|line| line.parse::<u32>().ok())
            .eq(1..=2000)
    );
}

/// Writes the files of a memory cgroup with a limit of 1000 MiB.
fn write_cgroup(name: &str, version: u8, used_mib: u64, kills: u8) {
    let (used, limit) = (used_mib << 20, 1000 << 20);
    let files = if version == 1 {
        vec![
            (
                "memory/memory.oom_control",
                format!("oom_kill_disable 0\noom_kill {kills}\n"),
            ),
            (
                "memory/memory.stat",
                format!("cache {limit}\nrss {used}\nhierarchical_memory_limit {limit}\n"),
            ),
        ]
    } else {
        vec![
            ("memory.events", format!("oom 9\noom_kill {kills}\n")),
            ("memory.stat", format!("anon {used}\nfile {limit}\n")),
            ("memory.max", format!("{limit}\n")),
        ]
    };
    let root = folder(name);
    fs::create_dir_all(root.join("memory")).unwrap();
    for (file, text) in files {
        fs::write(root.join("draft"), text).unwrap();
        fs::rename(root.join("draft"), root.join(file)).unwrap();
    }
}

/// A half-full master that is saving a snapshot, in a cgroup that has seen one OOM kill before.
fn saving(name: &str, version: u8) -> Process {
    write_cgroup(name, version, 500, 1);
    let agent = Pod {
        lines: &format!("{SLOW_FORK}save 3600 1\nloglevel warning\n"),
        options: &["--cgroup", "."],
        ..Pod::named(name)
    }
    .start();
    agent.becomes(200, "master");
    fill(&agent, 1000);
    agent.ask(&["BGSAVE"]);
    agent
}

#[test]
fn oom_kills_are_told_apart_from_other_kills() {
    for version in [1, 2] {
        let name = format!("oom-{version}");
        let agent = saving(&name, version);
        write_cgroup(&name, version, 500, 2);
        send("KILL", children(agent.children()[0])[0]);
        assert!(agent.reports("OutOfMemory").contains("fork"));
        for (restarts, kills, count) in [(1, 2, 1), (2, 3, 2)] {
            write_cgroup(&name, version, 500, kills);
            agent.kill_server();
            let restarted = format!("restarts_total {restarts}\n");
            wait_for("the restart", || {
                agent.get("/metrics").1.contains(&restarted)
            });
            agent.becomes(200, "master");
            assert_eq!(agent.incident("OutOfMemory").unwrap()["count"], count);
        }
    }
}

#[test]
fn a_fork_is_stopped_near_the_memory_limit_and_writes_continue() {
    for version in [1, 2] {
        let name = format!("fork-{version}");
        let agent = saving(&name, version);
        let fork = children(agent.children()[0])[0];
        wait_for("the fork to write", || {
            agent.folder.join(format!("temp-{fork}.rdb")).exists()
        });
        assert_eq!(agent.incident("ForkStopped"), None);
        // Above the threshold, whichever value the agent took as the baseline.
        write_cgroup(&name, version, 1001, 1);
        assert!(agent.reports("ForkStopped").contains("of 1000 MiB"));
        agent.waits_for_info("rdb_bgsave_in_progress:0");
        assert_eq!(agent.ask(&["SET", "a", "1"]), Some(Frame::ok()));
    }
}

#[test]
fn the_allocator_reuses_the_memory_of_a_dropped_dataset() {
    let agent = limited("allocator");
    let reply = agent.ask(&["MEMORY", "MALLOC-STATS"]).unwrap();
    let report = String::from_utf8_lossy(reply.as_text().unwrap());
    assert!(
        report.contains("opt.lg_extent_max_active_fit: 63"),
        "{report}"
    );
}

/// Replaces the statistics of a cgroup v2 with memory of this `kind`.
pub(crate) fn charge(name: &str, kind: &str, mib: u64) {
    let root = folder(name);
    fs::write(
        root.join("draft"),
        format!("anon 4096\n{kind} {}\n", mib << 20),
    )
    .unwrap();
    fs::rename(root.join("draft"), root.join("memory.stat")).unwrap();
}

/// Writes an empty cgroup v2 without swap.
pub(crate) fn write_empty_cgroup(name: &str) {
    write_cgroup(name, 2, 0, 0);
    for file in ["memory.swap.max", "memory.swap.current"] {
        fs::write(folder(name).join(file), "0\n").unwrap();
    }
}

/// A server in such a cgroup.
fn in_cgroup(name: &str, lines: &str, restarts: &str) -> Process {
    write_empty_cgroup(name);
    Pod {
        lines,
        options: &["--cgroup", ".", "--restarts", restarts],
        ..Pod::named(name)
    }
    .start()
}

/// A master in such a cgroup, whose agent would give up after two crashes.
fn limited(name: &str) -> Process {
    let agent = in_cgroup(name, "", "1");
    agent.becomes(200, "master");
    agent
}

/// Fills the cgroup with sockets, whose reply limit shows that the guard has taken the sample. The server must survive that.
fn assert_spared(name: &str, agent: &Process) {
    let server = agent.children();
    charge(name, "sock", 1000);
    wait_for("the lower reply limit", || {
        let limits = agent.ask(&["CONFIG", "GET", "client-output-buffer-limit"]);
        texts(&limits.unwrap()).concat().contains("normal 65536")
    });
    assert_eq!(agent.incident("OutOfMemory"), None);
    assert_eq!(agent.children(), server);
}

#[test]
fn a_server_in_its_first_sync_is_left_to_the_kernel_until_it_serves() {
    let master = Process::server("first-sync-master", free_port(), SLOW_FORK);
    fill(&master, 1000);
    let lines = format!("replicaof 127.0.0.1 {}\n", master.port);
    let agent = in_cgroup("first-sync", &lines, "1");
    agent.becomes(503, "a full sync is in progress");
    assert_spared("first-sync", &agent);

    charge("first-sync", "sock", 0);
    agent.ask(&["REPLICAOF", "NO", "ONE"]);
    agent.becomes(200, "master");
    let mut used = 1000;
    wait_for("the kill", || {
        used += 1;
        charge("first-sync", "kernel", used);
        agent.log().contains("killed the server")
    });
}

#[test]
fn a_server_that_the_agent_would_not_restart_is_left_to_the_kernel() {
    let agent = in_cgroup("no-restart", "", "0");
    agent.becomes(200, "master");
    assert_spared("no-restart", &agent);
}

#[test]
fn the_agent_kills_and_restarts_a_server_at_the_memory_limit_however_often() {
    let agent = limited("limit");
    let mut used = 1000;
    for count in 1..=3 {
        let server = agent.children()[0];
        // The guard acts only on growth, which must therefore end with this process.
        wait_for("the kill", || {
            used += 1;
            let is_gone = !agent.children().contains(&server);
            if !is_gone {
                charge("limit", "kernel", used);
            }
            is_gone
        });
        charge("limit", "kernel", 0);
        let restarted = format!("restarts_total {count}\n");
        wait_for("the restart", || {
            agent.get("/metrics").1.contains(&restarted)
        });
        agent.becomes(200, "master");
    }
    assert!(
        agent
            .reports("OutOfMemory")
            .starts_with("killed the server")
    );
}

#[test]
fn socket_pressure_sheds_stalled_clients_and_large_replies_until_it_ends() {
    let agent = limited("sockets");
    let limits = || {
        texts(
            &agent
                .ask(&["CONFIG", "GET", "client-output-buffer-limit"])
                .unwrap(),
        )
    };
    let configured = limits();
    let [mut healthy, mut stalled, mut replica] =
        [(); 3].map(|()| TcpStream::connect(agent.server).unwrap());
    agent.ask(&["CONFIG", "SET", "rdbcompression", "no"]);
    agent.ask(&["SETRANGE", "large", "20000000", "x"]);
    replica.write_all(&command(&["SYNC"])).unwrap();
    agent.waits_for_info("state=send_bulk");
    // Fits into the socket's buffer, where the server's own limits do not see it.
    stalled
        .write_all(&command(&["GETRANGE", "large", "0", "1000000"]))
        .unwrap();
    stalled.peek(&mut [0]).unwrap();

    charge("sockets", "sock", 800);
    agent.logs("disconnected 1 stalled clients");
    let end = io::copy(&mut stalled, &mut io::sink());
    // A container's seccomp profile may forbid the reset.
    assert_eq!(
        end.is_err(),
        agent.log().contains("socket buffers of 1"),
        "{end:?}"
    );
    wait_for("the lower limit", || limits() != configured);
    assert_eq!(agent.ask(&["GETRANGE", "large", "0", "200000"]), None);
    assert_eq!(ask(&mut healthy, &["SET", "a", "1"]), Some(Frame::ok()));
    assert!(agent.info().contains("state=send_bulk"));

    charge("sockets", "sock", 0);
    wait_for("the configured limit", || limits() == configured);
}
