//! The reports about backups whose remedy lies outside the operator.

use super::*;
use crate::tests::names;

type Change = fn(&mut Scene);

fn fail_with(scene: &mut Scene, report: &Value) {
    let (at, message) = (scene.observed.time, "DeadlineExceeded".to_owned());
    job(scene, 950, JobState::Failed { at, message }, report);
}

/// The reason, its cause, the advice, and what follows from that advice.
const ROWS: [(&str, Change, &str, Change); 6] = [
    (
        "BackupFailed",
        |scene| fail_with(scene, &Value::Null),
        "DeadlineExceeded; see kubectl describe job job-950",
        |scene| succeed(scene, 990),
    ),
    (
        "Unknown",
        |scene| {
            fail_with(
                scene,
                &json!({ "failed": { "cause": "Newer", "message": "why" } }),
            );
        },
        "why. Read the pod's log",
        |scene| succeed(scene, 990),
    ),
    (
        "PruneFailed",
        |scene| {
            succeed_in_fork(
                scene,
                950,
                &Failure::new(pipeline_mover_api::Cause::StoreAccessDenied, "403"),
            );
        },
        "delete under the prefix",
        |scene| succeed(scene, 990),
    ),
    (
        "AwaitingBackup",
        |scene| {
            request(scene).is_suspended = true;
            archiver(scene, &json!({ "needsBackupSince": at(950) }));
            assert!(!starts(scene));
        },
        "run kubectl pipeline backup tea",
        |scene| {
            succeed(scene, 990);
            archiver(scene, &json!({}));
        },
    ),
    (
        "ArchiveLagging",
        |scene| archiver(scene, &json!({ "lagMillis": 40_000 })),
        "check the store's latency",
        |scene| archiver(scene, &json!({})),
    ),
    (
        "Unobserved",
        |scene| {
            scene.observed.movers.last_mut().unwrap().answer = Answer::NotAsked;
            scene.observed.time = at(1031);
        },
        "can reach its port 26390",
        |scene| archiver(scene, &json!({})),
    ),
];

#[test]
fn a_report_ends_with_its_cause() {
    for (expected, cause, advice, cure) in ROWS {
        let scene = &mut scene(true);
        succeed(scene, 500);
        archiver(scene, &json!({}));
        record(scene);
        cause(scene);
        record(scene);
        let mut conditions = scene.observed.status.conditions.iter();
        let message = &conditions
            .find(|it| it.reason == expected)
            .expect(expected)
            .message;
        assert!(message.contains(advice), "{message}");
        names::check(message, &[names::PIPELINE]).unwrap();
        cure(scene);
        let reasons = ["BackedUp", "Archiving"].map(|it| reason(scene, it));
        assert_eq!(reasons, ["AsWanted"; 2], "{expected}");
    }
}
