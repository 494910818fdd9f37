//! One engine, fed by hand: what no story shows.

mod disk;
mod diverged;
mod encryption;
mod external;
mod hostnames;
mod last_copy;
mod login;
mod proof;

use std::time::Duration;

use duke_resp::{Bytes, Frame};

use super::*;
use crate::{
    group::{
        master_change::cut::Old,
        roster::{Roster, Version},
    },
    id::{LinkId, RequestId},
    input::LinkError,
    link::Link,
};

/// Those who belong to a group: Dukes, by the letter of their names, and data nodes.
fn roster(dukes: &[(&str, SocketAddr)], nodes: &[SocketAddr]) -> Roster {
    let mut roster = Roster::default();
    let dukes = dukes.iter();
    let members = dukes.map(|(letter, address)| (letter.repeat(40), *address));
    roster.begin(0, members.collect(), 1);
    roster
        .take_nodes(1, nodes.iter().copied().collect())
        .unwrap();
    roster
}

/// The only Duke of a group, with a master at port 1 and a replica at port 2, both connected.
fn only_duke() -> (Managed, LinkId) {
    let address = |port: u16| SocketAddr::from(([10, 0, 0, 1], port));
    let durable = Durable {
        id: "d".repeat(40),
        memory: true,
        roster: roster(&[("d", address(26379))], &[address(1), address(2)]),
        master: Some(address(1)),
        ..Durable::default()
    };
    let settings = settings::parse("duke group mymaster\nduke state /state\n").unwrap();
    let mut duke = Managed::new(
        settings,
        Secrets::default(),
        Some(durable),
        1,
        Time::default(),
    );
    let links: Vec<LinkId> = duke
        .nodes
        .values()
        .filter_map(|node| node.link.id())
        .collect();
    for &link in &links {
        duke.handle(Time::default(), Input::Link(link, LinkInput::Up));
    }
    let replica = duke.nodes.get(&address(2)).map(|node| &node.link);
    let replica = replica.and_then(Link::up).unwrap();
    (duke, replica)
}

fn drain(duke: &mut Managed) -> Vec<Output> {
    std::iter::from_fn(|| duke.poll()).collect()
}

/// Answers everything that is asked of the replica.
fn serve(duke: &mut Managed, now: Time, outputs: &[Output], replica: LinkId) {
    let info = "run_id:b\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:1\r\nmaster_link_status:up\r\n";
    for output in outputs {
        if let Output::Request {
            link,
            request,
            words,
        } = output
            && *link == replica
        {
            let reply = match &words[0][..] {
                b"PING" => Frame::simple("PONG"),
                b"INFO" => Frame::bulk(info),
                _ => Frame::ok(),
            };
            let (link, request) = (*link, *request);
            duke.handle(
                now,
                Input::Link(link, LinkInput::Replied { request, reply }),
            );
        }
    }
}

#[test]
fn whoever_is_elected_asks_each_node_once() {
    let (mut duke, replica) = only_duke();
    let mut now = Time::default();
    let own = loop {
        let outputs = drain(&mut duke);
        let saved = outputs.iter().find_map(|output| {
            if let Output::Persist { sequence, .. } = output {
                Some(*sequence)
            } else {
                None
            }
        });
        serve(&mut duke, now, &outputs, replica);
        if let Some(sequence) = saved {
            break sequence;
        }
        now = duke.deadline().unwrap();
        duke.tick(now);
    };
    drain(&mut duke);
    // All nodes are to be looked at anyway when its vote is on disk.
    for node in duke.nodes.values_mut() {
        node.refresh_at(now);
    }
    duke.handle(now, Input::Disk(DiskInput::Persisted(own)));
    assert_eq!(duke.master_change.word(), "select_slave");
    let questions = drain(&mut duke);
    let asked = questions.iter().filter(|output| {
        matches!(output, Output::Request { link, words, .. } if *link == replica && words[0] == "INFO")
    });
    assert_eq!(asked.count(), 1, "only the last question's answer counts");
}

