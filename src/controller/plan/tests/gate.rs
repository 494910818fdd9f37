//! Who may be taken away: by a roll, because it is stuck, and by whoever drains nodes.

use std::time::Duration;

use super::scene::{Scene, blank, follower, loaded, master, orphan, syncing, unheard};
use crate::{
    controller::{
        observe::{ClaimFacts, MainContainer},
        plan::{
            input::view::GroupView,
            pods::disruption::{may_be_evicted, may_lose, removal},
            step::Removal,
        },
    },
    redis_client::node::{LastSave, NodeReport, Product},
};

/// All pods are of revision r1, and r2 is wanted.
fn stale(data: u16) -> Scene {
    let mut scene = Scene::settled(data, 3);
    scene.live(data, "r2", 3);
    scene
}

/// Why the pod of an ordinal has to stay; nothing if it may go.
fn refusal(scene: &Scene, ordinal: u16) -> String {
    let now = GroupView::of(&scene.desired, &scene.observed);
    let pod = scene
        .observed
        .data
        .iter()
        .find(|pod| pod.ordinal == ordinal);
    may_lose(&now, pod.unwrap()).err().unwrap_or_default()
}

fn is_closed(scene: &Scene) -> bool {
    may_be_evicted(&GroupView::of(&scene.desired, &scene.observed)).is_err()
}

