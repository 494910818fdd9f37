//! What the status adds about a cluster that is `Ready`.

use serde_json::json;

use super::model::World;

#[test]
fn a_fenced_cluster_reports_that_it_rejects_writes() {
    let mut world = World::ready(2);
    world.observed.parent.spec.template.read_only = true;
    world.reconcile(usize::MAX);
    world.settle();
    let reason = world.plan().status.phase_reason.unwrap();
    assert!(reason.contains("reject writes"), "{reason}");
}

#[test]
fn a_bare_auth_in_the_template_is_reported_once() {
    let mut world = World::ready(2);
    world
        .observed
        .parent
        .metadata
        .annotations
        .get_or_insert_default()
        .insert(
            "kubectl.kubernetes.io/last-applied-configuration".to_owned(),
            r#"{"spec":{"template":{"auth":null}}}"#.to_owned(),
        );
    for events in [1, 0] {
        let plan = world.plan();
        assert_eq!(
            (plan.notices.len(), plan.status.phase.as_deref()),
            (events, Some("Ready"))
        );
        assert!(
            plan.status
                .phase_reason
                .unwrap()
                .starts_with("spec.template.auth has no value")
        );
        world.reconcile(usize::MAX);
    }
}

#[test]
fn a_template_that_cannot_reshard_is_accepted_with_a_warning_at_creation() {
    let mut world =
        World::new(&json!({ "shards": 1, "template": { "pipeline": { "replicas": 2 } } }));
    world.observed.warnings = vec!["remove io-threads".to_owned()];
    world.reconcile(usize::MAX);
    assert_eq!(world.events, ["SpecWarning"]);
    world.settle();
    assert_eq!(
        world.status().phase_reason.as_deref(),
        Some("remove io-threads")
    );
}

#[test]
fn a_shard_that_refuses_all_logins_is_reported_with_the_shared_secret() {
    let mut world = World::ready(2);
    let condition = json!({
        "type": "SpecAccepted", "status": "True", "reason": "SpecWarning", "lastTransitionTime": "2026-01-01T00:00:00Z",
        "message": "clients are being refused for a missing or wrong password",
    });
    let shard = world.observed.shards.get_mut(&1).unwrap();
    let conditions = &mut shard.status.as_mut().unwrap().conditions;
    conditions.push(serde_json::from_value(condition).unwrap());
    let status = world.plan().status;
    assert_eq!(status.phase.as_deref(), Some("Ready"));
    let secret = format!(
        "Secret/pipeline-{}-auth",
        world.observed.parent.metadata.name.unwrap()
    );
    let reason = status.phase_reason.unwrap();
    assert!(
        reason.contains(&secret) && reason.ends_with("spec.template"),
        "{reason}"
    );
}

#[test]
fn a_ready_cluster_names_a_shard_whose_memory_is_low() {
    let mut world = World::ready(2);
    let condition = json!({
        "type": "ResourcesAvailable", "status": "True", "reason": "MemoryLow", "lastTransitionTime": "2026-01-01T00:00:00Z",
        "message": "the master is close to maxmemory",
    });
    let shard = world.observed.shards.get_mut(&1).unwrap();
    let conditions = &mut shard.status.as_mut().unwrap().conditions;
    conditions.push(serde_json::from_value(condition).unwrap());
    let status = world.plan().status;
    assert_eq!(status.phase.as_deref(), Some("Ready"));
    let reason = status.phase_reason.unwrap();
    assert!(
        reason.ends_with("-s1, the master is close to maxmemory"),
        "{reason}"
    );
}
