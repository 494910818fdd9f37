//! Follows the advice for rules and passwords that servers do not take.

use super::*;
use crate::{api::label, controller::client_access::Decision};

#[track_caller]
fn assert_healed(scene: &mut Scene) {
    let (reason, _, phase) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!((reason.as_str(), phase), ("AsWanted", Phase::Ready));
}

#[test]
fn corrected_rules_reach_the_servers_and_the_file() {
    let (old, corrected) = (user("one", "+get"), user("one", "+@read"));
    let mut scene = refusing(&old, &user("one", "+@raed"));
    let (reason, message, _) = scene.said(ConditionType::CredentialsApplied);
    assert!(reason == "UserRefused" && message.contains("correct them"));

    want(&mut scene, "reader", Some(&corrected), Some(&old));
    assert_eq!(scene.steps(), told(&[0, 1, 2], "reader"));
    for ordinal in 0..3 {
        knows(&mut scene, ordinal, &[("reader", &corrected)]);
    }
    assert_healed(&mut scene);
    assert_eq!(in_file(&scene)["reader"], corrected);
}

#[test]
fn restarted_servers_take_the_passwords() {
    let (mut scene, access) = (Scene::settled(3, 3), client::access(["one"]));
    scene.desired.credentials.clients = Some(Decision::from(access.clone()));
    let (reason, message, _) = scene.said(ConditionType::CredentialsApplied);
    assert!(reason == "RestartNeeded" && message.contains(label::RESTARTED_AT));

    // The annotation changes the revision. Each new server reads the passwords from its file.
    scene.live(3, "restarted", 3);
    for ordinal in [2, 1, 0] {
        let step = scene.steps().concat();
        let expected = if ordinal == 0 {
            "FailOver"
        } else {
            "DeletePod"
        };
        assert!(step.starts_with(expected), "{step}");
        "restarted".clone_into(&mut scene.pod(ordinal).facts.revision);
        let mut report = scene.pod(ordinal).answer.given().unwrap().clone();
        report.logins = Some(Logins {
            clients: access.clone(),
            reads_config: false,
            users: BTreeMap::new(),
            own: BTreeMap::new(),
        });
        scene.data(ordinal, report);
    }
    assert_healed(&mut scene);
}
