//! Tracks which keys a period wrote, and what has happened to each since. No I/O.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;

use crate::changes::Decoder;
use crate::changes::command::WORD_BYTES_MAX;
use crate::changes::pattern::is_selected;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum State {
    /// Its last write lies in the period. If the period gave it an expiry time, this is it, in milliseconds.
    Damaged(Option<i64>),
    /// An application wrote it after the period.
    Rewritten,
    /// An undo from the same start has repaired it.
    Repaired,
}

pub(super) struct Damage<'a> {
    patterns: &'a [String],
    /// What this undo's transactions publish.
    marker: String,
    is_in_period: bool,
    pub(super) keys: BTreeMap<u32, HashMap<Vec<u8>, State>>,
    flushed_all: bool,
    flushed: BTreeSet<u32>,
    swapped: BTreeSet<u32>,
    /// The number of commands in the period that changed no key.
    pub(super) keyless: u64,
}

impl<'a> Damage<'a> {
    pub(super) fn new(patterns: &'a [String], marker: String) -> Self {
        Self {
            patterns,
            marker,
            is_in_period: true,
            keys: BTreeMap::new(),
            flushed_all: false,
            flushed: BTreeSet::new(),
            swapped: BTreeSet::new(),
            keyless: 0,
        }
    }

    pub(super) fn marker(&self) -> &str {
        &self.marker
    }

    pub(super) fn state(&self, database: u32, key: &[u8]) -> Option<State> {
        self.keys.get(&database)?.get(key).copied()
    }

    /// Notes the decoder's current write, which arrived at `time`.
    pub(super) fn record(&mut self, write: &Decoder, time: Timestamp) -> Result<()> {
        const UNKNOWN: &str = "a write has no database";
        let command = write.command();
        match write.name.as_slice() {
            b"flushall" => self.flush(None),
            b"flushdb" => self.flush(Some(write.database.context(UNKNOWN)?)),
            b"swapdb" => {
                for word in [1, 2] {
                    let database = command.number(word).context(UNKNOWN)?;
                    self.flush(Some(database));
                    self.swapped.extend(self.is_in_period.then_some(database));
                }
            }
            _ if write.keys.is_empty() => self.keyless += u64::from(self.is_in_period),
            _ => {}
        }
        for written in &write.keys {
            let (database, key) = (
                written.database.context(UNKNOWN)?,
                command.word(written.word),
            );
            if !is_selected(self.patterns, key) {
                continue;
            }
            ensure!(
                !command.is_truncated(written.word),
                "a key's name exceeds {} KiB; exclude it with --match",
                WORD_BYTES_MAX >> 10
            );
            let keys = self.keys.entry(database).or_default();
            if self.is_in_period {
                let earlier = match keys.get(key) {
                    Some(State::Damaged(earlier)) if keeps_expiry(write) => *earlier,
                    _ => None,
                };
                keys.insert(key.to_vec(), State::Damaged(deadline(write).or(earlier)));
            } else if let Some(state) = keys.get_mut(key) {
                *state = match *state {
                    _ if write.undo.as_deref() == Some(self.marker.as_bytes()) => State::Repaired,
                    State::Damaged(Some(deadline)) if is_expiry(write, deadline, time) => {
                        State::Damaged(None)
                    }
                    State::Damaged(_) | State::Rewritten => State::Rewritten,
                    State::Repaired => State::Repaired,
                };
            }
        }
        Ok(())
    }

    /// Notes a write to every key of a database, or of all databases.
    fn flush(&mut self, database: Option<u32>) {
        if self.is_in_period {
            self.flushed_all |= database.is_none();
            self.flushed.extend(database);
            return;
        }
        let affected = self
            .keys
            .iter_mut()
            .filter(|(it, _)| database.is_none_or(|one| one == **it));
        for state in affected.flat_map(|(_, keys)| keys.values_mut()) {
            if *state != State::Repaired {
                *state = State::Rewritten;
            }
        }
    }

    /// Whether the period affected all keys that a database had before it. The caller must then [`Self::add`] them.
    pub(super) fn is_flushed(&self, database: u32) -> bool {
        self.flushed_all || self.flushed.contains(&database)
    }

    pub(super) fn add(&mut self, database: u32, key: &[u8]) {
        if is_selected(self.patterns, key) {
            let keys = self.keys.entry(database).or_default();
            keys.entry(key.to_vec()).or_insert(State::Damaged(None));
        }
    }

    /// Ends the period. After `SWAPDB`, a key can be in any of the exchanged databases.
    pub(super) fn end_period(&mut self) {
        self.is_in_period = false;
        let swapped = std::mem::take(&mut self.swapped);
        let maps = swapped
            .iter()
            .filter_map(|database| self.keys.get(database));
        let names: Vec<Vec<u8>> = maps.flat_map(HashMap::keys).cloned().collect();
        for database in swapped {
            for name in &names {
                self.add(database, name);
            }
        }
    }
}

/// The expiry time that a write sets. Masters replicate every relative form as one of these two.
fn deadline(write: &Decoder) -> Option<i64> {
    let command = write.command();
    match write.name.as_slice() {
        b"pexpireat" => command.number(2),
        b"set" => command.number(command.option(3, "PXAT")? + 1),
        _ => None,
    }
}

/// Whether a write changes its keys in place, so that their expiry times remain.
fn keeps_expiry(write: &Decoder) -> bool {
    match write.name.as_slice() {
        b"set" => write.command().option(3, "KEEPTTL").is_some(),
        b"bitop" | b"copy" | b"del" | b"move" | b"mset" | b"persist" | b"rename" | b"renamenx"
        | b"sort" | b"unlink" => false,
        name => !name.ends_with(b"store"),
    }
}

/// A master replicates an expiry as a deletion. If the period set the expiry time, that deletion is part of the damage.
fn is_expiry(write: &Decoder, deadline: i64, time: Timestamp) -> bool {
    matches!(write.name.as_slice(), b"del" | b"unlink")
        && write.keys.len() == 1
        && time.as_millisecond() >= deadline
}
