//! Timelines with failovers, lost writes and gaps.

use super::*;
use crate::segment::tests::mark;

pub(crate) fn position(history: &str, offset: u64) -> Position {
    Position {
        history: history.to_owned(),
        offset,
    }
}

pub(crate) fn backup(history: &str, offset: u64, second: u64) -> Backup {
    let time = mark(second, 0).time;
    Backup {
        id: crate::manifest::new_id(time),
        time,
        completed: time,
        position: position(history, offset),
        bytes: u64::MAX,
        sha256: "0".repeat(64),
        rdb_format: "VALKEY080".to_owned(),
        server: "valkey 9.1.0".to_owned(),
        keys: u64::MAX,
        used_memory: u64::MAX,
        from_master: false,
        checker: Some("valkey-check-rdb".to_owned()),
    }
}

/// Run N lasts from second 10 N to 10 N + 9.
pub(crate) fn timeline(runs: &[(&str, Option<Position>, u64, u64)]) -> Timeline {
    let runs = (0..)
        .zip(runs)
        .map(|(index, (history, parent, from, to))| Run {
            history: (*history).to_owned(),
            parent: parent.clone(),
            first_segment: index,
            last_segment: index,
            from: mark(index * 10, *from),
            to: mark(index * 10 + 9, *to),
            slots: None,
        });
    Timeline {
        runs: runs.collect(),
    }
}

fn route_to_end(timeline: &Timeline, backups: &[Backup]) -> Option<String> {
    let last = timeline.runs.len() - 1;
    let (_, legs) = timeline.route(last, timeline.runs[last].to.offset, backups)?;
    let legs: Vec<_> = legs
        .iter()
        .map(|leg| format!("{}:{}-{}", leg.run.history, leg.from, leg.to))
        .collect();
    Some(legs.join(" "))
}

fn seconds(timeline: &Timeline, backups: &[Backup]) -> Vec<(i64, i64)> {
    timeline
        .ranges(backups)
        .iter()
        .map(|range| (range.from.as_second(), range.to.as_second()))
        .collect()
}

#[test]
fn a_route_skips_the_writes_and_backups_that_a_failover_lost() {
    let timeline = timeline(&[("a", None, 0, 100), ("b", Some(position("a", 80)), 80, 200)]);
    let backups = [backup("a", 10, 1), backup("a", 90, 8)];
    assert_eq!(
        route_to_end(&timeline, &backups).unwrap(),
        "a:10-80 b:80-200"
    );
    assert_eq!(seconds(&timeline, &backups), [(1, 19)]);
    assert_eq!(route_to_end(&timeline, &backups[1..]), None);
    assert_eq!(seconds(&timeline, &backups[1..]), [(8, 9)]);
    assert!(timeline.without_backup(&backups[1..]).is_some());
}

#[test]
fn a_backup_from_before_a_failover_fits_a_run_that_caught_up_afterwards() {
    let timeline = timeline(&[("a", None, 0, 50), ("b", Some(position("a", 80)), 50, 200)]);
    assert_eq!(
        route_to_end(&timeline, &[backup("a", 70, 9)]).unwrap(),
        "b:70-200"
    );
}

#[test]
fn a_gap_splits_the_ranges_and_needs_a_backup() {
    for (history, from) in [("a", 101), ("unrelated", 100)] {
        let timeline = timeline(&[
            ("a", None, 0, 100),
            (history, None, from, 200),
            (history, None, 200, 300),
        ]);
        let first = backup("a", 10, 1);
        assert_eq!(
            timeline.without_backup(std::slice::from_ref(&first)),
            Some(&timeline.runs[1])
        );
        assert_eq!(timeline.without_backup(&[backup(history, 301, 30)]), None);
        assert_eq!(
            seconds(&timeline, &[first, backup(history, 150, 15)]),
            [(1, 9), (15, 29)]
        );
    }
}

#[test]
fn archiving_resumes_at_the_last_shared_offset() {
    let timeline = timeline(&[("a", None, 10, 50), ("b", Some(position("a", 80)), 50, 200)]);
    for (history, parent, expected) in [
        ("b", None, Some(200)),
        ("c", Some(position("b", 300)), Some(200)),
        ("c", Some(position("b", 150)), Some(150)),
        ("c", Some(position("a", 90)), Some(80)),
        ("c", Some(position("a", 30)), Some(30)),
        ("c", Some(position("a", 5)), None),
        ("c", None, None),
    ] {
        assert_eq!(
            timeline.resume_offset(history, parent.as_ref()),
            expected,
            "{parent:?}"
        );
    }
}
