//! Finds the backups after which the group lost data, so that retention can hold them. No I/O.
//!
//! The signs of a loss are keys missing from the next backup, an archived flush, and a restart after an empty backup.

use std::slice;

use pipeline_mover_api::catalogue::{Backup, Flush, Hold};

use crate::manifest::Manifest;
use crate::timeline::Timeline;

/// A hold for each backup that is the last before a loss. `manifests` are ordered oldest first.
pub(super) fn find(manifests: &[&Manifest], timeline: &Timeline, flushes: &[Flush]) -> Vec<Hold> {
    let pairs = manifests.iter().zip(manifests.iter().skip(1));
    let holds = pairs.filter_map(|(earlier, later)| {
        let lost_keys = lost_keys(earlier, later);
        let is_between = |it: &Flush| precedes(&earlier.backup, it) && !precedes(&later.backup, it);
        let is_loss = lost_keys > 0
            || flushes.iter().any(is_between)
            || (earlier.slots == later.slots
                && restarted_unchecked(&earlier.backup, &later.backup, timeline));
        is_loss.then(|| Hold {
            id: earlier.backup.id.clone(),
            time: earlier.backup.time,
            until: later.backup.time,
            lost_keys,
            gap: None,
        })
    });
    holds.collect()
}

/// The number of keys lost between two backups. Without a sample it compares their key counts, which is meaningless across
/// a resharding.
fn lost_keys(earlier: &Manifest, later: &Manifest) -> u64 {
    let (before, after) = (earlier.backup.keys, later.backup.keys);
    match &later.comparison {
        Some(it) if it.sha256 == earlier.backup.sha256 => it.lost_keys,
        _ if earlier.slots == later.slots && after.saturating_mul(2) < before => before - after,
        _ => 0,
    }
}

fn precedes(backup: &Backup, flush: &Flush) -> bool {
    if backup.position.history == flush.position.history {
        backup.position.offset <= flush.position.offset
    } else {
        backup.time <= flush.time
    }
}

/// Whether the servers restarted after an empty backup, such as a group's first. It has no keys to show whether the writes
/// that were archived after it survived.
fn restarted_unchecked(earlier: &Backup, later: &Backup, timeline: &Timeline) -> bool {
    let run_of = |it: &Backup| {
        let mut runs = timeline.runs.iter();
        runs.rposition(|run| run.contains(&it.position))
    };
    let is_unreachable = |index| {
        let route = timeline.route(index, later.position.offset, slice::from_ref(earlier));
        route.is_none()
    };
    earlier.keys == 0
        && earlier.position.history != later.position.history
        && run_of(earlier).is_some()
        && run_of(later).is_some_and(is_unreachable)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifest::Comparison;
    use crate::timeline::tests::{backup, position, timeline};

    fn manifest(history: &str, second: u64, keys: u64) -> Manifest {
        let mut manifest = Manifest::of(backup(history, second, second));
        manifest.backup.keys = keys;
        manifest
    }

    fn lost(pair: [&Manifest; 2], timeline: &Timeline, flushes: &[Flush]) -> Option<u64> {
        find(&pair, timeline, flushes).pop().map(|it| it.lost_keys)
    }

    #[test]
    fn the_counts_decide_unless_the_backups_were_compared() {
        let earlier = manifest("a", 1, 1000);
        let own = earlier.backup.sha256.as_str();
        for (keys, compared, slots, expected) in [
            (0, None, None, Some(1000)),
            (499, None, None, Some(501)),
            (500, None, None, None),
            (10, None, Some("0-99"), None),
            (0, Some((own, 0)), None, None),
            (5000, Some((own, 990)), None, Some(990)),
            (0, Some(("another", 0)), None, Some(1000)),
        ] {
            let mut later = manifest("a", 2, keys);
            later.slots = slots.map(str::to_owned);
            later.comparison = compared.map(|(sha256, lost_keys)| Comparison {
                sha256: sha256.to_owned(),
                lost_keys,
            });
            let found = lost([&earlier, &later], &Timeline::default(), &[]);
            assert_eq!(found, expected, "{later:?}");
        }
    }

    #[test]
    fn a_flush_is_placed_by_its_position_and_otherwise_by_its_time() {
        let pair = [&manifest("a", 10, 7), &manifest("a", 20, 7)];
        for (history, offset, second, expected) in [
            ("a", 9, 15, None),
            ("a", 10, 25, Some(0)),
            ("a", 20, 15, None),
            ("b", 0, 15, Some(0)),
            ("b", 15, 25, None),
        ] {
            let Backup { position, time, .. } = backup(history, offset, second);
            let flush = Flush {
                command: "FLUSHDB".to_owned(),
                time,
                position,
            };
            let found = lost(pair, &Timeline::default(), &[flush]);
            assert_eq!(found, expected, "{history}:{offset} at {second}");
        }
    }

    #[test]
    fn a_restart_counts_only_after_an_empty_backup() {
        let restart = timeline(&[("a", None, 0, 10), ("b", None, 10, 30)]);
        let failover = timeline(&[("a", None, 0, 10), ("b", Some(position("a", 10)), 10, 30)]);
        for (keys, timeline, expected) in [
            (0, &restart, Some(0)),
            (5, &restart, None),
            (0, &failover, None),
            (0, &Timeline::default(), None),
        ] {
            let pair = [&manifest("a", 1, keys), &manifest("b", 15, 5)];
            assert_eq!(lost(pair, timeline, &[]), expected, "{keys} {timeline:?}");
        }
    }
}
