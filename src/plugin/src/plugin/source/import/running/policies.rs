//! Converts the ingress rules of a running deployment's NetworkPolicies to `spec.networking.networkPolicy`. The group's pods have other
//! labels, so the policies for the old pods would not select them.
//!
//! Egress rules are only reported. A policy that lets its pods reach the old pods, but not the new ones, is an obstacle to `migrate`.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::{
        core::v1::Pod,
        networking::v1::{NetworkPolicyPeer, NetworkPolicyPort, NetworkPolicySpec},
    },
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::ResourceExt as _;
use serde_json::{Value, json};

use super::Needs;
use crate::{
    api::label,
    plugin::source::{
        import::{conversion::Conversion, placement::selects, tree},
        survey::{Survey, member::Role},
    },
};

type Labels = BTreeMap<String, String>;

/// Who may connect to a port. `None` is every address.
type Admitted<'a> = Option<Vec<&'a NetworkPolicyPeer>>;

fn has_type(spec: &NetworkPolicySpec, kind: &str) -> bool {
    spec.policy_types.iter().flatten().any(|it| it == kind)
}

/// The policies of this kind that apply to pods with these labels.
fn applying<'a>(
    survey: &'a Survey,
    kind: &str,
    labels: &Labels,
) -> impl Iterator<Item = &'a NetworkPolicySpec> {
    let specs = survey.policies.iter().filter_map(|it| it.spec.as_ref());
    specs.filter(move |it| has_type(it, kind) && selects(it.pod_selector.as_ref(), labels))
}

fn named_port(pod: &Pod, name: &str) -> Option<i32> {
    let containers = pod.spec.iter().flat_map(|it| {
        it.containers
            .iter()
            .chain(it.init_containers.iter().flatten())
    });
    let mut ports = containers.flat_map(|it| it.ports.iter().flatten());
    ports
        .find(|it| it.name.as_deref() == Some(name))
        .map(|it| it.container_port)
}

/// Whether an entry of a rule means the TCP port `number` of `pod`.
fn covers(entry: &NetworkPolicyPort, pod: &Pod, number: u16) -> bool {
    let number = i32::from(number);
    let is_port = match &entry.port {
        None => true,
        Some(IntOrString::Int(first)) => {
            (*first..=entry.end_port.unwrap_or(*first)).contains(&number)
        }
        Some(IntOrString::String(name)) => named_port(pod, name) == Some(number),
    };
    is_port && entry.protocol.as_deref().is_none_or(|it| it == "TCP")
}

fn admitted<'a>(survey: &'a Survey, pod: &Pod, port: u16) -> Admitted<'a> {
    let mut policies = applying(survey, "Ingress", pod.labels()).peekable();
    policies.peek()?;
    let mut peers = Vec::new();
    for rule in policies.flat_map(|it| it.ingress.iter().flatten()) {
        let entries = rule.ports.as_deref().unwrap_or_default();
        if entries.is_empty() || entries.iter().any(|it| covers(it, pod, port)) {
            peers.extend(rule.from.as_ref().filter(|it| !it.is_empty())?);
        }
    }
    Some(peers)
}

/// Who may connect to each port of the Sentinels, or else of the servers.
fn at_members(survey: &Survey, of_sentinels: bool) -> Vec<Admitted<'_>> {
    let members = survey.members.iter();
    let members = members.filter(|it| (it.role == Role::Sentinel) == of_sentinels);
    let ports = members.flat_map(|it| it.ports().into_keys().map(move |port| (&it.pod, port)));
    ports
        .map(|(pod, port)| admitted(survey, pod, port))
        .collect()
}

