//! Network policies through whole passes: made when they are asked for, kept as they are wanted, and gone
//! when they are not.

use serde_json::json;

use super::{PIPELINE, cluster, operator, settle};

const POLICIES: [&str; 2] = [
    "/apis/networking.k8s.io/v1/namespaces/tea/networkpolicies/pipeline-oolong",
    "/apis/networking.k8s.io/v1/namespaces/tea/networkpolicies/duke-oolong",
];

#[tokio::test]
async fn policies_come_and_go_with_the_spec_and_are_put_back_when_somebody_opens_them() {
    let api = cluster(&json!({}));
    let switch = |on: bool| {
        api.edit(PIPELINE, |object| {
            object["spec"]["networking"] = json!({ "networkPolicy": { "enabled": on } });
        });
    };
    let theirs = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": { "name": "mine", "namespace": "tea" },
    });
    let other = "/apis/networking.k8s.io/v1/namespaces/tea/networkpolicies/mine";
    api.put(other, theirs);
    settle(&operator(&api), &api).await;
    assert!(
        POLICIES
            .iter()
            .all(|path| !api.objects().contains_key(*path))
    );

    switch(true);
    settle(&operator(&api), &api).await;
    for path in POLICIES {
        let desired = api.objects()[path]["spec"].clone();
        for (field, list) in [
            ("/spec/ingress/0/from", json!([{}])),
            ("/spec/ingress", json!([{}])),
        ] {
            api.edit(path, |object| {
                let present = object.pointer_mut(field).unwrap().as_array_mut().unwrap();
                present.extend(list.as_array().unwrap().clone());
            });
            settle(&operator(&api), &api).await;
            assert_eq!(api.objects()[path]["spec"], desired, "{field}");
        }
    }

    switch(false);
    settle(&operator(&api), &api).await;
    assert!(
        POLICIES
            .iter()
            .all(|path| !api.objects().contains_key(*path))
    );
    assert!(api.objects().contains_key(other));
}

#[tokio::test]
async fn additional_services_and_budgets_follow_the_spec() {
    let added = "/api/v1/namespaces/tea/services/rfs";
    let budget = "/apis/policy/v1/namespaces/tea/poddisruptionbudgets/duke-oolong";
    let changed = json!({
        "services": { "additional": [{ "name": "rfs", "target": "Discovery" }] },
        "duke": { "disruptionBudget": { "enabled": false } },
    });
    let api = cluster(&json!({}));
    for (spec, exist) in [
        (json!({}), [false, true]),
        (changed, [true, false]),
        (json!({}), [false, true]),
    ] {
        api.edit(PIPELINE, |object| object["spec"] = spec.clone());
        settle(&operator(&api), &api).await;
        assert_eq!(
            [added, budget].map(|path| api.objects().contains_key(path)),
            exist
        );
    }
}
