//! Models the ACL logins of a data server: the user `default`, which ordinary clients use, application users and system users.
//!
//! Passwords are represented by their SHA-256 hashes, as in the servers' ACLs. `Debug` output omits even the hashes,
//! because a short password can be recovered from its hash.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use super::rights;

/// The user of clients that give no user name.
pub const CLIENT_USER: &str = "default";

/// The ACL rule that removes all of a user's passwords, and `nopass`.
const RESET: &str = "resetpass";
/// Lets a user log in without a password.
const OPEN: &str = "nopass";

/// The passwords that a user such as [`CLIENT_USER`] accepts.
#[derive(Clone, Eq, PartialEq)]
pub enum ClientAccess {
    /// No password is required.
    Open,
    /// The accepted passwords, as hashes of 64 hexadecimal digits each. An empty set rejects every login.
    Hashes(BTreeSet<String>),
}

impl fmt::Debug for ClientAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open => f.write_str("Open"),
            Self::Hashes(hashes) => write!(f, "Hashes({})", hashes.len()),
        }
    }
}

impl ClientAccess {
    /// Rejects every login.
    #[must_use]
    pub fn closed() -> Self {
        Self::Hashes(BTreeSet::new())
    }

    /// The ACL rules that replace a user's passwords with exactly these.
    #[must_use]
    pub fn rules(&self) -> Vec<String> {
        let reset = RESET.to_owned();
        match self {
            Self::Open => vec![reset, OPEN.to_owned()],
            Self::Hashes(hashes) => {
                let hashes = hashes.iter().map(|hash| format!("#{hash}"));
                std::iter::once(reset).chain(hashes).collect()
            }
        }
    }

    /// Parses the output of [`Self::rules`], ignoring the user's other rules.
    #[must_use]
    pub fn from_rules(rules: &str) -> Self {
        let mut rules = rules.split_whitespace();
        if rules.clone().any(|rule| rule == OPEN) {
            return Self::Open;
        }
        let hashes = rules.by_ref().filter_map(|rule| rule.strip_prefix('#'));
        Self::Hashes(hashes.map(str::to_owned).collect())
    }
}

/// The start of the ACL selector that marks a [`HeldUser`]. The selector allows no command, so it grants nothing. Its key
/// pattern ends in the revision of the user's permissions.
const REVISION: &str = "(~pipeline.kubernetes.lol/";

/// An application user as found on a server or in an ACL file.
///
/// Servers normalise ACL rules in different ways, so permissions are compared by revision instead of by their text.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct HeldUser {
    /// The user's passwords.
    pub access: ClientAccess,
    /// The revision that identifies its permissions.
    pub revision: String,
}

impl HeldUser {
    /// The ACL rule that records the revision of a user's permissions.
    #[must_use]
    pub fn revision_rule(revision: &str) -> String {
        format!("{REVISION}{revision})")
    }

    /// Parses a user's rules. Returns `None` if they have no revision, which means that this is not an application user.
    #[must_use]
    pub fn from_rules(rules: &str) -> Option<Self> {
        let mut words = rules.split_whitespace();
        let found = words.find_map(|word| word.strip_prefix(REVISION))?;
        Some(Self {
            access: ClientAccess::from_rules(rules),
            revision: found.trim_end_matches(')').to_owned(),
        })
    }
}

/// All ACL users of a server.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Logins {
    /// The passwords of [`CLIENT_USER`].
    pub clients: ClientAccess,
    /// Whether that user may run `CONFIG GET`.
    pub reads_config: bool,
    /// The application users, by name. Includes [`CLIENT_USER`] while its permissions are restricted.
    pub users: BTreeMap<String, HeldUser>,
    /// The passwords of all other users, which are the group's system users, by name.
    pub own: BTreeMap<String, ClientAccess>,
}

impl Logins {
    /// Parses lines of the form `user <name> <rules>`, from an ACL file or an `ACL LIST` reply.
    ///
    /// Returns `None` if [`CLIENT_USER`] is missing, because every server has that user.
    #[must_use]
    pub fn from_lines(lines: &str) -> Option<Self> {
        let (mut clients, mut users, mut own) = (None, BTreeMap::new(), BTreeMap::new());
        for (name, rules) in lines.lines().filter_map(user) {
            if name == CLIENT_USER {
                clients = Some(rules);
            }
            if let Some(held) = HeldUser::from_rules(rules) {
                users.insert(name.to_owned(), held);
            } else if name != CLIENT_USER {
                own.insert(name.to_owned(), ClientAccess::from_rules(rules));
            }
        }
        let clients = clients?;
        Some(Self {
            clients: ClientAccess::from_rules(clients),
            reads_config: rights::allows(clients, "config|get", rights::ADMIN),
            users,
            own,
        })
    }
}

/// The name and the rules in a line of an ACL file.
#[must_use]
pub fn user(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("user ")?.split_once(' ')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_read_as_they_were_written() {
        let hashes = |all: &[&str]| {
            let all = all.iter().map(|hash| (*hash).to_owned());
            ClientAccess::Hashes(all.collect())
        };
        for (access, rules) in [
            (ClientAccess::Open, "resetpass nopass"),
            (ClientAccess::closed(), "resetpass"),
            (hashes(&["bb", "aa"]), "resetpass #aa #bb"),
        ] {
            assert_eq!(access.rules().join(" "), rules);
            let line = format!("on {rules} ~* +@all");
            assert_eq!(ClientAccess::from_rules(&line), access);
        }
    }

    #[test]
    fn no_hash_is_printed() {
        let access = ClientAccess::Hashes(["c0ffee".to_owned()].into());
        assert_eq!(format!("{access:?}"), "Hashes(1)");
    }
}
