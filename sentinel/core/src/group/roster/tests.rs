//! The rules by enumeration: in a small world everything is tried that operators, messages and elections can do, one
//! after the other, and no two Dukes may ever lead in one epoch. Whoever was taken off the list lives on.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash as _, Hasher as _},
};

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use super::*;

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

fn list(names: &str) -> Members {
    let place = |name: char| SocketAddr::from(([10, 0, 1, name as u8], 26379));
    names
        .chars()
        .map(|name| (name.to_string(), place(name)))
        .collect()
}

/// A rule that does not hold.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Broken {
    /// Every newer list is taken at once.
    Patience,
    /// A vote counts whatever list either holds.
    Agreement,
    /// Whoever learns that a version is in force stands in any epoch.
    Epochs,
    /// Whoever holds a version stands by it, in force or not.
    Force,
}

#[derive(Clone, Debug, Hash)]
struct Duke {
    roster: Roster,
    memory: bool,
    epoch: u64,
    voted: u64,
}

#[derive(Clone, Debug, Hash)]
struct World {
    dukes: Vec<Duke>,
    leaders: BTreeMap<u64, usize>,
    /// Two led in one epoch.
    twice: bool,
}

impl World {
    /// These belong to the group; all others have just started.
    fn new(names: &str, count: usize) -> Self {
        let duke = |name: &&str| {
            let memory = names.contains(*name);
            let mut roster = Roster::default();
            if memory {
                roster.begin(1, list(names), 1);
            }
            Duke {
                roster,
                memory,
                epoch: u64::from(memory),
                voted: 0,
            }
        };
        Self {
            dukes: NAMES[..count].iter().map(duke).collect(),
            leaders: BTreeMap::new(),
            twice: false,
        }
    }

    fn offer(&mut self, to: usize, version: Version, members: Members, broken: Option<Broken>) {
        let duke = &mut self.dukes[to];
        let known = duke.roster.version;
        let taken = if broken == Some(Broken::Patience) && version > known {
            duke.roster.begin(1, members, 1);
            duke.roster.version = version;
            Ok(Some(0))
        } else {
            duke.roster
                .take(NAMES[to], duke.memory, (version, members, 1))
        };
        if let Ok(Some(epoch)) = taken {
            duke.epoch = duke.epoch.max(epoch);
        }
    }

    /// These are in touch for a while: hellos, and the past for who has no memory.
    fn meet(&mut self, these: &[usize], broken: Option<Broken>) {
        for (from, to) in these
            .iter()
            .chain(these)
            .flat_map(|from| these.iter().map(move |to| (*from, *to)))
        {
            if from != to && self.dukes[from].memory {
                self.greet(from, to, broken);
            }
        }
    }

    fn greet(&mut self, from: usize, to: usize, broken: Option<Broken>) {
        let Duke { roster, epoch, .. } = &self.dukes[from];
        let (report, recovers) = (roster.report(*epoch), roster.is_in_force());
        let duke = &mut self.dukes[to];
        duke.roster.hear(NAMES[from], report);
        if !duke.memory && recovers && duke.roster.version == report.holds {
            (duke.memory, duke.epoch, duke.voted) = (true, report.epoch, report.epoch);
        }
        if let Some(epoch) = duke.roster.settle(NAMES[to])
            && broken != Some(Broken::Epochs)
        {
            duke.epoch = duke.epoch.max(epoch);
        }
    }

    /// One stands for election, and has these in reach.
    fn elect(&mut self, who: usize, voters: &[usize], broken: Option<Broken>) {
        let duke = &mut self.dukes[who];
        let (name, version) = (NAMES[who], duke.roster.version);
        let stands = duke.roster.may_stand(name, 1)
            || (broken == Some(Broken::Force) && duke.roster.may_vote(name, 1, version));
        if !duke.memory || !stands {
            return;
        }
        duke.epoch += 1;
        duke.voted = duke.epoch;
        let epoch = duke.epoch;
        let mut granted = 1;
        for voter in voters.iter().filter(|voter| **voter != who) {
            let counts = self.dukes[who].roster.members.contains_key(NAMES[*voter]);
            let one = &mut self.dukes[*voter];
            let theirs = if broken == Some(Broken::Agreement) {
                one.roster.version
            } else {
                version
            };
            let may = one.memory && one.roster.may_vote(NAMES[*voter], 1, theirs);
            if counts && may && epoch > one.voted && epoch >= one.epoch {
                (one.epoch, one.voted) = (epoch, epoch);
                granted += 1;
            }
        }
        if granted >= self.dukes[who].roster.majority() {
            let leader = *self.leaders.entry(epoch).or_insert(who);
            self.twice |= leader != who;
        }
    }

    /// An operator tells some Dukes of a list, which it takes for the successor of the one that the first of them holds;
    /// then these are in touch among themselves, and the others, too, if they `meet`; then everybody stands who may.
    fn go_on(&mut self, turn: &Turn, broken: Option<Broken>) {
        let all = 0..self.dukes.len();
        let [told, side] = [turn.told, turn.side].map(|set| {
            all.clone()
                .partition::<Vec<_>, _>(|duke| set >> duke & 1 == 1)
        });
        if let (Some(names), Some(first)) = (turn.names, told.0.first()) {
            let (members, known) = (list(names), self.dukes[*first].roster.version);
            let version = Version::of(1, known.number + 1, &members);
            for duke in &told.0 {
                self.offer(*duke, version, members.clone(), broken);
            }
        }
        for side in [side.0, side.1] {
            if turn.meet {
                // What was learned in the first round is told in the second one.
                self.meet(&side, broken);
                self.meet(&side, broken);
            }
            for who in &side {
                self.elect(*who, &side, broken);
            }
        }
    }
}

