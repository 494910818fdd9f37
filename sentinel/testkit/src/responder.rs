//! A Duke's side of the mutual authentication with an agent, for mock Dukes.

use duke_proof::{Exchange, Nonce, Party, Side};
use duke_resp::Frame;

/// The state of one connection's exchange.
#[derive(Debug, Default)]
pub struct Responder(Option<Exchange>);

impl Responder {
    /// The reply of a Duke that has this password, or `None` if the command is not part of the exchange.
    pub fn answer(&mut self, words: &[String], password: &str) -> Option<Frame> {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        match words[..] {
            ["DUKE", "CHALLENGE", user, name, nonce] => {
                let (user, initiator) = Party::challenged(user, name, nonce)?;
                let (name, nonce) = ("d".repeat(40), Nonce(7));
                let responder = Party { name, nonce };
                let answer = responder.answer();
                let group = "mymaster".to_owned();
                self.0 = Some(Exchange {
                    group,
                    user,
                    initiator,
                    responder,
                });
                Some(answer)
            }
            ["DUKE", "PROVE", proof] => {
                let exchange = self.0.take()?;
                let known = exchange.proven(Side::Initiator, &[password], proof);
                Some(known.map_or_else(
                    || Frame::error("WRONGPASS this proves no password that is known here"),
                    |known| Frame::bulk(exchange.proof(Side::Responder, known)),
                ))
            }
            _ => None,
        }
    }
}
