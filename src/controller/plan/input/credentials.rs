//! Who may log in to a group, and with which passwords.

use std::collections::BTreeMap;

use crate::{
    controller::client_access::{
        Decision, binding::Bindings, overwritten::PasswordHistory, user::UserDecision,
    },
    render::Passwords,
};

/// The users, their passwords and the binding Secrets.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct CredentialsRequirements {
    /// What is known of the system users' passwords.
    pub(crate) passwords: PasswordStatus,
    /// Who may log in as an ordinary client; none if the spec cannot be followed.
    pub(crate) clients: Option<Decision>,
    /// The users of applications, by name.
    pub(crate) users: BTreeMap<String, UserDecision>,
    /// Which passwords of both were written over.
    pub(crate) history: PasswordHistory,
    /// Whether a Secret tells applications how to reach the group.
    pub(crate) binding: bool,
    /// The Secrets of `spec.bindings`.
    pub(crate) bindings: Bindings,
}

/// What is known of the passwords.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PasswordStatus {
    /// Whether there are any: in the Secret, or in mind since it was there.
    pub is_known: bool,
    /// Keys of the Secret that somebody has changed, and that are put back.
    pub changed: Vec<&'static str>,
    /// Keys of the Secret that somebody has changed, and of which nobody knows the former value.
    pub doubtful: Vec<&'static str>,
    /// Those in force, and how far their change is.
    pub in_force: Passwords,
}

impl Default for PasswordStatus {
    fn default() -> Self {
        Self {
            is_known: true,
            changed: Vec::new(),
            doubtful: Vec::new(),
            in_force: Passwords::default(),
        }
    }
}
