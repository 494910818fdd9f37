//! Keeps the files in `surface/` current: the agent's metrics page and its command line.
//!
//! The operator's tests of the manual and of compatibility read these files, because the agent compiles only on Linux.

use std::{collections::BTreeSet, env, ffi::OsString, fs, path::Path};

use serde_json::json;

use crate::{
    metrics::Metrics,
    settings::{self, ArgumentError, Arguments, USAGE},
};

/// The shortest command line that runs a server.
const REQUIRED: &str = "--announce-ip 10.0.0.1 --dukes dukes:26379 --users /users -- redis-server";

fn check(file: &str, current: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    if env::var_os("UPDATE").is_some() {
        fs::write(&path, current).unwrap();
    }
    assert!(
        fs::read_to_string(path).unwrap() == current,
        "{file} is out of date: run `UPDATE=1 cargo test -p duke-agent --lib surface`"
    );
}

fn parse(line: &str) -> Result<Arguments, ArgumentError> {
    settings::parse(line.split(' ').map(OsString::from))
}

#[test]
fn the_recorded_metrics_are_current() {
    let page = Metrics::new().text(true);
    let mut lines: Vec<&str> = page.split_inclusive('\n').collect();
    // The samples of one metric come in a random order.
    let metrics = lines.chunk_by_mut(|one, next| !one.starts_with('#') && !next.starts_with('#'));
    metrics.for_each(<[&str]>::sort_unstable);
    check("surface/metrics.txt", &lines.concat());
}

/// Records the options and variables in the help that the agent accepts, and their defaults.
#[test]
fn the_recorded_command_line_is_current() {
    let words = || USAGE.split(|it: char| !it.is_alphanumeric() && !"-_".contains(it));
    let options = words().filter(|it| it.starts_with('-') && *it != "--");
    let options = options.filter(|it| !matches!(parse(it), Err(ArgumentError::Unknown(_))));
    let commands = ["idle", "install /folder", "pre-stop /socket"];
    let commands = commands.into_iter().filter(|it| parse(it).is_ok());
    let variables = words().filter(|it| it.starts_with("DUKE_"));
    let names = options.chain(commands).map(str::to_owned);
    let names: BTreeSet<_> = names.chain(variables.map(|it| format!("${it}"))).collect();

    let parsed = parse(REQUIRED);
    let Ok(Arguments::Run(run)) = parsed else {
        panic!("released pod templates run `duke-agent {REQUIRED}`: {parsed:?}");
    };
    let defaults = json!({
        "--cgroup": run.cgroup,
        "--grace-period": run.grace_period.as_secs(),
        "--port": run.port,
        "--restarts": run.restarts,
        "--server": run.server.to_string(),
    });
    let record = json!({ "defaults": defaults, "names": names });
    check("surface/command-line.json", &format!("{record:#}\n"));
}
