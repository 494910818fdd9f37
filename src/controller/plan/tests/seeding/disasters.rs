//! Random disasters of groups whose clients had writes confirmed, held against what each server truly has.
//!
//! A seed draws two to five data pods with replicas that lag and disks that lag behind those, perhaps a failover that the status
//! has not heard of, and then a fate for each pod and for the Dukes' memory. Whoever is chosen without a person has every write
//! that was confirmed: by `WAIT` in `Acked`, by `WAITAOF` in `AckedDurable`. Only a master that lives may stay without them,
//! if nobody has them any more: it cannot be told from one whose replicas were restarted.
//!
//! `DISASTERS=COUNT` plays so many seeds.

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use super::{
    super::scene::{Scene, blank, last_master, master, orphan},
    appended, dukes_refuse,
    evidence::claim,
    recorded_seed,
    volumes::{noted, snapshot},
};
use crate::{
    api::Durability, controller::plan::master::seeding::PATIENCE, redis_client::history::History,
};

const SEEDS: u64 = 2_500;
/// The streams of the first master, pod 0, and of its successor, pod 1.
const STREAMS: [&str; 2] = ["lineage", "next"];

/// What becomes of a data pod.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Fate {
    /// Its server runs on, without a connection to any other.
    Lives,
    /// It is stopped in good order, and started again.
    Stopped,
    /// It loses its power, and is back with what its disk had.
    Crashed,
    /// It is back without anything.
    Emptied,
    /// It does not answer.
    Silent,
}

/// One data pod at the moment of the disaster.
#[derive(Clone, Copy, Debug)]
struct Pod {
    /// Which of the [`STREAMS`] it has, and how much of it in its memory and on its disk.
    reign: u16,
    memory: u64,
    disk: u64,
    fate: Fate,
}

#[derive(Debug)]
struct Disaster {
    durability: Durability,
    /// `appendfsync`, if servers keep a log.
    log: Option<&'static str>,
    pods: Vec<Pod>,
    /// The last master, and the reign that it began.
    master: u16,
    /// Where the second stream leaves the first.
    fork: u64,
    /// Where the last write ends that was confirmed.
    confirmed: u64,
    is_recorded: bool,
    do_dukes_remember: bool,
}

