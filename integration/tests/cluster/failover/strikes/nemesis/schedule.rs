//! What a run is made of, and what happens in it when: drawn from its seed alone. Pure.
//!
//! Which pod is the master's is found out when a round begins, so that the same seed always strikes the master.

use std::{fmt, time::Duration};

use integration::fault::Direction;
use pipeline_model::api::Durability;
use rand::{RngExt as _, SeedableRng as _, rngs::ChaCha8Rng};

use crate::{bed::IMAGES, support::blow::Blow};

/// What a group may promise.
const CLASSES: [Durability; 4] = [
    Durability::Async,
    Durability::Bounded,
    Durability::Acked,
    Durability::AckedDurable,
];
/// How often a group is struck, and comes to rest again.
const ROUNDS: usize = 4;
/// The faults of a round begin within so many milliseconds.
const CHAOS_MS: u64 = 4_000;

/// One of the three data pods that every group has: the master's of the round's beginning, or one of the others.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Member {
    Master,
    Replica(usize),
}

/// What goes wrong, or is done on purpose.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Fault {
    /// This happens to a data pod.
    Data(Member, Blow),
    /// This happens to all data pods at once.
    AllData(Blow),
    /// The Pipeline is deleted, and made anew when its pods are gone.
    Remake,
    /// This happens to so many Dukes at once.
    Dukes(usize, Blow),
    /// A data pod's server is not run.
    FreezeServer(Member),
    /// Its agent is not run.
    FreezeAgent(Member),
    /// Its node reaches nobody, or nobody in one direction.
    Cut(Member, Option<Direction>),
    /// So many of a hundred packets to and from its node are lost.
    Lose(Member, u8),
    /// They take so many milliseconds.
    Lag(Member, u32),
    /// The spec asks for so many thousandths of a processor for this part of the group, whose pods are all replaced.
    Roll(&'static str, u32),
    /// The spec asks for so many pods of this part.
    Resize(&'static str, usize),
    /// All pods of the operator are removed by force.
    KillOperators,
}

impl Fault {
    fn is_of_cable(self) -> bool {
        matches!(self, Self::Cut(..) | Self::Lose(..) | Self::Lag(..))
    }
}

/// One fault, and when.
#[derive(Clone, Copy, Debug)]
pub(super) struct Strike {
    /// After the beginning of its round.
    pub(super) at: Duration,
    /// How long it lasts, if it is one that is undone.
    pub(super) lasts: Duration,
    pub(super) fault: Fault,
}

impl fmt::Display for Strike {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (at, lasts) = (self.at.as_millis(), self.lasts.as_millis());
        write!(f, "{at:>4} ms, for {lasts:>4} ms: {:?}", self.fault)
    }
}

/// Faults that overlap.
#[derive(Clone, Debug)]
pub(super) struct Round {
    /// Whether the master is told before of all that happens to it.
    pub(super) is_planned: bool,
    pub(super) strikes: Vec<Strike>,
}

/// A run: one group, and what it has to bear.
#[derive(Clone, Debug)]
pub(super) struct Schedule {
    pub(super) seed: u64,
    pub(super) image: &'static str,
    pub(super) durability: Durability,
    pub(super) has_volumes: bool,
    pub(super) rounds: Vec<Round>,
}

impl Schedule {
    /// What a seed stands for. Four in a row have each class.
    pub(super) fn draw(seed: u64) -> Self {
        let mut draw = Draw(ChaCha8Rng::seed_from_u64(seed));
        let durability = CLASSES[usize::try_from(seed % 4).unwrap_or_default()];
        let is_durable = durability == Durability::AckedDurable;
        // The first of the servers cannot confirm that a write is on disks.
        let (_, image) = draw.pick(&IMAGES[usize::from(is_durable)..]);
        let has_volumes = draw.0.random_bool(0.6) || is_durable;
        let mut round = |_| {
            if draw.0.random_bool(0.4) && has_volumes {
                draw.together(is_durable)
            } else {
                draw.round()
            }
        };
        Self {
            seed,
            image,
            durability,
            has_volumes,
            rounds: (0..ROUNDS).map(&mut round).collect(),
        }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let disks = if self.has_volumes { "with" } else { "without" };
        let (seed, image, class) = (self.seed, self.image, self.durability);
        write!(f, "seed {seed}: {image}, {class:?}, {disks} volumes")
    }
}

