//! What the operator remembers of one Pipeline between two passes.
//!
//! Only what saves requests or measures how long something has lasted. All of it may be lost at
//! any time, by a restart or a takeover, without a wrong decision: at worst a pass waits again.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    time::{Duration, Instant},
};

use jiff::Timestamp;

pub use self::unkept::Unkept;
pub(crate) use self::zones::Nodes;
use super::observe::{Kubelet, Observation, incident::Incidents, warning::Warning};
use crate::{
    api::names::Names,
    kubernetes::{
        backoff::{Refusal, doubled},
        drift::baseline::Baselines,
        kind::{Kind, ObjectId},
    },
    redis_client::duke::Member,
};

mod admissions;
mod exhaustion;
mod fill;
mod refused_logins;
mod replication;
mod unkept;
mod zones;

/// How long a data node is left alone that was told something about TLS: it may not have the files yet.
const TLS_PAUSE: Duration = Duration::from_secs(5);

/// How often an object that somebody else keeps changing is put back before it is left alone.
const REPAIRS_MAX: u32 = 3;

/// How long an object that somebody else keeps changing is left alone at first; twice as long when
/// it was changed again after that.
const TRUCE: Duration = Duration::from_mins(1);

/// How long it is left alone at most. What lies further apart has nothing to do with each other.
const LONGEST_TRUCE: Duration = Duration::from_mins(10);

/// Orders to move a master that lie further apart have nothing to do with each other.
const MOVES_APART: Duration = Duration::from_mins(5);

/// A directive of one process of a data node.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct Setting {
    /// The process.
    pub run_id: String,
    /// The directive.
    pub directive: String,
}

impl Setting {
    /// An application's user, which a configuration file declares by the directive `user <name>`.
    #[must_use]
    pub fn of_user(run_id: &str, name: &str) -> Self {
        Self {
            run_id: run_id.to_owned(),
            directive: format!("user {name}"),
        }
    }
}

/// What came of setting a directive.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Attempt {
    /// The value that was sent.
    pub value: String,
    /// The server's words if it refused.
    pub refusal: Option<String>,
}

/// An object that was not as wanted although it was written so, and what we did about it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Drift {
    /// The field that differs now; nothing when it was as wanted at the last look.
    pub field: Option<String>,
    /// How often it was put back without a long time of peace between.
    pub repairs: u32,
    /// When it was put back last.
    pub repaired: Instant,
    /// Whether the API server has yet to accept that.
    pub is_pending: bool,
}

impl Drift {
    /// Whether somebody changes it whenever we do.
    #[must_use]
    pub fn is_contested(&self) -> bool {
        self.repairs >= REPAIRS_MAX
    }

    /// How long it is left alone after it was put back last.
    fn truce(&self) -> Duration {
        let again = self.repairs.saturating_sub(REPAIRS_MAX);
        doubled(TRUCE, again, LONGEST_TRUCE)
    }
}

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

/// An order to move the master that a Duke has taken.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AcceptedMove {
    /// Where the master was.
    pub from: SocketAddr,
    /// Why it was to be moved; a sentence.
    pub why: String,
    /// When the Duke took the order.
    pub at: Instant,
    /// How many in a row were taken to move the master from there, this one included.
    pub attempts: u32,
}

impl AcceptedMove {
    /// Whether another order is for the same master, and of the same occasion.
    #[must_use]
    pub fn is_repeated_by(&self, from: SocketAddr, now: Instant) -> bool {
        self.from == from && now.saturating_duration_since(self.at) < MOVES_APART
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

/// How long what was said of kubelets is not asked for again; they renew their Leases every ten seconds.
const KUBELET_PAUSE: Duration = Duration::from_secs(1);

/// The same while nothing changes, at most: a group may wait for a person for days.
const LONGEST_KUBELET_PAUSE: Duration = Duration::from_secs(8);

/// What was found out about nodes' kubelets.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Inquiry {
    /// What each of them had said.
    pub found: BTreeMap<String, Kubelet>,
    at: Instant,
    /// How often in a row the same was found.
    repeated: u32,
}

impl Inquiry {
    /// What is found now, after what was `known`.
    #[must_use]
    pub fn of(found: BTreeMap<String, Kubelet>, known: Option<&Self>, now: Instant) -> Self {
        let same = known.filter(|known| known.found == found);
        Self {
            found,
            at: now,
            repeated: same.map_or(0, |known| known.repeated.saturating_add(1)),
        }
    }

