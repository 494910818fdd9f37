//! The passwords a Duke needs; never printed.

use std::{
    collections::BTreeSet,
    fmt::{self, Write as _},
};

use sha2::{Digest as _, Sha256};

/// Passwords of a closed group. Each may be several, one a line: all of them are valid, and the first is tried first.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct Secrets {
    /// Of user `duke` at the data nodes.
    pub data: String,
    /// Of user `operator` at this Duke, who may do everything.
    pub admin: String,
    /// Among Dukes, user `duke`.
    pub peer: String,
    /// Of user `agent` at this Duke, who may ask for a hand-over; empty if there is no such user.
    pub agent: String,
    /// Of those who ask for the master: SHA-256 hashes, 64 hexadecimal digits each, after `USER ` unless they are for
    /// `default`. Anybody may ask if there is no such list, and nobody if it is empty.
    pub clients: Option<BTreeSet<String>>,
}

impl Secrets {
    /// What tells these passwords from others, but for those of clients.
    #[must_use]
    pub fn fingerprint(&self) -> String {
        let Self {
            data,
            admin,
            peer,
            agent,
            clients: _,
        } = self;
        duke_proof::fingerprint(&[data, admin, peer, agent])
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}

/// A password's SHA-256, as ACL rules and lists of clients have it: 64 hexadecimal digits.
pub(crate) fn digest(password: impl AsRef<[u8]>) -> String {
    let digest = Sha256::digest(password);
    digest.iter().fold(String::new(), |mut text, byte| {
        // Writing to a String cannot fail.
        let _ok = write!(text, "{byte:02x}");
        text
    })
}
