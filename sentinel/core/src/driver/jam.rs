//! Disconnects waiting clients when a hung or failing disk has blocked the driver for too long.
//!
//! While too many outputs wait for the disk, the driver passes no client request to the engine, and does not even
//! notice disconnections. Replies to clients that gave up long ago would then lock out all others until the disk
//! recovers. In managed mode, other Dukes, agents and the operator stay connected, because they may be waiting for a
//! vote.

use std::time::Duration;

use super::{Driver, Lane, send_buffer::End};
use crate::time::Time;

/// How long the driver may stay blocked. It is longer than a normal write of a new master, for which many clients may
/// wait.
const PATIENCE: Duration = Duration::from_secs(1);
/// The round from which subscribers are disconnected too. They get longer, because they would miss the event that they
/// wait for.
const ROUNDS_FOR_SUBSCRIBERS: u32 = 5;

/// Tracks a period in which the driver accepts no requests.
#[derive(Debug, Default)]
pub(super) struct Jam {
    /// When to disconnect waiting clients next, if the driver is blocked.
    due: Option<Time>,
    /// How many rounds of disconnections there have been.
    rounds: u32,
}

impl Jam {
    pub(super) fn note(&mut self, now: Time, is_jammed: bool) {
        if is_jammed {
            self.due.get_or_insert_with(|| now.after(PATIENCE));
        } else {
            *self = Self::default();
        }
    }

    /// When the next round is due.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.due
    }

    /// Starts a round if one is due, and returns its number, from 1.
    fn begin_round(&mut self, now: Time) -> Option<u32> {
        self.due.take_if(|due| *due <= now)?;
        self.rounds = self.rounds.saturating_add(1);
        Some(self.rounds)
    }
}

impl Driver {
    /// Disconnects the clients that wait for the disk if a round is due, so that they ask another Duke. Members of a
    /// managed group stay connected, because they may be waiting for a vote.
    pub(super) fn clear_jam(&mut self) {
        let mut waiting = match self.jam.begin_round(self.now) {
            None => return,
            Some(ROUNDS_FOR_SUBSCRIBERS..) => self.engine.outbox().owed(),
            Some(_) => self.engine.outbox().askers(),
        };
        waiting.retain(|client| self.lane(*client) == Lane::Public);
        if waiting.is_empty() {
            return;
        }
        let clients = waiting.len();
        tracing::warn!(
            clients,
            "too many replies are waiting for the disk; disconnected the waiting clients"
        );
        self.engine.forget_clients(&waiting);
        for client in waiting {
            self.close(client, End::Cut);
        }
    }
}
