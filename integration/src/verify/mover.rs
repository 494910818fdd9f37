//! Runs the mover's backup tests with an S3 server and each server family, or its benchmark.

use std::{env, fs, iter};

use anyhow::Result;
use pipeline_mover_api::Store;
use tokio::process::Command;

use crate::{
    place, process, progress,
    s3::{BUCKET, CREDENTIALS, S3},
    servers::{REDIS_7_2, REDIS_8_8, VALKEY_9_1},
};

/// Selects the whole workspace, to reuse the build of the suite `test`.
const TESTS: &str =
    "test --workspace --locked --test backup -- --include-ignored --skip benchmark::";
const BENCHMARK: &str = "test --release --package pipeline-mover --locked --test backup -- \
    --ignored --nocapture --test-threads=1 benchmark::";

/// Returns whether every run passed.
///
/// # Errors
/// When a server cannot be installed or started.
pub async fn run(bench: bool) -> Result<bool> {
    let (s3, credentials) = (S3::on_loopback().await?, tempfile::tempdir()?);
    for (name, value) in CREDENTIALS {
        fs::write(credentials.path().join(name), value)?;
    }
    let store = Store {
        url: format!("s3://{BUCKET}"),
        endpoint: Some(s3.endpoint.clone()),
        credentials_folder: Some(credentials.path().to_owned()),
        ..Store::default()
    };
    let (arguments, servers) = if bench {
        (BENCHMARK, vec![REDIS_7_2])
    } else {
        (TESTS, vec![REDIS_7_2, REDIS_8_8, VALKEY_9_1])
    };
    let (path, mut passed) = (env::var_os("PATH").unwrap_or_default(), true);
    for server in servers {
        progress::say(&format!("the mover with {}", server.name));
        let mut programs = server.program("server").await?;
        programs.pop();
        let path = env::join_paths(iter::once(programs).chain(env::split_paths(&path)))?;
        let status = process::by_hand(&mut Command::new("cargo"))
            .args(arguments.split_whitespace())
            .env("PATH", path)
            .env("MOVER_TEST_STORE", serde_json::to_string(&store)?)
            .current_dir(place::workspace())
            .status()
            .await?;
        passed &= status.success();
    }
    Ok(passed)
}
