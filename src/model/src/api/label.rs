//! The labels and annotations that the operator reads and writes, and the selectors built from them.
//!
//! These selectors use only [`PIPELINE`], [`COMPONENT`] and [`ROLE`]. They are fixed for the life of a Pipeline and never
//! contain user-supplied labels, so no spec change can conflict with an immutable selector.

use std::collections::BTreeMap;

/// The tool that manages an object; [`MANAGER`] for the operator's objects.
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// The value of [`MANAGED_BY`] on every object that the operator creates.
pub const MANAGER: &str = "pipeline-operator";
/// The Pipeline's name, except on pods; see [`pod_name`].
pub const NAME: &str = "app.kubernetes.io/name";
/// The name of the Pipeline that an object belongs to.
pub const PIPELINE: &str = "kubernetes.lol/pipeline";
/// The name of the sharded Pipeline that an object or pod belongs to.
pub const SHARDED_PIPELINE: &str = "kubernetes.lol/sharded-pipeline";

/// The index of the shard that an object or pod belongs to.
pub const SHARD: &str = "kubernetes.lol/shard";

/// The [`Component`] that an object belongs to.
pub const COMPONENT: &str = "kubernetes.lol/component";
/// The label by which Services select pods. A data pod has [`ROLE_MASTER`] or [`ROLE_REPLICA`] once its role is known, and
/// a Duke has [`ROLE_DUKE`]. Either can have [`ROLE_OUT_OF_SYNC`] instead.
pub const ROLE: &str = "kubernetes.lol/role";
/// The value of [`ROLE`] on the one pod that accepts writes.
pub const ROLE_MASTER: &str = "master";
/// The value of [`ROLE`] on the other data pods.
pub const ROLE_REPLICA: &str = "replica";
/// The initial value of [`ROLE`] on a Duke's pod.
pub const ROLE_DUKE: &str = "duke";
/// The value of [`ROLE`] on a replica or Duke that is partitioned from the group but still Ready. No Service selects it.
pub const ROLE_OUT_OF_SYNC: &str = "out-of-sync";
/// The Kubernetes label with a node's zone. Newer clusters also set it on the node's pods.
pub const ZONE: &str = "topology.kubernetes.io/zone";

/// Annotation of owned objects: the hash of what was rendered.
pub const HASH: &str = "kubernetes.lol/hash";
/// Annotation of the data ConfigMap: the UID of the pod that was given the candidate configuration, at the time it was given.
pub const CANDIDATE: &str = "kubernetes.lol/candidate";
/// Annotation of the data ConfigMap: the UIDs of pods that may have started with an earlier configuration.
pub const OUTDATED: &str = "kubernetes.lol/outdated";
/// Annotation of the data ConfigMap: the names of its custom directives that are applied live. The operator uses it to
/// reset a directive that is later removed from the spec.
pub const LIVE_DIRECTIVES: &str = "kubernetes.lol/live-directives";

/// Annotation of the StatefulSet and Deployment: the hash of the user's pod settings when the pod template was rendered.
pub const MADE_FOR: &str = "kubernetes.lol/made-for";
/// Label of an external Service: the pods to which it routes.
pub const EXTERNAL: &str = "kubernetes.lol/external";
/// Annotation of an external Service: its value of `spec.networking.external.host`.
pub const EXTERNAL_HOST: &str = "kubernetes.lol/external-host";
/// Annotation of a data pod's Service whose hostname was withdrawn: the UID of the pod that it is deleted with.
pub const KEPT_FOR: &str = "kubernetes.lol/kept-for";
/// Annotation of the StatefulSet and Deployment: the pod template as rendered. It stays in use until the user's pod
/// settings change.
pub const TEMPLATE: &str = "kubernetes.lol/template";
/// Annotation of the StatefulSet: the server image to run while `spec.pipeline.image` is unset. On a shard, it marks an
/// image that the parent's template does not name.
pub const DEFAULT_IMAGE: &str = "kubernetes.lol/default-image";
/// Annotation of the users Secret, the StatefulSet, its PVCs and a shard's Pipeline: the defaults that the group was created with.
pub const DEFAULTS: &str = "kubernetes.lol/defaults";
/// Annotation of the users Secret and a shard's Pipeline: what the group has from its class, once the group has run with it.
pub const CLASS: &str = "kubernetes.lol/class";
/// Annotation of a class, set by a user: `true` makes it the class of new groups that name none.
pub const IS_DEFAULT_CLASS: &str = "kubernetes.lol/is-default-class";
/// Annotation of a Pipeline, copied to its pods: when the user requested a restart. `kubectl rollout restart` uses the same key.
pub const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
/// Annotation of a Pipeline or sharded Pipeline from the chart: the paths of the Helm values that set its spec, separated by spaces.
pub const CHART_VALUES: &str = "kubernetes.lol/chart-values";
/// Annotation of a group: what `kubectl pipeline migrate` has moved into it.
pub const MIGRATION: &str = "kubernetes.lol/migration";
/// Annotation of a disruption budget: why it currently allows no eviction.
pub const CLOSED_BECAUSE: &str = "kubernetes.lol/closed-because";
/// Annotation of a Pipeline, set by a user and removed by the operator: the data pod to promote in a group without a
/// master, or to keep as master, even though data is lost.
pub const ACCEPT_DATA_LOSS: &str = "kubernetes.lol/accept-data-loss";
/// Annotation of a Pipeline, set by a user and removed by the operator: the data pod to switch over to.
pub const SWITCHOVER_TO: &str = "kubernetes.lol/switchover-to";

