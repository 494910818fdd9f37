//! Rows of mishaps that leave the servers of a group with different data: drawn from a seed, and judged by what these truly hold.
//!
//! The swarm's faults end by themselves, and its oracle holds a leader to what it was told. Here faults pile up, and it is no excuse
//! that a Duke has forgotten something or cannot compare it. Servers keep snapshots, as a Pipeline's do by default.
//!
//! A row that breaks [a rule](Breach) is cut down to the mishaps that it needs for that, and printed as the lines of a story.
//! `MISHAPS=FROM..TO` plays other seeds.

mod judge;

use std::{collections::BTreeSet, ops::Range};

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use self::judge::{Breach, Judge};
use super::{Story, time_of};

/// The seeds of a plain test run.
const SEEDS: Range<u64> = 0..500;
/// So many rows that break a rule are cut down and printed.
const TOLD_MAX: usize = 8;

/// What may happen. `N` and `M` are any servers, and `*` all of them.
const MISHAPS: [&str; 30] = [
    "kill N",
    "kill N; start N",
    "snapshot N; kill N",
    "empty N; start N",
    "start N",
    "start N",
    "start *",
    "snapshot N",
    "snapshot *",
    "kill *; start N",
    "kill *; start *",
    "cut N *",
    "cut N d1 d2 d3",
    "cut N d1 d2 d3 *",
    "heal",
    "heal",
    "operator d1 DUKE SWITCHOVER",
    "kill d1 d2 d3; start d1 d2 d3",
    "kill d2; start d2",
    "empty d3; start d3; feed; serve 200ms; feed; serve 200ms; feed",
    "fill N",
    "kill N; start N; loading N",
    "loaded *",
    "cut N *; serve 4s",
    "snapshot *; kill *; start N; start M",
    "cut N d1 d2 d3; cut M *",
    "cut d3 *",
    "cut d3 N; cut M *; serve 4s",
    "cut d1 N",
    "cut N d1 d2",
];

/// For how long the group is left alone after each.
const PAUSES: [&str; 8] = ["0s", "6ms", "15ms", "60ms", "1200ms", "2s", "5s", "5s"];

/// A group, and what happens to it.
#[derive(Clone, Debug)]
struct Plot {
    durability: &'static str,
    nodes: usize,
    commands: Vec<String>,
}

impl Plot {
    fn draw(durability: &'static str, seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let nodes = [2, 3, 3, 3, 4][rng.random_range(0..5)];
        let mut commands = Vec::new();
        for _ in 0..rng.random_range(4..=12) {
            let mishap = MISHAPS[rng.random_range(0..MISHAPS.len())];
            let [one, other] = [(); 2].map(|()| format!("n{}", rng.random_range(1..=nodes)));
            let mishap = mishap.replace('N', &one).replace('M', &other);
            commands.extend(mishap.split("; ").map(str::to_owned));
            let pause = PAUSES[rng.random_range(0..PAUSES.len())];
            commands.push(format!("serve {pause}"));
        }
        Self {
            durability,
            nodes,
            commands,
        }
    }

    /// Plays it, and mends everything afterwards. Returns the first rule that was broken, with the story until then.
    fn play(&self) -> Option<(Breach, String)> {
        let mut trial = Trial::begin(self);
        let end = [
            "serve 4s",
            "heal",
            "room *",
            "start *",
            "loaded *",
            "start d1 d2 d3",
        ];
        let mut commands = self.commands.iter().map(String::as_str).chain(end);
        let outcome = commands.try_for_each(|command| trial.obey(command));
        let breach = outcome.and_then(|()| trial.settle()).err()?;
        let why = trial.story.broken().map(|why| format!("# {why}"));
        trial.script.extend(why);
        Some((breach, trial.script.join("; ")))
    }

    /// Leaves out every command without which the same rule is broken.
    fn shrink(mut self, breach: Breach) -> Self {
        let length = self.commands.len();
        for index in (0..length).rev() {
            let mut shorter = self.clone();
            shorter.commands.remove(index);
            if shorter.play().is_some_and(|(found, _)| found == breach) {
                self = shorter;
            }
        }
        if self.commands.len() < length {
            self.shrink(breach)
        } else {
            self
        }
    }
}

