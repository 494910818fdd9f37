//! The progress of a bootstrap, a switchover and a membership change.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use crate::redis_client::duke::Member;

/// A switchover request, from when it was first seen until it is answered.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SwitchoverOrder {
    /// The annotation's value.
    pub order: String,
    /// When it was first seen.
    pub since: Instant,
    /// Whether a Duke was asked to execute it.
    pub asked: bool,
    /// The error from the last Duke that was asked.
    pub refusal: Option<String>,
}

impl SwitchoverOrder {
    /// A request that was first seen at `since`.
    #[must_use]
    pub fn new(order: &str, since: Instant) -> Self {
        Self {
            order: order.to_owned(),
            since,
            asked: false,
            refusal: None,
        }
    }
}

/// A period in which one node holds a majority of the Dukes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Crowding {
    /// When it began, or a Duke was last evicted because of it.
    pub since: Instant,
    /// The number of those evictions.
    pub attempts: u32,
}

/// The state of a node when a recorded data pod was first found missing from it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Missed {
    /// The renewal time of the kubelet's Lease, if that was read.
    pub renewed: Option<String>,
    /// The uids of the group's pods that ran there.
    pub running: BTreeSet<String>,
}

/// Pods that were scaled away, with the master's position when they were found gone. They confirmed no later write.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Departure {
    /// The pods' uids.
    pub pods: Vec<String>,
    /// The master's replication ID.
    pub history: String,
    /// Its offset.
    pub offset: u64,
}

/// The progress of a bootstrap, a switchover and a membership change.
#[derive(Clone, Debug, Default)]
pub struct MasterState {
    /// Since when the group has needed a bootstrap to get a master.
    pub leaderless_since: Option<Instant>,
    /// Since when a majority of the Dukes has considered the master down without promoting a replica.
    pub unfit_since: Option<Instant>,
    /// The pods that were scaled away but still count as witnesses of confirmed writes.
    pub departure: Option<Departure>,
    /// The attempts to spread Dukes that are concentrated on one node.
    pub crowding: Option<Crowding>,
    /// The last generation whose bootstrap has begun, and its Dukes.
    pub seeding: Option<(u64, Vec<Member>)>,
    /// The switchover request in progress.
    pub switchover: Option<SwitchoverOrder>,
    /// The state of each vanished data pod's node when the pod was first found missing, by the pod's uid. Any change shows that
    /// the kubelet was alive after that.
    pub missed: BTreeMap<String, Missed>,
    /// The node IDs of a shard's servers that every other master was seen to know.
    pub(crate) joined: BTreeSet<String>,
    /// Since when a starting shard has had a master that is not in its Services.
    pub(crate) joining_since: Option<Instant>,
    /// Whether a shard's promotion is due, which needs the views of all other servers.
    pub(crate) awaits_survey: bool,
}

impl MasterState {
    /// Whether a bootstrap of this generation has begun, with exactly these Dukes.
    #[must_use]
    pub fn is_seeding(&self, generation: u64, members: &[Member]) -> bool {
        let begun = self.seeding.as_ref();
        begun.is_some_and(|(known, dukes)| *known == generation && dukes == members)
    }
}
