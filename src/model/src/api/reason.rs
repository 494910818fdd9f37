//! The table of condition and event reasons of Pipelines and sharded Pipelines. The planner, events, `docs/conditions.md`
//! and the compatibility test are all derived from it.
//!
//! A reason that needs action also needs a row in `src/controller/plan/tests/edits/remedies.yaml`, which tests its advice.

#![expect(missing_docs, reason = "the remaining names explain themselves")]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use pipeline_mover_api::Cause;

use self::{
    Ends::{Externally, Itself, User, UserOrItself},
    Event::{NoEvent, Normal, NormalOnce, Warning, WarningAs, WarningIfFalse, WarningOnce},
    Section::{Action, Backup, Caution, Info, Maintenance, Sharded, ShardedEvent, Transient},
};

/// The columns of the table.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The text in the API. It cannot change after a release.
    pub name: &'static str,
    pub ends: Ends,
    pub event: Event,
    /// Markdown, for `docs/conditions.md`.
    pub meaning: &'static str,
    pub section: Section,
}

/// What resolves the state that a reason describes. It matters only while a condition that `Ready` requires is False for
/// this reason.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Ends {
    /// The operator or the cluster may end it at any moment, so the operator reconciles often.
    Itself,
    /// A request or another controller ends it. It is not a fault, and the operator only polls.
    Externally,
    /// Only a user can end it. The group is `Degraded`, and the operator only polls.
    User,
    /// Like `User`, but it may also end without a change that the operator watches.
    UserOrItself,
}

/// The event to publish when a condition changes to this reason, or keeps it with a new message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Event {
    NoEvent,
    Normal,
    Warning,
    WarningIfFalse,
    /// A warning with another reason.
    WarningAs(&'static str),
    /// A normal event, published only for an advisory condition, and not repeated when the message changes.
    NormalOnce,
    /// A warning, published only for an advisory condition, and not repeated when the message changes.
    WarningOnce,
}

