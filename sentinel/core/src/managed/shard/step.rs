//! Tracks which hash slots the shard owns during resharding, and implements `DUKE SLOTS`, with which the operator sets
//! them.
//!
//! A resharding step moves a set of slots into or out of the shard. While it runs, the owner of those slots is
//! uncertain. A server that is promoted with the wrong slots erases their keys, on itself or on the other shard.
//! Promotions therefore wait until the operator closes the step, or this Duke has seen it finish. Only a master that
//! was paused for a switchover may resume meanwhile, because it keeps the slots that it has.

use std::borrow::Cow;

use duke_resp::Frame;

use crate::{
    group::slots::{Assignment, Slots},
    managed::{Managed, durable::Durable, node::Node},
    mutation::Mutant,
    words::{Words, shortened, wrong_arity},
};

/// What this Duke has seen of the open step.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) enum Progress {
    #[default]
    Open,
    /// The master owned the imported slots at this offset of this replication ID.
    Imported(String, u64),
    Finished,
}

impl Managed {
    /// `DUKE SLOTS version slots [step]`.
    pub(in crate::managed) fn take_slots(&mut self, words: Words<'_>) -> Frame {
        if !(4..=5).contains(&words.len()) {
            return wrong_arity("duke|slots");
        }
        let offered = match read_assignment(words) {
            Ok(offered) => offered,
            Err(error) => return Frame::error(error),
        };
        let held = self.durable.roster.assignment();
        if offered == *held {
            return Frame::ok();
        }
        if offered.version <= held.version {
            let version = held.version;
            return Frame::error(format!(
                "STALE this Duke has version {version} of the slots"
            ));
        }
        if !offered.step.is_empty() && self.master_change.leads().is_some() {
            return Frame::error("EARLY a failover is in progress: send the slots again later");
        }
        let is_same_step = (&offered.slots, &offered.step) == (&held.slots, &held.step);
        if let Some(shard) = self.shard.as_mut().filter(|_| !is_same_step) {
            shard.record_progress(Progress::Open);
        }
        let assign = |state: &mut Durable| state.roster.assign(offered);
        let unsaved = self.durable.change(assign);
        self.persist(unsaved);
        Frame::ok()
    }

    /// The slots that a promoted server must own, if they are certain.
    pub(super) fn certain_slots(&self) -> Option<Cow<'_, Slots>> {
        let assignment = self.durable.roster.assignment();
        let shard = self.shard.as_ref().filter(|_| assignment.version > 0)?;
        if assignment.step.is_empty() || self.broken.is(Mutant::IgnoreSteps) {
            return Some(Cow::Borrowed(&assignment.slots));
        }
        (shard.progress == Progress::Finished).then(|| Cow::Owned(assignment.after_step()))
    }

    /// Compares the master's slots with the open step. An import has finished only when every replica has it too.
    pub(super) fn follow_step(&mut self) {
        if let Some(progress) = self.next_progress()
            && let Some(shard) = &mut self.shard
        {
            shard.record_progress(progress);
        }
    }

    fn next_progress(&self) -> Option<Progress> {
        let (shard, assignment) = (self.shard.as_ref()?, self.durable.roster.assignment());
        if assignment.step.is_empty() || shard.progress == Progress::Finished {
            return None;
        }
        let is_well =
            |node: &&Node| !node.is_away() && node.is_master() && !self.master_role.is_lost();
        let master = self.master().filter(is_well)?;
        let owned = &shard.servers.report(master.address)?.view.shard_slots;
        if assignment.is_export() {
            let is_gone = assignment.step.intersection(owned).is_empty();
            return is_gone.then_some(Progress::Finished);
        }
        if !assignment.step.is_subset(owned) {
            return Some(Progress::Open);
        }
        let stream = &master.info.lineage.now;
        let offset = match &shard.progress {
            Progress::Imported(known, offset) if known == stream => *offset,
            Progress::Imported(..) | Progress::Open | Progress::Finished => master.info.offset,
        };
        let has_import = |node: &Node| {
            let info = &node.info;
            node.is_known()
                && !info.unsynced
                && info.lineage.now == *stream
                && info.offset >= offset
        };
        Some(if self.nodes.values().all(has_import) {
            Progress::Finished
        } else {
            Progress::Imported(stream.clone(), offset)
        })
    }
}

fn read_assignment(words: Words<'_>) -> Result<Assignment, String> {
    let Ok(version @ 1..) = words.text(2).parse::<u64>() else {
        return Err("ERR the version must be a positive number".to_owned());
    };
    let slots = |index: usize| {
        let text = String::from_utf8_lossy(words.bytes(index));
        text.parse::<Slots>().map_err(|()| {
            let word = shortened(&text);
            format!("ERR invalid slots '{word}': expected ranges like 0-5460,6000 up to 16383")
        })
    };
    let assignment = Assignment {
        version,
        slots: slots(3)?,
        step: slots(4)?,
    };
    if !assignment.is_export() && !assignment.step.intersection(&assignment.slots).is_empty() {
        return Err("ERR the step must lie wholly inside or wholly outside the slots".to_owned());
    }
    Ok(assignment)
}
