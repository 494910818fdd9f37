//! Rules that can be broken on purpose: those of the engine, and those its driver has to keep.

use std::{collections::BTreeSet, fmt, str::FromStr};

use duke_core::{DriverMutant, Mutant};

use crate::options::group::Group;

/// A broken rule.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Mutation {
    /// One of the engine's.
    Engine(Mutant),
    /// One of its driver's.
    Driver(DriverMutant),
}

impl Mutation {
    /// Those of a closed group.
    pub const MANAGED: [Self; 29] = [
        Self::Driver(DriverMutant::AcknowledgeEarly),
        Self::Driver(DriverMutant::ForgetEpochs),
        Self::Engine(Mutant::BelieveAbsurdEpochs),
        Self::Engine(Mutant::BelieveOneRefusal),
        Self::Engine(Mutant::CountStrangers),
        Self::Engine(Mutant::GoOnWithoutReason),
        Self::Engine(Mutant::HearOlderGenerations),
        Self::Engine(Mutant::HearOlderMasters),
        Self::Engine(Mutant::IgnoreLineage),
        Self::Engine(Mutant::IgnoreRefusals),
        Self::Engine(Mutant::IgnoreReplicas),
        Self::Engine(Mutant::IgnoreRosters),
        Self::Engine(Mutant::KeepRole),
        Self::Engine(Mutant::LeadBeforeOwnVote),
        Self::Engine(Mutant::LeadWithoutMajority),
        Self::Engine(Mutant::LeaveFormerMasters),
        Self::Engine(Mutant::PromoteAtOnce),
        Self::Engine(Mutant::PromoteFirst),
        Self::Engine(Mutant::PromoteHalfSynced),
        Self::Engine(Mutant::PromoteLowest),
        Self::Engine(Mutant::PromoteUnconfirmed),
        Self::Engine(Mutant::RecoverFromOne),
        Self::Engine(Mutant::RelyOnFailingDisk),
        Self::Engine(Mutant::StandAgainInEpoch),
        Self::Engine(Mutant::StandLate),
        Self::Engine(Mutant::RepointInMinority),
        Self::Engine(Mutant::TrustFewerWitnesses),
        Self::Engine(Mutant::VoteTwice),
        Self::Engine(Mutant::VoteWithoutMemory),
    ];

    /// Those that take a pause at one certain moment to be noticed: enumeration finds it, chance seldom does.
    pub const TIMED: [Self; 1] = [Self::Engine(Mutant::DemoteLate)];

    /// The same, and a death or a network that falls apart in a certain way: a story notices.
    pub const TOLD: [Self; 4] = [
        Self::Engine(Mutant::PassOverHeir),
        Self::Engine(Mutant::PromoteLeftBehind),
        Self::Engine(Mutant::RepointAside),
        Self::Engine(Mutant::TrustUnseenProcesses),
    ];

    /// Those of Cluster mode.
    pub const SHARD: [Self; 3] = [
        Self::Engine(Mutant::ForgetNothing),
        Self::Engine(Mutant::IgnoreSteps),
        Self::Engine(Mutant::IgnoreViews),
    ];

    /// Those of an open group.
    pub const STANDALONE: [Self; 14] = [
        Self::Driver(DriverMutant::AcknowledgeEarly),
        Self::Driver(DriverMutant::ForgetEpochs),
        Self::Engine(Mutant::HearOlderMasters),
        Self::Engine(Mutant::LeadWithoutMajority),
        Self::Engine(Mutant::LeaveFormerMasters),
        Self::Engine(Mutant::NameEarly),
        Self::Engine(Mutant::PromoteAtOnce),
        Self::Engine(Mutant::PromoteFirst),
        Self::Engine(Mutant::PromoteHalfSynced),
        Self::Engine(Mutant::PromoteLowest),
        Self::Engine(Mutant::StandAgainInEpoch),
        Self::Engine(Mutant::StandLate),
        Self::Engine(Mutant::VoteEarly),
        Self::Engine(Mutant::VoteTwice),
    ];

    /// Those of such a group.
    #[must_use]
    pub const fn of(group: Group) -> &'static [Self] {
        match group {
            Group::Managed => &Self::MANAGED,
            Group::Standalone => &Self::STANDALONE,
        }
    }
}

impl fmt::Display for Mutation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Engine(mutant) => write!(f, "{mutant:?}"),
            Self::Driver(mutant) => write!(f, "{mutant:?}"),
        }
    }
}

impl FromStr for Mutation {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let all = || {
            Self::MANAGED
                .into_iter()
                .chain(Self::STANDALONE)
                .chain(Self::TIMED)
                .chain(Self::TOLD)
                .chain(Self::SHARD)
        };
        all()
            .find(|mutation| mutation.to_string() == name)
            .ok_or_else(|| {
                let names: BTreeSet<String> = all().map(|mutation| mutation.to_string()).collect();
                let names: Vec<String> = names.into_iter().collect();
                format!("there is no '{name}'; there are {}", names.join(", "))
            })
    }
}
