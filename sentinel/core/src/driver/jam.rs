//! When so much has waited for the disk for so long that those who wait are sent away.
//!
//! While too much waits nobody is heard, not even a client that leaves. So what is owed to clients who have long given up would keep
//! everybody else out for as long as the disk hangs or fails.

use std::time::Duration;

use super::{Driver, Lane, send_buffer::End};
use crate::time::Time;

/// How long nobody is heard. Longer than a write that many may wait for, when a new master is on its way to the disk.
const PATIENCE: Duration = Duration::from_secs(1);
/// So many times that subscribers are waited for, who would miss what they wait to hear.
const ROUNDS_FOR_SUBSCRIBERS: u32 = 5;

/// The time in which the driver takes no requests.
#[derive(Debug, Default)]
pub(super) struct Jam {
    /// When it is to be cleared, if there is one.
    due: Option<Time>,
    /// How often that was tried.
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

    /// When it is to be cleared.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.due
    }

    /// Counts an attempt to clear it, if one is due; says which it is, from 1.
    fn begin_round(&mut self, now: Time) -> Option<u32> {
        self.due.take_if(|due| *due <= now)?;
        self.rounds = self.rounds.saturating_add(1);
        Some(self.rounds)
    }
}

impl Driver {
    /// Cuts off whoever waits for the disk, if that has kept others out for too long: they ask another Duke. Members of a closed
    /// group stay, since a vote may be what they wait for.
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
