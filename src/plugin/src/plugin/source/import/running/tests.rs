//! What each kind of running deployment becomes.

use serde_json::Value;

use super::*;
use crate::{
    certificate::Authority,
    plugin::source::{
        import::{Import, Request, from_running},
        survey::{
            credentials::{Password, passwords},
            material::Place,
            server::Module,
            tests::{log_in, member, secret, spec, survey, text},
        },
    },
};

mod access;
mod pods;

const MIB: u64 = 1 << 20;

fn single(info: &str) -> Survey {
    survey(
        vec![member("shop-0", Role::Master, info)],
        &[("shop", spec("app", "shop", &[(6379, 6379)]))],
    )
}

fn import(
    survey: &Survey,
    choices: &Choices,
    config: Option<&str>,
) -> anyhow::Result<(Import, Needs)> {
    let source = Running {
        survey,
        choices,
        config,
        now: Timestamp::now(),
    };
    from_running(
        source,
        Request {
            name: "shop",
            follow: true,
            ..Request::default()
        },
    )
}

/// The spec, all messages, and the needs.
fn converted(survey: &Survey) -> (Value, String, Needs) {
    let (import, needs) = import(survey, &Choices::default(), None).unwrap();
    let omitted: Vec<String> = import.omitted.iter().map(ToString::to_string).collect();
    let pipeline = import.pipelines.first().map(|it| json!(it.spec));
    let spec = pipeline.unwrap_or_else(|| json!(import.clusters[0].spec.template));
    (
        spec,
        [omitted, needs.obstacles.clone()].concat().join("\n"),
        needs,
    )
}

/// Merges `fields` into the pod of the first member.
fn patch(survey: &mut Survey, fields: Value) {
    let mut pod = json!(survey.members[0].pod);
    crate::plugin::source::import::tree::merge(&mut pod, fields);
    survey.members[0].pod = crate::kubernetes::decode::Decode::decode_value(&pod).unwrap();
}

fn limited(info: &str, resources: &Value) -> Survey {
    let mut source = single(info);
    patch(
        &mut source,
        json!({ "spec": { "containers": [{ "name": "redis", "resources": resources }] } }),
    );
    source
}

fn configure(survey: &mut Survey, config: &[(&str, &str)]) {
    let config = config
        .iter()
        .map(|(name, it)| ((*name).to_owned(), (*it).to_owned()));
    survey.members[0].config.extend(config);
}

#[test]
fn a_plain_server_becomes_one_pod_with_its_password_and_a_volume() {
    let mut source = limited(
        "maxmemory:104857600",
        &json!({ "limits": { "memory": "256Mi" }, "requests": { "memory": "256Mi" } }),
    );
    source.members[0].texts = vec![secret("shop-auth", "pw", "canary")];
    let hash = log_in(&mut source.members[0], "default").hash();
    source.details.users = vec![format!(
        "user default on sanitize-payload #{hash} ~* &* +@all"
    )];
    let (import, needs) = import(&source, &Choices::default(), None).unwrap();
    assert!(import.omitted.is_empty() && needs.secrets.is_empty() && needs.obstacles.is_empty());
    insta::assert_snapshot!(format!(
        "{}---\n{}",
        import.yaml().unwrap(),
        import.values().unwrap()
    ));
}

#[test]
fn the_memory_fits_the_data_the_maxmemory_and_the_old_limit() {
    let (data, limit) = (
        format!("used_memory:{}", 700 * MIB),
        format!("maxmemory:{}", 700 * MIB),
    );
    for (info, expected, has_volume) in [
        (format!("{data}\n{limit}"), "1280Mi", true),
        (limit.clone(), "1Gi", true),
        (
            format!("{data}\n{limit}\nmaxmemory_policy:allkeys-lfu"),
            "1Gi",
            false,
        ),
        (
            format!("{data}\n{limit}\nvalkey_version:9.1.0"),
            "1280Mi",
            true,
        ),
    ] {
        let (spec, ..) = converted(&single(&info));
        assert_eq!(
            spec["pipeline"]["resources"]["limits"]["memory"], expected,
            "{info}"
        );
        assert_eq!(
            spec["pipeline"]["storage"]["size"].is_string(),
            has_volume,
            "{info}"
        );
    }
    let choices = Choices {
        memory: Some(512 * MIB),
        ..Choices::default()
    };
    let refusal = import(&single(&data), &choices, None)
        .unwrap_err()
        .to_string();
    assert!(
        refusal.ends_with("has 700 MiB; pass --memory 1280Mi or more"),
        "{refusal}"
    );
}

