//! The progress of a bootstrap, a switchover and a membership change.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use crate::redis_client::duke::Member;

/// An order to move the master to a pod, from when it was first seen until it is answered.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SwitchoverOrder {
    /// As it was written.
    pub order: String,
    /// When it was first seen.
    pub since: Instant,
    /// Whether a Duke was asked to follow it.
    pub asked: bool,
    /// Why the Duke that was asked last did not, in its words.
    pub refusal: Option<String>,
}

impl SwitchoverOrder {
    /// One that was just seen.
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

/// A time in which one node holds a majority of the Dukes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Crowding {
    /// When it began, or a Duke was last made anew because of it.
    pub since: Instant,
    /// How often one was.
    pub attempts: u32,
}

/// What a node had said when a data node of record was first missed there.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Missed {
    /// When its kubelet had renewed its Lease, if it was asked.
    pub renewed: Option<String>,
    /// The uids of the group's pods that ran there.
    pub running: BTreeSet<String>,
}

/// Pods that were scaled away, and how far the master had written when they were found gone: they have confirmed no more.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Departure {
    /// The pods' uids.
    pub pods: Vec<String>,
    /// The master's stream of writes.
    pub history: String,
    /// Its offset.
    pub offset: u64,
}

/// The progress of a bootstrap, a switchover and a membership change.
#[derive(Clone, Debug, Default)]
pub struct MasterState {
    /// Since when the group has nobody who could be master without a seeding.
    pub leaderless_since: Option<Instant>,
    /// Since when a majority of Dukes holds the master for lost and makes nobody master in its place.
    pub unfit_since: Option<Instant>,
    /// Who has left and is of record still, where writes are confirmed.
    pub departure: Option<Departure>,
    /// What was tried against one node's holding a majority of the Dukes.
    pub crowding: Option<Crowding>,
    /// The last generation that was begun, and its Dukes.
    pub seeding: Option<(u64, Vec<Member>)>,
    /// The order to move the master to a pod that is being followed.
    pub switchover: Option<SwitchoverOrder>,
    /// What was known of the kubelets of vanished data nodes when these were first missed, by the
    /// pod's uid: whatever is new was said after the pod was gone.
    pub missed: BTreeMap<String, Missed>,
    /// The node IDs of a shard's servers that every other master was seen to know.
    pub(crate) joined: BTreeSet<String>,
    /// Since when a starting shard has had a master that is not in its Services.
    pub(crate) joining_since: Option<Instant>,
    /// Whether a shard's promotion is due, which needs the views of all other servers.
    pub(crate) awaits_survey: bool,
}

impl MasterState {
    /// Whether this generation was begun, and for these very Dukes.
    #[must_use]
    pub fn is_seeding(&self, generation: u64, members: &[Member]) -> bool {
        let begun = self.seeding.as_ref();
        begun.is_some_and(|(known, dukes)| *known == generation && dukes == members)
    }
}
