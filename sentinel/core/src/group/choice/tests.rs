//! Whom groups of both kinds choose, by what their nodes say.

use std::time::Duration;

use super::*;
use crate::{
    group::{
        ballot::Electorate,
        history::History,
        master_change::{Cause, MasterChange},
    },
    mutation::Broken,
    time::Time,
};

const LOST: Order<u64> = Order::History(MasterRole::Lost);
const MADE_WAY: Order<u64> = Order::History(MasterRole::MadeWay(Time::from_millis(1)));
const STOCK: Order<u64> = Order::Stock(None);

/// A server with that much of the history `history`, and no key if that is nothing.
fn server(role: &str, history: &str, offset: u64) -> Info {
    let mut info = crate::info::read(format!("role:{role}\r\n").as_bytes());
    history.clone_into(&mut info.lineage.now);
    (info.offset, info.keys) = (offset, offset.min(1));
    info
}

fn node(at: u64, info: &Info, data: fn(u64) -> Data) -> (u64, NodeView<'_>) {
    let said = NodeView {
        info,
        is_fresh: true,
        is_linked: true,
        is_down: false,
        is_absent: false,
        is_spared: false,
        kept: None,
        position: None,
        departure: None,
        lag: Lag::default(),
        reserve: None,
        bar: None,
        data: data(info.offset),
    };
    (at, said)
}

fn useless(_: u64) -> Data {
    Data::Useless("has data with an unrelated replication ID")
}

/// A master and others, none of which has data that is gone by.
fn all_useless<'a>(infos: &[&'a Info]) -> Vec<(u64, NodeView<'a>)> {
    let nodes = (0..).zip(infos);
    nodes.map(|(at, info)| node(at, info, useless)).collect()
}

/// Whom a group chooses whose master is number 0.
fn choose(order: Order<u64>, nodes: &[(u64, NodeView<'_>)]) -> Option<u64> {
    group(order, nodes).best()
}

fn group<'a>(order: Order<u64>, nodes: &[(u64, NodeView<'a>)]) -> GroupView<'a, u64> {
    GroupView {
        master: 0,
        nodes: nodes.iter().copied().collect(),
        electorate: Electorate {
            id: "",
            needed: 1,
            others: Vec::new(),
        },
        agreed_down: true,
        needed_witnesses: 0,
        durable: 0,
        disk_fails: false,
        terms: Terms {
            hold: Duration::ZERO,
            catch_up: Duration::ZERO,
            promotion: Duration::ZERO,
            insists: false,
            holds: false,
            proves: false,
            redirects: false,
        },
        order,
        broken: Broken::default(),
    }
}

#[test]
fn a_closed_group_goes_by_history_then_by_data_then_by_priority() {
    let [less, more] = [7, 9].map(|offset| server("slave", "a", offset));
    let preferred = Info {
        priority: 1,
        ..less.clone()
    };
    let never = Info {
        priority: 0,
        ..more.clone()
    };
    let foreign = server("slave", "b", 9);
    let order = Order::History(MasterRole::Holds);
    let sure = |at, info| (at, node(at, info, Data::Sure).1.weighed(true, true));
    let cases = [
        (vec![sure(1, &less), sure(2, &more)], Some(2)),
        (vec![sure(1, &preferred), sure(2, &more)], Some(2)),
        (vec![sure(1, &less), sure(2, &preferred)], Some(2)),
        (
            vec![sure(1, &less), node(2, &foreign, Data::Doubtful)],
            Some(1),
        ),
        (
            vec![node(1, &less, Data::Doubtful), node(2, &foreign, useless)],
            Some(1),
        ),
        (vec![sure(1, &less), node(2, &more, useless)], Some(2)),
        (vec![sure(1, &less), sure(2, &never)], Some(1)),
        (vec![node(2, &more, useless)], None),
    ];
    for (nodes, chosen) in cases {
        assert_eq!(choose(order, &nodes), chosen, "{nodes:?}");
    }
}

#[test]
fn a_master_that_made_way_gets_its_role_back_unless_somebody_has_as_much() {
    let [less, all] = [7, 9].map(|offset| server("slave", "a", offset));
    let master = node(0, &all, Data::Sure);
    for (other, chosen) in [(&less, 0), (&all, 1)] {
        let nodes = [master, node(1, other, Data::Sure)];
        assert_eq!(choose(MADE_WAY, &nodes), Some(chosen));
    }
}

#[test]
fn whoever_was_made_master_already_and_has_all_data_goes_on() {
    let replica = server("slave", "a", 9);
    let stranger = server("master", "b", 12);
    let mut successor = stranger.clone();
    "a".clone_into(&mut successor.lineage.before);
    successor.lineage.left = 9;
    for (master, chosen) in [(&stranger, 1), (&successor, 2)] {
        let nodes = [
            node(1, &replica, Data::Sure),
            node(2, master, Data::Doubtful),
        ];
        assert_eq!(choose(LOST, &nodes), Some(chosen));
    }
}

