//! Changes of master that a second fault interrupts: every combination of the lines below is played as a story.
//!
//! The oracle holds a leader to what it was told, so it cannot blame a Duke for having forgotten that. These stories are judged by
//! what the servers truly hold. A *survivor* is a server whose process never ended.
//!
//! - No master has fewer writes than a survivor had; where writes are confirmed, nor than a majority of the servers had.
//! - If a survivor has every write, and there are as many as must bear witness, the group goes on without the dead.
//! - When the dead are back, it goes on in any case, unless witnesses are lacking.
//!
//! Without witnesses nobody knows what the former master lacks when its successor is lost. The group need not go on with it then, and a
//! successor that is back need not have its writes if it is cut off, or if the two cannot be compared for lack of a snapshot.

use std::collections::BTreeSet;

use super::Story;

/// What the Dukes are set to.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Class {
    Async,
    Bounded,
    Acked,
}

/// How many servers there are, and what they go through first.
const GROUPS: [(usize, &str); 6] = [
    (2, "run 1s"),
    (2, "snapshot n1 n2"),
    (3, "run 1s"),
    (3, "snapshot n1 n2 n3"),
    (3, "cut n3 n1 n2; write n1 10; run 4s"),
    (3, "snapshot n1 n2 n3; cut n3 n1 n2; write n1 10; run 4s"),
];

/// Why n2 takes the place of n1.
const CAUSES: [&str; 3] = [
    "operator d1 DUKE HANDOVER @n1",
    "kill n1",
    "cut n1 d1 d2 d3 n2 n3",
];

/// How far that gets.
const MOMENTS: [&str; 5] = [
    "until Promote",
    "until Leads",
    "until +switch-master",
    "until +switch-master; run 4ms",
    "until +switch-master; run 1500ms; write n2 5; run 50ms",
];

/// What happens to the servers then.
const SERVER_FAULTS: [&str; 6] = [
    "run 0s",
    "freeze n2; run 5s; thaw n2",
    "kill n1",
    "kill n2",
    "kill n1; start n1",
    "kill n2; start n2",
];

/// And to the Dukes.
const DUKE_FAULTS: [&str; 5] = [
    "run 0s",
    "kill d1",
    "empty d3; start d3; feed; run 1s; feed; run 1s; feed",
    "kill d2 d3; start d2 d3",
    "kill d1 d2 d3; start d1 d2 d3",
];

/// One such story, while it is played.
struct Trial {
    story: Story,
    script: String,
    class: Class,
    dead: BTreeSet<String>,
    survivors: BTreeSet<usize>,
    /// The most writes that any server had.
    written: usize,
    /// The most that a majority had.
    confirmed: usize,
}

impl Trial {
    fn begin(class: Class, nodes: usize) -> Self {
        let script = format!("group dukes=3 nodes={nodes}");
        let mut trial = Self {
            story: Story::begin(&script, None).unwrap(),
            script,
            class,
            dead: BTreeSet::new(),
            survivors: (0..nodes).collect(),
            written: 0,
            confirmed: 0,
        };
        let setting = match class {
            Class::Async => "durability async".to_owned(),
            Class::Bounded => "durability bounded".to_owned(),
            Class::Acked => format!("witnesses {}", trial.witnesses()),
        };
        for duke in 1..=3 {
            trial.play(&format!("operator d{duke} SENTINEL SET mymaster {setting}"));
        }
        trial.play("write n1 10; run 2s");
        trial
    }

    fn witnesses(&self) -> usize {
        match self.class {
            Class::Async | Class::Bounded => 0,
            Class::Acked => self.story.world.options.nodes.div_ceil(2),
        }
    }

