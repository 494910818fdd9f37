//! The table of status conditions of Pipelines and sharded Pipelines, and the functions that merge them into a status.
//!
//! The phase, the metrics, `docs/conditions.md` and the compatibility test are all derived from this table, so they cannot
//! disagree.

#![expect(missing_docs, reason = "the remaining names explain themselves")]

use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::Timestamp,
};

use self::{
    Kinds::{Both, Pipeline, Sharded},
    Role::{Advisory, Change, Health, Notice, SideEffect, Summary},
    Rule::{Absent, Current, Expires, Latest, Unknown},
};
use super::reason::Reason;
use crate::api::status::truth::ConditionStatus;

/// The columns of the table.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The text in the API. It cannot change after a release.
    pub name: &'static str,
    pub role: Role,
    pub kinds: Kinds,
    /// When it is True. Markdown, for `docs/conditions.md`.
    pub meaning: &'static str,
}

/// How a condition affects a Pipeline's `Ready`.
///
/// `Ready` requires the conditions of the first three roles. Their number is a rank: `Ready` quotes the unmet condition
/// with the lowest.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Role {
    /// False is a fault.
    Health(u8),
    /// False is a planned change, unless the reason requires user action.
    Change(u8),
    /// False is expected during a planned change, and a fault otherwise.
    SideEffect(u8),
    /// False only warns.
    Advisory,
    /// True reports an unusual state, and False means nothing.
    Notice,
    /// It is derived from the other conditions, and written after them.
    Summary,
}

/// The resource kinds that have a condition. A `ShardedPipeline` has it exactly while there is a [`Verdict`] for it.
///
/// A Pipeline has one rule for each mode, in this order: serving, following, hibernating, halted, and halted while following.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Kinds {
    Pipeline([Rule; 5]),
    Both([Rule; 5]),
    Sharded,
}

/// What a reconcile does with a condition.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Rule {
    /// It is present exactly if this reconcile has a verdict.
    Current,
    /// Without a verdict, the previous value is kept.
    Latest,
    /// Without a verdict, a condition that is present becomes `Unknown`.
    Expires,
    Unknown,
    Absent,
}

macro_rules! conditions {
    ($($name:ident $(as $text:literal)?: $role:expr, $kinds:expr, $meaning:literal;)*) => {
        /// The type of a status condition.
        #[derive(Clone, Copy, Debug, Eq, PartialEq)]
        pub enum ConditionType {
            $($name,)*
        }

        impl ConditionType {
            pub const ALL: &[Self] = &[$(Self::$name),*];
        }

        static ROWS: &[Row] = &[$(Row { name: [$($text,)? stringify!($name)][0], role: $role, kinds: $kinds, meaning: $meaning },)*];
    };
}

const OF_PODS: [Rule; 5] = [Current, Current, Absent, Unknown, Unknown];
const OF_MASTER: [Rule; 5] = [Current, Absent, Absent, Current, Absent];
const OF_FEATURE: [Rule; 5] = [Current, Current, Current, Expires, Expires];

