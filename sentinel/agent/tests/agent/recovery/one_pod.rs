//! Damaged files in a group of one pod, which has no other copy.

use std::fs;
use std::process::Command;

use duke_resp::Frame;

use super::{AOF, APPEND_ZEROES, Change, KEYS, RDB, edit, fails_and_keeps};
use crate::fill;
use crate::process::{Pod, Process, folder, wait_for};

const CACHE: &str = "maxmemory-policy allkeys-lru\n";
const TRUNCATE: Change = |it| it.truncate(it.len() - 5);

fn pod(name: &str, lines: &[&str]) -> Pod<'static> {
    let permission = r#"{"stage":"InUse","startsEmpty":true}"#;
    fs::write(folder(name).join("one-pod"), permission).unwrap();
    Pod {
        lines: format!("{}replicaof 127.0.0.1 1\n", lines.concat()).leak(),
        options: &["--data", ".", "--followers", "./followers"],
        ..Pod::named(name.to_owned().leak())
    }
}

/// Starts the pod, and waits until its agent has promoted the server.
fn serve(pod: &Pod<'_>) -> Process {
    let agent = pod.start();
    agent.waits_for_info("\nloading:0");
    agent.ask_directly(&["ACL", "SETUSER", "agent", "+replicaof"]);
    agent.becomes(200, "master");
    agent
}

/// Runs the pod once. Its last write is the key `last`. Dropping the result removes the directory.
fn write_and_stop(pod: &Pod<'_>) -> Process {
    let mut agent = serve(pod);
    fill(&agent, KEYS);
    assert_eq!(agent.ask(&["SET", "last", "1"]), Some(Frame::ok()));
    agent.waits_for_lineage("master");
    agent.signal("TERM");
    agent.ends_with(0);
    agent
}

fn assert_keys(agent: &Process, keys: u32) {
    let expected = Frame::Integer(keys.into());
    assert_eq!(agent.ask(&["DBSIZE"]), Some(expected), "{}", agent.log());
}

#[test]
fn a_cache_sets_damaged_files_aside_and_starts_empty() {
    let cases: [(_, _, _, Change); 3] = [
        ("cache-rdb", RDB, "dump.rdb", TRUNCATE),
        ("cache-zeroes", RDB, "dump.rdb", |it| it[9..].fill(0)),
        ("cache-aof", AOF, ".incr.aof", APPEND_ZEROES),
    ];
    for (name, lines, file, change) in cases {
        let pod = pod(name, &[lines, CACHE]);
        let stopped = write_and_stop(&pod);
        let (path, bytes) = edit(&stopped, file, change);
        let agent = serve(&pod);
        assert!(agent.reports("DataSetAside").contains("cache"));
        assert_keys(&agent, 0);
        let aside = agent.folder.join("damaged").join(path);
        assert_eq!(fs::read(aside).unwrap(), bytes);
    }
}

#[test]
fn a_cache_keeps_files_that_another_image_can_read() {
    let pod = pod("cache-newer", &[RDB, CACHE]);
    let stopped = write_and_stop(&pod);
    let file = edit(&stopped, "dump.rdb", |it| {
        it[..9].copy_from_slice(b"REDIS0999");
    });
    let message = fails_and_keeps(&mut pod.launch(), &file);
    assert!(message.starts_with("UnreadableFormat: "), "{message}");
}

#[test]
fn a_store_keeps_damaged_files_and_names_a_remedy_for_their_kind() {
    for (name, lines, file, change) in [
        ("store-rdb", RDB, "dump.rdb", TRUNCATE),
        ("store-aof", AOF, ".incr.aof", APPEND_ZEROES),
    ] {
        let pod = pod(name, &[lines]);
        let stopped = write_and_stop(&pod);
        let file = edit(&stopped, file, change);
        let message = fails_and_keeps(&mut pod.launch(), &file);
        for words in ["DamagedData: ", "no other server", "volume claim"] {
            assert!(message.contains(words), "{message}");
        }
        let advises_repair = message.contains("redis-check-aof");
        assert_eq!(advises_repair, lines == AOF, "{message}");
    }
}

#[test]
fn a_store_loads_a_truncated_aof_and_ignores_a_damaged_snapshot() {
    let pod = pod("store-truncated", &[RDB, AOF]);
    let stopped = write_and_stop(&pod);
    edit(&stopped, ".incr.aof", TRUNCATE);
    edit(&stopped, "dump.rdb", TRUNCATE);
    let agent = serve(&pod);
    assert_keys(&agent, KEYS);
    assert!(!agent.folder.join("damaged").exists());
}

#[test]
fn a_store_starts_without_a_damaged_aof_once_that_is_disabled() {
    for (name, save, keys) in [("aof-off-rdb", RDB, KEYS + 1), ("aof-off-empty", "", 0)] {
        let stopped = write_and_stop(&pod(name, &[save, AOF]));
        let (path, bytes) = edit(&stopped, ".incr.aof", APPEND_ZEROES);
        let agent = serve(&pod(name, &[save]));
        assert!(agent.reports("DataSetAside").contains("disabled AOF"));
        assert_keys(&agent, keys);
        let aside = agent.folder.join("damaged").join(path);
        assert_eq!(fs::read(aside).unwrap(), bytes);
    }
}

/// The agent of 466ab30d wrote both directories. `store` is the volume of a Redis 7.0 with 100 keys after a clean stop, and
/// `cache` is that of a running master without a snapshot. Never regenerate a release's fixture.
#[test]
fn a_released_data_directory_loads_with_its_runs() {
    let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/466ab30d");
    for (name, lines, keys) in [("store", AOF, 100), ("cache", CACHE, 0)] {
        let pod = pod(&format!("released-{name}"), &[lines]);
        let mut copy = Command::new("cp");
        copy.args(["-R", &format!("{fixtures}/{name}/.")]);
        assert!(copy.arg(folder(pod.name)).status().unwrap().success());
        let stored = fs::read_to_string(format!("{fixtures}/{name}/runs")).unwrap();
        let agent = serve(&pod);
        assert_keys(&agent, keys);
        wait_for("a new run after the stored one", || {
            let (_, runs) = agent.get(&agent.with_ticket("/runs"));
            runs.starts_with(&format!("{stored} "))
        });
    }
}
