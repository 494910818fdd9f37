//! Addresses that are not what they seem: a replica's where the master's should stand, and two of one server.

use duke_core::{Input, LinkId, LinkInput};
use duke_resp::Frame;

use crate::{
    promotion::{master, replica},
    stage::Stage,
};

const HEAD: &str = "port 26379\nsentinel myid 1111111111111111111111111111111111111111\n\
                    sentinel monitor pond 10.0.0.2 6379 1\n\
                    sentinel down-after-milliseconds pond 1000\n";

/// A replica of the one that stands in `monitor`.
fn follower(run_id: &str) -> Frame {
    let text = replica(run_id).as_text().map(|text| text.to_vec());
    let text = String::from_utf8(text.unwrap()).unwrap();
    Frame::bulk(text.replace("10.0.0.1", "10.0.0.2"))
}

/// Lets time pass while each of these answers so, and the disk writes; whether anybody was given a role.
fn passes(stage: &mut Stage, millis: u64, all: &[(LinkId, Frame)]) -> bool {
    let mut ordered = false;
    for _ in 0..millis / 10 {
        stage.pass(10);
        stage.written();
        for (link, says) in all {
            ordered |= !stage.requests(*link, "SLAVEOF").is_empty();
            stage.reply(*link, "PING", &Frame::simple("PONG"));
            stage.reply(*link, "INFO", says);
        }
    }
    ordered
}

#[test]
fn a_replica_in_the_masters_place_is_left_where_it_is() {
    // It follows 10.0.0.1, and does well. So does the other one, which stands in the file since it was written there.
    let known = "sentinel known-replica pond 10.0.0.3 6380\nsentinel config-epoch pond 4\n";
    for lines in ["", known] {
        let mut stage = Stage::new(&format!("{HEAD}{lines}"));
        stage.written();
        let mut all = vec![(stage.command_link(6379, &replica("a")), replica("a"))];
        if !lines.is_empty() {
            all.push((stage.command_link(6380, &replica("b")), replica("b")));
        }
        assert!(!passes(&mut stage, 30_000, &all), "{lines}");
        stage.ask("SENTINEL GET-MASTER-ADDR-BY-NAME pond");
        assert!(format!("{:?}", stage.answers()).contains("10.0.0.2"));
    }
}

#[test]
fn who_was_seen_as_master_is_replaced_when_it_is_none_any_more() {
    let mut stage = Stage::new(HEAD);
    stage.written();
    let link = stage.command_link(6379, &master("a"));
    assert!(!passes(&mut stage, 1_000, &[(link, master("a"))]));
    assert!(passes(&mut stage, 30_000, &[(link, replica("a"))]));
}

#[test]
fn a_replica_that_never_gets_in_touch_keeps_no_other_one_astray() {
    let lines = "sentinel known-replica pond 10.0.0.3 6380\nsentinel known-replica pond 10.0.0.4 6381\n\
                 sentinel failover-timeout pond 10000\n";
    let mut stage = Stage::new(&format!("{HEAD}{lines}"));
    stage.written();
    let stuck = "run_id:s\r\nrole:slave\r\nmaster_host:10.0.0.2\r\nmaster_port:6379\r\nmaster_link_status:down\r\n";
    let said = [
        (6379, master("m")),
        (6380, Frame::bulk(stuck)),
        (6381, replica("a")),
    ];
    let all = said.map(|(port, says)| (stage.command_link(port, &says), says));
    assert!(passes(&mut stage, 40_000, &all));
}

#[test]
fn a_replica_that_calls_its_master_by_a_name_is_left_alone() {
    let lines = "sentinel known-replica pond 10.0.0.3 6380\nsentinel resolve-hostnames yes\n";
    let named = "run_id:a\r\nrole:slave\r\nmaster_host:pond\r\nmaster_port:6379\r\nmaster_link_status:up\r\n";
    for (meant, is_pointed) in [([10, 0, 0, 2], false), ([10, 0, 0, 9], true)] {
        let mut stage = Stage::new(&format!("{HEAD}{lines}"));
        stage.written();
        let said = [(6379, master("m")), (6380, Frame::bulk(named))];
        let all = said.map(|(port, says)| (stage.command_link(port, &says), says));
        stage.resolved("pond", meant);
        assert_eq!(passes(&mut stage, 30_000, &all), is_pointed);
    }
}

#[test]
fn a_master_that_is_known_by_a_name_is_called_as_soon_as_that_was_looked_up() {
    let named = HEAD.replace("10.0.0.2", "pond");
    let mut stage = Stage::new(&format!("sentinel resolve-hostnames yes\n{named}"));
    stage.written();
    stage.pass(5);
    stage.resolved("pond", [10, 0, 0, 2]);
    assert!(!stage.connections(6379).is_empty());
}

#[test]
fn two_addresses_of_one_process_are_one_server_that_never_follows_itself() {
    let known =
        "sentinel known-replica pond 10.0.0.3 6380\nsentinel known-replica pond 10.0.9.9 6381\n";
    let mut stage = Stage::new(&format!("{HEAD}{known}"));
    stage.written();
    let names_one = Frame::bulk(
        "run_id:m\r\nrole:master\r\nslave0:ip=10.0.9.9,port=6381,state=online,offset=7,lag=0\r\n",
    );
    let old = stage.command_link(6379, &names_one);
    let first = stage.command_link(6380, &follower("a"));
    let second = stage.command_link(6381, &follower("a"));
    let all = [(old, names_one), (second, follower("a"))];
    assert!(!passes(&mut stage, 30_000, &all));
    stage.ask("SENTINEL REPLICAS pond");
    let told = format!("{:?}", stage.answers());
    assert!(
        told.contains("10.0.9.9:6381") && !told.contains("10.0.0.3"),
        "the master knows it so: {told}"
    );
    let closed = |link| {
        let mut wanted = stage.wanted.iter();
        wanted.any(|output| *output == duke_core::Output::Disconnect { link })
    };
    assert!(closed(first));
}

#[test]
fn the_other_address_of_a_new_master_is_not_told_to_follow_it() {
    let known =
        "sentinel known-replica pond 10.0.0.3 6380\nsentinel known-replica pond 10.0.9.9 6381\n";
    let mut stage = Stage::new(&format!("{HEAD}{known}"));
    stage.written();
    // The master never answers. The second address does so only once the first one is being promoted.
    let first = stage.command_link(6380, &replica("a"));
    assert!(passes(&mut stage, 3_000, &[(first, replica("a"))]));
    let exec = Frame::Array(vec![Frame::ok(); 4]);
    assert_eq!(stage.reply(first, "EXEC", &exec), 1);
    let other = stage.connections(6381);
    for link in &other {
        stage.tell(Input::Link(*link, LinkInput::Up));
    }
    let mut all = vec![(first, master("a"))];
    all.extend(other.iter().map(|link| (*link, master("a"))));
    stage.wanted.clear();
    assert!(!passes(&mut stage, 30_000, &all));
    stage.ask("SENTINEL REPLICAS pond");
    let told = format!("{:?}", stage.answers());
    assert!(!told.contains("10.0.9.9"), "{told}");
}
