//! A group of one pod in the modelled cluster: its agent, drains, and the pods that it borrows.

use std::{collections::BTreeSet, sync::Arc};

use rand::{SeedableRng as _, rngs::ChaCha8Rng};
use serde_json::{Value, json};

use super::{
    Edits, Focus,
    cluster::{Cluster, State},
    edit, heal, storage,
    world::World,
};
use crate::{
    api::{Durability, Phase, label, names::Names},
    controller::{
        observe::{
            Observation,
            one_pod::{Host, OnePodFacts, is_resized},
        },
        tests::api::merge,
    },
    kubernetes::kind::Object,
    render::one_pod::Stage,
};

pub(super) const FIRST: &str = "pipeline-tea-0";

/// The first pod's agent. A running pod's files lag one step behind the ConfigMap.
#[derive(Default)]
pub(super) struct Agent {
    uid: String,
    mounted: Option<Stage>,
    next: Option<Stage>,
}

impl Agent {
    fn is_permitted(&self) -> bool {
        matches!(self.mounted, Some(Stage::Offered | Stage::InUse))
    }

    /// Gives up the permission at SIGTERM.
    pub(super) fn withdraw(&mut self) {
        self.mounted = Some(Stage::Withdrawn);
    }
}

impl Cluster {
    pub(super) fn run_agent(&mut self, stage: Option<Stage>) {
        let first = self.pod(FIRST).filter(|it| it.runs());
        // The kubelet no longer refreshes the files of a terminating pod.
        if first.as_ref().is_some_and(|it| it.facts.terminating) {
            return;
        }
        let Some(uid) = first.map(|it| it.facts.uid.clone()) else {
            self.one_pod = Agent::default();
            return;
        };
        let is_new = uid != self.one_pod.uid;
        self.one_pod = Agent {
            uid,
            mounted: if is_new { stage } else { self.one_pod.next },
            next: stage,
        };
        if is_new && self.one_pod.is_permitted() {
            self.promote(0);
        }
    }

    pub(super) fn one_pod_facts(&self, observed: &Observation) -> OnePodFacts {
        let first = self.pods.iter().find(|it| it.facts.name == FIRST);
        let node = first.and_then(|it| it.facts.node.as_ref());
        let is_cordoned = node.is_some_and(|it| self.cordoned.contains(it));
        let agent = &self.one_pod;
        OnePodFacts {
            is_resized: is_resized(
                first.map(|it| &it.applied),
                observed.stateful_set(&Names::new("tea")),
            ),
            host: if is_cordoned {
                Host::Draining
            } else {
                Host::Usable
            },
            confirmed: agent
                .is_permitted()
                .then_some(Stage::Offered)
                .or(agent.mounted),
        }
    }

    /// Deletes the master's pod gracefully, and returns its UID.
    pub(super) fn terminate_master(&mut self) -> Option<String> {
        let facts = &self.master()?.facts;
        let (name, uid) = (facts.name.clone(), facts.uid.clone());
        self.note(&format!("the user deletes {name}"));
        self.terminate(&name);
        Some(uid)
    }

    /// A second master needs a second server while the agent may promote the first.
    pub(super) fn check_single_master(&self) -> Result<(), String> {
        let has_second = self.pods.iter().any(|it| !it.is_duke && it.index > 0);
        if has_second && self.one_pod.is_permitted() {
            return Err("a second server exists while the agent may promote the first".to_owned());
        }
        Ok(())
    }
}

fn spec(has_volume: bool) -> Value {
    let limits = json!({ "limits": { "memory": "256Mi" } });
    let mut spec =
        json!({ "pipeline": { "replicas": 1, "resources": limits }, "duke": { "replicas": 0 } });
    if has_volume {
        spec["pipeline"]["storage"] = storage(1 << 30);
    }
    spec
}

/// Runs a test with and without a volume, and with and without an operator that restarts at every step.
fn each_way(test: impl Fn(&mut Run)) {
    for (has_volume, restarts) in [(false, false), (false, true), (true, false), (true, true)] {
        test(&mut Run::new(has_volume, restarts));
    }
}

struct Run {
    world: World,
    has_volume: bool,
    restarts: bool,
}

