//! Deliberate faults that test the simulator. It breaks one safety rule at a time, and must detect the result. A rule
//! that can be broken unnoticed is not tested.
//!
//! Without the feature `mutation`, no fault can be selected and every hook is the constant `false`. With it, hooks do
//! nothing until `Engine::mutate` selects one. A rule that exists in only one mode is broken only there.

/// A deliberate fault in the engine.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Mutant {
    /// Any epoch or generation is accepted, however far ahead.
    BelieveAbsurdEpochs,
    /// A master counts as gone if it refuses a single Duke's connection.
    BelieveOneRefusal,
    /// Votes are granted to non-members.
    CountStrangers,
    /// The old master is demoted although its pause of writes may have expired.
    DemoteLate,
    /// In Cluster mode, a promoted server is not told to forget any other server.
    ForgetNothing,
    /// A candidate continues after the master has recovered.
    GoOnWithoutReason,
    /// A hello from an older generation is accepted.
    HearOlderGenerations,
    /// Every hello is accepted, whatever its master's epoch.
    HearOlderMasters,
    /// Offsets under different replication IDs are compared.
    IgnoreLineage,
    /// A rejected login counts as accepted.
    IgnoreRefusals,
    /// A master that refuses the Dukes' connections counts as gone although its replicas are connected to it.
    IgnoreReplicas,
    /// Candidates and voters ignore the versions of their membership lists.
    IgnoreRosters,
    /// In Cluster mode, servers are promoted during a resharding step, with the slots from before it.
    IgnoreSteps,
    /// Signs that a silent master is running are ignored.
    IgnoreVetoes,
    /// In Cluster mode, a server is promoted although its view gives its shard the slots of another.
    IgnoreViews,
    /// A master that stepped down is not promoted again when the switchover fails.
    KeepRole,
    /// A candidate counts its own vote before that is on disk.
    LeadBeforeOwnVote,
    /// One vote elects a leader.
    LeadWithoutMajority,
    /// A former master that accepts writes is not demoted.
    LeaveFormerMasters,
    /// A new master is announced to clients before it is on disk.
    NameEarly,
    /// A replica is promoted although another leader has already promoted a server.
    PassOverHeir,
    /// A running master is replaced without waiting for its last writes.
    PromoteAtOnce,
    /// A replica is promoted before the old master has stepped down.
    PromoteFirst,
    /// After a long outage, a server is promoted although it is empty, in its initial sync or has an unrelated
    /// replication ID. In standalone mode, an empty one is promoted at once.
    PromoteHalfSynced,
    /// With bounded durability, a replica that lags beyond the bound is promoted while a better one is unreachable.
    PromoteLeftBehind,
    /// The replica with the least data is promoted.
    PromoteLowest,
    /// Where replicas confirm writes, the one with the most data is promoted while others can still confirm.
    PromoteUnconfirmed,
    /// A Duke recovers its election state from a single other Duke.
    RecoverFromOne,
    /// A Duke that cannot write its state still stands for election and votes.
    RelyOnFailingDisk,
    /// A candidacy does not start a new epoch.
    StandAgainInEpoch,
    /// A Duke stands for election three seconds late.
    StandLate,
    /// Servers that an election has set aside are pointed back at the old master.
    RepointAside,
    /// Servers are repointed without a majority's agreement on the master.
    RepointInMinority,
    /// Where replicas confirm writes, one witness fewer than necessary is enough.
    TrustFewerWitnesses,
    /// A replica that this Duke did not see start is assumed to hold every write that it ever confirmed.
    TrustUnseenProcesses,
    /// A vote is sent before it is on disk.
    VoteEarly,
    /// A Duke can vote twice in one epoch.
    VoteTwice,
    /// A Duke without election state votes.
    VoteWithoutMemory,
}

/// A deliberate fault in the driver.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DriverMutant {
    /// A state counts as durable as soon as its write is requested.
    AcknowledgeEarly,
    /// A state is written without epochs and votes.
    ForgetEpochs,
}

/// The active fault, if any.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Broken<R = Mutant>(Option<R>);

impl<R> Default for Broken<R> {
    fn default() -> Self {
        Self(None)
    }
}

impl<R: Copy + Eq> Broken<R> {
    /// Activates a fault.
    #[cfg(feature = "mutation")]
    pub(crate) fn set(&mut self, rule: R) {
        self.0 = Some(rule);
    }

    /// Whether this fault is active. Always false without the feature `mutation`.
    pub(crate) fn is(self, rule: R) -> bool {
        cfg!(feature = "mutation") && self.0 == Some(rule)
    }
}

impl Broken<DriverMutant> {
    /// Applies the active fault to a state that is about to be written.
    pub(crate) fn spoil(self, state: String) -> String {
        const LOST: [&str; 2] = ["sentinel current-epoch", "sentinel leader-epoch"];
        if !self.is(DriverMutant::ForgetEpochs) {
            return state;
        }
        let lines = state.lines();
        let kept = lines.filter(|line| !LOST.iter().any(|lost| line.starts_with(lost)));
        kept.flat_map(|line| [line, "\n"]).collect()
    }
}
