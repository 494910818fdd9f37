//! One table of what the operator does and reports in each mode.

use std::{collections::BTreeSet, fmt::Write as _, time::Duration};

use serde_json::json;

use super::{driver::Model, stored};
use crate::{
    api::{
        ConditionStatus, ConditionType, FollowStage, FollowStatus, Lifecycle, Promote, Reason,
        SourceSpec, Verdict, condition,
        follow::{Origin, Request},
    },
    controller::plan::{Plan, input::backup, tests::scene::follower},
};

#[derive(Clone, Copy, Debug)]
enum Case {
    Serving,
    Following,
    Hibernating,
    Invalid,
    InvalidStandby,
}

/// Each gives the operator something to do.
const CHANGES: [fn(&mut Model); 9] = [
    |model| model.scene.pod(1).facts.role = Some("master".to_owned()),
    |model| model.scene.desired.config.live = [("hz".to_owned(), "20".to_owned())].into(),
    |model| model.scene.pod(2).facts.revision = "old".to_owned(),
    |model| model.spec["pipeline"]["image"] = json!("redis:7.4"),
    |model| model.spec["pipeline"]["storage"]["size"] = json!("2Gi"),
    |model| model.scene.observed.switchover = Some("pipeline-tea-1".to_owned()),
    |model| model.scene.dukes_forget(),
    |model| model.scene.report(0).nodes.clear(),
    crowd_dukes,
];

pub(super) fn crowd_dukes(model: &mut Model) {
    for (index, node) in (0..).zip(["a", "b", "c"]) {
        model.scene.pod(index).facts.node = Some(node.to_owned());
        model.scene.duke(index.into()).facts.node = Some("a".to_owned());
    }
    model.plan();
    model.scene.wait(Duration::from_mins(1));
}

/// A group whose status has the usual conditions at True, for the previous generation.
fn group(case: Case, paused: bool) -> Model {
    let mut model = Model::running(&stored("1Gi", "standard"));
    model.spec["paused"] = json!(paused);
    let (desired, observed) = (
        &mut model.world.scene.desired,
        &mut model.world.scene.observed,
    );
    desired.backup = Some(backup::Request {
        interval_seconds: Some(1),
        ..backup::Request::default()
    });
    let omitted = [
        ConditionType::DataLost,
        ConditionType::Maintained,
        ConditionType::Reconciling,
        ConditionType::Stalled,
        ConditionType::SwitchingOver,
        ConditionType::Synchronous,
    ];
    let all = ConditionType::of_pipeline()
        .filter(|it| !omitted.contains(it))
        .map(|kind| Verdict {
            kind,
            truth: ConditionStatus::True,
            reason: Reason::AsWanted,
            message: String::new(),
        });
    condition::merge(
        &mut observed.status.conditions,
        &all.collect::<Vec<_>>(),
        Some(1),
        observed.time,
    );
    observed.spec_generation = Some(2);
    match case {
        Case::Serving | Case::Invalid => {}
        Case::Hibernating => model.spec["hibernated"] = json!(true),
        Case::Following | Case::InvalidStandby => {
            let origin = Origin::Standby(SourceSpec::default(), Promote::WhenFenced);
            desired.master.follow.origin = Some(Box::new(origin));
            desired.master.follow.has_standby = true;
            observed.status.standby = Some(FollowStatus {
                stage: FollowStage::Following,
                ..FollowStatus::default()
            });
            model.scene.dukes_forget();
            model.scene.data(0, follower(99, 100));
        }
    }
    model
}

fn plan(case: Case, model: &mut Model) -> Plan {
    if !matches!(case, Case::Invalid | Case::InvalidStandby) {
        return model.plan();
    }
    let desired = &mut model.scene.desired;
    (desired.backup, desired.master.follow) = (None, Request::default());
    (desired.config.live, desired.pods.lifecycle) = ([].into(), Lifecycle::default());
    model.scene.refuse()
}

fn describe(case: Case, paused: bool) -> String {
    let mut actions = BTreeSet::new();
    for change in CHANGES {
        let mut model = group(case, paused);
        change(&mut model);
        let steps = plan(case, &mut model).steps;
        actions.extend(steps.iter().map(|step| step.action.name()));
    }
    let status = plan(case, &mut group(case, paused)).status;
    let phase = status.phase.unwrap().as_str();
    let mut text = format!("{case:?}, paused {paused}: {phase}\n");
    writeln!(text, "  actions: {}", Vec::from_iter(actions).join(" ")).unwrap();
    for truth in ["True", "False", "Unknown"] {
        let found = status.conditions.iter().filter(|it| it.status == truth);
        let names = found.map(|it| match it.observed_generation {
            Some(2) => format!(" {}", it.type_),
            _ => format!(" {}(outdated)", it.type_),
        });
        writeln!(text, "  {truth}:{}", names.collect::<String>()).unwrap();
    }
    text
}

#[test]
fn each_mode_has_its_actions_and_conditions() {
    let valid = [Case::Serving, Case::Following, Case::Hibernating];
    let valid = valid.into_iter().flat_map(|it| [(it, false), (it, true)]);
    let rows = valid.chain([(Case::Invalid, false), (Case::InvalidStandby, false)]);
    let mut table: String = rows.map(|(case, paused)| describe(case, paused)).collect();
    let mut model = group(Case::Serving, true);
    crowd_dukes(&mut model);
    model.plan();
    let attempts = model
        .scene
        .state
        .master
        .crowding
        .map_or(0, |it| it.attempts);
    writeln!(table, "Attempts to spread Dukes during a pause: {attempts}").unwrap();
    insta::assert_snapshot!(table);
}
