//! Runs the tests of several shards with real Dukes, agents and servers, or their benchmark.

use std::{env, iter};

use anyhow::Result;
use clap::Args;
use tokio::process::Command;

use crate::{
    debian::package,
    image, place, process, progress,
    servers::{REDIS_8_8, Server, VALKEY_9_1},
};

/// Selects the whole workspace, to reuse the build of the suite `test`.
const TESTS: &str = "test --workspace --locked --lib --test shards";
/// Runs each test program in a network namespace of its own, where it may change packet filters.
const PRIVATE_NETWORK: &str = r#"target.'cfg(unix)'.runner = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$0" "$@"']"#;
const BENCHMARK: &str = "run --release --package duke-bench --locked -- shards --stock";

/// Which tests run.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// Only with this server.
    #[arg(long, value_parser = [VALKEY_9_1.name, REDIS_8_8.name])]
    server: Option<String>,
    /// Compare write gap and throughput with those of a plain cluster instead.
    #[arg(long)]
    bench: bool,
    /// Only the tests whose names contain one of these.
    filters: Vec<String>,
}

/// Returns whether every run passed.
///
/// # Errors
/// When a server cannot be installed, or Duke cannot be built.
pub async fn run(plan: &Plan) -> Result<bool> {
    package::ensure().await?;
    let is_chosen = |server: &Server| plan.server.as_ref().is_none_or(|it| it == server.name);
    let (path, mut passed) = (env::var_os("PATH").unwrap_or_default(), true);
    for server in [VALKEY_9_1, REDIS_8_8].into_iter().filter(is_chosen) {
        progress::say(&format!("shards with {}", server.name));
        let mut folder = server.program("server").await?;
        folder.pop();
        let mut command = Command::new("cargo");
        process::by_hand(&mut command).current_dir(place::workspace());
        if plan.bench {
            command.args(BENCHMARK.split(' ')).arg(folder);
        } else {
            let path = env::join_paths(iter::once(folder).chain(env::split_paths(&path)))?;
            command
                .args(TESTS.split(' '))
                .args(["--config", PRIVATE_NETWORK])
                .args(["--", "--ignored", "--test-threads=2"])
                .args(&plan.filters)
                .env("PATH", path)
                // Servers sync `nodes.conf` on every change. In a pod, too, that file is in memory.
                .env("TMPDIR", "/dev/shm")
                .env("CARGO_BIN_EXE_duke", image::programs().await?.join("duke"))
                .env("DUKE_PRIVATE_NETWORK", "1");
        }
        passed &= command.status().await?.success();
    }
    Ok(passed)
}
