//! The mode of a group, and what the operator may change in each mode.
//!
//! `update::selection` decides the mode before anything is planned. Each stage then checks [`Mode::allows`].

use duke_core::settings::HOSTNAMES;

use crate::{
    api::names::Names,
    controller::plan::step::{Action, ApiRequest, DukeCommand, Removal, ServerCommand, Verb},
    kubernetes::kind::{Kind, ObjectId},
};

/// What a group is doing.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Activity {
    /// It has a master, or needs one.
    #[default]
    Serving,
    /// It is a standby or is being restored, and has no master by design.
    Following,
    /// Its pods are stopping or stopped.
    Hibernating,
    /// It serves, but its spec is invalid or its Pipeline is being deleted.
    Halted,
    /// It is a standby or is being restored, and is halted.
    HaltedFollowing,
}

/// The activity, and whether `spec.paused` is set.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Mode {
    pub(crate) activity: Activity,
    pub(crate) is_paused: bool,
}

/// Why the operator keeps serving a group without applying its spec.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Halt<'a> {
    /// Its spec is invalid, for these reasons.
    BadSpec(&'a str),
    /// Its Pipeline was deleted, but another controller's finalizer blocks that. The text is the status message.
    Deletion(&'a str),
    /// It has pods of a release that this operator cannot manage, and so gets only a status. The text has the remedy.
    UnsupportedPods(&'a str),
}

impl Halt<'_> {
    /// The status message.
    #[must_use]
    pub fn message(&self) -> &str {
        match self {
            Self::BadSpec(message) | Self::Deletion(message) | Self::UnsupportedPods(message) => {
                message
            }
        }
    }

    /// Why a user's request is refused, as a clause. Left pending, it could take effect unexpectedly days later.
    pub(crate) fn refusal(&self) -> String {
        match self {
            Self::BadSpec(errors) => format!("correct the spec first: {errors}"),
            Self::Deletion(message) | Self::UnsupportedPods(message) => (*message).to_owned(),
        }
    }
}

/// A class of changes that a mode allows or forbids as a whole.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Change {
    /// Write role labels, EndpointSlices and owned objects, or recreate a missing workload.
    Objects,
    /// Update the StatefulSet or the Dukes' Deployment.
    Workloads,
    /// Expand a PVC.
    Volumes,
    /// Delete a data pod or a Duke.
    PodRemoval,
    /// Replace or resize a pod or its PVC while the group runs.
    RollingUpdate,
    /// Set directives, users and passwords on servers and Dukes.
    Settings,
    /// Change how servers use TLS, which a certificate renewal needs.
    Tls,
    /// Send the Dukes membership lists, hostnames and external addresses.
    Membership,
    /// Bootstrap the group, request a switchover, or point servers at a mover.
    Master,
}

impl Mode {
    pub(crate) fn allows(self, change: Change) -> bool {
        let (applies_spec, runs) = match self.activity {
            Activity::Serving | Activity::Following => (true, true),
            Activity::Hibernating => (true, false),
            Activity::Halted | Activity::HaltedFollowing => (false, true),
        };
        match change {
            Change::Objects => true,
            Change::Workloads | Change::Volumes | Change::PodRemoval => {
                applies_spec && !self.is_paused
            }
            Change::RollingUpdate => applies_spec && runs && !self.is_paused,
            Change::Settings | Change::Master => applies_spec && runs,
            Change::Tls | Change::Membership => runs,
        }
    }
}

impl Change {
    /// The class of an action. Debug builds check every planned step against the mode.
    pub(crate) fn of(action: &Action, names: &Names) -> Self {
        match action {
            Action::Api(request) => match request {
                ApiRequest::Apply(object) if workloads(names).contains(&object.id()) => {
                    Self::Workloads
                }
                ApiRequest::Adopt { .. }
                | ApiRequest::Apply(_)
                | ApiRequest::Create(_)
                | ApiRequest::DeleteObject { .. }
                // The pod is terminating already, together with its namespace.
                | ApiRequest::DeletePod {
                    removal: Removal::Deletion { grace_period: Some(0), .. },
                    ..
                }
                | ApiRequest::DryRun(..)
                | ApiRequest::LabelPod { .. }
                | ApiRequest::MarkSuperseded(..)
                | ApiRequest::RecordMemory(..)
                | ApiRequest::Redirect(..)
                | ApiRequest::RefreshSlice { .. }
                | ApiRequest::RenewFiles { .. } => Self::Objects,
                ApiRequest::DeletePod { .. } => Self::PodRemoval,
                ApiRequest::ExpandClaim(..) | ApiRequest::GrowClaim(..) => Self::Volumes,
                ApiRequest::DeleteClaim(..)
                | ApiRequest::FinishResize(..)
                | ApiRequest::MarkPod(..)
                | ApiRequest::Orphan(..)
                | ApiRequest::ResizePod(..) => Self::RollingUpdate,
                ApiRequest::RecordSeed { .. } => Self::Master,
            },
            Action::Server(_, command) => match command {
                ServerCommand::Cluster {
                    verb: Verb::TakeOver { .. },
                    ..
                }
                | ServerCommand::Promote { .. }
                | ServerCommand::Replicate { .. } => Self::Master,
                ServerCommand::Cluster { .. } => Self::Membership,
                ServerCommand::DelayStop { .. } => Self::RollingUpdate,
                ServerCommand::DeleteUser { .. }
                | ServerCommand::ResetClientRights { .. }
                | ServerCommand::SetClientAccess { .. }
                | ServerCommand::SetNode { .. }
                | ServerCommand::SetUser { .. }
                | ServerCommand::TellPasswords { .. } => Self::Settings,
                ServerCommand::SetTls { .. } => Self::Tls,
            },
            Action::Duke(_, command) => match command {
                DukeCommand::SetDuke { option, .. } if option != HOSTNAMES => Self::Settings,
                DukeCommand::AssignSlots(_)
                | DukeCommand::SetDuke { .. }
                | DukeCommand::TellExternal { .. }
                | DukeCommand::TellNodes { .. }
                | DukeCommand::TellRoster { .. } => Self::Membership,
                DukeCommand::FailOver { .. } | DukeCommand::SeedDuke { .. } => Self::Master,
            },
        }
    }
}

/// The data pods' StatefulSet and the Dukes' Deployment.
pub(crate) fn workloads(names: &Names) -> [ObjectId; 2] {
    [
        (Kind::StatefulSet, names.data()),
        (Kind::Deployment, names.duke()),
    ]
    .map(|(kind, name)| ObjectId { kind, name })
}
