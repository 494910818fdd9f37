//! The steps in their order, what stops them, and that nobody is promoted who lacks anything.

use proptest::prelude::*;

use super::*;
use crate::info;

const HOLD: Duration = Duration::from_millis(500);
const TERMS: Terms = Terms {
    hold: HOLD,
    catch_up: Duration::from_secs(5),
    promotion: HOLD,
    insists: false,
    holds: false,
    proves: false,
    redirects: false,
};

fn at(millis: u64) -> Time {
    Time::from_millis(millis)
}

fn master(offset: u64) -> Info {
    let text = format!(
        "run_id:m\r\nrole:master\r\nmaster_replid:h\r\nmaster_repl_offset:{offset}\r\n\
         master_failover_state:no-failover\r\n"
    );
    info::read(text.as_bytes())
}

/// The master, once it follows nothing.
fn away(offset: u64) -> Info {
    let text = format!(
        "run_id:m\r\nrole:slave\r\nmaster_host:127.0.0.1\r\nmaster_port:1\r\nmaster_replid:h\r\n\
         slave_repl_offset:{offset}\r\n"
    );
    info::read(text.as_bytes())
}

fn replica(offset: u64, link: &str) -> Info {
    let text = format!(
        "run_id:r\r\nrole:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:6379\r\nmaster_link_status:{link}\r\n\
         master_replid:h\r\nslave_repl_offset:{offset}\r\n"
    );
    info::read(text.as_bytes())
}

fn begun(cause: Cause) -> Switchover {
    let both = [&master(9), &replica(9, "up")];
    Switchover::begin(at(0), cause, TERMS, both)
}

fn advance(plan: &mut Switchover, now: u64, old: Option<&Info>, new: &Info) -> Next {
    let pair = Pair {
        master: old,
        master_down: false,
        target: Some(new),
        careless: false,
    };
    plan.advance(at(now), pair)
}

/// As far as the pause; the master's stream ends at 10 then.
fn holding(cause: Cause) -> Switchover {
    let mut plan = begun(cause);
    let near = replica(9, "up");
    assert_eq!(advance(&mut plan, 0, None, &near), Next::Wait);
    assert_eq!(
        advance(&mut plan, 1, Some(&master(9)), &near),
        Next::Hold(HOLD)
    );
    assert_eq!(advance(&mut plan, 1, None, &near), Next::Wait);
    for next in [Next::AskTarget, Next::Wait] {
        assert_eq!(advance(&mut plan, 2, Some(&master(10)), &near), next);
    }
    plan
}

/// As far as the order to follow nothing.
fn demoting() -> Switchover {
    let mut plan = holding(Cause::Order);
    let next = advance(&mut plan, 3, Some(&master(10)), &replica(10, "up"));
    let demote = Next::Demote {
        held: true,
        unpause: false,
    };
    assert_eq!(next, demote);
    assert_eq!(
        advance(&mut plan, 3, None, &replica(10, "up")),
        Next::Wait,
        "it has not said what it is now"
    );
    plan
}

#[test]
fn whoever_has_everything_is_promoted_behind_the_old_master() {
    let mut plan = demoting();
    let next = advance(&mut plan, 4, Some(&away(10)), &replica(10, "down"));
    assert_eq!(next, Next::Promote);
    assert!(plan.has_demoted() && plan.may_hold());
}

#[test]
fn a_coordinated_move_waits_until_every_client_is_held() {
    let all = replica(10, "up");
    let mut plan = holding(Cause::Coordination);
    let next = advance(&mut plan, 30, Some(&master(10)), &all);
    assert_eq!(next, Next::Wait);
    let next = advance(&mut plan, 31, Some(&master(10)), &all);
    assert!(matches!(next, Next::Demote { held: true, .. }), "{next:?}");
}

