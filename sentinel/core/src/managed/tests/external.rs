//! Replies, events and permissions on the external port.

use super::*;

pub(super) const OPERATOR: ClientId = ClientId(1);
pub(super) const INSIDE: ClientId = ClientId(2);
pub(super) const OUTSIDE: ClientId = ClientId(3);
const OUTSIDE_TLS: ClientId = ClientId(4);
pub(super) const MASTER: &str = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster";
const BOTH: &str = "DUKE EXTERNAL 10.0.0.1:1 a.example,31,41 10.0.0.1:2 2001:db8::2,32,0";
const REPLICA_ONLY: &str = "DUKE EXTERNAL 10.0.0.1:2 b.example,32,0";

pub(super) fn exposed() -> Managed {
    let mut duke = only_duke().0;
    duke.settings.external_port = Some(26383);
    duke.passwords = Passwords::new(Secrets {
        admin: "secret".to_owned(),
        ..Secrets::default()
    });
    let address = SocketAddr::from(([192, 0, 2, 9], 9));
    let outside = |secured| ClientInput::JoinedExternally { address, secured };
    for (client, input) in [
        (OPERATOR, ClientInput::Joined(address)),
        (INSIDE, ClientInput::Joined(address)),
        (OUTSIDE, outside(false)),
        (OUTSIDE_TLS, outside(true)),
    ] {
        duke.handle(Time::default(), Input::Client(client, input));
    }
    assert_eq!(
        ask(&mut duke, OPERATOR, "AUTH operator secret"),
        Frame::ok()
    );
    assert_eq!(ask(&mut duke, OPERATOR, BOTH), Frame::ok());
    duke
}

/// All outputs, with every write to disk acknowledged.
pub(super) fn settle(duke: &mut Managed) -> Vec<Output> {
    let mut outputs = Vec::new();
    while let Some(output) = duke.poll() {
        if let Output::Persist { sequence, .. } = output {
            duke.handle(Time::default(), Input::Disk(DiskInput::Persisted(sequence)));
        }
        outputs.push(output);
    }
    outputs
}

pub(super) fn send(duke: &mut Managed, client: ClientId, line: &str) -> Vec<Output> {
    let words = line.split(' ').map(str::to_owned).map(Bytes::from);
    let asked = ClientInput::Asked(words.collect());
    duke.handle(Time::default(), Input::Client(client, asked));
    settle(duke)
}

pub(super) fn ask(duke: &mut Managed, client: ClientId, line: &str) -> Frame {
    let reply = send(duke, client, line).into_iter().find_map(|output| {
        let Output::Answer { reply, .. } = output else {
            return None;
        };
        Some(reply)
    });
    reply.unwrap()
}

pub(super) fn events(outputs: &[Output], client: ClientId) -> String {
    let received =
        |it: &&Output| matches!(it, Output::Publish { clients, .. } if clients.contains(&client));
    format!("{:?}", outputs.iter().filter(received).collect::<Vec<_>>())
}

#[test]
fn each_client_receives_the_address_that_it_can_reach() {
    let mut duke = exposed();
    for (client, expected, replicas) in [
        (INSIDE, ["10.0.0.1", "1"], 1),
        (OUTSIDE, ["a.example", "31"], 1),
        (OUTSIDE_TLS, ["a.example", "41"], 0),
    ] {
        let expected = Frame::Array(expected.map(Frame::bulk).into());
        assert_eq!(ask(&mut duke, client, MASTER), expected);
        let listed = ask(&mut duke, client, "SENTINEL REPLICAS mymaster");
        assert_eq!(listed.as_array().unwrap().len(), replicas);
        // The driver's directory holds internal addresses.
        let is_trusted = send(&mut duke, client, MASTER).contains(&Output::Trust { client });
        assert_eq!(is_trusted, client == INSIDE);
    }
    let replicas = ask(&mut duke, OUTSIDE, "SENTINEL REPLICAS mymaster");
    assert!(format!("{replicas:?}").contains("[2001:db8::2]:32"));
}

#[test]
fn no_reply_contains_an_internal_address() {
    let mut duke = exposed();
    let info = "run_id:b\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:1\r\n";
    duke.info_answered(([10, 0, 0, 1], 2).into(), duke.now, &Frame::bulk(info));
    for addresses in [BOTH, REPLICA_ONLY, "DUKE EXTERNAL"] {
        assert_eq!(ask(&mut duke, OPERATOR, addresses), Frame::ok());
        for line in [
            MASTER,
            "INFO",
            "SENTINEL MASTERS",
            "SENTINEL MASTER mymaster",
            "SENTINEL REPLICAS mymaster",
        ] {
            for client in [INSIDE, OUTSIDE] {
                let reply = format!("{:?}", ask(&mut duke, client, line));
                assert_eq!(reply.contains("10.0.0."), client == INSIDE, "{reply}");
            }
        }
    }
    assert_eq!(ask(&mut duke, OUTSIDE, MASTER), Frame::NullArray);
}

