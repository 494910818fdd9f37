//! Takes one group's automatic update through its stages. Pure.
//!
//! A patch release enters `status.maintenance.image` only when its update is done, so a failed one can be taken back.
//! Messages name nothing that changes while other groups update, or each of those would rewrite every waiting status.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::Finding;
use crate::{
    api::{
        ConditionType, MasterUpdateStrategy, PipelineStatus, Reason, condition,
        maintenance::{AutomaticUpdate, MaintenanceStatus, UpdateStage, patch},
    },
    controller::plan::{
        input::{
            maintenance::{Request, Turn},
            mode::{Activity, Change},
            view::GroupView,
        },
        pods::progress,
    },
};

/// An update that has waited for so long, and has missed a window, is overdue.
const OVERDUE: SignedDuration = SignedDuration::from_hours(14 * 24);
/// How often a long sync is recorded as progress.
const PROGRESS_INTERVAL: SignedDuration = SignedDuration::from_mins(1);

/// Advances `state.update` by at most one stage.
pub(super) fn plan(
    now: &GroupView<'_>,
    is_behind: bool,
    status: &PipelineStatus,
    state: &mut MaintenanceStatus,
) -> Option<Finding> {
    let group = Group {
        now,
        request: &now.desired.maintenance,
        status,
        is_behind,
    };
    group.forget_inapplicable_images(state);
    match state.update.take() {
        Some(update) if update.stage.is_active() => {
            state.update = group.advance(update, state);
            state.update.as_ref().map(|it| group.report(it))
        }
        before => {
            let (update, finding) = group.wait(before, state)?;
            state.update = Some(update);
            Some(finding)
        }
    }
}

/// Frees the slot of an update that cannot continue.
pub(super) fn suspend(now: &GroupView<'_>, update: &mut AutomaticUpdate) {
    if update.stage.holds_slot() {
        enter(now, update, UpdateStage::Suspended);
    }
}

/// The time as the API server stores it.
fn stamp(now: &GroupView<'_>) -> Time {
    let time = now.observed.time;
    Time(Timestamp::from_second(time.as_second()).unwrap_or(time))
}

fn enter(now: &GroupView<'_>, update: &mut AutomaticUpdate, stage: UpdateStage) {
    (update.stage, update.since) = (stage, stamp(now));
}

fn start(now: &GroupView<'_>, update: &mut AutomaticUpdate) {
    enter(now, update, UpdateStage::Running);
    update.started_at = Some(stamp(now));
}

struct Group<'a> {
    now: &'a GroupView<'a>,
    request: &'a Request,
    /// The status of this plan.
    status: &'a PipelineStatus,
    is_behind: bool,
}

