//! Finds the Deployment, Job or pod that has a client's address.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use kube::{ResourceExt as _, api::ListParams};

use crate::{
    kubernetes::request::Api,
    plugin::cluster::{Cluster, workload::Workload},
};

/// How long an answer is kept, because a new pod can get the address of a deleted one.
const LIFETIME: Duration = Duration::from_mins(1);
/// The searches across all namespaces in one interval.
const SEARCHES_MAX: usize = 10;

pub(super) struct Workloads {
    /// The group's namespace.
    home: String,
    /// The pods that have had each address, by their creation.
    owners: BTreeMap<IpAddr, BTreeMap<Timestamp, Owner>>,
    searched: BTreeSet<IpAddr>,
    begun: Instant,
    /// Whether the user may not list the pods of all namespaces.
    pub(super) is_denied: bool,
}

struct Owner {
    workload: String,
    /// When its containers ended, if it has completed or failed.
    ended: Option<Timestamp>,
}

impl Workloads {
    pub(super) fn new(home: &str) -> Self {
        Self {
            home: home.to_owned(),
            owners: BTreeMap::new(),
            searched: BTreeSet::new(),
            begun: Instant::now(),
            is_denied: false,
        }
    }

    /// The workload that had an address at a time. Without one, it is the workload that has the address now.
    pub(super) fn name(&self, ip: IpAddr, time: Option<Timestamp>) -> Option<&str> {
        let time = time.unwrap_or(Timestamp::MAX);
        let (_, owner) = self.owners.get(&ip)?.range(..=time).next_back()?;
        owner
            .ended
            .is_none_or(|ended| time <= ended)
            .then_some(&owner.workload)
    }

    /// Looks new addresses up, most important first. It lists only the namespaces that have clients.
    pub(super) async fn learn(&mut self, cluster: &Cluster, mut addresses: Vec<IpAddr>) {
        if self.begun.elapsed() > LIFETIME {
            *self = Self::new(&self.home);
        }
        addresses.retain(|ip| !self.searched.contains(ip));
        if !addresses.is_empty() {
            self.list(&cluster.pods).await;
        }
        let mut searches = 0..SEARCHES_MAX;
        for ip in addresses {
            if self.name(ip, None).is_none() && !self.is_denied && !self.searched.contains(&ip) {
                if searches.next().is_none() {
                    continue;
                }
                self.search(cluster, ip).await;
            }
            self.searched.insert(ip);
        }
    }

    async fn search(&mut self, cluster: &Cluster, ip: IpAddr) {
        let by_address = ListParams::default()
            .match_any()
            .fields(&format!("status.podIP={ip}"));
        match Api::<Pod>::all(cluster.client.clone())
            .list(&by_address)
            .await
        {
            Ok(found) => {
                let own = found.iter().filter(|it| !uses_host_network(it));
                for namespace in own.filter_map(Pod::namespace).collect::<BTreeSet<_>>() {
                    self.list(&Api::namespaced(cluster.client.clone(), &namespace))
                        .await;
                }
            }
            Err(error) => {
                self.is_denied = matches!(error, kube::Error::Api(status) if status.code == 403);
            }
        }
    }

    /// After a failure, the screen shows addresses.
    async fn list(&mut self, pods: &Api<Pod>) {
        for pod in pods
            .list(&ListParams::default().match_any())
            .await
            .into_iter()
            .flatten()
        {
            self.add(&pod);
        }
    }

    pub(super) fn add(&mut self, pod: &Pod) {
        let Some(status) = pod.status.as_ref().filter(|_| !uses_host_network(pod)) else {
            return;
        };
        let created = pod.creation_timestamp().map(|it| it.0).unwrap_or_default();
        let containers = status.container_statuses.iter().flatten();
        let ends = containers
            .filter_map(|it| it.state.as_ref()?.terminated.as_ref()?.finished_at.as_ref());
        let is_over = matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"));
        let ended = is_over.then(|| ends.map(|it| it.0).max().unwrap_or(created));
        let name = Workload::of(pod)
            .map_or_else(|| format!("pod/{}", pod.name_any()), |it| it.to_string());
        let workload = match pod.namespace().filter(|it| *it != self.home) {
            Some(namespace) => format!("{name} -n {namespace}"),
            None => name,
        };
        for ip in status
            .pod_ips
            .iter()
            .flatten()
            .filter_map(|it| it.ip.parse().ok())
        {
            let workload = workload.clone();
            self.owners
                .entry(ip)
                .or_default()
                .insert(created, Owner { workload, ended });
        }
    }
}

