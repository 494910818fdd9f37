//! The passwords of a Duke in managed mode. Their `Debug` output omits them, so that they cannot reach a log.

use std::{
    collections::BTreeSet,
    fmt::{self, Write as _},
};

use sha2::{Digest as _, Sha256};

/// The passwords of a managed group. Each field may hold several, one per line. All are valid, and the first is tried
/// first.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct Secrets {
    /// For the user `duke` on the data servers.
    pub data: String,
    /// For the user `operator` on this Duke, which may run every command.
    pub admin: String,
    /// For the user `duke`, with which Dukes authenticate to each other.
    pub peer: String,
    /// For the user `agent` on this Duke, which may request a switchover. Empty if there is no such user.
    pub agent: String,
    /// The SHA-256 hashes of client passwords, as 64 hexadecimal digits each. The prefix `USER ` names a user other
    /// than `default`. `None` admits every client without a password, and an empty set admits none.
    pub clients: Option<BTreeSet<String>>,
}

impl Secrets {
    /// A fingerprint that identifies these passwords, excluding the clients'.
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

/// A password's SHA-256 hash as 64 hexadecimal digits, the form used in ACL rules and in [`Secrets::clients`].
pub(crate) fn digest(password: impl AsRef<[u8]>) -> String {
    let digest = Sha256::digest(password);
    digest.iter().fold(String::new(), |mut text, byte| {
        // Writing to a String cannot fail.
        let _ok = write!(text, "{byte:02x}");
        text
    })
}
