//! Volumes that may hold data: who is waited for, and what becomes of data from before the Pipeline.

use super::{
    super::scene::{Scene, blank, last_master, node, orphan, recorded, restarted},
    appended, dukes_refuse,
    evidence::{claim, forgotten, replace},
    outcome,
};
use crate::{
    controller::{
        observe::{Answer, Lineage, Phase},
        plan::master::seeding::PATIENCE,
    },
    redis_client::{Error, history::History, node::NodeReport},
};

#[test]
fn every_volume_that_can_still_come_is_waited_for_and_then_a_human_is_asked() {
    let newest = restarted("lineage", 95, 9);
    let mut scene = forgotten([newest.clone(), restarted("lineage", 50, 5), blank()]);
    for ordinal in 0..3 {
        claim(&mut scene, ordinal, &format!("volume-{ordinal}"), false);
        replace(&mut scene, ordinal);
        let node = &mut scene.observed.status.data_nodes[usize::from(ordinal)];
        node.claim = Some(format!("volume-{ordinal}"));
    }
    // Its volume is attached late: it can be scheduled after twelve seconds and more.
    let late = &mut scene.pod(0).facts;
    late.phase = Phase::Pending;
    late.trouble = Some("unbound PersistentVolumeClaim".to_owned());
    scene.pod(0).answer = Answer::NotAsked;
    scene.observed.ended = [recorded(0).uid].into();
    let why =
        "pipeline-tea-0 may hold data and does not respond yet: unbound PersistentVolumeClaim";
    assert_eq!(outcome(&mut scene), format!("waits: {why}"));
    scene.wait(PATIENCE * 10);
    let said = outcome(&mut scene);
    assert!(
        said.starts_with(&format!("asks: {why}. To promote one pod")),
        "{said}"
    );
    assert!(
        said.contains("pipeline-tea-1: 5 keys, offset 50 of replication ID lineage"),
        "{said}"
    );
    scene.pod(0).facts.phase = Phase::Running;
    scene.data(0, newest);
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
}

/// As one that was written from a copy, with all labels, and applied with the Pipeline.
#[test]
fn a_volume_that_was_there_before_the_stateful_set_may_hold_data() {
    let mut scene = Scene::fresh(3, 3);
    claim(&mut scene, 0, "restored", false);
    let names = scene.desired.names.clone();
    let is_inherited = |scene: &mut Scene| {
        scene.state.mark_older_claims(&mut scene.observed, &names);
        scene.observed.claims[&0].inherited
    };
    assert!(!is_inherited(&mut scene), "it is of the StatefulSet");
    let live = std::mem::take(&mut scene.observed.live);
    assert!(is_inherited(&mut scene));
    scene.observed.live = live;
    claim(&mut scene, 0, "restored", false);
    assert!(is_inherited(&mut scene), "it is kept in mind");
}

/// The successor of a pod of an earlier Pipeline comes when that is gone.
#[test]
fn nobody_is_asked_while_pods_have_time_to_stop() {
    let newest = restarted("lineage", 95, 9);
    let mut scene = forgotten([newest, restarted("lineage", 50, 5), blank()]);
    claim(&mut scene, 0, "volume", true);
    scene.pod(0).facts.terminating = true;
    outcome(&mut scene);
    scene.wait(PATIENCE * 2);
    assert!(outcome(&mut scene).starts_with("asks: "));
    let later = scene.observed.time + jiff::SignedDuration::from_secs(10);
    scene.pod(0).facts.gone_by = Some(later);
    assert!(outcome(&mut scene).starts_with("waits: "));
}

#[test]
fn the_volume_of_a_pod_that_is_being_deleted_comes_back_with_its_successor() {
    let newest = restarted("lineage", 95, 9);
    let mut scene = forgotten([newest, restarted("lineage", 50, 5), blank()]);
    claim(&mut scene, 0, "volume", false);
    scene.observed.status.data_nodes[0].claim = Some("volume".to_owned());
    scene.pod(0).facts.terminating = true;
    let waits = "waits: pipeline-tea-0 is being deleted, and its replacement will reuse its volume";
    assert_eq!(outcome(&mut scene), waits);
    // Its kubelet is dead: there will be no successor.
    let long_ago = scene.observed.time - jiff::SignedDuration::from_secs(60);
    scene.pod(0).facts.gone_by = Some(long_ago);
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
}

