//! Makes kubelets refresh a changed Secret or ConfigMap in running pods at once, instead of within a minute or two. Pure.
//!
//! A kubelet refreshes a pod's mounted files whenever the pod changes, so the operator annotates the pod with the current time.
//!
//! After a mounted file is written, every running pod gets two requests: pods do not report all of the content, and the first
//! request may come too early. A pod that still reports outdated content gets further requests, for as long as a kubelet can take
//! by itself.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{ConfigMap, Secret};

use super::{Changes, mounts};
use crate::{
    api::mover::Task,
    controller::{
        observe::{DataPod, PodFacts},
        plan::{
            config::{rotation, settings::encryption},
            input::view::GroupView,
            master::follow::standby,
            step::{Action, ApiRequest, Step},
        },
        state::ObjectsState,
    },
    kubernetes::kind::{Kind, Object},
    render::{
        self,
        one_pod::{self, Stage},
        shard::PLACEHOLDER,
    },
};

/// How long kubelets get to see the changed object. An earlier request would only rewrite the old files.
const NEWS: SignedDuration = SignedDuration::from_millis(300);
/// The pause between two requests for a pod.
const AGAIN: SignedDuration = SignedDuration::from_secs(10);
/// Kubelets refresh all files by themselves within this time. A pod that is behind for longer has another problem.
const UNASKED: SignedDuration = SignedDuration::from_mins(2);

/// The requests that are due. `changes` are the writes of the same plan.
#[must_use]
pub fn steps(now: &GroupView<'_>, changes: &Changes, state: &mut ObjectsState) -> Vec<Step> {
    let time = now.observed.time;
    let behind: BTreeSet<&str> = rotation::with_former_files(now)
        .chain(encryption::with_former_files(now))
        .chain(with_former_gate(now))
        .chain(with_former_stage(now))
        .collect();
    let is_recent = |since: &Timestamp| time.duration_since(*since) < UNASKED;
    state.stale_files_since = if rewrites_a_mounted_secret(now, changes)
        || rewrites_link_config(now, changes)
        || changes_gate_mode(now, changes)
        || changes_key(now, changes, one_pod::KEY)
        || changes_key(now, changes, PLACEHOLDER)
        || changes_announcement(now, changes)
    {
        Some(time)
    } else if behind.is_empty() {
        state.stale_files_since.filter(is_recent)
    } else {
        state.stale_files_since.or(Some(time))
    };
    let since = state.stale_files_since.filter(is_recent);
    let Some(since) = since.filter(|since| time.duration_since(*since) >= NEWS) else {
        return Vec::new();
    };
    let is_due = |pod: &&PodFacts| {
        pod.files_requested.is_none_or(|asked| {
            let was_first = asked.duration_since(since) < AGAIN;
            let is_repeated = was_first || behind.contains(pod.name.as_str());
            asked < since || (is_repeated && time.duration_since(asked) >= AGAIN)
        })
    };
    let data = now.observed.data.iter().map(|pod| &pod.facts);
    let dukes = now.observed.dukes.iter().map(|pod| &pod.facts);
    let movers = now.observed.movers.iter().map(|pod| &pod.facts);
    let living = data
        .chain(dukes)
        .chain(movers)
        .filter(|pod| pod.is_living());
    living
        .filter(is_due)
        .map(|pod| request(pod, time))
        .collect()
}

fn rewrites_a_mounted_secret(now: &GroupView<'_>, changes: &Changes) -> bool {
    let mounted = mounts(&now.desired.names, Kind::StatefulSet);
    let written = changes.others.iter().filter_map(|it| it.action.object());
    written
        .filter(|it| mounted.contains(&it.id()))
        .any(|desired| {
            let live = now
                .observed
                .live
                .get(&desired.id())
                .and_then(Object::downcast::<Secret>);
            let secrets = desired.downcast::<Secret>().zip(live);
            secrets.is_some_and(|(desired, live)| desired.data != live.data)
        })
}

/// A standby's link reads its ConfigMap while it runs.
fn rewrites_link_config(now: &GroupView<'_>, changes: &Changes) -> bool {
    now.observed.mover(Task::Link).is_some()
        && changes.differs(&standby::config_id(now).to_string())
}

fn changes_gate_mode(now: &GroupView<'_>, changes: &Changes) -> bool {
    let written = changes.others.iter().filter_map(|it| it.action.object());
    let mut files = written
        .filter(|it| it.id().name == now.desired.names.data())
        .filter_map(Object::downcast);
    // New pods mount the current file.
    !now.observed.data.is_empty()
        && files.any(|it| render::gate::read(it).map(|file| file.mode) != now.gate_mode())
}

/// The data pods whose gate is in another mode than the ConfigMap has.
fn with_former_gate<'a>(now: &GroupView<'a>) -> Vec<&'a str> {
    let is_behind = |pod: &&DataPod| {
        now.gate_of(pod)
            .is_some_and(|it| it.mode != now.gate_mode())
    };
    let behind = now.observed.data.iter().filter(is_behind);
    behind.map(|pod| pod.facts.name.as_str()).collect()
}

/// The only pod, while the operator waits for its agent to read the stage.
fn with_former_stage<'a>(now: &GroupView<'a>) -> Option<&'a str> {
    let stage = now.observed.one_pod_stage(&now.desired.names)?;
    let is_behind = stage != Stage::InUse && now.observed.one_pod.confirmed != Some(stage);
    let pod = now.observed.first_pod().filter(|_| is_behind)?;
    Some(&pod.facts.name)
}

/// Whether the plan changes a key of a ConfigMap that agents watch.
fn changes_key(now: &GroupView<'_>, changes: &Changes, key: &str) -> bool {
    let text = |it: &Object| it.downcast::<ConfigMap>()?.data.as_ref()?.get(key).cloned();
    let mut written = changes.others.iter().filter_map(|it| it.action.object());
    written.any(|it| text(it) != now.observed.live.get(&it.id()).and_then(text))
}

/// A shard's server reads its announced address from its file when it restarts.
fn changes_announcement(now: &GroupView<'_>, changes: &Changes) -> bool {
    let lines = render::announcement::lines;
    let mut written = changes.others.iter().filter_map(|it| it.action.object());
    written.any(|it| {
        let live = now.observed.live.get(&it.id());
        let live = live.and_then(Object::downcast::<ConfigMap>);
        let files = it.downcast::<ConfigMap>().zip(live);
        files.is_some_and(|(desired, live)| lines(desired).ne(lines(live)))
    })
}

fn request(pod: &PodFacts, at: Timestamp) -> Step {
    let action = Action::Api(ApiRequest::RenewFiles {
        name: pod.name.clone(),
        uid: pod.uid.clone(),
        at,
    });
    let why = format!("{} mounts a file that has changed", pod.name);
    Step::new(action, why)
}
