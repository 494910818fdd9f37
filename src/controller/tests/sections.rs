//! Status writes with fields outside the released types.

use std::time::Duration;

use serde_json::json;

use super::{OBJECTS, PIPELINE, cluster, executor, operator, settle};
use crate::controller::{memory::SectionDraft, plan::Plan, report::write_whole_status};

#[tokio::test]
async fn unknown_sections_survive_status_writes_and_reach_no_owned_object() {
    let section = json!({ "window": "nightly" });
    let api = cluster(&json!({ "later": section }));
    api.edit(PIPELINE, |it| it["status"] = json!({ "later": section }));
    settle(&operator(&api), &api).await;
    let mut objects = api.objects();
    let pipeline = objects.remove(PIPELINE).unwrap();
    assert_eq!(pipeline["status"]["observedGeneration"], 1);
    assert_eq!(pipeline["status"]["later"], section);
    assert!(objects.len() >= OBJECTS);
    assert!(!json!(objects).to_string().contains("nightly"));
}

#[tokio::test]
async fn a_planned_section_is_written_once_even_if_the_crd_prunes_it() {
    for kept in [json!({ "a": 1 }), json!({})] {
        let api = cluster(&json!({}));
        api.insist(PIPELINE, "/status/later", kept.clone());
        let context = operator(&api);
        settle(&context, &api).await;
        let (executor, path) = (executor(&context), format!("{PIPELINE}/status"));
        let (writes, mut draft, mut unkept) = (api.count(&path), SectionDraft::default(), None);
        for _ in 0..3 {
            let cached = context.caches.pipelines.get("tea", "oolong").unwrap();
            let pipeline = cached.0.as_ref().unwrap();
            draft.start(pipeline);
            draft.planned = serde_json::from_value(json!({ "later": { "a": 1 } })).unwrap();
            let plan = Plan {
                steps: Vec::new(),
                status: pipeline.status.clone().unwrap(),
                figures: None,
                requeue: Duration::ZERO,
                answers: Vec::new(),
            };
            let version = pipeline.metadata.resource_version.as_deref().unwrap();
            let before = pipeline.status.as_ref();
            let write = write_whole_status(
                &executor,
                before,
                version,
                &plan,
                &mut unkept,
                Some(&mut draft),
            );
            Box::pin(write).await.unwrap();
        }
        assert_eq!(api.count(&path), writes + 1);
        assert_eq!(api.objects()[PIPELINE]["status"]["later"], kept);
    }
}
