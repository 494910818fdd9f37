//! The agent in a group of one pod, where it stands in for the Dukes.

use std::fs;
use std::net::TcpStream;
use std::thread::sleep;
use std::time::Duration;

use duke_resp::Frame;
use duke_testkit::address::free_port;
use duke_testkit::wire::{Wire, field, text, texts};
use serde_json::{Value, json};

use crate::fill;
use crate::process::{PATIENCE, Pod, Process, folder, wait_for};

const BLANK: &str = "waiting for the Dukes to assign a role";

fn pod(name: &str) -> Pod<'_> {
    Pod {
        options: &["--data", ".", "--followers", "./followers"],
        ..Pod::named(name)
    }
}

fn permit(pod: &Pod<'_>, mut file: Value) {
    file["names"] = json!(["mymaster"]);
    let folder = folder(pod.name);
    fs::write(folder.join("draft"), file.to_string()).unwrap();
    fs::rename(folder.join("draft"), folder.join("one-pod")).unwrap();
}

fn confirms(agent: &Process, stage: &str) {
    wait_for(stage, || {
        agent.get(&agent.with_ticket("/one-pod")).1.contains(stage)
    });
}

fn client(pod: &Pod<'_>) -> Wire {
    Wire::connect((pod.ip, pod.dukes).into(), PATIENCE).unwrap()
}

fn is_error(reply: &Frame, code: &str) -> bool {
    reply
        .as_error()
        .is_some_and(|it| it.starts_with(code.as_bytes()))
}

#[test]
fn the_server_is_master_again_after_a_crash_until_the_permission_is_withdrawn() {
    let pod = Pod {
        lines: "replicaof 127.0.0.1 1\nappendonly yes\nappendfsync always\n",
        ..pod("one-pod-crash")
    };
    permit(&pod, json!({ "stage": "InUse", "startsEmpty": true }));
    let agent = pod.start();
    agent.waits_for_server();
    agent.ask(&["ACL", "SETUSER", "agent", "+replicaof"]);
    agent.becomes(200, "master");
    fill(&agent, 100);
    agent.waits_for_lineage("master");
    permit(&pod, json!({ "stage": "InUse", "startsEmpty": false }));
    agent.kill_server();
    agent.waits_for_server();
    agent.ask(&["ACL", "SETUSER", "agent", "+replicaof"]);
    agent.waits_for_info("role:master");
    assert_eq!(agent.ask(&["DBSIZE"]), Some(Frame::Integer(100)));

    // The operator detaches servers, for example for a restore. That is no restart.
    agent.ask(&["REPLICAOF", "127.0.0.1", "1"]);
    agent.becomes(503, BLANK);
    permit(&pod, json!({ "stage": "Withdrawn" }));
    confirms(&agent, "Withdrawn");
    assert!(agent.info().contains("role:slave"));
    agent.kill_server();
    agent.waits_for_server();
    agent.ask(&["ACL", "SETUSER", "agent", "+replicaof"]);
    agent.becomes(503, BLANK);
    assert_eq!(agent.log().matches("promoted the only server").count(), 2);
}

#[test]
fn sentinel_clients_find_the_server_and_are_sent_on_when_dukes_take_over() {
    let pod = pod("one-pod-discovery");
    let agent = pod.start();
    confirms(&agent, "null");
    permit(&pod, json!({ "stage": "Offered" }));
    confirms(&agent, "Offered");
    let (mut asking, mut subscriber) = (client(&pod), client(&pod));
    let question = ["SENTINEL", "get-master-addr-by-name", "mymaster"];
    let expected = [pod.ip.to_string(), pod.port.to_string()];
    assert_eq!(texts(&asking.ask(&question).unwrap()), expected);
    let master = asking.ask(&["SENTINEL", "MASTER", "mymaster"]).unwrap();
    assert_eq!(field(&master, "flags").unwrap(), "master");
    let other = asking.raw(&["SENTINEL", "MASTER", "other"]).unwrap();
    assert!(is_error(&other, "ERR No such master"));
    let refused = asking.raw(&["SENTINEL", "FAILOVER", "mymaster"]).unwrap();
    assert!(is_error(&refused, "ERR unknown"));
    assert!(matches!(
        asking.ask(&["HELLO", "3"]).unwrap(),
        Frame::Map(_)
    ));
    subscriber.ask(&["SUBSCRIBE", "+switch-master"]).unwrap();
    assert_eq!(texts(&subscriber.ask(&["PING"]).unwrap()), ["pong", ""]);

    permit(&pod, json!({ "stage": "InUse", "host": "tea-0.shop.svc" }));
    wait_for("the hostname", || {
        texts(&asking.ask(&question).unwrap())[0] == "tea-0.shop.svc"
    });
    permit(&pod, json!({ "stage": "Withdrawn" }));
    confirms(&agent, "Withdrawn");
    assert!(subscriber.closed().unwrap());
    assert!(TcpStream::connect((pod.ip, pod.dukes)).is_err());
}