    /// Plays commands, leaving out a server that the group lacks, and the death of one that is dead.
    fn play(&mut self, commands: &str) {
        for command in commands.split("; ") {
            let mut words: Vec<&str> = command.split(' ').collect();
            words.retain(|word| *word != "n3" || self.story.world.host(word).is_some());
            match words[..] {
                ["kill", name] if !self.dead.insert(name.to_owned()) => continue,
                ["kill", name] => self.survivors.retain(|it| name != format!("n{}", it + 1)),
                ["start", name] => drop(self.dead.remove(name)),
                _ => {}
            }
            let command = words.join(" ");
            self.story.obey(&command).unwrap();
            self.script.extend(["; ", &command]);
            let mut held = self.story.world.held_writes();
            held.sort_unstable_by(|one, other| other.cmp(one));
            self.written = self.written.max(held[0]);
            self.confirmed = self.confirmed.max(held[held.len() / 2]);
        }
    }

    /// The most writes that a survivor has, with the former master or without it.
    fn kept(&self, counts_former: bool) -> Option<usize> {
        let held = self.story.world.held_writes();
        let nodes = self.survivors.iter().filter(|it| counts_former || **it > 0);
        nodes.map(|node| held[*node]).max()
    }

    /// Ends all cuts, later starts the dead, and says which rule was broken first.
    fn judge(&mut self) -> Result<(), String> {
        let has = |commands| self.script.contains(commands);
        if self.story.world.log().contains("nobody tells") {
            return Err("the change of master did not get that far".to_owned());
        }
        let former_may_lead =
            self.class == Class::Acked || !has("+switch-master") || !has("kill n2");
        let has_all = self.kept(former_may_lead) == Some(self.written);
        let kept = self.kept(former_may_lead || (has("snapshot") && !has("cut n1 d1")));
        let confirmed = (self.class == Class::Acked).then_some(self.confirmed);
        let owed = kept.max(confirmed).unwrap_or(0);
        let has_witnesses = self.survivors.len() >= self.witnesses();
        if self.script.contains("cut ") {
            self.play("heal");
        }
        self.expect(owed, has_witnesses && has_all)?;
        for name in self.dead.clone() {
            self.play(&format!("start {name}"));
        }
        self.expect(owed, has_witnesses)
    }

    fn expect(&mut self, owed: usize, goes_on: bool) -> Result<(), String> {
        for _ in 0..10 {
            self.play("run 1s");
            if self.story.world.sole_master().is_some() {
                break;
            }
        }
        let world = &self.story.world;
        let held = world.sole_master().map(|node| world.held_writes()[node]);
        match (world.oracle.broken(), held) {
            (Some(broken), _) => Err(broken.to_owned()),
            (None, Some(held)) if held < owed => Err(format!("{held} of {owed} writes are left")),
            (None, None) if goes_on => Err("there is no master".to_owned()),
            (None, _) => Ok(()),
        }
    }
}

fn try_all(class: Class) {
    let mut failures = Vec::new();
    let changes = CAUSES.map(|cause| MOMENTS.map(|moment| format!("{cause}; {moment}")));
    let faults = SERVER_FAULTS.map(|one| DUKE_FAULTS.map(|other| format!("{one}; {other}")));
    for (nodes, before) in GROUPS {
        for change in changes.as_flattened() {
            for fault in faults.as_flattened() {
                // Only `Bounded` waits longer than failover-timeout for writes that nobody has confirmed.
                if fault.starts_with("freeze") && class != Class::Bounded {
                    continue;
                }
                let mut trial = Trial::begin(class, nodes);
                trial.play(&format!(
                    "{before}; write n1 5; run 20ms; {change}; {fault}"
                ));
                if let Err(rule) = trial.judge() {
                    failures.push(format!("{rule}: {}", trial.script));
                }
            }
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

#[test]
fn an_async_group_goes_on_with_what_survived() {
    try_all(Class::Async);
}

#[test]
fn a_bounded_group_goes_on_with_what_survived() {
    try_all(Class::Bounded);
}

#[test]
fn an_acked_group_goes_on_with_what_was_confirmed() {
    try_all(Class::Acked);
}
