//! Users of applications at running servers and in the file that servers start with.

use std::collections::BTreeMap;

use super::scene::{Scene, follower, node};
use crate::{
    api::{
        ConditionType, Phase, Reason,
        access::{ClientAccess, HeldUser, Logins},
    },
    controller::{
        client_access::user::UserDecision,
        plan::{config::credentials::application, input::view::GroupView},
        state::{Attempt, Setting},
    },
    render::{ApplicationUser, client},
};

mod bindings;
mod own;
mod remedies;

fn user(password: &str, rights: &str) -> ApplicationUser {
    ApplicationUser {
        access: client::access([password]),
        rights: rights.to_owned(),
    }
}

/// A group at rest whose servers and whose file know `reader`.
fn settled(reader: &ApplicationUser) -> Scene {
    let mut scene = Scene::settled(3, 3);
    for ordinal in 0..3 {
        knows(&mut scene, ordinal, &[("reader", reader)]);
    }
    want(&mut scene, "reader", Some(reader), Some(reader));
    scene
}

fn want(
    scene: &mut Scene,
    name: &str,
    user: Option<&ApplicationUser>,
    in_file: Option<&ApplicationUser>,
) {
    let decision = UserDecision {
        user: user.cloned(),
        in_file: in_file.cloned(),
        missing: None,
    };
    scene
        .desired
        .credentials
        .users
        .insert(name.to_owned(), decision);
}

/// A server says which users of applications it has.
fn knows(scene: &mut Scene, ordinal: u16, users: &[(&str, &ApplicationUser)]) {
    let answer = scene.pod(ordinal).answer.given().cloned();
    let mut report = answer.unwrap_or_else(|| follower(0, 100));
    let held = users
        .iter()
        .map(|(name, user)| ((*name).to_owned(), user.held()));
    report.logins = Some(Logins {
        clients: ClientAccess::Open,
        reads_config: false,
        users: held.collect(),
        own: BTreeMap::new(),
    });
    scene.data(ordinal, report);
}

/// The users in the file that servers start with.
fn in_file(scene: &Scene) -> BTreeMap<String, ApplicationUser> {
    let now = GroupView::of(&scene.desired, &scene.observed);
    application::settle(&now, &scene.state.outcomes).in_file
}

fn told(ordinals: &[u16], name: &str) -> Vec<String> {
    let ordinals = ordinals.iter();
    ordinals
        .map(|ordinal| format!("SetUser {} {name}", node(*ordinal).ip()))
        .collect()
}

#[test]
fn servers_that_know_the_users_are_left_alone() {
    let reader = user("one", "+@read");
    let mut scene = settled(&reader);
    assert_eq!(scene.steps(), [""; 0]);
    let (reason, _, phase) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!((reason.as_str(), phase), ("AsWanted", Phase::Ready));
    assert_eq!(in_file(&scene)["reader"], reader);
}

#[test]
fn new_rights_come_into_the_file_when_every_server_that_answers_has_taken_them() {
    let (old, new) = (user("one", "+@read"), user("one", "+@read +@write"));
    let mut scene = settled(&old);
    want(&mut scene, "reader", Some(&new), Some(&old));
    assert_eq!(scene.steps(), told(&[0, 1, 2], "reader"));
    assert_eq!(in_file(&scene)["reader"], old);
    let (reason, message, phase) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!((reason.as_str(), phase), ("NotYet", Phase::Updating));
    assert!(
        message.contains("pipeline-tea-0, pipeline-tea-1"),
        "{message}"
    );

    knows(&mut scene, 0, &[("reader", &new)]);
    knows(&mut scene, 1, &[("reader", &new)]);
    assert_eq!(scene.steps(), told(&[2], "reader"));
    assert_eq!(in_file(&scene)["reader"], old);
    scene.mute_data(2);
    assert_eq!(in_file(&scene)["reader"], new);
}

#[test]
fn a_new_password_is_in_the_file_at_once() {
    let (old, new) = (user("one", "+@read"), user("two", "+@read"));
    let mut scene = settled(&old);
    want(&mut scene, "reader", Some(&new), Some(&old));
    assert_eq!(in_file(&scene)["reader"], new);
    assert_eq!(scene.steps(), told(&[0, 1, 2], "reader"));
}

#[test]
fn a_new_user_is_made_and_others_are_left_alone() {
    let (reader, worker) = (user("one", "+@read"), user("two", "+@all"));
    let mut scene = settled(&reader);
    want(&mut scene, "worker", Some(&worker), None);
    assert_eq!(scene.steps(), told(&[0, 1, 2], "worker"));
    assert_eq!(in_file(&scene), [("reader".to_owned(), reader)].into());
}

