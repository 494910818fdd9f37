//! Certificates through whole passes: made once, kept whatever happens, and never taken from a bad Secret.

use serde_json::{Value, json};

use super::{
    PIPELINE,
    api::Api,
    auth::{BINDING, has_served, held, operator_reading},
    caches, cluster, key, operator, settle,
};
use crate::kubernetes::store::named_secret::Reading;

const MOUNTED: &str = "/api/v1/namespaces/tea/secrets/pipeline-oolong-tls";
const AUTHORITY: &str = "/api/v1/namespaces/tea/secrets/pipeline-oolong-ca";
const CERTIFICATE: &str = "/apis/cert-manager.io/v1/namespaces/tea/certificates/pipeline-oolong";
const STATEFUL_SET: &str = "/apis/apps/v1/namespaces/tea/statefulsets/pipeline-oolong";

fn volumes(api: &Api) -> String {
    let template = &api.objects()[STATEFUL_SET]["spec"]["template"];
    template["spec"]["volumes"].to_string()
}

fn condition(api: &Api) -> Option<String> {
    let conditions = api.objects()[PIPELINE]["status"]["conditions"].clone();
    let mut all = conditions.as_array().cloned()?.into_iter();
    let found = all.find(|known| known["type"] == "TLSReady")?;
    found["reason"].as_str().map(str::to_owned)
}

#[tokio::test]
async fn a_certificate_is_made_once_whatever_becomes_of_its_secrets() {
    let api = cluster(&json!({ "tls": {} }));
    let mut context = operator(&api);
    settle(&context, &api).await;
    let (certificate, authority) = (
        held(&api, MOUNTED, "tls.crt"),
        held(&api, AUTHORITY, "tls.crt"),
    );
    assert_eq!(held(&api, MOUNTED, "ca.crt"), authority);
    let names = held(&api, MOUNTED, "duke.names");
    assert!(names.lines().any(|name| name == "duke-oolong.tea.svc"));
    assert!(volumes(&api).contains("pipeline-oolong-tls"));
    let same = |api: &Api| {
        assert_eq!(held(api, MOUNTED, "tls.crt"), certificate);
        assert_eq!(held(api, AUTHORITY, "tls.crt"), authority);
    };
    settle(&operator(&api), &api).await;
    same(&api);
    api.remove(MOUNTED);
    api.remove(AUTHORITY);
    context.caches = caches(&api);
    settle(&context, &api).await;
    same(&api);
    api.remove(AUTHORITY);
    settle(&operator(&api), &api).await;
    assert_eq!(held(&api, MOUNTED, "tls.crt"), certificate);
    let both = authority.clone() + &held(&api, AUTHORITY, "tls.crt");
    assert_eq!(held(&api, MOUNTED, "ca.crt"), both);
    assert_eq!(held(&api, AUTHORITY, "ca.crt"), both);
}

#[tokio::test]
async fn applications_are_not_sent_in_clear_to_a_group_that_waits_for_its_certificate() {
    let api = cluster(&json!({ "tls": { "secretName": "app" } }));
    settle(&operator_reading(&api, Reading::Missing), &api).await;
    assert_eq!(api.objects().get(BINDING), None::<&Value>);
    assert!(api.objects()[PIPELINE]["status"]["binding"].is_null());
}

#[tokio::test]
async fn a_group_that_serves_keeps_its_pods_when_the_users_secret_is_bad() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    has_served(&api);
    settle(&operator(&api), &api).await;
    assert_eq!(condition(&api), None);
    let before = api.objects()[STATEFUL_SET]["spec"]["template"].clone();
    api.edit(PIPELINE, |object| {
        object["spec"]["tls"] = json!({ "secretName": "app" });
    });
    settle(&operator_reading(&api, Reading::Missing), &api).await;
    assert_eq!(condition(&api).as_deref(), Some("CertificateUnusable"));
    assert_eq!(api.objects()[STATEFUL_SET]["spec"]["template"], before);
    assert_eq!(api.objects().get(MOUNTED), None::<&Value>);
}

#[tokio::test]
async fn cert_manager_is_asked_for_as_long_as_the_spec_names_an_issuer() {
    let api = cluster(&json!({ "tls": { "issuerRef": { "name": "corporate" } } }));
    let reading = |api: &Api| {
        let context = operator(api);
        let named = &context.caches.named_secrets;
        named.put(&key(), "pipeline-oolong-issued", Reading::Missing);
        context
    };
    settle(&reading(&api), &api).await;
    let asked = api.objects()[CERTIFICATE]["spec"].clone();
    let issuer = json!({ "name": "corporate", "kind": "Issuer", "group": "cert-manager.io" });
    assert_eq!(asked["issuerRef"], issuer);
    assert_eq!(asked["secretName"], "pipeline-oolong-issued");
    assert_eq!(asked["ipAddresses"], json!(["127.0.0.1", "::1"]));
    let hosts = asked["dnsNames"].as_array().unwrap();
    assert!(
        hosts.contains(&json!("pipeline-oolong.tea.svc")),
        "{hosts:?}"
    );
    assert_eq!(condition(&api).as_deref(), Some("NotYet"));
    assert_eq!(api.objects().get(AUTHORITY), None::<&Value>);

    api.edit(PIPELINE, |object| object["spec"]["tls"] = json!({}));
    settle(&operator(&api), &api).await;
    assert_eq!(api.objects().get(CERTIFICATE), None::<&Value>);
}

#[tokio::test]
async fn a_certificate_that_was_orphaned_is_not_taken_back_while_a_finalizer_keeps_its_pipeline() {
    let api = cluster(&json!({ "tls": {} }));
    settle(&operator(&api), &api).await;
    api.edit(MOUNTED, |it| it["metadata"]["ownerReferences"] = json!([]));
    api.edit(PIPELINE, |object| {
        object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        object["metadata"]["finalizers"] = json!(["example.com/backup"]);
    });
    settle(&operator(&api), &api).await;
    assert_eq!(
        api.objects()[MOUNTED]["metadata"]["ownerReferences"],
        json!([])
    );
}
