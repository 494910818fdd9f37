//! Renders the Dukes' configuration file and its ConfigMap.
//!
//! The file does not list the group's members: the operator sends each running Duke the addresses of the Dukes and data servers
//! in commands. Its settings can also be applied at runtime, so a change of the file restarts no pod.

use std::collections::BTreeMap;

use duke_core::settings::{Durability, Encryption, WITNESSES};
use k8s_openapi::api::core::v1::ConfigMap;

use super::{metadata, tls};
use crate::api::{
    DUKE_PORT, DUKE_READY_PORT, MASTER_NAME, REDIS_TLS_PORT, label::Component, resolved::Resolved,
};

/// The key of the ConfigMap.
pub const FILE: &str = "duke.conf";
/// Where the Dukes' passwords are mounted.
pub const USERS_FOLDER: &str = "/etc/duke-users";
/// Where a Duke keeps its election state.
pub const DATA_FOLDER: &str = "/data";

/// The text of duke.conf. `encryption` is the TLS mode, if the group uses TLS.
#[must_use]
pub fn text(resolved: &Resolved, encryption: Option<Encryption>) -> String {
    let head = format!(
        "# Made by the pipeline-operator, which overwrites changes.\n\
         port {DUKE_PORT}\n\
         dir {DATA_FOLDER}\n\
         duke group {MASTER_NAME}\n\
         duke state {DATA_FOLDER}/duke.state\n\
         duke users {USERS_FOLDER}\n\
         duke ready-port {DUKE_READY_PORT}\n"
    );
    let settings = resolved
        .duke
        .settings
        .iter()
        .map(|(option, value)| format!("sentinel {option} {MASTER_NAME} {value}\n"));
    let tls = encryption.map(|encryption| {
        let (option, value) = (Encryption::OPTION, encryption.as_str());
        format!(
            "duke tls {} {REDIS_TLS_PORT}\nsentinel {option} {MASTER_NAME} {value}\n",
            tls::DUKE_FILE
        )
    });
    let cluster = resolved
        .shard
        .iter()
        .map(|_| "duke cluster yes\n".to_owned());
    let parts = std::iter::once(head).chain(cluster).chain(settings);
    parts.chain(promises(resolved)).chain(tls).collect()
}

/// The lines for `spec.durability`. A Duke needs them before it leads a failover or answers an agent, which can happen
/// before the operator has configured it.
fn promises(resolved: &Resolved) -> impl Iterator<Item = String> {
    let (option, value) = (
        Durability::OPTION,
        resolved.durability.when_cut_off().as_str(),
    );
    let witnesses = resolved.durability.witnesses(resolved.data.replicas.into());
    let witnesses =
        (witnesses > 0).then(|| format!("sentinel {WITNESSES} {MASTER_NAME} {witnesses}\n"));
    std::iter::once(format!("sentinel {option} {MASTER_NAME} {value}\n")).chain(witnesses)
}

/// The ConfigMap of the Dukes.
#[must_use]
pub fn config_map(resolved: &Resolved, encryption: Encryption) -> ConfigMap {
    let encryption = resolved.data.speaks_tls.then_some(encryption);
    let text = text(resolved, encryption);
    ConfigMap {
        data: Some(BTreeMap::from([(FILE.to_owned(), text)])),
        metadata: metadata(resolved, Component::Duke, resolved.names.duke()),
        ..ConfigMap::default()
    }
}
