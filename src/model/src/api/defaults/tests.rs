//! Which defaults apply to a spec, at creation and after an edit.

use super::*;
use crate::kubernetes::decode::Decode as _;

fn spec(value: &Value) -> PipelineSpec {
    PipelineSpec::decode_value(value).unwrap()
}

/// What applies to the spec `now` in a group that was created with the spec `first`.
fn applied(first: &Value, now: &Value) -> Value {
    let record = Record::for_new_group(&spec(first));
    let stored = Record::parse(&record.text().unwrap()).unwrap();
    json!(stored.fragment(&spec(now), None))
}

#[test]
fn the_empty_spec_gets_every_protection() {
    let expected = json!({
        "auth": {},
        "durability": "Bounded",
        "internalTls": true,
        "pipeline": {
            "config": { "appendonly": "yes" },
            "resources": { "limits": { "memory": "512Mi" }, "requests": { "cpu": "50m", "memory": "512Mi" } },
            "storage": { "size": "4Gi" },
        },
    });
    assert_eq!(applied(&json!({}), &json!({})), expected);
}

#[test]
#[expect(clippy::too_many_lines, reason = "one table")]
fn a_default_follows_what_the_spec_says() {
    let (size, aof) = ("/pipeline/storage/size", "/pipeline/config/appendonly");
    let (limit, cpu) = (
        "/pipeline/resources/limits/memory",
        "/pipeline/resources/requests/cpu",
    );
    let data = |data: Value| json!({ "pipeline": data });
    let cache = json!(["MaxMemory-Policy AllKeys-LRU"]);
    for (written, path, expected) in [
        (json!({ "noPassword": true }), "/auth", None),
        (
            json!({ "auth": { "secret": { "name": "app" } } }),
            "/auth",
            None,
        ),
        (json!({ "durability": "Async" }), "/durability", None),
        (json!({ "internalTls": false }), "/internalTls", None),
        (json!({ "tls": {} }), "/internalTls", None),
        (
            data(json!({ "replicas": 2 })),
            "/durability",
            Some("Bounded"),
        ),
        (data(json!({ "replicas": 1 })), "/durability", None),
        (data(json!({ "storage": { "emptyDir": {} } })), size, None),
        (data(json!({ "storage": { "emptyDir": {} } })), aof, None),
        (data(json!({ "storage": { "size": "5Gi" } })), size, None),
        (
            data(json!({ "storage": { "size": "5Gi" } })),
            aof,
            Some("yes"),
        ),
        (
            data(json!({ "storage": { "storageClassName": "fast" } })),
            size,
            Some("4Gi"),
        ),
        (
            data(json!({ "storage": { "keepAfterDeletion": false } })),
            size,
            Some("4Gi"),
        ),
        (data(json!({ "config": { "appendonly": "no" } })), aof, None),
        (
            data(json!({ "customConfig": ["AppendOnly no"] })),
            aof,
            None,
        ),
        (data(json!({ "customConfig": cache })), size, None),
        (
            data(json!({ "config": { "maxmemory-policy": "volatile-lru" } })),
            size,
            Some("4Gi"),
        ),
        (
            data(json!({ "customConfig": cache, "storage": { "size": "1Gi" } })),
            aof,
            None,
        ),
        (
            data(json!({ "customConfig": cache, "storage": { "storageClassName": "a" } })),
            size,
            Some("4Gi"),
        ),
        (
            data(json!({ "resources": { "limits": { "memory": "4Gi" } } })),
            size,
            Some("16Gi"),
        ),
        (
            data(json!({ "resources": { "limits": { "memory": "4Gi" } } })),
            limit,
            None,
        ),
        (
            data(json!({ "resources": { "limits": { "memory": "128Mi" } } })),
            size,
            Some("4Gi"),
        ),
        (
            data(json!({ "resources": { "requests": { "memory": "64Mi" } } })),
            limit,
            None,
        ),
        (
            data(json!({ "resources": { "requests": { "memory": "64Mi" } } })),
            size,
            Some("4Gi"),
        ),
        (
            data(json!({ "resources": { "limits": { "cpu": "10m" } } })),
            limit,
            Some("512Mi"),
        ),
        (
            data(json!({ "resources": { "limits": { "cpu": "10m" } } })),
            cpu,
            None,
        ),
        (
            data(json!({ "config": { "maxmemory": "2gb" } })),
            limit,
            Some("4096Mi"),
        ),
        (
            data(json!({ "config": { "maxmemory": 1000 } })),
            limit,
            Some("512Mi"),
        ),
    ] {
        let applied = applied(&written, &written);
        let expected = expected.map(Value::from);
        assert_eq!(applied.pointer(path), expected.as_ref(), "{written}");
    }
}

#[test]
fn removing_a_field_gives_up_no_protection() {
    let first = json!({
        "noPassword": true, "durability": "Async",
        "pipeline": { "storage": { "emptyDir": {} }, "resources": { "requests": { "memory": "64Mi" } } },
    });
    assert_eq!(applied(&first, &json!({})), applied(&json!({}), &json!({})));
    let cache = json!({ "pipeline": { "config": { "maxmemory-policy": "allkeys-lru" } } });
    assert_eq!(applied(&json!({}), &cache), applied(&json!({}), &json!({})));
}

