//! Keeps two servers out of one data directory.
//!
//! After a forced deletion, the kubelet can start a pod on the volume that its predecessor is still using. The new server would
//! sync from the old one and replace the AOF that the old one writes to.
//!
//! The lock is on the directory itself. It needs no space, and on NFS it is local to the node, so a lost node cannot hold it. There
//! it does not exclude a server on another node. On a file system without locks, the server starts unprotected.

use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;
use std::time::Duration;

use tokio::time::sleep;
use tracing::warn;

const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Waits until no other agent uses the directory. The lock lasts until the file is closed.
///
/// A file system without locks does not keep the server from starting.
pub(super) async fn acquire(directory: Option<&Path>) -> Option<File> {
    let locked = wait_for_lock(directory?).await;
    let complain = |error: &io::Error| warn!(%error, "cannot lock the data directory");
    locked.inspect_err(complain).ok()
}

async fn wait_for_lock(directory: &Path) -> io::Result<File> {
    let file = File::open(directory)?;
    if !try_lock(&file)? {
        warn!("another pod still uses the data directory; waiting for its server to stop");
        while !try_lock(&file)? {
            sleep(RETRY_INTERVAL).await;
        }
    }
    Ok(file)
}

fn try_lock(file: &File) -> io::Result<bool> {
    match file.try_lock() {
        Ok(()) => Ok(true),
        Err(TryLockError::WouldBlock) => Ok(false),
        Err(TryLockError::Error(error)) => Err(error),
    }
}
