//! Strangers at a Duke of a closed group who would like to pass for another Duke.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use duke_proof::{Exchange, Nonce, Party, Side, User};
use duke_resp::Frame;
use duke_testkit::managed::PEER_PASSWORD as PASSWORD;
use duke_testkit::wire::Wire;

use crate::unharmed;
use crate::victim::{PATIENCE, Victim};

#[test]
fn challenges_and_guesses_without_end_let_nobody_in_and_keep_nobody_waiting() {
    let duke = Victim::managed_duke("guesses", "");
    let (nonce, proof) = (Nonce(7), "0".repeat(64));
    let one = format!(
        "DUKE CHALLENGE duke {} {nonce}\r\nDUKE PROVE {proof} {proof}\r\nDUKE PROVE {proof}\r\n",
        "x".repeat(64)
    );
    let many = one.repeat(200) + "DUKE RECOVER 1\r\n";
    let mut strangers: Vec<TcpStream> = (0..8).map(|_| duke.send(many.as_bytes())).collect();
    unharmed(&duke);
    for stranger in &mut strangers {
        stranger.write_all(b"QUIT\r\n").unwrap();
        let mut said = String::new();
        stranger.read_to_string(&mut said).unwrap();
        assert_eq!(said.matches("-WRONGPASS").count(), 200);
        assert!(
            said.ends_with("'duke|recover' command\r\n+OK\r\n"),
            "{said}"
        );
    }
    unharmed(&duke);
}

/// An exchange with a Duke that is about to end.
fn begun(duke: &Victim, name: &str) -> (Wire, Exchange) {
    let mut wire = Wire::connect(duke.address(), PATIENCE).unwrap();
    let (name, nonce) = (name.to_owned(), Nonce(7));
    let initiator = Party { name, nonce };
    let words = initiator.challenge(User::Duke);
    let reply = wire.ask(&words.each_ref().map(String::as_str)).unwrap();
    let exchange = Exchange {
        group: "mymaster".to_owned(),
        user: User::Duke,
        initiator,
        responder: Party::answered(&reply).unwrap(),
    };
    (wire, exchange)
}

#[test]
fn a_proof_that_was_overheard_opens_no_other_connection() {
    let duke = Victim::managed_duke("overheard", "");
    let (mut wire, exchange) = begun(&duke, "a");
    let overheard = exchange.proof(Side::Initiator, PASSWORD);
    let (mut other, later) = begun(&duke, "a");
    assert_ne!(exchange.responder.nonce, later.responder.nonce);
    let refused = |reply: Frame| {
        let text = reply.as_error().cloned().unwrap_or_default();
        text.starts_with(b"WRONGPASS")
    };
    assert!(refused(other.raw(&["DUKE", "PROVE", &overheard]).unwrap()));
    let reply = wire.ask(&["DUKE", "PROVE", &overheard]).unwrap();
    assert!(exchange.is_proven_by(&reply, &[PASSWORD]));
    wire.ask(&["DUKE", "RECOVER", "1"]).unwrap();
    // What the Duke said in turn is worth nothing at another one, or at itself.
    let (mut third, _) = begun(&duke, "a");
    let said = exchange.proof(Side::Responder, PASSWORD);
    assert!(refused(third.raw(&["DUKE", "PROVE", &said]).unwrap()));
}