#[test]
fn the_external_port_allows_discovery_only() {
    let mut duke = exposed();
    let challenge = format!("DUKE CHALLENGE agent 10.0.0.1:1 {}", "0".repeat(32));
    for (line, code) in [
        ("AUTH operator secret", "WRONGPASS"),
        ("HELLO 3 AUTH operator secret", "WRONGPASS"),
        (challenge.as_str(), "NOPERM"),
        ("DUKE STATUS", "NOPERM"),
        ("SENTINEL FAILOVER mymaster", "NOPERM"),
        ("SHUTDOWN", "NOPERM"),
    ] {
        let reply = ask(&mut duke, OUTSIDE, line);
        let error = reply.as_error().unwrap();
        assert!(error.starts_with(code.as_bytes()), "{line}: {reply:?}");
    }
}

#[test]
fn a_changed_address_is_published_once_and_to_external_clients_only() {
    let mut duke = exposed();
    for client in [INSIDE, OUTSIDE] {
        send(&mut duke, client, "PSUBSCRIBE *");
    }
    let moved = "DUKE EXTERNAL 10.0.0.1:1 c.example,33,0 10.0.0.1:2 d.example,34,0";
    let outputs = send(&mut duke, OPERATOR, moved);
    let outside = events(&outputs, OUTSIDE);
    assert!(outside.contains("mymaster a.example 31 c.example 33"));
    assert!(outside.contains("slave d.example:34 d.example 34 @ mymaster c.example 33"));
    assert_eq!(events(&outputs, INSIDE), "[]");
    assert_eq!(events(&send(&mut duke, OPERATOR, moved), OUTSIDE), "[]");
}

#[test]
fn a_failover_is_published_although_the_old_master_has_lost_its_address() {
    let mut duke = exposed();
    send(&mut duke, OPERATOR, REPLICA_ONLY);
    send(&mut duke, OUTSIDE, "PSUBSCRIBE *");
    let unsaved = duke.durable.change(|state| state.config_epoch += 1);
    duke.adopt(([10, 0, 0, 1], 2).into(), None, unsaved);
    let outside = events(&settle(&mut duke), OUTSIDE);
    assert!(outside.contains("mymaster 0.0.0.0 0 b.example 32"));
    assert!(!outside.contains("10.0.0."), "{outside}");
}

#[test]
fn an_invalid_list_changes_nothing() {
    let mut duke = exposed();
    let before = duke.durable.external.clone();
    for rest in [
        "10.0.0.1:1",
        "name:1 a,1,0",
        "10.0.0.1:1 a,1",
        "10.0.0.1:1 ,1,0",
        "10.0.0.1:1 a\nb,1,0",
        "10.0.0.1:1 a,70000,0",
    ] {
        let reply = ask(&mut duke, OPERATOR, &format!("{REPLICA_ONLY} {rest}"));
        assert!(reply.as_error().is_some(), "{rest}");
        assert_eq!(duke.durable.external, before);
    }
}

#[test]
fn gate_ports_replace_the_servers_own_for_internal_clients_and_outlast_a_restart() {
    let mut duke = exposed();
    let named = |duke: &mut Managed, client, port| {
        let reply = ask(duke, client, MASTER);
        assert_eq!(reply.as_array().unwrap()[1], Frame::bulk(port));
    };
    let listener = ClientId(5);
    let joined = ClientInput::Joined(SocketAddr::from(([192, 0, 2, 9], 9)));
    duke.handle(Time::default(), Input::Client(listener, joined));
    send(&mut duke, listener, "SUBSCRIBE +switch-master");
    for bad in ["client-ports 7", "client-ports 0,8", "confirmations -1"] {
        let reply = ask(&mut duke, OPERATOR, &format!("SENTINEL SET mymaster {bad}"));
        assert!(reply.as_error().is_some(), "{bad}");
    }
    let outputs = send(
        &mut duke,
        OPERATOR,
        "SENTINEL SET mymaster client-ports 7,8",
    );
    assert!(events(&outputs, listener).contains("mymaster 10.0.0.1 1 10.0.0.1 7"));
    let entry = Frame::Array(["10.0.0.1", "7"].map(Frame::bulk).into());
    let is_entry =
        |it: &Output| matches!(it, Output::Directory { reply: Some(reply), .. } if *reply == entry);
    assert!(outputs.iter().any(is_entry));
    named(&mut duke, INSIDE, "7");
    named(&mut duke, OUTSIDE, "31");
    ask(&mut duke, OPERATOR, "SENTINEL SET mymaster confirmations 2");
    let group = ask(&mut duke, OPERATOR, "DUKE GROUP CONFIRMATIONS");
    let [master, .., count] = group.as_array().unwrap() else {
        panic!("{group:?}");
    };
    assert_eq!(
        [master, count],
        [&Frame::bulk("10.0.0.1:1"), &Frame::bulk("2")]
    );
    assert_eq!(
        ask(&mut duke, OPERATOR, "DUKE GROUP")
            .as_array()
            .unwrap()
            .len(),
        5
    );
    let stored = Durable::read(&duke.durable.print("mymaster")).unwrap();
    assert_eq!(stored.roster.gate(), duke.durable.roster.gate());
    ask(
        &mut duke,
        OPERATOR,
        "SENTINEL SET mymaster client-ports none",
    );
    named(&mut duke, INSIDE, "1");
}
