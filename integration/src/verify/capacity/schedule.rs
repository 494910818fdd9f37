//! Derives a group, its workload and its faults from a seed. Pure.

use std::fmt;

use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use crate::servers::{REDIS_7_2, REDIS_8_8, Server, VALKEY_8_1};

/// Servers whose writes the agent paces, so that their data gets the default share.
pub(super) const SERVERS: [Server; 3] = [REDIS_7_2, REDIS_8_8, VALKEY_8_1];
/// Every seed that is a multiple of this leaves an AOF whose replay fragments the memory, and then crashes.
const REPLAY_PERIOD: u32 = 6;

/// What a phase adds. Sizes are the bytes of one value or element.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Strings(usize),
    /// Strings with a TTL. One in four expires within two seconds.
    Expiring(usize),
    /// So many tiny keys that the key table doubles.
    TinyKeys,
    Hashes(usize),
    SortedSets(usize),
    Streams(usize),
}

/// What the application does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// Adds data at full speed, up to this percentage of `maxmemory`.
    Fill(Shape, u64),
    /// The same at a rate at which a server can defragment.
    Refill(Shape, u64),
    /// Deletes seven keys of eight.
    Thin,
    /// Overwrites keys at full speed.
    Burst,
    /// The same without waiting for replies, as `redis-cli --pipe` does.
    Pipe,
    /// Writes one value of this percentage of `proto-max-bulk-len`, in one request or by `SETRANGE`.
    LargeValue { percent: u64, is_sparse: bool },
}

/// Whom a step affects. In a group of one pod, that is always the master.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    Master,
    Replica,
    All,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fork {
    Save(Target),
    Rewrite(Target),
    /// A replica is replaced by one without data.
    FullSync,
    /// A snapshot is read from a replica.
    Backup,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    Write(Phase),
    /// A fork while keys are overwritten.
    Fork(Fork),
    /// `SIGKILL` for the server.
    Crash(Target),
    /// `SIGTERM` for the agent, and a new pod.
    Restart(Target),
}

/// One run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Schedule {
    pub(super) seed: u32,
    pub(super) server: Server,
    pub(super) pods: usize,
    pub(super) is_cache: bool,
    pub(super) limit_mib: u64,
    /// The CPU limit of each pod, in percent of a core.
    pub(super) cpu: Option<u32>,
    pub(super) steps: Vec<Step>,
}

impl Schedule {
    pub(super) fn draw(seed: u32) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed.into());
        let is_replay = seed.is_multiple_of(REPLAY_PERIOD);
        let mut schedule = Self {
            seed,
            server: pick(rng, &SERVERS),
            pods: pick(rng, &[1, 3]),
            is_cache: rng.random_ratio(2, 5) && !is_replay,
            limit_mib: if is_replay {
                256
            } else {
                pick(rng, &[192, 256, 256])
            },
            cpu: rng.random_ratio(1, 5).then(|| pick(rng, &[40, 70])),
            steps: Vec::new(),
        };
        schedule.steps = if is_replay {
            replay(rng)
        } else {
            schedule.mixture(rng)
        };
        schedule
    }

    /// Fills the group with two or three shapes, disturbs it twice, and has it load its data again.
    fn mixture(&self, rng: &mut ChaCha8Rng) -> Vec<Step> {
        let size = pick(rng, &[300, 1000, 2500, 12_000]);
        let (base, full) = (rng.random_range(60..=75), rng.random_range(90..=99));
        let mut phases = vec![Phase::Fill(Shape::Strings(size), base)];
        if rng.random_ratio(1, 6) {
            let drifted = Shape::Strings(pick(rng, &[size * 2 / 3, size * 3]));
            phases.extend([Phase::Thin, Phase::Refill(drifted, base)]);
        }
        if rng.random() {
            phases.push(Phase::Fill(shape(rng), u64::midpoint(base, full)));
        }
        phases.push(Phase::Fill(shape(rng), full));
        let mut steps: Vec<Step> = phases.into_iter().map(Step::Write).collect();
        let large = Phase::LargeValue {
            percent: pick(rng, &[10, 40, 70, 100]),
            is_sparse: rng.random(),
        };
        let writes = pick(rng, &[Phase::Burst, Phase::Pipe, large, large]);
        let mut middle = [Step::Write(writes), Step::Fork(self.fork(rng))];
        middle.rotate_left(rng.random_range(0..2));
        steps.extend(middle);
        let (crashed, restarted) = (self.target(rng), pick(rng, &[Target::Master, self.other()]));
        let crash = Step::Crash(crashed);
        steps.push(pick(rng, &[crash, crash, Step::Restart(restarted)]));
        if writes == large && rng.random() {
            // A full store refuses most large values, so this one arrives while there is room.
            steps.insert(1, Step::Write(large));
        }
        steps
    }

    fn fork(&self, rng: &mut ChaCha8Rng) -> Fork {
        let mut forks = vec![Fork::Save(self.target(rng)), Fork::Backup];
        forks.extend((!self.is_cache).then(|| Fork::Rewrite(self.target(rng))));
        forks.extend(
            (self.pods > 1)
                .then_some([Fork::FullSync; 2])
                .into_iter()
                .flatten(),
        );
        pick(rng, &forks)
    }

    fn target(&self, rng: &mut ChaCha8Rng) -> Target {
        let target = pick(rng, &[Target::Master, Target::Replica, Target::All]);
        if self.pods > 1 {
            target
        } else {
            Target::Master
        }
    }

    const fn other(&self) -> Target {
        if self.pods > 1 {
            Target::Replica
        } else {
            Target::Master
        }
    }
}

