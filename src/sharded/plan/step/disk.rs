//! Puts a finished copy on the target's disk before the cut-over.
//!
//! The source deletes the keys at the cut-over, and its AOF or its next save point then drops them from its disk. A file that the
//! target wrote during the import restores them once that shard owns the slots.

use std::time::Duration;

use super::{SAVE_RETRY, Stage};
use crate::sharded::{
    observation::Snapshot,
    plan::action::{Command, Delay, Plan},
};

/// How long a repeated copy that can expire waits for a snapshot. Otherwise a large, idle Redis shard would never cut over.
const SAVE_PATIENCE: Duration = Duration::from_secs(30);

impl Stage<'_> {
    /// Begins the cut-over once the target's volume has the copy, or if it has no volume.
    pub(super) fn save_copy(&self, plan: &mut Plan) -> Option<Delay> {
        let (target, index) = (self.target?, self.step.target);
        let saved = self.observed.notes.saved.as_ref();
        let requested = saved.filter(|(attempt, _)| attempt == self.step);
        let is_late = target.job.as_ref().is_some_and(|job| job.expires)
            && self.step.attempts > 1
            && self.age() >= SAVE_PATIENCE;
        match (target.snapshot, requested) {
            (Snapshot::Unneeded, None) if target.has_aof => {
                self.request(Command::AwaitFsync(index), plan);
            }
            (Snapshot::Idle | Snapshot::Failed, None) => self.request(Command::Save(index), plan),
            (Snapshot::Saving, _) if !is_late => {}
            (Snapshot::Failed, Some((_, at))) => {
                if self.observed.now.duration_since(*at).unsigned_abs() >= SAVE_RETRY {
                    self.request(Command::Save(index), plan);
                }
                return Some(self.waiting_for_snapshot());
            }
            (Snapshot::Unneeded | Snapshot::Saving, _) | (Snapshot::Idle, Some(_)) => {
                self.begin_cut_over(plan);
            }
        }
        None
    }

    fn request(&self, command: Command, plan: &mut Plan) {
        plan.commands.push(command);
        plan.notes.saved = Some((self.step.clone(), self.observed.now));
    }
}
