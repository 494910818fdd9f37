//! Clients' passwords at running servers: who is told, when, and what is said meanwhile.

use std::{collections::BTreeMap, time::Duration};

use super::scene::{Scene, follower, node};
use crate::{
    api::{
        ConditionType, Phase, Reason,
        access::{ClientAccess, Logins},
        names::Names,
    },
    controller::{
        client_access::Decision,
        plan::{config::credentials::client::is_master_silent, input::view::GroupView},
        state::ReconcileState,
    },
    render::client,
};

/// A group at rest whose servers all let the same clients in, as it is wanted.
fn guarded(access: &ClientAccess) -> Scene {
    let mut scene = Scene::settled(3, 3);
    for ordinal in 0..3 {
        knows(&mut scene, ordinal, Some(access));
    }
    want(&mut scene, access);
    scene
}

fn want(scene: &mut Scene, access: &ClientAccess) {
    scene.desired.credentials.clients = Some(Decision::from(access.clone()));
}

/// A server says who may log in, or that it does not tell.
fn knows(scene: &mut Scene, ordinal: u16, access: Option<&ClientAccess>) {
    let answer = scene.pod(ordinal).answer.given().cloned();
    let mut report = answer.unwrap_or_else(|| follower(0, 100));
    report.logins = access.map(|access| Logins {
        clients: access.clone(),
        reads_config: false,
        users: BTreeMap::new(),
        own: BTreeMap::new(),
    });
    scene.data(ordinal, report);
}

fn told(ordinals: &[u16], passwords: usize) -> Vec<String> {
    let ordinals = ordinals.iter();
    ordinals
        .map(|ordinal| {
            let ip = node(*ordinal).ip();
            format!("SetClientAccess {ip} Hashes({passwords})")
        })
        .collect()
}

#[test]
fn servers_that_know_the_passwords_are_left_alone() {
    for access in [ClientAccess::Open, client::access(["one", "two"])] {
        let mut scene = guarded(&access);
        assert_eq!(scene.steps(), [""; 0]);
        let (reason, _, phase) = scene.said(ConditionType::CredentialsApplied);
        assert_eq!((reason.as_str(), phase), ("AsWanted", Phase::Ready));
    }
}

#[test]
fn every_server_is_told_at_once_and_the_status_waits_for_them() {
    let mut scene = guarded(&client::access(["old"]));
    let both = client::access(["old", "new"]);
    want(&mut scene, &both);
    assert_eq!(scene.steps(), told(&[0, 1, 2], 2));
    let (reason, message, phase) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!((reason.as_str(), phase), ("NotYet", Phase::Updating));
    assert!(
        message.contains("pipeline-tea-0, pipeline-tea-1"),
        "{message}"
    );

    knows(&mut scene, 0, Some(&both));
    knows(&mut scene, 2, Some(&both));
    assert_eq!(
        scene.steps(),
        told(&[1], 2),
        "an operator may have ended here"
    );
}

#[test]
fn nobody_is_told_a_password_that_a_silent_master_may_not_know() {
    let mut scene = guarded(&client::access(["old", "new"]));
    let is_silent =
        |scene: &Scene| is_master_silent(&GroupView::of(&scene.desired, &scene.observed));
    assert!(!is_silent(&scene));
    scene.mute_data(0);
    assert!(is_silent(&scene));
    want(&mut scene, &ClientAccess::Open);
    assert!(!is_silent(&scene), "there is none to be told");
    // A replica that is on its way out may serve for as long as its node says nothing.
    let mut scene = guarded(&client::access(["old"]));
    scene.pod(2).facts.terminating = true;
    want(&mut scene, &client::access(["old", "new"]));
    let steps = scene.steps();
    assert!(
        told(&[0, 1, 2], 2).iter().all(|step| steps.contains(step)),
        "{steps:?}"
    );
}

#[test]
fn a_server_that_comes_back_with_a_former_file_is_told_again() {
    let both = client::access(["old", "new"]);
    let mut scene = guarded(&both);
    scene.mute_data(2);
    assert_eq!(scene.steps(), [""; 0]);
    knows(&mut scene, 2, Some(&client::access(["old"])));
    assert_eq!(scene.steps(), told(&[2], 2));
}

#[test]
fn a_group_is_opened_and_closed_while_it_runs() {
    let mut scene = guarded(&ClientAccess::Open);
    want(&mut scene, &client::access(["one"]));
    assert_eq!(scene.steps(), told(&[0, 1, 2], 1));
    let mut scene = guarded(&client::access(["one"]));
    want(&mut scene, &ClientAccess::Open);
    assert!(scene.steps().iter().all(|step| step.ends_with(" Open")));
}

