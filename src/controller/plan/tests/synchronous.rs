//! `durability: Synchronous`: turning it on and off, its condition, and the order of counts and lists when scaling.

use std::{sync::Arc, time::Duration};

use duke_core::settings::{CLIENT_PORTS, CONFIRMATIONS, WITNESSES};
use k8s_openapi::api::{
    core::v1::{Service, ServicePort, ServiceSpec},
    discovery::v1::{Endpoint, EndpointPort, EndpointSlice},
};

use super::scene::{Scene, config_map, data_pod, follower, node};
use crate::{
    api::{Durability, Phase, gate::Mode},
    controller::{
        observe::{
            Answer,
            gate::{Bypass, GateReport},
        },
        plan::{
            Settled,
            config::{config_file, synchronous::Synchronous},
            input::view::GroupView,
            pods::disruption::may_lose,
            step::{Action, DukeCommand},
        },
    },
    kubernetes::kind::Object,
    redis_client::{Error, duke::KnownNode},
    render::{
        gate::{self, GateState},
        server_config::Files,
    },
};

/// A group whose API server, Dukes and agents obey each plan by the next one.
struct Group {
    scene: Scene,
    state: GateState,
    /// Whether the agents miss all changes.
    is_agent_slow: bool,
}

impl Group {
    fn running(pods: u16) -> Self {
        let mut scene = Scene::settled(pods, 3);
        for index in 0..3 {
            let settings = [
                (CONFIRMATIONS, "0"),
                (CLIENT_PORTS, "none"),
                (WITNESSES, "0"),
            ];
            let settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned()));
            scene.report(index).settings.extend(settings);
        }
        let mut group = Self {
            scene,
            state: GateState::default(),
            is_agent_slow: false,
        };
        group.write_objects();
        group.scene.desired.master.durability = Durability::Synchronous;
        group
    }

    fn synchronous(pods: u16) -> Self {
        let mut group = Self::running(pods);
        group.stages();
        group
    }

    fn write_objects(&mut self) {
        let Object::ConfigMap(mut files) = config_map(&Files::default()) else {
            unreachable!("it renders a ConfigMap");
        };
        if let Some(file) = self.state.file {
            gate::write(Arc::make_mut(&mut files), file);
        }
        let port = ServicePort {
            name: Some("redis".to_owned()),
            ..ServicePort::default()
        };
        let mut service = Service {
            spec: Some(ServiceSpec {
                ports: Some(vec![port]),
                ..ServiceSpec::default()
            }),
            ..Service::default()
        };
        service.metadata.name = Some(self.scene.desired.names.data());
        if self.state.is_routed {
            gate::route(&mut service);
        }
        let port = EndpointPort {
            port: Some(if self.state.is_routed { 6381 } else { 6379 }),
            ..EndpointPort::default()
        };
        self.scene.observed.master_slices = vec![Arc::new(EndpointSlice {
            endpoints: Some(vec![Endpoint::default()]),
            ports: Some(vec![port]),
            ..EndpointSlice::default()
        })];
        for object in [Object::ConfigMap(files), service.into()] {
            self.scene.observed.live.insert(object.id(), object);
        }
    }

    fn pass(&mut self) {
        let scene = &mut self.scene;
        let now = GroupView::of(&scene.desired, &scene.observed);
        assert!(config_file::present(&now).is_some());
        // A poll sees only some slices, and must not restart the wait for the proxies.
        let (mut outlined, mut polled) = (scene.observed.clone(), scene.state.clone());
        outlined.master_slices = Settled::slices(&scene.observed);
        Synchronous::plan(
            &GroupView::of(&scene.desired, &outlined),
            &mut polled.config,
        );
        self.state = Synchronous::plan(&now, &mut scene.state.config).state;
        assert_eq!(polled.config.routes_moved, scene.state.config.routes_moved);
        let plan = scene.plan();
        scene.observed.status = plan.status;
        for step in plan.steps {
            let duke = scene
                .observed
                .dukes
                .iter()
                .position(|it| it.address() == step.action.server());
            let Some(duke) = duke.map(|index| scene.report(u32::try_from(index).unwrap())) else {
                continue;
            };
            if let Action::Duke(_, DukeCommand::SetDuke { option, value }) = step.action {
                duke.settings.insert(option, value);
            } else if let Action::Duke(_, DukeCommand::TellNodes { nodes, .. }) = step.action {
                let model = duke.nodes[1].clone();
                duke.nodes.retain(|it| nodes.contains(&it.address));
                let new = nodes.into_iter().skip(duke.nodes.len());
                duke.nodes.extend(new.map(|address| KnownNode {
                    address,
                    ..model.clone()
                }));
            }
        }
        self.write_objects();
        self.scene.wait(Duration::from_secs(1));
        if !self.is_agent_slow {
            let report = GateReport {
                mode: self.state.file.map(|it| it.mode),
                confirmations: Some(self.setting(CONFIRMATIONS)),
                swept: self.state.file.map(|it| it.mode) == Some(Mode::Exclusive),
                ..GateReport::default()
            };
            let pods = self.scene.observed.data.iter();
            let gates = pods.map(|pod| (pod.facts.uid.clone(), Answer::Given(report.clone())));
            self.scene.observed.gates = gates.collect();
        }
    }

    fn setting(&mut self, option: &str) -> usize {
        self.scene.report(0).settings[option].parse().unwrap()
    }

    /// The reason and message of the condition.
    fn condition(&self) -> Option<(&str, &str)> {
        let found = self
            .scene
            .observed
            .status
            .conditions
            .iter()
            .find(|it| it.type_ == "Synchronous")?;
        assert_eq!(found.status == "True", found.reason == "InForce");
        Some((&found.reason, &found.message))
    }

    /// What changes in the next passes.
    fn stages(&mut self) -> Vec<String> {
        let stage = |_| {
            self.pass();
            let ports = self.scene.report(0).settings[CLIENT_PORTS].clone();
            let reason = self.condition().map_or("-", |it| it.0);
            format!(
                "{:?} routed={} {ports} {reason}",
                self.state.file.map(|it| it.mode),
                self.state.is_routed
            )
        };
        let mut stages: Vec<String> = (0..12).map(stage).collect();
        stages.dedup();
        stages
    }

    fn master_gate(&mut self) -> &mut GateReport {
        match self.scene.observed.gates.get_mut("uid-of-pipeline-tea-0") {
            Some(Answer::Given(report)) => report,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn gates_open_before_clients_move_and_stop_holding_before_they_move_back() {
    let mut group = Group::running(3);
    assert_eq!(
        group.stages(),
        [
            "Some(Holding) routed=false none NotYet",
            "Some(Holding) routed=true 6381,6382 NotYet",
            "Some(Exclusive) routed=true 6381,6382 NotYet",
            "Some(Exclusive) routed=true 6381,6382 InForce",
        ]
    );
    group.scene.desired.master.durability = Durability::Bounded;
    assert_eq!(
        group.stages(),
        [
            "Some(Passing) routed=true 6381,6382 -",
            "Some(Passing) routed=false none -",
            "None routed=false none -",
        ]
    );
    assert_eq!(group.setting(CONFIRMATIONS), 0);
}

#[test]
fn a_change_that_is_reversed_at_any_stage_ends_where_it_began() {
    for passes in 1..8 {
        for (from, to, end) in [
            (
                Durability::Bounded,
                Durability::Synchronous,
                "None routed=false none -",
            ),
            (
                Durability::Synchronous,
                Durability::Async,
                "Some(Exclusive) routed=true 6381,6382 InForce",
            ),
        ] {
            let mut group = Group::running(3);
            group.scene.desired.master.durability = from;
            group.stages();
            group.scene.desired.master.durability = to;
            (0..passes).for_each(|_| group.pass());
            group.scene.desired.master.durability = from;
            group.scene.state = crate::controller::state::ReconcileState::default();
            assert_eq!(group.stages().last().unwrap(), end, "after {passes}");
        }
    }
}

#[test]
fn clients_stay_where_they_are_while_a_gate_cannot_open() {
    let missing = Answer::Missing(Error::Answered {
        address: node(2),
        message: "not found".to_owned(),
    });
    let taken = Answer::Given(GateReport {
        error: Some("cannot listen on port 6381".to_owned()),
        ..GateReport::default()
    });
    for (answer, why) in [
        (missing, "runs a release without"),
        (taken, "must leave ports 6381"),
    ] {
        let mut group = Group::running(3);
        group.pass();
        group.is_agent_slow = true;
        group
            .scene
            .observed
            .gates
            .insert("uid-of-pipeline-tea-2".to_owned(), answer);
        assert_eq!(group.stages(), ["Some(Holding) routed=false none NotYet"]);
        let (_, message) = group.condition().unwrap();
        assert!(
            message.contains("pipeline-tea-2") && message.contains(why),
            "{message}"
        );
    }
}

#[test]
fn a_deleted_service_or_config_map_comes_back_with_the_gate() {
    for is_service in [true, false] {
        let mut group = Group::synchronous(3);
        let live = &mut group.scene.observed.live;
        live.retain(|_, it| {
            !matches!(
                (it, is_service),
                (Object::Service(_), true) | (Object::ConfigMap(_), false)
            )
        });
        let scene = &mut group.scene;
        let state = Synchronous::plan(
            &GroupView::of(&scene.desired, &scene.observed),
            &mut scene.state.config,
        )
        .state;
        assert_eq!(state, group.state);
    }
}

#[test]
fn a_master_that_waits_for_replicas_or_was_bypassed_degrades_the_group() {
    let waits: fn(&mut GateReport) = |it| it.waiting_seconds = Some(2);
    let is_bypassed: fn(&mut GateReport) = |it| {
        it.bypass = Some(Bypass {
            age_seconds: 3,
            client: "user default from 10.0.9.9".to_owned(),
        });
    };
    for (trouble, reason, remedy) in [
        (
            waits,
            "WaitingForReplicas",
            "choose another spec.durability",
        ),
        (
            is_bypassed,
            "Bypassed",
            "connect through Service/pipeline-tea",
        ),
    ] {
        let mut group = Group::synchronous(3);
        trouble(group.master_gate());
        group.pass();
        let status = &group.scene.observed.status;
        assert_eq!(group.condition().unwrap().0, reason);
        assert_eq!(status.phase, Some(Phase::Degraded));
        assert!(
            status.phase_reason.as_ref().unwrap().contains(remedy),
            "{status:?}"
        );
        group.pass();
        assert_eq!(group.condition().unwrap().0, "InForce");
    }
}

#[test]
fn an_idle_group_without_replicas_reports_that_it_would_not_answer() {
    let mut group = Group::synchronous(3);
    group.scene.mute_data(1);
    group.pass();
    assert_eq!(group.condition().unwrap().0, "InForce");
    group.scene.mute_data(2);
    group.pass();
    assert_eq!(group.condition().unwrap().0, "WaitingForReplicas");
}

#[test]
fn each_new_pod_is_listed_after_the_gate_has_its_counts_and_its_predecessor_has_synced() {
    let mut group = growing();
    let settle = |group: &mut Group| {
        for _ in 0..5 {
            let in_use = group.master_gate().confirmations.unwrap() + group.setting(WITNESSES);
            group.pass();
            assert!(group.scene.report(0).nodes.len() <= in_use);
            assert_eq!(group.condition().unwrap().0, "InForce");
        }
        [
            group.scene.report(0).nodes.len(),
            group.setting(CONFIRMATIONS),
            group.setting(WITNESSES),
        ]
    };
    group.is_agent_slow = true;
    assert_eq!(settle(&mut group), [3, 2, 2]);
    group.is_agent_slow = false;
    assert_eq!(settle(&mut group), [4, 2, 2]);
    group.scene.data(3, follower(0, 100));
    assert_eq!(settle(&mut group), [5, 2, 3]);
}

fn growing() -> Group {
    let mut group = Group::synchronous(3);
    group.scene.desired.data = 5;
    group.scene.live(5, "r1", 3);
    group.write_objects();
    group.scene.observed.data.extend([data_pod(3), data_pod(4)]);
    group
}

#[test]
fn a_scale_up_that_is_reverted_lists_no_pod_under_the_lowered_counts() {
    let mut group = growing();
    group.pass();
    assert_eq!(group.setting(CONFIRMATIONS), 2);
    group.scene.desired.data = 3;
    group.pass();
    assert_eq!(group.setting(CONFIRMATIONS), 1);
    assert_eq!(group.scene.report(0).nodes.len(), 3);
}

#[test]
fn a_scale_up_waits_while_the_higher_count_would_stop_the_master() {
    let mut group = growing();
    group.scene.mute_data(2);
    group.stages();
    assert_eq!(group.setting(CONFIRMATIONS), 1);
    assert_eq!(group.condition().unwrap().0, "InForce");
}

#[test]
fn no_replica_is_replaced_while_the_gate_needs_all_of_them() {
    let mut group = Group::synchronous(3);
    for (count, may_go) in [(1, true), (2, false)] {
        group.master_gate().confirmations = Some(count);
        let now = GroupView::of(&group.scene.desired, &group.scene.observed);
        assert_eq!(may_lose(&now, &now.observed.data[2]).is_ok(), may_go);
    }
}
