//! Whoever did not accept our login is asked nothing, and whoever has to accept it must be the one meant.

use super::*;

const NODE: u16 = 1;

fn address(port: u16) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, 1], port))
}

pub(super) fn id(letter: &str) -> String {
    letter.repeat(40)
}

/// One of two Dukes, with passwords and one node, the master; nobody is connected yet.
pub(super) fn guarded() -> Managed {
    let durable = Durable {
        id: id("a"),
        memory: true,
        roster: roster(
            &[("a", address(26379)), ("b", address(26380))],
            &[address(NODE)],
        ),
        master: Some(address(NODE)),
        ..Durable::default()
    };
    let settings = settings::parse("duke group mymaster\nduke state /state\n").unwrap();
    let secrets = Secrets {
        data: "open sesame".into(),
        peer: "mellon".into(),
        admin: "speak".into(),
        ..Secrets::default()
    };
    Managed::new(settings, secrets, Some(durable), 1, Time::default())
}

/// What is said on a connection, as text, each with its number.
pub(super) fn said(outputs: &[Output], on: LinkId) -> Vec<(RequestId, String)> {
    let request = |output: &Output| {
        let Output::Request {
            link,
            request,
            words,
        } = output
        else {
            return None;
        };
        let words: Vec<_> = words
            .iter()
            .map(|word| String::from_utf8_lossy(word))
            .collect();
        (*link == on).then(|| (*request, words.join(" ")))
    };
    outputs.iter().filter_map(request).collect()
}

pub(super) fn reply(duke: &mut Managed, at: u64, link: LinkId, request: RequestId, reply: Frame) {
    let now = Time::from_millis(at);
    duke.handle(
        now,
        Input::Link(link, LinkInput::Replied { request, reply }),
    );
}

fn node(duke: &Managed) -> &Node {
    &duke.nodes[&address(NODE)]
}

/// The connection to the node stands: the login said on it, and the questions behind it.
fn greeted(duke: &mut Managed, at: u64) -> (LinkId, RequestId, [RequestId; 2]) {
    let link = node(duke).link.id().unwrap();
    drain(duke);
    duke.handle(Time::from_millis(at), Input::Link(link, LinkInput::Up));
    let said = said(&drain(duke), link);
    let words: Vec<&str> = said.iter().map(|(_, words)| words.as_str()).collect();
    let name = "CLIENT SETNAME sentinel-aaaaaaaa-cmd";
    let (login, no_evict) = ("AUTH duke open sesame", "CLIENT NO-EVICT ON");
    assert_eq!(words, [login, name, no_evict, "PING", "INFO"]);
    (link, said[0].0, [said[3].0, said[4].0])
}

/// The answers to PING and INFO of somebody who is well.
fn answer(duke: &mut Managed, at: u64, link: LinkId, [ping, info]: [RequestId; 2]) {
    reply(duke, at, link, ping, Frame::simple("PONG"));
    let text = "run_id:x\r\nrole:master\r\nmaster_repl_offset:1\r\n";
    reply(duke, at, link, info, Frame::bulk(text));
}

#[test]
fn what_a_node_says_counts_once_it_let_us_in() {
    for accepts in [false, true] {
        let mut duke = guarded();
        let (link, login, questions) = greeted(&mut duke, 0);
        assert!(node(&duke).link.up().is_none());
        if accepts {
            reply(&mut duke, 900, link, login, Frame::ok());
        }
        answer(&mut duke, 900, link, questions);
        let answered = node(&duke).link.answered == Time::from_millis(900);
        assert_eq!((node(&duke).is_known(), answered), (accepts, accepts));
    }
}

#[test]
fn a_node_that_refuses_is_absent_and_tried_again_after_a_pause() {
    let mut duke = guarded();
    let (link, login, questions) = greeted(&mut duke, 0);
    let refusal = "WRONGPASS invalid username-password pair or user is disabled.";
    reply(&mut duke, 10, link, login, Frame::error(refusal));
    assert!(drain(&mut duke).contains(&Output::Disconnect { link }));
    answer(&mut duke, 10, link, questions);
    assert_eq!(node(&duke).link.refusal.as_deref(), Some(refusal));
    assert!(!node(&duke).is_known(), "whoever the answers are from");
    let connects = |duke: &mut Managed, at: u64| {
        duke.tick(Time::from_millis(at));
        let connect = |output: &Output| matches!(output, Output::Connect { address, .. } if address.port() == NODE);
        drain(duke).iter().any(connect)
    };
    let mut waits = (20..510).step_by(10).chain([509]);
    assert!(waits.all(|at| !connects(&mut duke, at)));
    assert!(connects(&mut duke, 510));
    let (link, login, questions) = greeted(&mut duke, 520);
    for at in (540..=1_010).step_by(10) {
        duke.tick(Time::from_millis(at));
    }
    assert!(node(&duke).down.is_some(), "refusals are no sign of life");
    reply(&mut duke, 1_010, link, login, Frame::ok());
    answer(&mut duke, 1_010, link, questions);
    assert_eq!(node(&duke).link.refusal, None);
    assert!(node(&duke).is_known() && node(&duke).down.is_none());
}