impl Run {
    fn new(has_volume: bool, restarts: bool) -> Self {
        let mut world = World::new();
        world.apply(spec(has_volume));
        heal(&mut world).unwrap();
        assert!(
            !world.cluster.trace.contains("duke-tea-"),
            "{}",
            world.cluster.trace
        );
        world.cluster.write_data();
        world.tick().unwrap();
        Self {
            world,
            has_volume,
            restarts,
        }
    }

    fn patch(&mut self, patch: &Value) {
        let mut spec = self.world.spec.clone();
        merge(&mut spec, patch);
        self.world.apply(spec);
    }

    /// Reconciles until the condition holds. Unless `may_stop`, a master with the data must serve throughout.
    #[track_caller]
    fn until(&mut self, may_stop: bool, mut is_done: impl FnMut(&mut World, bool) -> bool) {
        for _ in 0..100 {
            if self.restarts {
                self.world.restart_operator();
            }
            let is_active = self.world.tick().unwrap();
            let cluster = &self.world.cluster;
            assert!(
                may_stop || cluster.has_data(),
                "no master serves the data\n{}",
                cluster.trace
            );
            if is_done(&mut self.world, is_active) {
                return;
            }
        }
        self.world.cluster.describe();
        panic!("no progress\n{}", self.world.cluster.trace);
    }

    #[track_caller]
    fn rests(&mut self, may_stop: bool) {
        self.until(may_stop, |world, is_active| {
            !is_active
                && world.status().phase == Some(Phase::Ready)
                && world.cluster.is_complete(&world.spec)
        });
    }

    #[track_caller]
    fn assert_alone(&self) {
        let cluster = &self.world.cluster;
        let claims = usize::from(self.world.had_volumes);
        assert_eq!(
            (cluster.pods.len(), cluster.claims.len()),
            (1, claims),
            "{}",
            cluster.trace
        );
        assert!(
            cluster.one_pod.is_permitted() && cluster.has_data(),
            "{}",
            cluster.trace
        );
    }

    fn first_uid(&mut self) -> String {
        self.world.cluster.pod(FIRST).unwrap().facts.uid.clone()
    }

    /// Cordons the first pod's node, and evicts the pod once its PDB allows that.
    fn drain(&mut self, may_stop: bool) {
        let node = self.world.cluster.pod(FIRST).unwrap().facts.node.clone();
        self.world.cluster.cordoned.extend(node);
        self.until(may_stop, |world, _| world.allows_eviction());
        self.world.cluster.remove(FIRST);
        self.world.cluster.run_group();
    }

    fn reason(&self) -> String {
        self.world.status().phase_reason.clone().unwrap_or_default()
    }
}

#[test]
fn each_kind_of_change_borrows_a_replica_and_gives_it_back() {
    for patch in [
        json!({ "pipeline": { "image": "redis:7.4" } }),
        json!({ "pipeline": { "config": { "databases": 4 } } }),
        json!({ "pipeline": { "storage": { "size": "1Gi", "storageClassName": "fast" } } }),
    ] {
        each_way(|run| {
            let before = run.first_uid();
            run.patch(&patch);
            run.rests(false);
            assert_ne!(
                run.first_uid(),
                before,
                "{patch}\n{}",
                run.world.cluster.trace
            );
            run.assert_alone();
        });
    }
}

/// `helm upgrade --wait` returns at the first `Ready`.
#[test]
fn an_update_is_not_ready_until_the_duke_is_returned() {
    each_way(|run| {
        let is_ready = |world: &mut World| world.status().phase == Some(Phase::Ready);
        run.patch(&json!({ "pipeline": { "image": "redis:7.4" } }));
        run.until(false, |world, _| world.cluster.pods.len() == 3);
        run.until(false, |world, _| is_ready(world));
        run.assert_alone();
    });
}

#[test]
fn a_drain_waits_for_the_replica_which_serves_until_the_first_pod_is_back() {
    each_way(|run| {
        for _ in 0..3 {
            assert_eq!(run.world.allows_eviction(), run.has_volume);
            run.drain(false);
            if run.has_volume {
                run.until(false, |_, is_active| !is_active);
                assert_eq!(run.world.status().master.as_deref(), Some("pipeline-tea-1"));
                assert!(!run.world.allows_eviction());
            } else {
                run.rests(false);
            }
            run.world.cluster.cordoned.clear();
            run.rests(false);
            run.assert_alone();
        }
    });
}

