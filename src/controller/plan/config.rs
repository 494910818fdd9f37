//! Plans the configuration of servers and Dukes: directives, derived sizes, credentials and TLS.

use std::collections::BTreeSet;

use self::{
    credentials::application::{self, Users},
    hostnames::Hostnames,
    rotation::Rotation,
    settings::Settings,
    sizing::Sizing,
    synchronous::Synchronous,
};
use super::{
    input::{mode::Change, view::GroupView},
    step::Step,
};
use crate::controller::state::{ConfigState, Outcomes, ReconcileState};

pub mod config_file;
pub mod credentials;
pub(crate) mod hostnames;
pub mod rotation;
pub mod settings;
pub(crate) mod sizing;
pub(crate) mod synchronous;

/// How the configuration differs from the spec.
#[derive(Debug)]
pub(super) struct Config {
    pub(super) settings: Settings,
    pub(super) users: Users,
    /// The UIDs of the data pods that must restart to load their configuration file.
    pub(super) restarts: BTreeSet<String>,
    pub(super) hostnames: Hostnames,
    pub(super) rotation: Rotation,
    pub(super) synchronous: Synchronous,
}

impl Config {
    pub(super) fn plan(now: &GroupView<'_>, state: &mut ConfigState, outcomes: &Outcomes) -> Self {
        let settings = settings::settle(now, outcomes);
        Self {
            users: application::settle(now, outcomes),
            restarts: config_file::restarts(now, &settings),
            hostnames: Hostnames::plan(now),
            rotation: rotation::read(now),
            synchronous: Synchronous::plan(now, state),
            settings,
        }
    }

    /// The commands for running servers and Dukes.
    pub(super) fn steps(
        &self,
        now: &GroupView<'_>,
        sizing: &Sizing,
        state: &ReconcileState,
    ) -> Vec<Step> {
        let mut steps = Vec::new();
        if now.may(Change::Settings) {
            steps.extend(self.settings.steps.iter().cloned());
            steps.extend(sizing.steps(now, state));
            steps.extend(credentials::steps(now, self.users.clone()));
        }
        if now.may(Change::Tls) {
            steps.extend(settings::encryption::steps(now, state));
        }
        steps
    }
}
