//! The server as the agent's child: how it is started again, how it is stopped, and what a container's runtime sees.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Child, Command};

use duke_resp::Frame;

use crate::duke::Duke;
use crate::fill;
use crate::port::free_port;
use crate::process::{Pod, Process, ask, children, folder, send, wait_for};

/// The exit code of whoever was killed.
const KILLED: i32 = 137;
/// Has a server save its data when it stops.
const SAVES: &str = "save 3600 1\n";

fn is_there(pid: u32) -> bool {
    Path::new(&format!("/proc/{pid}")).exists()
}

/// Stops a master cleanly. Without Dukes there is no switchover, so it takes a second signal.
fn stop_master(agent: &mut Process) {
    wait_for("the server to stop", || {
        agent.signal("TERM");
        agent.log().contains("the server has stopped")
    });
    agent.ends_with(0);
}

/// Where these words are first in a log.
fn place(log: &str, words: &str) -> usize {
    log.find(words)
        .unwrap_or_else(|| panic!("no '{words}' in {log}"))
}

#[test]
fn a_server_that_dies_again_and_again_is_given_up_with_its_exit_code() {
    let mut agent = Pod {
        options: &["--restarts", "2"],
        ..Pod::named("again")
    }
    .start();
    for restarts in 0..=2 {
        let counted = format!("duke_agent_server_restarts_total {restarts}\n");
        wait_for(&counted, || agent.get("/metrics").1.contains(&counted));
        let is_up = || agent.log().matches("the server is ready").count() > restarts;
        wait_for("the server to come up", is_up);
        agent.kill_server();
    }
    agent.ends_with(KILLED);
}

#[test]
fn a_server_that_refuses_its_configuration_ends_the_agent_with_its_last_words() {
    let mut agent = Pod {
        lines: "maxmemory 1Gi\n",
        ..Pod::named("refused")
    }
    .launch();
    agent.ends_with(1);
    let log = agent.log();
    assert_eq!(log.matches("must be a memory value").count(), 1, "{log}");
}

#[test]
fn a_command_that_cannot_be_started_is_told() {
    let options =
        "--announce-ip 127.0.0.1 --dukes 127.0.0.1:1 --port 0 --users . -- /nowhere/server";
    let mut agent = Command::new(env!("CARGO_BIN_EXE_duke-agent"));
    let ended = agent.args(options.split(' ')).output().unwrap();
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(said.starts_with("cannot start /nowhere/server: "), "{said}");
    assert_eq!(ended.status.code(), Some(1));
}

#[test]
fn whoever_writes_a_snapshot_for_a_dead_server_is_gone_before_the_next_one_starts() {
    let agent = Pod {
        lines: "rdb-key-save-delay 1000000\n",
        ..Pod::named("orphan")
    }
    .start();
    agent.becomes(200, "master");
    fill(&agent, 1000);
    agent.ask(&["BGSAVE"]);
    let server = agent.children()[0];
    let writer = children(server)[0];
    send("KILL", server);
    let is_new = |pid: &u32| ![server, writer].contains(pid);
    wait_for("the next server", || agent.children().iter().any(is_new));
    assert!(!is_there(writer));
}

#[test]
fn the_end_of_a_master_is_reported_by_its_run_id() {
    let mut pod = Pod::named("reported");
    let duke = Duke::start(pod.port, pod.port, 0);
    duke.fail_over();
    pod.dukes = duke.port;
    let lines = format!("replicaof {} {}\n", pod.ip, pod.port);
    let agent = pod.start();
    let _replica = Process::server("reported-replica", free_port(), &lines);
    let field = |name: &str| {
        let info = agent.ask(&["INFO", "all"])?;
        let text = String::from_utf8_lossy(info.as_text()?);
        text.lines()
            .find_map(|line| line.strip_prefix(name).map(str::to_owned))
    };
    let is_online = |replica: String| replica.contains("state=online");
    wait_for("the replica", || field("slave0:").is_some_and(is_online));
    // The agent reads the run ID after its first `ROLE`, so only a second one shows that it has both.
    for _ in 0..2 {
        let looks = field("cmdstat_role:");
        wait_for("the agent to see it", || field("cmdstat_role:") != looks);
    }
    wait_for("the Duke to be asked", || duke.was_asked());
    let run_id = field("run_id:").unwrap();
    assert_eq!(duke.exited(), [""; 0]);
    agent.kill_server();
    wait_for("the report", || duke.exited() == [run_id.as_str()]);
}

