//! Enables backups, reads the backup status, and exchanges JSON with the mover.

use pipeline_mover_api::{
    Cause, Failure, Group, Listen, Position, Store, catalogue,
    restore::{self, Target},
};
use pipeline_operator::{
    api::{BackupSpec, BackupStatus, Pipeline, PipelineSpec, StoredBackup},
    controller::resolve::{Defaults, resolve},
};
use serde_json::json;

#[test]
fn enables_backups() {
    let backup: BackupSpec =
        serde_json::from_value(json!({ "store": { "claimName": "backups" } })).unwrap();
    let spec = PipelineSpec {
        backup: Some(Box::new(backup)),
        paused: Some(false),
        read_only: false,
        ..PipelineSpec::default()
    };
    let mut pipeline = Pipeline::new("demo", spec);
    pipeline.metadata.namespace = Some("shop".to_owned());
    pipeline.metadata.uid = Some("1".to_owned());
    assert!(
        resolve(&pipeline, &Defaults::default())
            .unwrap()
            .backup
            .is_some()
    );
}

#[test]
fn adds_up_backup_sizes() {
    let backup = json!({ "id": "a", "time": "2027-01-01T00:00:00Z", "sizeBytes": 8 });
    let status: BackupStatus =
        serde_json::from_value(json!({ "store": "", "backups": [backup] })).unwrap();
    let backups: &[StoredBackup] = &status.backups;
    assert_eq!(backups.iter().map(|it| it.size_bytes).sum::<i64>(), 8);
}

#[test]
fn configures_a_restore() {
    let position = format!("{}:7", "a".repeat(40));
    let config = restore::Config {
        store: Store {
            url: "s3://backups/shop".to_owned(),
            ..Store::default()
        },
        target: Target::Before(position.parse::<Position>().unwrap()),
        group: Group::default(),
        listen: Listen::default(),
    };
    assert_eq!(json!(config)["target"], json!({ "before": position }));
}

#[test]
fn reads_a_failed_listing() {
    let report = json!({ "failed": { "cause": "BucketNotFound", "message": "no bucket" } });
    let listed = match serde_json::from_value(report).unwrap() {
        catalogue::Report::Listed(catalogue) => Ok(catalogue.backups.len()),
        catalogue::Report::Failed(failure) => Err(failure),
    };
    assert_eq!(
        listed,
        Err(Failure::new(Cause::BucketNotFound, "no bucket"))
    );
}