/// Annotation of a Pipeline, set by a user and removed by the operator: a request to rotate the system users' passwords.
/// The value distinguishes one request from the next.
pub const ROTATE_PASSWORDS: &str = "kubernetes.lol/rotate-passwords";
/// Annotation of an EndpointSlice that Kubernetes manages: the version of the operator's emptied
/// slice after which the operator last touched it.
pub const REFRESHED_AFTER: &str = "kubernetes.lol/refreshed-after";
/// Annotation of a data pod during an in-place resize: the hash of its template without CPU and memory.
pub const RESIZING: &str = "kubernetes.lol/resizing";
/// Annotation of a data pod whose resize has failed: hashes of the template that it failed to reach.
pub const FAILED_RESIZE: &str = "kubernetes.lol/failed-resize";
/// Annotation of the StatefulSet and its PVCs: the memory limit that the group has grown to. On a shard, the one that it starts with.
pub const GROWN_MEMORY: &str = "kubernetes.lol/grown-memory";
/// Annotation of a PVC left over from a scale-down: the remaining pods had all of its data.
pub const SUPERSEDED: &str = "kubernetes.lol/superseded";
/// Annotation of a StatefulSet that is about to be recreated with another claim template.
pub const OUTDATED_CLAIMS: &str = "kubernetes.lol/outdated-claims";
/// Annotation of a user's binding Secret: where its password comes from, as `SECRET/KEY`.
pub const PASSWORD_SOURCE: &str = "kubernetes.lol/password-source";
/// Annotation of a user's generated passwords during a rotation: the request for which they were replaced.
pub const ROTATED_FOR: &str = "kubernetes.lol/rotated-for";
/// Annotation of a pod: when the operator last prompted the kubelet to refresh the pod's mounted files.
pub const FILES_REQUESTED: &str = "kubernetes.lol/files-requested";

/// Label of an EndpointSlice: its Service.
pub const SERVICE_NAME: &str = "kubernetes.io/service-name";
/// Label of an EndpointSlice: the controller that manages it.
pub const SLICE_MANAGER: &str = "endpointslice.kubernetes.io/managed-by";
/// The value of [`SLICE_MANAGER`] on the slices that Kubernetes creates from a Service's selector.
pub const SLICE_CONTROLLER: &str = "endpointslice-controller.k8s.io";

/// The two halves of a Pipeline.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Component {
    /// The data pods and what belongs to them.
    Data,
    /// The Dukes and what belongs to them.
    Duke,
}

impl Component {
    /// The value of the label [`COMPONENT`], which is also the name of the main container.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Data => "pipeline",
            Self::Duke => "duke",
        }
    }
}

/// The labels that select the pods of one component of a Pipeline.
#[must_use]
pub fn selector(pipeline: &str, component: Component) -> BTreeMap<String, String> {
    BTreeMap::from([
        (PIPELINE.to_owned(), pipeline.to_owned()),
        (COMPONENT.to_owned(), component.as_str().to_owned()),
    ])
}

/// The labels that select the pods of one role.
#[must_use]
pub fn role_selector(pipeline: &str, component: Component, role: &str) -> BTreeMap<String, String> {
    let mut labels = selector(pipeline, component);
    labels.insert(ROLE.to_owned(), role.to_owned());
    labels
}

/// All labels of an owned object. On pods, [`pod_name`] replaces the label [`NAME`].
#[must_use]
pub fn all(pipeline: &str, component: Component) -> BTreeMap<String, String> {
    let mut labels = selector(pipeline, component);
    for (key, value) in [
        ("app.kubernetes.io/component", component.as_str()),
        (MANAGED_BY, MANAGER),
        (NAME, pipeline),
        ("app.kubernetes.io/part-of", "pipeline"),
    ] {
        labels.insert(key.to_owned(), value.to_owned());
    }
    labels
}

/// The label [`NAME`] of a group's pods. It has a prefix because an application's Service may select on this key, with the
/// group's name as the value.
#[must_use]
pub fn pod_name(pipeline: &str) -> (String, String) {
    (NAME.to_owned(), format!("pipeline-{pipeline}"))
}

/// Formats a selector for an API query, as `a=b,c=d`.
#[must_use]
pub fn query(labels: &BTreeMap<String, String>) -> String {
    labels
        .iter()
        .map(|(key, value)| format!("{key}={value}"))
        .collect::<Vec<_>>()
        .join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_selector_is_part_of_all_labels() {
        for component in [Component::Data, Component::Duke] {
            let all = all("shop", component);
            for (key, value) in selector("shop", component) {
                assert_eq!(all.get(&key), Some(&value));
            }
        }
    }

    #[test]
    fn a_query_is_what_the_api_reads() {
        assert_eq!(
            query(&role_selector("shop", Component::Data, ROLE_MASTER)),
            "kubernetes.lol/component=pipeline,kubernetes.lol/pipeline=shop,kubernetes.lol/role=master"
        );
    }
}
