//! Clients that read a master's newest writes. In the class `Synchronous`, none of what they saw may disappear.
//!
//! Each write gets no reply and is read on a second connection, so only the read reveals it.

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use anyhow::{Result, ensure};
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::group::Group;
use crate::{
    client::wire::{Wire, encode},
    cluster::bare::Machines,
};

/// The interval between writes on a master.
const PERIOD: Duration = Duration::from_millis(20);
/// The pause after a failure, or on a replica.
const RETRY: Duration = Duration::from_millis(200);

/// One reader for each machine that can have a data pod. No partition affects them.
#[derive(Debug)]
pub(super) struct Readers {
    seen: Arc<Mutex<Vec<String>>>,
    _tasks: Vec<AbortOnDropHandle<()>>,
}

impl Readers {
    pub(super) fn start(group: &Arc<Group>) -> Self {
        let seen = Arc::default();
        let start = |machine| tokio::spawn(read(Arc::clone(group), machine, Arc::clone(&seen)));
        let tasks = (0..group.pods.len())
            .map(start)
            .map(AbortOnDropHandle::new)
            .collect();
        Self {
            seen,
            _tasks: tasks,
        }
    }

    /// Stops them, and returns the keys that a master showed.
    pub(super) fn stop(self) -> Vec<String> {
        std::mem::take(&mut self.seen.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

async fn read(group: Arc<Group>, machine: usize, seen: Arc<Mutex<Vec<String>>>) {
    let mut keys = (0_u64..).map(|number| format!("read:{machine}:{number}"));
    while let Ok(address) = Machines::socket(machine, group.client_port()) {
        if group.homes().has(machine) {
            drop(read_from(address, &mut keys, &seen).await);
        }
        sleep(RETRY).await;
    }
}

async fn read_from(
    address: SocketAddr,
    keys: &mut impl Iterator<Item = String>,
    seen: &Mutex<Vec<String>>,
) -> Result<()> {
    let is_master = async |wire: &mut Wire| {
        let info = wire.ask(&["INFO", "replication"]).await?.concat();
        ensure!(
            info.contains("role:master"),
            "a replica may show writes that are not confirmed"
        );
        Ok(())
    };
    let mut reader = Wire::open(&address.to_string()).await?;
    is_master(&mut reader).await?;
    let mut writer = Wire::open(&address.to_string()).await?;
    writer.send(&encode(&["CLIENT", "REPLY", "OFF"])?).await?;
    for key in keys {
        writer.send(&encode(&["SET", &key, "1"])?).await?;
        if reader.ask(&["EXISTS", &key]).await? == ["1"] {
            seen.lock()
                .unwrap_or_else(PoisonError::into_inner)
                .push(key);
        }
        sleep(PERIOD).await;
    }
    Ok(())
}