#[test]
fn whoever_lacks_something_at_the_end_is_not_promoted() {
    let mut plan = demoting();
    let near = replica(10, "down");
    assert_eq!(advance(&mut plan, 4, Some(&away(11)), &near), Next::Wait);
    assert_eq!(advance(&mut plan, 103, Some(&away(11)), &near), Next::Wait);
    assert_eq!(
        advance(&mut plan, 104, Some(&away(11)), &near),
        Next::GiveBack
    );
    let mut plan = demoting();
    assert_eq!(advance(&mut plan, 4, Some(&away(11)), &near), Next::Wait);
    let next = advance(&mut plan, 50, Some(&away(11)), &replica(11, "down"));
    assert_eq!(next, Next::Promote);
}

#[test]
fn another_process_in_the_targets_place_is_not_promoted() {
    let mut plan = demoting();
    let mut other = replica(99, "down");
    other.run_id = "s".to_owned();
    assert_eq!(
        advance(&mut plan, 4, Some(&away(10)), &other),
        Next::GiveBack
    );
    let next = advance(&mut holding(Cause::Order), 3, Some(&master(10)), &other);
    assert_eq!(next, Next::Abandon(Why::Target), "nor is it waited for");
}

#[test]
fn half_of_the_pause_is_for_the_order_to_arrive() {
    let mut plan = holding(Cause::Order);
    let next = advance(&mut plan, 252, Some(&master(10)), &replica(10, "up"));
    assert_eq!(next, Next::Release, "it has everything, but too late");
    let rested = |plan: &mut Switchover, now| advance(plan, now, None, &replica(10, "up"));
    assert_eq!(rested(&mut plan, 700), Next::Wait);
    assert_eq!(rested(&mut plan, 752), Next::AskMaster);
    let next = advance(&mut plan, 753, Some(&master(10)), &replica(10, "up"));
    assert_eq!(next, Next::Hold(HOLD));
}

#[test]
fn a_target_that_lags_is_waited_for_while_writes_flow() {
    let mut plan = begun(Cause::Order);
    let far = replica(5, "up");
    assert_eq!(advance(&mut plan, 1, Some(&master(9)), &far), Next::Wait);
    assert!(!plan.may_hold());
    // It has by now what the master had long ago.
    let next = advance(&mut plan, 400, Some(&master(9)), &replica(9, "up"));
    assert_eq!(next, Next::AskMaster);
    assert_eq!(
        advance(&mut plan, 5_000, None, &far),
        Next::Abandon(Why::Master)
    );
}

#[test]
fn a_master_that_does_not_hold_writes_is_demoted_first_all_the_same() {
    let mut plan = holding(Cause::Order);
    let near = replica(9, "up");
    let demote = Next::Demote {
        held: false,
        unpause: false,
    };
    assert_eq!(plan.refused_to_hold(at(2), b"NOPERM", Some(&near)), demote);
    assert!(!plan.may_hold());
    assert_eq!(advance(&mut plan, 3, Some(&away(12)), &near), Next::Wait);
    let next = advance(&mut plan, 4, Some(&away(12)), &replica(11, "down"));
    assert_eq!(next, Next::Promote, "it has read everything there was");
    let mut plan = holding(Cause::Coordination);
    assert_eq!(
        plan.refused_to_hold(at(2), b"NOPERM", Some(&near)),
        Next::Abandon(Why::Master)
    );
}

#[test]
fn a_master_that_is_only_too_busy_to_hold_writes_stays_master() {
    let error = b"BUSY Redis is busy running a script";
    let next = holding(Cause::Order).refused_to_hold(at(2), error, Some(&replica(9, "up")));
    assert_eq!(next, Next::Abandon(Why::Master));
}

#[test]
fn a_target_that_is_not_heard_is_not_promoted_although_no_writes_were_held() {
    let (near, old) = (replica(9, "up"), away(12));
    let mut plan = holding(Cause::Order);
    plan.refused_to_hold(at(2), b"NOPERM", Some(&near));
    assert_eq!(advance(&mut plan, 3, Some(&old), &near), Next::Wait);
    let pair = Pair {
        master: Some(&old),
        master_down: false,
        target: None,
        careless: false,
    };
    assert_eq!(plan.advance(plan.deadline(), pair), Next::GiveBack);
}

