//! The refusals that need no cluster.

use serde_json::json;

use super::*;
use crate::{
    api::Pipeline,
    kubernetes::decode::Decode as _,
    plugin::{
        cluster::class::tests::revision,
        source::survey::tests::{member, spec, survey},
    },
};

fn source() -> Survey {
    let outside = spec("app", "shop", &[(6379, 6379), (7000, 6379)]);
    let services = [
        ("shop", spec("app", "shop", &[(6379, 6379)])),
        ("outside", outside),
    ];
    survey(vec![member("shop-0", Role::Master, "")], &services)
}

fn group(spec: &serde_json::Value) -> Group {
    let pipeline = Pipeline::decode_value(&json!({ "metadata": { "name": "shop" }, "spec": spec }));
    Group::Pipeline(pipeline.unwrap().into())
}

#[test]
fn a_source_that_cannot_be_copied_or_fenced_is_refused() {
    assert!(check_source(&source()).is_ok());
    for (command, words) in [
        ("PSYNC", "refuses replication"),
        ("CONFIG", "cannot be fenced"),
    ] {
        let mut source = source();
        source.members[0]
            .refused
            .insert(command, "NOPERM".to_owned());
        let refusal = check_source(&source).unwrap_err().to_string();
        assert!(refusal.contains(words), "{refusal}");
    }
}

#[test]
fn only_a_standby_of_the_same_source_is_continued() {
    for (address, is_same) in [
        ("shop:6379", true),
        ("shop.tea.svc:6379", true),
        ("10.0.0.1:6379", true),
        ("shop.other:6379", false),
        ("cache:6379", false),
    ] {
        let standby = group(&json!({ "standby": { "source": { "address": address } } }));
        assert_eq!(
            own_standby(standby, &source()).is_ok(),
            is_same,
            "{address}"
        );
    }
    let refusal = own_standby(group(&json!({})), &source()).unwrap_err();
    assert!(refusal.to_string().contains("is not a standby"));
}

#[test]
fn a_service_that_cannot_be_taken_over_stops_the_move_only_if_the_user_named_it() {
    let (mut source, mut record, group) = (source(), Record::default(), group(&json!({})));
    let notes = add_services(&mut record, &source, &group).unwrap();
    assert!(
        matches!(notes.as_slice(), [only] if only.starts_with("service/outside is not taken over"))
    );
    assert_eq!(
        record.old_services().unwrap()[0].spec,
        source.routes[0].service.spec
    );
    "outside".clone_into(&mut source.service);
    assert!(add_services(&mut record, &source, &group).is_err());
}

#[test]
fn a_new_standby_joins_the_default_class_only_after_the_move() {
    for (default, at_first, afterwards) in [
        (
            Ok(Some(revision(&json!({ "tls": {} })))),
            Some(""),
            Some("production"),
        ),
        (Err(anyhow::anyhow!("forbidden")), Some(""), None),
        (Ok(None), None, None),
    ] {
        let (mut group, mut record) = (group(&json!({})), Record::default());
        let note = postpone_class(&mut group, &mut record, default);
        assert_eq!(group.view().spec.class_name.as_deref(), at_first);
        assert_eq!(record.class.as_deref(), afterwards);
        assert_eq!(note.is_some(), at_first.is_some());
    }
}
