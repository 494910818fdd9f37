//! Polls the local server with `PING` and `ROLE` on one connection, and publishes its last known state.
//!
//! It polls once a second, more often in Cluster mode or while the server is neither master nor in sync, and at once when a caller
//! needs a fresh reply. Only one poll is in flight, however many callers wait, so HTTP requests cannot flood the server. A lost
//! connection is reopened at once, because most role changes close all connections.

pub(crate) mod upstream;

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use duke_resp::Frame;
use duke_resp::info::field;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::info;

use crate::link::{Link, LinkError, orphan};
use crate::readiness::{Answer, Astray, Contact, Knowledge, Replication, Role};
use crate::settings::Server;

/// The default polling interval.
const PERIOD: Duration = Duration::from_secs(1);
/// The interval for a server that is neither master nor in sync. A bootstrap or an aborted switchover makes it master without
/// closing its connections, and it has no lease until the monitor notices.
const PERIOD_UNATTACHED: Duration = Duration::from_millis(50);
/// The longest period in Cluster mode, where gossip changes roles without closing connections.
const PERIOD_CLUSTER: Duration = Duration::from_millis(250);
/// The interval between connection attempts.
const RETRY: Duration = Duration::from_millis(100);
/// The shortest interval, right after a long-lived connection has ended.
const RETRY_SOONEST: Duration = Duration::from_millis(1);
/// The interval after a refused login, because the server logs each attempt.
const REFUSED_RETRY: Duration = Duration::from_secs(1);
/// How long connecting and logging in may take.
const LOGIN_PATIENCE: Duration = Duration::from_secs(2);
/// The timeout for a reply, after which the monitor reconnects. It can be long, because a stalled server answers pending requests
/// when it resumes.
const ANSWER_PATIENCE: Duration = Duration::from_secs(10);

/// The server's last known state, and the means to refresh it.
#[derive(Debug)]
pub struct Monitor {
    server: Server,
    users: PathBuf,
    knowledge: watch::Sender<Knowledge>,
    /// Signals that a caller needs a fresh reply.
    wanted: Notify,
    /// When the server last showed activity without answering.
    active: Mutex<Option<Instant>>,
    /// When the server was last seen to change from replica to master.
    promoted: Mutex<Option<Instant>>,
    /// Whether its last answer was `MISCONF`.
    is_full: AtomicBool,
    /// Whether the agent has kept the replica from applying writes for more than a moment.
    is_lagging: AtomicBool,
    /// In Cluster mode, whether the shard's master lists the server.
    is_listed: Option<AtomicBool>,
}

/// Why a session with the server ended.
struct Ended {
    contact: Contact,
    /// The minimum time from the start of this session to the start of the next.
    pause: Duration,
}

impl Monitor {
    /// Creates a monitor that logs in with the agent's password in `users`.
    #[must_use]
    pub fn new(server: Server, users: PathBuf) -> Self {
        Self {
            server,
            users,
            knowledge: watch::Sender::new(Knowledge::default()),
            wanted: Notify::new(),
            active: Mutex::default(),
            promoted: Mutex::default(),
            is_full: AtomicBool::new(false),
            is_lagging: AtomicBool::new(false),
            is_listed: None,
        }
    }

    /// Configures whether the server runs in Cluster mode.
    pub(crate) fn in_cluster_mode(mut self, is_shard: bool) -> Self {
        self.is_listed = is_shard.then(AtomicBool::default);
        self
    }

    /// Records whether the shard's master lists the server. An unlisted replica can be in sync, but cannot be promoted.
    pub(crate) fn set_listed(&self, value: bool) {
        if let Some(is_listed) = &self.is_listed {
            is_listed.store(value, Ordering::Relaxed);
        }
    }

    /// The last known state.
    #[must_use]
    pub fn knowledge(&self) -> Knowledge {
        self.knowledge.borrow().clone()
    }

