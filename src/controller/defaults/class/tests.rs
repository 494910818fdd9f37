//! A group's way into, through and out of its class, one reconcile at a time.

use serde_json::{Value, json};

use crate::{
    api::{Pipeline, PipelineStatus, label},
    controller::defaults::{Completion, Subject},
    kubernetes::{
        decode::Decode as _,
        store::classes::{Classes, Guarded},
    },
};

/// One group, with what it has stored.
#[derive(Default)]
struct Group {
    status: PipelineStatus,
    /// The metadata of the users Secret, once it exists.
    secret: Option<kube::api::ObjectMeta>,
}

impl Group {
    /// Returns the effective spec, and stores the result unless the spec is refused.
    fn reconcile(&mut self, spec: &Value, classes: &Classes) -> (Value, Completion) {
        let object = json!({ "metadata": { "name": "shop", "namespace": "tea" }, "spec": spec });
        let mut pipeline = Pipeline::decode_value(&object).unwrap();
        let mut stored = pipeline.clone();
        let subject = Subject {
            metadata: &mut pipeline.metadata,
            root: "spec",
            spec: &mut pipeline.spec,
            reported: self.status.defaults.as_ref(),
            class: self.status.class.as_deref(),
            maintenance: None,
            volume_size: None,
            shards: 0,
            has_served: false,
            has_ready_pod: self.status.ready_replicas.is_some(),
        };
        let completion = subject.complete(self.secret.as_slice(), &[], classes);
        if completion.objection.is_none() {
            self.status.defaults.clone_from(&completion.defaults);
            self.status.class.clone_from(&completion.class.status);
            self.secret = Some(pipeline.metadata);
            stored.status = Some(self.status.clone());
            let mut reported = stored.effective().spec;
            reported.class_name.clone_from(&pipeline.spec.class_name);
            assert_eq!(reported, pipeline.spec, "the plugin derives the same spec");
        }
        (json!(pipeline.spec), completion)
    }

    fn running(spec: &Value, classes: &Classes) -> Self {
        let mut group = Self::default();
        for ready in [None, Some(3)] {
            group.status.ready_replicas = ready;
            assert_eq!(group.reconcile(spec, classes).1.objection, None);
        }
        group
    }
}

/// The default class `gold`.
fn gold(spec: &Value) -> Classes {
    let metadata = json!({ "name": "gold", "annotations": { (label::IS_DEFAULT_CLASS): "true" } });
    let class = Guarded::decode_value(&json!({ "metadata": metadata, "spec": spec }));
    Classes::of(vec![class.unwrap()])
}

fn memory(size: &str) -> Value {
    json!({ "pipeline": { "resources": { "limits": { "memory": size } } } })
}

fn limit(spec: &Value) -> &Value {
    &spec["pipeline"]["resources"]["limits"]["memory"]
}

#[test]
fn only_a_new_group_gets_the_default_class() {
    let (classes, none) = (
        gold(&json!({ "defaults": memory("2Gi") })),
        Classes::default(),
    );
    let (spec, _) = Group::default().reconcile(&json!({}), &classes);
    assert_eq!(limit(&spec), "2Gi");
    assert_eq!(spec["pipeline"]["storage"]["size"], "8Gi");

    let opted_out = Group::default().reconcile(&json!({ "className": "" }), &classes);
    let existing = Group::running(&json!({}), &none).reconcile(&json!({}), &classes);
    for (spec, completion) in [opted_out, existing] {
        assert_eq!(limit(&spec), "512Mi");
        assert!(
            completion
                .class
                .status
                .is_none_or(|it| it.applied.is_none())
        );
    }
}

#[test]
fn a_missing_or_invalid_class_refuses_a_new_group_and_only_warns_a_running_one() {
    let named = json!({ "className": "gold" });
    let good = gold(&json!({ "defaults": memory("2Gi") }));
    for (classes, words) in [
        (Classes::default(), "does not exist"),
        (
            gold(&json!({ "defaults": memory("2m") })),
            "spec.defaults.pipeline.resources.limits.memory",
        ),
        (gold(&json!({ "defaults": { "tls": 1 } })), "is invalid"),
        (gold(&json!({ "limits": 1 })), "is invalid"),
    ] {
        let refusal = Group::default().reconcile(&named, &classes).1.objection;
        assert!(refusal.as_ref().unwrap().contains(words), "{refusal:?}");
        let (spec, completion) = Group::running(&named, &good).reconcile(&named, &classes);
        assert_eq!((limit(&spec), completion.objection), (&json!("2Gi"), None));
        assert!(completion.class.offer.is_none() && completion.class.warnings[0].contains(words));
    }
}

