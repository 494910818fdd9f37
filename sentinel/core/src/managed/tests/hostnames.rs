//! Replies and events when the operator has sent hostnames.

use super::{
    external::{INSIDE, MASTER, OPERATOR, OUTSIDE, ask, events, exposed, send, settle},
    *,
};

const BOTH: &str = "dukes=duke.svc,10.0.0.1:1=a.svc,10.0.0.1:2=b.svc";
const LISTENER: ClientId = ClientId(5);

fn set(duke: &mut Managed, value: &str) -> Vec<Output> {
    let line = format!("SENTINEL SET mymaster hostnames {value}");
    send(duke, OPERATOR, &line)
}

fn listening() -> Managed {
    let mut duke = exposed();
    let joined = ClientInput::Joined(SocketAddr::from(([192, 0, 2, 9], 9)));
    duke.handle(Time::default(), Input::Client(LISTENER, joined));
    send(&mut duke, LISTENER, "PSUBSCRIBE *");
    duke
}

fn address(host: &'static str, port: &'static str) -> Frame {
    Frame::Array([host, port].map(Frame::bulk).into())
}

#[test]
fn only_internal_clients_receive_names() {
    let mut duke = exposed();
    let outputs = set(&mut duke, BOTH);
    let entry = address("a.svc", "1");
    let is_entry =
        |it: &Output| matches!(it, Output::Directory { reply: Some(reply), .. } if *reply == entry);
    assert!(outputs.iter().any(is_entry));
    assert_eq!(ask(&mut duke, INSIDE, MASTER), entry);
    assert_eq!(ask(&mut duke, OUTSIDE, MASTER), address("a.example", "31"));

    let info = "run_id:b\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:1\r\n";
    duke.info_answered(([10, 0, 0, 1], 2).into(), duke.now, &Frame::bulk(info));
    for line in ["INFO", "SENTINEL REPLICAS mymaster"] {
        let reply = format!("{:?}", ask(&mut duke, INSIDE, line));
        assert!(reply.contains("a.svc"), "{reply}");
        assert!(!reply.contains("10.0.0."), "{reply}");
    }
    let group = format!("{:?}", ask(&mut duke, OPERATOR, "DUKE GROUP"));
    assert!(group.contains("10.0.0.1:1") && !group.contains(".svc"));

    send(
        &mut duke,
        OPERATOR,
        "SENTINEL SET mymaster client-ports 7,8",
    );
    assert_eq!(ask(&mut duke, INSIDE, MASTER), address("a.svc", "7"));
}

#[test]
fn each_change_and_each_failover_is_published_once() {
    let mut duke = listening();
    let named = events(&set(&mut duke, BOTH), LISTENER);
    assert!(named.contains("mymaster 10.0.0.1 1 a.svc 1"), "{named}");
    assert!(named.contains("slave b.svc:2 b.svc 2 @ mymaster a.svc 1"));
    let added = format!("{BOTH},[fd00::3]:1=c.svc");
    assert_eq!(events(&set(&mut duke, &added), LISTENER), "[]");

    let unsaved = duke.durable.change(|state| state.config_epoch += 1);
    duke.adopt(([10, 0, 0, 1], 2).into(), None, unsaved);
    let failover = events(&settle(&mut duke), LISTENER);
    assert!(failover.contains("mymaster a.svc 1 b.svc 2"), "{failover}");
    assert!(!failover.contains("10.0.0."), "{failover}");

    let unnamed = events(&set(&mut duke, "none"), LISTENER);
    assert!(unnamed.contains("mymaster b.svc 2 10.0.0.1 2"), "{unnamed}");
}

#[test]
fn other_dukes_are_listed_by_their_common_name() {
    let mut duke = listening();
    set(&mut duke, BOTH);
    let [own, other] = ["d", "e"].map(|digit| digit.repeat(40));
    let seed = format!("DUKE SEED 9 10.0.0.1 1 99 1 {own}@10.0.1.1:26379 {other}@10.0.1.2:26379");
    let published = events(&send(&mut duke, OPERATOR, &seed), LISTENER);
    assert!(!published.contains("10.0.1."), "{published}");
    let listed = format!(
        "{:?}",
        ask(&mut duke, INSIDE, "SENTINEL SENTINELS mymaster")
    );
    assert!(listed.contains("duke.svc") && !listed.contains("10.0.1."));
}

#[test]
fn names_outlast_a_restart_and_an_invalid_list() {
    let mut duke = exposed();
    assert!(!duke.durable.print("mymaster").contains("hostnames"));
    set(&mut duke, BOTH);
    for bad in [
        "",
        "a.svc",
        "name:1=a",
        "10.0.0.1:1=",
        "dukes=a\nb",
        "dukes=a,",
    ] {
        let line = format!("SENTINEL SET mymaster hostnames {bad}");
        assert!(
            ask(&mut duke, OPERATOR, &line).as_error().is_some(),
            "{bad}"
        );
    }
    let refused = ask(&mut duke, INSIDE, "SENTINEL SET mymaster hostnames none");
    assert!(refused.as_error().is_some());
    let stored = Durable::read(&duke.durable.print("mymaster")).unwrap();
    assert_eq!(stored.roster.hostnames().to_string(), BOTH);
    assert!(format!("{:?}", ask(&mut duke, OPERATOR, "DUKE STATUS")).contains(BOTH));
}