/// The group has one list of clients: those that may reach the source's data.
fn clients<'a>(job: &mut Conversion, survey: &'a Survey) -> Admitted<'a> {
    let servers = at_members(survey, false);
    let sentinels = at_members(survey, true);
    let Some(first) = servers.iter().flatten().next() else {
        if sentinels.iter().any(Option::is_some) {
            let why = "it admits every address to the servers, so the Dukes do too";
            job.omit("NetworkPolicy", why);
        }
        return None;
    };
    let mut all: Vec<&NetworkPolicyPeer> = Vec::new();
    let mut add = |peers: &[&'a NetworkPolicyPeer]| {
        for peer in peers {
            if !all.contains(peer) {
                all.push(peer);
            }
        }
    };
    servers.iter().flatten().for_each(|it| add(it));
    // The clients of a proxy will connect to the servers themselves.
    for (pod, port) in survey.proxy_ports() {
        add(&admitted(survey, pod, port)?);
    }
    if servers.iter().any(|it| it.as_ref() != Some(first)) {
        let why = "it admits different clients to the servers or their ports; the group admits those that it lists for any of them";
        job.omit("NetworkPolicy", why);
    }
    let is_covered = |it: &Admitted<'_>| {
        it.as_ref()
            .is_some_and(|it| it.iter().all(|peer| all.contains(peer)))
    };
    if !sentinels.iter().all(is_covered) {
        let why = "clients that could reach only the Sentinels are not admitted; give them a policy of your own for port 26379";
        job.omit("NetworkPolicy", why);
    }
    Some(all)
}

fn ingress(job: &mut Conversion, survey: &Survey, new: &Labels) {
    let (mut pods, blocks): (Vec<Value>, Vec<Value>) = match clients(job, survey) {
        Some(peers) => {
            let pods = peers.iter().filter(|it| it.ip_block.is_none());
            let blocks = peers.iter().filter_map(|it| it.ip_block.as_ref());
            (
                pods.map(|it| json!(it)).collect(),
                blocks.map(|it| json!(it)).collect(),
            )
        }
        // A policy for the whole namespace would isolate the new pods, and the one that opened the old pods does not select them.
        None if applying(survey, "Ingress", new).next().is_some() => (
            vec![json!({ "namespaceSelector": {} })],
            ["0.0.0.0/0", "::/0"].map(|it| json!({ "cidr": it })).into(),
        ),
        None => return,
    };
    if pods.is_empty() {
        // Without an entry, the policy would admit the whole namespace.
        pods.push(json!({ "podSelector": { "matchLabels": new } }));
    }
    let policy = json!({ "enabled": true, "clients": pods, "ipBlocks": blocks });
    job.set("networking.networkPolicy", policy);
}

pub(super) fn convert(job: &mut Conversion, survey: &Survey, needs: &mut Needs) {
    let (old, group) = (
        survey.master().pod.labels(),
        tree::text(&job.metadata["name"]),
    );
    let key = if job.shards.is_some() {
        label::SHARDED_PIPELINE
    } else {
        label::PIPELINE
    };
    let new = BTreeMap::from([(key.to_owned(), group.clone())]);
    ingress(job, survey, &new);

    let own: Vec<_> = applying(survey, "Egress", old).collect();
    let mut rules = own.iter().flat_map(|it| it.egress.iter().flatten());
    let is_open = rules.any(|it| tree::is_empty(&json!(it)));
    if !is_open
        && own
            .iter()
            .any(|it| !selects(it.pod_selector.as_ref(), &new))
    {
        let why = format!(
            "its egress rules are not copied; write a policy of your own for pods with the label {key}: {group}"
        );
        job.omit("NetworkPolicy", why);
    }

    let policies = || {
        survey
            .policies
            .iter()
            .filter_map(|it| Some((it.name_any(), it.spec.as_ref()?)))
    };
    for (name, spec) in policies()
        .filter(|(_, it)| has_type(it, "Egress") && !selects(it.pod_selector.as_ref(), old))
    {
        let peers = || {
            spec.egress
                .iter()
                .flatten()
                .flat_map(|it| it.to.iter().flatten())
        };
        let reaches = |labels| {
            peers().any(|it| it.pod_selector.is_some() && selects(it.pod_selector.as_ref(), labels))
        };
        if reaches(old) && !reaches(&new) {
            needs.obstacles.push(format!(
                "the NetworkPolicy {name} lets its pods reach the old pods, but not the new ones; add an egress rule to pods with \
                 the label {key}: {group}"
            ));
        }
    }
}
