//! Decides the passwords of an application user: those in its Secret or, while that is unusable, the active ones. Pure.

use super::passwords;
use crate::{
    api::{DukeUser, Reason, access::ClientAccess, resolved::User},
    kubernetes::store::named_secret::Reading,
    render::{ApplicationUser, client},
};

/// The desired definition of a user, and why it differs from the spec, if it does.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UserDecision {
    /// The user. `None` if its passwords have never been readable.
    pub user: Option<ApplicationUser>,
    /// The user's definition in the ACL file that servers start with, if it has one.
    pub in_file: Option<ApplicationUser>,
    /// Why the spec cannot be applied yet: a reason, and a message with the remedy.
    pub missing: Option<(Reason, String)>,
}

/// The passwords of a user of the Dukes. If they are unusable, returns `in_force` and the reason.
pub(crate) fn at_dukes(
    user: &DukeUser,
    named: &Reading,
    in_force: ClientAccess,
) -> (ClientAccess, Option<(Reason, String)>) {
    let field = format!("spec.duke.users[{}].passwordSecret", user.name);
    let secret = &user.password_secret;
    match passwords(&field, &secret.name, &secret.keys, named) {
        Ok(passwords) => (client::access(passwords), None),
        Err((reason, why)) => {
            let message = format!("{why}; until then the user's passwords stay as they are");
            (in_force, Some((reason, message)))
        }
    }
}

/// Decides on one user; `named` is the Secret that the spec names for it.
#[must_use]
pub fn decide(user: &User, named: &Reading, in_file: Option<ApplicationUser>) -> UserDecision {
    let field = format!("spec.auth.users[{}].passwordSecret", user.name);
    let (access, missing) = match passwords(&field, &user.secret, &user.keys, named) {
        Ok(passwords) => (Some(client::access(passwords)), None),
        Err((reason, why)) => {
            let former = in_file.as_ref().map(|former| former.access.clone());
            let consequence = match former {
                Some(_) => "the user's current passwords remain valid",
                None => "this user cannot log in",
            };
            (
                former,
                Some((reason, format!("{why}; until then {consequence}"))),
            )
        }
    };
    let rights = user.rights.clone();
    UserDecision {
        user: access.map(|access| ApplicationUser { access, rights }),
        in_file,
        missing,
    }
}