/// What may be wrong with a group of three, and what is said of it when pod 2 is to go.
type Trouble = (&'static str, fn(&mut Scene));

const TROUBLES: [Trouble; 15] = [
    ("pipeline-tea-1 is being deleted", |scene| {
        scene.pod(1).facts.terminating = true;
    }),
    ("pipeline-tea-1 is not ready", |scene| {
        scene.pod(1).facts.ready = false;
    }),
    ("pipeline-tea-1 does not exist", |scene| {
        scene.observed.data.remove(1);
    }),
    ("pipeline-tea-1 is not in sync", |scene| {
        scene.data(1, blank());
    }),
    ("pipeline-tea-1 is not in sync", |scene| {
        scene.data(1, syncing(0));
    }),
    ("pipeline-tea-1 is not in sync", |scene| {
        scene.data(1, follower(2, 100));
    }),
    ("pipeline-tea-1 is not in sync", |scene| scene.mute_data(1)),
    ("pipeline-tea-1 is not in sync", |scene| {
        scene.data(1, unheard(0));
    }),
    ("too few Dukes monitor pipeline-tea-1", |scene| {
        for index in [0, 1] {
            scene.report(index).nodes.remove(1);
        }
    }),
    ("the master does not respond", |scene| scene.mute_data(0)),
    ("the master does not respond", |scene| {
        scene.data(0, loaded(7));
    }),
    ("the Dukes are performing a failover", |scene| {
        scene.report(2).failover_state = "wait_promotion".to_owned();
    }),
    ("the Dukes are performing a failover", |scene| {
        for index in [0, 1] {
            scene.report(index).flags = vec!["s_down".to_owned()];
        }
    }),
    ("too few Dukes have election state", |scene| {
        scene.mute_duke(1);
        scene.report(2).memory = false;
    }),
    ("too few Dukes agree on the master", |scene| {
        for index in [0, 1] {
            scene.report(index).config_epoch = 4;
            scene.report(index).master = None;
        }
    }),
];

#[test]
fn nobody_is_taken_away_while_anything_is_missing() {
    assert_eq!(refusal(&stale(3), 2), "");
    assert_eq!(refusal(&stale(3), 1), "");
    for (index, (why, spoil)) in TROUBLES.into_iter().enumerate() {
        let mut scene = stale(3);
        spoil(&mut scene);
        let said = refusal(&scene, 2);
        assert!(said.contains(why), "{index}: {why}: {said}");
        assert!(
            !scene.deleted().contains(&"pipeline-tea-2".to_owned()),
            "{index}: {why}"
        );
    }
}

/// What the kubelet sees closes the budget by itself: a pod that is not ready is the one that may be
/// evicted, if the others are complete.
#[test]
fn nobody_is_evicted_while_pods_that_are_ready_lack_data() {
    assert!(!is_closed(&stale(3)));
    for (index, (why, spoil)) in TROUBLES.into_iter().enumerate() {
        let mut scene = stale(3);
        spoil(&mut scene);
        let kubelet_sees = ["is being deleted", "is not ready", "does not exist"];
        let admission = "too few Dukes monitor";
        let is_ours = !kubelet_sees.iter().any(|observed| why.ends_with(observed));
        let is_ours = is_ours && !why.starts_with(admission);
        assert_eq!(is_closed(&scene), is_ours, "{index}: {why}");
    }
    let mut scene = stale(3);
    scene.data(2, syncing(0));
    scene.pod(2).facts.ready = false;
    assert!(!is_closed(&scene), "its own readiness counts against it");
}

#[test]
fn the_only_copy_is_not_evicted_and_a_volume_is_no_copy() {
    let mut scene = Scene::settled(1, 3);
    assert!(is_closed(&scene));
    scene.desired.pods.persists = true;
    assert!(!is_closed(&scene));
}

/// How the pod of an ordinal is taken away.
fn way(scene: &Scene, ordinal: u16) -> Removal {
    let now = GroupView::of(&scene.desired, &scene.observed);
    let pod = scene
        .observed
        .data
        .iter()
        .find(|pod| pod.ordinal == ordinal);
    removal(&now, pod.unwrap())
}

#[test]
fn the_budget_is_asked_wherever_somebody_who_drains_nodes_could_take_another_pod() {
    assert_eq!(way(&stale(2), 1), Removal::Eviction);
    let mut scene = stale(3);
    assert_eq!(way(&scene, 2), Removal::Eviction);
    // The budget does not let anybody go beside one that is not ready, and might not even let that one go.
    scene.crash(1);
    assert!(matches!(way(&scene, 1), Removal::Deletion { .. }));
    let mut scene = stale(3);
    scene.data(2, syncing(0));
    assert!(is_closed(&scene));
    assert!(matches!(way(&scene, 2), Removal::Deletion { .. }));
}

/// Killed in the middle, its server leaves the snapshot of minutes before.
#[test]
fn the_only_pod_has_the_time_that_its_server_needs_to_save() {
    let alone = |last_save: LastSave, keys: u64| {
        let mut scene = stale(1);
        scene.desired.pods.persists = true;
        let mut report = master(100);
        (report.last_save, report.keys) = (last_save, keys);
        scene.data(0, report);
        let Removal::Deletion { grace_period, .. } = way(&scene, 0) else {
            panic!("nobody else can take the only one");
        };
        (refusal(&scene, 0), grace_period, is_closed(&scene))
    };
    let may_go = String::new;
    let takes = |seconds| LastSave::Snapshot(Some(Duration::from_secs(seconds)));
    assert_eq!(alone(takes(10), 7), (may_go(), Some(3_600), false));
    let slow = alone(takes(11), 7);
    assert_eq!(slow, (may_go(), Some(3_600), true), "others give it 30");
    assert_eq!(alone(takes(0), 0), (may_go(), None, false));
    let unknown = alone(LastSave::Snapshot(None), 7);
    assert_eq!(unknown, (may_go(), Some(3_600), false));
    let (why, _, is_closed) = alone(LastSave::Fails, 7);
    assert!(why.contains("free space") && is_closed, "{why}");
    assert_eq!(alone(LastSave::Logged, 7).0, "");
}

/// Two are wanted, and there is one still: the StatefulSet was not changed, or nobody has heard of that yet.
#[test]
fn the_only_copy_is_not_evicted_while_a_second_one_is_only_wanted() {
    let mut scene = Scene::settled(1, 3);
    scene.desired.data = 2;
    assert!(is_closed(&scene));
}

#[test]
fn the_master_is_never_taken_away() {
    assert_eq!(refusal(&stale(3), 0), "pipeline-tea-0 is master");
    assert_eq!(refusal(&stale(2), 0), "pipeline-tea-0 is master");
}

#[test]
fn the_only_pod_is_replaced_if_its_data_stays_or_there_is_none() {
    let mut scene = stale(1);
    assert_eq!(scene.deleted(), [""; 0]);
    let report = scene.plan().status.waiting_for.join(" ");
    assert!(report.contains("spec.pipeline.replicas to 2"), "{report}");

    scene.desired.pods.persists = true;
    assert_eq!(scene.deleted(), ["pipeline-tea-0"]);

    let mut scene = stale(1);
    let mut empty = master(100);
    empty.keys = 0;
    scene.data(0, empty.clone());
    assert_eq!(scene.deleted(), ["pipeline-tea-0"]);
    empty.loading = true;
    scene.data(0, empty);
    assert_eq!(scene.deleted(), [""; 0]);
}

#[test]
fn the_only_pod_stays_while_its_server_does_not_save_whatever_the_spec_says() {
    for (name, value) in [("save", ""), ("shutdown-on-sigterm", "nosave")] {
        let (mut scene, mut report) = (stale(1), master(100));
        scene.desired.pods.persists = true;
        report.config.insert(name.to_owned(), value.to_owned());
        scene.data(0, report);
        assert!(refusal(&scene, 0).contains("has not applied the persistence settings"));
        assert!(is_closed(&scene));
    }
}

#[test]
fn the_last_one_is_not_replaced_before_the_others_have_been_scaled_away() {
    let mut scene = stale(3);
    scene.desired.data = 1;
    scene.desired.pods.persists = true;
    assert_eq!(scene.deleted(), [""; 0]);
}

/// Out of memory again and again, all of them but the master: each waits for a larger limit.
#[test]
fn replicas_that_are_down_do_not_hold_each_other_up() {
    let mut scene = stale(3);
    for ordinal in [1, 2] {
        scene.crash(ordinal);
    }
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
    scene.pod(2).facts.terminating = true;
    assert_eq!(scene.deleted(), [""; 0], "one at a time");
    let mut scene = stale(3);
    for ordinal in [1, 2] {
        scene.crash(ordinal);
    }
    scene.mute_data(0);
    assert_eq!(scene.deleted(), [""; 0], "the master has to be there");
}

/// A wrong command in a group of one, whose former pod was given up: the corrected template has to come.
#[test]
fn a_pod_that_never_had_the_data_is_replaced_although_the_master_is_gone() {
    let mut scene = stale(1);
    scene.crash(0);
    assert_eq!(scene.deleted(), [""; 0], "its directory may have the data");
    let facts = &mut scene.pod(0).facts;
    facts.uid = "later".to_owned();
    facts.role = None;
    for index in 0..3 {
        let report = scene.report(index);
        report.flags = vec!["o_down".to_owned()];
        report.master = Some(([10, 9, 9, 9], 6379).into());
    }
    assert_eq!(scene.deleted(), ["pipeline-tea-0"]);
}

/// A pod that is not of use to anybody is the first to be replaced, and the gate is no obstacle.
#[test]
fn a_broken_pod_is_replaced_before_those_that_serve() {
    let mut scene = stale(3);
    scene.crash(1);
    assert_eq!(scene.deleted(), ["pipeline-tea-1"]);
}

#[test]
fn pods_that_held_data_and_lost_their_processes_are_kept_without_a_master() {
    for label in [Some("replica".to_owned()), None] {
        let mut scene = stale(3);
        for ordinal in 0..3 {
            scene.crash(ordinal);
            scene.pod(ordinal).facts.role.clone_from(&label);
        }
        for index in 0..3 {
            scene.report(index).flags = vec!["o_down".to_owned()];
        }
        assert_eq!(scene.deleted(), [""; 0]);
    }
    // Out of memory while loading: not ready now, and everything is still in their directories.
    let mut scene = stale(3);
    for ordinal in 0..3 {
        scene.crash(ordinal);
    }
    scene.dukes_forget();
    assert_eq!(scene.deleted(), [""; 0]);
}

#[test]
fn of_pods_that_rest_on_their_volumes_one_shows_first_that_it_can_start() {
    let mut scene = stale(3);
    scene.desired.pods.persists = true;
    for ordinal in 0..3 {
        scene.crash(ordinal);
        scene.pod(ordinal).facts.claim = Some("data".to_owned());
    }
    for index in 0..3 {
        scene.report(index).flags = vec!["o_down".to_owned()];
    }
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
    scene.pod(2).facts.terminating = true;
    assert_eq!(scene.deleted(), [""; 0], "one at a time");
    let facts = &mut scene.pod(2).facts;
    facts.terminating = false;
    facts.revision = "r2".to_owned();
    facts.main = MainContainer::NeverRan;
    assert_eq!(
        scene.deleted(),
        [""; 0],
        "nobody knows whether it can start"
    );
    scene.pod(2).facts.main = MainContainer::Running;
    scene.data(2, loaded(7));
    assert_eq!(scene.deleted(), ["pipeline-tea-1"]);
}

#[test]
fn a_server_that_is_busy_beside_a_broken_exporter_is_not_down() {
    let mut scene = stale(3);
    for ordinal in 0..3 {
        scene.mute_data(ordinal);
        let facts = &mut scene.pod(ordinal).facts;
        facts.ready = false;
        facts.claim = Some("data".to_owned());
        facts.trouble = Some("container exporter waits: CrashLoopBackOff".to_owned());
    }
    assert_eq!(scene.deleted(), [""; 0]);
}

#[test]
fn pods_that_never_ran_are_replaced_at_once_also_without_a_master() {
    let mut scene = Scene::fresh(3, 3);
    scene.live(3, "r2", 3);
    for ordinal in 0..3 {
        scene.strand(ordinal);
    }
    for ordinal in [2, 1, 0] {
        assert_eq!(scene.deleted(), [format!("pipeline-tea-{ordinal}")]);
        scene.pod(ordinal).facts.terminating = true;
    }
    // The same in a group that lost all its pods, and its Dukes with them.
    let mut scene = stale(3);
    scene.strand(2);
    for ordinal in [0, 1] {
        scene.crash(ordinal);
    }
    scene.dukes_forget();
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
}

/// A directive that no server knows, at creation: the servers ran, and there never was any data.
#[test]
fn pods_of_a_group_that_never_had_a_master_are_replaced_when_they_are_of_no_use() {
    let mut scene = Scene::fresh(3, 3);
    scene.live(3, "r2", 3);
    for ordinal in 0..3 {
        scene.crash(ordinal);
    }
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);

    let mut scene = Scene::fresh(3, 3);
    scene.live(3, "r2", 3);
    for ordinal in 0..3 {
        scene.data(ordinal, loaded(7));
    }
    for index in [0, 1] {
        scene.mute_duke(index);
    }
    assert_eq!(scene.deleted(), [""; 0], "loaded from inherited volumes");
}

