//! How far the change of the group's own passwords is: kept in the Secret, so that any operator goes on with it.
//!
//! ```text
//!              everybody logs in with   also valid   files for Dukes and agents
//!  Resting     old                      –            old
//!  Spreading   old                      new          old, new
//!  Switched    new                      old          new, old
//!  Dropping    new                      –            new
//! ```
//!
//! The next stage is begun when everybody goes by the present one. So whoever is behind is so by one stage at most, and what
//! everybody logs in with is valid there, too: nobody is ever refused, however long the change rests where it is.
//!
//! The password that was made for clients is changed with them if the order says so. Who still comes with the old one cannot
//! be known, so that stays valid for a day more.

use std::{collections::BTreeMap, fmt, time::Duration};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use serde::{Deserialize, Serialize};

use super::{Identity, password::written::plain};

/// Key of the Secret: how far the change is. Nobody mounts it. There is none before the first change.
pub const ROTATION_JSON: &str = "rotation.json";

/// How an order begins that is also about the password that was made for clients.
pub const WITH_CLIENTS: &str = "clients";
/// How long the one before stays valid.
const CLIENTS_PATIENCE: Duration = Duration::from_hours(24);

/// Until when a password of clients is valid that is replaced `now`, in seconds since 1970.
#[must_use]
pub fn end_of_former(now: Timestamp) -> i64 {
    let until = now.saturating_add(CLIENTS_PATIENCE);
    until.map_or(i64::MAX, Timestamp::as_second)
}

/// Where the change is.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum Stage {
    /// There is none.
    #[default]
    Resting,
    /// The new passwords are made known.
    Spreading,
    /// Everybody changes over to the new ones.
    Switched,
    /// The old ones are taken away.
    Dropping,
}

/// What the change does next.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum NextStage {
    /// It begins.
    Spreading {
        /// By which order.
        order: String,
    },
    /// Everybody is to log in with the new ones.
    Switched,
    /// The old ones are to go.
    Dropping,
    /// It is over.
    Resting,
}

/// The state of the change.
#[derive(Clone, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Rotation {
    /// How many stages there have been, ever: of two states the higher one is the later one.
    pub(super) revision: u64,
    /// Where it is.
    pub stage: Stage,
    /// The order that it follows, as it was written.
    #[serde(default)]
    pub order: String,
    /// The passwords that are valid besides those to log in with, by key.
    #[serde(default)]
    others: BTreeMap<String, String>,
    /// Until when the clients' former password is one of these, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    clients_until: Option<i64>,
}

impl fmt::Debug for Rotation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Rotation({} {:?})", self.revision, self.stage)
    }
}

impl Rotation {
    /// What a Secret says of it. What cannot be read is of no revision, and gives way to any other.
    pub(super) fn of(secret: &Secret) -> Self {
        let data = secret.data.as_ref();
        let text = data.and_then(|data| Some(&data.get(ROTATION_JSON)?.0));
        let read = text.and_then(|text| serde_json::from_slice::<Self>(text).ok());
        let is_plain = |one: &Self| one.others.values().all(|it| plain(it.as_bytes()).is_some());
        read.filter(is_plain).unwrap_or_default()
    }

    /// What the Secret is to say of it.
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

    /// Whether clients' password is changed, too.
    #[must_use]
    pub fn is_for_clients(&self) -> bool {
        self.order.starts_with(WITH_CLIENTS)
    }

    /// Clients have yet to be told a new password, or to learn it.
    pub(super) fn clients_are_told(&mut self) {
        self.clients_until = None;
    }

    /// Lets clients come with their former password for a while.
    pub(super) fn keep_clients(&mut self, former: &str, now: Timestamp) {
        let client = Identity::Client.key().to_owned();
        self.others.insert(client, former.to_owned());
        self.clients_until.get_or_insert_with(|| end_of_former(now));
    }

    /// Whether the time of the clients' former password is over.
    pub(super) fn has_expired(&self, now: Timestamp) -> bool {
        self.clients_until
            .is_some_and(|until| now.as_second() >= until)
    }

    /// The same without it.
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
