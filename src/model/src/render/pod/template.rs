//! Completes a pod template: merges the user's `podTemplate` over the generated pod.

use k8s_openapi::{
    DeepMerge as _,
    api::core::v1::{PodSpec, PodTemplateSpec, Probe},
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};

use crate::api::{
    label::{self, Component},
    resolved::{PodOverrides, Resolved},
};

/// The template for the generated pod `spec`.
pub(in crate::render) fn template(
    resolved: &Resolved,
    component: Component,
    mut spec: PodSpec,
) -> PodTemplateSpec {
    let overrides = match component {
        Component::Data => &resolved.data.overrides,
        Component::Duke => &resolved.duke.overrides,
    };
    apply_overrides(&mut spec, overrides);
    // Without a selector, a constraint would count no pods and have no effect.
    for constraint in spec.topology_spread_constraints.iter_mut().flatten() {
        constraint
            .label_selector
            .get_or_insert_with(|| super::select(&resolved.name, component));
    }
    let mut labels = label::all(&resolved.name, component);
    labels.extend([label::pod_name(&resolved.name)]);
    if component == Component::Duke {
        // The Service selects a new Duke even while no operator runs.
        labels.insert(label::ROLE.to_owned(), label::ROLE_DUKE.to_owned());
    }
    let mut annotations = super::annotations(component, &spec, resolved.restarted_at.as_deref());
    for added in [&resolved.inherited, &overrides.metadata] {
        labels.extend(added.labels.clone());
        annotations.extend(added.annotations.clone());
    }
    PodTemplateSpec {
        metadata: Some(ObjectMeta {
            annotations: Some(annotations),
            labels: Some(labels),
            ..ObjectMeta::default()
        }),
        spec: Some(spec),
    }
}

/// Applies a `podTemplate`, except for its metadata.
pub(in crate::render) fn apply_overrides(spec: &mut PodSpec, overrides: &PodOverrides) {
    if !overrides.fixed_ids
        && let Some(context) = &mut spec.security_context
    {
        (context.run_as_user, context.run_as_group, context.fs_group) = (None, None, None);
    }
    merge(spec, PodSpec::clone(&overrides.spec));
}

/// A strategic merge, except where combining both sides would give an invalid or surprising pod.
fn merge(spec: &mut PodSpec, mut added: PodSpec) {
    if added.topology_spread_constraints.is_some() {
        spec.topology_spread_constraints = None;
    }
    let init = added.init_containers.iter_mut().flatten();
    for container in added.containers.iter_mut().chain(init) {
        // The API server omits this zero, which would then look like drift.
        let probes = [
            &mut container.liveness_probe,
            &mut container.readiness_probe,
            &mut container.startup_probe,
        ];
        for probe in probes.into_iter().flatten() {
            probe.initial_delay_seconds.take_if(|delay| *delay == 0);
        }
        match spec
            .containers
            .iter_mut()
            .find(|it| it.name == container.name)
        {
            // A probe can have only one handler.
            Some(ours) if container.liveness_probe.as_ref().is_some_and(has_handler) => {
                ours.liveness_probe = None;
            }
            Some(_) => {}
            None => {
                container
                    .security_context
                    .get_or_insert_with(super::restricted);
            }
        }
    }
    spec.merge_from(added);
}

fn has_handler(probe: &Probe) -> bool {
    probe.exec.is_some()
        || probe.grpc.is_some()
        || probe.http_get.is_some()
        || probe.tcp_socket.is_some()
}
