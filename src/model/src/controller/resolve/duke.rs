//! Resolves `spec.duke`: the number of Dukes, their command and their settings. Also selects the fields that restart them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Map;

use super::{Defaults, Problems, exporter, pod_template::Section, requests};
use crate::api::{
    DUKE_METRICS_PORT, DisruptionBudgetSpec, DukeSpec, MASTER_NAME,
    directive::{self, DUKE_SETTINGS},
    resolved::{Container, Duke, Placement},
    rule::DUKE_REPLICAS_MAX,
};

/// The default values of the `SENTINEL SET` options.
///
/// A master counts as down after one second without a reply. A failure that is certain, such as a crash, does not wait for that.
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
        custom_config: _,
        command,
        quorum,
        exporter,
        affinity: _,
        tolerations: _,
        hard_anti_affinity,
        down_after_milliseconds: _,
        failover_timeout_milliseconds: _,
        parallel_syncs: _,
        master_names: _,
        users: _,
        image_pull_secrets: _,
        disruption_budget,
        pod_template: _,
        unknown: _,
    } = spec;
    if *replicas == 2 {
        problems.add(
            "spec.duke.replicas",
            "2 Dukes cannot tolerate a failure; use 3 or 1",
        );
    }
    let replicas = problems.count("spec.duke.replicas", *replicas, 0, DUKE_REPLICAS_MAX);
    let quorum = match quorum {
        None => replicas / 2 + 1,
        Some(quorum) => problems.count("spec.duke.quorum", *quorum, 1, i32::from(replicas.max(1))),
    };
    // A custom command may not open the metrics port.
    let tells_metrics = command.is_empty();
    let pods = Section::duke(spec);
    Duke {
        replicas,
        quorum,
        container: Container {
            image: image.clone().unwrap_or_else(|| defaults.duke_image.clone()),
            pull_policy: image_pull_policy.unwrap_or_default(),
            command: resolve_command(spec, problems),
            resources: resources.clone().unwrap_or_else(|| requests("50m", "16Mi")),
        },
        tells_metrics,
        exporter: exporter::resolve("spec.duke", exporter.as_ref(), defaults, problems),
        settings: resolve_settings(spec, problems),
        placement: pods.placement(common, *hard_anti_affinity, problems),
        overrides: pods.overrides(defaults, problems),
        has_budget: disruption_budget.enabled,
    }
}

/// The part of the spec whose change restarts the pods, for the [template hash](super::template_hashes). All other fields
/// are set to constants.
pub(super) fn hashed(spec: &DukeSpec) -> DukeSpec {
    let spec = spec.clone();
    DukeSpec {
        replicas: 0,
        image: spec.image,
        image_pull_policy: spec.image_pull_policy,
        resources: spec.resources,
        custom_config: Vec::new(),
        command: spec.command,
        quorum: None,
        exporter: spec.exporter.filter(|exporter| exporter.enabled),
        affinity: spec.affinity,
        tolerations: spec.tolerations,
        hard_anti_affinity: spec.hard_anti_affinity,
        down_after_milliseconds: None,
        failover_timeout_milliseconds: None,
        parallel_syncs: None,
        image_pull_secrets: spec.image_pull_secrets,
        disruption_budget: DisruptionBudgetSpec { enabled: true },
        pod_template: spec.pod_template,
        master_names: spec.master_names,
        users: Vec::new(),
        unknown: Map::new(),
    }
}

/// Builds the Duke's command line. Options that older Dukes would reject go here and not into the ConfigMap, because an
/// operator upgrade rewrites the ConfigMap while pods keep their image and command.
fn resolve_command(spec: &DukeSpec, problems: &mut Problems) -> Vec<String> {
    let aliases = spec.master_names.iter().map(String::as_str);
    let aliases: BTreeSet<&str> = aliases.filter(|name| *name != MASTER_NAME).collect();
    if !spec.command.is_empty() {
        if !aliases.is_empty() {
            let why = "cannot be combined with a custom command; pass --duke alias NAME there";
            problems.add("spec.duke.masterNames", why);
        }
        return spec.command.clone();
    }
    let metrics = DUKE_METRICS_PORT.to_string();
    let mut words = vec!["/duke", DUKE_CONFIG];
    words.extend(["--sentinel", "announce-ip", "$(POD_IP)"]);
    words.extend(["--duke", "metrics-port", metrics.as_str()]);
    for name in aliases {
        words.extend(["--duke", "alias", name]);
    }
    words.into_iter().map(str::to_owned).collect()
}

/// The defaults, overridden by `customConfig` and by the typed fields.
fn resolve_settings(spec: &DukeSpec, problems: &mut Problems) -> BTreeMap<&'static str, u64> {
    let mut settings = custom_settings(&spec.custom_config, problems);
    for (option, field, value) in [
        (
            "down-after-milliseconds",
            "downAfterMilliseconds",
            spec.down_after_milliseconds,
        ),
        (
            "failover-timeout",
            "failoverTimeoutMilliseconds",
            spec.failover_timeout_milliseconds,
        ),
        ("parallel-syncs", "parallelSyncs", spec.parallel_syncs),
    ] {
        let Some(value) = value else { continue };
        let field = format!("spec.duke.{field}");
        let value = u64::try_from(value).unwrap_or(0);
        if value == 0 {
            problems.add(field, "must be at least 1");
        } else if settings
            .insert(option, value)
            .is_some_and(|custom| custom != value)
        {
            problems.add(
                field,
                format!("contradicts {option} in spec.duke.customConfig; remove one"),
            );
        }
    }
    DUKE_DEFAULTS.into_iter().chain(settings).collect()
}

fn custom_settings(lines: &[String], problems: &mut Problems) -> BTreeMap<&'static str, u64> {
    let mut settings = BTreeMap::new();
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
                settings.insert(*name, value);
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