/// What happens in one turn; Dukes are bits.
#[derive(Clone, Copy, Debug)]
struct Turn {
    names: Option<&'static str>,
    told: u32,
    side: u32,
    meet: bool,
}

fn turns(dukes: usize, lists: &[&'static str]) -> Vec<Turn> {
    let mut turns = Vec::new();
    for side in 0..1 << (dukes - 1) {
        for meet in [false, true] {
            let turn = |names, told| Turn {
                names,
                told,
                side,
                meet,
            };
            turns.push(turn(None, 0));
            for names in lists {
                turns.extend((1..1 << dukes).map(|told| turn(Some(*names), told)));
            }
        }
    }
    turns
}

fn fingerprint(world: &World) -> u64 {
    let mut hasher = DefaultHasher::new();
    world.hash(&mut hasher);
    hasher.finish()
}

/// Tries every sequence of so many turns; whether two led in one epoch, and the number of different worlds.
fn explore(start: World, turns: &[Turn], count: usize, broken: Option<Broken>) -> (bool, usize) {
    let mut known = BTreeSet::from([fingerprint(&start)]);
    let mut edge = vec![start];
    for _ in 0..count {
        let mut next = Vec::new();
        for world in edge {
            for turn in turns {
                let mut world = world.clone();
                world.go_on(turn, broken);
                if world.twice {
                    return (true, known.len());
                }
                if known.insert(fingerprint(&world)) {
                    next.push(world);
                }
            }
        }
        edge = next;
    }
    (false, known.len())
}

/// The same by chance, with more Dukes and many turns.
fn wander(start: &World, turns: &[Turn], seed: u64, broken: Option<Broken>) -> bool {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut world = start.clone();
    for _ in 0..12 {
        let turn = &turns[rng.random_range(0..turns.len())];
        world.go_on(turn, broken);
    }
    world.twice
}

/// Lists that are told to a group that begins as `abc`.
const LISTS: [&str; 7] = ["abc", "abd", "ade", "abcde", "de", "abcd", "bcd"];

#[test]
fn no_two_lead_in_one_epoch_whoever_is_told_what() {
    // One of three is replaced, and another one is to leave besides: by two operators, or by one that stops half way.
    let turns = turns(4, &["abd", "ad"]);
    let (twice, worlds) = explore(World::new("abc", 4), &turns, 2, None);
    assert!(!twice && worlds > 10_000, "{worlds}");
}

#[test]
fn no_two_lead_in_one_epoch_after_many_changes() {
    for first in ["abc", "abcd", "ab", "a"] {
        let (start, turns) = (World::new(first, 5), turns(5, &LISTS));
        let twice = (0..1_000).find(|seed| wander(&start, &turns, *seed, None));
        assert_eq!(twice, None, "of {first}");
    }
}

#[test]
fn each_rule_is_needed() {
    let turns = turns(5, &LISTS);
    for broken in [
        Broken::Patience,
        Broken::Agreement,
        Broken::Epochs,
        Broken::Force,
    ] {
        let start = World::new("abcd", 5);
        let noticed = (0..5_000).any(|seed| wander(&start, &turns, seed, Some(broken)));
        assert!(noticed, "{broken:?}");
    }
}

#[test]
fn who_remembers_nothing_takes_an_older_list() {
    let mut roster = Roster::default();
    let version = |number, names| Version::of(1, number, &list(names));
    for (number, names) in [(9, "abd"), (8, "ad")] {
        let offer = (version(number, names), list(names), 1);
        assert_eq!(roster.take(NAMES[3], false, offer), Ok(Some(0)));
    }
    let older = (version(7, "abc"), list("abc"), 1);
    let refused = roster.take(NAMES[3], true, older);
    assert_eq!(refused, Err(Refusal::Stale(version(8, "ad"))));
}

#[test]
fn whoever_is_left_goes_on() {
    // Three become one: each step takes those who leave, too.
    let mut world = World::new("abc", 3);
    for (number, names) in [(2, "ab"), (3, "a")] {
        for duke in 0..3 {
            world.offer(
                duke,
                Version::of(1, number, &list(names)),
                list(names),
                None,
            );
        }
        world.meet(&[0, 1, 2], None);
        world.meet(&[0, 1, 2], None);
    }
    world.elect(0, &[0], None);
    assert_eq!(world.leaders.values().collect::<Vec<_>>(), [&0]);
}

#[test]
fn a_duke_hears_new_ones_however_many_have_come_and_gone() {
    let mut roster = Roster::default();
    roster.begin(1, list("ab"), 1);
    let report = roster.report(1);
    roster.hear("b", report);
    for number in 0..2 * SAID_MAX {
        let name = format!("guest-{number}");
        roster.hear(&name, report);
        assert!(roster.is_held_by(&name) && roster.said.len() <= SAID_MAX);
    }
    assert!(roster.is_held_by("b"), "it belongs to the group");
}

/// Without an address it says no hello, and the others may need its word to learn that their list is in force.
#[test]
fn a_duke_that_was_taken_off_the_list_knows_its_address_after_a_restart() {
    let mut roster = Roster::default();
    roster.begin(1, list("abc"), 2);
    let next = (Version::of(1, 2, &list("ab")), list("ab"), 2);
    roster.take("c", true, next).unwrap();
    roster.hear("a", roster.report(1));
    assert!(roster.settle("c").is_some());
    let mut restarted = Roster::default();
    for line in roster.lines("mymaster") {
        let words: Vec<&str> = line.split(' ').collect();
        restarted.read_line(&words).unwrap();
    }
    assert_eq!(restarted.address_of("c"), Some(list("c")["c"]));
    restarted.begin(2, list("abc"), 2);
    let file = restarted.lines("mymaster").join("\n");
    assert!(!file.contains("former-address"), "it is back: {file}");
}
