//! What the status says, case by case.

use super::scene::{Scene, blank, duke_pod, follower, last_master, master, node, syncing};
use crate::{
    api::{
        ConditionStatus, ConditionType, Node, Phase, Reason, Verdict, access::ClientAccess,
        condition,
    },
    controller::{
        client_access::Decision,
        observe::{Answer, Phase as PodPhase},
        plan::{
            status::phase::is_at_rest,
            step::{LATER, SOON},
        },
        state::{Attempt, Setting},
    },
    redis_client::{
        Error,
        node::{NodeReport, Unwritten},
    },
};

mod start;

/// The pod in the column MASTER, or nothing.
fn shown(scene: &mut Scene) -> Option<String> {
    scene.plan().status.master
}

#[test]
fn nobody_is_named_as_master_while_nobody_is() {
    let named = Some("pipeline-tea-0".to_owned());
    let mut scene = Scene::settled(3, 3);
    assert_eq!(shown(&mut scene), named);

    for flag in ["o_down", "failover_in_progress"] {
        let mut scene = Scene::settled(3, 3);
        for index in 0..3 {
            scene.report(index).flags = vec![flag.to_owned()];
        }
        assert_eq!(shown(&mut scene), None, "{flag}");
        let last = scene.plan().status.last_master;
        assert_eq!(last, Some(last_master(0)), "{flag}");
    }

    let mut scene = Scene::settled(3, 3);
    scene.data(0, blank());
    assert_eq!(shown(&mut scene), None, "a restarted server is no master");

    let mut scene = Scene::settled(3, 3);
    scene.observed.data.remove(0);
    assert_eq!(shown(&mut scene), None, "a pod that is gone is no master");
}

#[test]
fn a_master_that_serves_is_named_while_no_duke_can_be_asked() {
    let mut scene = Scene::settled(3, 3);
    scene.dukes_forget();
    assert_eq!(shown(&mut scene).as_deref(), Some("pipeline-tea-0"));
    scene.mute_data(0);
    assert_eq!(shown(&mut scene), None);
}

#[test]
fn a_master_that_waits_for_replicas_is_said_to_take_no_writes() {
    let mut scene = Scene::settled(3, 3);
    scene.desired.config.live = [("min-replicas-to-write".to_owned(), "1".to_owned())].into();
    scene.mute_data(2);
    let (reason, _) = condition(&mut scene, ConditionType::MasterAvailable);
    assert_eq!(reason, "AsWanted", "one follows");
    scene.mute_data(1);
    let (reason, message) = condition(&mut scene, ConditionType::MasterAvailable);
    assert_eq!(reason, "TooFewReplicas");
    assert!(message.contains("until 1 of its replicas"), "{message}");
}

/// A condition's reason and message.
fn condition(scene: &mut Scene, kind: ConditionType) -> (String, String) {
    let all = scene.plan().status.conditions;
    let found = all.into_iter().find(|known| known.type_ == kind.as_str());
    let found = found.unwrap();
    (found.reason, found.message)
}

/// The phase, with the sentence that goes with it.
fn phase(scene: &mut Scene) -> (Phase, String) {
    let status = scene.plan().status;
    let reason = status.phase_reason.unwrap_or_default();
    (status.phase.unwrap(), reason)
}

#[test]
fn what_keeps_a_pod_is_named_at_creation_and_on_a_running_group() {
    let why = "it cannot be scheduled: 0/3 nodes are available";
    let mut scene = Scene::fresh(3, 3);
    for ordinal in 0..3 {
        scene.pod(ordinal).answer = Answer::NotAsked;
        scene.pod(ordinal).facts.ready = false;
        scene.pod(ordinal).facts.trouble = Some(why.to_owned());
    }
    let (word, reason) = phase(&mut scene);
    assert_eq!(word, Phase::Pending);
    assert!(
        reason.contains("pipeline-tea-0") && reason.contains(why),
        "{reason}"
    );

    for is_duke in [false, true] {
        let mut scene = Scene::settled(3, 3);
        let facts = if is_duke {
            scene.mute_duke(2);
            &mut scene.duke(2).facts
        } else {
            scene.mute_data(2);
            &mut scene.pod(2).facts
        };
        facts.ready = false;
        facts.trouble = Some(why.to_owned());
        let name = facts.name.clone();
        let (word, reason) = phase(&mut scene);
        assert_eq!(word, Phase::Degraded, "{reason}");
        assert!(reason.contains(&name) && reason.contains(why), "{reason}");
        let (reason, _) = condition(&mut scene, ConditionType::Updated);
        assert_eq!(reason, "PodsStuck");
    }
}