#[test]
fn a_key_that_kubectl_has_dropped_makes_the_class_invalid() {
    let applied = json!({ "spec": { "defaults": { "tls": null } } }).to_string();
    let annotations = json!({ "kubectl.kubernetes.io/last-applied-configuration": applied });
    let class = json!({ "metadata": { "annotations": annotations }, "spec": {} });
    let why = super::problem(&Guarded::decode_value(&class).unwrap().0.unwrap());
    assert!(why.unwrap().starts_with("spec.defaults.tls has no value"));
}

#[test]
fn a_change_is_offered_once_the_group_has_run_also_after_it_is_recreated() {
    let [old, new] = ["1Gi", "2Gi"].map(|it| gold(&json!({ "defaults": memory(it) })));
    let mut starting = Group::default();
    starting.reconcile(&json!({}), &old);
    assert_eq!(limit(&starting.reconcile(&json!({}), &new).0), "2Gi");

    let mut group = Group::running(&json!({}), &old);
    for _ in 0..2 {
        let (spec, completion) = group.reconcile(&json!({}), &new);
        assert_eq!(limit(&spec), "1Gi");
        assert_eq!(limit(&json!(completion.class.offer.unwrap().spec)), "2Gi");
        group.status = PipelineStatus::default();
    }
    let (spec, completion) = group.reconcile(&json!({ "className": "" }), &new);
    assert!(limit(&spec) == "1Gi" && completion.class.offer.is_none());

    // The spec overrides all that has changed.
    let completion = group.reconcile(&memory("3Gi"), &new).1;
    let applied = completion.class.status.unwrap().applied.unwrap();
    assert!(completion.class.offer.is_none() && applied.defaults.contains("2Gi"));
}

#[test]
fn naming_a_class_applies_at_once_and_can_be_taken_back() {
    let (own, named) = (json!({ "tls": {} }), json!({ "className": "gold" }));
    let classes = gold(&json!({ "defaults": own }));
    let mut group = Group::running(&own, &Classes::default());
    let mistyped = group.reconcile(&json!({ "className": "glod" }), &classes).1;
    assert!(mistyped.objection.unwrap().contains("glod does not exist"));
    let (spec, completion) = group.reconcile(&named, &classes);
    assert!(spec["tls"].is_object() && completion.class.offer.is_none());
    let (spec, completion) = group.reconcile(&json!({}), &classes);
    assert!(spec["tls"].is_null() && completion.class.status.is_none());
}

#[test]
fn a_group_that_declined_classes_keeps_its_address_when_it_joins_one() {
    let mut defaults = memory("1Gi");
    defaults["tls"] = json!({});
    let classes = gold(&json!({ "defaults": defaults }));
    let mut group = Group::running(&json!({ "className": "" }), &classes);
    for _ in 0..2 {
        let (spec, completion) = group.reconcile(&json!({ "className": "gold" }), &classes);
        let offer = completion.class.offer.unwrap();
        assert!(spec["tls"].is_null() && offer.spec.tls.is_none());
        assert_eq!(offer.revision.held, ["tls"]);
        assert_eq!(limit(&json!(offer.spec)), "1Gi");
    }
}

#[test]
fn a_limit_refuses_a_new_group_or_more_but_not_what_a_group_has() {
    let strict = gold(&json!({ "limits": { "memory": "1Gi" } }));
    let refusal = Group::default()
        .reconcile(&memory("2Gi"), &strict)
        .1
        .objection;
    assert!(
        refusal
            .unwrap()
            .starts_with("the PipelineClass gold allows at most 1Gi of memory")
    );

    let mut group = Group::running(&memory("4Gi"), &gold(&json!({})));
    for (size, is_refused, outside) in [
        ("4Gi", false, 1),
        ("5Gi", true, 1),
        ("2Gi", false, 1),
        ("3Gi", true, 1),
        ("1Gi", false, 0),
    ] {
        let Completion {
            objection, class, ..
        } = group.reconcile(&memory(size), &strict).1;
        assert_eq!(
            (objection.is_some(), class.warnings.len()),
            (is_refused, outside),
            "{size}"
        );
    }

    let above = gold(&json!({ "defaults": memory("2Gi"), "limits": { "memory": "1Gi" } }));
    let offer = Group::running(&json!({}), &strict)
        .reconcile(&json!({}), &above)
        .1
        .class
        .offer;
    assert!(offer.unwrap().obstacle.unwrap().contains("at most 1Gi"));
}
