//! Detects from DNS whether the whole group has been deleted. Kubernetes deletes the Dukes' Service with its Pipeline.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::info;

/// The pause before each lookup of a stopping agent.
const PAUSE: Duration = Duration::from_millis(1500);
/// The interval between lookups while the pod runs. The operator recreates a Service that a user has deleted.
const REFRESH: Duration = Duration::from_mins(5);
/// After this many consecutive lookups without the Service, the group counts as deleted.
const MISSES: u32 = 2;

type Addresses = BTreeSet<SocketAddr>;

#[derive(Debug)]
pub(super) struct Service {
    /// `HOST:PORT`.
    name: String,
    /// A `HOST:PORT` that resolves whenever DNS works.
    control: Option<String>,
    /// Its addresses before the pod began to stop. A recreated group's Service has other ones.
    known: watch::Sender<Addresses>,
}

impl Service {
    pub(super) fn new(name: String, control: Option<String>) -> Self {
        Self {
            name,
            control,
            known: watch::Sender::default(),
        }
    }

    /// Keeps its addresses up to date while the pod `runs`.
    pub(super) async fn follow(&self, runs: impl Fn() -> bool) {
        while runs() {
            let found = resolve(&self.name).await;
            if found.is_empty() || !runs() {
                sleep(PAUSE * 10).await;
            } else {
                self.known.send_replace(found);
                sleep(REFRESH).await;
            }
        }
    }

    /// Waits until the Service is gone or has been replaced.
    pub(super) async fn await_removal(&self) {
        let mut misses = 0;
        while misses < MISSES {
            sleep(PAUSE).await;
            misses = if self.is_gone().await { misses + 1 } else { 0 };
        }
        let service = &self.name;
        info!(service, "the group's Service is gone");
    }

    async fn is_gone(&self) -> bool {
        let found = resolve(&self.name).await;
        if !found.is_empty() {
            let known = self.known.borrow();
            return !known.is_empty() && known.is_disjoint(&found);
        }
        // A drain may have evicted the name server too.
        match &self.control {
            Some(control) => !resolve(control).await.is_empty(),
            None => true,
        }
    }
}

async fn resolve(name: &str) -> Addresses {
    let found = lookup_host(name).await;
    found.map(Iterator::collect).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn it_is_gone_if_it_has_moved_or_only_other_names_resolve() {
        // A name without a port fails without asking a name server.
        let (here, there, unknown) = ("127.0.0.1:1", "127.0.0.2:1", "duke-tea");
        for (before, name, control, is_gone) in [
            (here, here, here, false),
            (unknown, here, here, false),
            (here, there, here, true),
            (here, unknown, here, true),
            (here, unknown, unknown, false),
        ] {
            let mut service = Service::new(before.to_owned(), Some(control.to_owned()));
            drop(timeout(PAUSE, service.follow(|| true)).await);
            name.clone_into(&mut service.name);
            let waited = timeout(Duration::from_mins(5), service.await_removal()).await;
            assert_eq!(waited.is_ok(), is_gone, "{before} {name} {control}");
        }
    }
}
