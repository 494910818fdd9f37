//! The Dukes: how many, what they run, and their settings.

use std::collections::BTreeMap;

use super::{Defaults, Problems, place, requests, resolve_exporter};
use crate::api::{
    DUKE_METRICS_PORT, DukeSpec,
    directive::{self, DUKE_SETTINGS},
    resolved::{Container, Duke, Placement},
    rule::DUKE_REPLICAS_MAX,
};

/// What `SENTINEL SET` takes, with the values of a spec that sets nothing.
///
/// A second of silence, as in the rendered configuration of old; everything certain does not wait
/// for it.
pub(super) const DUKE_DEFAULTS: [(&str, u64); 3] = [
    ("down-after-milliseconds", 1_000),
    ("failover-timeout", 10_000),
    ("parallel-syncs", 1),
];

/// Where a Duke finds its configuration.
pub const DUKE_CONFIG: &str = "/etc/duke/duke.conf";

pub(super) fn resolve(
    spec: &DukeSpec,
    common: &Placement,
    defaults: &Defaults,
    problems: &mut Problems,
) -> Duke {
    let DukeSpec {
        replicas,
        image,
        image_pull_policy,
        resources,
        custom_config,
        command,
        quorum,
        exporter,
        affinity,
        tolerations,
        hard_anti_affinity,
    } = spec;
    if *replicas == 2 {
        problems.add(
            "spec.duke.replicas",
            "2 Dukes cannot tolerate a failure; use 3 or 1",
        );
    }
    let replicas = problems.count("spec.duke.replicas", *replicas, 1, DUKE_REPLICAS_MAX);
    let quorum = match quorum {
        None => replicas / 2 + 1,
        Some(quorum) => problems.count("spec.duke.quorum", *quorum, 1, i32::from(replicas)),
    };
    // Nobody knows what a command of the user's does.
    let tells_metrics = command.is_empty();
    let command = if tells_metrics {
        // What an older Duke would not understand stands here and not in the ConfigMap: that is renewed with the
        // operator, while pods keep their image and their command.
        let metrics = DUKE_METRICS_PORT.to_string();
        [
            "/duke",
            DUKE_CONFIG,
            "--sentinel",
            "announce-ip",
            "$(POD_IP)",
            "--duke",
            "metrics-port",
            &metrics,
        ]
        .map(str::to_owned)
        .to_vec()
    } else {
        command.clone()
    };
    Duke {
        replicas,
        quorum,
        container: Container {
            image: image.clone().unwrap_or_else(|| defaults.duke_image.clone()),
            pull_policy: image_pull_policy.unwrap_or_default(),
            command,
            resources: resources.clone().unwrap_or_else(|| requests("50m", "16Mi")),
        },
        tells_metrics,
        exporter: exporter.as_ref().and_then(resolve_exporter),
        settings: resolve_settings(custom_config, problems),
        placement: place(
            common,
            affinity.as_ref(),
            tolerations.as_deref(),
            *hard_anti_affinity,
        ),
    }
}

fn resolve_settings(lines: &[String], problems: &mut Problems) -> BTreeMap<&'static str, u64> {
    let mut settings = BTreeMap::from(DUKE_DEFAULTS);
    let known: Vec<&str> = DUKE_SETTINGS.iter().map(|(name, _)| *name).collect();
    for (index, line) in lines.iter().enumerate() {
        let field = format!("spec.duke.customConfig[{index}]");
        let directive = match directive::parse(line) {
            Ok(None) => continue,
            Ok(Some(directive)) => directive,
            Err(error) => {
                problems.add(field, error.to_string());
                continue;
            }
        };
        let Some((name, least)) = DUKE_SETTINGS
            .iter()
            .find(|(name, _)| *name == directive.name)
        else {
            let known = known.join(", ");
            problems.add(
                field,
                format!("{} is not supported; use one of {known}", directive.name),
            );
            continue;
        };
        match directive.value.parse::<u64>() {
            Ok(value) if value >= *least && u32::try_from(value).is_ok() => {
                settings.insert(name, value);
            }
            Ok(_) | Err(_) => problems.add(
                field,
                format!(
                    "'{}' must be a number between {least} and {}",
                    directive.value,
                    u32::MAX
                ),
            ),
        }
    }
    settings
}
