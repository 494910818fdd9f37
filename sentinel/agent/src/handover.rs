//! Requests a switchover from the Dukes before a master is stopped.
//!
//! Nothing is requested for a server that is a replica from the start. The handover is complete when the server replicates from
//! another server, or has stepped down and a Duke reports another master. Until then the server keeps running, because the
//! promotion could fail. The request may be repeated at any Duke, so each attempt uses whichever one answers.
//!
//! The agent gives up when waiting cannot help (see [`Outcome`]), and always before the grace period ends. The server then stops as
//! a master, and the Dukes perform an ordinary failover.

use std::time::Duration;

use duke_resp::Frame;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::info;

use crate::dukes::{Dukes, GROUP};
use crate::link::{LinkError, shown};
use crate::monitor::Monitor;
use crate::readiness::{Contact, Replication, Role};

/// The minimum time reserved for the server to save and stop. The reserve is otherwise a third of the grace period, and never more
/// than half.
const RESERVE: Duration = Duration::from_secs(5);
/// The interval between requests to the Dukes.
const RETRY: Duration = Duration::from_millis(100);
/// The interval between checks of the server's role.
const LOOK: Duration = Duration::from_millis(20);
/// How long an accepted switchover may show no effect before the request is repeated.
const EFFECT_PATIENCE: Duration = Duration::from_secs(1);
/// The timeout for one request, including connecting.
const ANSWER_PATIENCE: Duration = Duration::from_secs(1);
/// How long to keep retrying after errors that look permanent. One Duke may run another version, or read a new password later.
const FUTILE_PATIENCE: Duration = Duration::from_secs(3);
/// How long a newly promoted server stays master, if a thirtieth of the grace period allows. A server remembers only one earlier
/// replication ID, so the archiver has to reconnect between two promotions.
const HOLD: Duration = Duration::from_secs(1);

/// How a handover ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Outcome {
    /// The server was master, and another one is now.
    HandedOver,
    /// The server is not the master.
    NotMaster,
    /// The group has no other server to promote.
    Alone,
    /// The server exited first.
    Gone,
    /// No Duke accepts the request, or the Dukes and all replicas are gone.
    Futile,
    /// The deadline passed.
    TimeUp,
}

/// A Duke's reply to the request.
#[derive(Clone, Debug, Eq, PartialEq)]
enum Reply {
    /// The switchover has started.
    Begun,
    /// The Dukes do not consider this server the master.
    NotMaster,
    /// No replica can be promoted now. `is_alone` means that the Dukes know no replica at all.
    NobodyFit { is_alone: bool },
    /// A temporary refusal.
    Later,
    /// A permanent refusal.
    Never,
    /// No Duke could be reached, or none answered.
    Unreachable,
}

/// One handover.
#[derive(Debug)]
pub(crate) struct Handover<'a> {
    monitor: &'a Monitor,
    dukes: &'a Dukes,
    begun: Instant,
    deadline: Instant,
    hold: Duration,
    /// The last reply that was logged.
    said: String,
}

impl<'a> Handover<'a> {
    /// Prepares a handover of the monitored server, which must leave it time to stop within `grace`.
    #[must_use]
    pub(crate) fn new(monitor: &'a Monitor, dukes: &'a Dukes, grace: Duration) -> Self {
        let begun = Instant::now();
        let reserve = RESERVE.max(grace / 3).min(grace / 2);
        Self {
            monitor,
            dukes,
            begun,
            deadline: begun + grace.saturating_sub(reserve),
            hold: HOLD.min(grace / 30),
            said: String::new(),
        }
    }

    /// When the handover must end, so that the server has time to stop.
    #[must_use]
    pub(crate) const fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Performs the handover. It can be called again, with the same deadline.
    pub(crate) async fn run(&mut self) -> Outcome {
        let (begun, deadline) = (self.begun, self.deadline);
        let outcome = timeout_at(deadline, self.attempts()).await;
        let outcome = outcome.unwrap_or(Outcome::TimeUp);
        let elapsed_ms = begun.elapsed().as_millis();
        info!(?outcome, elapsed_ms, "handover finished");
        outcome
    }

