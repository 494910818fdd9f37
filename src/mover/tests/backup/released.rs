//! The store, JSON and command line of a released mover keep working. Never regenerate a release's fixture.
//!
//! The mover of 85a70445 wrote `store` with Redis 7.0, and exchanged the JSON in `exchanged.json`. The master had the library
//! [`FUNCTIONS`], and ran the five lines of `writes.txt`. A backup followed the first line, a failover the second, and another
//! backup the third. The fourth spans two segments, and the fifth starts with `FLUSHALL`.

use std::fs;
use std::process::Command;

use pipeline_mover_api::restore::Target;
use pipeline_mover_api::{Store, archive, backup, catalogue, restore};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::bed::{Bed, mover::PROGRAM, server::Server};

const FIXTURE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/release-85a70445"
);
const FUNCTIONS: &str = "#!lua name=shop\nredis.register_function('add', function(k) return redis.call('INCRBY', k[1], 5) end)";
const FIRST_BACKUP: &str = "20270102-103243-3c60";
const BEFORE_FAILOVER: &str = "2027-01-02T10:32:44.965447Z";

fn read(file: &str) -> String {
    fs::read_to_string(format!("{FIXTURE}/{file}")).unwrap()
}

pub(crate) fn exchanged(fixture: &str, command: &str, part: &str) -> Value {
    let text = fs::read_to_string(format!("{fixture}/exchanged.json")).unwrap();
    serde_json::from_str::<Value>(&text).unwrap()[command][part].take()
}

/// Fails if a `T` loses a value of the JSON that a release exchanged.
pub(crate) fn assert_loads<T: DeserializeOwned + Serialize>(
    fixture: &str,
    command: &str,
    part: &str,
) {
    let (name, released) = (
        format!("{command} {part}"),
        exchanged(fixture, command, part),
    );
    let loaded = T::deserialize(&released).unwrap_or_else(|error| panic!("{name}: {error}"));
    assert_contains(&name, &json!(loaded), &released);
}

/// A group whose store is a copy of the release's.
fn with_released_store() -> Bed {
    let bed = Bed::new("");
    copy_store(&format!("{FIXTURE}/store"), &bed.config.store);
    bed
}

/// Fills a new store on the local disk with the objects in `folder`.
pub(crate) fn copy_store(folder: &str, store: &Store) {
    let mut copy = Command::new("cp");
    copy.args(["-R", &format!("{folder}/.")])
        .arg(store.url.strip_prefix("file://").unwrap());
    assert!(copy.status().unwrap().success());
}

/// Compares a restore with a new server that has run the first `lines` of `writes.txt`.
#[track_caller]
fn assert_restores(bed: &Bed, target: &Target, lines: usize) {
    let expected = Server::start("");
    let mut load = redis::cmd("FUNCTION");
    load.arg(&["LOAD", FUNCTIONS])
        .exec(&mut expected.connect().unwrap())
        .unwrap();
    for line in read("writes.txt").lines().take(lines) {
        expected.run(line);
    }
    assert_eq!(
        bed.restore(target.clone()).contents(),
        expected.contents(),
        "{target:?}"
    );
}

/// Fails by name if `now` lacks or changes a value of `released`.
#[track_caller]
pub(crate) fn assert_contains(path: &str, now: &Value, released: &Value) {
    if let Some(fields) = released.as_object() {
        for (key, value) in fields {
            assert_contains(&format!("{path}.{key}"), &now[key], value);
        }
    } else if let Some(items) = released.as_array() {
        for (index, value) in items.iter().enumerate() {
            assert_contains(&format!("{path}[{index}]"), &now[index], value);
        }
    } else {
        assert_eq!(now, released, "{path}");
    }
}

#[test]
fn a_released_store_is_listed_and_restored_to_every_target() {
    let bed = with_released_store();
    let catalogue = bed.catalogue();
    assert_contains(
        "list",
        &json!(catalogue),
        &exchanged(FIXTURE, "list", "report")["listed"],
    );
    for (target, lines) in [
        (Target::Backup(FIRST_BACKUP.to_owned()), 1),
        (Target::Rdb(format!("base/{FIRST_BACKUP}/dump.rdb")), 1),
        (Target::Time(BEFORE_FAILOVER.parse().unwrap()), 2),
        (Target::LatestBackup, 3),
        (Target::Before(catalogue.flushes[0].position.clone()), 4),
        (Target::BeforeLastFlush, 4),
        (Target::LatestTime, 5),
    ] {
        assert_restores(&bed, &target, lines);
    }
}

#[test]
fn a_released_store_accepts_new_backups_and_segments() {
    let mut bed = with_released_store();
    // The fixture must not expire.
    bed.config.keep_days = 36_500;
    let archiver = bed.archive();
    bed.master.write_every_type(1);
    archiver.catch_up(&bed.master);
    bed.assert_restores_latest();
    assert_eq!(bed.catalogue().backups.len(), 3);
    assert_restores(&bed, &Target::BeforeLastFlush, 4);
}

#[test]
fn released_configurations_and_reports_load_whole() {
    assert_loads::<archive::Config>(FIXTURE, "archive", "config");
    assert_loads::<archive::Status>(FIXTURE, "archive", "status");
    assert_loads::<backup::Config>(FIXTURE, "backup", "config");
    assert_loads::<backup::Report>(FIXTURE, "backup", "report");
    assert_loads::<catalogue::Config>(FIXTURE, "list", "config");
    assert_loads::<catalogue::Report>(FIXTURE, "list", "report");
    assert_loads::<restore::Config>(FIXTURE, "restore", "config");
    assert_loads::<restore::Status>(FIXTURE, "restore", "status");
}

/// Each command gets as far as its configuration, which is unusable here. A usage error would exit with 2.
#[test]
fn released_command_lines_are_accepted() {
    for (line, code, expected) in [
        ("-h", 0, "Usage"),
        ("--help", 0, "Usage"),
        ("-V", 0, "pipeline-mover"),
        ("--version", 0, "pipeline-mover"),
        ("archive", 1, "PIPELINE_MOVER_CONFIG"),
        ("backup", 1, "PIPELINE_MOVER_CONFIG"),
        ("list", 1, "PIPELINE_MOVER_CONFIG"),
        ("restore", 1, "PIPELINE_MOVER_CONFIG"),
        ("install /dev/null/folder", 1, "/dev/null/folder"),
        (
            "link --config /dev/null/link.json",
            1,
            "/dev/null/link.json",
        ),
    ] {
        let output = Command::new(PROGRAM)
            .args(line.split(' '))
            .env_clear()
            .output()
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            output.status.code() == Some(code) && text.contains(expected),
            "pipeline-mover {line}: {text}"
        );
    }
}