/// Between the end of a pod and its successor there is nobody to ask.
#[test]
fn the_volume_of_a_pod_that_has_ended_comes_back_with_its_successor() {
    let newest = restarted("lineage", 95, 9);
    let mut scene = forgotten([newest, restarted("lineage", 50, 5), blank()]);
    claim(&mut scene, 0, "volume", false);
    scene.observed.status.data_nodes[0].claim = Some("volume".to_owned());
    scene.pod(0).facts.phase = Phase::Over;
    scene.pod(0).answer = Answer::NotAsked;
    scene.observed.ended = [recorded(0).uid].into();
    let waits = "waits: pipeline-tea-0 does not exist yet, and its volume may hold data";
    assert_eq!(outcome(&mut scene), waits);
}

#[test]
fn a_pod_that_is_not_made_yet_is_waited_for_if_its_volume_may_hold_data() {
    let mut scene = forgotten([blank(), restarted("lineage", 50, 5), blank()]);
    claim(&mut scene, 0, "volume", false);
    scene.observed.status.data_nodes[0].claim = Some("volume".to_owned());
    scene.observed.ended = [recorded(0).uid].into();
    scene.observed.data.retain(|pod| pod.ordinal != 0);
    let said = outcome(&mut scene);
    assert!(
        said.starts_with("waits: pipeline-tea-0 does not exist yet"),
        "{said}"
    );
    // A claim that was made anew has nothing.
    claim_of_missing(&mut scene, "another");
    assert_eq!(outcome(&mut scene), "pipeline-tea-1");
}

fn claim_of_missing(scene: &mut Scene, uid: &str) {
    if let Some(claim) = scene.observed.claims.get_mut(&0) {
        uid.clone_into(&mut claim.uid);
    }
}

#[test]
fn volumes_from_before_the_pipeline_are_all_looked_at_first() {
    let mut scene = Scene::fresh(3, 3);
    claim(&mut scene, 2, "restored", true);
    scene.mute_data(2);
    let said = outcome(&mut scene);
    assert!(
        said.starts_with("waits: pipeline-tea-2 may hold data"),
        "{said}"
    );
    scene.wait(PATIENCE * 10);
    assert!(outcome(&mut scene).starts_with("asks: pipeline-tea-2"));
    scene.data(2, appended(2, 9));
    assert_eq!(outcome(&mut scene), "pipeline-tea-2");
    // New volumes of a new group are empty.
    let mut scene = Scene::fresh(3, 3);
    claim(&mut scene, 2, "new", false);
    scene.mute_data(2);
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
}

#[test]
fn of_two_restored_volumes_with_unrelated_histories_none_is_chosen() {
    let mut scene = Scene::fresh(3, 3);
    for ordinal in [0, 1] {
        claim(&mut scene, ordinal, "restored", true);
        scene.data(ordinal, appended(ordinal, 9));
    }
    assert!(outcome(&mut scene).starts_with("asks: the servers' data cannot be compared"));
}

#[test]
fn a_last_master_of_another_volume_is_not_the_last_master() {
    let mut scene = forgotten([appended(0, 50), appended(1, 60), blank()]);
    claim(&mut scene, 0, "another", false);
    scene.observed.status.data_nodes[0].claim = Some("volume".to_owned());
    replace(&mut scene, 0);
    assert!(outcome(&mut scene).starts_with("asks: "));
    claim(&mut scene, 0, "volume", false);
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
    scene.observed.status.last_master = Some(last_master(1));
    assert_eq!(outcome(&mut scene), "pipeline-tea-1");
}

/// What stands beside a node's data.
pub(super) fn noted(note: &str) -> Answer<Lineage> {
    Answer::Given(Lineage::read(note).unwrap_or_default())
}

/// What a server says that has read a snapshot back.
pub(super) fn snapshot(stream: &str, offset: u64) -> NodeReport {
    NodeReport {
        history: History {
            id: stream.to_owned(),
            ..History::default()
        },
        offset,
        ..appended(0, 9)
    }
}

