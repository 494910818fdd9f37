//! Remembers the verdicts of dry runs, which show whether the API server would admit a pod before the operator replaces or adds
//! one, and decides when to repeat them. Each verdict is kept only while consecutive plans ask for it.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use crate::kubernetes::{admission::Verdict, backoff::doubled};

/// The first pause after a rejection. A quota's usage lags behind a deleted pod by about this time.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// The longest time until a dry run is repeated.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
struct Entry {
    verdict: Verdict,
    repeats: u32,
    due: Instant,
    is_used: bool,
}

/// The verdicts by the key of their trial.
#[derive(Clone, Debug, Default)]
pub(crate) struct Admissions(BTreeMap<String, Entry>);

impl Admissions {
    /// Drops the verdicts that were neither recorded nor read since the last call.
    pub(crate) fn forget_unused(&mut self) {
        self.0.retain(|_, it| std::mem::take(&mut it.is_used));
    }

    pub(crate) fn record(&mut self, key: &str, verdict: Verdict, now: Instant) {
        let repeats = self.0.get(key).map_or(0, |it| it.repeats.saturating_add(1));
        let pause = if verdict.is_ok() {
            LONGEST_PAUSE
        } else {
            doubled(FIRST_PAUSE, repeats, LONGEST_PAUSE)
        };
        let entry = Entry {
            verdict,
            repeats,
            due: now + pause,
            is_used: true,
        };
        self.0.insert(key.to_owned(), entry);
    }

    /// The last verdict, and whether a dry run is due.
    pub(crate) fn read(&mut self, key: &str, now: Instant) -> (Option<Verdict>, bool) {
        self.0.get_mut(key).map_or((None, true), |entry| {
            entry.is_used = true;
            (Some(entry.verdict.clone()), now >= entry.due)
        })
    }
}
