//! The remedy that `status` and `explain` show for each reason of a condition. Pure.

use crate::api::Reason;

const EDIT: &str = "Correct the spec: kubectl edit pipeline {}";

/// The remedies for reasons that need the user's action, and whose message does not include one. `{}` is the Pipeline's name.
pub(super) const REMEDIES: &[(Reason, &str)] = &[
    (Reason::InvalidSpec, EDIT),
    (Reason::DirectiveRefused, EDIT),
    (
        Reason::PodsStuck,
        "Fix the error above. The pod will then start automatically.",
    ),
    (
        Reason::NeedsDecision,
        "Restore the missing pod or volume. If that is impossible, choose the data to keep: kubectl pipeline accept-data-loss {} POD",
    ),
    (
        Reason::NoMaster,
        "The group recovers automatically once the pods it is waiting for are available.",
    ),
    (
        Reason::NoMajority,
        "Check the Dukes' nodes and logs: kubectl pipeline logs {} --dukes",
    ),
    (
        Reason::Blocked,
        "Fix the error above. The operator retries automatically.",
    ),
    (
        Reason::ForeignObject,
        "Use another name, or delete the conflicting object if nothing uses it.",
    ),
    (
        Reason::Contested,
        "Stop the controller or webhook that changes the object. The operator will then restore it.",
    ),
];

/// The reasons that clear by themselves while the operator runs.
pub(super) const PASSING: &[Reason] = &[
    Reason::Disagreement,
    Reason::FailingOver,
    Reason::NoMemory,
    Reason::NotYet,
    Reason::PodsStarting,
    Reason::Promoting,
    Reason::Restoring,
    Reason::RestartPending,
    Reason::Resizing,
    Reason::ExpandingVolumes,
    Reason::Hibernating,
    Reason::RollingUpdate,
    Reason::Scaling,
    Reason::Seeding,
    Reason::Syncing,
    Reason::TooFewReplicas,
];

/// What to do about a `spec.standby` that was promoted.
pub(super) fn spent_standby(name: &str) -> String {
    format!(
        "spec.standby of pipeline/{name} is spent. The group was promoted and follows no source. Remove the section; \
         only then can a new one start a fail-back."
    )
}

/// The remedy for a reason of the Pipeline `name`; `None` if the condition's message contains it.
///
/// `settling` names a data pod that is starting or stopping. Its data may still become available,
/// so the remedy must not discard it. A shard's spec is edited in its `parent`, and a chart's in the Helm values.
pub(super) fn remedy(
    reason: &str,
    name: &str,
    parent: Option<&str>,
    settling: Option<&str>,
    is_from_chart: bool,
) -> Option<String> {
    if let Some(pod) = settling
        && reason == Reason::NeedsDecision.as_str()
    {
        return Some(format!(
            "Wait for {pod}, which is starting or stopping and may hold newer data."
        ));
    }
    let mut known = REMEDIES.iter();
    let (_, remedy) = known.find(|(known, _)| known.as_str() == reason)?;
    if is_from_chart && *remedy == EDIT {
        return Some("Correct the Helm values, and run helm upgrade.".to_owned());
    }
    let edited = parent.map_or_else(
        || format!("edit pipeline {name}"),
        |it| format!("edit shardedpipeline {it}"),
    );
    Some(
        remedy
            .replace("edit pipeline {}", &edited)
            .replace("{}", name),
    )
}

/// What to say about a reason that clears by itself, which it cannot while a pod is `stuck`.
pub(super) fn outlook(reason: &str, stuck: Option<&str>) -> Option<String> {
    PASSING.iter().find(|known| known.as_str() == reason)?;
    Some(stuck.map_or_else(
        || "This normally resolves without action.".to_owned(),
        |pod| format!("If this persists, fix the problem that is shown for {pod}."),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_is_edited_through_its_parent_and_has_its_own_logs() {
        let of_shard = |reason| remedy(reason, "shop-s1", Some("shop"), None, false).unwrap();
        assert!(of_shard("DirectiveRefused").ends_with("kubectl edit shardedpipeline shop"));
        assert!(of_shard("NoMajority").contains("kubectl pipeline logs shop-s1"));
    }

    #[test]
    fn only_a_group_without_a_stuck_pod_is_expected_to_recover() {
        let of_start = |stuck| outlook("PodsStarting", stuck).unwrap();
        assert!(of_start(None).contains("without action"));
        assert!(of_start(Some("pipeline-shop-0")).ends_with("shown for pipeline-shop-0."));
        assert_eq!(outlook("CertificateUnusable", None), None);
    }
}
