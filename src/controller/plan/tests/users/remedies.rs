//! Follows the advice for rules and passwords that servers do not take.

use super::*;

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
    let (mut scene, before) = own::switched();
    let passwords = scene.desired.credentials.passwords.in_force.clone();
    own::all_know(&mut scene, &passwords);
    own::hold_up(&mut scene, "exporter old", &before);
    let (reason, message, _) = scene.said(ConditionType::CredentialsApplied);
    assert!(reason == "RestartNeeded" && message.contains("kubectl pipeline restart tea"));

    // A new pod reads the passwords from its files.
    own::all_know(&mut scene, &passwords);
    let (reason, _, phase) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!((reason.as_str(), phase), ("NotYet", Phase::Updating));
}