#[test]
fn a_node_that_does_not_know_a_changed_password_yet_takes_the_former_one() {
    for (first, second, counts) in [
        (true, false, true),
        (false, true, true),
        (false, false, false),
    ] {
        let mut duke = guarded();
        let secrets = Secrets {
            data: "open barley".into(),
            ..Secrets::default()
        };
        duke.handle(
            Time::default(),
            Input::Errand(ErrandInput::SecretsChanged(secrets.into())),
        );
        let link = node(&duke).link.id().unwrap();
        drain(&mut duke);
        duke.handle(Time::default(), Input::Link(link, LinkInput::Up));
        let said = said(&drain(&mut duke), link);
        let words = [&said[0].1, &said[1].1];
        assert_eq!(words, ["AUTH duke open barley", "AUTH duke open sesame"]);
        for ((login, _), accepted) in said.iter().zip([first, second]) {
            let refusal = Frame::error("WRONGPASS");
            let answer = if accepted { Frame::ok() } else { refusal };
            reply(&mut duke, 1, link, *login, answer);
        }
        let link = &node(&duke).link;
        assert_eq!(
            (link.up().is_some(), link.refusal.is_none()),
            (counts, counts)
        );
    }
}

/// What a client is answered, once the disk has taken what that changes.
fn ask(duke: &mut Managed, client: ClientId, line: &str) -> Frame {
    let now = Time::default();
    let words = line
        .split(' ')
        .map(|word| Bytes::copy_from_slice(word.as_bytes()));
    duke.handle(
        now,
        Input::Client(client, ClientInput::Asked(words.collect())),
    );
    let mut outputs = drain(duke);
    let sequence = outputs.iter().find_map(|output| {
        let Output::Persist { sequence, .. } = output else {
            return None;
        };
        Some(*sequence)
    });
    if let Some(sequence) = sequence {
        duke.handle(now, Input::Disk(DiskInput::Persisted(sequence)));
        outputs.extend(drain(duke));
    }
    let mut replies = outputs.into_iter().filter_map(|output| {
        let Output::Answer { reply, .. } = output else {
            return None;
        };
        Some(reply)
    });
    replies.next().unwrap()
}

#[test]
fn clients_that_have_to_log_in_are_told_nothing_before() {
    // Of the password "a".
    let hash = "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb";
    let mut duke = guarded();
    let now = Time::default();
    let secrets = |hashes: &[&str]| Secrets {
        clients: Some(hashes.iter().map(|hash| (*hash).to_owned()).collect()),
        ..Secrets::default()
    };
    let (early, late) = (ClientId(7), ClientId(8));
    duke.handle(now, Input::Client(early, ClientInput::Joined(address(7))));
    duke.handle(
        now,
        Input::Errand(ErrandInput::SecretsChanged(secrets(&[hash]).into())),
    );
    duke.handle(now, Input::Client(late, ClientInput::Joined(address(8))));
    drain(&mut duke);
    let mut asked = |client, line: &str| format!("{:?}", ask(&mut duke, client, line));
    let question = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster";
    assert!(
        asked(early, question).contains("10.0.0.1"),
        "it was there before"
    );
    for line in [question, "PING", "INFO", "HELLO 3", "SUBSCRIBE x"] {
        assert!(asked(late, line).contains("NOAUTH"), "{line}");
    }
    for line in ["AUTH b", "AUTH default b", "HELLO 2 AUTH default b"] {
        assert!(asked(late, line).contains("WRONGPASS"), "{line}");
    }
    assert!(asked(late, question).contains("NOAUTH"));
    assert!(asked(late, "AUTH a").contains("OK"));
    assert!(asked(late, question).contains("10.0.0.1"));
}

#[test]
fn who_was_told_no_members_is_not_seeded() {
    let settings = settings::parse("duke group mymaster\nduke state /state\n").unwrap();
    let secrets = Secrets {
        admin: "speak".into(),
        ..Secrets::default()
    };
    let mut duke = Managed::new(settings, secrets, None, 1, Time::default());
    let (client, now) = (ClientId(7), Time::default());
    duke.handle(now, Input::Client(client, ClientInput::Joined(address(9))));
    let mut asked = |line: &str| ask(&mut duke, client, line);
    assert_eq!(asked("AUTH operator speak"), Frame::ok());
    let (own, other) = (duke_id(&mut asked), id("b"));
    let refused = [
        "DUKE SEED 1 10.0.0.1 6379 1",
        "DUKE SEED 1 10.0.0.1 6379 1 1",
        &format!("DUKE SEED 1 10.0.0.1 6379 1 1 {other}@10.0.0.2:26379"),
    ];
    for order in refused {
        let answer = asked(order);
        assert!(matches!(answer, Frame::Error(_)), "{order}: {answer:?}");
    }
    let seed = format!("DUKE SEED 1 10.0.0.1 6379 1 1 {own}@10.0.0.1:26379");
    assert_eq!(asked(&seed), Frame::ok());
    let lists = ["DUKE NODES 2 10.0.0.1:6379", "DUKE NODES 1 10.0.0.2:6379"];
    assert_eq!(asked(lists[0]), Frame::ok());
    let late = Frame::error("STALE this Duke has version 2 of the list of data nodes");
    assert_eq!(asked(lists[1]), late);
}

fn duke_id(asked: &mut impl FnMut(&str) -> Frame) -> String {
    let reply = asked("SENTINEL MYID");
    String::from_utf8_lossy(reply.as_text().unwrap()).into_owned()
}

/// As whoever stands between this Duke and a server does, or the next pod at its address.
#[test]
fn a_server_with_a_foreign_certificate_is_told_of_and_counted() {
    let mut duke = guarded();
    for (number, now) in [(1, 10), (2, 5_000)] {
        duke.tick(Time::from_millis(now));
        let link = node(&duke).link.id().unwrap();
        let down = LinkInput::Down(LinkError::Untrusted);
        duke.handle(Time::from_millis(now), Input::Link(link, down));
        let refusal = node(&duke).link.refusal.as_deref().unwrap_or_default();
        assert!(refusal.contains("certificate"), "{refusal}");
        assert_eq!(duke.strangers.called, number);
    }
}