    /// Whether it still tells enough of these nodes.
    #[must_use]
    pub fn answers(&self, nodes: &[String], now: Instant) -> bool {
        let pause = doubled(KUBELET_PAUSE, self.repeated, LONGEST_KUBELET_PAUSE);
        let is_fresh = now.saturating_duration_since(self.at) < pause;
        is_fresh && nodes.iter().all(|node| self.found.contains_key(node))
    }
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

/// The memory of one Pipeline.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    /// Since when the group has nobody who could be master without a seeding.
    pub leaderless_since: Option<Instant>,
    /// Since when a majority of Dukes holds the master for lost and makes nobody master in its place.
    pub unfit_since: Option<Instant>,
    /// Whether the operator [reached](Observation::is_in_reach) the group when it last looked.
    pub is_in_reach: Option<bool>,
    /// Whether a request to one of its pods timed out then.
    pub(crate) is_unresponsive: bool,
    /// Who has left and is of record still, where writes are confirmed.
    pub departure: Option<Departure>,
    /// Since when a group of one pod has had no room for the replica that it borrows.
    pub(crate) no_room_since: Option<Instant>,
    /// Since when the group has had the pods of a deleted StatefulSet.
    pub(crate) old_pods_since: Option<Instant>,
    /// What was tried against one node's holding a majority of the Dukes.
    pub crowding: Option<Crowding>,
    /// The last status that was not kept as it was written.
    pub unkept: Option<Box<Unkept>>,
    /// The last generation that was begun, and its Dukes.
    pub seeding: Option<(u64, Vec<Member>)>,
    /// When a Duke was last asked to move the master.
    pub failover_asked: Option<Instant>,
    /// Where the master was when this process last saw its pod alive.
    pub living_master: Option<SocketAddr>,
    /// The last order to move the master that a Duke has taken, whoever wanted it.
    pub accepted_move: Option<AcceptedMove>,
    /// The order to move the master to a pod that is being followed.
    pub switchover: Option<SwitchoverOrder>,
    /// Live objects that were compared with what was wanted: version and hash.
    pub verified: BTreeMap<ObjectId, (String, String)>,
    /// Directives that were set or refused.
    pub attempts: BTreeMap<Setting, Attempt>,
    /// Since when pods may have older files than the Secrets that they mount.
    pub stale_files_since: Option<Timestamp>,
    /// Since when Services and Dukes have sent clients to the gate (`true`), or to the servers' own ports.
    pub(crate) routes_moved: Option<(bool, Instant)>,
    /// When the archiver last served its status.
    pub(crate) archiver_seen: Option<Timestamp>,
    /// The mover pods that have served their status, by UID, and since when they no longer do.
    pub(crate) silent_movers: BTreeMap<String, Option<Timestamp>>,
    /// When data nodes were last told something about TLS.
    pub told_of_tls: BTreeMap<SocketAddr, Instant>,
    /// What the cluster's controllers complain of, by the uid of the object.
    pub warnings: BTreeMap<String, Warning>,
    /// The hash of each object as it was written last.
    pub written: BTreeMap<ObjectId, String>,
    /// What admission rewrote in the objects.
    pub(crate) baselines: Baselines,
    /// Objects that somebody else changed.
    pub drifts: BTreeMap<ObjectId, Drift>,
    /// Requests to the API server that were not accepted, by what they are about.
    pub refusals: BTreeMap<String, Refusal>,
    /// How many passes in a row have failed.
    pub failed_passes: u32,
    /// What was found when the kubelets of vanished data nodes were asked about last.
    pub kubelets: Option<Inquiry>,
    /// Volume claims that were there before the group's StatefulSet was made, by uid.
    pub older_claims: BTreeSet<String>,
    /// What was known of the kubelets of vanished data nodes when these were first missed, by the
    /// pod's uid: whatever is new was said after the pod was gone.
    pub missed: BTreeMap<String, Missed>,
    /// The node IDs of a shard's servers that every other master was seen to know.
    pub(crate) joined: BTreeSet<String>,
    /// Since when a starting shard has had a master that is not in its Services.
    pub(crate) joining_since: Option<Instant>,
    /// Whether a shard's promotion is due, which needs the views of all other servers.
    pub(crate) awaits_survey: bool,
    /// What the agents reported last.
    pub(crate) incidents: Incidents,
    /// The master's write rate and failing full syncs.
    pub(crate) replication: replication::Replication,
    /// The logins that the master has refused.
    pub(crate) refused_logins: refused_logins::RefusedLogins,
    /// The servers that are at `maxmemory` or `maxclients`.
    pub(crate) exhaustion: exhaustion::Exhaustion,
    /// How fast the master's memory fills, in a group that may grow.
    pub(crate) fill: fill::Fill,
    /// The zones of the nodes that the pods run on.
    pub(crate) zones: zones::Zones,
    /// Whether the API server would admit the pods that the operator is about to create.
    pub(crate) admissions: admissions::Admissions,
}

impl Memory {
    /// Marks claims that were there before the StatefulSet. One that was written from a copy has the labels of those that it
    /// makes, and may be of the same second as the Pipeline.
    pub fn mark_older_claims(&mut self, seen: &mut Observation, names: &Names) {
        let stateful_set = ObjectId {
            kind: Kind::StatefulSet,
            name: names.data(),
        };
        let is_made =
            seen.live.contains_key(&stateful_set) || self.written.contains_key(&stateful_set);
        if !is_made {
            let uids = seen.claims.values().map(|claim| claim.uid.clone());
            self.older_claims = uids.collect();
        }
        for claim in seen.claims.values_mut() {
            claim.inherited |= self.older_claims.contains(&claim.uid);
        }
    }

