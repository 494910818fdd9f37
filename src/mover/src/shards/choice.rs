//! Chooses one stored state for each shard, such that every slot is restored exactly once. No I/O.
//!
//! A state holds all keys of the slots recorded with it, and no others. States whose slots partition the key space
//! therefore lack no key, whatever reshardings lie between them. Resharding adds and removes the highest-numbered shards,
//! so a complete set consists of the first few folders, and those of removed shards are ignored.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use pipeline_mover_api::catalogue::{Backup, Catalogue, Flush, Range};
use pipeline_mover_api::{Cause, Failure, restore::Target};

use super::Part;
use crate::shard::is_partition;

/// A client flushes a cluster one shard after another. Flushes that are this close count as one.
const FLUSH_SPREAD: SignedDuration = SignedDuration::from_mins(1);
/// How many alternatives an error message offers.
const SUGGESTIONS_MAX: usize = 5;

/// Data that one shard can be restored to.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct State<'a> {
    pub(crate) time: Timestamp,
    pub(crate) slots: &'a str,
    pub(crate) target: Target,
}

/// A state for each shard, by number.
pub(crate) type Set<'a> = Vec<State<'a>>;

impl Part {
    /// The backups and the ends of the recoverable ranges up to `limit`, oldest first.
    pub(crate) fn states(&self, limit: Timestamp) -> Vec<State<'_>> {
        let mut states = self.backup_states();
        states.retain(|it| it.time <= limit);
        let begun = self.ranges.iter().filter(|(range, _)| range.from <= limit);
        states.extend(begun.filter_map(|(range, _)| self.at(range.to.min(limit))));
        states.sort_by_key(|it| it.time);
        states
    }

    fn backup_states(&self) -> Vec<State<'_>> {
        let states = self.backups.iter().map(|(backup, slots)| State {
            time: backup.time,
            slots,
            target: Target::Backup(backup.id.clone()),
        });
        states.collect()
    }

    fn at(&self, time: Timestamp) -> Option<State<'_>> {
        let mut ranges = self.ranges.iter();
        let (_, slots) = ranges.rfind(|(range, _)| (range.from..=range.to).contains(&time))?;
        Some(State {
            time,
            slots,
            target: Target::Time(time),
        })
    }
}

/// The shortest prefix of `states` that covers every slot exactly once.
fn complete<'a>(states: impl Iterator<Item = Option<State<'a>>>) -> Option<Set<'a>> {
    let (mut set, mut slots) = (Set::new(), Vec::new());
    for state in states {
        let state = state?;
        slots.push(state.slots);
        set.push(state);
        if is_partition(&slots) {
            return Some(set);
        }
    }
    None
}

/// Every complete set that was the newest at some time, oldest first.
fn sets<'a>(states: &[Vec<State<'a>>]) -> Vec<Set<'a>> {
    let times: BTreeSet<Timestamp> = states.iter().flatten().map(|it| it.time).collect();
    let newest_at = |time: Timestamp| {
        let newest = |own: &Vec<State<'a>>| own.iter().rfind(|it| it.time <= time).cloned();
        complete(states.iter().map(newest))
    };
    times.into_iter().filter_map(newest_at).collect()
}

fn backup_sets(parts: &[Part]) -> Vec<Set<'_>> {
    sets(&parts.iter().map(Part::backup_states).collect::<Vec<_>>())
}

/// The times of a set's oldest and newest state.
fn span(set: &[State<'_>]) -> Option<(Timestamp, Timestamp)> {
    let times = set.iter().map(|it| it.time);
    times.clone().min().zip(times.max())
}

/// The newest complete set up to `limit`. Sets are ranked by their oldest state, because the folder of a removed shard can
/// complete a later set with stale data.
pub(crate) fn newest(parts: &[Part], limit: Timestamp) -> Result<Set<'_>, Failure> {
    if let Some(damage) = parts.iter().find_map(|it| it.damage.clone()) {
        return Err(damage);
    }
    let states: Vec<_> = parts.iter().map(|it| it.states(limit)).collect();
    let newest = sets(&states).into_iter().max_by_key(|set| span(set));
    newest.ok_or_else(|| not_recoverable(parts, "No backups of the shards cover all slots"))
}

