//! What differs when the group is the only shard of a cluster.

use std::net::Ipv4Addr;

use pipeline_model::api::{Slots, shard};
use serde_json::{Value, json};

use super::{NAME, inside};
use crate::servers::VALKEY_9_1;

/// Shares its folder with the server's `nodes.conf`, so that writing it creates that folder.
const SLOTS: &str = "/run/cluster/slots";

/// Turns a spec into that of a shard, and returns the shard's name.
pub(super) fn adapt_spec(spec: &mut Value) -> String {
    spec["shard"] = json!({ "parent": NAME, "index": 0, "slots": Slots::all(), "version": 1 });
    spec["pipeline"]["image"] = VALKEY_9_1.image.into();
    shard::name(NAME, 0)
}

/// The path and text of the file with the slots.
pub(super) fn slots_file() -> (String, String) {
    (inside(SLOTS), Slots::all().to_string())
}

/// Adds the environment and the option that the operator gives a shard's container.
pub(super) fn adapt_command(command: Vec<String>, ip: Ipv4Addr) -> Vec<String> {
    let environment = vec![
        "env".to_owned(),
        format!("DUKE_AGENT_SHARD_ID={}", "1".repeat(40)),
        format!("DUKE_AGENT_SLOTS={}", inside(SLOTS)),
    ];
    let announce = vec!["--cluster-announce-ip".to_owned(), ip.to_string()];
    [environment, command, announce].concat()
}
