//! Sets the directives and Duke options that can change without a restart. Pure.
//!
//! A value that a server rejected is not sent again until the value or the server process changes. The condition `ConfigApplied`
//! reports the rejection, and the configuration file keeps the previous value.

use std::collections::BTreeMap;

use duke_core::settings::{Durability, WITNESSES};

pub use self::outcome::Settings;
use super::config_file;
use crate::{
    api::directive::default_value,
    controller::{
        observe::DataPod,
        plan::{
            input::{sizing::is_applied, view::GroupView},
            step::{Action, DukeCommand, ServerCommand, Step},
        },
        state::{Attempt, Outcomes, Setting},
    },
    redis_client::{duke::DukeReport, node::NodeReport},
};

pub mod encryption;
pub mod outcome;

/// Compares the reported settings with the desired ones.
#[must_use]
pub fn settle(now: &GroupView<'_>, outcomes: &Outcomes) -> Settings {
    let mut settings = Settings::default();
    // Terminating pods count too, because their successors start with whatever the file contains by then.
    for pod in &now.observed.data {
        let (Some(report), Some(_)) = (pod.answer.given(), pod.address()) else {
            continue;
        };
        settings
            .unfinished
            .extend(config_file::unfinished_log(now, pod));
        for (directive, value) in &now.desired.config.live {
            let tried = last_attempt(outcomes, report, directive).filter(|it| it.value == *value);
            if let Some(refusal) = tried.and_then(|tried| tried.refusal.as_ref()) {
                settings.differs = true;
                settings
                    .refused
                    .push(format!("{}: {directive}: {refusal}", pod.facts.name));
                continue;
            }
            let reported = report.config.get(directive);
            if reported.is_none() && default_value(directive) == Some(value) {
                // The server lacks this directive, and only the default is asked for.
                continue;
            }
            if tried.is_some() || reported.is_some_and(|it| is_applied(directive, value, it)) {
                continue;
            }
            settings.differs = true;
            settings.steps.extend(set(pod, directive, value.clone()));
        }
    }
    settings.differs |= !settings.unfinished.is_empty();
    let mut desired = now.desired.config.duke_settings.clone();
    let when_cut_off = now.durability().when_cut_off().as_str();
    desired.insert(Durability::OPTION.to_owned(), when_cut_off.to_owned());
    let witnesses = now.witnesses();
    desired.extend(witnesses.map(|count| (WITNESSES.to_owned(), count.to_string())));
    settings.steps.extend(tell_dukes(now, &desired));
    settings
}

/// The last attempt to set a directive on this server process.
pub(crate) fn last_attempt<'a>(
    outcomes: &'a Outcomes,
    server: &NodeReport,
    directive: &str,
) -> Option<&'a Attempt> {
    outcomes.attempts.get(&Setting {
        run_id: server.run_id.clone(),
        directive: directive.to_owned(),
    })
}

/// The step that sets a directive, unless the server is stopping or loading. A loading server refuses some directives.
pub(crate) fn set(pod: &DataPod, directive: &str, value: String) -> Option<Step> {
    let report = pod.answer.given();
    let report = report.filter(|report| pod.facts.is_living() && !report.loading)?;
    let action = Action::Server(
        pod.address()?,
        ServerCommand::SetNode {
            run_id: report.run_id.clone(),
            directive: directive.to_owned(),
            value,
        },
    );
    let why = format!("{} has an outdated value for {directive}", pod.facts.name);
    Some(Step::new(action, why))
}

fn tell_dukes(now: &GroupView<'_>, desired: &BTreeMap<String, String>) -> Vec<Step> {
    let mut steps = Vec::new();
    let staying = now
        .remembering()
        .filter(|(pod, report)| now.is_in_office(pod, report));
    for (pod, report) in staying {
        let Some(duke) = pod.address() else { continue };
        for (option, value) in differing(desired, report) {
            let why = format!("{} has an outdated value for {option}", pod.facts.name);
            let action = Action::Duke(duke, DukeCommand::SetDuke { option, value });
            steps.push(Step::new(action, why));
        }
    }
    steps
}

/// The Sentinel settings that a Duke knows with another value.
fn differing(desired: &BTreeMap<String, String>, report: &DukeReport) -> Vec<(String, String)> {
    desired
        .iter()
        .filter(|(option, value)| {
            let known = report
                .settings
                .get(*option)
                .filter(|known| !known.is_empty());
            known.is_some_and(|known| known != *value)
        })
        .map(|(option, value)| (option.clone(), value.clone()))
        .collect()
}
