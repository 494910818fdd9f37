//! Draws the rounds of a run from its seed, and defines what each may do to a group.

use std::{fmt, str::FromStr};

use anyhow::{Error, Result};
use clap::ValueEnum as _;
use integration::client::misbehave::Application;
use rand::{SeedableRng as _, rngs::ChaCha8Rng, seq::SliceRandom as _};

const UPDATE: &str = "update";
const FULL_DISK: &str = "full-disk";

/// The worst that an application may do to a server, in ascending order.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Harm {
    /// The server refuses or disconnects clients, and keeps running.
    #[default]
    Refusal,
    /// The server stops replying. It is replaced if that outlasts the failover timeout.
    Stall,
    /// No directive bounds the memory, so the server may be OOM-killed. Writes that reached no replica die with it.
    Kill,
}

fn harm(application: Application) -> Harm {
    use Application::{AllocatingScript, HugeBroadcast, LongScript, SlowCommands};
    if matches!(application, AllocatingScript | HugeBroadcast) {
        Harm::Kill
    } else if matches!(application, LongScript | SlowCommands) {
        Harm::Stall
    } else {
        Harm::Refusal
    }
}

/// What happens to a group at the same time.
#[derive(Clone, Debug, Default)]
pub(super) struct Round {
    pub(super) applications: Vec<Application>,
    /// Whether a rolling update replaces the data pods.
    pub(super) updates: bool,
    /// Whether other files take nearly all of each data directory.
    pub(super) fills_disk: bool,
}

impl Round {
    fn of(applications: &[Application]) -> Self {
        Self {
            applications: applications.to_vec(),
            ..Self::default()
        }
    }

    pub(super) fn harm(&self) -> Harm {
        let harms = self.applications.iter().copied().map(harm);
        harms.max().unwrap_or_default()
    }

    /// The reason that the status must reach, if the round is certain to cause a lasting refusal.
    pub(super) fn certain_reason(&self) -> Option<&'static str> {
        if self.fills_disk {
            Some("DiskFull")
        } else if self.applications == [Application::EndlessStream] {
            Some("MemoryFull")
        } else {
            None
        }
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts: Vec<String> = self.applications.iter().map(ToString::to_string).collect();
        parts.extend(self.fills_disk.then(|| FULL_DISK.to_owned()));
        parts.extend(self.updates.then(|| UPDATE.to_owned()));
        f.write_str(&parts.join("+"))
    }
}

impl FromStr for Round {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let mut round = Self::default();
        for part in text.split('+') {
            match part {
                UPDATE => round.updates = true,
                FULL_DISK => round.fills_disk = true,
                name => {
                    let application = Application::from_str(name, false).map_err(Error::msg)?;
                    round.applications.push(application);
                }
            }
        }
        Ok(round)
    }
}

/// The applications that misbehave on any disk, in a random order.
fn shuffled(random: &mut ChaCha8Rng) -> Vec<Application> {
    let mut all = Application::value_variants().to_vec();
    all.retain(|it| *it != Application::SteadyWrites);
    all.shuffle(random);
    all
}

/// Rounds for two groups that share all applications in pairs. The second group ends with a rolling update.
pub(super) fn short(seed: u64) -> [Vec<Round>; 2] {
    let all = shuffled(&mut ChaCha8Rng::seed_from_u64(seed));
    let mut first: Vec<Round> = all.chunks(2).map(Round::of).collect();
    let mut second = first.split_off(first.len() / 2 + 1);
    if let Some(last) = second.last_mut() {
        last.updates = true;
    }
    [first, second]
}

/// Every application alone, then four pairs, of which the last runs during a rolling update.
pub(super) fn long(seed: u64) -> Vec<Round> {
    let random = &mut ChaCha8Rng::seed_from_u64(seed);
    let mut rounds: Vec<Round> = shuffled(random).chunks(1).map(Round::of).collect();
    rounds.extend(shuffled(random).chunks(2).take(4).map(Round::of));
    if let Some(last) = rounds.last_mut() {
        last.updates = true;
    }
    rounds
}

/// A disk that the AOF fills: alone, and then with another application.
pub(super) fn full_disk(seed: u64) -> Vec<Round> {
    let mut others = shuffled(&mut ChaCha8Rng::seed_from_u64(seed));
    // A disk that these fill stays full when the other files are gone, and has to be expanded.
    others.retain(|it| !matches!(it, Application::EndlessStream | Application::WriteFlood));
    // With these, the status may report a missing master instead.
    others.retain(|it| harm(*it) != Harm::Kill);
    let round = |others: &[Application]| Round {
        fills_disk: true,
        ..Round::of(&[&[Application::SteadyWrites], others].concat())
    };
    vec![round(&[]), round(&others[..1])]
}
