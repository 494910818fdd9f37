//! Renders the `installer` container, which copies the agent's binary to a volume from which the server's container starts it.
//!
//! It is the pod's first container, and the kubelet starts no other until its `postStart` hook has made the copy. After
//! that, it only forwards clients when a master's container is killed.
//!
//! An init container would be simpler, but would add a second to every pod start, because the kubelet checks for finished
//! containers only once a second. The drawback is that, if the installer's image cannot be pulled, the kubelet still starts
//! the other containers, which fail and go into back-off.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::core::v1::{Container, Lifecycle, ResourceRequirements},
    apimachinery::pkg::api::resource::Quantity,
};

use super::{SHARED, SHARED_FOLDER, USERS_FOLDER, forwarder};
use crate::{
    api::{PullPolicy, resolved},
    render::{pod, tls},
};

/// The container's name.
pub(crate) const NAME: &str = "installer";
/// The path of the agent's binary in its image.
const PROGRAM: &str = "/duke-agent";
/// The CPU request. The installer works only while the pod's other containers do not.
const CPU: &str = "1m";
/// The CPU request in a Guaranteed pod, where it is also the limit. A lower limit would delay the server's start by seconds.
const CPU_GUARANTEED: &str = "50m";
const MEMORY: &str = "2Mi";
const MEMORY_MAX: &str = "32Mi";

/// The container. It uses the operator's Duke image and ignores `spec.duke.image`, so that a changed or missing image there
/// never takes down a data pod.
#[must_use]
pub fn container(data: &resolved::Data) -> Container {
    let asked = data.installer_resources.clone();
    let program = resolved::Container {
        image: data.agent_image.clone(),
        pull_policy: PullPolicy::default(),
        command: [PROGRAM, "idle"].map(str::to_owned).to_vec(),
        resources: asked.unwrap_or_else(|| resources(&data.container.resources)),
    };
    let mut container = pod::container(NAME, &program);
    // The forwarder queries the Dukes with the agent's credentials.
    let mut mounts = vec![
        pod::mount(SHARED, SHARED_FOLDER, false),
        pod::mount(super::NAME, USERS_FOLDER, true),
    ];
    mounts.extend(
        data.speaks_tls
            .then(|| pod::mount(tls::VOLUME, tls::FOLDER, true)),
    );
    container.volume_mounts = Some(mounts);
    container.env = Some(vec![forwarder()]);
    container.lifecycle = Some(Lifecycle {
        post_start: Some(pod::exec(&[PROGRAM, "install", SHARED_FOLDER])),
        ..Lifecycle::default()
    });
    container
}

/// Minimal resources. If the server's requests equal its limits, so do the installer's, because a pod is
/// Guaranteed only if that holds for all of its containers.
fn resources(server: &ResourceRequirements) -> ResourceRequirements {
    let quantities = |pairs: &[(&str, &str)]| -> BTreeMap<String, Quantity> {
        let quantity = |(name, text): &(&str, &str)| ((*name).to_owned(), Quantity((*text).into()));
        pairs.iter().map(quantity).collect()
    };
    let (requests, limits) = if is_guaranteed(server) {
        let same = quantities(&[("cpu", CPU_GUARANTEED), ("memory", MEMORY_MAX)]);
        (same.clone(), same)
    } else {
        (
            quantities(&[("cpu", CPU), ("memory", MEMORY)]),
            quantities(&[("memory", MEMORY_MAX)]),
        )
    };
    ResourceRequirements {
        limits: Some(limits),
        requests: Some(requests),
        ..ResourceRequirements::default()
    }
}

/// Whether CPU and memory both have limits, and requests that equal them. An absent request defaults to the limit.
fn is_guaranteed(resources: &ResourceRequirements) -> bool {
    let of = |quantities: &Option<BTreeMap<String, Quantity>>, name: &str| {
        quantities.as_ref().and_then(|all| all.get(name)).cloned()
    };
    ["cpu", "memory"].into_iter().all(|name| {
        let limit = of(&resources.limits, name);
        let request = of(&resources.requests, name);
        limit.is_some() && (request.is_none() || request == limit)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn class(requests: &[(&str, &str)], limits: &[(&str, &str)]) -> bool {
        let quantities = |pairs: &[(&str, &str)]| {
            let quantity =
                |(name, text): &(&str, &str)| ((*name).to_owned(), Quantity((*text).to_owned()));
            Some(pairs.iter().map(quantity).collect())
        };
        let made = resources(&ResourceRequirements {
            limits: quantities(limits),
            requests: quantities(requests),
            ..ResourceRequirements::default()
        });
        made.requests == made.limits
    }

    #[test]
    fn a_guaranteed_pod_stays_guaranteed() {
        let (one, two) = ([("cpu", "1"), ("memory", "1Gi")], [("cpu", "2")]);
        assert!(class(&one, &one));
        assert!(class(&[], &one), "limits alone are requests, too");
        assert!(!class(&one, &[]));
        assert!(!class(&one, &two));
        assert!(!class(&two, &one));
        assert!(!class(&[], &[]));
    }
}