#[test]
fn a_pod_without_a_volume_can_be_evicted_only_if_its_spec_accepts_the_loss() {
    for patch in [
        json!({ "pipeline": { "storage": { "emptyDir": {} } } }),
        json!({ "pipeline": { "config": { "maxmemory-policy": "allkeys-lru" } } }),
    ] {
        let mut run = Run::new(false, false);
        assert!(!run.world.allows_eviction());
        run.patch(&patch);
        run.rests(false);
        assert!(run.world.allows_eviction(), "{patch}");
    }
}

#[test]
fn a_terminating_pod_serves_until_a_borrowed_replica_has_taken_over() {
    each_way(|run| {
        let before = run.first_uid();
        run.world.cluster.terminate(FIRST);
        run.until(false, |world, _| world.cluster.ended.contains(&before));
        run.rests(false);
        run.assert_alone();
    });
}

/// Deletes the pod, and then whichever pod is master after each number of reconciles, until the group has come to rest before that.
fn delete_twice(has_volume: bool, is_operator_slow: bool) {
    let mut deleted = BTreeSet::new();
    for reconciles in 1.. {
        let mut run = Run::new(has_volume, reconciles % 2 == 0);
        let first = run.world.cluster.terminate_master().unwrap();
        let (mut left, mut is_at_rest) = (reconciles, false);
        run.until(false, |world, _| {
            left -= 1;
            is_at_rest =
                world.cluster.is_complete(&world.spec) && !world.cluster.is_in_transition();
            left == 0
        });
        let uid = run.world.cluster.terminate_master().unwrap();
        if is_operator_slow {
            run.world.stall_operator();
        }
        run.until(false, |world, _| world.cluster.ended.contains(&uid));
        run.rests(false);
        run.assert_alone();
        deleted.insert((uid.starts_with(FIRST), uid == first));
        if is_at_rest {
            break;
        }
    }
    // The first pod, the borrowed one, and the first pod's successor.
    assert_eq!(deleted.len(), 3, "{deleted:?}");
}

#[test]
fn a_second_deletion_hands_over_at_every_stage() {
    delete_twice(false, false);
    delete_twice(true, false);
}

#[test]
fn a_pod_without_a_volume_hands_over_at_every_stage_if_the_operator_is_slow() {
    delete_twice(false, true);
}

#[test]
fn a_terminating_namespace_ends_the_wait_for_a_replica() {
    for (has_volume, is_paused) in [(false, false), (false, true), (true, false)] {
        let mut run = Run::new(has_volume, false);
        run.patch(&json!({ "paused": is_paused }));
        run.world.cluster.faults.is_namespace_terminating = true;
        run.world.cluster.terminate_master();
        for _ in 0..3 {
            run.world.tick().unwrap();
        }
        let cluster = &run.world.cluster;
        assert!(cluster.pods.is_empty(), "{}", cluster.trace);
    }
}

#[test]
fn the_group_is_fenced_from_the_replicas_first_sync_until_it_is_returned() {
    for explicit in [None, Some(Durability::Async)] {
        let mut run = Run::new(false, false);
        run.patch(&json!({ "durability": explicit, "pipeline": { "image": "redis:7.4" } }));
        let mut had_copy = false;
        run.until(false, |world, _| {
            // The status describes the cluster as it was before this reconcile.
            let expected = if had_copy {
                explicit.unwrap_or(Durability::Bounded)
            } else {
                Durability::Async
            };
            let (class, cluster) = (world.status().durability, &world.cluster);
            assert_eq!(class, Some(expected), "{}", cluster.trace);
            let mut pods = cluster.pods.iter();
            had_copy = pods.any(|it| !it.is_duke && it.index == 1 && it.has_data);
            let has_borrowed = cluster.trace.contains("pipeline-tea-1 is master");
            has_borrowed && world.status().phase == Some(Phase::Ready)
        });
        run.assert_alone();
    }
}