#[test]
fn config_get_is_granted_and_revoked_on_running_servers_without_leaving_ready() {
    let access = client::access(["one"]);
    let mut scene = guarded(&access);
    let mut report = scene.pod(1).answer.given().unwrap().clone();
    report.logins.as_mut().unwrap().reads_config = true;
    scene.data(1, report);
    assert_eq!(scene.steps(), told(&[1], 1));
    let (_, _, phase) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!(phase, Phase::Ready);

    scene
        .desired
        .credentials
        .clients
        .as_mut()
        .unwrap()
        .reads_config = true;
    let granted = told(&[0, 2], 1).into_iter().map(|it| it + " +config|get");
    assert_eq!(scene.steps(), granted.collect::<Vec<_>>());
}

#[test]
fn what_is_wrong_with_the_users_secret_is_told_and_costs_nothing() {
    let one = client::access(["one"]);
    let mut scene = guarded(&one);
    scene.desired.credentials.clients = Some(Decision {
        missing: Some((Reason::PasswordUnusable, "Secret/app is missing".to_owned())),
        ..one.into()
    });
    assert_eq!(scene.steps(), [""; 0]);
    let (reason, message, phase) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!(
        (reason.as_str(), phase),
        ("PasswordUnusable", Phase::Degraded)
    );
    assert_eq!(message, "Secret/app is missing");
}

/// A group with a generated password, whose master the operator has seen with two refusals.
fn generated() -> Scene {
    let mut scene = guarded(&client::access(["one"]));
    scene
        .desired
        .credentials
        .clients
        .as_mut()
        .unwrap()
        .generated_in = Some("pipeline-tea-auth".to_owned());
    assert_eq!(warning_after(&mut scene, 2, false), None);
    scene
}

/// The warning in the status once the master reports these counters.
fn warning_after(scene: &mut Scene, refusals: u64, has_served: bool) -> Option<String> {
    let Some(mut report) = scene.pod(0).answer.given().cloned() else {
        panic!("the master does not answer");
    };
    (report.usage.refused_logins, report.usage.has_served) = (refusals, has_served);
    scene.data(0, report);
    scene.observed.status = scene.plan().status;
    let (reason, message, phase) = scene.said(ConditionType::SpecAccepted);
    assert_eq!(phase, Phase::Ready);
    (reason == "SpecWarning").then_some(message)
}

#[test]
fn refused_logins_name_the_secret_and_the_opt_out_until_a_client_is_served() {
    let mut scene = generated();
    assert_eq!(warning_after(&mut scene, 4, false), None);
    let warning = warning_after(&mut scene, 5, false).unwrap();
    assert!(warning.contains("Secret/pipeline-tea-auth") && warning.contains("noPassword: true"));
    let status = scene.observed.status.clone();
    scene.state = ReconcileState::default();
    warning_after(&mut scene, 900, false);
    assert_eq!(
        scene.observed.status, status,
        "a restart or more refusals change nothing"
    );
    assert_eq!(warning_after(&mut scene, 901, true), None);
    assert_eq!(warning_after(&mut scene, 950, false), None);
}

#[test]
fn the_warning_ends_with_the_refusals_and_is_only_for_a_generated_password() {
    let mut scene = generated();
    assert!(warning_after(&mut scene, 9, false).is_some());
    scene.observed.at += Duration::from_mins(7);
    assert_eq!(warning_after(&mut scene, 9, false), None);
    assert!(warning_after(&mut scene, 10, false).is_some());
    scene
        .desired
        .credentials
        .clients
        .as_mut()
        .unwrap()
        .generated_in = None;
    assert_eq!(warning_after(&mut scene, 20, false), None);
}

#[test]
fn a_spec_that_cannot_be_followed_changes_no_password() {
    let mut scene = guarded(&client::access(["one"]));
    scene.desired.credentials.clients = None;
    assert_eq!(scene.steps(), [""; 0]);
}

#[test]
fn kubelets_are_asked_twice_to_bring_a_secret_that_pods_mount() {
    let names = Names::new("tea");
    for (secret, asked) in [
        (names.users_secret(), &[1, 11][..]),
        (names.tls_secret(), &[1, 11]),
        (names.binding_secret(), &[]),
    ] {
        let mut scene = Scene::settled(3, 3);
        scene.rewrite_secret(secret);
        assert_eq!(scene.renewals_within(600), asked);
    }
}
