//! What waits for the disk, in which order it leaves, and what is taken back.

use duke_resp::Frame;

use super::*;

fn request(link: u64, request: u64) -> Output {
    Output::Request {
        link: LinkId(link),
        request: RequestId(request),
        words: Vec::new(),
    }
}

fn answer(client: u64) -> Output {
    Output::Answer {
        client: ClientId(client),
        reply: Frame::ok(),
    }
}

#[test]
fn an_answer_waits_for_the_disk_and_a_question_does_not() {
    let mut outbox = Outbox::default();
    outbox.hold(answer(1));
    outbox.persist("state".into());
    outbox.hold(answer(2));
    outbox.free(request(7, 1));
    outbox.free(answer(3));
    assert_eq!(outbox.next(), Some(answer(1)), "it has nothing to wait for");
    assert_eq!(outbox.next(), Some(request(7, 1)));
    assert_eq!(outbox.next(), Some(answer(3)));
    assert!(matches!(
        outbox.next(),
        Some(Output::Persist { sequence: 1, .. })
    ));
    assert_eq!(outbox.next(), None);
    outbox.acknowledge(1);
    assert_eq!(outbox.next(), Some(answer(2)));
}

#[test]
fn what_is_said_on_one_connection_keeps_its_order() {
    let mut outbox = Outbox::default();
    outbox.persist("state".into());
    outbox.hold(request(7, 1));
    outbox.free(request(7, 2));
    outbox.free(request(8, 3));
    assert_eq!(outbox.next(), Some(request(8, 3)));
    assert!(matches!(outbox.next(), Some(Output::Persist { .. })));
    assert_eq!(outbox.next(), None);
    outbox.acknowledge(1);
    assert_eq!(outbox.next(), Some(request(7, 1)));
    assert_eq!(outbox.next(), Some(request(7, 2)));
}

#[test]
fn what_only_keeps_its_place_does_not_wait_for_a_later_state() {
    let mut outbox = Outbox::default();
    outbox.persist("first".into());
    outbox.hold(request(7, 1));
    outbox.persist("second".into());
    outbox.hold(request(8, 2));
    outbox.free(request(7, 3));
    assert!(matches!(outbox.next(), Some(Output::Persist { .. })));
    outbox.acknowledge(1);
    assert_eq!(outbox.next(), Some(request(7, 1)));
    assert_eq!(outbox.next(), Some(request(7, 3)));
    assert_eq!(outbox.next(), None);
}

#[test]
fn what_was_withdrawn_does_not_leave_and_nothing_waits_behind_it() {
    let mut outbox = Outbox::default();
    outbox.persist("state".into());
    outbox.hold(request(7, 1));
    outbox.hold(request(8, 2));
    let both = BTreeSet::from([RequestId(1), RequestId(9)]);
    assert_eq!(outbox.withdraw(&both), BTreeSet::from([RequestId(1)]));
    outbox.free(request(7, 3));
    assert_eq!(outbox.next(), Some(request(7, 3)));
    assert!(matches!(outbox.next(), Some(Output::Persist { .. })));
    outbox.acknowledge(1);
    assert_eq!(outbox.next(), Some(request(8, 2)));
    assert_eq!(outbox.next(), None);
}

#[test]
fn nothing_waits_behind_news() {
    let mut outbox = Outbox::default();
    outbox.persist("state".into());
    outbox.hold_apart(request(7, 1));
    outbox.free(request(7, 2));
    assert_eq!(outbox.next(), Some(request(7, 2)));
    outbox.hold(request(7, 3));
    outbox.free(request(7, 4));
    assert!(matches!(outbox.next(), Some(Output::Persist { .. })));
    assert_eq!(outbox.next(), None);
    outbox.acknowledge(1);
    for number in [1, 3, 4] {
        assert_eq!(outbox.next(), Some(request(7, number)));
    }
}

#[test]
fn what_is_said_to_many_keeps_its_place_with_each() {
    let mut outbox = Outbox::default();
    outbox.persist("state".into());
    let publish = Output::Publish {
        clients: vec![ClientId(1), ClientId(2)],
        message: Frame::ok(),
    };
    outbox.hold(publish.clone());
    outbox.free(answer(2));
    outbox.free(answer(3));
    assert!(outbox.is_owed(ClientId(1)));
    assert_eq!(outbox.next(), Some(answer(3)));
    assert!(matches!(outbox.next(), Some(Output::Persist { .. })));
    outbox.acknowledge(1);
    assert_eq!(outbox.next(), Some(publish));
    assert!(!outbox.is_owed(ClientId(1)));
    assert!(outbox.is_owed(ClientId(2)));
    assert_eq!(outbox.next(), Some(answer(2)));
}

#[test]
fn a_newer_state_replaces_one_that_was_not_taken() {
    let mut outbox = Outbox::default();
    outbox.persist("old".into());
    outbox.hold(answer(1));
    outbox.persist("new".into());
    let persist = Output::Persist {
        sequence: 2,
        text: "new".into(),
    };
    assert_eq!(outbox.next(), Some(persist));
    assert_eq!(outbox.next(), None);
    // A newer state holds all that an older one did.
    outbox.acknowledge(2);
    assert_eq!(outbox.next(), Some(answer(1)));
}

#[test]
fn nothing_stays_of_a_client_that_quit_and_left() {
    let mut outbox = Outbox::default();
    outbox.persist("state".into());
    outbox.hold(answer(1));
    outbox.quit(ClientId(1));
    outbox.forget(ClientId(1));
    assert_eq!(outbox.held(), 0);
}

#[test]
fn an_event_waits_as_long_as_anybody_is_left_to_hear_it() {
    let mut outbox = Outbox::default();
    outbox.persist("state".into());
    let (clients, message) = ([1, 2, 3].map(ClientId).into(), Frame::ok());
    outbox.hold(Output::Publish { clients, message });
    outbox.hold(answer(1));
    assert_eq!(outbox.askers(), [ClientId(1)].into());
    outbox.forget_all(&[1, 2].map(ClientId).into());
    assert_eq!((outbox.held(), outbox.owed()), (1, [ClientId(3)].into()));
    outbox.forget_all(&outbox.owed());
    assert_eq!((outbox.held(), outbox.owed()), (0, [].into()));
}