    /// The state from a poll no older than `age`, or the last known state if that takes longer than `patience`.
    pub async fn look(&self, age: Duration, patience: Duration) -> Knowledge {
        let newest = Instant::now().checked_sub(age);
        let mut changes = self.knowledge.subscribe();
        let is_new = |knowledge: &Knowledge| {
            knowledge.checked.is_some() && newest.is_none_or(|at| knowledge.checked >= Some(at))
        };
        let looked = timeout(patience, async {
            while !is_new(&changes.borrow_and_update()) {
                self.wanted.notify_one();
                if changes.changed().await.is_err() {
                    return;
                }
            }
        });
        // After a timeout, return the older state, which carries its own timestamp.
        drop(looked.await);
        self.knowledge()
    }

    /// Waits until the known state satisfies `is_like`.
    pub(crate) async fn wait_until(&self, is_like: impl Fn(&Knowledge) -> bool) {
        // This cannot fail, because the monitor owns the sender.
        drop(self.knowledge.subscribe().wait_for(is_like).await);
    }

    /// Waits until the server cannot write to its disk.
    pub(crate) async fn wait_until_full(&self) {
        self.wait_until(|_| self.is_full.load(Ordering::Relaxed))
            .await;
    }

    /// The server does not answer, but is working: it is computing, or at `maxclients`.
    pub(crate) fn note_activity(&self) {
        *self.active() = Some(Instant::now());
    }

    /// [`Knowledge::readiness`], where such activity counts like a `BUSY` reply.
    pub(crate) fn readiness(
        &self,
        known: &Knowledge,
        now: Instant,
    ) -> Result<&'static str, String> {
        let mut known = known.clone();
        known.heard = known.heard.max(*self.active());
        let role = known.readiness(now)?;
        let is_listed = self.is_listed.as_ref();
        if !known.is_master() && is_listed.is_some_and(|it| !it.load(Ordering::Relaxed)) {
            return Err("the replica has not joined the cluster".to_owned());
        }
        if !known.is_master() && self.is_lagging.load(Ordering::Relaxed) {
            return Err("the replica applies no writes until its fork has ended".to_owned());
        }
        Ok(role)
    }

    pub(crate) fn set_lagging(&self, is_lagging: bool) {
        self.is_lagging.store(is_lagging, Ordering::Relaxed);
    }

    fn active(&self) -> MutexGuard<'_, Option<Instant>> {
        self.active.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the server was promoted less than `time` ago.
    pub(crate) fn was_promoted_within(&self, time: Duration) -> bool {
        self.promoted().is_some_and(|at| at.elapsed() < time)
    }

    fn promoted(&self) -> MutexGuard<'_, Option<Instant>> {
        self.promoted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records or clears the evidence that the server has lost its group.
    fn find_astray(&self, astray: Option<Astray>) {
        self.tell(|knowledge| knowledge.astray = astray);
    }

    /// Polls the server forever.
    pub async fn run(&self) -> ! {
        // When the last long-lived connection ended.
        let mut last_end = Instant::now();
        loop {
            let begun = Instant::now();
            let Err(Ended { contact, mut pause }) = self.session(begun).await;
            if begun.elapsed() >= RETRY {
                last_end = Instant::now();
            } else if matches!(contact, Contact::Lost(_)) {
                // A server that accepts and then drops the next connection may be dying, which shows within milliseconds.
                pause = last_end.elapsed().clamp(RETRY_SOONEST, pause);
            }
            self.tell(|knowledge| knowledge.fail(begun, contact));
            sleep_until(begun + pause).await;
        }
    }

    /// Connects, and polls until the connection ends.
    async fn session(&self, begun: Instant) -> Result<Infallible, Ended> {
        let entered = timeout(LOGIN_PATIENCE, Link::enter(&self.server, &self.users));
        let mut link = match entered.await {
            Ok(Ok(link)) => link,
            Ok(Err(error)) => {
                if error.is_full() {
                    self.note_activity();
                }
                return Err(ended(&error));
            }
            Err(_) => return Err(lost("connecting to the server timed out")),
        };
        let (mut asked, mut has_run_id) = (begun, false);
        let mut has_started = self.is_listed.is_none();
        loop {
            let answer = match self
                .ask(&mut link, &[&["PING"], &["ROLE"]])
                .await?
                .as_slice()
            {
                [ping, role] => Answer::read(ping, role),
                _ => Answer::Refused("unexpected reply to PING and ROLE".to_owned()),
            };
            if let Answer::Refused(reason) = answer {
                return Err(refused(reason));
            }
            // In Cluster mode a replica reports the role of master until its first reply after loading.
            if !has_started && answer != Answer::Loading {
                has_started = true;
                continue;
            }
            let is_full = matches!(answer, Answer::Unsaved(..));
            self.is_full.store(is_full, Ordering::Relaxed);
            self.tell(|knowledge| knowledge.learn(asked, answer));
            // Only a master's exit is reported to the Dukes, so only its run ID is needed.
            if !has_run_id && self.knowledge.borrow().is_master() {
                let run_id = read_run_id(&self.ask(&mut link, &[&["INFO", "server"]]).await?);
                has_run_id = run_id.is_some();
                self.tell(|knowledge| knowledge.run_id = run_id);
            }
            let period = match self.knowledge.borrow().role() {
                Some(Role::Master { .. } | Role::Replica(Replication::InSync)) => self.period(),
                Some(Role::Replica(_)) | None => PERIOD_UNATTACHED,
            };
            tokio::select! {
                biased;
                error = link.end() => return Err(ended(&error)),
                () = self.wanted.notified() => {}
                () = sleep_until(asked + period) => {}
            }
            asked = Instant::now();
        }
    }

    const fn period(&self) -> Duration {
        if self.is_listed.is_some() {
            PERIOD_CLUSTER
        } else {
            PERIOD
        }
    }

    async fn ask(&self, link: &mut Link, questions: &[&[&str]]) -> Result<Vec<Frame>, Ended> {
        tokio::select! {
            biased;
            replies = link.ask(questions) => replies.map_err(|error| ended(&error)),
            _ = orphan::replacement(&self.server, &self.users) => Err(ended(&LinkError::Closed)),
            () = sleep(ANSWER_PATIENCE) => Err(lost("the server does not answer")),
        }
    }

    /// Updates the known state, and logs any change of readiness.
    fn tell(&self, change: impl FnOnce(&mut Knowledge)) {
        self.knowledge.send_modify(|knowledge| {
            let now = Instant::now();
            let before = self.readiness(knowledge, now);
            let was_replica = matches!(knowledge.role(), Some(Role::Replica(_)));
            change(knowledge);
            if was_replica && knowledge.is_master() {
                *self.promoted() = Some(now);
            }
            match (before, self.readiness(knowledge, now)) {
                (before, Ok(role)) if before != Ok(role) => info!(role, "the server is ready"),
                (before, Err(reason)) if before.as_ref() != Err(&reason) => {
                    info!(reason, "the server is not ready");
                }
                _ => {}
            }
        });
    }
}