impl Disaster {
    fn draw(durability: Durability, seed: u64) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let logs = [Some("always"), Some("everysec"), None];
        let choices = if durability == Durability::Acked {
            3
        } else {
            2
        };
        let first = Pod {
            reign: 0,
            memory: 80,
            disk: 80,
            fate: Fate::Lives,
        };
        let mut it = Self {
            durability,
            log: logs[rng.random_range(0..choices)],
            pods: vec![first; rng.random_range(2..=5)],
            master: 0,
            fork: u64::MAX,
            confirmed: 0,
            is_recorded: rng.random(),
            do_dukes_remember: rng.random(),
        };
        it.serve(rng, 100);
        if rng.random() {
            it.fail_over(rng);
        }
        for pod in &mut it.pods {
            use Fate::{Crashed, Emptied, Lives, Silent, Stopped};
            let fates = [
                Lives, Lives, Stopped, Stopped, Crashed, Crashed, Emptied, Silent,
            ];
            pod.fate = fates[rng.random_range(0..fates.len())];
        }
        // Dukes who remember a master that lives leave nothing to choose.
        it.do_dukes_remember &= it.pods[usize::from(it.master)].fate != Fate::Lives;
        it
    }

    /// The master writes up to `end`, and those who follow it get some of that.
    fn serve(&mut self, rng: &mut ChaCha8Rng, end: u64) {
        let (master, half) = (self.master, self.pods.len() / 2);
        let lag = if self.log == Some("always") { 0 } else { 15 };
        let mut confirmations = Vec::new();
        for (ordinal, pod) in (0..).zip(&mut self.pods) {
            if pod.reign == master {
                let least = if ordinal == master { end } else { pod.memory };
                pod.memory = rng.random_range(least..=end);
                pod.disk = pod.disk.max(pod.memory - rng.random_range(0..=lag));
                let is_durable = self.durability == Durability::AckedDurable;
                let has = if is_durable { pod.disk } else { pod.memory };
                confirmations.push((ordinal == master, has));
            }
        }
        confirmations.sort_unstable_by(|one, other| other.cmp(one));
        if let Some((_, by_replicas)) = confirmations.get(half) {
            self.confirmed = self.confirmed.max(confirmations[0].1.min(*by_replicas));
        }
    }

    /// The Dukes promote the replica that has most. Not everybody follows it before the disaster, which may come at once.
    fn fail_over(&mut self, rng: &mut ChaCha8Rng) {
        let fullest = (1..self.pods.len()).max_by_key(|at| self.pods[*at].memory);
        self.pods.swap(1, fullest.unwrap());
        (self.master, self.fork) = (1, self.pods[1].memory);
        for (ordinal, pod) in self.pods.iter_mut().enumerate() {
            if ordinal == 1 || rng.random_bool(0.7) {
                (pod.reign, pod.memory, pod.disk) = (1, self.fork, pod.disk.min(self.fork));
            }
        }
        if rng.random() {
            let end = self.fork + rng.random_range(0..20);
            self.serve(rng, end);
        }
    }

    /// How much of what the group wrote a pod has afterwards.
    fn left_with(&self, pod: Pod) -> u64 {
        let has = match pod.fate {
            Fate::Lives | Fate::Stopped | Fate::Silent => pod.memory,
            Fate::Crashed => pod.disk,
            Fate::Emptied => 0,
        };
        if pod.reign == self.master {
            has
        } else {
            has.min(self.fork)
        }
    }

    /// Whether a confirmed write is given up if the group goes on with this pod.
    fn is_loss(&self, ordinal: usize) -> bool {
        let chosen = self.pods[ordinal];
        let is_master = chosen.fate == Fate::Lives && ordinal == usize::from(chosen.reign);
        let most = self.pods.iter().map(|pod| self.left_with(*pod)).max();
        let to_be_had = most.filter(|_| is_master).unwrap_or(u64::MAX);
        self.left_with(chosen) < self.confirmed.min(to_be_had)
    }

    /// What the operator sees of it.
    fn scene(&self) -> Scene {
        let mut scene = Scene::settled(self.pods.len().try_into().unwrap(), 3);
        scene.desired.master.durability = self.durability;
        let log = self.log.map(|it| ("appendfsync".to_owned(), it.to_owned()));
        scene.desired.config.live.extend(log);
        if self.master == 1 && self.is_recorded {
            let status = &mut scene.observed.status;
            status.last_master = Some(last_master(1));
            status.histories.insert(0, STREAMS[1].to_owned());
            for (node, pod) in status.data_nodes.iter_mut().zip(&self.pods) {
                node.in_sync = pod.reign == 1;
            }
        }
        for (ordinal, pod) in (0..).zip(&self.pods) {
            self.show(&mut scene, ordinal, *pod);
        }
        if self.do_dukes_remember {
            scene.dukes_know(self.master, 1, 5 + u64::from(self.master));
            dukes_refuse(&mut scene, "too few data nodes are left");
        } else {
            scene.dukes_forget();
        }
        scene
    }

    /// Has a pod's server and its agent say what they would.
    fn show(&self, scene: &mut Scene, ordinal: u16, pod: Pod) {
        let stream = STREAMS[usize::from(pod.reign)];
        claim(scene, ordinal, "volume", true);
        let mut report = match (pod.fate, self.log) {
            (Fate::Silent, _) => return scene.mute_data(ordinal),
            (Fate::Lives, _) if ordinal == pod.reign => master(pod.memory),
            (Fate::Lives, _) => orphan(pod.reign, pod.memory),
            (Fate::Emptied, _) => blank(),
            (Fate::Stopped | Fate::Crashed, Some(_)) => appended(ordinal, 7),
            (Fate::Stopped, None) => snapshot(stream, pod.memory),
            (Fate::Crashed, None) if pod.disk <= self.fork => snapshot(STREAMS[0], pod.disk),
            (Fate::Crashed, None) => snapshot(stream, pod.disk),
        };
        if pod.fate != Fate::Lives {
            "another".clone_into(&mut report.run_id);
        } else if pod.reign == 1 {
            let (id, before, left) = (stream.to_owned(), STREAMS[0].to_owned(), self.fork);
            report.history = History { id, before, left };
        }
        scene.data(ordinal, report);
        if matches!(pod.fate, Fate::Stopped | Fate::Crashed) {
            scene.pod(ordinal).lineage = noted(&self.note(ordinal, pod));
        }
    }

    /// What stands beside the data of a pod that was started again. A note is written at a stop, and soon after a reign has begun: a
    /// master's when its log has what came before that.
    fn note(&self, ordinal: u16, mut pod: Pod) -> String {
        if ordinal == 1 && pod.fate == Fate::Crashed && self.log.is_some() && pod.disk < self.fork {
            pod.reign = 0;
        }
        let role = if ordinal == pod.reign {
            "master"
        } else {
            "replica"
        };
        let kept = self.log.map_or("snapshots", |_| "log");
        let ([first, next], Self { fork, .. }, end) = (STREAMS, self, pod.memory);
        let streams = match (pod.reign, pod.fate) {
            (0, Fate::Stopped) => format!("{first}={end} intact run"),
            (0, _) => format!("{first}:80"),
            (_, Fate::Stopped) => format!("{next}={end} {first}:{fork} intact run"),
            (_, _) => format!("{next}:{fork} {first}:{fork}"),
        };
        format!("{role} {kept} {streams}")
    }

    /// The pod that the operator goes on with by itself, at once or after it has waited.
    fn chosen(&self) -> Option<usize> {
        let mut scene = self.scene();
        let name = (0..2).find_map(|_| {
            let plan = scene.plan();
            scene.wait(PATIENCE);
            Some(recorded_seed(&plan)?.last_master.clone()?.pod)
        })?;
        Some(name.rsplit('-').next()?.parse().unwrap())
    }
}

fn loses_no_confirmed_write(durability: Durability) {
    let seeds = std::env::var("DISASTERS").map_or(SEEDS, |count| count.parse().unwrap());
    let (mut seeded, mut failures) = (0, Vec::new());
    for seed in 0..seeds {
        let disaster = Disaster::draw(durability, seed);
        let Some(chosen) = disaster.chosen() else {
            continue;
        };
        seeded += 1;
        if disaster.is_loss(chosen) {
            failures.push(format!("seed {seed}: pod {chosen} goes on in {disaster:?}"));
        }
    }
    let (count, first) = (failures.len(), &failures[..failures.len().min(3)]);
    assert!(
        failures.is_empty(),
        "{count} lose writes:\n{}",
        first.join("\n")
    );
    // Who always asked a person would lose nothing either.
    assert!(seeded > seeds / 10, "only {seeded} go on");
    println!("figure: {durability:?}: {seeded} of {seeds} groups go on without a person");
}

#[test]
fn no_disaster_costs_a_write_that_replicas_confirmed() {
    loses_no_confirmed_write(Durability::Acked);
}

#[test]
fn no_disaster_costs_a_write_that_was_on_disks() {
    loses_no_confirmed_write(Durability::AckedDurable);
}
