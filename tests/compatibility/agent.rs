//! The agent's command line, as a unit test of the agent has recorded it.

use serde_json::Value;

use crate::{
    read,
    surface::{Surface, fields, items, word},
};

const SUBJECT: &str = "command duke-agent";

pub(crate) fn add_command_line(surface: &mut Surface) {
    let record = serde_json::from_str(&read("sentinel/agent/surface/command-line.json"));
    let record: Value = record.expect("the record is JSON");
    surface.add(SUBJECT, items(&record["names"]).map(word));
    for (option, default) in fields(&record["defaults"]) {
        surface.add_values(&format!("{SUBJECT} defaults"), option, default);
    }
}
