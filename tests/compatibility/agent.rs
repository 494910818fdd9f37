//! The agent's command line: the options and variables in its help that it accepts, and their defaults.

use std::ffi::OsString;

use duke_agent::settings::{self, ArgumentError, Arguments, USAGE};
use serde_json::json;

use crate::surface::Surface;

const SUBJECT: &str = "command duke-agent";
/// The shortest command line that runs a server.
const REQUIRED: &str = "--announce-ip 10.0.0.1 --dukes dukes:26379 --users /users -- redis-server";

fn parse(line: &str) -> Result<Arguments, ArgumentError> {
    settings::parse(line.split(' ').map(OsString::from))
}

pub(crate) fn add_command_line(surface: &mut Surface) {
    let words = || USAGE.split(|it: char| !it.is_alphanumeric() && !"-_".contains(it));
    let options = words().filter(|it| it.starts_with('-') && *it != "--");
    let is_known = |option: &&str| !matches!(parse(option), Err(ArgumentError::Unknown(_)));
    surface.add(SUBJECT, options.filter(is_known));
    let variables = words().filter(|it| it.starts_with("DUKE_"));
    surface.add(SUBJECT, variables.map(|name| format!("${name}")));
    let commands = ["idle", "install /folder", "pre-stop /socket"];
    surface.add(SUBJECT, commands.into_iter().filter(|it| parse(it).is_ok()));

    let parsed = parse(REQUIRED);
    let Ok(Arguments::Run(run)) = parsed else {
        panic!("released pod templates run `duke-agent {REQUIRED}`: {parsed:?}");
    };
    for (option, default) in [
        ("--cgroup", json!(run.cgroup)),
        ("--grace-period", json!(run.grace_period.as_secs())),
        ("--port", json!(run.port)),
        ("--restarts", json!(run.restarts)),
        ("--server", json!(run.server.to_string())),
    ] {
        surface.add_values(&format!("{SUBJECT} defaults"), option, &default);
    }
}
