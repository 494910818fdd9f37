//! Values for the metrics that are kept out of the status, where they would cause constant writes. Pure.

use k8s_openapi::jiff::Timestamp;
use pipeline_mover_api::{archive, link};

use crate::{
    api::mover::Task,
    controller::plan::input::{mode::Activity, view::GroupView},
    render::tls::Bundle,
};

/// Numbers of one group at one moment.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Figures {
    /// The desired number of replicas, excluding the master.
    pub replicas_wanted: u32,
    /// The number of replicas that are in sync.
    pub replicas_in_sync: u32,
    /// The desired number of Dukes.
    pub dukes_wanted: u32,
    /// When the mounted certificate or its CA expires, if there is one.
    pub certificate_expiry: Option<Timestamp>,
    /// The age of the oldest write that is not archived, if an archiver responds.
    pub archive_lag_millis: Option<u64>,
    /// How far a standby is behind its source, while the source is reachable.
    pub standby_lag_millis: Option<u64>,
}

impl Figures {
    /// The figures for the metrics. A hibernating group wants no pods, so that no alert fires.
    pub(crate) fn reported(now: &GroupView<'_>) -> Self {
        if now.mode().activity == Activity::Hibernating {
            Self::default()
        } else {
            Self::of(now)
        }
    }

    /// Computes the figures from the desired and the observed state.
    #[must_use]
    pub fn of(now: &GroupView<'_>) -> Self {
        let encryption = now.desired.config.encryption.as_ref();
        let present = encryption.and_then(|desired_tls| desired_tls.present.as_ref());
        let [archiver, link] = [Task::Archive, Task::Link].map(|task| now.observed.mover(task));
        Self {
            replicas_wanted: u32::from(now.replicas_wanted()),
            replicas_in_sync: u32::try_from(replicas_in_sync(now)).unwrap_or(u32::MAX),
            dukes_wanted: now.desired.dukes,
            certificate_expiry: present.and_then(Bundle::expiry),
            archive_lag_millis: archiver
                .and_then(|pod| Some(pod.status::<archive::Status>()?.lag_millis)),
            standby_lag_millis: link
                .and_then(|pod| Some(pod.status::<link::Status>()?.lag?.milliseconds)),
        }
    }
}

/// How many replicas follow the master and have its data.
pub(super) fn replicas_in_sync(now: &GroupView<'_>) -> usize {
    now.others().filter(|pod| now.keeps_up(pod)).count()
}
