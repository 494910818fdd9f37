//! Who may log in at the data servers: as the user `default`, which ordinary clients are, and as users
//! of applications.
//!
//! Servers know passwords by their SHA-256 hashes, and so does everything here. Even hashes are never
//! printed: that of a short password can be guessed.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use super::rights;

/// The user that a client is when it names none.
pub const CLIENT_USER: &str = "default";

/// Takes all passwords from a user, and the right to need none.
const RESET: &str = "resetpass";
/// Lets a user log in without a password.
const OPEN: &str = "nopass";

/// Who may log in as [`CLIENT_USER`].
#[derive(Clone, Eq, PartialEq)]
pub enum ClientAccess {
    /// Everybody, without a password.
    Open,
    /// Whoever knows a password with one of these hashes, which are 64 hexadecimal digits each. Nobody
    /// when there is none.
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
    /// Nobody may log in.
    #[must_use]
    pub fn closed() -> Self {
        Self::Hashes(BTreeSet::new())
    }

    /// The ACL rules that give a user exactly these passwords, whatever it had before.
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

    /// Reads what [`Self::rules`] wrote, among other rules of the user.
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

/// What [`HeldUser`] is known by: a selector that allows no command, and so grants nothing. Its pattern
/// ends in the revision of the user's rights.
const REVISION: &str = "(~pipeline.kubernetes.lol/";

/// A user of an application as a server or an ACL file has it, without what it may do: servers spell
/// rights in ways of their own, so these are told apart by their revision.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct HeldUser {
    /// Who may log in as this user.
    pub access: ClientAccess,
    /// Which rights it has.
    pub revision: String,
}

impl HeldUser {
    /// The rule that gives a user's rights a revision.
    #[must_use]
    pub fn revision_rule(revision: &str) -> String {
        format!("{REVISION}{revision})")
    }

    /// Reads a user's rules; nothing if it has no revision, and so was not made for an application.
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

/// Everybody who may log in at a server.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Logins {
    /// As [`CLIENT_USER`].
    pub clients: ClientAccess,
    /// Whether that user may run `CONFIG GET`.
    pub reads_config: bool,
    /// As one of the users of applications, by name. [`CLIENT_USER`] is among them while it is restricted.
    pub users: BTreeMap<String, HeldUser>,
    /// As one of all others, which are the group's own, by name.
    pub own: BTreeMap<String, ClientAccess>,
}

impl Logins {
    /// Reads lines of the form `user <name> <rules>`, as in an ACL file or in answers to `ACL LIST`.
    ///
    /// Nothing without [`CLIENT_USER`], which every server has.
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