#[test]
fn a_terminating_pod_of_a_paused_group_stops_like_a_plain_one() {
    let mut run = Run::new(true, false);
    run.patch(&json!({ "paused": true }));
    run.until(false, |_, is_active| !is_active);
    let before = run.first_uid();
    run.world.cluster.terminate(FIRST);
    run.world.tick().unwrap();
    assert_ne!(run.first_uid(), before, "{}", run.world.cluster.trace);
    run.until(true, |world, _| world.cluster.has_data());
    run.assert_alone();
}

#[test]
fn a_bad_edit_costs_only_the_borrowed_pod() {
    for patch in [
        json!({ "pipeline": { "image": "redis:typo" } }),
        json!({ "pipeline": { "customConfig": ["no-such-directive 1"] } }),
        json!({ "pipeline": { "resources": { "limits": { "memory": "64Gi" } } } }),
        json!({ "pipeline": { "resources": { "limits": null, "requests": { "memory": "64Gi" } } } }),
    ] {
        for has_volume in [false, true] {
            let mut run = Run::new(has_volume, false);
            run.patch(&patch);
            let end = run.world.cluster.time.as_second() + 900;
            run.until(false, |world, _| world.cluster.time.as_second() > end);
            run.world.apply(spec(has_volume));
            run.rests(false);
            run.assert_alone();
        }
    }
}

#[test]
fn one_edit_makes_a_full_group_and_another_takes_it_back() {
    each_way(|run| {
        run.patch(&json!({ "pipeline": { "replicas": 3 }, "duke": { "replicas": 3 } }));
        run.rests(false);
        assert!(!run.world.cluster.one_pod.is_permitted());
        run.world.apply(spec(run.has_volume));
        run.rests(false);
        // A scale-down keeps volumes, apart from the one that the next borrowed replica would overwrite.
        run.world.cluster.claims.remove(&2);
        run.assert_alone();
    });
}

#[test]
fn without_room_only_a_pod_with_a_volume_restarts_in_place() {
    for (has_volume, spare_pods) in [(false, 0), (false, 1), (true, 0), (true, 1)] {
        let mut run = Run::new(has_volume, false);
        let before = run.first_uid();
        run.world.cluster.set_quotas(Some(spare_pods), None);
        run.patch(&json!({ "pipeline": { "image": "redis:7.4" } }));
        let end = run.world.cluster.time.as_second() + 90;
        run.until(false, |world, _| world.cluster.time.as_second() > end);
        let reason = run.reason();
        assert!(
            reason.contains("there is no room") && reason.contains("exceeded quota"),
            "{reason}"
        );
        if !has_volume {
            let end = run.world.cluster.time.as_second() + 900;
            run.until(false, |world, _| world.cluster.time.as_second() > end);
            assert_eq!(run.first_uid(), before);
            run.world.cluster.set_quotas(Some(2), None);
        }
        run.rests(has_volume);
        assert_ne!(run.first_uid(), before);
        run.assert_alone();
    }
}

#[test]
fn the_only_node_can_be_drained_after_a_while_if_the_pod_has_a_volume() {
    let mut run = Run::new(true, false);
    run.world.cluster.cordoned = ["node-a", "node-b", "node-c"].map(str::to_owned).into();
    run.until(false, |world, _| {
        let reason = world.status().phase_reason.as_ref();
        reason.is_some_and(|it| it.contains("there is no room"))
    });
    assert!(!run.world.allows_eviction());
    run.drain(false);
    run.world.cluster.cordoned.clear();
    run.rests(true);
    run.assert_alone();
}

#[test]
fn the_borrowed_masters_volume_is_awaited_even_if_the_stateful_set_has_lost_it() {
    let mut run = Run::new(true, false);
    run.drain(false);
    run.until(false, |_, is_active| !is_active);
    let cluster = &mut run.world.cluster;
    // The first volume has missed the later writes.
    cluster.claims.get_mut(&0).unwrap().has_data = false;
    cluster.cordoned.clear();
    for name in cluster
        .pods
        .iter()
        .map(|it| it.facts.name.clone())
        .collect::<Vec<_>>()
    {
        cluster.remove(&name);
    }
    for object in run.world.scene.observed.live.values_mut() {
        if let Object::StatefulSet(set) = object {
            Arc::make_mut(set).spec.replicas = Some(1);
            Arc::make_mut(set)
                .metadata
                .annotations
                .as_mut()
                .unwrap()
                .remove(label::HASH);
        }
    }
    run.rests(true);
    run.assert_alone();
}

