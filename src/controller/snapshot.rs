//! What a reconcile that changed nothing has derived from the caches, kept so that the next polls decode and render nothing.
//!
//! A poll still asks every server, and runs the planner with their replies and the current time. It reuses only what is a
//! function of the Pipeline and of cached objects, and only until one of those changes. It never changes anything:
//! if its plan would, the reconcile plans again from the whole objects.

use std::ops::Range;

use jiff::{SignedDuration, Timestamp};

use super::{
    observe::{Cached, Questions},
    plan::{Settled, input::Requirements},
};
use crate::{
    api::Pipeline,
    kubernetes::store::{Caches, Reads},
};

/// The shortest lifetime of a snapshot, in seconds. Each is up to twice as long, so that they do not expire together.
const LIFETIME: i64 = 30 * 60;

pub(super) struct Snapshot {
    pub(super) basis: Basis,
    pub(super) requirements: Requirements,
    pub(super) questions: Questions,
    /// With the outline of the objects.
    pub(super) cached: Cached,
    pub(super) settled: Settled,
}

impl std::fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Snapshot").finish_non_exhaustive()
    }
}

/// All inputs of a snapshot.
pub(super) struct Basis {
    /// The Pipeline's UID and resource version.
    pipeline: [Option<String>; 2],
    reads: Reads,
    /// Whether a server had accepted the operator's password. From then on it takes precedence over the Secret.
    is_password_proven: bool,
    /// The desired state must be the same at both ends, which shows that no certificate or password is due in between.
    pub(super) period: Range<Timestamp>,
}

impl Basis {
    pub(super) fn new(
        pipeline: &Pipeline,
        reads: Reads,
        is_password_proven: bool,
        since: Timestamp,
    ) -> Self {
        let lifetime = SignedDuration::from_secs(rand::random_range(LIFETIME..2 * LIFETIME));
        let metadata = &pipeline.metadata;
        Self {
            pipeline: [metadata.uid.clone(), metadata.resource_version.clone()],
            reads,
            is_password_proven,
            period: since..since.checked_add(lifetime).unwrap_or(since),
        }
    }

    pub(super) fn is_current(
        &self,
        pipeline: &Pipeline,
        caches: &Caches,
        is_password_proven: bool,
    ) -> bool {
        let [uid, version] = &self.pipeline;
        *uid == pipeline.metadata.uid
            && *version == pipeline.metadata.resource_version
            && self.is_password_proven == is_password_proven
            && self.period.contains(&Timestamp::now())
            && caches.is_unchanged(&self.reads)
    }
}
