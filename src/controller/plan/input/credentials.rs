//! Who may log in to a group, and with which passwords.

use crate::render::Passwords;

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
