//! Plans that skip the objects are the same as whole plans.

use std::time::Duration;

use super::scene::{Scene, Traced, blank, follower, master};
use crate::{
    api::PipelineStatus,
    controller::{
        observe::Observation,
        plan::{Plan, Render, Settled, input::Requirements, plan_objects, replan, stages},
        state::{ObjectsState, ReconcileState},
    },
    redis_client::node::{NodeReport, Unwritten},
};

fn outlined(desired: &Requirements, observed: &Observation, settled: &Settled) -> Observation {
    Observation {
        live: settled.outline(desired, observed),
        master_slices: Settled::slices(observed),
        ..observed.clone()
    }
}

/// What a memory says about anything but the comparing and writing of objects, which a poll skips.
fn apart_from_objects(state: &ReconcileState) -> String {
    let ObjectsState {
        verified,
        written,
        baselines,
        drifts,
        ..
    } = ObjectsState::default();
    let objects = ObjectsState {
        verified,
        written,
        baselines,
        drifts,
        ..state.objects.clone()
    };
    let rest = ReconcileState {
        objects,
        ..state.clone()
    };
    format!("{rest:?}")
}

pub(super) fn copy_decisions(from: &PipelineStatus, to: &mut PipelineStatus) {
    to.maintenance.clone_from(&from.maintenance);
    to.discovery.clone_from(&from.discovery);
    to.defaults.clone_from(&from.defaults);
    to.class.clone_from(&from.class);
}

/// The planner for all tests. It stores the decisions of the status at once.
///
/// Whenever the objects are up to date, it also runs a poll, which must return the same and remember the same.
pub(super) fn plan(
    desired: &Requirements,
    observed: &mut Observation,
    renderer: &impl Render,
    state: &mut ReconcileState,
) -> Plan {
    let mut polled = state.clone();
    let (whole, settled) = plan_objects(desired, observed, renderer, state);
    if let Some(settled) = settled {
        let observed = outlined(desired, observed, &settled);
        let repeated = stages(
            desired,
            &observed,
            &mut polled,
            |now, selection, _, input, _| settled.writes(now, &input, selection.size).ok_or(()),
        );
        let repeated = repeated.expect("the outline changes what is rendered");
        // Steps are always planned again, from the whole objects.
        if repeated.steps.is_empty() || whole.steps.is_empty() {
            assert_eq!(
                (&repeated, apart_from_objects(&polled)),
                (&whole, apart_from_objects(state)),
                "a stage needs more than the outline"
            );
        }
    }
    copy_decisions(&whole.status, &mut observed.status);
    whole
}

fn write(scene: &mut Scene) {
    for ordinal in 0..3 {
        let report = if ordinal == 0 {
            master(900)
        } else {
            follower(0, 800)
        };
        scene.data(ordinal, NodeReport { keys: 77, ..report });
    }
}

fn fill_disk(scene: &mut Scene) {
    let unwritten = Unwritten::Log;
    scene.data(
        0,
        NodeReport {
            unwritten,
            ..master(100)
        },
    );
}

#[test]
fn a_poll_is_the_whole_plan_unless_that_changes_something() {
    type Change = fn(&mut Scene);
    let changes: [(&str, Change, bool); 10] = [
        ("nothing", |_| {}, true),
        ("time passes", |it| it.wait(Duration::from_hours(1)), true),
        ("clients write", write, true),
        ("a replica is silent", |it| it.mute_data(2), false),
        ("a Duke is silent", |it| it.mute_duke(1), true),
        (
            "most Dukes are silent",
            |it| (1..3).for_each(|n| it.mute_duke(n)),
            false,
        ),
        ("the master restarts", |it| it.data(0, blank()), false),
        ("the master's disk is full", fill_disk, false),
        ("a replica strays", |it| it.data(2, follower(1, 100)), false),
        ("the Dukes elect", |it| it.dukes_know(1, 1, 7), false),
    ];
    for (what, change, is_idle) in changes {
        let mut scene = Scene::settled(3, 3);
        scene.observed.status = scene.plan().status;
        let renderer = Traced(scene.observed.live.values().cloned().collect());
        let (_, settled) =
            super::super::plan(&scene.desired, &scene.observed, &renderer, &mut scene.state);
        let settled = settled.unwrap();
        change(&mut scene);
        let (observed, mut state) = (
            outlined(&scene.desired, &scene.observed, &settled),
            scene.state.clone(),
        );
        let poll = replan(&scene.desired, &observed, &settled, &mut state);
        if !is_idle {
            assert_eq!(format!("{state:?}"), format!("{:?}", scene.state), "{what}");
        }
        let whole = scene.plan();
        assert_eq!(
            whole.is_idle(&scene.observed, &scene.state),
            is_idle,
            "{what}"
        );
        assert_eq!(poll, is_idle.then_some(whole), "{what}");
    }
}

#[test]
fn a_poll_notices_a_deadline() {
    let mut scene = Scene::settled(3, 3);
    scene.observed.status = scene.plan().status;
    scene.state.objects.stale_files_since = Some(scene.observed.time);
    let renderer = Traced(scene.observed.live.values().cloned().collect());
    let (_, settled) =
        super::super::plan(&scene.desired, &scene.observed, &renderer, &mut scene.state);
    let settled = settled.unwrap();
    assert!(replan(&scene.desired, &scene.observed, &settled, &mut scene.state).is_some());
    scene.observed.time += Duration::from_secs(1);
    assert_eq!(
        replan(&scene.desired, &scene.observed, &settled, &mut scene.state),
        None
    );
    assert!(
        scene
            .steps()
            .contains(&"RenewFiles pipeline-tea-0".to_owned())
    );
}