#[test]
fn a_master_that_is_back_with_more_than_its_replicas_goes_on() {
    let [empty, less, more] = [0, 7, 9].map(|offset| server("slave", "a", offset));
    let withheld = |_| Data::Withheld("is unreachable");
    let sure = |at, info| node(at, info, Data::Sure);
    let cases = [
        (vec![sure(0, &more), sure(1, &less)], Some(0)),
        (vec![sure(0, &more), sure(1, &more)], Some(1)),
        (vec![sure(0, &less), sure(1, &more)], Some(1)),
        (vec![sure(0, &empty), sure(1, &less)], Some(1)),
        (
            vec![sure(0, &more), sure(1, &less), node(2, &more, withheld)],
            Some(0),
        ),
        (vec![sure(0, &less), node(1, &more, withheld)], None),
        (vec![sure(0, &more), node(1, &less, withheld)], Some(0)),
    ];
    for (nodes, chosen) in cases {
        assert_eq!(choose(LOST, &nodes), chosen, "{nodes:?}");
    }
}

#[test]
fn a_master_that_restarted_goes_on_only_if_nobody_may_have_more() {
    let [empty, old, new] = [0, 7, 9].map(|offset| server("slave", "a", offset));
    let foreign = server("slave", "b", 99);
    let cases = [
        (all_useless(&[&new, &old, &foreign]), Some(0)),
        (all_useless(&[&old, &new, &foreign]), Some(1)),
        (all_useless(&[&empty, &empty]), Some(0)),
        (all_useless(&[&empty, &old, &new]), Some(2)),
        (all_useless(&[&empty, &new, &foreign]), None),
        (all_useless(&[&old]), Some(0)),
        (vec![node(1, &new, useless)], None),
    ];
    for (nodes, chosen) in cases {
        assert_eq!(choose(LOST, &nodes), chosen, "{nodes:?}");
    }
}

#[test]
fn nobody_takes_the_place_of_whoever_may_have_more_than_it_shows() {
    let [empty, old] = [0, 7].map(|offset| server("slave", "a", offset));
    let (master, (_, other)) = (node(0, &old, useless), node(1, &empty, useless));
    let loading = Info {
        loading: true,
        ..empty.clone()
    };
    let never = Info {
        priority: 0,
        ..old.clone()
    };
    let cases = [
        (other.weighed(false, true), None),
        (other.weighed(false, false), Some(0)),
        (node(1, &loading, useless).1.weighed(true, true), None),
        (node(1, &loading, useless).1.weighed(true, false), Some(0)),
        (node(1, &never, useless).1.weighed(true, true), Some(0)),
        (node(1, &never, Data::Sure).1.weighed(true, true), None),
    ];
    for (said, chosen) in cases {
        assert_eq!(choose(LOST, &[master, (1, said)]), chosen, "{said:?}");
    }
}

#[test]
fn an_open_group_chooses_as_stock_does() {
    let [less, more] = [7, 9].map(|offset| server("slave", "a", offset));
    let preferred = Info {
        priority: 1,
        ..less.clone()
    };
    let master = server("master", "b", 99);
    let mut down = node(0, &master, Data::Sure);
    down.1.is_down = true;
    let made = Order::Stock(Some(2));
    let sure = |at, info| node(at, info, Data::Sure);
    let unsynced = |at, info| node(at, info, Data::Doubtful);
    let cases = [
        (STOCK, vec![sure(1, &less), sure(2, &more)], Some(2)),
        (STOCK, vec![sure(1, &preferred), sure(2, &more)], Some(1)),
        (
            STOCK,
            vec![unsynced(1, &preferred), sure(2, &more)],
            Some(2),
        ),
        (STOCK, vec![sure(0, &more), unsynced(1, &less)], Some(1)),
        (STOCK, vec![sure(0, &less), sure(1, &master)], Some(0)),
        (STOCK, vec![down, sure(1, &master)], Some(1)),
        (STOCK, vec![sure(0, &master), sure(1, &master)], None),
        (
            made,
            vec![sure(0, &less), sure(1, &master), sure(2, &master)],
            Some(2),
        ),
    ];
    for (order, nodes, chosen) in cases {
        assert_eq!(choose(order, &nodes), chosen, "{order:?} {nodes:?}");
    }
}

