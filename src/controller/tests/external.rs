//! External access through whole passes.

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{
    PIPELINE,
    api::Api,
    auth::{BINDING, has_served, held, operator_reading},
    cluster, operator, settle,
};
use crate::{
    certificate::{self, Certificate, Purpose},
    kubernetes::store::named_secret::Reading,
};

const MASTER: &str = "/api/v1/namespaces/tea/services/external-master-oolong";
const MOUNTED: &str = "/api/v1/namespaces/tea/secrets/pipeline-oolong-tls";

fn exposed(api: &Api) -> Option<String> {
    let objects = api.objects();
    let mut all = objects[PIPELINE]["status"]["conditions"].as_array()?.iter();
    Some(all.find(|it| it["type"] == "Exposed")?.to_string())
}

fn services(api: &Api) -> Vec<String> {
    let name = |path: String| Some(path.split_once("/services/external-")?.1.to_owned());
    api.objects().into_keys().filter_map(name).collect()
}

async fn set_spec(api: &Api, spec: &Value) {
    api.edit(PIPELINE, |object| object["spec"] = spec.clone());
    settle(&operator(api), api).await;
}

#[tokio::test]
async fn status_binding_and_certificate_follow_the_load_balancer() {
    let api = cluster(&json!({ "auth": {}, "tls": {}, "networking": { "external": {} } }));
    settle(&operator(&api), &api).await;
    assert!(exposed(&api).unwrap().contains("AddressPending"));
    for (field, host, authority) in [
        ("ip", "192.0.2.1", "@192.0.2.1:6380"),
        ("ip", "2001:db8::1", "@[2001:db8::1]:6380"),
        ("hostname", "lb.example", "@lb.example:6380"),
    ] {
        api.edit(MASTER, |service| {
            service["status"] = json!({ "loadBalancer": { "ingress": [{ field: host }] } });
        });
        settle(&operator(&api), &api).await;
        let expected = json!([
            { "service": "external-master-oolong", "target": "Master", "host": host, "tlsPort": 6380 },
        ]);
        assert_eq!(api.objects()[PIPELINE]["status"]["external"], expected);
        assert!(held(&api, BINDING, "external.uri").ends_with(authority));
        let [chain, key, ca] = ["tls.crt", "tls.key", "ca.crt"].map(|it| held(&api, MOUNTED, it));
        let purpose = Purpose {
            names: &[host.to_owned()],
            is_shown: false,
            at: Timestamp::now(),
        };
        certificate::check(&Certificate { chain, key }, &[ca], &purpose).unwrap();
    }
}

#[tokio::test]
async fn services_and_policies_follow_the_spec_and_only_dukes_restart() {
    let api = cluster(&json!({ "auth": {} }));
    settle(&operator(&api), &api).await;
    let templates = || {
        ["statefulsets/pipeline", "deployments/duke"].map(|it| {
            let path = format!("/apis/apps/v1/namespaces/tea/{it}-oolong");
            api.objects()[&path]["spec"]["template"].to_string()
        })
    };
    let before = templates();
    let mut spec = json!({ "auth": {}, "networking": {
        "networkPolicy": { "enabled": true },
        "external": { "sourceRanges": ["192.0.2.0/24"], "annotations": { "dns": "{service}.a" } },
    } });
    set_spec(&api, &spec).await;
    assert_eq!(services(&api), ["master-oolong"]);
    assert_eq!(templates(), before);
    let master = api.objects()[MASTER].clone();
    assert_eq!(
        master["metadata"]["annotations"]["dns"],
        "external-master-oolong.a"
    );
    assert_eq!(
        master["spec"]["loadBalancerSourceRanges"],
        json!(["192.0.2.0/24"])
    );

    spec["networking"]["external"]["expose"] = json!(["Sentinel"]);
    set_spec(&api, &spec).await;
    let expected = "pod-oolong-0 pod-oolong-1 pod-oolong-2 sentinel-oolong";
    assert_eq!(services(&api).join(" "), expected);
    let [data, dukes] = templates();
    assert!(data == before[0] && dukes.contains("external-port"));
    for (name, port) in [("pipeline", 6379), ("duke", 26383)] {
        let path =
            format!("/apis/networking.k8s.io/v1/namespaces/tea/networkpolicies/{name}-oolong");
        let rule = json!({
            "from": [{ "ipBlock": { "cidr": "192.0.2.0/24" } }],
            "ports": [{ "port": port, "protocol": "TCP" }],
        });
        let rules = api.objects()[&path]["spec"]["ingress"].clone();
        assert!(rules.as_array().unwrap().contains(&rule), "{rules}");
    }

    set_spec(&api, &json!({ "auth": {} })).await;
    assert_eq!((services(&api), exposed(&api)), (Vec::new(), None));
    assert_eq!(templates(), before);
}

#[tokio::test]
async fn the_password_stays_until_the_load_balancer_is_gone() {
    let api = cluster(&json!({ "auth": {}, "networking": { "external": {} } }));
    settle(&operator(&api), &api).await;
    has_served(&api);
    api.edit(MASTER, |service| {
        service["metadata"]["deletionTimestamp"] = json!("2020-01-01T00:00:00Z");
    });
    let users = || api.objects()[super::SECRET]["data"].clone();
    let before = users();
    set_spec(&api, &json!({})).await;
    assert_eq!(users(), before);
    assert!(held(&api, BINDING, "uri").contains('@'));
    api.remove(MASTER);
    settle(&operator(&api), &api).await;
    assert_ne!(users(), before);
}

#[tokio::test]
async fn a_missing_secret_exposes_no_passwordless_or_plaintext_port() {
    let no_password = json!({ "auth": { "secret": { "name": "app" } } });
    let no_certificate = json!({ "auth": {}, "tls": { "secretName": "app" } });
    for (mut spec, expected) in [(no_password, None), (no_certificate, Some(6380))] {
        let api = cluster(&json!({}));
        settle(&operator(&api), &api).await;
        has_served(&api);
        spec["networking"] = json!({ "external": {} });
        api.edit(PIPELINE, |object| object["spec"] = spec.clone());
        settle(&operator_reading(&api, Reading::Missing), &api).await;
        let service = api.objects().remove(MASTER);
        let port = service.and_then(|it| it["spec"]["ports"][0]["port"].as_u64());
        assert_eq!(port, expected);
        assert!(exposed(&api).unwrap().contains("False"));
    }
}
