//! Hashes the user's pod settings, to decide whether a pod template is still current for the spec.
//!
//! A template is rendered again only when the user's pod settings change, never because another operator version would render it
//! differently. The hashes therefore cover only the spec, the group's recorded defaults and the user's restart request. They
//! exclude everything that is applied without a new template: pod counts, live directives and the Dukes' runtime settings.
//!
//! A new spec field must be omitted from the JSON while it is unset. Otherwise every hash changes, and an operator upgrade
//! restarts the pods of every Pipeline.

use serde::Serialize;

use super::{data, duke};
use crate::{
    api::{Durability, Expose, Metadata, PipelineSpec, resolved::TemplateHashes},
    render::hash,
};

/// The hashes of a spec and of its restart request, if there is one.
pub(super) fn of(spec: &PipelineSpec, restarted_at: Option<&str>) -> TemplateHashes {
    let PipelineSpec {
        class_name: _,
        durability,
        auth: _,
        no_password: _,
        default_user_permissions: _,
        binding: _,
        backup: _,
        shard,
        monitoring: _,
        networking,
        tls: _,
        internal_tls: _,
        pipeline,
        duke,
        hard_anti_affinity,
        node_affinity,
        tolerations,
        inherited_metadata,
        services: _,
        bootstrap: _,
        standby: _,
        read_only: _,
        paused: _,
        hibernated: _,
        automatic_failover,
        bindings: _,
        maintenance: _,
        discovery: _,
        written: _,
        unknown: _,
    } = spec;
    let placement = (hard_anti_affinity, node_affinity, tolerations);
    let data = digest(&(data::hashed(pipeline), placement, restarted_at));
    let duke = digest(&(duke::hashed(duke), placement, restarted_at));
    let [data, duke] = [data, duke].map(|hash| {
        if *inherited_metadata == Metadata::default() {
            hash
        } else {
            digest(&(inherited_metadata, hash))
        }
    });
    let is_exposed = (networking.external.iter()).any(|it| it.exposes(Expose::Sentinel));
    let is_synchronous = *durability == Some(Durability::Synchronous);
    let has_tls = spec.group_tls().is_some();
    let of_both = [("synchronous", is_synchronous), ("tls", has_tls)];
    let only_dukes = [
        ("discovery", spec.dukes_need_login()),
        ("external", is_exposed),
        ("logins", !spec.duke.users.is_empty()),
        ("manual", *automatic_failover == Some(false)),
        (
            "confirmed",
            durability.is_some_and(Durability::is_confirmed),
        ),
    ];
    let hostnames = [("hostnames", shard.is_none() && spec.asks_for_hostnames())];
    let one_pod = [("one-pod", spec.duke.replicas == 0)];
    TemplateHashes {
        data: marked(data, &[&of_both[..], &one_pod].concat()),
        duke: marked(duke, &[&only_dukes[..], &of_both, &hostnames].concat()),
    }
}

/// Changes a hash for each feature that is in use, so that pods of a release without the feature restart. The order is fixed.
fn marked(hash: String, features: &[(&str, bool)]) -> String {
    let used = features.iter().filter(|(_, is_used)| *is_used);
    used.fold(hash, |hash, (name, _)| digest(&(name, hash)))
}

fn digest(asked: &impl Serialize) -> String {
    match serde_json::to_vec(asked) {
        Ok(bytes) => hash::digest(&bytes),
        Err(error) => unreachable!("a spec is plain data: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn asked(spec: Value) -> TemplateHashes {
        of(&serde_json::from_value(spec).unwrap(), None)
    }

    #[test]
    fn what_needs_no_new_pods_asks_for_none() {
        let plain = asked(json!({}));
        for spec in [
            json!({ "pipeline": { "replicas": 5 }, "duke": { "replicas": 5, "quorum": 4 } }),
            json!({ "pipeline": { "customConfig": ["maxmemory 5mb", "# databases 4"] } }),
            json!({ "duke": { "customConfig": ["down-after-milliseconds 2000"] } }),
            json!({ "auth": { "secret": { "name": "app" } } }),
            json!({ "durability": "Bounded" }),
            json!({ "later": 1, "pipeline": { "later": 1 }, "duke": { "later": 1 } }),
            json!({ "pipeline": { "memory": { "maxMemoryPercent": 40 } } }),
        ] {
            assert_eq!(asked(spec.clone()), plain, "{spec}");
        }
        let tls = asked(json!({ "tls": {} }));
        let other = json!({ "tls": { "secretName": "x", "clientAuth": "Require", "plaintext": "Allowed" } });
        assert_eq!(asked(other), tls);
        let off = json!({ "pipeline": { "exporter": { "enabled": false, "image": "x" } } });
        assert_eq!(asked(off), plain);
        let kept = |keep: bool| {
            asked(json!({ "pipeline": { "storage": {
                "keepAfterDeletion": keep, "emptyDir": {},
            } } }))
        };
        assert_eq!(kept(true), kept(false));
    }

    #[test]
    fn what_changes_pods_asks_for_new_ones_of_their_kind() {
        let plain = asked(json!({}));
        for (spec, data, duke) in [
            (json!({ "pipeline": { "image": "redis:8.0" } }), true, false),
            (
                json!({ "pipeline": { "customConfig": ["databases 4"] } }),
                true,
                false,
            ),
            (
                json!({ "pipeline": { "exporter": { "enabled": true } } }),
                true,
                false,
            ),
            (
                json!({ "duke": { "resources": { "limits": { "cpu": "1" } } } }),
                false,
                true,
            ),
            (
                json!({ "pipeline": { "installerResources": {} } }),
                true,
                false,
            ),
            (json!({ "duke": { "image": "duke:2" } }), false, true),
            (json!({ "hardAntiAffinity": true }), true, true),
            (json!({ "tls": {} }), true, true),
            (json!({ "auth": { "discovery": "Password" } }), false, true),
            (
                json!({ "discovery": { "announce": "Hostname" } }),
                false,
                true,
            ),
            (json!({ "durability": "Acked" }), false, true),
            (json!({ "durability": "Synchronous" }), true, true),
        ] {
            let now = asked(spec.clone());
            let changed = (now.data != plain.data, now.duke != plain.duke);
            assert_eq!(changed, (data, duke), "{spec}");
        }
        let restarted = of(&PipelineSpec::default(), Some("2026-11-28T09:00:00Z"));
        assert!(restarted.data != plain.data && restarted.duke != plain.duke);
    }

    /// Written down from the version that introduced them. Another value here means that an upgrade
    /// to this version rolls every pod of every Pipeline.
    #[test]
    fn the_hashes_of_specs_that_exist_stay_what_they_are() {
        let plain = asked(json!({}));
        let rich = asked(json!({
            "pipeline": {
                "replicas": 2, "image": "redis:7.2", "customConfig": ["databases 4"],
                "resources": { "limits": { "memory": "1Gi" } },
                "exporter": { "enabled": true },
                "storage": { "persistentVolumeClaim": { "spec": {
                    "resources": { "requests": { "storage": "1Gi" } },
                } } },
            },
            "duke": { "image": "mirror/duke:1" },
            "tolerations": [{ "key": "a", "operator": "Exists" }],
        }));
        let all = [plain.data, plain.duke, rich.data, rich.duke];
        assert_eq!(
            all,
            [
                "d3734c24c016252a",
                "6d3c6d0b7d350ea0",
                "4296481a8e61ed00",
                "c560dd372de932e7",
            ]
        );
    }
}
