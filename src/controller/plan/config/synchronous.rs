//! Turns the gate of `durability: Synchronous` on and off under load. Pure.
//!
//! The *gate* is a proxy in each data pod's agent that holds replies until enough replicas have confirmed the writes. It has its own
//! ports, so the Services and the ports that the Dukes announce have to move to it and back.
//!
//! ```text
//!  on:   open the gates (Holding) ─▶ move Services and announcements ─▶ disconnect direct clients (Exclusive)
//!  off:  stop holding (Passing)   ─▶ move them back                  ─▶ close the gates
//! ```
//!
//! The live ConfigMap and master Service record the stage, so the operator can stop at any point.

use std::time::Duration;

use duke_core::settings::{CLIENT_PORTS, CONFIRMATIONS};
use k8s_openapi::api::{core::v1::Service, discovery::v1::EndpointSlice};

use crate::{
    api::gate::{self, GATE_PORT, GATE_TLS_PORT, GateFile, Limits, Mode},
    controller::{
        observe::{Answer, DataPod},
        plan::{
            input::{mode::Change, view::GroupView},
            step::{Action, DukeCommand, Step},
        },
        state::ConfigState,
    },
    kubernetes::kind::Kind,
    redis_client::{Error, duke::DukeReport},
    render::{self, gate::GateState},
};

/// How long the proxies get to follow a Service's new target port.
const PROXY_DELAY: Duration = Duration::from_secs(3);

/// What the change of class waits for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Wait {
    /// It ends by itself.
    For(String),
    /// It needs a user.
    Blocked(String),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Synchronous {
    pub(crate) state: GateState,
    pub(crate) wait: Option<Wait>,
}

impl Synchronous {
    pub(crate) fn plan(now: &GroupView<'_>, state: &mut ConfigState) -> Self {
        let service = now.observed.data_object(Kind::Service, &now.desired.names);
        let was_routed = service
            .and_then(|it| it.downcast::<Service>())
            .is_some_and(render::gate::is_routed);
        // Either object restores the other one.
        let mode = now
            .gate_mode()
            .or_else(|| was_routed.then_some(Mode::Exclusive));
        let is_routed = was_routed || mode == Some(Mode::Exclusive);
        let have_moved = mode.is_some() && have_clients_moved(now, is_routed, state);
        let has_no_clients = now.observed.data.is_empty() || now.is_fresh();
        let waits = |what: &str| Some(Wait::For(what.to_owned()));
        let (mode, is_routed, wait) = match (now.is_synchronous(), mode) {
            (false, None) => return Self::default(),
            (false, _)
                if has_no_clients || (mode == Some(Mode::Passing) && !is_routed && have_moved) =>
            {
                return Self::default();
            }
            (false, _) => {
                let master = now.master.and_then(|pod| now.gate_of(pod)?.mode);
                let disconnects = [mode, master].contains(&Some(Mode::Exclusive));
                (
                    Mode::Passing,
                    is_routed && disconnects,
                    waits("clients are moving back to the servers' ports"),
                )
            }
            (true, Some(Mode::Exclusive)) => (Mode::Exclusive, true, closed_gate(now)),
            (true, _) if has_no_clients => (Mode::Exclusive, true, None),
            (true, Some(Mode::Holding)) if is_routed && have_moved => (Mode::Exclusive, true, None),
            (true, _) if is_routed => {
                (Mode::Holding, true, waits("clients are moving to the gate"))
            }
            (true, _) => match unready(now) {
                None => (Mode::Holding, true, waits("clients are moving to the gate")),
                wait => (Mode::Holding, false, wait),
            },
        };
        let file = Some(GateFile::new(mode, now.counted_pods(), limits(now)));
        Self {
            state: GateState { file, is_routed },
            wait,
        }
    }

    /// Sets the count and the announced ports. Dukes without election state get them too, ahead of a bootstrap.
    pub(crate) fn steps(&self, now: &GroupView<'_>) -> Vec<Step> {
        let count = self
            .state
            .file
            .map_or(0, |_| gate::confirmations(now.counted_pods()));
        let desired = [
            (CONFIRMATIONS, count.to_string()),
            (CLIENT_PORTS, client_ports(self.state.is_routed)),
        ];
        let dukes = now
            .answering()
            .filter(|(pod, duke)| now.is_in_office(pod, duke) && now.may(Change::Settings));
        let mut steps = Vec::new();
        for (pod, report) in dukes {
            for (option, value) in &desired {
                let known = report.settings.get(*option).filter(|it| !it.is_empty());
                if let Some(duke) = pod
                    .address()
                    .filter(|_| known.is_some_and(|it| it != value))
                {
                    let (option, value) = ((*option).to_owned(), value.clone());
                    let why = format!("{} has an outdated value for {option}", pod.facts.name);
                    steps.push(Step::new(
                        Action::Duke(duke, DukeCommand::SetDuke { option, value }),
                        why,
                    ));
                }
            }
        }
        steps
    }
}

