//! The statuses, Secrets and gate files that released operators stored load without loss.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use pipeline_operator::{
    api::{access::ClientAccess, resolved::Resolved},
    certificate::{self, Purpose},
    render::{
        Known, Passwords, RANDOM_BYTES, gate,
        tls::{self, Bundle},
        user::{self, Identity, password::Written},
    },
};
use serde_json::Value;

use crate::{lost_fields, recorded, resolved, stored_objects};

mod groups;

/// The releases whose `stored.json` has the Pipeline `demo`.
const RELEASES: [&str; 3] = ["33a9d1b", "a6b0c5f1", "e84b0af0"];

fn stored(release: &str, name: &str) -> Value {
    let objects = serde_json::from_str::<Vec<Value>>(&recorded(release, "stored.json"));
    let mut objects = objects.expect("the fixture is JSON").into_iter();
    let found = objects.find(|object| object["metadata"]["name"] == name);
    found.unwrap_or_else(|| panic!("{release} stored no {name}"))
}

fn secret(release: &str, name: &str) -> Secret {
    serde_json::from_value(stored(release, name)).expect("the fixture is a Secret")
}

#[test]
fn a_stored_status_loads() {
    for release in RELEASES {
        // The first release stored text such as "3/3" in these two. The operator recounts them as integers.
        let retyped: &[&str] = match release {
            "33a9d1b" => &[".status.dukes", ".status.replicas"],
            _ => &[],
        };
        let pipeline = stored(release, "demo");
        assert_eq!(pipeline["status"]["phase"], "Ready", "{release}");
        assert_eq!(lost_fields(&pipeline), retyped, "{release}");
    }
}

/// Renders the users Secret of `pipeline` over the stored one.
fn assert_users_are_kept(release: &str, pipeline: &Resolved) {
    let name = pipeline.names.users_secret();
    let before = secret(release, &name);
    let written = Written::of(&before);
    assert_eq!(written.doubtful_keys(), [""; 0], "{release}/{name}");
    let known = Known {
        users: Some(&written),
        ..Known::default()
    };
    let passwords = Passwords::complete(known, &[7; RANDOM_BYTES]);
    assert_eq!(
        passwords.keys_that_differ(&written),
        [""; 0],
        "{release}/{name}"
    );
    let clients = user::access_in_force(&before).unwrap_or(ClientAccess::Open);
    let after = user::secret(pipeline, &passwords, &clients, &BTreeMap::new());
    let after = after.data.expect("the Secret has data");
    for (key, value) in before.data.as_ref().expect("the Secret has data") {
        assert!(after.contains_key(key), "{release}/{name}: {key} is gone");
        if key == user::CLIENTS || Identity::ALL.iter().any(|it| it.key() == key) {
            assert_eq!(&after[key], value, "{release}/{name}: {key}");
        }
    }
}

#[test]
fn a_stored_users_secret_keeps_its_keys_and_passwords() {
    for release in RELEASES {
        assert_users_are_kept(release, &resolved(&stored(release, "demo")));
    }
}

#[test]
fn a_stored_ca_issues_certificates_that_running_pods_trust() {
    // The first release had no TLS.
    for release in &RELEASES[1..] {
        let ca_secret = secret(release, "pipeline-demo-ca");
        let ca = tls::read_authority(&ca_secret).expect("the CA loads");
        let mounted =
            Bundle::read(&secret(release, "pipeline-demo-tls")).expect("the certificate loads");
        let at = ca_secret.metadata.creation_timestamp.unwrap().0;
        assert!(ca.is_whole() && !ca.is_old(at), "{release}");
        let pipeline = resolved(&stored(release, "demo"));
        let hosts = pipeline.names.own_hosts(&pipeline.namespace);
        let renewed = ca.issue(&pipeline.names.data(), &hosts, at).unwrap();
        let purpose = Purpose {
            names: &hosts,
            is_shown: true,
            at,
        };
        for issued in [&mounted.certificate, &renewed] {
            certificate::check(issued, &mounted.authorities, &purpose).unwrap();
        }
    }
}

#[test]
fn a_stored_cluster_and_its_shards_load_at_rest_and_during_a_resharding() {
    for release in &RELEASES[2..] {
        for file in ["stored.json", "resharding.json"] {
            for kind in ["ShardedPipeline", "Pipeline"] {
                for object in stored_objects(release, file, kind) {
                    assert_eq!(lost_fields(&object), [""; 0], "{release}: {object}");
                }
            }
        }
    }
}

#[test]
fn maintenance_hostnames_and_a_sharded_standby_load() {
    for kind in ["ShardedPipeline", "Pipeline"] {
        for object in stored_objects("e64697aa", "planned.json", kind) {
            assert_eq!(lost_fields(&object), [""; 0], "{object}");
        }
    }
}

#[test]
fn a_stored_gate_file_is_written_back_unchanged() {
    for release in &RELEASES[2..] {
        for object in stored_objects(release, "stored.json", "ConfigMap") {
            let before: ConfigMap = serde_json::from_value(object).unwrap();
            let mut after = ConfigMap::default();
            gate::write(&mut after, gate::read(&before).expect("the file loads"));
            let file = |it: ConfigMap| it.data.unwrap()["gate"].parse::<Value>().unwrap();
            assert_eq!(file(after), file(before), "{release}");
        }
    }
}
