//! Resolves `spec.pipeline`, and selects the fields that restart the data pods.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Map;

use super::{Defaults, Problems, config, exporter, pod_template, requests, storage};
use crate::api::{
    DataSpec, DisruptionBudgetSpec, MemorySpec, StorageSpec,
    defaults::REQUESTS,
    directive::{self, Directive},
    image,
    resolved::{Container, Data, Placement},
    rule::{DATA_REPLICAS_MAX, GRACE_PERIOD_MAX},
};

/// The default termination grace period of a data pod, in seconds.
const GRACE_PERIOD: i64 = 30;
/// Where a data server finds its configuration.
pub const SERVER_CONFIG: &str = "/etc/pipeline/redis.conf";

pub(super) fn resolve(
    spec: &DataSpec,
    common: &Placement,
    defaults: &Defaults,
    problems: &mut Problems,
) -> Data {
    let DataSpec {
        replicas,
        image,
        image_pull_policy,
        resources,
        memory,
        resize_policy: _,
        master_update_strategy: _,
        custom_config: _,
        command,
        installer_resources,
        exporter,
        shutdown_config_map,
        termination_grace_period_seconds,
        storage,
        affinity: _,
        tolerations: _,
        hard_anti_affinity,
        config: _,
        modules: _,
        image_pull_secrets: _,
        disruption_budget,
        pod_template: _,
        unknown: _,
    } = spec;
    let image = image
        .clone()
        .unwrap_or_else(|| defaults.redis_image.clone());
    let command = server_command(command, &image, problems);
    let pods = pod_template::Section::data(spec);
    let grace_period = termination_grace_period_seconds.unwrap_or(GRACE_PERIOD);
    if !(1..=GRACE_PERIOD_MAX).contains(&grace_period) {
        problems.add(
            "spec.pipeline.terminationGracePeriodSeconds",
            format!("must be between 1 and {GRACE_PERIOD_MAX}, not {grace_period}"),
        );
    }
    Data {
        replicas: problems.count("spec.pipeline.replicas", *replicas, 1, DATA_REPLICAS_MAX),
        container: Container {
            image,
            pull_policy: image_pull_policy.unwrap_or_default(),
            command,
            resources: resources
                .clone()
                .unwrap_or_else(|| requests(REQUESTS[0].1, REQUESTS[1].1)),
        },
        custom: config::resolve(spec, problems),
        exporter: exporter::resolve("spec.pipeline", exporter.as_ref(), defaults, problems),
        memory: memory.inspect(|memory| check_memory(*memory, problems)),
        speaks_tls: false,
        has_tls_clients: false,
        agent_image: defaults.duke_image.clone(),
        installer_resources: installer_resources.clone(),
        shutdown: shutdown_config_map.clone(),
        grace_period,
        storage: storage::resolve(storage.clone().unwrap_or_default(), problems),
        placement: pods.placement(common, *hard_anti_affinity, problems),
        overrides: pods.overrides(defaults, problems),
        has_budget: disruption_budget.enabled,
        default_image: defaults.redis_image.clone(),
        module_folders: config::module_folders(spec, problems),
    }
}

/// The part of the spec whose change restarts the pods, for the [template hash](super::template_hashes). All other fields
/// are set to constants. The returned set holds the directives that a server reads only at startup.
pub(super) fn hashed(spec: &DataSpec) -> (DataSpec, BTreeSet<String>) {
    let at_start = |line: &Directive| directive::needs_restart(&line.name);
    let mapped = spec
        .config
        .iter()
        .map(|(name, value)| config::map_line(name, value));
    let lines = spec.custom_config.iter().cloned().chain(mapped);
    let restarting = lines
        .filter_map(|line| directive::parse(&line).ok().flatten())
        .filter(at_start)
        .map(|directive| directive.line)
        .collect();
    let spec = spec.clone();
    let hashed = DataSpec {
        replicas: 0,
        image: spec.image,
        image_pull_policy: spec.image_pull_policy,
        resources: spec.resources,
        memory: None,
        resize_policy: None,
        master_update_strategy: None,
        custom_config: Vec::new(),
        command: spec.command,
        installer_resources: spec.installer_resources,
        exporter: spec.exporter.filter(|exporter| exporter.enabled),
        shutdown_config_map: spec.shutdown_config_map,
        termination_grace_period_seconds: spec.termination_grace_period_seconds,
        // Retention is a field of the StatefulSet, not of its pods.
        storage: spec.storage.map(|storage| StorageSpec {
            keep_after_deletion: true,
            ..storage
        }),
        affinity: spec.affinity,
        tolerations: spec.tolerations,
        hard_anti_affinity: spec.hard_anti_affinity,
        config: BTreeMap::new(),
        modules: spec.modules,
        image_pull_secrets: spec.image_pull_secrets,
        disruption_budget: DisruptionBudgetSpec { enabled: true },
        pod_template: spec.pod_template,
        unknown: Map::new(),
    };
    (hashed, restarting)
}

fn check_memory(memory: MemorySpec, problems: &mut Problems) {
    if let Some(percent) = memory.max_memory_percent {
        problems.count("spec.pipeline.memory.maxMemoryPercent", percent, 0, 90);
    }
    if let Some(percent) = memory.clients_percent {
        problems.count("spec.pipeline.memory.clientsPercent", percent, 0, 50);
    }
}

fn server_command(command: &[String], image: &str, problems: &mut Problems) -> Vec<String> {
    if command
        .iter()
        .any(|word| word.eq_ignore_ascii_case("--appendonly"))
    {
        problems.add(
            "spec.pipeline.command",
            "with --appendonly, a server that has an RDB file but no AOF starts empty; set it in \
             customConfig instead",
        );
    }
    if command.is_empty() {
        vec![
            image::server_program(image).to_owned(),
            SERVER_CONFIG.to_owned(),
        ]
    } else {
        command.to_vec()
    }
}
