//! The backups that the spec asks for.

use jiff::SignedDuration;

use crate::api::resolved::Resolved;

/// What the planner needs from `spec.backup`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Request {
    /// The store's location.
    pub(crate) store: String,
    pub(crate) is_suspended: bool,
    /// The age that the newest backup reaches at most while the schedule is kept. A suspended schedule has none.
    pub(crate) age_max: Option<SignedDuration>,
    /// The archiver's interval, if there is an archive.
    pub(crate) interval_seconds: Option<u16>,
}

impl Request {
    pub(crate) fn of(resolved: &Resolved) -> Option<Self> {
        let backup = resolved.backup.as_ref()?;
        Some(Self {
            store: backup.store.location(),
            is_suspended: backup.suspend,
            age_max: backup.age_max.filter(|_| !backup.suspend),
            interval_seconds: backup.interval_seconds,
        })
    }
}