struct Draw(ChaCha8Rng);

impl Draw {
    /// One data pod at most is ended without being asked: more is more than a group of three is promised to bear. And
    /// one cable at most has trouble, as two members may share theirs.
    fn round(&mut self) -> Round {
        let is_planned = self.0.random_bool(0.35);
        let victim = self.member();
        let mut faults: Vec<Fault> = Vec::new();
        for _ in 0..self.0.random_range(3..=6) {
            let fault = if is_planned {
                self.planned(victim)
            } else {
                self.anything(victim)
            };
            let clashes =
                |other: &Fault| *other == fault || (other.is_of_cable() && fault.is_of_cable());
            if !faults.iter().any(clashes) {
                faults.push(fault);
            }
        }
        let strikes = faults.into_iter().map(|fault| Strike {
            at: Duration::from_millis(self.0.random_range(0..=CHAOS_MS)),
            lasts: Duration::from_millis(self.0.random_range(300..=8_000)),
            fault,
        });
        let mut strikes: Vec<Strike> = strikes.collect();
        strikes.sort_by_key(|strike| strike.at);
        Round {
            is_planned,
            strikes,
        }
    }

    /// All data pods stop within a moment, in order unless the group `is_durable`, and their volumes are all that is left.
    fn together(&mut self, is_durable: bool) -> Round {
        let is_planned = !(is_durable && self.0.random_bool(0.4));
        let faults = match self.0.random_range(0..4) {
            _ if !is_planned => vec![Fault::AllData(self.pick(&[
                Blow::Kill,
                Blow::KillOfContainer,
                Blow::ForcedDeletion,
            ]))],
            0 => vec![
                Fault::AllData(Blow::Deletion),
                Fault::Dukes(3, Blow::Deletion),
            ],
            1 => vec![Fault::AllData(Blow::Deletion)],
            _ => vec![Fault::Remake],
        };
        let strikes = faults.into_iter().map(|fault| Strike {
            at: Duration::from_millis(self.0.random_range(500..=800)),
            lasts: Duration::ZERO,
            fault,
        });
        Round {
            is_planned,
            strikes: strikes.collect(),
        }
    }

    fn planned(&mut self, victim: Member) -> Fault {
        let part = self.pick(&["pipeline", "duke"]);
        match self.0.random_range(0..13) {
            0 | 1 => Fault::Data(Member::Master, Blow::Order),
            2..=4 => Fault::Data(victim, Blow::Deletion),
            5 | 6 => Fault::Data(self.member(), Blow::Eviction),
            7 => Fault::Data(self.member(), Blow::Drain),
            8 => Fault::Roll(part, self.0.random_range(10..=50)),
            9 => Fault::Resize(part, self.pick(&[3, 5])),
            10 | 11 => Fault::Dukes(1, self.of_dukes()),
            _ => Fault::KillOperators,
        }
    }

    fn anything(&mut self, victim: Member) -> Fault {
        let ends = [
            Blow::Kill,
            Blow::Loss,
            Blow::KillOfAgent,
            Blow::KillOfContainer,
            Blow::Deletion,
            Blow::ForcedDeletion,
        ];
        let ways = [None, None, Some(Direction::In), Some(Direction::Out)];
        match self.0.random_range(0..19) {
            0..=5 => Fault::Data(victim, self.pick(&ends)),
            6..=9 => Fault::Dukes(self.0.random_range(1..=3), self.of_dukes()),
            10 => Fault::FreezeServer(self.member()),
            11 => Fault::FreezeAgent(self.member()),
            12 | 13 => Fault::Cut(self.member(), self.pick(&ways)),
            14 => Fault::Lose(self.member(), self.0.random_range(5..=30)),
            15 => Fault::Lag(self.member(), self.0.random_range(20..=200)),
            16 => Fault::Data(Member::Master, Blow::Order),
            17 => Fault::Resize("duke", self.pick(&[3, 5])),
            _ => Fault::KillOperators,
        }
    }

    fn of_dukes(&mut self) -> Blow {
        self.pick(&[Blow::KillOfContainer, Blow::Deletion, Blow::ForcedDeletion])
    }

    /// Each second time the master.
    fn member(&mut self) -> Member {
        let replica = Member::Replica(self.0.random_range(0..2));
        self.pick(&[Member::Master, replica])
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.0.random_range(0..all.len())]
    }
}
