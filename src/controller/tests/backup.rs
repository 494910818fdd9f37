//! The objects of `spec.backup`, through whole passes.

use serde_json::{Value, json};

use super::{PIPELINE, cluster, operator, settle};

const CRON_JOB: &str = "/apis/batch/v1/namespaces/tea/cronjobs/backup-oolong";
const ARCHIVER: &str = "/apis/apps/v1/namespaces/tea/deployments/archive-oolong";
const SERVERS: &str = "/apis/apps/v1/namespaces/tea/statefulsets/pipeline-oolong";

fn backup() -> Value {
    json!({ "store": { "url": "s3://b/tea", "serviceAccountName": "writer" }, "continuous": {} })
}

#[tokio::test]
async fn backups_come_and_go_without_touching_the_data_pods() {
    let api = cluster(&json!({}));
    settle(&operator(&api), &api).await;
    let servers = api.objects()[SERVERS].clone();
    for (spec, exists) in [(json!({ "backup": backup() }), true), (json!({}), false)] {
        api.edit(PIPELINE, |it| it["spec"] = spec.clone());
        settle(&operator(&api), &api).await;
        let objects = api.objects();
        assert_eq!(
            [CRON_JOB, ARCHIVER].map(|it| objects.contains_key(it)),
            [exists; 2]
        );
        assert_eq!(objects[SERVERS], servers);
    }
}

#[tokio::test]
async fn mover_pods_inherit_from_the_data_pods_unless_overridden() {
    let mut backup = backup();
    backup["resources"] = json!({ "limits": { "memory": "1Gi" } });
    backup["podTemplate"] = json!({ "spec": { "nodeSelector": { "pool": "batch" } } });
    let api = cluster(&json!({
        "backup": backup,
        "tolerations": [{ "key": "cache", "operator": "Exists" }],
        "pipeline": {
            "imagePullSecrets": [{ "name": "registry" }],
            "podTemplate": { "fixedIds": false, "spec": { "nodeSelector": { "pool": "cache" } } },
        },
    }));
    settle(&operator(&api), &api).await;
    let objects = api.objects();
    for workload in [
        &objects[CRON_JOB]["spec"]["jobTemplate"],
        &objects[ARCHIVER],
    ] {
        let template = &workload["spec"]["template"];
        assert_eq!(
            template["metadata"]["labels"]["kubernetes.lol/component"],
            "mover"
        );
        let pod = &template["spec"];
        assert_eq!(pod["nodeSelector"], json!({ "pool": "batch" }));
        assert_eq!(pod["tolerations"][0]["key"], "cache");
        assert_eq!(pod["imagePullSecrets"][0]["name"], "registry");
        assert_eq!(pod["serviceAccountName"], "writer");
        assert_eq!(pod["automountServiceAccountToken"], false);
        assert_eq!(pod["containers"][0]["resources"], backup["resources"]);
        assert!(pod["securityContext"]["runAsUser"].is_null());
    }
}

#[tokio::test]
async fn an_operator_upgrade_updates_future_jobs_and_keeps_the_archiver() {
    let api = cluster(&json!({ "backup": backup() }));
    settle(&operator(&api), &api).await;
    let before = api.objects()[ARCHIVER].clone();
    let mut upgraded = operator(&api);
    upgraded.defaults.duke_image = "operator:next".into();
    settle(&upgraded, &api).await;
    assert_eq!(api.objects()[ARCHIVER], before);
    assert!(
        api.objects()[CRON_JOB]
            .to_string()
            .contains("operator:next")
    );
}

#[tokio::test]
async fn a_new_group_reads_its_own_store_as_the_heir_before_it_serves() {
    let mut backup = backup();
    backup["restoreWhenEmpty"] = json!(true);
    let api = cluster(&json!({ "backup": backup }));
    settle(&operator(&api), &api).await;
    let objects = api.objects();
    let restore = objects[&ARCHIVER.replace("archive-", "restore-")].to_string();
    assert!(restore.contains("heir") && restore.contains("s3://b/tea"));
    let pod = &objects[ARCHIVER]["spec"]["template"]["spec"];
    let config = pod["containers"][0]["env"][0]["value"].as_str().unwrap();
    let config: Value = serde_json::from_str(config).unwrap();
    assert_eq!(config["master"]["host"], "pipeline-oolong");
    assert_eq!(config["inherits"], true);
    assert_eq!(pod["tolerations"][1]["tolerationSeconds"], 15);
}

#[tokio::test]
async fn no_mover_runs_until_it_is_given_the_data_that_the_volumes_had() {
    let mut backup = backup();
    backup["restoreWhenEmpty"] = json!(true);
    let api = cluster(&json!({ "backup": backup }));
    settle(&operator(&api), &api).await;
    api.edit(PIPELINE, |it| {
        it["status"]["restore"] = json!({ "stage": "Promoted" });
    });
    settle(&operator(&api), &api).await;
    assert_eq!(api.objects()[ARCHIVER]["spec"]["replicas"], 0);
    assert_eq!(api.objects()[CRON_JOB]["spec"]["suspend"], true);
    api.edit(PIPELINE, |it| {
        it["status"]["restore"]["history"] = json!("found:7");
        it["status"]["lastMaster"] =
            json!({ "pod": "pipeline-oolong-0", "address": "10.0.0.1:6379" });
    });
    settle(&operator(&api), &api).await;
    let objects = api.objects();
    assert_eq!(objects[ARCHIVER]["spec"]["replicas"], 1);
    assert_eq!(objects[CRON_JOB]["spec"]["suspend"], false);
    for workload in [ARCHIVER, CRON_JOB] {
        assert!(objects[workload]["spec"].to_string().contains("found:7"));
    }
}

#[tokio::test]
async fn every_mistake_is_reported_and_nothing_is_created() {
    let mut backup = backup();
    backup["schedule"] = json!("0 0 3 * * *");
    backup["keepDays"] = json!(0);
    let api = cluster(&json!({ "backup": backup, "pipeline": { "replicas": 1 } }));
    settle(&operator(&api), &api).await;
    let reason = api.objects()[PIPELINE]["status"]["phaseReason"].to_string();
    for field in ["schedule", "keepDays", "continuous"] {
        assert!(
            reason.contains(&format!("spec.backup.{field}:")),
            "{reason}"
        );
    }
    assert!(!api.objects().contains_key(CRON_JOB));
}
