//! Restores and standbys: groups whose servers all replicate from a mover pod. Pure.
//!
//! | Stage | The operator | Next, once |
//! |---|---|---|
//! | `Pending` | changes no server | the source is usable, and the servers are empty or may be overwritten |
//! | `Demoting` | stops the Dukes, then demotes the master | neither is left |
//! | `Following` | points every server at the mover | the data is complete and Dukes run |
//! | `Promoting` | detaches the servers and bootstraps the group | the Dukes have a master |
//!
//! A group that restores itself after losing all data begins with `Demoting`, and continues with `Pending`.
//!
//! Steps follow the stage in the stored status, never the one that the same plan records. The operator can therefore
//! stop at any point.

use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use self::source::{Finding, Progress, Source, has_dukes};
pub(crate) use self::{
    restore::{backup_bytes, slot_map as restore_slot_map, target as restore_target},
    shard_standby::slot_map as source_slot_map,
};
use super::{
    data_loss::{self, Order},
    seeding::{Seeding, promotion},
};
use crate::{
    api::{
        ConditionType, FollowStage, FollowStatus, Promote, REDIS_PORT, REDIS_TLS_PORT, Reason,
        Verdict,
        follow::{Origin, OwnStore, REPLACE, SPENT_STANDBY},
        label,
        mover::Task,
    },
    controller::{
        observe::DataPod,
        plan::{
            input::{mode::Change, view::GroupView},
            master::shard::bootstrap,
            step::{Action, LATER, SOON, ServerCommand, Step, answer::OrderAnswer},
        },
    },
    redis_client::node::{NOWHERE, NodeReport, Role},
    render::follow::LinkState,
};

mod kept_data;
mod own_store;
mod restore;
mod shard_standby;
mod source;
pub(crate) mod standby;
pub(crate) mod timers;

/// The poll interval while clients may be waiting for a promotion.
const PROMPTLY: Duration = Duration::from_millis(200);

/// Whether Dukes should run. They must not during a demotion, and a standby starts them only for its promotion.
pub(crate) fn needs_dukes(now: &GroupView<'_>) -> bool {
    let stays = matches!(
        now.desired.master.follow.origin.as_deref(),
        Some(Origin::Standby(_, Promote::Never))
    );
    !(now.is_following() && (stays || now.stage() == Some(FollowStage::Demoting)))
}

/// The decisions about a restore or a standby.
#[derive(Debug, Default)]
pub(crate) struct Follow {
    /// The progress to record.
    progress: FollowStatus,
    pub(crate) verdict: Option<Verdict>,
    pub(crate) waiting: Option<String>,
    /// Whether this plan uses the permission to overwrite data.
    replaces: bool,
    /// Whether this plan begins the restore of a group that has lost all data.
    recovers: bool,
    steps: Vec<Step>,
}

impl Follow {
    pub(crate) fn of(now: &GroupView<'_>) -> Self {
        let Some(origin) = now.desired.master.follow.origin.as_deref() else {
            return Self::default();
        };
        let progress = origin.progress(&now.observed.status).cloned();
        let mut follow = Self {
            progress: progress.unwrap_or_default(),
            ..Self::default()
        };
        let (reason, message) = match follow.progress.stage {
            FollowStage::Pending => follow.begin(now, origin),
            FollowStage::Demoting => follow.demote(now),
            FollowStage::Following if now.is_following() => follow.replicate(now, origin),
            FollowStage::Following => {
                // The status is older than the group, whose master may have accepted writes.
                follow.progress = FollowStatus::default();
                existing_data(origin, "the group has a master")
            }
            FollowStage::Promoting | FollowStage::Promoted => follow.promote(now),
        };
        let holds = matches!(reason, Reason::AsWanted | Reason::SourceWarning);
        if !holds {
            follow.waiting = Some(message.clone());
        }
        let kind = origin.condition();
        let is_restoring = kind == ConditionType::Restored && reason.is_copying();
        follow.verdict = Some(Verdict {
            kind,
            truth: holds.into(),
            reason: if is_restoring {
                Reason::Restoring
            } else {
                reason
            },
            message,
        });
        follow
    }

    /// Replaces a bootstrap that would start the group empty with a restore, if the spec asks for that.
    pub(super) fn intercept(&mut self, now: &GroupView<'_>, seeding: Seeding) -> Seeding {
        let Some(progress) = own_store::recovery(now, &seeding) else {
            return kept_data::record(now, seeding);
        };
        let message = "every server is empty, so the group is restored from its backups".to_owned();
        (self.progress, self.recovers) = (progress, true);
        self.verdict = Some(Verdict {
            kind: ConditionType::Restored,
            truth: false.into(),
            reason: Reason::Restoring,
            message: message.clone(),
        });
        Seeding::Waiting(message)
    }

    fn source(&mut self, now: &GroupView<'_>, origin: &Origin) -> Source {
        match origin {
            Origin::Restore(store, _) => restore::read(now, store, &mut self.progress),
            Origin::Standby(_, promote) => shard_standby::read(now, *promote, &mut self.progress),
        }
    }

