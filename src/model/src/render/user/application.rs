//! A user of an application as ACL rules: told to running servers, and kept in the file that starting
//! ones read.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;

use super::USERS_ACL;
use crate::{
    api::access::{self, ClientAccess, HeldUser},
    render::hash,
};

/// How the rules of every such user begin: whatever it had before is gone. `reset` alone leaves it the channels that
/// `acl-pubsub-default` grants.
const BEGIN: &str = "reset on resetchannels ";

/// A user with its passwords, by their hashes, and its rights.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ApplicationUser {
    /// Who may log in as this user.
    pub access: ClientAccess,
    /// What it may do, as ACL rules with a blank between two.
    pub rights: String,
}

impl ApplicationUser {
    /// All rules of the user. A server applies them at once or not at all, and cuts nobody off.
    #[must_use]
    pub fn rules(&self) -> String {
        let access = self.access.rules().join(" ");
        let revision = HeldUser::revision_rule(&self.revision());
        format!("{BEGIN}{access} {} {revision}", self.rights)
    }

    /// As a server holds it that knows these rules.
    #[must_use]
    pub fn held(&self) -> HeldUser {
        HeldUser {
            access: self.access.clone(),
            revision: self.revision(),
        }
    }

    /// What tells these rights from others.
    #[must_use]
    pub fn revision(&self) -> String {
        hash::digest(self.rights.as_bytes())
    }

    /// Reads what [`Self::rules`] wrote; nothing if somebody has changed it.
    fn from_rules(rules: &str) -> Option<Self> {
        let (before, _) = rules.rsplit_once(' ')?;
        let access = ClientAccess::from_rules(rules);
        let begin = format!("{BEGIN}{} ", access.rules().join(" "));
        let found = Self {
            rights: before.strip_prefix(&begin)?.to_owned(),
            access,
        };
        (found.rules() == rules).then_some(found)
    }
}

/// The users of applications that servers know which start now, by name.
#[must_use]
pub fn in_file(secret: &Secret) -> BTreeMap<String, ApplicationUser> {
    let data = secret.data.as_ref();
    let acl = data.and_then(|data| Some(&data.get(USERS_ACL)?.0));
    let acl = acl.and_then(|bytes| std::str::from_utf8(bytes).ok());
    let users = acl.unwrap_or_default().lines().filter_map(access::user);
    users
        .filter_map(|(name, rules)| Some((name.to_owned(), ApplicationUser::from_rules(rules)?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::client;

    #[test]
    fn a_user_is_read_as_it_was_written_and_not_when_somebody_changed_it() {
        for access in [ClientAccess::closed(), client::access(["one", "two"])] {
            let user = ApplicationUser {
                access,
                rights: "~app:* +@read -keys".to_owned(),
            };
            let rules = user.rules();
            assert_eq!(ApplicationUser::from_rules(&rules), Some(user.clone()));
            assert_eq!(HeldUser::from_rules(&rules), Some(user.held()));
            for (old, new) in [("-keys", "+keys"), ("reset on", "on"), (")", ") +@all")] {
                assert_eq!(ApplicationUser::from_rules(&rules.replace(old, new)), None);
            }
        }
    }
}
