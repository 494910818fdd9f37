//! What servers say, and for how long that makes them ready.

use super::*;

const fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn replica(host: &str, port: i64, state: &str) -> Frame {
    Frame::Array(vec![
        Frame::bulk("slave"),
        Frame::bulk(host.to_owned()),
        Frame::Integer(port),
        Frame::bulk(state.to_owned()),
        Frame::Integer(77),
    ])
}

fn master(replicas: usize) -> Frame {
    let row = Frame::Array(vec![Frame::bulk("10.0.0.2")]);
    Frame::Array(vec![
        Frame::bulk("master"),
        Frame::Integer(77),
        Frame::Array(vec![row; replicas]),
    ])
}

fn read(role: &Frame) -> Answer {
    Answer::read(&Frame::simple("PONG"), role)
}

#[test]
fn a_role_is_read_as_servers_say_it() {
    let is = |replication| Answer::Role(Role::Replica(replication));
    for (reply, expected) in [
        (master(2), Answer::Role(Role::Master { replicas: 2 })),
        (
            replica("10.0.0.1", 6379, "connected"),
            is(Replication::InSync),
        ),
        (replica("10.0.0.1", 6379, "sync"), is(Replication::Copying)),
        (replica("10.0.0.1", 6379, "connect"), is(Replication::Down)),
        (
            replica("10.0.0.1", 6379, "connecting"),
            is(Replication::Down),
        ),
        (
            replica("10.0.0.1", 6379, "handshake"),
            is(Replication::Down),
        ),
        (
            replica("127.0.0.1", 1, "connected"),
            is(Replication::Nobody),
        ),
        (replica("127.0.0.1", 1, "connect"), is(Replication::Nobody)),
        (replica("127.0.0.9", 2, "connect"), is(Replication::Nobody)),
        (
            replica("127.0.0.1", 6380, "connected"),
            is(Replication::InSync),
        ),
    ] {
        assert_eq!(read(&reply), expected, "{reply:?}");
    }
}

#[test]
fn what_no_server_says_is_refused() {
    for reply in [
        Frame::Null,
        Frame::ok(),
        Frame::Array(Vec::new()),
        Frame::Array(vec![Frame::bulk("sentinel"), Frame::Array(Vec::new())]),
        Frame::Array(vec![Frame::bulk("master")]),
        Frame::Array(vec![Frame::bulk("slave"), Frame::bulk("10.0.0.1")]),
    ] {
        assert!(matches!(read(&reply), Answer::Refused(_)), "{reply:?}");
    }
}

#[test]
fn errors_are_told_apart_by_their_first_word() {
    let role = replica("10.0.0.1", 6379, "connect");
    for (ping, expected) in [
        ("BUSY a script runs", Answer::Busy),
        ("LOADING the dataset", Answer::Loading),
        (
            "MASTERDOWN link is down",
            Answer::Role(Role::Replica(Replication::Down)),
        ),
        (
            "NOPERM no\r\npermission",
            Answer::Refused("NOPERM nopermission".to_owned()),
        ),
    ] {
        assert_eq!(Answer::read(&Frame::error(ping), &role), expected);
    }
}

/// What is known after these answers, each so many seconds after the first.
fn known(answers: &[(u64, Answer)]) -> (Instant, Knowledge) {
    let begin = Instant::now();
    let mut knowledge = Knowledge::default();
    for (at, answer) in answers {
        knowledge.learn(begin + seconds(*at), answer.clone());
    }
    (begin, knowledge)
}

const MASTER: Answer = Answer::Role(Role::Master { replicas: 1 });
const IN_SYNC: Answer = Answer::Role(Role::Replica(Replication::InSync));

#[test]
fn a_replica_is_ready_only_in_sync_and_only_while_that_is_known() {
    let (begin, knowledge) = known(&[(0, IN_SYNC)]);
    assert_eq!(
        knowledge.readiness(begin + seconds(2)),
        Ok("replica in sync")
    );
    assert!(knowledge.readiness(begin + seconds(3)).is_err());
    for replication in [Replication::Nobody, Replication::Down, Replication::Copying] {
        let (begin, knowledge) = known(&[(0, Answer::Role(Role::Replica(replication)))]);
        assert!(knowledge.readiness(begin).is_err(), "{replication:?}");
    }
}

#[test]
fn a_master_stays_ready_through_a_stall() {
    let (begin, knowledge) = known(&[(0, MASTER)]);
    assert_eq!(knowledge.readiness(begin + seconds(6)), Ok("master"));
    let silence = knowledge.readiness(begin + seconds(7)).unwrap_err();
    assert_eq!(silence, "the server last answered 7000 ms ago");
}

#[test]
fn a_busy_master_stays_ready_and_a_busy_replica_does_not() {
    let busy = [(0, MASTER), (5, Answer::Busy), (10, Answer::Busy)];
    let (begin, knowledge) = known(&busy);
    assert_eq!(knowledge.readiness(begin + seconds(12)), Ok("master"));
    let (begin, knowledge) = known(&[(0, IN_SYNC), (5, Answer::Busy)]);
    assert!(knowledge.readiness(begin + seconds(5)).is_err());
}

#[test]
fn a_server_that_is_gone_or_refuses_is_unready_at_once() {
    let (begin, mut knowledge) = known(&[(0, MASTER)]);
    knowledge.fail(begin, Contact::Lost("the connection was closed".to_owned()));
    assert_eq!(
        knowledge.readiness(begin),
        Ok("master"),
        "connections are cut by every change of roles"
    );
    knowledge.fail(begin, Contact::Absent);
    assert!(knowledge.readiness(begin).is_err());
    assert_eq!(knowledge.role(), None);
    let (begin, knowledge) = known(&[(0, MASTER), (0, Answer::Refused("NOPERM".to_owned()))]);
    let refused = knowledge.readiness(begin).unwrap_err();
    assert_eq!(refused, "the agent's health check failed: NOPERM");
}

#[test]
fn the_next_process_does_not_inherit_a_role_before_it_has_answered() {
    let (begin, mut knowledge) = known(&[(0, MASTER)]);
    knowledge.fail(begin, Contact::Absent);
    knowledge.fail(begin, Contact::Lost("the connection was closed".to_owned()));
    assert!(!knowledge.is_master() && knowledge.readiness(begin).is_err());
    assert!(knowledge.was_followed, "its end may still be reported");
}

#[test]
fn loading_is_not_ready_whatever_it_was_before() {
    let (begin, knowledge) = known(&[(0, MASTER), (1, Answer::Loading)]);
    assert!(knowledge.readiness(begin + seconds(1)).is_err());
    assert_eq!(knowledge.role(), None);
}

#[test]
fn a_server_that_cannot_save_is_ready_only_as_master() {
    let full = Frame::error("MISCONF Errors writing to the AOF file: No space left on device");
    let (now, mut knowledge) = (Instant::now(), Knowledge::default());
    knowledge.learn(now, Answer::read(&full, &master(2)));
    assert_eq!(knowledge.readiness(now), Ok("master"));
    knowledge.learn(
        now,
        Answer::read(&full, &replica("10.0.0.2", 6379, "connected")),
    );
    assert!(knowledge.is_deposed());
    let reason = knowledge.readiness(now).unwrap_err();
    assert!(reason.contains("No space left"), "{reason}");
}