    fn begin(&mut self, now: &GroupView<'_>, origin: &Origin) -> Finding {
        let source = self.source(now, origin);
        let has_served = !now.is_following();
        let holder = now.servers().find(|(_, it)| it.keys > 0);
        let data = if has_served {
            Some("the group has served clients".to_owned())
        } else {
            holder.map(|(pod, _)| format!("{} already has data", pod.facts.name))
        };
        if let Some(finding) = own_store::settle(now, &mut self.progress) {
            return finding;
        }
        if let Some(data) = data.as_ref().filter(|_| !may_replace(now)) {
            return existing_data(origin, data);
        }
        let loading = now.servers().find(|(_, it)| it.loading);
        let loading = loading.map(|(pod, _)| pod.facts.name.clone());
        if let Some(pod) = now.silent_server().or(loading) {
            return (Reason::Syncing, format!("waiting for {pod} to start"));
        }
        if !source.is_usable {
            return source.finding;
        }
        if let Some(finding) =
            own_store::hold(now, origin, &self.progress).filter(|_| !may_replace(now))
        {
            return finding;
        }
        if has_served && now.desired.pods.lifecycle.paused {
            return (
                Reason::Paused,
                "the Dukes have to stop first; remove spec.paused".to_owned(),
            );
        }
        self.replaces = data.is_some()
            || (may_replace(now)
                && now.desired.master.follow.backup.is_some()
                && now.desired.master.follow.has_bootstrap);
        self.progress.stage = if has_served {
            FollowStage::Demoting
        } else {
            FollowStage::Following
        };
        (
            Reason::Syncing,
            "the servers are about to copy the data".to_owned(),
        )
    }

    fn demote(&mut self, now: &GroupView<'_>) -> Finding {
        // A Duke would take the demoted master for a failed one, and promote another server.
        if let Some(duke) = now.observed.dukes.first() {
            return (
                Reason::Syncing,
                format!("waiting for {} to stop", duke.facts.name),
            );
        }
        if now.desired.master.follow.own_store == Some(OwnStore::Restore) {
            self.progress.stage = FollowStage::Pending;
            return (Reason::Syncing, "the Dukes have stopped".to_owned());
        }
        self.steps = attach(now);
        if let Some(pod) = now.silent_server() {
            return (Reason::Syncing, format!("waiting for {pod} to respond"));
        }
        if now.servers().all(|(_, it)| it.role != Role::Master) {
            self.progress.stage = FollowStage::Following;
        }
        (
            Reason::Syncing,
            "the operator is demoting the master".to_owned(),
        )
    }

    fn replicate(&mut self, now: &GroupView<'_>, origin: &Origin) -> Finding {
        let source = self.source(now, origin);
        self.steps = attach(now);
        if let Some(history) = source.replacement.filter(|_| may_replace(now)) {
            self.progress.history = Some(history);
            self.replaces = true;
        }
        match source.progress {
            Progress::Continuing => {}
            _ if !has_dukes(now) => {
                self.waiting = Some("waiting for the Dukes to start".to_owned());
            }
            Progress::Waiting(why) => self.waiting = Some(why),
            Progress::Complete(position) => {
                self.progress.position = position.map(String::from);
                self.progress.stage = FollowStage::Promoting;
                self.steps.clear();
                return promoting();
            }
        }
        source.finding
    }

