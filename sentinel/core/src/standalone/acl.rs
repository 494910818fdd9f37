//! The ACL users of a standalone Duke: authentication, and the forms in which users are listed and saved.
//!
//! The rules work as in Redis, for the commands that a sentinel has. Key rules are stored but have no effect.

pub(crate) mod log;

use std::{collections::BTreeMap, ops::Deref};

use crate::{
    acl::User,
    secret::digest,
    sentinel_conf::{ServerConf, quote},
};

/// All users.
#[derive(Clone, Debug)]
pub(crate) struct Users(BTreeMap<String, User>);

impl Deref for Users {
    type Target = BTreeMap<String, User>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl Users {
    /// The users that a configuration defines.
    pub(crate) fn new(server: &ServerConf) -> Self {
        let mut users = Self(BTreeMap::from([("default".to_owned(), User::everything())]));
        if !server.requirepass.is_empty() {
            users.require(&server.requirepass);
        }
        for line in &server.users {
            // The rules were validated when the configuration was parsed.
            if let Ok((name, user)) = User::read(line) {
                users.0.insert(name, user);
            }
        }
        users
    }

    /// `requirepass`: the user `default` has this password and no other.
    fn require(&mut self, password: &str) {
        if let Some(default) = self.0.get_mut("default") {
            default.require(password);
        }
    }

    /// `ACL SETUSER`
    pub(crate) fn define(&mut self, name: String, user: User) {
        self.0.insert(name, user);
    }

    /// `ACL DELUSER`; returns whether there was such a user.
    pub(crate) fn delete(&mut self, name: &str) -> bool {
        self.0.remove(name).is_some()
    }

    /// `ACL LOAD`: replaces all users. Returns the names of those that were changed or removed, except `default`.
    pub(crate) fn reload(&mut self, server: &ServerConf) -> Vec<String> {
        let old = std::mem::replace(self, Self::new(server)).0.into_iter();
        let changed = old.filter(|(name, user)| name != "default" && self.get(name) != Some(user));
        changed.map(|(name, _)| name).collect()
    }

    /// The user of a client that has not authenticated: `default`, if that is enabled and needs no password.
    pub(crate) fn newcomer(&self) -> Option<String> {
        let default = self.0.get("default")?;
        (default.enabled && default.nopass).then(|| "default".to_owned())
    }

    /// Whether the user is enabled and accepts this password.
    pub(crate) fn knows(&self, name: &str, password: &str) -> bool {
        let wanted = digest(password);
        self.0
            .get(name)
            .is_some_and(|user| user.enabled && (user.nopass || user.passwords.contains(&wanted)))
    }

    /// The lines of `ACL LIST`, after the word `user`.
    pub(crate) fn listed(&self) -> Vec<String> {
        self.0
            .iter()
            .map(|(name, user)| format!("{name} {}", user.rules().join(" ")))
            .collect()
    }

    /// The lines for a configuration or ACL file, after the word `user`.
    pub(crate) fn printed(&self) -> Vec<String> {
        let words = |user: &User| {
            let rules = user.rules();
            rules.iter().map(|rule| word(rule)).collect::<Vec<_>>()
        };
        self.0
            .iter()
            .map(|(name, user)| format!("{} {}", quote(name), words(user).join(" ")))
            .collect()
    }
}

/// Formats a rule for a file. Selectors and hashes stay unquoted, as other programs expect.
fn word(rule: &str) -> String {
    let plain = |byte: u8| (b' '..=b'~').contains(&byte) && !matches!(byte, b'"' | b'\'' | b'\\');
    if rule.bytes().all(plain) {
        rule.to_owned()
    } else {
        quote(rule).into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sentinel_conf::Conf;

    #[test]
    fn a_password_is_kept_as_its_digest() {
        let mut users = Users::new(&ServerConf::default());
        assert_eq!(users.newcomer().as_deref(), Some("default"));
        users.require("pw");
        assert_eq!(users.newcomer(), None);
        assert!(users.knows("default", "pw"));
        assert!(!users.knows("default", "pv"));
        assert!(!users.printed().concat().contains("pw"));
    }

    #[test]
    fn what_is_printed_is_read_again() {
        let mut user = User::nobody();
        for rule in [
            "on",
            ">pw",
            "&a\"b",
            "+ping",
            "(~x'y +info)",
            "(&c +subscribe)",
        ] {
            user.apply(rule).unwrap();
        }
        let users = Users(BTreeMap::from([("o ps".to_owned(), user)]));
        let text = format!("user {}\n", users.printed().concat());
        let mut settings = Conf::default();
        settings.read_users(&text).unwrap();
        assert_eq!(
            Users::new(&settings.server).0.get("o ps"),
            users.get("o ps")
        );
    }
}
