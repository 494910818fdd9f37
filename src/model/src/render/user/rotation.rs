//! The state of a rotation of the system users' passwords. It is stored in the Secret, so that any operator can continue it.
//!
//! ```text
//!             logins use   also valid   files for Dukes and agents
//! Resting     old          –            old
//! Spreading   old          new          old, new
//! Switched    new          old          new, old
//! Dropping    new          –            new
//! ```
//!
//! A stage begins only when every process has applied the previous one. No process is therefore more than one stage behind, and
//! it still accepts the passwords that the others use. No login is refused, however long the rotation stays in one stage.
//!
//! The generated client password is rotated too if the request asks for that. The operator cannot know which clients still use
//! the old one, so that stays valid for another day.

use std::{collections::BTreeMap, fmt, time::Duration};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use serde::{Deserialize, Serialize};

use super::{Identity, password::written::plain};

/// Key of the Secret: the state of the rotation. No pod mounts it, and it is absent before the first rotation.
pub const ROTATION_JSON: &str = "rotation.json";

/// The prefix of a request that also rotates the generated client password.
pub const WITH_CLIENTS: &str = "clients";
/// How long the previous client password stays valid.
const CLIENTS_PATIENCE: Duration = Duration::from_hours(24);

/// When a client password that is replaced `now` expires, in Unix seconds.
#[must_use]
pub fn end_of_former(now: Timestamp) -> i64 {
    let until = now.saturating_add(CLIENTS_PATIENCE);
    until.map_or(i64::MAX, Timestamp::as_second)
}

/// The stage of a rotation.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum Stage {
    /// No rotation is in progress.
    #[default]
    Resting,
    /// The new passwords are distributed and become valid.
    Spreading,
    /// All processes switch to logging in with the new passwords.
    Switched,
    /// The old passwords are removed.
    Dropping,
}

/// The stage to which a rotation advances.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum NextStage {
    /// Start a rotation.
    Spreading {
        /// The value of the annotation that requests it.
        order: String,
    },
    /// Switch logins to the new passwords.
    Switched,
    /// Remove the old passwords.
    Dropping,
    /// Finish the rotation.
    Resting,
}

/// The state of a rotation.
#[derive(Clone, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Rotation {
    /// Increases with every change of state, so the higher of two revisions is the later one.
    pub(super) revision: u64,
    /// The current stage.
    pub stage: Stage,
    /// The request that started it, exactly as the user wrote it.
    #[serde(default)]
    pub order: String,
    /// The passwords that are valid in addition to the login passwords, by key.
    #[serde(default)]
    others: BTreeMap<String, String>,
    /// When the previous client password in `others` expires, in Unix seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    clients_until: Option<i64>,
}

impl fmt::Debug for Rotation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rotation({} {:?})", self.revision, self.stage)
    }
}

impl Rotation {
    /// Reads the state from a Secret. An unreadable state gets revision 0, so that any other takes precedence.
    pub(super) fn of(secret: &Secret) -> Self {
        let data = secret.data.as_ref();
        let text = data.and_then(|data| Some(&data.get(ROTATION_JSON)?.0));
        let read = text.and_then(|text| serde_json::from_slice::<Self>(text).ok());
        let is_plain = |one: &Self| one.others.values().all(|it| plain(it.as_bytes()).is_some());
        read.filter(is_plain).unwrap_or_default()
    }

    /// The content of [`ROTATION_JSON`], or `None` before the first rotation.
    #[must_use]
    pub fn json(&self) -> Option<String> {
        let text = (self.revision > 0).then(|| serde_json::to_string(self));
        text.and_then(Result::ok)
    }

    pub(super) fn other(&self, identity: Identity) -> Option<&str> {
        self.others.get(identity.key()).map(String::as_str)
    }

    pub(super) fn set_others(&mut self, others: impl IntoIterator<Item = (Identity, String)>) {
        let others = others.into_iter();
        self.others = others
            .map(|(identity, password)| (identity.key().to_owned(), password))
            .collect();
    }

    /// Whether the client password is rotated too.
    #[must_use]
    pub fn is_for_clients(&self) -> bool {
        self.order.starts_with(WITH_CLIENTS)
    }

    /// Clears the old client password's expiry, because clients have not had a chance to read the new one yet.
    pub(super) fn clients_are_told(&mut self) {
        self.clients_until = None;
    }

    /// Keeps the previous client password valid, and starts its expiry period unless that is already running.
    pub(super) fn keep_clients(&mut self, former: &str, now: Timestamp) {
        let client = Identity::Client.key().to_owned();
        self.others.insert(client, former.to_owned());
        self.clients_until.get_or_insert_with(|| end_of_former(now));
    }

    /// Whether the previous client password has expired.
    pub(super) fn has_expired(&self, now: Timestamp) -> bool {
        self.clients_until
            .is_some_and(|until| now.as_second() >= until)
    }

    /// Removes the previous client password.
    pub(super) fn forget_clients(&mut self) {
        self.others.remove(Identity::Client.key());
        self.clients_until = None;
        self.revision = self.revision.saturating_add(1);
    }

    /// The next state, without its passwords.
    pub(super) fn next(&self, next: &NextStage) -> Self {
        let (stage, order) = match next {
            NextStage::Spreading { order } => (Stage::Spreading, order.clone()),
            NextStage::Switched => (Stage::Switched, self.order.clone()),
            NextStage::Dropping => (Stage::Dropping, self.order.clone()),
            NextStage::Resting => (Stage::Resting, String::new()),
        };
        Self {
            revision: self.revision.saturating_add(1),
            stage,
            order,
            others: BTreeMap::new(),
            clients_until: self.clients_until,
        }
    }
}