    fn promote(&mut self, now: &GroupView<'_>) -> Finding {
        let progress = &mut self.progress;
        let is_delayed = now.followed_task() == Some(Task::Link)
            && now.servers().any(|(_, it)| timers::is_cluster_down(it));
        if now.has_majority() && now.master_answers() && !is_delayed {
            progress.stage = FollowStage::Promoted;
            progress.lag_seconds = None;
            progress
                .findings
                .retain(|_| now.followed_task() == Some(Task::Restore));
            let source = progress.source.as_deref().unwrap_or("the source");
            let parts = [
                vec![format!("restored from {source}")],
                progress.findings.clone(),
            ];
            return (Reason::AsWanted, parts.concat().join("; "));
        }
        let is_lost = now.silent_server().is_none()
            && now.servers().all(|(_, it)| !it.loading)
            && promotion::eligible(now, progress).is_empty();
        if is_lost && now.observed.status.last_master.is_none() {
            (progress.stage, progress.position) = (FollowStage::Following, None);
            return (
                Reason::Syncing,
                "the servers restarted and copy the data again".to_owned(),
            );
        }
        let is_unmanaged = now.remembering().next().is_none();
        let follows_mover = |it: &NodeReport| now.mover_address().is_some_and(|ip| it.follows(ip));
        let nowhere = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), NOWHERE.1);
        let attached = now
            .servers()
            .filter(|(_, it)| it.role != Role::Master && (is_unmanaged || follows_mover(it)));
        self.steps = attached
            .filter(|_| now.desired.shard.is_none())
            .filter_map(|(pod, it)| point(pod, it, nowhere))
            .collect();
        promoting()
    }

    /// Reads `accept-data-loss`, which cannot select a master while the group follows.
    pub(crate) fn order<'a>(&self, now: &GroupView<'a>) -> Order<'a> {
        let is_ours = now.is_following() || may_replace(now);
        let Some(order) = now.observed.order.clone().filter(|_| is_ours) else {
            return data_loss::read(now);
        };
        let note = if self.replaces {
            "the source's data replaces the data of this Pipeline"
        } else if !may_replace(now) {
            "a pod cannot be selected during a restore or in a standby; promote a standby with spec.standby.promote"
        } else if self.verdict.is_none() && now.desired.master.follow.has_standby {
            SPENT_STANDBY
        } else if self.verdict.is_none() {
            "no restore or standby is waiting to replace the data; add spec.standby before the annotation"
        } else if self.progress.stage == FollowStage::Pending {
            return Order::None;
        } else {
            "no data is waiting to be replaced"
        };
        Order::Answered(OrderAnswer {
            annotation: label::ACCEPT_DATA_LOSS,
            order,
            granted: self.replaces,
            note: note.to_owned(),
        })
    }

    /// What the link needs besides the spec.
    pub(crate) fn link(&self, now: &GroupView<'_>) -> LinkState {
        LinkState {
            target: now
                .desired
                .master
                .follow
                .has_standby
                .then(|| standby::target(now))
                .flatten(),
            history: self.progress.history.clone(),
        }
    }

    /// The next value of `status.restore`.
    pub(crate) fn restore_status(&self, now: &GroupView<'_>) -> Option<FollowStatus> {
        if self.recovers
            || matches!(
                now.desired.master.follow.origin.as_deref(),
                Some(Origin::Restore(..))
            )
        {
            return Some(self.progress.clone());
        }
        let recorded = now.observed.status.restore.clone();
        let recorded = recorded.filter(|it| it.stage != FollowStage::Pending);
        recorded.or_else(|| kept_data::of_adopted_master(now))
    }

    /// The next value of `status.standby`.
    pub(crate) fn standby_status(&self, now: &GroupView<'_>) -> Option<FollowStatus> {
        if let Some(Origin::Standby(..)) = now.desired.master.follow.origin.as_deref() {
            return Some(self.progress.clone());
        }
        let recorded = now.observed.status.standby.clone();
        recorded.filter(|_| now.desired.master.follow.has_standby)
    }

    /// The commands that point servers at the mover or detach them.
    pub(crate) fn steps(&self, now: &GroupView<'_>) -> &[Step] {
        if now.may(Change::Master) {
            &self.steps
        } else {
            &[]
        }
    }

    /// Adjusts the `usual` time until the next reconcile.
    pub(crate) fn pause(&self, now: &GroupView<'_>, usual: Duration) -> Duration {
        let Some(verdict) = self.verdict.as_ref().filter(|_| now.may(Change::Master)) else {
            return usual;
        };
        let is_promoting = self.progress.stage == FollowStage::Promoting;
        if is_promoting && (now.is_following() || !self.steps.is_empty()) {
            return Duration::from_millis(10);
        }
        let holds = matches!(verdict.reason, Reason::AsWanted | Reason::SourceWarning);
        if is_promoting || (holds && self.waiting.is_some()) {
            PROMPTLY
        } else if holds {
            usual
        } else if verdict.reason.is_copying() || self.replaces {
            SOON
        } else {
            LATER / 2
        }
    }
}

fn may_replace(now: &GroupView<'_>) -> bool {
    now.observed.order.as_deref().map(str::trim) == Some(REPLACE)
}

fn existing_data(origin: &Origin, what: &str) -> Finding {
    let message = format!(
        "{what}, so nothing was copied. To keep the data, remove {}. To overwrite it, annotate the \
         Pipeline with {}={REPLACE}",
        origin.field(),
        label::ACCEPT_DATA_LOSS
    );
    (Reason::ExistingData, message)
}

fn promoting() -> Finding {
    (
        Reason::Promoting,
        "the operator is promoting a server".to_owned(),
    )
}

/// Points every server at the mover's Service, whose address outlasts the mover's pods.
fn attach(now: &GroupView<'_>) -> Vec<Step> {
    if now.desired.shard.is_some() {
        return bootstrap::restarts(now);
    }
    let step = |(pod, report): (&DataPod, &NodeReport)| {
        let uses_tls = report
            .config
            .get("tls-replication")
            .is_some_and(|it| it == "yes");
        let port = if uses_tls { REDIS_TLS_PORT } else { REDIS_PORT };
        point(pod, report, SocketAddr::new(now.mover_address()?, port))
    };
    now.servers().filter_map(step).collect()
}

fn point(pod: &DataPod, report: &NodeReport, master: SocketAddr) -> Option<Step> {
    let has_port = matches!(report.role, Role::Replica { port, .. } if port == master.port());
    if report.loading || (has_port && report.follows(master.ip())) {
        return None;
    }
    let action = Action::Server(
        pod.address()?,
        ServerCommand::Replicate {
            run_id: report.run_id.clone(),
            master,
            demotes: report.role == Role::Master,
        },
    );
    Some(Step::new(
        action,
        format!("{} must replicate from {master}", pod.facts.name),
    ))
}