#[test]
fn a_snapshot_counts_whose_server_was_pointed_at_the_master_just_before_its_end() {
    let mut scene = Scene::settled(3, 3);
    let pointed = NodeReport {
        role: orphan(0, 0).role,
        ..snapshot("a", 95)
    };
    for (ordinal, report) in (0..).zip([snapshot("a", 50), pointed, snapshot("a", 90)]) {
        scene.data(ordinal, report);
    }
    scene.dukes_know(0, 1, 5);
    scene.pod(0).facts.ip = Some(node(20).ip());
    dukes_refuse(&mut scene, "nobody may become master");
    assert_eq!(outcome(&mut scene), "pipeline-tea-1");
}

/// Who becomes master of a group that is made anew over volumes with this data and these notes.
fn made_anew(volumes: &[(NodeReport, &str)]) -> String {
    let mut scene = Scene::fresh(volumes.len().try_into().unwrap(), 3);
    for (ordinal, (report, note)) in (0..).zip(volumes) {
        claim(&mut scene, ordinal, "kept", true);
        scene.data(ordinal, report.clone());
        scene.pod(ordinal).lineage = noted(note);
    }
    outcome(&mut scene)
}

#[test]
fn an_agent_that_may_know_of_newer_data_is_waited_for() {
    let mut scene = forgotten([appended(0, 50), appended(1, 60), blank()]);
    scene.pod(0).lineage = noted("master log a");
    let message = "timed out".to_owned();
    let address = node(1);
    scene.pod(1).lineage = Answer::Missing(Error::Unreachable { address, message });
    let said = outcome(&mut scene);
    assert!(
        said.starts_with("waits: the agent of pipeline-tea-1"),
        "{said}"
    );
    // One of an earlier version has no notes.
    let message = "not found".to_owned();
    scene.pod(1).lineage = Answer::Missing(Error::Answered { address, message });
    assert_eq!(outcome(&mut scene), "pipeline-tea-0");
}

/// As after a backup of the cluster was restored, or when everything was lost while the operator was away.
#[test]
fn notes_that_speak_against_the_status_leave_the_choice_to_a_person() {
    let asks = "asks: the servers' data cannot be compared";
    for (last, other, expected) in [
        ("master log a", "master log b a", asks),
        ("master log a", "replica log b a", asks),
        // The same stream, or nothing that is known of it: the status decides.
        ("master log a", "replica log a", "pipeline-tea-0"),
        ("replica log a", "master log a", "pipeline-tea-0"),
        ("master log b a", "master log a", "pipeline-tea-0"),
        ("master log a", "master log c", "pipeline-tea-0"),
        ("", "", "pipeline-tea-0"),
    ] {
        let mut scene = forgotten([appended(0, 50), appended(1, 60), blank()]);
        scene.pod(0).lineage = noted(last);
        scene.pod(1).lineage = noted(other);
        let found = outcome(&mut scene);
        assert!(found.starts_with(expected), "{last}, {other}: {found}");
    }
}

/// A Pipeline made anew knows nothing of its volumes; the notes beside the data do.
#[test]
fn notes_beside_the_data_say_whose_is_the_newest() {
    let snapshot = |stream| snapshot(stream, 700);
    let log = |ordinal| appended(ordinal, 9);
    let asks = "asks: the servers' data cannot be compared";
    for (one, other, expected) in [
        // Logs: the master's, or that of a later stream.
        (
            (log(1), "master log b a"),
            (log(1), "replica log b a"),
            "pipeline-tea-0",
        ),
        (
            (log(0), "master log a"),
            (log(1), "master log b a"),
            "pipeline-tea-1",
        ),
        (
            (log(0), "replica log b a"),
            (log(1), "replica log b a"),
            asks,
        ),
        ((log(0), "master log b a"), (log(1), "master log c a"), asks),
        ((log(0), "master log a"), (log(1), ""), asks),
        // It read a log that was switched off, by a command that is not the usual one.
        (
            (log(0), "replica log a"),
            (log(1), "master snapshots b a"),
            asks,
        ),
        // Snapshots name their stream: promoted in its last moment, and not saved since it followed.
        (
            (snapshot("a"), "master log a"),
            (snapshot("b"), "replica log a"),
            "pipeline-tea-1",
        ),
        (
            (snapshot("a"), "master log b a"),
            (snapshot("b"), "replica log b"),
            "pipeline-tea-1",
        ),
        (
            (snapshot("a"), "master log a"),
            (snapshot("b"), "replica log c b"),
            asks,
        ),
    ] {
        let found = made_anew(&[one.clone(), other.clone()]);
        assert!(found.starts_with(expected), "{one:?} {other:?}: {found}");
    }
}

