//! Surveys built from given pods and replies, and the pure parts of a survey.

use serde_json::{Value, json};

use super::{
    credentials::{self, Password},
    material::{Place, Text},
    member::Login,
    *,
};
use crate::{kubernetes::decode::Decode as _, redis_client::info::Info};

mod routes;

pub(crate) fn text(place: Place, key: &str, content: &str) -> Text {
    Text {
        place,
        key: key.to_owned(),
        content: content.to_owned(),
    }
}

pub(crate) fn secret(name: &str, key: &str, content: &str) -> Text {
    text(Place::Secret(name.to_owned()), key, content)
}

/// A Redis 7.2 server with 10 MiB of data on port 6379, or a Sentinel on 26379. Its pod has the label `app` with its name's stem.
pub(crate) fn member(name: &str, role: Role, info: &str) -> Member {
    let port = if role == Role::Sentinel { 26379 } else { 6379 };
    let pod = json!({
        "metadata": { "name": name, "namespace": "tea", "labels": { "app": name.split('-').next(), "pod": name } },
        "spec": { "containers": [{ "name": "redis", "image": "redis:7.2.4", "ports": [{ "name": "redis", "containerPort": 6379 }] }] },
        "status": { "podIP": "10.0.0.1", "podIPs": [{ "ip": "10.0.0.1" }] },
    });
    let usual =
        "redis_version:7.2.4\nused_memory:10485760\nmaxmemory:0\nmaxmemory_policy:noeviction\n";
    let config = [("port", "6379"), ("save", "3600 1"), ("dir", "/data")];
    Member {
        pod: Pod::decode_value(&pod).unwrap(),
        texts: Vec::new(),
        port: (port, false),
        login: None,
        refused: [].into(),
        role,
        info: Info::parse(&format!("{usual}{info}\n")),
        config: config
            .into_iter()
            .filter(|_| port == 6379)
            .map(|(name, it)| (name.to_owned(), it.to_owned()))
            .collect(),
        master_name: (role == Role::Sentinel).then(|| "tea".to_owned()),
        announces_hostnames: false,
        cluster_masters: 0,
        peers: Vec::new(),
        sessions: Vec::new(),
        is_relayed: false,
    }
}

/// Logs the member in with the first password among its texts.
pub(crate) fn log_in(member: &mut Member, user: &str) -> Password {
    let password = credentials::passwords(&member.texts).remove(0);
    member.login = Some(Login {
        user: user.to_owned(),
        password: password.clone(),
    });
    password
}

/// Services by their name and spec. The first is the one that the user named.
pub(crate) fn survey(members: Vec<Member>, services: &[(&str, Value)]) -> Survey {
    let service = |(name, spec): &(&str, Value)| {
        Service::decode_value(
            &json!({ "metadata": { "name": name, "namespace": "tea" }, "spec": spec }),
        )
        .unwrap()
    };
    let objects = Objects {
        services: services.iter().map(service).collect(),
        pods: members.iter().map(|it| it.pod.clone()).collect(),
        ignored: Vec::new(),
    };
    Survey {
        service: services[0].0.to_owned(),
        namespace: "tea".to_owned(),
        routes: route::all(&objects, &members, &[]),
        proxies: Vec::new(),
        clients: Vec::new(),
        members,
        details: Details::default(),
        claim: None,
        policies: Vec::new(),
    }
}

/// A Service of the pods with this label.
pub(crate) fn spec(label: &str, value: &str, ports: &[(u16, u16)]) -> Value {
    let ports: Vec<Value> = ports
        .iter()
        .map(|(port, target)| json!({ "port": port, "targetPort": target }))
        .collect();
    json!({ "type": "ClusterIP", "selector": { label: value }, "ports": ports })
}

#[test]
fn only_a_service_is_taken_for_one() {
    for (argument, expected) in [
        ("service/a", Some("a")),
        ("svc/a-b", Some("a-b")),
        ("service/a.yaml", None),
        ("a", None),
        ("pod/a", None),
    ] {
        assert_eq!(service_name(argument), expected, "{argument}");
    }
}

#[test]
fn passwords_are_found_wherever_people_put_them() {
    let pod = || Place::Pod("a".to_owned());
    let conf = "port 6379\nrequirepass \"in a file\"\nuser app on >of-app >older ~* +@all\n";
    let texts = [
        text(pod(), "--requirepass", "an argument"),
        text(pod(), "REDIS_PASSWORD", "a-variable"),
        text(pod(), "TZ", "UTC"),
        text(
            pod(),
            "",
            "sh -c exec redis-server --masterauth 'in a script' >/dev/null\n",
        ),
        text(Place::ConfigMap("c".to_owned()), "redis.conf", conf),
        secret("file", "pw", "with-newline\n"),
        secret("auth", "password", "a-variable"),
    ];
    let found = credentials::passwords(&texts);
    let values: Vec<&str> = found.iter().map(|it| it.value.as_str()).collect();
    assert_eq!(
        values,
        [
            "a-variable",
            "an argument",
            "in a script",
            "in a file",
            "of-app",
            "older",
            "with-newline"
        ]
    );
    let referable: Vec<_> = found.iter().filter_map(|it| it.key.as_deref()).collect();
    assert_eq!(referable, ["password"]);
    assert_eq!(
        credentials::users(&texts, Some("admin")),
        ["admin", "default", "app", "pw", "password"]
    );
    assert!(!format!("{found:?}{texts:?}").contains("of-app"));
}

#[test]
fn a_server_names_its_replicas_and_sentinels() {
    let info = "role:master\nslave0:ip=10.0.0.2,port=6379,state=online\nslave_read_only:1\n";
    let clients = "id=5 addr=[fd00::3]:4242 laddr=[fd00::1]:6379 name=sentinel-1a-pubsub\nid=6 addr=10.0.0.9:1 name=app\n";
    let mut master = member("a-0", Role::Replica, info);
    master.read_replication(info, clients);
    assert_eq!(master.role, Role::Master);
    assert_eq!(
        master.peers,
        [
            ("10.0.0.2".to_owned(), Some(6379)),
            ("fd00::3".to_owned(), None)
        ]
    );
}

#[test]
fn a_host_is_a_pod_only_in_this_namespace() {
    let objects = Objects {
        services: Vec::new(),
        pods: vec![member("a-0", Role::Master, "").pod],
        ignored: Vec::new(),
    };
    for (host, is_found) in [
        ("10.0.0.1", true),
        ("a-0.a.tea.svc.cluster.local", true),
        ("a-0.a.other.svc", false),
        ("10.0.0.2", false),
    ] {
        assert_eq!(objects.pod_at(host).is_some(), is_found, "{host}");
    }
}

#[test]
fn independent_masters_and_incomplete_clusters_are_refused() {
    let master = |name| member(name, Role::Master, "");
    let mut node = member("a-0", Role::Replica, "redis_mode:cluster");
    node.read_nodes("1 10.0.0.1:6379@1 myself,master - 0 0 1 connected 0-99\n2 10.0.0.2:6379@1 master,fail - 0 0 2 connected 100-16383\n");
    for (members, words) in [
        (vec![master("a-0"), master("a-1")], "several masters"),
        (vec![member("a-0", Role::Replica, "")], "no master"),
        (vec![node], "1 of the cluster's 2 masters"),
    ] {
        let refusal = check_topology("a", &members).unwrap_err().to_string();
        assert!(refusal.contains(words), "{refusal}");
    }
}
