//! What is noted, by what servers say and leave behind.

use std::env;
use std::time::Duration;

use super::*;

fn lineage(text: &str) -> Lineage {
    Lineage::parse(text).unwrap()
}

/// At offset 90 of a stream that went on from the one before at 70.
fn info(role: &str, stream: &str, before: &str) -> String {
    let offsets = "master_repl_offset:90\r\nsecond_repl_offset:71\r\n";
    format!("role:{role}\r\nmaster_replid:{stream}\r\nmaster_replid2:{before}\r\n{offsets}")
}

/// What is noted next, without offsets.
fn after(known: &str, info: &str) -> String {
    let Some(mut next) = Lineage::after(Lineage::parse(known).as_ref(), info) else {
        return String::new();
    };
    next.reached.clear();
    next.text()
}

#[test]
fn a_new_master_is_not_noted_as_that_while_it_keeps_writes_from_its_log() {
    for (known, syncs, buffered, expected) in [
        ("replica log a", 1, 60, "replica log b a"),
        ("master log a", 1, 60, "replica log b a"),
        ("replica log b a", 1, 0, "master log b a"),
        ("replica log b a", 0, 60, "master log b a"),
        ("master log b a", 1, 60, "master log b a"),
    ] {
        let log = format!("aof_pending_bio_fsync:{syncs}\r\naof_buffer_length:{buffered}\r\n");
        let info = format!("{}aof_enabled:1\r\n{log}", info("master", "b", "a"));
        assert_eq!(after(known, &info), expected, "{known}: {log}");
    }
}

#[test]
fn a_stream_is_noted_when_the_disk_has_what_the_server_has() {
    let writes = "aof_enabled:1\r\naof_rewrite_in_progress:1\r\n";
    let replica = |rest: &str| format!("{}{rest}", info("slave", "b", "0"));
    for (known, info, expected) in [
        ("", info("master", "a", "000"), "master snapshots a"),
        (
            "replica snapshots a",
            info("master", "b", "a"),
            "master snapshots b a",
        ),
        (
            "replica snapshots a",
            info("master", "c", "b"),
            "master snapshots c b a",
        ),
        (
            "master snapshots a",
            replica("master_link_status:up\r\n"),
            "replica snapshots b a",
        ),
        (
            "master snapshots a",
            replica("master_link_status:down\r\n"),
            "master snapshots a",
        ),
        (
            "master log a",
            replica(&format!("master_link_status:up\r\n{writes}")),
            "master snapshots a",
        ),
        (
            "master log b a",
            replica(&format!("master_link_status:up\r\n{writes}")),
            "replica log b a",
        ),
        // It was promoted in the middle of an ordinary rewrite.
        (
            "replica log a",
            format!("{}{writes}", info("master", "b", "a")),
            "master log b a",
        ),
        (
            "replica snapshots a",
            format!("{}{writes}", info("master", "b", "a")),
            "master snapshots b a",
        ),
        (
            "replica log a",
            replica("master_link_status:down\r\nmaster_sync_in_progress:1\r\n"),
            "replica snapshots a",
        ),
        (
            "master snapshots c b a",
            info("master", "b", "a"),
            "master snapshots b a",
        ),
        (
            "master snapshots a",
            "loading:1\r\n".to_owned(),
            "master snapshots a",
        ),
    ] {
        assert_eq!(after(known, &info), expected, "{known}: {info}");
    }
}

#[test]
fn offsets_are_noted_only_of_streams_that_the_data_still_has() {
    for (known, stream, before, expected) in [
        ("b=60 a:50", "b", "0", "b:90 a:50"),
        ("b:60 a:50", "c", "b", "c:90 b:70 a:50"),
        // It was given a copy, or may have been: nobody looked while it had `c`.
        ("b:60 a:50", "c", "0", "c:90 b a"),
        ("b:60 a:50", "d", "c", "d:90 c:70 b a"),
        // It has read an older snapshot.
        ("c:99 b:95 a:50", "b", "0", "b:90 a:50"),
        // These were not what it went on from.
        ("b:99 a:95", "b", "0", "b:90 a"),
        ("b:99 a:95", "c", "b", "c:90 b:70 a"),
    ] {
        let known = lineage(&format!("master snapshots {known}"));
        let next = Lineage::after(Some(&known), &info("master", stream, before)).unwrap();
        assert_eq!(next.text(), format!("master snapshots {expected}"));
        assert_eq!(lineage(&next.text()), next);
    }
    let known = lineage("replica snapshots b=70 a:50");
    for (state, expected) in [
        ("repl_backlog_active:0", "master snapshots c b a"),
        ("master_sync_in_progress:1", "replica snapshots b a"),
    ] {
        let info = format!("{}{state}\r\n", info("master", "c", "b"));
        assert_eq!(
            Lineage::after(Some(&known), &info).unwrap().text(),
            expected
        );
    }
}