    async fn attempts(&mut self) -> Outcome {
        let mut was_master = false;
        // When the current series of permanent errors began.
        let mut futile: Option<Instant> = None;
        loop {
            let knowledge = self.monitor.look(LOOK, ANSWER_PATIENCE).await;
            let replicas = match (knowledge.role(), &knowledge.contact) {
                (_, Contact::Absent) => return Outcome::Gone,
                (Some(Role::Master { replicas }), _) => {
                    was_master = true;
                    Some(replicas)
                }
                // The server has stepped down, but may be needed until a Duke reports another master.
                (Some(Role::Replica(Replication::Nobody)), _) if was_master => None,
                (Some(Role::Replica(_)), _) if was_master => return Outcome::HandedOver,
                (Some(Role::Replica(_)), Contact::Open) => return Outcome::NotMaster,
                // The server is starting or rejects the agent, and may have been promoted meanwhile. The Dukes know its role.
                (Some(Role::Replica(_)) | None, _) => None,
            };
            if knowledge.is_master() && self.monitor.was_promoted_within(self.hold) {
                sleep(RETRY).await;
                continue;
            }
            let reply = self.ask().await;
            let has_replicas = replicas.is_some_and(|replicas| replicas > 0);
            let is_futile = match reply {
                Reply::Begun => {
                    self.await_effect().await;
                    false
                }
                Reply::NobodyFit { is_alone: true } if !has_replicas => return Outcome::Alone,
                Reply::NotMaster if replicas.is_none() && was_master => return Outcome::HandedOver,
                Reply::NotMaster if replicas.is_none() => return Outcome::NotMaster,
                // Keep waiting even if the Dukes do not consider it the master, because they will demote it.
                Reply::NotMaster | Reply::Later | Reply::NobodyFit { .. } => false,
                Reply::Never => true,
                // If the replicas are gone too, the whole group is being deleted.
                Reply::Unreachable => !has_replicas,
            };
            let since = *futile.get_or_insert_with(Instant::now);
            if !is_futile {
                futile = None;
            } else if since.elapsed() > FUTILE_PATIENCE {
                return Outcome::Futile;
            }
            sleep(if reply == Reply::Begun { LOOK } else { RETRY }).await;
        }
    }

    /// Waits a limited time until the server is no longer master.
    async fn await_effect(&self) {
        let begun = Instant::now();
        while begun.elapsed() < EFFECT_PATIENCE {
            let knowledge = self.monitor.look(LOOK, ANSWER_PATIENCE).await;
            if !matches!(knowledge.role(), Some(Role::Master { .. })) {
                return;
            }
            sleep(LOOK).await;
        }
    }

    /// Sends the request to whichever Duke answers.
    async fn ask(&mut self) -> Reply {
        let answered = timeout(ANSWER_PATIENCE, self.order()).await;
        let (reply, text) = match answered {
            Ok(Ok(answered)) => answered,
            Ok(Err(error)) => {
                let reply = match error {
                    LinkError::Refused(_) | LinkError::Unreadable { .. } => Reply::Never,
                    LinkError::Closed
                    | LinkError::Io(_)
                    | LinkError::Protocol(_)
                    | LinkError::Unasked(_) => Reply::Unreachable,
                };
                (reply, error.to_string())
            }
            Err(_) => (Reply::Unreachable, "no Duke answered in time".to_owned()),
        };
        if text != self.said {
            info!(
                dukes = self.dukes.service,
                said = text,
                "asked the Dukes for a switchover"
            );
            self.said = text;
        }
        reply
    }

