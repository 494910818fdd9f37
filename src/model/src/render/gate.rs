//! Routes clients through the gate of `durability: Synchronous`, by modifying the objects rendered for the other classes.
//!
//! The gate is a proxy in each data pod's agent that holds replies until replicas confirm the writes. This module adds its file
//! to the data ConfigMap, points the Services' target ports at it, opens its ports in the network policy, and adds Service ports
//! that bypass it for backups. Existing Service ports and the pod templates stay the same, so clients keep their address and the
//! rerouting restarts no pod.

use k8s_openapi::{
    api::{
        core::v1::{ConfigMap, Service, ServicePort},
        discovery::v1::EndpointSlice,
        networking::v1::NetworkPolicy,
    },
    apimachinery::pkg::util::intstr::IntOrString,
};
use kube::ResourceExt;
use serde::Serialize;

use super::{
    Objects, hash, network_policy,
    service::{self, REDIS, REDIS_TLS},
};
use crate::api::{
    Durability, REDIS_PORT, REDIS_TLS_PORT,
    gate::{DIRECT_PORTS, GATE_PORT, GATE_TLS_PORT, GateFile, KEY, Limits, Mode},
    label, quantity,
    resolved::Resolved,
};

/// Whether the gate is configured and receives traffic. The default is a group without a gate.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct GateState {
    /// The agents' gate configuration, if the group has a gate.
    pub file: Option<GateFile>,
    /// Whether Services target the gate.
    pub is_routed: bool,
}

impl GateState {
    /// The state when no change is in progress.
    pub(super) fn settled(resolved: &Resolved) -> Self {
        let (data, is_routed) = (
            &resolved.data,
            resolved.durability == Durability::Synchronous,
        );
        let limit = quantity::memory(data.container.resources.limits.as_ref());
        let limits = limit.map(|limit| Limits::within(limit, data.live().get("maxclients")));
        Self {
            file: is_routed.then(|| GateFile::new(Mode::Exclusive, data.replicas.into(), limits)),
            is_routed,
        }
    }

    pub(super) fn apply(&self, objects: &mut Objects, resolved: &Resolved) {
        let Some(file) = self.file else {
            return;
        };
        change(&mut objects.data_config, |it| write(it, file));
        for service in [&mut objects.data_service, &mut objects.replicas_service] {
            change(service, |it| add_direct_ports(it, resolved.data.speaks_tls));
        }
        let main = [&mut objects.data_service, &mut objects.replicas_service];
        for service in main.into_iter().chain(&mut objects.additional_services) {
            if self.is_routed {
                change(service, route);
            }
        }
        if let Some((policy, access)) = objects.data_policy.as_mut().zip(resolved.network.as_ref())
        {
            let own = network_policy::own_peers(resolved, access);
            change(policy, |it| {
                admit_to_gate(it, file.mode);
                let rules = it
                    .spec
                    .get_or_insert_default()
                    .ingress
                    .get_or_insert_default();
                rules.push(network_policy::rule(&[REDIS_PORT, REDIS_TLS_PORT], own));
            });
        }
    }
}

/// Modifies a rendered object and updates its hash.
pub(super) fn change<K: Default + ResourceExt + Serialize>(
    object: &mut K,
    change: impl FnOnce(&mut K),
) {
    change(object);
    object.annotations_mut().remove(label::HASH);
    *object = hash::stamp(std::mem::take(object));
}

/// Adds the gate's file to the data pods' ConfigMap.
pub fn write(config_map: &mut ConfigMap, file: GateFile) {
    let text = serde_json::json!(file).to_string();
    config_map
        .data
        .get_or_insert_default()
        .insert(KEY.to_owned(), text);
}

/// The gate's file in a live ConfigMap.
#[must_use]
pub fn read(config_map: &ConfigMap) -> Option<GateFile> {
    serde_json::from_str(config_map.data.as_ref()?.get(KEY)?).ok()
}

/// The gate's port for a port of this name.
fn gate_port(name: Option<&str>) -> Option<i32> {
    match name? {
        REDIS => Some(GATE_PORT.into()),
        REDIS_TLS => Some(GATE_TLS_PORT.into()),
        _ => None,
    }
}

fn ports(service: &mut Service) -> &mut Vec<ServicePort> {
    service
        .spec
        .get_or_insert_default()
        .ports
        .get_or_insert_default()
}

/// Points a Service at the gate.
pub fn route(service: &mut Service) {
    for port in ports(service) {
        if let Some(target) = gate_port(port.name.as_deref()) {
            port.target_port = Some(IntOrString::Int(target));
        }
    }
}

/// Whether a live Service targets the gate.
#[must_use]
pub fn is_routed(service: &Service) -> bool {
    let mut ports = service
        .spec
        .iter()
        .flat_map(|spec| spec.ports.iter().flatten());
    ports.any(|port| port.target_port == Some(IntOrString::Int(GATE_PORT.into())))
}

/// Points one of the operator's own EndpointSlices at the gate.
pub fn route_slice(slice: &mut EndpointSlice) {
    change(slice, |slice| {
        for port in slice.ports.iter_mut().flatten() {
            port.port = gate_port(port.name.as_deref()).or(port.port);
        }
    });
}

/// Adds ports that bypass the gate, because a backup must also work while the gate holds all replies.
fn add_direct_ports(service: &mut Service, speaks_tls: bool) {
    let [plaintext, tls] = DIRECT_PORTS;
    let direct = |name, number, target: u16| ServicePort {
        target_port: Some(IntOrString::Int(target.into())),
        ..service::port(name, number)
    };
    ports(service).push(direct("direct", plaintext, REDIS_PORT));
    ports(service).extend(speaks_tls.then(|| direct("direct-tls", tls, REDIS_TLS_PORT)));
}

/// Opens the gate's ports wherever the server's are open. In the mode `Exclusive`, they take their place.
fn admit_to_gate(policy: &mut NetworkPolicy, mode: Mode) {
    let rules = policy
        .spec
        .iter_mut()
        .flat_map(|spec| spec.ingress.iter_mut().flatten());
    for ports in rules.filter_map(|rule| rule.ports.as_mut()) {
        for (server, gate) in [(REDIS_PORT, GATE_PORT), (REDIS_TLS_PORT, GATE_TLS_PORT)] {
            let server = Some(IntOrString::Int(server.into()));
            let Some(port) = ports.iter_mut().find(|it| it.port == server) else {
                continue;
            };
            let direct = port.clone();
            port.port = Some(IntOrString::Int(gate.into()));
            ports.extend((mode != Mode::Exclusive).then_some(direct));
        }
    }
}
