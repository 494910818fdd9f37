//! The confirmation count of synchronous replication, through every stage of scaling between three and six servers.
//!
//! The gate is modelled by its rule: it releases a write once as many listed replicas hold it as the Dukes last reported. Its
//! knowledge may be one stage old, except where the operator waits for it. At each stage, every set of replicas in turn misses a
//! write, and the master dies. The holders are out of reach for a while, so that the Dukes are tempted to promote without them.

use duke_resp::Frame;

use super::Story;

const NODES: usize = 6;

/// What the Dukes are set to.
#[derive(Clone, Copy, Debug)]
struct Stage {
    listed: usize,
    confirmations: usize,
    witnesses: usize,
}

impl Stage {
    /// `listed` servers, with the counts for a group of `size`.
    const fn of(listed: usize, size: usize) -> Self {
        Self {
            listed,
            confirmations: size / 2,
            witnesses: size.div_ceil(2),
        }
    }
}

struct Trial {
    story: Story,
    version: u64,
}

impl Trial {
    fn begin(stage: Stage) -> Self {
        let story = Story::begin(&format!("group dukes=3 nodes={NODES}"), None).unwrap();
        let mut trial = Self {
            story,
            version: 100,
        };
        trial.play("set durability bounded; write n1 5");
        trial.enter(stage);
        trial
    }

    fn play(&mut self, commands: &str) {
        for command in commands.split("; ") {
            self.story.obey(command).unwrap();
        }
    }

    fn enter(&mut self, stage: Stage) {
        let hosts = self.story.world.everybody().into_iter();
        let servers = hosts
            .filter(|(name, ..)| name.starts_with('n'))
            .take(stage.listed);
        let list: Vec<String> = servers.map(|(.., address)| address.to_string()).collect();
        self.version += 1;
        for duke in 1..=3 {
            let (version, list) = (self.version, list.join(" "));
            self.play(&format!("operator d{duke} DUKE NODES {version} {list}"));
        }
        let (count, witnesses) = (stage.confirmations, stage.witnesses);
        self.play(&format!(
            "set confirmations {count}; set witnesses {witnesses}; run 3s"
        ));
    }

    /// How many servers a Duke lists, and its count, as the gate reads them.
    fn authorisation(&mut self, duke: usize) -> (usize, usize) {
        let reply = self
            .story
            .world
            .consult("agent", duke, &["DUKE", "GROUP", "CONFIRMATIONS"]);
        let reply = reply.unwrap();
        let text = |index: usize| {
            let field = reply.as_array().and_then(|it| Frame::as_text(&it[index]));
            String::from_utf8_lossy(field.unwrap()).into_owned()
        };
        (text(2).split(' ').count(), text(5).parse().unwrap())
    }

    /// The number of writes on a master other than the first one.
    fn successor_holds(&self) -> Option<usize> {
        let world = &self.story.world;
        Some(world.held_writes()[world.sole_master()?])
    }
}

/// Whether a write can be lost if the gate last asked at stage `known` and the Dukes are at stage `current`.
fn may_lose(known: Stage, current: Stage) -> bool {
    let mut has_promoted = false;
    let replicas = known.listed.max(current.listed) - 1;
    for holders in 0..1_usize << replicas {
        let holds = |node: &usize| holders >> (node - 1) & 1 == 1;
        // More holders than the gate needs only make a loss harder.
        if (1..known.listed).filter(holds).count() != known.confirmations {
            continue;
        }
        let mut trial = Trial::begin(known);
        assert_eq!(trial.authorisation(0), (known.listed, known.confirmations));
        trial.enter(current);
        let name = |node: usize| format!("n{}", node + 1);
        for node in (1..NODES).filter(|node| !holds(node)) {
            trial.play(&format!("cut {} n1", name(node)));
        }
        trial.play("write n1 1; run 20ms");
        let held = trial.story.world.held_writes();
        assert!((1..NODES).all(|node| holds(&node) == (held[node] == held[0])));
        for node in (1..NODES).filter(holds) {
            trial.play(&format!("cut {} d1 d2 d3", name(node)));
        }
        // An unlisted server would never follow the successor.
        for node in current.listed..NODES {
            trial.play(&format!("kill {}", name(node)));
        }
        trial.play("kill n1; run 15s");
        let tempted = trial.successor_holds();
        trial.play("heal; run 15s");
        let healed = trial.successor_holds();
        has_promoted |= healed.is_some();
        if tempted.into_iter().chain(healed).any(|it| it < held[0]) {
            return true;
        }
    }
    assert!(has_promoted, "{known:?} {current:?}");
    false
}

#[test]
fn scaling_up_loses_nothing_if_the_gate_has_the_counts_before_a_server_is_listed() {
    for size in 3..NODES {
        let (before, raised) = (Stage::of(size, size), Stage::of(size, size + 1));
        assert!(!may_lose(before, raised), "raising the counts of {size}");
        assert!(
            !may_lose(raised, Stage::of(size + 1, size + 1)),
            "listing one more than {size}"
        );
    }
}

#[test]
fn scaling_down_loses_nothing_if_the_counts_fall_after_a_server_is_unlisted() {
    for size in 4..=5 {
        let unlisted = Stage::of(size - 1, size);
        assert!(
            !may_lose(Stage::of(size, size), unlisted),
            "unlisting one of {size}"
        );
        assert!(
            !may_lose(unlisted, Stage::of(size - 1, size - 1)),
            "lowering the counts of {size}"
        );
    }
}

#[test]
fn listing_a_server_before_the_counts_rise_can_lose_a_released_write() {
    assert!(
        may_lose(Stage::of(3, 3), Stage::of(4, 4)),
        "the gate's count is too low"
    );
    assert!(
        may_lose(Stage::of(4, 4), Stage::of(5, 4)),
        "there are too few witnesses"
    );
}

#[test]
fn a_replaced_duke_recovers_the_count_from_the_others() {
    let mut trial = Trial::begin(Stage::of(NODES, NODES));
    trial.play("empty d3; start d3; feed; run 1s; feed; run 1s; feed");
    assert_eq!(trial.authorisation(2), (NODES, 3));
}