#[test]
fn an_image_of_the_dukes_that_is_not_there_is_not_called_an_update() {
    let mut scene = Scene::settled(3, 3);
    scene.live(3, "r1", 2);
    scene.mute_duke(2);
    let facts = &mut scene.duke(2).facts;
    facts.ready = false;
    facts.trouble =
        Some("the image odd:1 of container duke cannot be pulled: not found".to_owned());
    let (reason, message) = condition(&mut scene, ConditionType::Updated);
    assert_eq!(reason, "PodsStuck");
    assert!(message.contains("the image odd:1"), "{message}");
}

#[test]
fn a_pod_whose_volume_is_being_made_is_stuck_only_after_half_a_minute() {
    for (seconds, expected) in [(29, "PodsStarting"), (30, "PodsStuck")] {
        let mut scene = Scene::settled(3, 3);
        scene.mute_data(2);
        let since = scene.observed.time - jiff::SignedDuration::from_secs(seconds);
        let facts = &mut scene.pod(2).facts;
        (facts.ready, facts.claim_awaited_since) = (false, Some(since));
        facts.trouble = Some("it cannot be scheduled: unbound claims".to_owned());
        let (reason, message) = condition(&mut scene, ConditionType::Updated);
        assert_eq!(reason, expected);
        assert!(message.contains("unbound claims"), "{message}");
    }
}

/// Kubernetes waits for its kubelet for ever.
#[test]
fn a_node_that_is_gone_is_named_with_the_remedy() {
    let mut scene = Scene::settled(3, 3);
    scene.mute_data(2);
    let seconds = jiff::SignedDuration::from_secs;
    let time = scene.observed.time;
    let facts = &mut scene.pod(2).facts;
    (facts.terminating, facts.ready) = (true, false);
    facts.gone_by = Some(time - seconds(30));
    assert_ne!(condition(&mut scene, ConditionType::Updated).0, "PodsStuck");
    scene.pod(2).facts.gone_by = Some(time - seconds(90));
    let (reason, message) = condition(&mut scene, ConditionType::Updated);
    assert_eq!(reason, "PodsStuck");
    assert!(message.contains("kubectl taint node node-1"), "{message}");
}

#[test]
fn a_surplus_duke_that_stops_takes_ready_away_only_once_it_is_overdue() {
    for (seconds_left, is_ready) in [(20, true), (-90, false)] {
        let mut scene = Scene::settled(3, 3);
        let mut surplus = duke_pod(3);
        surplus.answer = Answer::NotAsked;
        let gone_by = scene.observed.time + jiff::SignedDuration::from_secs(seconds_left);
        let facts = &mut surplus.facts;
        (facts.terminating, facts.ready, facts.gone_by) = (true, false, Some(gone_by));
        scene.observed.dukes.push(surplus);
        let (word, reason) = phase(&mut scene);
        assert_eq!(word == Phase::Ready, is_ready, "{reason}");
    }
}

#[test]
fn a_full_disk_is_named_as_long_as_all_else_is_well() {
    let mut scene = Scene::settled(3, 3);
    scene.data(
        2,
        NodeReport {
            unwritten: Unwritten::Snapshot,
            ..follower(0, 100)
        },
    );
    let (word, reason) = phase(&mut scene);
    assert_eq!(word, Phase::Degraded, "{reason}");
    assert!(reason.contains("pipeline-tea-2 cannot write"), "{reason}");
    // It takes no snapshots any more.
    scene
        .desired
        .config
        .live
        .insert("save".to_owned(), String::new());
    assert_ne!(phase(&mut scene).0, Phase::Degraded);
}