#[test]
fn the_directory_names_a_master_that_is_on_disk() {
    let mut duke = only_duke().0;
    let entries = |duke: &mut Managed| -> Vec<Option<Frame>> {
        let outputs = drain(duke).into_iter();
        let reply = |output| {
            if let Output::Directory { reply, .. } = output {
                Some(reply)
            } else {
                None
            }
        };
        outputs.filter_map(reply).collect()
    };
    let at = |port: u16| command::address_reply(Some(SocketAddr::from(([10, 0, 0, 1], port))));
    assert_eq!(entries(&mut duke), [Some(at(1))]);
    let unsaved = duke.durable.change(|state| state.config_epoch += 1);
    duke.adopt(SocketAddr::from(([10, 0, 0, 1], 2)), None, unsaved);
    duke.tick(Time::default());
    let sequence = duke.last_promotion.saved();
    assert_eq!(entries(&mut duke), [None]);
    duke.handle(Time::default(), Input::Disk(DiskInput::Persisted(sequence)));
    assert_eq!(entries(&mut duke), [Some(at(2))]);
    // While another one may still be chosen its address is named.
    duke.agreement.conclude(Time::default(), true, 0, 1);
    duke.now = Time::from_millis(999);
    duke.publish_directory();
    assert_eq!(entries(&mut duke), []);
    duke.now = Time::from_millis(1000);
    duke.publish_directory();
    assert_eq!(entries(&mut duke), [Some(Frame::NullArray)]);
}

#[test]
fn a_duke_that_has_just_come_is_listed_as_one_to_ask_until_it_is_silent() {
    let mut duke = only_duke().0;
    let address = |host: u8| SocketAddr::from(([10, 0, 0, host], 26379));
    let nodes: Vec<SocketAddr> = duke.nodes.keys().copied().collect();
    let both = roster(&[("d", address(1)), ("e", address(2))], &nodes);
    duke.durable.change(|state| state.roster = both).settle();
    duke.sync_roster();
    let client = ClientId(7);
    duke.handle(
        Time::default(),
        Input::Client(client, ClientInput::Joined(address(9))),
    );
    let mut listed = |now: Time| {
        while duke.now < now {
            duke.tick(duke.now.after(Duration::from_millis(100)));
        }
        drain(&mut duke);
        let words = ["SENTINEL", "SENTINELS", "mymaster"].map(Bytes::from);
        duke.handle(now, Input::Client(client, ClientInput::Asked(words.into())));
        format!("{:?}", drain(&mut duke))
    };
    let new = listed(Time::default());
    assert!(
        new.contains("10.0.0.2") && !new.contains("disconnected"),
        "{new}"
    );
    let silent = listed(Time::from_millis(1100));
    assert!(silent.contains("s_down,sentinel,disconnected"), "{silent}");
}

#[test]
fn clients_hear_of_a_new_duke_when_every_duke_lists_it() {
    let mut duke = only_duke().0;
    let address = |host: u8| SocketAddr::from(([10, 0, 0, host], 26379));
    let nodes: Vec<SocketAddr> = duke.nodes.keys().copied().collect();
    let all = [("d", address(1)), ("e", address(2)), ("f", address(3))];
    duke.durable
        .change(|state| state.roster = roster(&all, &nodes))
        .settle();
    duke.sync_roster();
    let version = duke.durable.roster.version();
    let mut announced = |letter: &str, holds: Version| {
        let word = format!(
            "10.0.0.9,26379,{},0,mymaster,10.0.0.1,1,0,0,{holds},{holds}",
            letter.repeat(40)
        );
        duke.hear(&member::Hello::read(&word).unwrap());
        let told = duke.peers.values().filter(|peer| peer.is_announced);
        told.count()
    };
    assert_eq!(announced("f", version), 0, "nothing is heard of one");
    assert_eq!(announced("e", Version::default()), 0, "one lacks it");
    assert_eq!(announced("e", version), 2);
}

#[test]
fn only_who_may_ask_is_trusted() {
    let mut duke = only_duke().0;
    let (client, now) = (ClientId(7), Time::default());
    let address = SocketAddr::from(([10, 0, 0, 9], 9));
    drain(&mut duke);
    let trusted = |duke: &mut Managed| drain(duke).contains(&Output::Trust { client });
    duke.handle(now, Input::Client(client, ClientInput::Joined(address)));
    assert!(trusted(&mut duke));
    let mut after = |line: &str| {
        let words = line
            .split(' ')
            .map(|word| Bytes::copy_from_slice(word.as_bytes()));
        let words = words.collect();
        duke.handle(now, Input::Client(client, ClientInput::Asked(words)));
        trusted(&mut duke)
    };
    assert!(after("PING"));
    assert!(!after("SUBSCRIBE +switch-master"));
    assert!(!after("PING"), "it may only listen");
    assert!(after("UNSUBSCRIBE"));
    assert!(after("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"));
}

