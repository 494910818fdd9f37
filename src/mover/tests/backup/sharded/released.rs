//! The sharded store of a released mover is listed, restored and inherited. Never regenerate a release's fixture.
//!
//! The mover of e84b0af0 wrote `store` with Redis 7.0, and exchanged the JSON in `exchanged.json`. In each of six rounds, a client
//! appended the round's number to the keys `a`, `b` and `c`. Backups followed round 1, the migration of `b` round 2, more backups
//! round 3, and `FLUSHALL` round 5. Then shard 0 shut down, and its archive was sealed as complete. Shard 1 was killed, its archive
//! was sealed as unconfirmed, and its folder passed from UID 1 to UID 2.

use std::fs;
use std::process::Command;

use pipeline_mover_api::restore::{self, Target};
use pipeline_mover_api::{Cause, Group, Store, archive, backup, fork, shard};
use serde_json::json;
use tempfile::TempDir;

use super::assert_refused;
use super::cluster::{MAP, NEW_MAP, Restorer, fill, owner, slot_map, start_restore};
use crate::bed::{mover, service};
use crate::released::{assert_contains, assert_loads, exchanged};

const FIXTURE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/fixtures/release-e84b0af0"
);
const FIRST_BACKUP: &str = "20270103-175754-7f86";
const AFTER_ROUND_2: &str = "2027-01-03T17:57:55.112831Z";
const AFTER_ROUND_4: &str = "2027-01-03T17:57:58.110593Z";

/// A copy of the release's store.
struct Released {
    store: Store,
    group: Group,
    _folder: TempDir,
}

impl Released {
    fn new() -> Self {
        let folder = TempDir::new().unwrap();
        let mut copy = Command::new("cp");
        copy.args(["-R", &format!("{FIXTURE}/store")])
            .arg(folder.path());
        assert!(copy.status().unwrap().success());
        fs::write(folder.path().join("password"), "secret").unwrap();
        Self {
            store: Store {
                url: format!("file://{}/store", folder.path().display()),
                ..Store::default()
            },
            group: Group {
                password_file: Some(folder.path().join("password")),
                tls_folder: None,
            },
            _folder: folder,
        }
    }

    fn restore(&self, target: &Target, index: u16, slots: Option<&str>) -> Restorer {
        start_restore(&self.store, &self.group, target, Some((index, slots)), None)
    }

    fn inherit(&self, index: u16, uid: &str) -> Restorer {
        let own = Store {
            url: format!("{}/{}", self.store.url, shard::folder(index)),
            ..Store::default()
        };
        let shard = (index, Some(NEW_MAP[usize::from(index)]));
        start_restore(
            &own,
            &self.group,
            &Target::LatestTime,
            Some(shard),
            Some(owner(index, uid)),
        )
    }
}

/// Restores a server, and returns its data as `key=value key=value`.
fn contents(restorer: &Restorer, slots: &str) -> String {
    let server = fill(restorer, slots);
    // A new master refuses reads for a few seconds.
    server.run("CONFIG SET cluster-allow-reads-when-down yes");
    let mut keys: Vec<String> = server.query("KEYS *").unwrap();
    keys.sort();
    let pairs = keys.iter().map(|key| {
        let value: String = server.query(&format!("GET {key}")).unwrap();
        format!("{key}={value}")
    });
    pairs.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_released_store_is_listed_and_restored_with_the_slot_map_of_each_target() {
    let released = Released::new();
    let listed = json!(mover::list(&released.store));
    assert_contains("list", &listed, &exchanged(FIXTURE, "list", "report"));
    let time = |text: &str| Target::Time(text.parse().unwrap());
    for (target, map, expected) in [
        (Target::Backup(FIRST_BACKUP.into()), MAP, ["b=1 c=1", "a=1"]),
        (time(AFTER_ROUND_2), MAP, ["b=12 c=12", "a=12"]),
        (Target::LatestBackup, NEW_MAP, ["c=123", "a=123 b=123"]),
        (time(AFTER_ROUND_4), NEW_MAP, ["c=1234", "a=1234 b=1234"]),
        (
            Target::BeforeLastFlush,
            NEW_MAP,
            ["c=12345", "a=12345 b=12345"],
        ),
        (Target::LatestTime, NEW_MAP, ["c=6", "a=6 b=6"]),
    ] {
        let found = slot_map(&released.restore(&target, 0, None)).unwrap();
        assert_eq!(found, map, "{target:?}");
        let restored = [0_u16, 1].map(|index| {
            let slots = map[usize::from(index)];
            contents(&released.restore(&target, index, Some(slots)), slots)
        });
        assert_eq!(restored, expected, "{target:?}");
    }
}

#[test]
fn released_seals_report_whether_the_last_writes_are_stored() {
    let released = Released::new();
    let complete = released.inherit(0, "3");
    assert_eq!(contents(&complete, NEW_MAP[0]), "c=6");
    assert_eq!(complete.status().coverage.omitted, None);
    let unconfirmed = released.inherit(1, "3");
    assert_eq!(contents(&unconfirmed, NEW_MAP[1]), "a=6 b=6");
    let omitted = unconfirmed.status().coverage.omitted.unwrap();
    assert!(omitted.contains("may be missing"), "{omitted}");
}

#[test]
fn a_former_owner_cannot_take_a_released_folder_back() {
    let released = Released::new();
    assert_refused(&released.inherit(1, "1"), Cause::StoreOwnedByOther, "UID 2");
}

#[test]
fn a_former_owner_of_a_released_folder_continues_in_a_fork() {
    let (released, slots) = (Released::new(), NEW_MAP[1]);
    let listed = mover::list(&released.store);
    let earlier = released.restore(&Target::LatestBackup, 1, Some(slots));
    let server = fill(&earlier, slots);
    let config = backup::Config {
        store: Store {
            url: format!("{}/s1", released.store.url),
            ..Store::default()
        },
        owner: owner(1, "1"),
        group: released.group.clone(),
        replicas: service::at(server.port),
        master: Some(service::at(server.port)),
        keep_days: 0,
        report_file: Some(mover::REPORT.into()),
        inherits: false,
        kept_data: None,
        shard_index: Some(1),
        release: Vec::new(),
    };
    let completed = mover::Job::start(&config, "").finish();
    assert_eq!(
        completed.unwrap().prune_failure,
        Some(fork::displaced("1", &owner(1, "2")))
    );
    assert_eq!(mover::list(&released.store), listed);
    assert_eq!(contents(&released.inherit(1, "1"), slots), "a=123 b=123");
    let heir = released.inherit(1, "3");
    assert_eq!(contents(&heir, slots), "a=6 b=6");
    let omitted = heir.status().coverage.omitted.unwrap();
    assert!(omitted.ends_with("in the folder forks/1"), "{omitted}");
}

#[test]
fn released_configurations_and_reports_load_whole() {
    assert_loads::<archive::Config>(FIXTURE, "archive", "config");
    assert_loads::<archive::Status>(FIXTURE, "archive", "status");
    assert_loads::<backup::Config>(FIXTURE, "backup", "config");
    assert_loads::<backup::Report>(FIXTURE, "backup", "report");
    for purpose in ["survey", "inherit"] {
        assert_loads::<restore::Config>(FIXTURE, purpose, "config");
        assert_loads::<restore::Status>(FIXTURE, purpose, "status");
    }
}
