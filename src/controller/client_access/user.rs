//! The passwords of an application's user: those of its Secret, and while they cannot be had, those that
//! are in force. Pure.

use super::passwords;
use crate::{
    api::{DukeUser, Reason, access::ClientAccess, resolved::User},
    kubernetes::store::named_secret::Reading,
    render::{ApplicationUser, client},
};

/// How servers are to have a user, and why that is not what the spec asks for, if so.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UserDecision {
    /// The user; nothing as long as its passwords were never known.
    pub user: Option<ApplicationUser>,
    /// The user as servers know it that start now, if they do.
    pub in_file: Option<ApplicationUser>,
    /// What is missing: for programs, and as a sentence with the remedy.
    pub missing: Option<(Reason, String)>,
}

/// The passwords of a user of the Dukes. If they cannot be had, returns those `in_force` and why.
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
