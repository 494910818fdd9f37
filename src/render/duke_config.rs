//! The Dukes' configuration file and its ConfigMap.
//!
//! It never changes who is in the group: members and data nodes are told to Dukes on the wire. All
//! settings in it are taken live, too, so a change of it restarts nobody.

use std::collections::BTreeMap;

use duke_core::settings::{Encryption, WITNESSES};
use k8s_openapi::api::core::v1::ConfigMap;

use super::{metadata, tls};
use crate::api::{
    DUKE_PORT, DUKE_READY_PORT, MASTER_NAME, REDIS_TLS_PORT, label::Component, resolved::Duke,
    resolved::Resolved,
};

/// The key of the ConfigMap.
pub const FILE: &str = "duke.conf";
/// Where the Dukes' passwords are mounted.
pub const USERS_FOLDER: &str = "/etc/duke-users";
/// Where a Duke keeps its memory.
pub const DATA_FOLDER: &str = "/data";

/// The text of duke.conf; `witnesses` is how many data pods have to be heard before one takes a lost master's place, and
/// `encryption` how far a group that speaks TLS relies on it.
#[must_use]
pub fn text(duke: &Duke, witnesses: usize, encryption: Option<Encryption>) -> String {
    let head = format!(
        "# Made by the pipeline-operator, which overwrites changes.\n\
         port {DUKE_PORT}\n\
         dir {DATA_FOLDER}\n\
         duke group {MASTER_NAME}\n\
         duke state {DATA_FOLDER}/duke.state\n\
         duke users {USERS_FOLDER}\n\
         duke ready-port {DUKE_READY_PORT}\n"
    );
    let settings = duke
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
    // A Duke that starts must not lead before it knows.
    let witnesses =
        (witnesses > 0).then(|| format!("sentinel {WITNESSES} {MASTER_NAME} {witnesses}\n"));
    let parts = std::iter::once(head).chain(settings);
    parts.chain(witnesses).chain(tls).collect()
}

/// The ConfigMap of the Dukes.
#[must_use]
pub fn config_map(resolved: &Resolved, encryption: Encryption) -> ConfigMap {
    let encryption = resolved.data.speaks_tls.then_some(encryption);
    let witnesses = resolved.durability.witnesses(resolved.data.replicas.into());
    let text = text(&resolved.duke, witnesses, encryption);
    ConfigMap {
        data: Some(BTreeMap::from([(FILE.to_owned(), text)])),
        metadata: metadata(resolved, Component::Duke, resolved.names.duke()),
        ..ConfigMap::default()
    }
}
