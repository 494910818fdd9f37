//! The active passwords of managed mode, and their rotation.
//!
//! Pods see a changed Secret at different times. When all of a user's passwords are replaced at once, the previous ones
//! therefore stay valid for [`OVERLAP`], so that members do not reject each other meanwhile. Another change or a
//! restart ends that period early. Duke tries the data servers' previous passwords even after [`OVERLAP`].
//!
//! A user can also have several passwords, for a rotation in steps. A password that is removed while another one stays
//! is revoked immediately. Changes to the clients' passwords always apply immediately. No change affects connections
//! that have already logged in.

use std::{collections::BTreeSet, fmt, time::Duration};

use crate::{
    secret::{Secrets, digest},
    time::Time,
};

/// How long a replaced password stays valid. A changed Secret reaches all pods within two minutes.
const OVERLAP: Duration = Duration::from_mins(5);

/// The passwords for data servers, the operator, other Dukes, agents and clients.
#[derive(Debug)]
pub(crate) struct Passwords {
    pub(crate) data: Password,
    pub(crate) admin: Password,
    pub(crate) peer: Password,
    pub(crate) agent: Password,
    /// The hashes of the clients' passwords. `None` if clients need no password.
    clients: Option<BTreeSet<String>>,
    /// Identifies the current passwords, except the clients'.
    fingerprint: String,
}

impl Passwords {
    pub(crate) fn new(secrets: Secrets) -> Self {
        let fingerprint = secrets.fingerprint();
        let password = |text: String| Password {
            present: owned(&text),
            former: Vec::new(),
            changed: Time::default(),
        };
        Self {
            data: password(secrets.data),
            admin: password(secrets.admin),
            peer: password(secrets.peer),
            agent: password(secrets.agent),
            clients: secrets.clients,
            fingerprint,
        }
    }

    /// Identifies the passwords that were loaded last, for `DUKE STATUS`.
    pub(crate) fn fingerprint(&self) -> &str {
        &self.fingerprint
    }

    /// Whether clients must authenticate.
    pub(crate) fn are_asked_of_clients(&self) -> bool {
        self.clients.is_some()
    }

    /// Whether a client may log in with these credentials. As in Redis, `default` may use any password if none is
    /// required.
    pub(crate) fn admit(&self, user: &str, password: &[u8]) -> bool {
        let is_default = user == "default";
        self.clients.as_ref().map_or(is_default, |lines| {
            let hash = digest(password);
            lines.contains(&format!("{user} {hash}")) || (is_default && lines.contains(&hash))
        })
    }

    /// Loads new passwords. Existing connections are not affected.
    pub(crate) fn change(&mut self, now: Time, secrets: Secrets) {
        self.fingerprint = secrets.fingerprint();
        self.data.change(now, &secrets.data);
        self.admin.change(now, &secrets.admin);
        self.peer.change(now, &secrets.peer);
        self.agent.change(now, &secrets.agent);
        self.clients = secrets.clients;
    }
}

/// One user's password, or several that are all valid.
pub(crate) struct Password {
    /// The current passwords, with the preferred one first.
    present: Vec<String>,
    /// The previous passwords, if the last change replaced all of them.
    former: Vec<String>,
    changed: Time,
}

fn owned(file: &str) -> Vec<String> {
    duke_proof::passwords(file).map(str::to_owned).collect()
}

impl Password {
    /// The current and previous passwords, regardless of [`OVERLAP`].
    pub(crate) fn all(&self) -> impl Iterator<Item = &str> {
        self.present.iter().chain(&self.former).map(String::as_str)
    }

    /// The passwords that are valid at `now`, with the current ones first.
    pub(crate) fn accepted(&self, now: Time) -> Vec<&str> {
        let overlaps = now.since(self.changed) < OVERLAP;
        let former = self.former.iter().filter(|_| overlaps);
        self.present
            .iter()
            .chain(former)
            .map(String::as_str)
            .collect()
    }

    fn change(&mut self, now: Time, text: &str) {
        let present = owned(text);
        if self.present == present {
            return;
        }
        let before = std::mem::replace(&mut self.present, present);
        // If a password was kept, members can still use that one, and the others were removed deliberately.
        let overlaps = before
            .iter()
            .any(|password| self.present.contains(password));
        self.former = if overlaps { Vec::new() } else { before };
        self.changed = now;
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Password").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secrets(peer: &str, agent: &str) -> Secrets {
        Secrets {
            peer: peer.to_owned(),
            agent: agent.to_owned(),
            ..Secrets::default()
        }
    }

    #[test]
    fn a_clients_password_is_valid_only_for_its_user() {
        let lines = [digest("data"), format!("sentinel {}", digest("watch"))];
        let listed = Passwords::new(Secrets {
            clients: Some(lines.into()),
            ..Secrets::default()
        });
        let open = Passwords::new(Secrets::default());
        for (user, password, expected) in [
            ("default", "data", [true, true]),
            ("default", "watch", [false, true]),
            ("sentinel", "watch", [true, false]),
            ("sentinel", "data", [false, false]),
            ("operator", "watch", [false, false]),
        ] {
            let found = [&listed, &open].map(|it| it.admit(user, password.as_bytes()));
            assert_eq!(found, expected, "{user} {password}");
        }
    }

    #[test]
    fn the_one_before_is_taken_for_five_minutes_more() {
        let minute = |count: u64| Time::from_millis(count * 60_000);
        let mut passwords = Passwords::new(secrets("old", ""));
        assert_eq!(passwords.peer.accepted(minute(0)), ["old"]);
        assert!(passwords.agent.accepted(minute(0)).is_empty());
        passwords.change(minute(9), secrets("new", ""));
        // Somebody reads them again, and finds that another user's has changed, too.
        passwords.change(minute(10), secrets("new", "agent"));
        assert_eq!(passwords.peer.accepted(minute(13)), ["new", "old"]);
        assert_eq!(passwords.agent.accepted(minute(13)), ["agent"]);
        assert_eq!(passwords.peer.accepted(minute(14)), ["new"]);
        let all: Vec<&str> = passwords.peer.all().collect();
        assert_eq!(all, ["new", "old"]);
        let shown = format!("{passwords:?}");
        assert!(!shown.contains("new") && !shown.contains("old"), "{shown}");
    }

    #[test]
    fn one_that_is_taken_away_beside_another_is_gone_at_once() {
        let now = Time::from_millis(1);
        let mut passwords = Passwords::new(secrets("old", ""));
        let mut seen = vec![passwords.fingerprint().to_owned()];
        for (text, accepted) in [
            ("old\nnew", &["old", "new"][..]),
            ("new\nold", &["new", "old"]),
            ("new", &["new"]),
        ] {
            passwords.change(now, secrets(text, ""));
            assert_eq!(passwords.peer.accepted(now), accepted);
            let all: Vec<&str> = passwords.peer.all().collect();
            assert_eq!(all, accepted);
            assert!(!seen.contains(&passwords.fingerprint().to_owned()));
            seen.push(passwords.fingerprint().to_owned());
        }
    }
}
