//! How two who know the same password prove that to each other, without saying it.
//!
//! ```text
//!  initiator                                     responder
//!    DUKE CHALLENGE user name nonce  ─────────▶
//!                                    ◀─────────  [name, nonce]
//!    DUKE PROVE proof …              ─────────▶
//!                                    ◀─────────  proof, or -WRONGPASS
//! ```
//!
//! A proof is an HMAC with the password as its key, over everything that tells this exchange from all
//! others: who proves, the group, the user, and both sides' names and nonces. So it is worth nothing on
//! another connection, to another Duke, in another group, or sent back to whoever made it.
//!
//! The initiator proves first: whoever only knocks at a Duke gets no proof by which passwords could be
//! tried. It may send its questions right behind its own proof, as long as it believes no answer before
//! the responder has proved itself, too.
//!
//! Does no input or output and draws no random numbers: nonces come from whoever takes part. Whoever passes
//! on everything between two who prove themselves is not noticed; against that only encryption helps.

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

/// The longest name, in bytes.
const NAME_BYTES_MAX: usize = 64;

/// A number that nobody can foresee and that is used once.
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

/// As whom the initiator wants to be known, which decides whose password both sides have to know.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum User {
    /// The agent beside a data server.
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

/// Who proves something.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Side {
    /// Whoever connected.
    Initiator,
    /// Whoever was connected to.
    Responder,
}

/// What one side says of itself.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Party {
    /// A Duke's id, or the address of an agent's server.
    pub name: String,
    /// Its nonce, which makes the other side's proof one for this exchange.
    pub nonce: Nonce,
}

impl Party {
    /// Reads what somebody says of itself; nothing if that is not well-formed.
    fn read(name: &str, nonce: &str) -> Option<Self> {
        let is_name = (1..=NAME_BYTES_MAX).contains(&name.len())
            && name.bytes().all(|b| b.is_ascii_graphic());
        let nonce = Nonce::read(nonce).filter(|_| is_name)?;
        let name = name.to_owned();
        Some(Self { name, nonce })
    }

    /// The command by which the initiator begins.
    #[must_use]
    pub fn challenge(&self, user: User) -> [String; 5] {
        let Self { name, nonce } = self;
        let words = ["DUKE", "CHALLENGE", user.name(), name, &nonce.to_string()];
        words.map(str::to_owned)
    }

    /// Reads the arguments of that command.
    #[must_use]
    pub fn challenged(user: &str, name: &str, nonce: &str) -> Option<(User, Self)> {
        Some((User::read(user)?, Self::read(name, nonce)?))
    }

    /// The responder's answer to it.
    #[must_use]
    pub fn answer(&self) -> Frame {
        let name = Frame::bulk(self.name.clone());
        Frame::Array(vec![name, Frame::bulk(self.nonce.to_string())])
    }

    /// Reads that answer.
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

/// Everything both sides know once they have told each other their nonces.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Exchange {
    /// The group's name.
    pub group: String,
    /// As whom the initiator wants to be known.
    pub user: User,
    /// Whoever connected.
    pub initiator: Party,
    /// Whoever was connected to.
    pub responder: Party,
}

impl Exchange {
    /// The command by which the initiator proves that it knows one of these passwords, whichever of them the
    /// responder knows, too.
    #[must_use]
    pub fn prove(&self, passwords: &[&str]) -> Vec<String> {
        let proofs = passwords
            .iter()
            .map(|password| self.proof(Side::Initiator, password));
        let command = ["DUKE", "PROVE"].map(str::to_owned);
        command.into_iter().chain(proofs).collect()
    }

    /// What `side` says to prove that it knows `password`.
    #[must_use]
    pub fn proof(&self, side: Side, password: &str) -> String {
        write_proof(self.mac(side, password).finalize().into_bytes().into())
    }

    /// The first of these passwords that `side` has proved to know. An empty one is none.
    #[must_use]
    pub fn proven<'a>(&self, side: Side, passwords: &[&'a str], proof: &str) -> Option<&'a str> {
        let proof = read_proof(proof)?;
        passwords.iter().copied().find(|password| {
            // In a time that does not depend on where they differ.
            !password.is_empty() && self.mac(side, password).verify_slice(&proof).is_ok()
        })
    }

    /// Whether the responder's answer to the initiator's proof is a proof, too.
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
            // With its length before it no field can pass for the end of another one.
            mac.update(format!("{}:{field}", field.len()).as_bytes());
        }
        mac
    }
}

/// The passwords in a file, one a line: all are valid, and the first is the one to log in with.
pub fn passwords(file: &str) -> impl Iterator<Item = &str> {
    file.lines().filter(|line| !line.is_empty())
}

/// What tells these passwords from others, for whoever knows them, without telling them: 16 hexadecimal digits. Only for
/// passwords that nobody can guess.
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
