//! What a Duke has done beside its loop: names are looked up, files read and written, scripts run.
//!
//! A name leads where a story has said, and else nowhere. A script exits with the last digit of its path, and never if there is none.
//! Every file is empty.

use std::time::Duration;

use duke_core::{Errand, ErrandInput, ScriptEnd, driver::Event as Happening};

use crate::{
    queue::{MILLI, Micros},
    world::{Event, World},
};

/// How long each takes.
const TIME: Micros = 5 * MILLI;
/// The signal that ends a script.
const KILL: i32 = 9;

impl World {
    pub(super) fn run_errand(&mut self, duke: usize, errand: Errand) {
        let outcome = match errand {
            Errand::Check { path } => ErrandInput::Checked {
                executable: path.starts_with('/'),
                path,
            },
            Errand::KillScript { script } => ErrandInput::ScriptEnded {
                script,
                end: ScriptEnd::Killed(KILL),
            },
            Errand::Measure => ErrandInput::Measured {
                user: Duration::ZERO,
                system: Duration::ZERO,
            },
            Errand::Read { path } => ErrandInput::FileRead {
                path,
                text: Ok(String::new()),
            },
            Errand::Resolve { host } => {
                let found = self.host_names.get(&host);
                let address = found.map(|found| self.address_of(*found).ip());
                ErrandInput::Resolved { host, address }
            }
            Errand::RunScript { script, words } => {
                let started = ErrandInput::ScriptStarted { script, pid: 7 };
                self.finish_soon(duke, Happening::Errand(started));
                let last = words.first().and_then(|path| path.chars().last());
                let Some(digit) = last.and_then(|last| last.to_digit(10)) else {
                    return;
                };
                let end = ScriptEnd::Exited(digit.cast_signed());
                ErrandInput::ScriptEnded { script, end }
            }
            Errand::Write { .. } => ErrandInput::FileWritten { error: None },
        };
        self.finish_soon(duke, Happening::Errand(outcome));
    }

    /// A Duke's present process hears of this in a moment.
    pub(super) fn finish_soon(&mut self, duke: usize, outcome: Happening) {
        let (life, outcome) = (self.dukes[duke].life, Box::new(outcome));
        let done = Event::Done {
            duke,
            life,
            outcome,
        };
        self.queue.push(self.now + TIME, done);
    }

    pub(in crate::world) fn done(&mut self, duke: usize, life: u32, outcome: Happening) {
        match self.frozen[duke] {
            _ if self.dukes[duke].life != life => {}
            true => self.finish_soon(duke, outcome),
            false => self.give(duke, outcome),
        }
    }
}
