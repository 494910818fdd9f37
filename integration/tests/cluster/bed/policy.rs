//! The network policies of one namespace, enforced for a while: the testbed's network knows nothing of them by itself.
//!
//! As in real networks, nodes filter what they pass on to pods, a moment after pods and policies have changed; what a node
//! says itself always arrives. Only rules for ingress from pods and IPv4 ranges are understood.

use std::{fmt::Write as _, time::Duration};

use anyhow::{Context as _, Result, bail};
use integration::{process, scene::Scene};
use k8s_openapi::{
    api::{
        core::v1::Pod,
        networking::v1::{NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer},
    },
    apimachinery::pkg::{apis::meta::v1::LabelSelector, util::intstr::IntOrString},
};
use kube::{
    Api, ResourceExt as _,
    api::ListParams,
    core::{Selector, SelectorExt as _},
};

use super::Bed;

/// The table of packet filters that holds the rules.
const TABLE: &str = "ip testbed_policy";
/// How often pods and policies are looked at.
const PERIOD: Duration = Duration::from_millis(500);
/// From here on ports are those that connections come from: what goes there is an answer.
const FIRST_EPHEMERAL_PORT: u16 = 32_768;

impl Bed {
    /// Does something while the policies of a namespace are enforced, also on connections that were there before.
    pub(crate) async fn enforcing(
        &self,
        scene: &Scene,
        work: impl AsyncFnOnce() -> Result<()>,
    ) -> Result<()> {
        let outcome = tokio::select! {
            outcome = work() => outcome,
            failure = self.enforce(scene) => failure,
        };
        self.filter("").await?;
        outcome
    }

    /// Does something while nodes do not pass on what this rule of nftables matches.
    pub(crate) async fn dropping(
        &self,
        rule: &str,
        work: impl AsyncFnOnce() -> Result<()>,
    ) -> Result<()> {
        self.filter(&format!("{rule} drop\n")).await?;
        let outcome = work().await;
        self.filter("").await?;
        outcome
    }

    async fn enforce(&self, scene: &Scene) -> Result<()> {
        let policies = Api::<NetworkPolicy>::namespaced(scene.client.clone(), &scene.namespace);
        let pods = Api::<Pod>::all(scene.client.clone());
        let (all, mut enforced) = (ListParams::default(), String::new());
        let mut period = tokio::time::interval(PERIOD);
        loop {
            period.tick().await;
            let rules = rules(
                &policies.list(&all).await?.items,
                &pods.list(&all).await?.items,
            )?;
            if rules != enforced {
                self.filter(&rules).await?;
                enforced = rules;
            }
        }
    }

    /// Replaces the rules of all nodes.
    async fn filter(&self, rules: &str) -> Result<()> {
        let chain = format!("chain pods {{\ntype filter hook forward priority 0;\n{rules}}}");
        let table = format!("table {TABLE} {{\n{chain}\n}}\n");
        let table = if rules.is_empty() { "" } else { &table };
        let text = format!("add table {TABLE}\ndelete table {TABLE}\n{table}");
        for number in 1..=self.cluster.nodes() {
            let mut nft = self.program_on(&format!("node-{number}"), "nft")?;
            process::feed(nft.args(["-f", "-"]), &text).await?;
        }
        Ok(())
    }
}

/// What any policy lets in is accepted; all else that goes to a pod with a policy is dropped.
fn rules(policies: &[NetworkPolicy], pods: &[Pod]) -> Result<String> {
    let (mut accepted, mut dropped) = (String::new(), String::new());
    for policy in policies {
        let home = policy.namespace().unwrap_or_default();
        let spec = policy.spec.as_ref().context("a policy has a spec")?;
        let own = NetworkPolicyPeer {
            pod_selector: spec.pod_selector.clone(),
            ..NetworkPolicyPeer::default()
        };
        for to in addresses(&own, &home, pods)? {
            writeln!(
                dropped,
                "ip daddr {to} tcp dport < {FIRST_EPHEMERAL_PORT} drop"
            )?;
            for rule in spec.ingress.iter().flatten() {
                let ports = ports(rule)?;
                for peer in rule.from.iter().flatten() {
                    for from in addresses(peer, &home, pods)? {
                        let way = format!("ip daddr {to} ip saddr {from}");
                        writeln!(accepted, "{way} tcp dport {{ {ports} }} accept")?;
                    }
                }
            }
        }
    }
    Ok(accepted + &dropped)
}

fn ports(rule: &NetworkPolicyIngressRule) -> Result<String> {
    let ports = rule.ports.iter().flatten().map(|port| match port.port {
        Some(IntOrString::Int(number)) => Ok(number.to_string()),
        _ => bail!("only ports with a number are understood: {port:?}"),
    });
    Ok(ports.collect::<Result<Vec<_>>>()?.join(", "))
}

/// The addresses of the pods that a policy of the namespace `home` means. Of a namespace only the label with its name is known.
fn addresses(peer: &NetworkPolicyPeer, home: &str, pods: &[Pod]) -> Result<Vec<String>> {
    if let Some(block) = &peer.ip_block {
        return Ok(vec![block.cidr.clone()]);
    }
    let selector = |labels: &Option<LabelSelector>| labels.clone().map(Selector::try_from);
    let namespaces = selector(&peer.namespace_selector).transpose()?;
    let labelled = selector(&peer.pod_selector)
        .transpose()?
        .unwrap_or_default();
    let is_meant = |pod: &&Pod| {
        let namespace = pod.namespace().unwrap_or_default();
        let is_home = namespace == home;
        let labels = [("kubernetes.io/metadata.name".to_owned(), namespace)].into();
        let is_there = namespaces
            .as_ref()
            .map_or(is_home, |some| some.matches(&labels));
        is_there && labelled.matches(pod.labels())
    };
    let address = |pod: &Pod| pod.status.as_ref()?.pod_ip.clone();
    Ok(pods.iter().filter(is_meant).filter_map(address).collect())
}