/// As all pods stop, the master of `a` hands over to one that stops just then, with `b`, and gets its role back, with `c`.
#[test]
fn a_stream_without_writes_of_its_own_is_no_other_history() {
    let asks = "asks: the servers' data cannot be compared";
    for (b, c, a, expected) in [
        (700, 700, 700, "pipeline-tea-0"),
        (737, 700, 700, "pipeline-tea-0"),
        (700, 737, 700, "pipeline-tea-1"),
        // Both promotions came to nothing while the master went on.
        (700, 700, 900, "pipeline-tea-2"),
        // Each has writes that the other lacks, however alike they look.
        (737, 737, 700, asks),
    ] {
        let notes = [
            format!("master log b={b} a:700"),
            format!("master log c={c} a:700"),
            format!("replica log a={a}"),
        ];
        let snapshots = [snapshot("b", b), snapshot("c", c), snapshot("a", a)];
        for reports in [snapshots, [0, 1, 2].map(|ordinal| appended(ordinal, 9))] {
            let notes = notes.iter().map(String::as_str);
            let volumes: Vec<_> = reports.into_iter().zip(notes).collect();
            let found = made_anew(&volumes);
            assert!(found.starts_with(expected), "{volumes:?}: {found}");
        }
    }
}

#[test]
fn offsets_in_notes_decide_nothing_that_they_do_not_prove() {
    let log = |ordinal| appended(ordinal, 9);
    for volumes in [
        // Its server was killed: the log may go on behind the last look.
        [
            (log(0), "master log b:700 a:700"),
            (log(1), "master log c=737 a:700"),
        ],
        // The one with writes of its own began before the other ended.
        [
            (log(0), "master log b=700 a:700"),
            (log(1), "master log c=737 a:690"),
        ],
        // The snapshot is from before the copy that replaced it, and has nothing of what that brought.
        [
            (snapshot("z", 700), "replica snapshots b:700 z a:700"),
            (snapshot("c", 700), "master snapshots c:700 a:700"),
        ],
        // It cannot have gone on from what lies behind its own end.
        [
            (snapshot("b", 750), "replica snapshots b:750 a:900"),
            (snapshot("c", 950), "master snapshots c:950 a:800"),
        ],
        // The snapshot was taken behind the last look.
        [
            (snapshot("b", 720), "master snapshots b:700 a:700"),
            (snapshot("c", 737), "master snapshots c:700 a:700"),
        ],
    ] {
        let found = made_anew(&volumes);
        assert!(found.starts_with("asks: "), "{volumes:?}: {found}");
    }
}

#[test]
fn a_log_with_every_write_of_the_others_wins_whoever_they_were() {
    let log = |ordinal| appended(ordinal, 9);
    // The third one was killed: that its stream has no writes is known by the second.
    let volumes = [
        (log(0), "master log b=700 a:700"),
        (log(1), "replica log b:700 a:700"),
        (log(2), "master log a=714"),
    ];
    assert_eq!(made_anew(&volumes), "pipeline-tea-2");

    // The replicas were cut off before the master stopped.
    let mut scene = forgotten([log(0), orphan(0, 80), orphan(0, 95)]);
    for (end, expected) in [(":120", "pipeline-tea-2"), ("=120", "pipeline-tea-0")] {
        scene.pod(0).lineage = noted(&format!("master log lineage{end}"));
        assert_eq!(outcome(&mut scene), expected);
    }
}
