//! Whoever misses a step of a change of the certificate may never let the operator in again.

use duke_core::settings::Encryption;

use super::{Scene, bundle, desired, desired_tls, group, obey, offer};
use crate::{
    api::{ClientAuth, ConditionType},
    controller::observe::Phase,
    render::tls::Bundle,
};

fn shown(scene: &Scene) -> String {
    desired(scene).unwrap().certificate.chain
}

/// A group in which everybody trusts both authorities, and is to show the certificate of the new one next.
fn half_way() -> Scene {
    let present = bundle(&offer("one", &["a", "b"]), Encryption::Required);
    let new = offer("two", &["b"]);
    let mut scene = group(Some(present.clone()), new, Encryption::Required);
    obey(&mut scene, &present);
    assert_eq!(shown(&scene), "two.crt");
    scene
}

#[test]
fn in_the_last_week_a_server_is_waited_for_as_long_as_it_is_ready() {
    let mut scene = half_way();
    desired_tls(&mut scene).is_urgent = true;
    scene.mute_data(1);
    for (is_ready, expected) in [(true, "one.crt"), (false, "two.crt")] {
        scene.pod(1).facts.ready = is_ready;
        assert_eq!(shown(&scene), expected);
    }
}

#[test]
fn a_pod_that_has_its_files_and_waits_for_its_image_is_waited_for() {
    let mut scene = half_way();
    scene.crash(2);
    scene.pod(2).facts.phase = Phase::Pending;
    assert_eq!(shown(&scene), "one.crt");
    let (_, message, _) = scene.said(ConditionType::TlsReady);
    assert!(message.ends_with("loaded by pipeline-tea-2"), "{message}");
    scene.pod(2).facts.node = None;
    assert_eq!(shown(&scene), "two.crt");
}

#[test]
fn a_certificate_that_clients_may_not_show_comes_when_nobody_asks_for_one_any_more() {
    let relaxed = bundle(&offer("one", &["a"]), Encryption::Required);
    let strict = Bundle {
        client_auth: ClientAuth::Require,
        ..relaxed.clone()
    };
    let new = offer("two", &["a"]);
    let mut scene = group(Some(strict.clone()), new, Encryption::Required);
    obey(&mut scene, &strict);
    assert_eq!(desired(&scene).as_ref(), Some(&relaxed));
    desired_tls(&mut scene).present = Some(relaxed.clone());
    assert_eq!(shown(&scene), "one.crt");
    obey(&mut scene, &relaxed);
    assert_eq!(shown(&scene), "two.crt");
}
