//! Takes one group's automatic update through its stages, for either kind. Pure.
//!
//! A patch release enters `status.maintenance.image`, and a class `status.class`, only when its update is done, so a failed one can
//! be taken back.
//! Messages name nothing that changes while other groups update, or each of those would rewrite every waiting status.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::Finding;
use crate::{
    api::{
        Reason,
        class::{GroupClass, Revision},
        maintenance::{AutomaticUpdate, MaintenanceStatus, UpdateStage, patch, window::Window},
    },
    controller::plan::input::maintenance::{Request, Turn},
};

/// The blocker of a group whose master only the user may replace.
pub(crate) const SUPERVISED: &str = "needs a switchover; remove spec.pipeline.masterUpdateStrategy";
/// An update that has waited for so long, and has missed a window, is overdue.
const OVERDUE: SignedDuration = SignedDuration::from_hours(14 * 24);
/// How often a long sync is recorded as progress.
const PROGRESS_INTERVAL: SignedDuration = SignedDuration::from_mins(1);

/// Frees the slot of an update that cannot continue.
pub(crate) fn suspend(now: Timestamp, update: &mut AutomaticUpdate) {
    if update.stage.holds_slot() {
        enter(now, update, UpdateStage::Suspended);
    }
}

/// The time as the API server stores it.
fn stamp(now: Timestamp) -> Time {
    Time(Timestamp::from_second(now.as_second()).unwrap_or(now))
}

fn enter(now: Timestamp, update: &mut AutomaticUpdate, stage: UpdateStage) {
    (update.stage, update.since) = (stage, stamp(now));
}

fn start(now: Timestamp, update: &mut AutomaticUpdate) {
    enter(now, update, UpdateStage::Running);
    update.started_at = Some(stamp(now));
}

/// The state of a group, as far as its update depends on it.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Group<'a> {
    pub(crate) request: &'a Request,
    pub(crate) name: &'a str,
    pub(crate) time: Timestamp,
    pub(crate) is_ready: bool,
    /// Whether a live workload has an outdated pod template.
    pub(crate) is_behind: bool,
    pub(crate) is_asleep: bool,
    pub(crate) is_paused: bool,
    /// Whether a rolling update may continue.
    pub(crate) may_update: bool,
    /// Whether the running update has made no progress for too long.
    pub(crate) is_stalled: bool,
    /// Whether it waits for something that may rightly take long.
    pub(crate) is_busy: bool,
    /// The crash of a pod that it has replaced.
    pub(crate) crash: Option<String>,
    /// Why the spec allows no automatic update, with the remedy.
    pub(crate) blocker: Option<&'static str>,
    /// Why the data does not fit the offered class.
    pub(crate) misfit: Option<String>,
    pub(crate) server_version: Option<&'a str>,
    pub(crate) phase_reason: Option<&'a str>,
}