/// The rewrite keeps the deletions and the larger values in the AOF's tail, which a server replays without defragmenting.
fn replay(rng: &mut ChaCha8Rng) -> Vec<Step> {
    let (small, large) = pick(rng, &[(430, 1800), (430, 1800), (700, 3000), (1000, 6000)]);
    vec![
        Step::Write(Phase::Fill(
            Shape::Strings(small),
            rng.random_range(90..=97),
        )),
        Step::Fork(Fork::Rewrite(Target::All)),
        Step::Write(Phase::Thin),
        Step::Write(Phase::Refill(
            Shape::Strings(large),
            rng.random_range(80..=90),
        )),
        Step::Crash(Target::All),
    ]
}

fn shape(rng: &mut ChaCha8Rng) -> Shape {
    let size = pick(rng, &[100, 250, 900]);
    let shapes = [
        Shape::Strings(size * 5),
        Shape::Expiring(size * 2),
        Shape::TinyKeys,
        Shape::Hashes(size),
        Shape::SortedSets(size),
        Shape::Streams(size),
    ];
    pick(rng, &shapes)
}

fn pick<T: Copy>(rng: &mut ChaCha8Rng, all: &[T]) -> T {
    all[rng.random_range(0..all.len())]
}

/// The alternate form also lists the steps.
impl fmt::Display for Schedule {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seed, server, limit) = (self.seed, self.server.name, self.limit_mib);
        let kind = if self.is_cache { "cache" } else { "store" };
        write!(
            to,
            "seed {seed}: {server} {kind}, {} x {limit}Mi",
            self.pods
        )?;
        if let Some(percent) = self.cpu {
            write!(to, ", {}m CPU", percent * 10)?;
        }
        if to.alternate() {
            for step in &self.steps {
                write!(to, "\n  - {step}")?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for Step {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write(Phase::Fill(shape, level)) => write!(to, "fill to {level}%: {shape:?}"),
            Self::Write(Phase::Refill(shape, level)) => write!(to, "refill to {level}%: {shape:?}"),
            Self::Write(Phase::Thin) => write!(to, "delete 7 keys of 8"),
            Self::Write(Phase::Burst) => write!(to, "overwrite at full speed"),
            Self::Write(Phase::Pipe) => write!(to, "overwrite without waiting for replies"),
            Self::Write(Phase::LargeValue { percent, is_sparse }) => {
                let verb = if *is_sparse { "SETRANGE" } else { "SET" };
                write!(to, "{verb} {percent}% of the largest value")
            }
            Self::Fork(fork) => write!(to, "fork under overwrites: {fork:?}"),
            Self::Crash(target) => write!(to, "crash: {target:?}"),
            Self::Restart(target) => write!(to, "restart: {target:?}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn hundred() -> impl Iterator<Item = Schedule> {
        (0..100).map(Schedule::draw)
    }

    #[test]
    fn every_seed_fills_its_group_forks_and_loads_again() {
        for schedule in hundred() {
            assert_eq!(schedule, Schedule::draw(schedule.seed));
            let has = |wanted: fn(&Step) -> bool| schedule.steps.iter().any(wanted);
            assert!(has(|it| matches!(it, Step::Write(Phase::Fill(_, 90..=99)))));
            assert!(has(|it| matches!(it, Step::Fork(_))));
            assert!(has(|it| matches!(it, Step::Crash(_) | Step::Restart(_))));
            let rewrites = has(|it| matches!(it, Step::Fork(Fork::Rewrite(_))));
            assert!(!rewrites || !schedule.is_cache, "{schedule:#}");
            let syncs = has(|it| *it == Step::Fork(Fork::FullSync));
            assert!(!syncs || schedule.pods > 1, "{schedule:#}");
        }
    }

    #[test]
    fn a_hundred_seeds_cover_every_group_and_step() {
        let groups = hundred().map(|it| (it.server.name, it.pods, it.is_cache));
        assert_eq!(groups.collect::<BTreeSet<_>>().len(), 12);
        let text: String = hundred().flat_map(|it| [format!("{it:#}")]).collect();
        let words = "CPU,Expiring,TinyKeys,Hashes,SortedSets,Streams,full speed,without waiting,SET ,SETRANGE,Save,\
            Rewrite(Master),FullSync,Backup,crash: Master,crash: Replica,crash: All,restart: Master,restart: Replica";
        for word in words.split(',') {
            assert!(text.contains(word), "{word}");
        }
        let replays = hundred().filter(|it| {
            matches!(
                it.steps[..],
                [.., Step::Write(Phase::Refill(..)), Step::Crash(Target::All)]
            )
        });
        assert_eq!(replays.filter(|it| !it.is_cache).count(), 17);
    }
}