impl Group<'_> {
    fn is_ready(&self) -> bool {
        condition::holds(&self.status.conditions, ConditionType::Ready) == Some(true)
    }

    fn age(&self, update: &AutomaticUpdate) -> SignedDuration {
        self.now.observed.time.duration_since(update.since.0)
    }

    /// The user may have pinned the image, or chosen another series.
    fn forget_inapplicable_images(&self, state: &mut MaintenanceStatus) {
        let base = self.request.patchable_image.as_deref();
        let is_foreign = |image: &str| base.is_none_or(|base| !patch::is_patch_of(image, base));
        state.image.take_if(|it| is_foreign(it));
        state.update.take_if(|update| {
            update.image.take_if(|it| is_foreign(it)).is_some() && !update.templates
        });
    }

    /// The patch release that the group should get next.
    fn next_image(&self, state: &MaintenanceStatus) -> Option<String> {
        let request = self.request;
        let image = state.image.as_ref().or(request.patchable_image.as_ref());
        let image = image.filter(|_| request.auto_update)?;
        let running = self.status.server_version.as_deref();
        patch::newest(&request.offer.patches, image, running)
    }

    /// Finds out whether an update is available, and starts it if nothing is in the way.
    fn wait(
        &self,
        before: Option<AutomaticUpdate>,
        state: &MaintenanceStatus,
    ) -> Option<(AutomaticUpdate, Finding)> {
        if !self.request.auto_update {
            return None;
        }
        let image = self.next_image(state);
        let is_asleep = self.now.mode().activity == Activity::Hibernating;
        if is_asleep || (image.is_none() && !self.is_behind) {
            let done = before.filter(|it| it.stage == UpdateStage::Done)?;
            let finding = self.report(&done);
            return Some((done, finding));
        }
        let before = before.filter(|it| it.stage.is_waiting());
        let since = before.as_ref().map(|it| it.since.clone());
        let since = since.unwrap_or_else(|| stamp(self.now));
        let operator = &self.request.offer.operator;
        let mut update = AutomaticUpdate::new(operator, self.is_behind, image, since);
        let is_same = before.is_some_and(|it| it.targets() == update.targets());
        let turn = is_same.then_some(&self.request.turn);
        let (reason, why) = if let Some(obstacle) = self.obstacle(turn) {
            obstacle
        } else if turn == Some(&Turn::Granted) {
            start(self.now, &mut update);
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
        if needs_user && !self.now.desired.pods.lifecycle.paused {
            message.extend([". To update by hand, ", &self.by_hand(&update)]);
        }
        Some((update, (reason, message)))
    }

    /// A restart applies the pod templates, but no patch release.
    fn by_hand(&self, update: &AutomaticUpdate) -> String {
        let name = self.now.desired.names.pipeline();
        let image = update.image.iter();
        let image = image.map(|it| {
            format!("set spec.pipeline.image to {it} (which ends automatic patch releases)")
        });
        let restart = update
            .templates
            .then(|| format!("run kubectl pipeline restart {name}"));
        image.chain(restart).collect::<Vec<_>>().join(" and ")
    }

    /// Why the group cannot ask for a slot.
    fn obstacle(&self, turn: Option<&Turn>) -> Option<Finding> {
        let (desired, window) = (self.now.desired, self.request.window.as_ref());
        let blocked = |why: &str| Some((Reason::UpdateBlocked, why.to_owned()));
        let pending = |why: &str| Some((Reason::UpdatePending, format!("is waiting {why}")));
        if desired.pods.lifecycle.paused {
            pending("until spec.paused is removed")
        } else if desired.data == 1 && desired.pods.one_pod.is_none() {
            blocked(
                "would stop the only data pod; set spec.duke.replicas to 0 so that the operator borrows a replica",
            )
        } else if desired.pods.lifecycle.master_update == MasterUpdateStrategy::Supervised {
            blocked("needs a switchover; remove spec.pipeline.masterUpdateStrategy")
        } else if let Some(Turn::Stopped(group)) = turn {
            let why = format!(
                "is stopped, because it has failed in Pipeline {group}; follow its condition Maintained"
            );
            Some((Reason::UpdateStopped, why))
        } else if let Some(opens) = window.and_then(|it| it.closed_until(self.now.observed.time)) {
            pending(&format!("for the window at {opens}"))
        } else if self.is_ready() {
            None
        } else {
            pending("until the group is Ready")
        }
    }

    fn is_overdue(&self, update: &AutomaticUpdate) -> bool {
        let mut windows = self.request.window.iter();
        self.age(update) >= OVERDUE
            && windows.all(|window| {
                let first = window.start(update.since.0);
                first.is_some_and(|it| self.now.observed.time.duration_since(it) >= window.duration)
            })
    }

    /// Follows an update that has started. `None` abandons it, and leaves the pod templates as they are.
    fn advance(
        &self,
        mut update: AutomaticUpdate,
        state: &mut MaintenanceStatus,
    ) -> Option<AutomaticUpdate> {
        let (now, before) = (self.now, update.stage);
        if before == UpdateStage::Failed && self.is_withdrawn(&update) {
            return self.repair(update, state);
        }
        if before == UpdateStage::Failed && !self.request.auto_update {
            return None;
        }
        if !now.may(Change::RollingUpdate) {
            suspend(now, &mut update);
            return Some(update);
        }
        let has_crashed = progress::crash(now, &update).is_some();
        let is_healthy = self.is_ready() && !has_crashed;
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
            _ if is_healthy && !self.is_behind => UpdateStage::Settling,
            UpdateStage::Running if progress::is_stalled(now, &update) => UpdateStage::Failed,
            UpdateStage::Running
                if self.age(&update) >= PROGRESS_INTERVAL
                    && progress::is_busy(now, self.status) =>
            {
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
        update.image.as_ref().is_some_and(is_outdated)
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
        if self.is_ready() || (is_upgraded && !self.request.auto_update) {
            return None;
        }
        update.templates |= is_upgraded;
        update.operator.clone_from(operator);
        update.image = self.next_image(state);
        start(self.now, &mut update);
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
                let crash = progress::crash(self.now, update);
                let why = crash.as_ref().or(self.status.phase_reason.as_ref());
                let state = format!(
                    "has failed, so no other group starts it. Fix the cause, or correct the image in \
                     the operator's settings. Cause: {}",
                    why.map_or("it makes no progress", String::as_str)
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
