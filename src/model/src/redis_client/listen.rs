//! Subscribes to the Dukes' events about master changes, reboots and failures, and triggers reconciles.
//!
//! One task per Pipeline holds one subscription per Duke. An event is only a trigger: the handler learns only whether the master
//! changed, and the reconcile queries the Dukes itself. `+sdown` is held back briefly and merged with the next event, so that a
//! reconcile does not compete with the failover. Lost connections are retried with back-off. Events missed in between do no harm,
//! because each new subscription also triggers a reconcile. So does a Duke that stops replying, because the next poll may be far off.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use futures::{Stream, StreamExt as _};
use tokio::{
    sync::watch,
    task::{AbortHandle, JoinSet},
};
use tracing::debug;

use super::{Credentials, subscription::Subscription};

/// With this target, `LOG_LEVEL=pipeline_operator=debug` and the traces include this module's messages.
const LOG_TARGET: &str = "pipeline_operator::redis_client::listen";

/// The Duke events that trigger a reconcile.
///
/// `+switch-master` requires rerouting clients. The others can change the plan.
const CHANNELS: [&str; 4] = [SWITCH, "+reboot", SUSPICION, "-sdown"];

/// The event for a master change.
const SWITCH: &str = "+switch-master";

/// The event with which a Duke marks a server or another Duke as down.
const SUSPICION: &str = "+sdown";

/// How long to wait for `+switch-master` after `+sdown` before reconciling.
///
/// Most failovers finish within this time. A reconcile during one would load the servers and Dukes, write a status that is
/// outdated a moment later, and delay the reconcile that follows the failover.
const ELECTION: Duration = Duration::from_millis(100);

/// The minimum and maximum delay before a lost subscription is retried.
const PAUSE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(5));

/// What a listener reports.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum DukeEvent {
    /// A Duke published any event other than `+switch-master`, or a subscription has just begun or timed out.
    Other,
    /// A Duke published `+switch-master`.
    Switched,
}

/// The Dukes of a Pipeline to subscribe to, and the login to use.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Targets {
    /// The Dukes' addresses.
    pub dukes: BTreeSet<SocketAddr>,
    /// The operator's user at the Dukes.
    pub credentials: Credentials,
}

struct Listener {
    targets: watch::Sender<Targets>,
    task: AbortHandle,
}

/// Called by the listeners' tasks with the Pipeline concerned.
type EventHandler<K> = dyn Fn(&K, DukeEvent) + Send + Sync;

/// All listeners, by Pipeline key.
pub struct Listeners<K> {
    wake: Arc<EventHandler<K>>,
    running: Mutex<BTreeMap<K, Listener>>,
}

impl<K: std::fmt::Debug> std::fmt::Debug for Listeners<K> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Listeners").finish_non_exhaustive()
    }
}

impl<K: Clone + Ord + Send + Sync + 'static> Listeners<K> {
    /// Creates an empty set of listeners. Their tasks call `wake` for each event.
    #[must_use]
    pub fn new(wake: impl Fn(&K, DukeEvent) + Send + Sync + 'static) -> Self {
        Self {
            wake: Arc::new(wake),
            running: Mutex::default(),
        }
    }

    /// Sets the targets of the Pipeline's listener, and starts the listener if there is none.
    pub fn follow(&self, key: &K, targets: Targets) {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(listener) = running.get(key) {
            listener.targets.send_if_modified(|current| {
                let changed = *current != targets;
                *current = targets;
                changed
            });
            return;
        }
        let (sender, receiver) = watch::channel(targets);
        let wake = Arc::clone(&self.wake);
        let owner = key.clone();
        let task = tokio::spawn(follow(receiver, move |event| wake(&owner, event)));
        running.insert(
            key.clone(),
            Listener {
                targets: sender,
                task: task.abort_handle(),
            },
        );
    }

    /// Stops the listener of one Pipeline.
    pub fn forget(&self, key: &K) {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(listener) = running.remove(key) {
            listener.task.abort();
        }
    }

    /// Stops the listeners of all Pipelines for which `keep` returns false.
    pub fn retain(&self, keep: impl Fn(&K) -> bool) {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        running.retain(|key, listener| {
            let kept = keep(key);
            if !kept {
                listener.task.abort();
            }
            kept
        });
    }
}

/// One Pipeline's listener. It starts and stops one task per Duke as the targets change.
async fn follow(
    mut targets: watch::Receiver<Targets>,
    wake: impl Fn(DukeEvent) + Send + Sync + 'static,
) {
    let wake = Arc::new(wake);
    let mut tasks: JoinSet<()> = JoinSet::new();
    let mut followed: BTreeMap<SocketAddr, AbortHandle> = BTreeMap::new();
    let mut credentials = None;
    loop {
        let wanted = targets.borrow_and_update().clone();
        if credentials.as_ref() != Some(&wanted.credentials) {
            tasks.abort_all();
            followed.clear();
            credentials = Some(wanted.credentials.clone());
        }
        followed.retain(|address, task| {
            let kept = wanted.dukes.contains(address);
            if !kept {
                task.abort();
            }
            kept
        });
        for address in wanted.dukes {
            let (wake, credentials) = (Arc::clone(&wake), wanted.credentials.clone());
            followed.entry(address).or_insert_with(|| {
                tasks.spawn(async move {
                    subscribe(address, &credentials, &*wake).await;
                })
            });
        }
        if targets.changed().await.is_err() {
            return;
        }
        while tasks.try_join_next().is_some() {}
    }
}

