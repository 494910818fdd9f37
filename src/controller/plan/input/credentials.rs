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
    /// The desired access for ordinary clients. `None` if the spec is invalid.
    pub(crate) clients: Option<Decision>,
    /// The application users, by name.
    pub(crate) users: BTreeMap<String, UserDecision>,
    /// The overwritten passwords of clients and users that are still valid.
    pub(crate) history: PasswordHistory,
    /// Whether to write the default binding Secret, which has the connection details for
    /// applications.
    pub(crate) binding: bool,
    /// The Secrets of `spec.bindings`.
    pub(crate) bindings: Bindings,
}

/// What is known of the passwords.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PasswordStatus {
    /// Whether the operator has them, from the Secret or from memory.
    pub is_known: bool,
    /// The Secret's keys that were changed externally, and that the operator restores.
    pub changed: Vec<&'static str>,
    /// The Secret's keys that were changed externally, and whose previous value is unknown.
    pub doubtful: Vec<&'static str>,
    /// The active passwords, with the stage of their rotation.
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
