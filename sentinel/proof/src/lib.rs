//! Mutual challenge-response authentication with a shared password, which is never sent. Dukes and agents use it.
//!
//! ```text
//!  initiator                                     responder
//!    DUKE CHALLENGE user name nonce  ─────────▶
//!                                    ◀─────────  [name, nonce]
//!    DUKE PROVE proof …              ─────────▶
//!                                    ◀─────────  proof, or -WRONGPASS
//! ```
//!
//! A proof is an HMAC, keyed with the password, of everything that identifies the exchange: the proving side, the group, the
//! user, and both sides' names and nonces. It cannot be replayed on another connection, to another Duke or in another group,
//! or be reflected to its sender.
//!
//! The initiator proves first, so a client that merely connects gets no proof to guess passwords against. The initiator may
//! pipeline requests after its proof, but must trust no reply until it has verified the responder's proof.
//!
//! The crate does no I/O and generates no random numbers: callers supply the nonces. The exchange does not detect an attacker
//! who relays all traffic between the two sides. Only encryption protects against that.

#![cfg_attr(
    not(test),
    deny(
        clippy::arithmetic_side_effects,
        clippy::as_conversions,
        clippy::indexing_slicing
    )
)]

#[cfg(test)]
mod tests;
pub mod ticket;

use std::fmt;

use duke_resp::Frame;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

/// The maximum length of a party's name, in bytes.
const NAME_BYTES_MAX: usize = 64;

/// An unpredictable number that is used once.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Nonce(pub u128);

impl Nonce {
    /// Reads exactly 32 hexadecimal digits.
    fn read(text: &str) -> Option<Self> {
        let digits = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let number = u128::from_str_radix(text, 16).ok();
        number.filter(|_| digits).map(Self)
    }
}

impl fmt::Display for Nonce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// The user that the initiator authenticates as, which selects the password that both sides must know.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum User {
    /// The agent of a data server.
    Agent,
    /// Another Duke.
    Duke,
}

impl User {
    /// The user's name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Agent => "agent",
            Self::Duke => "duke",
        }
    }

    fn read(name: &str) -> Option<Self> {
        [Self::Agent, Self::Duke]
            .into_iter()
            .find(|user| user.name() == name)
    }
}

/// A side of the exchange.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Side {
    /// The side that opened the connection.
    Initiator,
    /// The side that accepted the connection.
    Responder,
}

/// The name and nonce that one side sends.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Party {
    /// A Duke's ID, or the address of an agent's server.
    pub name: String,
    /// The nonce that binds the other side's proof to this exchange.
    pub nonce: Nonce,
}

impl Party {
    /// Returns `None` if the name or the nonce is malformed.
    fn read(name: &str, nonce: &str) -> Option<Self> {
        let is_name = (1..=NAME_BYTES_MAX).contains(&name.len())
            && name.bytes().all(|b| b.is_ascii_graphic());
        let nonce = Nonce::read(nonce).filter(|_| is_name)?;
        let name = name.to_owned();
        Some(Self { name, nonce })
    }

    /// The `DUKE CHALLENGE` command with which the initiator begins.
    #[must_use]
    pub fn challenge(&self, user: User) -> [String; 5] {
        let Self { name, nonce } = self;
        let words = ["DUKE", "CHALLENGE", user.name(), name, &nonce.to_string()];
        words.map(str::to_owned)
    }

    /// Parses the arguments of `DUKE CHALLENGE`.
    #[must_use]
    pub fn challenged(user: &str, name: &str, nonce: &str) -> Option<(User, Self)> {
        Some((User::read(user)?, Self::read(name, nonce)?))
    }

    /// The responder's reply to `DUKE CHALLENGE`.
    #[must_use]
    pub fn answer(&self) -> Frame {
        let name = Frame::bulk(self.name.clone());
        Frame::Array(vec![name, Frame::bulk(self.nonce.to_string())])
    }

    /// Parses the reply to `DUKE CHALLENGE`.
    #[must_use]
    pub fn answered(reply: &Frame) -> Option<Self> {
        let [name, nonce] = reply.as_array()? else {
            return None;
        };
        Self::read(text(name)?, text(nonce)?)
    }
}