#[test]
fn orphans_are_reaped() {
    let script = "(setsid sh -c 'echo $$ > orphan' &); exec redis-server it.conf";
    let agent = Pod {
        command: &["sh", "-c", script],
        ..Pod::named("zombie")
    }
    .start();
    wait_for("the orphan to be reaped", || {
        let orphan = fs::read_to_string(agent.folder.join("orphan")).unwrap_or_default();
        orphan.trim().parse().is_ok_and(|pid| !is_there(pid))
    });
    agent.becomes(200, "master");
}

/// A master with one key, and a Duke that refuses so often to hand it over to this successor.
fn master(name: &str, successor: &Process, refusals: usize) -> (Process, Duke) {
    let mut pod = Pod {
        lines: SAVES,
        options: &["--pre-stop", "hook"],
        ..Pod::named(name)
    };
    let duke = Duke::start(pod.port, successor.port, refusals);
    pod.dukes = duke.port;
    let agent = pod.start();
    agent.becomes(200, "master");
    assert_eq!(agent.ask(&["SET", "a", "1"]), Some(Frame::ok()));
    (agent, duke)
}

/// Starts the hook of an agent's container.
pub(crate) fn hook(agent: &Process) -> Child {
    let mut hook = Command::new(env!("CARGO_BIN_EXE_duke-agent"));
    let hook = hook.arg("pre-stop").arg(agent.folder.join("hook"));
    hook.spawn().unwrap()
}

#[test]
fn a_master_is_handed_over_before_it_may_be_stopped() {
    let successor = Process::server("stop-successor", free_port(), "");
    for by_hook in [false, true] {
        let (mut agent, duke) = master(&format!("stop-{by_hook}"), &successor, 2);
        if by_hook {
            assert!(hook(&agent).wait().unwrap().success());
            assert_eq!(duke.orders(), 3, "the hook ended too soon");
        }
        agent.signal("TERM");
        agent.ends_with(0);
        assert_eq!(duke.orders(), 3);
        let log = agent.log();
        assert!(
            place(&log, "REPLICAOF 127.0.0.1") < place(&log, "Received SIGTERM"),
            "{log}"
        );
    }
}

/// As when its pod is deleted with a shorter grace period than its own, while nobody can succeed it.
#[test]
fn a_master_whose_hook_is_cut_short_saves_its_data_at_once() {
    let successor = Process::server("short-successor", free_port(), "");
    let (mut agent, duke) = master("short", &successor, usize::MAX);
    let mut hook = hook(&agent);
    wait_for("the hand-over to go on", || duke.orders() > 2);
    assert!(hook.try_wait().unwrap().is_none());
    agent.signal("TERM");
    agent.ends_with(0);
    hook.wait().unwrap();
    let log = agent.log();
    assert!(!log.contains("handover finished"), "{log}");
    assert!(agent.folder.join("dump.rdb").exists(), "{log}");
}

#[test]
fn a_hook_that_dies_does_not_cut_the_hand_over_short() {
    let successor = Process::server("failed-successor", free_port(), "");
    let (mut agent, duke) = master("failed", &successor, 20);
    let mut hook = hook(&agent);
    wait_for("the hand-over to begin", || duke.orders() > 0);
    hook.kill().unwrap();
    hook.wait().unwrap();
    agent.signal("TERM");
    agent.ends_with(0);
    assert_eq!(duke.orders(), 21);
}

#[test]
fn a_server_that_could_not_save_its_data_is_told_again_to_stop() {
    let mut agent = Pod {
        lines: &format!("{SAVES}replicaof 127.0.0.1 1\n"),
        ..Pod::named("insist")
    }
    .start();
    agent.becomes(503, "waiting for the Dukes to assign a role");
    let snapshot = agent.folder.join("dump.rdb");
    fs::create_dir(&snapshot).unwrap();
    agent.signal("TERM");
    wait_for("its refusal", || agent.log().contains("can't exit"));
    fs::remove_dir(&snapshot).unwrap();
    agent.ends_with(0);
    assert!(snapshot.is_file());
}

