//! Labels and annotations, and which of them selectors may use.
//!
//! Selectors use [`PIPELINE`], [`COMPONENT`] and [`ROLE`] only. They never change for the life of
//! a Pipeline and are never taken from the user, so no change of a spec meets an immutable selector.

use std::collections::BTreeMap;

/// Who looks after an object; [`MANAGER`] for ours.
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// The value of [`MANAGED_BY`] of everything that this operator makes.
pub const MANAGER: &str = "pipeline-operator";
/// The Pipeline's name, except on pods; see [`pod_name`].
pub const NAME: &str = "app.kubernetes.io/name";
/// The Pipeline an object belongs to, by its name.
pub const PIPELINE: &str = "kubernetes.lol/pipeline";
/// The sharded Pipeline that an object or pod belongs to, by its name.
pub const SHARDED_PIPELINE: &str = "kubernetes.lol/sharded-pipeline";

/// The index of the shard that an object or pod belongs to.
pub const SHARD: &str = "kubernetes.lol/shard";

/// Which half of a Pipeline an object belongs to.
pub const COMPONENT: &str = "kubernetes.lol/component";
/// By which Services select pods. Of a data pod [`ROLE_MASTER`] or [`ROLE_REPLICA`], absent until it is known; of a Duke
/// [`ROLE_DUKE`]; of either [`ROLE_OUT_OF_SYNC`].
pub const ROLE: &str = "kubernetes.lol/role";
/// The value of [`ROLE`] of the one pod that takes writes.
pub const ROLE_MASTER: &str = "master";
/// The value of [`ROLE`] of the others.
pub const ROLE_REPLICA: &str = "replica";
/// The value of [`ROLE`] with which a Duke's pod begins.
pub const ROLE_DUKE: &str = "duke";
/// The value of [`ROLE`] of a replica or a Duke that is cut off from the group while it counts as ready. No Service selects it.
pub const ROLE_OUT_OF_SYNC: &str = "out-of-sync";
/// Kubernetes' label of a node, and on newer clusters of its pods, that names its failure zone.
pub const ZONE: &str = "topology.kubernetes.io/zone";

/// Annotation of owned objects: the hash of what was rendered.
pub const HASH: &str = "kubernetes.lol/hash";
/// Annotation of the data ConfigMap: the uid that the pod with the candidate had when it got it.
pub const CANDIDATE: &str = "kubernetes.lol/candidate";
/// Annotation of the data ConfigMap: the uids of pods that may have started with a former text.
pub const OUTDATED: &str = "kubernetes.lol/outdated";
/// Annotation of the data ConfigMap: the names of the custom directives it holds that a running
/// server takes live, so that one taken out of the spec later can be put back to its default.
pub const LIVE_DIRECTIVES: &str = "kubernetes.lol/live-directives";

