//! Somebody else is where a Duke was: what the others say there, and what they believe of the answers.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use anyhow::{Context as _, ensure};
use duke_proof::{Exchange, Nonce, Party, Side, User};
use duke_resp::{Bytes, BytesMut, Frame, Protocol, RequestDecoder, RequestLimit, encode};

use crate::wire::text;
use crate::world::{Duke, OPERATOR_PASSWORD, PEER_PASSWORD, World, wait_for};

/// What it tries, one connection after the other.
#[derive(Clone, Copy, Debug)]
enum Attempt {
    /// Agrees to everything.
    Agrees,
    /// Says that it is the Duke that was there, and agrees to the rest.
    Names,
    /// Says so, and sends back the proof it is given.
    Reflects,
    /// Says so, and gives a proof of another password.
    Guesses,
}

const ATTEMPTS: [Attempt; 4] = [
    Attempt::Agrees,
    Attempt::Names,
    Attempt::Reflects,
    Attempt::Guesses,
];

/// Everything that was said on one connection.
type Heard = (Attempt, Vec<u8>);

/// Answers at `address`, in the name of the Duke `id`.
fn impostor(address: SocketAddr, id: &str) -> Receiver<Heard> {
    let listener = wait_for("the address to be free", || Ok(TcpListener::bind(address)?));
    let (sender, heard) = channel();
    let id = id.to_owned();
    thread::spawn(move || {
        for attempt in ATTEMPTS.into_iter().cycle() {
            let Ok((stream, _)) = listener.accept() else {
                return;
            };
            let (id, sender) = (id.clone(), sender.clone());
            thread::spawn(move || talk(stream, attempt, &id, &sender));
        }
    });
    heard
}

fn talk(mut stream: TcpStream, attempt: Attempt, id: &str, heard: &Sender<Heard>) {
    let mut said = Vec::new();
    let mut decoder = RequestDecoder::new(RequestLimit::default());
    let mut buffer = BytesMut::new();
    let mut exchange = None;
    let mut chunk = [0; 4096];
    while let Ok(read @ 1..) = stream.read(&mut chunk) {
        said.extend_from_slice(&chunk[..read]);
        buffer.extend_from_slice(&chunk[..read]);
        let mut answers = BytesMut::new();
        while let Ok(Some(words)) = decoder.decode(&mut buffer) {
            let reply = answer(attempt, id, &words, &mut exchange);
            encode(&reply, Protocol::Resp2, &mut answers);
        }
        if stream.write_all(&answers).is_err() {
            break;
        }
    }
    // The test may have seen enough.
    drop(heard.send((attempt, said)));
}

fn answer(attempt: Attempt, id: &str, words: &[Bytes], exchange: &mut Option<Exchange>) -> Frame {
    let words: Vec<&str> = words
        .iter()
        .map(|word| std::str::from_utf8(word).unwrap())
        .collect();
    match (attempt, &words[..]) {
        (Attempt::Agrees, _) => Frame::ok(),
        (_, ["DUKE", "CHALLENGE", user, name, nonce]) => {
            let (user, initiator) = Party::challenged(user, name, nonce).unwrap();
            assert_eq!(user, User::Duke);
            let (name, nonce) = (id.to_owned(), Nonce(7));
            let responder = Party { name, nonce };
            let answer = responder.answer();
            *exchange = Some(Exchange {
                group: "mymaster".to_owned(),
                user,
                initiator,
                responder,
            });
            answer
        }
        (Attempt::Reflects, ["DUKE", "PROVE", proof]) => Frame::bulk((*proof).to_owned()),
        (Attempt::Guesses, ["DUKE", "PROVE", _]) => {
            let exchange = exchange.take().unwrap();
            Frame::bulk(exchange.proof(Side::Responder, "guess"))
        }
        (_, ["SENTINEL", ..]) => Frame::Array(vec![
            Frame::Integer(1),
            Frame::bulk(id.to_owned()),
            Frame::Integer(99),
        ]),
        _ => Frame::ok(),
    }
}

/// How often a Duke has written that it does not take whoever is there for this one.
pub(crate) fn refused(duke: &Duke, id: &str) -> usize {
    let log = duke.log();
    let lines = log.lines().filter(|line| line.contains("a peer rejects"));
    lines.filter(|line| line.contains(id)).count()
}

#[test]
fn whoever_is_where_a_duke_was_learns_no_password_and_counts_for_nothing() {
    let mut world = World::seeded("impostor");
    let old = world.nodes[0].address();
    let (id, address) = (world.dukes[2].id(), world.dukes[2].address());
    world.dukes[2].process.kill();
    let heard = impostor(address, &id);
    let secrets = [PEER_PASSWORD, OPERATOR_PASSWORD].map(str::as_bytes);
    for _ in 0..3 * ATTEMPTS.len() {
        let (attempt, said) = heard.recv().unwrap();
        let text = String::from_utf8_lossy(&said);
        assert!(text.contains("CHALLENGE"), "{attempt:?}: {text}");
        let proves = !matches!(attempt, Attempt::Agrees);
        assert_eq!(text.contains("PROVE"), proves, "{attempt:?}: {text}");
        for secret in secrets {
            let tells = said.windows(secret.len()).any(|part| part == secret);
            assert!(!tells, "{attempt:?}: {text}");
        }
    }
    wait_for("the impostor to be taken for nobody", || {
        let status = world.dukes[0].ask(&["DUKE", "STATUS"])?;
        let pairs = status.as_array().unwrap_or_default().chunks_exact(2);
        let members = pairs.filter(|pair| text(&pair[0]) == "members");
        let rows = members.filter_map(|pair| pair[1].as_array()).flatten();
        let mut rows = rows.map(|row| row.as_array().unwrap_or_default());
        let row = rows.find(|row| text(&row[0]) == id).context("no row")?;
        let (state, reason) = (text(&row[3]), text(&row[5]));
        ensure!(state == "down" && reason.starts_with("ERR "), "{row:?}");
        Ok(())
    });
    // Two of three are a majority, and a third vote would be one too many for none of them.
    world.node(old).process.kill();
    let new = world.next_master(old);
    world.node(old).restart();
    for duke in &world.dukes[..2] {
        wait_for("both to agree", || {
            ensure!(duke.master()? == Some(new), "not yet");
            Ok(())
        });
        assert_eq!(refused(duke, &id), 1, "one line is enough");
    }
}

#[test]
fn a_duke_with_another_password_is_told_of_once_and_otherwise_absent() {
    let mut world = World::seeded("other-password");
    world.dukes[2].process.kill();
    world.dukes[2].set_password("peer", "another");
    world.dukes[2].restart();
    let id = world.dukes[2].id();
    wait_for("both sides to notice", || {
        let (ours, theirs) = (world.dukes[0].id(), &world.dukes[2]);
        ensure!(refused(&world.dukes[0], &id) == 1, "it is let in");
        ensure!(refused(theirs, &ours) == 1, "it lets us in");
        Ok(())
    });
    // It comes again and again, without a word about it.
    let old = world.nodes[0].address();
    world.node(old).process.kill();
    world.next_master(old);
    assert_eq!(refused(&world.dukes[0], &id), 1);
    world.dukes[2].process.kill();
    world.dukes[2].set_password("peer", PEER_PASSWORD);
    world.dukes[2].restart();
    world.node(old).restart();
    let new = world.next_master(old);
    world.settled(new);
}