/// The section of `docs/conditions.md`, with the remedy where it lists one.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Section {
    Action(&'static str),
    Backup(&'static str),
    Maintenance,
    Caution(&'static str),
    Transient,
    Info,
    Sharded,
    ShardedEvent,
}

macro_rules! reasons {
    ($($name:ident $(as $text:literal)?: $ends:expr, $event:expr, $meaning:literal, $section:expr;)*) => {
        /// Why a condition has its status, or why a `ShardedPipeline` has an event.
        #[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
        pub enum Reason {
            $($name,)*
        }

        impl Reason {
            pub const ALL: &[Self] = &[$(Self::$name),*];
        }

        static ROWS: &[Row] = &[$(Row {
            name: [$($text,)? stringify!($name)][0],
            ends: $ends,
            event: $event,
            meaning: $meaning,
            section: $section,
        },)*];
    };
}

const FIX_PASSWORD: Section = Action("See [Authentication](passwords.md#troubleshooting)");
const FIX_RESOURCES: Section = Action("See the [runbook](runbooks/PipelineResourcesExhausted.md)");
const FIX_SOURCE: Section = Action("See [Standby](standby.md#troubleshooting)");
const FIND_MASTER: Section = Action("See [No master](troubleshooting.md#no-master)");
const OPEN_BUS: Section = Action("If it persists, allow port 16379 between data pods");
const READ_JOB: Section = Backup("Read its events and log; check its memory limit");
const MATCH_SOURCE: Section = Backup("Use the source's image, modules and memory limit");
const RESIZE: Section = Caution("See [sizing](sizing.md)");
const PIN: Section = Caution("[Pin a supported version](upgrades.md)");

reasons! {
    AsWanted: Itself, NoEvent, "The desired state is reached", Info;
    InForce: Itself, NoEvent, "The promise of `Synchronous` holds", Info;
    ReadOnly: Itself, NoEvent, "`spec.readOnly` makes the master reject writes", Info;
    Paused: Externally, NoEvent, "Changes to pods and volumes are held back", Info;
    Hibernating: Itself, NoEvent, "The pods are stopping for hibernation", Info;
    Hibernated: Itself, NoEvent, "No pod runs, and the volumes are kept", Info;
    UpdateAvailable: Itself, NoEvent, "A restart would apply an [operator upgrade](upgrades.md#upgrade-the-operator)", Info;
    PutBack: Itself, WarningAs("SecretChanged"), "The operator reverted an edited password", Info;
    PasswordOverwritten: Itself, Normal, "The previous password stays valid for a day", Info;
    SingleNode: Itself, NoEvent, "All data pods share a node; review [scheduling](scheduling.md)", Info;
    SingleZone: Itself, NoEvent, "All data pods share a zone, or one of three or more zones has most Dukes", Info;
    Accepted: Itself, NoEvent, "You acknowledged a data loss, or a group of one pod lost data that its spec does not keep", Info;

    InvalidSpec: User, WarningAs("SpecRefused"), "The spec has errors, such as a memory limit of `256m` for `256Mi`",
        Action("Correct the named fields");
    NoMaster: Itself, NoEvent, "The newest data may be on a missing pod", FIND_MASTER;
    NeedsDecision: UserOrItself, WarningIfFalse, "The operator cannot identify the newest data", FIND_MASTER;
    SwitchoverRequired: Externally, NoEvent,
        "A [supervised update](operations.md#supervised-updates) or [manual failover](operations.md#turn-off-automatic-failover) waits",
        Action("Run `kubectl pipeline switchover`");
    NoMajority: Itself, NoEvent, "Too few Dukes respond", Action("Check their pods, and any NetworkPolicy");
    WaitingForReplicas: Itself, Warning, "A `Synchronous` master holds all replies, because too few replicas confirm",
        Action("Restore a replica");
    Bypassed: UserOrItself, Warning, "A client of a `Synchronous` group connects to a pod directly",
        Action("[Point it at the Service](synchronous.md#connect)");
    SeededWithLess: Itself, NoEvent, "The group recovered with data missing",
        Action("[Restore or acknowledge](troubleshooting.md#data-is-missing)");
    ExistingData: Itself, WarningIfFalse, "`bootstrap` or `standby` would overwrite data, or the group's backups are newer than its \
        [`bootstrap`](disaster-recovery.md#restore-an-earlier-state) or [PVCs](disaster-recovery.md#outdated-pvcs)",
        Action("Remove the section, or annotate with `kubernetes.lol/accept-data-loss=replace`. For PVCs, follow the message");
    SourceUnavailable: Itself, WarningIfFalse, "A standby cannot use its source", FIX_SOURCE;
    SourceChanged: Itself, WarningIfFalse, "A standby's source has other data", FIX_SOURCE;
    PodsStuck: UserOrItself, WarningIfFalse, "A pod cannot be scheduled or run", Action("Fix the quoted error");
    MemoryFull: User, Warning, "The master is at `maxmemory` and cannot evict", FIX_RESOURCES;
    ConnectionsExhausted: User, Warning, "A server is at `maxclients`", FIX_RESOURCES;
    DiskFull: User, Warning, "A server cannot write its AOF or RDB file", FIX_RESOURCES;
    VolumeDeleted: User, Warning, "A running pod's PVC is being deleted",
        Action("[Move the pods to new PVCs](storage.md#recover-from-deleted-pvcs)");
    ClusterDown: Itself, Warning, "A shard's master reaches at most half of the masters, or has just started",
        Action("Repair the named shards");
    MasterNotJoined: Itself, Warning,
        "A shard's master has not met another shard's master, or is still learning the slots", OPEN_BUS;
    ReplicaNotJoined: Itself, Warning, "A shard's replica has not met another shard's master", OPEN_BUS;
    SlotMismatch: Itself, Warning, "A shard's master holds other slots than the slot map assigns",
        Action("See the ShardedPipeline's status");
    SyncFailing: User, Warning, "Full syncs keep failing", Action("Fix the named cause");
    Diverged: User, Warning, "A replica of another version could not apply writes",
        Action("Pin the master's image, then delete the replica's PVC and pod");
    IncompatibleImage: User, Warning, "The new image cannot read the data",
        Action("Revert the image. For Valkey, [use a standby](redis-to-valkey.md)");
    MemoryLimitTooLow: User, Warning, "The data does not fit the new limit", Action("Raise it, with any `growTo.memory`, or delete keys");
    DirectiveRefused: User, WarningIfFalse, "A server rejected a directive", Action("Correct it");
    UnsupportedPods: User, NoEvent, "The group has pods from before commit e64697aa, and the operator leaves it untouched",
        Action("[Update the pods](upgrades.md#pods-that-are-too-old)");
    Blocked: UserOrItself, WarningIfFalse, "An API request was rejected, [new pods would \
        be](operations.md#changes-that-kubernetes-would-reject), or a storage change, scale-up or hibernation cannot proceed",
        Action("Follow the message; check quotas, webhooks and RBAC");
    ForeignObject: User, WarningIfFalse, "An unrelated object has a required name",
        Action("Use another name, or delete the object if it is unused");
    Contested: User, WarningIfFalse, "Another controller keeps changing an object", Action("Find it with `--show-managed-fields`");
    PasswordUnusable: User, WarningIfFalse, "A password that the spec names cannot be read or used", FIX_PASSWORD;
    UserRefused: User, WarningIfFalse, "A server rejected a user's ACL rules", FIX_PASSWORD;
    RestartNeeded: User, WarningIfFalse, "A server can take a password or ACL rule only by a restart", FIX_PASSWORD;
    CertificateUnusable: User, WarningIfFalse, "The certificate is missing, invalid or expiring",
        Action("[Fix the Secret](tls.md#use-your-own-ca)");
    HostnamesNotCovered: User, Warning, "Your certificate lacks a [hostname](clients.md#hostnames)", Action("Add the names in the message");
    SecretChanged: User, WarningIfFalse, "`pipeline-<NAME>-users` was edited", Action("Revert the edit if the message asks");
    SecretLost: User, WarningIfFalse, "`pipeline-<NAME>-users` was lost", Action("Restore the Secret");
    CredentialsRefused: User, WarningIfFalse, "A server or Duke has different passwords", Action("Follow the message");

    StoreAccessDenied: Itself, WarningOnce, "Credentials are missing, wrong or insufficient",
        Backup("Fix the [Secret](backup.md#stores) or the bucket policy");
    BucketNotFound: Itself, WarningOnce, "The bucket does not exist", Backup("Correct its name, or create it");
    InvalidConfiguration: Itself, WarningOnce, "The store's settings are wrong", Backup("Correct them");
    StoreUnavailable: Itself, WarningOnce, "The store is unreachable or returns errors",
        Backup("Check `endpoint`, `region`, `caSecret` and egress policies");
    StoreFull: Itself, WarningOnce, "The volume or quota is exhausted", Backup("Enlarge it");
    StoreOwnedByOther: Itself, WarningOnce,
        "Another Pipeline, or a deleted one, wrote to the prefix. Backups may go to a [fork](disaster-recovery.md#diverged-groups)",
        Backup("Use a new prefix, or [`restoreWhenEmpty`](disaster-recovery.md)");
    ServerUnavailable: Itself, WarningOnce, "No server is reachable", Backup("Check the data pods and NetworkPolicies");
    NoReplica: Itself, WarningOnce, "No suitable replica is reachable", Backup("Check the data pods and NetworkPolicies");
    VerificationFailed: Itself, WarningOnce, "A new backup was corrupt and does not count",
        Backup("Take another; check the store if it recurs");
    BackupFailed: Itself, WarningOnce, "The Job was killed, evicted or timed out", READ_JOB;
    Interrupted: Itself, WarningOnce, "The mover was stopped before it finished", READ_JOB;
    Unknown: Itself, WarningOnce, "The mover reported a cause that this operator does not know", READ_JOB;
    BackupOverdue: Itself, WarningOnce,
        "A backup is incomplete an hour after its scheduled time (two outside UTC), or the last one is too old", Backup("Check the Jobs");
    PruneFailed: Itself, WarningOnce, "The backup is valid, but expired ones remain", Backup("Allow deletion under the prefix");
    AwaitingBackup: Itself, NoEvent, "The archive is new or has a gap", Backup("Wait, or take a backup if they are suspended");
    ArchiveLagging: Itself, WarningOnce, "The archive is over 30 seconds late",
        Backup("Check the store's latency and the archiver's CPU limit");
    Unobserved: Itself, WarningOnce, "The archiver does not answer the operator", Backup("Allow port 26390");
    BackupNotFound: Itself, WarningOnce, "The store does not contain the backup", Backup("Choose a listed backup");
    TargetNotRecoverable: Itself, WarningOnce, "The archive does not contain the target", Backup("Choose a listed time");
    ObjectDamaged: Itself, WarningOnce, "A file is corrupt or of another kind", Backup("Choose another backup or an earlier time");
    UnsupportedFormat: Itself, WarningOnce, "The data has a format that cannot be loaded", MATCH_SOURCE;
    LoadFailed: Itself, WarningOnce, "The servers failed to load the data", MATCH_SOURCE;

    // In ascending order of urgency, above `AsWanted`. `Maintained` shows the most urgent reason that applies.
    UpdateCompleted: Itself, NormalOnce, "An automatic update is done", Maintenance;
    UpdatePending: Itself, NormalOnce, "An automatic update is waiting", Maintenance;
    Growing: Itself, NormalOnce, "Memory or volumes are [growing](maintenance.md#growth)", Maintenance;
    Updating: Itself, NormalOnce, "An automatic update is running", Maintenance;
    UpdateStopped: Itself, WarningOnce, "The same update failed in the group that the message names", Maintenance;
    UpdateOverdue: Itself, WarningOnce, "The update has waited for 14 days, and missed a window", Maintenance;
    UpdateBlocked: Itself, WarningOnce, "The group has one data pod and Dukes, or supervised updates", Maintenance;
    GrowthTooSlow: Itself, WarningOnce, "The master evicted keys before memory had grown to `growTo`", Maintenance;
    GrowthLimitReached: Itself, WarningOnce, "Memory or volumes are filling up at `growTo`", Maintenance;
    GrowthBlocked: Itself, WarningOnce, "Memory or volumes cannot grow", Maintenance;
    UpdateFailed: Itself, WarningOnce, "The update [failed](maintenance.md#when-an-update-fails) in this group", Maintenance;

    OomKilled as "OOMKilled": Itself, Warning, "A server was OOM-killed within the last hour", RESIZE;
    NoMaxMemory: Itself, Warning, "The servers have a memory limit and no `maxmemory`", RESIZE;
    NoHeadroom: Itself, Warning, "The memory limit leaves too little room for forks and buffers", RESIZE;
    AboveRequest: Itself, Warning, "The data exceeds the memory request of pods without a limit", RESIZE;
    SpecWarning: Itself, Warning, "The spec has a likely mistake, such as a bare `auth:` or `tls:`",
        Caution("Follow the message of `SpecAccepted`");
    NoClientLimit: Itself, Warning, "Clients' buffers have no limit", Caution("Set [`clientsPercent`](overload.md#client-memory)");
    ClientsDisconnected: Itself, Warning, "The master disconnected clients at a buffer limit recently",
        Caution("Fix the client, or [raise the limit](overload.md#client-memory)");
    WritesDelayed: Itself, Warning, "Forks or a slow disk have [delayed writes](sizing.md#near-the-limit) several times in the last hour",
        Caution("Raise the memory limit to the size in the message");
    MemoryLow: Itself, Warning, "The master cannot evict, and has reached 85% of `maxmemory`",
        Caution("See the [runbook](runbooks/PipelineMemoryIsLow.md)");
    DiskLow: Itself, Warning, "A data directory or its node's disk is [almost full](overload.md#disk-space)",
        Caution("Expand the volume, or free space on the node");
    AddressPending: Itself, NoEvent,
        "An external Service has no load balancer address, or it is within `externalDelaySeconds`",
        Caution("[Check the Service's events](external-access.md#troubleshooting)");
    UnsupportedImage: Itself, Warning, "The image is faulty, outdated, untested or unpinned", PIN;
    MixedVersions: Itself, Warning, "One image tag runs several server versions", PIN;
    SourceWarning: Itself, NoEvent, "A check of a standby's source failed", Caution("Follow the message before promoting");
    DataSetAside: Itself, Warning, "A pod set a corrupt data file aside", Caution("Check its volume and node");

    FailingOver: Itself, NoEvent, "A failover or switchover is running", Transient;
    Seeding: Itself, NoEvent, "The operator is bootstrapping the group", Transient;
    Restoring: Itself, NoEvent, "A restore is running", Transient;
    Promoting: Itself, NoEvent, "A standby is being promoted", Transient;
    Syncing: Itself, NoEvent, "A replica is syncing or reconnecting", Transient;
    TooFewReplicas: Itself, NoEvent, "`min-replicas-to-write` is not met", Transient;
    NoMemory: Itself, NoEvent, "New Dukes have no election state yet. This is unrelated to RAM", Transient;
    Disagreement: Itself, NoEvent, "Some Dukes have not seen the last change", Transient;
    PodsStarting: Itself, NoEvent, "Pods are being created, scheduled or started", Transient;
    Scaling: Itself, NoEvent, "Pods are being added or removed", Transient;
    RollingUpdate: Itself, NoEvent, "Pods are being replaced", Transient;
    Resizing: Itself, NoEvent, "Pods are being resized in place", Transient;
    ExpandingVolumes: Externally, NoEvent, "The storage driver is expanding a volume", Transient;
    RestartPending: Itself, NoEvent, "A directive is waiting for pod restarts", Transient;
    NodeCrowded: Itself, NoEvent, "The Dukes need [rebalancing](scheduling.md#duke-rebalancing)", Transient;
    HostnamesPending: Itself, Warning, "A change of the announced [hostnames](clients.md#hostnames) is waiting", Transient;
    NotYet: Itself, NoEvent, "Work is in progress. On `Ready`, the message names the failing condition", Transient;

    SlotsUnserved: Itself, NoEvent, "On `Available`: a slot has no master", Sharded;
    Pending: Itself, NoEvent, "On `Ready`: the cluster is starting or being restored", Sharded;
    Resharding: Itself, NoEvent, "On `Ready`: a resharding is running", Sharded;
    Degraded: Itself, NoEvent, "On `Ready`: there is a fault or unacknowledged data loss", Sharded;
    Invalid: Itself, NoEvent, "On `Ready`: the spec was rejected", Sharded;
    Balanced: Itself, NoEvent, "On `Resharding`: no slots have to move", Sharded;
    MovingSlots: Itself, NoEvent, "On `Resharding`: slots are moving", Sharded;
    Waiting: Itself, NoEvent, "On `Resharding`: the next step waits for what the message names", Sharded;
    DataLost: User, Warning, "On `Resharding`: a shard reports a data loss", Sharded;
    InsufficientMemory: User, Warning, "On `Resharding`: the keys would not fit into the shards that receive them", Sharded;
    MigrationFailing: UserOrItself, Warning, "On `Resharding`: the copy of some slots keeps failing", Sharded;
    NameTaken: User, Warning, "On `Resharding`: an unrelated Pipeline has the name of a new shard", Sharded;

    ShardCreated: Itself, Normal, "A shard was added", ShardedEvent;
    ShardDeleted: Itself, Normal, "An empty shard was removed", ShardedEvent;
    ReshardingStarted: Itself, Normal, "A resharding began", ShardedEvent;
    ReshardingFinished: Itself, Normal, "A resharding ended", ShardedEvent;
    SlotsMoved: Itself, Normal, "One step moved its slots to the target shard", ShardedEvent;
    StepRolledBack: Itself, Warning, "A cut-over did not happen, so the source shard keeps the slots", ShardedEvent;
    HoldIgnored: Itself, Warning,
        "Slots changed their owner before the target's replicas were known to have the keys. If it recurs, use a tested server version",
        ShardedEvent;
    SlotMapRecovered: Itself, Normal, "A new ShardedPipeline took over an existing slot map", ShardedEvent;
    MasterSpread: Itself, Normal, "The operator requested a switchover to a node with fewer masters", ShardedEvent;
    Unreadable: Itself, Warning, "The ShardedPipeline needs a newer operator", ShardedEvent;
}

impl Reason {
    #[must_use]
    pub fn row(self) -> &'static Row {
        &ROWS[self as usize]
    }

    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.row().name
    }

    /// The reason of a stored condition, unless another version of the operator wrote one that is not in the table.
    #[must_use]
    pub fn of(condition: &Condition) -> Option<Self> {
        Self::named(&condition.reason)
    }

    fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|it| it.as_str() == name)
    }

    #[must_use]
    pub fn needs_user(self) -> bool {
        matches!(self.row().ends, User | UserOrItself)
    }

    /// Whether a restore or a standby with this reason is making progress.
    #[must_use]
    pub fn is_copying(self) -> bool {
        matches!(self, Self::Restoring | Self::Syncing | Self::Promoting)
    }

    /// Whether the condition `Maintained` is True with this reason.
    #[must_use]
    pub fn is_maintained(self) -> bool {
        self == Self::AsWanted || self.row().event == NormalOnce
    }
}

impl From<Cause> for Reason {
    fn from(cause: Cause) -> Self {
        Self::named(cause.reason()).unwrap_or(Self::Unknown)
    }
}
