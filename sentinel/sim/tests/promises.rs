//! What the simulator itself promises: the same seed is the same run, every bug ever found stays
//! found, fresh seeds pass, and every broken rule is noticed.

use duke_core::Mutant;
use duke_sim::{Group, Hardship, Mutation, Options, SECOND, run};

/// Fresh seeds of a plain test run; the program runs as many as one likes.
const SEEDS: u64 = 40;
/// After so many seeds a broken rule must have been noticed.
const MUTANT_SEEDS: u64 = 12_000;
/// Of these each has shown a broken rule that few others show: they are tried first, which saves minutes. A change of the
/// engine makes other seeds of them: `duke-sim mutants` finds those.
const TELLING_SEEDS: [u64; 4] = [224, 880, 1762, 5732];

const GROUPS: [Group; 2] = [Group::Managed, Group::Standalone];

fn with(group: Group, seed: u64, mutation: Mutation) -> Options {
    Options {
        mutation: Some(mutation),
        ..Options::of(group, seed)
    }
}

#[test]
fn a_run_is_the_same_twice_to_the_byte() {
    for (group, seed) in GROUPS
        .into_iter()
        .flat_map(|group| (0..12).map(move |seed| (group, seed)))
    {
        let options = Options::of(group, seed);
        let (one, two) = (run(&options, true), run(&options, true));
        assert_eq!(one.log, two.log, "{options}");
        assert_eq!((one.events, one.time), (two.events, two.time));
        assert!(one.log.lines().count() > 10, "the log tells something");
        let quiet = run(&options, false);
        assert_eq!(
            (quiet.events, quiet.time),
            (one.events, one.time),
            "telling changes nothing"
        );
    }
}

#[test]
fn every_seed_that_showed_a_bug_passes() {
    let seeds = [
        (Group::Managed, include_str!("../seeds.txt")),
        (Group::Standalone, include_str!("../open-seeds.txt")),
    ];
    for (group, text) in seeds {
        let mut count = 0;
        for line in text.lines() {
            let Some(digits) = line.strip_prefix("0x") else {
                continue;
            };
            let digits = digits.split_whitespace().next().unwrap_or_default();
            let seed = u64::from_str_radix(digits, 16).unwrap();
            let verdict = run(&Options::of(group, seed), false);
            assert_eq!(verdict.broken, None, "{verdict}");
            count += 1;
        }
        assert!(count > 0, "the seeds are there");
    }
}

#[test]
fn a_disconnected_leader_does_not_depose_the_master_of_a_later_one() {
    let verdict = run(&Options::shard(0x1e_8f80), false);
    assert_eq!(verdict.broken, None, "{verdict}");
}

#[test]
fn a_master_that_is_promoted_again_is_not_deposed_by_a_successor_that_it_missed() {
    for seed in [0x2d_cb4b, 0x2d_ce4e] {
        let verdict = run(&Options::shard(seed).with_machine_faults(), false);
        assert_eq!(verdict.broken, None, "{verdict}");
    }
}

#[test]
fn fresh_seeds_pass() {
    for group in GROUPS {
        for seed in 1_000_000..1_000_000 + SEEDS {
            let verdict = run(&Options::of(group, seed), false);
            assert_eq!(verdict.broken, None, "{verdict}");
        }
    }
}

#[test]
fn fresh_seeds_of_a_shard_pass() {
    for seed in 1_000_000..1_000_000 + SEEDS {
        let verdict = run(&Options::shard(seed), false);
        assert_eq!(verdict.broken, None, "{verdict}");
    }
}

#[test]
fn fresh_seeds_with_machine_faults_pass() {
    for seed in 1_000_100..1_000_100 + SEEDS / 2 {
        for options in [Options::swarm(seed), Options::shard(seed)] {
            let verdict = run(&options.with_machine_faults(), false);
            assert_eq!(verdict.broken, None, "{verdict}");
        }
    }
}

#[test]
fn machines_fail_in_some_seeds_but_in_none_that_the_mutants_need() {
    let has_them = |seed| Options::swarm(seed).has_machine_faults();
    assert!(!(0..MUTANT_SEEDS).any(has_them));
    assert!((1_000_000..1_000_000 + SEEDS).any(has_them));
    let options = Options::shard(1_000_002);
    assert!(options.has_machine_faults());
    assert_eq!(options.clone().with_machine_faults(), options);
}

#[test]
fn every_broken_rule_of_closed_groups_is_noticed() {
    every_broken_rule_is_noticed(Group::Managed);
}

#[test]
fn every_broken_rule_of_open_groups_is_noticed() {
    every_broken_rule_is_noticed(Group::Standalone);
}

fn every_broken_rule_is_noticed(group: Group) {
    for &mutation in Mutation::of(group) {
        let mut seeds = TELLING_SEEDS.into_iter().chain(0..MUTANT_SEEDS);
        let caught = seeds.any(|seed| run(&with(group, seed, mutation), false).broken.is_some());
        let name = format!("{mutation} of the {group:?} group");
        assert!(caught, "{name} was not noticed in {MUTANT_SEEDS} seeds");
    }
}

#[test]
fn a_master_that_stalls_is_replaced_only_where_vetoes_are_ignored() {
    let broken = |mutation| {
        Hardship::Stalls
            .endure(1, 80 * SECOND, mutation, false)
            .broken
    };
    assert_eq!(broken(None), None);
    let replaced = broken(Some(Mutation::Engine(Mutant::IgnoreVetoes)));
    assert!(replaced.is_some_and(|why| why.contains("was replaced")));
}