#[test]
fn the_data_ends_where_the_last_snapshot_does_unless_that_is_older() {
    let known = lineage("master log b:60 a:50");
    for (stream, offset, expected) in [
        ("b", 97, Some("master log b=97 a:50")),
        ("c", 60, Some("replica log c=60 b:60 a:50")),
        ("c", 55, Some("replica log c=55 b a")),
        ("b", 59, None),
        ("a", 50, None),
    ] {
        let stream = stream.to_owned();
        let ended = known.ended_at(Position { stream, offset });
        assert_eq!(ended.map(|it| it.text()).as_deref(), expected);
    }
}

#[test]
fn a_log_that_was_written_to_later_does_not_end_where_the_note_says() {
    let folder = env::temp_dir().join(format!("duke-agent-ended-{}", std::process::id()));
    fs::create_dir_all(&folder).unwrap();
    lineage("master log a=70").write(&folder).unwrap();
    let noted = modified(&folder.join(NOTE)).unwrap();
    for (millis, expected) in [(0, "master log a=70"), (1, "master log a:70")] {
        let mut log = File::create(folder.join("appendonly.aof")).unwrap();
        log.write_all(b"SET").unwrap();
        log.set_modified(noted + Duration::from_millis(millis))
            .unwrap();
        assert_eq!(Lineage::find(&folder), Some(lineage(expected)));
    }
    fs::remove_dir_all(&folder).unwrap();
}

#[test]
fn a_snapshot_of_a_stream_that_nobody_noted_is_the_newest() {
    let folder = env::temp_dir().join(format!("duke-agent-lineage-{}", std::process::id()));
    fs::create_dir_all(&folder).unwrap();
    assert_eq!(Lineage::find(&folder), None);
    lineage("master snapshots a").write(&folder).unwrap();
    assert_eq!(Lineage::find(&folder), Some(lineage("master snapshots a")));
    let name = "b".repeat(40);
    let offset = b"\xfa\x0brepl-offset\xc0\x6b\xfa";
    let head = [b"REDIS0010\xfa\x07repl-id\x28", name.as_bytes(), offset].concat();
    let note = fs::metadata(folder.join(NOTE)).unwrap().modified().unwrap();
    for (seconds, expected) in [
        (1, format!("replica snapshots {name}:107 a")),
        (0, "master snapshots a".to_owned()),
    ] {
        fs::write(folder.join(SNAPSHOT), &head).unwrap();
        let file = File::options()
            .write(true)
            .open(folder.join(SNAPSHOT))
            .unwrap();
        file.set_modified(note + Duration::from_secs(seconds))
            .unwrap();
        assert_eq!(Lineage::find(&folder), Some(lineage(&expected)));
    }
    fs::remove_dir_all(&folder).unwrap();
}

#[test]
fn the_lineage_file_is_updated_on_a_full_disk() {
    let folder = env::temp_dir().join(format!("agent-full-disk-{}", std::process::id()));
    fs::create_dir_all(&folder).unwrap();
    let path = folder.join(NOTE);
    lineage("replica snapshots b:70 a:5")
        .write(&folder)
        .unwrap();
    std::os::unix::fs::symlink("/dev/full", path.with_extension("draft")).unwrap();
    for text in ["master snapshots c:90 b:70 a:5", "replica snapshots d:1"] {
        lineage(text).write(&folder).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), lineage(text).text());
    }
    fs::remove_dir_all(&folder).unwrap();
}