/// Like [`newest`], but fails if an archive has later writes that cannot be restored.
pub(crate) fn latest(parts: &[Part], limit: Timestamp) -> Result<Set<'_>, Failure> {
    let set = newest(parts, limit)?;
    let is_behind = |(state, part): (&State<'_>, &Part)| {
        let mut starts = part.runs.iter().map(|run| run.from.time);
        starts.any(|start| state.time < start && start <= limit)
    };
    if set.iter().zip(parts).any(is_behind) {
        let what = "The newest writes follow a resharding or a gap, and not every shard has a backup since";
        return Err(not_recoverable(parts, what));
    }
    Ok(set)
}

/// The backup `id` of one shard, and the nearest ones of the others.
pub(crate) fn with_backup<'a>(parts: &'a [Part], id: &str) -> Result<Set<'a>, Failure> {
    if let Some(set) = tightest(&backup_sets(parts), id) {
        return Ok(set);
    }
    let mut backups = parts.iter().flat_map(|it| &it.backups);
    if backups.any(|(it, _)| it.id == id) {
        let what = format!("The other shards have no backups that match the slots of {id}");
        return Err(not_recoverable(parts, &what));
    }
    let message = format!("No shard has a backup {id}. {}", alternatives(parts));
    Err(Failure::new(Cause::BackupNotFound, message))
}

/// Exactly these backups, one for each shard in the order of their numbers.
pub(crate) fn with_backups<'a>(parts: &'a [Part], ids: &[&str]) -> Result<Set<'a>, Failure> {
    let states = ids.iter().zip(parts).map(|(id, part)| {
        let target = Target::Backup((*id).to_owned());
        let mut own = part.backup_states().into_iter();
        own.find(|it| it.target == target)
    });
    let set = complete(states).filter(|set| set.len() == ids.len());
    set.ok_or_else(|| {
        let what = "The list needs one existing backup of each shard, in order, and their slots must fit together";
        not_recoverable(parts, what)
    })
}

fn tightest<'a>(sets: &[Set<'a>], id: &str) -> Option<Set<'a>> {
    let target = Target::Backup(id.to_owned());
    let matching = sets
        .iter()
        .filter(|set| set.iter().any(|it| it.target == target));
    matching
        .min_by_key(|set| span(set).map(|(from, to)| to.duration_since(from)))
        .cloned()
}

fn covering(parts: &[Part], time: Timestamp) -> Option<Set<'_>> {
    complete(parts.iter().map(|it| it.at(time)))
}

pub(crate) fn at(parts: &[Part], time: Timestamp) -> Result<Set<'_>, Failure> {
    covering(parts, time).ok_or_else(|| {
        let what = format!(
            "{time} is not recoverable on every shard: it falls into a resharding or a gap, or outside an archive"
        );
        not_recoverable(parts, &what)
    })
}

/// The states just before a flush. Each shard that flushed at about the same time stops before its own flush, and the
/// others at the time of the first.
pub(crate) fn before_flush<'a>(parts: &'a [Part], flush: &Flush) -> Result<Set<'a>, Failure> {
    let distance = |it: &&Flush| it.time.duration_since(flush.time).abs();
    let own = parts.iter().map(|part| {
        let same = part.flushes.iter().find(|it| *it == flush);
        let nearest = same.or_else(|| part.flushes.iter().rev().min_by_key(distance));
        nearest.filter(|it| distance(it) <= FLUSH_SPREAD)
    });
    let own: Vec<_> = own.collect();
    let first = own.iter().flatten().map(|it| it.time).min();
    let mut set = at(parts, first.unwrap_or(flush.time))?;
    for (state, flush) in set.iter_mut().zip(own) {
        if let Some(flush) = flush {
            state.target = Target::Before(flush.position.clone());
        }
    }
    Ok(set)
}

/// The shards' flushes, oldest first.
pub(crate) fn flushes(parts: &[Part]) -> Vec<Flush> {
    let mut all: Vec<Flush> = parts.iter().flat_map(|it| it.flushes.clone()).collect();
    all.sort_by_key(|it| it.time);
    all
}

/// What can be restored on all shards together.
pub(crate) fn catalogue(parts: &[Part]) -> Catalogue {
    Catalogue {
        owner: None,
        backups: backups(parts),
        ranges: ranges(parts),
        flushes: flushes(parts),
        held: Vec::new(),
    }
}

