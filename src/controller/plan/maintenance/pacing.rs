//! Decides which group may start its automatic update. Pure.
//!
//! Only a limited number of groups update at once, each holding a *slot*, and only one shard of a cluster does. The first group to get
//! a new image or pod template updates alone. If that update fails, no other group starts it.
//!
//! The groups' statuses record which of them hold a slot. A slot that was just granted is in no status yet, so it is kept as a
//! claim on the group's `resourceVersion`. The status write is conditional on that version: once the cache shows another one, the
//! write has either succeeded or never will.

use kube::ResourceExt as _;

use crate::{
    api::{ConditionType, Pipeline, condition, maintenance::UpdateStage},
    controller::plan::input::maintenance::Turn,
};

/// What pacing needs to know of one Pipeline.
#[derive(Clone, Debug)]
pub(crate) struct Member {
    /// `NAMESPACE/NAME`.
    name: String,
    version: Option<String>,
    /// `NAMESPACE/NAME` of a shard's parent.
    cluster: Option<String>,
    is_steady: bool,
    stage: Option<UpdateStage>,
    targets: Vec<String>,
}

impl Member {
    /// `None` for a Pipeline that is being deleted, or is no shard and has no update.
    pub(crate) fn of(pipeline: &Pipeline) -> Option<Self> {
        let (status, shard) = (pipeline.status.as_ref(), pipeline.spec.shard.as_ref());
        let update = status.and_then(|it| it.maintenance.as_ref()?.update.clone());
        if pipeline.metadata.deletion_timestamp.is_some() || (update.is_none() && shard.is_none()) {
            return None;
        }
        let namespace = pipeline.namespace().unwrap_or_default();
        let ready = status.and_then(|it| condition::holds(&it.conditions, ConditionType::Ready));
        Some(Self {
            name: format!("{namespace}/{}", pipeline.name_any()),
            version: pipeline.resource_version(),
            cluster: shard.map(|it| format!("{namespace}/{}", it.parent)),
            is_steady: ready == Some(true) && shard.is_none_or(|it| it.step.is_none()),
            stage: update.as_ref().map(|it| it.stage),
            targets: update.map(|it| it.targets()).unwrap_or_default(),
        })
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.stage.is_some_and(UpdateStage::is_waiting)
    }

    fn has(&self, stage: UpdateStage, target: &String) -> bool {
        self.stage == Some(stage) && self.targets.contains(target)
    }
}

/// The updates of all groups that the operator watches.
#[derive(Debug, Default)]
pub(crate) struct Pacer {
    members: Vec<Member>,
    /// Whether every namespace has been listed.
    is_complete: bool,
    claims: Vec<Member>,
}

impl Pacer {
    /// Takes in the caches' current contents.
    pub(crate) fn refresh(&mut self, members: Vec<Member>, is_complete: bool) {
        self.claims.retain(|claim| {
            let mut all = members.iter();
            all.any(|it| it.name == claim.name && it.version == claim.version)
        });
        (self.members, self.is_complete) = (members, is_complete);
    }

    /// Like [`Self::turn`], and reserves a granted slot.
    pub(crate) fn request(&mut self, asking: Member, limit: u16) -> Turn {
        let turn = self.turn(&asking, limit);
        if turn == Turn::Granted {
            self.claims.retain(|it| it.name != asking.name);
            self.claims.push(Member {
                stage: Some(UpdateStage::Running),
                ..asking
            });
        }
        turn
    }

    pub(crate) fn turn(&self, asking: &Member, limit: u16) -> Turn {
        let all = || self.members.iter().chain(&self.claims);
        let others = || all().filter(|it| it.name != asking.name);
        let targets = || asking.targets.iter();
        let has_failed = |it: &&Member| targets().any(|target| it.has(UpdateStage::Failed, target));
        if let Some(failed) = others().find(has_failed) {
            return Turn::Stopped(failed.name.clone());
        }
        if limit == 0 {
            return Turn::Disabled;
        }
        let holders = || others().filter(|it| it.stage.is_some_and(UpdateStage::holds_slot));
        let is_sibling = |it: &Member| it.cluster.is_some() && it.cluster == asking.cluster;
        // The first group goes alone, until it has proved the target.
        let is_on_trial = |target: &String| {
            holders().any(|it| it.targets.contains(target))
                && !others().any(|it| it.has(UpdateStage::Done, target))
        };
        if !self.is_complete
            || asking.stage != Some(UpdateStage::Queued)
            || holders().count() >= usize::from(limit)
            || holders().any(is_sibling)
            || targets().any(is_on_trial)
        {
            Turn::Wait
        } else if all().any(|it| is_sibling(it) && !it.is_steady) {
            Turn::ClusterBusy
        } else {
            Turn::Granted
        }
    }
}

#[cfg(test)]
mod tests;
