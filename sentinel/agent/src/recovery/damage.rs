//! Handles a server that cannot load its files: sets damaged ones aside, or explains why they stay.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use thiserror::Error;
use tokio::time::{Instant, sleep};

use super::Recovery;
use crate::lineage::NOTE;
use crate::lineage::log::{LOG, OLDER_LOG};
use crate::lineage::snapshot::SNAPSHOT;
use crate::status::{Disk, Kind};
use crate::supervisor::Fault;

/// The subdirectory that holds the latest damaged files.
const ASIDE: &str = "damaged";
/// How long to wait for a healthy master. After that the agent exits, and checks again when its container restarts.
const MASTER_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_millis(250);

/// The agent's last log line, which becomes the container's termination message. The operator matches the prefixes.
#[derive(Debug, Error)]
pub(crate) enum Unloadable {
    #[error(
        "UnreadableFormat: the data files use an RDB format or a command that this server does not support. They are unchanged. \
         Use the image and modules that wrote them."
    )]
    Format,
    #[error(
        "MissingModule: the data files need a module that is not loaded or cannot read them. They are unchanged. \
         Load the module version that wrote them."
    )]
    Module,
    #[error(
        "DamagedData: the AOF or RDB files are damaged and were not replaced, because {0}. Repair them (redis-check-aof), \
         restore a backup, or delete them if another server has the data."
    )]
    Damaged(String),
}

impl Recovery {
    /// Clears the data directory after this `fault`, if that is safe, so that the next server starts empty and syncs.
    pub(crate) async fn repair(&self, fault: Fault) -> Result<(), Unloadable> {
        let failed = |error| Unloadable::Damaged(format!("of an I/O error: {error}"));
        match fault {
            Fault::MissingModule => return Err(Unloadable::Module),
            Fault::UnreadableFormat => return Err(Unloadable::Format),
            Fault::UnknownHeader
                if self
                    .keeper
                    .on_disk(has_foreign_file)
                    .await
                    .map_err(failed)? =>
            {
                return Err(Unloadable::Format);
            }
            Fault::UnknownHeader | Fault::Damaged => {}
        }
        let deadline = Instant::now() + MASTER_TIMEOUT;
        let master = loop {
            match self.healthy_master().await {
                Ok(master) => break master,
                Err(_) if Instant::now() < deadline => sleep(RETRY).await,
                Err(doubt) => return Err(Unloadable::Damaged(doubt.to_string())),
            }
        };
        let action = if self.clear_directory().await.map_err(failed)? {
            format!("moved damaged data files to the subdirectory {ASIDE}")
        } else {
            "deleted damaged data files, for lack of space to keep them,".to_owned()
        };
        self.status.record(
            Kind::DataSetAside,
            format!("{action} to resync from master {master}"),
        );
        Ok(())
    }

    /// Moves the data files to [`ASIDE`], or deletes them for lack of space. Returns whether they were kept.
    pub(super) async fn clear_directory(&self) -> io::Result<bool> {
        self.keeper.forget().await;
        let moved = self
            .keeper
            .on_disk(|folder| set_aside(folder, |it| Ok(Disk::of(it)?.available)));
        moved.await
    }
}

/// The RDB file and the parts of the AOF.
fn data_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = vec![folder.join(SNAPSHOT), folder.join(OLDER_LOG)];
    for part in optional(fs::read_dir(folder.join(LOG)))?
        .into_iter()
        .flatten()
    {
        files.push(part?.path());
    }
    files.retain(|file| file.is_file());
    Ok(files)
}

/// Whether a file has the RDB signature of Valkey 9 and later, which other servers report as corruption.
fn has_foreign_file(folder: &Path) -> io::Result<bool> {
    for file in data_files(folder)? {
        let mut signature = Vec::new();
        File::open(file)?.take(6).read_to_end(&mut signature)?;
        if signature == b"VALKEY" {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Moves the data files to [`ASIDE`], replacing earlier ones. Returns whether they were kept, which takes twice their size in
/// `available` space: the server needs room for a new copy and for rewriting it.
fn set_aside(folder: &Path, available: impl Fn(&Path) -> io::Result<u64>) -> io::Result<bool> {
    let aside = folder.join(ASIDE);
    optional(fs::remove_dir_all(&aside))?;
    let sizes = data_files(folder)?
        .into_iter()
        .map(|it| Ok(it.metadata()?.len()));
    let keeps = available(folder)? / 2 > sizes.sum::<io::Result<u64>>()?;
    if keeps {
        fs::create_dir(&aside)?;
    }
    // The lineage file goes first: after a power failure it must not vouch for an empty directory.
    for name in [NOTE, SNAPSHOT, OLDER_LOG, LOG] {
        let path = folder.join(name);
        optional(match name {
            _ if keeps => fs::rename(path, aside.join(name)),
            LOG => fs::remove_dir_all(path),
            _ => fs::remove_file(path),
        })?;
        File::open(folder)?.sync_all()?;
    }
    Ok(keeps)
}

fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_latest_files_are_kept_and_only_if_there_is_room() {
        let folder = std::env::temp_dir().join(format!("duke-agent-damage-{}", std::process::id()));
        for (text, available, is_kept) in [
            ("first", 100, true),
            ("again", 100, true),
            ("third", 19, false),
        ] {
            fs::create_dir_all(folder.join(LOG)).unwrap();
            for name in [SNAPSHOT, NOTE, "appendonlydir/part", "unrelated"] {
                fs::write(folder.join(name), text).unwrap();
            }
            assert_eq!(set_aside(&folder, |_| Ok(available)).unwrap(), is_kept);
            let kept = fs::read_to_string(folder.join("damaged/appendonlydir/part")).ok();
            assert_eq!(kept.as_deref(), is_kept.then_some(text));
            assert!(data_files(&folder).unwrap().is_empty());
            assert!(!folder.join(NOTE).exists() && folder.join("unrelated").exists());
        }
        fs::remove_dir_all(&folder).unwrap();
    }
}