/// Lists each complete set of backups under the ID of shard 0's, with the total size and the largest memory use.
fn backups(parts: &[Part]) -> Vec<Backup> {
    let sets = backup_sets(parts);
    let total = |(first, _): &(Backup, String)| {
        let mut total = first.clone();
        for (state, part) in tightest(&sets, &first.id)?.iter().zip(parts).skip(1) {
            let (own, _) = part.backups.iter().rfind(|(it, _)| it.time == state.time)?;
            total.bytes = total.bytes.saturating_add(own.bytes);
            total.keys = total.keys.saturating_add(own.keys);
            total.used_memory = total.used_memory.max(own.used_memory);
        }
        Some(total)
    };
    let first = parts.iter().take(1).flat_map(|it| &it.backups);
    first.filter_map(total).collect()
}

fn ranges(parts: &[Part]) -> Vec<Range> {
    let own = parts.iter().flat_map(|it| &it.ranges);
    let edges: BTreeSet<Timestamp> = own.flat_map(|(it, _)| [it.from, it.to]).collect();
    let mut ranges: Vec<Range> = Vec::new();
    for (&from, &to) in edges.iter().zip(edges.iter().skip(1)) {
        if covering(parts, from + to.duration_since(from) / 2).is_none() {
            continue;
        }
        match ranges.last_mut() {
            Some(last) if last.to == from => last.to = to,
            _ => ranges.push(Range { from, to }),
        }
    }
    ranges
}

fn not_recoverable(parts: &[Part], what: &str) -> Failure {
    let message = format!("{what}. {}", alternatives(parts));
    Failure::new(Cause::TargetNotRecoverable, message)
}

fn alternatives(parts: &[Part]) -> String {
    let listed = |mut items: Vec<String>| {
        items.reverse();
        items.truncate(SUGGESTIONS_MAX);
        if items.is_empty() {
            "none".to_owned()
        } else {
            items.join(", ")
        }
    };
    let ids = listed(backups(parts).into_iter().map(|it| it.id).collect());
    let ranges = ranges(parts).into_iter();
    let ranges: Vec<_> = ranges
        .map(|it| format!("{} to {}", it.from, it.to))
        .collect();
    if ranges.is_empty() {
        return format!("Backups of all shards: {ids}");
    }
    format!(
        "Backups of all shards: {ids}. Recoverable ranges: {}",
        listed(ranges)
    )
}

#[cfg(test)]
mod tests {
    use pipeline_mover_api::Position;

    use super::*;
    use crate::segment::tests::{header, mark};
    use crate::timeline::tests::backup;

    const LOW: &str = "0-8191";
    const HIGH: &str = "8192-16383";
    const ALL: &str = "0-16383";

    fn time(second: u64) -> Timestamp {
        mark(second, 0).time
    }

    /// Each period has a backup at its start, named after that second. One that has a length has an archive too.
    fn part(periods: &[(u64, u64, &str)]) -> Part {
        let mut part = Part::default();
        for &(from, to, slots) in periods {
            let mut backup = backup("a", 0, from);
            (backup.id, backup.keys) = (format!("b{from}"), 1);
            part.backups.push((backup, slots.to_owned()));
            if from < to {
                let (from, to) = (time(from), time(to));
                part.ranges.push((Range { from, to }, slots.to_owned()));
            }
        }
        part
    }

    /// The second of each state, or the reason for the refusal.
    fn outcome(set: Result<Set<'_>, Failure>) -> String {
        set.map_or_else(
            |failure| failure.cause.reason().to_owned(),
            |set| {
                format!(
                    "{:?}",
                    set.iter().map(|it| it.time.as_second()).collect::<Vec<_>>()
                )
            },
        )
    }

    /// One shard grows to two between seconds 20 and 32, and they shrink to one between 50 and 60.
    fn resharded() -> [Part; 2] {
        [
            part(&[(10, 20, ALL), (30, 51, LOW), (60, 70, ALL)]),
            part(&[(15, 19, ""), (32, 50, HIGH)]),
        ]
    }

    #[test]
    fn a_time_needs_every_slot_exactly_once() {
        let parts = resharded();
        for (second, expected) in [
            (5, "TargetNotRecoverable"),
            (12, "[12]"),
            (25, "TargetNotRecoverable"),
            (31, "TargetNotRecoverable"),
            (40, "[40, 40]"),
            (51, "TargetNotRecoverable"),
            (70, "[70]"),
        ] {
            assert_eq!(outcome(at(&parts, time(second))), expected, "{second}");
        }
        let overlapping = [part(&[(10, 20, "0-9000")]), part(&[(10, 20, HIGH)])];
        assert_eq!(outcome(at(&overlapping, time(15))), "TargetNotRecoverable");
    }

