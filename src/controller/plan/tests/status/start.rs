//! A group that cannot start names the cause, and the field or Helm value to change.

use jiff::SignedDuration;

use crate::{
    controller::{
        observe::{Answer, ClaimFacts, VolumeFacts, warning},
        plan::tests::scene::{Scene, node},
    },
    redis_client::Error,
};

const POLICY: &str = "set spec.networking.networkPolicy.enabled to true";
const UNBOUND: &str = "it cannot be scheduled: pod has unbound immediate PersistentVolumeClaims";

fn reason(scene: &mut Scene) -> String {
    scene.plan().status.phase_reason.unwrap_or_default()
}

#[test]
fn pods_that_run_and_never_answer_point_to_a_network_policy() {
    for (is_new, (servers, voters), data, dukes, is_named) in [
        (true, (3, 3), 3, 3, true),
        (true, (3, 3), 0, 3, true),
        (true, (3, 3), 3, 0, true),
        (true, (1, 0), 1, 0, true),
        (true, (3, 3), 2, 2, false),
        (false, (3, 3), 3, 3, true),
        (false, (3, 3), 0, 3, false),
    ] {
        let create = if is_new { Scene::fresh } else { Scene::settled };
        let mut scene = create(servers, voters);
        (0..data).for_each(|it| scene.mute_data(it));
        (0..dukes).for_each(|it| scene.mute_duke(it));
        let reason = reason(&mut scene);
        assert_eq!(
            reason.contains(POLICY),
            is_named,
            "{data}, {dukes}: {reason}"
        );
    }
}

#[test]
fn a_refused_connection_is_normal_while_a_pod_starts_or_crashes() {
    for (age, has_crashed, is_named) in [(5, false, false), (30, true, false), (30, false, true)] {
        let mut scene = Scene::fresh(1, 0);
        if has_crashed {
            scene.crash(0);
        }
        scene.pod(0).facts.created = Some(scene.observed.time - SignedDuration::from_secs(age));
        scene.pod(0).answer = Answer::Missing(Error::Unreachable {
            address: node(0),
            message: "Connection refused".to_owned(),
        });
        let reason = reason(&mut scene);
        assert_eq!(reason.contains(POLICY), is_named, "{age}: {reason}");
    }
}

/// The only pod of a Helm release has waited for `age` seconds, with this refusal by the scheduler.
fn unbound(class: Option<&str>, refusal: Option<&str>, age: i64) -> Scene {
    let mut scene = Scene::fresh(1, 0);
    scene.desired.pods.lifecycle.volume_size = Some("4Gi".to_owned());
    scene.desired.status.chart_values =
        "spec volume.enabled volume.size volume.storageClassName".to_owned();
    let claim = ClaimFacts {
        name: "data-pipeline-tea-0".to_owned(),
        uid: "claim".to_owned(),
        inherited: false,
        leaving: false,
        superseded: false,
        volume: VolumeFacts {
            class: class.map(str::to_owned),
            has_template_name: true,
            is_blank: true,
            ..VolumeFacts::default()
        },
    };
    scene.strand(0);
    let since = scene.observed.time - SignedDuration::from_secs(age);
    let facts = &mut scene.pod(0).facts;
    (facts.node, facts.created) = (None, Some(since));
    facts.claim = Some(claim.name.clone());
    facts.trouble = refusal.map(str::to_owned);
    facts.claim_awaited_since = (refusal == Some(UNBOUND)).then_some(since);
    scene.observed.claims.insert(0, claim);
    scene
}

#[test]
fn an_event_of_an_unbound_pvc_is_reported_at_once_with_the_value_to_change() {
    for (class, event, expected) in [
        (
            None,
            "FailedBinding: no storage class is set",
            "set the Helm value volume.enabled to false",
        ),
        (
            Some("fats"),
            "ProvisioningFailed: storageclass.storage.k8s.io \"fats\" not found",
            "not found; set the Helm value volume.storageClassName",
        ),
        (
            Some("disk"),
            "ProvisioningFailed: the minimum is 10 GB",
            "set the Helm value volume.size",
        ),
    ] {
        let mut scene = unbound(class, None, 3);
        let subjects = warning::subjects(&scene.observed, &scene.desired.names);
        let [(uid, subject)] = &subjects[..] else {
            panic!("{subjects:?}")
        };
        assert_eq!(uid, "claim");
        scene.observed.warnings = vec![format!("{subject}: {event}")];
        let reason = reason(&mut scene);
        assert!(reason.contains(expected), "{reason}");
    }
}

#[test]
fn without_an_event_a_pvc_is_blamed_only_if_its_pod_waits_for_nothing_else() {
    for (refusal, age, is_blamed) in [
        (Some(UNBOUND), 29, false),
        (Some(UNBOUND), 30, true),
        (None, 59, false),
        (None, 60, true),
        (
            Some("it cannot be scheduled: 3 node(s) did not have enough free storage"),
            1,
            true,
        ),
        (
            Some("it cannot be scheduled: 3 Insufficient cpu"),
            600,
            false,
        ),
    ] {
        let reason = reason(&mut unbound(Some("disk"), refusal, age));
        assert_eq!(
            reason.contains("volume.storageClassName"),
            is_blamed,
            "{reason}"
        );
    }
}

#[test]
fn a_storage_quota_is_named_with_the_size() {
    let mut scene = unbound(None, None, 3);
    scene.observed.data.clear();
    scene.observed.claims.clear();
    let refusal = "StatefulSet/pipeline-tea: FailedCreate: exceeded quota: small, requested: requests.storage=4Gi";
    scene.observed.warnings = vec![refusal.to_owned()];
    let reason = reason(&mut scene);
    assert!(
        reason.contains(&format!("{refusal}; set the Helm value volume.size")),
        "{reason}"
    );
}