#[test]
fn whoever_is_being_made_master_is_not_replaced_in_the_same_pass() {
    let mut scene = Scene::fresh(3, 3);
    scene.live(3, "r2", 3);
    let steps = scene.steps();
    assert!(
        steps.iter().any(|step| step.starts_with("Promote")),
        "{steps:?}"
    );
    assert_eq!(scene.deleted(), [""; 0]);
}

#[test]
fn the_followers_of_a_lost_master_are_kept() {
    let mut scene = stale(3);
    scene.crash(0);
    scene.data(1, orphan(0, 100));
    scene.data(2, orphan(0, 90));
    scene.dukes_forget();
    assert_eq!(scene.deleted(), [""; 0]);
}

#[test]
fn a_pod_whose_process_has_ended_is_not_given_what_never_started() {
    let mut scene = stale(3);
    scene.strand(2);
    scene.pod(2).facts.revision = "r2".to_owned();
    scene.crash(1);
    assert_eq!(scene.deleted(), [""; 0]);
}

#[test]
fn a_stuck_pod_is_replaced_though_the_master_waits_for_it_to_leave() {
    let mut scene = stale(3);
    scene.data(0, follower(2, 100));
    scene.data(2, master(100));
    scene.dukes_know(2, 1, 6);
    scene.desired.data = 2;
    scene.strand(1);
    assert_eq!(scene.deleted(), ["pipeline-tea-1"]);
}