#[test]
fn a_default_volume_may_grow_with_the_memory() {
    let limit = |size: &str| json!({ "resources": { "limits": { "memory": size } } });
    for (now, bound) in [
        (json!({ "pipeline": limit("1Gi") }), None),
        (json!({ "pipeline": limit("4Gi") }), Some("16Gi")),
        (
            json!({ "maintenance": { "growTo": { "memory": "8Gi" } } }),
            Some("32Gi"),
        ),
        (
            json!({ "pipeline": limit("4Gi"), "maintenance": { "growTo": { "storage": "3Gi" } } }),
            None,
        ),
    ] {
        let applied = applied(&json!({}), &now);
        assert_eq!(applied["pipeline"]["storage"]["size"], "4Gi");
        assert_eq!(
            applied["maintenance"]["growTo"]["storage"],
            json!(bound),
            "{now}"
        );
    }
}

#[test]
fn a_spec_with_its_opt_outs_stated_gets_no_default() {
    for written in [
        json!({}),
        json!({ "pipeline": { "replicas": 2, "storage": { "size": "1Gi" } } }),
        json!({ "auth": {}, "pipeline": { "replicas": 1, "resources": { "limits": { "cpu": "1" } } } }),
    ] {
        let mut stated = spec(&written);
        stated.state_opt_outs();
        assert_eq!(stated.no_password, written.get("auth").is_none());
        let stated = json!(stated);
        let mut applied = applied(&stated, &stated);
        if written == json!({}) {
            // Three pods are fenced in every group.
            assert_eq!(
                applied.as_object_mut().unwrap().remove("durability"),
                Some(json!("Bounded"))
            );
        }
        assert_eq!(applied, json!({}), "{stated}");
    }
}

/// The effective spec of a group with this stored record and these volumes.
fn effective(record: &str, now: &Value, volumes: Option<(&str, bool)>) -> Value {
    let volumes = volumes.map(|(size, is_bound)| Volumes {
        size: size.to_owned(),
        is_bound,
    });
    let fragment = Record::parse(record)
        .unwrap()
        .fragment(&spec(now), volumes.as_ref());
    json!(fragment.under(&spec(now)).unwrap())
}

#[test]
fn an_automatic_size_follows_the_memory_until_the_group_has_volumes() {
    let recorded =
        r#"{"password":true,"memory":"512Mi","volumeSize":"1Gi","appendOnly":true,"fencing":true}"#;
    for record in [recorded, "{}"] {
        for (memory, present, size, bound) in [
            ("256Mi", None, "4Gi", None),
            ("1100Mi", None, "5Gi", None),
            ("256Mi", Some("1Gi"), "1Gi", None),
            ("256Mi", Some("20Gi"), "20Gi", None),
            ("1Gi", Some("1Gi"), "1Gi", None),
            ("2Gi", Some("4Gi"), "4Gi", Some("8Gi")),
            ("2Gi", Some("1Gi"), "1Gi", Some("8Gi")),
        ] {
            let now = json!({ "pipeline": { "storage": { "size": "auto" }, "resources": { "limits": { "memory": memory } } } });
            let found = effective(record, &now, present.map(|it| (it, true)));
            assert_eq!(found["pipeline"]["storage"]["size"], size, "{now}");
            assert_eq!(
                found["maintenance"]["growTo"]["storage"],
                json!(bound),
                "{now}"
            );
        }
    }
    let new = Record::for_new_group(&spec(
        &json!({ "pipeline": { "storage": { "size": "auto" } } }),
    ));
    assert_eq!(new.volume_size.as_deref(), Some("4Gi"));
}

#[test]
fn a_cache_that_stops_evicting_gets_a_volume_and_an_aof() {
    let with = |policy: &str| json!({ "pipeline": { "config": { "maxmemory-policy": policy } } });
    let record = Record::for_new_group(&spec(&with("allkeys-lru")))
        .text()
        .unwrap();
    let released = r#"{"password":true,"memory":"512Mi","appendOnly":false,"fencing":true}"#;
    for (record, policy, volumes, size, aof) in [
        (record.as_str(), "allkeys-lfu", None, None, None),
        (&record, "noeviction", None, Some("4Gi"), Some("yes")),
        (
            &record,
            "noeviction",
            Some(("8Gi", true)),
            Some("8Gi"),
            Some("yes"),
        ),
        (
            &record,
            "allkeys-lru",
            Some(("4Gi", true)),
            Some("4Gi"),
            None,
        ),
        (&record, "allkeys-lru", Some(("4Gi", false)), None, None),
        // An operator upgrade must not restart its pods.
        (released, "noeviction", None, None, None),
    ] {
        let found = &effective(record, &with(policy), volumes)["pipeline"];
        let found = [&found["storage"]["size"], &found["config"]["appendonly"]];
        assert_eq!(json!(found), json!([size, aof]), "{policy} {volumes:?}");
    }
}

#[test]
fn unreadable_defaults_are_an_error_and_give_up_no_protection() {
    let mut reported = Fragment::default();
    reported.set("durability", json!("Eternal"));
    let written = spec(&json!({}));
    assert!(reported.under(&written).is_err());
    assert!(written.with_reported(&reported).auth.is_some());
}
