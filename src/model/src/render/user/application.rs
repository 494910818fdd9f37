//! An application user as ACL rules, which are applied to running servers and stored in the ACL file for starting ones.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;

use super::USERS_ACL;
use crate::{
    api::access::{self, ClientAccess, HeldUser},
    render::hash,
};

/// The first rules of every application user, which discard its previous state. `reset` alone would leave it the channels
/// that `acl-pubsub-default` grants.
const BEGIN: &str = "reset on resetchannels ";

/// A user's password hashes and permissions.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ApplicationUser {
    /// The user's passwords.
    pub access: ClientAccess,
    /// Its permissions, as ACL rules separated by spaces.
    pub rights: String,
}

impl ApplicationUser {
    /// All rules of the user. A server applies them atomically, without disconnecting its clients.
    #[must_use]
    pub fn rules(&self) -> String {
        let access = self.access.rules().join(" ");
        let revision = HeldUser::revision_rule(&self.revision());
        format!("{BEGIN}{access} {} {revision}", self.rights)
    }

    /// The user as a server reports it once it has these rules.
    #[must_use]
    pub fn held(&self) -> HeldUser {
        HeldUser {
            access: self.access.clone(),
            revision: self.revision(),
        }
    }

    /// A hash that identifies these permissions.
    #[must_use]
    pub fn revision(&self) -> String {
        hash::digest(self.rights.as_bytes())
    }

    /// Parses the output of [`Self::rules`]. Returns `None` if it has been edited.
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

/// The application users in the Secret's ACL file, by name. A server that starts now gets these.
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
