//! The agent beside each data server: its container, and what the kubelet asks of it.
//!
//! A data pod is ready when its agent says that the server is a master or in sync, and its server is
//! not stopped before the agent has had its mastership handed over. The agent has no probes of its
//! own: without its answers the server's container is not ready, and a restart would hand a healthy
//! master over.
//!
//! While the server is not there its agent may listen in its place. So the server is started by the
//! agent's program, which waits for the port and then becomes the server. The program is in another
//! image than the server: the agent's container is the first of the pod and leaves a copy in a volume
//! of both, and the kubelet starts no other container before that is done. If the agent's image cannot be
//! pulled it tries the others all the same, in vain, with growing pauses.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::core::v1::{
        Container, EmptyDirVolumeSource, ExecAction, Lifecycle, LifecycleHandler, Probe,
        ResourceRequirements, Volume, VolumeMount,
    },
    apimachinery::pkg::api::resource::Quantity,
};

use super::{
    pod,
    server_config::{DATA_FOLDER, data_folder},
    tls,
    user::{Identity, USERS_ACL},
};
use crate::api::{AGENT_PORT, DUKE_PORT, PullPolicy, REDIS_PORT, REDIS_TLS_PORT, resolved};

/// Name of the agent's container, of its port and of its volume.
pub const NAME: &str = "agent";
/// Where the agent finds its password.
const USERS_FOLDER: &str = "/etc/agent";
/// Name of the volume with the agent's program and the lock of the server's port.
pub const SHARED: &str = "launch";
/// Where both containers have it.
const SHARED_FOLDER: &str = "/launch";
/// The file whose lock says whose the server's port is.
const LOCK: &str = "/launch/port";
/// What the agent requests. It uses little of it, but is waited for when its node is busiest, and a busy node gives its
/// time to programs in proportion to what they request.
const CPU: &str = "50m";
/// The same where what is requested is also the limit. It carries all clients of the Service for the two seconds after a
/// master was replaced.
const CPU_GUARANTEED: &str = "250m";
const MEMORY: &str = "8Mi";
const MEMORY_MAX: &str = "32Mi";

/// The container. Its image is the operator's, whatever image the Pipeline's Dukes have: a Duke of
/// another image, or of one that is not there, is no reason to take a data pod away.
#[must_use]
pub fn container(resolved: &resolved::Resolved) -> Container {
    let data = &resolved.data;
    let plain = format!("127.0.0.1:{REDIS_PORT}");
    // Its ports may speak nothing but TLS.
    let server = if data.speaks_tls { tls::SOCKET } else { &plain };
    let dukes = format!("{}:{DUKE_PORT}", resolved.names.duke());
    let (grace_period, port) = (data.grace_period.to_string(), AGENT_PORT.to_string());
    let first = [
        "/duke-agent",
        "--announce-ip",
        "$(POD_IP)",
        "--data",
        DATA_FOLDER,
        "--dukes",
        &dukes,
        "--grace-period",
        &grace_period,
        "--lock",
        LOCK,
    ];
    let last = ["--port", &port, "--server", server, "--users", USERS_FOLDER];
    let tls_port = REDIS_TLS_PORT.to_string();
    let secured = ["--tls", tls::FOLDER, "--tls-port", &tls_port];
    let secured = if data.speaks_tls { &secured[..] } else { &[] };
    let words = [&first[..], &last, secured].concat();
    let program = resolved::Container {
        image: data.agent_image.clone(),
        pull_policy: PullPolicy::default(),
        command: words.into_iter().map(str::to_owned).collect(),
        resources: resources(&data.container.resources),
    };
    let mut container = pod::container(NAME, &program);
    container.env = Some(vec![pod::own_address()]);
    container.ports = Some(vec![pod::port(NAME, AGENT_PORT)]);
    let mut mounts = vec![
        pod::mount(NAME, USERS_FOLDER, true),
        data_folder(&data.storage),
        shared(),
    ];
    if data.speaks_tls {
        mounts.push(pod::mount(tls::VOLUME, tls::FOLDER, true));
    }
    container.volume_mounts = Some(mounts);
    let install = ["/duke-agent", "install", SHARED_FOLDER].map(str::to_owned);
    container.lifecycle = Some(Lifecycle {
        post_start: Some(LifecycleHandler {
            exec: Some(ExecAction {
                command: Some(install.to_vec()),
            }),
            ..LifecycleHandler::default()
        }),
        ..Lifecycle::default()
    });
    container
}

/// A command of the server's, run when nobody else has the server's port.
#[must_use]
pub fn launch(command: &[String]) -> Vec<String> {
    let launch = ["/launch/duke-agent", "launch", LOCK].map(str::to_owned);
    launch.into_iter().chain(command.iter().cloned()).collect()
}

/// A command of the user's, run before the server is stopped, which then waits for the agent's word.
#[must_use]
pub fn farewell(command: &[&str]) -> Vec<String> {
    let port = AGENT_PORT.to_string();
    let farewell = ["/launch/duke-agent", "farewell", &port];
    let words = farewell.iter().chain(command);
    words.map(|word| (*word).to_owned()).collect()
}

/// Where the server's container has the agent's program.
#[must_use]
pub fn shared() -> VolumeMount {
    pod::mount(SHARED, SHARED_FOLDER, false)
}

/// The volumes: one with the agent's password and the hashes of the others, and one with its program.
#[must_use]
pub fn volumes(resolved: &resolved::Resolved) -> [Volume; 2] {
    let keys = [Identity::Agent.key(), USERS_ACL];
    [
        pod::secret_volume(NAME, resolved.names.users_secret(), &keys),
        pod::empty_volume(SHARED, EmptyDirVolumeSource::default()),
    ]
}

/// The readiness of the server's container.
#[must_use]
pub fn readiness(speaks_tls: bool) -> Probe {
    pod::readiness_probe(AGENT_PORT, speaks_tls)
}

/// What is waited for before the server's container is stopped, unless the user has a script for it.
#[must_use]
pub fn before_stop(speaks_tls: bool) -> LifecycleHandler {
    LifecycleHandler {
        http_get: Some(pod::get("/stopping", AGENT_PORT, speaks_tls)),
        ..LifecycleHandler::default()
    }
}

/// Little. Where the server's requests and limits are the same, the agent's are, too: a pod is of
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
