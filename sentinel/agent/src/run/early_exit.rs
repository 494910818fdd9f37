//! Reports a large master's death before the kernel has freed its memory, so that the election overlaps the teardown.

use std::time::Duration;

use duke_resp::info::field;
use tokio::time::{sleep, timeout};
use tracing::info;

use super::Agent;
use crate::link::Link;

const RETRY: Duration = Duration::from_secs(1);

impl Agent {
    pub(super) async fn report_exits_early(&self) -> ! {
        loop {
            self.monitor
                .wait_until(|it| it.is_master() && it.was_followed)
                .await;
            tokio::select! {
            biased;
                            () = async {
                                self.report_next_exit().await;
                                sleep(RETRY).await;
                            } => {}
                            // A closed port does not end the watch: the server may have closed it and still be exiting.
                            () = self.monitor.wait_until(|it| it.role().is_some() && !it.is_master()) => {}
                        }
        }
    }

    async fn report_next_exit(&self) -> Option<()> {
        let (pid, run_id) = timeout(RETRY, self.identify()).await.ok()??;
        let server = self.supervisor.process(pid)?;
        server.large().await?;
        info!(pid, "watching the master for early signs of exit");
        server.exiting().await?;
        if let Some(gate) = &self.gate {
            gate.note_exit();
        }
        self.supervisor.kill_forks(&server);
        let dukes = self.dukes.clone();
        // Spawned, because cancelling the report would cost the connections that the relay needs next.
        tokio::spawn(async move {
            let dukes = dukes.report_exit(&run_id).await;
            info!(dukes, "reported that the master is exiting");
        });
        Some(())
    }

    /// The server's process id and run id, from one reply. The agent's child may be only a wrapper script.
    async fn identify(&self) -> Option<(i32, String)> {
        let mut link = Link::enter(&self.settings.server, &self.settings.users)
            .await
            .ok()?;
        let reply = link.order(&["INFO", "server"]).await.ok()?;
        let info = String::from_utf8_lossy(reply.as_text()?);
        Some((
            field(&info, "process_id")?.parse().ok()?,
            field(&info, "run_id")?.to_owned(),
        ))
    }
}