#[test]
fn a_quota_is_named_while_pods_are_missing() {
    let quota = "StatefulSet/pipeline-tea: FailedCreate: exceeded quota: small";
    let mut scene = Scene::settled(3, 3);
    scene.observed.data.remove(2);
    scene.observed.warnings = vec![quota.to_owned()];
    let (word, reason) = phase(&mut scene);
    assert_eq!(word, Phase::Degraded);
    assert!(reason.contains(quota), "{reason}");

    let mut scene = Scene::fresh(3, 3);
    scene.observed.data.clear();
    scene.observed.warnings = vec![quota.to_owned()];
    let (_, reason) = phase(&mut scene);
    assert!(reason.contains(quota), "{reason}");
}

#[test]
fn a_group_that_lost_data_is_not_ready() {
    let mut scene = Scene::settled(3, 3);
    assert_eq!(phase(&mut scene).0, Phase::Ready);
    let lost = Verdict {
        kind: ConditionType::DataLost,
        truth: ConditionStatus::True,
        reason: Reason::NotYet,
        message: "at 10:00 pipeline-tea-1 was seeded with 5 keys less".to_owned(),
    };
    let time = scene.observed.time;
    condition::merge(
        &mut scene.observed.status.conditions,
        &[lost],
        Some(1),
        time,
    );
    let (word, reason) = phase(&mut scene);
    assert_eq!(word, Phase::Degraded);
    assert!(reason.contains("5 keys less"), "{reason}");
    let ready = condition::holds(&scene.plan().status.conditions, ConditionType::Ready);
    assert_eq!(ready, Some(false));
}

#[test]
fn a_roll_is_an_update_and_a_refused_directive_is_not() {
    let mut scene = Scene::settled(3, 3);
    scene.live(3, "r2", 3);
    assert_eq!(phase(&mut scene).0, Phase::Updating);

    let mut scene = Scene::settled(3, 3);
    scene.desired.config.live = [("maxmemory".to_owned(), "banana".to_owned())].into();
    let setting = Setting {
        run_id: "run".to_owned(),
        directive: "maxmemory".to_owned(),
    };
    let tried = Attempt {
        value: "banana".to_owned(),
        refusal: Some("ERR argument must be a memory value".to_owned()),
    };
    scene.state.outcomes.attempts.insert(setting, tried);
    let (word, reason) = phase(&mut scene);
    assert_eq!(word, Phase::Degraded);
    assert!(reason.contains("must be a memory value"), "{reason}");
}

#[test]
fn a_server_that_refuses_the_operators_password_is_named() {
    let mut scene = Scene::settled(3, 3);
    scene.pod(2).answer = Answer::Missing(Error::Answered {
        address: node(2),
        message: "WRONGPASS invalid username-password pair".to_owned(),
    });
    let (reason, message) = condition(&mut scene, ConditionType::CredentialsApplied);
    assert_eq!(reason, "CredentialsRefused");
    for part in ["pipeline-tea-2", "WRONGPASS", "Secret/pipeline-tea-users"] {
        assert!(message.contains(part), "{message}");
    }
    assert_eq!(phase(&mut scene).0, Phase::Degraded);
    scene.pod(2).facts.terminating = true;
    let (reason, _) = condition(&mut scene, ConditionType::CredentialsApplied);
    assert_eq!(reason, "AsWanted", "it goes, with whatever it knows");
}

#[test]
fn a_replica_that_is_not_in_sync_is_told_with_what_keeps_it() {
    let mut scene = Scene::settled(3, 3);
    scene.data(1, blank());
    scene.mute_data(2);
    let (_, message) = condition(&mut scene, ConditionType::ReplicasInSync);
    assert_eq!(
        message,
        "not in sync with the master: pipeline-tea-1 has not been assigned a master yet, \
         pipeline-tea-2 does not respond to the operator"
    );
}