#[test]
fn the_group_accepts_every_write_that_a_source_without_maxmemory_would() {
    let sizes = |request: &str, limit: &str| json!({ "requests": { "memory": request }, "limits": { "memory": limit } });
    for (resources, request, limit, words) in [
        (json!({}), "64Mi", None, "no memory limit, like its source"),
        (
            json!({ "requests": { "memory": "1Gi" } }),
            "1Gi",
            None,
            "grows up to 32Gi",
        ),
        (
            sizes("64Mi", "128Mi"),
            "64Mi",
            Some("512Mi"),
            "512Mi instead of 128Mi",
        ),
        (
            sizes("1Gi", "1Gi"),
            "1Gi",
            Some("1280Mi"),
            "1280Mi instead of 1Gi",
        ),
    ] {
        let (spec, messages, _) = converted(&limited("maxmemory_policy:allkeys-lru", &resources));
        let (data, found) = (&spec["pipeline"], &spec["pipeline"]["resources"]);
        assert_eq!(found["requests"]["memory"], request, "{resources}");
        assert_eq!(found["limits"]["memory"].as_str(), limit, "{resources}");
        assert_eq!(data["config"]["maxmemory-policy"], "noeviction");
        assert!(
            messages.contains(words) && !messages.contains("Fix this"),
            "{messages}"
        );
    }
}

#[test]
fn only_changed_directives_that_a_user_may_set_are_copied() {
    let mut source = single("");
    let conf = "# hash-max-listpack-value 1\nlazyfree-lazy-expire yes\nrequirepass canary\ntimeout 0\ntcp-keepalive 300\n";
    let arguments = "redis-server --save '' --repl-timeout 9";
    source.members[0].texts = vec![
        text(Place::ConfigMap("c".to_owned()), "redis.conf", conf),
        text(Place::Pod("p".to_owned()), "", arguments),
    ];
    let buffers = "normal 0 0 0 slave 1 1 1 pubsub 1 1 1";
    configure(
        &mut source,
        &[
            ("hash-max-listpack-value", "64"),
            ("lazyfree-lazy-expire", "yes"),
            ("requirepass", "canary"),
            ("timeout", "0"),
            ("tcp-keepalive", "300"),
            ("save", ""),
            ("repl-timeout", "9"),
            ("notify-keyspace-events", "xE"),
            ("databases", "32"),
            ("maxclients", "4064"),
            ("appendonly", "no"),
            ("client-output-buffer-limit", buffers),
        ],
    );
    let (spec, ..) = converted(&source);
    let expected = json!({
        "client-output-buffer-limit": "pubsub 1 1 1", "databases": "32", "lazyfree-lazy-expire": "yes",
        "maxmemory-policy": "noeviction", "notify-keyspace-events": "xE", "save": "",
    });
    assert_eq!(spec["pipeline"]["config"], expected);
}

#[test]
fn without_config_get_the_flag_supplies_the_directives() {
    let mut source = single("");
    source.members[0].config.clear();
    assert!(
        converted(&source)
            .1
            .contains("pass its redis.conf with --config")
    );
    let file =
        "\u{feff}save 60 1\r\nSAVE 5 100\r\nnotify-keyspace-events \"Ex\"\r\nrequirepass 'open\r\n";
    let (import, _) = import(&source, &Choices::default(), Some(file)).unwrap();
    let config = json!(import.pipelines[0].spec.pipeline.config);
    assert_eq!(
        [&config["save"], &config["notify-keyspace-events"]],
        ["60 1 5 100", "Ex"]
    );
    assert!(
        import.omitted[0]
            .to_string()
            .starts_with("--config, line 4: ")
    );
}

#[test]
fn users_keep_their_passwords_and_none_is_printed() {
    let mut source = single("");
    let file = text(
        Place::ConfigMap("acl".to_owned()),
        "users.acl",
        "user app on >canary-2 ~app:* +@all\n",
    );
    source.members[0].texts = vec![secret("users", "admin", "canary-1"), file];
    log_in(&mut source.members[0], "admin");
    let hashes: Vec<String> = passwords(&source.members[0].texts)
        .iter()
        .map(Password::hash)
        .collect();
    source.details.users = vec![
        format!("user admin on #{} ~* &* +@all", hashes[0]),
        format!("user app on #{} ~app:* resetchannels +@all", hashes[1]),
        "user default off sanitize-payload resetchannels -@all".to_owned(),
        "user replica on #ab resetchannels -@all +psync".to_owned(),
        "user batch on #cd ~* +@all".to_owned(),
    ];
    let (spec, messages, needs) = converted(&source);
    let users = spec["auth"]["users"].as_array().unwrap();
    let secrets: Vec<&Value> = users.iter().map(|it| &it["passwordSecret"]).collect();
    assert_eq!(
        json!(secrets),
        json!([{ "name": "users", "keys": ["admin"] }, { "name": "shop-logins", "keys": ["app"] }])
    );
    assert_eq!(spec["standby"]["source"]["secretName"], "shop-source");
    assert_eq!(needs.secrets[0].data["app"], "canary-2");
    assert_eq!(needs.secrets[1].data["username"], "admin");
    assert!(matches!(needs.obstacles.as_slice(), [only] if only.ends_with("--without-user batch")));
    let descriptions: Vec<&String> = needs.secrets.iter().map(|it| &it.description).collect();
    assert!(!format!("{spec}{messages}{needs:?}{descriptions:?}").contains("canary"));
    let choices = Choices {
        without_users: vec!["batch".to_owned()],
        ..Choices::default()
    };
    assert!(
        import(&source, &choices, None)
            .unwrap()
            .1
            .obstacles
            .is_empty()
    );
}