#[test]
fn a_recreated_pod_serves_before_the_operator_acts_and_needs_no_acknowledgement() {
    each_way(|run| {
        if !run.has_volume {
            run.patch(&json!({ "pipeline": { "storage": { "emptyDir": {} } } }));
            run.rests(false);
        }
        run.world.cluster.remove(FIRST);
        (0..4).for_each(|_| run.world.run_cluster());
        assert_eq!(run.world.cluster.pod(FIRST).unwrap().state, State::Master);
        assert_eq!(run.world.cluster.has_data(), run.has_volume);
        run.rests(!run.has_volume);
    });
}

#[test]
fn a_pause_borrows_nothing_and_hibernation_keeps_the_data() {
    let mut run = Run::new(true, false);
    run.patch(&json!({ "paused": true, "pipeline": { "image": "redis:7.4" } }));
    run.until(false, |_, is_active| !is_active);
    run.assert_alone();
    run.patch(&json!({ "paused": false }));
    run.until(false, |world, _| {
        world.status().master.as_deref() == Some("pipeline-tea-1")
    });
    for _ in 0..2 {
        run.patch(&json!({ "hibernated": true }));
        run.until(true, |world, _| {
            world.status().phase == Some(Phase::Hibernated)
        });
        run.patch(&json!({ "hibernated": false }));
        run.rests(true);
        run.assert_alone();
    }
}

#[test]
fn an_automatic_update_borrows_a_replica() {
    let mut run = Run::new(false, false);
    run.patch(&json!({ "maintenance": { "autoUpdate": true } }));
    run.rests(false);
    let before = run.first_uid();
    run.world.upgrade_operator("duke:newer", None);
    run.until(false, |world, _| {
        let mut conditions = world.status().conditions.iter();
        conditions.any(|it| it.reason == "UpdateCompleted")
    });
    assert_ne!(run.first_uid(), before);
    run.assert_alone();
}

#[test]
fn random_edits_never_make_two_masters_and_can_be_taken_back() {
    let edits = Edits::load();
    let focus = Focus {
        spec: Value::Null,
        spare_pods: None,
        spare_mebibytes: None,
        restarts: 0.1,
        upgrade: None,
        patches: vec![
            json!({ "pipeline": { "replicas": 3 }, "duke": { "replicas": 3 } }),
            json!({ "pipeline": { "replicas": 1 }, "duke": { "replicas": 0 } }),
            json!({ "pipeline": { "replicas": 1 }, "duke": { "replicas": 1 } }),
            json!({ "pipeline": { "image": "redis:7.4" } }),
            json!({ "pipeline": { "image": "redis:typo" } }),
            json!({ "pipeline": { "config": { "databases": 4 } } }),
            json!({ "pipeline": { "resources": { "limits": { "memory": "384Mi" } } } }),
        ],
    };
    let seeds = std::env::var("ONE_POD_SEEDS").map_or(16, |it| it.parse().unwrap());
    for seed in 0..seeds {
        let (rng, has_volume) = (&mut ChaCha8Rng::seed_from_u64(seed), seed % 2 == 1);
        let Run { mut world, .. } = Run::new(has_volume, false);
        let ended = (0..4).try_for_each(|_| edit(&mut world, &edits, Some(&focus), rng));
        let mut good = spec(has_volume);
        if world.had_volumes {
            let sizes = world
                .cluster
                .claims
                .values()
                .filter_map(|it| it.facts.volume.capacity);
            good["pipeline"]["storage"] = storage(sizes.max().unwrap_or(0).max(1 << 30));
        }
        world.apply(good);
        let ended = ended.and_then(|()| heal(&mut world));
        world.cluster.describe();
        assert!(
            ended.is_ok() && world.cluster.has_data(),
            "seed {seed}: {ended:?}\n{}",
            world.cluster.trace
        );
    }
}
