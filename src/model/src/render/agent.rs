//! Renders the agent's part of a data pod: its command line, volumes, readiness probe and `preStop` hook.
//!
//! The agent is the first process in the server's container, and runs the server as its child. It reports the pod ready
//! when the server is a master or an in-sync replica. When a master's pod terminates, the agent requests a switchover
//! before it stops the server.
//!
//! The agent's binary is not in the server's image, so the [`installer`] container copies it to a shared volume.

pub mod installer;

use k8s_openapi::api::core::v1::{
    EmptyDirVolumeSource, EnvVar, Lifecycle, Probe, Volume, VolumeMount,
};

use super::{
    pod,
    server_config::{CONFIG_FILE, CONFIG_FOLDER, DATA_FOLDER, FOLLOWERS},
    tls,
    user::{Identity, USERS_ACL},
};
use crate::api::{AGENT_PORT, DUKE_PORT, REDIS_PORT, REDIS_TLS_PORT, resolved};

/// Name of the agent's port, and of the volume with its password.
pub const NAME: &str = "agent";
/// Where the agent finds its password.
const USERS_FOLDER: &str = "/etc/agent";
/// Name of the volume with the agent's binary, its socket and the server's socket.
pub const SHARED: &str = "launch";
/// Where the server's and the installer's containers mount that volume.
pub(super) const SHARED_FOLDER: &str = "/launch";
/// The installed copy of the agent's binary.
const PROGRAM: &str = "/launch/duke-agent";
/// The socket through which the `preStop` hook reaches the agent.
const PRE_STOP: &str = "/launch/agent.sock";
/// Name of the volume with the user's shutdown script.
pub const SHUTDOWN: &str = "shutdown";
/// Where the shutdown script's volume is mounted.
const SHUTDOWN_FOLDER: &str = "/pipeline-shutdown";
/// The key of the script in the user's ConfigMap.
const SHUTDOWN_FILE: &str = "shutdown.sh";

/// The agent's binary and options, which precede the server's own command.
#[must_use]
pub fn command(resolved: &resolved::Resolved) -> Vec<String> {
    let data = &resolved.data;
    let mut options = vec![
        ("--announce-ip", "$(POD_IP)".to_owned()),
        ("--data", DATA_FOLDER.to_owned()),
        ("--dukes", format!("{}:{DUKE_PORT}", resolved.names.duke())),
        ("--followers", format!("{CONFIG_FOLDER}/{FOLLOWERS}")),
        ("--grace-period", data.grace_period.to_string()),
        ("--port", AGENT_PORT.to_string()),
        ("--pre-stop", PRE_STOP.to_owned()),
        ("--users", USERS_FOLDER.to_owned()),
    ];
    if data.speaks_tls {
        options.extend([
            // The server's ports may accept only TLS.
            ("--server", tls::SOCKET.to_owned()),
            ("--tls", tls::FOLDER.to_owned()),
            ("--tls-port", REDIS_TLS_PORT.to_string()),
        ]);
    } else {
        options.push(("--server", format!("127.0.0.1:{REDIS_PORT}")));
    }
    if data.shutdown.is_some() {
        options.push(("--shutdown", format!("{SHUTDOWN_FOLDER}/{SHUTDOWN_FILE}")));
    }
    for folder in data.module_folders {
        options.push(("--modules", (*folder).to_owned()));
    }
    // A script that has the file's path built in reads a `subPath` mount, which is refreshed only when the container restarts.
    let mut words = data.container.command.iter();
    if !words.any(|word| word.contains(CONFIG_FILE)) {
        options.push(("--restarts", "0".to_owned()));
    }
    let options = options.into_iter();
    let options = options.flat_map(|(option, value)| [option.to_owned(), value]);
    let mut command = vec![PROGRAM.to_owned()];
    command.extend(options);
    command.push("--".to_owned());
    command
}

/// Settings that are passed as environment variables, so that an older agent image can ignore them.
pub(super) fn variables(resolved: &resolved::Resolved) -> Vec<EnvVar> {
    let service = format!("{}:{REDIS_PORT}", resolved.names.data());
    let mut variables = vec![
        pod::variable("DUKE_AGENT_MASTER_SERVICE", service),
        forwarder(),
    ];
    if matches!(resolved.data.storage, resolved::Storage::EmptyDir(_)) {
        variables.push(pod::variable("DUKE_AGENT_EPHEMERAL", "true".to_owned()));
    }
    if resolved.duke.replicas == 0 {
        let api_server = "kubernetes.default.svc:443".to_owned();
        variables.push(pod::variable("DUKE_AGENT_CONTROL_HOST", api_server));
        variables.push(pod::variable("DUKE_AGENT_ONE_POD", "true".to_owned()));
    }
    variables
}

/// The socket at which the agent reaches the forwarder in the [`installer`] container.
fn forwarder() -> EnvVar {
    pod::variable(
        "DUKE_AGENT_FORWARDER",
        format!("{SHARED_FOLDER}/forwarder.sock"),
    )
}

/// The mounts that the agent needs in the server's container, in addition to the server's own.
#[must_use]
pub fn mounts(data: &resolved::Data) -> Vec<VolumeMount> {
    let mut mounts = vec![
        pod::mount(NAME, USERS_FOLDER, true),
        pod::mount(SHARED, SHARED_FOLDER, false),
    ];
    if data.shutdown.is_some() {
        mounts.push(pod::mount(SHUTDOWN, SHUTDOWN_FOLDER, true));
    }
    mounts
}

/// The agent's volumes: one with its password and the ACL file, and one for its binary.
#[must_use]
pub fn volumes(resolved: &resolved::Resolved) -> [Volume; 2] {
    let keys = [Identity::Agent.key(), USERS_ACL];
    [
        pod::secret_volume(NAME, resolved.names.users_secret(), &keys),
        pod::empty_volume(SHARED, EmptyDirVolumeSource::default()),
    ]
}

/// The readiness probe of the server's container, which the agent answers.
#[must_use]
pub fn readiness(speaks_tls: bool) -> Probe {
    pod::readiness_probe(AGENT_PORT, speaks_tls)
}

/// A `preStop` hook that makes the kubelet wait for the switchover as long as the grace period allows, and only then send
/// SIGTERM. The server thus has time to save its data even if the pod is deleted with a shortened grace period.
#[must_use]
pub fn lifecycle() -> Lifecycle {
    Lifecycle {
        pre_stop: Some(pod::exec(&[PROGRAM, "pre-stop", PRE_STOP])),
        ..Lifecycle::default()
    }
}
