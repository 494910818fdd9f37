//! The annotation in which a group records the deployment that it replaces. It is written before anything in that deployment changes,
//! so that an interrupted `migrate` can be continued or undone.

use std::{collections::BTreeMap, net::SocketAddr};

use anyhow::Context as _;
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::{ResourceExt as _, api::ListParams};
use pipeline_mover_api::RdbFormat;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::workloads::{self, Workload};
use crate::{
    api::{
        AdditionalService, DUKE_PORT, REDIS_PORT, REDIS_TLS_PORT, ServiceTarget, ShardedPipeline,
        label,
    },
    kubernetes::decode::Decode as _,
    plugin::{
        cluster::{Cluster, group::Group},
        source::survey::{self, member::Member},
    },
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
    /// The pod of the old master.
    pub(super) master: Option<String>,
    /// The old servers' product and version, as an image such as `redis:7.2.4`.
    pub(super) version: Option<String>,
    /// Whether the old servers keep their data on PVCs.
    pub(super) has_claims: bool,
    /// The directives that the move changes, by the old server's pod.
    pub(super) directives: BTreeMap<String, BTreeMap<String, String>>,
    /// The Helm release of the Services.
    pub(super) release: Option<String>,
    /// The class that the group joins after the move.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) class: Option<String>,
    pub(super) has_created_group: bool,
    pub(super) created_secrets: Vec<String>,
    /// Whether the source has resumed its writes although the group's promotion had begun.
    pub(super) is_stale: bool,
    pub(super) is_finished: bool,
    pub(super) is_undoing: bool,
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

    pub(super) async fn save(&self, cluster: &Cluster, group: &Group) -> anyhow::Result<Group> {
        let patch = json!({ "metadata": { "annotations": self.annotation() } });
        group.patch(cluster, patch).await
    }

    /// How many of the Services lead to the group.
    pub(super) async fn switched(&self, cluster: &Cluster) -> anyhow::Result<usize> {
        let mut count = 0;
        for entry in &self.entries {
            let (name, api) = (&entry.name, cluster.api::<Service>());
            let service = api.get_opt(name).await.context("reading the Services")?;
            let service = service.with_context(|| {
                format!(
                    "service/{name} is missing; list it in the group's services.additional again"
                )
            })?;
            count += usize::from(survey::group_of(&service).is_some());
        }
        Ok(count)
    }

    /// The addresses of the Services that kube-proxy routes to servers, and to Sentinels if `with_sentinels`.
    pub(super) fn probes(&self, with_sentinels: bool) -> Vec<SocketAddr> {
        let all = self.entries.iter().zip(&self.services);
        let all = all.filter(|it| with_sentinels || it.0.target != ServiceTarget::Discovery);
        let address = |(entry, service): (&AdditionalService, &Value)| {
            let ip = service["spec"]["clusterIP"].as_str()?.parse().ok()?;
            let ports = service["spec"]["ports"].as_array()?;
            let own = entry.port.into_iter().chain(entry.tls_port);
            let mut known = own.chain([REDIS_PORT, REDIS_TLS_PORT, DUKE_PORT]);
            let port = known.find(|port| ports.iter().any(|it| it["port"] == *port))?;
            Some(SocketAddr::new(ip, port))
        };
        all.filter_map(address).collect()
    }

    /// The pods of the old workloads, and the old servers that have none.
    pub(super) async fn old_pods(&self, cluster: &Cluster) -> anyhow::Result<Vec<Pod>> {
        let pods = cluster.pods.list(&ListParams::default()).await;
        let mut pods = pods.context("listing pods")?.items;
        pods.retain(|pod| {
            let is_owner = |it: &Workload| workloads::owner(pod) == Some((&it.kind, &it.name));
            self.workloads.iter().any(is_owner) || self.directives.contains_key(&pod.name_any())
        });
        Ok(pods)
    }

    pub(super) fn version_of(member: &Member) -> String {
        let product = if member.is_valkey() {
            "valkey"
        } else {
            "redis"
        };
        format!("{product}:{}", member.version())
    }

    pub(super) fn is_cluster(&self) -> bool {
        let mut names = self.directives.values().flat_map(BTreeMap::keys);
        names.any(|it| it.starts_with("cluster-"))
    }

    /// Why the old servers cannot copy the group's data.
    pub(super) fn obstacle_to_return(&self, group: &Group) -> Option<String> {
        if group.is_sharded() && !self.is_cluster() {
            return Some("the old servers are no cluster".to_owned());
        }
        if self.is_cluster() && !self.has_claims {
            return Some("the old cluster has no PVCs for its slot map".to_owned());
        }
        let rules = group.view().spec.default_user_permissions;
        let reads_all = rules.is_empty() || (rules.contains("+@all") && rules.contains("~*"));
        if self.is_cluster() && !reads_all {
            return Some("the user default may not read every key of the shards".to_owned());
        }
        let (old, new) = (self.version.as_ref()?, group.view().spec.pipeline.image?);
        let reads = RdbFormat::of_image(old)
            .is_some_and(|old| RdbFormat::of_image(&new).is_none_or(|written| old.reads(written)));
        (!reads).then(|| format!("{old} cannot read the data of {new}"))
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
                 that release. If it refuses to adopt the group, first apply the group's rendered manifest with kubectl. This prints \
                 the values that let our chart take the group over:\n     \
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
        if self.obstacle_to_return(group).is_none() {
            text += "While the old deployment exists, you can return to it with all writes:\n";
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
        include_str!("../../../../../../tests/compatibility/releases/466ab30d/stored.json");

    #[test]
    fn a_released_record_loads_whole() {
        let objects: Vec<Value> = serde_json::from_str(STORED).unwrap();
        let stored = objects.iter().find(|it| it["metadata"]["name"] == "legacy");
        let pipeline = Pipeline::decode_value(stored.unwrap()).unwrap();
        let before: Value = pipeline.annotations()[label::MIGRATION].parse().unwrap();
        let record = Record::of(&Group::Pipeline(pipeline.into()));
        let record = record.unwrap().unwrap();
        // Scaling a running workload up changes nothing, so `stopsWorkloads` has no reader.
        let fields = before.as_object().unwrap().iter();
        for (key, value) in fields.filter(|it| it.0 != "stopsWorkloads") {
            assert_eq!(&json!(record)[key], value, "{key}");
        }
        let services = record.old_services().unwrap();
        assert_eq!(json!(services), before["services"]);
    }
}
