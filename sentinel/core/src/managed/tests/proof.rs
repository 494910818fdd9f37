//! Two Dukes prove themselves to each other, and strangers and impostors try to pass for one.

use duke_proof::{Exchange, Nonce, Party, Side, User};

use super::{login::*, *};
use crate::managed::session::Right;

const PASSWORD: &str = "mellon";

/// A connection from the Duke `a` to the address of `b` stands; how `a` began.
fn challenged(duke: &mut Managed) -> (LinkId, RequestId, Party) {
    let link = duke.peers[&id("b")].link.id().unwrap();
    drain(duke);
    duke.handle(Time::from_millis(5), Input::Link(link, LinkInput::Up));
    let said = said(&drain(duke), link);
    let [(request, words)] = &said[..] else {
        panic!("something else is said, too: {said:?}");
    };
    let words: Vec<&str> = words.split(' ').collect();
    let ["DUKE", "CHALLENGE", user, name, nonce] = words[..] else {
        panic!("something else is said: {words:?}");
    };
    let (user, party) = Party::challenged(user, name, nonce).unwrap();
    assert_eq!((user, &party.name), (User::Duke, &id("a")));
    (link, *request, party)
}

/// Somebody at the address of `b` answered that it is `name`; what `a` says then.
fn answered(
    duke: &mut Managed,
    link: LinkId,
    request: RequestId,
    name: &str,
) -> Vec<(RequestId, String)> {
    let party = party(name, 7);
    reply(duke, 5, link, request, party.answer());
    said(&drain(duke), link)
}

fn party(name: &str, nonce: u128) -> Party {
    let (name, nonce) = (name.to_owned(), Nonce(nonce));
    Party { name, nonce }
}

fn exchange(initiator: Party, responder: Party) -> Exchange {
    Exchange {
        group: "mymaster".into(),
        user: User::Duke,
        initiator,
        responder,
    }
}

fn is_up(duke: &Managed) -> bool {
    duke.peers[&id("b")].link.up().is_some()
}

fn refusal(duke: &Managed) -> &str {
    let refusal = duke.peers[&id("b")].link.refusal.as_deref();
    refusal.unwrap_or_default()
}

#[test]
fn a_duke_counts_once_it_proved_itself_and_questions_do_not_wait_for_that() {
    let mut duke = guarded();
    let (link, request, ours) = challenged(&mut duke);
    let said = answered(&mut duke, link, request, &id("b"));
    let words: Vec<&str> = said.iter().map(|(_, words)| words.as_str()).collect();
    let [proof, name, ping, hello] = words[..] else {
        panic!("something else is said: {words:?}");
    };
    let exchange = exchange(ours, party(&id("b"), 7));
    assert_eq!(proof, exchange.prove(&[PASSWORD]).join(" "));
    assert_eq!(name, "CLIENT SETNAME sentinel-aaaaaaaa-cmd");
    assert_eq!(ping, "PING");
    assert!(hello.starts_with("PUBLISH "), "{hello}");
    assert!(!is_up(&duke), "it has yet to prove itself");
    let proof = exchange.proof(Side::Responder, PASSWORD);
    reply(&mut duke, 6, link, said[0].0, Frame::bulk(proof));
    assert!(is_up(&duke));
    reply(&mut duke, 6, link, said[2].0, Frame::simple("PONG"));
    let answered = duke.peers[&id("b")].link.answered;
    assert_eq!(answered, Time::from_millis(6));
}

#[test]
fn another_duke_than_the_one_meant_is_not_asked() {
    let mut duke = guarded();
    let (link, request, _) = challenged(&mut duke);
    assert_eq!(answered(&mut duke, link, request, &id("c")), []);
    assert!(refusal(&duke).ends_with(&id("c")), "{}", refusal(&duke));
}

#[test]
fn whoever_answers_without_the_password_is_absent() {
    type Answer = fn(&Exchange, proof: &str) -> Frame;
    let answers: [(&str, Answer); 6] = [
        ("yes to everything", |_, _| Frame::ok()),
        ("the proof it was given", |_, proof| {
            Frame::bulk(proof.to_owned())
        }),
        ("a proof of another password", |exchange, _| {
            Frame::bulk(exchange.proof(Side::Responder, "melon"))
        }),
        ("a proof of no password", |exchange, _| {
            Frame::bulk(exchange.proof(Side::Responder, ""))
        }),
        ("half a proof", |exchange, _| {
            let proof = exchange.proof(Side::Responder, PASSWORD);
            Frame::bulk(proof[..32].to_owned())
        }),
        ("the proof of an earlier exchange", |exchange, _| {
            let mut earlier = exchange.clone();
            earlier.initiator.nonce = Nonce(1);
            Frame::bulk(earlier.proof(Side::Responder, PASSWORD))
        }),
    ];
    for (what, answer) in answers {
        let mut duke = guarded();
        let (link, request, ours) = challenged(&mut duke);
        let said = answered(&mut duke, link, request, &id("b"));
        let proof = said[0].1.split(' ').next_back().unwrap();
        let exchange = exchange(ours, party(&id("b"), 7));
        reply(&mut duke, 6, link, said[0].0, answer(&exchange, proof));
        assert!(!is_up(&duke), "{what}");
        assert!(!refusal(&duke).is_empty(), "{what}");
        let outputs = drain(&mut duke);
        assert!(outputs.contains(&Output::Disconnect { link }), "{what}");
    }
}