#[test]
fn a_duke_sleeps_while_the_old_master_is_dead() {
    let mut duke = only_duke().0;
    let at = SocketAddr::from(([10, 0, 0, 1], 2));
    let old = Old {
        at,
        process: "b".to_owned(),
    };
    duke.last_promotion.defer_cut(duke.now, old);
    for _ in 0..100 {
        let deadline = duke.deadline().unwrap();
        duke.tick(deadline);
        drain(&mut duke);
    }
    let passed = duke.now.since(Time::default());
    assert!(passed > Duration::from_secs(1), "{passed:?}");
}

#[test]
fn a_replica_may_lose_touch_with_a_dead_master_before_this_duke_is_refused() {
    let mut duke = only_duke().0;
    let [master, replica] = [1, 2].map(|port| SocketAddr::from(([10, 0, 0, 1], port)));
    let said = |link: &str| {
        let text = "run_id:b\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:1\r\n";
        Frame::bulk(format!("{text}master_link_status:{link}\r\n"))
    };
    duke.info_answered(replica, duke.now, &said("up"));
    let link = duke.nodes[&master].link.id().unwrap();
    duke.link_down(link, LinkError::Closed);
    duke.info_answered(replica, duke.now, &said("down"));
    // The next connection was not tried at once.
    duke.now = Time::from_millis(100);
    duke.tend_links();
    let link = duke.nodes[&master].link.id().unwrap();
    duke.link_down(link, LinkError::Refused);
    duke.judge();
    let finds_it_dead = |duke: &Managed| duke.decisive_count().own;
    assert!(!finds_it_dead(&duke), "it was not asked since");
    duke.info_answered(replica, duke.now, &said("down"));
    assert!(finds_it_dead(&duke));
}

#[test]
fn a_duke_of_before_takes_the_word_for_a_death_for_no_member() {
    let mut duke = only_duke().0;
    let before = (duke.durable.leader_epoch, duke.durable.current_epoch);
    let roster = duke.durable.roster.version();
    // What it does with any name that does not stand for a question without a vote.
    let (leader, _) = duke.vote(9, crate::group::evidence::GONE, roster, None);
    assert_ne!(leader, crate::group::evidence::GONE);
    let after = (duke.durable.leader_epoch, duke.durable.current_epoch);
    assert_eq!(after, before);
}

/// The others would vote for it each time, and wait for it instead of standing themselves.
#[test]
fn whoever_cannot_write_its_vote_down_asks_for_no_others() {
    let (mut duke, replica) = only_duke();
    let mut now = Time::default();
    while now < Time::from_millis(60_000) {
        let outputs = drain(&mut duke);
        serve(&mut duke, now, &outputs, replica);
        now = duke.deadline().unwrap();
        duke.tick(now);
    }
    assert_eq!(duke.durable.current_epoch, 1, "elections");
    // It does so again as soon as its disk has taken the first.
    let own = duke.ballot.own_vote();
    duke.handle(now, Input::Disk(DiskInput::Persisted(own)));
    while duke.master_change.candidacy().is_none() {
        let outputs = drain(&mut duke);
        serve(&mut duke, now, &outputs, replica);
        now = duke.deadline().unwrap();
        duke.tick(now);
    }
    assert!(now < Time::from_millis(62_000), "{now:?}");
}

#[test]
fn a_replica_that_never_gets_in_touch_takes_no_place_for_ever() {
    let mut duke = only_duke().0;
    let [master, replica] = [1, 2].map(|port| SocketAddr::from(([10, 0, 0, 1], port)));
    let text = "run_id:b\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:1\r\nmaster_link_status:down\r\n";
    let patience = duke.master_settings().failover_timeout;
    for (after, places) in [(Duration::ZERO, 0), (patience, 0), (patience * 2, 1)] {
        duke.now = Time::default().after(after);
        duke.info_answered(replica, duke.now, &Frame::bulk(text));
        assert_eq!(duke.places(master), places, "{after:?}");
    }
}