#[test]
fn pods_that_never_had_the_data_do_not_wait_for_each_other() {
    let mut scene = stale(3);
    for ordinal in [1, 2] {
        scene.data(ordinal, syncing(0));
        scene.pod(ordinal).facts.ready = false;
        scene.pod(ordinal).facts.role = None;
    }
    assert_eq!(scene.deleted(), [""; 0], "they had it once");
    scene.observed.status.data_nodes.truncate(1);
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
}

#[test]
fn a_volume_that_was_deleted_keeps_nothing() {
    let mut scene = stale(1);
    scene.desired.pods.persists = true;
    let mut claim = ClaimFacts {
        name: "data-pipeline-tea-0".to_owned(),
        uid: "volume".to_owned(),
        inherited: false,
        leaving: false,
        superseded: false,
        volume: crate::controller::observe::VolumeFacts::default(),
    };
    scene.pod(0).facts.claim = Some(claim.name.clone());
    scene.observed.claims.insert(0, claim.clone());
    assert_eq!(
        (refusal(&scene, 0).as_str(), is_closed(&scene)),
        ("", false)
    );
    claim.leaving = true;
    scene.observed.claims.insert(0, claim);
    assert!(refusal(&scene, 0).contains("is marked for deletion"));
    assert!(is_closed(&scene));
}

