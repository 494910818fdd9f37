//! Resolves the metrics exporter sidecar of data pods and Duke pods.

use super::{Defaults, Problems, pod_template, requests};
use crate::api::{
    ExporterSpec,
    resolved::{Container, Exporter},
};

/// Flags that would disconnect the exporter from its server, its probe or its Service.
const RESERVED_FLAGS: [&str; 5] = [
    "redis.addr",
    "redis.password",
    "redis.password-file",
    "redis.user",
    "web.listen-address",
];

pub(super) fn resolve(
    section: &str,
    spec: Option<&ExporterSpec>,
    defaults: &Defaults,
    problems: &mut Problems,
) -> Option<Exporter> {
    let ExporterSpec {
        enabled: _,
        image,
        image_pull_policy,
        resources,
        disable_probes,
        args,
        env,
    } = spec.filter(|spec| spec.enabled)?.clone();
    let flags = args
        .iter()
        .filter_map(|arg| arg.trim_start_matches('-').split('=').next());
    for flag in flags.filter(|flag| RESERVED_FLAGS.contains(flag)) {
        problems.add(
            format!("{section}.exporter.args"),
            format!("the operator manages --{flag}; remove it"),
        );
    }
    pod_template::check_env(&format!("{section}.exporter"), &env, problems);
    Some(Exporter {
        container: Container {
            image: image.unwrap_or_else(|| defaults.exporter_image.clone()),
            pull_policy: image_pull_policy.unwrap_or_default(),
            command: Vec::new(),
            resources: resources.unwrap_or_else(|| requests("10m", "24Mi")),
        },
        probes: !disable_probes,
        args,
        env,
    })
}
