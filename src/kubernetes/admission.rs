//! Decides from a dry run whether the API server would admit the successors of running pods. Pure.
//!
//! A dry run passes through validation and all admission plugins and webhooks. Quotas come last, so a quota error means that
//! the rest has accepted the object. That error alone decides nothing, because the old pod still counts.

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, ResourceQuota};

use self::quota::{Limit, Usage};

pub(crate) mod quota;

/// The objects to create in a dry run.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Trial {
    /// Identifies the verdict in the operator's memory.
    pub(crate) key: String,
    pub(crate) pod: Pod,
    /// The pods that are replaced by such a pod, one after the other. One that does not exist frees no quota.
    pub(crate) replaced: Vec<String>,
    /// The pod's new PVC. It replaces any PVC of its name.
    pub(crate) claim: Option<PersistentVolumeClaim>,
}

pub(crate) type Verdict = Result<(), Obstacle>;

/// Why a successor would not be admitted.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Obstacle {
    /// The API server's reason.
    Rejected(String),
    /// `grows` is false if the namespace is over its quota even without the change.
    Quota { cause: String, grows: bool },
}

impl Obstacle {
    /// The cause and the remedy, for the status.
    pub(crate) fn explain(&self) -> String {
        match self {
            Self::Rejected(cause) => {
                format!("{cause}; correct or revert the spec, or change what the namespace admits")
            }
            Self::Quota { cause, grows: true } => {
                format!("{cause}; raise the quota, or request less")
            }
            Self::Quota { cause, .. } => format!("{cause}; raise the quota, or free some of it"),
        }
    }
}

/// Judges one dry run. `usage` is that of the new object, and `freed` has one entry for each object that it replaces.
pub(crate) fn judge(
    rejection: Option<&str>,
    mut usage: Usage,
    freed: &[Usage],
    quotas: &[ResourceQuota],
) -> Verdict {
    let mut limits = Vec::new();
    if let Some(message) = rejection {
        let rejected = || Obstacle::Rejected(without_subject(message));
        let (requested, exceeded) = quota::read_error(message).ok_or_else(rejected)?;
        usage.extend(requested);
        limits = exceeded;
    }
    // The error names only the first quota, and only if a single further object exceeds it.
    limits.extend(quotas.iter().flat_map(quota::limits));
    let shortfall = |limit: &Limit| {
        let needed = *usage.get(&limit.resource).filter(|it| **it > 0)?;
        let step = |old: &Usage| needed - old.get(&limit.resource).copied().unwrap_or(0);
        let steps = || freed.iter().map(step);
        // Both the first replacement and the last have to fit.
        let growth = steps().min()?.max(steps().sum());
        (limit.used + growth > limit.hard).then(|| Obstacle::Quota {
            cause: limit.describe(growth),
            grows: growth > 0,
        })
    };
    limits.iter().find_map(shortfall).map_or(Ok(()), Err)
}

/// Removes the name of the trial's object, which does not exist.
fn without_subject(message: &str) -> String {
    let reason = ["\" is forbidden: ", "\" is invalid: "]
        .into_iter()
        .find_map(|it| message.split_once(it));
    let reason = reason.map_or(message, |(_, reason)| reason);
    reason.trim_end_matches('.').chars().take(600).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn memory(gibibytes: i128) -> Usage {
        let size = (gibibytes << 30) * 1000;
        [("requests.memory", size), ("pods", 1000)]
            .map(|(name, it)| (name.to_owned(), it))
            .into()
    }

    #[test]
    fn the_room_of_the_old_pod_is_allowed_for() {
        for (requested, used, outcome) in [
            (1, 4, None),
            (2, 3, None),
            (2, 4, Some(true)),
            (1, 5, Some(false)),
        ] {
            let message = format!(
                "pods \"a\" is forbidden: exceeded quota: small, requested: pods=1,requests.memory={requested}Gi, \
                 used: pods=6,requests.memory={used}Gi, limited: pods=6,requests.memory=4Gi"
            );
            let expected = outcome.map(|grows| Obstacle::Quota {
                cause: "ResourceQuota small limits requests.memory to 4096Mi, and the namespace would need 5120Mi"
                    .to_owned(),
                grows,
            });
            let verdict = judge(Some(&message), Usage::new(), &[memory(1)], &[]);
            assert_eq!(verdict.err(), expected, "{message}");
        }
    }

    #[test]
    fn all_successors_must_fit_into_every_quota_without_a_scope() {
        for (pods, hard, spec, fits) in [
            (1, "5Gi", json!({}), true),
            (3, "5Gi", json!({}), false),
            (3, "6Gi", json!({}), true),
            (3, "5Gi", json!({ "scopes": ["Terminating"] }), true),
            (0, "1Gi", json!({}), true),
        ] {
            let status = json!({ "hard": { "requests.memory": hard }, "used": { "requests.memory": "3Gi" } });
            let quota = json!({ "metadata": { "name": "small" }, "spec": spec, "status": status });
            let quotas = [serde_json::from_value(quota).unwrap()];
            let verdict = judge(None, memory(2), &vec![memory(1); pods], &quotas);
            assert_eq!(verdict.is_ok(), fits, "{pods} pods, {hard}, {spec}");
        }
    }

    #[test]
    fn other_errors_are_quoted() {
        for (prefix, cause) in [
            (
                "pods \"a\" is forbidden: ",
                "no PriorityClass with name high was found",
            ),
            (
                "pods \"a\" is forbidden: ",
                "failed quota: small: must specify limits.cpu for: duke",
            ),
            ("Pod \"a\" is invalid: ", "spec.hostname: Invalid value"),
            (
                "",
                "admission webhook \"images.example.com\" denied the request",
            ),
        ] {
            let verdict = judge(Some(&format!("{prefix}{cause}")), memory(1), &[], &[]);
            assert_eq!(verdict, Err(Obstacle::Rejected(cause.to_owned())));
        }
    }
}
