//! The container that leaves a copy of the agent's program in a volume, for the server's container to be started by.
//!
//! It is the pod's first container, and the kubelet starts no other before its `postStart` hook has made the copy. After that
//! it only forwards clients when a master's container is killed.
//!
//! An init container would be plainer, and has every start of a pod take a second longer: kubelets look once
//! a second for containers that have ended. If its image cannot be pulled the kubelet tries the others all the same, in vain,
//! with growing pauses.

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
/// The agent's program in its image.
const PROGRAM: &str = "/duke-agent";
/// What it requests. It works only while nothing else in its pod does.
const CPU: &str = "1m";
/// The same where what is requested is also the limit: less would have the server wait for seconds.
const CPU_GUARANTEED: &str = "50m";
const MEMORY: &str = "2Mi";
const MEMORY_MAX: &str = "32Mi";

/// The container. Its image is the operator's, whatever image the Pipeline's Dukes have: a Duke of
/// another image, or of one that is not there, is no reason to take a data pod away.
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

/// Little. Where the server's requests and limits are the same, the installer's are, too: a pod is of
/// the class *Guaranteed* only if that holds for all its containers.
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

/// Whether CPU and memory have limits, and no other requests: what is limited alone is requested, too.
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