/// Maintains one subscription indefinitely, with exponential back-off between attempts.
async fn subscribe(
    address: SocketAddr,
    credentials: &Credentials,
    wake: &(impl Fn(DukeEvent) + Sync),
) -> ! {
    let (shortest, longest) = PAUSE;
    let mut pause = shortest;
    loop {
        if let Err(error) = listen(address, credentials, wake, || pause = shortest).await {
            debug!(target: LOG_TARGET, %address, %error, "failed to subscribe to a Duke");
        }
        tokio::time::sleep(pause).await;
        pause = longest.min(pause.saturating_mul(2));
    }
}

/// Runs one subscription until its connection is lost. Calls `began` once it is established.
async fn listen(
    address: SocketAddr,
    credentials: &Credentials,
    wake: &(impl Fn(DukeEvent) + Sync),
    mut began: impl FnMut(),
) -> Result<(), super::Error> {
    let subscription = Subscription::open(address, credentials, &CHANNELS).await?;
    began();
    // Reconcile once, to cover events that were missed while there was no subscription.
    wake(DukeEvent::Other);
    let channels = futures::stream::unfold(subscription, |mut subscription| async move {
        match subscription.next_channel().await {
            Ok(channel) => Some((channel, subscription)),
            Err(error) => {
                debug!(target: LOG_TARGET, %address, %error, "lost the subscription to a Duke");
                if matches!(error, super::Error::Silent { .. }) {
                    wake(DukeEvent::Other);
                }
                None
            }
        }
    });
    pass_on(std::pin::pin!(channels.fuse()), wake).await;
    Ok(())
}

/// Calls `wake` for the events of the stream until it ends. After `+sdown`, waits up to [`ELECTION`] for the next event.
async fn pass_on(mut channels: impl Stream<Item = String> + Unpin, wake: &impl Fn(DukeEvent)) {
    while let Some(mut channel) = channels.next().await {
        if channel == SUSPICION
            && let Ok(Some(next)) = tokio::time::timeout(ELECTION, channels.next()).await
        {
            channel = next;
        }
        wake(if channel == SWITCH {
            DukeEvent::Switched
        } else {
            DukeEvent::Other
        });
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::{TcpListener, TcpStream},
        sync::mpsc,
    };

    use super::{super::subscription::PING_PERIOD, *};

    /// Accepts one client, answers AUTH and SUBSCRIBE, and hands the stream over.
    async fn accept(server: &TcpListener) -> TcpStream {
        let (mut stream, _) = server.accept().await.unwrap();
        let mut seen = String::new();
        let mut buffer = [0_u8; 1024];
        while !seen.contains("-sdown") {
            let read = stream.read(&mut buffer).await.unwrap();
            assert!(read > 0, "the listener left early");
            let before = seen.contains("AUTH");
            seen.push_str(&String::from_utf8_lossy(&buffer[..read]));
            if seen.contains("AUTH") && !before {
                stream.write_all(b"+OK\r\n").await.unwrap();
            }
        }
        for (index, channel) in CHANNELS.iter().enumerate() {
            let text = format!(
                "*3\r\n$9\r\nsubscribe\r\n${}\r\n{channel}\r\n:{}\r\n",
                channel.len(),
                index + 1
            );
            stream.write_all(text.as_bytes()).await.unwrap();
        }
        stream
    }

    #[tokio::test]
    async fn a_switch_wakes_and_a_lost_subscription_comes_back() {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = server.local_addr().unwrap();
        let (sender, mut woken) = mpsc::unbounded_channel();
        let listeners = Listeners::new(move |key: &u8, wake| {
            sender.send((*key, wake)).unwrap();
        });
        let credentials = Credentials {
            user: "operator".into(),
            password: "pw".into(),
            ..Credentials::default()
        };
        listeners.follow(
            &7,
            Targets {
                dukes: [address].into(),
                credentials,
            },
        );

        let mut stream = accept(&server).await;
        assert_eq!(woken.recv().await, Some((7, DukeEvent::Other)));
        let text = b"*3\r\n$7\r\nmessage\r\n$14\r\n+switch-master\r\n$1\r\nx\r\n";
        stream.write_all(text).await.unwrap();
        assert_eq!(woken.recv().await, Some((7, DukeEvent::Switched)));

        drop(stream);
        let mut again = accept(&server).await;
        assert_eq!(woken.recv().await, Some((7, DukeEvent::Other)));

        // One on which nothing is answered any more is given up.
        tokio::time::pause();
        let mut said = String::new();
        let ended = tokio::time::timeout(PING_PERIOD * 100, again.read_to_string(&mut said));
        ended.await.unwrap().unwrap();
        assert!(said.contains("PING"), "{said}");
        listeners.retain(|_| false);
    }

    #[tokio::test(start_paused = true)]
    async fn a_suspicion_is_passed_on_only_when_no_switch_follows_at_once() {
        let published = [
            (0, SUSPICION),
            (30, SWITCH),
            (1_000, SUSPICION),
            (1_000, SWITCH),
        ];
        let channels = futures::stream::iter(published).then(async |(after, channel)| {
            tokio::time::sleep(Duration::from_millis(after)).await;
            channel.to_owned()
        });
        let (begun, woken) = (tokio::time::Instant::now(), Mutex::new(Vec::new()));
        let wake = |event| {
            let after = begun.elapsed().as_millis();
            woken.lock().unwrap().push((after, event));
        };
        pass_on(std::pin::pin!(channels), &wake).await;
        let (switched, other) = (DukeEvent::Switched, DukeEvent::Other);
        let expected = [(30, switched), (1_130, other), (2_030, switched)];
        assert_eq!(woken.into_inner().unwrap(), expected);
    }
}