    /// Whether this generation was begun, and for these very Dukes.
    #[must_use]
    pub fn is_seeding(&self, generation: u64, members: &[Member]) -> bool {
        let begun = self.seeding.as_ref();
        begun.is_some_and(|(known, dukes)| *known == generation && dukes == members)
    }

    /// Notes that a data node was told something about TLS, and forgets those that may be told again.
    pub fn note_told_of_tls(&mut self, node: SocketAddr, now: Instant) {
        self.told_of_tls
            .retain(|_, sent| now.saturating_duration_since(*sent) < TLS_PAUSE);
        self.told_of_tls.insert(node, now);
    }

    /// Whether a data node may be told something about TLS again.
    #[must_use]
    pub fn may_tell_of_tls(&self, node: SocketAddr, now: Instant) -> bool {
        let sent = self.told_of_tls.get(&node);
        sent.is_none_or(|sent| now.saturating_duration_since(*sent) >= TLS_PAUSE)
    }

    /// How long something has lasted at `now`.
    #[must_use]
    pub fn lasted(since: Option<Instant>, now: Instant) -> Duration {
        since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
    }

    /// Notes since when the pods of a deleted StatefulSet have been seen.
    pub(crate) fn note_old_pods(&mut self, seen: &Observation) {
        let since = self.old_pods_since.unwrap_or(seen.at);
        self.old_pods_since = (!seen.old_pods.is_empty()).then_some(since);
    }

    /// Notes that a field of an object is not as it was written; says whether to write it again.
    ///
    /// Somebody who changes it whenever we do is not fought: after a few attempts the object is
    /// left alone for a while.
    pub fn may_repair(&mut self, id: &ObjectId, field: String, now: Instant) -> bool {
        let drift = self.drifts.entry(id.clone()).or_insert(Drift {
            field: None,
            repairs: 0,
            repaired: now,
            is_pending: false,
        });
        drift.field = Some(field);
        if drift.is_pending {
            return true;
        }
        let passed = now.saturating_duration_since(drift.repaired);
        if drift.is_contested() && passed < drift.truce() {
            return false;
        }
        drift.repairs = if passed >= LONGEST_TRUCE && !drift.is_contested() {
            1
        } else {
            drift.repairs.saturating_add(1)
        };
        (drift.repaired, drift.is_pending) = (now, true);
        true
    }

    /// Notes that the API server has accepted an object with this hash.
    pub fn note_written(&mut self, id: ObjectId, hash: &str) {
        if let Some(drift) = self.drifts.get_mut(&id) {
            drift.is_pending = false;
        }
        self.written.insert(id, hash.to_owned());
    }

    /// Notes that an object is as it was written.
    pub fn is_as_written(&mut self, id: &ObjectId, now: Instant) {
        if let Some(drift) = self.drifts.get_mut(id) {
            (drift.field, drift.is_pending) = (None, false);
            if now.saturating_duration_since(drift.repaired) >= LONGEST_TRUCE {
                self.drifts.remove(id);
            }
        }
    }

    /// Whether an object of this Pipeline's names belongs to somebody else.
    #[must_use]
    pub fn is_foreign(&self, id: &ObjectId) -> bool {
        self.refusals
            .get(&id.to_string())
            .is_some_and(|refusal| refusal.is_foreign)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::kind::Kind;

    #[test]
    fn kubelets_of_which_nothing_is_heard_are_asked_about_ever_more_seldom() {
        let nodes = ["node-1".to_owned()];
        let found: BTreeMap<_, _> = [("node-1".to_owned(), Kubelet::NotReady)].into();
        let begun = Instant::now();
        let mut known: Option<Inquiry> = None;
        let asked: Vec<u64> = (0..32)
            .filter(|second| {
                let now = begun + Duration::from_secs(*second);
                if known
                    .as_ref()
                    .is_some_and(|known| known.answers(&nodes, now))
                {
                    return false;
                }
                known = Some(Inquiry::of(found.clone(), known.as_ref(), now));
                true
            })
            .collect();
        assert_eq!(asked, [0, 1, 3, 7, 15, 23, 31]);
        let now = begun + Duration::from_secs(32);
        let known = known.unwrap();
        assert!(known.answers(&nodes, now));
        assert!(!known.answers(&["node-2".to_owned()], now));
        let news = Inquiry::of(
            [("node-1".to_owned(), Kubelet::Gone)].into(),
            Some(&known),
            now,
        );
        assert!(!news.answers(&nodes, now + Duration::from_secs(1)));
    }

    #[test]
    fn what_is_changed_again_and_again_is_put_back_ever_more_seldom() {
        let id = ObjectId {
            kind: Kind::Service,
            name: "duke-oolong".to_owned(),
        };
        let begun = Instant::now();
        let mut memory = Memory::default();
        let repaired: Vec<u64> = (0..4000)
            .filter(|second| {
                let now = begun + Duration::from_secs(*second);
                let may = memory.may_repair(&id, "spec.type".to_owned(), now);
                may.then(|| memory.note_written(id.clone(), "a")).is_some()
            })
            .collect();
        assert_eq!(
            repaired,
            [0, 1, 2, 62, 182, 422, 902, 1502, 2102, 2702, 3302, 3902]
        );
    }
}