/// Reads the reply to `INFO server`.
fn read_run_id(replies: &[Frame]) -> Option<String> {
    let info = str::from_utf8(replies.first()?.as_text()?).ok()?;
    field(info, "run_id").map(str::to_owned)
}

fn ended(error: &LinkError) -> Ended {
    match error {
        LinkError::Io(_) if error.is_absence() => Ended {
            contact: Contact::Absent,
            pause: RETRY,
        },
        // The server still serves its clients, and a slot can open at any moment.
        LinkError::Refused(reason) if error.is_full() => lost(reason),
        LinkError::Refused(_) | LinkError::Unreadable { .. } => refused(error.to_string()),
        LinkError::Closed | LinkError::Io(_) | LinkError::Protocol(_) | LinkError::Unasked(_) => {
            lost(&error.to_string())
        }
    }
}

fn refused(reason: String) -> Ended {
    Ended {
        contact: Contact::Refused(reason),
        pause: REFUSED_RETRY,
    }
}

fn lost(reason: &str) -> Ended {
    Ended {
        contact: Contact::Lost(reason.to_owned()),
        pause: RETRY,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::stage::{IN_SYNC, MASTER, Server};

    const SOON: Duration = Duration::from_millis(400);

    async fn watched(server: &Server) -> Arc<Monitor> {
        let monitor = Arc::new(Monitor::new(server.address(), server.users.clone()));
        let running = Arc::clone(&monitor);
        tokio::spawn(async move { running.run().await });
        monitor.look(Duration::ZERO, SOON).await;
        monitor
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_at_rest_is_asked_once_a_second() {
        let server = Server::start(MASTER);
        let monitor = watched(&server).await;
        let before = server.asked();
        sleep(Duration::from_mins(1)).await;
        let asked = server.asked() - before;
        assert!((58..=61).contains(&asked), "{asked} times a minute");
        assert_eq!(
            monitor.knowledge().role(),
            Some(Role::Master { replicas: 1 })
        );
        assert_eq!(server.connected(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_needs_a_newer_answer_gets_it_and_all_get_the_same() {
        let server = Server::start(IN_SYNC);
        let monitor = watched(&server).await;
        sleep(Duration::from_millis(300)).await;
        let before = server.asked();
        server.become_role(MASTER);
        let looks = (0..50).map(|_| {
            let monitor = Arc::clone(&monitor);
            tokio::spawn(async move { monitor.look(Duration::from_millis(200), SOON).await })
        });
        for look in looks.collect::<Vec<_>>() {
            let role = look.await.unwrap().role();
            assert_eq!(role, Some(Role::Master { replicas: 1 }));
        }
        let asked = server.asked() - before;
        assert!((1..=2).contains(&asked), "asked {asked} times");
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_that_is_cut_is_made_again_before_anybody_notices() {
        let server = Server::start(MASTER);
        let monitor = watched(&server).await;
        sleep(Duration::from_secs(5)).await;
        server.become_role(IN_SYNC);
        server.cut();
        let knowledge = monitor.look(Duration::ZERO, SOON).await;
        assert_eq!(knowledge.role(), Some(Role::Replica(Replication::InSync)));
        assert_eq!(server.connected(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_that_dies_slowly_is_known_to_be_gone_within_milliseconds() {
        let server = Server::start(MASTER);
        let monitor = watched(&server).await;
        sleep(SOON).await;
        server.begin_to_die();
        sleep(Duration::from_millis(3)).await;
        assert!(!monitor.knowledge().is_deposed());
        server.stop();
        sleep(Duration::from_millis(6)).await;
        assert!(monitor.knowledge().is_deposed());
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_that_goes_is_known_to_be_gone() {
        let server = Server::start(MASTER);
        let monitor = watched(&server).await;
        sleep(Duration::from_millis(10)).await;
        server.stop();
        let knowledge = monitor.look(Duration::ZERO, SOON).await;
        assert_eq!(knowledge.contact, Contact::Absent);
    }

    #[tokio::test(start_paused = true)]
    async fn a_password_that_was_changed_is_picked_up() {
        let server = Server::start(MASTER);
        server.set_password("other");
        let monitor = watched(&server).await;
        let knowledge = monitor.knowledge();
        assert!(
            matches!(&knowledge.contact, Contact::Refused(reason) if reason.starts_with("WRONGPASS")),
            "{knowledge:?}"
        );
        std::fs::write(server.users.join("agent"), "other\n").unwrap();
        sleep(REFUSED_RETRY).await;
        let knowledge = monitor.look(Duration::ZERO, SOON).await;
        assert_eq!(knowledge.role(), Some(Role::Master { replicas: 1 }));
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_password_the_reason_names_the_file() {
        let server = Server::start(MASTER);
        let monitor = Arc::new(Monitor::new(server.address(), "/nowhere".into()));
        let running = Arc::clone(&monitor);
        tokio::spawn(async move { running.run().await });
        let knowledge = monitor.look(Duration::ZERO, SOON).await;
        assert!(
            matches!(&knowledge.contact, Contact::Refused(reason) if reason.contains("/nowhere/agent")),
            "{knowledge:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_that_is_held_up_keeps_its_connection_for_ten_seconds() {
        let server = Server::start(MASTER);
        let monitor = watched(&server).await;
        // A new connection would not be let in.
        server.set_password("other");
        server.hold(true);
        let knowledge = monitor.look(Duration::ZERO, SOON).await;
        assert_eq!(knowledge.readiness(Instant::now()), Ok("master"));
        sleep(Duration::from_secs(7)).await;
        assert!(monitor.knowledge().readiness(Instant::now()).is_err());
        server.hold(false);
        sleep(Duration::from_millis(50)).await;
        let knowledge = monitor.look(SOON, SOON).await;
        assert_eq!(knowledge.readiness(Instant::now()), Ok("master"));
    }
}
