//! The group admits the source's clients, and allows them no more.

use k8s_openapi::api::networking::v1::NetworkPolicy;

use super::*;
use crate::plugin::source::survey::server::tests::add_proxy;

#[test]
fn the_default_user_keeps_its_rules_and_missing_commands_are_denied() {
    for (rules, missing, expected) in [
        ("on nopass ~* &* +@all", "", None),
        (
            "on nopass ~app:* &* +@all",
            "",
            Some("~app:* &* +@all +keys +randomkey +scan"),
        ),
        (
            "on nopass ~* resetchannels +@all",
            "",
            Some("~* resetchannels +@all"),
        ),
        (
            "on nopass ~* &* +@all",
            "eval flushdb",
            Some("~* &* +@all -eval -flushdb"),
        ),
        ("off resetchannels -@all", "keys", Some("~* &* +@all -keys")),
    ] {
        let mut source = single("");
        source.details.users = vec![format!("user default {rules}")];
        source.details.missing = missing.split_whitespace().map(str::to_owned).collect();
        let (spec, messages, needs) = converted(&source);
        assert_eq!(spec["defaultUserPermissions"].as_str(), expected);
        assert_eq!(spec["noPassword"] == true, rules.contains("nopass"));
        assert!(
            needs.obstacles.is_empty() && !messages.contains("Fix this"),
            "{messages}"
        );
    }
}

#[test]
fn a_missing_command_is_denied_to_named_users_too() {
    let mut source = single("");
    source.members[0].texts = vec![secret("users", "app", "canary")];
    let hash = log_in(&mut source.members[0], "app").hash();
    source.details.users = vec![format!("user app on #{hash} ~* &* -@all +flushall +get")];
    source.details.missing = vec!["flushall".to_owned()];
    let (spec, ..) = converted(&source);
    assert_eq!(
        spec["auth"]["users"][0]["permissions"],
        "~* &* -@all +flushall +get -flushall"
    );
}

#[test]
fn selectors_and_other_names_of_commands_stop_the_move() {
    for (rules, aliased, words) in [
        ("~a +get (~b +set)", None, "the user default has selectors"),
        ("~* &* +@all", Some("keys"), "clients have called KEYS"),
    ] {
        let mut source = single("");
        source.details.users = vec![format!("user default on nopass {rules}")];
        source.details.aliased.extend(aliased.map(str::to_owned));
        let obstacles = converted(&source).2.obstacles;
        assert!(obstacles.concat().contains(words), "{obstacles:?}");
    }
}

fn peer(key: &str, value: &str) -> Value {
    json!({ "podSelector": { "matchLabels": { key: value } } })
}

fn policy(pods: &Value, kind: &str, rules: &Value) -> NetworkPolicy {
    let spec = json!({ "podSelector": pods["podSelector"], "policyTypes": [kind], kind.to_lowercase(): rules });
    serde_json::from_value(json!({ "metadata": { "name": "rule" }, "spec": spec })).unwrap()
}

#[test]
fn only_the_rules_for_the_servers_port_admit_clients() {
    let [old, web, scraper] = ["shop", "web", "scraper"].map(|it| peer("app", it));
    let nobody = json!([peer("kubernetes.lol/pipeline", "shop")]);
    let rule = |port: Value, from: &[&Value]| json!({ "ports": [port], "from": from });
    let port = |port: Value| json!({ "port": port });
    let data = rule(port(json!("redis")), &[&web]);
    for (rules, clients) in [
        (json!([{ "from": [web] }]), json!([web])),
        (json!([rule(port(json!(6379)), &[])]), Value::Null),
        (
            json!([data, rule(port(json!("metrics")), &[])]),
            json!([web]),
        ),
        (json!([data, rule(port(json!(9500)), &[])]), json!([web])),
        (
            json!([data, rule(port(json!(9121)), &[&scraper])]),
            json!([web]),
        ),
        (
            json!([data, rule(json!({ "port": 6379, "protocol": "UDP" }), &[])]),
            json!([web]),
        ),
        (
            json!([
                data,
                rule(json!({ "port": 6000, "endPort": 7000 }), &[&scraper, &web])
            ]),
            json!([web, scraper]),
        ),
        (json!([rule(port(json!(9121)), &[])]), nobody.clone()),
        (json!([]), nobody),
    ] {
        let mut source = single("");
        source.policies = vec![policy(&old, "Ingress", &rules)];
        let (spec, ..) = converted(&source);
        assert_eq!(
            spec["networking"]["networkPolicy"]["clients"], clients,
            "{rules}"
        );
    }
}

#[test]
fn ip_ranges_stay_admitted_also_under_a_policy_for_the_whole_namespace() {
    let (old, all) = (peer("app", "shop"), json!({ "podSelector": {} }));
    let block = json!({ "cidr": "10.0.0.0/8", "except": ["10.1.0.0/16"] });
    for (rule, blocks) in [
        (json!({ "from": [{ "ipBlock": block }] }), json!([block])),
        (
            json!({}),
            json!([{ "cidr": "0.0.0.0/0" }, { "cidr": "::/0" }]),
        ),
    ] {
        let mut source = single("");
        source.policies = vec![
            policy(&all, "Ingress", &json!([])),
            policy(&old, "Ingress", &json!([rule])),
        ];
        let (spec, ..) = converted(&source);
        assert_eq!(spec["networking"]["networkPolicy"]["ipBlocks"], blocks);
    }
}

#[test]
fn the_clients_of_a_proxy_are_admitted() {
    let [old, proxy, web] = ["shop", "proxy", "web"].map(|it| peer("app", it));
    let mut source = single("");
    add_proxy(&mut source, member("proxy-0", Role::Replica, "").pod);
    source.policies = vec![
        policy(&old, "Ingress", &json!([{ "from": [proxy] }])),
        policy(
            &proxy,
            "Ingress",
            &json!([{ "from": [web], "ports": [{ "port": 6379 }] }]),
        ),
    ];
    let (spec, ..) = converted(&source);
    assert_eq!(
        spec["networking"]["networkPolicy"]["clients"],
        json!([proxy, web])
    );
}

#[test]
fn an_egress_rule_must_also_lead_to_the_new_pods() {
    let (old, web) = (peer("app", "shop"), peer("app", "web"));
    let new = peer("kubernetes.lol/pipeline", "shop");
    for (to, is_refused) in [(json!([old]), true), (json!([old, new]), false)] {
        let mut source = single("");
        source.policies = vec![policy(&web, "Egress", &json!([{ "to": to }]))];
        assert_eq!(!converted(&source).2.obstacles.is_empty(), is_refused);
    }
}