#[test]
fn who_is_taken_out_of_the_spec_goes_everywhere_also_from_a_server_that_comes_back() {
    let reader = user("one", "+@read");
    let mut scene = settled(&reader);
    scene.desired.credentials.users.clear();
    scene.mute_data(2);
    let gone = |ordinal| format!("DeleteUser {} reader", node(ordinal).ip());
    assert_eq!(scene.steps(), [gone(0), gone(1)]);
    assert_eq!(scene.said(ConditionType::CredentialsApplied).0, "NotYet");
    assert!(in_file(&scene).is_empty());
    knows(&mut scene, 0, &[]);
    knows(&mut scene, 1, &[]);
    assert_eq!(scene.steps(), [""; 0]);
    knows(&mut scene, 2, &[("reader", &reader)]);
    assert_eq!(scene.steps(), [gone(2)]);
}

#[test]
fn the_default_user_is_restricted_like_any_other_but_never_deleted() {
    let restricted = user("one", "~app:* +@read");
    let mut scene = Scene::settled(1, 1);
    knows(&mut scene, 0, &[]);
    want(&mut scene, "default", Some(&restricted), None);
    assert_eq!(scene.steps(), [format!("SetUser {} default", node(0).ip())]);
    assert!(in_file(&scene).is_empty());
    knows(&mut scene, 0, &[("default", &restricted)]);
    assert_eq!(in_file(&scene)["default"], restricted);

    scene.desired.credentials.users.clear();
    scene.desired.credentials.clients = Some(ClientAccess::Open.into());
    let steps = scene.steps();
    assert!(
        matches!(steps.as_slice(), [only] if only.starts_with("ResetClientRights")),
        "{steps:?}"
    );
}

/// A group that knows `old` as `reader`, and has refused the rights of `new`.
fn refusing(old: &ApplicationUser, new: &ApplicationUser) -> Scene {
    let mut scene = settled(old);
    want(&mut scene, "reader", Some(new), Some(old));
    let run_id = scene.pod(0).answer.given().unwrap().run_id.clone();
    let refusal =
        "ERR Error in ACL SETUSER modifier '+@raed': Unknown command or category name in ACL";
    let tried = Attempt {
        value: new.revision(),
        refusal: Some(refusal.to_owned()),
    };
    let setting = Setting::of_user(&run_id, "reader");
    scene.state.outcomes.attempts.insert(setting, tried);
    scene
}

#[test]
fn a_new_password_does_not_wait_for_rights_that_are_refused() {
    let (old, new) = (user("one", "+@read"), user("two", "+@raed"));
    let mut scene = refusing(&old, &new);
    let now = user("two", "+@read");
    assert_eq!(in_file(&scene)["reader"], now);
    assert_eq!(scene.steps(), told(&[0, 1, 2], "reader"));
    for ordinal in 0..3 {
        knows(&mut scene, ordinal, &[("reader", &now)]);
    }
    assert_eq!(scene.steps(), [""; 0]);
}

#[test]
fn a_rule_that_a_server_refuses_is_told_and_never_comes_into_the_file() {
    let (old, new) = (user("one", "+@read"), user("one", "+@raed"));
    let mut scene = refusing(&old, &new);
    assert_eq!(scene.steps(), [""; 0], "it is not told again and again");
    let (reason, message, phase) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!((reason.as_str(), phase), ("UserRefused", Phase::Degraded));
    assert!(
        message.contains("spec.auth.users[reader]") && message.contains("+@raed"),
        "{message}"
    );
    assert_eq!(in_file(&scene)["reader"], old);

    want(
        &mut scene,
        "reader",
        Some(&user("one", "+@all")),
        Some(&old),
    );
    assert_eq!(
        scene.steps(),
        told(&[0, 1, 2], "reader"),
        "other rules are tried"
    );
}

#[test]
fn what_is_wrong_with_a_users_secret_costs_nobody_anything() {
    let reader = user("one", "+@read");
    let mut scene = settled(&reader);
    want(&mut scene, "worker", None, None);
    let missing = (Reason::PasswordUnusable, "Secret/app is missing".to_owned());
    for name in ["reader", "worker"] {
        let decision = scene.desired.credentials.users.get_mut(name).unwrap();
        decision.missing = Some(missing.clone());
    }
    assert_eq!(scene.steps(), [""; 0]);
    assert_eq!(in_file(&scene), [("reader".to_owned(), reader)].into());
    let (reason, message, phase) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!(
        (reason.as_str(), phase),
        ("PasswordUnusable", Phase::Degraded)
    );
    assert_eq!(message, "Secret/app is missing");
}

#[test]
fn users_that_no_spec_made_are_nobodys_to_delete() {
    let lines = [
        "user default on nopass ~* &* +@all",
        "user operator on #aa resetchannels -@all +ping",
        "user reader on #bb ~app:* resetchannels -@all (~pipeline.kubernetes.lol/c0 resetchannels -@all)",
    ];
    let logins = Logins::from_lines(&lines.join("\n")).unwrap();
    let reader = HeldUser {
        access: ClientAccess::Hashes(["bb".to_owned()].into()),
        revision: "c0".to_owned(),
    };
    assert_eq!(logins.users, [("reader".to_owned(), reader)].into());
}
