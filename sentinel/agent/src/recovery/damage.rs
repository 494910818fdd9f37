//! Handles a server that cannot load its files: sets damaged ones aside, or explains why they stay.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use thiserror::Error;
use tokio::time::{Instant, sleep};

use super::Recovery;
use crate::lineage::log::{LOG, OLDER_LOG};
use crate::lineage::snapshot::SNAPSHOT;
use crate::lineage::{Lineage, NOTE};
use crate::status::{Disk, Kind};
use crate::supervisor::{Fault, Supervisor};

/// The subdirectory that holds the latest damaged files.
const ASIDE: &str = "damaged";
/// The lineage file goes first: after a power failure it must not describe an empty directory.
const ALL: &[&str] = &[NOTE, SNAPSHOT, OLDER_LOG, LOG];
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
        "DamagedData: the AOF is damaged. The data files were not replaced, because {0}. To repair it, back it up and run \
         redis-check-aof --fix. As a last resort, restore a backup, or delete the pod's volume claim and then the pod, \
         which discards its data."
    )]
    Aof(String),
    #[error(
        "DamagedData: the RDB file is damaged beyond repair. The data files were not replaced, because {0}. As a last resort, \
         restore a backup, or delete the pod's volume claim and then the pod, which discards its data."
    )]
    Snapshot(String),
}

impl Recovery {
    /// Sets the files that caused this `fault` aside, if that is safe, so that the next server starts.
    pub(crate) async fn repair(&self, fault: Fault, server: &Supervisor) -> Result<(), Unloadable> {
        let is_aof = server.loads_aof().await;
        let damaged = if is_aof {
            Unloadable::Aof
        } else {
            Unloadable::Snapshot
        };
        let failed = |error: io::Error| damaged(format!("of an I/O error: {error}"));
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
            if self.dukes.are_absent() {
                break None;
            }
            match self.healthy_master().await {
                Ok(master) => break Some(master),
                Err(_) if Instant::now() < deadline => sleep(RETRY).await,
                Err(doubt) => {
                    let hint = "The pod resyncs by itself once a healthy master has its data";
                    return Err(damaged(format!("{doubt}. {hint}")));
                }
            }
        };
        let (is_kept, purpose) = if let Some(master) = master {
            let purpose = format!("resync from master {master}");
            (self.clear_directory().await, purpose)
        } else if is_aof && server.is_aof_configured() == Some(false) {
            let purpose = "start without the disabled AOF".to_owned();
            (self.set_aof_aside().await, purpose)
        } else if is_cache(server) {
            let purpose = "start the cache empty".to_owned();
            (self.clear_directory().await, purpose)
        } else {
            return Err(damaged("the group has no other server".to_owned()));
        };
        let action = if is_kept.map_err(failed)? {
            format!("moved damaged data files to the subdirectory {ASIDE}")
        } else {
            "deleted damaged data files, for lack of space to keep them,".to_owned()
        };
        self.status
            .record(Kind::DataSetAside, format!("{action} to {purpose}"));
        Ok(())
    }

    /// Moves the data files to [`ASIDE`], or deletes them for lack of space. Returns whether they were kept.
    pub(super) async fn clear_directory(&self) -> io::Result<bool> {
        self.keeper.forget().await;
        let moved = self
            .keeper
            .on_disk(|folder| set_aside(folder, ALL, |it| Ok(Disk::of(it)?.available)));
        moved.await
    }

    /// Moves the AOF to [`ASIDE`] however full the disk is, because it has the only copy of the newest writes.
    async fn set_aof_aside(&self) -> io::Result<bool> {
        let found = self.keeper.on_disk(|folder| {
            let has_snapshot = folder.join(SNAPSHOT).try_exists()?;
            Ok((has_snapshot, Lineage::read(folder)))
        });
        let (has_snapshot, lineage) = found.await?;
        let names: &'static [&'static str] = if has_snapshot {
            if let Some(mut lineage) = lineage {
                lineage.keeps_log = false;
                self.keeper.replace(lineage).await;
            }
            &[OLDER_LOG, LOG]
        } else {
            self.keeper.forget().await;
            ALL
        };
        let moved = self
            .keeper
            .on_disk(move |folder| set_aside(folder, names, |_| Ok(u64::MAX)));
        moved.await
    }
}

/// Whether the server's configuration lets it evict any key.
fn is_cache(server: &Supervisor) -> bool {
    let policy = server.directive("maxmemory-policy").ok().flatten();
    policy.is_some_and(|it| it.to_ascii_lowercase().starts_with("allkeys-"))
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

/// Moves these files to [`ASIDE`], replacing earlier ones. Returns whether they were kept, which takes twice their size in
/// `available` space: the server needs room for a new copy and for rewriting it.
fn set_aside(
    folder: &Path,
    names: &[&str],
    available: impl Fn(&Path) -> io::Result<u64>,
) -> io::Result<bool> {
    let aside = folder.join(ASIDE);
    optional(fs::remove_dir_all(&aside))?;
    let sizes = data_files(folder)?
        .into_iter()
        .map(|it| Ok(it.metadata()?.len()));
    let keeps = available(folder)? / 2 > sizes.sum::<io::Result<u64>>()?;
    if keeps {
        fs::create_dir(&aside)?;
    }
    for &name in names {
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
            assert_eq!(set_aside(&folder, ALL, |_| Ok(available)).unwrap(), is_kept);
            let kept = fs::read_to_string(folder.join("damaged/appendonlydir/part")).ok();
            assert_eq!(kept.as_deref(), is_kept.then_some(text));
            assert!(data_files(&folder).unwrap().is_empty());
            assert!(!folder.join(NOTE).exists() && folder.join("unrelated").exists());
        }
        fs::remove_dir_all(&folder).unwrap();
    }
}
