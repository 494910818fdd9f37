//! Limits the number of concurrent connections without letting one client lock out the others.
//!
//! Above the limit, the address with the most connections loses its oldest one. Connections that have not sent a request yet are
//! closed first. An unauthenticated client therefore cannot block the kubelet's probes, however many connections it opens or leaves
//! idle.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::task::AbortHandle;

/// The connections that are being served.
#[derive(Debug)]
pub struct Connections {
    known: VecDeque<Connection>,
    places: usize,
}

#[derive(Debug)]
struct Connection {
    from: IpAddr,
    task: AbortHandle,
    /// Whether the client has sent its request.
    asked: Arc<AtomicBool>,
}

impl Connections {
    /// Creates an empty set with room for `places` connections.
    #[must_use]
    pub const fn new(places: usize) -> Self {
        Self {
            known: VecDeque::new(),
            places,
        }
    }

    /// Adds the connection that `task` serves, and aborts one if that exceeds the limit. The task sets `asked` once the client has
    /// sent its request.
    pub fn admit(&mut self, from: IpAddr, task: AbortHandle, asked: Arc<AtomicBool>) {
        self.known.retain(|known| !known.task.is_finished());
        let from = from.to_canonical();
        self.known.push_back(Connection { from, task, asked });
        if self.known.len() > self.places
            && let Some(dearest) = self.dearest()
            && let Some(ended) = self.known.remove(dearest)
        {
            ended.task.abort();
        }
    }

    /// The connection to abort: the oldest of the addresses that have the most, preferring one without a request.
    fn dearest(&self) -> Option<usize> {
        let mut counts = BTreeMap::<IpAddr, usize>::new();
        for known in &self.known {
            *counts.entry(known.from).or_default() += 1;
        }
        let most = counts.values().copied().max()?;
        let has_most = |known: &Connection| counts.get(&known.from) == Some(&most);
        let is_silent = |known: &Connection| !known.asked.load(Ordering::Relaxed);
        let silent = |known: &Connection| has_most(known) && is_silent(known);
        let oldest = |is: &dyn Fn(&Connection) -> bool| self.known.iter().position(is);
        oldest(&silent).or_else(|| oldest(&has_most))
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    const PLACES: usize = 64;

    /// A connection from 10.0.0.`host` that lasts.
    fn lasting(connections: &mut Connections, host: u8) -> AbortHandle {
        let task = tokio::spawn(pending::<()>()).abort_handle();
        connections.admit(IpAddr::from([10, 0, 0, host]), task.clone(), Arc::default());
        task
    }

    async fn ended(tasks: &[AbortHandle]) -> usize {
        // Each of them has to be run once more to end.
        for _ in 0..tasks.len() {
            tokio::task::yield_now().await;
        }
        tasks.iter().filter(|task| task.is_finished()).count()
    }

    #[tokio::test]
    async fn whoever_has_most_loses_the_oldest() {
        let mut connections = Connections::new(PLACES);
        let few: Vec<_> = (0..4).map(|_| lasting(&mut connections, 1)).collect();
        let many: Vec<_> = (0..100).map(|_| lasting(&mut connections, 2)).collect();
        let late = lasting(&mut connections, 3);
        assert_eq!(ended(&few).await, 0);
        assert_eq!(ended(&[late]).await, 0);
        assert_eq!(ended(&many).await, 4 + 100 + 1 - PLACES);
        assert_eq!(ended(&many[..41]).await, 41, "the oldest ones");
    }

    #[tokio::test]
    async fn of_equals_who_is_being_answered_stays() {
        let mut connections = Connections::new(PLACES);
        let asking = tokio::spawn(pending::<()>()).abort_handle();
        let asked = Arc::new(AtomicBool::new(true));
        connections.admit(IpAddr::from([10, 0, 0, 1]), asking.clone(), asked);
        let silent: Vec<_> = (2..=201)
            .map(|host| lasting(&mut connections, host))
            .collect();
        assert_eq!(ended(&[asking]).await, 0);
        assert_eq!(ended(&silent).await, 200 + 1 - PLACES);
    }

    #[tokio::test]
    async fn connections_that_ended_by_themselves_take_no_place() {
        let mut connections = Connections::new(PLACES);
        let short: Vec<_> = (0..60).map(|_| lasting(&mut connections, 1)).collect();
        for task in &short {
            task.abort();
        }
        assert_eq!(ended(&short).await, short.len());
        let lasting: Vec<_> = (0..PLACES).map(|_| lasting(&mut connections, 2)).collect();
        assert_eq!(ended(&lasting).await, 0);
    }

    #[tokio::test]
    async fn an_address_is_the_same_in_both_families() {
        let mut connections = Connections::new(PLACES);
        let oldest = lasting(&mut connections, 1);
        for _ in 0..PLACES / 2 {
            lasting(&mut connections, 2);
        }
        for _ in 0..PLACES / 2 {
            let task = tokio::spawn(pending::<()>()).abort_handle();
            connections.admit("::ffff:10.0.0.1".parse().unwrap(), task, Arc::default());
        }
        assert_eq!(ended(&[oldest]).await, 1);
    }
}
