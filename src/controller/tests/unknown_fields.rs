//! Status writes when the CRD is newer or older than the operator.

use std::time::Duration;

use serde_json::json;

use super::{OBJECTS, PIPELINE, cluster, executor, operator, settle};
use crate::controller::{plan::Plan, report::write_status};

#[tokio::test]
async fn unknown_fields_survive_status_writes_and_reach_no_owned_object() {
    let later = json!({ "window": "nightly" });
    let api = cluster(&json!({ "later": later }));
    api.edit(PIPELINE, |it| it["status"] = json!({ "later": later }));
    settle(&operator(&api), &api).await;
    let mut objects = api.objects();
    let pipeline = objects.remove(PIPELINE).unwrap();
    assert_eq!(pipeline["status"]["observedGeneration"], 1);
    assert_eq!(pipeline["status"]["later"], later);
    assert!(objects.len() >= OBJECTS);
    assert!(!json!(objects).to_string().contains("nightly"));
}

#[tokio::test]
async fn a_planned_field_is_written_once_even_if_the_crd_prunes_it() {
    for kept in [json!({ "a": 1 }), json!({})] {
        let api = cluster(&json!({}));
        api.insist(PIPELINE, "/status/later", kept.clone());
        let context = operator(&api);
        settle(&context, &api).await;
        let (executor, path) = (executor(&context), format!("{PIPELINE}/status"));
        let (writes, mut unkept) = (api.count(&path), None);
        for _ in 0..3 {
            let cached = context.caches.pipelines.get("tea", "oolong").unwrap();
            let pipeline = cached.0.as_ref().unwrap();
            let before = pipeline.status.as_ref().unwrap();
            let mut status = before.clone();
            status.unknown.insert("later".to_owned(), json!({ "a": 1 }));
            let plan = Plan {
                steps: Vec::new(),
                status,
                figures: None,
                requeue: Duration::ZERO,
                answers: Vec::new(),
            };
            let version = pipeline.metadata.resource_version.as_deref().unwrap();
            let write = write_status(&executor, before, version, &plan, &mut unkept);
            Box::pin(write).await.unwrap();
        }
        assert_eq!(api.count(&path), writes + 1);
        assert_eq!(api.objects()[PIPELINE]["status"]["later"], kept);
    }
}