/// A plot while it is played.
struct Trial {
    story: Story,
    judge: Judge,
    script: Vec<String>,
    dead: BTreeSet<String>,
    is_cut: bool,
}

impl Trial {
    fn begin(plot: &Plot) -> Self {
        let first = format!("group dukes=3 nodes={}", plot.nodes);
        let story = Story::begin(&first, None).unwrap();
        let mut trial = Self {
            judge: Judge::new(&story.world, plot.durability == "bounded"),
            story,
            script: vec![first],
            dead: BTreeSet::new(),
            is_cut: false,
        };
        let setting = format!("set durability {}", plot.durability);
        for command in [&setting, "serve 1s", "snapshot *", "serve 1s"] {
            trial.obey(command).unwrap();
        }
        trial
    }

    fn obey(&mut self, command: &str) -> Result<(), Breach> {
        if let Some(command) = self.narrow(command) {
            self.carry_out(&command);
            self.script.push(command);
        }
        self.judge.verdict()
    }

    fn carry_out(&mut self, command: &str) {
        let Self { story, judge, .. } = self;
        if let Some(time) = command.strip_prefix("serve ") {
            let time = time_of(time).unwrap();
            story
                .world
                .serve(time, |world, write| judge.look(world, write));
        } else {
            story.obey(command).unwrap();
            judge.look(&story.world, None);
        }
    }

    /// A command for those of its hosts that it can happen to, if there are any.
    fn narrow(&mut self, command: &str) -> Option<String> {
        let all = (1..=self.story.world.options.nodes).map(|node| format!("n{node}"));
        let command = command.replace('*', &all.collect::<Vec<_>>().join(" "));
        let mut words: Vec<&str> = command.split(' ').collect();
        let verb = words.remove(0);
        match verb {
            "feed" => return Some(command),
            "heal" => return std::mem::take(&mut self.is_cut).then_some(command),
            "kill" | "empty" => words.retain(|name| self.dead.insert((*name).to_owned())),
            "start" => words.retain(|name| self.dead.remove(*name)),
            "snapshot" => words.retain(|name| !self.dead.contains(*name)),
            "cut" => {
                let mut named = BTreeSet::new();
                words.retain(|name| named.insert(*name));
                self.is_cut = true;
            }
            _ => {}
        }
        (!words.is_empty()).then(|| format!("{verb} {}", words.join(" ")))
    }

    fn settle(&mut self) -> Result<(), Breach> {
        for _ in 0..4 {
            self.obey("feed")?;
            self.obey("serve 3s")?;
            if self.story.world.sole_master().is_some() {
                return Ok(());
            }
        }
        Err(Breach::NoMaster)
    }
}

fn try_seeds(durability: &'static str) {
    let seeds = std::env::var_os("MISHAPS").map_or(SEEDS, |text| {
        let (from, to) = text.to_str().unwrap().split_once("..").unwrap();
        from.parse().unwrap()..to.parse().unwrap()
    });
    let plot = |seed| Plot::draw(durability, seed);
    let failed: Vec<(u64, Breach)> = seeds
        .filter_map(|seed| Some((seed, plot(seed).play()?.0)))
        .collect();
    let tell = |&(seed, breach): &(u64, Breach)| {
        let (_, script) = plot(seed).shrink(breach).play().unwrap();
        format!("{breach:?} by seed {seed}: {script}")
    };
    let told: Vec<String> = failed.iter().take(TOLD_MAX).map(tell).collect();
    assert!(
        failed.is_empty(),
        "{} failed\n{}",
        failed.len(),
        told.join("\n")
    );
}

#[test]
fn an_async_group_goes_on_with_the_most_that_is_in_sight() {
    try_seeds("async");
}

#[test]
fn a_bounded_group_waits_for_whoever_has_seconds_more() {
    try_seeds("bounded");
}