#[test]
fn a_master_whose_writes_were_confirmed_makes_way_only_while_it_holds_others() {
    let (near, mut old) = (replica(9, "up"), master(9));
    old.hands_over = false;
    for (holds, first) in [
        (
            false,
            Next::Demote {
                held: false,
                unpause: false,
            },
        ),
        (true, Next::Abandon(Why::Master)),
    ] {
        let terms = Terms { holds, ..TERMS };
        let mut plan = Switchover::begin(at(0), Cause::Order, terms, [&old, &near]);
        assert_eq!(advance(&mut plan, 1, Some(&old), &near), first, "{holds}");
    }
}

#[test]
fn a_master_that_is_none_any_more_is_left_alone() {
    let mut plan = holding(Cause::Order);
    let next = advance(&mut plan, 3, Some(&away(10)), &replica(10, "up"));
    assert_eq!(
        next,
        Next::Abandon(Why::Master),
        "another Duke had it make way"
    );
    let mut plan = demoting();
    let next = advance(&mut plan, 4, Some(&master(10)), &replica(10, "up"));
    assert_eq!(next, Next::Abandon(Why::Master), "it did not obey");
}

#[test]
fn who_slept_does_nothing_more() {
    for mut plan in [holding(Cause::Order), demoting()] {
        let next = advance(&mut plan, 2_000, Some(&away(10)), &replica(10, "down"));
        assert_eq!(next, Next::Abandon(Why::Lapse));
    }
}

#[test]
fn who_slept_through_its_pause_ends_none_that_may_be_anothers() {
    for (mut plan, woken, is_its_own) in [
        (holding(Cause::Order), 450, true),
        (holding(Cause::Order), 1_100, false),
        (demoting(), 650, false),
    ] {
        let next = advance(&mut plan, woken, None, &replica(10, "up"));
        assert_eq!(next, Next::Abandon(Why::Lapse));
        assert_eq!(plan.may_hold(), is_its_own, "at {woken} ms");
    }
}

#[test]
fn the_master_does_not_make_way_for_a_target_that_has_withdrawn() {
    let mut plan = holding(Cause::Order);
    let withdrawn = Info {
        priority: 0,
        ..replica(10, "up")
    };
    let next = advance(&mut plan, 3, Some(&master(10)), &withdrawn);
    assert_eq!(next, Next::Abandon(Why::Target));
    let next = advance(&mut demoting(), 60, Some(&away(10)), &withdrawn);
    assert_eq!(next, Next::GiveBack, "it withdrew late");
}

#[test]
fn an_order_that_insists_goes_on_without_the_master() {
    let insisting = |cause| {
        let mut plan = holding(cause);
        plan.insists = cause == Cause::Order;
        plan
    };
    let mut plan = insisting(Cause::Order);
    let down = Pair {
        master: None,
        master_down: true,
        target: None,
        careless: false,
    };
    assert_eq!(plan.advance(at(3), down), Next::Promote);
    let mut plan = insisting(Cause::Coordination);
    assert_eq!(plan.advance(at(3), down), Next::Abandon(Why::Master));
}

proptest! {
    #[test]
    fn nobody_is_promoted_who_lacks_what_the_old_master_held(
        steps in proptest::collection::vec((0_u64..60, 0_u64..4, 0_u64..4, any::<bool>()), 1..60)
    ) {
        let mut plan = begun(Cause::Order);
        let (mut now, mut end, mut has, mut made_way) = (0, 9, 9, false);
        for (pause, more, read, answers) in steps {
            now += pause;
            end += if made_way { 0 } else { more };
            has = (has + read).min(end);
            let old = if made_way { away(end) } else { master(end) };
            let old = answers.then_some(&old);
            let new = replica(has, if made_way { "down" } else { "up" });
            match advance(&mut plan, now, old, &new) {
                Next::Demote { held, .. } => {
                    prop_assert!(held);
                    made_way = true;
                }
                Next::Promote => {
                    prop_assert!(made_way && has == end, "{has} of {end}");
                    break;
                }
                Next::GiveBack => {
                    prop_assert!(made_way);
                    break;
                }
                Next::Abandon(_) => break,
                Next::AskMaster | Next::AskTarget | Next::Hold(_) | Next::Release | Next::Wait => {}
            }
        }
    }
}
