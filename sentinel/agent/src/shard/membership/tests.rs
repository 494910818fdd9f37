//! Sequences of views, and the steps that follow each.

use super::*;

const PLACEHOLDER: &str = "p 127.0.0.1:1@1 master,fail - 0 0 0 disconnected 0-9";
const MASTER: &str = "m 10.0.0.1:6379@16379 master - 0 0 2 connected 0-9";
const FORMER: &str = "f 10.0.0.3:6379@16379 master - 0 0 1 disconnected";
const ME: &str = "me 10.0.0.2:6379@16379 slave m 0 0 2 connected";

/// The view of the server `me`, which follows `master` or is a master (`-`).
fn own(master: &str, others: &[&str]) -> View {
    let role = if master == "-" { "master" } else { "slave" };
    let myself = format!("me :6379@16379 myself,{role} {master} 0 0 0 connected");
    let text = [&[myself.as_str()], others].concat().join("\n");
    View::parse(&text, "10.0.0.2".parse().unwrap()).unwrap()
}

fn master(others: &[&str]) -> View {
    let myself = MASTER.replace("master", "myself,master");
    let text = [&[myself.as_str()], others].concat().join("\n");
    View::parse(&text, "10.0.0.1".parse().unwrap()).unwrap()
}

struct Observer {
    membership: Membership,
    begun: Instant,
    is_outdated: bool,
}

impl Observer {
    fn new() -> Self {
        Self {
            membership: Membership::default(),
            begun: Instant::now(),
            is_outdated: false,
        }
    }

    fn at(&mut self, millis: u64, own: &View, master: Option<&View>) -> String {
        let master = master.cloned().map_or(Master::Unknown, Master::Other);
        self.with(millis, own, &master)
    }

    fn with(&mut self, millis: u64, own: &View, master: &Master) -> String {
        let now = self.begun + Duration::from_millis(millis);
        let steps = self.membership.next(own, master, self.is_outdated, now);
        let words = steps.into_iter().map(|step| match step {
            Step::Meet(address) => format!("meet {}", address.ip),
            Step::Replicate(id) => format!("replicate {id}"),
            Step::Forget(id) => format!("forget {id}"),
            Step::Restart(_) => "restart".to_owned(),
            Step::Kill => "kill".to_owned(),
        });
        words.collect::<Vec<_>>().join(", ")
    }
}

#[test]
fn a_server_behind_a_placeholder_meets_live_nodes_and_then_replicates() {
    let mut it = Observer::new();
    let alone = own("p", &[PLACEHOLDER]);
    assert_eq!(it.at(0, &alone, None), "");
    let peer = "o 10.0.0.4:6379@16379 master - 0 0 3 connected 10";
    let unaware = master(&[FORMER, peer]);
    let expected = "meet 10.0.0.1, meet 10.0.0.4";
    assert_eq!(it.at(100, &alone, Some(&unaware)), expected);
    assert_eq!(it.at(200, &alone, Some(&unaware)), "");
    assert_eq!(it.at(60_000, &alone, Some(&unaware)), expected);
    assert!(!it.membership.is_listed());
    let aware = master(&[ME]);
    let met = own("p", &[PLACEHOLDER, MASTER]);
    assert_eq!(it.at(60_100, &met, Some(&aware)), "replicate m");
    let attached = own("m", &[PLACEHOLDER, MASTER]);
    assert_eq!(it.at(60_200, &attached, Some(&aware)), "forget p");
    assert!(it.membership.is_listed() && !it.membership.is_joining());
}

#[test]
fn a_forgotten_server_restarts_and_is_killed_if_it_cannot_save() {
    for follows in ["m", "-"] {
        let mut it = Observer::new();
        let (view, unaware) = (own(follows, &[MASTER]), master(&[]));
        assert_eq!(it.at(0, &view, Some(&master(&[ME]))), "");
        for (millis, expected) in [(900, ""), (1000, "restart"), (2000, ""), (6000, "kill")] {
            assert_eq!(it.at(millis, &view, Some(&unaware)), expected, "{millis}");
        }
        assert!(!it.membership.is_listed());
        let mut next = own("m", &[MASTER]);
        next.myself.id = "next".to_owned();
        assert_eq!(it.at(7000, &next, Some(&unaware)), "meet 10.0.0.1");
    }
}

#[test]
fn a_first_master_that_gossip_has_demoted_does_not_reintroduce_itself() {
    let mut it = Observer::new();
    assert_eq!(it.at(0, &own("-", &[]), None), "");
    let (demoted, unaware) = (own("m", &[MASTER]), master(&[]));
    assert_eq!(it.at(100, &demoted, Some(&unaware)), "");
    assert_eq!(it.at(200, &demoted, Some(&unaware)), "restart");
}

#[test]
fn gossip_gets_time_before_the_agent_corrects_a_role() {
    for (follows, millis, expected) in [("f", 1000, "replicate m"), ("-", 3000, "restart")] {
        let mut it = Observer::new();
        let (view, aware) = (own(follows, &[MASTER, FORMER]), master(&[ME]));
        assert_eq!(it.at(0, &view, Some(&aware)), "");
        // The time starts again after the master was unknown.
        assert_eq!(it.at(5000, &view, None), "");
        assert_eq!(it.at(10_000, &view, Some(&aware)), "");
        assert_eq!(it.at(9999 + millis, &view, Some(&aware)), "");
        assert_eq!(it.at(10_000 + millis, &view, Some(&aware)), expected);
        assert_eq!(it.at(10_100 + millis, &view, Some(&aware)), "");
    }
}

#[test]
fn a_promoted_replica_restarts_unless_the_dukes_confirm_it() {
    let promoted = own("-", &[]);
    for (before, confirmation, expected) in [
        (own("m", &[MASTER]), Master::Unknown, "restart"),
        (own("m", &[MASTER]), Master::Myself, ""),
        (own("p", &[PLACEHOLDER]), Master::Unknown, ""),
    ] {
        let mut it = Observer::new();
        assert_eq!(it.with(0, &before, &Master::Myself), "");
        assert_eq!(it.at(1000, &promoted, None), "");
        assert_eq!(it.with(8999, &promoted, &confirmation), "");
        assert_eq!(it.at(9000, &promoted, None), expected);
    }
}

#[test]
fn changed_files_restart_a_server_only_while_it_has_no_master_to_join() {
    let mut it = Observer::new();
    it.is_outdated = true;
    let alone = own("p", &[PLACEHOLDER]);
    assert_eq!(it.at(0, &alone, Some(&master(&[]))), "meet 10.0.0.1");
    assert_eq!(it.at(100, &alone, None), "restart");
}

#[test]
fn a_replaced_identity_is_forgotten_unless_it_holds_slots() {
    let others = [
        "gone :0@0 slave,noaddr me 0 0 1 disconnected",
        "owner :0@0 master,noaddr - 0 0 1 disconnected 20",
        FORMER,
    ];
    assert_eq!(
        Observer::new().at(0, &own("-", &others), None),
        "forget gone"
    );
}
