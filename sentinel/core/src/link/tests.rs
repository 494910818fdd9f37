//! One link, driven by hand: when its peer counts as silent, and when it reconnects.

use super::*;

fn at(millis: u64) -> Time {
    Time::from_millis(millis)
}

fn lapse(late: u64, whole: u64) -> Lapse {
    let [late, whole] = [late, whole].map(Duration::from_millis);
    Lapse { late, whole }
}

#[test]
fn a_reply_that_is_read_late_shows_life_only_at_the_time_of_its_ping() {
    let mut link = Link::<()>::new(at(0));
    link.stands(at(1), LinkId(1));
    link.pinged(at(10), at(260));
    link.ponged(at(90), &Frame::simple("PONG"));
    assert_eq!(link.responsive_at, at(10));
    link.pinged(at(260), at(510));
    link.forgive(at(900), lapse(390, 640));
    link.ponged(at(900), &Frame::simple("PONG"));
    assert_eq!(link.responsive_at, at(10));
}

#[test]
fn silence_counts_from_the_oldest_attempt_and_survives_a_reconnection() {
    let mut link = Link::<()>::new(at(0));
    assert_eq!(link.silent_since(), None);
    link.connecting(at(10), LinkId(1));
    link.stands(at(11), LinkId(1));
    link.pinged(at(11), at(111));
    link.ponged(at(12), &Frame::simple("PONG"));
    assert_eq!(link.silent_since(), None);
    link.pinged(at(111), at(211));
    link.pinged(at(211), at(311));
    link.ended(at(300));
    assert_eq!(link.silent_since(), Some(at(111)));
    link.connecting(at(300), LinkId(2));
    link.stands(at(301), LinkId(2));
    assert_eq!(link.silent_since(), Some(at(111)));
    link.pinged(at(301), at(401));
    link.ponged(at(302), &Frame::simple("PONG"));
    assert_eq!(link.silent_since(), None);
}

#[test]
fn whoever_ends_the_next_connection_too_is_tried_again_within_milliseconds() {
    let mut link = Link::<()>::new(at(0));
    link.stands(at(0), LinkId(1));
    let mut now = at(500);
    let mut tried = Vec::new();
    for number in 2.. {
        link.lost(now, LinkError::Reset, RECONNECT);
        let State::Idle(next) = link.state else {
            unreachable!("it is lost")
        };
        tried.push(next.since(at(500)).as_millis());
        if tried.len() == 10 {
            break;
        }
        now = next;
        link.begin_login(now, LinkId(number));
    }
    assert_eq!(tried, [0, 1, 2, 4, 8, 16, 32, 64, 128, 228]);
}

#[test]
fn a_pause_of_our_own_is_not_silence() {
    let mut link = Link::<()>::new(at(0));
    link.stands(at(0), LinkId(1));
    link.pinged(at(0), at(100));
    link.pinged(at(100), at(200));
    link.forgive(at(3200), lapse(3_000, 3_100));
    assert_eq!(link.silent_since(), Some(at(3100)));
    link.ponged(at(3200), &Frame::simple("PONG"));
    assert_eq!(link.silent_since(), Some(at(3200)));
}

#[test]
fn who_is_always_late_finds_somebody_silent_all_the_same() {
    let mut link = Link::<()>::new(at(0));
    link.stands(at(0), LinkId(1));
    link.pinged(at(0), at(100));
    let silence = |link: &Link<()>, now| at(now).since(link.silent_since().unwrap());
    for run in 1..=u64::from(PARDONS_MAX) {
        link.forgive(at(300 * run), lapse(200, 300));
        assert_eq!(silence(&link, 300 * run), Duration::ZERO);
    }
    link.forgive(at(1_500), lapse(200, 300));
    link.forgive(at(1_800), lapse(200, 300));
    assert_eq!(silence(&link, 1_800), Duration::from_millis(200));
    link.ponged(at(1_800), &Frame::simple("PONG"));
    link.pinged(at(1_800), at(1900));
    link.forgive(at(2_100), lapse(200, 300));
    assert_eq!(silence(&link, 2_100), Duration::ZERO, "it answered");
}

#[test]
fn whoever_does_not_let_us_in_is_silent_and_given_up_in_the_end() {
    let second = Duration::from_secs(1);
    let mut link = Link::<()>::new(at(0));
    link.connecting(at(10), LinkId(1));
    link.begin_login(at(20), LinkId(1));
    assert_eq!((link.up(), link.id()), (None, Some(LinkId(1))));
    assert!(
        link.wants_ping(at(20)),
        "questions may follow the login at once"
    );
    assert_eq!(link.silent_since(), Some(at(10)));
    assert!(!link.is_stale(at(2_019), second));
    assert!(link.is_stale(at(2_020), second));
    link.admitted();
    assert_eq!(link.up(), Some(LinkId(1)));
    assert_eq!(link.silent_since(), Some(at(10)), "until it answers PING");
}

#[test]
fn a_silent_connection_is_renewed_once_it_is_old() {
    let second = Duration::from_secs(1);
    let mut link = Link::<()>::new(at(0));
    link.stands(at(0), LinkId(1));
    link.pinged(at(5_000), at(6_000));
    assert!(!link.is_stale(at(6_000), second));
    assert!(link.is_stale(at(6_001), second));
    link.ended(at(6_001));
    link.stands(at(6_001), LinkId(2));
    assert!(!link.is_stale(at(8_000), second), "it is young");
    assert!(link.is_stale(at(8_001), second));
}

#[test]
fn whoever_cannot_be_called_for_want_of_a_socket_is_not_silent() {
    let second = Duration::from_secs(1);
    for (error, is_silent) in [(LinkError::Shortage, false), (LinkError::Other, true)] {
        let mut link = Link::<()>::new(at(0));
        let mut now = at(0);
        while now < at(60_000) {
            link.connecting(now, LinkId(1));
            link.down(&"peer", now, error, RECONNECT);
            now = link.deadline().unwrap();
        }
        assert_eq!(link.is_silent(now, second), is_silent, "{error:?}");
        assert!(link.is_silent(now.after(second * 2), second), "{error:?}");
    }
}
