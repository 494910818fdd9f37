//! What the operator did for one namespace, by its own log: told when a story fails.

use std::{fs, path::Path};

use anyhow::{Context, Result};
use serde_json::Value;

pub use self::pod_logs::PodLogs;
use super::{Cluster, operator::DEPLOYMENT};

mod pod_logs;

/// The lines of all operators of the cluster about a namespace's Pipelines, and about themselves, oldest first.
///
/// # Errors
/// When the nodes' logs cannot be read.
pub fn read(cluster: &Cluster, namespace: &str) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for node in 1..=cluster.nodes() {
        collect(&cluster.pod_logs(node), namespace, &mut lines)?;
    }
    lines.sort();
    Ok(lines)
}

/// Reads `<namespace>_<pod>_<uid>/<container>/<restart>.log`, as kubelets write them.
fn collect(pods: &Path, namespace: &str, lines: &mut Vec<String>) -> Result<()> {
    let (deployment, place) = DEPLOYMENT;
    let ours = format!("{place}_{deployment}-");
    let entries = |folder: &Path| {
        fs::read_dir(folder).with_context(|| format!("reading {}", folder.display()))
    };
    for pod in entries(pods)? {
        let pod = pod?;
        if !pod.file_name().to_string_lossy().starts_with(&ours) {
            continue;
        }
        for log in entries(&pod.path().join("operator"))? {
            let text = fs::read_to_string(log?.path())?;
            lines.extend(text.lines().filter_map(|line| entry(line, namespace)));
        }
    }
    Ok(())
}

/// One line for people, if it is about the namespace or about the operator itself.
fn entry(line: &str, namespace: &str) -> Option<String> {
    let told: Value = serde_json::from_str(line.get(line.find('{')?..)?).ok()?;
    let about = told["span"]["pipeline"].as_str().unwrap_or_default();
    let is_other = !about.is_empty() && about.split('/').next() != Some(namespace);
    let text = |key: &str| told[key].as_str().unwrap_or_default();
    let time = text("timestamp").get(11..23)?;
    let told = ["message", "step", "why", "error"].map(text);
    let told: Vec<&str> = told.into_iter().filter(|part| !part.is_empty()).collect();
    (!is_other).then(|| format!("{time} {}", told.join(": ")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_line_is_about_the_namespace_or_about_the_operator_itself() {
        let line = |pipeline: &str| {
            let told = json!({
                "timestamp": "2026-12-20T11:38:52.871253Z", "message": "took a step",
                "step": "DeletePod", "why": "it is old", "span": { "pipeline": pipeline },
            });
            format!("2026 stderr F {told}")
        };
        let told = "11:38:52.871 took a step: DeletePod: it is old";
        assert_eq!(entry(&line("tea/demo"), "tea").as_deref(), Some(told));
        assert_eq!(entry(&line("teapot/demo"), "tea"), None);
        assert_eq!(entry(&line(""), "tea").as_deref(), Some(told));
        assert_eq!(entry("no log line", "tea"), None);
    }
}
