//! Generates, recovers and rotates the passwords of a group's system users.
//!
//! A password is generated once and then kept, even if the Secret is edited. Running servers still use the old value, so
//! adopting another would lock out the whole group. The Secret therefore holds each password twice: under its own key, and
//! in a list of all active passwords.

use std::{collections::BTreeMap, fmt};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;

use self::written::first_line;
use super::{
    Identity,
    rotation::{NextStage, Rotation, Stage},
};
use crate::{
    api::access::ClientAccess,
    render::{client, hash::hex},
};

pub(super) mod written;

pub use self::written::{IN_FORCE_JSON, Written};

/// How many random bytes [`Passwords::complete`] takes.
pub const RANDOM_BYTES: usize = BYTES * Identity::ALL.len();
/// The number of random bytes in one password.
const BYTES: usize = 32;

/// The sources of existing passwords, in order of precedence.
#[derive(Clone, Copy, Default)]
pub struct Known<'a> {
    /// The passwords that this operator is already using.
    pub in_use: Option<&'a Passwords>,
    /// The content of the users Secret.
    pub users: Option<&'a Written<'a>>,
    /// The Secret with the generated client password.
    pub client: Option<&'a Secret>,
}

impl fmt::Debug for Known<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Known")
    }
}

/// The passwords of a Pipeline's system users. `Debug` output omits them.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct Passwords {
    /// The password with which each user logs in.
    present: BTreeMap<Identity, String>,
    /// The state of the rotation, including the other passwords that are valid during it.
    rotation: Rotation,
}

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Passwords({:?})", self.rotation.stage)
    }
}

impl Passwords {
    /// Takes the passwords that are in use, then those in the Secrets, and generates the rest from `random`.
    ///
    /// A value that would need quoting in a configuration file is replaced by a new password. A Secret with a later
    /// rotation revision overrides the passwords in use, because another operator has advanced the rotation.
    #[must_use]
    pub fn complete(known: Known<'_>, random: &[u8; RANDOM_BYTES]) -> Self {
        let Known {
            in_use,
            users,
            client,
        } = known;
        let rotation = users.map(|it| Rotation::of(it.secret));
        let rotation = rotation.unwrap_or_default();
        let in_use = in_use.filter(|mine| mine.rotation.revision >= rotation.revision);
        let told = client.and_then(|client| first_line(client, client::PASSWORD));
        let from_secrets = |identity: Identity| {
            if identity != Identity::Client {
                return users?.password(identity.key());
            }
            let known = users.and_then(|it| it.client_password(told.as_deref()));
            known.or_else(|| told.clone())
        };
        let known = |identity: Identity| {
            let present = in_use.and_then(|passwords| passwords.present.get(&identity));
            present.cloned().or_else(|| from_secrets(identity))
        };
        let made = made(random);
        let present = made.map(|(who, made)| (who, known(who).unwrap_or(made)));
        Self {
            present: present.collect(),
            rotation: in_use.map_or(rotation, |mine| mine.rotation.clone()),
        }
    }

    /// The keys of the Secret whose password is missing or differs from these.
    #[must_use]
    pub fn keys_that_differ(&self, present: &Written<'_>) -> Vec<&'static str> {
        let held = |key: &str| Some(present.secret.data.as_ref()?.get(key)?.0.as_slice());
        // A user that the Secret does not mention at all is new in this version of the operator.
        let is_known = |key: &str| held(key).is_some() || present.password(key).is_some();
        let identities = self.present.keys().copied();
        identities
            .filter(|identity| is_known(identity.key()))
            .filter(|identity| held(identity.key()) != Some(self.text(*identity).as_bytes()))
            .map(Identity::key)
            .collect()
    }

    /// The password with which a user logs in.
    #[must_use]
    pub fn of(&self, identity: Identity) -> &str {
        self.present.get(&identity).map_or("", String::as_str)
    }

    /// The user's second valid password, during a rotation.
    #[must_use]
    pub fn other(&self, identity: Identity) -> Option<&str> {
        self.rotation.other(identity)
    }

    /// All valid passwords of a user, starting with the one to log in with.
    #[must_use]
    pub fn valid(&self, identity: Identity) -> Vec<&str> {
        let present = self.present.get(&identity).map(String::as_str);
        present.into_iter().chain(self.other(identity)).collect()
    }

    /// The password hashes that servers must accept for a user.
    #[must_use]
    pub fn access(&self, identity: Identity) -> ClientAccess {
        client::access(self.valid(identity))
    }

    /// The content of the user's key in the Secret.
    #[must_use]
    pub fn text(&self, identity: Identity) -> String {
        if identity.may_have_lines() {
            self.valid(identity).join("\n")
        } else {
            self.of(identity).to_owned()
        }
    }

    /// The state of the rotation.
    #[must_use]
    pub fn rotation(&self) -> &Rotation {
        &self.rotation
    }

    /// The passwords after advancing the rotation to `next`. New passwords are generated from `random`.
    #[must_use]
    pub fn at(&self, next: &NextStage, random: &[u8; RANDOM_BYTES], now: Timestamp) -> Self {
        let (mut present, mut rotation) = (self.present.clone(), self.rotation.next(next));
        let is_changed = |who: Identity| who != Identity::Client || rotation.is_for_clients();
        let mut others = Vec::new();
        match next {
            NextStage::Spreading { .. } => {
                others.extend(made(random).filter(|(who, _)| is_changed(*who)));
            }
            NextStage::Switched => {
                for (who, password) in present.iter_mut().filter(|(who, _)| is_changed(**who)) {
                    if let Some(new) = self.other(*who) {
                        others.push((*who, std::mem::replace(password, new.to_owned())));
                    }
                }
            }
            NextStage::Dropping | NextStage::Resting => {}
        }
        let is_new = others.iter().any(|(who, _)| *who == Identity::Client);
        rotation.set_others(others);
        if is_new {
            // The old password's last day begins only once clients can read the new one.
            rotation.clients_are_told();
        } else if let Some(former) = self.other(Identity::Client) {
            rotation.keep_clients(former, now);
        }
        Self { present, rotation }
    }

    /// Drops the previous client password if it has expired.
    #[must_use]
    pub fn without_expired(mut self, now: Timestamp) -> Self {
        if self.rotation.has_expired(now) {
            self.rotation.forget_clients();
        }
        self
    }

    /// The fingerprint that a Duke reports once it has these passwords. See [`duke_core::Secrets::fingerprint`].
    #[must_use]
    pub fn fingerprint_at_dukes(&self) -> String {
        let secrets = duke_core::Secrets {
            data: self.text(Identity::Duke),
            admin: self.text(Identity::Operator),
            peer: self.text(Identity::Peer),
            agent: self.text(Identity::Agent),
            clients: None,
        };
        secrets.fingerprint()
    }

    /// The fingerprint that an agent reports once it has these passwords.
    #[must_use]
    pub fn fingerprint_at_agents(&self) -> String {
        duke_proof::fingerprint(&self.valid(Identity::Agent))
    }

    /// Whether no rotation is in progress.
    #[must_use]
    pub fn are_at_rest(&self) -> bool {
        self.rotation.stage == Stage::Resting
    }
}

/// Generates a new password for every identity.
fn made(random: &[u8; RANDOM_BYTES]) -> impl Iterator<Item = (Identity, String)> {
    let made = Identity::ALL.into_iter().zip(random.chunks(BYTES));
    made.map(|(who, bytes)| (who, hex(bytes)))
}

#[cfg(test)]
mod tests;