    async fn order(&self) -> Result<(Reply, String), LinkError> {
        let mut duke = self.dukes.enter().await?;
        let server = self.dukes.announced;
        let (ip, port) = (server.ip().to_string(), server.port().to_string());
        let replies = duke.ask(&[&["DUKE", "HANDOVER", &ip, &port]]).await?;
        let Some(refusal) = replies.first().and_then(Frame::as_error) else {
            return Ok((Reply::Begun, "OK".to_owned()));
        };
        let reply = match refusal.split(|byte| *byte == b' ').next() {
            Some(b"NOTMASTER") => Reply::NotMaster,
            Some(b"NOGOODSLAVE") => {
                let replies = duke.ask(&[&["SENTINEL", "REPLICAS", GROUP]]).await?;
                let others = replies.first().and_then(Frame::as_array);
                Reply::NobodyFit {
                    is_alone: others.is_some_and(<[_]>::is_empty),
                }
            }
            // The Duke knows no such command or user.
            Some(b"ERR" | b"NOPERM" | b"NOAUTH") => Reply::Never,
            _ => Reply::Later,
        };
        Ok((reply, shown(refusal)))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::stage::{ALONE, DEMOTED, IN_SYNC, MASTER, Obedient, Role as Is, Says, Server};

    const GRACE: Duration = Duration::from_secs(30);
    const LATER: Says = Says::Line("INPROG another failover is under way");
    const NOBODY_FIT: Says = Says::Line("NOGOODSLAVE No suitable replica to promote");
    const UNKNOWN: Says = Says::Line("ERR unknown subcommand 'HANDOVER'. Try DUKE HELP.");

    struct Scene {
        server: Server,
        dukes: Obedient,
        monitor: Arc<Monitor>,
    }

    impl Scene {
        fn new(role: Is, lines: &[Says], others: usize) -> Self {
            let server = Server::start(role);
            let dukes = Obedient::start(&server, lines, others);
            let monitor = Arc::new(Monitor::new(server.address(), server.users.clone()));
            let running = Arc::clone(&monitor);
            tokio::spawn(async move { running.run().await });
            Self {
                server,
                dukes,
                monitor,
            }
        }

        /// How a hand-over ends, and how long it takes.
        async fn end(&self, grace: Duration) -> (Outcome, Duration) {
            let begun = Instant::now();
            let (service, users) = (self.dukes.address.clone(), self.server.users.clone());
            let dukes = Dukes::behind(service, "10.0.0.7:6379".parse().unwrap(), users);
            let outcome = Handover::new(&self.monitor, &dukes, grace).run().await;
            (outcome, begun.elapsed())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_replica_is_let_go_without_a_word() {
        let scene = Scene::new(IN_SYNC, &[LATER], 2);
        let (outcome, took) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::NotMaster);
        assert!(took < Duration::from_millis(100), "{took:?}");
        assert!(scene.dukes.heard().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_master_is_handed_over_by_its_announced_address() {
        let scene = Scene::new(MASTER, &[LATER, LATER, Says::Begins(IN_SYNC)], 2);
        let (outcome, took) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::HandedOver);
        assert_eq!(scene.dukes.heard(), ["DUKE HANDOVER 10.0.0.7 6379"; 3]);
        assert!(took < Duration::from_secs(1), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_master_waits_before_its_switchover_unless_time_is_short() {
        for (grace, waits) in [(GRACE, true), (Duration::from_secs(2), false)] {
            let scene = Scene::new(IN_SYNC, &[Says::Begins(IN_SYNC)], 2);
            assert_eq!(scene.end(grace).await.0, Outcome::NotMaster);
            scene.server.become_role(MASTER);
            sleep(2 * LOOK).await;
            let (outcome, took) = scene.end(grace).await;
            assert_eq!(outcome, Outcome::HandedOver);
            assert_eq!(took >= HOLD, waits, "{took:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_demoted_master_is_kept_until_there_is_another() {
        let moved = Says::Line("NOTMASTER 10.0.0.2:6379 is the master");
        let under_way = [Says::Begins(DEMOTED), LATER, LATER, moved];
        let scene = Scene::new(MASTER, &under_way, 2);
        let (outcome, _) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::HandedOver);
        assert_eq!(scene.dukes.heard().len(), 4, "{:?}", scene.dukes.heard());
    }

    #[tokio::test(start_paused = true)]
    async fn a_demoted_master_without_a_successor_is_kept_until_the_time_is_up() {
        let scene = Scene::new(MASTER, &[Says::Begins(DEMOTED), LATER], 2);
        assert_eq!(scene.end(GRACE).await.0, Outcome::TimeUp);
        let scene = Scene::new(MASTER, &[Says::Begins(DEMOTED), Says::Closes], 2);
        assert_eq!(scene.end(GRACE).await.0, Outcome::Futile, "no Duke is left");
    }

    #[tokio::test(start_paused = true)]
    async fn a_promotion_that_fails_is_ordered_again() {
        let scene = Scene::new(
            MASTER,
            &[
                Says::Begins(DEMOTED),
                Says::Begins(MASTER),
                LATER,
                Says::Begins(IN_SYNC),
            ],
            2,
        );
        let (outcome, _) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::HandedOver);
        assert_eq!(scene.dukes.heard().len(), 4, "{:?}", scene.dukes.heard());
    }

    #[tokio::test(start_paused = true)]
    async fn dukes_that_fail_are_asked_again() {
        let lines = [Says::Closes, Says::Nothing, LATER, Says::Begins(IN_SYNC)];
        let scene = Scene::new(MASTER, &lines, 2);
        let (outcome, took) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::HandedOver);
        assert!(took < Duration::from_secs(2), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn replicas_that_are_away_are_waited_for_until_the_time_is_up() {
        for role in [ALONE, MASTER] {
            let scene = Scene::new(role, &[NOBODY_FIT], 2);
            let (outcome, took) = scene.end(GRACE).await;
            assert_eq!(outcome, Outcome::TimeUp);
            assert_eq!(took, Duration::from_secs(20));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn of_a_server_that_does_not_say_who_it_is_the_dukes_are_asked() {
        let moved = Says::Line("NOTMASTER 10.0.0.2:6379 is the master");
        let scene = Scene::new(MASTER, &[LATER, LATER, moved], 2);
        scene.server.set_password("other");
        let (outcome, took) = scene.end(GRACE).await;
        // The Dukes take the other password, too: the agent's is wrong for both.
        assert_eq!(outcome, Outcome::Futile);
        assert!(took < FUTILE_PATIENCE + Duration::from_secs(2), "{took:?}");
        let scene = Scene::new(&["NOPERM no permissions"], &[LATER, LATER, moved], 2);
        let (outcome, took) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::NotMaster);
        // By the Dukes' word, not because patience has run out.
        assert!(took < FUTILE_PATIENCE, "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_short_grace_period_is_shared_with_the_server() {
        let scene = Scene::new(MASTER, &[LATER], 2);
        let (outcome, took) = scene.end(Duration::from_secs(4)).await;
        assert_eq!((outcome, took), (Outcome::TimeUp, Duration::from_secs(2)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_group_of_one_waits_for_nothing() {
        let scene = Scene::new(ALONE, &[NOBODY_FIT], 0);
        let (outcome, took) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::Alone);
        assert!(took < Duration::from_millis(100), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn dukes_that_cannot_do_it_are_not_waited_for() {
        let scene = Scene::new(MASTER, &[UNKNOWN], 2);
        let (outcome, took) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::Futile);
        assert!(took < FUTILE_PATIENCE + Duration::from_secs(1), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn one_duke_of_another_version_stops_nothing() {
        let lines = [UNKNOWN, UNKNOWN, Says::Begins(IN_SYNC)];
        let scene = Scene::new(MASTER, &lines, 2);
        assert_eq!(scene.end(GRACE).await.0, Outcome::HandedOver);
    }

    #[tokio::test(start_paused = true)]
    async fn a_group_that_is_deleted_goes_soon() {
        let mut scene = Scene::new(ALONE, &[LATER], 2);
        // A port on which nobody listens.
        let gone = Server::start(MASTER);
        gone.stop();
        scene.dukes.address = gone.address().to_string();
        let (outcome, took) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::Futile);
        assert!(took < FUTILE_PATIENCE + Duration::from_secs(1), "{took:?}");
        scene.server.become_role(MASTER);
        let (outcome, _) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::TimeUp, "replicas wait for Dukes");
    }

    #[tokio::test(start_paused = true)]
    async fn a_server_that_is_gone_is_not_waited_for() {
        let scene = Scene::new(MASTER, &[LATER], 2);
        scene.monitor.look(LOOK, ANSWER_PATIENCE).await;
        scene.server.stop();
        let (outcome, took) = scene.end(GRACE).await;
        assert_eq!(outcome, Outcome::Gone);
        assert!(took < Duration::from_secs(1), "{took:?}");
    }
}
