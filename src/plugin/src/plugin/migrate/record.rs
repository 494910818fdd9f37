//! The annotation with which a group remembers what it was moved from. It is written before anything else changes.

use std::{collections::BTreeMap, fmt};

use anyhow::Context as _;
use k8s_openapi::api::core::v1::Service;
use kube::{ResourceExt as _, api::ListParams};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    api::{AdditionalService, ShardedPipeline, label},
    kubernetes::decode::Decode as _,
    plugin::{cluster::Cluster, promote::standby::Group},
};

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Record {
    /// The Services to take over, as they were.
    pub(super) services: Vec<Value>,
    /// What each becomes.
    pub(super) entries: Vec<AdditionalService>,
    /// What runs the old pods.
    pub(super) workloads: Vec<Workload>,
    /// Whether the workloads are scaled to zero, because clients can reach their pods without these Services.
    pub(super) stops_workloads: bool,
    /// Whether the old servers keep their data on PVCs.
    pub(super) has_claims: bool,
    /// The directives that the move changes, by the old server's pod.
    pub(super) directives: BTreeMap<String, BTreeMap<String, String>>,
    /// The Helm release of the Services.
    pub(super) release: Option<String>,
    pub(super) has_created_group: bool,
    pub(super) created_secrets: Vec<String>,
    pub(super) is_finished: bool,
    pub(super) is_undoing: bool,
}

#[derive(Clone, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub(super) struct Workload {
    /// A kind of the API group `apps`.
    pub(super) kind: String,
    pub(super) name: String,
    pub(super) replicas: i64,
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind.to_lowercase(), self.name)
    }
}

impl Record {
    pub(super) fn of(group: &Group) -> anyhow::Result<Option<Self>> {
        let annotations = group.metadata().annotations.as_ref();
        let text = annotations.and_then(|it| it.get(label::MIGRATION));
        let record = text.map(|it| serde_json::from_str(it)).transpose();
        record.with_context(|| format!("reading the annotation {} of {group}", label::MIGRATION))
    }

    /// The group whose unfinished move includes the Service.
    pub(super) async fn search(cluster: &Cluster, service: &str) -> anyhow::Result<Option<String>> {
        let all = ListParams::default();
        let pipelines = cluster.pipelines.list_metadata(&all).await;
        let mut groups = pipelines
            .context("listing Pipelines; check that the operator is installed")?
            .items;
        // An installation may lack this CRD.
        let sharded = cluster.api::<ShardedPipeline>().list_metadata(&all).await;
        groups.extend(sharded.into_iter().flatten());
        let moving = groups.iter().find(|group| {
            let text = group.annotations().get(label::MIGRATION);
            let record = text.and_then(|it| serde_json::from_str::<Self>(it).ok());
            record.is_some_and(|it| (!it.is_finished || it.is_undoing) && it.has_service(service))
        });
        Ok(moving.map(kube::ResourceExt::name_any))
    }

    pub(super) fn annotation(&self) -> BTreeMap<String, String> {
        [(label::MIGRATION.to_owned(), json!(self).to_string())].into()
    }

    /// Keeps what is needed to find the old pods, and to restore the Service.
    pub(super) fn add_service(&mut self, service: &Service, entry: AdditionalService) {
        let mut annotations = service.annotations().clone();
        annotations.remove("kubectl.kubernetes.io/last-applied-configuration");
        let metadata =
            json!({ "name": entry.name, "labels": service.labels(), "annotations": annotations });
        self.services.push(json!({ "apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": service.spec }));
        self.entries.push(entry);
    }

    pub(super) fn old_services(&self) -> anyhow::Result<Vec<Service>> {
        let services: Result<_, _> = self.services.iter().map(Service::decode_value).collect();
        services.with_context(|| format!("reading the annotation {}", label::MIGRATION))
    }

    pub(super) fn has_service(&self, name: &str) -> bool {
        self.entries.iter().any(|it| it.name == name)
    }

    /// The old workloads, as arguments of kubectl.
    pub(super) fn workload_names(&self) -> String {
        let names: Vec<String> = self.workloads.iter().map(ToString::to_string).collect();
        names.join(" ")
    }

    /// What is left to do after the move, and how to go back.
    pub(super) fn summary(&self, group: &Group, service: &str) -> String {
        let namespace = group.metadata().namespace.as_deref().unwrap_or_default();
        let plugin = format!("kubectl pipeline -n {namespace}");
        let mut steps = Vec::new();
        if let Some(release) = &self.release {
            steps.push(format!(
                "Remove the old Redis from the chart of the release {release}, and upgrade it. Until then, Helm refuses to upgrade \
                 that release. This prints the values that let our chart take the group over:\n     \
                 {plugin} import service/{service} -o values"
            ));
        } else {
            steps.push(format!(
                "Replace the old manifests with the group's, and keep the Secrets that it refers to:\n     \
                 {plugin} import service/{service}"
            ));
            let workloads = Some(self.workload_names()).filter(|it| !it.is_empty());
            steps.push(workloads.map_or_else(
                || "Delete the old pods, but not their Services.".to_owned(),
                |it| format!("Delete the old pods, but not their Services:\n     kubectl -n {namespace} delete {it}"),
            ));
        }
        if group.view().spec.standby.is_some() {
            steps.push(format!(
                "Remove {}.standby from the group's manifest.",
                group.root().join(".")
            ));
        }
        let logins = self
            .created_secrets
            .iter()
            .filter(|it| !super::secrets::of(group).contains(*it));
        let logins = logins
            .map(|it| format!(", and the Secret {it}"))
            .collect::<Vec<_>>()
            .concat();
        steps.push(format!(
            "Once you have checked the data, delete any old PVCs{logins}."
        ));
        let steps = steps
            .iter()
            .zip(1..)
            .map(|(step, number)| format!("{number}. {step}\n"));
        let mut text = format!("\n{group} serves the clients of service/{service}. Next:\n");
        text.extend(steps);
        if self.has_claims || !self.stops_workloads {
            text += "While the old deployment exists, you can return to it, without the writes since the cut-over:\n";
            text.extend(["     ", &plugin, " migrate service/", service, " --undo\n"]);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::Pipeline;

    const STORED: &str =
        include_str!("../../../../../tests/compatibility/releases/466ab30d/stored.json");

    #[test]
    fn a_released_record_loads_whole() {
        let objects: Vec<Value> = serde_json::from_str(STORED).unwrap();
        let stored = objects.iter().find(|it| it["metadata"]["name"] == "legacy");
        let pipeline = Pipeline::decode_value(stored.unwrap()).unwrap();
        let before: Value = pipeline.annotations()[label::MIGRATION].parse().unwrap();
        let record = Record::of(&Group::Pipeline(pipeline.into()));
        let record = record.unwrap().unwrap();
        for (key, value) in before.as_object().unwrap() {
            assert_eq!(&json!(record)[key], value, "{key}");
        }
        let services = record.old_services().unwrap();
        assert_eq!(json!(services), before["services"]);
    }
}