#[test]
fn a_server_below_a_shell_is_stopped_in_order_too() {
    // It outlives the shell, and a test that fails by two minutes at most.
    let script = "timeout --foreground -s KILL 120 redis-server it.conf; echo never";
    let mut agent = Pod {
        lines: &format!("{SAVES}rdb-key-save-delay 100000\n"),
        command: &["sh", "-c", script],
        ..Pod::named("shell")
    }
    .start();
    agent.becomes(200, "master");
    fill(&agent, 5);
    agent.signal("TERM");
    wait_for("the agent to end", || agent.exit_code().is_some());
    assert!(agent.folder.join("dump.rdb").exists(), "{}", agent.log());
}

#[test]
fn a_server_below_a_shell_that_outlasts_the_signal_is_stopped_too() {
    // What it does afterwards takes longer than from one signal to the next.
    let script = "trap : TERM; timeout --foreground -s KILL 120 redis-server it.conf; \
        sh -c 'sleep 7 && touch copied'";
    let mut agent = Pod {
        lines: SAVES,
        command: &["sh", "-c", script],
        ..Pod::named("trap")
    }
    .start();
    agent.becomes(200, "master");
    agent.signal("TERM");
    wait_for("the hand-over", || {
        agent.log().contains("handover finished")
    });
    wait_for("the server to save", || {
        agent.folder.join("dump.rdb").exists()
    });
    agent.ends_with(0);
    assert!(agent.folder.join("copied").exists(), "{}", agent.log());
}

/// Its master may be looking for an heir at the same time, as when both pods are deleted by one command.
#[test]
fn a_replica_that_is_about_to_stop_is_nobodys_heir_unless_it_has_lost_its_master() {
    let master = Process::server("heir-master", free_port(), "");
    for (port, says, priority) in [
        (master.port, (200, "replica in sync"), "0"),
        (free_port(), (503, "the replica has no connection"), "100"),
    ] {
        let name = format!("heir-{priority}");
        let mut agent = Pod {
            lines: &format!("replicaof 127.0.0.1 {port}\n"),
            options: &["--pre-stop", "hook"],
            ..Pod::named(&name)
        }
        .start();
        agent.becomes(says.0, says.1);
        assert!(hook(&agent).wait().unwrap().success());
        let setting = ["replica-priority", priority].map(Frame::bulk).to_vec();
        let told = agent.ask(&["CONFIG", "GET", "replica-priority"]);
        assert_eq!(told, Some(Frame::Array(setting)));
        agent.signal("TERM");
        agent.ends_with(0);
    }
}

#[test]
fn a_master_that_has_made_way_is_nobodys_heir_before_it_follows() {
    let successor = Process::server("made-way-successor", free_port(), "requirepass other\n");
    let (mut agent, _duke) = master("made-way", &successor, 0);
    assert!(hook(&agent).wait().unwrap().success());
    // At its own address the agent stands in for it.
    let mut server = TcpStream::connect(("127.0.0.1", agent.server.port())).unwrap();
    let setting = ["replica-priority", "0"].map(Frame::bulk).to_vec();
    let told = ask(&mut server, &["CONFIG", "GET", "replica-priority"]);
    assert_eq!(told, Some(Frame::Array(setting)));
    agent.signal("TERM");
    agent.ends_with(0);
}

/// As when whoever reads the container's log has died.
#[test]
fn a_log_that_cannot_be_written_stops_nothing() {
    let log = folder("mute").join("log");
    symlink("/dev/full", &log).unwrap();
    let mut agent = Pod {
        lines: SAVES,
        ..Pod::named("mute")
    }
    .launch();
    fs::remove_file(&log).unwrap();
    fs::write(&log, "").unwrap();
    agent.waits_for_server();
    agent.signal("TERM");
    agent.ends_with(0);
    assert!(agent.folder.join("dump.rdb").exists());
}

/// An agent with this shutdown script, whose server saves its data; both have so many seconds to stop.
fn stopped_with(name: &str, script: &str, seconds: &str) -> Process {
    let pod = Pod {
        lines: SAVES,
        options: &["--shutdown", "script", "--grace-period", seconds],
        ..Pod::named(name)
    };
    let script = script.replace("PORT", &pod.port.to_string());
    fs::write(folder(name).join("script"), script).unwrap();
    let agent = pod.start();
    agent.becomes(200, "master");
    assert_eq!(agent.ask(&["SET", "a", "1"]), Some(Frame::ok()));
    agent.signal("TERM");
    agent
}