/// Annotation of StatefulSet and Deployment: the hash of what the user asked of these pods when
/// their template was rendered.
pub const MADE_FOR: &str = "kubernetes.lol/made-for";
/// Label of an external Service: what it leads to.
pub const EXTERNAL: &str = "kubernetes.lol/external";
/// Annotation of an external Service: its value of `spec.networking.external.host`.
pub const EXTERNAL_HOST: &str = "kubernetes.lol/external-host";
/// Annotation of a data pod's Service whose hostname was withdrawn: the UID of the pod that it is deleted with.
pub const KEPT_FOR: &str = "kubernetes.lol/kept-for";
/// Annotation of StatefulSet and Deployment: their pods' template as it was rendered, which stays in
/// force until the user asks for something else.
pub const TEMPLATE: &str = "kubernetes.lol/template";
/// Annotation of the StatefulSet: the server image to run while `spec.pipeline.image` is unset. On a shard, it marks an
/// image that the parent's template does not name.
pub const DEFAULT_IMAGE: &str = "kubernetes.lol/default-image";
/// Annotation of the users Secret, the StatefulSet, its PVCs and a shard's Pipeline: the defaults that the group was created with.
pub const DEFAULTS: &str = "kubernetes.lol/defaults";
/// Annotation of a Pipeline, and then of its pods: when the user asked for their restart. The same
/// that `kubectl rollout restart` writes.
pub const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";
/// Annotation of a Pipeline or sharded Pipeline from the chart: the paths of the Helm values that set its spec, separated by spaces.
pub const CHART_VALUES: &str = "kubernetes.lol/chart-values";
/// Annotation of a group: what `kubectl pipeline migrate` has moved into it.
pub const MIGRATION: &str = "kubernetes.lol/migration";
/// Annotation of a disruption budget that allows nothing: why.
pub const CLOSED_BECAUSE: &str = "kubernetes.lol/closed-because";
/// Annotation of a Pipeline, set by a human and removed by the operator: the data pod that becomes
/// master of a group that has none, or goes on as its master, although data is lost by it.
pub const ACCEPT_DATA_LOSS: &str = "kubernetes.lol/accept-data-loss";
/// Annotation of a Pipeline, set by a human and removed by the operator: the data pod that the master is moved to.
pub const SWITCHOVER_TO: &str = "kubernetes.lol/switchover-to";

/// Annotation of a Pipeline, set by a human and removed by the operator: the passwords of the group's own users are
/// changed. The value tells one order from the next.
pub const ROTATE_PASSWORDS: &str = "kubernetes.lol/rotate-passwords";
/// Annotation of an EndpointSlice that Kubernetes manages: the version of the operator's emptied
/// slice after which the operator last touched it.
pub const REFRESHED_AFTER: &str = "kubernetes.lol/refreshed-after";
/// Annotation of a data pod during an in-place resize: the hash of its template without CPU and memory.
pub const RESIZING: &str = "kubernetes.lol/resizing";
/// On a data pod whose resize has failed: hashes of the template that it failed to reach.
pub const FAILED_RESIZE: &str = "kubernetes.lol/failed-resize";
/// Annotation of the StatefulSet and its PVCs: the memory limit that the group has grown to. On a shard, the one that it starts with.
pub const GROWN_MEMORY: &str = "kubernetes.lol/grown-memory";
/// Annotation of a PVC that a scale-down has left: the remaining pods had all of its data.
pub const SUPERSEDED: &str = "kubernetes.lol/superseded";
/// Annotation of a StatefulSet that is about to be recreated with another claim template.
pub const OUTDATED_CLAIMS: &str = "kubernetes.lol/outdated-claims";
/// Annotation of a user's binding Secret: where its password comes from, as `SECRET/KEY`.
pub const PASSWORD_SOURCE: &str = "kubernetes.lol/password-source";
/// Annotation of a user's generated passwords during a rotation: the request for which they were replaced.
pub const ROTATED_FOR: &str = "kubernetes.lol/rotated-for";
/// Annotation of a pod: when its kubelet was last asked to renew its files.
pub const FILES_REQUESTED: &str = "kubernetes.lol/files-requested";

/// Label of an EndpointSlice: its Service.
pub const SERVICE_NAME: &str = "kubernetes.io/service-name";
/// Label of an EndpointSlice: who writes it.
pub const SLICE_MANAGER: &str = "endpointslice.kubernetes.io/managed-by";
/// The value of [`SLICE_MANAGER`] of the slices that Kubernetes makes from a Service's selector.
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

/// The labels that select the pods of one half of a Pipeline.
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

/// All labels of an owned object. A pod has these with [`pod_name`].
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

/// The label [`NAME`] of a group's pods. An application's Service selects by this key, and may have the group's name as its value.
#[must_use]
pub fn pod_name(pipeline: &str) -> (String, String) {
    (NAME.to_owned(), format!("pipeline-{pipeline}"))
}

/// A selector as the API's query text, `a=b,c=d`.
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