conditions! {
    SpecAccepted: Health(0), Both([Latest; 5]), "The spec is valid";
    ObjectsApplied: Health(1), Pipeline([Current, Current, Current, Unknown, Unknown]), "All owned objects are up to date";
    CredentialsApplied: Change(2), Pipeline(OF_PODS), "Every server has the current passwords";
    TlsReady as "TLSReady": Change(8), Pipeline([Current, Current, Absent, Expires, Expires]), "TLS is fully applied";
    Restored: Health(3), Both([Latest, Latest, Latest, Latest, Expires]), "A [restore](restore.md) has finished";
    Following: Health(3), Both([Latest, Latest, Absent, Expires, Expires]), "A [standby](standby.md) receives its source's writes";
    MasterAvailable: Health(3), Pipeline(OF_MASTER), "A master serves. `readOnly` or exhausted resources can still make it reject \
        writes. Absent, like `DukesAgree` and `Synchronous`, in a standby and during a restore";
    DukesAgree: Health(6), Pipeline(OF_MASTER), "Most Dukes report the same master";
    ReplicasInSync: SideEffect(7), Pipeline([Current, Current, Absent, Current, Current]), "All replicas follow the master";
    ConfigApplied: Change(8), Pipeline(OF_PODS), "All directives and `spec.discovery` are applied";
    Updated: Change(9), Pipeline(OF_PODS), "The desired pods exist and are ready";
    ResourcesAvailable: Health(6), Pipeline(OF_PODS),
        "No server is out of memory, connections or disk space, and no PVC in use is being deleted";
    Ready: Summary, Both([Latest; 5]), "All of the above hold or are absent, and `DataLost` is not True";
    Stalled: Summary, Both([Current; 5]),
        "The spec is invalid, the servers refuse a directive or ACL rule, the image or memory limit is unsuitable, or a data loss is \
         unacknowledged. Absent otherwise. [Helm and Flux](platforms.md#helm-and-flux) read it";
    Reconciling: Summary, Both([Current; 5]), "The group is not `Ready`, but may get there by itself. Absent otherwise";
    Spread: Advisory, Pipeline(OF_PODS), "Dukes and data pods are spread across nodes and zones";
    Synchronous: Advisory, Pipeline([Current, Absent, Absent, Expires, Expires]),
        "[No acknowledged write can be lost](synchronous.md) in a failover";
    SwitchingOver: Notice, Pipeline(OF_MASTER), "A switchover is running";
    MemorySafe: Advisory, Pipeline([Latest, Latest, Absent, Unknown, Unknown]), "No server was recently OOM-killed or is at risk";
    ImageSupported: Advisory, Pipeline([Latest, Latest, Absent, Unknown, Unknown]), "All servers run one pinned, supported version";
    Exposed: Advisory, Both(OF_FEATURE), "[External Services](external-access.md) have addresses that the certificate and the Dukes cover";
    BackedUp: Advisory, Both(OF_FEATURE), "The last [backup](backup.md) succeeded and none is overdue";
    Archiving: Advisory, Both(OF_FEATURE), "Current writes are recoverable";
    Maintained: Advisory, Both([Latest, Latest, Latest, Expires, Expires]), "[Automatic maintenance](maintenance.md) needs no action";
    DataLost: Notice, Both([Latest; 5]), "Data was lost and you have not acknowledged it";
    Available: Health(3), Sharded, "Every slot has a master";
    Resharding: Notice, Sharded, "A [resharding](resharding.md) is running";
}

impl ConditionType {
    #[must_use]
    pub fn row(self) -> &'static Row {
        &ROWS[self as usize]
    }

    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.row().name
    }

    /// The conditions that a Pipeline can have.
    pub fn of_pipeline() -> impl Iterator<Item = Self> {
        let all = Self::ALL.iter().copied();
        all.filter(|it| it.row().kinds != Sharded)
    }

    /// The type of a Pipeline's stored condition, unless another controller set it.
    #[must_use]
    pub fn of(condition: &Condition) -> Option<Self> {
        Self::of_pipeline().find(|it| it.as_str() == condition.type_)
    }

    /// Whether a stored condition is only a summary of the others.
    #[must_use]
    pub fn is_summary(condition: &Condition) -> bool {
        Self::of(condition).is_some_and(|it| it.row().role == Summary)
    }

    /// The condition's rank, if `Ready` requires it.
    #[must_use]
    pub fn rank(self) -> Option<u8> {
        match self.row().role {
            Health(rank) | Change(rank) | SideEffect(rank) => Some(rank),
            Advisory | Notice | Summary => None,
        }
    }

    /// The stored condition of this type.
    #[must_use]
    pub fn find(self, conditions: &[Condition]) -> Option<&Condition> {
        conditions.iter().find(|it| it.type_ == self.as_str())
    }
}

/// One condition, before it is merged into a status.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Verdict {
    pub kind: ConditionType,
    pub truth: ConditionStatus,
    pub reason: Reason,
    /// A sentence, with the remedy if there is one.
    pub message: String,
}

impl Verdict {
    #[must_use]
    pub fn new(
        kind: ConditionType,
        holds: bool,
        reason: Reason,
        message: impl Into<String>,
    ) -> Self {
        Self {
            kind,
            truth: holds.into(),
            reason,
            message: message.into(),
        }
    }
}

