//! Queues and runs the notification and client reconfiguration scripts.
//!
//! The limits are Redis Sentinel's. At most 16 scripts run at once, each for at most a minute. A script that exits with
//! status 1 or is killed gets up to ten attempts. The first retry follows after 30 seconds, and the delay then doubles.
//! If the queue exceeds 256 scripts, the oldest waiting one is dropped.

use std::{collections::VecDeque, time::Duration};

use super::{Standalone, master::Master, timer::Sleeper};
use crate::{
    id::ScriptId,
    input::ScriptEnd,
    output::{Errand, Output},
    time::Time,
};

const QUEUE_MAX: usize = 256;
const RUNNING_MAX: usize = 16;
const ATTEMPTS_MAX: u32 = 10;

/// The running and waiting scripts, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Scripts {
    pub(crate) jobs: VecDeque<Job>,
}

/// One script invocation.
#[derive(Debug)]
pub(crate) struct Job {
    pub(crate) words: Vec<String>,
    /// How often it has been started.
    pub(crate) attempts: u32,
    pub(crate) state: State,
    /// The state sequence number that must be durable before it runs.
    needs: u64,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum State {
    /// It is due at this time.
    Waiting(Time),
    Running {
        script: ScriptId,
        since: Time,
        pid: u32,
        killed: bool,
    },
}

impl Standalone {
    /// Queues a script.
    pub(crate) fn schedule(&mut self, words: Vec<String>) {
        self.schedule_behind(words, 0);
    }

    fn schedule_behind(&mut self, words: Vec<String>, needs: u64) {
        self.scripts.jobs.push_back(Job {
            words,
            attempts: 0,
            state: State::Waiting(self.now),
            needs,
        });
        if self.scripts.jobs.len() > QUEUE_MAX {
            let waiting = |job: &Job| matches!(job.state, State::Waiting(_));
            if let Some(oldest) = self.scripts.jobs.iter().position(waiting) {
                self.scripts.jobs.remove(oldest);
            }
        }
        self.timers.set(Sleeper::Scripts, Some(self.now));
    }

    /// Queues `client-reconfig-script` for a master change. `from` and `to` have the form `ip port`. Like replies to
    /// clients, it waits until the new master is on disk.
    pub(crate) fn run_reconfig(&mut self, master: &Master, role: &str, from: &str, to: &str) {
        let script = &master.settings.reconfig_script;
        if script.is_empty() {
            return;
        }
        let mut words = vec![script.clone(), master.name.clone()];
        words.extend([role, "start"].map(str::to_owned));
        words.extend(
            [from, to]
                .iter()
                .flat_map(|at| at.split(' '))
                .map(str::to_owned),
        );
        self.schedule_behind(words, master.last_promotion.saved());
    }

    pub(crate) fn running(&self) -> usize {
        let running = |job: &&Job| matches!(job.state, State::Running { .. });
        self.scripts.jobs.iter().filter(running).count()
    }

    /// Starts the scripts that are due, and kills those that have run too long.
    pub(crate) fn run_scripts(&mut self) {
        let now = self.now;
        let mut room = RUNNING_MAX.saturating_sub(self.running());
        let mut wanted = Vec::new();
        let mut wake: Option<Time> = None;
        let mut sooner =
            |time: Time| wake = Some(wake.map_or(time, |before: Time| before.min(time)));
        for index in 0..self.scripts.jobs.len() {
            let script = ScriptId(self.links.number());
            let longest = self.periods.script_max;
            let Some(job) = self.scripts.jobs.get_mut(index) else {
                break;
            };
            match &mut job.state {
                State::Waiting(due)
                    if *due <= now && room > 0 && self.outbox.is_durable(job.needs) =>
                {
                    room = room.saturating_sub(1);
                    job.attempts = job.attempts.saturating_add(1);
                    job.state = State::Running {
                        script,
                        since: now,
                        pid: 0,
                        killed: false,
                    };
                    let words = job.words.clone();
                    wanted.push(Output::Errand(Errand::RunScript { script, words }));
                    sooner(now.after(longest));
                }
                State::Waiting(due) if *due > now => sooner(*due),
                State::Waiting(_) | State::Running { killed: true, .. } => {}
                State::Running {
                    script,
                    since,
                    killed,
                    ..
                } => {
                    if now.since(*since) > longest {
                        *killed = true;
                        wanted.push(Output::Errand(Errand::KillScript { script: *script }));
                    } else {
                        sooner(since.after(longest).after(Duration::from_millis(1)));
                    }
                }
            }
        }
        for output in wanted {
            self.tell(output);
        }
        self.timers.set(Sleeper::Scripts, wake);
    }

    pub(crate) fn script_started(&mut self, number: ScriptId, process: u32) {
        for job in &mut self.scripts.jobs {
            if let State::Running { script, pid, .. } = &mut job.state
                && *script == number
            {
                *pid = process;
            }
        }
    }

    pub(crate) fn script_ended(&mut self, number: ScriptId, end: ScriptEnd) {
        let is = |job: &Job| matches!(job.state, State::Running { script, .. } if script == number);
        let Some(index) = self.scripts.jobs.iter().position(is) else {
            return;
        };
        let Some(mut job) = self.scripts.jobs.remove(index) else {
            return;
        };
        let State::Running { pid, killed, .. } = job.state else {
            return;
        };
        let path = job.words.first().cloned().unwrap_or_default();
        if killed {
            let payload = format!("{path} {pid}");
            self.event(None, "-script-timeout", &payload);
        }
        let retried = matches!(end, ScriptEnd::Exited(1) | ScriptEnd::Killed(_));
        if retried && job.attempts < ATTEMPTS_MAX {
            let doublings = 1_u32
                .checked_shl(job.attempts.saturating_sub(1))
                .unwrap_or(u32::MAX);
            let pause = self.periods.script_retry.saturating_mul(doublings);
            job.state = State::Waiting(self.now.after(pause));
            self.scripts.jobs.push_back(job);
        } else if end != ScriptEnd::Exited(0) {
            let (signal, status) = match end {
                ScriptEnd::Exited(status) => (0, status),
                ScriptEnd::Killed(signal) => (signal, 0),
                ScriptEnd::NotStarted => (99, 0),
            };
            let payload = format!("{path} {signal} {status}");
            self.event(None, "-script-error", &payload);
        }
        self.timers.set(Sleeper::Scripts, Some(self.now));
    }
}