fn text(frame: &Frame) -> Option<&str> {
    std::str::from_utf8(frame.as_text()?).ok()
}

/// The values that both sides know once they have exchanged nonces.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Exchange {
    /// The group's name.
    pub group: String,
    /// The user that the initiator authenticates as.
    pub user: User,
    /// The side that opened the connection.
    pub initiator: Party,
    /// The side that accepted the connection.
    pub responder: Party,
}

impl Exchange {
    /// The initiator's `DUKE PROVE` command. It has one proof per password, because the responder may know only one of them.
    #[must_use]
    pub fn prove(&self, passwords: &[&str]) -> Vec<String> {
        let proofs = passwords
            .iter()
            .map(|password| self.proof(Side::Initiator, password));
        let command = ["DUKE", "PROVE"].map(str::to_owned);
        command.into_iter().chain(proofs).collect()
    }

    /// The proof that `side` knows `password`.
    #[must_use]
    pub fn proof(&self, side: Side, password: &str) -> String {
        write_proof(self.mac(side, password).finalize().into_bytes().into())
    }

    /// The first of these passwords that matches the proof of `side`. An empty password never matches.
    #[must_use]
    pub fn proven<'a>(&self, side: Side, passwords: &[&'a str], proof: &str) -> Option<&'a str> {
        let proof = read_proof(proof)?;
        passwords.iter().copied().find(|password| {
            // The comparison takes constant time.
            !password.is_empty() && self.mac(side, password).verify_slice(&proof).is_ok()
        })
    }

    /// Whether the reply to `DUKE PROVE` is a valid proof of the responder.
    #[must_use]
    pub fn is_proven_by(&self, reply: &Frame, passwords: &[&str]) -> bool {
        let proof = text(reply).unwrap_or_default();
        self.proven(Side::Responder, passwords, proof).is_some()
    }

    fn mac(&self, side: Side, password: &str) -> Hmac<Sha256> {
        let side = match side {
            Side::Initiator => "initiator",
            Side::Responder => "responder",
        };
        let nonces = [&self.initiator, &self.responder].map(|party| party.nonce.to_string());
        let [initiators, responders] = &nonces;
        let mut mac = keyed(password.as_bytes());
        for field in [
            side,
            &self.group,
            self.user.name(),
            &self.initiator.name,
            initiators,
            &self.responder.name,
            responders,
        ] {
            // The length prefix keeps the boundaries between fields unambiguous.
            mac.update(format!("{}:{field}", field.len()).as_bytes());
        }
        mac
    }
}

/// The passwords in a file, one per line. All are valid, and the first is used to log in.
pub fn passwords(file: &str) -> impl Iterator<Item = &str> {
    file.lines().filter(|line| !line.is_empty())
}

/// A digest of 16 hexadecimal digits, which lets two holders compare passwords without revealing them. Use it only for passwords
/// that cannot be guessed.
#[must_use]
pub fn fingerprint(passwords: &[&str]) -> String {
    let mut mac = keyed(b"fingerprint of passwords");
    for password in passwords {
        mac.update(format!("{}:{password}", password.len()).as_bytes());
    }
    let mut text = write_proof(mac.finalize().into_bytes().into());
    text.truncate(16);
    text
}

fn keyed(key: &[u8]) -> Hmac<Sha256> {
    Hmac::new_from_slice(key).unwrap_or_else(|_| unreachable!("an HMAC takes a key of any length"))
}

/// Writes 64 hexadecimal digits.
fn write_proof(bytes: [u8; 32]) -> String {
    let (halves, _) = bytes.as_chunks();
    let digits = |half: &[u8; 16]| Nonce(u128::from_be_bytes(*half)).to_string();
    halves.iter().map(digits).collect()
}

/// Reads exactly 64 hexadecimal digits.
fn read_proof(text: &str) -> Option<[u8; 32]> {
    let (high, low) = text.split_at_checked(32)?;
    let mut bytes = [0; 32];
    let halves = [Nonce::read(high)?, Nonce::read(low)?].map(|half| half.0.to_be_bytes());
    bytes.copy_from_slice(halves.as_flattened());
    Some(bytes)
}