/// Returns the `Stalled` or `Reconciling` condition, which Helm and Flux read through kstatus. Each exists only while it is True.
///
/// These tools stop waiting on `Stalled`, so `obstacle` must be a problem that only the user can fix. A paused or
/// hibernated group (`is_held`) is not `Reconciling`.
#[must_use]
pub fn progress(
    ready: &Verdict,
    obstacle: Option<(Reason, String)>,
    is_held: bool,
) -> Option<Verdict> {
    if ready.truth == ConditionStatus::True {
        return None;
    }
    if let Some((reason, message)) = obstacle {
        return Some(Verdict::new(ConditionType::Stalled, true, reason, message));
    }
    let kind = ConditionType::Reconciling;
    (!is_held).then(|| Verdict::new(kind, true, ready.reason, &ready.message))
}

/// Adds or replaces conditions, and keeps all others. The transition time changes only with the status, so the same verdicts
/// cause no write.
pub fn merge(
    conditions: &mut Vec<Condition>,
    verdicts: &[Verdict],
    generation: Option<i64>,
    now: Timestamp,
) {
    for verdict in verdicts {
        let (kind, status) = (verdict.kind.as_str(), verdict.truth.as_str());
        let known = conditions.extract_if(.., |it| it.type_ == kind).next();
        let unchanged = known.filter(|it| it.status == status);
        conditions.push(Condition {
            last_transition_time: unchanged.map_or(Time(now), |it| it.last_transition_time),
            message: verdict.message.clone(),
            observed_generation: generation,
            reason: verdict.reason.as_str().to_owned(),
            status: status.to_owned(),
            type_: kind.to_owned(),
        });
    }
    conditions.sort_by(|left, right| left.type_.cmp(&right.type_));
}

/// Whether a condition is True; `None` if it is absent.
#[must_use]
pub fn holds(conditions: &[Condition], kind: ConditionType) -> Option<bool> {
    kind.find(conditions).map(|it| it.status == "True")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(kind: ConditionType, truth: ConditionStatus, message: &str) -> Verdict {
        Verdict {
            kind,
            truth,
            reason: Reason::AsWanted,
            message: message.to_owned(),
        }
    }

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    #[test]
    fn only_a_change_of_status_moves_the_transition_time() {
        let mut conditions = Vec::new();
        let ready = ConditionType::Ready;
        merge(
            &mut conditions,
            &[verdict(ready, ConditionStatus::False, "one")],
            Some(1),
            at(10),
        );
        merge(
            &mut conditions,
            &[verdict(ready, ConditionStatus::False, "two")],
            Some(2),
            at(20),
        );
        assert_eq!(conditions[0].last_transition_time, Time(at(10)));
        assert_eq!(conditions[0].message, "two");
        assert_eq!(conditions[0].observed_generation, Some(2));
        merge(
            &mut conditions,
            &[verdict(ready, ConditionStatus::True, "two")],
            Some(2),
            at(30),
        );
        assert_eq!(conditions[0].last_transition_time, Time(at(30)));
    }

    #[test]
    fn the_same_verdicts_in_another_order_make_the_same_status() {
        let verdicts: Vec<Verdict> = ConditionType::of_pipeline()
            .map(|kind| verdict(kind, ConditionStatus::True, "so"))
            .collect();
        let mut forward = Vec::new();
        merge(&mut forward, &verdicts, None, at(1));
        let mut backward = Vec::new();
        let reversed: Vec<Verdict> = verdicts.into_iter().rev().collect();
        merge(&mut backward, &reversed, None, at(1));
        assert_eq!(forward, backward);
        assert_eq!(holds(&forward, ConditionType::Ready), Some(true));
    }

    #[test]
    fn conditions_of_others_are_left_alone() {
        let foreign = Condition {
            last_transition_time: Time(at(5)),
            message: String::new(),
            observed_generation: None,
            reason: "Theirs".to_owned(),
            status: "True".to_owned(),
            type_: "example.com/Blessed".to_owned(),
        };
        let mut conditions = vec![foreign.clone()];
        merge(
            &mut conditions,
            &[verdict(ConditionType::Ready, ConditionStatus::True, "")],
            None,
            at(9),
        );
        assert!(conditions.contains(&foreign));
    }
}