/// The gate's share of the memory limit.
pub(super) fn limits(now: &GroupView<'_>) -> Option<Limits> {
    let limit = now.desired.config.sizing.as_ref()?.limit?;
    Some(Limits::within(
        limit,
        now.desired.config.live.get("maxclients"),
    ))
}

fn client_ports(is_routed: bool) -> String {
    if is_routed {
        format!("{GATE_PORT},{GATE_TLS_PORT}")
    } else {
        "none".to_owned()
    }
}

/// Whether all Dukes announce the gate's ports if `is_routed`, and otherwise the servers' own.
pub(crate) fn is_announced(now: &GroupView<'_>, is_routed: bool) -> bool {
    let ports = client_ports(is_routed);
    let mut dukes = now
        .answering()
        .filter(|(pod, duke)| now.is_in_office(pod, duke));
    dukes.all(|(_, duke)| {
        duke.settings
            .get(CLIENT_PORTS)
            .filter(|it| !it.is_empty())
            .map_or(!is_routed, |it| *it == ports)
    })
}

pub(in crate::controller::plan) fn has_gate_port(slice: &EndpointSlice) -> bool {
    let mut ports = slice.ports.iter().flatten();
    ports.any(|it| it.port == Some(GATE_PORT.into()))
}

/// Whether new connections have taken the routes that `is_routed` stands for, for some time.
fn have_clients_moved(now: &GroupView<'_>, is_routed: bool, state: &mut ConfigState) -> bool {
    let mut slices = now
        .observed
        .master_slices
        .iter()
        .filter(|it| it.endpoints.iter().flatten().next().is_some());
    let slices_follow = slices.any(|it| has_gate_port(it)) == is_routed;
    let known = state
        .routes_moved
        .take()
        .filter(|(to_gate, _)| *to_gate == is_routed);
    if slices_follow && is_announced(now, is_routed) {
        state.routes_moved = known.or(Some((is_routed, now.observed.at)));
    }
    state
        .routes_moved
        .is_some_and(|(_, at)| now.observed.at.saturating_duration_since(at) >= PROXY_DELAY)
}

/// Why clients cannot move to the gates yet.
fn unready(now: &GroupView<'_>) -> Option<Wait> {
    let is_old = |(_, duke): &(_, &DukeReport)| {
        duke.settings
            .get(CONFIRMATIONS)
            .is_none_or(String::is_empty)
    };
    if let Some((pod, _)) = now.answering().find(is_old) {
        return Some(too_old(&pod.facts.name));
    }
    let is_holding = |pod: &&DataPod| {
        now.gate_of(pod)
            .is_some_and(|it| it.mode == Some(Mode::Holding))
    };
    let mut ready = now
        .observed
        .data
        .iter()
        .filter(|pod| pod.facts.ready && pod.facts.is_living());
    let why = if let Some(pod) = ready.find(|pod| !is_holding(pod)) {
        format!("waiting for {} to open its gate", pod.facts.name)
    } else if now.is_following() {
        "clients move to the gate after the promotion".to_owned()
    } else if !now.do_counts_overlap() {
        "waiting for the Dukes and the master's gate to apply the confirmation count".to_owned()
    } else if now.confirming() < gate::confirmations(now.counted_pods()) {
        "waiting for enough replicas to be in sync".to_owned()
    } else {
        return None;
    };
    closed_gate(now).or(Some(Wait::For(why)))
}

/// Why a running pod has no gate.
fn closed_gate(now: &GroupView<'_>) -> Option<Wait> {
    now.observed.data.iter().find_map(|pod| {
        let name = &pod.facts.name;
        match now.observed.gates.get(&pod.facts.uid)? {
            Answer::Given(report) => {
                let error = report.error.as_ref()?;
                Some(Wait::Blocked(format!(
                    "{name} cannot open its gate: {error}; other containers must leave ports {GATE_PORT} and {GATE_TLS_PORT} free"
                )))
            }
            Answer::Missing(Error::Answered { .. }) => Some(too_old(name)),
            Answer::Missing(_) | Answer::NotAsked => None,
        }
    })
}

fn too_old(pod: &str) -> Wait {
    Wait::For(format!(
        "{pod} runs a release without synchronous replication; it is replaced unless the Pipeline is paused or its spec pins that image"
    ))
}
