//! Scheduling for standalone mode: timers, and a queue of the work that the current input has caused.
//!
//! Timers are kept sorted, so finding those that are due does not scan thousands of masters. Periodic requests are
//! aligned so that they are sent in batches, and initial connections are spread out.

mod period;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use duke_resp::Bytes;

pub(crate) use self::period::Periods;
use crate::{
    group::hello::Hello,
    time::{Time, millis},
};

/// Periodic work is aligned to a grid with this many steps per period. Thousands of servers are then polled in a
/// hundred batches a second, not one by one. Periods that are multiples of each other coincide, so one server's
/// requests share a packet.
const BEATS: u64 = 25;
/// The maximum step of that grid, in milliseconds.
const BEAT_MAX_MS: u64 = 10;

/// When to repeat work that was done `now`, rounded down to the grid for its `period`.
pub(crate) fn again(now: Time, period: Duration) -> Time {
    let beat = (millis(period) / BEATS).clamp(1, BEAT_MAX_MS);
    let due = now.after(period).as_millis();
    Time::from_millis(due.saturating_sub(due.checked_rem(beat).unwrap_or(0)))
}

/// Spreads out the first connections to servers that are added together. Ten thousand simultaneous handshakes would
/// take so long that healthy servers would seem silent.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    next: Time,
    taken: u32,
}

/// The number of servers in one batch, and the time between batches.
const TURN: (u32, Duration) = (48, Duration::from_millis(16));

impl Turns {
    /// When to connect to the next server. This is `now` unless the current batch is full.
    pub(crate) fn take(&mut self, now: Time) -> Time {
        let (most, span) = TURN;
        if self.next < now {
            (self.next, self.taken) = (now, 0);
        }
        if self.taken >= most {
            (self.next, self.taken) = (self.next.after(span), 0);
        }
        self.taken = self.taken.saturating_add(1);
        self.next
    }
}

/// The owner of a timer.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Sleeper {
    /// The clients whose commands wait for a master change to finish.
    Clients,
    Master(String),
    Peer(u64),
    Scripts,
}

/// At most one deadline for each [`Sleeper`].
#[derive(Debug, Default)]
pub(crate) struct Timers {
    queue: BTreeSet<(Time, Sleeper)>,
    times: BTreeMap<Sleeper, Time>,
}

impl Timers {
    /// Replaces the deadline of `sleeper`. `None` cancels it.
    pub(crate) fn set(&mut self, sleeper: Sleeper, time: Option<Time>) {
        let before = match time {
            Some(time) => self.times.insert(sleeper.clone(), time),
            None => self.times.remove(&sleeper),
        };
        if before == time {
            return;
        }
        if let Some(before) = before {
            self.queue.remove(&(before, sleeper.clone()));
        }
        if let Some(time) = time {
            self.queue.insert((time, sleeper));
        }
    }

    /// The earliest deadline.
    pub(crate) fn next(&self) -> Option<Time> {
        self.queue.first().map(|(time, _)| *time)
    }

    /// Whether this deadline has been reached.
    pub(crate) fn is_due(&self, sleeper: &Sleeper, now: Time) -> bool {
        self.times.get(sleeper).is_some_and(|time| *time <= now)
    }

    /// Takes one timer that has expired.
    pub(crate) fn due(&mut self, now: Time) -> Option<Sleeper> {
        if self.next()? > now {
            return None;
        }
        let (_, sleeper) = self.queue.pop_first()?;
        self.times.remove(&sleeper);
        Some(sleeper)
    }
}

/// The work to finish before the current input is done.
#[derive(Debug, Default)]
pub(crate) struct RunQueue {
    peers: BTreeSet<u64>,
    hellos: VecDeque<(Hello, Bytes)>,
    masters: BTreeSet<String>,
}

/// One item of the [`RunQueue`].
#[derive(Debug)]
pub(crate) enum Task {
    Peer(u64),
    /// A hello, and the text from which it was parsed.
    Hello(Hello, Bytes),
    Master(String),
}

impl RunQueue {
    /// Queues a master for processing.
    pub(crate) fn wake_master(&mut self, name: impl Into<String>) {
        self.masters.insert(name.into());
    }

    /// Queues a sentinel for processing.
    pub(crate) fn wake_peer(&mut self, number: u64) {
        self.peers.insert(number);
    }

    /// Queues a hello that may contain new information.
    pub(crate) fn push_hello(&mut self, hello: Hello, text: Bytes) {
        self.hellos.push_back((hello, text));
    }

    /// The next task. Masters come last, so that each is processed once for all the changes that concern it.
    pub(crate) fn pop(&mut self) -> Option<Task> {
        if let Some(number) = self.peers.pop_first() {
            Some(Task::Peer(number))
        } else if let Some((hello, text)) = self.hellos.pop_front() {
            Some(Task::Hello(hello, text))
        } else {
            self.masters.pop_first().map(Task::Master)
        }
    }

    /// Removes a master that is no longer monitored.
    pub(crate) fn cancel_master(&mut self, name: &str) {
        self.masters.remove(name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_meet_on_the_beat_and_do_not_drift() {
        let ms = Duration::from_millis;
        let begin = Time::from_millis(1_007);
        let mut due = again(begin, ms(250));
        for late in [3, 0, 9, 1, 8, 2, 0] {
            due = again(due.after(ms(late)), ms(250));
        }
        assert_eq!(due, Time::from_millis(3_000));
        assert_eq!(again(begin, ms(2_000)), due);
        assert_eq!(again(Time::from_millis(7), ms(10)).as_millis(), 17);
    }

    #[test]
    fn of_many_newcomers_each_has_a_turn() {
        let mut turns = Turns::default();
        let now = Time::from_millis(5);
        let taken: Vec<u64> = (0..97).map(|_| turns.take(now).as_millis()).collect();
        assert_eq!([taken[0], taken[47], taken[48], taken[96]], [5, 5, 21, 37]);
        let later = Time::from_millis(90);
        assert_eq!(turns.take(later), later);
    }

    #[test]
    fn everybody_is_woken_once_in_order() {
        let at = Time::from_millis;
        let mut timers = Timers::default();
        timers.set(Sleeper::Peer(1), Some(at(30)));
        timers.set(Sleeper::Peer(2), Some(at(20)));
        timers.set(Sleeper::Peer(1), Some(at(10)));
        timers.set(Sleeper::Scripts, Some(at(5)));
        timers.set(Sleeper::Scripts, None);
        assert_eq!(timers.next(), Some(at(10)));
        assert_eq!(timers.due(at(9)), None);
        assert_eq!(timers.due(at(25)), Some(Sleeper::Peer(1)));
        assert_eq!(timers.due(at(25)), Some(Sleeper::Peer(2)));
        assert_eq!(timers.due(at(99)), None);
    }
}