    #[test]
    fn the_catalogue_has_only_what_all_shards_can_restore() {
        let Catalogue {
            backups, ranges, ..
        } = catalogue(&resharded());
        let ranges: Vec<_> = ranges.iter().map(|it| (it.from, it.to)).collect();
        assert_eq!(
            ranges,
            [(10, 20), (32, 50), (60, 70)].map(|(from, to)| (time(from), time(to)))
        );
        let backups: Vec<_> = backups.iter().map(|it| (it.id.as_str(), it.keys)).collect();
        assert_eq!(backups, [("b10", 1), ("b30", 2), ("b60", 1)]);
    }

    #[test]
    fn the_newest_set_skips_an_unfinished_resharding_and_stale_folders() {
        for (limit, expected) in [
            (31, "[20]"),
            (40, "[40, 40]"),
            (55, "[51, 50]"),
            (99, "[70]"),
        ] {
            assert_eq!(
                outcome(newest(&resharded(), time(limit))),
                expected,
                "{limit}"
            );
        }
        let regrown = [
            part(&[(10, 10, LOW), (20, 20, ALL), (30, 30, LOW)]),
            part(&[(11, 11, HIGH)]),
        ];
        assert_eq!(outcome(newest(&regrown, Timestamp::MAX)), "[20]");
        let incomplete = [part(&[(10, 20, LOW)]), Part::default()];
        assert_eq!(
            outcome(newest(&incomplete, Timestamp::MAX)),
            "TargetNotRecoverable"
        );
    }

    #[test]
    fn the_latest_time_is_refused_behind_a_gap_or_damage() {
        let mut parts = [part(&[(10, 20, LOW)]), part(&[(10, 21, HIGH)])];
        assert_eq!(outcome(latest(&parts, time(99))), "[20, 21]");
        let mut run = header(0, 0).run;
        run.from = mark(30, 0);
        parts[1].runs.push(run);
        assert_eq!(outcome(latest(&parts, time(99))), "TargetNotRecoverable");
        assert_eq!(outcome(latest(&parts, time(15))), "[15, 15]");
        parts[0].damage = Some(Failure::new(Cause::ObjectDamaged, ""));
        assert_eq!(outcome(newest(&parts, time(99))), "ObjectDamaged");
    }

    #[test]
    fn a_backup_is_joined_by_the_nearest_matching_ones() {
        let parts = [
            part(&[(10, 10, LOW), (100, 100, LOW), (200, 200, "0-99")]),
            part(&[(12, 12, HIGH), (98, 98, HIGH)]),
        ];
        for (id, expected) in [
            ("b10", "[10, 12]"),
            ("b12", "[10, 12]"),
            ("b100", "[100, 98]"),
            ("b200", "TargetNotRecoverable"),
            ("b7", "BackupNotFound"),
        ] {
            assert_eq!(outcome(with_backup(&parts, id)), expected, "{id}");
        }
    }

    #[test]
    fn a_list_of_backups_is_taken_as_it_is() {
        let parts = [
            part(&[(10, 10, LOW), (100, 100, LOW), (200, 200, ALL)]),
            part(&[(12, 12, HIGH), (98, 98, HIGH)]),
        ];
        assert_eq!(outcome(with_backups(&parts, &["b100", "b12"])), "[100, 12]");
        for ids in [["b12", "b10"], ["b10", "b7"], ["b200", "b98"]] {
            assert_eq!(outcome(with_backups(&parts, &ids)), "TargetNotRecoverable");
        }
    }

    #[test]
    fn a_flush_of_the_cluster_is_undone_on_every_shard() {
        let flush = |second: u64| Flush {
            command: "FLUSHALL".to_owned(),
            time: time(second),
            position: Position {
                history: "a".to_owned(),
                offset: second,
            },
        };
        let mut parts = ["0-9", "10-19", "20-16383"].map(|slots| part(&[(1, 900, slots)]));
        for (part, second) in parts.iter_mut().zip([500, 502, 100]) {
            part.flushes.push(flush(second));
        }
        let set = before_flush(&parts, &flush(502)).unwrap();
        let targets: Vec<_> = set.into_iter().map(|it| it.target).collect();
        let before = |second| Target::Before(flush(second).position);
        assert_eq!(targets, [before(500), before(502), Target::Time(time(500))]);
    }
}