#[test]
fn a_shutdown_script_finds_the_server_running() {
    let script = "until [ -e go ]; do sleep 0.01; done; redis-cli -p PORT GET a > found; exit 3";
    let mut agent = stopped_with("script", script, "60");
    wait_for("the hand-over to be over", || {
        agent.log().contains("handover finished")
    });
    fs::write(agent.folder.join("go"), "").unwrap();
    agent.ends_with(0);
    let found = fs::read_to_string(agent.folder.join("found")).unwrap();
    assert_eq!(found, "1\n");
    assert!(agent.log().contains("the shutdown script has failed"));
}

#[test]
fn a_replica_that_is_promoted_during_its_shutdown_script_is_handed_over() {
    let pod = Pod {
        lines: "replicaof 127.0.0.1 1\n",
        options: &["--shutdown", "script"],
        ..Pod::named("promoted-late")
    };
    let script = "until [ -e go ]; do sleep 0.01; done";
    fs::write(folder(pod.name).join("script"), script).unwrap();
    let mut agent = pod.start();
    agent.becomes(503, "waiting for the Dukes to assign a role");
    agent.signal("TERM");
    wait_for("it to be let go", || agent.log().contains("NotMaster"));
    agent.ask(&["REPLICAOF", "NO", "ONE"]);
    fs::write(agent.folder.join("go"), "").unwrap();
    agent.ends_with(0);
    let log = agent.log();
    assert!(log.contains("asked the Dukes for a switchover"), "{log}");
}

#[test]
fn a_shutdown_script_that_hangs_leaves_the_server_its_time_to_save() {
    let mut agent = stopped_with("hangs", "sleep 100", "2");
    agent.ends_with(0);
    assert!(agent.log().contains("killing the shutdown script"));
    assert!(agent.folder.join("dump.rdb").exists(), "{}", agent.log());
}

#[test]
fn what_a_killed_server_had_not_finished_writing_is_removed() {
    let agent = Pod {
        options: &["--data", "."],
        ..Pod::named("leftovers")
    }
    .start();
    agent.becomes(200, "master");
    let unfinished = agent.folder.join("temp-17.rdb");
    fs::write(&unfinished, "REDIS").unwrap();
    agent.kill_server();
    agent.waits_for_server();
    assert!(!unfinished.exists(), "{}", agent.log());
}

#[test]
fn a_server_that_does_not_listen_yet_is_stopped_at_once() {
    let mut agent = Pod {
        command: &["sleep", "1000"],
        ..Pod::named("early")
    }
    .start();
    agent.becomes(503, "the server is not listening");
    agent.signal("TERM");
    agent.ends_with(143);
}

#[test]
fn the_note_says_where_a_promoted_server_began_and_where_it_stopped() {
    let port = free_port();
    let master = Process::server("noted-master", port, "repl-ping-replica-period 3600\n");
    let mut agent = Pod {
        lines: &format!("{SAVES}replicaof 127.0.0.1 {port}\n"),
        options: &["--data", "."],
        ..Pod::named("noted")
    }
    .start();
    let position = |server: &Process| {
        let info = server.ask(&["INFO", "replication"]).unwrap();
        let info = String::from_utf8_lossy(info.as_text().unwrap()).into_owned();
        ["master_replid:", "master_repl_offset:"].map(|name| {
            let mut lines = info.lines();
            lines
                .find_map(|line| line.strip_prefix(name))
                .unwrap()
                .to_owned()
        })
    };
    agent.becomes(200, "replica in sync");
    fill(&master, 100);
    wait_for("its writes", || position(&agent) == position(&master));
    let [first, begin] = position(&agent);
    agent.ask(&["REPLICAOF", "NO", "ONE"]);
    fill(&agent, 10);
    let [second, end] = position(&agent);
    assert_ne!(begin, end);
    stop_master(&mut agent);
    let note = fs::read_to_string(agent.folder.join("lineage")).unwrap();
    let expected = format!("master snapshots {second}={end} {first}:{begin}");
    assert_eq!(note, expected);
}