#[test]
fn what_the_dukes_say_of_a_missing_master_is_told() {
    let mut scene = Scene::settled(3, 3);
    for index in 0..3 {
        scene.report(index).flags = vec!["o_down".to_owned()];
    }
    scene.report(1).reason = "10.0.0.2 is half synced".to_owned();
    let (reason, message) = condition(&mut scene, ConditionType::MasterAvailable);
    assert_eq!(reason, "FailingOver");
    assert_eq!(
        message,
        "the Dukes are performing a failover: 10.0.0.2 is half synced"
    );
}

#[test]
fn a_server_that_refuses_the_dukes_password_is_named() {
    let mut scene = Scene::settled(3, 3);
    scene.report(0).nodes[2].up = false;
    scene.report(0).nodes[2].refusal = "WRONGPASS invalid username-password pair".to_owned();
    let (reason, message) = condition(&mut scene, ConditionType::CredentialsApplied);
    assert_eq!(reason, "CredentialsRefused");
    assert!(
        message.starts_with("pipeline-tea-2 rejected the Dukes' login"),
        "{message}"
    );
}

#[test]
fn a_server_that_is_full_is_not_said_to_have_another_password() {
    for words in [
        "ERR max number of clients reached",
        "LOADING Redis is loading the dataset in memory",
        "BUSY Redis is busy running a script",
    ] {
        let mut scene = Scene::settled(3, 3);
        scene.pod(2).answer = Answer::Missing(Error::Answered {
            address: node(2),
            message: words.to_owned(),
        });
        let (reason, _) = condition(&mut scene, ConditionType::CredentialsApplied);
        assert_eq!(reason, "AsWanted", "{words}");
    }
}

/// What to change in a group at rest.
type Change = fn(&mut Scene);

#[test]
fn a_group_is_looked_at_soon_while_anything_may_change_by_itself() {
    let lacks_password: Change = |scene| {
        scene.desired.credentials.clients = Some(Decision {
            missing: Some((Reason::PasswordUnusable, "Secret/app is missing".to_owned())),
            ..ClientAccess::Open.into()
        });
    };
    let replica_is_silent: Change = |scene| scene.mute_data(2);
    let replica_copies: Change = |scene| scene.data(2, syncing(0));
    let majority_is_silent: Change = |scene| {
        scene.mute_duke(0);
        scene.mute_duke(1);
    };
    let pod_is_stuck: Change = |scene| scene.crash(1);
    for (changes, requeue) in [
        (vec![], LATER),
        (vec![lacks_password], LATER),
        (vec![replica_is_silent], SOON),
        (vec![replica_copies], SOON),
        (vec![majority_is_silent], SOON),
        (vec![pod_is_stuck], SOON),
        (vec![lacks_password, replica_is_silent], SOON),
        (vec![lacks_password, majority_is_silent], SOON),
    ] {
        let mut scene = Scene::settled(3, 3);
        for change in &changes {
            change(&mut scene);
        }
        let plan = scene.plan();
        assert_eq!(plan.requeue, requeue, "{:#?}", plan.status.conditions);
    }
}

#[test]
fn a_cause_that_may_end_without_a_person_is_looked_at_soon() {
    for (reason, rests) in [
        (Reason::RestartNeeded, true),
        (Reason::SecretLost, true),
        (Reason::ForeignObject, true),
        (Reason::Blocked, false),
        (Reason::NeedsDecision, false),
        (Reason::PodsStuck, false),
        (Reason::FailingOver, false),
        (Reason::RestartPending, false),
    ] {
        let mut status = Scene::settled(3, 3).plan().status;
        let kind = ConditionType::ObjectsApplied.as_str();
        let mut all = status.conditions.iter_mut();
        let known = all.find(|known| known.type_ == kind).unwrap();
        known.status = "False".to_owned();
        known.reason = reason.as_str().to_owned();
        assert_eq!(is_at_rest(&status), rests, "{reason:?}");
    }
}

