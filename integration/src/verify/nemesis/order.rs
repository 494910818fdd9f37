//! What operator and kubelet do with a group in trouble: they move its master, and stop and start its pods, also at other
//! addresses.

use std::{fs, io, path::Path, time::Duration};

use anyhow::{Context, Result, bail};
use pipeline_model::{
    api::{MASTER_NAME, REDIS_PORT},
    redis_client::duke,
};
use rustix::process::Signal;
use tokio::time::{sleep, timeout};

use super::{
    schedule::{Host, Volume},
    strike::{FILLER, Nemesis, empty},
};
use crate::{cluster::bare::Machines, scene::eventually, verify::operator::PATIENCE};

/// How long the kubelet waits for a server that was told to stop.
const GRACE: Duration = Duration::from_secs(30);
/// How long an order of the operator's may take to be carried out.
const ORDER: Duration = Duration::from_secs(10);
/// How long a Duke may take for the answer to one.
const ANSWER: Duration = Duration::from_secs(1);

impl Nemesis {
    /// As the operator does it: asks one Duke after the other. Says whether there was a move.
    pub(super) async fn move_master(&self) -> Result<bool> {
        let _order = self.order.lock().await;
        let Some(before) = self.view.borrow().master else {
            return Ok(false);
        };
        let from = Machines::socket(before, REDIS_PORT)?;
        let dukes = self.group.addresses()?.dukes;
        let ask = async || {
            for duke in &dukes {
                let operator = &self.group.operator;
                let is_taken = if self.group.is_stock() {
                    let order = ["SENTINEL", "FAILOVER", MASTER_NAME];
                    operator.ask::<()>(*duke, &order).await.is_ok()
                } else {
                    let asked = duke::hand_over(*duke, &operator.0, (from, None), ANSWER);
                    asked.await.is_ok()
                };
                if is_taken {
                    return Ok(());
                }
            }
            bail!("no Duke moves the master now")
        };
        if self.is_patient {
            eventually("a Duke moves the master", PATIENCE, ask).await?;
        } else if ask().await.is_err() {
            return Ok(false);
        }
        let mut view = self.view.clone();
        let moved = view.wait_for(|view| view.master != Some(before));
        // Somebody may have made it master again.
        drop(timeout(ORDER, moved).await);
        Ok(true)
    }

    /// Stops a pod in order and starts it again. Says whether it could be stopped.
    pub(super) async fn restart(&self, host: Host) -> Result<bool> {
        let _order = self.order.lock().await;
        let stopped = self.stop(host).await?;
        if let Some(machine) = stopped {
            self.container(machine)?.release();
        }
        Ok(stopped.is_some())
    }

    /// Stops a pod in order, and has it go on at another address after a while. Says whether it could be stopped.
    pub(super) async fn reschedule(&self, host: Host, after: Duration) -> Result<bool> {
        let _order = self.order.lock().await;
        let Some(machine) = self.stop(host).await? else {
            return Ok(false);
        };
        self.go_elsewhere(machine, Volume::Kept, after).await?;
        Ok(true)
    }

    /// Kills all that a pod is, and has it begin at another address after a while. Says whether it might be.
    pub(super) async fn replace(
        &self,
        host: Host,
        volume: Volume,
        after: Duration,
    ) -> Result<bool> {
        let _order = self.order.lock().await;
        let machine = self.machine(host);
        if !self.may_lose(machine) {
            return Ok(false);
        }
        self.container(machine)?.kill().await?;
        self.go_elsewhere(machine, volume, after).await?;
        Ok(true)
    }

    /// As the kubelet stops a pod, and the operator sees to it that it may be. Says where it was, if it was stopped.
    async fn stop(&self, host: Host) -> Result<Option<usize>> {
        let mut view = self.view.clone();
        if self.is_patient {
            let may = view.wait_for(|view| {
                let machine = self.machine_in(view, host);
                machine >= self.group.pods.len() || view.may_lose(&self.group, machine)
            });
            timeout(GRACE, may)
                .await
                .context("nobody is ever whole")??;
        }
        let machine = self.machine(host);
        if !self.may_lose(machine) {
            return Ok(None);
        }
        let container = self.container(machine)?;
        container.hold();
        container.is_settled().await?;
        self.history
            .note(&format!("the pod on machine {} is stopped", machine + 1));
        container.signal(Signal::TERM)?;
        // It may be cut off or frozen by now, and the kubelet goes on.
        if container.is_gone(GRACE).await.is_err() {
            container.kill().await?;
            container.release();
        }
        Ok(Some(machine))
    }

    /// Has a pod that was stopped go on at another address, and tells the Dukes.
    async fn go_elsewhere(&self, machine: usize, volume: Volume, after: Duration) -> Result<()> {
        let group = &self.group;
        let next = group.rehouse(machine, volume).await?;
        let is_data = machine < group.pods.len();
        let (from, to) = (group.disk(machine)?, group.disk(next)?);
        empty(&to)?;
        if is_data && volume == Volume::Kept {
            carry(&from, &to).context("taking a volume to another machine")?;
        }
        empty(&from)?;
        sleep(after).await;
        self.container(next)?.release();
        let what = format!("the pod of machine {} is on {}", machine + 1, next + 1);
        self.history.note(&what);
        if is_data {
            self.tell_servers().await
        } else {
            group.operator.replace_roster(&group.addresses()?).await
        }
    }

    /// Tells the Dukes which data servers there are. The master that they name stays among them until they name another: if
    /// they name none, the group is helped when all is well.
    async fn tell_servers(&self) -> Result<()> {
        let mut view = self.view.clone();
        loop {
            let mut addresses = self.group.addresses()?;
            let master = view.borrow_and_update().master;
            let is_gone = |master: &usize| !self.group.homes().has(*master);
            let gone = master.filter(is_gone);
            if let Some(master) = gone {
                addresses
                    .servers
                    .push(Machines::socket(master, REDIS_PORT)?);
            }
            self.group.operator.tell_servers(&addresses).await?;
            if gone.is_none() {
                return Ok(());
            }
            let other = view.wait_for(|view| view.master != gone);
            if timeout(ORDER, other).await.is_err() {
                self.history.note("the master that is gone stays master");
                return Ok(());
            }
        }
    }
}

/// Copies what is on a disk to another one, but for what only filled it.
fn carry(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (name, kind) = (entry.file_name(), entry.file_type()?);
        if name == FILLER {
            continue;
        }
        let (old, new) = (from.join(&name), to.join(&name));
        if kind.is_dir() {
            fs::create_dir(&new)?;
            carry(&old, &new)?;
        } else {
            fs::copy(&old, &new)?;
        }
    }
    Ok(())
}
