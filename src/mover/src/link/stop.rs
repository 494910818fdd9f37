//! Decides how the link retries after the translation for Valkey has refused a command or key. No I/O.
//!
//! No server gets past that point of the stream, so none can reach a later fence. After a pause, the stopped servers get a
//! full sync, whose snapshot includes the effect of a refused command. That sync fails too as long as the source has a key
//! that cannot be translated.

use std::time::{Duration, Instant};

use pipeline_mover_api::link::{Cause, Position, Problem};
use pipeline_mover_translate::Error;

/// The first pause. It doubles after each stop, because each attempt costs the source a fork.
const PAUSE_MIN: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_mins(5);
/// After this long without a stop, the next one has the shortest pause.
const FORGOTTEN_AFTER: Duration = Duration::from_hours(1);

#[derive(Default)]
pub(super) struct Stop {
    /// The reason for the stop, until a server has got past it.
    problem: Option<Problem>,
    position: Option<Position>,
    is_in_snapshot: bool,
    /// The start and length of the last pause.
    pause: Option<(Instant, Duration)>,
}

impl Stop {
    pub(super) fn record(&mut self, error: &Error, at: Position, is_syncing: bool, now: Instant) {
        let (cause, remedy) = match error {
            Error::Damaged(_) => (Cause::SyncFailed, "Check the source's log"),
            Error::Untranslatable(_) if is_syncing => (
                Cause::IncompatibleSource,
                "Delete or convert that at the source, or set spec.pipeline.image to the source's version",
            ),
            Error::Untranslatable(_) => (
                Cause::IncompatibleSource,
                "Stop using that command at the source, or set spec.pipeline.image to the source's version. To promote \
                 without loss while it is in use, set spec.standby.promote to WhenFenced and then fence the source; \
                 applications cannot write until a last full sync ends",
            ),
        };
        let message = format!(
            "the translation for Valkey has stopped: {error}. {remedy}. The link retries with a full sync"
        );
        self.problem = Some(Problem { cause, message });
        (self.position, self.is_in_snapshot) = (Some(at), is_syncing);
        self.pause = Some(match self.pause {
            // The other servers stop for the same reason.
            Some((start, length)) if now < start + length => (start, length),
            Some((start, length)) if now < start + FORGOTTEN_AFTER => {
                (now, (length * 2).min(PAUSE_MAX))
            }
            _ => (now, PAUSE_MIN),
        });
    }

    pub(super) const fn problem(&self) -> Option<&Problem> {
        self.problem.as_ref()
    }

    /// Why servers must wait before they retry. A stop in the stream causes no wait once the source is fenced, because no
    /// more writes follow and applications are waiting for the standby.
    pub(super) fn obstacle(&self, is_fenced: bool, now: Instant) -> Option<&Problem> {
        let (start, length) = self.pause?;
        let waits = now < start + length && (self.is_in_snapshot || !is_fenced);
        self.problem().filter(|_| waits)
    }

    pub(super) const fn end_pause(&mut self) {
        self.pause = None;
    }

    /// Whether a server at this position would only stop again.
    pub(super) fn is_ahead_of(&self, history: &str, offset: u64) -> bool {
        let position = self.position.as_ref();
        position.is_some_and(|it| it.history == history && offset <= it.offset)
    }

    /// Notes that a server has acknowledged a snapshot or the stream.
    pub(super) fn acknowledge(&mut self, history: &str, offset: u64, was_syncing: bool) {
        if was_syncing || !self.is_ahead_of(history, offset) {
            self.problem = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(stop: &mut Stop, is_syncing: bool, now: Instant) {
        let error = Error::Untranslatable("key \"k\" is an array".to_owned());
        let (history, offset) = ("a".to_owned(), 100);
        stop.record(&error, Position { history, offset }, is_syncing, now);
    }

    #[test]
    fn pauses_grow_even_if_each_full_sync_succeeds() {
        let (mut stop, mut now) = (Stop::default(), Instant::now());
        for (idle, seconds) in [
            (0, 10),
            (0, 20),
            (0, 40),
            (0, 80),
            (0, 160),
            (0, 300),
            (3600, 10),
        ] {
            now += Duration::from_secs(idle);
            for _server in 0..3 {
                record(&mut stop, false, now);
            }
            now += Duration::from_secs(seconds - 1);
            assert!(stop.obstacle(false, now).is_some());
            now += Duration::from_secs(1);
            assert_eq!(stop.obstacle(false, now), None);
            stop.acknowledge("a", 200, true);
        }
    }

    #[test]
    fn a_fence_ends_the_pause_after_a_command_but_not_after_a_key() {
        let (mut stop, now) = (Stop::default(), Instant::now());
        for is_syncing in [false, true] {
            record(&mut stop, is_syncing, now);
            assert_eq!(stop.obstacle(true, now).is_some(), is_syncing);
        }
    }

    #[test]
    fn the_problem_lasts_until_a_server_is_past_it() {
        let mut stop = Stop::default();
        record(&mut stop, false, Instant::now());
        stop.acknowledge("a", 100, false);
        assert!(stop.problem().unwrap().message.contains("key \"k\""));
        stop.acknowledge("a", 101, false);
        assert_eq!(stop.problem(), None);
        assert!(stop.is_ahead_of("a", 100) && !stop.is_ahead_of("b", 100));
    }
}