#[test]
fn whoever_never_answers_the_challenge_is_given_up() {
    let mut duke = guarded();
    let (link, _, _) = challenged(&mut duke);
    let mut now = Time::from_millis(5);
    while duke.peers[&id("b")].link.id() == Some(link) {
        now = duke.deadline().unwrap();
        assert!(now <= Time::from_millis(2_005), "it waits for ever");
        duke.tick(now);
        drain(&mut duke);
    }
    assert_eq!(now, Time::from_millis(2_005));
}

/// Somebody who connected to a Duke.
struct Prover<'a> {
    duke: &'a mut Managed,
    client: ClientId,
}

impl<'a> Prover<'a> {
    fn new(duke: &'a mut Managed, number: u64) -> Self {
        let client = ClientId(number);
        let address = SocketAddr::from(([10, 0, 0, 9], 9));
        duke.handle(
            duke.now,
            Input::Client(client, ClientInput::Joined(address)),
        );
        Self { duke, client }
    }

    fn ask(&mut self, words: &[String]) -> Frame {
        let client = self.client;
        let words = words.iter().map(|word| Bytes::from(word.clone())).collect();
        drain(self.duke);
        let now = self.duke.now;
        self.duke
            .handle(now, Input::Client(client, ClientInput::Asked(words)));
        let outputs = drain(self.duke).into_iter();
        let mut answers = outputs.filter_map(|output| {
            if let Output::Answer { reply, .. } = output {
                Some(reply)
            } else {
                None
            }
        });
        answers.next().unwrap()
    }

    /// Challenges the Duke as `b`; the exchange that follows from its answer.
    fn challenge(&mut self) -> Exchange {
        let ours = party(&id("b"), 3);
        let reply = self.ask(&ours.challenge(User::Duke));
        exchange(ours, Party::answered(&reply).unwrap())
    }

    fn right(&self) -> Right {
        self.duke.right(self.client)
    }
}

fn is_refused(reply: &Frame) -> bool {
    reply
        .as_error()
        .is_some_and(|text| text.starts_with(b"WRONGPASS"))
}

#[test]
fn whoever_proves_itself_is_that_duke_and_is_given_a_proof_in_return() {
    let mut duke = guarded();
    let mut prover = Prover::new(&mut duke, 7);
    let exchange = prover.challenge();
    assert_eq!(exchange.responder.name, id("a"));
    assert_eq!(prover.right(), Right::Discover);
    let reply = prover.ask(&exchange.prove(&[PASSWORD]));
    assert!(exchange.is_proven_by(&reply, &[PASSWORD]));
    assert_eq!(prover.right(), Right::Peer);
    let session = prover.duke.session(prover.client);
    assert_eq!(session.peer, Some(id("b")));
}

#[test]
fn a_stranger_gets_neither_rights_nor_a_proof() {
    let mut duke = guarded();
    let mut prover = Prover::new(&mut duke, 7);
    let exchange = prover.challenge();
    assert!(is_refused(&prover.ask(&exchange.prove(&["melon"]))));
    // The challenge is spent: the right proof comes too late.
    let late = prover.ask(&exchange.prove(&[PASSWORD]));
    assert!(late.as_error().is_some() && prover.right() == Right::Discover);
    // One that was overheard is worth nothing in the next exchange.
    prover.challenge();
    assert!(is_refused(&prover.ask(&exchange.prove(&[PASSWORD]))));
    // Nor does a password in clear get anybody in.
    for (user, password) in [("duke", PASSWORD), ("agent", "")] {
        let words = ["AUTH", user, password].map(str::to_owned);
        assert!(is_refused(&prover.ask(&words)), "{user}");
    }
    assert_eq!(prover.right(), Right::Discover);
}

#[test]
fn a_group_without_agents_lets_none_in() {
    let mut duke = guarded();
    let mut prover = Prover::new(&mut duke, 7);
    let ours = party("10.0.0.1:6379", 3);
    let reply = prover.ask(&ours.challenge(User::Agent));
    let mut exchange = exchange(ours, Party::answered(&reply).unwrap());
    exchange.user = User::Agent;
    assert!(is_refused(&prover.ask(&exchange.prove(&[""]))));
}

#[test]
fn a_duke_that_is_asked_to_prove_itself_by_its_own_challenge_does_not() {
    // Whoever sits at the address of `b` connects to `a` and hands on what that says, in both directions.
    let mut duke = guarded();
    let (link, request, ours) = challenged(&mut duke);
    let mut prover = Prover::new(&mut duke, 7);
    let theirs = party(&id("b"), ours.nonce.0);
    let answer = prover.ask(&theirs.challenge(User::Duke));
    let nonce = Party::answered(&answer).unwrap().nonce.0;
    let relayed = party(&id("b"), nonce);
    reply(&mut duke, 5, link, request, relayed.answer());
    let said = said(&drain(&mut duke), link);
    let proof: Vec<String> = said[0].1.split(' ').map(str::to_owned).collect();
    let client = ClientId(7);
    let mut prover = Prover {
        duke: &mut duke,
        client,
    };
    let answer = prover.ask(&proof);
    assert!(is_refused(&answer), "{answer:?}");
    assert_eq!(prover.right(), Right::Discover);
}

#[test]
fn a_duke_speaks_for_itself_only() {
    for (speaker, heard) in [(id("b"), true), (id("c"), false)] {
        let mut duke = guarded();
        let mut prover = Prover::new(&mut duke, 7);
        let exchange = prover.challenge();
        prover.ask(&exchange.prove(&[PASSWORD]));
        let hello = format!("10.0.0.1,26380,{speaker},5,mymaster,10.0.0.1,1,0,0,0.0.0,0.0.0");
        let words = ["PUBLISH", "__sentinel__:hello", &hello].map(str::to_owned);
        prover.ask(&words);
        assert_eq!(duke.peers[&id("b")].last_hello.is_some(), heard);
    }
}