/// Such a pod shares its address with the node, and with the clients that the node forwards.
fn uses_host_network(pod: &Pod) -> bool {
    pod.spec
        .as_ref()
        .is_some_and(|it| it.host_network == Some(true))
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::json;

    use super::*;

    /// A pod at `10.0.0.host` that was created at `minute` past midnight. `owner` is a kind and a name, or empty.
    pub(in crate::plugin::commands::top) fn pod(
        namespace: &str,
        owner: &str,
        host: u8,
        minute: u8,
    ) -> Pod {
        let owners = owner.split_once('/').map(|(kind, name)| {
            json!([{ "apiVersion": "v1", "kind": kind, "name": name, "uid": "1", "controller": true }])
        });
        let pod = json!({
            "metadata": {
                "name": "shell", "namespace": namespace, "ownerReferences": owners, "labels": { "pod-template-hash": "5d9c" },
                "creationTimestamp": format!("2027-01-01T00:{minute:02}:00Z"),
            },
            "spec": { "containers": [] },
            "status": { "phase": "Running", "podIPs": [{ "ip": format!("10.0.0.{host}") }, { "ip": format!("fd00::{host}") }] },
        });
        serde_json::from_value(pod).unwrap()
    }

    #[test]
    fn an_address_belongs_to_the_controller_of_its_pod() {
        let mut workloads = Workloads::new("shop");
        let mut on_host = pod("shop", "DaemonSet/proxy", 5, 0);
        on_host.spec.as_mut().unwrap().host_network = Some(true);
        workloads.add(&on_host);
        workloads.add(&pod("shop", "ReplicaSet/web-5d9c", 1, 0));
        workloads.add(&pod("billing", "StatefulSet/ledger", 2, 0));
        workloads.add(&pod("shop", "", 3, 0));
        workloads.add(&pod("shop", "ReplicaSet/bare", 4, 0));
        for (ip, expected) in [
            ("10.0.0.1", Some("deployment/web")),
            ("fd00::1", Some("deployment/web")),
            ("10.0.0.2", Some("statefulset/ledger -n billing")),
            ("10.0.0.3", Some("pod/shell")),
            ("10.0.0.4", Some("replicaset/bare")),
            ("10.0.0.5", None),
        ] {
            assert_eq!(workloads.name(ip.parse().unwrap(), None), expected);
        }
    }

    #[test]
    fn an_old_entry_is_not_blamed_on_the_next_pod_with_its_address() {
        let mut job = pod("shop", "Job/import", 1, 10);
        let ended =
            json!({ "terminated": { "exitCode": 0, "finishedAt": "2027-01-01T00:20:00Z" } });
        let container = json!({ "name": "a", "image": "a", "imageID": "a", "ready": false, "restartCount": 0, "state": ended });
        let status = job.status.as_mut().unwrap();
        status.phase = Some("Succeeded".to_owned());
        status.container_statuses = serde_json::from_value(json!([container])).unwrap();
        let (mut workloads, ip) = (Workloads::new("shop"), "10.0.0.1".parse().unwrap());
        workloads.add(&job);
        assert_eq!(workloads.name(ip, None), None);
        workloads.add(&pod("shop", "ReplicaSet/web-5d9c", 1, 30));
        let at =
            |minute: &str| workloads.name(ip, format!("2027-01-01T00:{minute}:00Z").parse().ok());
        let expected = [None, Some("job/import"), None, Some("deployment/web")];
        assert_eq!(["05", "15", "25", "35"].map(at), expected);
    }
}
