//! When a user's binding Secret gets a new password.

use std::collections::BTreeMap;

use serde_json::json;

use super::{knows, settled, user, want};
use crate::{
    api::{
        ConditionType, Phase, Pipeline,
        access::{ClientAccess, Logins},
        resolved::User,
    },
    controller::{
        observe::peer::Peer,
        plan::{config::credentials::binding, input::view::GroupView, tests::scene::Scene},
        resolve::{Defaults, resolve},
    },
    kubernetes::{decode::Decode as _, kind::Object},
    render::binding::{Published, user::UserLogin},
};

const RIGHTS: &str = "+@read";

fn login(password: &str) -> UserLogin {
    let reader = User {
        name: "reader".to_owned(),
        secret: "passwords".to_owned(),
        keys: Vec::new(),
        rights: String::new(),
    };
    UserLogin::new(&reader, "password", password.as_bytes())
}

/// The Secret `app` has the password `old`. The spec asks for `new`, which the first `updated` servers accept.
fn rotating(updated: u16) -> Scene {
    let (old, new) = (user("old", RIGHTS), user("new", RIGHTS));
    let mut scene = settled(&old);
    let pipeline = Pipeline::decode_value(&json!({ "metadata": { "name": "tea" }, "spec": {} }));
    let resolved = resolve(&pipeline.unwrap(), &Defaults::default()).unwrap();
    let live = Object::from(login("old").secret(&resolved, "app", None, &Published::default()));
    scene.observed.live.insert(live.id(), live);
    want(&mut scene, "reader", Some(&new), Some(&new));
    scene.desired.credentials.bindings.logins = [("app".to_owned(), Some(login("new")))].into();
    for ordinal in 0..updated {
        knows(&mut scene, ordinal, &[("reader", &new)]);
    }
    scene
}

fn published(scene: &Scene) -> String {
    let mut logins = binding::logins(&GroupView::of(&scene.desired, &scene.observed));
    String::from_utf8(logins.remove("app").unwrap().password).unwrap()
}

#[test]
fn a_users_secret_keeps_its_plaintext_port_also_without_an_owner() {
    let mut scene = rotating(3);
    let is_plaintext =
        |it: &Scene| binding::kept(&GroupView::of(&it.desired, &it.observed)).is_plaintext;
    assert!(is_plaintext(&scene));
    scene.observed.lost = std::mem::take(&mut scene.observed.live);
    assert!(is_plaintext(&scene));
    scene.observed.lost.clear();
    assert!(!is_plaintext(&scene));
}

#[test]
fn a_password_waits_for_every_server_that_clients_can_reach() {
    assert_eq!(published(&rotating(3)), "new");
    let mut scene = rotating(2);
    assert_eq!(published(&scene), "old");
    scene.mute_data(2);
    assert_eq!(published(&scene), "old", "it is still Ready");
    let (reason, message, _) = scene.said(ConditionType::CredentialsApplied);
    assert_eq!(reason, "NotYet");
    assert!(
        message.contains("until pipeline-tea-2 accepts"),
        "{message}"
    );
    scene.crash(2);
    assert_eq!(published(&scene), "new");
    scene.crash(0);
    assert_eq!(published(&scene), "old", "the master counts in any state");
}

#[test]
fn a_password_waits_for_every_shard() {
    let server = |password: &str| {
        Some(Logins {
            clients: ClientAccess::closed(),
            reads_config: false,
            users: [("reader".to_owned(), user(password, RIGHTS).held())].into(),
            own: BTreeMap::new(),
        })
    };
    for (slots, servers, expected) in [
        ("1-9", vec![server("new"), server("new")], "new"),
        ("1-9", vec![server("new"), server("old")], "old"),
        ("1-9", vec![server("new"), None], "old"),
        ("1-9", vec![], "old"),
        ("", vec![], "new"),
    ] {
        let mut scene = rotating(3);
        scene.observed.peers.shards = vec![Peer {
            slots: slots.parse().unwrap(),
            logins: servers
                .into_iter()
                .map(|it| ("peer".to_owned(), it))
                .collect(),
            ..Peer::default()
        }];
        assert!(binding::is_pending(&scene.desired, &scene.observed));
        assert_eq!(published(&scene), expected);
    }
}

#[test]
fn a_published_password_needs_no_further_evidence() {
    let mut scene = rotating(0);
    let old = user("old", RIGHTS);
    want(&mut scene, "reader", Some(&old), Some(&old));
    scene.observed.peers.shards = vec![Peer {
        slots: "1-9".parse().unwrap(),
        ..Peer::default()
    }];
    // Also while the user's `passwordSecret` is unusable.
    for desired in [Some(login("old")), None] {
        scene
            .desired
            .credentials
            .bindings
            .logins
            .insert("app".to_owned(), desired);
        assert!(!binding::is_pending(&scene.desired, &scene.observed));
        assert_eq!(published(&scene), "old");
        assert_eq!(
            scene.said(ConditionType::CredentialsApplied).2,
            Phase::Ready
        );
    }
}