#[test]
fn an_open_group_goes_on_with_all_that_a_master_had_when_it_made_way() {
    let away = "slave\r\nmaster_host:127.0.0.1\r\nmaster_port:1";
    let (old, all) = (server(away, "a", 9), server("slave", "a", 9));
    let stale = server("slave", "older", 7);
    let mut promoted = server("master", "b", 12);
    "a".clone_into(&mut promoted.lineage.before);
    promoted.lineage.left = 9;
    let follows = server("slave", "a", 9);
    let sure = |at, info| node(at, info, Data::Sure);
    let cases = [
        (STOCK, vec![sure(0, &old), sure(1, &all)], 1),
        (STOCK, vec![sure(0, &old), sure(1, &stale)], 0),
        (
            STOCK,
            vec![sure(0, &old), sure(1, &all), sure(2, &promoted)],
            2,
        ),
        (
            STOCK,
            vec![sure(0, &old), sure(1, &stale), sure(2, &promoted)],
            2,
        ),
        (
            Order::Stock(Some(2)),
            vec![sure(0, &follows), sure(1, &stale), sure(2, &promoted)],
            2,
        ),
    ];
    for (order, nodes, chosen) in cases {
        assert_eq!(choose(order, &nodes), Some(chosen), "{order:?} {nodes:?}");
    }
}

#[test]
fn a_master_that_came_back_with_little_is_no_heir_although_the_lost_one_follows_it() {
    let (stale, copy) = (server("master", "old", 3), server("slave", "old", 3));
    let replica = server("slave", "a", 9);
    let nodes = [(0, &copy), (1, &replica), (2, &stale)].map(|(at, it)| node(at, it, Data::Sure));
    assert_eq!(choose(Order::Stock(Some(2)), &nodes), Some(1));
}

#[test]
fn a_group_waits_for_who_may_have_been_promoted_but_not_for_who_never_said_what_it_is() {
    let replica = server("slave", "a", 9);
    let known = Info {
        run_id: "r".to_owned(),
        ..replica.clone()
    };
    let unknown = Info::default();
    let mut refusing = known.clone();
    refusing.record_error(b"NOPERM");
    for (info, chosen) in [(&known, None), (&unknown, Some(1)), (&refusing, Some(1))] {
        let (at, mut unheard) = node(2, info, useless);
        unheard.is_fresh = false;
        let [master, other] = [0, 1].map(|at| node(at, &replica, Data::Sure));
        for order in [STOCK, MADE_WAY] {
            let nodes = [master, other, (at, unheard)];
            assert_eq!(choose(order, &nodes), chosen, "{order:?}");
        }
    }
}

#[test]
fn an_empty_copy_of_a_stranger_is_no_successor_of_a_master_with_keys() {
    let (master, stranger) = (server("master", "a", 9), server("master", "b", 0));
    for (history, expected) in [("b", None), ("a", Some(2))] {
        let replica = server("slave", history, 0);
        let mut nodes = [(0, &master), (1, &stranger), (2, &replica)]
            .map(|(at, info)| node(at, info, Data::Sure));
        nodes[0].1.is_down = true;
        let mut group = group(STOCK, &nodes);
        group.await_data(false, |_| false);
        assert_eq!(group.best(), expected, "{history}");
    }
}

#[test]
fn witnesses_are_not_enough_while_another_leader_may_have_promoted_a_node() {
    let mut info = server("slave", "a", 50);
    "known".clone_into(&mut info.run_id);
    let [mut master, mut other] = [0, 1].map(|at| node(at, &info, Data::Sure));
    master.1.kept = History::default().keeps(&info, master.1.data);
    other.1.is_fresh = false;
    for (is_down, successor) in [(false, None), (true, Some(0))] {
        other.1.is_down = is_down;
        let mut group = group(MADE_WAY, &[master, other]);
        group.needed_witnesses = 1;
        assert_eq!(group.successor(None), successor, "down: {is_down}");
    }
}

#[test]
fn a_replica_that_is_back_during_the_selection_is_waited_for_but_not_for_ever() {
    let [master, less, mut more] = [9, 5, 7].map(|offset| server("slave", "a", offset));
    more.run_id = "more".to_owned();
    let selected = |at: u64, has_answered: bool| {
        let mut nodes = all_useless(&[&master, &less, &more]);
        nodes[1] = node(1, &less, Data::Sure);
        for (_, away) in nodes.iter_mut().step_by(2) {
            (away.is_fresh, away.is_linked, away.is_down) = (false, false, true);
        }
        let mut master_change = MasterChange::default();
        master_change.lead(Time::default(), &group(LOST, &nodes), Cause::Outage, (1, 0));
        master_change.heard(1);
        (nodes[2].1.is_linked, nodes[2].1.is_down) = (true, false);
        if has_answered {
            nodes[2] = node(2, &more, Data::Sure);
        }
        master_change.advance(Time::from_millis(at), &group(LOST, &nodes));
        master_change.leads().unwrap().1
    };
    assert_eq!(selected(10, false), None);
    assert_eq!(selected(10, true), Some(2));
    assert_eq!(selected(200, false), Some(1));
}