/// What the status says of pod 1 when its master is so many bytes ahead.
fn behind(scene: &mut Scene, bytes: u64) -> Node {
    scene.data(0, master(10 + bytes));
    scene.data(1, follower(0, 10));
    scene.mute_data(2);
    scene.observed.status = scene.plan().status;
    let nodes = &scene.observed.status.nodes;
    assert_eq!(nodes[0].role.as_deref(), Some("master"));
    assert_eq!(nodes[0].lag_bytes, None);
    assert_eq!(nodes[2].role, None, "no cause is reported");
    nodes[1].clone()
}

/// A status that changed with every write would keep the API server busy.
#[test]
fn how_far_a_replica_is_behind_is_told_in_steps_and_not_with_every_write() {
    const MIB: u64 = 1 << 20;
    let mut scene = Scene::settled(3, 3);
    let mut lag = |mib: u64| behind(&mut scene, mib * MIB).lag_bytes.unwrap() >> 20;
    assert_eq!([0, 1, 3, 2, 0, 3].map(&mut lag), [0; 6]);
    assert_eq!([5, 3, 9, 15, 1].map(&mut lag), [4; 5]);
    assert_eq!([100, 0].map(lag), [64, 0]);
    let node = behind(&mut scene, 0);
    let told = (node.role.as_deref(), node.link_up);
    assert_eq!(told, (Some("replica"), Some(true)));
}

#[test]
fn offsets_are_told_with_other_news_and_never_alone() {
    let mut scene = Scene::settled(3, 3);
    scene.observed.status = scene.plan().status;
    scene.data(0, master(150));
    assert_eq!(scene.plan().status, scene.observed.status);
    scene.mute_data(2);
    let nodes = scene.plan().status.nodes;
    let told: Vec<_> = nodes.iter().map(|it| (it.offset, it.in_sync)).collect();
    assert_eq!(told, [(Some(150), true), (Some(100), true), (None, false)]);
}

#[test]
fn what_is_still_to_be_done_is_told_with_what_it_waits_for() {
    let mut scene = Scene::settled(3, 3);
    scene.live(3, "r2", 3);
    scene.pod(2).facts.revision = "r2".to_owned();
    scene.data(2, blank());
    scene.observed.switchover = Some("pipeline-tea-2 ".to_owned());
    let status = scene.plan().status;
    assert_eq!(status.pending_restart, ["pipeline-tea-0", "pipeline-tea-1"]);
    assert_eq!(status.target_master.as_deref(), Some("pipeline-tea-2"));
    let names_it = |why: &&String| why.contains("pipeline-tea-2");
    assert_eq!(
        status.waiting_for.iter().filter(names_it).count(),
        2,
        "{:?}",
        status.waiting_for
    );
}

#[test]
fn a_node_is_blamed_for_a_pod_that_stays_only_if_that_has_not_ended() {
    for (phase, advice) in [
        (PodPhase::Running, "kubectl taint"),
        (PodPhase::Over, "finalizer"),
    ] {
        let mut scene = Scene::settled(3, 3);
        let long_ago = scene.observed.time - jiff::SignedDuration::from_mins(2);
        let facts = &mut scene.pod(2).facts;
        (facts.terminating, facts.gone_by, facts.phase) = (true, Some(long_ago), phase);
        facts.node = Some("a".to_owned());
        let (_, said, _) = scene.said(ConditionType::Updated);
        assert!(said.contains(advice), "{said}");
    }
}

#[test]
fn a_warning_about_the_spec_raises_one_event_and_keeps_the_group_ready() {
    let mut scene = Scene::settled(3, 3);
    scene.observed.status = scene.plan().status;
    scene.desired.status.warnings = vec!["no password".to_owned()];
    for expected in [vec!["SpecWarning"], vec![]] {
        let status = scene.plan().status;
        let events = crate::controller::report::event::of_change(&scene.observed.status, &status);
        assert_eq!(
            events.iter().map(|it| &it.reason).collect::<Vec<_>>(),
            expected
        );
        assert_eq!(
            (status.phase, status.phase_reason.as_deref()),
            (Some(Phase::Ready), Some("no password"))
        );
        scene.observed.status = status;
    }
}