#[test]
fn discovery_can_require_the_clients_password_or_tls() {
    let pod = Pod {
        lines: "requirepass client\n",
        ..pod("one-pod-password")
    };
    permit(&pod, json!({ "stage": "InUse", "needsPassword": true }));
    let agent = pod.start();
    agent.waits_for_server();
    confirms(&agent, "Offered");
    let mut asking = client(&pod);
    for (words, code) in [
        (&["SENTINEL", "MASTERS"][..], "NOAUTH"),
        (&["HELLO", "3"], "NOAUTH"),
        (&["AUTH", "wrong"], "WRONGPASS"),
        (&["AUTH", "agent", "secret"], "WRONGPASS"),
        (&["PING"], "NOAUTH"),
    ] {
        assert!(is_error(&asking.raw(words).unwrap(), code), "{words:?}");
    }
    asking
        .ask(&["HELLO", "2", "AUTH", "default", "client"])
        .unwrap();
    assert_eq!(text(&asking.ask(&["PING"]).unwrap()), "PONG");
    permit(&pod, json!({ "stage": "InUse", "needsTls": true }));
    wait_for("plaintext to be refused", || {
        is_error(
            &client(&pod).raw(&["PING"]).unwrap(),
            "ERR this group requires TLS",
        )
    });
}

#[test]
fn a_stopping_server_serves_while_the_operator_adds_a_replica() {
    let pod = pod("one-pod-stop");
    permit(&pod, json!({ "stage": "InUse" }));
    let mut agent = pod.start();
    agent.becomes(200, "master");
    confirms(&agent, "Offered");
    let mut subscriber = client(&pod);
    subscriber.ask(&["SUBSCRIBE", "+switch-master"]).unwrap();
    assert_eq!(agent.get(&agent.with_ticket("/delay-stop")).0, 200);
    agent.signal("TERM");
    // The file still permits a promotion.
    confirms(&agent, "Withdrawn");
    fill(&agent, 100);
    assert_eq!(texts(&subscriber.ask(&["PING"]).unwrap()), ["pong", ""]);
    assert!(!agent.log().contains("handover finished"));

    let follows = format!("replicaof 127.0.0.1 {}\n", pod.port);
    let replica = Process::server("one-pod-stop-replica", free_port(), &follows);
    wait_for("the replica's copy", || {
        agent.get(&agent.with_ticket("/delay-stop"));
        replica.ask(&["DBSIZE"]) == Some(Frame::Integer(100))
    });
    assert!(subscriber.closed().unwrap());
    agent.logs("asked the Dukes for a switchover");
    agent.signal("TERM");
    agent.ends_with(0);
}

/// The borrowed pod and the first pod's successor have no file, and the operator may be scaling their replica away.
#[test]
fn a_stopping_master_without_a_volume_outwaits_the_operator_and_a_lost_replica() {
    let pod = Pod {
        variables: &["DUKE_AGENT_EPHEMERAL=true", "DUKE_AGENT_ONE_POD=true"],
        ..pod("one-pod-stop-borrowed")
    };
    let mut agent = pod.start();
    agent.becomes(200, "master");
    fill(&agent, 100);
    agent.signal("TERM");
    confirms(&agent, "Withdrawn");
    // A pod with a volume waits five seconds for the operator.
    sleep(Duration::from_secs(6));
    let follows = format!("replicaof 127.0.0.1 {}\n", pod.port);
    for (lost, name) in ["one-pod-lost-first", "one-pod-lost-next"]
        .iter()
        .enumerate()
    {
        wait_for("the handover to give up", || {
            agent.log().matches("Futile").count() == lost
        });
        let replica = Process::server(name, free_port(), &follows);
        wait_for("the replica's copy", || {
            replica.ask(&["DBSIZE"]) == Some(Frame::Integer(100))
        });
        agent.logs("asked the Dukes for a switchover");
    }
    agent.signal("TERM");
    agent.ends_with(0);
}

#[test]
fn a_stopping_server_waits_for_no_replica_without_the_operator() {
    let pod = pod("one-pod-stop-alone");
    permit(&pod, json!({ "stage": "InUse" }));
    let mut agent = pod.start();
    agent.becomes(200, "master");
    confirms(&agent, "Offered");
    agent.signal("TERM");
    agent.ends_with(0);
}
