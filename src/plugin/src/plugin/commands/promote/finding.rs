//! Classifies the findings in a standby's status, so that `promote` and `migrate` decide by kind and not by text. Pure.
//!
//! The status stores each finding as `Check: message`. Only this module parses that form.

use std::collections::BTreeSet;

use kube::ResourceExt as _;
use pipeline_mover_api::link::{Check, MISSING_COMMANDS};
use serde_json::json;

use crate::api::Pipeline;

/// Something that would go wrong at or after the cut-over.
#[derive(Eq, PartialEq)]
pub(super) struct Finding {
    pub(super) kind: Kind,
    /// What to show. It begins with the name of its shard, unless all shards have the finding.
    pub(super) text: String,
}

#[derive(Debug, Eq, PartialEq)]
pub(super) enum Kind {
    /// The link copies from the source's master instead of a replica.
    Topology,
    /// Clients have used commands that Valkey lacks. Holds the message.
    MissingCommands(String),
    /// Any other failed check, including one that a newer operator has added.
    Other,
}

impl Kind {
    fn of(finding: &str) -> Self {
        let (check, message) = finding.split_once(": ").unwrap_or_default();
        match serde_json::from_value(json!(check)).ok() {
            Some(Check::Topology) => Self::Topology,
            Some(Check::Modules) if message.starts_with(MISSING_COMMANDS) => {
                Self::MissingCommands(message.to_owned())
            }
            Some(Check::Memory | Check::Modules | Check::Rights) | None => Self::Other,
        }
    }
}

fn stored(pipeline: &Pipeline) -> &[String] {
    let standby = pipeline.status.as_ref().and_then(|it| it.standby.as_ref());
    standby.map_or(&[], |it| &it.findings)
}

/// Each finding once.
fn all(groups: &[Pipeline]) -> Vec<Finding> {
    let mut all = Vec::new();
    for group in groups {
        for line in stored(group) {
            let mut text = with_editable_fields(group, line);
            if !groups.iter().all(|it| stored(it).contains(line)) {
                text = format!("{}: {text}", group.name_any());
            }
            let kind = Kind::of(line);
            let finding = Finding { kind, text };
            if !all.contains(&finding) {
                all.push(finding);
            }
        }
    }
    all
}

/// The findings that count as failed checks. Missing commands do not, because their last use may be long past.
pub(super) fn failures(groups: &[Pipeline]) -> impl Iterator<Item = Finding> {
    let all = all(groups).into_iter();
    all.filter(|it| !matches!(it.kind, Kind::MissingCommands(_)))
}

/// The warnings about commands that Valkey lacks.
pub(super) fn missing_commands(groups: &[Pipeline]) -> String {
    let warnings = all(groups).into_iter().filter_map(|it| match it.kind {
        Kind::MissingCommands(message) => Some(format!("Warning: {message}.\n")),
        Kind::Topology | Kind::Other => None,
    });
    warnings.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Users change a shard through the template of its parent.
pub(super) fn with_editable_fields(pipeline: &Pipeline, message: &str) -> String {
    if pipeline.spec.shard.is_some() {
        // The operator has adapted the conditions, but not the findings.
        let message = message.replace(" spec.template.", " spec.");
        message.replace(" spec.", " spec.template.")
    } else {
        message.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_check_and_the_start_of_the_message_decide_the_kind() {
        let missing = || format!("{MISSING_COMMANDS}: DELEX");
        for (finding, kind) in [
            ("Topology: no replica", Kind::Topology),
            (
                &format!("Modules: {}", missing()),
                Kind::MissingCommands(missing()),
            ),
            ("Modules: it lacks Topology: 2", Kind::Other),
            ("Settings: databases", Kind::Other),
            ("", Kind::Other),
        ] {
            assert_eq!(Kind::of(finding), kind, "{finding}");
        }
    }
}
