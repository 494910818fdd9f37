//! Which Services move, and which clients would be left behind.

use std::collections::BTreeMap;

use super::{
    super::session::{Session, has_ip},
    *,
};

/// A namespace. The pod `NAME-N` belongs to the workload `NAME`.
#[derive(Default)]
struct Scene {
    services: Vec<Service>,
    pods: Vec<Pod>,
    members: Vec<Member>,
    /// By pod.
    configs: BTreeMap<String, String>,
    /// By the pod's port. Other ports are silent.
    answers: BTreeMap<u16, Answer>,
}

impl Scene {
    /// The master `db-0` and the replica `db-1`, each with or without a Sentinel.
    fn new(has_sentinels: bool) -> Self {
        let mut scene = Self::default();
        for (name, role) in [("db-0", Role::Master), ("db-1", Role::Replica)] {
            let pod = scene
                .pod(name, &[("redis", 6379), ("sentinel", 26379)], "")
                .clone();
            for role in [role]
                .into_iter()
                .chain(has_sentinels.then_some(Role::Sentinel))
            {
                let pod = pod.clone();
                scene.members.push(Member {
                    pod,
                    ..member(name, role, "")
                });
            }
        }
        scene
    }

    fn pod(&mut self, name: &str, ports: &[(&str, u16)], config: &str) -> &mut Pod {
        let app = name.split('-').next();
        let ports = ports
            .iter()
            .map(|(name, it)| json!({ "name": name, "containerPort": it }));
        let pod = json!({
            "metadata": {
                "name": name, "namespace": "tea", "labels": { "app": app, "pod": name, "all": "yes" },
                "ownerReferences": [{ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": app, "uid": "1", "controller": true }],
            },
            "spec": {
                "hostname": name, "subdomain": "pods",
                "containers": [{ "name": "main", "args": [config], "ports": ports.collect::<Vec<_>>() }],
            },
            "status": { "podIPs": [{ "ip": format!("10.0.0.{}", self.pods.len() + 1) }] },
        });
        self.configs.insert(name.to_owned(), config.to_owned());
        self.pods.push(Pod::decode_value(&pod).unwrap());
        self.pods.last_mut().unwrap()
    }

    /// `selector` is `LABEL=VALUE`, each port `PORT` or `PORT:TARGET`, and `kind` a type or `None` for headless.
    fn service(&mut self, name: &str, selector: &str, ports: &str, kind: &str) {
        let (label, value) = selector.split_once('=').unwrap();
        let ports = ports.split(' ').map(|it| {
            let (port, target) = it.split_once(':').unwrap_or((it, it));
            let target = target
                .parse::<u16>()
                .map_or_else(|_| json!(target), Value::from);
            json!({ "port": port.parse::<u16>().unwrap(), "targetPort": target })
        });
        let mut spec = json!({ "selector": { label: value }, "ports": ports.collect::<Vec<_>>() });
        spec[if kind == "None" { "clusterIP" } else { "type" }] = kind.into();
        let service = json!({ "metadata": { "name": name, "namespace": "tea" }, "spec": spec });
        self.services.push(Service::decode_value(&service).unwrap());
    }

    /// Connects a pod, or else a host outside, to a member.
    fn connect(&mut self, pod: &str, member: usize, fields: &str) {
        let index = self.pods.iter().position(|it| it.name_any() == pod);
        let (host, port) = (index.map_or(99, |it| it + 1), self.members[member].port.0);
        let line = format!("id=9 addr=10.0.0.{host}:4000 laddr=10.0.0.1:{port} {fields}");
        self.members[member].sessions.extend(Session::parse(&line));
    }

    /// Also returns the pods that were asked whether they are proxies.
    fn survey(&self) -> (Survey, Vec<String>) {
        let objects = Objects {
            services: self.services.clone(),
            pods: self.pods.clone(),
            ignored: Vec::new(),
        };
        let members = &self.members;
        let texts = |pod: &Pod| [secret("config", "file", &self.configs[&pod.name_any()])];
        let direct = route::all(&objects, members, &[]);
        let (mut proxies, mut asked) = (Vec::new(), Vec::new());
        for it in proxy::candidates(&objects, members) {
            let refers = proxy::refers(&Addresses::of(&texts(it.pod)), members, &direct);
            if it.is_plausible(refers) {
                asked.push(it.pod.name_any());
                let answer = self.answers.get(&it.port).copied();
                proxies.extend(it.proxy(refers, answer.unwrap_or(Answer::Silent)));
            }
        }
        let routes = route::all(&objects, members, &proxies);
        let lost = |pod| {
            (
                route::workload(pod),
                client::lost(&texts(pod), members, &routes),
            )
        };
        let lost = self.pods.iter().map(lost).collect();
        let survey = Survey {
            proxies: proxy::pods(&objects, members, &routes),
            clients: client::with_lost(client::connected(&objects, members), &lost),
            routes,
            ..survey(members.clone(), &[("db", json!({}))])
        };
        (survey, asked)
    }

    /// The entry of a Service without its name, or its obstacle, or nothing.
    fn outcome(&self, name: &str) -> Value {
        let routes = self.survey().0.routes;
        let route = routes.iter().find(|it| it.entry.name == name);
        route.map_or(Value::Null, |route| {
            let mut entry = json!(route.entry);
            entry.as_object_mut().unwrap().remove("name");
            route.obstacle.map_or(entry, Value::from)
        })
    }

    fn stopped(&self) -> Vec<String> {
        self.survey().0.proxies.iter().map(Pod::name_any).collect()
    }
}

/// An expected text is a part of an obstacle.
#[track_caller]
fn assert_outcome(found: &Value, expected: &Value) {
    let texts = found.as_str().zip(expected.as_str());
    let is_expected = texts.map_or(found == expected, |(found, part)| found.contains(part));
    assert!(is_expected, "{found} is not {expected}");
}

#[test]
fn each_service_keeps_its_role_its_ports_and_its_names() {
    let master = json!({ "target": "Master" });
    let both = json!({ "target": "Master", "discoveryPort": 26379 });
    let names =
        json!({ "target": "Master", "discoveryPort": 26379, "hostnames": ["db-0", "db-1"] });
    for (selector, ports, kind, expected) in [
        (
            "pod=db-0",
            "7000:6379",
            "ClusterIP",
            json!({ "target": "Master", "port": 7000 }),
        ),
        ("app=db", "6379 9121", "ClusterIP", master.clone()),
        (
            "pod=db-1",
            "6379",
            "ClusterIP",
            json!({ "target": "Replicas" }),
        ),
        (
            "app=db",
            "5000:26379",
            "ClusterIP",
            json!({ "target": "Discovery", "port": 5000 }),
        ),
        ("app=db", "6379 26379", "ClusterIP", both.clone()),
        ("pod=db-1", "6379 26379", "ClusterIP", both),
        ("app=db", "7000:6379 26379", "None", names),
        (
            "pod=db-0",
            "6379",
            "NodePort",
            json!({ "target": "Master", "keepType": true }),
        ),
        ("all=yes", "6379:redis", "ClusterIP", master),
        ("all=yes", "6379", "ClusterIP", json!("also selects pods")),
        (
            "all=yes",
            "6379:redis 80:web",
            "ClusterIP",
            json!("also selects pods"),
        ),
        (
            "app=db",
            "6379 7000:6379",
            "ClusterIP",
            json!("several ports"),
        ),
        ("app=db", "9121", "ClusterIP", Value::Null),
    ] {
        let mut scene = Scene::new(true);
        scene.pod("other-0", &[("web", 8080)], "");
        scene.service("pods", selector, ports, kind);
        assert_outcome(&scene.outcome("pods"), &expected);
        assert_eq!(scene.stopped(), [""; 0]);
    }
}

#[test]
fn a_standby_gets_the_port_of_its_role_and_shards_none_for_sentinels() {
    let mut scene = Scene::new(true);
    scene.service("db", "app=db", "6379 5000:26379", "ClusterIP");
    let route = scene.survey().0.routes.remove(0);
    assert_eq!(route.address(Role::Sentinel, false).unwrap(), "db:5000");
    assert_eq!(route.address(Role::Master, false), None);
    assert_eq!(route.entry_for(true).unwrap().discovery_port, None);
}

#[test]
fn an_exposed_service_gains_no_plaintext_port_and_no_unreachable_addresses() {
    let mut scene = Scene::new(false);
    scene.service("db", "pod=db-0", "6380", "LoadBalancer");
    let config = &mut scene.members[0].config;
    config.insert("tls-port".to_owned(), "6380".to_owned());
    let expected = json!({ "target": "Master", "port": 6380, "keepType": true });
    assert_outcome(&scene.outcome("db"), &expected);
    let config = &mut scene.members[0].config;
    config.insert("replica-announce-ip".to_owned(), "192.0.2.1".to_owned());
    assert_outcome(&scene.outcome("db"), &json!("outside the cluster"));
    scene.connect("outside", 0, "age=5");
    scene.members[0].sessions[0].local = None;
    assert!(scene.survey().0.stranded(false)[0].contains("the client at 10.0.0.99"));
}

#[test]
fn a_proxy_is_known_by_its_port_and_an_application_is_none() {
    let (master, none) = (json!({ "target": "Master" }), Value::Null);
    let of = |role| Answer::Member(role, false);
    let config = "server one db.tea.svc:6379";
    for (ports, config, is_connected, answer, expected) in [
        ("6379:7000", "", true, of(Role::Master), master.clone()),
        (
            "6379:7000",
            config,
            false,
            of(Role::Replica),
            json!({ "target": "Replicas" }),
        ),
        ("6379:7000 9121", config, false, Answer::Silent, master),
        (
            "6379:7000",
            config,
            true,
            Answer::Silent,
            json!("does not answer PING"),
        ),
        (
            "6379:7000 80",
            config,
            true,
            of(Role::Master),
            json!("serve other ports"),
        ),
        ("6379:7000", config, true, Answer::Other, none.clone()),
        ("7000", config, true, Answer::Silent, none.clone()),
        ("6379:7000", "db.other:6379 db", false, Answer::Silent, none),
    ] {
        let mut scene = Scene::new(false);
        scene.service("db", "pod=db-0", "6379", "ClusterIP");
        scene.pod("front-0", &[], config);
        scene.pod("front-1", &[], config);
        scene.service("front", "app=front", ports, "ClusterIP");
        scene.pod("unrelated-0", &[], "");
        scene.service("unrelated", "app=unrelated", "6379", "ClusterIP");
        scene.answers.insert(7000, answer);
        if is_connected {
            scene.connect("front-1", 0, "age=5");
        }
        assert_outcome(&scene.outcome("front"), &expected);
        assert_eq!(
            scene.stopped().len(),
            if expected.is_object() { 2 } else { 0 }
        );
        let (survey, asked) = scene.survey();
        assert!(asked.iter().all(|it| it == "front-0"), "{asked:?}");
        assert_eq!(
            survey.stranded(false).len(),
            usize::from(expected.is_string())
        );
    }
}

#[test]
fn a_sidecar_proxy_moves_and_a_script_that_rewrites_a_service_stops() {
    let mut scene = Scene::new(true);
    scene.service("master", "app=db", "6379:7000", "ClusterIP");
    assert_outcome(&scene.outcome("master"), &json!("does not answer PING"));
    scene
        .answers
        .insert(7000, Answer::Member(Role::Master, false));
    assert_outcome(&scene.outcome("master"), &json!({ "target": "Master" }));
    scene.pod(
        "finder-0",
        &[],
        "kubectl patch service master -p '{spec: {selector: {}}}'",
    );
    assert_eq!(scene.stopped(), [""; 0]);
    scene.service("sentinel", "all=yes", "26379:sentinel", "ClusterIP");
    assert_eq!(scene.stopped(), ["finder-0"]);
}

#[test]
fn a_reply_through_a_proxy_is_no_member() {
    for (asked, fields, server) in [
        (6379, "addr=127.0.0.1:1 laddr=127.0.0.1:6379", None),
        (6379, "addr=[::1]:1", None),
        (
            6379,
            "addr=10.0.0.1:1 laddr=10.0.0.5:6379",
            Some("10.0.0.5"),
        ),
        (7000, "addr=10.0.0.1:1 laddr=10.0.0.1:6379", Some("a-0")),
        (7000, "addr=127.0.0.1:1", Some("a-0")),
        (6379, "addr=10.0.0.1:1", Some("a-0")),
    ] {
        let mut found = member("a-0", Role::Master, "tcp_port:6379");
        assert!(has_ip(&found.pod, [10, 0, 0, 1].into()));
        found.port.0 = asked;
        found
            .sessions
            .extend(Session::parse(&format!("id=4 {fields}")));
        found.locate(Some(4));
        assert_eq!(found.is_relayed, server.is_some(), "{fields}");
        assert_eq!(
            found.peers.pop(),
            server.map(|it| (it.to_owned(), Some(6379)))
        );
    }
}

#[test]
fn only_a_client_that_would_lose_its_server_is_named() {
    for (config, member, fields, expected) in [
        ("", 0, "age=5", None),
        ("redis://:secret@db:6379/0", 0, "age=5", None),
        ("db-0.pods.tea.svc:6379", 0, "age=5", None),
        (
            "redis://:secret@mixed:6379/0",
            0,
            "age=5",
            Some("is configured with service/mixed, which cannot"),
        ),
        ("10.0.0.1", 0, "age=5", Some("is configured with 10.0.0.1")),
        (
            "db-0.db:6379",
            0,
            "age=5",
            Some("is configured with db-0.db"),
        ),
        ("", 1, "age=0", Some("can only be using service/mixed")),
        ("", 1, "age=5 flags=S", None),
    ] {
        let mut scene = Scene::new(false);
        scene.service("db", "pod=db-0", "6379", "ClusterIP");
        scene.service("pods", "pod=db-0", "6379", "None");
        scene.service("mixed", "all=yes", "6379", "ClusterIP");
        scene.pod("web-0", &[], config);
        assert_eq!(scene.survey().0.stranded(false), [""; 0]);
        scene.connect("web-0", member, fields);
        scene.connect("db-0", 1, "age=5");
        let found = scene.survey().0.stranded(false).concat();
        assert_eq!(found.is_empty(), expected.is_none(), "{config}: {found}");
        if let Some(cause) = expected {
            assert!(found.starts_with(&format!("pod/web-0 {cause}")), "{found}");
            assert!(found.contains("service/db or service/pods") && !found.contains("secret"));
        }
    }
}

#[test]
fn a_client_of_a_pods_ip_is_safe_only_if_sentinels_gave_it_that() {
    let mut scene = Scene::new(true);
    scene.service("db", "pod=db-0", "6379", "ClusterIP");
    scene.pod("web-0", &[], "");
    scene.connect("web-0", 2, "age=5");
    assert!(scene.survey().0.stranded(false)[0].contains("the IP of pod/db-1"));
    scene.service("sentinel", "app=db", "26379", "ClusterIP");
    scene.connect("web-0", 1, "age=5");
    assert_eq!(scene.survey().0.stranded(false), [""; 0]);
    assert!(scene.survey().0.stranded(true)[0].contains("give it a cluster client"));
}