#[test]
fn sentinels_become_dukes_that_require_the_same_login() {
    let own = |name: &str, key: &str| json!([{ "name": name, "passwordSecret": { "name": "auth", "keys": [key] } }]);
    for (at_servers, user, password, users) in [
        (Some("same"), "default", "same", Value::Null),
        (Some("same"), "default", "other", own("default", "other")),
        (Some("same"), "sentinel", "same", own("sentinel", "same")),
        (None, "sentinel", "other", own("sentinel", "other")),
    ] {
        let mut members = vec![
            member("a-0", Role::Master, ""),
            member("a-1", Role::Replica, ""),
            member("s-0", Role::Sentinel, ""),
        ];
        let servers = at_servers.map(|it| (0, "default", it));
        for (index, user, password) in servers.into_iter().chain([(2, user, password)]) {
            members[index].texts = vec![secret("auth", password, password)];
            log_in(&mut members[index], user);
        }
        let (spec, messages, needs) = converted(&survey(
            members,
            &[("s", spec("app", "s", &[(26379, 26379)]))],
        ));
        assert!(
            needs.obstacles.is_empty() && !messages.contains("Fix this"),
            "{messages}"
        );
        assert_eq!(spec["duke"]["users"], users);
        assert_eq!(spec["auth"]["discovery"] == "Password", users.is_null());
        assert!(spec["auth"]["users"].is_null());
        assert_eq!(
            (&spec["pipeline"]["replicas"], &spec["duke"]["masterNames"]),
            (&json!(2), &json!(["tea"]))
        );
        assert_eq!(
            spec["standby"]["source"]["sentinel"]["addresses"],
            json!(["s:26379"])
        );
    }
}

#[test]
fn a_certificate_is_kept_if_it_names_a_service_in_the_namespace() {
    let now = Timestamp::now();
    let authority = Authority::new("old", now).unwrap();
    for (host, key, is_usable) in [
        ("shop.tea.svc", "tls.key", true),
        ("shop.tea.svc", "redis.key", true),
        ("localhost", "tls.key", false),
    ] {
        let issued = authority.issue("old", &[host.to_owned()], now).unwrap();
        let mut master = member("shop-0", Role::Master, "redis_mode:cluster");
        master.texts = vec![
            secret("crt", "ca.crt", &authority.certificate),
            secret("crt", "tls.crt", &issued.chain),
            secret("crt", key, &issued.key),
        ];
        (master.port.1, master.config) =
            (true, [("tls-port".to_owned(), "6379".to_owned())].into());
        let (spec, messages, needs) = converted(&survey(
            vec![master],
            &[("shop", spec("app", "shop", &[(6379, 6379)]))],
        ));
        assert_eq!(needs.obstacles.is_empty(), is_usable, "{messages}");
        let name = if key == "tls.key" {
            "crt"
        } else {
            "shop-certificate"
        };
        assert_eq!(
            [
                &spec["tls"]["secretName"],
                &spec["standby"]["source"]["tls"]["secretName"]
            ],
            [name; 2]
        );
        assert_eq!(spec["services"]["additional"][0]["tlsPort"], 6379);
    }
}

#[test]
fn the_image_is_an_official_one_unless_the_server_has_its_own_modules() {
    for (own, version, module, expected) in [
        ("redis:7.2-alpine", "7.2.4", "", "redis:7.2-alpine"),
        (
            "mirror:5000/library/redis",
            "7.4.1",
            "",
            "mirror:5000/library/redis:7.4.1",
        ),
        (
            "bitnami/redis:7.4.1-debian-12",
            "7.4.1",
            "",
            "docker.io/library/redis:7.4",
        ),
        ("redis:latest", "8.2.1", "ReJSON", "redis:8.2.1"),
        (
            "redis/redis-stack-server:7.4.0-v1",
            "7.4.0",
            "ReJSON",
            "redis/redis-stack-server:7.4.0-v1",
        ),
    ] {
        let mut source = single(&format!("redis_version:{version}"));
        source.members[0].pod.spec.as_mut().unwrap().containers[0].image = Some(own.to_owned());
        let modules = Some(module).filter(|it| !it.is_empty());
        source.details.modules.extend(modules.map(|it| Module {
            name: it.to_owned(),
            path: "/json.so".to_owned(),
            args: Vec::new(),
        }));
        let (spec, ..) = converted(&source);
        assert_eq!(spec["pipeline"]["image"], expected);
        let loads = &spec["pipeline"]["modules"];
        assert_eq!(
            loads["bundled"] == true || loads["load"][0]["path"] == "/json.so",
            modules.is_some(),
            "{own}"
        );
    }
}
