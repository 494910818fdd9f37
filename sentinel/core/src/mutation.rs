//! Deliberate faults. The simulator breaks one rule at a time and must notice it: a rule whose loss
//! nobody notices is not tested.
//!
//! Without the feature `mutation` no fault can be chosen and every hook is the constant false; with
//! it, hooks are inert until `Engine::mutate` names one. A rule that only one kind
//! of group has is broken there only.

/// A rule that is broken on purpose.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Mutant {
    /// Any epoch or generation is believed, however far ahead.
    BelieveAbsurdEpochs,
    /// A master is gone if one Duke alone is refused a connection.
    BelieveOneRefusal,
    /// Whoever asks is voted for, member or not.
    CountStrangers,
    /// The old master makes way although its clients' writes may not be held any more.
    DemoteLate,
    /// In Cluster mode, a promotion forgets no server.
    ForgetNothing,
    /// Who stands for election goes on when the master is back.
    GoOnWithoutReason,
    /// A hello of an older generation is believed.
    HearOlderGenerations,
    /// Every hello is believed, whatever its master's epoch.
    HearOlderMasters,
    /// Offsets of different histories are compared.
    IgnoreLineage,
    /// A refused login is taken for an accepted one.
    IgnoreRefusals,
    /// A master that refuses Dukes' connections is gone although its replicas are in touch with it.
    IgnoreReplicas,
    /// Who stands or votes does not look which list of Dukes it holds, or the other one.
    IgnoreRosters,
    /// In Cluster mode, servers are promoted during a resharding step, with the slots of before it.
    IgnoreSteps,
    /// Nothing speaks for a silent master.
    IgnoreVetoes,
    /// In Cluster mode, a server is promoted although its view gives the shard slots of another one.
    IgnoreViews,
    /// A master that made way for nothing does not get its role back.
    KeepRole,
    /// Who leads counts its own vote before that is on disk.
    LeadBeforeOwnVote,
    /// One vote makes a leader.
    LeadWithoutMajority,
    /// A former master that takes writes is left alone.
    LeaveFormerMasters,
    /// A new master is named to clients before it is on disk.
    NameEarly,
    /// A replica is promoted beside a node that another leader has made master.
    PassOverHeir,
    /// A living master is replaced without waiting for its last writes.
    PromoteAtOnce,
    /// A replica is promoted before the old master made way.
    PromoteFirst,
    /// A node is promoted although it is in its first copy, empty or of another history, once the master has been
    /// away for long; in an open group, an empty one at once.
    PromoteHalfSynced,
    /// Where it is bounded what may be lost, a replica that lacks more is promoted while a better one is out of reach.
    PromoteLeftBehind,
    /// The replica with the least data is promoted.
    PromoteLowest,
    /// Where replicas confirm writes, whoever has most is promoted while others may go on confirming.
    PromoteUnconfirmed,
    /// One other Duke's past is enough to recover from.
    RecoverFromOne,
    /// Whose disk takes nothing stands for election and votes all the same.
    RelyOnFailingDisk,
    /// A candidacy does not begin an epoch of its own.
    StandAgainInEpoch,
    /// A Duke takes its turn to stand for election three seconds late.
    StandLate,
    /// Nodes that an election has set aside are told to follow the master of before.
    RepointAside,
    /// Orders are given whether or not a majority believes in the master.
    RepointInMinority,
    /// Where replicas confirm writes, one of those that have to be heard is not waited for.
    TrustFewerWitnesses,
    /// A replica that this Duke did not see start counts as having all that it ever confirmed.
    TrustUnseenProcesses,
    /// A vote is said before it is on disk.
    VoteEarly,
    /// A vote does not exclude another one in the same epoch.
    VoteTwice,
    /// A Duke without memory votes.
    VoteWithoutMemory,
}

/// A rule of the driver that is broken on purpose.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DriverMutant {
    /// A state counts as durable as soon as it is to be written.
    AcknowledgeEarly,
    /// A state is written without epochs and votes.
    ForgetEpochs,
}

/// The rule that is broken here, if one is.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Broken<R = Mutant>(Option<R>);

impl<R> Default for Broken<R> {
    fn default() -> Self {
        Self(None)
    }
}

impl<R: Copy + Eq> Broken<R> {
    /// Breaks a rule from now on.
    #[cfg(feature = "mutation")]
    pub(crate) fn set(&mut self, rule: R) {
        self.0 = Some(rule);
    }

    /// Whether it is this rule; never without the feature.
    pub(crate) fn is(self, rule: R) -> bool {
        cfg!(feature = "mutation") && self.0 == Some(rule)
    }
}

impl Broken<DriverMutant> {
    /// What is written instead of a state.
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