impl Group<'_> {
    /// Advances `state.update` by at most one stage. A finished update enters its revision in `class`.
    pub(crate) fn plan(
        &self,
        state: &mut MaintenanceStatus,
        class: Option<&mut GroupClass>,
    ) -> Option<Finding> {
        self.forget_inapplicable(state, class.as_deref());
        let before = state.update.take();
        let Some(update) = before.clone().filter(|it| it.stage.is_active()) else {
            let (update, finding) = self.wait(before, state)?;
            state.update = Some(update);
            return Some(finding);
        };
        let mut update = self.advance(update, state)?;
        let is_done = update.stage == UpdateStage::Done;
        if let Some((class, taken)) = class.zip(update.class.as_deref_mut()).filter(|_| is_done) {
            class.applied = Some(taken.clone());
            // Other groups only compare the name and the digest.
            taken.defaults.clear();
        }
        Some(self.report(state.update.insert(update)))
    }

    fn age(&self, update: &AutomaticUpdate) -> SignedDuration {
        self.time.duration_since(update.since.0)
    }

    fn window(&self) -> Option<&Window> {
        let offered = self.request.class.offer.as_ref();
        offered.map_or(self.request.window.as_deref(), |it| it.window.as_ref())
    }

    /// The revision of the class that the group should get next.
    fn next_class(&self) -> Option<Box<Revision>> {
        let offer = self.request.class.offer.as_ref()?;
        Some(Box::new(offer.revision.clone()))
    }

    /// The revision that replaces that of a failed update: a correction that fits the group, or else the former one.
    fn class_after_failure(&self) -> Option<Box<Revision>> {
        let next = self
            .next_class()
            .filter(|_| self.class_obstacle().is_none());
        next.or_else(|| self.request.class.rollback.clone())
    }

    /// Why the group cannot take the next revision.
    fn class_obstacle(&self) -> Option<&String> {
        let offer = self.request.class.offer.as_ref()?;
        offer.obstacle.as_ref().or(self.misfit.as_ref())
    }

    /// The user may have pinned the image, or chosen another series or class.
    fn forget_inapplicable(&self, state: &mut MaintenanceStatus, class: Option<&GroupClass>) {
        let base = self.request.patchable_image.as_deref();
        let is_foreign = |image: &str| base.is_none_or(|base| !patch::is_patch_of(image, base));
        state.image.take_if(|it| is_foreign(it));
        state.update.take_if(|update| {
            let image = update.image.take_if(|it| is_foreign(it));
            let class = update
                .class
                .take_if(|it| class.is_none_or(|class| !class.may_take(it)));
            (image.is_some() || class.is_some()) && update.targets().is_empty()
        });
    }

    /// The patch release that the group should get next.
    fn next_image(&self, state: &MaintenanceStatus) -> Option<String> {
        let request = self.request;
        let image = state.image.as_ref().or(request.patchable_image.as_ref());
        let image = image.filter(|_| request.auto_update)?;
        patch::newest(&request.offer.patches, image, self.server_version)
    }

    /// Finds out whether an update is available, and starts it if nothing is in the way.
    fn wait(
        &self,
        before: Option<AutomaticUpdate>,
        state: &MaintenanceStatus,
    ) -> Option<(AutomaticUpdate, Finding)> {
        let (image, class) = (self.next_image(state), self.next_class());
        let templates = self.is_behind && self.request.auto_update;
        if self.is_asleep || (image.is_none() && class.is_none() && !templates) {
            let is_shown = |it: &AutomaticUpdate| self.request.auto_update || it.class.is_some();
            let done = before.filter(|it| it.stage == UpdateStage::Done && is_shown(it))?;
            let finding = self.report(&done);
            return Some((done, finding));
        }
        let before = before.filter(|it| it.stage.is_waiting());
        let since = before.as_ref().map(|it| it.since.clone());
        let since = since.unwrap_or_else(|| stamp(self.time));
        let operator = &self.request.offer.operator;
        let mut update = AutomaticUpdate::new(operator, templates, image, since);
        update.class = class;
        let is_same = before.is_some_and(|it| it.targets() == update.targets());
        let turn = is_same.then_some(&self.request.turn);
        let (reason, why) = if let Some(obstacle) = self.obstacle(turn) {
            obstacle
        } else if turn == Some(&Turn::Granted) {
            start(self.time, &mut update);
            let finding = self.report(&update);
            return Some((update, finding));
        } else {
            update.stage = UpdateStage::Queued;
            let why = match turn {
                Some(Turn::Disabled) => "is waiting, because the operator's limit of updates is 0",
                Some(Turn::ClusterBusy) => {
                    "is waiting until all shards are ready and no slots move"
                }
                Some(Turn::Wait | Turn::Granted | Turn::Stopped(_)) | None => {
                    "is waiting for its turn"
                }
            };
            (Reason::UpdatePending, why.to_owned())
        };
        let reason = if reason.is_maintained() && self.is_overdue(&update) {
            Reason::UpdateOverdue
        } else {
            reason
        };
        let mut message = format!("the update to {} {why}", update.describe());
        let needs_user = matches!(reason, Reason::UpdateBlocked | Reason::UpdateOverdue);
        if needs_user && !self.is_paused {
            message.extend([". To update by hand, ", &self.by_hand(&update)]);
        }
        Some((update, (reason, message)))
    }

    /// A restart applies the pod templates, but no patch release.
    fn by_hand(&self, update: &AutomaticUpdate) -> String {
        let name = self.name;
        let image = update.image.iter();
        let image = image.map(|it| {
            format!("set spec.pipeline.image to {it} (which ends automatic patch releases)")
        });
        let restart = update
            .templates
            .then(|| format!("run kubectl pipeline restart {name}"));
        let class = update.class.iter();
        let class =
            class.map(|_| "set the fields that the class has changed in the spec".to_owned());
        image
            .chain(class)
            .chain(restart)
            .collect::<Vec<_>>()
            .join(" and ")
    }

    /// Why the group cannot ask for a slot.
    fn obstacle(&self, turn: Option<&Turn>) -> Option<Finding> {
        let window = self.window();
        let blocked = |why: &str| Some((Reason::UpdateBlocked, why.to_owned()));
        let pending = |why: &str| Some((Reason::UpdatePending, format!("is waiting {why}")));
        if self.is_paused {
            pending("until spec.paused is removed")
        } else if let Some(why) = self.blocker {
            blocked(why)
        } else if let Some(why) = self.class_obstacle() {
            blocked(&format!("does not fit this group: {why}"))
        } else if let Some(Turn::Stopped(group)) = turn {
            let why = format!(
                "is stopped, because it has failed in Pipeline {group}; follow its condition Maintained"
            );
            Some((Reason::UpdateStopped, why))
        } else if let Some(opens) = window.and_then(|it| it.closed_until(self.time)) {
            pending(&format!("for the window at {opens}"))
        } else if self.is_ready {
            None
        } else {
            pending("until the group is Ready")
        }
    }

    fn is_overdue(&self, update: &AutomaticUpdate) -> bool {
        let mut windows = self.window().into_iter();
        self.age(update) >= OVERDUE
            && windows.all(|window| {
                let first = window.start(update.since.0);
                first.is_some_and(|it| self.time.duration_since(it) >= window.duration)
            })
    }

    /// Follows an update that has started. `None` abandons it, and leaves the pod templates as they are.
    fn advance(
        &self,
        mut update: AutomaticUpdate,
        state: &mut MaintenanceStatus,
    ) -> Option<AutomaticUpdate> {
        let (now, before) = (self.time, update.stage);
        if before == UpdateStage::Failed && self.is_withdrawn(&update) {
            return self.repair(update, state);
        }
        if before == UpdateStage::Failed && !self.request.auto_update && update.class.is_none() {
            return None;
        }
        // Abandoning a class after an operator upgrade would restart the pods twice more.
        if update.class.is_some() && update.operator != self.request.offer.operator {
            (update.operator, update.templates) = (self.request.offer.operator.clone(), false);
        }
        if !self.may_update {
            suspend(now, &mut update);
            return Some(update);
        }
        let has_crashed = self.crash.is_some();
        let is_healthy = self.is_ready && !has_crashed;
        let next = match before {
            UpdateStage::Running | UpdateStage::Settling if has_crashed => UpdateStage::Failed,
            UpdateStage::Settling if is_healthy => {
                if self.age(&update) < self.request.offer.settling {
                    return Some(update);
                }
                state.image = update.image.clone().or_else(|| state.image.take());
                UpdateStage::Done
            }
            UpdateStage::Settling | UpdateStage::Suspended => UpdateStage::Running,
            // This operator cannot know whether the former one has written its templates.
            _ if is_healthy && update.operator != self.request.offer.operator => return None,
            _ if is_healthy && !(self.is_behind && update.renews_templates()) => {
                UpdateStage::Settling
            }
            UpdateStage::Running if self.is_stalled => UpdateStage::Failed,
            UpdateStage::Running if self.age(&update) >= PROGRESS_INTERVAL && self.is_busy => {
                UpdateStage::Running
            }
            UpdateStage::Pending
            | UpdateStage::Queued
            | UpdateStage::Running
            | UpdateStage::Failed
            | UpdateStage::Done => return Some(update),
        };
        enter(now, &mut update, next);
        Some(update)
    }

    /// Whether a target of the update is no longer what the group should get.
    fn is_withdrawn(&self, update: &AutomaticUpdate) -> bool {
        let (request, offer) = (self.request, &self.request.offer);
        let is_outdated = |image: &String| {
            !request.auto_update
                || !offer.patches.contains(image)
                || patch::newest(&offer.patches, image, None).is_some()
        };
        let classes = update.class.as_ref().zip(self.class_after_failure());
        update.image.as_ref().is_some_and(is_outdated)
            || classes.is_some_and(|(failed, next)| failed.digest != next.digest)
            || (update.templates && update.operator != offer.operator)
    }

    /// Replaces a failed update by what is offered now. An unready group waits for neither a window nor a slot.
    fn repair(
        &self,
        mut update: AutomaticUpdate,
        state: &MaintenanceStatus,
    ) -> Option<AutomaticUpdate> {
        let operator = &self.request.offer.operator;
        let is_upgraded = update.operator != *operator;
        // Dropping a class's revision would apply the former one, which the class may have left too.
        if let Some(failed) = update.class.take() {
            update.class = self.class_after_failure().or(Some(failed));
        } else if self.is_ready || (is_upgraded && !self.request.auto_update) {
            return None;
        }
        update.templates |= is_upgraded && self.request.auto_update;
        update.operator.clone_from(operator);
        update.image = self.next_image(state);
        start(self.time, &mut update);
        Some(update)
    }

    /// The finding for an update that has started.
    fn report(&self, update: &AutomaticUpdate) -> Finding {
        let (reason, state) = match update.stage {
            UpdateStage::Pending | UpdateStage::Queued | UpdateStage::Suspended => (
                Reason::UpdatePending,
                "is suspended while the group is paused or hibernated".to_owned(),
            ),
            UpdateStage::Running => (Reason::Updating, "is running".to_owned()),
            UpdateStage::Settling => {
                let seconds = self.request.offer.settling.as_secs();
                let state =
                    format!("is applied, and the group must stay Ready for {seconds} seconds");
                (Reason::Updating, state)
            }
            UpdateStage::Done => (Reason::UpdateCompleted, "is complete".to_owned()),
            UpdateStage::Failed => {
                let source = match update.class {
                    Some(_) => "correct or revert the class",
                    None => "correct the image in the operator's settings",
                };
                let why = self.crash.as_deref().or(self.phase_reason);
                let state = format!(
                    "has failed, so no other group starts it. Fix the cause, or {source}. Cause: {}",
                    why.unwrap_or("it makes no progress")
                );
                (Reason::UpdateFailed, state)
            }
        };
        (
            reason,
            format!("the update to {} {state}", update.describe()),
        )
    }
}
