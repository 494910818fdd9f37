//! Asks the server's program for its release. An image's tag need not name it, and some options are fatal to other releases.

use std::io::{self, Read as _};
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tracing::warn;

use super::{Supervisor, server_arguments};

/// Only catches a program that hangs.
const TIMEOUT: Duration = Duration::from_secs(10);
const OUTPUT_BYTES_MAX: u64 = 4096;

/// A major and a minor version.
type Series = (u32, u32);

impl Supervisor {
    /// The series of the server, if it is Redis and the command runs it directly.
    pub(crate) async fn redis_series(&self) -> Option<Series> {
        let ask = self.version.get_or_try_init(|| self.ask_version());
        let version = Box::pin(ask).await;
        let version =
            version.inspect_err(|error| warn!(%error, "cannot read the server's version"));
        redis_series(version.ok()?)
    }

    async fn ask_version(&self) -> io::Result<String> {
        let Some(arguments) = server_arguments(&self.command) else {
            return Ok(String::new());
        };
        let program = &self.command[self.command.len() - arguments.len() - 1];
        let (reader, writer) = io::pipe()?;
        let child = self
            .reaper
            .spawn(Command::new(program).arg("--version").stdout(writer))?;
        let output = spawn_blocking(|| io::read_to_string(reader.take(OUTPUT_BYTES_MAX)));
        let output = timeout(TIMEOUT, output).await;
        child.end_group(Signal::KILL).await;
        output??
    }
}

/// Reads the output of `--version`.
fn redis_series(output: &str) -> Option<Series> {
    let mut numbers = output.strip_prefix("Redis server v=")?.split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_redis_has_a_series() {
        for (output, expected) in [
            (
                "Redis server v=8.12.2 sha=00000000:0 malloc=jemalloc-5.3.0 bits=64\n",
                Some((8, 12)),
            ),
            ("Redis server v=7.0.15 sha=00000000:0", Some((7, 0))),
            ("Valkey server v=9.2.2 sha=00000000:0", None),
            ("Server v=7.2.5 sha=00000000:0", None),
            ("", None),
        ] {
            assert_eq!(redis_series(output), expected, "{output}");
        }
    }
}
