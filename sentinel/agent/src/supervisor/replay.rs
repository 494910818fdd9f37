//! Loads an AOF whose replay needs more memory than the server did when it wrote it.
//!
//! A replay repeats all allocations within seconds, so defragmentation cannot keep up as it did then. When a replay nears the
//! limit, the agent has a server load only the beginning of the AOF and save that as the new base, which loads without
//! fragmentation. It repeats this until the rest fits. After too many attempts, the server loads the AOF as it is.
//!
//! A file counts the attempts, because the kernel may kill the whole container first. The AOF is complete at every moment.

mod aof;

use std::fs;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use tokio::task::spawn_blocking;
use tracing::{info, warn};

use self::aof::{Aof, PART_FOLDER, SAVED_BASE};
use super::Supervisor;
use super::memory::Kill;

/// Holds the number of attempts that have not loaded their part of the AOF.
const ATTEMPTS: &str = "replay";
/// Fewer bytes of commands do not explain a lack of memory.
const PART_MIN: u64 = 64 << 10;
/// If this many attempts in a row fail, the base itself is too large.
const FAILURES_MAX: u32 = 5;
/// Each fold loads the base, so this bounds the time of a start.
const FOLDS_MAX: u32 = 24;
/// The series of Redis that skip `HPERSIST` in a replay once the field's old deadline has passed.
const SKIPS_HPERSIST: Range<(u32, u32)> = (7, 4)..(8, 12);

impl Supervisor {
    /// Shortens the AOF if the last start did not load it, and counts that in `folds`. Returns when the guard is to kill the
    /// next server while it loads.
    pub(super) async fn prepare_replay(
        &self,
        options: impl AsyncFn() -> io::Result<Vec<String>>,
        folds: &mut u32,
    ) -> Kill {
        if !(self.selects_files() && self.loads_aof().await) {
            return Kill::Never;
        }
        self.keep_persisted_fields().await;
        if !self.memory.has_limit() {
            return Kill::Never;
        }
        while *folds < FOLDS_MAX {
            let result = match self.on_disk(next_attempt).await {
                Ok(Attempt::Whole) => return Kill::Early,
                Ok(Attempt::Unguarded) => break,
                Ok(Attempt::Part(bytes)) => self.fold(bytes, options()).await,
                Err(error) => Err(error),
            };
            *folds += 1;
            if let Err(error) = result {
                warn!(%error, "cannot compact the AOF; loading it as it is");
                break;
            }
        }
        // The next start begins again, because the user may raise the limit or expand the volume.
        self.forget_replay().await;
        drop(self.on_disk(aof::remove_part).await);
        Kill::Never
    }

    async fn keep_persisted_fields(&self) {
        let series = self.redis_series().await;
        if series.is_some_and(|it| SKIPS_HPERSIST.contains(&it))
            && let Err(error) = self
                .on_disk(|it| Aof::read(it)?.keep_persisted_fields())
                .await
            && error.kind() != io::ErrorKind::NotFound
        {
            warn!(%error, "cannot prepare the AOF, so the server may lose hash fields whose TTL HPERSIST had removed");
        }
    }

    /// Records that the last start did not fail for lack of memory.
    pub(super) async fn forget_replay(&self) {
        drop(self.on_disk(|it| fs::remove_file(it.join(ATTEMPTS))).await);
    }

    /// Folds the first `bytes` of the AOF's commands into its base, unless they do not fit into memory either.
    async fn fold(
        &self,
        bytes: u64,
        options: impl Future<Output = io::Result<Vec<String>>>,
    ) -> io::Result<()> {
        info!(
            bytes,
            "the AOF does not load within the memory limit; compacting its beginning first"
        );
        let part = self
            .on_disk(move |it| Aof::read(it)?.write_part(bytes))
            .await?;
        let options = async {
            let own = ["--appenddirname", PART_FOLDER, "--dbfilename", SAVED_BASE];
            Ok([options.await?, own.map(str::to_owned).into()].concat())
        };
        let server = self.start(options).await?;
        let guard = Arc::clone(&self.memory).guard(server.clone(), Kill::Early)?;
        let code = server.ended().await;
        self.clear(&server).await;
        self.drain_output().await;
        match code {
            0 => self.on_disk(move |_| part.commit()).await?,
            _ if guard.killed().is_some() || code == super::KILLED => return Ok(()),
            _ => return Err(io::Error::other(format!("the server exited with {code}"))),
        }
        self.forget_replay().await;
        Ok(())
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let folder = self.data.clone().ok_or(io::ErrorKind::NotFound)?;
        spawn_blocking(move || work(&folder)).await?
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Attempt {
    Whole,
    /// This many bytes of commands.
    Part(u64),
    /// The whole AOF, because it cannot be shortened. The kernel's kill then shows the cause in the pod's status.
    Unguarded,
}

/// Decides what to load, and counts that as failed until it has succeeded.
fn next_attempt(folder: &Path) -> io::Result<Attempt> {
    aof::remove_part(folder)?;
    let bytes = match Aof::read(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
        aof => aof?.tidy()?.command_bytes()?,
    };
    let file = folder.join(ATTEMPTS);
    let failed = fs::read_to_string(&file)
        .ok()
        .and_then(|it| it.parse().ok());
    let attempt = attempt(bytes, failed.unwrap_or(0));
    if attempt != Attempt::Unguarded {
        fs::write(file, failed.map_or(1, |it: u32| it + 1).to_string())?;
    }
    Ok(attempt)
}

/// After the whole AOF comes half of it, and then a quarter of each part that failed.
fn attempt(bytes: u64, failed: u32) -> Attempt {
    if failed >= FAILURES_MAX {
        return Attempt::Unguarded;
    }
    match bytes >> (2 * failed).saturating_sub(1) {
        ..PART_MIN => Attempt::Unguarded,
        _ if failed == 0 => Attempt::Whole,
        part => Attempt::Part(part),
    }
}

#[cfg(test)]
mod tests {
    use super::{Attempt::*, *};

    #[test]
    fn each_attempt_loads_less_until_nothing_is_left_to_try() {
        let attempts = [0, 1, 2, 3, 4, 99].map(|failed| attempt(4 << 20, failed));
        let parts = [2 << 20, 512 << 10, 128 << 10].map(Part);
        assert_eq!(attempts[1..4], parts);
        assert_eq!(
            [attempts[0], attempts[4], attempts[5]],
            [Whole, Unguarded, Unguarded]
        );
        assert_eq!(attempt(100, 0), Unguarded);
    }
}
