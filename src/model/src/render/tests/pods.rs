//! What pods are: how they are confined, what they mount, and where they run.

use super::*;

#[test]
fn every_pod_is_restricted_with_a_read_only_root() {
    for (name, pipeline, _) in examples() {
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let objects = rendered(&resolved);
        for pod in pods(&objects) {
            let context = pod.security_context.as_ref().unwrap();
            assert_eq!(context.run_as_non_root, Some(true), "{name}");
            assert!(context.run_as_user.is_some_and(|user| user > 0), "{name}");
            assert_eq!(
                context.seccomp_profile.as_ref().unwrap().type_,
                "RuntimeDefault",
                "{name}"
            );
            assert_eq!(pod.automount_service_account_token, Some(false), "{name}");
            for container in &pod.containers {
                let context = container.security_context.as_ref().unwrap();
                assert_eq!(context.allow_privilege_escalation, Some(false), "{name}");
                assert_eq!(context.read_only_root_filesystem, Some(true), "{name}");
                let capabilities = context.capabilities.as_ref().unwrap();
                assert_eq!(
                    capabilities.drop.as_deref(),
                    Some(&["ALL".to_owned()][..]),
                    "{name}"
                );
                assert!(container.resources.is_some(), "{name}");
            }
        }
    }
}

#[test]
fn every_mount_has_its_volume() {
    for (name, pipeline, _) in examples() {
        let resolved = resolve(&pipeline, &Defaults::default()).unwrap();
        let objects = rendered(&resolved);
        let claims = objects
            .stateful_set
            .spec
            .volume_claim_templates
            .iter()
            .flatten();
        let claims: Vec<String> = claims
            .map(|claim| claim.metadata.name.clone().unwrap())
            .collect();
        for pod in pods(&objects) {
            let volumes = pod
                .volumes
                .iter()
                .flatten()
                .map(|volume| volume.name.clone());
            let volumes: Vec<String> = volumes.chain(claims.clone()).collect();
            for mount in pod
                .containers
                .iter()
                .flat_map(|c| c.volume_mounts.iter().flatten())
            {
                assert!(volumes.contains(&mount.name), "{name}: {}", mount.name);
            }
        }
    }
}

#[test]
fn a_data_pod_sees_no_password_but_what_its_containers_need() {
    let objects = render(json!({ "pipeline": { "exporter": { "enabled": true } } }));
    let [data, _] = pods(&objects);
    let mut seen: Vec<(String, Vec<String>)> = Vec::new();
    for container in &data.containers {
        let mounts = container.volume_mounts.iter().flatten();
        let keys = mounts.flat_map(|mount| {
            let volume = data.volumes.iter().flatten().find(|v| v.name == mount.name);
            let items = volume.and_then(|volume| volume.secret.as_ref()?.items.clone());
            items.into_iter().flatten().map(|item| item.key)
        });
        seen.push((container.name.clone(), keys.collect()));
    }
    let named = |name: &str, keys: &[&str]| {
        let keys = keys.iter().map(|key| (*key).to_owned()).collect();
        (name.to_owned(), keys)
    };
    assert_eq!(
        seen,
        [
            named("installer", &["agent", user::USERS_ACL]),
            named(
                "pipeline",
                &[
                    user::USERS_ACL,
                    user::REPLICATION_CONF,
                    "agent",
                    user::USERS_ACL
                ]
            ),
            named("exporter", &[user::EXPORTER_JSON]),
        ]
    );
}

#[test]
fn pods_of_a_kind_avoid_each_other_as_hard_as_told() {
    let terms = |spec: Value| {
        let anti = pods(&render(spec))[0]
            .affinity
            .clone()
            .unwrap()
            .pod_anti_affinity
            .unwrap();
        (
            anti.required_during_scheduling_ignored_during_execution
                .map_or(0, |terms| terms.len()),
            anti.preferred_during_scheduling_ignored_during_execution
                .map_or(0, |terms| terms.len()),
        )
    };
    assert_eq!(terms(json!({})), (0, 1));
    assert_eq!(terms(json!({ "hardAntiAffinity": true })), (1, 0));
    let own = json!({ "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": [
        { "topologyKey": "zone", "labelSelector": { "matchLabels": { "noisy": "yes" } } },
    ] } });
    assert_eq!(terms(json!({ "pipeline": { "affinity": own } })), (1, 0));
    let both = json!({ "pipeline": { "affinity": own, "hardAntiAffinity": true } });
    assert_eq!(terms(both), (2, 0));
}

#[test]
fn the_installer_asks_for_as_much_as_a_namespace_may_demand() {
    let asked = json!({ "requests": { "cpu": "100m" }, "limits": { "cpu": "1" } });
    let objects = render(json!({ "pipeline": { "installerResources": asked } }));
    let [data, _] = pods(&objects);
    assert_eq!(json!(data.containers[0].resources), asked);
}

#[test]
fn another_image_of_the_dukes_touches_no_data_pod() {
    let plain = render(json!({}));
    let other = render(json!({ "duke": { "image": "mirror/duke:2" } }));
    assert_ne!(plain.deployment, other.deployment);
    assert_eq!(plain.stateful_set, other.stateful_set);
}

#[test]
fn the_agent_is_the_first_process_whatever_the_command() {
    let started = |spec: Value| {
        let objects = render(json!({ "pipeline": spec }));
        let server = &pods(&objects)[0].containers[1];
        let line = server.command.clone().unwrap().join(" ");
        assert!(line.starts_with("/launch/duke-agent "), "{line}");
        line.split_once("127.0.0.1:6379 ").unwrap().1.to_owned()
    };
    let server =
        "-- redis-server /etc/pipeline-config/$(POD_NAME).conf --replica-announce-ip $(POD_IP)";
    assert_eq!(started(json!({})), server);
    assert_eq!(
        started(json!({ "shutdownConfigMap": "careful" })),
        format!("--shutdown /pipeline-shutdown/shutdown.sh {server}")
    );
    assert_eq!(
        started(json!({ "command": ["/start.sh"] })),
        "--restarts 0 -- /start.sh"
    );
}