/// Either product reads what older servers of its own kind write; of the other's only what was written before they parted.
#[test]
fn a_server_that_cannot_read_the_masters_data_is_told_of() {
    use Product::{Redis, Valkey};
    let reads = |own: (Product, &str), masters: (Product, &str)| {
        let mut scene = Scene::settled(3, 3);
        let of = |mut report: NodeReport, (product, version): (Product, &str)| {
            (report.product, report.version) = (product, version.to_owned());
            report
        };
        scene.data(0, of(master(100), masters));
        scene.data(1, of(syncing(0), own));
        let now = GroupView::of(&scene.desired, &scene.observed);
        now.why_unreadable(&scene.observed.data[1]).is_none()
    };
    assert!(reads((Redis, "8.0.2"), (Redis, "7.0.15")));
    assert!(reads((Redis, "8.0.2"), (Redis, "8.2.1")));
    assert!(!reads((Redis, "7.0.15"), (Redis, "8.0.2")));
    assert!(reads((Valkey, "8.1.1"), (Redis, "7.2.4")));
    assert!(!reads((Valkey, "8.1.1"), (Redis, "8.0.2")));
    assert!(reads((Redis, "8.0.2"), (Valkey, "8.1.1")));
    assert!(!reads((Redis, "8.0.2"), (Valkey, "9.0.0")));
}

/// The master was lost in the midst of an upgrade, and one that was upgraded has taken its place.
#[test]
fn replicas_that_cannot_read_the_masters_data_do_not_hold_each_other_up() {
    let mut scene = stale(3);
    for (ordinal, mut report) in (0..).zip([master(100), syncing(0), syncing(0)]) {
        report.version = if ordinal == 0 { "8.0.2" } else { "7.0.15" }.to_owned();
        // A server throws its data away before it finds that it cannot read the copy.
        report.keys *= u64::from(ordinal == 0);
        scene.data(ordinal, report);
        scene.pod(ordinal).facts.ready = ordinal == 0;
    }
    assert_eq!(scene.deleted(), ["pipeline-tea-2"]);
}
