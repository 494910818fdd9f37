//! Verifies a new backup by reading it back from the store and comparing its size and checksum with those of the upload.
//!
//! It also pipes the file through `redis-check-rdb` or `valkey-check-rdb`, if the image has that program.

use std::fmt::{Display, Write as _};
use std::io;
use std::process::Stdio;

use bytes::Bytes;
use pipeline_mover_api::{Cause, Failure};
use ring::digest::{Context, SHA256};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::mpsc::Sender;
use tracing::warn;

use crate::rdb;
use crate::store::{Prefetch, Store};

/// How much of the end of the checker's output is kept. That part describes what it found.
const OUTPUT_BYTES_MAX: usize = 600;

pub(super) struct Verified {
    pub(super) format: String,
    pub(super) sha256: String,
    pub(super) checker: Option<String>,
}

pub(super) fn rejected(why: impl Display) -> Failure {
    Failure::new(
        Cause::VerificationFailed,
        format!("The new backup was discarded: {why}"),
    )
}

/// Verifies the stored file, and also sends its content to `walker`.
pub(super) async fn run(
    store: &Store,
    key: &str,
    bytes: u64,
    crc64: &str,
    family: &str,
    walker: Sender<Bytes>,
) -> Result<Verified, Failure> {
    if store.size(key).await? != Some(bytes) {
        return Err(rejected("the stored file has the wrong size"));
    }
    let header = store.read_range(key, 0..rdb::HEADER_BYTES).await?;
    let format = rdb::format(&header)
        .ok_or_else(|| rejected("it is not an RDB file"))?
        .to_owned();
    let chunks = Prefetch::chunks(store, key, bytes);
    let program = format!("{family}-check-rdb");
    let spawned = Command::new(&program)
        .arg("/dev/stdin")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn();
    let (sha256, checker) = match spawned {
        Ok(mut child) => {
            let (read, checked) = tokio::join!(
                read_back(chunks, crc64, child.stdin.take(), walker),
                verdict(child)
            );
            // A failed read also fails the checker, and is the better explanation.
            let sha256 = read?;
            checked.map_err(|error| rejected(format!("{program}: {error}")))?;
            (sha256, Some(program))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            warn!("the image has no {program}, so only the checksum is verified");
            (read_back(chunks, crc64, None, walker).await?, None)
        }
        Err(error) => return Err(rejected(format!("cannot run {program}: {error}"))),
    };
    Ok(Verified {
        format,
        sha256,
        checker,
    })
}

/// Reads the file, checks its CRC, and feeds it to the checker and the walker. Returns its SHA-256 digest.
async fn read_back(
    mut chunks: Prefetch<'_>,
    crc64: &str,
    mut checker: Option<ChildStdin>,
    walker: Sender<Bytes>,
) -> Result<String, Failure> {
    let (mut checksum, mut digest) = (rdb::Checksum::new(), Context::new(&SHA256));
    while let Some((_, chunk)) = chunks.next().await? {
        checksum.update(&chunk);
        digest.update(&chunk);
        if let Some(input) = &mut checker
            && input.write_all(&chunk).await.is_err()
        {
            // The checker has exited, and its exit status gives the reason.
            checker = None;
        }
        // The walker stops at a type that it does not know, which does not mean that the file is damaged.
        walker.send(chunk).await.unwrap_or_default();
    }
    if checksum.finish().as_deref() != Ok(crc64) {
        return Err(rejected("the store returned other data than was uploaded"));
    }
    let mut hex = String::new();
    for byte in digest.finish().as_ref() {
        write!(hex, "{byte:02x}").map_err(rejected)?;
    }
    Ok(hex)
}

async fn verdict(mut checker: Child) -> io::Result<()> {
    let mut output = Vec::new();
    if let Some(mut pipe) = checker.stdout.take() {
        while pipe.read_buf(&mut output).await? > 0 {
            output.drain(..output.len().saturating_sub(OUTPUT_BYTES_MAX));
        }
    }
    let status = checker.wait().await?;
    if status.success() {
        return Ok(());
    }
    // The output can name a key, so it goes to the log and not into the Pipeline's status.
    warn!(output = %String::from_utf8_lossy(&output), "the checker failed");
    Err(io::Error::other(status.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_store_that_returns_other_data_fails_verification() {
        let store = Store::in_memory();
        let file: &[u8] = b"REDIS0011\xff\0\0\0\0\0\0\0\0";
        store.create("dump.rdb", file.into()).await.unwrap();
        for (bytes, text) in [(18, "other data"), (19, "wrong size")] {
            let (walker, _) = tokio::sync::mpsc::channel(1);
            let failure = run(
                &store,
                "dump.rdb",
                bytes,
                "0123456789abcdef",
                "absent",
                walker,
            )
            .await
            .err()
            .unwrap();
            assert_eq!(failure.cause, Cause::VerificationFailed);
            assert!(failure.message.contains(text), "{failure}");
        }
    }
}