#[test]
fn a_crash_without_an_aof_stays_on_record_through_clean_stops() {
    let pod = Pod {
        lines: SAVES,
        options: &["--data", "."],
        ..Pod::named("runs")
    };
    let reports = |agent: &Process, unsaved: &[bool]| {
        wait_for("its record", || {
            let (_, page) = agent.get(&agent.with_ticket("/runs"));
            let runs = page.split_whitespace();
            runs.map(|it| it.ends_with('!')).eq(unsaved.iter().copied())
        });
    };
    let mut first = pod.start();
    first.becomes(200, "master");
    reports(&first, &[true]);
    fill(&first, 10);
    first.kill_server();
    reports(&first, &[true, true]);
    stop_master(&mut first);
    let second = pod.start();
    second.becomes(200, "master");
    reports(&second, &[true, false, true]);
}

#[test]
fn a_server_is_intact_after_any_number_of_stops_and_not_after_a_crash() {
    let port = free_port();
    let master = Process::server("intact-master", port, "");
    fill(&master, 10);
    let following = format!("{SAVES}replicaof 127.0.0.1 {port}\n");
    let mut pod = Pod {
        lines: &following,
        options: &["--data", "."],
        ..Pod::named("intact")
    };
    // Each is kept, since the folder goes with it.
    let mut agents = vec![pod.start()];
    agents[0].becomes(200, "replica in sync");
    fill(&master, 100);
    wait_for("its writes", || {
        agents[0].ask(&["DBSIZE"]) == Some(Frame::Integer(100))
    });
    let info = agents[0].ask(&["INFO", "server"]).unwrap();
    let info = String::from_utf8_lossy(info.as_text().unwrap());
    let run_id = info.lines().find_map(|line| line.strip_prefix("run_id:"));
    let ending = format!(" intact {}", run_id.unwrap());
    let alone = format!("{SAVES}replicaof 127.0.0.1 {}\n", free_port());
    pod.lines = &alone;
    let is_intact = |agent: &Process| {
        agent.becomes(503, "the replica has no connection to its master");
        agent.waits_for_info("db0:keys=100,");
        let lineage = agent.with_ticket("/lineage");
        wait_for("its note", || agent.get(&lineage).0 == 200);
        let (_, page) = agent.get(&lineage);
        assert_eq!(page.contains(" intact"), page.ends_with(&ending), "{page}");
        page.ends_with(&ending)
    };
    for was_intact in [true, true, false] {
        let agent = agents.last_mut().unwrap();
        if !was_intact {
            agent.kill_server();
            assert!(!is_intact(agent));
        }
        agent.signal("TERM");
        agent.ends_with(0);
        let next = pod.start();
        assert_eq!(is_intact(&next), was_intact, "{}", next.log());
        assert!(!next.folder.join("stopped").exists());
        agents.push(next);
    }
}

#[test]
fn bundled_modules_are_loaded_in_order_and_must_exist() {
    let pod = Pod {
        command: &["echo"],
        options: &["--modules", "missing", "--modules", "."],
        ..Pod::named("modules")
    };
    let mut without = pod.launch();
    without.ends_with(1);
    assert!(without.log().contains("no modules found in missing or ."));
    for name in ["b.so", "a.so", "a.so.debug"] {
        fs::write(without.folder.join(name), "").unwrap();
    }
    let mut with = pod.launch();
    with.ends_with(0);
    assert!(
        with.log()
            .contains("\n--loadmodule ./a.so --loadmodule ./b.so\n")
    );
}

#[test]
fn a_server_starts_only_after_the_previous_pod_has_left_its_data_directory() {
    const WAITING: &str = "another pod still uses the data directory";
    let mut old = Pod {
        lines: SAVES,
        options: &["--data", "."],
        ..Pod::named("predecessor")
    }
    .start();
    old.becomes(200, "master");
    let data = old.folder.display().to_string();
    let successor = |name: &str| {
        let pod = Pod {
            lines: &format!("dir {data}\n"),
            options: &["--data", &data, "--pre-stop", "hook"],
            ..Pod::named(name)
        };
        let agent = pod.launch();
        agent.logs(WAITING);
        agent
    };

    for by_hook in [false, true] {
        let mut deleted = successor(&format!("deleted-while-waiting-{by_hook}"));
        if by_hook {
            assert!(hook(&deleted).wait().unwrap().success());
        }
        deleted.signal("TERM");
        deleted.ends_with(0);
    }

    let new = successor("successor");
    fill(&old, 100);
    assert_eq!(new.children(), [0_u32; 0]);
    stop_master(&mut old);
    wait_for("the old server's last writes", || {
        new.ask(&["DBSIZE"]) == Some(Frame::Integer(100))
    });
}
